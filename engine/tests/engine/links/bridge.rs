// SPDX-License-Identifier: Apache-2.0
//! When and where bridges connect. The test plays the host and the machine of each connection.

use std::sync::Arc;
use std::time::Duration;

use hind_engine::management::facts::ConnectionFacts;
use hind_engine::notice::Notice;
use hind_engine::notice::bridge::BridgeEvent;
use hind_ha::ClusteredSettings as Settings;
use hind_ha::effect::HostCommand;
use hind_ha::input::{Input, Operation};
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::{Command, Outcome, SessionCommand};
use hind_model::ha::cluster::{ClusterConnection, ClusterUser, DnsGroup, Peers};
use hind_model::ha::connector::Connector;
use hind_model::id::ConnectionId;
use hind_model::json::Json;
use hind_model::outgoing::{Caveat, Dial, Forward, OutgoingId, Report, Request, Task};
use hind_model::security::user::Identity;
use hind_model::settings::DivertRouting;
use hind_model::topology::Member;

use crate::harness::broker::{Broker, SESSION, message};

fn connector(host: &str) -> Connector {
    Connector {
        name: host.to_owned(),
        host: host.to_owned(),
        port: 1,
        parameters: vec![("sslEnabled".to_owned(), "true".to_owned())],
    }
}

fn member(event: i64, active: &str, backup: &str) -> Member {
    Member {
        node_id: "n".into(),
        event,
        active: Some(active.into()),
        backup: Some(backup.into()),
        ..Member::default()
    }
}

fn task(dial: &Dial) -> &Forward {
    match &dial.task {
        Task::Forward(forward) => forward,
        other => panic!("{other:?}"),
    }
}

/// A broker with two messages on `q`, and a bridge `b` from there to `a:1` or `z:1` with these further members.
fn bridged(members: &str) -> Broker {
    let mut settings = Settings::default();
    settings.cluster.connectors = vec![connector("a"), connector("z")];
    let mut broker = Broker::managed(settings);
    for body in ["one", "two"] {
        let mut message = message("q", body);
        message.durable = true;
        broker.send(1, message, Some(Anycast));
    }
    assert_eq!(create(&mut broker, "b", members), "null");
    broker
}

fn create(broker: &mut Broker, name: &str, members: &str) -> String {
    let json =
        format!(r#"{{"name":"{name}","queue-name":"q","static-connectors":["a","z"]{members}}}"#);
    let parameters = Json::List(vec![json.into()]).to_string();
    broker.result("broker", "createBridge", &parameters)
}

fn clustered(direct_only: bool) -> Broker {
    let mut settings = Settings::default();
    settings.base.address = Some("me:1".into());
    let mut connection = ClusterConnection::new("c".to_owned(), connector("me"));
    connection.peers = Peers::Static {
        connectors: vec![connector("a")],
        allow_direct_connections_only: direct_only,
    };
    settings.cluster.connections = vec![connection];
    settings.cluster.user = Some(ClusterUser {
        name: "member".to_owned(),
        password: "secret".to_owned(),
    });
    let mut broker = Broker::come_up(settings);
    broker.connect(1, "admin");
    broker.consume(1, 1, "replies", Some(Anycast));
    broker
}

impl Broker {
    /// The engine's requests, up to this many ms from now.
    pub(crate) fn bridge_requests(&mut self, millis: u64) -> Vec<Request> {
        self.pass(millis);
        let requests = self.host_commands.drain(..).filter_map(|it| match it {
            HostCommand::Outgoing(request) => Some(request),
            _ => None,
        });
        let is_engines = |it: &Request| {
            let id = match it {
                Request::Dial(dial) => dial.id,
                Request::HangUp(id) => *id,
            };
            matches!(id, OutgoingId::Engine(_))
        };
        requests.filter(is_engines).collect()
    }

    pub(crate) fn bridge_dial(&mut self, millis: u64) -> Dial {
        match &self.bridge_requests(millis)[..] {
            [Request::Dial(dial)] => (**dial).clone(),
            other => panic!("expected one dial: {other:?}"),
        }
    }

    /// Refuses this many attempts, the first after `millis`, and returns their addresses.
    pub(crate) fn refuse_bridge(&mut self, millis: u64, attempts: usize) -> Vec<String> {
        let refuse = |number| {
            let dial = self.bridge_dial(if number == 0 { millis } else { 0 });
            self.input(Input::OutgoingEnded(dial.id, "refused".to_owned()));
            dial.address.to_string()
        };
        (0..attempts).map(refuse).collect()
    }

    pub(crate) fn report_to_bridge(&mut self, connection: u64, dial: &Dial, report: Report) {
        self.ask(connection, Command::Outgoing(dial.id, Box::new(report)));
    }

    pub(crate) fn open_bridge(&mut self, connection: u64, dial: &Dial) {
        let facts = ConnectionFacts {
            protocol: ConnectionFacts::OUTGOING,
            ..ConnectionFacts::default()
        };
        self.input(Input::Connected(ConnectionId(connection)));
        self.input(Input::Introduced(ConnectionId(connection), Arc::new(facts)));
        self.report_to_bridge(connection, dial, Report::Opened);
    }

    /// Returns what the connection's consumer receives.
    pub(crate) fn establish_bridge(
        &mut self,
        connection: u64,
        dial: &Dial,
        node: &str,
    ) -> Vec<String> {
        self.open_bridge(connection, dial);
        let (node_id, is_hind) = (Some(node.into()), true);
        self.report_to_bridge(connection, dial, Report::Established { node_id, is_hind });
        let identity = Identity {
            is_member: true,
            ..Identity::default()
        };
        let client_id = None;
        let open = SessionCommand::Open {
            identity,
            client_id,
        };
        self.ask(connection, Command::Session(SESSION, open));
        let queue = &task(dial).queue;
        self.consume(connection, 1, &format!("{queue}::{queue}"), None);
        self.told(connection).split_off(1)
    }

    pub(crate) fn cut_bridge(&mut self, connection: u64, dial: &Dial) {
        self.input(Input::Disconnected(ConnectionId(connection)));
        self.input(Input::OutgoingEnded(dial.id, "reset".to_owned()));
    }

    fn bridge_events(&mut self) -> Vec<BridgeEvent> {
        let events = self.noticed().into_iter().filter_map(|it| match it {
            Notice::Bridge(_, event) => Some(event),
            _ => None,
        });
        events.collect()
    }

    fn is_explained_by(&mut self, queue: &str, cause: &str) -> bool {
        let report = self.result("broker", "explainQueue", &format!(r#"["{queue}"]"#));
        report.contains(cause)
    }
}

#[test]
fn connectors_are_tried_in_turn_with_growing_pauses_until_the_attempts_are_used_up() {
    let members = r#","initial-connect-attempts":2,"retry-interval":100,"retry-interval-multiplier":2,"max-retry-interval":300"#;
    let mut broker = bridged(members);
    assert_eq!(broker.refuse_bridge(0, 2), ["a:1", "z:1"]);
    assert!(broker.is_explained_by("q", "Last error: z:1: refused"));
    for pause in [200, 300] {
        assert_eq!(broker.bridge_requests(pause - 1), []);
        assert_eq!(broker.refuse_bridge(1, 2), ["a:1", "z:1"]);
    }
    assert_eq!(broker.bridge_requests(60_000), []);
    let events = broker.bridge_events();
    assert_eq!(
        events[2..],
        [BridgeEvent::GivenUp { attempts: 3 }],
        "each failure once"
    );
    assert!(broker.is_explained_by("q", "bridge-stopped"));
    broker.result("bridge.b", "start", "[]");
    assert_eq!(&*broker.bridge_dial(0).address, "a:1");
}

#[test]
fn a_bridge_is_a_consumer_but_no_client_and_a_lost_link_counts_no_attempt() {
    let mut broker = bridged("");
    let dial = broker.bridge_dial(0);
    assert_eq!(
        broker.establish_bridge(7, &dial, "n"),
        ["1 one #1", "1 two #2"]
    );
    for counter in [
        "connectionCount",
        "totalConnectionCount",
        "sessionCount",
        "totalSessionCount",
    ] {
        assert_eq!(broker.attribute("broker", counter), "[1]", "{counter}");
    }
    assert_eq!(broker.attribute("queue.q", "consumerCount"), "[1]");
    broker.cut_bridge(7, &dial);
    let dial = broker.bridge_dial(2_000);
    assert_eq!(
        broker.establish_bridge(8, &dial, "n"),
        ["1 one #1", "1 two #2"]
    );
    broker.settle(8, 1, 1, Outcome::Accepted);
    let metrics = r#"[{"messagesPendingAcknowledgement":4,"messagesAcknowledged":1}]"#;
    assert_eq!(broker.attribute("bridge.b", "metrics"), metrics);
    broker.pass(5_000);
    assert!(broker.is_explained_by("q", "bridge-blocked"));

    broker.input(Input::Disconnected(ConnectionId(1)));
    broker.input(Input::Operator(Operation::Stop));
    assert_eq!(broker.host_commands.last(), Some(&HostCommand::Exit(true)));
}

#[test]
fn a_bridge_keeps_to_its_node_and_its_backup_before_it_moves_to_another() {
    for (ha, same_node) in [(true, &["a:1", "backup:1"][..]), (false, &["a:1"])] {
        let mut broker = bridged(&format!(
            r#","ha":{ha},"reconnect-attempts-on-same-node":2"#
        ));
        let dial = broker.bridge_dial(0);
        broker.establish_bridge(7, &dial, "n");
        broker.report_to_bridge(7, &dial, Report::Topology(member(1, "a:1", "backup:1")));
        broker.cut_bridge(7, &dial);
        for _ in 0..3 {
            assert_eq!(broker.refuse_bridge(2_000, same_node.len()), same_node);
        }
        let dial = broker.bridge_dial(0);
        assert_eq!(&*dial.address, "z:1");
        broker.establish_bridge(8, &dial, "other");
        assert!(
            broker
                .bridge_events()
                .contains(&BridgeEvent::OtherNode { unconfirmed: 2 })
        );
    }
}

#[test]
fn the_bridges_of_a_queue_share_the_messages_in_flight() {
    let mut broker = bridged("");
    let first = broker.bridge_dial(0);
    assert_eq!(task(&first).in_flight_max, 4_096);
    broker.establish_bridge(7, &first, "n");
    create(&mut broker, "c", r#","concurrency":3"#);
    assert_eq!(broker.bridge_requests(100), [], "the first is finishing");
    assert_eq!(broker.bridge_requests(60_000), [Request::HangUp(first.id)]);
    broker.cut_bridge(7, &first);
    let shares = broker.bridge_requests(10).into_iter().map(|it| match it {
        Request::Dial(dial) => (task(&dial).name.to_string(), task(&dial).in_flight_max),
        Request::HangUp(_) => panic!("nothing is connected"),
    });
    let expected = ["b", "c-0", "c-1", "c-2"].map(|name| (name.to_owned(), 1_024));
    assert_eq!(Vec::from_iter(shares), expected);
}

#[test]
fn a_created_bridge_survives_a_reload_and_a_restart_until_it_is_destroyed() {
    let mut broker = bridged(r#","password":"hidden","user":"u""#);
    assert_eq!(
        create(&mut broker, "b", r#","password":"hidden","user":"u""#),
        "null"
    );
    for (name, members, why) in [
        ("b", r#","ha":true"#, "AMQ222124"),
        ("c", r#","filter-string":"a b""#, "filter-string is invalid"),
        ("c", r#","concurrency":0"#, "concurrency cannot be 0"),
        (
            "c",
            r#","discovery-group-name":"g""#,
            "no discovery group g",
        ),
    ] {
        let refusal = create(&mut broker, name, members);
        assert!(refusal.contains(why), "{refusal}");
    }
    broker.bridge_dial(0);
    broker.reload();
    assert_eq!(broker.bridge_requests(0), []);
    broker.crash_and_restart();
    let dial = broker.bridge_dial(0);
    assert_eq!(dial.credentials.password.as_deref(), Some("hidden"));
    broker.connect(1, "admin");
    broker.consume(1, 1, "replies", Some(Anycast));
    broker.result("broker", "destroyBridge", r#"["b"]"#);
    assert_eq!(broker.bridge_requests(0), [Request::HangUp(dial.id)]);
    broker.crash_and_restart();
    assert_eq!(broker.bridge_requests(0), []);
}

#[test]
fn a_cluster_bridge_tries_both_brokers_of_its_member_and_follows_a_failover_at_once() {
    let mut broker = clustered(false);
    broker.input(Input::Member(member(1, "x:1", "y:1")));
    assert_eq!(broker.refuse_bridge(0, 2), ["x:1", "y:1"]);
    let dial = broker.bridge_dial(500);
    let (run, own) = dial.parameters.split_last().expect("it states its run");
    assert_eq!((&*run.0, own), ("hind-run", &*connector("a").parameters));
    assert_eq!(&*task(&dial).queue, "$.artemis.internal.sf.c.n");
    broker.establish_bridge(7, &dial, "n");
    assert_eq!(
        broker.attribute("clusterconnection.c", "nodes"),
        r#"[{"n":"x:1"}]"#
    );

    broker.input(Input::Member(member(2, "y:1", "x:1")));
    assert_eq!(broker.bridge_requests(0), [Request::HangUp(dial.id)]);
    broker.cut_bridge(7, &dial);
    let dial = broker.bridge_dial(0);
    assert_eq!(&*dial.address, "y:1");

    broker.result("clusterconnection.c", "stop", "[]");
    broker.input(Input::OutgoingEnded(dial.id, "closed".to_owned()));
    assert_eq!(broker.bridge_requests(60_000), [Request::HangUp(dial.id)]);
    broker.result("clusterconnection.c", "start", "[]");
    assert_eq!(&*broker.bridge_dial(0).address, "y:1");
}

#[test]
fn with_direct_connections_only_an_unlisted_member_gets_no_bridge() {
    let mut broker = clustered(true);
    broker.input(Input::Member(member(1, "x:1", "y:1")));
    assert_eq!(broker.bridge_requests(0), []);
    broker.input(Input::Member(member(2, "x:1", "a:1")));
    assert_eq!(&*broker.bridge_dial(0).address, "x:1");
}

#[test]
fn a_member_that_accepts_no_bridge_is_tried_ever_less_often_and_logged_once() {
    let mut broker = clustered(false);
    broker.input(Input::Member(Member {
        backup: None,
        ..member(1, "x:1", "")
    }));
    let mut attempts = 0;
    for _ in 0..600 {
        if let Some(Request::Dial(dial)) = broker.bridge_requests(1_000).pop() {
            attempts += 1;
            broker.open_bridge(attempts + 1, &dial);
            broker.cut_bridge(attempts + 1, &dial);
        }
    }
    assert!((15..30).contains(&attempts), "{attempts}");
    let events = broker.bridge_events();
    assert!(
        matches!(
            events[..],
            [BridgeEvent::Unreachable {
                is_harmless: true,
                ..
            }]
        ),
        "{events:?}"
    );
}

#[test]
fn the_end_of_an_attempt_waits_for_the_reports_that_the_work_budget_has_deferred() {
    let mut broker = clustered(false);
    broker.input(Input::Member(member(1, "x:1", "y:1")));
    let dial = broker.bridge_dial(0);
    broker.establish_bridge(7, &dial, "n");
    let scale_down_to = Some("other".into());
    let reports =
        std::iter::repeat_n(Report::StepDone, 20_000).chain([Report::Leaving { scale_down_to }]);
    let commands = reports.map(|it| Command::Outgoing(dial.id, Box::new(it)));
    let connection = ConnectionId(7);
    let inputs = [
        Input::Client(connection, commands.collect()),
        Input::Disconnected(connection),
        Input::OutgoingEnded(dial.id, "closed".to_owned()),
    ];
    let mut effects = hind_ha::effect::Effects::default();
    broker.node.handle_all(broker.now, inputs, &mut effects);
    broker.carry_out(effects);
    broker.ask_all(1, Vec::new());
    assert_eq!(
        broker.bridge_requests(60_000),
        [],
        "the node has scaled down"
    );
    assert_eq!(broker.queue_len(&task(&dial).queue), None);
}

#[test]
fn the_cluster_password_goes_to_no_connector_that_management_has_added() {
    let mut broker = clustered(false);
    broker.settings.cluster.connectors = vec![connector("a"), connector("z")];
    broker.reload();
    broker.send(1, message("q", "one"), Some(Anycast));
    create(&mut broker, "configured", "");
    broker.result("broker", "addConnector", r#"["z","tcp://elsewhere:1"]"#);
    create(&mut broker, "added", "");
    let passwords = broker.bridge_requests(0).into_iter().map(|it| match it {
        Request::Dial(dial) => dial.credentials.password,
        Request::HangUp(_) => panic!("nothing is connected"),
    });
    assert_eq!(Vec::from_iter(passwords), [Some("secret".to_owned()), None]);
}

#[test]
fn a_bridge_with_a_discovery_group_dials_the_brokers_that_it_finds() {
    let mut settings = Settings::default();
    settings.cluster.discovery_groups = vec![Peers::Resolved(DnsGroup {
        name: "g".to_owned(),
        hosts: vec![("brokers".to_owned(), 1)],
        refresh_period: Duration::from_secs(10),
    })];
    let mut broker = Broker::managed(settings);
    broker.send(1, message("q", "one"), Some(Anycast));
    assert_eq!(
        create(&mut broker, "b", r#","discovery-group-name":"g""#),
        "null"
    );
    assert_eq!(
        broker.attribute("bridge.b", "discoveryGroupName"),
        r#"["g"]"#
    );
    assert_eq!(broker.bridge_requests(0), []);
    broker.input(Input::Discovered("g".into(), "x:1".into(), true));
    assert_eq!(broker.refuse_bridge(0, 1), ["x:1"]);
    broker.input(Input::Discovered("g".into(), "x:1".into(), false));
    broker.input(Input::Discovered("g".into(), "y:1".into(), true));
    assert_eq!(broker.refuse_bridge(0, 1), ["y:1"]);
}

#[test]
fn a_lost_bridge_gives_up_after_its_reconnect_attempts_and_logs_a_caveat_once() {
    let mut broker = bridged(r#","reconnect-attempts":2"#);
    for (connection, pause) in [(7, 0), (8, 2_000)] {
        let dial = broker.bridge_dial(pause);
        broker.establish_bridge(connection, &dial, "n");
        broker.report_to_bridge(connection, &dial, Report::Caveat(Caveat::FirstRelease));
        broker.cut_bridge(connection, &dial);
    }
    for _ in 0..2 {
        assert_eq!(broker.refuse_bridge(2_000, 1), ["a:1"]);
    }
    assert_eq!(broker.bridge_requests(60_000), []);
    let events = broker.bridge_events();
    let caveats = events
        .iter()
        .filter(|it| matches!(it, BridgeEvent::Caveat(_)));
    assert_eq!(caveats.count(), 1);
    assert_eq!(events.last(), Some(&BridgeEvent::GivenUp { attempts: 2 }));
    assert_eq!(broker.attribute("bridge.b", "started"), "[false]");
}

#[test]
fn the_settings_of_a_bridge_reach_its_connection_and_its_attributes() {
    let mut broker = bridged(
        r#","forwarding-address":"out","filter-string":"n=1","routing-type":"STRIP","client-id":"c","ha":true,
        "use-duplicate-detection":false,"confirmation-window-size":1,"producer-window-size":2,"min-large-message-size":3,
        "client-failure-check-period":4,"connection-ttl":5,"retry-interval":6,"max-retry-interval":7,"reconnect-attempts":8"#,
    );
    let dial = broker.bridge_dial(0);
    let (forward, timeouts) = (task(&dial), dial.timeouts);
    let sizes = (
        forward.confirmation_window,
        forward.producer_window,
        forward.min_large_message_size,
    );
    assert_eq!(sizes, (1, Some(2), 3));
    let times = (timeouts.check_period, timeouts.connection_ttl);
    assert_eq!(
        times,
        (Duration::from_millis(4), Some(Duration::from_millis(5)))
    );
    assert_eq!(
        (forward.routing, forward.client_id.as_deref()),
        (DivertRouting::Strip, Some("c"))
    );
    assert!(!forward.duplicate_detection && forward.filter == "n=1");
    for (attribute, value) in [
        ("name", r#""b""#),
        ("queueName", r#""q""#),
        ("forwardingAddress", r#""out""#),
        ("filterString", r#""n=1""#),
        ("transformerPropertiesAsJSON", r#""{}""#),
        ("staticConnectors", r#"["a","z"]"#),
        ("retryInterval", "6"),
        ("maxRetryInterval", "7"),
        ("reconnectAttempts", "8"),
        ("useDuplicateDetection", "false"),
        ("HA", "true"),
        ("connected", "false"),
    ] {
        assert_eq!(
            broker.attribute("bridge.b", attribute),
            format!("[{value}]"),
            "{attribute}"
        );
    }
}
