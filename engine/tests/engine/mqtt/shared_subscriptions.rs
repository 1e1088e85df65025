// SPDX-License-Identifier: Apache-2.0
//! Subscriptions that several client sessions share.

use crate::harness::broker::*;
use crate::harness::client::*;

use hind_model::client_session::SessionExpiry;
use hind_model::command::*;
use hind_model::message::Qos::*;

#[test]
fn a_shared_subscription_keeps_a_qos_2_message_for_the_client_that_may_have_it() {
    for crash in [false, true] {
        let mut broker = Broker::with(&[]);
        broker.connect(9, "a");
        let shared = |open: &mut ConsumerOpen| {
            open.subscription = Subscription::Named {
                queue: "group.t".into(),
                durable: true,
                shared: true,
            };
        };
        for (client, id) in [(1, "a"), (2, "b")] {
            broker.attach(client, attach(id));
            broker.subscribe_with(client, 1, id, "t", ExactlyOnce, shared);
        }
        for (body, qos) in [("x", ExactlyOnce), ("y", AtLeastOnce), ("z", AtLeastOnce)] {
            broker.publish(9, published("t", body, qos));
        }
        assert_eq!(
            broker.told(1),
            ["1 x #0 packet 1 qos 2", "1 z #0 packet 2 qos 1"]
        );
        assert_eq!(broker.told(2), ["1 y #0 packet 1 qos 1"]);
        broker.puback(2, 1);
        if crash {
            broker.crash_and_restart();
            broker.attach(2, attach("b"));
            broker.subscribe_with(2, 1, "b", "t", ExactlyOnce, shared);
        } else {
            broker.lose(1);
            assert_eq!(broker.told(2), ["1 z #0 packet 2 qos 1"]);
        }
        assert_eq!(broker.attach(3, attach("a")), ["attached 0 present [t] []"]);
        assert_eq!(
            broker.subscribe_with(3, 1, "a", "t", ExactlyOnce, shared),
            ["done 800", "1 x #0 packet 1 qos 2 dup"]
        );
    }
}

/// Shares the queue `group.t` with others.
fn shared(durable: bool) -> impl Fn(&mut ConsumerOpen) {
    move |open| {
        open.subscription = Subscription::Named {
            queue: "group.t".into(),
            durable,
            shared: true,
        };
    }
}

#[test]
fn a_shared_queue_that_a_clean_session_made_is_kept_for_one_that_is() {
    let mut broker = Broker::with(&[]);
    let mut clean = attach("a");
    clean.expiry = SessionExpiry::AT_ONCE;
    broker.attach(1, clean);
    broker.subscribe_with(1, 1, "a", "t", AtLeastOnce, shared(false));
    broker.connect(9, "a");
    for _ in 0..2 {
        broker.publish(9, published("t", "before", AtLeastOnce));
    }
    broker.attach(2, attach("b"));
    broker.subscribe_with(2, 1, "b", "t", AtLeastOnce, shared(true));
    broker.lose(1);
    broker.lose(2);
    broker.publish(9, published("t", "x", AtLeastOnce));
    let digest = broker.node.engine().state().durable_digest();
    broker.crash_and_restart();
    assert_eq!(broker.node.engine().state().durable_digest(), digest);
    assert_eq!(broker.attach(3, attach("b")), ["attached 0 present [t] []"]);
    assert_eq!(
        broker.subscribe_with(3, 1, "b", "t", AtLeastOnce, shared(true)),
        ["done 800", "1 x #0 packet 3 qos 1"]
    );
}

#[test]
fn a_shared_queue_with_messages_in_pages_is_kept_from_the_moment_a_kept_session_reads_it() {
    let mut broker = Broker::with(&[("#", crate::harness::paging::small())]);
    let mut clean = attach("a");
    clean.expiry = SessionExpiry::AT_ONCE;
    clean.window = 1;
    broker.attach(1, clean);
    broker.subscribe_with(1, 1, "a", "t", AtLeastOnce, shared(false));
    broker.connect(9, "a");
    // Another queue of the address is in the log, and so are the messages, but not for this one.
    broker.attach(4, attach("d"));
    broker.subscribe(4, 1, "d", "t", AtLeastOnce);
    broker.lose(4);
    for n in 0..30 {
        broker.publish(9, published("t", &format!("old{n}"), AtLeastOnce));
    }
    assert!(broker.pages_left() > 0);
    broker.attach(2, attach("b"));
    broker.subscribe_with(2, 1, "b", "t", AtLeastOnce, shared(true));
    for n in 0..30 {
        broker.publish(9, published("t", &format!("new{n}"), AtLeastOnce));
    }
    broker.lose(2);
    broker.lose(1);
    assert_eq!(broker.count("group.t"), 60);
    let digest = broker.node.engine().state().durable_digest();
    broker.crash_and_restart();
    assert_eq!(broker.node.engine().state().durable_digest(), digest);
    assert_eq!(broker.attach(3, attach("b")), ["attached 0 present [t] []"]);
    let mut told = broker.subscribe_with(3, 1, "b", "t", AtLeastOnce, shared(true));
    assert_eq!(told.remove(0), "done 800");
    let mut bodies = Vec::new();
    while let Some(line) = (!told.is_empty()).then(|| told.remove(0)) {
        let words: Vec<_> = line.split(' ').collect();
        bodies.push(words[1].to_owned());
        let packet = words[4].parse().expect("a packet id");
        told.extend(broker.puback(3, packet));
    }
    let new: Vec<_> = (0..30).map(|n| format!("new{n}")).collect();
    assert_eq!(bodies, new);
    assert_eq!(broker.count("group.t"), 0);
}

#[test]
fn a_paged_in_flight_message_of_a_shared_subscription_is_kept_for_its_client() {
    let mut broker = Broker::with(&[("#", crate::harness::paging::small())]);
    broker.connect(9, "a");
    broker.attach(1, attach("a"));
    broker.subscribe_with(1, 1, "a", "t", ExactlyOnce, shared(true));
    for n in 0..40 {
        broker.publish(9, published("t", &format!("m{n}"), ExactlyOnce));
    }
    let body = |line: &String| line.split(' ').nth(1).map(str::to_owned);
    let sent: Vec<_> = broker.told(1).iter().filter_map(body).collect();
    assert!(!sent.is_empty());
    broker.crash_and_restart();
    broker.attach(2, attach("b"));
    let mut told = broker.subscribe_with(2, 1, "b", "t", ExactlyOnce, shared(true));
    assert_eq!(told.remove(0), "done 800");
    let mut others = Vec::new();
    for packet in 1..=40 {
        told.extend(broker.pubrec(2, packet));
        told.extend(broker.pubcomp(2, packet));
        let deliveries = told.drain(..).filter(|line| line.starts_with("1 m"));
        others.extend(deliveries.filter_map(|line| body(&line)));
    }
    assert!(others.iter().all(|body| !sent.contains(body)), "{others:?}");
    assert_eq!(others.len() + sent.len(), 40, "{others:?}");
    broker.attach(3, attach("a"));
    let mut again = broker.subscribe_with(3, 1, "a", "t", ExactlyOnce, shared(true));
    assert_eq!(again.remove(0), "done 800");
    assert!(again.iter().all(|line| line.ends_with(" dup")));
    assert_eq!(again.iter().filter_map(body).collect::<Vec<_>>(), sent);
}

#[test]
fn a_paged_in_flight_message_goes_to_no_other_client_when_its_session_ends() {
    let mut broker = Broker::with(&[("#", crate::harness::paging::small())]);
    broker.connect(9, "a");
    for (client, id) in [(1, "a"), (2, "b")] {
        broker.attach(client, attach(id));
        broker.subscribe_with(client, 1, id, "t", ExactlyOnce, shared(true));
    }
    broker.lose(2);
    let body = |line: &String| line.split(' ').nth(1).map(str::to_owned);
    let mut received = 0;
    let mut with_client = Vec::new();
    for n in 0..40 {
        broker.publish(9, published("t", &format!("m{n}"), ExactlyOnce));
    }
    // The first ones are settled, so that what the client has in the end comes from pages.
    while received < 20 {
        with_client.extend(broker.told(1).iter().filter_map(body));
        received += 1;
        with_client.extend(broker.pubrec(1, received).iter().filter_map(body));
        with_client.extend(broker.pubcomp(1, received).iter().filter_map(body));
    }
    with_client.retain(|body| body.starts_with('m'));
    assert!(with_client.len() > 20, "{with_client:?}");
    broker.crash_and_restart();
    let mut anew = attach("a");
    anew.clean = true;
    broker.attach(3, anew);
    broker.crash_and_restart();
    broker.attach(4, attach("b"));
    let mut told = broker.subscribe_with(4, 1, "b", "t", ExactlyOnce, shared(true));
    let mut others: Vec<String> = Vec::new();
    for packet in 1..=40 {
        others.extend(told.drain(..).filter_map(|line| body(&line)));
        told.extend(broker.pubrec(4, packet));
        told.extend(broker.pubcomp(4, packet));
    }
    others.retain(|body| body.starts_with('m'));
    assert!(others.iter().all(|body| !with_client.contains(body)));
    assert_eq!(others.len() + with_client.len(), 40, "{others:?}");
}

#[test]
fn a_shared_queue_goes_with_the_last_session_that_reads_it() {
    let mut broker = Broker::with(&[]);
    for (client, id) in [(1, "a"), (2, "b")] {
        let mut short = attach(id);
        short.expiry = SessionExpiry(10 * client as u32);
        broker.attach(client, short);
        broker.subscribe_with(client, 1, id, "t", AtLeastOnce, |open| {
            open.subscription = Subscription::Named {
                queue: "group.t".into(),
                durable: true,
                shared: true,
            };
        });
        broker.lose(client);
    }
    broker.pass(10_000);
    assert_eq!(broker.queue_len("group.t"), Some(0));
    broker.pass(10_000);
    assert_eq!(broker.queue_len("group.t"), None);
}
