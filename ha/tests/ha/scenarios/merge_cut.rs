// SPDX-License-Identifier: Apache-2.0
//! The merge with a backup whose log ends after any record of one command.

use bytes::Bytes;
use hind_ha::Settings;
use hind_ha::peer::{Message, PeerRequest};
use hind_model::address::name::WildcardSyntax;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::{Command, TransactionCommand, XaCommand};
use hind_model::security::permissions::{Permission, Permissions};
use hind_model::settings::{DivertDeployment, DivertRouting, Matches};

use crate::harness::broker::*;
use crate::harness::history::{ON, with_history};
use crate::harness::merge::{available, heal};
use crate::harness::pairs::Pair;
use crate::harness::xa::{IN, WORK, xid};

const PRIMARY: usize = 0;
const BACKUP: usize = 1;

/// The records that the primary has not passed on yet.
fn take_records(pair: &mut Pair) -> Vec<Bytes> {
    const HEAD: usize = 40;
    let mut stream = Vec::new();
    for request in pair.brokers[PRIMARY].peers.drain(..) {
        if let PeerRequest::Say(_, Message::Records(pieces)) = request {
            stream.extend(pieces.concat());
        }
    }
    let (mut stream, mut records) = (Bytes::from(stream), Vec::new());
    while !stream.is_empty() {
        let payload = u32::from_le_bytes(stream[8..12].try_into().expect("four bytes"));
        records.push(stream.split_to((HEAD + payload as usize).next_multiple_of(8)));
    }
    records
}

/// For each N: the backup gets the first N records of `command`, both brokers go on alone, and the primary gives way.
fn merge_after_each_record(
    settings: impl Fn(bool) -> Settings,
    command: impl Fn(&mut Broker),
    is_kept: impl Fn(&Broker) -> bool,
) {
    for count in 1.. {
        let mut pair = Pair::with(&settings);
        pair.pass(500);
        pair.brokers[PRIMARY].connect(1, "a");
        pair.exchange();
        command(&mut pair.brokers[PRIMARY]);
        let records = take_records(&mut pair);
        if count > records.len() {
            return assert!(count > 2, "the command writes several records");
        }
        let part = Message::Records(records[..count].to_vec());
        pair.carry(PRIMARY, PeerRequest::Say(pair.link, part));
        pair.cut();
        pair.pass(5_000);
        pair.brokers[PRIMARY].lose(1);
        assert!(is_kept(&pair.brokers[PRIMARY]));
        // A restart raises the epoch, and the broker with the higher one stays active.
        pair.start_alone(BACKUP);
        assert_eq!(heal(&mut pair), BACKUP);
        assert!(is_kept(&pair.brokers[BACKUP]), "after {count} records");
    }
}

fn has_one(broker: &Broker, queues: &[&str]) -> bool {
    queues.iter().all(|it| broker.queue_len(it) == Some(1))
}

#[test]
fn m3_a_message_whose_divert_creates_a_queue_is_merged() {
    let settings = |primary| {
        let mut settings = available(primary);
        settings.engine.diverts = vec![DivertDeployment {
            name: "copy".into(),
            address: "in".into(),
            forwarding: vec!["copies".into()],
            filter: String::new(),
            exclusive: false,
            routing: DivertRouting::Pass,
            headers: Vec::new(),
            routing_name: None,
        }];
        settings
    };
    let send = |broker: &mut Broker| _ = broker.send(1, message("in", "m"), Some(Anycast));
    merge_after_each_record(settings, send, |it| has_one(it, &["in", "copies"]));
}

#[test]
fn m3_a_transaction_that_begins_two_histories_is_merged() {
    let settings = |primary| with_history(available(primary), ON);
    let commit = |broker: &mut Broker| {
        broker.transaction(1, WORK.0, TransactionCommand::Begin(SESSION));
        for queue in ["one", "two"] {
            broker.send_in(1, message(queue, "m"), Some(Anycast), IN);
        }
        broker.transaction(1, WORK.0, TransactionCommand::Commit(None));
    };
    merge_after_each_record(settings, commit, |it| has_one(it, &["one", "two"]));
}

#[test]
fn m3_a_prepared_branch_with_an_owner_is_merged() {
    let settings = |primary| {
        let (mut settings, mut all) = (available(primary), Permissions::default());
        Permission::ALL.iter().for_each(|it| all.grant(*it, "a"));
        settings.engine.security_enabled = true;
        settings.engine.security = Matches::new(WildcardSyntax::default(), None);
        let _ = settings.engine.security.insert("#", all);
        settings
    };
    let prepare = |broker: &mut Broker| {
        let ask = |broker: &mut Broker, command| {
            let ticket = broker.ticket();
            broker.ask(1, Command::Xa(SESSION, command, ticket));
        };
        ask(broker, XaCommand::Start(xid("x"), WORK));
        broker.send_in(1, message("out", "m"), Some(Anycast), IN);
        let (xid, failed) = (xid("x"), false);
        let prepare = XaCommand::Prepare(xid.clone());
        ask(broker, XaCommand::End { xid, failed });
        ask(broker, prepare);
    };
    let is_prepared = |it: &Broker| it.node.engine().state().prepared.iter().count() == 1;
    merge_after_each_record(settings, prepare, is_prepared);
}
