// SPDX-License-Identifier: Apache-2.0
//! Starts the tracer, and passes sends and deliveries to it.

use hind_model::command::Send;
use hind_model::event::{Delivery, Refusal};
use hind_model::id::{ConnectionId, SessionId};
use hind_model::time::Now;
use hind_model::trace::{Peer, Sampler, Span};

use super::Engine;
use crate::clients::Clients;
use crate::clients::session::Client;
use crate::clients::session::role::Role;
use crate::queue::Queue;
use crate::routing::forwarded::has_headers;
use crate::routing::target::is_management_request;
use crate::tracer::Tracer;
use crate::turn::Turn;

impl Engine {
    /// Makes spans for the messages that `sampler` chooses. The caller must [take them](Self::finished_spans) after each turn.
    #[doc(hidden)]
    pub fn start_tracing(&mut self, sampler: Sampler, seed: u64) {
        self.store
            .set_tracer(Some(Box::new(Tracer::new(sampler, seed))));
    }

    /// Continues the tracing of an engine that this one replaces.
    #[doc(hidden)]
    pub fn inherit_tracing(&mut self, from: &mut Self) {
        self.store.set_tracer(from.store.set_tracer(None));
    }

    /// The spans that are still to be exported.
    #[doc(hidden)]
    pub fn finished_spans(&mut self) -> Option<&mut Vec<Span>> {
        Some(&mut self.store.tracer()?.0.finished)
    }

    /// Handles a send without replying, while tracing is on.
    pub(super) fn try_traced_send(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        mut send: Send,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let is_request = is_management_request(self.store.settings(), &send);
        let Some((tracer, ..)) = self.store.tracer().filter(|_| !is_request) else {
            return self.try_untraced_send(from, session, send, turn);
        };
        let clients = &self.clients;
        let is_from_client = |message: &_| {
            !has_headers(message) && clients.get(from).is_some_and(|it| it.role != Role::Node)
        };
        let span = tracer.begin_send(&mut send.message, is_from_client, turn.now);
        let is_transacted = send.transaction.is_some();
        let result = self.try_untraced_send(from, session, send, turn);
        match (self.store.tracer(), span) {
            (Some((tracer, ..)), Some(span)) => {
                let peer = peer(self.clients.get(from));
                tracer.end_send(*span, peer, is_transacted, result.as_ref().err());
            }
            (Some((tracer, ..)), None) => tracer.skip_send(),
            (None, _) => {}
        }
        result
    }
}

/// Traces the deliveries from a queue, and returns the number of new spans.
pub(super) fn trace_deliveries<'a>(
    tracer: &mut Tracer,
    clients: &Clients,
    queue: &Queue,
    deliveries: impl Iterator<Item = (ConnectionId, &'a Delivery)>,
    now: Now,
) -> usize {
    let before = tracer.finished.len();
    for (to, delivery) in deliveries {
        let to = || peer(clients.get(to));
        tracer.delivered(queue, &delivery.message, delivery.attempts, to, now);
    }
    tracer.finished.len() - before
}

fn peer(client: Option<&Client>) -> Peer {
    client.map_or_else(Peer::default, |client| Peer {
        protocol: client.facts.protocol,
        address: client.facts.remote,
    })
}
