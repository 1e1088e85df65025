// SPDX-License-Identifier: Apache-2.0
//! The management queries of the host, which need no connection.

use hind_model::id::Ticket;
use hind_model::management::{Caller, Kind, Query};

use super::Engine;
use crate::management::query::{Answered, Availability, Begun, SESSION};
use crate::turn::Turn;
use crate::work::BINDING;

impl Engine {
    /// Begins a query, with one work budget. Its answer comes from [`Engine::take_answers`], in this turn or a later one.
    pub fn query(
        &mut self,
        ticket: Ticket,
        caller: &Caller,
        query: Query,
        availability: &Availability,
        turn: &mut Turn<'_>,
    ) {
        let units = self.flat_cost(&query);
        self.store.spend(units);
        let units = self.store.work().budget();
        let left = self.store.work_mut().allow(units);
        let from = self.clients.add_caller(caller.clone());
        let call = self.management.call(managed!(self), from, SESSION, turn);
        let begun = call.begin_query(caller, query, availability);
        self.management.await_answer(from, ticket, &begun);
        match begun {
            Ok(Begun::Read(answer, _)) => self.management.set_answer(from, answer),
            Ok(Begun::Invoked(executed)) => {
                let concluded = self.conclude_management(from, SESSION, *executed, turn);
                debug_assert!(concluded.is_ok(), "only a reply message can be refused");
            }
            Err(_) => {}
        }
        self.store.work_mut().allow(left);
    }

    /// The units that a query costs besides those that it counts itself. Many attributes and operations of the broker pass
    /// over all queues or connections.
    fn flat_cost(&self, query: &Query) -> u64 {
        let kind = match query {
            Query::Read(resource, _) | Query::Invoke(resource, ..) => resource.kind,
            Query::Rows { kind, .. } => *kind,
        };
        match kind {
            Kind::Broker => {
                4 * BINDING + (self.store.queues().count() + self.clients.client_count()) as u64 / 4
            }
            _ => 4 * BINDING,
        }
    }

    /// Appends the answers that are complete and whose changes are durable. With `abandon`, all other queries fail: the
    /// node no longer runs the jobs or stores the records that they wait for.
    #[inline]
    pub fn take_answers(&mut self, abandon: bool, answers: &mut Vec<Answered>) {
        self.management.take_answers(
            &self.store,
            &mut self.clients,
            abandon || self.failed,
            answers,
        );
    }
}
