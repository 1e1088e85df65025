// SPDX-License-Identifier: Apache-2.0
//! Management: whatever an operator's tools ask of the broker, by messages to the management address (manual, chapter
//! Management).
//!
//! A request names a resource and one of its operations or attributes. Each kind of resource has its tables, in which
//! name, parameters and function stand in one line: [`broker`], [`address`], [`queue`], [`acceptor`]. `request` reads what
//! comes and writes what goes back; `view` has the lists that are filtered, sorted and cut into pages.

mod absent;
mod acceptor;
mod address;
pub(crate) mod address_settings;
mod broker;
mod bulk_operation;
pub(crate) mod divert;
pub mod facts;
mod message;
mod notification;
pub mod operation;
mod queue;
pub mod request;
mod resource;
pub(crate) mod security_settings;
mod send;
mod view;

pub use hind_model::json;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, PageId, SessionId};
use hind_model::security::permissions::Permission;
use hind_model::selector::Selector;
use hind_model::topology::Topology;

use crate::audit::management::End;
use crate::engine::{Engine, Turn, Unit};
use crate::management::bulk_operation::{BulkOperation, Pending};
use facts::{Backup, LockState, NodeRequest};
use operation::{Failure, Outcome};
use request::{Ask, Reply, Request};

/// What management remembers for itself while the broker runs.
#[derive(Debug, Default)]
pub(crate) struct Management {
    /// The NodeID that clients and clusters see.
    pub node_id: Arc<str>,
    /// When the broker began to serve, ms since 1970.
    pub started: u64,
    /// Connections since then.
    pub connections: u64,
    /// Sessions since then.
    pub sessions: u64,
    /// Where the node is served, if that was ever told to clients.
    pub topology: Topology,
    /// The other broker of the pair.
    pub backup: Backup,
    /// Acceptors that an operator has stopped.
    pub stopped_acceptors: BTreeSet<Arc<str>>,
    /// How it stands with the locks of coordinators.
    pub locks: BTreeMap<Arc<str>, LockState>,
    /// What others are to do, until somebody does.
    pub errands: Vec<NodeRequest>,
    /// What the disk holds in all and what is free of it, in bytes.
    pub disk: (u64, u64),
    /// What users were not allowed to do, until it is notified of: whose, what, on which address.
    pub denied: Vec<(Arc<str>, Permission, Arc<str>)>,
    /// What takes more than a turn, and who waits for it.
    pub sweeps: VecDeque<Pending>,
    /// The same, while a part of a page is read for it.
    pub reading: BTreeMap<(PageId, u64), Vec<Pending>>,
}

impl Management {
    /// How many sweeps have begun and are not over.
    fn sweeps_under_way(&self) -> usize {
        self.sweeps.len() + self.reading.values().map(Vec::len).sum::<usize>()
    }
}

impl Engine {
    /// Tells the engine the NodeID that management shows.
    pub fn identify(&mut self, node_id: String) {
        self.management.node_id = node_id.into();
    }

    /// Tells the engine what clients are told of where the node is served.
    pub fn learn(&mut self, topology: &Topology) {
        self.management.topology = topology.clone();
    }

    /// What it was told last.
    pub fn topology(&self) -> Option<&Topology> {
        let topology = &self.management.topology;
        (!topology.node_id.is_empty()).then_some(topology)
    }

    /// Tells the engine how the other broker of its pair is.
    pub fn see(&mut self, backup: Backup) {
        self.management.backup = backup;
    }

    /// What operators have asked for and somebody else has to do.
    pub fn errands(&mut self) -> Vec<NodeRequest> {
        std::mem::take(&mut self.management.errands)
    }

    /// Whether a message is for management, and for no queue.
    pub(crate) fn is_request(&self, send: &Send) -> bool {
        send.message.address == self.settings.management.address
    }

    /// A client asks something of management. It is carried out at once, also within a transaction.
    pub(crate) fn manage(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        send: &Send,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        if send.upload.is_some() {
            self.abort_upload_of(from, send, turn);
            return Err(Refusal::LimitReached("size of a request to management"));
        }
        self.authorize(from, session, Permission::Manage, &send.message.address)?;
        if let Some(packet) = send.packet {
            if self.has_sent(from, packet, turn)? {
                return Ok(());
            }
            let mut unit = Unit::new();
            self.remember_sent(from, packet, &mut unit);
            self.commit(Some(from), &unit, true, turn);
        }
        let reply = Reply::to(&send.message, &self.settings.wildcard);
        let (end, later, is_truncated) = match Request::read(&send.message) {
            Some(Ok(request)) => self.ask(from, session, &request, turn),
            Some(Err(why)) => (Err(Failure::new(why)), None, false),
            None => (Err(Failure(None)), None, false),
        };
        if let Some(sweep) = later {
            self.management.sweeps.push_back(Pending {
                session,
                reply,
                sweep,
            });
            return Ok(());
        }
        let reply = reply.map(|reply| reply.truncated(is_truncated));
        self.reply(from, session, reply, end, turn)
    }

    /// Says how it went, if somebody wants to know.
    fn reply(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        reply: Option<Reply>,
        end: Outcome,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let Some(reply) = reply else {
            return Ok(());
        };
        let reply = Send {
            message: reply.message(end).into(),
            retain: false,
            packet: None,
            routing: None,
            transaction: None,
            upload: None,
            ticket: None,
        };
        // However full its address is: who asks may be about to make room, and does not wait for himself.
        let target = self.locate(from, session, &reply, turn)?;
        self.take(from, session, reply, target, Unit::new(), turn);
        Ok(())
    }

    /// Carries out an authorised request. Returns its outcome, what takes more than this turn, and whether the result is truncated.
    fn ask(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        request: &Request,
        turn: &mut Turn<'_>,
    ) -> (Outcome, Option<BulkOperation>, bool) {
        let is_heard = self.settings.audit.base || self.settings.audit.resource;
        if is_heard {
            self.audit_request(from, request, turn);
        }
        let mut call = operation::Call {
            engine: self,
            turn,
            from,
            session,
            later: None,
            is_truncated: false,
        };
        let end = call.answer(request);
        let (later, is_truncated) = (call.later, call.is_truncated);
        if is_heard {
            let end = if end.is_ok() { End::Done } else { End::Failed };
            self.audit_end(from, request, end, turn);
        }
        if matches!(request.ask, Ask::Operation(..)) {
            // Whatever the operation has changed, in whoever's name.
            self.wait_for_everything(from, turn);
        }
        (end, later, is_truncated)
    }
}

/// The filter that somebody gives; none if it is blank.
fn filter(text: Option<&str>) -> Result<Option<Selector>, Failure> {
    let text = text.unwrap_or_default();
    Selector::parse(text).map_err(|error| Refusal::InvalidSelector(error.to_string()).into())
}
