// SPDX-License-Identifier: Apache-2.0
//! The result of a search in an ordered map, by which the map can be changed without a second search.

use super::map::{OrderedMap, Place};

#[derive(Debug)]
pub enum Entry<'a, K, V> {
    Vacant(VacantEntry<'a, K, V>),
    Occupied(OccupiedEntry<'a, K, V>),
}

#[derive(Debug)]
pub struct VacantEntry<'a, K, V> {
    map: &'a mut OrderedMap<K, V>,
    place: Place,
    key: K,
}

#[derive(Debug)]
pub struct OccupiedEntry<'a, K, V> {
    map: &'a mut OrderedMap<K, V>,
    place: Place,
}

impl<'a, K, V> Entry<'a, K, V> {
    pub fn or_insert(self, value: V) -> &'a mut V {
        self.or_insert_with(|| value)
    }

    pub fn or_insert_with(self, value: impl FnOnce() -> V) -> &'a mut V {
        match self {
            Self::Vacant(entry) => entry.insert(value()),
            Self::Occupied(entry) => entry.into_mut(),
        }
    }

    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }
}

impl<'a, K, V> VacantEntry<'a, K, V> {
    pub(super) fn new(map: &'a mut OrderedMap<K, V>, place: Place, key: K) -> Self {
        Self { map, place, key }
    }

    pub fn insert(self, value: V) -> &'a mut V {
        let place = self.map.insert_at(self.place, (self.key, value));
        self.map.value_at(place)
    }
}

impl<'a, K, V> OccupiedEntry<'a, K, V> {
    pub(super) fn new(map: &'a mut OrderedMap<K, V>, place: Place) -> Self {
        Self { map, place }
    }

    pub fn key(&self) -> &K {
        &self.map.at(self.place).0
    }

    pub fn get(&self) -> &V {
        &self.map.at(self.place).1
    }

    pub fn get_mut(&mut self) -> &mut V {
        self.map.value_at(self.place)
    }

    pub fn into_mut(self) -> &'a mut V {
        self.map.value_at(self.place)
    }

    pub fn remove(self) -> V {
        self.map.remove_at(self.place).1
    }
}
