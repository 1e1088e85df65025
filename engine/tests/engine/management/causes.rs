// SPDX-License-Identifier: Apache-2.0
//! A random one of all causes is staged for the queue `q`, on one node or across two, and every node names it first.

use std::collections::BTreeSet;
use std::time::Duration;

use hind_ha::ClusteredSettings as Settings;
use hind_ha::input::{DiskUsage, Input};
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides};
use hind_model::command::*;
use hind_model::event::Event;
use hind_model::ha::cluster::MessageLoadBalancing;
use hind_model::id::TransactionId;
use hind_model::json::Json;
use hind_model::management::{Answer, Kind, Resource};
use hind_model::message::properties::{
    DUPLICATE_ID, GROUP_ID, LAST_VALUE, SCHEDULED_DELIVERY, Value,
};
use hind_model::message::{Message, Qos};
use hind_model::outgoing::Order;
use hind_model::security::permissions::{Permission, Permissions};
use hind_model::security::rates::{Rate, SlowedUser, Throttling};
use hind_model::site::{Direction, LinkId, SiteCommand};

use super::broker_connections::{far, linked, with};
use super::queries::{invoke, queue};
use crate::clients::required_roles::{ROLE, add_plugin};
use crate::cluster::nodes::{Nodes, clustered, connection_of, connector};
use crate::harness::broker::*;
use crate::harness::client::{attach, published};
use crate::harness::min_in_sync;
use crate::harness::pairs::{self, Pair};
use crate::harness::xa::{IN, WORK, xid};
use crate::links::mirror::causes as mirrors;
use Stage::{Across, Alone, Named, On};

type Configure = fn(&mut AddressSettingsOverrides, &mut Settings);

#[derive(Clone, Copy)]
enum Stage {
    /// On any node, whose queue `q` has these options; `None`: the stage makes the queue.
    On(Option<&'static str>, Configure, fn(&mut Broker)),
    /// On two nodes, which both have the queue. The first has the messages.
    Across(Configure, fn(&mut Nodes, usize, usize)),
    /// On a broker of its own kind.
    Alone(fn() -> Broker),
    /// The same, for a queue of another name.
    Named(fn() -> (Broker, String)),
}

const PLAIN: Option<&str> = Some("");
const DEFAULTS: Configure = |_, _| {};
const REDISTRIBUTING: Configure = |it, _| it.redistribution_delay = Some(Some(Duration::ZERO));
/// The connection of a Core bridge.
const BRIDGE: u64 = 500;

#[rustfmt::skip]
const STAGES: &[(&str, Stage)] = &[
    ("standby", Alone(|| { let [_, backup] = Pair::start().brokers; backup })),
    ("suspended", Alone(failing_back)),
    ("min-in-sync", Alone(|| { let [primary, _] = min_in_sync::alone(pairs::settings).brokers; primary })),
    ("cluster-credentials", Alone(|| { let mut settings = clustered(0, Settings::default()); settings.cluster.user = None; super::explain::staged(Broker::come_up(settings), "") })),
    ("auto-deleted", Alone(|| { let mut it = super::explain::plain(r#","auto-delete":true,"auto-delete-message-count":-1"#); it.produce_for_q(2); it.consume_from_q(2); it.lose(2); it.pass(31_000); it })),
    ("dead-letters", On(PLAIN, |it, _| it.dead_letter_address = Some(Some("q".into())), |it| it.produce_for_q(2))),
    ("replies-lost", Named(|| { let (mut it, name) = (super::explain::plain(""), "0f8fad5b-d9cb-469f-a165-70867728950e"); it.send(1, message(name, "x"), Some(Multicast)); (it, name.to_owned()) })),
    ("missing", On(None, DEFAULTS, |_| {})),
    ("disk-full", On(PLAIN, DEFAULTS, |it| it.input(Input::DiskUsage(DiskUsage { total: 100, free: 1 })))),
    ("paused", On(PLAIN, DEFAULTS, |it| { it.call(queue("q"), "pause", "[]"); it.produce_for_q(2) })),
    ("disabled", On(PLAIN, DEFAULTS, |it| { it.call(queue("q"), "disable", "[]"); it.produce_for_q(2) })),
    ("rate-limited", On(PLAIN, DEFAULTS, Broker::slow_producer_of_q)),
    ("address-blocked", On(PLAIN, DEFAULTS, |it| it.call(Resource::new(Kind::Address, "q"), "block", "[]"))),
    ("address-full", On(PLAIN, |it, _| limit(it, AddressFullPolicy::Block), |it| it.produce_for_q(20))),
    ("dropped", On(PLAIN, |it, _| limit(it, AddressFullPolicy::Drop), |it| { it.produce_for_q(21); it.drain_q() })),
    ("refused", On(PLAIN, |it, _| limit(it, AddressFullPolicy::Fail), |it| { it.produce_for_q(21); it.drain_q() })),
    ("max-consumers", On(Some(r#","max-consumers":0"#), DEFAULTS, |it| it.produce_for_q(1))),
    ("purge-on-no-consumers", On(Some(r#","purge-on-no-consumers":true"#), DEFAULTS, |it| it.produce_for_q(1))),
    ("permission-denied", On(PLAIN, |_, it| secure(it), |it| { it.produce_for_q(1); it.consume_from_q(3) })),
    ("no-consumer", On(PLAIN, DEFAULTS, |it| it.produce_for_q(3))),
    ("similar-name", On(PLAIN, DEFAULTS, |it| { it.produce_for_q(1); it.consume(2, 1, "/queue/Q", Some(Anycast)); })),
    ("similar-name", On(PLAIN, DEFAULTS, |it| { it.consume_from_q(2); it.send(1, message("Q", "x"), Some(Anycast)); })),
    ("similar-name", Across(DEFAULTS, |it, a, b| { it[a].produce_for_q(1); it[b].consume(2, 1, "Q", Some(Anycast)); })),
    ("similar-name", Across(DEFAULTS, |it, a, b| { it[a].send(1, message("jms.queue.q", "x"), Some(Anycast)); it[b].consume_from_q(2) })),
    ("wrong-routing-type", On(PLAIN, DEFAULTS, |it| { it.send(1, message("q", "x"), Some(Multicast)); })),
    ("unrouted", On(None, DEFAULTS, |it| { it.send(1, message("q", "x"), Some(Multicast)); })),
    ("consumers-before-dispatch", On(Some(r#","consumers-before-dispatch":2"#), DEFAULTS, |it| { it.consume_from_q(2); it.produce_for_q(1) })),
    ("group-rebalance", On(Some(r#","group-rebalance":true,"group-rebalance-pause-dispatch":true"#), DEFAULTS, |it| for client in [2, 3] { it.consume_from_q(client); it.produce_for_q(1) })),
    ("consumer-stopped", On(PLAIN, DEFAULTS, |it| { it.consume_from_q(2); it.ask(2, Command::Session(SESSION, SessionCommand::Stop(None))); it.produce_for_q(1) })),
    ("exclusive-pinned", On(Some(r#","exclusive":true"#), DEFAULTS, |it| { it.consume_one_from_q(2); it.produce_for_q(2); it.consume_from_q(3) })),
    ("group-pinned", On(PLAIN, DEFAULTS, |it| { it.consume_one_from_q(2); it.produce_with(2, GROUP_ID, Value::Text("g")); it.consume_from_q(3) })),
    ("missing-role", On(PLAIN, |_, it| add_plugin(it), |it| { it.consume_from_q(2); it.produce_with(1, ROLE, Value::Text("x")) })),
    ("missing-role", Across(|of, it| { REDISTRIBUTING(of, it); add_plugin(it) }, |it, a, b| { it[a].produce_with(1, ROLE, Value::Text("x")); it[b].consume_from_q(2) })),
    ("selector-mismatch", On(PLAIN, DEFAULTS, |it| { it.select_from_q(2); it.produce_for_q(1) })),
    ("selector-mismatch", Across(REDISTRIBUTING, |it, a, b| { it[a].produce_for_q(1); it[b].select_from_q(2) })),
    ("no-credit", On(PLAIN, DEFAULTS, |it| { it.consume_one_from_q(2); it.produce_for_q(2) })),
    ("no-credit", Across(REDISTRIBUTING, |it, a, b| { it[a].produce_for_q(3); it[b].consume_one_from_q(2) })),
    ("no-credit", On(None, DEFAULTS, |it| it.subscribe_and_publish(11))),
    ("unacknowledged", On(PLAIN, DEFAULTS, |it| { it.consume_from_q(2); it.produce_for_q(2) })),
    ("unacknowledged", On(None, DEFAULTS, |it| it.subscribe_and_publish(3))),
    ("session-offline", On(None, DEFAULTS, |it| { it.subscribe_and_publish(3); it.lose(4) })),
    ("scheduled", On(PLAIN, DEFAULTS, |it| { it.consume_from_q(2); it.produce_with(1, SCHEDULED_DELIVERY, Value::Long(900_000_000)) })),
    ("redelivery-delay", On(PLAIN, |it, _| it.redelivery_delay = Some(Duration::from_secs(900)), |it| it.return_from_q(1, Outcome::Failed))),
    ("redelivery-loop", On(PLAIN, |it, _| it.max_delivery_attempts = Some(None), |it| it.return_from_q(3, Outcome::Failed))),
    ("redelivery-loop", On(PLAIN, DEFAULTS, |it| it.return_from_q(3, Outcome::Released))),
    ("dead-lettered", On(PLAIN, DEFAULTS, |it| it.return_from_q(10, Outcome::Failed))),
    ("dead-lettered", On(PLAIN, DEFAULTS, |it| it.return_from_q(1, Outcome::Rejected))),
    ("producer-clock", On(PLAIN, DEFAULTS, |it| { it.consume_from_q(2); it.send(1, Message { timestamp: 1, expiration: 2, ..message("q", "x") }, Some(Anycast)); })),
    ("expired", On(PLAIN, DEFAULTS, |it| { it.consume_from_q(2); it.send(1, Message { expiration: 1, ..message("q", "x") }, Some(Anycast)); })),
    ("duplicate", On(PLAIN, DEFAULTS, |it| { it.drain_q(); it.produce_with(3, DUPLICATE_ID, Value::Text("same")) })),
    ("replaced", On(Some(r#","last-value":true"#), DEFAULTS, |it| { it.produce_with(4, LAST_VALUE, Value::Text("k")); it.drain_q() })),
    ("replaced", On(Some(r#","ring-size":1"#), DEFAULTS, |it| { it.produce_for_q(4); it.drain_q() })),
    ("filter-mismatch", On(Some(r#","filter-string":"n = 1""#), DEFAULTS, |it| { it.drain_q(); it.produce_for_q(2) })),
    ("diverted", On(PLAIN, DEFAULTS, |it| it.call(Resource::broker(), "createDivert", r#"["d","d","q","away",true,null,null]"#))),
    ("diverted", On(PLAIN, DEFAULTS, |it| { it.call(Resource::broker(), "createDivert", r#"["d","d","q","away",true,"n IS NULL",null]"#); it.produce_for_q(2) })),
    ("open-transaction", On(PLAIN, DEFAULTS, |it| { it.transaction(1, 1, TransactionCommand::BeginUntimed(SESSION)); it.send_in(1, message("q", "x"), Some(Anycast), Some(TransactionId(1))); })),
    ("prepared-transaction", On(PLAIN, DEFAULTS, Broker::prepare_for_q)),
    ("bridge-disconnected", On(PLAIN, DEFAULTS, |it| { it.bridge_q(); it.refuse_bridge(0, 1); })),
    ("bridge-refused", On(PLAIN, DEFAULTS, |it| { it.bridge_q(); for millis in [0, 2_000] { let dial = it.bridge_dial(millis); it.open_bridge(BRIDGE + millis, &dial); it.cut_bridge(BRIDGE + millis, &dial); } })),
    ("bridge-stopped", On(PLAIN, DEFAULTS, |it| { it.bridge_q(); it.call(Resource::new(Kind::Bridge, "b"), "stop", "[]") })),
    ("bridge-paused", On(PLAIN, DEFAULTS, |it| { it.bridge_q(); it.call(Resource::new(Kind::Bridge, "b"), "pause", "[]") })),
    ("bridge-blocked", On(PLAIN, DEFAULTS, |it| { it.bridge_q(); let dial = it.bridge_dial(0); it.establish_bridge(BRIDGE, &dial, "far"); })),
    ("link-down", Alone(|| { let mut it = with(far(Direction::To)); it.produce_for_q(2); it })),
    ("site-disconnected", Alone(|| { let mut it = with(far(Direction::From)); it.refuse_bridge(0, 1); it })),
    ("site-stopped", Alone(|| { let mut it = with(far(Direction::From)); it.call(Resource::broker(), "stopBrokerConnection", r#"["far"]"#); it })),
    ("link-failed", Alone(|| linked([SiteCommand::Failed(LinkId(1), "no such queue".into())]))),
    ("link-refused", Alone(|| linked([SiteCommand::Attached(LinkId(1)), SiteCommand::Refused(LinkId(1), "full".into())]))),
    ("mirror-sync", Named(mirrors::sync)),
    ("mirror-stalled", Named(mirrors::stalled)),
    ("mirror-differs", Named(mirrors::differs)),
    ("mirror-standby", Named(mirrors::standby)),
    ("mirror-catching-up", Named(mirrors::catching_up)),
    ("mirror-paused", Named(mirrors::paused)),
    ("mirror-left-to-other-site", Named(mirrors::left_to_other_site)),
    ("stream-lag", Named(crate::history::named::overtaken)),
    ("federation-orphan", Named(mirrors::orphan)),
    ("redistribution-off", Across(DEFAULTS, strand)),
    ("redistribution-delay", Across(|it, _| it.redistribution_delay = Some(Some(Duration::from_secs(3_600))), strand)),
    ("load-balancing", Across(|_, it| connection_of(it).message_load_balancing = MessageLoadBalancing::Off, strand)),
];

/// Only the node with the messages can name these, because the link between the nodes is the cause.
#[rustfmt::skip]
const LINK_STAGES: &[(&str, Stage)] = &[
    ("bridge-blocked", Across(DEFAULTS, |it, a, b| { it[b].drain_q(); it.exchange(); it.stall(Some(b)); it[a].produce_for_q(2) })),
    ("bridge-disconnected", Across(DEFAULTS, |it, a, b| { it[b].drain_q(); it.exchange(); it[a].produce_for_q(2); it.isolate(b) })),
    ("node-unknown", Across(DEFAULTS, |it, a, b| { it[b].drain_q(); it.exchange(); it[a].produce_for_q(2); it.isolate(b); it[a].call(Resource::new(Kind::ClusterConnection, "c"), "stop", "[]") })),
];

fn limit(settings: &mut AddressSettingsOverrides, policy: AddressFullPolicy) {
    (settings.address_full_policy, settings.max_size_messages) = (Some(policy), Some(Some(20)));
}

/// Everybody but the user `cat` may do everything.
fn secure(settings: &mut Settings) {
    let mut permissions = Permissions::default();
    for permission in [
        Permission::Send,
        Permission::Consume,
        Permission::CreateAddress,
        Permission::CreateDurableQueue,
    ] {
        permissions.grant(permission, "a");
        permissions.grant(permission, "bob");
    }
    settings.engine.security_enabled = true;
    settings
        .engine
        .security
        .insert("#", permissions)
        .expect("a match");
}

/// The messages arrive before the consumer does, on the other node.
fn strand(nodes: &mut Nodes, first: usize, second: usize) {
    nodes[first].produce_for_q(2);
    nodes[second].consume_from_q(2);
}

impl Broker {
    fn slow_producer_of_q(&mut self) {
        let user = SlowedUser {
            user: "ann".into(),
            rate: Rate {
                messages: std::num::NonZeroU64::new(10),
                bytes: None,
            },
            delayed_messages: 3,
            until: u64::MAX,
            addresses: vec!["q".into()],
        };
        let report = Throttling {
            users: vec![user],
            ..Throttling::default()
        };
        self.input(Input::Throttling(Box::new(report)));
    }

    pub(super) fn call(&mut self, resource: Resource, operation: &str, parameters: &str) {
        self.query_value(invoke(resource, operation, parameters));
    }

    pub(super) fn create_anycast(&mut self, name: &str, options: &str) {
        let options =
            format!(r#"{{"name":"{name}","address":"{name}","routing-type":"ANYCAST"{options}}}"#);
        self.call(
            Resource::broker(),
            "createQueue",
            &Json::List(vec![options.into()]).to_string(),
        );
    }

    fn produce_with(&mut self, count: usize, name: &str, value: Value<'_>) {
        for _ in 0..count {
            self.send(
                1,
                with_property(message("q", "x"), name, value),
                Some(Anycast),
            );
        }
    }

    fn drain_q(&mut self) {
        self.consume_with(2, 1, "q", Some(Anycast), |it| {
            it.settling = Settling::BySending
        });
    }

    fn select_from_q(&mut self, client: u64) {
        self.consume_with(client, 1, "q", Some(Anycast), |it| {
            it.selector = "n = 1".into()
        });
    }

    /// A consumer returns one message this often.
    fn return_from_q(&mut self, times: u64, outcome: Outcome) {
        self.produce_for_q(1);
        self.consume_from_q(2);
        for delivery in 1..=times {
            self.settle(2, 1, delivery, outcome);
        }
    }

    /// An MQTT client with a Receive Maximum of 10 acknowledges nothing. Its queue is `c.q`.
    fn subscribe_and_publish(&mut self, count: usize) {
        self.subscribe(4, 1, "c", "q", Qos::AtLeastOnce);
        for _ in 0..count {
            self.publish(1, published("q", "x", Qos::AtLeastOnce));
        }
    }

    fn prepare_for_q(&mut self) {
        self.xa_step(1, XaCommand::Start(xid("x"), WORK));
        self.send_in(1, message("q", "x"), Some(Anycast), IN);
        self.xa_step(
            1,
            XaCommand::End {
                xid: xid("x"),
                failed: false,
            },
        );
        self.xa_step(1, XaCommand::Prepare(xid("x")));
    }

    fn bridge_q(&mut self) {
        self.produce_for_q(2);
        let bridge = r#"{"name":"b","queue-name":"q","static-connectors":["n9"]}"#;
        self.call(
            Resource::broker(),
            "createBridge",
            &Json::List(vec![bridge.into()]).to_string(),
        );
    }
}

impl Nodes {
    /// The JSON result of an operation of a node's broker, which may ask the other nodes.
    pub(super) fn inquire(&mut self, node: usize, operation: &str, parameters: &str) -> Json {
        self[node].begin_query("admin", invoke(Resource::broker(), operation, parameters));
        for millis in [0, 2_000] {
            self.pass(millis);
            if let Some((_, Ok(Answer::Value(text)))) = self[node].answers().pop() {
                return Json::parse(&text.to_word()).expect("JSON");
            }
        }
        panic!("no answer");
    }
}

/// One member of each finding.
pub(super) fn members(report: &Json, name: &str) -> Vec<String> {
    let Some(Json::List(findings)) = report.get("findings") else {
        panic!("{report}");
    };
    Vec::from_iter(
        findings
            .iter()
            .map(|it| it.get(name).expect(name).to_word()),
    )
}

fn start(count: usize, configure: Configure) -> Nodes {
    let mut nodes = Nodes::with(count, |_, settings| {
        let mut overrides = AddressSettingsOverrides::default();
        settings.cluster.connectors = vec![connector(9)];
        configure(&mut overrides, settings);
        for address in ["q", "busy"] {
            let matches = &mut settings.engine.address_settings;
            matches.insert(address, overrides.clone()).expect("a match");
        }
    });
    for node in 0..count {
        nodes[node].connect(2, "bob");
        nodes[node].connect(3, "cat");
    }
    nodes
}

/// The reports of the nodes that can know the cause.
fn reports(cause: &str, stage: Stage, is_of_link: bool, dice: &mut crate::Dice) -> Vec<Json> {
    let (count, configure) = match stage {
        Alone(stage) => return vec![stage().explanation(r#"["q"]"#)],
        Named(stage) => {
            let (mut broker, queue) = stage();
            return vec![broker.explanation(&format!(r#"["{queue}"]"#))];
        }
        On(_, configure, _) => (1 + dice.below(2), configure),
        Across(configure, _) => (2, configure),
    };
    let (mut nodes, first) = (start(count, configure), dice.below(count));
    // Traffic and trouble on other queues must not be blamed.
    let noisy = dice.below(count);
    nodes[noisy].create_anycast("busy", "");
    for _ in 0..dice.below(5) {
        let expiration = dice.pick(&[0, 1]);
        nodes[noisy].send(
            1,
            Message {
                expiration,
                ..message("busy", "x")
            },
            Some(Anycast),
        );
    }
    if dice.one_in(2) {
        nodes[noisy].consume(2, 9, "busy", Some(Anycast));
    }
    nodes.pass(dice.pick(&[0, 1_000, 400_000]));
    match stage {
        On(options, _, stage) => {
            options
                .into_iter()
                .for_each(|it| nodes[first].create_anycast("q", it));
            nodes[first].attach(4, attach("c"));
            nodes.exchange();
            stage(&mut nodes[first]);
        }
        Across(_, stage) => {
            (0..2).for_each(|it| nodes[it].create_anycast("q", ""));
            nodes.exchange();
            stage(&mut nodes, first, 1 - first);
        }
        Alone(_) | Named(_) => unreachable!("returned above"),
    }
    nodes.exchange();
    // A bridge counts as blocked later than a consumer counts as stuck.
    let least = if cause == "bridge-blocked" {
        5_000
    } else {
        2_000
    };
    nodes.pass(least + dice.below(5_000) as u64);
    let asked = match nodes[first].queue_len("c.q") {
        Some(_) => r#"["c.q"]"#,
        None => r#"["q"]"#,
    };
    let asked_nodes = (0..count).filter(|it| *it == first || !is_of_link);
    Vec::from_iter(asked_nodes.map(|node| nodes.inquire(node, "explainQueue", asked)))
}

/// A backup that has begun to hand over to its primary, which has not stored the last message yet.
fn failing_back() -> Broker {
    let mut pair = Pair::with(|is_primary| {
        let mut settings = pairs::settings(is_primary);
        if let Some(pair) = &mut settings.pair {
            pair.allow_failback = true;
        }
        settings
    });
    pair.pass(500);
    pair.kill(0);
    pair.brokers[1].connect(1, "a");
    pair.brokers[0].crash_and_come_up();
    pair.revive(0);
    for side in [1, 0].repeat(100) {
        if !pair.brokers[1].node.is_running_jobs() {
            break;
        }
        pair.brokers[1].send(1, message("other", "x"), Some(Anycast));
        for request in std::mem::take(&mut pair.brokers[side].peers) {
            pair.carry(side, request);
        }
    }
    let [_, backup] = pair.brokers;
    backup
}

#[test]
fn a_random_cause_is_named_first_on_every_node_for_all_seeds() {
    let stages = Vec::from_iter(
        STAGES
            .iter()
            .map(|it| (it, false))
            .chain(LINK_STAGES.iter().map(|it| (it, true))),
    );
    // Consecutive seeds take the stages in turn, so that each has its share.
    for mut dice in crate::seeds(stages.len() as u64 * crate::harness::seed_count(4, 40)) {
        let ((cause, stage), is_of_link) = stages[dice.0 as usize % stages.len()];
        let reports = reports(cause, *stage, is_of_link, &mut dice);
        for report in &reports {
            assert_eq!(
                members(report, "cause").first().map(|it| &**it),
                Some(*cause),
                "{report}"
            );
            assert_eq!(members(report, "cause"), members(&reports[0], "cause"));
            let purges = members(report, "remedy")
                .iter()
                .any(|it| it.contains("queue purge"));
            let is_alone = report.get("nodes").is_none();
            assert!(
                !purges
                    || is_alone
                        && report.get("consumerCount") == Some(&0.into())
                        && *cause != "similar-name"
                        && *cause != "session-offline",
                "{report}"
            );
        }
    }
}

#[test]
fn every_cause_in_the_guide_has_a_stage() {
    let guide = include_str!("../../../../docs/guides/why.md");
    let causes = guide
        .split("\n## ")
        .find(|it| it.starts_with("Causes"))
        .expect("the section");
    let documented = BTreeSet::from_iter(
        causes
            .lines()
            .filter_map(|it| it.strip_prefix("| `")?.split('`').next()),
    );
    assert_eq!(
        documented,
        BTreeSet::from_iter(STAGES.iter().chain(LINK_STAGES).map(|it| it.0))
    );
}

#[test]
fn three_nodes_give_the_same_answer_and_a_remedy_names_the_node_that_it_is_for() {
    let mut nodes = Nodes::start(3);
    nodes[1].create_anycast("q", "");
    nodes[1].call(queue("q"), "pause", "[]");
    let reports = [0, 1, 2].map(|node| nodes.inquire(node, "explainQueue", r#"["q"]"#));
    for report in &reports {
        assert_eq!(
            members(report, "text"),
            ["On node:101: The queue is paused: it accepts messages and delivers none."]
        );
        assert_eq!(members(report, "node"), [&*nodes[1].cluster_node_id()]);
        assert_eq!(report.get("nodes"), reports[1].get("nodes"));
    }
    assert_eq!(
        members(&reports[0], "remedy"),
        ["hind queue resume --url tcp://node:101 --name q"]
    );
    assert_eq!(
        members(&reports[1], "remedy"),
        ["hind queue resume --name q"]
    );
}

#[test]
fn a_node_that_does_not_answer_is_a_note_after_two_seconds() {
    let mut nodes = Nodes::start(2);
    nodes[1].create_anycast("q", "");
    nodes.exchange();
    nodes.stall(Some(1));
    nodes[0].begin_query(
        "admin",
        invoke(Resource::broker(), "explainQueue", r#"["q"]"#),
    );
    nodes.pass(1_999);
    assert!(nodes[0].answers().is_empty());
    nodes.pass(1);
    let answer = format!("{:?}", nodes[0].answers());
    assert!(
        answer.contains("The node node:101 has not answered") && !answer.contains("missing"),
        "{answer}"
    );
}

/// The messages of format level 3.
#[test]
fn a_question_and_its_answer_keep_their_bytes() {
    const QUESTION: &str = r#"{"number":7,"queue":"q","user":null}"#;
    const ANSWER: &str = r#"{"number":7,"report":{"queue":"q","messageCount":0,"consumerCount":1,"findings":[{"cause":"disabled","text":"The queue is disabled: no new message is routed to it.","remedy":"hind manage --url tcp://node:100 queue.q enable"}],"notes":[]}}"#;
    assert_answer(QUESTION, ANSWER);
}

/// The messages of format level 5. Only `events` tells the answer from the survey that an earlier release sends.
#[test]
fn a_question_about_a_client_and_its_answer_keep_their_bytes() {
    assert_answer(
        r#"{"number":7,"clientID":"pump","user":null}"#,
        r#"{"number":7,"report":{"count":0,"findings":[],"notes":["No such client is connected or in the record. Check the name, and the client's host, port and network."],"events":[]}}"#,
    );
}

fn assert_answer(question: &str, answer: &'static str) {
    let mut nodes = Nodes::start(2);
    nodes[0].create_anycast("q", r#","enabled":false"#);
    nodes.exchange();
    let (own, other) = (nodes[0].cluster_node_id(), nodes[1].cluster_node_id());
    nodes[0].follow_queue(77, "q");
    for body in ["{", r#"{"number":"7"}"#, question] {
        let question = message("$.hind.internal.mqtt", body);
        nodes[0].send(
            77,
            with_property(question, "_HIND_Explain", Value::Text(&other)),
            None,
        );
    }
    let sent = nodes[0].events.iter().filter_map(|(_, event)| match event {
        Event::Outgoing(order) => match &**order {
            Order::Send(message) => Some((
                message.properties.text("_HIND_Explained"),
                message.body.inline(),
            )),
            _ => None,
        },
        _ => None,
    });
    assert_eq!(Vec::from_iter(sent), [(Some(&*own), Some(&answer.into()))]);
}
