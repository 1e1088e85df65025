// SPDX-License-Identifier: Apache-2.0
//! A message group stays on one queue of the cluster (`grouping-handler`). Node 0 has the `LOCAL` handler.

use std::time::Duration;

use bytes::Bytes;
use hind_engine::journal::request::Segment;
use hind_ha::ClusteredSettings as Settings;
use hind_ha::effect::HostCommand;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::{
    Command, ConsumerCommand, CreateQueue, SessionCommand, Settling, TransactionCommand,
};
use hind_model::id::{ConnectionId, ConsumerId, Ticket, TransactionId};
use hind_model::message::properties::{GROUP_ID, Value};
use hind_model::message::{Message, Properties, PropertiesBuilder};
use hind_model::outgoing::Request;
use hind_model::settings::GroupingHandler;

use super::artemis::{NODE, link, notification};
use super::nodes::*;
use crate::harness::broker::*;
use crate::harness::pairs::{self, Pair};

const REFUSED: &str = "refused limit reached: time to wait for the LOCAL grouping handler";

fn add_handler(settings: &mut Settings, is_local: bool, group_timeout_s: Option<u64>) {
    settings.cluster.grouping = Some(GroupingHandler {
        name: "groups".into(),
        is_local,
        address: "q".into(),
        timeout: Duration::from_secs(5),
        group_timeout: group_timeout_s.map(Duration::from_secs),
        reaper_period: Duration::from_secs(1),
    });
}

/// Three nodes with a consumer each. Only the `LOCAL` handler has a `group-timeout`, unless there are two.
fn consuming(group_timeouts_s: [Option<u64>; 2]) -> Nodes {
    let mut nodes = Nodes::with(3, |node, settings| {
        add_handler(settings, node == 0, group_timeouts_s[node.min(1)]);
    });
    for node in 0..3 {
        nodes[node].consume(CLIENT, 1, "q", Some(Anycast));
        nodes[node].connect(2, "a");
    }
    nodes.exchange();
    nodes
}

/// A message whose body is its group id.
fn grouped(group: &str) -> Message {
    with_property(message("q", group), GROUP_ID, Value::Text(group))
}

fn send(nodes: &mut Nodes, node: usize, group: &str) {
    nodes[node].send(2, grouped(group), Some(Anycast));
}

/// How many messages of a group each node holds.
fn spread(nodes: &Nodes, group: &str) -> Vec<usize> {
    let count = |held: String| held.split(' ').filter(|it| *it == group).count();
    nodes.held_on("q").into_iter().map(count).collect()
}

fn is_together(nodes: &Nodes, group: &str, count: usize) -> bool {
    let spread = spread(nodes, group);
    spread.contains(&count) && spread.iter().sum::<usize>() == count
}

#[test]
fn groups_that_start_on_all_nodes_at_once_each_stay_on_one() {
    let mut nodes = consuming([None; 2]);
    let groups = ["a", "b", "c", "d", "e", "f"];
    for _ in 0..2 {
        for group in groups {
            (1..3).for_each(|node| send(&mut nodes, node, group));
        }
        nodes.exchange();
        groups.iter().for_each(|group| send(&mut nodes, 0, group));
    }
    nodes.exchange();
    assert!(groups.iter().all(|group| is_together(&nodes, group, 6)));
    assert!(nodes.held_on("q").iter().all(|held| !held.is_empty()));
}

#[test]
fn a_group_stays_on_the_only_queue_when_other_nodes_get_one() {
    let mut nodes = Nodes::with(2, |node, settings| add_handler(settings, node == 0, None));
    nodes[1].connect(2, "a");
    send(&mut nodes, 1, "a");
    nodes.exchange();
    nodes[0].consume(CLIENT, 1, "q", Some(Anycast));
    nodes.exchange();
    send(&mut nodes, 1, "a");
    send(&mut nodes, 1, "b");
    nodes.exchange();
    assert_eq!(nodes.held_on("q"), ["b", "a a"]);
}

#[test]
fn a_waiting_send_holds_up_only_its_own_connection_and_is_not_overtaken() {
    let mut nodes = Nodes::with(2, |node, settings| add_handler(settings, node == 0, None));
    let (broker, transaction) = (&mut nodes[1], Some(TransactionId(1)));
    broker.connect(2, "a");
    broker.transaction(2, 1, TransactionCommand::Begin(SESSION));
    broker.send_in(2, grouped("first"), Some(Anycast), transaction);
    broker.transaction(2, 1, TransactionCommand::Commit(None));
    broker.send(2, message("q", "second"), Some(Anycast));
    broker.send(CLIENT, message("q", "other"), Some(Anycast));
    assert_eq!((broker.told(2).len(), &*broker.held_on("q")), (0, "other"));
    nodes.exchange();
    assert_eq!(nodes[1].held_on("q"), "other first second");
    assert_eq!(nodes[1].told(2).len(), 2);
}

/// Node 1, on which client 2 has a pre-settled consumer of each queue, and a send that waits for the `LOCAL` handler.
fn waiting_with_consumers(queues: &[&str]) -> Nodes {
    let mut nodes = Nodes::with(2, |node, settings| add_handler(settings, node == 0, None));
    nodes[1].connect(2, "a");
    for (id, queue) in (1..).zip(queues) {
        consume_settled(&mut nodes[1], id, queue);
    }
    send(&mut nodes, 1, "first");
    nodes
}

fn consume_settled(broker: &mut Broker, id: u64, queue: &str) {
    broker.consume_with(2, id, queue, Some(Anycast), |it| {
        it.settling = Settling::BySending
    });
}

const CLOSE: Command = Command::Consumer(ConsumerId(1), ConsumerCommand::Close(None));

#[test]
fn a_consumer_whose_close_waits_behind_a_send_takes_no_more_messages() {
    let of_session = |command| Some(Command::Session(SESSION, command));
    for (close, other) in [
        (Some(CLOSE), ""),
        (of_session(SessionCommand::Close(None)), "late"),
        (of_session(SessionCommand::Lose), "late"),
        (None, "late"),
    ] {
        let mut nodes = waiting_with_consumers(&["one", "two"]);
        match close {
            Some(command) => nodes[1].ask(2, command),
            None => nodes[1].input(Input::Disconnected(ConnectionId(2))),
        }
        for queue in ["one", "two"] {
            nodes[1].send(CLIENT, message(queue, "late"), Some(Anycast));
        }
        nodes.exchange();
        assert_eq!(
            ["one", "two", "q"].map(|it| nodes[1].held_on(it)),
            ["late", other, "first"]
        );
    }
}

#[test]
fn a_consumer_that_opens_between_the_waiting_sends_of_a_closed_connection_takes_no_message() {
    let mut nodes = waiting_with_consumers(&[]);
    nodes[1].send(CLIENT, message("one", "kept"), Some(Anycast));
    consume_settled(&mut nodes[1], 1, "one");
    send(&mut nodes, 1, "second");
    nodes[1].input(Input::Disconnected(ConnectionId(2)));
    nodes.exchange();
    assert_eq!(
        ["one", "q"].map(|it| nodes[1].held_on(it)),
        ["kept", "first second"]
    );
}

#[test]
fn a_consumer_that_reuses_the_id_of_a_waiting_close_gets_messages() {
    let mut nodes = waiting_with_consumers(&["one"]);
    nodes[1].ask(2, CLOSE);
    consume_settled(&mut nodes[1], 1, "one");
    nodes[1].send(CLIENT, message("one", "late"), Some(Anycast));
    assert_eq!(nodes[1].held_on("one"), "late");
    nodes.exchange();
    assert_eq!(nodes[1].held_on("one"), "");
}

#[test]
fn without_the_local_handler_known_groups_continue_and_new_ones_are_refused() {
    let mut nodes = consuming([None; 2]);
    send(&mut nodes, 1, "known");
    nodes.exchange();
    nodes.isolate(0);
    nodes[1].told(2);
    let known = nodes[1].send(2, grouped("known"), Some(Anycast));
    nodes[1].transaction(2, 1, TransactionCommand::Begin(SESSION));
    nodes[1].send_in(2, grouped("new"), Some(Anycast), Some(TransactionId(1)));
    nodes[1].transaction(2, 1, TransactionCommand::Commit(Some(Ticket(77))));
    send(&mut nodes, 1, "newer");
    nodes.pass(4_999);
    assert_eq!(nodes[1].told(2), [format!("done {known}")]);
    nodes.pass(1);
    let told = nodes[1].told(2);
    assert_eq!((&*told[0], &*told[2]), (REFUSED, REFUSED), "{told:?}");
    assert!(told[1].starts_with("refused"), "{told:?}");

    nodes.pass(5_000);
    send(&mut nodes, 1, "new");
    nodes.rejoin(0);
    nodes.pass(500);
    assert!(nodes[1].told(2)[0].starts_with("done"));
    assert!(is_together(&nodes, "new", 1) && is_together(&nodes, "known", 2));
}

#[test]
fn the_decisions_survive_a_restart_of_every_node() {
    let mut nodes = consuming([None; 2]);
    let groups = ["a", "b", "c", "d"];
    groups.iter().for_each(|group| send(&mut nodes, 1, group));
    nodes.exchange();
    for node in 0..3 {
        nodes.restart(node);
        nodes.rejoin(node);
        nodes[node].connect(2, "a");
    }
    for (node, group) in [0, 2, 1, 2].into_iter().zip(groups) {
        send(&mut nodes, node, group);
    }
    nodes.exchange();
    assert!(groups.iter().all(|group| is_together(&nodes, group, 2)));
}

/// The group `a` is on a non-durable queue of node 2, which the other nodes forget when they restart.
fn with_group_on_node_2() -> Nodes {
    let mut nodes = Nodes::with(3, |node, settings| add_handler(settings, node == 0, None));
    let queue = CreateQueue {
        durable: false,
        ..durable_queue("q", "q", Anycast)
    };
    nodes[2].add_queue(CLIENT, queue);
    nodes[2].consume(CLIENT, 1, "q", Some(Anycast));
    nodes[0].connect(2, "a");
    nodes.exchange();
    send(&mut nodes, 0, "a");
    nodes.exchange();
    nodes
}

#[test]
fn after_a_start_the_local_handler_waits_for_the_queue_of_a_group_until_its_timeout() {
    for (returns, expected) in [(true, [0, 0, 2]), (false, [1, 0, 1])] {
        let mut nodes = with_group_on_node_2();
        nodes.restart(0);
        nodes[0].connect(2, "a");
        send(&mut nodes, 0, "a");
        nodes.pass(1_000);
        assert!(nodes[0].told(2).is_empty());
        if returns {
            nodes.rejoin(0);
        }
        nodes.pass(4_000);
        assert!(nodes[0].told(2)[0].starts_with("done"));
        assert_eq!(spread(&nodes, "a"), expected);
    }
}

#[test]
fn a_group_on_a_node_that_the_sender_does_not_know_moves_only_if_the_local_handler_does_not_either()
{
    for (is_known_to_local, answer, count) in [(true, REFUSED, 0), (false, "done", 1)] {
        let mut nodes = with_group_on_node_2();
        nodes.isolate(2);
        for node in usize::from(is_known_to_local)..2 {
            nodes.restart(node);
            nodes.rejoin(node);
        }
        nodes[1].consume(CLIENT, 1, "q", Some(Anycast));
        nodes[1].connect(2, "a");
        nodes.exchange();
        send(&mut nodes, 1, "a");
        (0..22).for_each(|_| nodes.pass(250));
        let told = nodes[1].told(2);
        assert!(told[0].starts_with(answer), "{told:?}");
        assert_eq!(spread(&nodes, "a"), [0, count, 1]);
    }
}

#[test]
fn a_group_moves_when_its_queue_is_deleted() {
    let mut nodes = consuming([None; 2]);
    nodes[0].close_own_consumer(1);
    nodes[1].close_own_consumer(1);
    nodes.exchange();
    send(&mut nodes, 1, "a");
    nodes.exchange();
    assert_eq!(spread(&nodes, "a"), [0, 0, 1]);
    nodes[2].close_own_consumer(1);
    nodes[2].drop_queue("q");
    nodes[2].add_queue(CLIENT, durable_queue("q", "q", Anycast));
    nodes[0].consume(CLIENT, 2, "q", Some(Anycast));
    nodes.exchange();
    (0..3).for_each(|node| send(&mut nodes, node, "a"));
    nodes.exchange();
    assert_eq!(spread(&nodes, "a"), [3, 0, 0]);
}

#[test]
fn group_timeout_frees_an_unused_group_but_not_one_that_another_node_uses() {
    let mut nodes = consuming([Some(10), Some(2)]);
    nodes[0].close_own_consumer(1);
    nodes[1].close_own_consumer(1);
    nodes.exchange();
    send(&mut nodes, 1, "unused");
    send(&mut nodes, 1, "used");
    nodes.exchange();
    nodes[2].close_own_consumer(1);
    nodes[0].consume(CLIENT, 2, "q", Some(Anycast));
    for _ in 0..4 {
        nodes.pass(3_000);
        send(&mut nodes, 1, "used");
        nodes.exchange();
    }
    send(&mut nodes, 1, "unused");
    nodes.exchange();
    assert_eq!(spread(&nodes, "used"), [0, 0, 5]);
    assert_eq!(spread(&nodes, "unused"), [1, 0, 1]);
}

/// As Artemis sends it, about the group `g`.
fn proposal(kind: &str, queue: &str, alternative: Option<&str>) -> Properties {
    let mut properties = PropertiesBuilder::default();
    properties.push("_JBM_ProposalGroupId", Value::Text("g.q"));
    properties.push("_JBM_ProposalValue", Value::Text(queue));
    let alternative = alternative.map_or(Value::Null, Value::Text);
    properties.push("_JBM_ProposalAltValue", alternative);
    properties.push("_AMQ_Distance", Value::Int(0));
    properties.push("_AMQ_NotifType", Value::Text(kind));
    properties.finish()
}

/// The notifications about groups that a member has got: type, key, value and alternative.
fn announced(broker: &mut Broker, connection: u64) -> Vec<String> {
    let names = [
        "_AMQ_NotifType",
        "_JBM_ProposalGroupId",
        "_JBM_ProposalValue",
        "_JBM_ProposalAltValue",
    ];
    let all = broker.deliveries_to(connection).into_iter();
    let texts =
        all.map(|it| names.map(|name| it.message.properties.text(name).unwrap_or("-").to_owned()));
    texts
        .filter(|it| it[1] != "-")
        .map(|it| it.join(" "))
        .collect()
}

const FILTER: &str = "_AMQ_Binding_Type = 0 AND _AMQ_Distance < 1 AND _AMQ_Address LIKE 'q%'";

#[test]
fn a_remote_handler_follows_the_alternative_of_an_artemis_handler() {
    let mut settings = clustered(0, Settings::default());
    add_handler(&mut settings, false, None);
    let mut broker = Broker::come_up(settings);
    broker.connect(CLIENT, "a");
    let link = link(&mut broker, 50);
    link.notify(&mut broker, notification("BINDING_ADDED", ["q"; 3], 7, ""));
    broker.follow_bindings(51, FILTER);
    broker.send(CLIENT, grouped("g"), Some(Anycast));
    let (own, theirs) = (format!("q{}", broker.cluster_node_id()), format!("q{NODE}"));
    assert_eq!(
        announced(&mut broker, 51),
        [format!("PROPOSAL g.q {own} -")]
    );
    link.notify(
        &mut broker,
        proposal("PROPOSAL_RESPONSE", &own, Some(&theirs)),
    );
    assert_eq!(broker.held_on(&link.queue()), "g");
    link.notify(&mut broker, proposal("UNPROPOSAL", &theirs, None));
    broker.send(CLIENT, grouped("g"), Some(Anycast));
    assert_eq!(
        announced(&mut broker, 51),
        [format!("PROPOSAL g.q {own} -")]
    );
}

#[test]
fn a_backup_that_takes_over_answers_artemis_with_the_decision_of_its_primary() {
    let mut pair = Pair::with(|primary| {
        let mut settings = clustered(0, pairs::settings(primary).into());
        add_handler(&mut settings, true, None);
        settings
    });
    let first = link(&mut pair.brokers[0], 50);
    first.notify(&mut pair.brokers[0], proposal("PROPOSAL", "first", None));
    pair.exchange();
    assert_eq!(pair.digest(0), pair.digest(1));
    pair.kill(0);
    let backup = &mut pair.brokers[1];
    let second = link(backup, 50);
    backup.follow_bindings(51, FILTER);
    second.notify(backup, proposal("PROPOSAL", "second", None));
    assert_eq!(
        announced(backup, 51),
        ["PROPOSAL_RESPONSE g.q second first"]
    );
}

/// `conformance/golden/README.md` describes the data.
#[test]
fn the_golden_journal_has_its_group_and_its_bridge() {
    macro_rules! golden {
        ($file:literal) => {
            include_bytes!(concat!(
                "../../../../conformance/golden/level-2/entries/",
                $file
            ))
        };
    }
    let mut settings = clustered(0, Settings::default());
    add_handler(&mut settings, true, None);
    let mut broker = Broker::come_up(settings);
    broker.files = [(Segment(1), golden!("hind-data-1.hjn").to_vec())].into();
    broker.state = Some(Bytes::from_static(golden!("node.state")));
    broker.manifest = None;
    broker.crash_and_come_up();
    broker.pass(0);
    let dials_the_connector = |it: &HostCommand| {
        matches!(it, HostCommand::Outgoing(Request::Dial(dial))
            if &*dial.address == "127.0.0.1:1" && dial.credentials.password.as_deref() == Some("p"))
    };
    assert!(broker.host_commands.iter().any(dials_the_connector));
    let member = link(&mut broker, 50);
    broker.follow_bindings(51, FILTER);
    member.notify(&mut broker, proposal("PROPOSAL", "other", None));
    assert_eq!(
        announced(&mut broker, 51),
        ["PROPOSAL_RESPONSE g.q other qc6867792-c8df-b32d-9267-5e830202077c"]
    );
}
