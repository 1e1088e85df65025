// SPDX-License-Identifier: Apache-2.0
//! Management queries, which the web server makes without a connection.

use std::sync::Arc;

use hind_engine::management::query::Answered;
use hind_engine::notice::Notice;
use hind_ha::input::{Input, Operation};
use hind_ha::query::QueryRequest;
use hind_ha::{Node, Seed, Settings};
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::id::Ticket;
use hind_model::json::Json;
use hind_model::management::{Answer, Caller, Cause, Fault, Kind, Query, Resource, Row};
use hind_model::security::permissions::{Permission, Permissions};
use hind_model::security::user::Identity;

use crate::harness::broker::*;
use crate::harness::paging::small;
use crate::harness::pairs::Pair;

/// A user with the role of the same name, who is subject to `view` and `edit` unless it is `admin`.
fn caller(user: &str) -> Caller {
    Caller {
        identity: Identity {
            user: user.into(),
            roles: Arc::new([user.to_owned()].into()),
            ..Identity::default()
        },
        remote: ([192, 0, 2, 1], 5_000).into(),
        needs_permission: user != "admin",
    }
}

pub(crate) fn queue(name: &str) -> Resource {
    Resource::new(Kind::Queue, name)
}

fn names(attributes: &[&str]) -> Arc<[String]> {
    attributes.iter().map(ToString::to_string).collect()
}

pub(crate) fn invoke(resource: Resource, operation: &str, parameters: &str) -> Query {
    let Ok(Json::List(parameters)) = Json::parse(parameters) else {
        panic!("not a list: {parameters}");
    };
    Query::Invoke(resource, operation.to_owned(), parameters)
}

fn create(name: &str) -> Query {
    let parameters = format!(r#"["{name}","{name}",true,"ANYCAST"]"#);
    invoke(Resource::broker(), "createQueue", &parameters)
}

fn send_to(name: &str) -> Query {
    let parameters = r#"[{},3,"hello",true,null,"secret"]"#;
    invoke(queue(name), "sendMessage", parameters)
}

fn cause(answer: Result<Answer, Fault>) -> Option<Cause> {
    answer.err().map(|fault| fault.cause)
}

impl Broker {
    pub(crate) fn begin_query(&mut self, user: &str, query: Query) -> Ticket {
        let (ticket, caller) = (self.ticket(), caller(user));
        self.input(Input::Query(Box::new(QueryRequest {
            ticket,
            caller,
            query,
        })));
        ticket
    }

    pub(crate) fn answers(&mut self) -> Vec<Answered> {
        self.node.take_answers().collect()
    }

    pub(crate) fn query_as(&mut self, user: &str, query: Query) -> Result<Answer, Fault> {
        let ticket = self.begin_query(user, query);
        for _ in 0..10_000 {
            if let Some((of, answer)) = self.answers().pop() {
                assert_eq!(of, ticket);
                return answer;
            }
            self.pass(0);
        }
        panic!("no answer");
    }

    pub(crate) fn query_value(&mut self, query: Query) -> Json {
        match self.query_as("admin", query) {
            Ok(Answer::Value(value)) => value,
            other => panic!("{other:?}"),
        }
    }

    /// The values as a JSON list.
    fn query_read(&mut self, resource: Resource, attributes: &[&str]) -> String {
        match self.query_as("admin", Query::Read(resource, names(attributes))) {
            Ok(Answer::Rows { mut rows, .. }) => Json::List(rows.remove(0).values).to_string(),
            other => panic!("{other:?}"),
        }
    }

    /// The rows of each answer.
    fn slices(&mut self, user: &str, kind: Kind, attributes: &[&str]) -> Vec<Vec<Row>> {
        let (mut slices, mut after) = (Vec::new(), None);
        loop {
            let attributes = names(attributes);
            let query = Query::Rows {
                kind,
                attributes,
                after,
            };
            let Ok(Answer::Rows { rows, next }) = self.query_as(user, query) else {
                panic!("no rows");
            };
            slices.push(rows);
            if next.is_none() {
                return slices;
            }
            after = next;
        }
    }
}

/// A broker whose turns have a small work budget, with the queues `q000` and so on.
fn with_queues(count: usize) -> Broker {
    let mut broker = Broker::start(Settings::default());
    broker.is_checked = false;
    let idle = Node::new(Settings::default(), Seed(0));
    broker.node = std::mem::replace(&mut broker.node, idle).with_work_budget(64);
    for n in 0..count {
        broker.query_value(create(&format!("q{n:03}")));
    }
    broker
}

#[test]
fn a_change_is_answered_when_it_is_durable_and_a_read_at_once() {
    let mut broker = Broker::start(Settings::default());
    broker.query_value(create("q"));
    broker.hold_disk = true;
    let ticket = broker.begin_query("admin", send_to("q"));
    broker.pass(10);
    assert_eq!(broker.answers(), []);
    assert_eq!(broker.query_read(queue("q"), &["Durable"]), "[true]");
    broker.complete_disk();
    assert!(matches!(broker.answers()[..], [(of, Ok(_))] if of == ticket));
    broker.crash_and_restart();
    assert_eq!(broker.query_read(queue("q"), &["MessageCount"]), "[1]");
}

#[test]
fn a_query_is_no_connection_or_session_and_leaves_nothing() {
    let mut broker = with_queues(1);
    broker.query_value(send_to("q000"));
    let counts = [
        "ConnectionCount",
        "TotalConnectionCount",
        "SessionCount",
        "TotalSessionCount",
    ];
    assert_eq!(broker.query_read(Resource::broker(), &counts), "[0,0,0,0]");
    let ids = invoke(Resource::broker(), "listConnectionIDs", "[]");
    assert_eq!(broker.query_value(ids), Json::List(Vec::new()));
    assert!(broker.events.is_empty());
    assert!(!format!("{:?}", broker.node.engine()).contains("192.0.2.1"));
}

#[test]
fn rows_come_in_slices_in_the_order_of_their_names() {
    let mut broker = with_queues(150);
    let slices = broker.slices("admin", Kind::Queue, &["Name", "MessageCount"]);
    assert!(slices.len() > 2 && slices.iter().all(|it| it.len() <= 64));
    let rows = slices.concat();
    assert_eq!(rows.len(), 150);
    for (n, row) in rows.iter().enumerate() {
        assert_eq!(row.values, [format!("q{n:03}").into(), Json::Number(0)]);
    }
    let addresses = broker.slices("admin", Kind::Address, &["Address"]).concat();
    assert_eq!(
        addresses
            .iter()
            .filter(|it| it.name.starts_with('q'))
            .count(),
        150
    );
}

#[test]
fn a_list_that_takes_several_turns_is_answered() {
    let mut broker = with_queues(150);
    let all = r#"["{\"field\":\"\",\"operation\":\"\",\"value\":\"\"}",1,5]"#;
    let list = broker.query_value(invoke(Resource::broker(), "listQueues", all));
    assert!(list.to_word().contains(r#""count":150"#), "{list}");
}

#[test]
fn bulk_operations_and_first_message_attributes_reach_paged_messages() {
    let mut broker = Broker::with(&[("q", small())]);
    broker.connect(1, "ann");
    for n in 0..60 {
        let mut sent = message("q", "x");
        sent.timestamp = 100 + n;
        broker.send(1, sent, Some(Anycast));
    }
    let remove = |filter: &str| invoke(queue("q"), "removeMessages", &format!(r#"["{filter}"]"#));
    assert_eq!(
        broker.query_value(remove("AMQTimestamp < 130")),
        Json::Number(30)
    );
    let attributes = ["Name", "FirstMessageTimestamp", "MessageCount"];
    assert_eq!(
        broker.query_read(queue("q"), &attributes),
        r#"["q",130,30]"#
    );
    let rows = broker.slices("admin", Kind::Queue, &attributes).concat();
    assert_eq!(rows[0].values[1], Json::Number(130));
}

#[test]
fn faults_name_their_cause() {
    let mut broker = with_queues(1);
    for (query, expected) in [
        (
            Query::Read(queue("none"), names(&["Name"])),
            Cause::NoResource,
        ),
        (
            Query::Read(queue("q000"), names(&["None"])),
            Cause::NoMember,
        ),
        (invoke(queue("q000"), "none", "[]"), Cause::NoMember),
        (create("q000"), Cause::Failed),
    ] {
        assert_eq!(cause(broker.query_as("admin", query)), Some(expected));
    }
}

#[test]
fn a_message_for_a_blocked_address_is_refused() {
    let mut broker = with_queues(1);
    broker.query_value(invoke(Resource::new(Kind::Address, "q000"), "block", "[]"));
    assert_eq!(
        cause(broker.query_as("admin", send_to("q000"))),
        Some(Cause::Failed)
    );
    assert_eq!(broker.queue_len("q000"), Some(0));
}

#[test]
fn a_change_is_audited_with_its_user_and_address_and_without_its_password() {
    let mut settings = Settings::default();
    (settings.engine.audit.base, settings.engine.audit.resource) = (true, true);
    let mut broker = Broker::start(settings);
    broker.query_value(create("q"));
    broker.query_value(send_to("q"));
    let lines = broker.noticed().into_iter().filter_map(|it| match it {
        Notice::Audit(_, line) => Some(line),
        _ => None,
    });
    let lines = lines.collect::<Vec<_>>().join("\n");
    let created = "AMQ601707: User admin(admin)@192.0.2.1:5000 successfully created queue";
    assert!(lines.contains(created), "{lines}");
    assert!(
        lines.contains("hello") && !lines.contains("secret"),
        "{lines}"
    );
}

#[test]
fn view_and_edit_are_checked_for_each_resource_and_method() {
    let mut settings = Settings::default();
    settings.engine.security_enabled = true;
    for (pattern, granted) in [
        ("mops.#", &[Permission::View][..]),
        ("mops.queue.hidden.#", &[]),
        ("mops.queue.open.getFilter", &[]),
        ("mops.queue.open.isDurable", &[]),
        ("mops.queue.open.pause", &[Permission::Edit]),
    ] {
        let mut permissions = Permissions::default();
        granted.iter().for_each(|it| permissions.grant(*it, "ann"));
        let _ = settings.engine.security.insert(pattern, permissions);
    }
    let mut broker = Broker::start(settings);
    broker.query_value(create("hidden"));
    broker.query_value(create("open"));
    let denied = Some(Cause::Denied);
    for (query, expected) in [
        (Query::Read(queue("open"), names(&["Name"])), None),
        (
            Query::Read(queue("open"), names(&["Name", "Filter"])),
            denied,
        ),
        (Query::Read(queue("hidden"), names(&["Name"])), denied),
        (invoke(queue("open"), "countMessages", "[]"), None),
        (invoke(queue("open"), "pause", "[]"), None),
        (invoke(queue("open"), "resume", "[]"), denied),
        (create("more"), denied),
    ] {
        let answer = broker.query_as("ann", query.clone());
        assert_eq!(cause(answer), expected, "{query:?}");
    }
    let rows = broker
        .slices("ann", Kind::Queue, &["Name", "Durable"])
        .concat();
    assert!(matches!(&rows[..], [row] if row.values == ["open".into(), Json::Null]));
    let unsent = broker.query_as("admin", send_to("open"));
    assert!(unsent.is_err_and(|it| it.message.contains("SEND")));
}

#[test]
fn a_backup_reports_itself_and_has_no_queues() {
    let mut pair = Pair::start();
    pair.brokers[0].connect(1, "ann");
    pair.brokers[0].send(1, message("q", "x"), Some(Anycast));
    pair.exchange();
    pair.pass(500);
    let [active, backup] = &mut pair.brokers;
    let state = ["Active", "Backup", "ReplicaSync", "Started", "QueueCount"];
    assert_eq!(
        active.query_read(Resource::broker(), &state),
        "[true,false,true,true,1]"
    );
    assert_eq!(
        backup.query_read(Resource::broker(), &state),
        "[false,true,true,true,0]"
    );
    let node_id = active.query_read(Resource::broker(), &["NodeID"]);
    assert_eq!(backup.query_read(Resource::broker(), &["NodeID"]), node_id);
    let uptime = format!("[{}]", backup.now.wall - 1_000_000);
    assert_eq!(
        backup.query_read(Resource::broker(), &["UptimeMillis"]),
        uptime
    );
    assert_eq!(backup.slices("admin", Kind::Queue, &["Name"]), [[]]);
    assert_eq!(backup.slices("admin", Kind::Address, &["Address"]), [[]]);
    assert_eq!(
        cause(backup.query_as("admin", create("more"))),
        Some(Cause::Passive)
    );
    assert_eq!(
        cause(backup.query_as("admin", send_to("q"))),
        Some(Cause::NoResource)
    );
    assert_eq!(pair.digest(0), pair.digest(1));
}

#[test]
fn a_change_waits_for_the_replica() {
    let mut pair = Pair::start();
    pair.brokers[0].begin_query("admin", create("q"));
    assert_eq!(pair.brokers[0].answers(), []);
    pair.exchange();
    assert!(matches!(pair.brokers[0].answers()[..], [(_, Ok(_))]));
}

#[test]
fn a_disk_failure_ends_the_queries_that_wait() {
    use hind_engine::journal::request::Completion;
    let mut broker = Broker::start(Settings::default());
    broker.hold_disk = true;
    broker.begin_query("admin", create("q"));
    broker.input(Input::Disk(Completion::Failed("broken".into())));
    let answer = broker.answers().remove(0).1;
    assert_eq!(cause(answer), Some(Cause::Passive));
}

#[test]
fn a_stopping_or_stopped_broker_answers_and_changes_nothing() {
    let mut broker = Broker::start(Settings::default());
    broker.connect(1, "ann");
    broker.input(Input::Operator(Operation::Stop));
    assert_eq!(
        cause(broker.query_as("admin", create("q"))),
        Some(Cause::Passive)
    );
    broker.lose(1);
    assert_eq!(
        broker.query_read(Resource::broker(), &["Active"]),
        "[false]"
    );
    assert_eq!(broker.queue_len("q"), None);
}
