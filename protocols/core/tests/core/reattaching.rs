// SPDX-License-Identifier: Apache-2.0
//! Reattachment of sessions that have a confirmation window.

use std::time::Duration;

use hind_core::codec::Packet;
use hind_core::codec::packet::consumer::Acknowledge;
use hind_core::codec::packet::session::{ReattachSession, ReattachSessionResponse};
use hind_model::command::{Command, ConsumerCommand, SessionCommand};
use hind_model::protocol::Close;

use crate::driver::{Driver, Mode, SESSION, create_consumer, create_session, text};

const WINDOW: i32 = 1 << 20;

fn reattach(last: i32) -> Packet {
    Packet::ReattachSession(ReattachSession {
        name: create_session(Mode::Auto).name,
        last_confirmed_command_id: last,
    })
}

fn response(last: i32, reattached: bool) -> (i64, Packet) {
    let response = ReattachSessionResponse {
        last_confirmed_command_id: last,
        reattached,
    };
    (1, Packet::ReattachSessionResponse(response))
}

/// A session with a window and a consumer: two packets have arrived, and none has been sent that counts.
fn consuming() -> Driver {
    let mut driver = Driver::new();
    driver.sends(b"ARTEMIS");
    driver.creates_session(Mode::Auto, WINDOW);
    driver.sends_packet(SESSION, create_consumer(0, false));
    let asked = driver.asked();
    let [
        Command::Consumer(_, ConsumerCommand::Open(open)),
        Command::Resource(_, _, query),
    ] = &asked[..]
    else {
        panic!("expected a consumer: {asked:?}");
    };
    driver.done(Some(open.ticket));
    driver.done(Some(*query));
    driver.credits(-1);
    driver.asked();
    driver.output();
    driver
}

#[test]
fn a_reattached_client_is_resent_exactly_the_packets_that_it_missed() {
    let mut driver = consuming();
    driver.deliver(text("0, received"));
    driver.deliver(text("1, on its way when the connection broke"));
    let before = driver.output();
    assert!(driver.breaks(), "the machine waits for the client");
    driver.deliver(text("2, while it was away"));
    assert_eq!(driver.output(), []);
    driver.comes_back();
    driver.sends_packet(1, reattach(0));
    let output = driver.output();
    assert_eq!(output[0], response(1, true));
    assert_eq!((output.len(), &output[1]), (3, &before[1]));
    assert_eq!(driver.asked(), [], "the engine knows nothing of it");
    driver.deliver(text("3"));
    assert_eq!(driver.output().len(), 1);
}

/// Otherwise the client would resend the request, and it would take effect twice.
#[test]
fn reattachment_waits_for_the_requests_of_the_old_connection() {
    let mut driver = consuming();
    let id = driver.deliver(text("a"));
    driver.sends_packet(
        SESSION,
        Packet::Acknowledge(Acknowledge {
            consumer_id: 0,
            message_id: id,
            requires_response: true,
        }),
    );
    let ticket = driver.settled().ticket;
    driver.output();
    assert!(driver.breaks());
    driver.comes_back();
    driver.sends_packet(1, reattach(0));
    assert_eq!(driver.output(), []);
    driver.done(ticket);
    let output = driver.output();
    assert_eq!(output[0], response(2, true));
    assert!(matches!(output[1..], [(SESSION, Packet::NullResponse(_))]));
}

/// Sessions share the tickets of their connection. Found by the simulator: the client was never answered.
#[test]
fn a_session_reattaches_although_the_last_reply_was_for_another_session() {
    let mut driver = consuming();
    let mut other = create_session(Mode::Auto);
    (other.channel, other.name) = (SESSION + 1, "other".to_owned());
    driver.sends_packet(1, Packet::CreateSession(Box::new(other)));
    driver.logs_in();
    driver.asked();
    let message_id = driver.deliver(text("a"));
    driver.sends_packet(SESSION + 1, Packet::StopSession(()));
    let asked = driver.asked();
    let [Command::Session(_, SessionCommand::Stop(slow))] = asked[..] else {
        panic!("expected that the other session is stopped: {asked:?}");
    };
    driver.sends_packet(
        SESSION,
        Packet::Acknowledge(Acknowledge {
            consumer_id: 0,
            message_id,
            requires_response: true,
        }),
    );
    let quick = driver.settled().ticket;
    driver.done(quick);
    driver.done(slow);
    driver.output();
    assert!(driver.breaks());
    driver.comes_back();
    driver.sends_packet(1, reattach(0));
    assert_eq!(driver.output()[0], response(2, true));
}

/// What it had counts as an attempt, so that a message that kills its consumers ends among the dead letters.
#[test]
fn a_session_without_a_window_is_lost_with_its_connection() {
    let mut driver = Driver::session(Mode::Auto);
    assert!(!driver.breaks());
    assert!(matches!(
        driver.asked()[..],
        [Command::Session(_, SessionCommand::Lose)]
    ));
}

#[test]
fn a_detached_session_is_closed_after_the_connection_ttl() {
    let mut driver = consuming();
    assert!(driver.breaks());
    driver.passes(Duration::from_secs(59));
    assert_eq!(driver.close, None);
    driver.passes(Duration::from_secs(1));
    assert!(matches!(driver.close, Some(Close::Refused(_))));
}

#[test]
fn reattaching_an_unknown_session_fails_and_a_new_one_can_be_created() {
    let mut driver = Driver::new();
    driver.sends(b"ARTEMIS");
    driver.sends_packet(1, reattach(-1));
    assert_eq!(driver.output(), [], "another machine may have it");
    driver.search_fails();
    assert_eq!(driver.output(), [response(-1, false)]);
    driver.creates_session(Mode::Auto, WINDOW);
}
