// SPDX-License-Identifier: Apache-2.0
//! Wills: when they are sent, and when not.

use crate::harness::broker::*;
use crate::harness::client::*;
use crate::harness::merge::{available, heal};
use crate::harness::pairs::Pair;

use hind_engine::journal::JournalSettings;
use hind_ha::Settings;
use hind_ha::input::{Input, Operation};
use hind_model::address::name::WildcardSyntax;
use hind_model::address::routing_type::RoutingType::Multicast;
use hind_model::client_session::SessionExpiry;
use hind_model::command::*;
use hind_model::message::Qos;
use hind_model::security::permissions::{Permission, Permissions};
use hind_model::settings::Matches;

/// A broker with somebody who listens for wills.
fn broker() -> Broker {
    let mut broker = Broker::with(&[]);
    listen(&mut broker);
    broker
}

fn listen(broker: &mut Broker) {
    broker.connect(9, "a");
    broker.consume(9, 1, "wills", Some(Multicast));
    broker.told(9);
}

fn with_will(client_id: &str, delay_s: u32, expiry_s: u32) -> Attach {
    Attach {
        will: will("wills", delay_s),
        expiry: SessionExpiry(expiry_s),
        ..attach(client_id)
    }
}

const SENT: [&str; 1] = ["1 gone #1"];

#[test]
fn a_lost_connection_sends_the_will_at_once_whatever_the_session() {
    for expiry in [0, 60] {
        let mut broker = broker();
        broker.attach(1, with_will("c", 0, expiry));
        broker.lose(1);
        assert_eq!(broker.told(9), SENT);
        broker.pass(100_000);
        assert_eq!(broker.told(9), [""; 0]);
    }
}

#[test]
fn a_disconnect_drops_the_will_unless_the_client_wants_it_sent() {
    for wanted in [false, true] {
        let mut broker = broker();
        broker.attach(1, with_will("c", 0, 60));
        let leave = ClientSessionCommand::Leave {
            will: wanted,
            expiry: None,
        };
        broker.session(1, leave);
        assert_eq!(broker.told(9).len(), usize::from(wanted));
        broker.lose(1);
        broker.pass(100_000);
        assert_eq!(broker.told(9), [""; 0]);
    }
}

#[test]
fn a_will_waits_for_its_delay_but_no_longer_than_its_session() {
    for (delay, expiry, after) in [(10, 60, 10), (60, 10, 10), (10, 0, 0)] {
        let mut broker = broker();
        broker.attach(1, with_will("c", delay, expiry));
        broker.lose(1);
        if after > 0 {
            broker.pass(after * 1_000 - 1);
            assert_eq!(broker.told(9), [""; 0]);
            broker.pass(1);
        }
        assert_eq!(broker.told(9), SENT, "delay {delay}, expiry {expiry}");
    }
}

#[test]
fn reconnecting_in_time_cancels_the_will_unless_it_is_a_clean_start() {
    for clean in [false, true] {
        let mut broker = broker();
        broker.attach(1, with_will("c", 10, 60));
        broker.lose(1);
        broker.pass(5_000);
        let again = Attach {
            clean,
            ..attach("c")
        };
        broker.attach(2, again);
        assert_eq!(broker.told(9).len(), usize::from(clean), "clean: {clean}");
        broker.pass(100_000);
        assert_eq!(broker.told(9), [""; 0]);
    }
}

#[test]
fn a_takeover_sends_the_will_unless_it_is_delayed_and_the_session_continues() {
    for (delay, clean, sent) in [(0, false, 1), (0, true, 1), (10, false, 0), (10, true, 1)] {
        let mut broker = broker();
        broker.attach(1, with_will("c", delay, 60));
        let again = Attach {
            clean,
            ..attach("c")
        };
        broker.attach(2, again);
        assert_eq!(broker.told(9).len(), sent, "delay {delay}, clean: {clean}");
    }
}

#[test]
fn a_crash_is_a_lost_connection_and_the_will_is_sent_once() {
    let mut broker = broker();
    broker.attach(1, with_will("c", 10, 60));
    broker.crash_and_restart();
    listen(&mut broker);
    broker.pass(9_999);
    assert_eq!(broker.told(9), [""; 0]);
    broker.pass(1);
    assert_eq!(broker.told(9), SENT);
    broker.crash_and_restart();
    listen(&mut broker);
    broker.pass(100_000);
    assert_eq!(broker.told(9), [""; 0]);
}

#[test]
fn a_will_is_sent_before_its_session_ends_so_that_session_gets_it_too() {
    let mut broker = broker();
    broker.attach(1, with_will("c", 60, 10));
    broker.subscribe(1, 1, "c", "wills", Qos::AtLeastOnce);
    broker.lose(1);
    broker.pass(10_000);
    assert_eq!(broker.told(9), SENT);
    assert_eq!(broker.queue_len("c.wills"), None);
}

#[test]
fn a_client_without_the_permission_has_no_will() {
    let mut settings = Settings::default();
    settings.engine.security_enabled = true;
    let mut permissions = Permissions::default();
    for permission in [Permission::Consume, Permission::CreateAddress] {
        permissions.grant(permission, "a");
    }
    permissions.grant(Permission::CreateNonDurableQueue, "a");
    let mut security = Matches::new(WildcardSyntax::default(), None);
    let _ = security.insert("#", permissions);
    settings.engine.security = security;
    let mut broker = Broker::start(settings);
    listen(&mut broker);
    broker.attach(1, with_will("c", 0, 0));
    broker.lose(1);
    assert_eq!(broker.told(9), [""; 0]);
}

/// Gives `broker` a durable subscription to the wills, whose queue counts how many were published.
fn record_wills(broker: &mut Broker) {
    broker.attach(8, attach("recorder"));
    broker.subscribe(8, 1, "recorder", "wills", Qos::AtLeastOnce);
    broker.lose(8);
}

fn recorded(broker: &Broker) -> usize {
    broker.queue_len("recorder.wills").expect("subscribed")
}

fn recording_broker() -> Broker {
    let mut broker = Broker::with(&[]);
    record_wills(&mut broker);
    broker
}

fn recording_pair(mut pair: Pair) -> Pair {
    let active = &mut pair.brokers[0];
    active.attach(8, attach("recorder"));
    pair.exchange();
    pair.brokers[0].subscribe(8, 1, "recorder", "wills", Qos::AtLeastOnce);
    pair.exchange();
    pair.brokers[0].lose(8);
    pair.pass(500);
    pair
}

fn restart(broker: &mut Broker) {
    broker.crash_and_restart();
    broker.pass(0);
}

fn has_session(broker: &Broker, client_id: &str) -> bool {
    let sessions = &broker.node.engine().state().client_sessions;
    sessions.of_client(client_id).is_some()
}

#[test]
fn the_will_of_a_clean_session_is_published_once_after_a_crash_whatever_its_delay() {
    for delay in [0, 60] {
        let mut broker = recording_broker();
        broker.attach(1, with_will("c", delay, 0));
        for _ in 0..2 {
            restart(&mut broker);
            assert_eq!(recorded(&broker), 1, "delay {delay}");
            assert!(!has_session(&broker, "c"));
        }
    }
}

#[test]
fn a_crash_while_the_will_is_being_published_publishes_it_once() {
    let mut broker = recording_broker();
    broker.attach(1, with_will("c", 0, 0));
    broker.hold_disk = true;
    broker.lose(1);
    restart(&mut broker);
    assert_eq!(recorded(&broker), 1);
}

#[test]
fn a_will_that_was_published_or_discarded_does_not_return_after_a_crash() {
    for wanted in [false, true] {
        let mut broker = recording_broker();
        broker.attach(1, with_will("c", 0, 0));
        let leave = ClientSessionCommand::Leave {
            will: wanted,
            expiry: None,
        };
        broker.session(1, leave);
        restart(&mut broker);
        assert_eq!(recorded(&broker), usize::from(wanted));
    }
}

#[test]
fn a_clean_session_waits_for_the_disk_only_if_it_has_a_will() {
    let mut broker = recording_broker();
    broker.hold_disk = true;
    assert_eq!(broker.attach(1, with_will("c", 0, 0)), [""; 0]);
    let without_will = Attach {
        will: None,
        ..with_will("d", 0, 0)
    };
    assert_eq!(broker.attach(2, without_will), [ATTACHED]);
    broker.complete_disk();
    assert_eq!(broker.told(1), [ATTACHED]);
}

const ATTACHED: &str = "attached 0 new [] []";

#[test]
fn the_subscriptions_and_packets_of_a_clean_session_with_a_will_are_not_logged() {
    let mut broker = Broker::with(&[]);
    broker.attach(1, with_will("c", 0, 0));
    let not_durable = |open: &mut ConsumerOpen| {
        if let Subscription::Named { durable, .. } = &mut open.subscription {
            *durable = false;
        }
    };
    broker.subscribe_with(1, 1, "c", "t", Qos::AtLeastOnce, not_durable);
    let end = broker.node.storage().appended();
    let digest = broker.node.engine().state().durable_digest();
    broker.publish_once(1, 7, published("t", "c", Qos::ExactlyOnce));
    assert!(broker.told(1).iter().any(|it| it.contains("packet 1")));
    assert_eq!(broker.node.engine().state().durable_digest(), digest);
    broker.pubrel(1, 7);
    broker.puback(1, 1);
    assert_eq!(broker.node.storage().appended(), end);
    let sessions = &broker.node.engine().state().client_sessions;
    assert_eq!(sessions.memory(), 0);
}

#[test]
fn a_client_that_returns_right_after_a_crash_does_not_cancel_a_will_that_is_due() {
    for (expiry, answer) in [(0, ATTACHED), (60, "attached 0 present [] []")] {
        let mut broker = recording_broker();
        broker.attach(1, with_will("c", 0, expiry));
        broker.crash_and_restart();
        assert_eq!(broker.attach(1, attach("c")), [answer]);
        assert_eq!(recorded(&broker), 1, "expiry {expiry}");
    }
}

#[test]
fn compaction_keeps_the_will_of_a_clean_session() {
    let mut broker = Broker::start(Settings {
        journal: JournalSettings {
            file_size: 8192,
            ..JournalSettings::default()
        },
        ..Settings::default()
    });
    record_wills(&mut broker);
    broker.attach(1, with_will("c", 0, 0));
    let with_the_will = *broker.files.keys().last().expect("a segment");
    for client in 10..1_000 {
        broker.attach(client, with_will("other", 0, 0));
        let leave = ClientSessionCommand::Leave {
            will: false,
            expiry: None,
        };
        broker.session(client, leave);
        broker.lose(client);
    }
    assert!(!broker.files.contains_key(&with_the_will));
    restart(&mut broker);
    assert_eq!(recorded(&broker), 1);
}

#[test]
fn many_wills_that_are_due_together_take_several_turns() {
    const CLIENTS: usize = 600;
    let mut broker = recording_broker();
    broker.is_checked = false;
    for client in 0..CLIENTS {
        broker.attach(10 + client as u64, with_will(&format!("c{client}"), 0, 0));
    }
    restart(&mut broker);
    assert!(recorded(&broker) < CLIENTS);
    while recorded(&broker) < CLIENTS {
        let before = recorded(&broker);
        let deadline = broker.node.deadline(broker.now);
        assert!(deadline.is_some_and(|at| at <= broker.now.monotonic));
        broker.pass(0);
        assert!((1..CLIENTS / 2).contains(&(recorded(&broker) - before)));
    }
    assert_eq!(recorded(&broker), CLIENTS);
}

#[test]
fn the_backup_publishes_the_will_of_a_clean_session_once_after_a_failover_or_a_hand_over() {
    for is_orderly in [false, true] {
        let mut pair = recording_pair(Pair::start());
        pair.brokers[0].attach(1, with_will("c", 0, 0));
        pair.exchange();
        assert_eq!(pair.digest(0), pair.digest(1));
        if is_orderly {
            pair.brokers[0].input(Input::Operator(Operation::Stop));
            pair.exchange();
            pair.brokers[0].lose(1);
        }
        pair.kill(0);
        pair.pass(500);
        assert_eq!(recorded(&pair.brokers[1]), 1);
        pair.restart(0);
        pair.pass(500);
        pair.kill(1);
        pair.pass(500);
        assert_eq!(recorded(&pair.brokers[0]), 1);
    }
}

#[test]
fn a_merge_publishes_the_will_of_a_clean_session_that_the_yielding_broker_had_not_published() {
    let mut pair = recording_pair(Pair::with(available));
    pair.cut();
    pair.pass(5_000);
    let [primary, backup] = &mut pair.brokers;
    assert_eq!(backup.attach(1, with_will("c", 0, 0)), [ATTACHED]);
    backup.crash_and_come_up();
    // Each restart begins an epoch, so the backup has the lower one and yields before its first timer.
    primary.crash_and_come_up();
    primary.crash_and_come_up();
    assert_eq!((recorded(primary), recorded(backup)), (0, 0));
    assert_eq!(heal(&mut pair), 0);
    pair.pass(500);
    assert_eq!(recorded(&pair.brokers[0]), 1);
    assert!(!has_session(&pair.brokers[0], "c"));
}
