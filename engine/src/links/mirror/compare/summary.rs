// SPDX-License-Identifier: Apache-2.0
//! Summarises the identities on a queue by ranges, so that two sites can find where they differ.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::message::Message;
use hind_model::ordered::OrderedMap;
use hind_model::site::mirror::{MirrorId, filter_selects};

use crate::journal::record::Runs;
pub(super) use crate::store::mirrors::origin_hash;

/// The messages in a range, unless there are too many ranges or the ids are out of order.
const RANGE_SIZE: u64 = 1_024;
/// The most ranges of a queue.
pub(super) const RANGES_MAX: usize = 2_048;

/// The identity of a message: the [hash](origin_hash) of its origin, and its id there.
pub(super) type Key = (u64, u64);

/// The keys from the first to the last.
pub(super) type Bounds = (Key, Key);

pub(super) const ALL: Bounds = ((0, 0), (u64::MAX, u64::MAX));

/// Whether one of these sorted and separate ranges has the key.
pub(super) fn is_within(ranges: &[Bounds], key: Key) -> bool {
    ranges
        .get(ranges.partition_point(|it| it.1 < key))
        .is_some_and(|it| it.0 <= key)
}

/// Which messages a comparison concerns.
#[derive(Debug, Default)]
pub(super) struct Scope {
    /// The mirror's `address-filter`.
    pub filter: Arc<str>,
    /// The origins that are left out: the target, and its other sources.
    pub excluded: Vec<u64>,
    /// This node.
    pub own: u64,
}

impl Scope {
    /// `None` if the message is left out.
    pub fn key(&self, message: &Message) -> Option<Key> {
        let key = MirrorId::of(message).map_or((self.own, message.id.0), |it| {
            (origin_hash(it.origin), it.id)
        });
        let is_selected =
            self.filter.is_empty() || filter_selects(&self.filter, split_fqqn(&message.address).0);
        (is_selected && !self.excluded.contains(&key.0)).then_some(key)
    }
}

/// For some origins, the ids of which the source is sure: it has finished with such a message unless it has it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(in crate::links::mirror) struct Certain(pub Vec<(u64, Runs)>);

impl Certain {
    /// Whether the source has finished with a message that it lacks. `None`: it is of another origin, or newer. A restart loses
    /// a message that is not durable whether or not the data was restored.
    pub(super) fn is_finished(&self, (origin, id): Key, is_durable: bool) -> Option<bool> {
        let (_, runs) = self.0.iter().find(|it| it.0 == origin)?;
        let next = runs.get(runs.partition_point(|it| it.1 < id))?;
        Some(next.0 <= id || !is_durable)
    }

    /// Whether the source has its data from before this message. Otherwise it may merely have no record of that time.
    pub(super) fn has_earlier(&self, (origin, id): Key) -> bool {
        self.0
            .iter()
            .any(|it| it.0 == origin && it.1.first().is_some_and(|run| run.0 < id))
    }
}

/// The messages from one key up to the next range.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Range {
    pub first: Key,
    pub count: u64,
    /// The sum of the hashes of their keys.
    pub sum: u64,
}

impl Range {
    pub fn add(&mut self, (origin, id): Key) {
        // The finaliser of SplitMix64.
        let hash = id.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ origin;
        let hash = (hash ^ hash >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let hash = (hash ^ hash >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        (self.count, self.sum) = (self.count + 1, self.sum.wrapping_add(hash ^ hash >> 31));
    }
}

/// Adds a key to its range. The ranges ascend, and the first begins with the lowest key.
pub(super) fn tally(ranges: &mut [Range], key: Key) {
    ranges[ranges.partition_point(|it| it.first <= key) - 1].add(key);
}

/// The bounds of a range.
pub(super) fn bounds(ranges: &[Range], index: usize) -> Bounds {
    let before = |(origin, id): Key| {
        id.checked_sub(1)
            .map_or_else(|| (origin - 1, u64::MAX), |id| (origin, id))
    };
    (
        ranges[index].first,
        ranges.get(index + 1).map_or(ALL.1, |it| before(it.first)),
    )
}

/// Chooses the ranges while the source scans a queue.
#[derive(Debug, Default)]
pub(super) struct Summary {
    /// For each origin, its highest id so far and its ranges.
    origins: OrderedMap<u64, (u64, Vec<Range>)>,
}

impl Summary {
    pub fn add(&mut self, key: Key) {
        let start = |first| Range {
            first,
            ..Range::default()
        };
        let (highest, ranges) = self
            .origins
            .entry(key.0)
            .or_insert_with(|| (0, vec![start((key.0, 0))]));
        if key.1 > *highest && ranges.last().is_some_and(|it| it.count >= RANGE_SIZE) {
            ranges.push(start(key));
        }
        *highest = key.1.max(*highest);
        tally(ranges, key);
    }

    /// The ranges, which cover all keys.
    pub fn finish(self) -> Vec<Range> {
        let all = Vec::from_iter(self.origins.into_values().flat_map(|it| it.1));
        let join = |one: Range, next: &Range| Range {
            count: one.count + next.count,
            sum: one.sum.wrapping_add(next.sum),
            ..one
        };
        let joined = all
            .chunks(all.len().div_ceil(RANGES_MAX).max(1))
            .map(|it| it[1..].iter().fold(it[0], join));
        let mut ranges = Vec::from_iter(joined);
        ranges.resize(ranges.len().max(1), Range::default());
        ranges[0].first = ALL.0;
        ranges
    }
}

#[cfg(test)]
mod tests {
    use hind_model::random::Random;

    use super::*;

    #[test]
    fn another_site_finds_the_same_sums_in_any_order_and_another_only_where_a_key_differs() {
        for (seed, count) in [(1, 0), (2, 10), (3, 9_000)] {
            let mut random = Random::new(seed);
            let mut key = |id| {
                (
                    random.number() % 3,
                    if random.number().is_multiple_of(50) {
                        id / 2
                    } else {
                        id
                    },
                )
            };
            let (keys, mut summary) =
                (Vec::from_iter((0..count).map(&mut key)), Summary::default());
            keys.iter().for_each(|it| summary.add(*it));
            let ranges = summary.finish();
            let mut theirs = Vec::from_iter(ranges.iter().map(|it| Range {
                first: it.first,
                ..Range::default()
            }));
            keys.iter().rev().for_each(|it| tally(&mut theirs, *it));
            assert_eq!(theirs, ranges);
            let further = key(count / 2);
            tally(&mut theirs, further);
            for index in 0..ranges.len() {
                assert_eq!(
                    theirs[index] != ranges[index],
                    is_within(&[bounds(&ranges, index)], further)
                );
            }
            assert!(ranges.iter().all(|it| it.count < 2 * RANGE_SIZE));
        }
    }

    #[test]
    fn a_durable_message_between_two_runs_may_have_been_lost() {
        let certain = Certain(vec![(7, vec![(0, 10), (20, 30)])]);
        let verdicts = [10, 11, 19, 20, 30, 31].map(|id| certain.is_finished((7, id), true));
        assert_eq!(
            verdicts,
            [
                Some(true),
                Some(false),
                Some(false),
                Some(true),
                Some(true),
                None
            ]
        );
        assert_eq!(
            (
                certain.is_finished((7, 15), false),
                certain.is_finished((8, 5), true)
            ),
            (Some(true), None)
        );
    }
}
