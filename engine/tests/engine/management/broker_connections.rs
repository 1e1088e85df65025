// SPDX-License-Identifier: Apache-2.0
//! The operator's view of the connections to other sites. The test plays the host and the machine of each connection.

use std::sync::Arc;
use std::time::Duration;

use hind_engine::management::facts::LockState;
use hind_ha::ClusteredSettings as Settings;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::Factor;
use hind_model::command::Command;
use hind_model::ha::cluster::Peers;
use hind_model::id::ConnectionId;
use hind_model::json::Json;
use hind_model::outgoing::{Dial, Report, Request, Retry, Timeouts};
use hind_model::security::user::Credentials;
use hind_model::settings::Clustered;
use hind_model::site::*;

use super::causes::members;
use crate::cluster::nodes::connector;
use crate::harness::broker::*;

/// The connection of the machine.
const SITE: u64 = 7;

fn policy(direction: Direction) -> Arc<Policy> {
    let (address, queue) = (String::new(), "q".to_owned());
    let names = ("g".into(), "p".into());
    Arc::new(Policy {
        includes: vec![Match { address, queue }],
        ..Policy::new(names, PolicyKind::Bridge, direction, Scope::Queue)
    })
}

/// The connection `far`, which bridges the queue `q`.
pub(super) fn far(direction: Direction) -> BrokerConnection {
    let (interval, long) = (Duration::from_secs(5), Duration::from_secs(30));
    BrokerConnection {
        name: "far".into(),
        uri: "tcp://n9:1".into(),
        wire: Wire::Amqp,
        peers: Peers::Static {
            connectors: vec![connector(9)],
            allow_direct_connections_only: true,
        },
        credentials: Credentials {
            user: Some("ann".to_owned()),
            password: Some("secret".to_owned()),
        },
        auto_start: true,
        lock_coordinator: None,
        timeouts: Timeouts {
            check_period: long,
            connection_ttl: None,
            call_timeout: long,
        },
        retry: Retry {
            interval,
            multiplier: Factor::ONE,
            max_interval: interval,
            initial_attempts: None,
            reconnect_attempts: None,
        },
        policies: vec![policy(direction)],
        federations: Vec::new(),
        mirror: None,
    }
}

/// A broker with the queue `q`, which has reloaded its configuration with this connection.
pub(super) fn with(connection: BrokerConnection) -> Broker {
    let mut broker = Broker::managed(Settings::default());
    broker.create_anycast("q", "");
    broker.reload_sites(vec![Arc::new(connection)]);
    broker
}

/// A broker whose link from `q` has had these reports.
pub(super) fn linked(reports: impl IntoIterator<Item = SiteCommand>) -> Broker {
    let mut broker = with(far(Direction::To));
    broker.establish_site();
    reports.into_iter().for_each(|it| broker.report_link(it));
    broker
}

impl Broker {
    fn reload_sites(&mut self, connections: Vec<Arc<BrokerConnection>>) {
        let anew = Clustered {
            base: self.settings.engine.clone().into(),
            cluster: self.settings.cluster.clone(),
        };
        let sites = SiteSettings {
            connections,
            ..SiteSettings::default()
        };
        self.input(Input::SiteConfiguration(Box::new(anew), Arc::new(sites)));
    }

    fn establish_site(&mut self) -> Dial {
        let dial = self.bridge_dial(0);
        self.open_bridge(SITE, &dial);
        let (node_id, is_hind) = (Some("there".into()), true);
        self.report_to_bridge(SITE, &dial, Report::Established { node_id, is_hind });
        self.pass(0);
        dial
    }

    fn report_link(&mut self, command: SiteCommand) {
        self.ask(SITE, Command::Site(command));
    }

    /// These members of each item of a listing.
    fn columns_of(&mut self, operation: &str, parameters: &str, names: &[&str]) -> Vec<String> {
        let Json::List(items) = self.json_of(operation, parameters) else {
            panic!("a list");
        };
        let words =
            |item: &Json| Vec::from_iter(names.iter().map(|it| item.get(it).expect(it).to_word()));
        Vec::from_iter(items.iter().map(|it| words(it).join(" ")))
    }

    fn started_and_connected(&mut self) -> Vec<String> {
        self.columns_of("listBrokerConnections", "[]", &["started", "connected"])
    }

    fn site_links(&mut self, name: &str) -> Vec<String> {
        let names = [
            "connection",
            "policy",
            "direction",
            "queue",
            "stage",
            "messages",
            "error",
        ];
        self.columns_of(
            "listBrokerConnectionLinks",
            &format!(r#"["{name}"]"#),
            &names,
        )
    }

    pub(super) fn causes_of(&mut self, operation: &str, parameters: &str) -> Vec<String> {
        members(&self.json_of(operation, parameters), "cause")
    }
}

#[test]
fn a_connection_is_listed_stopped_and_started_as_in_artemis() {
    let mut broker = with(far(Direction::To));
    let dial = broker.establish_site();
    let listed =
        r#"[{"name":"far","protocol":"AMQP","started":true,"uri":"tcp://n9:1","connected":true}]"#;
    assert_eq!(
        broker.json_of("listBrokerConnections", "[]").to_string(),
        listed
    );
    for (name, value) in [
        ("user", r#"["ann"]"#),
        ("retryInterval", "[5000]"),
        ("reconnectAttempts", "[-1]"),
    ] {
        assert_eq!(broker.attribute("brokerconnection.far", name), value);
    }
    broker.of_broker("stopBrokerConnection", r#"["far"]"#);
    broker.cut_bridge(SITE, &dial);
    assert_eq!(broker.bridge_requests(10_000), []);
    assert_eq!(broker.started_and_connected(), ["false false"]);
    broker.result("brokerconnection.far", "start", "[]");
    broker.bridge_dial(0);
    assert_eq!(broker.started_and_connected(), ["true false"]);
    for operation in ["startBrokerConnection", "listBrokerConnectionLinks"] {
        let refused = broker.of_broker(operation, r#"["other"]"#);
        assert!(
            refused.contains("broker connection other not found"),
            "{refused}"
        );
    }
    broker.reload_sites(Vec::new());
    assert_eq!(broker.started_and_connected(), [""; 0]);
}

#[test]
fn a_connection_with_a_coordinator_runs_only_while_it_is_started_and_holds_the_lock() {
    let mut broker = with(BrokerConnection {
        lock_coordinator: Some("l".into()),
        ..far(Direction::To)
    });
    broker.of_broker("startBrokerConnection", r#"["far"]"#);
    broker.input(Input::Lock("other".into(), LockState::Locked));
    assert_eq!(broker.bridge_requests(10_000), []);
    assert_eq!(broker.started_and_connected(), ["true false"]);
    broker.input(Input::Lock("l".into(), LockState::Locked));
    let dial = broker.bridge_dial(0);
    broker.input(Input::Lock("l".into(), LockState::Unlocked));
    assert_eq!(broker.bridge_requests(0), [Request::HangUp(dial.id)]);
    broker.input(Input::OutgoingEnded(dial.id, "closed".to_owned()));
    broker.of_broker("stopBrokerConnection", r#"["far"]"#);
    broker.input(Input::Lock("l".into(), LockState::Locked));
    assert_eq!(broker.bridge_requests(10_000), []);
    broker.of_broker("startBrokerConnection", r#"["far"]"#);
    broker.bridge_dial(0);
}

#[test]
fn a_queue_for_another_site_is_explained_by_its_connection_and_then_by_its_link() {
    let mut broker = with(far(Direction::To));
    broker.produce_for("q", 2);
    broker.refuse_bridge(0, 1);
    assert_eq!(broker.causes_of("explainQueue", r#"["q"]"#), ["link-down"]);
    assert_eq!(
        broker.causes_of("explainBroker", "[]"),
        ["site-disconnected"]
    );
    assert!(
        broker
            .states("{}", &["name", "state"])
            .contains(&"q stuck".to_owned())
    );
    broker.pass(5_000);
    broker.establish_site();
    broker.report_link(SiteCommand::Failed(LinkId(1), "no such queue".into()));
    assert_eq!(
        broker.site_links("far"),
        ["far p out q failed 0 no such queue"]
    );
    assert_eq!(broker.causes_of("explainBroker", "[]"), ["link-failed"]);
    broker.pass(1_000);
    assert_eq!(
        broker.causes_of("explainQueue", r#"["q"]"#),
        ["link-failed"],
        "while it attaches again"
    );
    broker.report_link(SiteCommand::Attached(LinkId(1)));
    broker.report_link(SiteCommand::Moved(LinkId(1)));
    broker.report_link(SiteCommand::Refused(LinkId(1), "full".into()));
    assert_eq!(broker.site_links(""), ["far p out q attached 1 full"]);
    assert_eq!(
        broker.causes_of("explainQueue", r#"["q"]"#),
        ["link-refused"]
    );
}

#[test]
fn a_consumer_that_waits_for_another_site_is_explained() {
    let mut broker = with(far(Direction::From));
    broker.consume(1, 2, "q", Some(Anycast));
    assert_eq!(
        broker.causes_of("explainQueue", r#"["q"]"#),
        ["site-disconnected"]
    );
    let dial = broker.establish_site();
    broker.report_link(SiteCommand::Failed(LinkId(1), "not authorised".into()));
    assert_eq!(
        broker.causes_of("explainQueue", r#"["q"]"#),
        ["link-failed"]
    );
    broker.of_broker("stopBrokerConnection", r#"["far"]"#);
    broker.cut_bridge(SITE, &dial);
    assert_eq!(
        broker.causes_of("explainQueue", r#"["q"]"#),
        ["site-stopped"]
    );
    assert_eq!(broker.causes_of("explainBroker", "[]"), [""; 0]);
}

#[test]
fn the_links_of_a_policy_that_another_site_has_sent_are_listed_under_its_node_id() {
    let mut broker = Broker::managed(Settings::default());
    broker.consume(1, 2, "q", Some(Anycast));
    broker.connect(SITE, "site");
    broker.report_link(SiteCommand::Adopt(policy(Direction::From), "there".into()));
    broker.pass(0);
    assert_eq!(broker.site_links("there"), ["there p in q attaching 0 "]);
    assert_eq!(broker.started_and_connected(), [""; 0]);
    broker.input(Input::Disconnected(ConnectionId(SITE)));
    assert_eq!(broker.site_links(""), [""; 0]);
}
