// SPDX-License-Identifier: Apache-2.0
//! Transfers that a client sends without waiting for the broker's attach or credit.

use hind_amqp::codec::Transfer;
use hind_model::command::Command;
use hind_model::event::Refusal;

use crate::driver::{Driver, detach, sends_to, text, ticket, transfer};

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
    let mut driver = Driver::begun();
    driver.sends_frame(&sends_to("orders", 0));
    driver.sends(&settled(0), &text("x"));
    driver.sends(&transfer(1), &text("y"));
    driver.sends_frame(&detach(0, true));
    assert_eq!(sends(&driver.completes_all()), 2);
    driver.expects(["attach", "flow", "detach closed !error", "disposition"]);
}

#[test]
fn pre_settled_transfers_beyond_the_credit_wait_until_the_address_has_room() {
    let mut driver = Driver::sending();
    for id in 0..1_010 {
        driver.sends(&settled(id), &text("x"));
    }
    let asked = driver.asked();
    assert_eq!(sends(&asked), 1_000);
    driver.expects([]);
    driver.done(asked.iter().find_map(ticket));
    assert_eq!(sends(&driver.asked()), 10);
}

#[test]
fn a_transfer_behind_a_refused_attach_is_discarded_and_the_session_goes_on() {
    let mut driver = Driver::begun();
    driver.sends_frame(&sends_to("orders", 0));
    driver.sends(&settled(0), &text("x"));
    let attach = ticket(&driver.asked_one());
    driver.refuse(attach, Refusal::AddressMissing("orders".into()));
    driver.expects(["attach !target", "detach closed error=amqp:not-found"]);
    assert!(driver.submitted_sends().is_empty());
    driver.attach(&sends_to("others", 1));
}
