// SPDX-License-Identifier: Apache-2.0
//! Allocates the ids of messages, queues and all else that the journal names.

use hind_model::id::MessageId;

use super::Store;
use crate::journal::record::Record;
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// The number of ids that one journal record reserves.
const ID_BLOCK: u64 = 1 << 20;

/// [Separated ids](Store::separate_ids) start at this many for each millisecond since 1970. It exceeds what a broker
/// allocates in that time, and keeps the ids below 2⁵³, which JavaScript can represent.
const IDS_PER_MS: u64 = 1 << 11;
/// The most ids that a random skip leaves out.
const SKIP_MAX: u64 = 1 << 32;

impl Store {
    /// After replay: new ids start above all that the journal may have used. The data may have been restored from a backup, so a
    /// new run begins.
    pub(crate) fn resume_ids(&mut self, turn: &mut Turn<'_>) {
        self.next_id = self.state.next_free_id();
        // Here the clock does not separate this run from one that a restore has lost.
        if self.next_id >= turn.wall().stamp().saturating_mul(IDS_PER_MS)
            && self.peer_sites().next().is_some()
        {
            self.skip_randomly(self.next_id);
        }
        self.mirrors.first_id = MessageId(self.next_id);
        if self.has_runs() {
            self.separate_ids(turn.wall());
        }
        self.break_run(self.state.highest_id(), turn);
        self.renew_incarnation(turn);
    }

    /// Continues with ids that no other run under this node id has used, because other brokers are about to see them.
    ///
    /// The journal alone does not guarantee that: in a split brain, or after a restore from a backup, two runs continue from
    /// one counter. A mirror, or a target that takes no named transfers, would then drop a new message as a duplicate, and a member
    /// would name the wrong queue. So the ids start from the time of the first call.
    pub(crate) fn separate_ids(&mut self, wall: WallTime) {
        if self.id_gap.is_none() {
            self.next_id = self.next_id.max(wall.stamp().saturating_mul(IDS_PER_MS));
            self.id_gap = Some((self.state.highest_id(), self.next_id));
        }
    }

    /// After a split brain: skips the ids that the other broker has used, if they are [separated](Self::separate_ids). `used` is one of
    /// them, which may be ahead of the clock.
    pub(crate) fn skip_ids_of_peer(&mut self, used: u64, turn: &mut Turn<'_>) {
        let last = self.last_id();
        if self.id_gap.take().is_some() {
            self.separate_ids(turn.wall());
            if used >= self.next_id && self.peer_sites().next().is_some() {
                self.skip_randomly(used);
            }
        }
        // A merge calls this for each item. Short skips get no run of their own, or they would displace all others.
        if self.last_id().0 - last.0 > 1_000 * IDS_PER_MS {
            self.break_run(last.0, turn);
        }
    }

    /// Continues above an id that another site knows from this node. Unless a merge has brought them, the skipped ids may be those of lost messages.
    pub(crate) fn skip_known_ids(&mut self, known: u64, turn: &mut Turn<'_>) {
        let (last, has_merged) = (
            self.last_id().0,
            std::mem::take(&mut self.mirrors.has_merged),
        );
        if known > last {
            self.skip_randomly(known);
            if !has_merged {
                self.break_run(last, turn);
            }
            self.reserve_ids(turn);
        }
    }

    fn skip_randomly(&mut self, from: u64) {
        self.next_id = from + ID_BLOCK + self.random().number() % SKIP_MAX;
    }

    /// Allocates an id that has never been used. Reserves a new block in the journal when the last one is used up.
    pub(crate) fn new_id(&mut self, turn: &mut Turn<'_>) -> u64 {
        if self.next_id + self.id_margin >= self.state.id_counter() {
            self.reserve_ids(turn);
        }
        let id = self.next_id;
        self.next_id += 1;
        id
    }

    /// From now on, makes each block of ids durable long before its first id is used. Otherwise a crash could give the id of
    /// a non-durable message to another message, which matters once other brokers remember ids.
    pub(crate) fn reserve_ids_ahead(&mut self, turn: &mut Turn<'_>) {
        if std::mem::replace(&mut self.id_margin, ID_BLOCK / 2) == 0 {
            self.reserve_ids(turn);
        }
    }

    pub(super) fn reserve_ids(&mut self, turn: &mut Turn<'_>) {
        let record = Record::IdCounter(self.state.id_counter().max(self.next_id + ID_BLOCK));
        turn.storage.append(&record, false, self.id_margin > 0);
        self.state.apply(&record, turn.storage.live());
    }

    /// An upper bound of all message ids so far.
    pub(crate) fn last_id(&self) -> MessageId {
        MessageId(self.next_id - 1)
    }
}
