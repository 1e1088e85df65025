// SPDX-License-Identifier: Apache-2.0
//! Starts the tracer, and passes sends and deliveries to it.

use hind_model::event::{Delivery, Refusal};
use hind_model::id::ConnectionId;
use hind_model::time::Now;
use hind_model::trace::{Peer, Sampler, Span};

use super::Engine;
use crate::clients::Clients;
use crate::clients::session::Client;
use crate::queue::Queue;
use crate::tracer::Tracer;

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

    /// Ends the span of a send, if its message is sampled.
    #[cold]
    pub(super) fn end_send_trace(
        &mut self,
        from: ConnectionId,
        span: Option<Box<Span>>,
        is_transacted: bool,
        refusal: Option<&Refusal>,
    ) {
        match (self.store.tracer(), span) {
            (Some((tracer, ..)), Some(span)) => {
                tracer.end_send(*span, peer(self.clients.get(from)), is_transacted, refusal)
            }
            (Some((tracer, ..)), None) => tracer.skip_send(),
            (None, _) => {}
        }
    }
}

/// Traces the deliveries from a queue, and returns the number of new spans.
#[cold]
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
