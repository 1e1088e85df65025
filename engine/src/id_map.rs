// SPDX-License-Identifier: Apache-2.0
//! An ordered map for ids, which are mostly added in ascending order and removed oldest first.
//!
//! A hash table of a million entries would stall the turn when it grows, and keep its memory when it empties.

use std::cell::Cell;
use std::collections::VecDeque;
use std::fmt;
use std::ops::Index;

use hind_model::id::{AddressId, ClientSessionId, ConnectionId, QueueId};

/// The most entries in one chunk, and so the most that one call moves.
const CHUNK: usize = 256;
/// The capacity that a nearly empty map keeps.
const KEPT: usize = 16;
/// A [`HintTable`] has 1,024 entries.
const HINT_BITS: u32 = 10;

/// A map that stores its entries in sorted chunks.
///
/// Unlike a hash table it never rebuilds itself, so no insertion takes long, and it frees memory as it empties. Unlike a
/// B-tree it fills its chunks when keys ascend. Looking up the same key again, or the next one, needs no search.
///
/// *Invariants*: keys ascend through `earlier` and then `tail`; no chunk of `earlier` is empty.
pub(crate) struct IdMap<K, V, H = ()> {
    /// Boxed, because most maps have only a tail and there is one for each queue.
    earlier: Option<Box<Chunks<K, V>>>,
    tail: VecDeque<(K, V)>,
    len: usize,
    /// The chunk and index of the last search; it may be out of date.
    recent: Hint,
    hints: H,
}

/// A map of which a turn uses a few keys in any order, such as connections. A recent key is an index into a table of hints.
pub(crate) type IndexedMap<K, V> = IdMap<K, V, HintTable>;

/// The chunk and index at which a key was found.
type Hint = Cell<(u32, u32)>;

/// Where a map keeps a hint for each key.
pub(crate) trait Hints<K> {
    /// The hint, which other keys may share; `None` if there is only that of the last search.
    fn of(&self, key: K) -> Option<&Hint>;
}

impl<K> Hints<K> for () {
    fn of(&self, _: K) -> Option<&Hint> {
        None
    }
}

/// The hints of an [`IndexedMap`].
pub(crate) struct HintTable(Box<[Hint; 1 << HINT_BITS]>);

impl Default for HintTable {
    fn default() -> Self {
        Self(Box::new([const { Cell::new((0, 0)) }; 1 << HINT_BITS]))
    }
}

macro_rules! indexed {
    ($($id:ty),*) => {$(
        impl Hints<$id> for HintTable {
            #[inline]
            fn of(&self, key: $id) -> Option<&Hint> {
                // Fibonacci hashing spreads ids with any stride.
                let hash = key.0.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (u64::BITS - HINT_BITS);
                Some(&self.0[hash as usize])
            }
        }
    )*};
}

indexed!(AddressId, ClientSessionId, ConnectionId, QueueId);

type Chunks<K, V> = VecDeque<Chunk<K, V>>;

struct Chunk<K, V> {
    /// No key of this chunk is higher, and all keys of later chunks are.
    ceiling: K,
    entries: VecDeque<(K, V)>,
}

impl<K, V, H: Default> Default for IdMap<K, V, H> {
    fn default() -> Self {
        Self {
            earlier: None,
            tail: VecDeque::new(),
            len: 0,
            recent: Cell::default(),
            hints: H::default(),
        }
    }
}

impl<K: Copy + Ord, V, H: Hints<K>> IdMap<K, V, H> {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    #[inline]
    pub fn get(&self, key: K) -> Option<&V> {
        let (chunk, index) = self.hint(key);
        match self.chunk(chunk).get(index) {
            Some((at, value)) if *at == key => Some(value),
            _ => self.get_by_search(key),
        }
    }

    #[inline(never)]
    fn get_by_search(&self, key: K) -> Option<&V> {
        let (chunk, index) = self.search(key);
        Some(&self.chunk(chunk).get(index.ok()?)?.1)
    }

    #[inline]
    pub fn get_mut(&mut self, key: K) -> Option<&mut V> {
        let (chunk, index) = self.hint(key);
        if self.is_at(key, chunk, index) {
            return Some(&mut self.chunk_mut(chunk).get_mut(index)?.1);
        }
        self.get_mut_by_search(key)
    }

    #[inline(never)]
    fn get_mut_by_search(&mut self, key: K) -> Option<&mut V> {
        let (chunk, index) = self.search(key);
        Some(&mut self.chunk_mut(chunk).get_mut(index.ok()?)?.1)
    }

    pub fn contains_key(&self, key: K) -> bool {
        self.get(key).is_some()
    }

    /// Sets the value of a key, and returns the previous one.
    #[inline]
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let index = self.tail.len();
        if index < CHUNK && self.is_beyond(key) {
            self.tail.push_back((key, value));
            self.len += 1;
            self.remember(key, self.tail_number(), index);
            return None;
        }
        self.insert_by_search(key, value)
    }

    /// Whether a key is known, without a search, to be above all that are present.
    #[inline]
    pub fn is_beyond(&self, key: K) -> bool {
        self.tail.back().is_some_and(|(last, _)| *last < key)
    }

    #[inline(never)]
    fn insert_by_search(&mut self, key: K, value: V) -> Option<V> {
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
        self.remember(key, chunk, index);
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
        let (chunk, index) = self.hint(key);
        match self.is_at(key, chunk, index) {
            true => (chunk.min(self.tail_number()), Ok(index)),
            false => self.search(key),
        }
    }

    /// The chunk and index at which the key may be.
    #[inline]
    fn hint(&self, key: K) -> (usize, usize) {
        let (chunk, index) = self.hints.of(key).unwrap_or(&self.recent).get();
        (chunk as usize, index as usize)
    }

    #[inline]
    fn is_at(&self, key: K, chunk: usize, index: usize) -> bool {
        self.chunk(chunk).get(index).is_some_and(|it| it.0 == key)
    }

    #[inline(never)]
    fn search(&self, key: K) -> (usize, Result<usize, usize>) {
        let guess = self.recent.get().1 as usize + 1;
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
            self.remember(key, chunk, index);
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

    fn remember(&self, key: K, chunk: usize, index: usize) {
        let narrow = |number: usize| u32::try_from(number).unwrap_or(0);
        let place = (narrow(chunk), narrow(index));
        self.recent.set(place);
        self.hints.of(key).unwrap_or(&self.recent).set(place);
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

impl<K: Copy + Ord, V, H: Hints<K>> Index<K> for IdMap<K, V, H> {
    type Output = V;

    fn index(&self, key: K) -> &V {
        self.get(key).expect("the key is present")
    }
}

impl<K: Copy + Ord + fmt::Debug, V: fmt::Debug, H: Hints<K>> fmt::Debug for IdMap<K, V, H> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use hind_model::random::Random;

    use super::*;

    /// Few hints, so that keys share them.
    impl Hints<u64> for HintTable {
        fn of(&self, key: u64) -> Option<&Hint> {
            Some(&self.0[key as usize % 16])
        }
    }

    fn capacity(map: &IdMap<u64, u64>) -> usize {
        let chunks = 0..=map.tail_number();
        chunks.map(|chunk| map.chunk(chunk).capacity()).sum()
    }

    #[test]
    fn random_operations_give_the_same_results_as_a_btree_map() {
        for seed in 0..12 {
            let mut random = Random::new(seed);
            let (mut map, mut model) = (IndexedMap::default(), BTreeMap::new());
            let mut plain: IdMap<_, _> = IdMap::default();
            let mut next = 0;
            for step in 0..12_000 {
                let grows = step / 3_000 % 2 == 0;
                let any = random.number() % (next + 2);
                let first = model.keys().next().copied().unwrap_or(0);
                let is_in_order = random.number() % 3 < seed % 4;
                if (random.number() % 8 < 7) == grows {
                    next += 1 + random.number() % 3;
                    let key = if is_in_order { next } else { any };
                    let before = model.insert(key, step);
                    assert_eq!(
                        [map.insert(key, step), plain.insert(key, step)],
                        [before; 2]
                    );
                } else {
                    let near = model.range(any..).next().map_or(any, |(key, _)| *key);
                    let key = if is_in_order { first } else { near };
                    let removed = [map.remove(key), plain.remove(key)];
                    assert_eq!(removed, [model.remove(&key); 2], "seed {seed}");
                }
                let found = [map.get(any), plain.get(any)];
                assert_eq!(found, [model.get(&any); 2], "seed {seed}, step {step}");
                assert_eq!(map.get_mut(any), model.get_mut(&any), "seed {seed}");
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
