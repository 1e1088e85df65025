// SPDX-License-Identifier: Apache-2.0
//! The end of an MQTT session with more subscriptions than one turn may remove.

use hind_ha::input::Input;
use hind_model::client_session::SessionExpiry;
use hind_model::command::*;
use hind_model::id::ConnectionId;
use hind_model::message::Qos::AtLeastOnce;

use crate::harness::broker::*;
use crate::harness::client::*;

const SUBSCRIPTIONS: u64 = 300;
const NEW: &str = "attached 0 new [] []";

/// A broker whose client 1 has the persistent session `c`.
fn subscribed(expiry: SessionExpiry) -> Broker {
    let mut broker = Broker::with(&[]);
    broker.is_checked = false;
    broker.attach(
        1,
        Attach {
            expiry,
            ..attach("c")
        },
    );
    for n in 0..SUBSCRIPTIONS {
        broker.subscribe(1, n, "c", &format!("t{n}"), AtLeastOnce);
    }
    broker.is_checked = true;
    broker
}

fn connect(broker: &mut Broker, client: u64, clean: bool) {
    broker.connect(client, "a");
    let attach = ClientSessionCommand::Attach(Box::new(Attach {
        clean,
        ..attach("c")
    }));
    broker.submit(client, Command::ClientSession(SESSION, attach));
}

fn queue_count(broker: &Broker) -> usize {
    broker.node.engine().state().queues.ids().len()
}

#[test]
fn a_clean_start_is_answered_after_the_last_queue_is_gone() {
    let mut broker = subscribed(SessionExpiry::NEVER);
    broker.lose(1);
    broker.limit_work();
    connect(&mut broker, 2, true);
    assert!(broker.finish_work() > 10);
    assert!(broker.told(2).is_empty());
    broker.release_disk();
    assert_eq!(broker.told(2), [NEW]);
    assert_eq!(queue_count(&broker), 0);
}

#[test]
fn a_session_that_is_partly_removed_cannot_be_resumed_even_after_a_crash() {
    for crashes in [false, true] {
        let mut broker = subscribed(SessionExpiry::NEVER);
        broker.lose(1);
        broker.limit_work();
        connect(&mut broker, 2, true);
        broker.bounded(Input::Disconnected(ConnectionId(2)));
        broker.bounded(Input::Time);
        broker.complete_disk();
        assert!((1..SUBSCRIPTIONS).contains(&(queue_count(&broker) as u64)));
        if crashes {
            broker.crash_and_restart();
            broker.limit_work();
        }
        connect(&mut broker, 3, false);
        broker.finish_work();
        broker.release_disk();
        // Without a crash, client 2 has made a new session first.
        let empty = if crashes {
            NEW
        } else {
            "attached 0 present [] []"
        };
        assert_eq!(broker.told(3), [empty]);
        assert_eq!(queue_count(&broker), 0);
    }
}

#[test]
fn a_session_expires_over_several_turns() {
    let mut broker = subscribed(SessionExpiry(1));
    broker.lose(1);
    broker.limit_work();
    broker.hold_disk = true;
    broker.now.monotonic = broker
        .now
        .monotonic
        .after(std::time::Duration::from_secs(1));
    assert!(broker.finish_work() > 10);
    assert!(broker.node.engine().state().client_sessions.is_empty());
    assert_eq!(queue_count(&broker), 0);
}

#[test]
fn a_disconnect_closes_its_consumers_over_several_turns() {
    let mut broker = subscribed(SessionExpiry::NEVER);
    broker.limit_work();
    let (will, expiry) = (false, Some(SessionExpiry::AT_ONCE));
    broker.hold_disk = true;
    broker.session(1, ClientSessionCommand::Leave { will, expiry });
    assert_eq!(queue_count(&broker) as u64, SUBSCRIPTIONS);
    // The last consumers are closed in one step, which exceeds the small budget of this test.
    while broker.is_busy() {
        broker.input(Input::Time);
    }
    assert!(broker.node.engine().state().client_sessions.is_empty());
    assert_eq!(queue_count(&broker), 0);
}
