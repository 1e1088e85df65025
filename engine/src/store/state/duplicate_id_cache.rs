// SPDX-License-Identifier: Apache-2.0
//! Duplicate detection: the last ids seen on each address (manual, chapter Duplicate Message Detection).

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use hind_model::ordered::OrderedMap;
use rustc_hash::FxHashMap;

use crate::journal::record::DuplicateIdRecord;

/// The caches of all addresses.
///
/// *Invariant*: `by_sequence` has the sequences of all caches and no others.
#[derive(Debug, Default)]
pub struct DuplicateIdCaches {
    by_address: OrderedMap<Arc<str>, DuplicateIdCache>,
    /// The address of each sequence. Compaction knows an id only by its sequence.
    by_sequence: FxHashMap<u64, Arc<str>>,
    highest_sequence: u64,
}

/// The ids seen on one address, the oldest forgotten first.
///
/// *Invariants*: both maps hold the same ids; never more than the limit given at insertion.
#[derive(Debug, Default)]
struct DuplicateIdCache {
    by_age: OrderedMap<u64, Bytes>,
    by_id: OrderedMap<Bytes, u64>,
}

impl DuplicateIdCaches {
    /// Whether the id was seen on the address.
    pub fn contains(&self, address: &str, id: &[u8]) -> bool {
        self.by_address
            .get(address)
            .is_some_and(|cache| cache.by_id.contains_key(id))
    }

    /// The sequence under which the id was seen on the address.
    pub(crate) fn sequence(&self, address: &str, id: &[u8]) -> Option<u64> {
        self.by_address.get(address)?.by_id.get(id).copied()
    }

    /// The highest sequence that any cache has had.
    pub(super) fn highest_sequence(&self) -> u64 {
        self.highest_sequence
    }

    /// The sequence of the address's newest id.
    pub(crate) fn newest(&self, address: &str) -> Option<u64> {
        self.by_address
            .get(address)?
            .by_age
            .keys()
            .next_back()
            .copied()
    }

    /// How many ids of the address are remembered.
    pub fn len(&self, address: &str) -> usize {
        let cache = self.by_address.get(address);
        cache.map_or(0, |cache| cache.by_id.len())
    }

    /// Whether an id that begins like this was seen on the address.
    pub(crate) fn contains_prefix(&self, address: &str, prefix: &[u8]) -> bool {
        self.with_prefix(address, prefix).next().is_some()
    }

    /// The ids of the address that begin like this.
    pub(crate) fn with_prefix(&self, address: &str, prefix: &[u8]) -> impl Iterator<Item = &Bytes> {
        let from = (Bound::Included(prefix), Bound::Unbounded);
        let ids = self
            .by_address
            .get(address)
            .map(|it| it.by_id.range::<[u8], _>(from));
        ids.into_iter()
            .flatten()
            .map(|(id, _)| id)
            .take_while(move |id| id.starts_with(prefix))
    }

    /// The last id of the address in the order of their bytes.
    pub(crate) fn highest(&self, address: &str) -> Option<&Bytes> {
        self.by_address.get(address)?.by_id.keys().next_back()
    }

    /// The names of the caches that begin with `prefix`, without it.
    pub(crate) fn names_after(&self, prefix: &str) -> impl Iterator<Item = &str> {
        let from = (Bound::Included(prefix), Bound::Unbounded);
        self.by_address
            .range::<str, _>(from)
            .map_while(move |(name, _)| name.strip_prefix(prefix))
    }

    /// The number of caches whose names begin with `prefix`, and the name of the one whose newest id is the oldest.
    pub(crate) fn least_recent(&self, prefix: &str) -> (usize, Option<&Arc<str>>) {
        let from = (Bound::Included(prefix), Bound::Unbounded);
        let caches = self.by_address.range::<str, _>(from);
        let caches = caches.take_while(|(name, _)| name.starts_with(prefix));
        let oldest = caches
            .clone()
            .min_by_key(|(_, it)| it.by_age.keys().next_back());
        (caches.count(), oldest.map(|(name, _)| name))
    }

    /// Adds an id; calls `forgotten` with the sequence of every id that it evicts.
    pub(crate) fn insert(
        &mut self,
        record: &DuplicateIdRecord,
        limit: usize,
        mut forgotten: impl FnMut(u64),
    ) {
        self.highest_sequence = self.highest_sequence.max(record.sequence);
        let cache = self.by_address.entry(record.address.clone()).or_default();
        self.by_sequence
            .insert(record.sequence, record.address.clone());
        if let Some(older) = cache.by_id.insert(record.id.clone(), record.sequence)
            && older != record.sequence
        {
            cache.by_age.remove(&older);
            self.by_sequence.remove(&older);
            forgotten(older);
        }
        cache.by_age.insert(record.sequence, record.id.clone());
        while cache.by_age.len() > limit {
            let Some((sequence, id)) = cache.by_age.pop_first() else {
                break;
            };
            cache.by_id.remove(&id);
            self.by_sequence.remove(&sequence);
            forgotten(sequence);
        }
    }

    /// Forgets an address; calls `forgotten` with the sequence of each of its ids.
    pub(crate) fn remove(&mut self, address: &str, mut forgotten: impl FnMut(u64)) {
        let cache = self.by_address.remove(address).unwrap_or_default();
        for sequence in cache.by_age.into_keys() {
            self.by_sequence.remove(&sequence);
            forgotten(sequence);
        }
    }

    /// Forgets the ids of each address up to the sequence that `last` gives for it; calls `forgotten` with their sequences.
    pub(crate) fn remove_oldest(
        &mut self,
        last: impl Fn(&str) -> Option<u64>,
        mut forgotten: impl FnMut(u64),
    ) {
        for (address, cache) in &mut self.by_address {
            let last = last(address);
            while cache
                .by_age
                .keys()
                .next()
                .is_some_and(|it| Some(*it) <= last)
                && let Some((sequence, id)) = cache.by_age.pop_first()
            {
                cache.by_id.remove(&id);
                self.by_sequence.remove(&sequence);
                forgotten(sequence);
            }
        }
        self.by_address.retain(|_, cache| !cache.by_age.is_empty());
    }

    /// The record of that sequence, for compaction to rewrite.
    pub(crate) fn record(&self, sequence: u64) -> Option<DuplicateIdRecord> {
        let address = self.by_sequence.get(&sequence)?;
        let id = self.by_address.get(address)?.by_age.get(&sequence)?;
        Some(DuplicateIdRecord {
            address: address.clone(),
            id: id.clone(),
            sequence,
        })
    }

    /// The first wanted cache that has ids after this name and sequence, and those ids with their sequences.
    pub(crate) fn after<F: Fn(&str) -> bool>(
        &self,
        (name, sequence): &(Arc<str>, u64),
        is_wanted: F,
    ) -> Option<(&Arc<str>, impl Iterator<Item = (u64, Bytes)> + use<'_, F>)> {
        let mut caches = self.by_address.range(Arc::clone(name)..);
        caches.find_map(|(other, cache)| {
            let first = if other == name { sequence + 1 } else { 0 };
            let ids = cache.by_age.range(first..);
            let has_ids = is_wanted(other) && ids.clone().next().is_some();
            has_ids.then(|| (other, ids.map(|(age, id)| (*age, id.clone()))))
        })
    }

    /// All entries by address and age.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, u64, &Bytes)> {
        self.by_address.iter().flat_map(|(address, cache)| {
            cache
                .by_age
                .iter()
                .map(move |(age, id)| (address, *age, id))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(id: &'static str, sequence: u64) -> DuplicateIdRecord {
        DuplicateIdRecord {
            address: "a".into(),
            id: Bytes::from_static(id.as_bytes()),
            sequence,
        }
    }

    #[test]
    fn the_oldest_is_forgotten_when_the_cache_is_full_and_replaying_twice_changes_nothing() {
        let mut caches = DuplicateIdCaches::default();
        let mut forgotten = Vec::new();
        for (id, sequence) in [("x", 1), ("y", 2), ("x", 1), ("z", 3)] {
            caches.insert(&record(id, sequence), 2, |s| forgotten.push(s));
        }
        assert_eq!(forgotten, [1]);
        assert!(
            !caches.contains("a", b"x") && caches.contains("a", b"y") && caches.contains("a", b"z")
        );
        assert!(!caches.contains("b", b"y"));
        assert_eq!(caches.record(3), Some(record("z", 3)));
        assert_eq!(caches.record(1), None);
        caches.remove("a", |s| forgotten.push(s));
        assert_eq!(forgotten, [1, 2, 3]);
        assert!(caches.by_sequence.is_empty());
    }
}
