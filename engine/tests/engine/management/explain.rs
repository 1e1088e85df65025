// SPDX-License-Identifier: Apache-2.0
//! `explainQueue`: each cause is staged and named, and the command that it recommends removes it.

use std::time::Duration;

use hind_engine::work::BUDGET;
use hind_ha::Settings;
use hind_ha::input::{DiskUsage, Input};
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides};
use hind_model::command::*;
use hind_model::event::Event;
use hind_model::id::{ConnectionId, ConsumerId, TransactionId};
use hind_model::json::Json;
use hind_model::management::{Kind, Resource};
use hind_model::message::properties::{
    DEAD_REASON, DEAD_TIME, DUPLICATE_ID, GROUP_ID, SCHEDULED_DELIVERY, Value,
};
use hind_model::message::{Message, Qos};
use hind_model::security::permissions::{Permission, Permissions};

use super::queries::{invoke, queue};
use crate::clients::required_roles::{add_plugin, only_for};
use crate::harness::broker::*;
use crate::harness::client::{attach, published};
use crate::harness::min_in_sync;
use crate::harness::pairs::{self, Pair};
use crate::harness::xa::{IN, WORK, xid};

const HEALTHY: [&str; 0] = [];
/// Long enough for a consumer or a prepared branch to count as stuck.
const A_WHILE: u64 = 2_000;

/// The anycast queue `q` with these members in its configuration. Client 1 produces; 2 and 3 may consume.
pub(super) fn staged(mut broker: Broker, options: &str) -> Broker {
    let options = format!(r#"{{"name":"q","address":"q","routing-type":"ANYCAST"{options}}}"#);
    let parameters = Json::List(vec![options.into()]).to_string();
    broker.query_value(invoke(Resource::broker(), "createQueue", &parameters));
    for (client, user) in [(1, "ann"), (2, "bob"), (3, "cat")] {
        broker.connect(client, user);
    }
    broker
}

pub(super) fn plain(options: &str) -> Broker {
    staged(Broker::with(&[]), options)
}

/// The words of a command, as a shell splits them.
fn words(command: &str) -> Vec<String> {
    let (mut words, mut is_quoted) = (vec![String::new()], false);
    for character in command.chars() {
        match character {
            '\'' => is_quoted = !is_quoted,
            ' ' if !is_quoted => words.push(String::new()),
            _ => words.last_mut().expect("one word").push(character),
        }
    }
    words
}

impl Broker {
    pub(super) fn explanation(&mut self, parameters: &str) -> Json {
        let text = self.query_value(invoke(Resource::broker(), "explainQueue", parameters));
        Json::parse(&text.to_word()).expect("JSON")
    }

    /// One member of each finding.
    pub(super) fn findings(&mut self, parameters: &str, member: &str) -> Vec<String> {
        let report = self.explanation(parameters);
        let Some(Json::List(findings)) = report.get("findings") else {
            panic!("{report}");
        };
        let members = findings.iter().map(|it| it.get(member).expect(member));
        members.map(Json::to_word).collect()
    }

    pub(super) fn causes(&mut self) -> Vec<String> {
        self.findings(r#"["q",null]"#, "cause")
    }

    /// Checks that there is this one cause, and that the first command in its remedy leaves none.
    fn mend(&mut self, cause: &str) {
        assert_eq!(self.causes(), [cause]);
        let remedy = self.findings(r#"["q",null]"#, "remedy").remove(0);
        let words = words(remedy.split('`').nth(1).unwrap_or(&remedy));
        let query = match &words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            ["hind", "queue", "resume", "--name", name] => invoke(queue(name), "resume", "[]"),
            ["hind", "queue", "purge", "--name", name] => {
                invoke(queue(name), "removeAllMessages", "[]")
            }
            ["hind", "manage", resource, operation, parameters @ ..] => {
                let resource = match resource.split_once('.') {
                    Some(("queue", name)) => queue(name),
                    Some((_, name)) => Resource::new(Kind::Address, name),
                    None => Resource::broker(),
                };
                invoke(resource, operation, parameters.first().unwrap_or(&"[]"))
            }
            _ => panic!("{remedy}"),
        };
        self.query_value(query);
        let events = std::mem::take(&mut self.events).into_iter();
        for (closed, _) in events.filter(|(_, event)| matches!(event, Event::Stopping)) {
            self.lose(closed.0);
        }
        assert_eq!(self.causes(), HEALTHY, "after {remedy}");
    }

    pub(super) fn produce_for_q(&mut self, count: usize) {
        for _ in 0..count {
            self.send(1, message("q", "x"), Some(Anycast));
        }
    }

    pub(super) fn consume_from_q(&mut self, client: u64) {
        self.consume(client, 1, "q", Some(Anycast));
    }

    pub(super) fn consume_one_from_q(&mut self, client: u64) {
        self.consume_with(client, 1, "q", Some(Anycast), |it| {
            it.credit = Credit::messages(1)
        });
    }

    pub(super) fn xa_step(&mut self, client: u64, command: XaCommand) {
        let ticket = self.ticket();
        self.ask(client, Command::Xa(SESSION, command, ticket));
    }
}

#[test]
fn an_empty_queue_and_one_with_a_busy_consumer_have_no_finding() {
    let mut broker = plain("");
    assert_eq!(broker.causes(), HEALTHY);
    broker.consume_one_from_q(2);
    broker.produce_for_q(5);
    broker.pass(A_WHILE - 1);
    assert_eq!(broker.causes(), HEALTHY);
    assert_eq!(
        broker.explanation(r#"["q::q"]"#).to_string(),
        r#"{"queue":"q::q","messageCount":5,"consumerCount":1,"findings":[],"notes":["The queue has a backlog of 4 messages, and its consumers are working."]}"#
    );
}

#[test]
fn what_an_operator_has_switched_off_is_named() {
    let address = || Resource::new(Kind::Address, "q");
    for (resource, operation, cause) in [
        (queue("q"), "pause", "paused"),
        (address(), "pause", "paused"),
        (queue("q"), "disable", "disabled"),
        (address(), "block", "address-blocked"),
    ] {
        let mut broker = plain("");
        broker.query_value(invoke(resource, operation, "[]"));
        broker.mend(cause);
    }
}

#[test]
fn messages_without_a_consumer_are_named() {
    let mut broker = plain("");
    broker.produce_for_q(1);
    broker.mend("no-consumer");
    assert_eq!(plain(r#","max-consumers":0"#).causes(), ["max-consumers"]);
    let mut purging = plain(r#","purge-on-no-consumers":true"#);
    assert_eq!(purging.causes(), ["purge-on-no-consumers"]);
}

#[test]
fn a_message_that_no_selector_matches_is_named() {
    let mut broker = plain("");
    broker.consume_with(2, 1, "q", Some(Anycast), |it| {
        it.selector = "colour = 'red'".into()
    });
    broker.produce_for_q(2);
    assert_eq!(broker.causes(), ["selector-mismatch"]);
    assert!(broker.findings(r#"["q"]"#, "text")[0].contains("colour = 'red'"));
    broker.consume_from_q(3);
    assert_eq!(broker.causes(), HEALTHY);
}

#[test]
fn a_consumer_without_credit_is_named_and_closed() {
    let mut broker = plain("");
    broker.consume_one_from_q(2);
    broker.produce_for_q(2);
    broker.pass(A_WHILE);
    assert_eq!(broker.causes(), ["no-credit"]);
    let remedy = r#"hind manage broker closeConnectionWithID '["2"]'"#;
    assert_eq!(broker.findings(r#"["q"]"#, "remedy"), [remedy]);
    broker.consume_from_q(3);
    broker.mend("unacknowledged");
}

#[test]
fn a_session_that_is_not_started_is_named() {
    let mut broker = plain("");
    broker.consume_from_q(2);
    broker.ask(2, Command::Session(SESSION, SessionCommand::Stop(None)));
    broker.produce_for_q(1);
    assert_eq!(broker.causes(), ["consumer-stopped"]);
}

#[test]
fn a_group_of_a_stuck_consumer_is_named() {
    let mut broker = plain("");
    broker.consume_one_from_q(2);
    for _ in 0..2 {
        let grouped = with_property(message("q", "x"), GROUP_ID, Value::Text("a b"));
        broker.send(1, grouped, Some(Anycast));
    }
    broker.consume_from_q(3);
    broker.pass(A_WHILE);
    assert_eq!(broker.causes(), ["group-pinned"]);
    let remedy = r#"hind manage queue.q resetGroup '["a b"]'"#;
    assert_eq!(broker.findings(r#"["q"]"#, "remedy"), [remedy]);
    broker.query_value(invoke(queue("q"), "resetGroup", r#"["a b"]"#));
    broker.settle(2, 1, 1, Outcome::Accepted);
    assert_eq!(broker.causes(), HEALTHY);
}

#[test]
fn a_stuck_exclusive_consumer_is_named() {
    let mut broker = plain(r#","exclusive":true"#);
    broker.consume_one_from_q(2);
    broker.produce_for_q(2);
    broker.consume_from_q(3);
    broker.pass(A_WHILE);
    broker.mend("exclusive-pinned");
}

#[test]
fn a_queue_that_waits_for_more_consumers_is_named() {
    let mut broker = plain(r#","consumers-before-dispatch":2"#);
    broker.consume_from_q(2);
    broker.produce_for_q(1);
    broker.mend("consumers-before-dispatch");
    assert!(
        broker
            .node
            .engine()
            .state()
            .queues
            .named("q")
            .is_some_and(|it| it.ready_len() == 0)
    );
}

#[test]
fn a_rebalance_that_waits_for_an_acknowledgement_is_named() {
    let mut broker = plain(r#","group-rebalance":true,"group-rebalance-pause-dispatch":true"#);
    broker.consume_from_q(2);
    broker.produce_for_q(1);
    broker.consume_from_q(3);
    broker.produce_for_q(1);
    broker.mend("group-rebalance");
}

#[test]
fn scheduled_messages_and_a_redelivery_delay_are_told_apart() {
    let delayed = AddressSettingsOverrides {
        redelivery_delay: Some(Duration::from_secs(60)),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = staged(Broker::with(&[("q", delayed)]), "");
    broker.consume_from_q(2);
    let later = with_property(
        message("q", "x"),
        SCHEDULED_DELIVERY,
        Value::Long(9_000_000),
    );
    broker.send(1, later, Some(Anycast));
    broker.mend("scheduled");
    broker.settle(2, 1, 1, Outcome::Failed);
    broker.mend("redelivery-delay");
}

#[test]
fn a_transaction_that_is_not_committed_is_named() {
    let id = TransactionId(1);
    let mut broker = plain("");
    broker.transaction(1, 1, TransactionCommand::BeginUntimed(SESSION));
    broker.send_in(1, message("q", "x"), Some(Anycast), Some(id));
    broker.mend("open-transaction");

    let mut broker = plain("");
    broker.produce_for_q(1);
    broker.consume_from_q(2);
    broker.transaction(2, 1, TransactionCommand::BeginUntimed(SESSION));
    broker.settle_in(2, 1, 1, Outcome::Accepted, Some(id));
    assert_eq!(broker.causes(), HEALTHY);
    broker.pass(A_WHILE);
    assert_eq!(broker.causes(), ["open-transaction"]);
}

#[test]
fn an_xa_branch_is_named_while_it_is_open_and_while_it_is_prepared() {
    let mut broker = plain("");
    broker.consume_from_q(2);
    broker.xa_step(1, XaCommand::Start(xid("x"), WORK));
    broker.send_in(1, message("q", "x"), Some(Anycast), IN);
    assert_eq!(broker.causes(), ["open-transaction"]);
    let (xid, failed) = (xid("x"), false);
    broker.xa_step(
        1,
        XaCommand::End {
            xid: xid.clone(),
            failed,
        },
    );
    broker.xa_step(1, XaCommand::Prepare(xid));
    assert_eq!(broker.causes(), HEALTHY);
    broker.pass(A_WHILE);
    broker.mend("prepared-transaction");
}

#[test]
fn a_full_address_is_named_under_each_policy() {
    for policy in [
        AddressFullPolicy::Block,
        AddressFullPolicy::Fail,
        AddressFullPolicy::Drop,
    ] {
        let small = AddressSettingsOverrides {
            address_full_policy: Some(policy),
            max_size_messages: Some(Some(2)),
            ..AddressSettingsOverrides::default()
        };
        let mut broker = staged(Broker::with(&[("q", small)]), "");
        broker.consume_with(2, 1, "q", Some(Anycast), |it| {
            it.credit = Credit::messages(1)
        });
        broker.produce_for_q(2);
        let text = broker.findings(r#"["q"]"#, "text").remove(0);
        assert!(
            text.contains("max-size-messages is reached (2 of 2)"),
            "{text}"
        );
        assert_eq!(broker.causes(), ["address-full"]);
        let remedy = broker.findings(r#"["q"]"#, "remedy").remove(0);
        assert!(
            remedy.contains("`hind why q`") && !remedy.contains("purge"),
            "it has a consumer: {remedy}"
        );
    }
}

#[test]
fn a_full_disk_is_named() {
    let mut broker = plain("");
    let (total, free) = (100, 1);
    broker.input(Input::DiskUsage(DiskUsage { total, free }));
    assert_eq!(broker.causes(), ["disk-full"]);
}

#[test]
fn the_other_routing_type_of_a_producer_or_consumer_is_named() {
    let mut broker = plain("");
    broker.send(1, message("q", "x"), Some(Multicast));
    assert_eq!(broker.causes(), ["wrong-routing-type"]);
    broker.pass(5 * 60_000);
    assert_eq!(broker.causes(), HEALTHY);
    broker.consume(2, 1, "q", Some(Multicast));
    broker.produce_for_q(1);
    assert_eq!(broker.causes(), ["wrong-routing-type", "no-consumer"]);
    assert!(!broker.explanation(r#"["q"]"#).to_string().contains("purge"));
}

#[test]
fn a_filter_or_divert_that_keeps_all_messages_out_is_named() {
    let mut broker = plain(r#","filter-string":"n = 1""#);
    assert_eq!(broker.causes(), HEALTHY);
    broker.produce_for_q(1);
    assert_eq!(broker.causes(), ["filter-mismatch"]);
    broker.send(
        1,
        with_property(message("q", "x"), "n", Value::Int(1)),
        Some(Anycast),
    );
    broker.consume_from_q(2);
    assert_eq!(
        broker.causes(),
        HEALTHY,
        "a filter that matches some is a note"
    );
    assert!(
        broker
            .explanation(r#"["q"]"#)
            .to_string()
            .contains("has rejected 1 message")
    );
    let divert = r#"["d","d","q","elsewhere",true,null,null]"#;
    broker.query_value(invoke(Resource::broker(), "createDivert", divert));
    broker.mend("diverted");
}

#[test]
fn a_user_without_a_permission_is_named() {
    let mut settings = Settings::default();
    settings.engine.security_enabled = true;
    let mut permissions = Permissions::default();
    permissions.grant(Permission::Send, "ann");
    permissions.grant(Permission::Consume, "ann");
    permissions.grant(Permission::Consume, "bob");
    let _ = settings.engine.security.insert("#", permissions);
    let mut broker = staged(Broker::start(settings), "");
    assert_eq!(broker.causes(), HEALTHY);
    assert_eq!(broker.findings(r#"["q","ann"]"#, "cause"), HEALTHY);
    let lacks = "The user bob lacks the permission send on q.";
    assert_eq!(broker.findings(r#"["q","bob"]"#, "text"), [lacks]);
    let unknown = broker.explanation(r#"["q","dan"]"#).to_string();
    assert!(
        unknown.contains(r#""findings":[]"#) && unknown.contains("granted to: ann, bob"),
        "{unknown}"
    );
    broker.consume_from_q(3);
    broker.lose(3);
    assert_eq!(broker.causes(), ["permission-denied"]);
    assert_eq!(broker.findings(r#"["q","ann"]"#, "cause"), HEALTHY);
    broker.pass(5 * 60_000);
    assert_eq!(broker.causes(), HEALTHY);
}

#[test]
fn the_view_permission_is_enough() {
    let mut settings = Settings::default();
    settings.engine.security_enabled = true;
    let mut permissions = Permissions::default();
    permissions.grant(Permission::View, "ann");
    let _ = settings.engine.security.insert("mops.#", permissions);
    let mut broker = staged(Broker::start(settings), "");
    let explain = || invoke(Resource::broker(), "explainQueue", r#"["q",null]"#);
    assert!(broker.query_as("ann", explain()).is_ok());
    assert!(broker.query_as("bob", explain()).is_err());
    assert_eq!(
        broker.causes(),
        ["permission-denied"; 2],
        "no role may send or consume"
    );
}

#[test]
fn a_missing_queue_gets_the_nearest_name() {
    let mut broker = plain("");
    broker.send(1, message("my orders", "x"), Some(Anycast));
    assert_eq!(broker.findings(r#"["my ordres"]"#, "cause"), ["missing"]);
    assert_eq!(
        broker.findings(r#"["my ordres"]"#, "remedy"),
        ["hind why 'my orders'"]
    );
    let remedy = broker.findings(r#"["invoices"]"#, "remedy").remove(0);
    assert!(
        remedy.starts_with("hind queue create --name invoices "),
        "{remedy}"
    );
}

#[test]
fn what_befalls_a_few_messages_by_design_is_a_note_and_a_loss_is_forgotten_after_five_minutes() {
    let mut broker = plain("");
    broker.consume_with(2, 1, "q", Some(Anycast), |it| {
        it.settling = Settling::BySending
    });
    for id in ["a", "a", "b", "c"] {
        broker.send(
            1,
            with_property(message("q", "x"), DUPLICATE_ID, Value::Text(id)),
            Some(Anycast),
        );
    }
    assert_eq!(broker.causes(), HEALTHY);
    let report = broker.explanation(r#"["q"]"#).to_string();
    assert!(
        report.contains("1 message (1 second ago) was discarded because"),
        "{report}"
    );
    broker.send(
        1,
        Message {
            expiration: 1,
            ..message("q", "x")
        },
        Some(Anycast),
    );
    broker.pass(5 * 60_000 - 1);
    assert_eq!(broker.causes(), ["expired"]);
    broker.pass(1);
    let report = broker.explanation(r#"["q"]"#).to_string();
    assert!(report.ends_with(r#""findings":[],"notes":[]}"#), "{report}");
}

#[test]
fn a_consumer_that_keeps_receiving_is_named_after_half_a_minute_without_an_acknowledgement() {
    let mut broker = plain("");
    broker.consume_from_q(2);
    broker.pass(3_600_000);
    for _ in 0..30 {
        broker.produce_for_q(1);
        assert_eq!(broker.causes(), HEALTHY);
        broker.pass(1_000);
    }
    assert_eq!(broker.causes(), ["unacknowledged"]);
    broker.settle(2, 1, 1, Outcome::Accepted);
    assert_eq!(broker.causes(), HEALTHY);
}

#[test]
fn the_packets_of_an_mqtt_client_are_in_the_list_of_consumers() {
    let mut broker = plain("");
    broker.attach(4, attach("c"));
    for (consumer, topic) in [(1, "t"), (2, "u")] {
        broker.subscribe(4, consumer, "c", topic, Qos::AtLeastOnce);
    }
    for topic in ["t", "t", "t", "u"] {
        broker.publish(1, published(topic, "x", Qos::AtLeastOnce));
    }
    broker.puback(4, 1);
    let list = broker.query_value(invoke(Resource::broker(), "listConsumers", r#"["{}",1,9]"#));
    let list = Json::parse(&list.to_word()).expect("JSON");
    let columns = [
        "queue",
        "messagesInTransit",
        "messagesAcknowledged",
        "lastAcknowledgedTime",
    ];
    let row = |at| {
        columns.map(|name| {
            list.get("data")
                .and_then(|it| it.at(at)?.get(name))
                .expect(name)
                .to_word()
        })
    };
    assert_eq!(
        [row(0), row(1)],
        [["c.t", "2", "1", "1000000"], ["c.u", "1", "0", "0"]]
    );
}

#[test]
fn a_dead_letter_has_its_reason_and_time_until_it_is_retried() {
    let dying = AddressSettingsOverrides {
        dead_letter_address: Some(Some("DLQ".to_owned())),
        max_delivery_attempts: Some(Some(1)),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = staged(Broker::with(&[("q", dying)]), "");
    broker.query_value(invoke(
        Resource::broker(),
        "createQueue",
        r#"["DLQ","DLQ",true,"ANYCAST"]"#,
    ));
    broker.produce_for_q(3);
    broker.consume_with(2, 1, "q", Some(Anycast), |it| {
        it.credit = Credit::messages(2)
    });
    broker.settle(2, 1, 1, Outcome::Failed);
    broker.settle(2, 1, 2, Outcome::Rejected);
    broker.query_value(invoke(
        queue("q"),
        "sendMessagesToDeadLetterAddress",
        r#"[""]"#,
    ));
    let marks = |broker: &Broker, queue: &str| {
        let queue = broker
            .node
            .engine()
            .state()
            .queues
            .named(queue)
            .expect(queue);
        let marks = queue.entries().flat_map(|(_, it)| {
            [DEAD_REASON, DEAD_TIME].map(|name| it.message.properties.get(name))
        });
        Vec::from_iter(marks.flatten().map(|it| it.to_text().into_owned())).join(" ")
    };
    assert_eq!(
        marks(&broker, "DLQ"),
        "attempts 1000000 rejected 1000000 operator 1000000"
    );
    broker.query_value(invoke(queue("DLQ"), "retryMessages", "[]"));
    assert_eq!(
        (broker.queue_len("q"), marks(&broker, "q")),
        (Some(3), String::new())
    );
}

#[test]
fn a_backup_answers_that_it_stands_by() {
    let mut pair = Pair::start();
    assert_eq!(pair.brokers[1].causes(), ["standby"]);
}

#[test]
fn thousands_of_consumers_and_messages_are_explained_within_one_turn() {
    let mut broker = plain("");
    broker.is_checked = false;
    let open = |n| {
        let mut open = consumer_of("q", Some(Anycast), hind_model::id::Ticket(n));
        (open.selector, open.credit) = (format!("n = {n}"), Credit::messages(0));
        Command::Consumer(ConsumerId(n), ConsumerCommand::Open(Box::new(open)))
    };
    broker.produce_for_q(2_000);
    broker.ask_all(2, (0..3_000).map(open).collect());
    broker.input(Input::Disconnected(ConnectionId(3)));
    let before = broker.node.engine().work_done();
    assert_eq!(broker.causes(), ["selector-mismatch"]);
    assert!(broker.node.engine().work_done() - before < 3 * BUDGET);
}

#[test]
fn a_message_that_requires_a_role_which_no_consumer_has_is_explained() {
    let mut settings = Settings::default();
    add_plugin(&mut settings);
    let mut broker = staged(Broker::start(settings), "");
    broker.consume_from_q(2);
    broker.send(1, only_for("cat", message("q", "x")), Some(Anycast));
    assert_eq!(broker.causes(), ["missing-role"]);
    let explanation = broker.explanation(r#"["q",null]"#).to_string();
    let expected = "its property requiredRole requires the role cat, which the consumer on connection 2 (bob) lacks";
    assert!(explanation.contains(expected), "{explanation}");
    broker.consume_from_q(3);
    assert_eq!(broker.causes(), HEALTHY);
}

#[test]
fn an_address_that_is_only_a_stream_needs_no_queue() {
    let mut broker = crate::harness::history::keeping(crate::harness::history::ON);
    broker.send(1, message("events", "x"), Some(Multicast));
    let asked = r#"["events",null]"#;
    assert_eq!(broker.findings(asked, "cause"), HEALTHY);
    assert!(
        broker
            .explanation(asked)
            .to_string()
            .contains("history keeps")
    );
}

#[test]
fn what_the_replies_to_producers_wait_for_is_noted_after_a_second() {
    let [mut primary, _] = min_in_sync::alone(pairs::settings).brokers;
    primary.connect(7, "a");
    primary.send(7, message("q", "x"), Some(Anycast));
    let mut has_note = |millis| {
        primary.pass(millis);
        let report = primary.explanation(r#"["q",null]"#).to_string();
        report.contains("The replies to 1 producer have waited")
            && report.contains("for the disk or the backup")
    };
    assert_eq!([has_note(500), has_note(600)], [false, true]);
}

#[test]
fn a_producer_is_named_if_its_clock_makes_its_messages_expire() {
    for (behind, causes) in [
        (0, &["expired"][..]),
        (120_000, &["producer-clock", "expired"]),
    ] {
        let mut broker = plain("");
        let timestamp = broker.now.wall - behind;
        let sent = Message {
            timestamp,
            expiration: timestamp + 10_000,
            ..message("q", "x")
        };
        broker.send(1, sent, Some(Anycast));
        broker.pass(10_000);
        broker.consume(2, 1, "q", None);
        assert_eq!(broker.causes(), causes);
        let report = broker.explanation(r#"["q"]"#).to_string();
        let is_named =
            report.contains("a producer (user ") && report.contains("at least 2 minutes behind");
        assert_eq!(is_named, behind > 0, "{report}");
    }
}
