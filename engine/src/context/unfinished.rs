// SPDX-License-Identifier: Apache-2.0
//! Commands whose work takes several turns.

use std::vec;

use hind_model::event::Event;
use hind_model::id::{ConnectionId, QueueId};

use super::Context;
use crate::session::transaction::Operation;
use crate::turn::Turn;

/// A connection that waits for jobs. Its replies and its next commands wait too, so it sees each command as one step.
#[derive(Debug, Default)]
pub(super) struct Waiting {
    jobs: usize,
    pub replies: Vec<Event>,
}

/// Settlements that a turn has left.
#[derive(Debug)]
pub(crate) struct Settlements {
    pub from: Option<ConnectionId>,
    pub operations: vec::IntoIter<Operation>,
    pub kind: SettlementKind,
    /// The queues to which messages return. They deliver nothing meanwhile, or newer messages would overtake those.
    pub suspended: Vec<QueueId>,
}

/// What happens to the operations of [`Settlements`].
#[derive(Clone, Copy, Debug)]
pub(crate) enum SettlementKind {
    /// Their outcome is applied. `confirmed`: the client waits until that is durable.
    Apply { confirmed: bool },
    /// They are rolled back.
    Undo,
}

impl Context {
    /// Whether the running job has used its budget.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.state.work.is_exhausted()
    }

    /// Counts units of [work](crate::work).
    pub(crate) fn spend(&mut self, units: u64) {
        self.state.work.spend(units);
    }

    /// Makes a connection wait until [`Context::end_job`].
    pub(crate) fn begin_job(&mut self, of: Option<ConnectionId>) {
        if let Some(client) = of {
            self.waiting.entry(client).or_default().jobs += 1;
        }
    }

    /// Ends a job. After a connection's last one, sends the replies that have waited.
    pub(crate) fn end_job(&mut self, of: Option<ConnectionId>, turn: &mut Turn<'_>) {
        let Some(client) = of else { return };
        let waiting = self.waiting.get_mut(&client).expect("the job has begun");
        waiting.jobs -= 1;
        if waiting.jobs == 0 {
            for event in self.waiting.remove(&client).unwrap_or_default().replies {
                self.send_event(client, event, turn);
            }
        }
    }

    /// The number of jobs that a connection waits for.
    pub(crate) fn jobs_of(&self, client: ConnectionId) -> usize {
        self.waiting.get(&client).map_or(0, |waiting| waiting.jobs)
    }

    /// Leaves settlements for later turns.
    pub(crate) fn defer_settlements(&mut self, settlements: Settlements) {
        self.suspend_queues(&settlements.suspended);
        self.begin_job(settlements.from);
        self.settlements.push_back(settlements);
    }

    /// Resumes the queues and the connection that have waited for settlements.
    pub(crate) fn end_settlements(&mut self, settlements: Settlements, turn: &mut Turn<'_>) {
        self.resume_queues(settlements.suspended);
        self.end_job(settlements.from, turn);
    }

    /// Stops delivery from queues to which messages are about to return.
    pub(crate) fn suspend_queues(&mut self, queues: &[QueueId]) {
        for id in queues {
            if let Some(queue) = self.state.queues.get_mut(*id) {
                queue.begin_returning();
            }
        }
    }

    /// Undoes [`Context::suspend_queues`].
    pub(crate) fn resume_queues(&mut self, queues: Vec<QueueId>) {
        for id in queues {
            if let Some(queue) = self.state.queues.get_mut(id) {
                queue.end_returning();
                self.mark_dirty(id);
            }
        }
    }
}
