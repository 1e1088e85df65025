// SPDX-License-Identifier: Apache-2.0
//! `explainRoute` predicts what a real send does, and changes nothing.

use std::collections::BTreeMap;

use hind_ha::ClusteredSettings as Settings;
use hind_model::address::routing_type::RoutingType::{self, Anycast, Multicast};
use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides};
use hind_model::command::Credit;
use hind_model::event::Event;
use hind_model::json::Json;
use hind_model::management::Resource;
use hind_model::message::properties::{DUPLICATE_ID, PropertiesBuilder, Value};
use hind_model::security::permissions::{Permission, Permissions};
use hind_model::settings::{DivertDeployment, DivertRouting};

use super::queries::invoke;
use crate::Dice;
use crate::cluster::nodes::{CLIENT, Nodes};
use crate::harness::broker::*;

const ADDRESSES: &[&str] = &["a", "a.b", "a.c", "d", "dead"];
const PATTERNS: &[&str] = &["a", "a", "a.b", "a.c", "d", "dead", "a.*", "a.#", "#.b"];
const DESTINATIONS: &[&str] = &[
    "a", "a", "a.b", "a.b", "a.c", "d", "a::q0", "a.b::q1", "d::new",
];
const FILTERS: &[&str] = &[
    "",
    "",
    "",
    "n = 1",
    "n > 0",
    "colour = 'red'",
    "_AMQ_ORIG_ADDRESS = 'a'",
    "tag = 'x'",
];
const TYPES: &[RoutingType] = &[Anycast, Multicast];

/// Only the first node has queues that take nothing, because a node does not announce that to the others.
fn configure(dice: &mut Dice, node: usize, settings: &mut Settings) {
    for pattern in ["#", "a.#", "a", "d"] {
        let is_limited = pattern != "#" && dice.one_in(4);
        let policies = [AddressFullPolicy::Drop, AddressFullPolicy::Fail];
        let overrides = AddressSettingsOverrides {
            auto_create_addresses: dice.one_in(3).then(|| dice.one_in(2)),
            auto_create_queues: dice.one_in(3).then(|| dice.one_in(2)),
            default_address_routing_type: dice.one_in(3).then(|| dice.pick(TYPES)),
            default_purge_on_no_consumers: (node == 0 && dice.one_in(12)).then_some(true),
            send_to_dla_on_no_route: dice.one_in(3).then_some(true),
            dead_letter_address: dice
                .one_in(2)
                .then(|| Some(dice.pick(&["dead", "dead::letters", "d"]).to_owned())),
            auto_create_dead_letter_resources: dice.one_in(3).then_some(true),
            address_full_policy: is_limited.then(|| dice.pick(&policies)),
            max_size_messages: is_limited.then(|| Some(dice.pick(&[1, 3]))),
            ..AddressSettingsOverrides::default()
        };
        settings
            .engine
            .address_settings
            .insert(pattern, overrides)
            .expect("a match");
        let mut permissions = Permissions::default();
        for permission in [
            Permission::Send,
            Permission::CreateAddress,
            Permission::CreateDurableQueue,
        ] {
            permissions.grant(permission, if dice.one_in(5) { "other" } else { "a" });
        }
        permissions.grant(Permission::Consume, "a");
        settings
            .engine
            .security
            .insert(pattern, permissions)
            .expect("a match");
    }
    settings.engine.security_enabled = dice.one_in(4);
    let routings = [
        DivertRouting::Strip,
        DivertRouting::Pass,
        DivertRouting::Set(Anycast),
        DivertRouting::Set(Multicast),
    ];
    for number in 0..dice.below(5) {
        settings.engine.diverts.push(DivertDeployment {
            name: format!("divert{number}").into(),
            address: dice.pick(PATTERNS).into(),
            forwarding: (0..=dice.below(2))
                .map(|_| dice.pick(DESTINATIONS).into())
                .collect(),
            filter: dice.pick(FILTERS).to_owned(),
            exclusive: dice.one_in(3),
            routing: dice.pick(&routings),
            headers: Vec::from_iter(dice.one_in(4).then(|| ("tag".into(), "x".into()))),
            routing_name: dice.one_in(3).then(|| "shared".into()),
        });
    }
}

fn add_queues(dice: &mut Dice, node: usize, broker: &mut Broker) {
    for number in 0..dice.below(7) {
        let address = dice.pick(PATTERNS);
        let name = if dice.one_in(5) {
            dice.pick(ADDRESSES).to_owned()
        } else {
            format!("q{number}")
        };
        let options = Json::object([
            ("name", name.as_str().into()),
            ("address", address.into()),
            ("routing-type", dice.pick(TYPES).word().into()),
            ("filter-string", dice.pick(FILTERS).into()),
            ("enabled", (node > 0 || !dice.one_in(10)).into()),
            ("auto-create-address", true.into()),
        ]);
        let parameters = Json::List(vec![options.to_string().into()]).to_string();
        let is_created = broker
            .query_as(
                "admin",
                invoke(Resource::broker(), "createQueue", &parameters),
            )
            .is_ok();
        if is_created && dice.one_in(3) {
            let selector = dice.pick(FILTERS).to_owned();
            broker.consume_with(
                CLIENT,
                number as u64,
                &format!("{address}::{name}"),
                None,
                |it| {
                    (it.selector, it.credit) = (selector, Credit::messages(0));
                },
            );
        }
    }
}

/// How many messages each queue of a client has had.
fn added(broker: &Broker) -> BTreeMap<String, u64> {
    let queues = broker.node.engine().state().queues.iter();
    let queues =
        queues.filter(|it| !it.name().starts_with('$') && !it.name().starts_with("notif."));
    queues
        .map(|it| (it.name().to_string(), it.counters.added))
        .collect()
}

/// The queues that have had messages since `before`, once for each.
fn gained(broker: &Broker, before: &BTreeMap<String, u64>) -> Vec<String> {
    let gains = added(broker).into_iter();
    let gains = gains.flat_map(|(name, count)| {
        vec![name.clone(); (count - before.get(&name).unwrap_or(&0)) as usize]
    });
    gains.collect()
}

fn items<'a>(report: &'a Json, name: &str) -> &'a [Json] {
    match report.get(name) {
        Some(Json::List(items)) => items,
        _ => panic!("{report}"),
    }
}

/// Predicts one random send on the first node, makes it, and returns the outcome.
fn compare(dice: &mut Dice, nodes: &mut Nodes, count: usize) -> String {
    let (address, routing) = (
        dice.pick(DESTINATIONS),
        dice.pick(&[None, Some(Anycast), Some(Multicast)]),
    );
    let (n, colour, id) = (
        dice.below(3) as i64,
        dice.pick(&["red", "blue"]),
        dice.one_in(5).then_some("same"),
    );
    let (mut sent, mut properties) = (message(address, "x"), PropertiesBuilder::default());
    properties.push("n", Value::Long(n));
    properties.push("colour", Value::Text(colour));
    id.map(|it| properties.push(DUPLICATE_ID, Value::Text(it)));
    sent.properties = properties.finish();
    let properties = [("n", n.into()), ("colour", colour.into())].into_iter();
    let options = Json::object([
        (
            "properties",
            Json::object(properties.chain(id.map(|it| (DUPLICATE_ID, it.into())))),
        ),
        ("routingType", routing.map(RoutingType::word).into()),
        ("user", "a".into()),
    ]);
    let before = Vec::from_iter((0..count).map(|it| added(&nodes[it])));
    let digest = nodes[0].node.engine().state().durable_digest();
    let parameters = Json::List(vec![address.into(), options.to_string().into()]).to_string();
    let report = nodes.inquire(0, "explainRoute", &parameters);
    assert_eq!(
        (
            added(&nodes[0]),
            nodes[0].node.engine().state().durable_digest()
        ),
        (before[0].clone(), digest)
    );

    let ticket = nodes[0].send(CLIENT, sent, routing);
    let is_refused = nodes[0]
        .events
        .iter()
        .any(|(_, it)| matches!(it, Event::Refused(Some(of), _) if *of == ticket));
    nodes.exchange();
    let mut predicted = Vec::from_iter(items(&report, "queues").iter().map(Json::to_word));
    predicted.sort();
    let context = format!("{address} {options}\n{report}");
    assert_eq!(predicted, gained(&nodes[0], &before[0]), "{context}");
    let is_remote = |it: &&Json| {
        it.get("kind") == Some(&"node".into()) && it.get("passes") == Some(&true.into())
    };
    let remote = items(&report, "steps").iter().filter(is_remote);
    let remote =
        remote.filter_map(|it| Some(it.get("name")?.as_text()?.split(' ').next()?.to_owned()));
    let mut remote = Vec::from_iter(remote);
    remote.sort();
    assert_eq!(
        remote,
        Vec::from_iter((1..count).flat_map(|it| gained(&nodes[it], &before[it]))),
        "{context}"
    );
    let outcome = report.get("outcome").expect("an outcome").to_word();
    assert_eq!(outcome == "refused", is_refused, "{context}");
    assert_eq!(
        outcome == "routed",
        predicted.len() + remote.len() > 0,
        "{context}"
    );
    outcome
}

#[test]
fn the_prediction_agrees_with_real_routing_in_a_thousand_configurations_for_all_seeds() {
    let mut outcomes = BTreeMap::<String, u64>::new();
    for mut dice in crate::seeds(crate::harness::seed_count(1_000, 20_000)) {
        let (count, dice) = (if dice.one_in(4) { 2 } else { 1 }, &mut dice);
        let shared = std::cell::RefCell::new(&mut *dice);
        let mut nodes = Nodes::with(count, |node, it| {
            configure(&mut shared.borrow_mut(), node, it)
        });
        (0..count).for_each(|it| add_queues(dice, it, &mut nodes[it]));
        nodes.exchange();
        for _ in 0..6 {
            *outcomes
                .entry(compare(dice, &mut nodes, count))
                .or_default() += 1;
        }
    }
    let is_replay = outcomes.values().sum::<u64>() == 6;
    assert!(
        is_replay || outcomes.len() == 4 && outcomes.values().all(|it| *it > 100),
        "{outcomes:?}"
    );
}

#[test]
fn each_step_says_why() {
    let mut broker = super::explain::plain(r#","filter-string":"n > 5""#);
    broker.call(
        Resource::broker(),
        "createDivert",
        r#"["copy","copy","q","audit.q",false,null,null]"#,
    );
    broker.consume(2, 1, "audit.#", Some(Multicast));
    broker.consume(2, 2, "Q", Some(Anycast));
    let text = broker.query_value(invoke(
        Resource::broker(),
        "explainRoute",
        r#"["q","{\"properties\":{\"n\":5}}"]"#,
    ));
    let report = Json::parse(&text.to_word()).expect("JSON");
    let line = |it: &Json| {
        ["depth", "kind", "passes", "text"]
            .map(|name| it.get(name).expect(name).to_word())
            .join(" ")
    };
    let expected = [
        "0 divert true It copies the message to audit.q.",
        "1 queue true It gets the message through the wildcard audit.#. It has 1 consumer.",
        "0 queue false Its filter does not match: n > 5",
    ];
    assert_eq!(
        Vec::from_iter(items(&report, "steps").iter().map(line)),
        expected
    );
    assert_eq!(
        items(&report, "notes"),
        ["A consumer waits on the similar name Q.".into()]
    );
}

#[test]
fn malformed_options_are_refused_with_their_reason() {
    let mut broker = super::explain::plain("");
    let long = format!(r#"{{"user":"{}"}}"#, "x".repeat(20_000));
    for (options, reason) in [
        ("[", "Cannot explain the route"),
        ("[]", "JSON object"),
        (r#"{"priority":10}"#, "priority cannot be 10"),
        (r#"{"properties":{"a":[]}}"#, "properties cannot be"),
        (r#"{"colour":1}"#, "colour cannot be"),
        (&long, "16384"),
    ] {
        let parameters = Json::List(vec!["q".into(), options.into()]).to_string();
        let fault = broker
            .query_as(
                "admin",
                invoke(Resource::broker(), "explainRoute", &parameters),
            )
            .expect_err(options);
        assert!(fault.message.contains(reason), "{}", fault.message);
    }
}

#[test]
fn an_mqtt_topic_is_answered_with_its_address() {
    let mut broker = super::explain::plain("");
    for operation in ["explainRoute", "explainQueue"] {
        let answer = broker.query_value(invoke(
            Resource::broker(),
            operation,
            r#"["plant/hall/temp",null]"#,
        ));
        assert!(
            answer.to_word().contains("address plant.hall.temp"),
            "{answer}"
        );
    }
}
