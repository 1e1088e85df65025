// SPDX-License-Identifier: Apache-2.0
//! Pages against a scripted broker. The browser tests in conformance/interop/web cover the rest against a real one.

use std::pin::pin;
use std::task::{Poll, Waker};

use hind_model::json::Json;
use hind_model::management::{Answer, Caller, Query, Resource, Row};
use hind_model::security::user::Identity;
use hind_model::topology::Member;

use super::*;
use crate::bridges::BridgeState;
use crate::broker::{Broker, Pending};
use crate::status::{Arbiter, Pair, Replica};

/// Answers every attribute with `queues` and every operation with `true`, and records the queries.
#[derive(Default)]
struct Scripted {
    queues: u64,
    queries: Mutex<Vec<Query>>,
}

impl Broker for Scripted {
    fn query<'a>(&'a self, _: &'a Caller, query: Query) -> Pending<'a, Result<Answer, Fault>> {
        let answer = match &query {
            Query::Invoke(..) => Answer::Value(Json::Flag(true)),
            Query::Read(_, attributes) | Query::Rows { attributes, .. } => {
                let values = vec![self.queues.into(); attributes.len()];
                let rows = vec![Row {
                    name: "q".into(),
                    values,
                }];
                Answer::Rows { rows, next: None }
            }
        };
        lock(&self.queries).push(query);
        Box::pin(std::future::ready(Ok(answer)))
    }
}

struct Fixture {
    console: Console,
    broker: Scripted,
    caller: Caller,
    status: Status,
}

fn finish<T>(future: impl Future<Output = T>) -> T {
    match pin!(future).poll(&mut std::task::Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => panic!("the scripted broker answers at once"),
    }
}

impl Fixture {
    fn new(role: Role) -> Self {
        Self {
            console: Console::default(),
            broker: Scripted::default(),
            caller: Caller {
                identity: Identity::default(),
                remote: ([127, 0, 0, 1], 1).into(),
                needs_permission: false,
            },
            status: Status {
                role,
                ..Status::default()
            },
        }
    }

    fn management(&self) -> Management<'_> {
        Management {
            broker: &self.broker,
            caller: &self.caller,
        }
    }

    fn request(&self, token: &str, method: Method, path: &str, form: &'static str) -> Response {
        let request = http::Request::builder().method(method).body(form.into());
        let request = request.expect("a valid request");
        let visit = Visit {
            user: "ann",
            token,
            base: "/console",
            status: &self.status,
        };
        finish(
            self.console
                .handle(self.management(), &request, path, &visit),
        )
    }

    fn html(&self, token: &str, path: &str) -> String {
        String::from_utf8_lossy(self.request(token, Method::GET, path, "").body()).into_owned()
    }

    fn take_queries(&self) -> Vec<Query> {
        std::mem::take(&mut lock(&self.broker.queries))
    }
}

#[test]
fn a_passive_broker_names_the_active_one_and_asks_its_node_nothing() {
    let mut fixture = Fixture::new(Role::Passive);
    fixture.status.pair = Some(Pair {
        peer_address: Some("east:61616".into()),
        replica: Replica::InSync,
        arbiter: Some(Arbiter {
            kind: "etcd",
            is_reachable: None,
        }),
        ..Pair::default()
    });
    fixture.status.members = [Member {
        node_id: "n".into(),
        active: Some("<west>:61616".into()),
        ..Member::default()
    }]
    .into();
    let html = fixture.html("t", "/queues");
    for expected in [
        "The active broker is east:61616.",
        "Backup (this broker)",
        "in sync",
        "etcd",
        "&#60;west&#62;:61616",
    ] {
        assert!(html.contains(expected), "{expected} is not in {html}");
    }
    assert_eq!(fixture.take_queries(), []);
}

#[test]
fn a_destructive_change_needs_a_post_with_its_confirmation() {
    let fixture = Fixture::new(Role::Active);
    for path in [
        "/queue/purge",
        "/queue/delete",
        "/address/purge",
        "/address/delete",
        "/messages/delete",
        "/messages/move",
        "/connection/close",
        "/consumer/close",
        "/mqtt/delete",
        "/node/forget",
        "/divert/delete",
        "/user/remove",
    ] {
        let confirmed = "name=q&scope=all&target=r&confirmed=yes";
        assert_eq!(
            fixture.request("t", Method::GET, path, confirmed).status(),
            404,
            "{path}"
        );
        let asked = fixture.request("t", Method::POST, path, "name=q&scope=all&target=r");
        assert!(
            String::from_utf8_lossy(asked.body()).contains("confirmed=yes"),
            "{path}"
        );
        assert_eq!(fixture.take_queries(), [], "{path}");
        assert_eq!(
            fixture.request("t", Method::POST, path, confirmed).status(),
            303,
            "{path}"
        );
        assert_eq!(fixture.take_queries().len(), 1, "{path}");
    }
}

#[test]
fn a_generated_form_calls_a_reading_operation_at_once_and_any_other_after_a_confirmation() {
    let fixture = Fixture::new(Role::Active);
    let post = |form| {
        let response = fixture.request("t", Method::POST, "/operation", form);
        let html = String::from_utf8_lossy(response.body()).into_owned();
        (response.status().as_u16(), fixture.take_queries(), html)
    };
    let call = |name: &str, with: Vec<Json>| {
        vec![Query::Invoke(Resource::broker(), name.to_owned(), with)]
    };
    let (status, queries, _) = post("operation=listUser&p0=");
    assert_eq!((status, queries), (200, call("listUser", vec![Json::Null])));

    let (status, queries, html) = post("operation=addUser&p0=bo&p1=secret&p2=amq&p3=false");
    assert_eq!((status, queries), (200, Vec::new()));
    assert!(html.contains("password = ****"), "{html}");
    let (status, queries, _) =
        post("operation=destroyQueue&signature=1&p0=q&p1=true&confirmed=yes");
    assert_eq!(
        (status, queries),
        (303, call("destroyQueue", vec!["q".into(), true.into()]))
    );

    for (form, expected) in [
        ("operation=addUser&p1=secret&p3=perhaps&confirmed=yes", 422),
        ("operation=destroyQueue&signature=9&confirmed=yes", 404),
        ("operation=updateDuplicateIdCache&confirmed=yes", 404),
        ("kind=none&operation=stop&confirmed=yes", 404),
    ] {
        let (status, queries, html) = post(form);
        assert_eq!((status, queries), (expected, Vec::new()), "{form}");
        assert!(!html.contains("secret"), "{form}");
    }
}

#[test]
fn the_grids_of_nodes_and_bridges_are_bounded_and_begin_with_the_faults() {
    let members = (0..30).map(|number| Member {
        node_id: format!("n{number}").into(),
        active: Some(format!("host{number:02}:61616").into()),
        is_reached: true,
        ..Member::default()
    });
    let status = Status {
        members: members.collect(),
        ..Status::default()
    };
    let blocked = r#"{"nodeID":"n29","state":"connected","blocked":true,"messagesWaiting":7}"#;
    let grid = topology::Neighbours::members(&status, &[BridgeState::parse(Some("c"), blocked)]);
    let html = Html::of(&grid.expect("a cluster")).into_string();
    let first = html.split("<li").nth(1).expect("a node");
    assert!(
        first.contains("host29") && first.contains("bridge blocked</span>, 7 waiting"),
        "{first}"
    );
    assert!(
        html.contains("29 of 30 active") && html.contains("and 6 more"),
        "{html}"
    );
}

#[test]
fn an_outcome_is_shown_once_and_only_to_its_session() {
    let fixture = Fixture::new(Role::Active);
    fixture.request("own", Method::POST, "/queue/pause", "name=q");
    let shows = |token| fixture.html(token, "/queue/new").contains("Paused q.");
    assert_eq!(["other", "own", "own"].map(shows), [false, true, false]);
}

#[test]
fn a_change_returns_only_to_a_page_of_the_console() {
    let fixture = Fixture::new(Role::Active);
    let form = "confirmed=yes&from=//elsewhere&return=a%0D%0A%23";
    let response = fixture.request("t", Method::POST, "/connection/close", form);
    assert_eq!(response.headers()["location"], "/console/mqtt?a%0D%0A%23=");
}

#[test]
fn sampling_reads_less_as_the_queues_grow() {
    let queries = |queues| {
        let mut fixture = Fixture::new(Role::Active);
        fixture.broker.queues = queues;
        [(); 2].map(|()| {
            finish(fixture.console.sample(fixture.management()));
            fixture.take_queries().len()
        })
    };
    assert_eq!([200, 5_000, 50_000].map(queries), [[3, 3], [2, 2], [2, 1]]);
}
