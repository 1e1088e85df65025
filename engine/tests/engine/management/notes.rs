// SPDX-License-Identifier: Apache-2.0
//! What `explainQueue` says about a queue whose messages go to one consumer, or that was auto-deleted.

use hind_model::address::routing_type::RoutingType::Anycast;

use super::explain::plain;
use crate::harness::broker::*;

fn notes(broker: &mut Broker) -> String {
    broker
        .explanation(r#"["q",null]"#)
        .get("notes")
        .expect("notes")
        .to_string()
}

#[test]
fn a_consumer_that_takes_every_message_is_named() {
    for (options, priority, expected) in [
        ("", 0, "[]"),
        ("", 10, "has priority 10, so it gets every"),
        (r#","exclusive":true"#, 0, "is exclusive"),
    ] {
        let mut broker = plain(options);
        broker.consume_with(2, 1, "q", Some(Anycast), |it| it.priority = priority);
        broker.consume_from_q(3);
        broker.produce_for_q(4);
        let notes = notes(&mut broker);
        assert!(
            notes.contains(expected) && broker.causes().is_empty(),
            "{notes}"
        );
    }
}

#[test]
fn an_auto_deletion_explains_a_missing_queue_and_needs_attention_if_it_took_messages() {
    for (messages, attention) in [(0, ""), (2, "auto-deleted")] {
        let mut broker = plain(r#","auto-delete":true,"auto-delete-message-count":-1"#);
        broker.produce_for_q(messages);
        broker.consume_from_q(2);
        broker.lose(2);
        broker.pass(31_000);
        assert_eq!(broker.causes(), ["auto-deleted", "missing"]);
        assert_eq!(broker.causes_of("explainBroker", "[]").concat(), attention);
    }
}
