// SPDX-License-Identifier: Apache-2.0
//! Transfers that a client sends without waiting for the broker's attach or credit.

use hind_amqp::codec::Transfer;
use hind_model::command::Command;
use hind_model::event::Refusal;

use crate::talk::{Talk, detach, sends_to, text, ticket, transfer};

fn settled(id: u32) -> Transfer<'static> {
    Transfer {
        settled: true,
        ..transfer(id)
    }
}

fn sends(commands: &[Command]) -> usize {
    let is_send = |command: &&Command| matches!(command, Command::Send(..));
    commands.iter().filter(is_send).count()
}

#[test]
fn transfers_between_a_pipelined_attach_and_detach_are_taken() {
    let mut talk = Talk::begun();
    talk.says(&sends_to("orders", 0));
    talk.sends(&settled(0), &text("x"));
    talk.sends(&transfer(1), &text("y"));
    talk.says(&detach(0, true));
    assert_eq!(sends(&talk.agrees()), 2);
    talk.hears(["attach", "flow", "detach closed !error", "disposition"]);
}

#[test]
fn pre_settled_transfers_beyond_the_credit_wait_until_the_address_has_room() {
    let mut talk = Talk::sending();
    for id in 0..1_010 {
        talk.sends(&settled(id), &text("x"));
    }
    let asked = talk.asked();
    assert_eq!(sends(&asked), 1_000);
    talk.hears([]);
    talk.done(asked.iter().find_map(ticket));
    assert_eq!(sends(&talk.asked()), 10);
}

#[test]
fn a_transfer_behind_a_refused_attach_is_discarded_and_the_session_goes_on() {
    let mut talk = Talk::begun();
    talk.says(&sends_to("orders", 0));
    talk.sends(&settled(0), &text("x"));
    let attach = ticket(&talk.asked_one());
    talk.refuse(attach, Refusal::AddressMissing("orders".into()));
    talk.hears(["attach !target", "detach closed error=amqp:not-found"]);
    assert!(talk.asked_sends().is_empty());
    talk.attach(&sends_to("others", 1));
}
