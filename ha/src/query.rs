// SPDX-License-Identifier: Apache-2.0
//! Management queries, which the node answers in every stage.

use std::collections::VecDeque;

use hind_engine::engine::{Engine, Turn};
use hind_engine::management::query::{Answered, Availability};
use hind_model::id::Ticket;
use hind_model::management::{Caller, Query};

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
    waiting: VecDeque<QueryRequest>,
    answers: Vec<Answered>,
}

impl Queries {
    pub fn push(&mut self, request: QueryRequest) {
        self.waiting.push_back(request);
    }

    /// Whether a query has not begun.
    pub fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Begins waiting queries until they have used one work budget together.
    pub fn begin(
        &mut self,
        availability: &Availability,
        work_budget: u64,
        engine: &mut Engine,
        turn: &mut Turn<'_>,
    ) {
        let limit = engine.work_done().saturating_add(work_budget);
        while let Some(request) = self.waiting.pop_front() {
            let (ticket, caller) = (request.ticket, &request.caller);
            engine.query(ticket, caller, request.query, availability, turn);
            if engine.work_done() >= limit {
                return;
            }
        }
    }

    /// Collects the answers of this turn. With `abandon`, the queries that are still running end too.
    #[inline]
    pub fn collect(&mut self, abandon: bool, engine: &mut Engine) {
        engine.take_answers(abandon, &mut self.answers);
    }

    #[inline]
    pub fn take_answers(&mut self) -> impl Iterator<Item = Answered> {
        self.answers.drain(..)
    }
}
