// SPDX-License-Identifier: Apache-2.0
//! Asks a target's management whether a forwarding address without queues has a divert. No Core query shows diverts.

use std::sync::Arc;

use hind_model::json::Json;
use hind_model::time::Instant;

use crate::client::{Incoming, SessionChannel};
use crate::codec::Packet;
use crate::outgoing::link::Context;
use crate::outgoing::scale_down::management::{Management, Purpose};

/// The target's own setting is unknown. With another one, the request has no reply.
const MANAGEMENT_ADDRESS: &str = "activemq.management";

/// The result of a [`DivertQuery`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Diverts {
    Present,
    Absent,
    /// The target has refused the request, or has not replied in time.
    Unknown,
}

/// One request, in a session of its own. It has one result.
#[derive(Debug)]
pub(super) struct DivertQuery {
    management: Management,
    address: Arc<str>,
    /// When the wait ends; `None` after the result.
    due: Option<Instant>,
}

impl DivertQuery {
    /// `session` has been requested, and `unique` names its reply queue.
    pub fn new(session: SessionChannel, address: Arc<str>, unique: &str, due: Instant) -> Self {
        Self {
            management: Management::new(session, MANAGEMENT_ADDRESS.into(), unique),
            address,
            due: Some(due),
        }
    }

    /// Whether this belongs to its session.
    pub fn is_for(&self, incoming: &Incoming) -> bool {
        matches!(
            incoming,
            Incoming::Session(session, _)
            | Incoming::Reply(session, _)
            | Incoming::Outcome(session, ..)
            | Incoming::Delivery(session, ..) if *session == self.management.session
        )
    }

    /// Handles what [is for it](Self::is_for).
    pub fn incoming(&mut self, incoming: Incoming, cx: &mut Context<'_>) -> Option<Diverts> {
        self.due?;
        let result = match incoming {
            Incoming::Session(_, Ok(())) => {
                self.management.open(cx);
                self.management.list_bindings(&self.address, cx);
                return None;
            }
            Incoming::Delivery(_, packet, size) => {
                match self.management.receive(&packet, size, cx) {
                    Ok((Purpose::Bindings, Json::List(names))) if names.is_empty() => {
                        Diverts::Absent
                    }
                    Ok((Purpose::Bindings, Json::List(_))) => Diverts::Present,
                    Ok((Purpose::NodeId, _)) => return None,
                    _ => Diverts::Unknown,
                }
            }
            Incoming::Reply(_, Ok(_)) | Incoming::Outcome(.., Ok(())) => return None,
            _ => Diverts::Unknown,
        };
        Some(self.end(result, cx))
    }

    pub const fn deadline(&self) -> Option<Instant> {
        self.due
    }

    /// Gives up if the deadline has passed.
    pub fn expire(&mut self, cx: &mut Context<'_>) -> Option<Diverts> {
        let is_overdue = self.due? <= cx.now.monotonic;
        is_overdue.then(|| self.end(Diverts::Unknown, cx))
    }

    /// Closing the session deletes the reply queue.
    fn end(&mut self, result: Diverts, cx: &mut Context<'_>) -> Diverts {
        self.due = None;
        let (session, close) = (self.management.session, Packet::CloseSession(()));
        cx.client.send_packet(session, &close, &mut cx.out.bytes);
        result
    }
}
