// SPDX-License-Identifier: Apache-2.0
//! Routing errors on an anonymous relay: "Using the AMQP Anonymous Terminus for Message Routing 1.0", section 2.2.2.

use hind_amqp::codec::{Attach, Source, Symbols, TargetOrCoordinator, Transfer};
use hind_model::command::{Command, TransactionCommand, UploadCommand};
use hind_model::event::Refusal;

use crate::driver::{Driver, part, sends_to, source, target, text, transfer};
use crate::transactions::{DECLARE, ONE, asks, coordinates, posts, value};

const ACCEPTED_ONLY: &[&str] = &["amqp:accepted:list"];
const DETACHED: &str = "detach handle=0 closed error=amqp:not-found info=[delivery-tag:tag]";

/// A client with an anonymous relay on handle 0, whose source supports these outcomes.
fn relaying(outcomes: &[&'static str]) -> Driver {
    let mut driver = Driver::begun();
    let outcomes = Symbols(outcomes.to_vec());
    driver.attach(&Attach {
        source: Some(Box::new(Source {
            outcomes,
            ..source()
        })),
        target: Some(TargetOrCoordinator::Target(Box::new(target()))),
        ..sends_to("", 0)
    });
    driver
}

/// Like [`relaying`], with a transaction declared by delivery 0.
fn relaying_in_transaction(outcomes: &[&'static str]) -> Driver {
    let mut driver = relaying(outcomes);
    driver.attach(&coordinates(&[]));
    driver.writes(&asks(0, &value(&DECLARE)));
    driver.completes_all();
    driver.frames();
    driver
}

/// A text message whose `to` is `q`.
fn addressed(body: &str) -> Vec<u8> {
    [&b"\0\x53\x73\xc0\x06\x03\x40\x40\xa1\x01q"[..], &text(body)].concat()
}

fn presettled(transfer: Transfer<'_>) -> Transfer<'_> {
    Transfer {
        settled: true,
        ..transfer
    }
}

fn missing() -> Refusal {
    Refusal::AddressMissing("q".into())
}

/// Sends a message that the engine refuses.
fn send_refused(driver: &mut Driver, transfer: &Transfer<'_>, refusal: Refusal) {
    driver.sends(transfer, &addressed("x"));
    let ticket = driver.submitted_send().ticket;
    driver.refuse(ticket, refusal);
}

#[test]
fn anonterm_2_2_2_an_unroutable_message_is_rejected_with_its_tag() {
    let mut driver = relaying(&[]);
    send_refused(&mut driver, &transfer(0), missing());
    driver
        .expects(["disposition first=0 settled state=rejected(amqp:not-found[delivery-tag:tag])"]);
    driver.sends(&transfer(1), &text("no address"));
    driver.expects([
        "disposition first=1 state=rejected(amqp:precondition-failed[delivery-tag:tag])",
    ]);
}

#[test]
fn anonterm_2_2_2_a_source_without_rejected_is_detached() {
    let mut driver = relaying(ACCEPTED_ONLY);
    send_refused(&mut driver, &transfer(0), missing());
    driver.expects([DETACHED]);
}

#[test]
fn anonterm_2_2_2_an_unroutable_presettled_message_detaches_with_its_own_tag() {
    let mut driver = relaying(&[]);
    for (id, tag) in [(0, "routed"), (1, "tag"), (2, "later")] {
        let delivery_tag = Some(tag.as_bytes());
        let transfer = Transfer {
            delivery_tag,
            ..presettled(transfer(id))
        };
        driver.sends(&transfer, &addressed("x"));
    }
    let sends = driver.submitted_sends();
    driver.done(sends[0].ticket);
    driver.expects([]);
    driver.refuse(sends[1].ticket, missing());
    driver.expects([DETACHED]);
    driver.refuse(sends[2].ticket, missing());
    driver.expects([]);

    let mut driver = relaying(&[]);
    driver.sends(&presettled(transfer(0)), &text("no address"));
    driver.expects(["detach error=amqp:precondition-failed info=[delivery-tag:tag]"]);
}

#[test]
fn anonterm_2_2_2_a_presettled_message_in_several_transfers_detaches_too() {
    let first = Transfer {
        more: true,
        ..transfer(0)
    };
    let mut driver = relaying(&[]);
    let message = addressed("in memory");
    driver.sends(&first, &message[..5]);
    driver.sends(&presettled(part()), &message[5..]);
    let ticket = driver.submitted_send().ticket;
    driver.refuse(ticket, missing());
    driver.expects([DETACHED]);

    let mut driver = relaying(&[]);
    driver.sends(
        &presettled(first),
        &addressed(&"x".repeat(200_000))[..110_000],
    );
    let Command::Upload(_, UploadCommand::Begin(begin)) = &driver.asked()[0] else {
        panic!("expected an upload");
    };
    driver.refuse(begin.ticket, missing());
    driver.expects([DETACHED]);
}

#[test]
fn a_presettled_message_for_a_full_address_leaves_the_relay_attached() {
    let mut driver = relaying(&[]);
    let full = Refusal::AddressFull("q".into());
    send_refused(&mut driver, &presettled(transfer(0)), full);
    driver.expects([]);
}

#[test]
fn a_presettled_relay_keeps_getting_credit() {
    let mut driver = relaying(&[]);
    for id in 0..3_000 {
        driver.sends(&presettled(transfer(id)), &addressed("x"));
        driver.completes_all();
    }
    assert!(
        driver
            .frames()
            .iter()
            .all(|frame| frame.is("flow handle=0"))
    );
}

#[test]
fn anonterm_2_2_2_a_rejection_in_a_transaction_has_transactional_state() {
    let mut driver = relaying_in_transaction(&[]);
    send_refused(&mut driver, &posts(1, ONE), missing());
    driver.expects(["disposition first=1 settled \
        state=transactional(0000000000000001,rejected(amqp:not-found[delivery-tag:tag]))"]);
    let is_failed =
        |it: &Command| matches!(it, Command::Transaction(_, TransactionCommand::Fail(_)));
    assert!(driver.asked().iter().any(is_failed));
}

#[test]
fn anonterm_2_2_2_a_presettled_message_in_a_transaction_detaches_only_a_source_without_rejected() {
    let mut driver = relaying_in_transaction(&[]);
    send_refused(&mut driver, &presettled(posts(1, ONE)), missing());
    driver.expects([]);

    let mut driver = relaying_in_transaction(ACCEPTED_ONLY);
    send_refused(&mut driver, &presettled(posts(1, ONE)), missing());
    driver.expects([DETACHED]);
}
