// SPDX-License-Identifier: Apache-2.0
//! Compares the ordered collections with those of the standard library.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use super::*;
use crate::random::Random;

/// Large, so that a chunk has few entries and a map many chunks.
type Value = [u64; 32];

struct Both {
    map: OrderedMap<u64, Value>,
    model: BTreeMap<u64, Value>,
}

impl Both {
    fn add(&mut self, key: u64, choice: u64) {
        let value = [choice; 32];
        match choice % 3 {
            0 => assert_eq!(self.map.insert(key, value), self.model.insert(key, value)),
            1 => assert_eq!(
                self.map.entry(key).or_insert(value),
                self.model.entry(key).or_insert(value)
            ),
            _ => {
                self.map.entry(key).or_default()[0] += 1;
                self.model.entry(key).or_default()[0] += 1;
            }
        }
    }

    fn take(&mut self, key: u64, choice: u64) {
        let (map, model) = (&mut self.map, &mut self.model);
        let near = model.range(key..).next().map_or(key, |(key, _)| *key);
        match choice % 200 {
            0 => {
                let keeps = |at: &u64, _: &mut Value| {
                    !at.is_multiple_of(5) && !(key..key + 60).contains(at)
                };
                map.retain(keeps);
                model.retain(keeps);
            }
            1..25 => assert_eq!(map.pop_first(), model.pop_first()),
            25..40 => assert_eq!(map.pop_last(), model.pop_last()),
            40..60 => assert_eq!(
                map.first_entry().map(|it| (*it.key(), it.remove())),
                model.first_entry().map(|it| (*it.key(), it.remove()))
            ),
            60..80 => assert_eq!(map.remove_entry(&key), model.remove_entry(&key)),
            _ => assert_eq!(map.remove(&near), model.remove(&near)),
        }
    }

    fn compare(&mut self, key: u64, random: &mut Random) {
        let (map, model) = (&mut self.map, &mut self.model);
        assert_eq!((map.len(), map.is_empty()), (model.len(), model.is_empty()));
        assert_eq!(map.get_key_value(&key), model.get_key_value(&key));
        assert_eq!(map.get_mut(&key), model.get_mut(&key));
        assert_eq!(map.first_key_value(), model.first_key_value());
        assert_eq!(map.last_key_value(), model.last_key_value());
        let end = key + 1 + random.number() % 100;
        let range = [key, end].map(|key| match random.number() % 9 {
            0 => Bound::Unbounded,
            1..5 => Bound::Included(key),
            _ => Bound::Excluded(key),
        });
        let range = (range[0], range[1]);
        let (mut ours, mut theirs) = (map.range(range), model.range(range));
        let (least, most) = ours.size_hint();
        assert!((least..=most.unwrap_or(usize::MAX)).contains(&theirs.clone().count()));
        let from_back = random.number() % 3;
        loop {
            let (our, their) = match random.number() % 2 < from_back {
                true => (ours.next_back(), theirs.next_back()),
                false => (ours.next(), theirs.next()),
            };
            assert_eq!(our, their, "{range:?}");
            if their.is_none() {
                break;
            }
        }
    }

    fn compare_all(&mut self) {
        let (map, model) = (&mut self.map, &mut self.model);
        assert!(map.iter_mut().eq(model.iter_mut()));
        assert!(map.keys().rev().eq(model.keys().rev()));
        assert!(map.values().eq(model.values()));
        assert!(map.clone().into_iter().eq(model.clone()));
        assert_eq!(*map, model.clone().into_iter().rev().collect());
    }
}

#[test]
fn random_operations_give_the_same_results_as_a_btree_map() {
    for seed in 0..8 {
        let mut random = Random::new(seed);
        let (map, model) = Default::default();
        let (mut both, mut next, mut largest) = (Both { map, model }, 0, 0);
        for step in 0..3_000 {
            let key = random.number() % (next + 2);
            let grows = step % 1_000 < 400;
            if (random.number() % 8 < 7) == grows {
                next += 1 + random.number() % 3;
                let is_ascending = random.number() % 3 < seed % 4;
                both.add(if is_ascending { next } else { key }, random.number());
            } else {
                both.take(key, random.number());
            }
            both.compare(key, &mut random);
            largest = largest.max(both.map.len());
            if step % 50 == 0 {
                both.compare_all();
            }
        }
        assert!(largest > 8 * OrderedMap::<u64, Value>::CHUNK, "seed {seed}");
    }
}

#[test]
fn random_operations_give_the_same_results_as_a_btree_set() {
    let mut random = Random::new(1);
    let (mut set, mut model) = (OrderedSet::new(), BTreeSet::new());
    for _ in 0..5_000 {
        let name = (random.number() % 2_000).to_string();
        match random.number() % 8 {
            0 => assert_eq!(set.pop_first(), model.pop_first()),
            1 => assert_eq!(set.take(&name), model.take(&name)),
            2 => assert_eq!(set.remove(name.as_str()), model.remove(name.as_str())),
            _ => assert_eq!(set.insert(name.clone()), model.insert(name.clone())),
        }
        assert_eq!(set.contains(name.as_str()), model.contains(name.as_str()));
        assert_eq!((set.first(), set.last()), (model.first(), model.last()));
        assert!(
            set.range(name.clone()..)
                .take(3)
                .eq(model.range(name..).take(3))
        );
    }
    assert!(set.into_iter().eq(model));
}

#[test]
fn a_range_that_ends_before_its_start_is_empty() {
    let set: OrderedSet<u32> = (0..5_000).collect();
    let (low, high) = (10, 4_000);
    assert_eq!(set.range(high..low).next(), None);
}

#[test]
fn capacity_follows_the_number_of_entries() {
    let mut map: OrderedMap<u64, u64> = [(0, 0)].into_iter().collect();
    assert_eq!(map.capacity(), 1);
    map.extend((0..100_000).map(|key| (key, key)));
    assert!(map.capacity() <= 100_000 + OrderedMap::<u64, u64>::CHUNK);
    for key in (0..100_000).filter(|key| key % 50 != 0) {
        map.remove(&key);
    }
    assert!(map.capacity() <= 4 * map.len());
    map.retain(|_, _| false);
    assert!(map.is_empty() && map.capacity() <= 8);
}
