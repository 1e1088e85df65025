// SPDX-License-Identifier: Apache-2.0
//! Both halves of a dual mirror accept a message with the same duplicate id.

use hind_model::command::{Command, XaCommand};
use hind_model::message::Qos;
use hind_model::message::properties::{BRIDGE_DUPLICATE_ID, DUPLICATE_ID, Value};

use super::*;
use crate::harness::client::{attach, published};
use crate::harness::xa;
use crate::work_budget::{OPEN, commit};

/// The clock of the second half is ahead, so its message wins.
fn dual(of_all: &AddressSettingsOverrides) -> [Broker; 2] {
    let [mut one, mut other] = [2, 1].map(|it| site(it, of_all, Some(mirror())));
    one.create_queue_on("q", "q", "ANYCAST");
    one.meet(&mut other);
    other.meet(&mut one);
    other.pass(1);
    [one, other]
}

fn with_id(address: &str, body: &str) -> Message {
    with_property(message(address, body), DUPLICATE_ID, Value::Text("same"))
}

fn send_to_both(sites: &mut [Broker; 2]) {
    for (site, body) in sites.iter_mut().zip(["first", "second"]) {
        site.send(1, with_id("q", body), Some(Anycast));
    }
}

/// Carries the events of both sites at the same time, until there are none.
fn cross(sites: &mut [Broker; 2]) {
    loop {
        let events = sites.each_mut().map(Broker::mirror_events);
        if events.iter().all(Vec::is_empty) {
            return;
        }
        for (site, events) in sites.iter_mut().rev().zip(events) {
            assert_eq!(site.apply_events(&events), events.len());
        }
    }
}

fn from(sites: &mut [Broker; 2], source: usize) -> [&mut Broker; 2] {
    sites
        .get_disjoint_mut([source, 1 - source])
        .expect("two sites")
}

fn assert_both_have(sites: &mut [Broker; 2], queue: &str, expected: &[&str]) {
    for site in sites {
        let mut bodies = site.consume_all(queue);
        bodies.retain(|it| !it.starts_with('m'));
        assert_eq!(bodies, expected);
    }
}

#[test]
fn the_later_message_remains_in_any_order_of_events_unless_one_was_consumed() {
    for earlier in [None, Some(0), Some(1)] {
        for consumer in [None, Some(0), Some(1)] {
            let mut sites = dual(&Default::default());
            send_to_both(&mut sites);
            if let Some(site) = consumer {
                assert_eq!(from(&mut sites, site)[0].consume_all("q").len(), 1);
            }
            if let Some([source, target]) = earlier.map(|it| from(&mut sites, it)) {
                source.mirror_to(target);
            }
            cross(&mut sites);
            assert_both_have(
                &mut sites,
                "q",
                consumer.is_none().then_some("second").as_slice(),
            );
        }
    }
}

#[test]
fn paged_messages_of_transactions_are_recognised_after_a_restart() {
    let mut sites = dual(&small());
    for (site, body) in sites.iter_mut().zip(["first", "second"]) {
        site.send_many(1, "q", 0..20);
        site.transaction(1, 5, TransactionCommand::Begin(SESSION));
        site.send_in(1, with_id("q", body), Some(Anycast), OPEN);
        site.send_in(1, message("q", "m"), Some(Anycast), OPEN);
        site.ask(1, commit());
        site.restart();
    }
    cross(&mut sites);
    assert_eq!(sites.each_ref().map(|it| it.count("q")), [43; 2]);
    assert_both_have(&mut sites, "q", &["second"]);
}

#[test]
fn a_repair_keeps_the_winner_also_if_the_loser_was_removed_before_it_arrived() {
    for lossy in [0, 1] {
        let mut sites = dual(&Default::default());
        send_to_both(&mut sites);
        sites[lossy].mirror_events();
        cross(&mut sites);
        let [source, target] = from(&mut sites, lossy);
        target.accept_link();
        source.compare_with(target);
        target.lose(IN);
        cross(&mut sites);
        assert_both_have(&mut sites, "q", &["second"]);
    }
}

#[test]
fn a_loser_that_its_consumer_returns_is_removed_then() {
    let mut sites = dual(&Default::default());
    send_to_both(&mut sites);
    sites[0].open_reader(3, "q");
    cross(&mut sites);
    sites[0].lose(3);
    cross(&mut sites);
    assert_both_have(&mut sites, "q", &["second"]);
}

#[test]
fn one_message_remains_if_the_sites_choose_different_anycast_queues() {
    let mut sites = dual(&Default::default());
    sites[0].create_queue_on("r", "q", "ANYCAST");
    cross(&mut sites);
    sites[0].send(1, with_id("q::q", "first"), Some(Anycast));
    sites[1].send(1, with_id("q::r", "second"), Some(Anycast));
    cross(&mut sites);
    assert_eq!(
        sites.each_ref().map(|it| (it.count("q"), it.count("r"))),
        [(0, 1); 2]
    );
}

#[test]
fn the_copies_of_a_divert_follow_their_message_and_not_the_ids_of_their_own_address() {
    for is_exclusive in [false, true] {
        let mut sites = dual(&Default::default());
        for site in &mut sites {
            site.create_queue_on("copies", "copies", "ANYCAST");
            site.result(
                "broker",
                "createDivert",
                &format!(r#"["d", "d", "q", "copies", {is_exclusive}, null, null]"#),
            );
        }
        sites[1].send(1, with_id("copies", "direct"), Some(Anycast));
        send_to_both(&mut sites);
        cross(&mut sites);
        assert_both_have(&mut sites, "copies", &["direct", "second"]);
    }
}

#[test]
fn an_id_that_a_site_has_forgotten_may_be_used_again() {
    for again in [0, 1] {
        let mut sites = dual(&Default::default());
        sites[0].send(1, with_id("q", "first"), Some(Anycast));
        cross(&mut sites);
        sites[again].result("address.q", "clearDuplicateIdCache", "");
        sites[again].send(1, with_id("q", "second"), Some(Anycast));
        cross(&mut sites);
        assert_both_have(&mut sites, "q", &["first", "second"]);
    }
}

#[test]
fn a_moved_message_with_a_known_id_is_kept() {
    let mut sites = dual(&Default::default());
    sites[0].send(1, with_id("q", "first"), Some(Anycast));
    sites[1].send(1, with_id("other", "second"), Some(Anycast));
    sites[1].result("queue.other", "moveMessages", r#"["", "q"]"#);
    cross(&mut sites);
    assert_eq!(sites.each_ref().map(|it| it.count("q")), [2; 2]);
}

fn with_sync() -> Broker {
    let mirror = Mirror {
        sync: true,
        ..mirror()
    };
    site(1, &Default::default(), Some(mirror))
}

/// Client 4 gets its one reply only when the target has confirmed all events.
fn awaits_target(mut source: Broker) {
    assert_eq!(source.told(4), [""; 0]);
    source.mirror_events();
    assert_eq!(source.told(4).len(), 1);
}

#[test]
fn with_sync_a_repeated_send_of_a_client_or_bridge_is_confirmed_when_the_target_has_its_original() {
    let of_bridge = Value::Bytes(&[1; 24]);
    let bridged = with_property(message("q", "first"), BRIDGE_DUPLICATE_ID, of_bridge);
    for message in [with_id("q", "first"), bridged] {
        let mut source = with_sync();
        for client in [3, 4] {
            source.connect(client, "a");
            source.send(client, message.clone(), Some(Anycast));
        }
        assert_eq!(source.queue_len("q"), Some(1));
        awaits_target(source);
    }
}

#[test]
fn with_sync_a_repeated_qos_2_publication_is_confirmed_when_the_target_has_its_original() {
    let mut source = with_sync();
    source.create_queue_on("t", "t", "MULTICAST");
    source.attach(3, attach("sender"));
    source.mirror_events();
    source.publish_once(3, 7, published("t", "m", Qos::ExactlyOnce));
    source.lose(3);
    source.attach(4, attach("sender"));
    source.told(4);
    source.publish_once(4, 7, published("t", "m", Qos::ExactlyOnce));
    assert_eq!(source.queue_len("t"), Some(1));
    awaits_target(source);
}

#[test]
fn with_sync_a_repeated_xa_commit_is_answered_when_the_target_has_its_messages() {
    let ask = |source: &mut Broker, client, command| {
        let ticket = source.ticket();
        source.ask(client, Command::Xa(SESSION, command, ticket));
    };
    let (mut source, xid) = (with_sync(), || xa::xid("x"));
    source.connect(3, "a");
    source.connect(4, "a");
    ask(&mut source, 3, XaCommand::Start(xid(), xa::WORK));
    source.send_in(3, message("q", "m"), Some(Anycast), xa::IN);
    let (failed, one_phase) = (false, false);
    ask(&mut source, 3, XaCommand::End { xid: xid(), failed });
    ask(&mut source, 3, XaCommand::Prepare(xid()));
    source.mirror_events();
    for client in [3, 4] {
        let xid = xid();
        ask(&mut source, client, XaCommand::Commit { xid, one_phase });
    }
    assert_eq!(source.queue_len("q"), Some(1));
    awaits_target(source);
}
