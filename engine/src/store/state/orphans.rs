// SPDX-License-Identifier: Apache-2.0
//! Removes what belongs to a deleted queue or address whose own record was in a segment that is released.
//!
//! A replica needs that as much as a broker that starts: one such record would keep its segment and all later ones.

use hind_model::id::{AddressId, QueueId};
use hind_model::ordered::{OrderedMap, OrderedSet};

use super::State;
use super::bridge_id_cache::is_bridge_cache;
use crate::journal::Liveness;
use crate::journal::record::Key;

/// What the records so far have shown of possible orphans.
#[derive(Debug, Default)]
pub(super) struct Orphans {
    /// The queues that have messages in pages and no record yet, each with the address of those pages.
    pub paged_queues: OrderedMap<QueueId, AddressId>,
    /// An address without a record was removed. The removal does not have the name under which its duplicate ids are kept.
    pub has_duplicate_ids: bool,
}

impl State {
    /// After replay: removes what refers to records that were removed and compacted away. These are the messages of queues
    /// without a record, and the duplicate ids of addresses that are missing or newer than the ids.
    pub fn remove_orphans(&mut self, live: &mut Liveness) {
        for id in self.unnamed.clone() {
            self.remove_queue(id, live);
        }
        self.clear_all_deleted_backlogs(live);
        let shares = self.pages.iter().flat_map(|(_, page)| page.shares());
        let queues: OrderedSet<QueueId> = shares.map(|(queue, _)| *queue).collect();
        for id in queues {
            if self.queues.get(id).is_none() {
                self.pages.remove_queue(id, None, live);
            }
        }
        self.orphans.paged_queues.clear();
        self.client_sessions.forget_strays(live);
        self.histories.remove_unnamed(&mut self.pages, live);
        self.remove_orphan_branches(live);
        self.remove_orphan_owners(live);
        self.remove_orphan_duplicate_ids(live);
    }

    /// Notes the queues of a page that have no record.
    pub(super) fn note_shares(
        &mut self,
        address: AddressId,
        queues: impl Iterator<Item = QueueId>,
    ) {
        for id in queues {
            if self.queues.get(id).is_none() || self.unnamed.contains(&id) {
                self.orphans.paged_queues.insert(id, address);
            }
        }
    }

    /// Removes the paged messages of a deleted queue that had no record.
    pub(super) fn remove_orphan_shares(&mut self, id: QueueId, live: &mut Liveness) {
        if let Some(address) = self.orphans.paged_queues.remove(&id) {
            self.pages.remove_queue(id, Some(address), live);
        }
    }

    /// On a replica that is in sync, and so has the record of every address that exists. It must not call
    /// [`State::remove_orphans`], because the active broker may be in the middle of writing a branch.
    pub(crate) fn remove_orphans_of_replica(&mut self, live: &mut Liveness) {
        if self.orphans.has_duplicate_ids {
            self.remove_orphan_duplicate_ids(live);
        }
    }

    fn remove_orphan_duplicate_ids(&mut self, live: &mut Liveness) {
        self.orphans.has_duplicate_ids = false;
        let addresses = &self.addresses;
        let last_orphan = |name: &str| match is_bridge_cache(name) {
            true => None,
            false => Some(addresses.id(name).map_or(u64::MAX, |id| id.0)),
        };
        let forgotten = |sequence| live.dead(Key::DuplicateId(sequence));
        self.duplicates.remove_oldest(last_orphan, forgotten);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;
    use hind_model::id::{MessageId, PageId};

    use super::*;
    use crate::journal::index_set::IndexSet;
    use crate::journal::record::{AddressRecord, DuplicateIdRecord, PageRecord, Record, Share};

    fn follow(state: &mut State, records: impl IntoIterator<Item = Record>) {
        for record in records {
            state.follow(&record, &mut Liveness::default());
        }
    }

    /// A page with one message for each queue.
    fn page(id: u64, queues: &[u64]) -> Record {
        let mut all = IndexSet::default();
        all.insert(0);
        let share = Share {
            pending: all.clone(),
            ..Share::default()
        };
        Record::Page(PageRecord {
            id: PageId(id),
            address: AddressId(1),
            messages: 1,
            size: 100,
            first: MessageId(id + 1),
            expires: 0,
            durable: all,
            shares: Vec::from_iter(queues.iter().map(|it| (QueueId(*it), share.clone()))),
            large: Default::default(),
        })
    }

    fn duplicate_id(address: &str, sequence: u64) -> Record {
        Record::DuplicateId(DuplicateIdRecord {
            address: address.into(),
            id: Bytes::from(sequence.to_string()),
            sequence,
        })
    }

    fn address(name: &str, id: u64) -> Record {
        Record::Address(AddressRecord {
            id: AddressId(id),
            name: name.into(),
            anycast: true,
            multicast: false,
            auto_created: false,
            paused: false,
            temporary: false,
        })
    }

    #[test]
    fn a_replica_drops_the_pages_of_a_deleted_queue_whose_record_it_has_not_read() {
        let mut state = State::new(Arc::default());
        let removal = Record::QueueRemoved(QueueId(2));
        follow(&mut state, [page(10, &[2]), page(20, &[2, 3]), removal]);
        let pages = Vec::from_iter(state.pages.iter().map(|it| it.0));
        assert_eq!(pages, [PageId(20)]);
        assert_eq!(state.pages.of(AddressId(1)).map(|it| it.left), Some(1));
    }

    #[test]
    fn a_replica_in_sync_drops_the_duplicate_ids_of_deleted_addresses_whose_records_it_has_not_read()
     {
        let mut state = State::new(Arc::default());
        let records = [
            duplicate_id("deleted", 10),
            duplicate_id("created again", 11),
            duplicate_id("compacted", 12),
            Record::AddressRemoved(AddressId(1)),
            Record::AddressRemoved(AddressId(2)),
            address("created again", 13),
            duplicate_id("created again", 14),
            address("compacted", 3),
        ];
        follow(&mut state, records);
        state.remove_orphans_of_replica(&mut Liveness::default());
        let kept = Vec::from_iter(state.duplicates.iter().map(|it| it.1));
        assert_eq!(kept, [12, 14]);
    }
}
