// SPDX-License-Identifier: Apache-2.0
//! The ordered map.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::ops::{Bound, Index, RangeBounds};
use std::{fmt, mem};

use super::entry::{Entry, OccupiedEntry, VacantEntry};
use super::iter::{IntoIter, Iter, IterMut, Keys, Values};

/// The size of a full chunk, and so about the most that an insertion or a removal moves within one.
const CHUNK_BYTES: usize = 4096;
/// The capacity that a nearly empty chunk keeps, so that a map which is often emptied does not allocate each time.
const KEPT: usize = 8;

/// A map that stores its entries in sorted chunks. A lookup is two binary searches, and a small map is one allocation.
///
/// *Invariants*: keys ascend through the earlier chunks and then `tail`; no earlier chunk is empty; `earlier` has a chunk.
#[derive(Clone)]
pub struct OrderedMap<K, V> {
    /// Boxed, because most maps have only a tail.
    earlier: Option<Box<Earlier<K, V>>>,
    tail: Vec<(K, V)>,
}

#[derive(Clone)]
struct Earlier<K, V> {
    chunks: Vec<Vec<(K, V)>>,
    /// The number of entries in `chunks`.
    len: usize,
}

/// Where an entry is or belongs. The tail has the number after the earlier chunks.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Place {
    chunk: usize,
    index: usize,
}

impl Place {
    const FIRST: Self = Self { chunk: 0, index: 0 };
}

impl<K, V> OrderedMap<K, V> {
    /// The most entries in a chunk.
    pub(super) const CHUNK: usize = match CHUNK_BYTES / size_of::<(K, V)>() {
        ..16 => 16,
        entries => entries,
    };

    pub const fn new() -> Self {
        Self {
            earlier: None,
            tail: Vec::new(),
        }
    }

    pub fn len(&self) -> usize {
        match &self.earlier {
            Some(earlier) => earlier.len + self.tail.len(),
            None => self.tail.len(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.tail.is_empty() && self.earlier.is_none()
    }

    pub fn clear(&mut self) {
        *self = Self::new();
    }

    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        let (key, value) = self.chunk(0).first()?;
        Some((key, value))
    }

    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next_back()
    }

    pub fn first_entry(&mut self) -> Option<OccupiedEntry<'_, K, V>> {
        match self.is_empty() {
            true => None,
            false => Some(OccupiedEntry::new(self, Place::FIRST)),
        }
    }

    pub fn pop_first(&mut self) -> Option<(K, V)> {
        match self.is_empty() {
            true => None,
            false => Some(self.remove_at(Place::FIRST)),
        }
    }

    pub fn pop_last(&mut self) -> Option<(K, V)> {
        let chunk = match self.tail.is_empty() {
            true => self.earlier().len().checked_sub(1)?,
            false => self.earlier().len(),
        };
        let index = self.chunk(chunk).len() - 1;
        Some(self.remove_at(Place { chunk, index }))
    }

    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter::new(&[], self.earlier(), &self.tail)
    }

    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        match &mut self.earlier {
            Some(earlier) => IterMut::new(&mut earlier.chunks, &mut self.tail),
            None => IterMut::new(&mut [], &mut self.tail),
        }
    }

    pub fn keys(&self) -> Keys<'_, K, V> {
        Keys(self.iter())
    }

    pub fn values(&self) -> Values<'_, K, V> {
        Values(self.iter())
    }

    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.iter_mut().map(|(_, value)| value)
    }

    pub fn into_keys(self) -> impl Iterator<Item = K> {
        self.into_iter().map(|(key, _)| key)
    }

    pub fn into_values(self) -> impl Iterator<Item = V> {
        self.into_iter().map(|(_, value)| value)
    }

    pub fn retain(&mut self, mut keeps: impl FnMut(&K, &mut V) -> bool) {
        self.retain_dyn(&mut keeps);
    }

    /// Not generic over the predicate, so that each map type has one copy.
    fn retain_dyn(&mut self, keeps: &mut dyn FnMut(&K, &mut V) -> bool) {
        let mut filter = |chunk: &mut Vec<(K, V)>| {
            chunk.retain_mut(|(key, value)| keeps(key, value));
            release_capacity(chunk);
            chunk.len()
        };
        if let Some(earlier) = &mut self.earlier {
            earlier.len = 0;
            for mut chunk in mem::take(&mut earlier.chunks) {
                if filter(&mut chunk) > 0 {
                    earlier.len += chunk.len();
                    earlier.chunks.push(chunk);
                }
            }
            if earlier.len == 0 {
                self.earlier = None;
            }
        }
        filter(&mut self.tail);
    }

    fn earlier(&self) -> &[Vec<(K, V)>] {
        match &self.earlier {
            Some(earlier) => &earlier.chunks,
            None => &[],
        }
    }

    fn chunk(&self, number: usize) -> &[(K, V)] {
        match &self.earlier {
            Some(earlier) if number < earlier.chunks.len() => &earlier.chunks[number],
            _ => &self.tail,
        }
    }

    fn chunk_mut(&mut self, number: usize) -> &mut Vec<(K, V)> {
        match &mut self.earlier {
            Some(earlier) if number < earlier.chunks.len() => &mut earlier.chunks[number],
            _ => &mut self.tail,
        }
    }

    pub(super) fn at(&self, place: Place) -> &(K, V) {
        &self.chunk(place.chunk)[place.index]
    }

    pub(super) fn value_at(&mut self, place: Place) -> &mut V {
        &mut self.chunk_mut(place.chunk)[place.index].1
    }

    /// Inserts an entry where a search has said that it belongs, and returns where it then is.
    pub(super) fn insert_at(&mut self, mut place: Place, entry: (K, V)) -> Place {
        if self.chunk(place.chunk).len() == Self::CHUNK {
            place = self.split(place);
        }
        if let Some(earlier) = &mut self.earlier
            && place.chunk < earlier.chunks.len()
        {
            earlier.len += 1;
        }
        let chunk = self.chunk_mut(place.chunk);
        if chunk.len() == chunk.capacity() {
            // Many maps never hold a second entry, and no chunk needs more than its limit.
            chunk.reserve_exact(chunk.len().min(Self::CHUNK - chunk.len()).max(1));
        }
        chunk.insert(place.index, entry);
        place
    }

    /// Divides the full chunk of `place`, and returns the same place in the new layout. Ascending keys leave full chunks.
    #[cold]
    fn split(&mut self, Place { chunk, index }: Place) -> Place {
        let front = if index == Self::CHUNK {
            index
        } else {
            Self::CHUNK / 2
        };
        let old = self.chunk_mut(chunk);
        let back = old.split_off(front);
        let entries = mem::replace(old, back);
        let earlier = self.earlier.get_or_insert_with(|| {
            let chunks = Vec::new();
            Box::new(Earlier { chunks, len: 0 })
        });
        if chunk == earlier.chunks.len() {
            earlier.len += front;
        }
        earlier.chunks.insert(chunk, entries);
        match index < front {
            true => Place { chunk, index },
            false => Place {
                chunk: chunk + 1,
                index: index - front,
            },
        }
    }

    pub(super) fn remove_at(&mut self, place: Place) -> (K, V) {
        let chunk = self.chunk_mut(place.chunk);
        let entry = chunk.remove(place.index);
        release_capacity(chunk);
        if let Some(earlier) = &mut self.earlier
            && place.chunk < earlier.chunks.len()
        {
            earlier.len -= 1;
            if earlier.len == 0 {
                self.earlier = None;
            } else if earlier.chunks[place.chunk].is_empty() {
                earlier.chunks.remove(place.chunk);
                release_capacity(&mut earlier.chunks);
            }
        }
        entry
    }

    #[cfg(test)]
    pub(super) fn capacity(&self) -> usize {
        self.earlier().iter().map(Vec::capacity).sum::<usize>() + self.tail.capacity()
    }
}

fn release_capacity<T>(list: &mut Vec<T>) {
    if list.capacity() > KEPT && list.len() <= list.capacity() / 4 {
        list.shrink_to(KEPT.max(2 * list.len()));
    }
}

impl<K: Ord, V> OrderedMap<K, V> {
    /// Where the key is (`Ok`) or belongs (`Err`). Only in the tail can that be after the last entry.
    #[inline]
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Place, Place>
    where
        K: Borrow<Q>,
    {
        // Every message is looked up in several maps that are usually empty.
        match self.is_empty() {
            true => Err(Place::FIRST),
            false => self.search(key),
        }
    }

    fn search<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Place, Place>
    where
        K: Borrow<Q>,
    {
        let earlier = self.earlier();
        let (mut chunk, mut end) = (0, earlier.len());
        while chunk < end {
            let middle = chunk.midpoint(end);
            let entries = &earlier[middle];
            match entries[entries.len() - 1].0.borrow() < key {
                true => chunk = middle + 1,
                false => end = middle,
            }
        }
        let entries = self.chunk(chunk);
        let (mut index, mut end) = (0, entries.len());
        while index < end {
            let middle = index.midpoint(end);
            match entries[middle].0.borrow().cmp(key) {
                Ordering::Less => index = middle + 1,
                Ordering::Greater => end = middle,
                Ordering::Equal => {
                    return Ok(Place {
                        chunk,
                        index: middle,
                    });
                }
            }
        }
        Err(Place { chunk, index })
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        match self.find(key) {
            Ok(place) => Some(&self.at(place).1),
            Err(_) => None,
        }
    }

    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let (key, value) = self.at(self.find(key).ok()?);
        Some((key, value))
    }

    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        match self.find(key) {
            Ok(place) => Some(self.value_at(place)),
            Err(_) => None,
        }
    }

    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.find(key).is_ok()
    }

    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find(&key) {
            Ok(place) => Some(mem::replace(self.value_at(place), value)),
            Err(place) => {
                self.insert_at(place, (key, value));
                None
            }
        }
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        match self.find(key) {
            Ok(place) => Some(self.remove_at(place).1),
            Err(_) => None,
        }
    }

    pub fn remove_entry<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        let place = self.find(key).ok()?;
        Some(self.remove_at(place))
    }

    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        match self.find(&key) {
            Ok(place) => Entry::Occupied(OccupiedEntry::new(self, place)),
            Err(place) => Entry::Vacant(VacantEntry::new(self, place, key)),
        }
    }

    /// Unlike a `BTreeMap`, it gives no entries for a range whose start is above its end, and does not panic.
    pub fn range<Q: Ord + ?Sized, R: RangeBounds<Q>>(&self, range: R) -> Iter<'_, K, V>
    where
        K: Borrow<Q>,
    {
        self.between(range.start_bound(), range.end_bound())
    }

    fn between<Q: Ord + ?Sized>(&self, start: Bound<&Q>, end: Bound<&Q>) -> Iter<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let place = |key: &Q, is_after: bool| match self.find(key) {
            Ok(Place { chunk, index }) if is_after => Place {
                chunk,
                index: index + 1,
            },
            Ok(place) | Err(place) => place,
        };
        let from = match start {
            Bound::Included(key) => place(key, false),
            Bound::Excluded(key) => place(key, true),
            Bound::Unbounded => Place::FIRST,
        };
        let to = match end {
            Bound::Included(key) => place(key, true),
            Bound::Excluded(key) => place(key, false),
            Bound::Unbounded => Place {
                chunk: self.earlier().len(),
                index: self.tail.len(),
            },
        };
        if from >= to {
            return Iter::new(&[], &[], &[]);
        }
        let back = &self.chunk(to.chunk)[..to.index];
        if from.chunk == to.chunk {
            return Iter::new(&back[from.index..], &[], &[]);
        }
        let middle = &self.earlier()[from.chunk + 1..to.chunk];
        Iter::new(&self.chunk(from.chunk)[from.index..], middle, back)
    }
}

impl<K, V> Default for OrderedMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for OrderedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for OrderedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.iter().eq(other.iter())
    }
}

impl<K: Eq, V: Eq> Eq for OrderedMap<K, V> {}

impl<K: Ord + Borrow<Q>, Q: Ord + ?Sized, V> Index<&Q> for OrderedMap<K, V> {
    type Output = V;

    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the key is present")
    }
}

impl<K: Ord, V> Extend<(K, V)> for OrderedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for OrderedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        map.extend(entries);
        map
    }
}

impl<K, V> IntoIterator for OrderedMap<K, V> {
    type Item = (K, V);
    type IntoIter = IntoIter<K, V>;

    fn into_iter(self) -> IntoIter<K, V> {
        match self.earlier {
            Some(earlier) => IntoIter::new(earlier.chunks, self.tail),
            None => IntoIter::new(Vec::new(), self.tail),
        }
    }
}

impl<'a, K, V> IntoIterator for &'a OrderedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Iter<'a, K, V> {
        self.iter()
    }
}

impl<'a, K, V> IntoIterator for &'a mut OrderedMap<K, V> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = IterMut<'a, K, V>;

    fn into_iter(self) -> IterMut<'a, K, V> {
        self.iter_mut()
    }
}
