// SPDX-License-Identifier: Apache-2.0
//! What clients are told of a node that has two brokers.

use std::sync::Arc;
use std::time::Duration;

use hind_core::codec::packet::connection::{DisconnectV3, code, reason};
use hind_core::codec::packet::session::ReattachSession;
use hind_core::codec::packet::topology::{CheckForFailover, ClusterTopology, SubscribeTopology};
use hind_core::codec::{Form, Packet, TransportConfiguration, Version};
use hind_model::event::Event;
use hind_model::protocol::Close;
use hind_model::topology::Topology;

use crate::driver::{Driver, Mode, create_session};

/// `a` serves and `b` takes over, or the other way round.
pub fn served_by(active: &str, backup: &str, epoch: u64, is_here: bool) -> Event {
    Event::Topology(Arc::new(Topology {
        node_id: "node".into(),
        event: Topology::event(epoch, is_here, 1),
        active: Some(format!("{active}:61616").into()),
        backup: Some(format!("{backup}:61616").into()),
        is_here,
        ..Topology::default()
    }))
}

fn subscribes(driver: &mut Driver) {
    let client_version = Form(Some(driver.version.number()));
    let subscribe = SubscribeTopology {
        cluster_connection: false,
        client_version,
    };
    driver.says(0, Packet::SubscribeTopology(subscribe));
}

fn reconnects() -> Packet {
    let node_id = Some("node".to_owned());
    Packet::CheckForFailover(CheckForFailover { node_id })
}

fn hosts(topology: &ClusterTopology) -> (String, String, bool) {
    let member = topology.member.as_ref().expect("it is there");
    let name = |it: &Option<TransportConfiguration>| it.as_ref().expect("known").name.clone();
    (name(&member.primary), name(&member.backup), member.last)
}

/// [C] The forms that clients of these versions are sent by a broker in a cluster.
#[test]
fn a_client_hears_of_both_brokers_in_the_form_of_its_version() {
    for (version, form) in [
        (124, "CLUSTER_TOPOLOGY_V2"),
        (128, "CLUSTER_TOPOLOGY_V3"),
        (136, "CLUSTER_TOPOLOGY_V4"),
    ] {
        let mut driver = Driver::new();
        driver.version = Version::spoken_with(version);
        driver.tell(served_by("a", "b", 1, true));
        driver.sends(b"ARTEMIS");
        subscribes(&mut driver);
        let said = driver.said();
        let [(0, packet @ Packet::ClusterTopology(topology))] = &said[..] else {
            panic!("expected the topology: {said:?}");
        };
        assert_eq!(packet.kind().name(), form);
        assert_eq!(hosts(topology), ("a:61616".into(), "b:61616".into(), true));
        assert_eq!(driver.close, None);
    }
}

#[test]
fn an_old_client_keeps_its_version_when_it_recreates_a_session_with_that_of_the_broker() {
    let mut driver = Driver::new();
    driver.version = Version::spoken_with(129);
    driver.tell(served_by("a", "b", 1, true));
    driver.sends(b"ARTEMIS");
    subscribes(&mut driver);
    let mut recreate = create_session(Mode::Auto);
    recreate.version = Version::NEWEST.number();
    driver.says(1, Packet::CreateSession(Box::new(recreate)));
    driver.let_in();
    driver.said();
    driver.tell(served_by("a", "c", 2, true));
    assert_eq!(driver.said()[0].1.kind().name(), "CLUSTER_TOPOLOGY_V3");
}

#[test]
fn who_has_asked_for_the_topology_hears_of_news_and_only_of_news() {
    let mut driver = Driver::new();
    driver.tell(served_by("a", "b", 1, true));
    driver.sends(b"ARTEMIS");
    subscribes(&mut driver);
    driver.said();
    driver.tell(served_by("a", "b", 1, true));
    assert_eq!(driver.said(), []);
    driver.tell(served_by("a", "c", 2, true));
    let said = driver.said();
    let [(0, Packet::ClusterTopology(topology))] = &said[..] else {
        panic!("expected the topology: {said:?}");
    };
    assert_eq!(hosts(topology), ("a:61616".into(), "c:61616".into(), false));
}

/// The farewell that leads a client to `b`.
#[track_caller]
fn is_sent_to_b(driver: &Driver, said: &Packet) {
    let Packet::DisconnectV3(farewell) = said else {
        panic!("expected a farewell: {said:?}");
    };
    let DisconnectV3 {
        reason,
        target_connector,
        ..
    } = &**farewell;
    assert_eq!(*reason, reason::REDIRECT);
    let target = TransportConfiguration::tcp("b:61616", "b", 61616);
    assert_eq!(target_connector.as_ref(), Some(&target));
    assert_eq!(driver.close, Some(Close::Orderly));
}

#[test]
fn a_standby_sends_clients_to_the_active_one_whatever_they_ask_first() {
    let mut driver = Driver::new();
    driver.tell(served_by("b", "a", 1, false));
    driver.sends(b"ARTEMIS");
    subscribes(&mut driver);
    let said = driver.said();
    assert_eq!(said.len(), 3);
    assert!(matches!(&said[0].1, Packet::ClusterTopology(it) if hosts(it).0 == "b:61616"));
    is_sent_to_b(&driver, &said[1].1);

    let reattach = ReattachSession {
        name: "session".to_owned(),
        last_confirmed_command_id: -1,
    };
    for first in [
        reconnects(),
        Packet::ReattachSession(reattach),
        Packet::CreateSession(Box::new(create_session(Mode::Auto))),
    ] {
        let mut driver = Driver::new();
        driver.tell(served_by("b", "a", 1, false));
        driver.sends(b"ARTEMIS");
        driver.says(1, first);
        let said = driver.said();
        is_sent_to_b(&driver, &said[0].1);
        // Who calls waits for the answer, whatever else comes: `ha.py wrong-stop-a-first` took a minute.
        assert!(matches!(&said[1], (1, Packet::Exception(it)) if it.code == code::UNBLOCKED));
        assert!(!driver.is_logging_in());
    }
}

/// The CONNECT of client 2.57: no node id, then a map with its version, the mechanism and the credentials.
const CONNECT: &[u8] = b"ARTEMIS\0\0\0\x33\xfc\0\0\0\0\0\0\0\x01\0\
    \0\0\0\x29\0\x03\0\x01\x02\0\0\0\x88\0\x02\x01\0\0\0\x05\0P\0L\0A\0I\0N\
    \0\x03\x05\0\0\0\x04\0a\0a";

#[test]
fn a_connect_is_accepted_by_the_active_broker_and_declined_by_the_passive_one() {
    for is_active in [true, false] {
        let mut driver = Driver::new();
        driver.tell(served_by("a", "b", 1, is_active));
        driver.sends(CONNECT);
        let said = driver.said();
        let Some((1, Packet::CheckForFailoverReply(reply))) = said.last() else {
            panic!("expected the reply: {said:?}");
        };
        assert_eq!((reply.ok_to_failover, &driver.close), (is_active, &None));
    }
}

#[test]
fn a_connect_at_a_broker_that_stops_is_declined_and_then_redirected() {
    let mut driver = Driver::new();
    driver.tell(served_by("b", "a", 2, false));
    driver.tell(Event::Stopping);
    driver.sends(CONNECT);
    let said = driver.said();
    let [(1, Packet::CheckForFailoverReply(reply)), (0, farewell)] = &said[..] else {
        panic!("expected the reply and a disconnect: {said:?}");
    };
    assert!(!reply.ok_to_failover);
    is_sent_to_b(&driver, farewell);
}

#[test]
fn while_nobody_knows_who_serves_clients_are_sent_to_look_at_the_other_one() {
    let mut driver = Driver::new();
    let Event::Topology(topology) = served_by("a", "b", 1, false) else {
        unreachable!("it is one");
    };
    let nobody = Topology {
        active: None,
        ..(*topology).clone()
    };
    driver.tell(Event::Topology(Arc::new(nobody)));
    driver.sends(b"ARTEMIS");
    driver.says(1, reconnects());
    let said = driver.said();
    is_sent_to_b(&driver, &said[0].1);
}

#[test]
fn an_active_one_that_hands_over_sends_its_clients_to_the_other() {
    let mut driver = Driver::session(Mode::Auto);
    driver.tell(served_by("a", "b", 1, true));
    driver.tell(served_by("b", "a", 2, false));
    assert_eq!(driver.said(), []);
    driver.passes(Duration::from_secs(1));
    driver.tell(Event::Stopping);
    let said = driver.said();
    is_sent_to_b(&driver, &said[0].1);
}

/// A client that comes back makes one call after the other, and waits 30 s for each.
#[test]
fn who_has_just_called_is_told_to_go_at_its_next_call_or_a_moment_later() {
    let comes = || {
        let mut driver = Driver::new();
        driver.tell(served_by("a", "b", 1, true));
        driver.sends(b"ARTEMIS");
        driver.says(1, reconnects());
        assert_eq!(driver.said().len(), 1);
        driver.tell(served_by("b", "a", 2, false));
        driver.tell(Event::Stopping);
        assert_eq!(driver.said(), []);
        driver
    };
    let mut driver = comes();
    driver.says(
        1,
        Packet::CreateSession(Box::new(create_session(Mode::Auto))),
    );
    let said = driver.said();
    is_sent_to_b(&driver, &said[0].1);
    assert!(matches!(&said[1], (1, Packet::Exception(_))));

    // Without a session it is on its way to ask for one: closed meanwhile, it would wait 30 s for the answer.
    let mut driver = comes();
    driver.passes(Duration::from_millis(1_499));
    assert_eq!(driver.said(), []);
    driver.passes(Duration::from_millis(1));
    let said = driver.said();
    is_sent_to_b(&driver, &said[0].1);
}
