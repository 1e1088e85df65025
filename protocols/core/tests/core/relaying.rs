// SPDX-License-Identifier: Apache-2.0
//! Which clients a passive broker relays, and what they are sent on the way.

use bytes::BytesMut;
use hind_core::cluster::node_from_topology;
use hind_core::codec::packet::connection::Ping;
use hind_core::codec::packet::topology::{CheckForFailover, SubscribeTopology};
use hind_core::codec::{Dialect, Form, Frame, Packet, Version};
use hind_core::relay::{ActiveBroker, FirstRequest, RelayHandshake};

use crate::driver::{Driver, Mode, create_session};
use crate::failing_over::served_by;

const PING: Packet = Packet::Ping(Ping {
    connection_ttl: 60_000,
});

fn subscribe(cluster_connection: bool) -> Packet {
    Packet::SubscribeTopology(SubscribeTopology {
        cluster_connection,
        client_version: Form(Some(Version::NEWEST.number())),
    })
}

fn create() -> Packet {
    Packet::CreateSession(Box::new(create_session(Mode::Auto)))
}

fn opening(packets: &[(i64, Packet)]) -> BytesMut {
    let mut bytes = BytesMut::from(&b"ARTEMIS"[..]);
    for (channel, packet) in packets {
        packet.encode(*channel, Version::NEWEST, &mut bytes);
    }
    bytes
}

/// What a probe finds at a broker of the pair in which `a` serves.
fn probe(is_active: bool) -> Option<ActiveBroker> {
    let mut driver = Driver::new();
    driver.notify(served_by("a", "b", 1, is_active));
    driver.sends(&ActiveBroker::probe(Dialect::Artemis));
    let mut answer = BytesMut::new();
    driver.output()[0].1.encode(0, Version::NEWEST, &mut answer);
    let frame = Frame::take(&mut answer, usize::MAX).expect("a frame");
    ActiveBroker::from_answer(&frame.expect("whole"))
}

#[test]
fn the_first_request_is_recognised_behind_pings() {
    let check = Packet::CheckForFailover(CheckForFailover { node_id: None });
    for (packets, expected) in [
        (vec![(0, PING)], None),
        (
            vec![(0, PING), (0, subscribe(false))],
            Some(FirstRequest::Topology),
        ),
        (
            vec![(0, PING), (1, check)],
            Some(FirstRequest::FailoverCheck),
        ),
        (vec![(0, subscribe(true))], Some(FirstRequest::Other)),
        (
            vec![(0, subscribe(false)), (1, create())],
            Some(FirstRequest::Other),
        ),
        (vec![(0, PING); 200], Some(FirstRequest::Other)),
    ] {
        assert_eq!(
            FirstRequest::of(&opening(&packets)),
            expected,
            "{packets:?}"
        );
    }
    let whole = opening(&[(0, PING), (0, subscribe(false))]);
    for end in 0..whole.len() {
        assert_eq!(FirstRequest::of(&whole[..end]), None, "{end} bytes");
    }
}

#[test]
fn only_the_active_broker_passes_a_probe() {
    assert_eq!(probe(false), None);
    let active = probe(true).expect("active");
    assert_eq!((&*active.node_id, &*active.address), ("node", "a:61616"));
    let shifted = active.clone().with_port_offset(1).expect("a port");
    assert_eq!(
        (&*shifted.address, shifted.backup.as_deref()),
        ("a:61617", Some("b:61617"))
    );
    assert_eq!(active.with_port_offset(10_000), None);
}

#[test]
fn a_relayed_client_learns_its_failover_target_between_two_frames() {
    let sent = opening(&[(0, PING), (0, subscribe(false)), (1, create())]);
    let mut handshake = RelayHandshake::new(probe(true).expect("active"), 40);
    let mut from_active = opening(&[(0, PING), (0, PING)]).split_off(7);
    from_active.truncate(from_active.len() - 1);
    let forwarded = handshake.receive_from_active(&mut from_active);
    assert_eq!((forwarded, from_active.len()), (Ok(()), 20));
    let (mut input, mut bytes) = (BytesMut::new(), sent.iter());
    while !handshake.receive_from_client(&mut input).expect("valid") {
        input.extend([bytes.next().expect("it ends at the session request")]);
    }
    input.extend(bytes);
    assert_eq!([&handshake.to_active[..], &input].concat(), sent);

    let mut members = Vec::new();
    while let Some(frame) = Frame::take(&mut handshake.to_client, usize::MAX).expect("frames") {
        if let Ok(Packet::ClusterTopology(news)) = Packet::decode(&frame, Version::NEWEST) {
            let member = node_from_topology(*news);
            assert_eq!(&*member.node_id, "node@b:61616");
            members.push((member.event, member.active, member.backup));
        }
    }
    let (a, b) = (Some("a:61616".into()), Some("b:61616".into()));
    assert_eq!(
        members,
        [(40, b.clone(), a.clone()), (41, a, b), (42, None, None)]
    );
}

#[test]
fn a_changed_byte_is_refused_or_forwarded_as_it_is() {
    let valid = opening(&[(0, PING), (0, subscribe(false)), (1, create())]);
    let active = probe(true).expect("active");
    for (at, value) in (0..valid.len()).flat_map(|at| [0, 1, 0x7f, 0xff].map(|it| (at, it))) {
        let mut sent = valid.clone();
        sent[at] = value;
        FirstRequest::of(&sent);
        let (mut handshake, mut input) = (RelayHandshake::new(active.clone(), 0), sent.clone());
        if handshake.receive_from_client(&mut input).is_ok() {
            assert_eq!([&handshake.to_active[..], &input].concat(), sent, "{at}");
        }
    }
}
