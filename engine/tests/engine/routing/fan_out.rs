// SPDX-License-Identifier: Apache-2.0
//! A send to more queues than one turn may handle.

use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::Multicast;
use hind_model::command::*;
use hind_model::id::*;
use hind_model::message::Message;
use hind_model::message::Qos::*;
use hind_model::message::properties::{DUPLICATE_ID, Value};

use crate::harness::broker::*;
use crate::harness::client::*;

/// Many times what one turn may handle.
const QUEUES: u64 = 200;
const PUBLISHER: u64 = 2;
const LAST: &str = "199.t.#";

/// A broker with `QUEUES` durable subscriptions to `t.#`, whose consumers have left, and the MQTT client `p`.
fn with_subscriptions() -> Broker {
    let mut broker = Broker::with(&[]);
    broker.is_checked = false;
    broker.connect(1, "a");
    for n in 0..QUEUES {
        subscribe(&mut broker, 1, n);
    }
    broker.lose(1);
    broker.attach(PUBLISHER, attach("p"));
    broker.limit_work();
    broker.is_checked = true;
    broker
}

fn subscribe(broker: &mut Broker, client: u64, n: u64) {
    broker.consume_with(client, n, "t.#", Some(Multicast), |open| {
        open.subscription = Subscription::Named {
            queue: format!("{n}.t.#").into(),
            durable: true,
            shared: false,
        };
    });
}

fn send(message: Message, packet: Option<PacketId>) -> Command {
    let send = Send {
        message: message.into(),
        retain: false,
        packet,
        routing: Some(Multicast),
        transaction: None,
        upload: None,
        ticket: Some(Ticket(7)),
    };
    Command::Send(SESSION, send)
}

fn publish(n: u64) -> Command {
    send(published("t.a", &n.to_string(), AtLeastOnce), None)
}

impl Broker {
    /// The number of subscriptions that hold exactly these messages.
    fn holding(&self, bodies: &[u64]) -> u64 {
        let holds = |n: &u64| self.bodies(&format!("{n}.t.#")) == bodies;
        (0..QUEUES).filter(holds).count() as u64
    }

    /// Runs a turn after the disk has stored what the last one wrote.
    fn step(&mut self) {
        match self.waiting.is_empty() {
            true => self.bounded(Input::Time),
            false => self.complete_disk(),
        }
    }

    /// Runs turns until the first message is on some of the subscriptions.
    fn reach_some(&mut self) {
        while self.holding(&[]) == QUEUES {
            assert!(self.is_busy() || !self.waiting.is_empty());
            self.step();
        }
        assert_eq!(self.queue_len(LAST), Some(0));
    }
}

#[test]
fn a_send_is_neither_answered_nor_deliverable_before_it_is_durable() {
    let mut broker = with_subscriptions();
    broker.submit(PUBLISHER, publish(0));
    assert!(broker.finish_work() > 10);
    assert_eq!(broker.holding(&[0]), QUEUES);
    let ready = |broker: &Broker| {
        let queues = broker.node.engine().state().queues.iter();
        queues.map(|queue| queue.ready_len() as u64).sum::<u64>()
    };
    assert!(ready(&broker) == 0 && broker.told(PUBLISHER).is_empty());
    broker.complete_disk();
    broker.finish_work();
    assert_eq!(ready(&broker), QUEUES);
    assert_eq!(broker.told(PUBLISHER), ["done 7"]);
}

#[test]
fn a_later_send_to_one_of_the_queues_does_not_overtake_it() {
    let mut broker = with_subscriptions();
    broker.connect(3, "a");
    subscribe(&mut broker, 3, QUEUES - 1);
    broker.told(3);
    broker.submit(PUBLISHER, publish(0));
    let direct = published(&format!("t.#::{LAST}"), "1", AtMostOnce);
    broker.submit(PUBLISHER, send(direct, None));
    broker.release_disk();
    broker.finish_work();
    assert_eq!(broker.told(3), ["199 0 #1", "199 1 #2"]);
}

#[test]
fn after_a_crash_at_any_step_a_qos_2_resend_leaves_one_copy_on_every_queue() {
    let once = || send(published("t.a", "0", ExactlyOnce), Some(PacketId(1)));
    let (mut stored, mut lost) = (0, 0);
    for steps in (0..).step_by(3) {
        let mut broker = with_subscriptions();
        broker.submit(PUBLISHER, once());
        (0..steps).for_each(|_| broker.step());
        let is_answered = !broker.told(PUBLISHER).is_empty();
        broker.crash_and_restart();
        if broker.holding(&[0]) == QUEUES {
            stored += 1;
        } else {
            assert!(!is_answered && broker.holding(&[]) == QUEUES);
            lost += 1;
        }
        broker.attach(3, attach("p"));
        broker.limit_work();
        broker.ask(3, once());
        broker.finish_work();
        assert_eq!(broker.told(3), ["done 7"]);
        assert_eq!(broker.holding(&[0]), QUEUES, "after {steps} steps");
        if is_answered {
            break;
        }
    }
    assert!(stored > 1 && lost > 1, "{stored}, {lost}");
}

#[test]
fn a_duplicate_from_another_connection_is_answered_after_the_original_is_on_all_queues() {
    let message = published("t.a", "0", AtLeastOnce);
    let message = with_property(message, DUPLICATE_ID, Value::Text("same"));
    let mut broker = with_subscriptions();
    broker.connect(3, "a");
    broker.submit(PUBLISHER, send(message.clone(), None));
    broker.submit(3, send(message, None));
    while broker.told(3).is_empty() {
        assert!(broker.is_busy() || !broker.waiting.is_empty());
        broker.step();
    }
    assert_eq!(broker.holding(&[0]), QUEUES);
}

#[test]
fn a_queue_that_is_created_while_others_are_matched_gets_the_message() {
    let mut broker = with_subscriptions();
    broker.connect(3, "a");
    broker.submit(PUBLISHER, publish(0));
    subscribe(&mut broker, 3, QUEUES);
    broker.release_disk();
    broker.finish_work();
    assert_eq!(broker.holding(&[0]), QUEUES);
    assert_eq!(broker.bodies("200.t.#"), [0]);
}

#[test]
fn a_queue_that_is_deleted_before_the_message_reaches_it_is_skipped() {
    // While the queues are matched, and while the message is put on them.
    for is_stored in [false, true] {
        let mut broker = with_subscriptions();
        broker.connect(3, "a");
        broker.submit(PUBLISHER, publish(0));
        if is_stored {
            broker.reach_some();
        }
        let deleted = if is_stored { LAST } else { "0.t.#" };
        let delete = ResourceCommand::DeleteQueue {
            queue: deleted.into(),
        };
        broker.ask(3, Command::Resource(SESSION, delete, Ticket(8)));
        broker.release_disk();
        broker.finish_work();
        assert_eq!(broker.queue_len(deleted), None);
        assert_eq!(broker.holding(&[0]), QUEUES - 1);
        assert_eq!(broker.told(PUBLISHER), ["done 7"]);
    }
}

#[test]
fn the_durable_state_in_the_middle_equals_that_of_the_journal() {
    let mut broker = with_subscriptions();
    broker.lose(PUBLISHER);
    broker.connect(3, "a");
    broker.submit(3, publish(0));
    broker.reach_some();
    broker.complete_disk();
    assert_eq!(broker.queue_len(LAST), Some(0));
    let digest = broker.node.engine().state().durable_digest();
    broker.crash_and_restart();
    assert_eq!(broker.node.engine().state().durable_digest(), digest);
}

#[test]
fn a_message_that_is_not_durable_reaches_live_subscribers_over_several_turns() {
    let mut broker = with_subscriptions();
    broker.connect(3, "a");
    subscribe(&mut broker, 3, QUEUES - 1);
    broker.told(3);
    broker.submit(PUBLISHER, send(published("t.#", "0", AtMostOnce), None));
    assert!(broker.finish_work() > 10);
    assert_eq!(broker.told(3), ["199 0 #1"]);
    assert_eq!(broker.holding(&[0]), QUEUES);
}

#[test]
fn a_takeover_waits_for_the_disconnect_behind_a_send_however_long_that_takes() {
    let mut broker = with_subscriptions();
    let will = will("t.will", 0);
    broker.attach(
        3,
        Attach {
            will,
            ..attach("w")
        },
    );
    broker.submit(3, publish(0));
    let (will, expiry) = (false, None);
    broker.session(3, ClientSessionCommand::Leave { will, expiry });
    broker.connect(4, "a");
    broker.session(4, ClientSessionCommand::Attach(Box::new(attach("w"))));
    assert_eq!(broker.queue_len(LAST), Some(0));
    broker.pass(2_000);
    broker.release_disk();
    broker.finish_work();
    assert_eq!(broker.told(4), ["attached 0 present [] []"]);
    assert_eq!(broker.holding(&[0]), QUEUES, "and no will");
}
