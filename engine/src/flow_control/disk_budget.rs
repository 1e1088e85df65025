// SPDX-License-Identifier: Apache-2.0
//! Charges every write against the disk space that the host last reported, so that producers stop before the disk is full.

use hind_model::event::Refusal;

use super::FlowControl;
use super::disk_headroom::Headroom;
use crate::clients::Clients;
use crate::clients::session::transaction::Transaction;
use crate::journal::{Scarcity, Storage};
use crate::notice::DiskLimit;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

/// How many more bytes the broker may write for producers, as the host has measured it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskSpace {
    /// After this many bytes, addresses follow their `disk-full-policy`.
    pub until_blocked: u64,
    /// After this many bytes, sends that were already in flight are refused too. The rest of the disk is the reserve for
    /// acknowledgements, compaction and restarts.
    pub until_refused: u64,
}

/// The last [`DiskSpace`], and the point from which writes count against it.
#[derive(Debug, Default)]
pub(super) struct DiskBudget {
    /// `None` before the first report: nothing is limited.
    space: Option<DiskSpace>,
    /// The part of [`Storage::issued`] that the disk had written when `space` was reported.
    written: u64,
    /// Rises with writes, and falls only with a report.
    pub scarcity: Scarcity,
    /// The configured limit that the disk had reached at the last [`FlowControl::set_disk_usage`].
    pub configured: Option<DiskLimit>,
    pub headroom: Headroom,
}

impl DiskSpace {
    fn scarcity_after(self, spent: u64) -> Scarcity {
        if spent >= self.until_refused {
            Scarcity::Exhausted
        } else if spent >= self.until_blocked {
            Scarcity::Short
        } else {
            Scarcity::Ample
        }
    }

    /// Blocked producers resume only with this much to spare, so that they are not blocked again by their next message.
    fn hysteresis(self) -> u64 {
        self.until_refused.saturating_sub(self.until_blocked) / 4
    }
}

impl FlowControl {
    /// Starts a new budget. `under_way` is the number of bytes that the disk had not written when it was measured.
    pub(crate) fn set_disk_space(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        space: DiskSpace,
        under_way: u64,
        turn: &mut Turn<'_>,
    ) {
        self.disk_budget.space = Some(space);
        self.disk_budget.written = turn.storage.issued().saturating_sub(under_way);
        let spent = self.disk_spent(store.state(), turn.storage);
        let was_scarce = self.disk_budget.scarcity > Scarcity::Ample;
        let scarcity = match space.scarcity_after(spent) {
            Scarcity::Ample if was_scarce && space.until_blocked - spent < space.hysteresis() => {
                Scarcity::Short
            }
            scarcity => scarcity,
        };
        self.set_scarcity(store, clients, scarcity, turn);
    }

    /// Blocks producers if the writes since the last report have used up the budget.
    pub(crate) fn check_disk_budget(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        turn: &mut Turn<'_>,
    ) {
        let Some(space) = self.disk_budget.space else {
            return;
        };
        let scarcity = space.scarcity_after(self.disk_spent(store.state(), turn.storage));
        if scarcity > self.disk_budget.scarcity {
            self.set_scarcity(store, clients, scarcity, turn);
        }
    }

    /// The refusal for a transaction whose messages do not fit on the disk `copies` times. A transaction of
    /// acknowledgements always fits, because it is what frees the disk.
    pub(crate) fn lacks_disk_space(
        &self,
        state: &State,
        transaction: &Transaction,
        copies: u64,
        storage: &Storage,
    ) -> Option<Refusal> {
        let space = self.disk_budget.space?;
        let left = space
            .until_refused
            .saturating_sub(self.disk_spent(state, storage));
        (transaction.bytes * copies > left)
            .then_some(Refusal::LimitReached("free disk space for the transaction"))
    }

    /// Bytes that the last report does not include: written since, under way, or certain to be written.
    fn disk_spent(&self, state: &State, storage: &Storage) -> u64 {
        // The commit of a prepared branch cannot be refused. It writes its messages to the journal, and perhaps to a page.
        let prepared = 2 * state.prepared().memory().bytes;
        let issued = storage.issued().saturating_sub(self.disk_budget.written);
        issued + state.pages().unwritten_bytes() + prepared
    }

    fn set_scarcity(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        scarcity: Scarcity,
        turn: &mut Turn<'_>,
    ) {
        self.disk_budget.scarcity = scarcity;
        self.apply_disk_limits(store, clients, turn);
    }
}
