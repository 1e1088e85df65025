// SPDX-License-Identifier: Apache-2.0
//! The requests and replies of `hind backup`. FORMAT.md, "Archives". The node keeps the snapshot, and the host reads its files.
//!
//! The resource is no MBean, because its replies are bytes. They are placed on the caller's own temporary queue without routing, so
//! that no wildcard subscription, divert, history or mirror gets a copy of the broker's data. No other connection may use that queue.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::id::{MessageId, QueueId};
use hind_model::json::Json;
use hind_model::message::{Kind, Message};

use super::audit::audit_request;
use super::facts::NodeRequest;
use super::operation::Call;
use super::request::{Ask, Reply, Request};
use crate::clients::claimant::Claimant;
use crate::clients::reading::{self, BodyAccess};
use crate::failure::Failure;
use crate::store::Store;
use crate::store::commit::placement::Placement;
use crate::turn::Turn;

/// The resource that the requests name.
pub const RESOURCE: &str = "archive";
/// The operation that takes the snapshot, and returns the first part.
pub const BEGIN: &str = "begin";
/// The operation that returns the next part.
pub const READ: &str = "read";

/// The most replies that a reader may leave unacknowledged.
const REPLIES_MAX: usize = 4;

/// An administrator's request for a part of an archive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ArchiveRequest {
    /// The reply queue. It identifies the reader, and ends with its connection.
    pub queue: QueueId,
    /// The user, if the request is for the first part.
    pub begun_by: Option<Arc<str>>,
}

impl Call<'_, '_> {
    /// Checks a request, and passes it to the node.
    pub(super) fn request_archive(
        &mut self,
        request: &Request,
        reply: Option<&Reply>,
    ) -> Result<(), Failure> {
        let is_first = match &request.ask {
            Ask::Operation(name, _) if name == BEGIN || name == READ => name == BEGIN,
            _ => {
                return Err(Failure::new(
                    "The resource archive has only the operations begin and read",
                ));
            }
        };
        if is_first {
            audit_request(
                self.router.store,
                self.router.clients,
                self.from,
                request,
                self.turn,
            );
            self.may_call(RESOURCE, BEGIN, &[])?;
        }
        let caller = self.caller();
        let (store, clients) = (&mut *self.router.store, &mut *self.router.clients);
        let access = is_first.then(|| clients.may_read(store, caller, reading::Request::Archive));
        let access = access.transpose()?;
        let user = self.administrator();
        let user = user.ok_or_else(|| {
            Failure::new("A backup holds all messages, so it needs an administrator")
        })?;
        let queue = reply.and_then(|it| self.router.store.queues().named(it.address()));
        let queue = queue.filter(|it| it.owner() == Some(self.from));
        let queue = queue.ok_or_else(|| {
            Failure::new("The reply address must name a temporary queue of this connection")
        })?;
        let (id, is_full) = (queue.id(), queue.len() >= REPLIES_MAX);
        if is_full {
            return Err(Failure::new(
                "Acknowledge the earlier parts of the archive first",
            ));
        }
        if let Some(access) = access {
            self.reserve_for_archive(id, &access)?;
        }
        self.management
            .request_of_node(NodeRequest::Archive(ArchiveRequest {
                queue: id,
                begun_by: is_first.then_some(user),
            }));
        Ok(())
    }

    fn reserve_for_archive(&mut self, id: QueueId, _: &BodyAccess) -> Result<(), Failure> {
        let queue = self.queue(id)?;
        let mut readers = queue.consumers().keys().chain(queue.browsers().keys());
        if readers.any(|(connection, _)| *connection != self.from) {
            return Err(Failure::new(
                "Another connection reads the reply queue, and would get parts of the archive",
            ));
        }
        if let Some(queue) = self.router.store.queue_mut(id) {
            queue.reserve_for_archive();
        }
        Ok(())
    }

    /// Gives the failure of a request to a reserved reply queue, which no routed reply enters. Returns it for any other queue.
    pub(super) fn fail_archive(
        &mut self,
        failure: Failure,
        reply: Option<&Reply>,
    ) -> Option<Failure> {
        let queue = reply.and_then(|it| self.router.store.queues().named(it.address()));
        let queue = queue.filter(|it| it.carries_archive() && it.owner() == Some(self.from));
        // A client that acknowledges nothing must not fill the queue.
        match queue.map(|it| (it.id(), it.len() <= REPLIES_MAX)) {
            None => return Some(failure),
            Some((id, true)) => answer(
                self.router.store,
                id,
                Err(failure.0.unwrap_or_default()),
                self.turn,
            ),
            Some((_, false)) => {}
        }
        None
    }

    /// The caller's name, if it is an administrator.
    fn administrator(&mut self) -> Option<Arc<str>> {
        let store = &*self.router.store;
        let session = &*self.router.clients.session_mut(self.from, self.session)?;
        let is_exempt = !store.settings().security_enabled || session.is_trusted();
        (is_exempt || Claimant::of(store, session).is_administrator())
            .then(|| Arc::clone(&session.identity.user))
    }
}

/// Gives a reader a part, or the reason why it gets none.
pub(crate) fn answer(
    store: &mut Store,
    queue: QueueId,
    part: Result<Bytes, String>,
    turn: &mut Turn<'_>,
) {
    let Some(found) = store.queue(queue) else {
        return;
    };
    assert!(
        part.is_err() || found.carries_archive(),
        "a part goes only to a reserved queue"
    );
    let address = Arc::clone(found.address_name());
    let (kind, body) = match part {
        Ok(bytes) => (Kind::Bytes, bytes),
        Err(why) => (Kind::Text, Json::List(vec![why.into()]).to_string().into()),
    };
    let mut message = Message::new(address, kind, body);
    message.durable = false;
    message.id = MessageId(store.new_id(turn));
    store.commit_placement(Placement::volatile(message, queue), false, turn);
}
