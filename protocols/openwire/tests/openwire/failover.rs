// SPDX-License-Identifier: Apache-2.0
//! What a `failover:` client brings along from its former connection: old copies of messages, and repeated decisions.

use std::time::Duration;

use hind_model::event::{Concluded, Conclusion, Event, Refusal};
use hind_model::id::DeliveryId;
use hind_model::xa::XaError;
use hind_openwire::codec::TransactionOperation::{Begin, CommitTwoPhase, End, Rollback};
use hind_openwire::codec::*;

use crate::driver::*;

/// The id that a message had on the client's former connection.
fn old_copy(id: &MessageId) -> MessageId {
    MessageId {
        broker_sequence_id: -1,
        ..id.clone()
    }
}

/// Whether an acknowledgement fails the new transaction `number`.
fn fails(client: &mut Client, number: i64, ends: [&MessageId; 2], count: i32) -> bool {
    client.sends_all([
        transaction(Begin, local(number)).into(),
        ack_in(local(number), ends[0], ends[1], count).into(),
    ]);
    client.steps().contains(&"Fail".to_owned())
}

/// A client whose transaction 1 has consumed the old copy of the first of two messages, and the new copies of both.
fn with_both_copies(commits: bool) -> (Client, [MessageId; 2]) {
    let mut client = Client::reconnected();
    let consumer = client.consumes(10);
    let [first, second] = client.dispatched(consumer);
    let old = old_copy(&first);
    assert!(!fails(&mut client, 1, [&old, &old], 1));
    if commits {
        client.notify(Event::Concluded(Box::new(Concluded {
            consumer,
            deliveries: vec![DeliveryId(1)],
            conclusion: Conclusion::Settled,
        })));
    }
    (client, [first, second])
}

#[test]
fn the_second_copy_that_a_failover_leaves_with_a_client_fails_its_transaction_and_closes_the_connection()
 {
    for (commits, last) in [(false, 0), (true, 0), (true, 1)] {
        let (mut client, ids) = with_both_copies(commits);
        assert!(fails(
            &mut client,
            2,
            [&ids[0], &ids[last]],
            last as i32 + 1
        ));
        client.assert_closed_with_error();
    }
    let (mut client, [_, second]) = with_both_copies(true);
    assert!(!fails(&mut client, 2, [&second, &second], 1));
    assert!(client.is_open());
}

#[test]
fn a_transaction_with_an_old_copy_of_no_delivery_closes_the_connection_only_after_a_failover() {
    let old = old_copy(&MessageId::default());
    for (mut client, stays_open) in [(Client::connected(), true), (Client::reconnected(), false)] {
        client.consumes(10);
        assert!(fails(&mut client, 1, [&old, &old], 1));
        assert_eq!(client.is_open(), stays_open);
    }
}

#[test]
fn a_replayed_acknowledgement_outside_a_transaction_succeeds_without_an_effect() {
    let mut client = Client::reconnected();
    client.consumes(10);
    let old = old_copy(&MessageId::default());
    client.sends(MessageAck {
        header: ASKS,
        ..ack_in(None, &old, &old, 1)
    });
    client.expect_response();
    assert_eq!(client.asked(), []);
    assert!(client.is_open());
}

#[test]
fn old_copies_fail_one_branch_if_a_replayed_branch_was_never_completed() {
    for is_completed in [false, true] {
        let mut client = Client::reconnected();
        let consumer = client.consumes(10);
        client.sends_all([Begin, End].map(|it| transaction(it, branch(1)).into()));
        if is_completed {
            client.sends(transaction(Rollback, branch(1)));
        }
        client.confirm_all();
        client.received();
        let [first, second] = client.dispatched(consumer);
        let failed = [2, 3].map(|number| {
            client.sends_all([
                transaction(Begin, branch(number)).into(),
                ack_in(branch(number), &old_copy(&first), &second, 2).into(),
            ]);
            let steps = client.steps();
            assert!(steps.contains(&"Accepted ..2".to_owned()), "{steps:?}");
            client.notify(Event::Concluded(Box::new(Concluded {
                consumer,
                deliveries: vec![DeliveryId(1), DeliveryId(2)],
                conclusion: Conclusion::Kept,
            })));
            steps.contains(&"Fail".to_owned())
        });
        assert_eq!(failed, [!is_completed, false]);
    }
}

#[test]
fn just_after_a_failover_an_unknown_branch_is_rolled_back_and_its_commit_is_left_to_recovery() {
    let mut client = Client::reconnected();
    let decide = |client: &mut Client, operation| {
        client.sends(transaction(operation, branch(1)));
        let decision = ticket(&client.asked_one());
        client.refuse(decision, Refusal::Xa(XaError::Unknown));
    };
    decide(&mut client, Rollback);
    client.expect_response();
    decide(&mut client, CommitTwoPhase);
    assert!(client.exception().1.ends_with(" xaErrorCode:-7"));
    client.passes(Duration::from_secs(5));
    for operation in [Rollback, CommitTwoPhase] {
        decide(&mut client, operation);
        assert!(client.exception().1.ends_with(" xaErrorCode:-4"));
    }
}

#[test]
fn the_new_copy_of_a_message_commits_after_the_rollback_of_the_old_one() {
    let mut client = Client::reconnected();
    let consumer = client.consumes(10);
    let [new] = client.dispatched(consumer);
    let old = old_copy(&new);
    assert!(!fails(&mut client, 1, [&old, &old], 1));
    client.notify(Event::Concluded(Box::new(Concluded {
        consumer,
        deliveries: vec![DeliveryId(1)],
        conclusion: Conclusion::Kept,
    })));
    assert!(!fails(&mut client, 2, [&new, &new], 1));
}

#[test]
fn a_transaction_with_both_copies_of_a_message_fails() {
    for (count, has_both) in [(3, true), (2, false)] {
        let mut client = Client::reconnected();
        let consumer = client.consumes(10);
        let [first, second] = client.dispatched(consumer);
        assert_eq!(
            fails(&mut client, 1, [&old_copy(&first), &second], count),
            has_both
        );
    }
}

#[test]
fn both_copies_in_one_transaction_commit_if_a_reconnect_has_not_helped() {
    for (attempts, is_refused) in [(1, true), (2, false)] {
        let mut client = Client::reconnected();
        let consumer = client.consumes(10);
        let new = client.dispatched_again(consumer, attempts);
        assert_eq!(
            fails(&mut client, 1, [&old_copy(&new), &new], 2),
            is_refused
        );
        assert_eq!(client.is_open(), !is_refused);
    }
}

#[test]
fn old_copies_out_of_order_settle_only_their_two_ends_if_a_reconnect_has_not_helped() {
    for (attempts, is_refused) in [(1, true), (2, false)] {
        let mut client = Client::reconnected();
        let consumer = client.consumes(10);
        let [first, _, third] = [(); 3].map(|()| client.dispatched_again(consumer, attempts));
        client.sends_all([
            transaction(Begin, local(1)).into(),
            ack_in(local(1), &old_copy(&third), &old_copy(&first), 2).into(),
        ]);
        let mut settled = client.steps();
        settled.retain(|it| it.starts_with("Accepted"));
        match is_refused {
            true => assert_eq!(settled, [""; 0]),
            false => assert_eq!(settled, ["Accepted ..1", "Accepted 3"]),
        }
        assert_eq!(client.is_open(), !is_refused);
    }
}

#[test]
fn an_acknowledgement_that_begins_with_an_old_copy_settles_all_dispatches_up_to_its_last() {
    let mut client = Client::reconnected();
    let consumer = client.consumes(10);
    let [_, second, third] = client.dispatched(consumer);
    client.sends(ack_in(None, &old_copy(&third), &second, 3));
    assert_eq!(client.steps(), ["Accepted ..2", "Credit 2"]);
}

#[test]
fn an_acknowledgement_that_ends_with_a_second_copy_settles_the_messages_that_it_counts() {
    for (count, steps) in [(3, &["Accepted ..2", "Credit 2"][..]), (2, &[])] {
        let mut client = Client::reconnected();
        let consumer = client.consumes(10);
        let [first, _, third, _] = client.dispatched(consumer);
        client.sends(ack_in(None, &old_copy(&third), &old_copy(&third), 1));
        assert_eq!(client.steps(), ["Accepted 3", "Credit 1"]);
        client.sends(ack_in(None, &first, &third, count));
        assert_eq!(client.steps(), steps);
    }
}

#[test]
fn both_copies_that_are_acknowledged_one_by_one_commit_if_a_reconnect_has_not_helped() {
    for (attempts, is_refused) in [(1, true), (2, false)] {
        let mut client = Client::reconnected();
        let consumer = client.consumes(10);
        let new = client.dispatched_again(consumer, attempts);
        assert!(!fails(
            &mut client,
            1,
            [&old_copy(&new), &old_copy(&new)],
            1
        ));
        assert_eq!(fails(&mut client, 1, [&new, &new], 1), is_refused);
    }
}
