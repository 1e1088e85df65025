// SPDX-License-Identifier: Apache-2.0
//! Local transactions, XA branches, and their replay after a failover.

use std::time::Duration;

use hind_model::event::{Answer, Concluded, Conclusion, Event, Prepared, Refusal};
use hind_model::id::DeliveryId;
use hind_model::xa::XaError;
use hind_openwire::codec::TransactionOperation::{
    Begin, CommitOnePhase, CommitTwoPhase, End, Prepare, Rollback,
};
use hind_openwire::codec::*;

use crate::driver::*;

#[test]
fn rolled_back_deliveries_can_be_acknowledged_again_and_return_their_credit_once() {
    let mut client = Client::connected();
    let consumer = client.consumes(10);
    let [first, second] = client.dispatched(consumer);
    client.sends_all([
        transaction(Begin, local(1)).into(),
        ack_in(local(1), &first, &first, 1).into(),
    ]);
    client.sends(transaction(Rollback, local(1)));
    assert_eq!(
        client.steps(),
        ["BeginUntimed", "Accepted ..1", "Credit 1", "Rollback"]
    );
    let (deliveries, conclusion) = (vec![DeliveryId(1)], Conclusion::Kept);
    client.notify(Event::Concluded(Box::new(Concluded {
        consumer,
        deliveries,
        conclusion,
    })));
    client.sends_all([
        transaction(Begin, local(2)).into(),
        ack_in(local(2), &first, &second, 2).into(),
    ]);
    assert_eq!(client.steps(), ["BeginUntimed", "Accepted ..2", "Credit 1"]);
}

#[test]
fn a_send_in_an_unknown_transaction_is_not_stored_and_the_commit_fails() {
    let mut client = Client::connected();
    client.sends(Message {
        header: ASKS,
        transaction_id: local(1),
        ..message("q")
    });
    assert_eq!(client.exception().0, "javax.jms.IllegalStateException");
    client.sends(transaction(CommitOnePhase, local(1)));
    assert_eq!(
        client.exception().0,
        "javax.jms.TransactionRolledBackException"
    );
    assert_eq!(client.asked(), []);
}

#[test]
fn an_unknown_message_or_a_send_without_a_destination_fails_its_transaction() {
    let unknown = MessageId::default();
    let nowhere = Message {
        destination: None,
        transaction_id: local(1),
        ..message("q")
    };
    for command in [
        Command::from(ack_in(local(1), &unknown, &unknown, 1)),
        nowhere.into(),
    ] {
        let mut client = Client::connected();
        client.consumes(10);
        client.sends_all([transaction(Begin, local(1)).into(), command]);
        assert_eq!(client.steps(), ["BeginUntimed", "Fail"]);
    }
}

/// The last steps of a transaction with one send, which `between` separates from its commit.
fn commit_after_reconnect(consumes: bool, between: impl FnOnce(&mut Client)) -> Vec<String> {
    let mut client = Client::reconnected();
    if consumes {
        client.consumes(10);
    }
    client.sends(transaction(Begin, local(1)));
    client.sends(Message {
        transaction_id: local(1),
        ..message("q")
    });
    between(&mut client);
    client.asked();
    client.sends(transaction(CommitOnePhase, local(1)));
    client.steps()
}

#[test]
fn a_replayed_transaction_commits_unless_it_may_have_lost_acknowledgements() {
    assert_eq!(commit_after_reconnect(true, |_| ()), ["Fail", "Commit"]);
    assert_eq!(commit_after_reconnect(false, |_| ()), ["Commit"]);
    assert_eq!(
        commit_after_reconnect(true, |it| it.passes(Duration::from_secs(5))),
        ["Commit"]
    );
}

#[test]
fn a_replayed_branch_of_a_consumer_is_rollback_only_and_the_next_one_is_not() {
    let mut client = Client::reconnected();
    client.consumes(10);
    client.sends_all([Begin, End, Prepare].map(|it| transaction(it, branch(1)).into()));
    let commands = client.asked();
    assert!(commands.iter().any(|it| describe(it) == "Fail"));
    client.refuse(
        commands.last().and_then(ticket),
        Refusal::Xa(XaError::RolledBack),
    );
    client.sends_all([Begin, End].map(|it| transaction(it, branch(2)).into()));
    assert!(!client.steps().contains(&"Fail".to_owned()));
}

#[test]
fn the_placeholder_that_a_client_replays_for_an_awaited_response_is_ignored() {
    let mut client = Client::reconnected();
    client.sends(Response {
        header: Header::default(),
        correlation_id: 0,
    });
    assert_eq!(client.received(), []);
}

#[test]
fn a_resumed_branch_is_joined_and_never_started_again() {
    let mut client = Client::connected();
    client.sends_all([Begin, End].map(|it| transaction(it, branch(1)).into()));
    let steps = Vec::from_iter(client.confirm_all().iter().map(describe));
    assert_eq!(
        steps,
        ["SessionOpen", "XaStart", "XaEnd", "XaJoin", "XaEnd"]
    );
    client.sends_all([Begin, Begin, End].map(|it| transaction(it, branch(1)).into()));
    assert_eq!(
        client.steps(),
        ["XaJoin"],
        "the second session is still at work"
    );
}

#[test]
fn a_prepare_returns_its_vote_and_a_refusal_its_error_code() {
    let mut client = Client::connected();
    client.sends(transaction(Prepare, branch(1)));
    let prepare = ticket(&client.asked_one()).expect("a ticket");
    client.notify(Event::Answer(
        prepare,
        Box::new(Answer::Xa(Prepared::ReadOnly)),
    ));
    assert!(matches!(client.received_one(), Command::IntegerResponse(it) if it.result == 3));
    client.sends(transaction(CommitTwoPhase, branch(1)));
    let commit = ticket(&client.asked_one());
    client.refuse(commit, Refusal::Xa(XaError::Unknown));
    let (class, message) = client.exception();
    assert_eq!(class, "javax.transaction.xa.XAException");
    assert!(message.ends_with(" xaErrorCode:-4"), "{message}");
}

#[test]
fn messages_that_a_timed_out_branch_refuses_are_not_covered_by_the_next_acknowledgement() {
    let mut client = Client::connected();
    let consumer = client.consumes(10);
    let [first, second] = client.dispatched(consumer);
    client.sends(transaction(Begin, branch(1)));
    client.asked();
    client.sends(ack_in(branch(1), &first, &first, 1));
    let settle = client.asked().iter().find_map(ticket);
    client.refuse(settle, Refusal::Xa(XaError::TimedOut));
    assert_eq!(client.steps(), ["Fail", "Failed 1"]);
    client.sends(transaction(Begin, branch(2)));
    client.asked();
    client.sends(ack_in(branch(2), &first, &second, 2));
    assert_eq!(client.steps(), ["Accepted ..2", "Credit 1"]);
}
