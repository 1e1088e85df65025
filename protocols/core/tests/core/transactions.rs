// SPDX-License-Identifier: Apache-2.0
//! Local transactions and XA branches.

use bytes::Bytes;
use hind_core::codec::packet::connection::{Exception, code};
use hind_core::codec::packet::consumer::{Acknowledge, CloseConsumer};
use hind_core::codec::packet::transaction::{Commit, Rollback, XaCommit, XaEnd};
use hind_core::codec::{Packet, Since, Xid};
use hind_model::command::{
    Command, ConsumerCommand, Deliveries, Outcome, Settle, TransactionCommand, XaCommand,
};
use hind_model::event::{Answer, Event, Prepared, Refusal};
use hind_model::id::{DeliveryId, TransactionId};
use hind_model::xa::XaError;

use crate::driver::{Driver, Mode, SESSION, text};

fn acknowledge(message_id: i64) -> Packet {
    Packet::Acknowledge(Acknowledge {
        consumer_id: 0,
        message_id,
        requires_response: false,
    })
}

fn commit(correlation: Option<i64>) -> Packet {
    Packet::Commit(Commit {
        correlation: Since(correlation),
    })
}

#[test]
fn a_call_without_work_for_the_engine_waits_until_the_earlier_work_is_stored() {
    let unknown = Packet::CloseConsumer(CloseConsumer { consumer_id: 7 });
    for mode in [Mode::Auto, Mode::Transacted, Mode::Xa] {
        let mut driver = Driver::consuming(mode, -1);
        for (call, correlation) in [
            (&commit(Some(-2)), Some(-2)),
            (&RECOVER, None),
            (&unknown, None),
        ] {
            driver.sends_packet(SESSION, call);
            assert_eq!(driver.before_barrier(correlation), []);
        }
    }
}

#[test]
fn each_transaction_begins_with_its_first_acknowledgement() {
    let mut driver = Driver::consuming(Mode::Transacted, -1);
    for round in 0..2 {
        let id = driver.deliver(text("a"));
        driver.sends_packet(SESSION, acknowledge(id));
        driver.sends_packet(SESSION, commit(Some(-3)));
        let asked = driver.asked();
        let [
            Command::Transaction(begun, TransactionCommand::BeginUntimed(_)),
            Command::Consumer(_, ConsumerCommand::Settle(settle)),
            Command::Transaction(committed, TransactionCommand::Commit(ticket)),
        ] = &asked[..]
        else {
            panic!("expected a transaction in round {round}: {asked:?}");
        };
        assert_eq!((Some(*begun), begun), (settle.transaction, committed));
        driver.output();
        if round == 0 {
            driver.done(*ticket);
            assert!(matches!(driver.answer(), Packet::NullResponse(_)));
        } else {
            driver.refuse(*ticket, Refusal::Unknown("transaction"));
            let what = "no such transaction";
            let undone = Exception::to(Some(-3), code::TRANSACTION_ROLLED_BACK, what);
            assert_eq!(driver.answer(), Packet::Exception(undone));
        }
    }
}

fn settled(command: &Command) -> (Deliveries, Outcome) {
    match command {
        Command::Consumer(
            _,
            ConsumerCommand::Settle(Settle {
                deliveries,
                outcome,
                transaction: None,
                ticket: None,
            }),
        ) => (*deliveries, *outcome),
        other => panic!("expected a settlement: {other:?}"),
    }
}

const RECOVER: Packet = Packet::Rollback(Rollback {
    consider_last_message_as_delivered: true,
});

/// A listener calls `recover`: its message is not acknowledged yet, and the client clears those behind it.
#[test]
fn recover_counts_an_attempt_for_the_current_message_but_not_for_prefetched_ones() {
    let mut driver = Driver::consuming(Mode::Auto, -1);
    for what in ["in hand", "ahead", "ahead"] {
        driver.deliver(text(what));
    }
    driver.output();
    driver.sends_packet(SESSION, RECOVER);
    let asked = driver.before_barrier(None);
    let expected = [
        (Deliveries::One(DeliveryId(1)), Outcome::Failed),
        (Deliveries::UpTo(DeliveryId(3)), Outcome::Released),
    ];
    assert_eq!(asked.iter().map(settled).collect::<Vec<_>>(), expected);
}

/// Artemis counts the first message sent ahead here, too, which no client has seen.
#[test]
fn a_rollback_counts_attempts_only_for_acknowledged_messages() {
    let mut driver = Driver::consuming(Mode::Client, -1);
    let first = driver.deliver(text("acknowledged"));
    driver.deliver(text("ahead"));
    driver.sends_packet(SESSION, acknowledge(first));
    driver.asked();
    driver.output();
    driver.sends_packet(SESSION, RECOVER);
    let asked = driver.before_barrier(None);
    let [
        ahead,
        Command::Transaction(_, TransactionCommand::Rollback(_)),
    ] = &asked[..]
    else {
        panic!("expected the transaction to be rolled back: {asked:?}");
    };
    assert_eq!(
        settled(ahead),
        (Deliveries::UpTo(DeliveryId(2)), Outcome::Released)
    );
}

fn branch() -> Xid {
    Xid {
        format_id: 1,
        branch_qualifier: Bytes::from_static(b"b"),
        global_transaction_id: Bytes::from_static(b"g"),
    }
}

#[test]
fn work_in_a_branch_carries_its_id_and_responses_carry_xa_codes() {
    let mut driver = Driver::consuming(Mode::Xa, -1);
    let xid = branch();
    let before = driver.deliver(text("outside"));
    driver.sends_packet(SESSION, acknowledge(before));
    assert_eq!(driver.settled().transaction, None);
    driver.sends_packet(SESSION, Packet::XaStart(xid.clone()));
    let asked = driver.asked();
    let [Command::Xa(_, XaCommand::Start(_, branch), ticket)] = &asked[..] else {
        panic!("expected a branch: {asked:?}");
    };
    driver.output();
    driver.done(Some(*ticket));
    assert!(matches!(driver.answer(), Packet::XaResponse(done) if done.code == 0 && !done.error));
    let inside = driver.deliver(text("inside"));
    driver.sends_packet(SESSION, acknowledge(inside));
    assert_eq!(driver.settled().transaction, Some(*branch));
    driver.output();
    let failed = false;
    driver.sends_packet(
        SESSION,
        Packet::XaEnd(XaEnd {
            xid: xid.clone(),
            failed,
        }),
    );
    driver.sends_packet(SESSION, Packet::XaPrepare(xid.clone()));
    driver.sends_packet(SESSION, Packet::XaForget(xid));
    let tickets: Vec<_> = driver
        .asked()
        .into_iter()
        .map(|command| match command {
            Command::Xa(_, _, ticket) => ticket,
            other => panic!("expected work on a branch: {other:?}"),
        })
        .collect();
    driver.done(Some(tickets[0]));
    let prepared = Answer::Xa(Prepared::ReadOnly);
    driver.notify(Event::Answer(tickets[1], Box::new(prepared)));
    driver.refuse(Some(tickets[2]), Refusal::Xa(XaError::Unknown));
    let codes: Vec<_> = driver
        .output()
        .into_iter()
        .map(|(_, packet)| match packet {
            Packet::XaResponse(response) => (response.error, response.code),
            other => panic!("expected an answer: {other:?}"),
        })
        .collect();
    assert_eq!(codes, [(false, 0), (false, 3), (true, -4)]);
}

/// The client clears its buffers before it asks: what was in them is to come again.
#[test]
fn an_xa_rollback_releases_the_prefetched_messages() {
    let mut driver = Driver::consuming(Mode::Xa, -1);
    driver.deliver(text("a"));
    driver.deliver(text("b"));
    driver.sends_packet(SESSION, Packet::XaRollback(branch()));
    let asked = driver.asked();
    let [
        Command::Consumer(_, ConsumerCommand::Settle(settle)),
        Command::Xa(_, XaCommand::Rollback(_), _),
    ] = &asked[..]
    else {
        panic!("expected both to go back, then the rollback: {asked:?}");
    };
    let (deliveries, outcome) = (settle.deliveries, settle.outcome);
    assert_eq!(deliveries, Deliveries::UpTo(DeliveryId(2)));
    assert_eq!(outcome, Outcome::Released);
}

/// SESS_XA_FAILED, sent after a reconnect in the middle of a branch: the client sends on as if nothing had happened. [C]
#[test]
fn work_after_xa_failed_belongs_to_a_rollback_only_branch() {
    let mut driver = Driver::consuming(Mode::Xa, -1);
    driver.sends_packet(SESSION, Packet::XaFailed(branch()));
    let asked = driver.asked();
    let [
        Command::Xa(_, XaCommand::Start(begun, _), _),
        Command::Xa(_, XaCommand::End { xid, failed: true }, _),
        Command::Xa(_, XaCommand::Join(joined, work), _),
    ] = &asked[..]
    else {
        panic!("expected a branch that has failed: {asked:?}");
    };
    assert!(begun == xid && xid == joined);
    let id = driver.deliver(text("a"));
    driver.sends_packet(SESSION, acknowledge(id));
    assert_eq!(driver.settled().transaction, Some(*work));
    for command in asked {
        if let Command::Xa(_, _, ticket) = command {
            driver.done(Some(ticket));
        }
    }
    assert!(
        driver
            .output()
            .iter()
            .all(|(_, packet)| matches!(packet, Packet::Receive(_))),
        "the client expects no response"
    );
}

/// The transaction in which the session's next acknowledgement takes part.
fn transaction_of_work(driver: &mut Driver) -> Option<TransactionId> {
    driver.asked();
    let id = driver.deliver(text("work"));
    driver.sends_packet(SESSION, acknowledge(id));
    driver.output();
    driver.settled().transaction
}

#[test]
fn after_a_reconnect_a_rollback_in_place_of_the_end_rolls_back_the_work_of_the_branch() {
    let mut driver = Driver::consuming(Mode::Xa, -1);
    driver.sends_packet(SESSION, Packet::XaFailed(branch()));
    let work = transaction_of_work(&mut driver);
    driver.sends_packet(SESSION, RECOVER);
    let asked = driver.before_barrier(None);
    let [Command::Transaction(id, TransactionCommand::Rollback(_))] = &asked[..] else {
        panic!("expected a rollback: {asked:?}");
    };
    assert_eq!(Some(*id), work);
    assert_eq!(transaction_of_work(&mut driver), None);
}

#[test]
fn a_branch_whose_end_was_cut_is_ended_for_its_rollback() {
    let mut driver = Driver::consuming(Mode::Xa, -1);
    driver.sends_packet(SESSION, Packet::XaFailed(branch()));
    driver.asked();
    driver.sends_packet(SESSION, Packet::XaRollback(branch()));
    let asked = driver.asked();
    let [
        Command::Xa(_, XaCommand::End { xid, .. }, _),
        Command::Xa(_, XaCommand::Rollback(rolled_back), _),
    ] = &asked[..]
    else {
        panic!("expected the end and the rollback: {asked:?}");
    };
    assert_eq!(xid, rolled_back);
    assert_eq!(transaction_of_work(&mut driver), None);
}

#[test]
fn the_end_of_an_interrupted_branch_asks_for_a_rollback() {
    for (begin, failed, code) in [
        (Packet::XaFailed(branch()), false, 100),
        (Packet::XaFailed(branch()), true, 0),
        (Packet::XaStart(branch()), false, 0),
    ] {
        let mut driver = Driver::session(Mode::Xa);
        driver.sends_packet(SESSION, begin);
        for command in driver.asked() {
            if let Command::Xa(_, _, ticket) = command {
                driver.done(Some(ticket));
            }
        }
        driver.output();
        let xid = branch();
        driver.sends_packet(SESSION, Packet::XaEnd(XaEnd { xid, failed }));
        let Command::Xa(_, XaCommand::End { .. }, ticket) = driver.asked_one() else {
            panic!("expected the end");
        };
        driver.done(Some(ticket));
        assert!(matches!(driver.answer(), Packet::XaResponse(it) if it.code == code));
    }
}

#[test]
fn work_stays_in_its_branch_after_a_call_that_does_not_end_that_branch() {
    let xid = Xid {
        format_id: 2,
        ..branch()
    };
    let (resume, failed) = (Packet::XaResume(xid.clone()), false);
    for call in [Packet::XaEnd(XaEnd { xid, failed }), resume, commit(None)] {
        let mut driver = Driver::consuming(Mode::Xa, -1);
        driver.sends_packet(SESSION, Packet::XaStart(branch()));
        let work = transaction_of_work(&mut driver);
        driver.sends_packet(SESSION, &call);
        assert!(work.is_some());
        assert_eq!(transaction_of_work(&mut driver), work, "{call:?}");
    }
}

/// Narayana repeats a decision after XAER_RMFAIL, and takes XAER_RMERR for a rollback.
#[test]
fn a_refused_decision_about_a_prepared_branch_is_worth_another_try() {
    let xa_commit = |one_phase| {
        let xid = branch();
        Packet::XaCommit(XaCommit { xid, one_phase })
    };
    let rollback = Packet::XaRollback(branch());
    for (call, code) in [
        (xa_commit(false), -7),
        (rollback, -7),
        (xa_commit(true), -3),
    ] {
        let mut driver = Driver::session(Mode::Xa);
        driver.sends_packet(SESSION, call);
        let Some(Command::Xa(_, _, ticket)) = driver.asked().pop() else {
            panic!("expected a decision");
        };
        driver.refuse(Some(ticket), Refusal::NotOwner("another user's".into()));
        assert!(matches!(driver.answer(), Packet::XaResponse(it) if it.code == code));
    }
}
