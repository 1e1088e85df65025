// SPDX-License-Identifier: Apache-2.0
//! How a connection begins and ends.

use std::time::Duration;

use hind_core::codec::packet::connection::{Ping, code};
use hind_core::codec::packet::topology::{ClusterTopology, Member, SubscribeTopology};
use hind_core::codec::{Form, Packet, Version};
use hind_model::command::{Command, SessionCommand};
use hind_model::event::{Event, Refusal};
use hind_model::id::Ticket;
use hind_model::protocol::{Close, Connection as _};

use crate::recordings;
use crate::talk::{Mode, SESSION, Talk, create_session};

/// What a client of every generation says until its first session is there, in the bytes it said it in.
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
        let mut talk = Talk::new();
        talk.version = recording.version;
        talk.sends(b"ARTEMIS");
        for frame in recording.frames[..created]
            .iter()
            .filter(|frame| frame.from_client)
        {
            talk.sends(&frame.bytes);
            if talk.machine.paused() {
                // It has lost a connection before.
                talk.is_told_that_nobody_has_it();
            }
        }
        let known = talk
            .said()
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
        talk.let_in();
        let said = talk.said();
        assert!(
            matches!(said[..], [(1, Packet::CreateSessionResponse(_))]),
            "{}: {said:?}",
            recording.name
        );
    }
}

#[test]
fn a_ping_is_answered_by_the_same_and_says_how_long_the_next_silence_may_be() {
    let mut talk = Talk::new();
    let ping = Packet::Ping(Ping {
        connection_ttl: 5_000,
    });
    talk.sends(b"ARTEMIS");
    talk.says(0, ping.clone());
    assert_eq!(talk.said(), [(0, ping)]);
    talk.passes(Duration::from_millis(4_999));
    assert_eq!(talk.close, None);
    talk.passes(Duration::from_millis(1));
    assert!(matches!(talk.close, Some(Close::Refused(_))));
}

/// A client does not connect before it has seen the last of the topology. [C]
#[test]
fn a_broker_that_is_alone_is_all_of_the_topology() {
    let mut talk = Talk::new();
    let subscribe = SubscribeTopology {
        cluster_connection: false,
        client_version: Form(Some(136)),
    };
    talk.sends(b"ARTEMIS");
    talk.says(0, Packet::SubscribeTopology(subscribe));
    let alone = ClusterTopology {
        node_id: "node-1".to_owned(),
        unique_event_id: Form(Some(talk.now.wall as i64)),
        member: Some(Member {
            primary: None,
            backup: None,
            last: true,
        }),
        backup_group_name: Form(Some(None)),
        scale_down_group_name: Form(Some(None)),
        server_version: Form(Some(136)),
    };
    assert_eq!(talk.said(), [(0, Packet::ClusterTopology(Box::new(alone)))]);
}

#[track_caller]
fn exception(talk: &mut Talk) -> i32 {
    match &talk.said()[..] {
        [(1, Packet::Exception(exception))] => exception.code,
        other => panic!("expected an exception: {other:?}"),
    }
}

#[test]
fn who_is_not_let_in_hears_why_and_may_try_again() {
    let mut talk = Talk::new();
    talk.sends(b"ARTEMIS");
    talk.says(
        1,
        Packet::CreateSession(Box::new(create_session(Mode::Auto))),
    );
    assert_eq!(talk.login().password.as_deref(), Some("secret"));
    let user = Some("guest".to_owned());
    talk.refuse(
        Some(Ticket(0)),
        Refusal::NotAuthenticated {
            user,
            subject: None,
        },
    );
    assert_eq!(exception(&mut talk), code::SECURITY_EXCEPTION);
    assert_eq!((talk.asked(), talk.close.take()), (vec![], None));
    talk.creates_session(Mode::Auto, -1);
}

#[test]
fn strangers_and_channels_in_use_are_refused() {
    let mut talk = Talk::session(Mode::Auto);
    talk.says(
        1,
        Packet::CreateSession(Box::new(create_session(Mode::Auto))),
    );
    assert_eq!(exception(&mut talk), code::ILLEGAL_STATE);
    let mut stranger = create_session(Mode::Auto);
    (stranger.channel, stranger.version) = (11, Version::OLDEST.number() - 1);
    talk.says(1, Packet::CreateSession(Box::new(stranger)));
    assert_eq!(
        exception(&mut talk),
        code::INCOMPATIBLE_CLIENT_SERVER_VERSIONS
    );
}

#[test]
fn a_second_session_waits_for_the_login_of_the_first() {
    let mut talk = Talk::new();
    talk.sends(b"ARTEMIS");
    let mut second = create_session(Mode::Auto);
    second.channel = 11;
    talk.says(
        1,
        Packet::CreateSession(Box::new(create_session(Mode::Auto))),
    );
    talk.says(1, Packet::CreateSession(Box::new(second)));
    assert!(talk.machine.paused());
    talk.let_in();
    assert!(!talk.machine.paused());
    talk.let_in();
    assert_eq!(talk.said().len(), 2);
}

#[test]
fn a_session_is_closed_when_the_engine_says_so() {
    let mut talk = Talk::session(Mode::Auto);
    talk.says(SESSION, Packet::CloseSession(()));
    let asked = talk.asked();
    let [Command::Session(_, SessionCommand::Close(ticket))] = &asked[..] else {
        panic!("expected the session to be closed: {asked:?}");
    };
    assert_eq!(talk.said(), []);
    talk.done(*ticket);
    assert!(matches!(talk.answer(), Packet::NullResponse(_)));
    talk.says(SESSION, Packet::CloseSession(()));
    assert_eq!(talk.asked(), [], "the channel is unknown now");
}

#[test]
fn a_broker_that_stops_says_good_bye() {
    let mut talk = Talk::session(Mode::Auto);
    talk.passes(Duration::from_secs(1));
    talk.tell(Event::Stopping);
    assert!(matches!(
        talk.said()[..],
        [(0, Packet::DisconnectV3(_)), (1, Packet::Exception(_))]
    ));
    assert_eq!(talk.close, Some(Close::Orderly));
}
