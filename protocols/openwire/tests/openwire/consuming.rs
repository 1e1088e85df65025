// SPDX-License-Identifier: Apache-2.0
//! Consumers: acknowledgements, windows, pulls, browsers and durable subscriptions.

use std::time::Duration;

use hind_model::command::{Command as Engine, ConsumerCommand};
use hind_model::event::{Concluded, Conclusion, Event, Refusal};
use hind_model::id;
use hind_openwire::codec::AckType::{
    Delivered, Expired, Individual, Poison, Redelivered, Standard, Unmatched,
};
use hind_openwire::codec::*;

use crate::driver::*;

fn with_three() -> (Client, [MessageId; 3]) {
    let mut client = Client::connected();
    let consumer = client.consumes(3);
    let ids = client.dispatched(consumer);
    (client, ids)
}

fn pull(timeout: i64) -> MessagePull {
    MessagePull {
        consumer_id: consumer_id(),
        timeout,
        ..MessagePull::default()
    }
}

#[track_caller]
fn expect_empty_dispatch(client: &mut Client) {
    let command = client.received_one();
    assert!(
        matches!(&command, Command::MessageDispatch(it) if it.message.is_none()),
        "{command:?}"
    );
}

#[test]
fn each_type_of_acknowledgement_settles_exactly_its_messages() {
    let table: [(_, usize, usize, i32, &[&str]); 9] = [
        (Standard, 0, 2, 3, &["Accepted ..3", "Credit 3"]),
        (Standard, 1, 2, 2, &["Accepted 2", "Accepted 3", "Credit 2"]),
        (Individual, 0, 1, 1, &["Accepted 2", "Credit 1"]),
        (Unmatched, 0, 0, 1, &["Accepted ..1", "Credit 1"]),
        (Expired, 1, 1, 1, &["Expired 2", "Credit 1"]),
        (Poison, 0, 1, 2, &["Rejected ..2", "Credit 2"]),
        (Delivered, 0, 1, 2, &["Credit 2"]),
        // No order of delivery explains this, so the second message may not have reached the application.
        (
            Standard,
            0,
            2,
            2,
            &["Accepted ..1", "Accepted 3", "Credit 3"],
        ),
        // The client has redelivered the first message without a report.
        (
            Standard,
            2,
            0,
            2,
            &["Accepted ..1", "Accepted 3", "Credit 2"],
        ),
    ];
    for (ack_type, first, last, count, expected) in table {
        let (mut client, ids) = with_three();
        client.sends(ack(ack_type, &ids[first], &ids[last], count));
        assert_eq!(client.steps(), expected, "{ack_type:?} {first}..={last}");
    }
}

#[test]
fn consecutive_acknowledgements_become_one_settlement() {
    let (mut client, ids) = with_three();
    client.sends_all(ids.iter().map(|id| ack(Standard, id, id, 1).into()));
    assert_eq!(client.steps(), ["Accepted ..3", "Credit 3"]);
}

#[test]
fn a_delivered_message_returns_its_credit_only_once() {
    let (mut client, ids) = with_three();
    client.sends_all([
        ack(Delivered, &ids[0], &ids[1], 2).into(),
        ack(Delivered, &ids[0], &ids[1], 2).into(),
    ]);
    client.sends(ack(Standard, &ids[0], &ids[2], 3));
    assert_eq!(client.steps(), ["Credit 2", "Accepted ..3", "Credit 1"]);
}

#[test]
fn a_poison_acknowledgement_passes_on_its_cause() {
    let (mut client, [id, ..]) = with_three();
    let poison_cause = Some(Throwable::new("java.lang.Throwable", "too often"));
    client.sends(MessageAck {
        poison_cause,
        ..ack(Poison, &id, &id, 1)
    });
    assert_eq!(
        client.steps(),
        ["Reject java.lang.Throwable: too often", "Credit 1"]
    );
}

#[test]
fn an_acknowledgement_from_before_a_failover_settles_only_the_same_message() {
    let (mut client, ids) = with_three();
    let unknown = MessageId {
        producer_sequence_id: 999,
        broker_sequence_id: 5,
        ..ids[0].clone()
    };
    client.sends(ack(Standard, &unknown, &unknown, 1));
    assert_eq!(client.exception().0, "javax.jms.IllegalStateException");
    assert_eq!(client.asked(), []);
    let redelivered = MessageId {
        broker_sequence_id: 6,
        ..ids[2].clone()
    };
    client.sends(ack(Standard, &unknown, &redelivered, 3));
    assert_eq!(client.steps(), ["Accepted 3", "Credit 1"]);
}

#[test]
fn a_close_counts_an_attempt_only_for_messages_that_reached_the_application() {
    type LastDelivered = fn(&MessageId) -> i64;
    let table: [(LastDelivered, &[&str]); 3] = [
        (|_| -1, &["Close"]),
        (|first| first.broker_sequence_id, &["Failed 1", "Close"]),
        (
            |_| -2,
            &["Failed 1", "CountAttempt", "CountAttempt", "Close"],
        ),
    ];
    for (last_delivered, expected) in table {
        let (mut client, ids) = with_three();
        client.sends(remove(Id::Consumer(consumer_id()), last_delivered(&ids[0])));
        assert_eq!(client.steps(), expected);
    }
}

#[test]
fn each_redelivery_by_the_client_counts_once() {
    let (mut client, [id, ..]) = with_three();
    client.sends_all([(); 3].map(|()| ack(Redelivered, &id, &id, 1).into()));
    client.sends(remove(Id::Consumer(consumer_id()), -1));
    assert_eq!(
        client.steps(),
        ["CountAttempt", "CountAttempt", "Failed 1", "Close"]
    );
}

#[test]
fn a_rollback_counts_once_whether_or_not_the_client_reports_the_redelivery() {
    let mut client = Client::connected();
    let consumer = client.consumes(1);
    let [id] = client.dispatched(consumer);
    for is_reported in [false, true, true] {
        let (deliveries, conclusion) = (vec![id::DeliveryId(1)], Conclusion::Kept);
        client.notify(Event::Concluded(Box::new(Concluded {
            consumer,
            deliveries,
            conclusion,
        })));
        client.sends_all(is_reported.then(|| ack(Redelivered, &id, &id, 1).into()));
    }
    client.sends(remove(Id::Consumer(consumer_id()), -1));
    assert_eq!(
        client.steps(),
        ["CountAttempt", "CountAttempt", "Failed 1", "Close"]
    );
}

#[test]
fn a_pull_is_answered_once_and_its_message_returns_no_credit() {
    let mut client = Client::connected();
    let consumer = client.consumes(0);
    client.sends(pull(-1));
    let [id] = client.dispatched(consumer);
    client.confirm_all();
    client.sends(ack(Standard, &id, &id, 1));
    assert_eq!(client.received(), []);
    assert_eq!(client.steps(), ["Accepted ..1"]);
}

#[test]
fn a_pull_that_times_out_ends_with_an_empty_dispatch_and_a_late_delivery_is_released() {
    let mut client = Client::connected();
    let consumer = client.consumes(0);
    client.sends(pull(500));
    client.passes(Duration::from_millis(499));
    assert_eq!(client.steps(), ["SetCredit 1"]);
    client.passes(Duration::from_millis(1));
    client.confirm_all();
    expect_empty_dispatch(&mut client);
    client.deliver(consumer);
    assert_eq!(client.received(), []);
    assert_eq!(client.steps(), ["SetCredit 0", "Released 1"]);
}

#[test]
fn consumer_control_sets_the_window() {
    let mut client = Client::reconnected();
    client.consumes(0);
    for prefetch in [100, 40, 0] {
        client.sends(ConsumerControl {
            consumer_id: consumer_id(),
            prefetch,
            ..ConsumerControl::default()
        });
    }
    assert_eq!(
        client.steps(),
        ["SetCredit 100", "Credit -60", "SetCredit 0"]
    );
}

#[test]
fn a_browse_ends_only_when_a_flush_leaves_credit_unused() {
    let mut client = Client::connected();
    client.sends(ConsumerInfo {
        browser: true,
        ..consumer_info(1)
    });
    let commands = client.asked();
    let hind_model::command::Command::Consumer(browser, _) = commands[0] else {
        panic!("expected a consumer: {commands:?}");
    };
    client.done(ticket(&commands[0]));
    client.expect_response();
    let [id] = client.dispatched(browser);
    client.done(commands.last().and_then(ticket));
    assert_eq!(client.received(), []);
    client.sends(ack(Standard, &id, &id, 1));
    assert_eq!(
        Vec::from_iter(client.confirm_all().iter().map(describe)),
        ["Credit 1", "Flush"]
    );
    expect_empty_dispatch(&mut client);
}

#[test]
fn a_composite_consumer_is_closed_entirely_if_one_part_is_refused() {
    let mut client = Client::connected();
    client.sends(ConsumerInfo {
        destination: queue("a,b"),
        ..consumer_info(1)
    });
    let open = client.asked().iter().find_map(ticket);
    client.done(open);
    client.refuse(open, Refusal::QueueMissing("b".into()));
    assert_eq!(
        client.exception().0,
        "javax.jms.InvalidDestinationException"
    );
    assert_eq!(client.steps(), ["Close", "Close"]);
}

#[test]
fn the_options_of_a_stream_are_neither_a_composite_nor_wildcards() {
    let named = |name| ConsumerInfo {
        destination: queue(name),
        ..consumer_info(1)
    };
    let (mut client, name) = (Client::connected(), "q;x-stream-filter=a,>");
    client.sends(named("other,q;x-stream-offset=first"));
    assert!(client.exception().1.contains("composite"));
    client.sends(named(name));
    let commands = client.confirm_all();
    let opened = commands.iter().filter_map(|it| match it {
        Engine::Consumer(_, ConsumerCommand::Open(open)) => Some(&*open.address),
        _ => None,
    });
    assert_eq!(Vec::from_iter(opened), [name]);
}

#[test]
fn a_deleted_queue_closes_the_connection_unless_its_consumer_was_closed() {
    let mut client = Client::connected();
    let consumer = client.consumes(1);
    let detached = |id| Event::Detached(id, Refusal::QueueMissing("q".into()));
    client.notify(detached(id::ConsumerId(consumer.0 + 1)));
    assert!(client.is_open());
    client.notify(detached(consumer));
    assert!(matches!(client.received_one(), Command::ConnectionError(_)));
    client.assert_closed_with_error();
}

#[test]
fn consumers_that_share_an_encoding_get_the_bytes_that_each_would_get_alone() {
    let consumer = |earlier| {
        let mut client = Client::connected();
        let consumer = client.consumes(100);
        // Each consumer has a sequence of its own.
        (0..earlier).for_each(|_| client.deliver(consumer));
        (client, consumer)
    };
    hind_test_driver::assert_sharing_changes_no_byte(|| [0, 3].map(consumer).into());
}
