// SPDX-License-Identifier: Apache-2.0
//! Sessions with a confirmation window go on over another connection.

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
    driver.says(SESSION, create_consumer(0, false));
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
    driver.said();
    driver
}

#[test]
fn a_client_that_comes_back_is_sent_what_it_has_missed_and_nothing_twice() {
    let mut driver = consuming();
    driver.deliver(text("0, received"));
    driver.deliver(text("1, on its way when the connection broke"));
    let before = driver.said();
    assert!(driver.breaks(), "the machine waits for the client");
    driver.deliver(text("2, while it was away"));
    assert_eq!(driver.said(), []);
    driver.comes_back();
    driver.says(1, reattach(0));
    let said = driver.said();
    assert_eq!(said[0], response(1, true));
    assert_eq!((said.len(), &said[1]), (3, &before[1]));
    assert_eq!(driver.asked(), [], "the engine knows nothing of it");
    driver.deliver(text("3"));
    assert_eq!(driver.said().len(), 1);
}

/// It would send it again, and it would be done twice.
#[test]
fn a_client_that_comes_back_waits_until_what_it_has_asked_before_is_done() {
    let mut driver = consuming();
    let id = driver.deliver(text("a"));
    driver.says(
        SESSION,
        Packet::Acknowledge(Acknowledge {
            consumer_id: 0,
            message_id: id,
            requires_response: true,
        }),
    );
    let ticket = driver.settled().ticket;
    driver.said();
    assert!(driver.breaks());
    driver.comes_back();
    driver.says(1, reattach(0));
    assert_eq!(driver.said(), []);
    driver.done(ticket);
    let said = driver.said();
    assert_eq!(said[0], response(2, true));
    assert!(matches!(said[1..], [(SESSION, Packet::NullResponse(_))]));
}

/// Sessions share the tickets of their connection. Found by the simulator: the client was never answered.
#[test]
fn a_session_is_found_again_though_the_last_answer_was_for_another() {
    let mut driver = consuming();
    let mut other = create_session(Mode::Auto);
    (other.channel, other.name) = (SESSION + 1, "other".to_owned());
    driver.says(1, Packet::CreateSession(Box::new(other)));
    driver.let_in();
    driver.asked();
    let message_id = driver.deliver(text("a"));
    driver.says(SESSION + 1, Packet::StopSession(()));
    let asked = driver.asked();
    let [Command::Session(_, SessionCommand::Stop(slow))] = asked[..] else {
        panic!("expected that the other session is stopped: {asked:?}");
    };
    driver.says(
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
    driver.said();
    assert!(driver.breaks());
    driver.comes_back();
    driver.says(1, reattach(0));
    assert_eq!(driver.said()[0], response(2, true));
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
fn a_client_that_does_not_come_back_is_given_up_after_its_time() {
    let mut driver = consuming();
    assert!(driver.breaks());
    driver.passes(Duration::from_secs(59));
    assert_eq!(driver.close, None);
    driver.passes(Duration::from_secs(1));
    assert!(matches!(driver.close, Some(Close::Refused(_))));
}

#[test]
fn a_session_that_nobody_has_is_created_anew() {
    let mut driver = Driver::new();
    driver.sends(b"ARTEMIS");
    driver.says(1, reattach(-1));
    assert_eq!(driver.said(), [], "another machine may have it");
    driver.is_told_that_nobody_has_it();
    assert_eq!(driver.said(), [response(-1, false)]);
    driver.creates_session(Mode::Auto, WINDOW);
}
