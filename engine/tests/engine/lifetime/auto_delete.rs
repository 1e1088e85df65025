// SPDX-License-Identifier: Apache-2.0
//! Which unused queues and addresses are deleted, and when.

use std::time::Duration;

use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::id::ConnectionId;
use hind_model::message::properties::{DUPLICATE_ID, Value};

use crate::cluster::nodes::{CLIENT, Nodes};
use crate::harness::broker::*;
use crate::transaction::xa::prepared;

fn connected(of_all: AddressSettingsOverrides) -> Broker {
    let mut broker = Broker::with(&[("#", of_all)]);
    broker.connect(1, "a");
    broker
}

impl Broker {
    pub(crate) fn pass_scans(&mut self, count: u32) {
        (0..count).for_each(|_| self.pass(30_001));
    }

    pub(crate) fn keeps_address(&self, name: &str) -> bool {
        self.node.engine().state().addresses.named(name).is_some()
    }
}

#[test]
fn a_queue_that_expiry_has_emptied_is_deleted_and_one_with_a_message_is_not() {
    let mut broker = connected(AddressSettingsOverrides {
        auto_delete_queues_message_count: Some(None),
        ..Default::default()
    });
    for queue in ["emptied", "holding"] {
        let mut late = message(queue, "late");
        late.expiration = broker.now.wall + 50;
        broker.send(1, late, Some(Anycast));
    }
    broker.send(1, message("holding", "x"), Some(Anycast));
    broker.pass_scans(3);
    assert!(!broker.keeps_address("emptied"));
    assert_eq!(broker.queue_len("holding"), Some(1));
}

#[test]
fn what_was_in_use_at_a_crash_is_deleted_unless_its_client_returns_also_without_periodic_scans() {
    for period in [Some(Duration::from_secs(30)), None] {
        let mut broker = connected(Default::default());
        broker.send(1, message("topic", "x"), Some(Multicast));
        broker.send(1, message("holding", "x"), Some(Anycast));
        broker.consume(1, 1, "gone", Some(Anycast));
        broker.consume(1, 2, "back", Some(Anycast));
        broker.settings.engine.address_queue_scan_period = period;
        broker.crash_and_restart();
        let names = ["topic", "holding", "gone", "back"];
        broker.pass_scans(1);
        assert_eq!(names.map(|it| broker.keeps_address(it)), [true; 4]);
        broker.connect(1, "a");
        broker.consume(1, 1, "back", Some(Anycast));
        broker.pass_scans(1);
        assert_eq!(
            names.map(|it| broker.keeps_address(it)),
            [false, true, false, true]
        );
        broker.input(Input::Disconnected(ConnectionId(1)));
        broker.pass_scans(3);
        assert_eq!(broker.keeps_address("back"), period.is_none());
    }
}

#[test]
fn unique_topics_leave_no_address_on_any_node_and_lose_no_message() {
    let mut nodes = Nodes::start(2);
    nodes[1].consume(CLIENT, 1, "job.#", Some(Multicast));
    for number in 0..10 {
        nodes.send(0, &format!("job.{number}"), Multicast, "x");
        nodes.send(0, "job.busy", Multicast, "x");
        nodes.pass(30_001);
        assert!(nodes[0].keeps_address("job.busy"));
        let before = format!("job.{}", number - 1);
        assert_eq!(
            [0, 1].map(|it| nodes[it].keeps_address(&before)),
            [false; 2]
        );
    }
    assert_eq!(nodes[1].drain(CLIENT, 1).len(), 20);
}

#[test]
fn an_address_stays_for_an_hour_after_its_last_duplicate_id() {
    let mut broker = connected(Default::default());
    let sent = || with_property(message("t.a", "x"), DUPLICATE_ID, Value::Long(1));
    broker.consume(1, 1, "t.#", Some(Multicast));
    broker.send(1, sent(), Some(Multicast));
    broker.pass_scans(119);
    broker.send(1, sent(), Some(Multicast));
    assert_eq!(broker.drain(1, 1), ["x"]);
    broker.pass_scans(2);
    assert!(!broker.keeps_address("t.a"));
}

#[test]
fn an_idle_retroactive_address_keeps_its_messages() {
    let mut broker = connected(AddressSettingsOverrides {
        retroactive_message_count: Some(5),
        ..Default::default()
    });
    broker.send(1, message("t", "x"), Some(Multicast));
    broker.pass_scans(3);
    broker.consume(1, 1, "t", Some(Multicast));
    assert_eq!(broker.drain(1, 1), ["x"]);
}

#[test]
fn the_queue_that_a_prepared_branch_sends_to_stays() {
    let mut broker = Broker::with(&[]);
    prepared(&mut broker, "x");
    broker.crash_and_restart();
    broker.pass_scans(3);
    assert_eq!(broker.queue_len("out"), Some(0));
}

#[test]
fn a_step_of_the_wall_clock_changes_no_delay() {
    for step in [-86_400_000, 86_400_000] {
        let delay = Some(Duration::from_secs(60));
        let mut broker = connected(AddressSettingsOverrides {
            auto_delete_queues_delay: delay,
            auto_delete_addresses_delay: delay,
            ..Default::default()
        });
        broker.consume(1, 1, "q", Some(Anycast));
        broker.input(Input::Disconnected(ConnectionId(1)));
        for expected in [(Some(0), true), (None, true), (None, true), (None, false)] {
            broker.now.wall = broker.now.wall.saturating_add_signed(step);
            broker.pass_scans(1);
            assert_eq!((broker.queue_len("q"), broker.keeps_address("q")), expected);
        }
    }
}

#[test]
fn skipping_the_usage_check_does_not_skip_the_delay() {
    let mut broker = connected(AddressSettingsOverrides {
        auto_delete_queues_skip_usage_check: Some(true),
        auto_delete_queues_message_count: Some(None),
        auto_delete_queues_delay: Some(Duration::from_secs(60)),
        ..Default::default()
    });
    broker.send(1, message("q", "x"), Some(Anycast));
    for expected in [Some(1), Some(1), None] {
        broker.pass_scans(1);
        assert_eq!(broker.queue_len("q"), expected);
    }
}
