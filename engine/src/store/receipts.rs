// SPDX-License-Identifier: Apache-2.0
//! What the target of any link remembers of a transfer, so that it recognises a repetition. FORMAT.md, "Named transfers".
//!
//! A receipt is an id in a [cache](crate::state::bridge_id_cache), and is committed with its message. Only a receipt refuses a
//! message, so one that is forgotten causes a duplicate and never a loss.

use std::sync::Arc;

use bytes::Bytes;

use super::Store;
use crate::journal::record::{DuplicateIdRecord, Record};
use crate::state::State;
use crate::state::bridge_id_cache::{CACHES_MAX, named_cache, owner_prefix};
use crate::turn::{Turn, Unit};

/// The caches for the messages of one source and priority.
#[derive(Debug)]
pub(crate) struct Caches {
    /// For the ids of Artemis and of Hind 0.4.0.
    plain: Arc<str>,
    /// For named transfers. Each priority has its own, because any number of higher ones may overtake a repetition.
    named: Arc<str>,
}

impl Caches {
    pub fn new(plain: Arc<str>, priority: u8) -> Self {
        Self {
            named: named_cache(&plain, priority).into(),
            plain,
        }
    }
}

/// The identity of an arriving message.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Receipt<'a> {
    pub caches: &'a Caches,
    /// What the old headers make of it. The original may have had only those, before an upgrade or through an older node.
    pub plain: &'a [u8],
    /// The number of its name, and whatever tells the links of one cache apart; `None` if it cannot have had a name.
    pub key: Option<&'a [u8]>,
    /// That of its name, if it has one now.
    pub incarnation: Option<u64>,
}

impl Receipt<'_> {
    /// Whether the message is a repetition.
    pub fn is_known(self, state: &State) -> bool {
        let (all, Caches { plain, named }) = (state.duplicates(), self.caches);
        match self.key.is_some_and(|it| all.contains_prefix(named, it)) {
            true => self.named_id().is_none_or(|it| all.contains(named, &it)),
            false => all.contains(plain, self.plain),
        }
    }

    fn named_id(self) -> Option<Vec<u8>> {
        Some([self.key?, &self.incarnation?.to_be_bytes()].concat())
    }
}

impl Store {
    /// The records that remember a message, to be committed with it. `None`: it is a repetition.
    pub(crate) fn remember(&mut self, receipt: Receipt<'_>, turn: &mut Turn<'_>) -> Option<Unit> {
        if receipt.is_known(&self.state) {
            return None;
        }
        // A slice would keep the message's properties in memory.
        let (cache, id) = match receipt.named_id().filter(|_| self.admit_names(turn)) {
            Some(id) => (&receipt.caches.named, id.into()),
            None => (&receipt.caches.plain, Bytes::copy_from_slice(receipt.plain)),
        };
        let mut unit = Unit::new();
        self.add_receipt(Arc::clone(cache), id, &mut unit, turn);
        Some(unit)
    }

    /// Adds to `unit` the records that put a new id into a cache.
    pub(crate) fn add_receipt(
        &mut self,
        cache: Arc<str>,
        id: Bytes,
        unit: &mut Unit,
        turn: &mut Turn<'_>,
    ) {
        let caches = self.state.duplicates();
        if caches.len(&cache) == 0 {
            let (count, oldest) = caches.least_recent(owner_prefix(&cache));
            let evicted = oldest.filter(|_| count >= CACHES_MAX).cloned();
            unit.extend(evicted.map(Record::DuplicateIdsCleared));
            self.spend(count as u64 / 16);
        }
        unit.push(Record::DuplicateId(DuplicateIdRecord {
            address: cache,
            id,
            sequence: self.new_id(turn),
        }));
    }
}
