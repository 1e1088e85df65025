// SPDX-License-Identifier: Apache-2.0
//! Writes are charged against the reported disk space, so the reserve is left for acknowledgements and compaction.

use hind_engine::notice::{DiskLimit, Notice};
use hind_ha::Settings;
use hind_ha::input::{DiskSpace, Input};
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::{Outcome, TransactionCommand};
use hind_model::id::{Ticket, TransactionId};

use crate::harness::broker::*;

const BLOCKED: &str = "Blocked(DiskFull)";
const REFUSED: &str = "refused AMQ229102: Address \"q\" is full.";
const OPEN: Option<TransactionId> = Some(TransactionId(5));

fn report(broker: &mut Broker, until_blocked: u64, until_refused: u64) {
    broker.input(Input::DiskSpace(DiskSpace {
        until_blocked,
        until_refused,
    }));
}

/// Sends 10,000 bytes; what the client is told, with `done` for a confirmation.
fn send(broker: &mut Broker, transaction: Option<TransactionId>) -> Vec<String> {
    let message = message("q", &"x".repeat(10_000));
    let done = format!(
        "done {}",
        broker.send_in(1, message, Some(Anycast), transaction)
    );
    let told = broker.told(1).into_iter();
    told.map(|it| if it == done { "done".to_owned() } else { it })
        .collect()
}

fn commit(broker: &mut Broker) -> Vec<String> {
    broker.told(1);
    broker.transaction(1, 5, TransactionCommand::Commit(Some(Ticket(999))));
    broker.told(1)
}

fn connected(settings: Settings) -> Broker {
    let mut broker = Broker::start(settings);
    broker.connect(1, "a");
    broker.noticed();
    broker
}

#[test]
fn a_producer_is_blocked_and_then_refused_between_two_reports() {
    let mut broker = connected(Settings::default());
    report(&mut broker, 15_000, 35_000);
    assert_eq!(send(&mut broker, None), ["done"]);
    assert_eq!(send(&mut broker, None), [BLOCKED, "done"]);
    let full = Notice::DiskFull(DiskLimit::Reserve);
    assert!(broker.noticed().contains(&full));
    for _in_flight in 0..2 {
        assert_eq!(send(&mut broker, None), ["done"]);
    }
    assert_eq!(send(&mut broker, None), [REFUSED]);
    assert_eq!(broker.queue_len("q"), Some(4));
    report(&mut broker, 1_000, 21_000);
    assert_eq!(broker.told(1), [""; 0], "too little to resume");
    report(&mut broker, 15_000, 35_000);
    assert_eq!(broker.told(1), ["Unblocked"]);
    assert_eq!(send(&mut broker, None), ["done"]);
}

#[test]
fn writes_that_the_disk_has_not_completed_count_against_a_new_report() {
    let mut broker = connected(Settings::default());
    broker.hold_disk = true;
    send(&mut broker, None);
    send(&mut broker, None);
    report(&mut broker, 15_000, 35_000);
    assert_eq!(broker.told(1), [BLOCKED]);
}

#[test]
fn a_transaction_that_does_not_fit_is_refused_and_one_of_acknowledgements_commits() {
    let mut broker = connected(Settings::default());
    send(&mut broker, None);
    report(&mut broker, 15_000, 35_000);
    broker.transaction(1, 5, TransactionCommand::Begin(SESSION));
    for _ in 0..4 {
        assert_eq!(send(&mut broker, OPEN), ["done"]);
    }
    assert_eq!(
        commit(&mut broker),
        ["refused limit reached: free disk space for the transaction"]
    );
    assert_eq!(broker.queue_len("q"), Some(1));

    report(&mut broker, 0, 0);
    broker.consume(1, 1, "q", None);
    broker.transaction(1, 5, TransactionCommand::Begin(SESSION));
    broker.settle_in(1, 1, 1, Outcome::Accepted, OPEN);
    assert_eq!(commit(&mut broker), ["done 999"]);
    assert_eq!(broker.queue_len("q"), Some(0));
}

#[test]
fn a_full_disk_starts_one_round_of_compaction_behind_an_old_message() {
    let mut settings = Settings::default();
    settings.journal.file_size = 64 * 1024;
    let mut broker = connected(settings);
    broker.send(1, message("old", "stays"), Some(Anycast));
    for _ in 0..60 {
        send(&mut broker, None);
    }
    broker.consume(1, 1, "q", None);
    for delivery in 1..=20 {
        broker.settle(1, 1, delivery, Outcome::Accepted);
    }
    assert_eq!(broker.files.len(), 10, "within twice the live records");
    report(&mut broker, 0, 0);
    assert!(broker.files.len() <= 8, "{}", broker.files.len());
    let appended = broker.node.storage().appended();
    report(&mut broker, 0, 0);
    assert_eq!(broker.node.storage().appended(), appended, "one round only");
    broker.crash_and_restart();
    assert_eq!(broker.queue_len("old"), Some(1));
    assert_eq!(broker.queue_len("q"), Some(40));
}
