// SPDX-License-Identifier: Apache-2.0
//! Which addresses a node dials to stay in its cluster, and which members it knows.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use hind_ha::ClusteredSettings as Settings;
use hind_ha::cluster::{ClusterConnection, ClusterUser, DnsGroup, Peers};
use hind_ha::connector::Connector;
use hind_ha::effect::HostCommand;
use hind_ha::input::{Input, Operation};
use hind_ha::members::{ClusterEvent, Members, Search};
use hind_ha::pair::HaEvent;
use hind_model::command::Command;
use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::outgoing::{OutgoingId, Report, Request};
use hind_model::run::{Run, RunOrder, RunReport};
use hind_model::topology::Member;

use crate::harness::broker::Broker;

/// A node on the host `own`, and the membership links that it has asked for. Every broker has port 1.
struct Cluster {
    broker: Broker,
    attempts: BTreeMap<String, OutgoingId>,
}

fn connector(host: &str) -> Connector {
    Connector {
        name: host.to_owned(),
        host: host.to_owned(),
        port: 1,
        parameters: Vec::new(),
    }
}

fn connection(hosts: &[&str], allow_direct_connections_only: bool) -> ClusterConnection {
    ClusterConnection {
        peers: Peers::Static {
            connectors: hosts.iter().copied().map(connector).collect(),
            allow_direct_connections_only,
        },
        ..ClusterConnection::new("c".to_owned(), connector("own"))
    }
}

fn user() -> ClusterUser {
    ClusterUser {
        name: "u".to_owned(),
        password: "p".to_owned(),
    }
}

/// A node whose active broker and backup are on these hosts.
fn node(id: &str, event: i64, hosts: &[&str]) -> Member {
    let address = |index: usize| hosts.get(index).map(|host| format!("{host}:1").into());
    Member {
        node_id: id.into(),
        event,
        active: address(0),
        backup: address(1),
        ..Member::default()
    }
}

impl Cluster {
    fn start(connections: &[ClusterConnection]) -> Self {
        let mut settings = Settings::default();
        settings.base.address = Some("own:1".into());
        settings.cluster.user = Some(user());
        settings.cluster.connections = connections.to_vec();
        Self {
            broker: Broker::come_up(settings),
            attempts: BTreeMap::new(),
        }
    }

    /// The hosts that were dialled (`+`) or hung up on (`-`) since the last call.
    fn changes(&mut self) -> String {
        let mut changes = Vec::new();
        for command in self.broker.host_commands.drain(..) {
            match command {
                HostCommand::Outgoing(Request::Dial(dial))
                    if matches!(dial.id, OutgoingId::Node(_)) =>
                {
                    let host = dial.address.replace(":1", "");
                    changes.push(format!("+{host}"));
                    self.attempts.insert(host, dial.id);
                }
                HostCommand::Outgoing(Request::HangUp(id)) => {
                    let ended = self.attempts.iter().filter(|(_, it)| **it == id);
                    changes.extend(ended.map(|(host, _)| format!("-{host}")));
                }
                _ => {}
            }
        }
        changes.join(" ")
    }

    fn report(&mut self, host: &str, report: Report) {
        let command = Command::Outgoing(self.attempts[host], Box::new(report));
        self.broker
            .input(Input::Client(ConnectionId(9), vec![command]));
    }

    /// The broker on `host` sends these nodes and accepts the login. `own` is its node id, if it names one.
    fn answers(&mut self, host: &str, own: Option<&str>, nodes: &[Member]) {
        for node in nodes {
            self.report(host, Report::Topology(node.clone()));
        }
        let (node_id, is_hind) = (own.map(Arc::from), own.is_some());
        self.report(host, Report::Established { node_id, is_hind });
    }

    fn fails(&mut self, host: &str) {
        let ended = Input::OutgoingEnded(self.attempts[host], "refused".to_owned());
        self.broker.input(ended);
    }

    fn leaves(&mut self, host: &str) {
        let scale_down_to = None;
        self.report(host, Report::Leaving { scale_down_to });
        self.fails(host);
    }

    fn after(&mut self, millis: u64) -> String {
        self.broker.pass(millis);
        self.changes()
    }

    fn own_id(&self) -> Arc<str> {
        Arc::clone(
            &self
                .broker
                .node
                .engine()
                .topology()
                .expect("it serves")
                .node_id,
        )
    }

    /// The members, with `?` after those that are not reached.
    fn members(&self) -> String {
        let topology = self.broker.node.engine().topology().expect("it serves");
        let shown = |it: &Member| format!("{}{}", it.node_id, if it.is_reached { "" } else { "?" });
        let members: Vec<_> = topology.members.iter().map(shown).collect();
        members.join(" ")
    }

    fn events(&mut self) -> Vec<ClusterEvent> {
        let events = self.broker.ha_events.drain(..);
        let events = events.filter_map(|event| match event {
            HaEvent::Cluster(event) => Some(event),
            _ => None,
        });
        events.collect()
    }
}

#[test]
fn configured_addresses_and_the_members_that_they_name_are_dialled_until_the_node_stops() {
    let mut cluster =
        Cluster::start(&[connection(&["a", "own"], false), connection(&["d"], false)]);
    assert_eq!(cluster.changes(), "+a +d");
    cluster.answers(
        "a",
        None,
        &[node("A", 1, &["a"]), node("B", 1, &["b", "b2"])],
    );
    assert_eq!(cluster.changes(), "+b");
    assert_eq!(cluster.members(), "A B?");
    cluster.broker.input(Input::Operator(Operation::Stop));
    assert_eq!(cluster.changes(), "-a -b -d");
}

#[test]
fn with_direct_connections_only_a_configured_backup_leads_to_its_active_broker_and_no_further() {
    let mut cluster = Cluster::start(&[connection(&["a2"], true)]);
    assert_eq!(cluster.changes(), "+a2");
    cluster.report("a2", Report::Topology(node("A", 1, &["a", "a2"])));
    cluster.leaves("a2");
    assert_eq!(cluster.changes(), "+a");
    cluster.answers("a", Some("A"), &[node("B", 1, &["b"])]);
    assert_eq!(cluster.after(60_000), "");
    assert_eq!(cluster.members(), "A B?");
}

#[test]
fn a_member_whose_active_broker_fails_is_followed_to_its_backup_at_once() {
    let mut cluster = Cluster::start(&[connection(&["a"], false)]);
    cluster.changes();
    cluster.answers("a", Some("A"), &[node("A", 1, &["a", "a2"])]);
    cluster.leaves("a");
    assert_eq!((&*cluster.changes(), &*cluster.members()), ("+a2", "A?"));
    cluster.answers("a2", Some("A"), &[node("A", 2, &["a2", "a"])]);
    assert_eq!((&*cluster.after(60_000), &*cluster.members()), ("", "A"));
}

#[test]
fn attempts_follow_the_retry_settings_and_a_long_outage_is_logged_once() {
    let mut cluster = Cluster::start(&[ClusterConnection {
        retry_interval_multiplier: hind_model::address::settings::Factor::from_millionths(
            3_000_000,
        ),
        ..connection(&["a"], false)
    }]);
    cluster.changes();
    cluster.answers("a", Some("A"), &[node("A", 1, &["a"])]);
    for pause in [500, 1_500].into_iter().chain([2_000; 20]) {
        cluster.fails("a");
        assert_eq!(cluster.after(pause - 1), "");
        assert_eq!(cluster.after(1), "+a");
    }
    let unreachable = ClusterEvent::Unreachable {
        address: "a:1".into(),
        node_id: Some("A".into()),
        reason: "refused".to_owned(),
    };
    assert_eq!(
        cluster.events(),
        [ClusterEvent::Established("a:1".into()), unreachable]
    );
    assert_eq!(cluster.members(), "A?");
}

#[test]
fn a_member_is_dropped_when_its_reconnect_attempts_are_used_up() {
    let mut cluster = Cluster::start(&[ClusterConnection {
        reconnect_attempts: Some(2),
        ..connection(&["a"], false)
    }]);
    cluster.changes();
    cluster.answers("a", Some("A"), &[node("A", 1, &["a"])]);
    for expected in ["A?", "A?", ""] {
        cluster.fails("a");
        assert_eq!(
            (&*cluster.after(500), &*cluster.members()),
            ("+a", expected)
        );
    }
}

#[test]
fn discovered_addresses_that_lead_to_this_node_or_to_a_linked_member_are_left_alone() {
    let group = DnsGroup {
        name: "g".to_owned(),
        hosts: vec![("brokers".to_owned(), 1)],
        refresh_period: Duration::from_secs(2),
    };
    let mut cluster = Cluster::start(&[ClusterConnection {
        peers: Peers::Resolved(group.clone()),
        ..connection(&[], false)
    }]);
    let finds_peer = false;
    let search = HostCommand::Discover(vec![Search::Dns { group, finds_peer }]);
    assert!(cluster.broker.host_commands.contains(&search));
    let discovered =
        |host: &str, is_there| Input::Discovered("g".into(), format!("{host}:1").into(), is_there);
    for host in ["ip1", "ip2", "ip3"] {
        cluster.broker.input(discovered(host, true));
    }
    assert_eq!(cluster.changes(), "+ip1 +ip2 +ip3");
    cluster.answers("ip1", Some(&cluster.own_id()), &[]);
    cluster.answers("ip2", Some("A"), &[node("A", 1, &["a"])]);
    assert_eq!((&*cluster.changes(), &*cluster.members()), ("-ip1 +a", "A"));
    cluster.answers("a", Some("A"), &[]);
    cluster.broker.input(discovered("ip3", false));
    assert_eq!(
        (&*cluster.after(60_000), &*cluster.members()),
        ("-ip2 -ip3", "A")
    );
}

#[test]
fn a_node_that_was_wrongly_taken_to_have_left_comes_back_by_its_own_word_only() {
    let mut cluster = Cluster::start(&[connection(&["a", "b"], false)]);
    cluster.changes();
    let (a, b) = (node("A", 1, &["a"]), node("B", 1, &["b"]));
    cluster.answers("a", Some("A"), &[a.clone(), b.clone()]);
    cluster.answers("b", Some("B"), &[b]);
    cluster.report("b", Report::Topology(node("A", 2, &[])));
    assert_eq!(cluster.members(), "A B", "the link to A is open");
    cluster.leaves("a");
    cluster.report("b", Report::Topology(a.clone()));
    assert_eq!((&*cluster.after(500), &*cluster.members()), ("+a", "B"));
    cluster.answers("a", Some("A"), &[]);
    cluster.report("a", Report::Topology(a));
    assert_eq!(cluster.members(), "A B");
    cluster.report(
        "b",
        Report::Topology(node(&cluster.own_id(), i64::MAX, &[])),
    );
    assert_eq!(
        cluster.after(500),
        "-b +b",
        "this node announces itself again"
    );
}

#[test]
fn a_node_is_dropped_when_another_one_answers_at_its_address() {
    let mut cluster = Cluster::start(&[connection(&["a"], false)]);
    cluster.changes();
    cluster.answers("a", Some("A"), &[node("A", 1, &["a"])]);
    cluster.fails("a");
    cluster.after(500);
    cluster.answers(
        "a",
        Some("N"),
        &[node("N", 1, &["a"]), node("A", 1, &["a"])],
    );
    assert_eq!(cluster.members(), "N");
}

#[test]
fn a_node_without_cluster_settings_joins_by_the_options_of_its_host() {
    let mut cluster = Cluster::start(&[]);
    for host in ["a", "b"] {
        let join = Input::Join(Box::new(user()), vec![connection(&[host], false)]);
        cluster.broker.input(join);
    }
    assert_eq!(cluster.changes(), "+a");
}

#[test]
fn nodes_beyond_the_limits_on_their_number_and_size_are_ignored() {
    let mut members = Members::default();
    assert!(!members.update(node("long", 1, &[&"h".repeat(16 << 10)])));
    let ids = (0..=1_000).map(|number| number.to_string());
    let taken = ids.filter(|id| members.update(node(id, 1, &["a"])));
    assert_eq!(taken.count(), 1_000);
    assert!(members.update(node("7", 2, &[])), "it leaves");
    assert!(!members.update(node("7", 1, &["a"])), "an old update");
    assert!(members.update(node("new", 1, &["a"])), "it takes the place");
}

#[test]
fn a_scale_down_group_lasts_until_a_newer_update_names_none() {
    let mut cluster = Cluster::start(&[]);
    cluster.broker.connect(1, "member");
    let mut meet = |event, group: Option<&str>| {
        let member = node("A", event, &["a"]);
        let command = match group {
            Some(group) => Command::MeetInGroup(Box::new(member), group.into()),
            None => Command::Meet(member),
        };
        cluster.broker.ask(1, command);
        let groups = cluster.broker.node.scale_down_groups();
        groups.get("A").map(|it| it.to_string())
    };
    assert_eq!(meet(2, Some("east")).as_deref(), Some("east"));
    assert_eq!(meet(1, Some("old")).as_deref(), Some("east"));
    assert_eq!(meet(2, None).as_deref(), Some("east"));
    assert_eq!(meet(3, None), None);
}

/// A run of node A on the data directory `broker`.
fn run(number: u32, broker: u64, partners: &[u64]) -> Run {
    Run {
        node_id: "A".into(),
        number,
        broker,
        partners: partners.to_vec(),
    }
}

impl Cluster {
    fn tell(&mut self, link: u64, report: RunReport) -> String {
        let command = Command::Run(Box::new(report));
        self.broker
            .input(Input::Client(ConnectionId(link), vec![command]));
        self.orders()
    }

    /// A member of the cluster connects, and states its run.
    fn states(&mut self, link: u64, run: Run) -> String {
        self.broker.input(Input::Connected(ConnectionId(link)));
        self.tell(link, RunReport::States(run, None))
    }

    /// The orders about runs since the last call, each after its link.
    fn orders(&mut self) -> String {
        let orders = self
            .broker
            .events
            .drain(..)
            .filter_map(|(link, event)| match event {
                Event::Run(order) if matches!(*order, RunOrder::Admit(_)) => {
                    Some(format!("{}:Admit", link.0))
                }
                Event::Run(order) => Some(format!("{}:{order:?}", link.0)),
                _ => None,
            });
        Vec::from_iter(orders).join(" ")
    }

    fn orders_after(&mut self, millis: u64) -> String {
        self.broker.pass(millis);
        self.orders()
    }

    fn closes(&mut self, link: u64) -> String {
        self.broker.input(Input::Disconnected(ConnectionId(link)));
        self.orders()
    }

    /// A broker that is linked to the primary of node A on link 1, and has refused a clone of it.
    fn with_refused_clone() -> Self {
        let mut cluster = Self::start(&[]);
        assert_eq!(cluster.states(1, run(1, 10, &[20])), "1:Admit");
        assert_eq!(cluster.states(2, run(2, 10, &[20])), "1:Ask");
        assert_eq!(cluster.tell(1, RunReport::Answers), "2:Refuse");
        cluster
    }

    fn address_of_first(&self) -> &str {
        let topology = self.broker.node.engine().topology().expect("it serves");
        topology.members[0].active.as_deref().expect("it is active")
    }
}

#[test]
fn a_second_run_is_refused_as_often_as_the_first_answers_and_is_logged_once() {
    let mut cluster = Cluster::with_refused_clone();
    assert_eq!(cluster.states(3, run(2, 10, &[20])), "1:Ask");
    assert_eq!(cluster.tell(1, RunReport::Answers), "3:Refuse");
    assert_eq!(cluster.states(4, run(1, 10, &[20])), "4:Admit");
    assert!(matches!(
        cluster.events()[..],
        [ClusterEvent::CopyRefused { .. }]
    ));
}

#[test]
fn a_second_run_is_admitted_when_the_first_closes_or_stays_silent() {
    let mut cluster = Cluster::start(&[]);
    cluster.states(1, run(1, 10, &[]));
    cluster.states(2, run(2, 10, &[]));
    assert_eq!(cluster.closes(1), "2:Admit");
    assert_eq!(cluster.states(3, run(3, 10, &[])), "2:Ask");
    assert_eq!(cluster.orders_after(2_999), "");
    assert_eq!(cluster.orders_after(1), "2:Drop 3:Admit");
    assert_eq!(cluster.events(), []);
}

#[test]
fn both_brokers_of_a_pair_are_admitted_at_once_but_no_clone_as_a_partner() {
    let mut cluster = Cluster::with_refused_clone();
    assert_eq!(cluster.states(3, run(3, 20, &[10])), "3:Admit");
    cluster.closes(1);
    assert_eq!(cluster.states(4, run(2, 10, &[20])), "3:Ask");
}

#[test]
fn a_refused_copy_outwaits_a_restart_and_then_yields_only_to_the_partner_of_its_original() {
    let mut cluster = Cluster::with_refused_clone();
    cluster.closes(1);
    assert_eq!(cluster.states(3, run(2, 10, &[20])), "");
    assert_eq!(cluster.orders_after(14_999), "");
    assert_eq!(cluster.orders_after(1), "3:Admit");
    assert_eq!(cluster.states(4, run(4, 10, &[20])), "3:Ask");
    assert_eq!(cluster.tell(3, RunReport::Answers), "4:Refuse");
    assert_eq!(cluster.states(5, run(5, 20, &[10])), "3:Drop 5:Admit");
}

#[test]
fn a_user_who_states_a_node_id_keeps_out_neither_a_member_nor_another_user() {
    let mut cluster = Cluster::start(&[]);
    for (link, user) in [(1, Some("one")), (2, Some("other")), (3, None)] {
        let report = RunReport::States(run(link, 10, &[]), user.map(Arc::from));
        assert_eq!(cluster.tell(link.into(), report), format!("{link}:Admit"));
    }
}

#[test]
fn another_members_word_moves_a_linked_node_only_when_its_links_have_ended() {
    let mut cluster = Cluster::start(&[]);
    cluster.states(1, run(1, 10, &[]));
    cluster.broker.ask(1, Command::Meet(node("A", 1, &["a"])));
    cluster.broker.input(Input::Member(node("A", 9, &["copy"])));
    assert_eq!(cluster.address_of_first(), "a:1");
    cluster.closes(1);
    assert_eq!(cluster.address_of_first(), "copy:1");
    cluster.states(2, run(1, 10, &[]));
    cluster.broker.ask(2, Command::Meet(node("A", 1, &["a"])));
    assert_eq!(cluster.address_of_first(), "a:1", "its own word holds");
}
