// SPDX-License-Identifier: Apache-2.0
//! When a node scales down, and what it does without a target. The test plays the host and the machine of the connection.

use hind_engine::notice::Notice;
use hind_engine::notice::scale_down::ScaleDownEvent;
use hind_ha::effect::HostCommand;
use hind_ha::input::{Input, Operation};
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::id::ConnectionId;
use hind_model::outgoing::Request;
use hind_model::settings::ScaleDownTrigger;

use crate::harness::broker::{Broker, message};
use crate::harness::scale_down::*;

/// A broker with one message on `q` that has been asked to stop.
fn stopping() -> Broker {
    let mut broker = Broker::come_up(settings(ScaleDownTrigger::Stop));
    broker.connect(1, "a");
    broker.send(1, message("q", "kept"), Some(Anycast));
    broker.input(Input::Disconnected(ConnectionId(1)));
    broker.input(Input::Operator(Operation::Stop));
    broker
}

/// Refuses all connections until the scale-down fails, and returns the reason.
fn failure(broker: &mut Broker) -> String {
    for _ in 0..1_000 {
        while let Some(id) = take_dial(broker) {
            broker.input(Input::OutgoingEnded(id, "refused".to_owned()));
        }
        broker.pass(100);
        for notice in broker.noticed() {
            if let Notice::ScaleDown(ScaleDownEvent::Failed { reason, .. }) = notice {
                return reason;
            }
        }
    }
    panic!("the scale-down has not failed");
}

fn assert_stopped_with_its_message(mut broker: Broker) {
    assert_eq!(broker.host_commands.last(), Some(&HostCommand::Exit(true)));
    broker.crash_and_come_up();
    assert_eq!(broker.queue_len("q"), Some(1));
}

#[test]
fn without_a_target_the_node_stops_with_its_messages() {
    let mut broker = stopping();
    assert_eq!(
        failure(&mut broker),
        "no target was reached (a:1: refused; b:1: refused)"
    );
    assert_stopped_with_its_message(broker);
}

#[test]
fn a_target_that_takes_nothing_ends_the_scale_down() {
    let mut broker = stopping();
    accept(&mut broker, "target");
    assert!(failure(&mut broker).contains("has taken nothing for 60 s"));
    broker.input(Input::Disconnected(ConnectionId(MACHINE)));
    assert_stopped_with_its_message(broker);
}

#[test]
fn a_restarted_node_looks_for_the_same_target_before_it_serves() {
    let mut broker = stopping();
    accept(&mut broker, "target");
    broker.host_commands.clear();
    broker.crash_and_come_up();
    assert!(!broker.host_commands.contains(&HostCommand::Open));
    accept(&mut broker, "another");
    let is_hang_up = |it: &HostCommand| matches!(it, HostCommand::Outgoing(Request::HangUp(_)));
    assert!(broker.host_commands.iter().any(is_hang_up));

    broker.crash_and_come_up();
    failure(&mut broker);
    assert_eq!(broker.host_commands.last(), Some(&HostCommand::Open));
    broker.host_commands.clear();
    broker.crash_and_come_up();
    assert!(broker.host_commands.contains(&HostCommand::Open));
    assert_eq!(broker.queue_len("q"), Some(1));
}

#[test]
fn a_backup_that_reaches_no_target_serves_instead() {
    let mut broker = Broker::come_up(settings(ScaleDownTrigger::Activation));
    assert!(!broker.host_commands.contains(&HostCommand::Open));
    failure(&mut broker);
    assert_eq!(broker.host_commands.last(), Some(&HostCommand::Open));
}
