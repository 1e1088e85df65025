// SPDX-License-Identifier: Apache-2.0
//! `min-in-sync` 2 (A9): nothing is acknowledged from one disk, and everything that needs no second disk goes on.

use hind_ha::effect::HostCommand;
use hind_ha::input::{Input, Operation};
use hind_ha::pair::HaEvent;
use hind_ha::{ClusteredSettings, Settings};
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::command::{
    Command, CreateQueue, ResourceCommand, Send, SessionCommand, TransactionCommand,
};
use hind_model::id::{Ticket, TransactionId};
use hind_model::message::properties::DUPLICATE_ID;
use hind_model::message::{Message, Value};
use hind_model::settings::ScaleDownTrigger;

use crate::harness::broker::*;
use crate::harness::management::{Ask, request};
use crate::harness::merge::{available, heal};
use crate::harness::min_in_sync::*;
use crate::harness::pairs::{Pair, settings};
use crate::harness::resources::{existing, temporary};
use crate::harness::scale_down;
const NOTHING: [&str; 0] = [];

fn done(ticket: Ticket) -> [String; 1] {
    [format!("done {ticket}")]
}

fn with_id(body: &str) -> Message {
    with_property(message("q", body), DUPLICATE_ID, Value::Text(body))
}

fn non_durable(address: &str) -> Message {
    let mut message = message(address, "volatile");
    message.durable = false;
    message
}

/// Sends that ask for no confirmation.
fn unconfirmed(address: &str, count: usize, transaction: Option<TransactionId>) -> Vec<Command> {
    let send = || Send {
        message: message(address, "").into(),
        routing: None,
        transaction,
        retain: false,
        packet: None,
        upload: None,
        ticket: None,
    };
    Vec::from_iter((0..count).map(|_| Command::Send(SESSION, send())))
}

#[test]
fn a_send_is_confirmed_and_delivered_only_when_the_backup_has_it_whatever_the_sync_settings() {
    for syncs in [true, false] {
        let mut pair = alone(|primary| {
            let mut settings: Settings = settings(primary);
            settings.engine.sync_non_transactional = syncs;
            settings
        });
        let active = &mut pair.brokers[0];
        active.connect(3, "a");
        let opened = active.consume(3, 1, "q", Some(Anycast));
        assert_eq!(active.told(3), done(opened));
        let ticket = active.send(PRODUCER, message("q", "x"), Some(Anycast));
        pair.pass(10_000);
        assert!(pair.brokers[0].events.is_empty());
        pair.restart(1);
        assert_eq!(pair.brokers[1].queue_len("q"), Some(1));
        assert_eq!(pair.brokers[0].told(PRODUCER), done(ticket));
        assert_eq!(pair.brokers[0].told(3), ["1 x #1"]);
    }
}

#[test]
fn a_wait_is_logged_once_after_two_seconds_and_so_is_its_end() {
    let logged = |pair: &Pair| {
        let events = pair.brokers[0].ha_events.iter().cloned();
        let is_wanted =
            |it: &HaEvent| matches!(it, HaEvent::AwaitsReplica | HaEvent::AcknowledgesAgain);
        Vec::from_iter(events.filter(is_wanted))
    };
    let mut pair = alone(settings);
    pair.restart(1);
    pair.pass(3_000);
    assert_eq!(logged(&pair), []);
    pair.kill(1);
    pair.pass(10_000);
    assert_eq!(logged(&pair), [HaEvent::AwaitsReplica]);
    pair.restart(1);
    assert_eq!(logged(&pair)[1..], [HaEvent::AcknowledgesAgain]);
}

#[test]
fn a_repeated_send_is_not_confirmed_from_one_disk_even_after_a_restart() {
    let mut pair = alone(settings);
    pair.brokers[0].send(PRODUCER, with_id("x"), Some(Anycast));
    let repeat = |pair: &mut Pair| {
        pair.brokers[0].connect(3, "a");
        let ticket = pair.brokers[0].send(3, with_id("x"), Some(Anycast));
        pair.pass(1_000);
        assert_eq!(pair.brokers[0].told(3), NOTHING);
        ticket
    };
    repeat(&mut pair);
    pair.start_alone(0);
    pair.pass(3_000);
    let commands = &pair.brokers[0].host_commands;
    assert!(commands.contains(&HostCommand::Open));
    let ticket = repeat(&mut pair);
    pair.restart(1);
    assert_eq!(pair.brokers[0].told(3), done(ticket));
    assert_eq!(pair.brokers[1].queue_len("q"), Some(1));
}

#[test]
fn a_broker_that_stops_alone_confirms_nothing_and_ends_also_during_a_large_commit() {
    let mut pair = alone(settings);
    let active = &mut pair.brokers[0];
    active.is_checked = false;
    active.send(PRODUCER, message("q", "x"), Some(Anycast));
    active.transaction(PRODUCER, 1, TransactionCommand::Begin(SESSION));
    active.ask_all(PRODUCER, unconfirmed("q", 5_000, Some(TransactionId(1))));
    active.transaction(PRODUCER, 1, TransactionCommand::Commit(Some(Ticket(99))));
    active.input(Input::Operator(Operation::Stop));
    pair.pass(500);
    assert_eq!(pair.brokers[0].told(PRODUCER), ["Stopping"]);
    pair.brokers[0].lose(PRODUCER);
    pair.pass(10_000);
    let last = pair.brokers[0].host_commands.last();
    assert_eq!(last, Some(&HostCommand::Exit(true)));
}

#[test]
fn a_hand_over_confirms_what_both_have_and_the_new_active_broker_waits_for_the_old() {
    let mut pair = in_sync(settings);
    let ticket = pair.brokers[0].send(PRODUCER, message("q", "x"), Some(Anycast));
    pair.brokers[0].input(Input::Operator(Operation::Stop));
    pair.exchange();
    assert_eq!(pair.brokers[0].told(PRODUCER)[..1], done(ticket));
    pair.brokers[0].lose(PRODUCER);
    pair.kill(0);
    pair.brokers[1].connect(PRODUCER, "a");
    let ticket = pair.brokers[1].send(PRODUCER, message("q", "y"), Some(Anycast));
    pair.pass(3_000);
    assert_eq!(pair.brokers[1].told(PRODUCER), NOTHING);
    pair.restart(0);
    assert_eq!(pair.brokers[1].told(PRODUCER), done(ticket));
    assert_eq!(pair.brokers[0].queue_len("q"), Some(2));
}

#[test]
fn a_forced_broker_delivers_what_it_has_and_confirms_nothing() {
    let mut pair = in_sync(settings);
    pair.brokers[0].send(PRODUCER, message("q", "x"), Some(Anycast));
    pair.exchange();
    pair.forget_link();
    pair.kill(0);
    pair.force(1);
    let forced = &mut pair.brokers[1];
    forced.connect(3, "a");
    forced.consume(3, 1, "q", Some(Anycast));
    assert_eq!(forced.told(3)[1..], ["1 x #1"]);
    forced.send(3, message("q", "y"), Some(Anycast));
    pair.pass(3_000);
    assert_eq!(pair.brokers[1].told(3), NOTHING);
}

#[test]
fn in_a_split_brain_neither_broker_confirms_and_the_merge_ends() {
    let mut pair = in_sync(available);
    pair.cut();
    pair.pass(5_000);
    for (broker, body) in pair.brokers.iter_mut().zip(["x", "y"]) {
        assert!(broker.host_commands.contains(&HostCommand::Open));
        broker.connect(3, "a");
        broker.send(3, message("memory", body), Some(Anycast));
    }
    pair.pass(1_000);
    for broker in &mut pair.brokers {
        assert_eq!(broker.told(3), NOTHING);
        broker.lose(3);
    }
    pair.brokers[0].lose(PRODUCER);
    let active = heal(&mut pair);
    assert_eq!(pair.brokers[1 - active].queue_len("memory"), Some(2));
}

#[test]
fn management_reads_through_a_temporary_queue_and_a_change_waits() {
    let mut pair = alone(settings);
    let active = &mut pair.brokers[0];
    active.send(PRODUCER, message("q", "x"), Some(Anycast));
    active.connect(1, "admin");
    assert_eq!(active.create(1, temporary("replies")), "done");
    active.consume_with(1, 1, "replies", None, existing);
    let report = active.result("broker", "explainQueue", r#"["q"]"#);
    assert!(report.contains("min-in-sync is 2, and no backup is connected"));
    let listed = active.result("broker", "listQueues", r#"["{}", 1, 10]"#);
    assert!(listed.contains("replies"), "{listed}");
    assert_eq!(active.result("queue.q", "countMessages", "[]"), "1");
    assert_eq!(active.create(1, temporary("other")), "done");
    let queue = "other".into();
    active.resource(1, ResourceCommand::DeleteQueue { queue });
    assert_eq!(active.told(1), done(Ticket(active.tickets)));

    let pause = request("queue.q", &Ask::Operation("pause", "[]"));
    active.send(1, pause, None);
    assert!(active.reply().is_none());
    pair.restart(1);
    assert!(pair.brokers[0].reply().is_some());
}

#[test]
fn non_durable_messages_pass_unless_their_connection_waits() {
    let mut pair = alone(settings);
    let active = &mut pair.brokers[0];
    active.send(PRODUCER, message("q", "x"), Some(Anycast));
    active.connect(3, "a");
    let opened = active.consume(3, 1, "new-topic", Some(Multicast));
    assert_eq!(active.told(3), done(opened));
    active.connect(4, "a");
    let ticket = active.send(4, non_durable("new-topic"), Some(Multicast));
    assert_eq!(active.told(4), done(ticket));
    assert_eq!(active.told(3), ["1 volatile #1"]);
    active.send(PRODUCER, non_durable("new-topic"), Some(Multicast));
    assert!(active.events.is_empty());
}

#[test]
fn producers_that_do_not_wait_for_confirmations_are_blocked_until_the_backup_is_in_sync() {
    let mut pair = alone(settings);
    for broker in &mut pair.brokers {
        broker.is_checked = false;
    }
    let active = &mut pair.brokers[0];
    let ask_credit = |broker: &mut Broker, client| {
        let room = SessionCommand::Room {
            address: "q".into(),
            patient: false,
            ticket: Ticket(99),
        };
        broker.ask(client, Command::Session(SESSION, room));
        broker.told(client)
    };
    active.ask_all(PRODUCER, unconfirmed("q", 9_999, None));
    assert_eq!(ask_credit(active, PRODUCER), ["ample 99"]);
    active.ask_all(PRODUCER, unconfirmed("q", 1, None));
    assert_eq!(ask_credit(active, PRODUCER), ["Blocked(NoReplica)"]);
    active.connect(3, "a");
    assert_eq!(ask_credit(active, 3), ["ample 99"]);
    pair.restart(1);
    assert_eq!(pair.brokers[0].told(PRODUCER), ["Unblocked", "ample 99"]);
}

#[test]
fn durable_sends_are_refused_when_a_million_deliveries_wait() {
    let mut pair = alone(settings);
    let active = &mut pair.brokers[0];
    active.is_checked = false;
    for number in 0..500 {
        let subscription = CreateQueue {
            address: "topic".into(),
            routing: Some(Multicast),
            ..temporary(&number.to_string())
        };
        active.create(PRODUCER, subscription);
    }
    active.send(PRODUCER, message("q", "x"), Some(Anycast));
    active.ask_all(PRODUCER, unconfirmed("topic", 2_000, None));
    pair.pass(1_000);
    let active = &mut pair.brokers[0];
    active.connect(3, "a");
    let ticket = active.send(3, non_durable("q"), Some(Anycast));
    assert_eq!(active.told(3), done(ticket));
    active.send(3, message("q", "y"), Some(Anycast));
    let refusal = "refused limit reached: messages that wait for a backup";
    assert_eq!(active.told(3), [refusal]);
}

#[test]
fn a_scale_down_opens_the_gate_once_the_clients_have_left() {
    let mut pair = alone(|primary| {
        let mut settings = ClusteredSettings::from(settings(primary));
        settings.cluster = scale_down::settings(ScaleDownTrigger::Stop).cluster;
        settings
    });
    let active = &mut pair.brokers[0];
    active.send(PRODUCER, message("q", "x"), Some(Anycast));
    active.input(Input::Operator(Operation::Stop));
    scale_down::accept(active, "target");
    active.pass(100);
    assert_eq!(active.told(PRODUCER), ["Stopping"]);
    active.lose(PRODUCER);
    assert!(active.node.engine().is_scaling_down());
    assert_eq!(active.node.engine().gate().waiting(), 0);
    active.pass(3_000);
    assert!(!active.ha_events.contains(&HaEvent::AwaitsReplica));
}
