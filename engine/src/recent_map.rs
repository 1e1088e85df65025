// SPDX-License-Identifier: Apache-2.0
//! A hash map that caches its last lookup, because one message looks up the same queue and address many times in a row.

use std::cell::Cell;
use std::fmt;
use std::hash::Hash;

use rustc_hash::FxHashMap;

/// A map that finds the most recently used key without hashing. Its iteration order depends only on the sequence of
/// operations, so it is deterministic.
///
/// *Invariant*: `places` maps exactly the keys in `entries` to their indexes.
pub struct RecentMap<K, V> {
    places: FxHashMap<K, usize>,
    entries: Vec<(K, V)>,
    /// The index of the last successful lookup; stale after a removal.
    last: Cell<usize>,
}

impl<K, V> Default for RecentMap<K, V> {
    fn default() -> Self {
        Self {
            places: FxHashMap::default(),
            entries: Vec::new(),
            last: Cell::new(0),
        }
    }
}

impl<K: Copy + Eq + Hash, V> RecentMap<K, V> {
    fn place(&self, key: K) -> Option<usize> {
        let last = self.last.get();
        if self.entries.get(last).is_some_and(|(of, _)| *of == key) {
            return Some(last);
        }
        let place = *self.places.get(&key)?;
        self.last.set(place);
        Some(place)
    }

    /// The value of a key.
    pub fn get(&self, key: K) -> Option<&V> {
        match self.entries.get(self.last.get()) {
            Some((of, value)) if *of == key => Some(value),
            _ => Some(&self.entries[self.place(key)?].1),
        }
    }

    /// The value of a key, mutably.
    pub fn get_mut(&mut self, key: K) -> Option<&mut V> {
        let place = self.place(key)?;
        Some(&mut self.entries[place].1)
    }

    /// Sets the value of a key, and returns the previous one.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        if let Some(old) = self.get_mut(key) {
            return Some(std::mem::replace(old, value));
        }
        self.places.insert(key, self.entries.len());
        self.entries.push((key, value));
        None
    }

    /// Removes a key, and returns its value.
    pub fn remove(&mut self, key: K) -> Option<V> {
        let place = self.places.remove(&key)?;
        let (_, value) = self.entries.swap_remove(place);
        if let Some((moved, _)) = self.entries.get(place) {
            self.places.insert(*moved, place);
        }
        Some(value)
    }

    /// Whether the key is present.
    pub fn contains_key(&self, key: K) -> bool {
        self.place(key).is_some()
    }

    /// All entries, sorted by key. Allocates and sorts, so it is not for the message path.
    pub fn sorted(&self) -> Vec<(K, &V)>
    where
        K: Ord,
    {
        let mut all: Vec<_> = self.entries.iter().map(|(key, it)| (*key, it)).collect();
        all.sort_unstable_by_key(|(key, _)| *key);
        all
    }

    /// All keys, sorted.
    pub fn keys(&self) -> Vec<K>
    where
        K: Ord,
    {
        self.sorted().into_iter().map(|(key, _)| key).collect()
    }

    /// All values, mutably.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.entries.iter_mut().map(|(_, value)| value)
    }

    /// All values.
    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.entries.iter().map(|(_, value)| value)
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether the map has no entries.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for RecentMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = self.entries.iter().map(|(key, value)| (key, value));
        f.debug_map().entries(entries).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn random_operations_give_the_same_results_as_a_btree_map() {
        let (mut map, mut model) = (RecentMap::default(), BTreeMap::new());
        let mut random = 1_u64;
        for step in 0..10_000 {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            let key = random >> 60;
            match random >> 40 & 3 {
                0 => assert_eq!(map.remove(key), model.remove(&key)),
                1 => assert_eq!(map.insert(key, step), model.insert(key, step)),
                _ => assert_eq!(map.get(key), model.get(&key)),
            }
            assert_eq!(map.len(), model.len());
            assert_eq!(map.is_empty(), model.is_empty());
        }
        let mut values: Vec<_> = map.values().copied().collect();
        values.sort_unstable();
        let mut expected: Vec<_> = model.into_values().collect();
        expected.sort_unstable();
        assert_eq!(values, expected);
    }
}
