// SPDX-License-Identifier: Apache-2.0
//! Transactions of a session, and branches.

use bytes::Bytes;
use hind_core::codec::packet::connection::{Exception, NullResponse, code};
use hind_core::codec::packet::consumer::Acknowledge;
use hind_core::codec::packet::transaction::{Commit, Rollback, XaEnd};
use hind_core::codec::{Packet, Since, Xid};
use hind_model::command::{
    Command, ConsumerCommand, Deliveries, Outcome, Settle, TransactionCommand, XaCommand,
};
use hind_model::event::{Answer, Event, Prepared, Refusal};
use hind_model::id::DeliveryId;
use hind_model::xa::XaError;

use crate::talk::{Mode, SESSION, Talk, text};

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
fn a_transaction_begins_with_what_is_done_in_it_and_again_after_its_end() {
    let mut talk = Talk::consuming(Mode::Transacted, -1);
    talk.says(SESSION, commit(Some(-2)));
    assert_eq!(
        talk.answer(),
        Packet::NullResponse(NullResponse::to(Some(-2)))
    );
    assert_eq!(talk.asked(), [], "there was nothing to commit");
    for round in 0..2 {
        let id = talk.deliver(text("a"));
        talk.says(SESSION, acknowledge(id));
        talk.says(SESSION, commit(Some(-3)));
        let asked = talk.asked();
        let [
            Command::Transaction(begun, TransactionCommand::BeginUntimed(_)),
            Command::Consumer(_, ConsumerCommand::Settle(settle)),
            Command::Transaction(committed, TransactionCommand::Commit(ticket)),
        ] = &asked[..]
        else {
            panic!("expected a transaction in round {round}: {asked:?}");
        };
        assert_eq!((Some(*begun), begun), (settle.transaction, committed));
        talk.said();
        if round == 0 {
            talk.done(*ticket);
            assert!(matches!(talk.answer(), Packet::NullResponse(_)));
        } else {
            talk.refuse(*ticket, Refusal::Unknown("transaction"));
            let what = "no such transaction";
            let undone = Exception::to(Some(-3), code::TRANSACTION_ROLLED_BACK, what);
            assert_eq!(talk.answer(), Packet::Exception(undone));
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
fn the_message_in_hand_counts_as_an_attempt_and_those_sent_ahead_do_not() {
    let mut talk = Talk::consuming(Mode::Auto, -1);
    for what in ["in hand", "ahead", "ahead"] {
        talk.deliver(text(what));
    }
    talk.said();
    talk.says(SESSION, RECOVER);
    let asked = talk.asked();
    let expected = [
        (Deliveries::One(DeliveryId(1)), Outcome::Failed),
        (Deliveries::UpTo(DeliveryId(3)), Outcome::Released),
    ];
    assert_eq!(asked.iter().map(settled).collect::<Vec<_>>(), expected);
    assert!(matches!(talk.answer(), Packet::NullResponse(_)));
}

/// Artemis counts the first message sent ahead here, too, which no client has seen.
#[test]
fn what_was_acknowledged_in_a_transaction_is_all_that_counts_when_it_is_rolled_back() {
    let mut talk = Talk::consuming(Mode::Client, -1);
    let first = talk.deliver(text("acknowledged"));
    talk.deliver(text("ahead"));
    talk.says(SESSION, acknowledge(first));
    talk.asked();
    talk.said();
    talk.says(SESSION, RECOVER);
    let asked = talk.asked();
    let [
        ahead,
        Command::Transaction(_, TransactionCommand::Rollback(ticket)),
    ] = &asked[..]
    else {
        panic!("expected the transaction to be rolled back: {asked:?}");
    };
    assert_eq!(
        settled(ahead),
        (Deliveries::UpTo(DeliveryId(2)), Outcome::Released)
    );
    talk.done(*ticket);
    assert!(matches!(talk.answer(), Packet::NullResponse(_)));
}

fn branch() -> Xid {
    Xid {
        format_id: 1,
        branch_qualifier: Bytes::from_static(b"b"),
        global_transaction_id: Bytes::from_static(b"g"),
    }
}

#[test]
fn work_on_a_branch_names_it_and_its_answers_are_those_of_xa() {
    let mut talk = Talk::consuming(Mode::Xa, -1);
    let xid = branch();
    let before = talk.deliver(text("outside"));
    talk.says(SESSION, acknowledge(before));
    assert_eq!(talk.settled().transaction, None);
    talk.says(SESSION, Packet::XaStart(xid.clone()));
    let asked = talk.asked();
    let [Command::Xa(_, XaCommand::Start(_, branch), ticket)] = &asked[..] else {
        panic!("expected a branch: {asked:?}");
    };
    talk.said();
    talk.done(Some(*ticket));
    assert!(matches!(talk.answer(), Packet::XaResponse(done) if done.code == 0 && !done.error));
    let inside = talk.deliver(text("inside"));
    talk.says(SESSION, acknowledge(inside));
    assert_eq!(talk.settled().transaction, Some(*branch));
    talk.said();
    let failed = false;
    talk.says(
        SESSION,
        Packet::XaEnd(XaEnd {
            xid: xid.clone(),
            failed,
        }),
    );
    talk.says(SESSION, Packet::XaPrepare(xid.clone()));
    talk.says(SESSION, Packet::XaForget(xid));
    let tickets: Vec<_> = talk
        .asked()
        .into_iter()
        .map(|command| match command {
            Command::Xa(_, _, ticket) => ticket,
            other => panic!("expected work on a branch: {other:?}"),
        })
        .collect();
    talk.done(Some(tickets[0]));
    let prepared = Answer::Xa(Prepared::ReadOnly);
    talk.tell(Event::Answer(tickets[1], Box::new(prepared)));
    talk.refuse(Some(tickets[2]), Refusal::Xa(XaError::Unknown));
    let codes: Vec<_> = talk
        .said()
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
fn a_branch_rolled_back_gives_back_what_the_session_had_at_hand() {
    let mut talk = Talk::consuming(Mode::Xa, -1);
    talk.deliver(text("a"));
    talk.deliver(text("b"));
    talk.says(SESSION, Packet::XaRollback(branch()));
    let asked = talk.asked();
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

/// SESS_XA_FAILED, said after a reconnect in the middle of a branch: the client sends on as if nothing had happened. [C]
#[test]
fn what_is_sent_in_a_branch_that_was_lost_belongs_to_one_that_can_only_be_rolled_back() {
    let mut talk = Talk::consuming(Mode::Xa, -1);
    talk.says(SESSION, Packet::XaFailed(branch()));
    let asked = talk.asked();
    let [
        Command::Xa(_, XaCommand::Start(begun, _), _),
        Command::Xa(_, XaCommand::End { xid, failed: true }, _),
        Command::Xa(_, XaCommand::Join(joined, work), _),
    ] = &asked[..]
    else {
        panic!("expected a branch that has failed: {asked:?}");
    };
    assert!(begun == xid && xid == joined);
    let id = talk.deliver(text("a"));
    talk.says(SESSION, acknowledge(id));
    assert_eq!(talk.settled().transaction, Some(*work));
    for command in asked {
        if let Command::Xa(_, _, ticket) = command {
            talk.done(Some(ticket));
        }
    }
    assert!(
        talk.said()
            .iter()
            .all(|(_, packet)| matches!(packet, Packet::Receive(_))),
        "nobody waits for an answer"
    );
}
