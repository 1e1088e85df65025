// SPDX-License-Identifier: Apache-2.0
//! Management queries, which the node answers in every stage.

use std::collections::VecDeque;

use hind_engine::management::query::{Answered, Availability, Standby};
use hind_model::id::Ticket;
use hind_model::management::{Caller, Query};
use hind_model::time::Now;

use crate::activation::stage::Stage;
use crate::effect::Effects;
use crate::node::{Node, turn};
use crate::pair::Role;

/// A query and its caller. The host limits how many are unanswered.
#[derive(Clone, PartialEq, Debug)]
pub struct QueryRequest {
    /// Comes back with the answer.
    pub ticket: Ticket,
    /// The caller.
    pub caller: Caller,
    /// The query.
    pub query: Query,
}

/// The queries that have not begun, and the answers that the host has not taken.
#[derive(Debug, Default)]
pub(crate) struct Queries {
    pub waiting: VecDeque<QueryRequest>,
    answers: Vec<Answered>,
    /// When the node started, in ms since 1970.
    pub since: u64,
}

impl Node {
    /// Takes the answers to [`Input::Query`](crate::input::Input::Query). Every query gets exactly one.
    pub fn take_answers(&mut self) -> impl Iterator<Item = Answered> {
        self.queries.answers.drain(..)
    }

    /// Begins waiting queries until they have used one work budget together.
    pub(crate) fn begin_queries(&mut self, now: Now, effects: &mut Effects) {
        let limit = self.engine.work_done().saturating_add(self.work_budget);
        while let Some(request) = self.queries.waiting.pop_front() {
            let availability = self.availability();
            let turn = &mut turn(now, &mut self.storage, effects);
            let (ticket, caller) = (request.ticket, &request.caller);
            self.engine
                .query(ticket, caller, request.query, &availability, turn);
            if self.engine.work_done() >= limit {
                return;
            }
        }
    }

    /// Collects the answers of this turn.
    pub(crate) fn end_queries(&mut self) {
        let abandon = !self.is_running_jobs();
        self.engine.take_answers(abandon, &mut self.queries.answers);
    }

    fn availability(&self) -> Availability {
        match self.activation {
            Stage::Serving if self.is_running_jobs() => Availability::Active,
            Stage::Serving => Availability::Suspended,
            _ => Availability::Passive(self.standby()),
        }
    }

    fn standby(&self) -> Standby {
        let node_id = self.identity().map(|it| it.node_id.to_string());
        let is_backup = match (&self.settings.store, &self.settings.pair) {
            _ if self.activation.serves() => false,
            (Some(store), _) => !store.primary,
            // A primary is a backup while it follows its peer.
            (None, Some(pair)) => {
                let role = self.role();
                !pair.primary || matches!(role, Some(Role::Joining { .. } | Role::Replica { .. }))
            }
            (None, None) => false,
        };
        Standby {
            is_backup,
            is_in_sync: matches!(self.role(), Some(Role::Replica { counted: true })),
            node_id: node_id.unwrap_or_default().into(),
            since: self.queries.since,
        }
    }
}
