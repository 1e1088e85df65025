// SPDX-License-Identifier: Apache-2.0
//! The topology, announcements and votes that cluster members and clients exchange with a broker.

use std::sync::Arc;

use hind_core::Options;
use hind_core::cluster::node_from_announce;
use hind_core::codec::packet::cluster::{
    ClusterConnect, ClusterConnectReply, ConnectedTo, NodeAnnounce, QuorumVote,
};
use hind_core::codec::packet::replication::{BackupRegistration, BackupRegistrationFailed};
use hind_core::codec::packet::topology::SubscribeTopology;
use hind_core::codec::{Form, Packet, SimpleString, Since, TransportConfiguration, channel};
use hind_model::command::Command;
use hind_model::event::Event;
use hind_model::security::user::Credentials;
use hind_model::topology::{Member, Topology};

use crate::driver::{Driver, Mode, create_session};

/// As brokers of Artemis write a connector, but for its parameters.
const CONNECTOR: &str = "TransportConfiguration(name=artemis, \
    factory=org-apache-activemq-artemis-core-remoting-impl-netty-NettyConnectorFactory)";

fn node(name: &str, event: i64, active: Option<&str>) -> Member {
    Member {
        node_id: name.into(),
        event,
        active: active.map(Into::into),
        ..Member::default()
    }
}

fn topology(members: &[Member]) -> Event {
    Event::Topology(Arc::new(Topology {
        node_id: "own".into(),
        event: 1,
        active: Some("a:61616".into()),
        is_here: true,
        members: members.into(),
        ..Topology::default()
    }))
}

fn member() -> Driver {
    let cluster_user = Some(Credentials {
        user: Some("cu".to_owned()),
        password: Some("cp".to_owned()),
    });
    let mut driver = Driver::with(Options {
        cluster_user,
        ..Options::default()
    });
    driver.sends(b"ARTEMIS");
    driver
}

fn subscribes(driver: &mut Driver, cluster_connection: bool) {
    let client_version = Form(Some(driver.version.number()));
    let subscribe = SubscribeTopology {
        cluster_connection,
        client_version,
    };
    driver.sends_packet(channel::CONTROL, Packet::SubscribeTopology(subscribe));
}

/// The topology updates in the output: the node id, whether the node is present, and whether the update is the last.
fn updates(driver: &mut Driver) -> Vec<(String, bool, bool)> {
    let topology = |(_, packet)| match packet {
        Packet::ClusterTopology(it) => {
            let last = it.member.as_ref().is_some_and(|member| member.last);
            (it.node_id, it.member.is_some(), last)
        }
        other => panic!("expected the topology: {other:?}"),
    };
    driver.output().into_iter().map(topology).collect()
}

#[test]
fn a_subscriber_is_sent_its_own_node_first_and_a_client_no_node_without_an_active_broker() {
    let passive = Member {
        backup: Some("y:1".into()),
        ..node("y", 1, None)
    };
    let others = [node("x", 1, Some("x:1")), passive];
    for (is_member, expected) in [(true, &["own", "x", "y"][..]), (false, &["own", "x"])] {
        let mut driver = member();
        driver.notify(topology(&others));
        subscribes(&mut driver, is_member);
        let updates = updates(&mut driver);
        let names: Vec<_> = updates.iter().map(|(name, ..)| &**name).collect();
        assert_eq!(names, expected);
        let last: Vec<_> = updates.iter().map(|(.., last)| *last).collect();
        assert_eq!(last.iter().rposition(|last| *last), Some(updates.len() - 1));
        assert_eq!(last.iter().filter(|last| **last).count(), 1, "{last:?}");
    }
}

#[test]
fn members_and_clients_are_sent_only_the_nodes_that_changed() {
    for is_member in [true, false] {
        let mut driver = member();
        let x = node("x", 1, Some("x:1"));
        driver.notify(topology(std::slice::from_ref(&x)));
        subscribes(&mut driver, is_member);
        let create = Box::new(create_session(Mode::Auto));
        driver.sends_packet(channel::SESSION, Packet::CreateSession(create));
        driver.output();
        driver.notify(topology(&[x, node("y", 1, Some("y:1"))]));
        assert_eq!(updates(&mut driver), [("y".to_owned(), true, false)]);
        driver.notify(topology(&[node("y", 2, Some("z:1"))]));
        let expected = [
            ("y".to_owned(), true, false),
            ("x".to_owned(), false, false),
        ];
        assert_eq!(updates(&mut driver), expected);
    }
}

#[test]
fn only_an_authenticated_member_may_announce_a_node() {
    for (password, authorized) in [("cp", true), ("guess", false)] {
        let mut driver = member();
        let connect = ClusterConnect {
            user: "cu".to_owned(),
            password: password.to_owned(),
        };
        driver.sends_packet(channel::CLUSTER, Packet::ClusterConnect(connect));
        let reply = Packet::ClusterConnectReply(ClusterConnectReply { authorized });
        assert_eq!(driver.output(), [(channel::CLUSTER, reply)]);
        let announce = NodeAnnounce {
            node_id: "x".to_owned(),
            backup_group_name: None,
            backup: false,
            current_event_id: 7,
            connector: Some(TransportConfiguration::tcp("artemis", "x", 1)),
            backup_connector: None,
            scale_down_group_name: None,
        };
        driver.sends_packet(channel::CLUSTER, Packet::NodeAnnounce(Box::new(announce)));
        let connector = format!("{CONNECTOR}?host=x&port=1");
        let expected = Command::Meet(Member {
            connector: Some(connector.into()),
            ..node("x", 7, Some("x:1"))
        });
        assert_eq!(
            driver.asked(),
            Vec::from_iter(authorized.then_some(expected))
        );
    }
}

#[test]
fn a_quorum_vote_is_answered_by_whether_the_node_is_reachable() {
    let connector = TransportConfiguration::tcp("artemis", "10.0.0.1", 61616);
    let known = node_from_announce(NodeAnnounce {
        node_id: "x".to_owned(),
        backup_group_name: None,
        backup: false,
        current_event_id: 7,
        connector: Some(connector),
        backup_connector: None,
        scale_down_group_name: None,
    });
    let mut driver = member();
    let connect = ClusterConnect {
        user: "cu".to_owned(),
        password: "cp".to_owned(),
    };
    driver.sends_packet(channel::CLUSTER, Packet::ClusterConnect(connect));
    driver.output();
    let text = format!("{CONNECTOR}?host=10-0-0-1&port=61616");
    // A backup asks to confirm that the node is unreachable, an active broker that it is reachable.
    for (is_reached, vote, answer) in [
        (true, false, false),
        (false, false, true),
        (true, true, true),
        (false, true, false),
    ] {
        let node = Member {
            is_reached,
            ..known.clone()
        };
        driver.notify(topology(&[node]));
        let about = |transport_configuration: Option<&str>| {
            Since(Some(ConnectedTo {
                node_id: "x".to_owned(),
                transport_configuration: transport_configuration.map(str::to_owned),
            }))
        };
        let handler = SimpleString::from("PrimaryFailoverQuorumVote");
        let question = QuorumVote {
            handler: handler.clone(),
            vote,
            connected_to: about(None),
        };
        driver.sends_packet(channel::CLUSTER, Packet::QuorumVote(question));
        let reply = QuorumVote {
            handler,
            vote: answer,
            connected_to: about(is_reached.then_some(&*text)),
        };
        assert_eq!(
            driver.output(),
            [(channel::CLUSTER, Packet::QuorumVoteReply(reply))]
        );
    }
}

#[test]
fn the_registration_of_an_artemis_backup_is_refused() {
    let mut driver = member();
    let registration = BackupRegistration {
        user: "cu".to_owned(),
        password: "cp".to_owned(),
        wants_fail_back: false,
        connector: TransportConfiguration::tcp("artemis", "x", 1),
    };
    let registration = Packet::BackupRegistration(Box::new(registration));
    driver.sends_packet(channel::CLUSTER, registration);
    let refusal = Packet::BackupRegistrationFailed(BackupRegistrationFailed { code: 2 });
    assert_eq!(driver.output(), [(channel::CLUSTER, refusal)]);
}
