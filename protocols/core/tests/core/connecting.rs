// SPDX-License-Identifier: Apache-2.0
//! The handshake, the login, the connection TTL and the end of a connection.

use std::time::Duration;

use hind_core::codec::packet::connection::{Ping, code};
use hind_core::codec::packet::topology::{ClusterTopology, Member, SubscribeTopology};
use hind_core::codec::{Form, Packet, Version};
use hind_model::command::{Command, SessionCommand};
use hind_model::event::{Event, Refusal};
use hind_model::id::Ticket;
use hind_model::protocol::{Close, Connection as _};

use crate::driver::{Driver, Mode, SESSION, create_session};
use crate::recordings;

/// Replays the recorded bytes of each client version up to its first session.
#[test]
fn recorded_clients_of_all_versions_find_a_broker_and_a_session() {
    for recording in recordings::all() {
        let opens = |from_client: bool, kind: &str| {
            recording.frames.iter().position(|frame| {
                let packet = recordings::decode(&frame.bytes, recording.version);
                frame.from_client == from_client
                    && packet.is_ok_and(|packet| packet.kind().name().starts_with(kind))
            })
        };
        let Some(created) = opens(false, "CREATESESSION_RESP") else {
            continue;
        };
        let mut driver = Driver::new();
        driver.version = recording.version;
        driver.sends(b"ARTEMIS");
        for frame in recording.frames[..created]
            .iter()
            .filter(|frame| frame.from_client)
        {
            driver.sends(&frame.bytes);
            if driver.machine.paused() {
                // The client tries to reattach a session.
                driver.search_fails();
            }
        }
        let known = driver
            .output()
            .iter()
            .filter(|(channel, packet)| {
                *channel == 0 && packet.kind().name().starts_with("CLUSTER_TOPOLOGY")
            })
            .count();
        assert_eq!(
            known,
            usize::from(opens(true, "SUBSCRIBE_TOPOLOGY").is_some()),
            "{}",
            recording.name
        );
        driver.logs_in();
        let output = driver.output();
        assert!(
            matches!(output[..], [(1, Packet::CreateSessionResponse(_))]),
            "{}: {output:?}",
            recording.name
        );
    }
}

#[test]
fn a_ping_is_echoed_and_sets_the_connection_ttl() {
    let mut driver = Driver::new();
    let ping = Packet::Ping(Ping {
        connection_ttl: 5_000,
    });
    driver.sends(b"ARTEMIS");
    driver.sends_packet(0, ping.clone());
    assert_eq!(driver.output(), [(0, ping)]);
    driver.passes(Duration::from_millis(4_999));
    assert_eq!(driver.close, None);
    driver.passes(Duration::from_millis(1));
    assert!(matches!(driver.close, Some(Close::Refused(_))));
}

/// A client does not connect before it has seen the last of the topology. [C]
#[test]
fn a_standalone_broker_sends_a_topology_of_one_node() {
    let mut driver = Driver::new();
    let subscribe = SubscribeTopology {
        cluster_connection: false,
        client_version: Form(Some(136)),
    };
    driver.sends(b"ARTEMIS");
    driver.sends_packet(0, Packet::SubscribeTopology(subscribe));
    let alone = ClusterTopology {
        node_id: "node-1".to_owned(),
        unique_event_id: Form(Some(driver.now.wall as i64)),
        member: Some(Member {
            primary: None,
            backup: None,
            last: true,
        }),
        backup_group_name: Form(Some(None)),
        scale_down_group_name: Form(Some(None)),
        server_version: Form(Some(136)),
    };
    assert_eq!(
        driver.output(),
        [(0, Packet::ClusterTopology(Box::new(alone)))]
    );
}

#[track_caller]
fn exception(driver: &mut Driver) -> i32 {
    match &driver.output()[..] {
        [(1, Packet::Exception(exception))] => exception.code,
        other => panic!("expected an exception: {other:?}"),
    }
}

#[test]
fn a_failed_login_gets_a_security_exception_and_may_be_retried() {
    let mut driver = Driver::new();
    driver.sends(b"ARTEMIS");
    driver.sends_packet(
        1,
        Packet::CreateSession(Box::new(create_session(Mode::Auto))),
    );
    assert_eq!(
        driver.login().credentials.password.as_deref(),
        Some("secret")
    );
    let user = Some("guest".to_owned());
    driver.refuse(
        Some(Ticket(0)),
        Refusal::NotAuthenticated {
            user,
            subject: None,
        },
    );
    assert_eq!(exception(&mut driver), code::SECURITY_EXCEPTION);
    assert_eq!((driver.asked(), driver.close.take()), (vec![], None));
    driver.creates_session(Mode::Auto, -1);
}

#[test]
fn an_unsupported_version_and_a_channel_in_use_are_refused() {
    let mut driver = Driver::session(Mode::Auto);
    driver.sends_packet(
        1,
        Packet::CreateSession(Box::new(create_session(Mode::Auto))),
    );
    assert_eq!(exception(&mut driver), code::ILLEGAL_STATE);
    let mut too_old = create_session(Mode::Auto);
    (too_old.channel, too_old.version) = (11, Version::OLDEST.number() - 1);
    driver.sends_packet(1, Packet::CreateSession(Box::new(too_old)));
    assert_eq!(
        exception(&mut driver),
        code::INCOMPATIBLE_CLIENT_SERVER_VERSIONS
    );
}

#[test]
fn a_second_session_waits_for_the_login_of_the_first() {
    let mut driver = Driver::new();
    driver.sends(b"ARTEMIS");
    let mut second = create_session(Mode::Auto);
    second.channel = 11;
    driver.sends_packet(
        1,
        Packet::CreateSession(Box::new(create_session(Mode::Auto))),
    );
    driver.sends_packet(1, Packet::CreateSession(Box::new(second)));
    assert!(driver.machine.paused());
    driver.logs_in();
    assert!(!driver.machine.paused());
    driver.logs_in();
    assert_eq!(driver.output().len(), 2);
}

#[test]
fn closing_a_session_is_answered_after_the_engine_has_closed_it() {
    let mut driver = Driver::session(Mode::Auto);
    driver.sends_packet(SESSION, Packet::CloseSession(()));
    let asked = driver.asked();
    let [Command::Session(_, SessionCommand::Close(ticket))] = &asked[..] else {
        panic!("expected the session to be closed: {asked:?}");
    };
    assert_eq!(driver.output(), []);
    driver.done(*ticket);
    assert!(matches!(driver.answer(), Packet::NullResponse(_)));
    driver.sends_packet(SESSION, Packet::CloseSession(()));
    assert_eq!(driver.asked(), [], "the channel is unknown now");
}

#[test]
fn a_broker_that_stops_sends_a_disconnect() {
    let mut driver = Driver::session(Mode::Auto);
    driver.passes(Duration::from_secs(1));
    driver.notify(Event::Stopping);
    assert!(matches!(
        driver.output()[..],
        [(0, Packet::DisconnectV3(_)), (1, Packet::Exception(_))]
    ));
    assert_eq!(driver.close, Some(Close::Orderly));
}

#[test]
fn the_first_expired_token_of_an_open_session_closes_the_connection_even_while_it_is_detached() {
    let second = Duration::from_secs(1);
    for is_detached in [false, true] {
        let mut driver = Driver::new();
        driver.sends(b"ARTEMIS");
        for (channel, seconds) in [
            (SESSION, Some(5)),
            (11, Some(20)),
            (12, Some(10)),
            (13, None),
        ] {
            let mut create = create_session(Mode::Auto);
            (create.channel, create.name) = (channel, channel.to_string());
            create.password = Some("t".repeat(32 << 10));
            create.confirmation_window = 1024;
            driver.sends_packet(1, Packet::CreateSession(Box::new(create)));
            assert!(!format!("{:?}", driver.machine).contains("tttt"));
            if let Some(seconds) = seconds {
                driver.limit_login(seconds * second);
            }
            driver.logs_in();
        }
        driver.asked();
        driver.sends_packet(SESSION, Packet::CloseSession(()));
        let Command::Session(_, SessionCommand::Close(ticket)) = driver.asked_one() else {
            panic!("expected the session to be closed");
        };
        driver.done(ticket);
        assert!(!is_detached || driver.breaks());
        driver.passes(9 * second);
        assert_eq!(driver.close, None);
        driver.passes(second);
        assert!(matches!(&driver.close, Some(Close::Refused(why)) if why.contains("has expired")));
    }
}
