// SPDX-License-Identifier: Apache-2.0
//! Consumers whose clients redeliver by themselves after a rollback.

use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::*;
use hind_model::event::{Conclusion, Event, Refusal};
use hind_model::id::*;

use crate::harness::broker::*;
use crate::harness::xa::{IN, WORK, xid};

impl Broker {
    fn ask_xa(&mut self, client: u64, command: XaCommand) {
        let ticket = self.ticket();
        self.ask(client, Command::Xa(SESSION, command, ticket));
    }

    /// What has become of client 1's delivery, and whether the engine has delivered anything since the last call.
    fn conclusions(&mut self) -> (Vec<Conclusion>, bool) {
        let events = std::mem::take(&mut self.events);
        let conclusions = events.iter().filter_map(|(to, event)| match event {
            Event::Concluded(it) => {
                assert_eq!((to.0, &it.deliveries[..]), (1, &[DeliveryId(1)][..]));
                Some(it.conclusion)
            }
            _ => None,
        });
        let has_delivered = events.iter().any(|(_, it)| matches!(it, Event::Deliver(_)));
        (conclusions.collect(), has_delivered)
    }
}

/// Client 1 holds one delivery.
fn holding_one() -> Broker {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.connect(2, "a");
    broker.send(1, message("q", "work"), Some(Anycast));
    broker.consume(1, 1, "q", None);
    broker.ask(
        1,
        Command::Consumer(ConsumerId(1), ConsumerCommand::KeepOnRollback),
    );
    broker.told(1);
    broker
}

fn settled_in_branch() -> Broker {
    let mut broker = holding_one();
    broker.ask_xa(1, XaCommand::Start(xid("x"), WORK));
    broker.settle_in(1, 1, 1, Outcome::Accepted, IN);
    broker.ask_xa(
        1,
        XaCommand::End {
            xid: xid("x"),
            failed: false,
        },
    );
    broker
}

#[test]
fn a_delivery_survives_a_rollback_and_a_refused_commit_and_then_commits() {
    let mut broker = holding_one();
    let commit = TransactionCommand::Commit(None);
    for (ending, expected) in [
        (vec![TransactionCommand::Rollback(None)], Conclusion::Kept),
        (
            vec![
                TransactionCommand::Fail(Refusal::Incomplete),
                commit.clone(),
            ],
            Conclusion::Kept,
        ),
        (vec![commit], Conclusion::Settled),
    ] {
        broker.transaction(1, WORK.0, TransactionCommand::BeginUntimed(SESSION));
        broker.settle_in(1, 1, 1, Outcome::Accepted, IN);
        for command in ending {
            broker.transaction(1, WORK.0, command);
        }
        assert_eq!(broker.conclusions(), (vec![expected], false));
    }
    broker.close(1, 1);
    broker.consume(1, 2, "q", None);
    assert_eq!(broker.conclusions(), (vec![], false), "the queue is empty");
}

#[test]
fn a_prepared_branch_that_another_connection_rolls_back_returns_its_delivery_to_the_consumer() {
    let mut broker = settled_in_branch();
    broker.ask_xa(2, XaCommand::Prepare(xid("x")));
    broker.ask_xa(2, XaCommand::Rollback(xid("x")));
    assert_eq!(broker.conclusions(), (vec![Conclusion::Kept], false));
    broker.close(1, 1);
    broker.consume(1, 2, "q", None);
    assert_eq!(
        broker.conclusions(),
        (vec![], true),
        "the close returns the message"
    );
}

#[test]
fn a_branch_that_times_out_requeues_its_delivery() {
    let mut broker = settled_in_branch();
    broker.pass(300_000);
    assert_eq!(broker.conclusions(), (vec![Conclusion::Requeued], true));
}

#[test]
fn counted_attempts_show_in_the_next_delivery() {
    let mut broker = holding_one();
    let count = ConsumerCommand::CountAttempt(DeliveryId(1));
    broker.ask(1, Command::Consumer(ConsumerId(1), count));
    broker.settle(1, 1, 1, Outcome::Failed);
    assert!(broker.told(1).contains(&"1 work #2 again 2".to_owned()));
}
