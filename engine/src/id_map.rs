// SPDX-License-Identifier: Apache-2.0
//! An ordered map for ids, which are mostly added in ascending order and removed oldest first.

use std::cell::Cell;
use std::collections::VecDeque;
use std::fmt;
use std::ops::Index;

/// The most entries in one chunk, and so the most that one call moves.
const CHUNK: usize = 256;
/// The capacity that a nearly empty map keeps.
const KEPT: usize = 16;

/// A map that stores its entries in sorted chunks.
///
/// Unlike a hash table it never rebuilds itself, so no insertion takes long, and it frees memory as it empties. Unlike a
/// B-tree it fills its chunks when keys ascend. Looking up the same key again, or the next one, needs no search.
///
/// *Invariants*: keys ascend through `earlier` and then `tail`; no chunk of `earlier` is empty.
pub(crate) struct IdMap<K, V> {
    /// Boxed, because most maps have only a tail and there is one for each queue.
    earlier: Option<Box<Chunks<K, V>>>,
    tail: VecDeque<(K, V)>,
    len: usize,
    /// The chunk and index of the last search; it may be out of date.
    recent: Cell<(u32, u32)>,
}

type Chunks<K, V> = VecDeque<Chunk<K, V>>;

struct Chunk<K, V> {
    /// No key of this chunk is higher, and all keys of later chunks are.
    ceiling: K,
    entries: VecDeque<(K, V)>,
}

impl<K, V> Default for IdMap<K, V> {
    fn default() -> Self {
        Self {
            earlier: None,
            tail: VecDeque::new(),
            len: 0,
            recent: Cell::default(),
        }
    }
}

impl<K: Copy + Ord, V> IdMap<K, V> {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    #[inline]
    pub fn get(&self, key: K) -> Option<&V> {
        let (chunk, index) = self.find(key);
        Some(&self.chunk(chunk).get(index.ok()?)?.1)
    }

    #[inline]
    pub fn get_mut(&mut self, key: K) -> Option<&mut V> {
        let (chunk, index) = self.find(key);
        Some(&mut self.chunk_mut(chunk).get_mut(index.ok()?)?.1)
    }

    pub fn contains_key(&self, key: K) -> bool {
        self.find(key).1.is_ok()
    }

    /// Sets the value of a key, and returns the previous one.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let (mut chunk, found) = self.find(key);
        let mut index = match found {
            Ok(index) => {
                let (_, old) = &mut self.chunk_mut(chunk)[index];
                return Some(std::mem::replace(old, value));
            }
            Err(index) => index,
        };
        if self.chunk(chunk).len() == CHUNK {
            let front = if index == CHUNK { CHUNK } else { CHUNK / 2 };
            self.split(chunk, front);
            if index >= front {
                (chunk, index) = (chunk + 1, index - front);
            }
        }
        let entries = self.chunk_mut(chunk);
        if entries.capacity() == 0 {
            // Many maps never hold a second entry.
            entries.reserve_exact(1);
        }
        match index == entries.len() {
            true => entries.push_back((key, value)),
            false => entries.insert(index, (key, value)),
        }
        self.len += 1;
        self.remember(chunk, index);
        None
    }

    /// Removes a key, and returns its value.
    pub fn remove(&mut self, key: K) -> Option<V> {
        let (chunk, index) = self.find(key);
        let entries = self.chunk_mut(chunk);
        let (_, value) = match index.ok()? {
            0 => entries.pop_front()?,
            index => entries.remove(index)?,
        };
        self.len -= 1;
        self.release_capacity(chunk);
        Some(value)
    }

    /// Frees the spare capacity of the last chunk.
    pub fn shrink_to_fit(&mut self) {
        self.tail.shrink_to_fit();
    }

    /// The entry with the lowest key.
    pub fn first(&self) -> Option<(K, &V)> {
        self.chunk(0).front().map(|(key, value)| (*key, value))
    }

    /// The value with the highest key.
    pub fn last(&self) -> Option<&V> {
        let earlier = || self.earlier.as_ref()?.back()?.entries.back();
        self.tail.back().or_else(earlier).map(|(_, value)| value)
    }

    /// All entries, ascending.
    pub fn iter(&self) -> impl Iterator<Item = (K, &V)> + Clone {
        self.starting_at(0, 0)
    }

    /// The entries with keys above `key`, ascending.
    pub fn after(&self, key: K) -> impl Iterator<Item = (K, &V)> + Clone {
        let (chunk, index) = self.find(key);
        self.starting_at(chunk, index.map_or_else(|next| next, |own| own + 1))
    }

    /// The entries from `key` on, ascending.
    pub fn from(&self, key: K) -> impl Iterator<Item = (K, &V)> + Clone {
        let (chunk, Ok(index) | Err(index)) = self.find(key);
        self.starting_at(chunk, index)
    }

    /// All keys, ascending.
    pub fn keys(&self) -> impl Iterator<Item = K> + Clone {
        self.iter().map(|(key, _)| key)
    }

    /// All values, by ascending key.
    pub fn values(&self) -> impl Iterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    /// All values, by ascending key.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        let chunks = self.earlier.iter_mut().flat_map(|all| all.iter_mut());
        let earlier = chunks.flat_map(|chunk| &mut chunk.entries);
        earlier.chain(&mut self.tail).map(|(_, value)| value)
    }

    fn starting_at(&self, chunk: usize, index: usize) -> impl Iterator<Item = (K, &V)> + Clone {
        let later = chunk + 1..=self.tail_number();
        let later = later.flat_map(|chunk| self.chunk(chunk));
        let all = self.chunk(chunk).range(index..).chain(later);
        all.map(|(key, value)| (*key, value))
    }

    fn tail_number(&self) -> usize {
        self.earlier.as_ref().map_or(0, |earlier| earlier.len())
    }

    /// The chunk with this number; the tail for all beyond the earlier ones.
    #[inline]
    fn chunk(&self, number: usize) -> &VecDeque<(K, V)> {
        let earlier = self.earlier.as_ref().and_then(|all| all.get(number));
        earlier.map_or(&self.tail, |chunk| &chunk.entries)
    }

    #[inline]
    fn chunk_mut(&mut self, number: usize) -> &mut VecDeque<(K, V)> {
        let earlier = self.earlier.as_mut().and_then(|all| all.get_mut(number));
        earlier.map_or(&mut self.tail, |chunk| &mut chunk.entries)
    }

    /// The chunk for a key, and the index at which the key is (`Ok`) or belongs (`Err`).
    #[inline]
    fn find(&self, key: K) -> (usize, Result<usize, usize>) {
        let (chunk, index) = self.recent.get();
        let (chunk, index) = (chunk as usize, index as usize);
        match self.chunk(chunk).get(index) {
            Some((recent, _)) if *recent == key => (chunk.min(self.tail_number()), Ok(index)),
            _ => self.search(key, index + 1),
        }
    }

    fn search(&self, key: K, guess: usize) -> (usize, Result<usize, usize>) {
        let chunk = self.chunk_for(key);
        let entries = self.chunk(chunk);
        let is_at = |index: usize| entries.get(index).is_some_and(|(at, _)| *at == key);
        let found = if is_at(guess) {
            Ok(guess)
        } else if entries.back().is_none_or(|(last, _)| *last < key) {
            Err(entries.len())
        } else if is_at(0) {
            Ok(0)
        } else {
            entries.binary_search_by_key(&key, |(key, _)| *key)
        };
        if let Ok(index) = found {
            self.remember(chunk, index);
        }
        (chunk, found)
    }

    fn chunk_for(&self, key: K) -> usize {
        let Some(earlier) = &self.earlier else {
            return 0;
        };
        let is_below = |number: usize| earlier.get(number).is_some_and(|it| it.ceiling < key);
        let is_right = |number: usize| !is_below(number) && (number == 0 || is_below(number - 1));
        let guesses = [self.recent.get().0 as usize, earlier.len(), 0];
        let guessed = guesses.into_iter().find(|number| is_right(*number));
        guessed.unwrap_or_else(|| earlier.partition_point(|chunk| chunk.ceiling < key))
    }

    fn remember(&self, chunk: usize, index: usize) {
        let narrow = |number: usize| u32::try_from(number).unwrap_or(0);
        self.recent.set((narrow(chunk), narrow(index)));
    }

    /// Moves the first `front` entries of a full chunk to a new chunk before it.
    fn split(&mut self, chunk: usize, front: usize) {
        let old = self.chunk_mut(chunk);
        let mut rest = VecDeque::with_capacity(CHUNK);
        rest.extend(old.drain(front..));
        let entries = std::mem::replace(old, rest);
        let (ceiling, _) = entries[front - 1];
        let earlier = self.earlier.get_or_insert_default();
        earlier.insert(chunk, Chunk { ceiling, entries });
    }

    /// Frees what a chunk no longer needs after a removal.
    fn release_capacity(&mut self, chunk: usize) {
        if let Some(earlier) = &mut self.earlier
            && let Some(Chunk { entries, .. }) = earlier.get_mut(chunk)
        {
            if entries.is_empty() {
                earlier.remove(chunk);
            } else if chunk > 0 && entries.len() < entries.capacity() / 4 {
                // The first chunk is most likely about to be emptied.
                entries.shrink_to(entries.len().next_power_of_two());
            }
            if earlier.is_empty() {
                self.earlier = None;
            } else if earlier.len() < earlier.capacity() / 4 {
                earlier.shrink_to(2 * earlier.len());
            }
        }
        if self.len <= KEPT / 4 && self.tail.capacity() > KEPT {
            self.tail.shrink_to(KEPT);
        }
    }
}

impl<K: Copy + Ord, V> Index<K> for IdMap<K, V> {
    type Output = V;

    fn index(&self, key: K) -> &V {
        self.get(key).expect("the key is present")
    }
}

impl<K: Copy + Ord + fmt::Debug, V: fmt::Debug> fmt::Debug for IdMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use hind_model::random::Random;

    use super::*;

    fn capacity(map: &IdMap<u64, u64>) -> usize {
        let chunks = 0..=map.tail_number();
        chunks.map(|chunk| map.chunk(chunk).capacity()).sum()
    }

    #[test]
    fn random_operations_give_the_same_results_as_a_btree_map() {
        for seed in 0..12 {
            let mut random = Random::new(seed);
            let (mut map, mut model) = (IdMap::default(), BTreeMap::new());
            let mut next = 0;
            for step in 0..12_000 {
                let grows = step / 3_000 % 2 == 0;
                let any = random.number() % (next + 2);
                let first = model.keys().next().copied().unwrap_or(0);
                let is_in_order = random.number() % 3 < seed % 4;
                if (random.number() % 8 < 7) == grows {
                    next += 1 + random.number() % 3;
                    let key = if is_in_order { next } else { any };
                    assert_eq!(map.insert(key, step), model.insert(key, step));
                } else {
                    let near = model.range(any..).next().map_or(any, |(key, _)| *key);
                    let key = if is_in_order { first } else { near };
                    assert_eq!(map.remove(key), model.remove(&key), "seed {seed}");
                }
                assert_eq!(map.get(any), model.get(&any), "seed {seed}, step {step}");
                let after = model.range(any + 1..).map(|(key, value)| (*key, value));
                assert!(map.after(any).take(2).eq(after.take(2)), "seed {seed}");
                assert_eq!(map.first().map(|it| it.0), model.keys().next().copied());
                assert_eq!(map.last(), model.values().next_back());
                assert_eq!(map.len(), model.len());
                if step % 1_000 == 0 {
                    assert!(map.keys().eq(model.keys().copied()), "seed {seed}");
                }
            }
        }
    }

    #[test]
    fn capacity_follows_the_number_of_entries() {
        let mut map = IdMap::default();
        (0..100_000).for_each(|key| assert_eq!(map.insert(key, key), None));
        assert!(capacity(&map) <= 100_000 + CHUNK);
        for key in (0..100_000).filter(|key| key % 200 != 0) {
            map.remove(key);
        }
        assert!(capacity(&map) <= 4 * map.len() + 2 * CHUNK);
        for key in (0..100_000).step_by(200) {
            assert_eq!(map.remove(key), Some(key));
        }
        assert!(capacity(&map) <= KEPT);
    }
}
