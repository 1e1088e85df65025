// SPDX-License-Identifier: Apache-2.0
//! Encodes spans as an `ExportTraceServiceRequest`, with OpenTelemetry's semantic conventions for messaging. The field numbers
//! are those of `trace.proto` and `common.proto`.

use hind_model::trace::{Peer, Settlement, Span, Step};

use crate::protobuf::Writer;

/// A longer name or text is cut to this many bytes.
const TEXT_MAX: usize = 512;

/// `Span.SpanKind`.
#[derive(Clone, Copy)]
enum Kind {
    Internal = 1,
    Producer = 4,
    Consumer = 5,
}

/// Appends the request. `origin` is the start of the monotonic clock, in ns since 1970.
pub(crate) fn request(
    resource: &[(String, String)],
    spans: &[Span],
    origin: u64,
    out: &mut Vec<u8>,
) {
    Writer(out).nested(1, |resource_spans| {
        resource_spans.nested(1, |out| {
            for (name, value) in resource {
                attribute(out, 1, name, |it| it.bytes(1, value.as_bytes()));
            }
        });
        resource_spans.nested(2, |scope_spans| {
            scope_spans.nested(1, |scope| {
                scope.bytes(1, b"hind");
                scope.bytes(2, env!("CARGO_PKG_VERSION").as_bytes());
            });
            for it in spans {
                scope_spans.nested(2, |out| span(it, origin, out));
            }
        });
    });
}

fn span(span: &Span, origin: u64, out: &mut Writer<'_>) {
    out.bytes(1, &span.trace.to_be_bytes());
    out.bytes(2, &span.id.to_be_bytes());
    if let Some(state) = &span.state {
        out.bytes(3, state.as_bytes());
    }
    if span.parent != 0 {
        out.bytes(4, &span.parent.to_be_bytes());
    }
    let (operation, kind) = operation(&span.step);
    out.nested(5, |name| {
        let place = cut(span.queue.as_ref().unwrap_or(&span.address));
        for part in [operation.as_bytes(), b" ", place] {
            name.0.extend_from_slice(part);
        }
    });
    out.integer(6, kind as u64);
    let end = origin.saturating_add(span.end.as_nanos());
    let duration = u64::try_from(span.duration.as_nanos()).unwrap_or(u64::MAX);
    out.fixed_64(7, end.saturating_sub(duration));
    out.fixed_64(8, end);
    text(out, "messaging.system", "activemq");
    text(out, "messaging.operation.name", operation);
    text(out, "messaging.destination.name", &span.address);
    if let Some(queue) = &span.queue {
        text(out, "messaging.destination.subscription.name", queue);
    }
    if let Some(id) = &span.user_id {
        text(out, "messaging.message.id", id);
    }
    if span.message.0 != 0 {
        integer(out, "hind.message.id", span.message.0);
    }
    if let Some(error) = details(&span.step, out) {
        const ERROR: u64 = 2;
        out.nested(15, |status| {
            status.bytes(2, error.as_bytes());
            status.integer(3, ERROR);
        });
    }
}

fn operation(step: &Step) -> (&'static str, Kind) {
    match step {
        Step::Accept { .. } => ("accept", Kind::Consumer),
        Step::Store { .. } => ("store", Kind::Internal),
        Step::Wait => ("wait", Kind::Internal),
        Step::Deliver { .. } => ("deliver", Kind::Producer),
        Step::Settle(_) => ("settle", Kind::Internal),
        Step::DeadLetter { .. } => ("dead-letter", Kind::Internal),
        Step::Expire => ("expire", Kind::Internal),
        Step::Remove { .. } => ("remove", Kind::Internal),
    }
}

/// Appends the attributes of a step, and returns its error.
fn details<'a>(step: &'a Step, out: &mut Writer<'_>) -> Option<&'a str> {
    match step {
        Step::Accept {
            from,
            body_size,
            queues,
            refusal,
        } => {
            peer(from, out);
            integer(out, "messaging.message.body.size", *body_size);
            match queues {
                Some(queues) => integer(out, "hind.queues", *queues),
                None => boolean(out, "hind.transacted", true),
            }
            return refusal.as_deref();
        }
        Step::Store { is_paged } => boolean(out, "hind.paged", *is_paged),
        Step::Wait => {}
        Step::Deliver { to, attempt } => {
            peer(to, out);
            integer(out, "hind.delivery.attempt", (*attempt).into());
        }
        Step::Settle(Settlement::Accepted) => text(out, "hind.outcome", "accepted"),
        Step::Settle(Settlement::Released) => text(out, "hind.outcome", "released"),
        Step::Settle(Settlement::Failed) => {
            text(out, "hind.outcome", "failed");
            return Some("The consumer did not process the message");
        }
        Step::DeadLetter { reason } => {
            text(out, "hind.reason", reason);
            return Some("The message was dead-lettered");
        }
        Step::Expire => return Some("The message expired"),
        Step::Remove { is_replaced: true } => text(out, "hind.reason", "replaced"),
        Step::Remove { is_replaced: false } => text(out, "hind.reason", "removed"),
    }
    None
}

fn peer(peer: &Peer, out: &mut Writer<'_>) {
    if !peer.protocol.is_empty() {
        text(
            out,
            "network.protocol.name",
            &peer.protocol.to_ascii_lowercase(),
        );
    }
    if let Some(address) = peer.address {
        text(
            out,
            "client.address",
            &address.ip().to_canonical().to_string(),
        );
        integer(out, "client.port", address.port().into());
    }
}

fn text(out: &mut Writer<'_>, name: &str, value: &str) {
    attribute(out, 9, name, |it| it.bytes(1, cut(value)));
}

fn boolean(out: &mut Writer<'_>, name: &str, value: bool) {
    attribute(out, 9, name, |it| it.integer(2, value.into()));
}

fn integer(out: &mut Writer<'_>, name: &str, value: u64) {
    attribute(out, 9, name, |it| it.integer(3, value));
}

/// A `KeyValue`, whose `AnyValue` is written by `value`.
fn attribute<'a>(out: &mut Writer<'a>, field: u8, name: &str, value: impl FnOnce(&mut Writer<'a>)) {
    out.nested(field, |pair| {
        pair.bytes(1, name.as_bytes());
        pair.nested(2, value);
    });
}

fn cut(text: &str) -> &[u8] {
    &text.as_bytes()[..text.floor_char_boundary(TEXT_MAX)]
}
