// SPDX-License-Identifier: Apache-2.0
//! The spans of sampled messages.

use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::{Outcome, TransactionCommand};
use hind_model::event::Event;
use hind_model::id::TransactionId;
use hind_model::message::Message;
use hind_model::message::properties::{DUPLICATE_ID, Value};
use hind_model::trace::{Sampler, Span, Step, TRACE_PARENT, TraceContext};

use crate::harness::broker::*;

const PRODUCER: TraceContext = TraceContext {
    trace: 0xabc,
    span: 0xdef,
    is_sampled: true,
};

fn tracing(mut broker: Broker, ratio: f64) -> Broker {
    broker.node.start_tracing(Sampler::new(true, ratio), 1);
    broker.connect(1, "a");
    broker
}

fn plain() -> Broker {
    tracing(Broker::with(&[]), 0.0)
}

fn with_parent(address: &str, parent: &str) -> Message {
    with_property(message(address, "x"), TRACE_PARENT, Value::Text(parent))
}

fn sampled(address: &str) -> Message {
    with_parent(address, &PRODUCER.to_string())
}

fn take(broker: &mut Broker) -> Vec<Span> {
    std::mem::take(broker.node.finished_spans().expect("tracing is on"))
}

/// The spans since the last call, each with its place and its duration in ms. All must be children of the producer's.
fn steps(broker: &mut Broker) -> Vec<String> {
    let describe = |span: Span| {
        assert_eq!((span.trace, span.parent), (PRODUCER.trace, PRODUCER.span));
        let step = match &span.step {
            Step::Accept {
                refusal: Some(_), ..
            } => "Refused".to_owned(),
            Step::Accept { queues, .. } => format!("Accept({queues:?})"),
            Step::Deliver { attempt, .. } => format!("Deliver({attempt})"),
            Step::Store { is_paged } => format!("Store({is_paged})"),
            Step::DeadLetter { reason } => format!("DeadLetter({reason})"),
            other => format!("{other:?}"),
        };
        let place = span.queue.unwrap_or(span.address);
        format!("{step} {place} {}", span.duration.as_millis())
    };
    take(broker).into_iter().map(describe).collect()
}

#[test]
fn each_step_of_a_message_is_a_span_of_its_duration() {
    let mut broker = plain();
    broker.hold_disk = true;
    broker.send(1, sampled("q"), Some(Anycast));
    assert_eq!(steps(&mut broker), ["Accept(Some(1)) q 0"]);
    broker.pass(3);
    broker.hold_disk = false;
    broker.complete_disk();
    assert_eq!(steps(&mut broker), ["Store(false) q 3"]);
    broker.pass(50);
    broker.consume(1, 1, "q", None);
    assert_eq!(steps(&mut broker), ["Wait q 50", "Deliver(1) q 0"]);
    broker.pass(7);
    broker.settle(1, 1, 1, Outcome::Released);
    let again = ["Settle(Released) q 7", "Wait q 0", "Deliver(1) q 0"];
    assert_eq!(steps(&mut broker), again);
    broker.pass(9);
    broker.settle(1, 1, 2, Outcome::Accepted);
    assert_eq!(steps(&mut broker), ["Settle(Accepted) q 9"]);
}

#[test]
fn a_dead_letter_stays_in_its_trace() {
    let dies = AddressSettingsOverrides {
        dead_letter_address: Some(Some("DLQ".to_owned())),
        max_delivery_attempts: Some(Some(2)),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = tracing(Broker::with(&[("q", dies)]), 0.0);
    broker.consume(1, 1, "q", Some(Anycast));
    broker.consume(1, 2, "DLQ", Some(Anycast));
    broker.send(1, sampled("q"), Some(Anycast));
    take(&mut broker);
    broker.settle(1, 1, 1, Outcome::Failed);
    let again = ["Settle(Failed) q 0", "Wait q 0", "Deliver(2) q 0"];
    assert_eq!(steps(&mut broker), again);
    broker.pass(4);
    broker.settle(1, 1, 2, Outcome::Failed);
    let dead = [
        "DeadLetter(attempts) q 4",
        "Store(false) DLQ 0",
        "Wait DLQ 0",
        "Deliver(1) DLQ 0",
    ];
    assert_eq!(steps(&mut broker), dead);
    broker.settle(1, 2, 1, Outcome::Accepted);
    assert_eq!(steps(&mut broker), ["Settle(Accepted) DLQ 0"]);
}

#[test]
fn a_message_that_reaches_no_consumer_says_so_in_its_last_span() {
    let mut broker = plain();
    broker.send(1, sampled("nobody"), Some(Multicast));
    assert_eq!(steps(&mut broker), ["Accept(Some(0)) nobody 0"]);
    broker.send_in(1, sampled("q"), Some(Anycast), Some(TransactionId(9)));
    assert_eq!(steps(&mut broker), ["Refused q 0"]);
    let mut once = sampled("q");
    let mut properties = once.properties.without(&[]);
    properties.push(DUPLICATE_ID, Value::Text("1"));
    (once.properties, once.expiration) = (properties.finish(), broker.now.wall + 10);
    broker.send(1, once.clone(), Some(Anycast));
    take(&mut broker);
    broker.send(1, once, Some(Anycast));
    assert_eq!(steps(&mut broker), ["Accept(Some(0)) q 0"]);
    broker.pass(20);
    broker.consume(1, 1, "q", None);
    assert_eq!(steps(&mut broker), ["Expire q 0"]);
}

#[test]
fn a_transacted_message_is_stored_at_the_commit() {
    let mut broker = plain();
    broker.transaction(1, 1, TransactionCommand::Begin(SESSION));
    broker.send_in(1, sampled("q"), Some(Anycast), Some(TransactionId(1)));
    assert_eq!(steps(&mut broker), ["Accept(None) q 0"]);
    let ticket = broker.ticket();
    broker.transaction(1, 1, TransactionCommand::Commit(Some(ticket)));
    assert_eq!(steps(&mut broker), ["Store(false) q 0"]);
}

#[test]
fn after_a_restart_the_wait_counts_from_the_timestamp_of_the_message() {
    let mut broker = plain();
    let mut sent = sampled("q");
    sent.timestamp = broker.now.wall;
    broker.send(1, sent, Some(Anycast));
    broker.pass(500);
    broker.crash_and_restart();
    let mut broker = tracing(broker, 0.0);
    broker.consume(1, 1, "q", None);
    assert_eq!(steps(&mut broker), ["Wait q 500", "Deliver(1) q 0"]);
}

#[test]
fn an_unsampled_or_malformed_context_makes_no_span_and_is_delivered_unchanged() {
    let mut broker = tracing(Broker::with(&[]), 1.0);
    broker.consume(1, 1, "q", Some(Anycast));
    let unsampled = PRODUCER.to_string().replace("-01", "-00");
    let parents = [unsampled.as_str(), "", "00-zz-01", &"0".repeat(60_000)];
    for (delivery, parent) in (1..).zip(parents) {
        broker.send(1, with_parent("q", parent), Some(Anycast));
        assert_eq!(delivered_parents(&mut broker), [Some(parent.to_owned())]);
        broker.settle(1, 1, delivery, Outcome::Accepted);
    }
    assert_eq!(take(&mut broker), []);
}

fn delivered_parents(broker: &mut Broker) -> Vec<Option<String>> {
    let parent = |(_, event)| match event {
        Event::Deliver(it) => Some(it.message.properties.text(TRACE_PARENT).map(str::to_owned)),
        _ => None,
    };
    broker.events.drain(..).filter_map(parent).collect()
}

#[test]
fn the_broker_starts_traces_for_its_share_of_the_messages_without_a_context() {
    let mut broker = tracing(Broker::with(&[]), 0.25);
    broker.consume(1, 1, "q", Some(Anycast));
    let mut traced = 0;
    for delivery in 1..=80 {
        broker.send(1, message("q", "x"), Some(Anycast));
        let parent = delivered_parents(&mut broker).pop().expect("a delivery");
        broker.settle(1, 1, delivery, Outcome::Accepted);
        let ids = take(&mut broker)
            .into_iter()
            .map(|it| (it.trace, it.parent, it.id));
        let ids = Vec::from_iter(ids);
        let Some(parent) = parent else {
            assert_eq!(ids, []);
            continue;
        };
        let root = TraceContext::parse(parent.as_bytes()).expect("well-formed");
        assert_eq!((ids[0], ids.len()), ((root.trace, 0, root.span), 5));
        assert!(
            ids[1..]
                .iter()
                .all(|it| (it.0, it.1) == (root.trace, root.span))
        );
        traced += 1;
    }
    assert!((10..=30).contains(&traced), "{traced}");
}
