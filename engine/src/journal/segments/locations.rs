// SPDX-License-Identifier: Apache-2.0
//! The location of each live key's latest record. There is an entry per journal message, so entries are packed.

use hind_model::ordered::OrderedMap;

use super::head::generation;
use crate::id_map::IdMap;
use crate::journal::record::Key;
use crate::journal::request::Segment;

/// The segment and size of a key's latest record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Location {
    pub segment: Segment,
    pub size: u64,
}

/// The locations of all live keys.
///
/// *Invariants*: all locations are within 2³² segments below `newest`, so the low 32 bits identify a segment.
#[derive(Debug, Default)]
pub(super) struct Locations {
    /// The kinds of keys that can number millions; see [`numerous`].
    by_kind: [IdMap<u64, Packed>; KINDS],
    others: OrderedMap<Key, Packed>,
    newest: Segment,
}

#[derive(Clone, Copy, Debug)]
struct Packed {
    generation: u32,
    size: u32,
}

const KINDS: usize = 10;

/// The index of a key's map and its id, if it is of a kind that has a map of its own. Those maps take a third of the memory.
fn numerous(key: Key) -> Option<(usize, u64)> {
    Some(match key {
        Key::Message(id) => (0, id.0),
        Key::DuplicateId(sequence) => (1, sequence),
        Key::Address(id) => (2, id.0),
        Key::Queue(id) => (3, id.0),
        Key::Retained(id) => (4, id.0),
        Key::ClientSession(id) => (5, id.0),
        Key::Subscription(id) => (6, id.0),
        Key::PreparedSend(id) => (7, id.0),
        Key::RemoteBinding(id) => (8, id.0),
        Key::Owner(id) => (9, id),
        _ => return None,
    })
}

impl Locations {
    pub fn len(&self) -> usize {
        self.by_kind.iter().map(IdMap::len).sum::<usize>() + self.others.len()
    }

    pub fn get(&self, key: Key) -> Option<Location> {
        let packed = match numerous(key) {
            Some((kind, id)) => self.by_kind[kind].get(id),
            None => self.others.get(&key),
        };
        packed.map(|packed| self.unpack(*packed))
    }

    /// Sets a key's location and returns the previous one.
    pub fn insert(&mut self, key: Key, location: Location) -> Option<Location> {
        self.newest = self.newest.max(location.segment);
        debug_assert!(
            self.newest.0 - location.segment.0 <= u64::from(u32::MAX),
            "the low 32 bits identify a segment"
        );
        let packed = Packed {
            generation: generation(location.segment),
            size: u32::try_from(location.size)
                .expect("a record is at most a head longer than 1 GiB"),
        };
        let before = match numerous(key) {
            Some((kind, id)) => self.by_kind[kind].insert(id, packed),
            None => self.others.insert(key, packed),
        };
        before.map(|packed| self.unpack(packed))
    }

    pub fn remove(&mut self, key: Key) -> Option<Location> {
        let packed = match numerous(key) {
            Some((kind, id)) => self.by_kind[kind].remove(id),
            None => self.others.remove(&key),
        };
        packed.map(|packed| self.unpack(packed))
    }

    fn unpack(&self, packed: Packed) -> Location {
        let behind = generation(self.newest).wrapping_sub(packed.generation);
        Location {
            segment: Segment(self.newest.0 - u64::from(behind)),
            size: u64::from(packed.size),
        }
    }
}

#[cfg(test)]
mod tests {
    use hind_model::id::MessageId;

    use super::*;

    #[test]
    fn segment_numbers_survive_the_wraparound_of_their_low_bits() {
        let mut locations = Locations::default();
        let turn = 1 << 32;
        let location = |segment, size| Location {
            segment: Segment(segment),
            size,
        };
        let keys = [Key::Message(MessageId(1)), Key::Branch];
        for (key, at) in keys.into_iter().zip([turn - 2, turn + 3]) {
            assert_eq!(locations.insert(key, location(at, 48)), None);
        }
        assert_eq!(locations.get(keys[0]), Some(location(turn - 2, 48)));
        assert_eq!(
            locations.insert(keys[0], location(turn + 4, 56)),
            Some(location(turn - 2, 48))
        );
        assert_eq!(locations.remove(keys[1]), Some(location(turn + 3, 48)));
        assert_eq!((locations.len(), locations.get(keys[1])), (1, None));
    }
}
