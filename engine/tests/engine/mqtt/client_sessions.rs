// SPDX-License-Identifier: Apache-2.0
//! Client sessions: what outlives a connection, and the broker.

use crate::harness::broker::*;
use crate::harness::client::*;

use hind_model::address::routing_type::RoutingType::Multicast;
use hind_model::client_session::SessionExpiry;
use hind_model::command::*;
use hind_model::id::*;
use hind_model::message::Qos::{self, *};

const NEW: &str = "attached 0 new [] []";

fn broker_with_subscriber(qos: Qos) -> Broker {
    let mut broker = Broker::with(&[]);
    broker.connect(9, "a");
    assert_eq!(broker.attach(1, attach("c")), [NEW]);
    assert_eq!(broker.subscribe(1, 1, "c", "t", qos), ["done 800"]);
    broker
}

#[test]
fn a_session_with_nothing_kept_is_gone_with_its_connection() {
    let mut broker = Broker::with(&[]);
    let mut clean = attach("c");
    clean.expiry = SessionExpiry::AT_ONCE;
    assert_eq!(broker.attach(1, clean.clone()), [NEW]);
    broker.subscribe_with(1, 1, "c", "t", AtLeastOnce, |open| {
        open.subscription = Subscription::Named {
            queue: "c.t".into(),
            durable: false,
            shared: false,
        };
    });
    assert_eq!(broker.queue_len("c.t"), Some(0));
    let before = broker.node.engine().state().durable_digest();
    broker.publish(1, published("t", "x", AtLeastOnce));
    assert_eq!(broker.told(1), ["1 x #0 packet 1 qos 1", "done 2"]);
    assert_eq!(broker.puback(1, 1), [""; 0]);
    assert_eq!(broker.node.engine().state().durable_digest(), before);
    broker.lose(1);
    assert_eq!(broker.queue_len("c.t"), None);
    assert!(broker.node.engine().state().client_sessions.is_empty());
    assert_eq!(broker.attach(2, clean), [NEW]);
}

#[test]
fn a_packet_id_is_durable_before_its_delivery_is_seen() {
    let mut broker = broker_with_subscriber(AtLeastOnce);
    broker.hold_disk = true;
    broker.publish(9, published("t", "x", AtLeastOnce));
    assert_eq!(broker.told(1), [""; 0]);
    broker.complete_disk();
    assert_eq!(broker.told(1), [""; 0], "stored, but not the packet id");
    broker.complete_disk();
    assert_eq!(broker.told(1), ["1 x #0 packet 1 qos 1"]);
}

#[test]
fn in_flight_messages_are_resent_under_their_packet_ids_after_a_disconnect_and_a_crash() {
    for crash in [false, true] {
        let mut broker = broker_with_subscriber(ExactlyOnce);
        for body in ["x", "y", "z"] {
            broker.publish(9, published("t", body, ExactlyOnce));
        }
        assert_eq!(
            broker.told(1),
            [
                "1 x #0 packet 1 qos 2",
                "1 y #0 packet 2 qos 2",
                "1 z #0 packet 3 qos 2"
            ]
        );
        assert_eq!(broker.pubrec(1, 2), ["done 900"]);
        if crash {
            broker.crash_and_restart();
            broker.connect(9, "a");
        } else {
            broker.lose(1);
        }
        broker.publish(9, published("t", "new", AtLeastOnce));
        assert_eq!(
            broker.attach(2, attach("c")),
            ["attached 0 present [t] [2]"]
        );
        assert_eq!(
            broker.subscribe(2, 1, "c", "t", ExactlyOnce),
            [
                "done 800",
                "1 x #0 packet 1 qos 2 dup",
                "1 z #0 packet 3 qos 2 dup",
                "1 new #0 packet 4 qos 1"
            ]
        );
        assert_eq!(broker.pubcomp(2, 2), [""; 0]);
        assert_eq!(broker.pubrec(2, 1), ["done 900"]);
        assert_eq!(broker.pubrec(2, 1), ["done 900"], "said again");
        assert_eq!(broker.pubcomp(2, 1), [""; 0]);
        assert_eq!(broker.puback(2, 4), [""; 0]);
        assert_eq!(broker.pubcomp(2, 1), ["refused no such packet id"]);
        assert_eq!(broker.puback(2, 4), ["refused no such packet id"]);
        assert_eq!(broker.queue_len("c.t"), Some(1));
    }
}

#[test]
fn a_qos_2_message_is_taken_once_until_its_id_is_released_whatever_happens_between() {
    let mut broker = broker_with_subscriber(AtMostOnce);
    assert_eq!(broker.attach(2, attach("p")), [NEW]);
    let message = || published("t", "x", ExactlyOnce);
    let ticket = broker.publish_once(2, 7, message());
    assert_eq!(broker.told(2), [format!("done {ticket}")]);
    assert_eq!(broker.told(1), ["1 x #0"]);
    broker.crash_and_restart();
    assert_eq!(broker.attach(3, attach("p")), ["attached 0 present [] []"]);
    let ticket = broker.publish_once(3, 7, message());
    assert_eq!(broker.told(3), [format!("done {ticket}")]);
    assert_eq!(broker.queue_len("c.t"), Some(0));
    assert_eq!(broker.pubrel(3, 7), ["done 901"]);
    assert_eq!(broker.pubrel(3, 7), ["refused no such packet id"]);
    broker.publish_once(3, 7, message());
    assert_eq!(broker.queue_len("c.t"), Some(1));
}

#[test]
fn the_window_bounds_what_is_with_the_client_over_all_subscriptions() {
    let mut broker = Broker::with(&[]);
    broker.connect(9, "a");
    let mut narrow = attach("c");
    narrow.window = 2;
    broker.attach(1, narrow);
    broker.subscribe(1, 1, "c", "t", ExactlyOnce);
    broker.subscribe(1, 2, "c", "u", ExactlyOnce);
    for address in ["t", "u", "t", "u"] {
        broker.publish(9, published(address, address, ExactlyOnce));
    }
    broker.publish(9, published("u", "free", AtMostOnce));
    assert_eq!(
        broker.told(1),
        ["1 t #0 packet 1 qos 2", "2 u #0 packet 2 qos 2"]
    );
    assert_eq!(broker.pubrec(1, 1), ["done 900"], "the id is still in use");
    assert_eq!(broker.pubcomp(1, 1), ["1 t #0 packet 3 qos 2"]);
    assert_eq!(broker.puback(1, 3), ["2 u #0 packet 4 qos 2", "2 free #0"]);
    assert_eq!(broker.puback(1, 2), [""; 0]);
}

#[test]
fn the_lower_qos_counts_and_without_one_the_subscriptions() {
    let mut broker = broker_with_subscriber(ExactlyOnce);
    for qos in [AtMostOnce, AtLeastOnce] {
        broker.publish(9, published("t", "x", qos));
    }
    broker.send(9, message("t", "jms"), Some(Multicast));
    assert_eq!(
        broker.told(1),
        ["1 x #0", "1 x #0 packet 1 qos 1", "1 jms #0 packet 2 qos 2"]
    );
    assert_eq!(broker.queue_len("c.t"), Some(2));
    broker.subscribe(1, 2, "c", "u", AtMostOnce);
    broker.publish(9, published("u", "y", ExactlyOnce));
    assert_eq!(broker.told(1), ["2 y #0"]);
    assert_eq!(broker.queue_len("c.u"), Some(0));
}

#[test]
fn a_connection_with_the_same_client_id_takes_over_or_is_refused() {
    let mut broker = broker_with_subscriber(AtLeastOnce);
    broker.publish(9, published("t", "x", AtLeastOnce));
    broker.told(1);
    let mut polite = attach("c");
    polite.take_over = false;
    assert_eq!(broker.attach(2, polite), [""; 0]);
    broker.pass(100);
    let refused = "refused the client id c is in use, and allowLinkStealing is off";
    assert_eq!(broker.told(2), [refused]);
    assert_eq!(broker.told(1), [""; 0]);
    assert_eq!(broker.attach(3, attach("c")), ["attached 0 present [t] []"]);
    assert_eq!(broker.told(1), ["TakenOver"]);
    assert_eq!(broker.puback(1, 1), [""; 0], "not its packet any more");
    assert_eq!(
        broker.subscribe(3, 1, "c", "t", AtLeastOnce),
        ["done 800", "1 x #0 packet 1 qos 1 dup"]
    );
    broker.lose(1);
    assert_eq!(broker.puback(3, 1), [""; 0]);
    assert_eq!(broker.queue_len("c.t"), Some(0));
}

#[test]
fn a_disconnect_counts_although_the_client_reconnects_before_it_is_read() {
    for take_over in [true, false] {
        let mut broker = Broker::with(&[]);
        broker.connect(9, "a");
        broker.attach(9, attach("watcher"));
        broker.subscribe(9, 1, "watcher", "will", AtLeastOnce);
        let mut again = attach("c");
        again.will = will("will", 0);
        again.take_over = take_over;
        assert_eq!(broker.attach(1, again.clone()), [NEW]);
        broker.connect(2, "a");
        broker.session(2, ClientSessionCommand::Attach(Box::new(again)));
        assert_eq!(broker.told(2), [""; 0]);
        let leave = ClientSessionCommand::Leave {
            will: false,
            expiry: None,
        };
        broker.session(1, leave);
        assert_eq!(broker.told(2), ["attached 0 present [] []"]);
        broker.lose(1);
        assert_eq!(broker.told(9), [""; 0], "the will of a good-bye");
        broker.pass(2_000);
        let ticket = broker.publish_once(2, 1, published("will", "x", ExactlyOnce));
        let done = format!("done {ticket}");
        assert_eq!(broker.told(2), [done], "it still has its session");
    }
}

#[test]
fn a_connection_that_does_not_close_loses_its_session_all_the_same() {
    let mut broker = Broker::with(&[]);
    broker.attach(1, attach("c"));
    for client in [2, 3] {
        broker.connect(client, "a");
        let attach = ClientSessionCommand::Attach(Box::new(attach("c")));
        broker.session(client, attach);
    }
    assert_eq!(broker.told(1), ["TakenOver"]);
    broker.pass(999);
    assert_eq!(broker.told(2), [""; 0]);
    broker.pass(1);
    assert_eq!(broker.told(2), ["attached 0 present [] []", "TakenOver"]);
    broker.lose(2);
    assert_eq!(broker.told(3), ["attached 0 present [] []"]);
}

#[test]
fn a_clean_start_ends_the_session_and_deletes_its_queues() {
    let mut broker = broker_with_subscriber(AtLeastOnce);
    broker.publish(9, published("t", "x", AtLeastOnce));
    broker.lose(1);
    assert_eq!(broker.queue_len("c.t"), Some(1));
    let mut clean = attach("c");
    clean.clean = true;
    assert_eq!(broker.attach(2, clean), [NEW]);
    assert_eq!(broker.queue_len("c.t"), None);
}

#[test]
fn a_session_ends_when_its_time_is_over_also_if_the_broker_was_down_then() {
    for crash in [false, true] {
        let mut broker = Broker::with(&[]);
        let mut short = attach("c");
        short.expiry = SessionExpiry(60);
        broker.attach(1, short.clone());
        broker.subscribe(1, 1, "c", "t", AtLeastOnce);
        broker.lose(1);
        broker.pass(59_000);
        assert_eq!(broker.queue_len("c.t"), Some(0));
        if crash {
            broker.now.wall += 2_000;
            broker.crash_and_restart();
        }
        broker.pass(1_000);
        assert_eq!(broker.queue_len("c.t"), None, "crash: {crash}");
        assert_eq!(broker.attach(2, short), [NEW]);
    }
}

#[test]
fn a_wrong_clock_neither_shortens_nor_prolongs_a_session() {
    for (wall, crash) in [(1, false), (1, true), (1 << 40, false), (1 << 40, true)] {
        let mut broker = Broker::with(&[]);
        let mut short = attach("c");
        short.expiry = SessionExpiry(600);
        broker.attach(1, short);
        broker.subscribe(1, 1, "c", "t", AtLeastOnce);
        broker.lose(1);
        broker.now.wall = wall;
        if crash {
            broker.crash_and_restart();
        }
        broker.pass(599_999);
        assert_eq!(broker.queue_len("c.t"), Some(0), "{wall} {crash}");
        broker.pass(1);
        assert_eq!(broker.queue_len("c.t"), None, "{wall} {crash}");
    }
}

#[test]
fn a_disconnect_may_change_the_session_expiry() {
    let mut broker = broker_with_subscriber(AtLeastOnce);
    let leave = ClientSessionCommand::Leave {
        will: false,
        expiry: Some(SessionExpiry::AT_ONCE),
    };
    broker.session(1, leave);
    assert_eq!(broker.queue_len("c.t"), None);
}

#[test]
fn unsubscribing_deletes_the_queue_and_what_is_with_the_client_can_still_be_acknowledged() {
    let mut broker = broker_with_subscriber(AtLeastOnce);
    broker.publish(9, published("t", "x", AtLeastOnce));
    broker.told(1);
    let command = ClientSessionCommand::Unsubscribe(ConsumerId(1), Ticket(902));
    broker.session(1, command);
    assert_eq!(broker.told(1), ["done 902"]);
    assert_eq!(broker.queue_len("c.t"), None);
    assert_eq!(broker.puback(1, 1), [""; 0]);
    broker.crash_and_restart();
    assert_eq!(broker.attach(2, attach("c")), ["attached 0 present [] []"]);
}

#[test]
fn the_number_of_offline_sessions_is_bounded() {
    let mut settings = hind_ha::Settings::default();
    settings.engine.limits.client_session_bytes = 2_500;
    let mut broker = Broker::start(settings);
    assert_eq!(broker.attach(1, attach("a")), [NEW]);
    assert_eq!(broker.subscribe(1, 1, "a", "t", AtLeastOnce), ["done 800"]);
    assert_eq!(broker.attach(2, attach("b")), [NEW]);
    let full = "refused limit reached: bytes of client sessions";
    assert_eq!(broker.subscribe(2, 1, "b", "t", AtLeastOnce), [full]);
    assert_eq!(broker.attach(3, attach("c")), [full]);
    let mut clean = attach("d");
    clean.expiry = SessionExpiry::AT_ONCE;
    assert_eq!(broker.attach(4, clean), [NEW], "it leaves nothing behind");
    broker.lose(1);
    assert_eq!(broker.attach(5, attach("a")), ["attached 0 present [t] []"]);
    assert_eq!(broker.subscribe(5, 1, "a", "t", AtLeastOnce), ["done 800"]);
    let mut ends = attach("a");
    (ends.clean, ends.expiry) = (true, SessionExpiry::AT_ONCE);
    broker.attach(6, ends);
    assert_eq!(broker.subscribe(2, 1, "b", "t", AtLeastOnce), ["done 800"]);
}

#[test]
fn a_client_does_not_get_what_it_published_while_it_was_away_either() {
    let mut broker = Broker::with(&[]);
    broker.connect(9, "a");
    broker.attach(1, attach("c"));
    broker.subscribe_with(1, 1, "c", "t", AtLeastOnce, |open| {
        open.no_local = true;
        open.kept.as_mut().expect("given").no_local = true;
    });
    let own = || published_by("c", "t", "own", AtLeastOnce);
    broker.publish(1, own());
    broker.lose(1);
    broker.publish(9, own());
    broker.crash_and_restart();
    broker.connect(9, "a");
    broker.publish(9, own());
    broker.publish(9, published("t", "other", AtLeastOnce));
    assert_eq!(broker.queue_len("c.t"), Some(1));
}

#[test]
fn mqtt_4_3_3_7_what_a_client_was_sent_does_not_expire_while_it_is_away() {
    for (qos, crash) in [
        (AtLeastOnce, false),
        (ExactlyOnce, false),
        (ExactlyOnce, true),
    ] {
        let mut broker = broker_with_subscriber(qos);
        let mut brief = published("t", "x", qos);
        brief.expiration = broker.now.wall + 1_000;
        broker.publish(9, brief.clone());
        let sent = broker.told(1);
        broker.lose(1);
        broker.publish(9, brief);
        if crash {
            broker.crash_and_restart();
        }
        broker.pass(40_000);
        assert_eq!(broker.queue_len("c.t"), Some(1), "what it was not sent has");
        assert_eq!(broker.attach(2, attach("c")), ["attached 0 present [t] []"]);
        let again = format!("{} dup", sent[0]);
        assert_eq!(
            broker.subscribe(2, 1, "c", "t", qos),
            ["done 800", again.as_str()]
        );
    }
}

#[test]
fn a_subscription_changes_its_qos_without_losing_or_repeating_anything() {
    let mut broker = broker_with_subscriber(AtLeastOnce);
    broker.publish(9, published("t", "x", ExactlyOnce));
    assert_eq!(broker.told(1), ["1 x #0 packet 1 qos 1"]);
    let open = ConsumerOpen {
        session: SESSION,
        address: "t".into(),
        routing: Some(Multicast),
        subscription: Subscription::Temporary,
        selector: String::new(),
        browse: false,
        no_local: false,
        priority: 0,
        credit: Credit::messages(0),
        settling: Settling::ByDelivery,
        retained: false,
        kept: None,
        ticket: Ticket(0),
    };
    let open = subscription(open, "c", "t", ExactlyOnce);
    let reopen = ConsumerCommand::Reopen(Box::new(open));
    broker.ask(1, Command::Consumer(ConsumerId(1), reopen));
    assert_eq!(broker.told(1), ["done 800"]);
    broker.publish(9, published("t", "y", ExactlyOnce));
    assert_eq!(broker.told(1), ["1 y #0 packet 2 qos 2"]);
    broker.puback(1, 1);
    broker.crash_and_restart();
    assert_eq!(broker.attach(2, attach("c")), ["attached 0 present [t] []"]);
    assert_eq!(
        broker.subscribe(2, 1, "c", "t", ExactlyOnce),
        ["done 800", "1 y #0 packet 2 qos 2 dup"]
    );
}

#[test]
fn packet_ids_of_messages_in_pages_survive_a_crash_too() {
    let mut broker = Broker::with(&[("#", crate::harness::paging::small())]);
    broker.connect(9, "a");
    broker.attach(1, attach("c"));
    broker.subscribe(1, 1, "c", "t", ExactlyOnce);
    for n in 0..40 {
        broker.publish(9, published("t", &format!("m{n}"), ExactlyOnce));
    }
    let mut expected = 0;
    for round in 0..20 {
        let told = broker.told(1);
        for line in told {
            let mut words = line.split(' ').skip(1);
            assert_eq!(words.next(), Some(&*format!("m{expected}")), "{line}");
            let packet = words.nth(2).expect("an id").parse().expect("a number");
            expected += 1;
            if expected % 3 == 0 {
                // Left with the client: it comes again after the crash.
                continue;
            }
            broker.session(
                1,
                ClientSessionCommand::Received(PacketId(packet), Ticket(1)),
            );
            broker.session(1, ClientSessionCommand::Complete(PacketId(packet)));
        }
        broker
            .events
            .retain(|(_, event)| !matches!(event, hind_model::event::Event::Done(_)));
        if round == 19 {
            assert!(expected > 12, "the window and the pages moved: {expected}");
        }
    }
    let before = broker.node.engine().state().durable_digest();
    let sessions = &broker.node.engine().state().client_sessions;
    let sent = sessions.of_client("c").expect("there").packets.all_sent();
    assert!(!sent.is_empty());
    broker.lose(1);
    broker.crash_and_restart();
    let sessions = &broker.node.engine().state().client_sessions;
    let kept = sessions.of_client("c").expect("there").packets.all_sent();
    assert_eq!(kept, sent);
    assert_ne!(broker.node.engine().state().durable_digest(), before);
    broker.attach(2, attach("c"));
    let mut told = broker.subscribe(2, 1, "c", "t", ExactlyOnce);
    told.remove(0);
    let again = told.iter().filter(|line| line.ends_with(" dup")).count();
    assert_eq!(again, sent.len(), "{told:?}");
}

#[test]
fn whatever_happens_the_log_gives_the_sessions_that_wrote_it_for_all_seeds() {
    for seed in 1..crate::harness::seed_count(6, 30) {
        let mut broker = Broker::with(&[]);
        let mut random = seed;
        let mut next = |below: u64| {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            (random >> 33) % below
        };
        let mut client = 100;
        broker.connect(9, "a");
        let mut connected: Option<u64> = None;
        for _ in 0..120 {
            match (next(12), connected) {
                (0, _) => {
                    client += 1;
                    let mut attach = attach("c");
                    attach.clean = next(6) == 0;
                    attach.window = 1 + next(5) as u16;
                    attach.will = (next(2) == 0).then(|| will("t", next(3) as u32)).flatten();
                    broker.attach(client, attach);
                    for (consumer, filter) in [(1, "t"), (2, "*")] {
                        broker.subscribe(client, consumer, "c", filter, ExactlyOnce);
                    }
                    connected = Some(client);
                }
                (1, Some(of)) => {
                    broker.lose(of);
                    connected = None;
                }
                (2, Some(of)) => {
                    let filter = ConsumerId(1 + next(2));
                    let command = ClientSessionCommand::Unsubscribe(filter, Ticket(1));
                    broker.session(of, command);
                }
                (3, _) => {
                    let was = connected.take();
                    if let Some(of) = was {
                        broker.lose(of);
                    }
                    let before = broker.node.engine().state().durable_digest();
                    broker.crash_and_restart();
                    let after = broker.node.engine().state().durable_digest();
                    assert_eq!(after, before, "seed {seed}");
                    broker.connect(9, "a");
                }
                (4, Some(of)) => {
                    broker.pubrel(of, 1 + next(3) as u16);
                }
                (5, Some(of)) => {
                    let message = published_by("c", "u", "own", ExactlyOnce);
                    broker.publish_once(of, 1 + next(3) as u16, message);
                }
                (6, Some(of)) => {
                    broker.pubrec(of, 1 + next(12) as u16);
                }
                (7, Some(of)) => {
                    broker.pubcomp(of, 1 + next(12) as u16);
                }
                (8, Some(of)) => {
                    broker.puback(of, 1 + next(12) as u16);
                }
                (9, _) => {
                    let body = ["", "kept"][next(2) as usize];
                    broker.retain(9, published("t", body, AtLeastOnce));
                }
                _ => {
                    let qos = [AtMostOnce, AtLeastOnce, ExactlyOnce][next(3) as usize];
                    broker.publish(9, published("t", "x", qos));
                }
            }
            broker.pass(next(1_500));
        }
    }
}
