// SPDX-License-Identifier: Apache-2.0
//! The topology and the redirects that the clients of a replicated pair are sent.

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

/// The topology of a pair whose brokers are on the hosts `active` and `backup`.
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
    driver.sends_packet(0, Packet::SubscribeTopology(subscribe));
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
fn a_client_is_sent_both_brokers_in_the_topology_form_of_its_version() {
    for (version, form) in [
        (124, "CLUSTER_TOPOLOGY_V2"),
        (128, "CLUSTER_TOPOLOGY_V3"),
        (136, "CLUSTER_TOPOLOGY_V4"),
    ] {
        let mut driver = Driver::new();
        driver.version = Version::spoken_with(version);
        driver.notify(served_by("a", "b", 1, true));
        driver.sends(b"ARTEMIS");
        subscribes(&mut driver);
        let output = driver.output();
        let [(0, packet @ Packet::ClusterTopology(topology))] = &output[..] else {
            panic!("expected the topology: {output:?}");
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
    driver.notify(served_by("a", "b", 1, true));
    driver.sends(b"ARTEMIS");
    subscribes(&mut driver);
    let mut recreate = create_session(Mode::Auto);
    recreate.version = Version::NEWEST.number();
    driver.sends_packet(1, Packet::CreateSession(Box::new(recreate)));
    driver.logs_in();
    driver.output();
    driver.notify(served_by("a", "c", 2, true));
    assert_eq!(driver.output()[0].1.kind().name(), "CLUSTER_TOPOLOGY_V3");
}

#[test]
fn a_subscriber_is_sent_the_topology_again_only_when_it_changes() {
    let mut driver = Driver::new();
    driver.notify(served_by("a", "b", 1, true));
    driver.sends(b"ARTEMIS");
    subscribes(&mut driver);
    driver.output();
    driver.notify(served_by("a", "b", 1, true));
    assert_eq!(driver.output(), []);
    driver.notify(served_by("a", "c", 2, true));
    let output = driver.output();
    let [(0, Packet::ClusterTopology(topology))] = &output[..] else {
        panic!("expected the topology: {output:?}");
    };
    assert_eq!(hosts(topology), ("a:61616".into(), "c:61616".into(), false));
}

/// Asserts that the packet is a disconnect that redirects the client to `b`.
#[track_caller]
fn assert_redirected_to_b(driver: &Driver, output: &Packet) {
    let Packet::DisconnectV3(notice) = output else {
        panic!("expected a disconnect: {output:?}");
    };
    let DisconnectV3 {
        reason,
        target_connector,
        ..
    } = &**notice;
    assert_eq!(*reason, reason::REDIRECT);
    let target = TransportConfiguration::tcp("b:61616", "b", 61616);
    assert_eq!(target_connector.as_ref(), Some(&target));
    assert_eq!(driver.close, Some(Close::Orderly));
}

#[test]
fn a_passive_broker_redirects_clients_whatever_their_first_request() {
    let mut driver = Driver::new();
    driver.notify(served_by("b", "a", 1, false));
    driver.sends(b"ARTEMIS");
    subscribes(&mut driver);
    let output = driver.output();
    assert_eq!(output.len(), 3);
    assert!(matches!(&output[0].1, Packet::ClusterTopology(it) if hosts(it).0 == "b:61616"));
    assert_redirected_to_b(&driver, &output[1].1);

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
        driver.notify(served_by("b", "a", 1, false));
        driver.sends(b"ARTEMIS");
        driver.sends_packet(1, first);
        let output = driver.output();
        assert_redirected_to_b(&driver, &output[0].1);
        // A blocked call waits for its response even after a disconnect: `wrong-stop-a-first` took a minute.
        assert!(matches!(&output[1], (1, Packet::Exception(it)) if it.code == code::UNBLOCKED));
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
        driver.notify(served_by("a", "b", 1, is_active));
        driver.sends(CONNECT);
        let output = driver.output();
        let Some((1, Packet::CheckForFailoverReply(reply))) = output.last() else {
            panic!("expected the reply: {output:?}");
        };
        assert_eq!((reply.ok_to_failover, &driver.close), (is_active, &None));
    }
}

#[test]
fn a_connect_at_a_broker_that_stops_is_declined_and_then_redirected() {
    let mut driver = Driver::new();
    driver.notify(served_by("b", "a", 2, false));
    driver.notify(Event::Stopping);
    driver.sends(CONNECT);
    let output = driver.output();
    let [(1, Packet::CheckForFailoverReply(reply)), (0, notice)] = &output[..] else {
        panic!("expected the reply and a disconnect: {output:?}");
    };
    assert!(!reply.ok_to_failover);
    assert_redirected_to_b(&driver, notice);
}

#[test]
fn while_the_active_broker_is_unknown_clients_are_redirected_to_the_peer() {
    let mut driver = Driver::new();
    let Event::Topology(topology) = served_by("a", "b", 1, false) else {
        unreachable!("it is one");
    };
    let unknown = Topology {
        active: None,
        ..(*topology).clone()
    };
    driver.notify(Event::Topology(Arc::new(unknown)));
    driver.sends(b"ARTEMIS");
    driver.sends_packet(1, reconnects());
    let output = driver.output();
    assert_redirected_to_b(&driver, &output[0].1);
}

#[test]
fn a_broker_that_hands_over_redirects_its_clients_to_its_peer() {
    let mut driver = Driver::session(Mode::Auto);
    driver.notify(served_by("a", "b", 1, true));
    driver.notify(served_by("b", "a", 2, false));
    assert_eq!(driver.output(), []);
    driver.passes(Duration::from_secs(1));
    driver.notify(Event::Stopping);
    let output = driver.output();
    assert_redirected_to_b(&driver, &output[0].1);
}

/// A reconnecting client makes one call after the other, and waits 30 s for each.
#[test]
fn a_reconnecting_client_is_redirected_at_its_next_call_or_after_a_grace_period() {
    let comes = || {
        let mut driver = Driver::new();
        driver.notify(served_by("a", "b", 1, true));
        driver.sends(b"ARTEMIS");
        driver.sends_packet(1, reconnects());
        assert_eq!(driver.output().len(), 1);
        driver.notify(served_by("b", "a", 2, false));
        driver.notify(Event::Stopping);
        assert_eq!(driver.output(), []);
        driver
    };
    let mut driver = comes();
    driver.sends_packet(
        1,
        Packet::CreateSession(Box::new(create_session(Mode::Auto))),
    );
    let output = driver.output();
    assert_redirected_to_b(&driver, &output[0].1);
    assert!(matches!(&output[1], (1, Packet::Exception(_))));

    // Without a session it is on its way to ask for one: closed meanwhile, it would wait 30 s for the answer.
    let mut driver = comes();
    driver.passes(Duration::from_millis(1_499));
    assert_eq!(driver.output(), []);
    driver.passes(Duration::from_millis(1));
    let output = driver.output();
    assert_redirected_to_b(&driver, &output[0].1);
}
