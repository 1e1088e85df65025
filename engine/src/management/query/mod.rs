// SPDX-License-Identifier: Apache-2.0
//! Management without a session: runs a [`Query`](hind_model::management::Query) on the tables that management messages
//! use, and holds its answer until what it has changed is durable.
//!
//! A read is answered at once, so a broker with a stuck disk can be inspected. No count, list or notification shows a query.

mod availability;
mod permission;
mod rows;

use hind_model::id::{ConnectionId, SessionId, Ticket};
use hind_model::json::Json;
use hind_model::management::{self as api, Answer, Caller, Cause, Fault, Kind};
use hind_model::ordered::OrderedMap;
use hind_model::settings::MessageRbac;

use super::audit::audit_call;
use super::broker::READ_LOG;
use super::handler::NO_OPERATION;
use super::operation::{Call, Lookup, Outcome};
use super::request::{Ask, Request};
use super::resource::Resource;
use super::{Executed, Management, explain};
use crate::clients::Clients;
use crate::clients::callers::Concluded;
use crate::journal::Position;
use crate::store::Store;

pub use availability::{Availability, Standby};
use permission::{Permissions, permission_name};

/// The session of a query's operation.
pub(crate) const SESSION: SessionId = SessionId(0);

/// The ticket of a query, and its answer.
pub type Answered = (Ticket, Result<Answer, Fault>);

/// The queries that have not been answered.
#[derive(Debug, Default)]
pub(super) struct Queries(OrderedMap<ConnectionId, Unanswered>);

#[derive(Debug)]
struct Unanswered {
    ticket: Ticket,
    answer: Result<Answer, Fault>,
    /// The outcomes that the answer still lacks.
    awaited: usize,
    /// What must be durable first; `None` if the query changes nothing.
    position: Option<Position>,
}

/// How far a query has come in its first turn.
#[derive(Debug)]
pub(crate) enum Begun {
    /// The answer, and how many of its values wait for a page to be read.
    Read(Answer, usize),
    /// An operation has run; [`Management::conclude`] must follow.
    Invoked(Box<Executed>),
}

impl Unanswered {
    fn add(&mut self, concluded: Concluded) {
        self.awaited -= 1;
        self.position = self.position.map(|_| concluded.position);
        if let Ok(Answer::Rows { rows, .. }) = &mut self.answer {
            let place = usize::try_from(concluded.session.0).ok();
            let value = rows.last_mut().and_then(|row| row.values.get_mut(place?));
            if let Some(value) = value {
                *value = concluded.outcome.unwrap_or(Json::Null);
            }
        } else {
            self.answer = match answer_of(concluded.outcome) {
                Ok(Answer::Value(value)) if concluded.is_truncated => Ok(Answer::Truncated(value)),
                answer => answer,
            };
        }
    }
}

impl Management {
    /// Keeps a query until [`Management::take_answers`] returns it.
    pub(crate) fn await_answer(
        &mut self,
        from: ConnectionId,
        ticket: Ticket,
        begun: &Result<Begun, Fault>,
    ) {
        let (answer, awaited, is_change) = match begun {
            Ok(Begun::Read(_, awaited)) => (Ok(Answer::Value(Json::Null)), *awaited, false),
            Ok(Begun::Invoked(executed)) => {
                let is_change = executed.request.as_ref().is_some_and(may_change);
                (Ok(Answer::Value(Json::Null)), 1, is_change)
            }
            Err(fault) => (Err(fault.clone()), 0, false),
        };
        let query = Unanswered {
            ticket,
            answer,
            awaited,
            position: is_change.then_some(Position(0)),
        };
        self.queries.0.insert(from, query);
    }

    /// Sets the values that a query has read.
    pub(crate) fn set_answer(&mut self, from: ConnectionId, answer: Answer) {
        if let Some(query) = self.queries.0.get_mut(&from) {
            query.answer = Ok(answer);
        }
    }

    /// Appends the answers that are complete and durable. With `abandon`, all other queries fail.
    pub(crate) fn take_answers(
        &mut self,
        store: &Store,
        clients: &mut Clients,
        abandon: bool,
        answers: &mut Vec<Answered>,
    ) {
        let queries = &mut self.queries.0;
        if queries.is_empty() {
            return;
        }
        for concluded in clients.take_outcomes() {
            if let Some(query) = queries.get_mut(&concluded.from) {
                query.add(concluded);
            }
        }
        queries.retain(|from, query| {
            let is_complete =
                query.awaited == 0 && query.position.is_none_or(|it| store.gate().is_open(it));
            if !is_complete && !abandon {
                return true;
            }
            let answer = std::mem::replace(&mut query.answer, Ok(Answer::Value(Json::Null)));
            let answer = if is_complete {
                answer
            } else {
                Err(abandoned())
            };
            answers.push((query.ticket, answer));
            clients.remove_caller(*from);
            false
        });
    }
}

impl Call<'_, '_> {
    /// Runs a query as far as this turn allows.
    pub(crate) fn begin_query(
        mut self,
        caller: &Caller,
        query: api::Query,
        availability: &Availability,
    ) -> Result<Begun, Fault> {
        if let Availability::Passive(standby) = availability {
            self.adopt(standby);
        }
        let permissions = Permissions::of(caller, availability);
        match query {
            api::Query::Read(resource, attributes) => {
                let found = self.find(&resource, availability)?;
                self.read_row(&resource, found, &attributes, &permissions, availability)
            }
            api::Query::Rows {
                kind,
                attributes,
                after,
            } => {
                let after = after.as_deref();
                self.read_rows(kind, &attributes, after, &permissions, availability)
            }
            api::Query::Invoke(resource, operation, parameters) => {
                let found = self.find(&resource, availability)?;
                permissions.require(self.router.store, &resource, &operation)?;
                self.check_related(&permission_name(&resource), &operation, &parameters)
                    .map_err(|refusal| permissions.denial(self.router.store, &refusal))?;
                let outcome =
                    self.invoke_if_available(found, &operation, &parameters, availability);
                if let Some(outcome) = outcome {
                    return outcome.map(|value| Begun::Read(Answer::Value(value), 0));
                }
                let request = Request {
                    resource: message_name(&resource),
                    ask: Ask::Operation(operation.clone(), parameters.clone()),
                };
                audit_call(
                    self.router.store,
                    self.router.clients,
                    self.from,
                    &request,
                    self.turn,
                );
                let outcome = self.invoke(found, &operation, &parameters);
                // The jobs of a suspended broker do not run, and must not pile up.
                let is_unfinished =
                    self.deferred.is_some() || self.later.is_some() || self.history_task.is_some();
                if is_unfinished && *availability != Availability::Active {
                    return Err(availability.refusal());
                }
                let executed = self.executed(request, None, outcome);
                Ok(Begun::Invoked(Box::new(executed)))
            }
        }
    }

    /// Answers an operation that must not run as usual, because the broker is not active. `None` if it may.
    fn invoke_if_available(
        &self,
        on: Resource,
        operation: &str,
        parameters: &[Json],
        availability: &Availability,
    ) -> Option<Result<Json, Fault>> {
        let standby = match availability {
            Availability::Active => return None,
            _ if on == Resource::Broker && operation == explain::NAME => {
                return Some(Ok(self.explain_inactive(parameters, availability)));
            }
            Availability::Suspended if is_harmless(operation) => return None,
            Availability::Suspended => return Some(Err(availability.refusal())),
            Availability::Passive(standby) => standby,
        };
        if operation == "listNetworkTopology" || operation == READ_LOG {
            return None;
        }
        let read = self.read(on, Lookup::Getter(operation));
        let read = read.filter(|_| parameters.is_empty());
        let value = read.map(|(getter, value)| standby.attribute(&getter, value));
        Some(value.ok_or_else(|| availability.refusal()))
    }

    fn find(
        &self,
        resource: &api::Resource,
        availability: &Availability,
    ) -> Result<Resource, Fault> {
        let name = message_name(resource);
        let is_hidden = !availability.shows(resource.kind);
        let found = Resource::named(&name, self).filter(|_| !is_hidden);
        found.ok_or_else(|| {
            let why = if is_hidden {
                ": the broker is not active"
            } else {
                ""
            };
            let message = format!("AMQ229067: Cannot find resource with name {name}{why}");
            Fault::new(Cause::NoResource, message)
        })
    }
}

/// The name of a resource in management messages and in the audit log.
fn message_name(resource: &api::Resource) -> String {
    let kind = match resource.kind {
        Kind::Broker => return "broker".to_owned(),
        Kind::Address => "address",
        Kind::Queue => "queue",
        Kind::Acceptor => "acceptor",
        Kind::Divert => "divert",
        Kind::Bridge => "bridge",
        Kind::ClusterConnection => "clusterconnection",
        Kind::BroadcastGroup => "broadcastgroup",
        Kind::BrokerConnection => "brokerconnection",
        Kind::ConnectionRouter => "connectionrouter",
    };
    format!("{kind}.{}", resource.name)
}

/// Whether an operation only reads. Its answer does not wait for the disk, so that an operator can inspect a broker whose
/// disk or backup is stuck.
pub(super) fn is_harmless(operation: &str) -> bool {
    let mut prefixes = MessageRbac::VIEW
        .iter()
        .chain(&["peek", "explain", READ_LOG]);
    prefixes.any(|prefix| operation.starts_with(prefix))
}

pub(super) fn may_change(request: &Request) -> bool {
    matches!(&request.ask, Ask::Operation(name, _) if !is_harmless(name))
}

fn answer_of(outcome: Outcome) -> Result<Answer, Fault> {
    outcome.map(Answer::Value).map_err(|failure| {
        let message = failure.0.unwrap_or_default();
        match message.starts_with(NO_OPERATION) {
            true => Fault::new(Cause::NoMember, message),
            false => Fault::new(Cause::Failed, message),
        }
    })
}

fn abandoned() -> Fault {
    Fault::new(
        Cause::Passive,
        "The broker stopped serving during the request. A change may have been made in part or in full; check it on the \
         active broker",
    )
}
