// SPDX-License-Identifier: Apache-2.0
//! The consumers that scan a queue instead of taking its head, because they have a filter or the queue is non-destructive.
//!
//! One that has reached the end of the queue sleeps, and dispatch does not ask it. A new message wakes those that the
//! [index](crate::selector_index) cannot rule out.

use hind_model::id::{ConnectionId, ConsumerId, MessageId};
use hind_model::message::Message;
use hind_model::ordered::{OrderedMap, OrderedSet};

use super::roster::Roster;
use super::searches::Searches;
use crate::keys::ConsumerKey;
use crate::selector_index::{Key, SelectorIndex, Term};

/// How far one consumer has scanned the messages in memory.
#[derive(Debug, Default)]
pub(super) struct Scan {
    /// Per priority level: every message up to this id was skipped, or is in `returned`.
    pub scanned: [MessageId; 10],
    /// Matching messages that became available after the scan had passed them, keyed by nine minus the priority, and id. Some
    /// may have left the queue since.
    pub returned: OrderedSet<(u8, MessageId)>,
    /// The terms of the consumer's selector.
    pub terms: Box<[Term]>,
}

#[derive(Debug)]
struct Scanner {
    scan: Scan,
    priority: i8,
    can_receive: bool,
    is_asleep: bool,
    /// Those of its keys under which `sleepers` does not list it.
    unlisted: Vec<Key>,
}

/// The scanning consumers of a queue, and its redistributor.
///
/// *Invariants*: `index` and `all` have the same consumers; `awake` has those that can receive and are not asleep; `sleepers`
/// lists a sleeping one under all its keys, and may list others.
#[derive(Debug, Default)]
pub(super) struct Scanners {
    all: OrderedMap<ConsumerKey, Box<Scanner>>,
    index: SelectorIndex<ConsumerKey>,
    awake: Roster,
    sleepers: OrderedSet<(Key, ConsumerKey)>,
    /// How many can receive.
    available: usize,
    /// Per priority level: no consumer has scanned past this id.
    scanned_max: [MessageId; 10],
    /// Where those with a filter are in the pages.
    pub searches: Searches,
}

impl Scanners {
    pub fn len(&self) -> usize {
        self.all.len()
    }

    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub fn contains(&self, key: ConsumerKey) -> bool {
        self.all.contains_key(&key)
    }

    pub fn index(&self) -> &SelectorIndex<ConsumerKey> {
        &self.index
    }

    /// Those that can receive and may have a message.
    pub fn awake(&self) -> &Roster {
        &self.awake
    }

    pub fn can_any_receive(&self) -> bool {
        self.available > 0
    }

    pub fn is_asleep(&self, key: ConsumerKey) -> bool {
        self.all.get(&key).is_some_and(|it| it.is_asleep)
    }

    /// Adds a consumer that cannot receive yet.
    pub fn insert(&mut self, key: ConsumerKey, priority: i8, terms: Box<[Term]>) {
        self.index.insert(key, &terms);
        let scanner = Scanner {
            scan: Scan {
                terms,
                ..Scan::default()
            },
            priority,
            can_receive: false,
            is_asleep: false,
            unlisted: self.index.keys_of_item(&key).to_vec(),
        };
        self.all.insert(key, Box::new(scanner));
    }

    pub fn remove(&mut self, key: ConsumerKey) {
        self.set_available(key, false);
        for listed in self.index.keys_of_item(&key) {
            self.sleepers.remove(&(*listed, key));
        }
        self.index.remove(&key);
        self.searches.leave(key);
        self.all.remove(&key);
    }

    /// Records whether a consumer can receive. Returns false if it does not scan.
    pub fn set_available(&mut self, key: ConsumerKey, can_receive: bool) -> bool {
        let Some(scanner) = self.all.get_mut(&key) else {
            return false;
        };
        if scanner.can_receive != can_receive {
            scanner.can_receive = can_receive;
            match can_receive {
                true => self.available += 1,
                false => self.available -= 1,
            }
            let is_awake = can_receive && !scanner.is_asleep;
            self.awake.set(scanner.priority, key, is_awake);
        }
        true
    }

    pub fn scan(&self, key: ConsumerKey) -> Option<&Scan> {
        Some(&self.all.get(&key)?.scan)
    }

    /// A scan, for changes that do not advance it.
    pub fn scan_mut(&mut self, key: ConsumerKey) -> Option<&mut Scan> {
        Some(&mut self.all.get_mut(&key)?.scan)
    }

    pub fn scans(&self) -> impl Iterator<Item = &Scan> {
        self.all.values().map(|it| &it.scan)
    }

    /// Takes a scan out to advance it. [`Scanners::put_scan`] returns it.
    pub fn take_scan(&mut self, key: ConsumerKey) -> Option<Scan> {
        self.scan_mut(key).map(std::mem::take)
    }

    pub fn put_scan(&mut self, key: ConsumerKey, scan: Scan) {
        for (max, scanned) in self.scanned_max.iter_mut().zip(scan.scanned) {
            *max = scanned.max(*max);
        }
        if let Some(own) = self.scan_mut(key) {
            *own = scan;
        }
    }

    /// The consumers that may accept a message, and whose scans have passed it.
    pub fn past(&self, message: &Message) -> Vec<ConsumerKey> {
        let level = usize::from(message.priority.min(9));
        if message.id > self.scanned_max[level] {
            return Vec::new();
        }
        let has_passed = |it: &Scan| it.scanned[level] >= message.id;
        let candidates = self.index.candidates(message);
        Vec::from_iter(candidates.filter(|it| self.scan(*it).is_some_and(has_passed)))
    }

    /// Stops asking a consumer that has no message, until one arrives for it.
    pub fn sleep(&mut self, key: ConsumerKey) {
        if let Some(scanner) = self.all.get_mut(&key) {
            scanner.is_asleep = true;
            self.awake.set(scanner.priority, key, false);
            let unlisted = scanner.unlisted.drain(..);
            self.sleepers.extend(unlisted.map(|it| (it, key)));
        }
    }

    pub fn wake(&mut self, key: ConsumerKey) {
        if let Some(scanner) = self.all.get_mut(&key).filter(|it| it.is_asleep) {
            scanner.is_asleep = false;
            self.awake.set(scanner.priority, key, scanner.can_receive);
        }
    }

    /// Wakes the consumers that may accept a message.
    pub fn wake_for(&mut self, message: &Message) {
        if self.sleepers.is_empty() {
            return;
        }
        for listed in self.index.keys_of_message(message) {
            let from = (listed, (ConnectionId(0), ConsumerId(0)));
            while let Some(&sleeper) = self.sleepers.range(from..).next()
                && sleeper.0 == listed
            {
                self.sleepers.remove(&sleeper);
                self.wake_listed(sleeper);
            }
        }
    }

    pub fn wake_all(&mut self) {
        for sleeper in std::mem::take(&mut self.sleepers) {
            self.wake_listed(sleeper);
        }
    }

    fn wake_listed(&mut self, (listed, key): (Key, ConsumerKey)) {
        if let Some(scanner) = self.all.get_mut(&key) {
            scanner.unlisted.push(listed);
        }
        self.wake(key);
    }

    /// Makes all scans and searches begin again.
    pub fn restart(&mut self) {
        for scanner in self.all.values_mut() {
            scanner.scan.scanned = Default::default();
            scanner.scan.returned.clear();
        }
        self.searches.restart();
        self.wake_all();
    }
}
