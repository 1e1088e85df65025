// SPDX-License-Identifier: Apache-2.0
//! The one way in which messages enter and leave queues: [`Store::commit`].
//!
//! The functions that make the records of messages, enqueue messages, count their fates and tell mirrors are private to this module.
//!
//! *Invariant*: a message's id is above every id of an earlier unit. A [merge](crate::merge) relies on that: it takes each id up to
//! the highest of the common log for one that both brokers have. So what is created for a message that has its id
//! [joins the message's unit](crate::journal::Storage::join_units).

pub(crate) mod fan_out;
mod mirror_change;
pub(crate) mod mirror_command;
mod mirror_removal;
pub(crate) mod mirror_send;
pub(crate) mod mirror_transaction;
pub(crate) mod placement;
mod plain;
pub(crate) mod removal;
mod unpage;

use hind_model::id::{ConnectionId, QueueId};
use smallvec::SmallVec;

use super::Store;
use super::causes::Cause;
use super::mirrors::moves::MoveId;
use crate::fate::Fate;
use crate::journal::record::{Flight, Record};
use crate::keys::QueuedMessage;
use crate::turn::{Turn, Unit};
use crate::work;
use placement::Placement;
use removal::{Removal, Remover};

/// Messages to place and to remove, with the other records that depend on them. All become durable as one unit.
///
/// A move is one change, so a crash leaves its message in exactly one place. One placement and one removal need no allocation.
#[derive(Debug)]
#[must_use = "a change takes effect only when it is committed"]
pub(crate) struct Change<'a> {
    cause: Cause<'a>,
    is_synced: bool,
    unit: Unit,
    placements: SmallVec<[Placement; 1]>,
    removals: SmallVec<[Removal<'a>; 1]>,
    /// The records that follow those of the messages.
    trailer: SmallVec<[Record; 1]>,
    is_transaction: bool,
    is_committed: bool,
}

impl<'a> Change<'a> {
    /// An empty change. With `is_synced`, the change is durable only after a disk sync.
    #[inline]
    pub fn new(cause: impl Into<Cause<'a>>, is_synced: bool) -> Self {
        Self {
            cause: cause.into(),
            is_synced,
            unit: Unit::new(),
            placements: SmallVec::new(),
            removals: SmallVec::new(),
            trailer: SmallVec::new(),
            is_transaction: false,
            is_committed: false,
        }
    }

    /// An empty change that a mirror's target must apply as a whole.
    pub fn transaction(from: Option<ConnectionId>, is_synced: bool) -> Self {
        Self {
            is_transaction: true,
            ..Self::new(from, is_synced)
        }
    }

    #[inline]
    pub fn place(&mut self, placement: Placement) {
        self.placements.push(placement);
    }

    pub fn place_all(&mut self, placements: impl IntoIterator<Item = Placement>) {
        self.placements.extend(placements);
    }

    #[inline]
    pub fn remove(&mut self, removal: Removal<'a>) {
        self.removals.push(removal);
    }

    /// Adds records that are applied before the messages are placed or removed.
    #[inline]
    pub fn write_first(&mut self, mut records: Unit) {
        records.iter().for_each(assert_moves_no_message);
        self.unit.append(&mut records);
    }

    /// Adds records that are applied after the messages are placed or removed.
    #[inline]
    pub fn write_last(&mut self, records: impl IntoIterator<Item = Record>) {
        for record in records {
            assert_moves_no_message(&record);
            self.trailer.push(record);
        }
    }

    pub const fn cause(&self) -> Cause<'a> {
        self.cause
    }

    pub fn placements(&self) -> &[Placement] {
        &self.placements
    }

    #[inline]
    fn add_trailer(&mut self) {
        if !self.trailer.is_empty() {
            self.unit.append(&mut self.trailer);
        }
    }
}

impl Store {
    /// Carries out a change. Its messages become deliverable, and the next replies to its client leave, once it is durable.
    ///
    /// The change is borrowed, because a move would copy about a kilobyte for each message.
    pub(crate) fn commit(&mut self, change: &mut Change<'_>, turn: &mut Turn<'_>) {
        assert!(
            !std::mem::replace(&mut change.is_committed, true),
            "a change is committed once"
        );
        if self.mirrors.is_on() || self.mirrors_record().is_some() {
            return mirror_change::commit(self, change, turn);
        }
        self.add_message_records(change, None, turn);
        change.add_trailer();
        self.apply(change, turn);
    }

    /// Adds the records of the placements and removals to the change's unit.
    #[inline]
    fn add_message_records(
        &mut self,
        change: &mut Change<'_>,
        awaited_move: Option<MoveId>,
        turn: &mut Turn<'_>,
    ) {
        for placement in change.placements.iter_mut() {
            placement.reserve(self, turn);
            placement.add_records(&mut change.unit);
        }
        let mut remover = Remover {
            overtaken: Vec::new(),
            store: self,
            cause: &change.cause,
            awaited_move,
            unit: &mut change.unit,
        };
        for removal in &change.removals {
            remover.remove(removal, turn);
        }
        for (queue, below) in remover.overtaken {
            self.record_replaced(queue, below, &mut change.unit, turn);
        }
    }

    /// Appends and applies the change's unit, and enqueues its messages.
    #[inline]
    fn apply(&mut self, change: &mut Change<'_>, turn: &mut Turn<'_>) {
        if cfg!(debug_assertions) {
            self.note_whole_units(turn);
            let mut stored = change.placements.iter().filter(|it| it.is_stored());
            assert!(
                stored.all(|it| it.message.id.0 > self.highest_id_of_whole_units),
                "a message's id is above every id of an earlier unit"
            );
        }
        turn.storage.join_units(false);
        self.append(&change.cause, &change.unit, change.is_synced, turn);
        if turn.storage.is_unit_open() {
            // The change has no record that ends the unit.
            self.reserve_ids(turn);
        }
        for placement in change.placements.iter_mut() {
            placement.enqueue(self, change.cause.client, turn);
        }
    }

    /// Commits one message of the broker's own.
    pub(crate) fn commit_placement(
        &mut self,
        placement: Placement,
        is_synced: bool,
        turn: &mut Turn<'_>,
    ) {
        let mut change = Change::new(None, is_synced);
        change.place(placement);
        self.commit(&mut change, turn);
    }

    /// Commits one removal. `is_confirmed`: a client is told of the removal, so `journal-sync-non-transactional` applies.
    #[inline]
    pub(crate) fn commit_removal(
        &mut self,
        from: Option<ConnectionId>,
        removal: Removal<'_>,
        is_confirmed: bool,
        turn: &mut Turn<'_>,
    ) {
        let mut change = Change::new(from, is_confirmed && self.settings().sync_non_transactional);
        change.remove(removal);
        self.commit(&mut change, turn);
    }

    /// Commits the move of a waiting message towards another node.
    pub(crate) fn commit_move(
        &mut self,
        queued: QueuedMessage,
        copy: Placement,
        turn: &mut Turn<'_>,
    ) {
        self.spend(work::COPY);
        // A copy that left before this unit is durable would be moved again after a crash, with another duplicate id.
        let mut change = Change::new(None, true);
        change.place(copy);
        change.remove(Removal::Message(queued, Fate::Forwarded));
        self.commit(&mut change, turn);
    }

    /// Appends and applies, as one unit, records that neither place nor remove a message. With `is_synced`, the records are durable
    /// only after a disk sync. The next replies to the client of `cause` wait for them.
    #[inline]
    pub(crate) fn write<'a>(
        &mut self,
        cause: impl Into<Cause<'a>>,
        unit: &[Record],
        is_synced: bool,
        turn: &mut Turn<'_>,
    ) {
        unit.iter().for_each(assert_moves_no_message);
        self.append(&cause.into(), unit, is_synced, turn);
    }

    fn note_whole_units(&mut self, turn: &Turn<'_>) {
        if !turn.storage.is_unit_open() {
            self.highest_id_of_whole_units = self.state.highest_id();
        }
    }

    fn append(&mut self, cause: &Cause<'_>, unit: &[Record], is_synced: bool, turn: &mut Turn<'_>) {
        if cfg!(debug_assertions) {
            self.note_whole_units(turn);
        }
        for (index, record) in unit.iter().enumerate() {
            let more = index + 1 < unit.len();
            turn.storage.append(record, more, is_synced);
        }
        for record in unit {
            if self.mirrors.is_on() {
                self.note_mqtt_change(record, cause.via, turn.wall());
                if let Record::History(record) = record {
                    self.note_history_record(record, cause.via);
                }
            }
            self.state.apply(record, turn.storage.live());
        }
        if let Some(client) = cause.client
            && self.gate.delays(unit)
        {
            self.wait_for_everything(client, turn);
        }
    }
}

/// [`Record`] is a public type, so privacy alone cannot keep other modules from making these.
#[inline]
fn assert_moves_no_message(record: &Record) {
    let moves_messages = matches!(
        record,
        Record::Message(_)
            | Record::Paged(_)
            | Record::Acknowledge { .. }
            | Record::PageAcknowledge { .. }
            | Record::PacketAcknowledged {
                flight: Flight {
                    queue: QueueId(1..),
                    ..
                },
                ..
            }
            | Record::PagePurged { .. }
            | Record::QueueRemoved(_)
    );
    assert!(
        !moves_messages,
        "only a commit makes the records that place or remove messages"
    );
}
