// SPDX-License-Identifier: Apache-2.0
//! Valid and invalid configurations of pairs and clusters, under the current and the deprecated element names.

use std::time::Duration;

use hind_model::address::settings::Factor;
use hind_model::ha::cluster::{ClusterConnection, MessageLoadBalancing, Peers};
use hind_model::ha::connector::Connector;
use hind_model::ha::policy::{
    Arbiter, ArbiterLoss, Etcd, HaPolicy, IsolationPolicy, LockService, MergePolicy, Replication,
    ReplicationRole, SharedStore, SharedStoreRole, Standby, TlsParameters, Vote, ZooKeeper,
};

use crate::error::{Findings, Level, Note};
use crate::settings::Settings;

const CONNECTORS: &str = r#"<connectors>
    <connector name="own">tcp://localhost:61616</connector>
    <connector name="other">tcp://[::1]:61617?connect-timeout-millis=500</connector>
    <connector name="inside">vm://0</connector>
</connectors>"#;

const CLUSTER: &str = r#"<cluster-user>member</cluster-user><cluster-password>ENC(-41e444c3ed07d6dd)</cluster-password>
<cluster-connections><cluster-connection name="pair">
    <connector-ref>own</connector-ref>
    <static-connectors><connector-ref>other</connector-ref></static-connectors>
</cluster-connection></cluster-connections>"#;

/// Reads a whole file; that this version does not serve the policy is not counted as an error.
fn file(text: &str) -> (Settings, Findings) {
    let (settings, mut findings) =
        crate::settings_and_findings("f.xml", &[], &mut |_| Ok(text.to_owned()), &|_| None);
    let refused = ["replication", "shared-store"];
    findings.errors.retain(|error| {
        !(refused.contains(&error.element.as_str())
            && error.problem.contains("is not supported yet"))
    });
    (settings.expect("XML").0, findings)
}

fn core(inside: &str) -> (Settings, Findings) {
    file(&format!(
        "<core xmlns=\"urn:activemq:core\">{inside}</core>"
    ))
}

fn policy(inside: &str) -> HaPolicy {
    let text = format!("{CONNECTORS}{CLUSTER}<ha-policy>{inside}</ha-policy>");
    let (settings, findings) = core(&text);
    assert!(
        findings.errors.is_empty(),
        "{inside}: {:?}",
        findings.errors
    );
    settings.ha_policy
}

/// The errors without their place.
fn problems(inside: &str) -> Vec<String> {
    let errors = core(inside).1.errors;
    let shown = errors.iter().map(ToString::to_string);
    let bare = |text: String| {
        text.splitn(4, ':')
            .nth(3)
            .map(|text| text.trim().to_owned())
    };
    shown.filter_map(bare).collect()
}

fn replication(role: ReplicationRole, change: impl FnOnce(&mut Replication)) -> HaPolicy {
    let mut policy = Replication::new(role);
    change(&mut policy);
    HaPolicy::Replication(Box::new(policy))
}

fn other() -> Connector {
    Connector {
        name: "other".to_owned(),
        host: "::1".to_owned(),
        port: 61617,
        parameters: vec![("connect-timeout-millis".to_owned(), "500".to_owned())],
    }
}

#[test]
fn a_replicated_pair_is_read_in_both_vocabularies() {
    let plain = replication(ReplicationRole::PRIMARY, |_| {});
    let backup = replication(ReplicationRole::BACKUP, |_| {});
    let checking = ReplicationRole::Primary {
        check_for_active_server: true,
        coordination_id: None,
    };
    let checking = replication(checking, |_| {});
    let rows = [
        ("<primary/>", &plain),
        ("<master/>", &plain),
        ("<backup/>", &backup),
        ("<slave/>", &backup),
        (
            "<primary><check-for-active-server>true</check-for-active-server></primary>",
            &checking,
        ),
        (
            "<master><check-for-live-server>true</check-for-live-server></master>",
            &checking,
        ),
    ];
    for (role, expected) in rows {
        let read = policy(&format!("<replication>{role}</replication>"));
        assert_eq!(read, *expected, "{role}");
    }
}

#[test]
fn the_replacement_delay_is_five_seconds_unless_either_role_sets_it() {
    for (role, millis) in [
        ("<primary/>", 5000),
        (
            "<primary><replacement-delay>0</replacement-delay></primary>",
            0,
        ),
        (
            "<backup><replacement-delay>700</replacement-delay></backup>",
            700,
        ),
    ] {
        let policy = format!("<ha-policy><replication>{role}</replication></ha-policy>");
        let (settings, findings) = core(&format!("{CONNECTORS}{CLUSTER}{policy}"));
        assert!(findings.errors.is_empty(), "{:?}", findings.errors);
        assert_eq!(settings.replacement_delay, Duration::from_millis(millis));
    }
}

#[test]
fn every_element_of_a_replicated_pair_has_its_place() {
    let backup = "<group-name>g</group-name><cluster-name>pair</cluster-name>\
        <max-saved-replicated-journals-size>-1</max-saved-replicated-journals-size><allow-failback>false</allow-failback>\
        <initial-replication-sync-timeout>120000</initial-replication-sync-timeout><restart-backup>false</restart-backup>\
        <retry-replication-wait>100</retry-replication-wait><vote-on-replication-failure>true</vote-on-replication-failure>\
        <quorum-size>3</quorum-size><vote-retries>4</vote-retries><vote-retry-wait>700</vote-retry-wait>\
        <quorum-vote-wait>9</quorum-vote-wait><isolation-policy>safe-standby</isolation-policy>\
        <min-in-sync>2</min-in-sync><merge-policy>park</merge-policy><arbiter-loss>continue</arbiter-loss>";
    let role = ReplicationRole::Backup(Standby {
        allow_failback: false,
        restart_backup: false,
    });
    let expected = replication(role, |it| {
        it.group_name = Some("g".to_owned());
        it.cluster_name = Some("pair".to_owned());
        it.max_saved_replicated_journals_size = None;
        it.initial_replication_sync_timeout = Duration::from_secs(120);
        it.retry_replication_wait = Duration::from_millis(100);
        it.arbiter = Arbiter::Members(Vote {
            isolation_policy: Some(IsolationPolicy::SafeStandby),
            quorum_size: Some(3),
            vote_retries: 4,
            vote_retry_wait: Duration::from_millis(700),
            quorum_vote_wait: Duration::from_secs(9),
            vote_on_replication_failure: true,
        });
        it.min_in_sync = 2;
        it.merge_policy = MergePolicy::Park;
        it.arbiter_loss = ArbiterLoss::Continue;
    });
    let read = policy(&format!(
        "<replication><backup>{backup}</backup></replication>"
    ));
    assert_eq!(read, expected);
}

#[test]
fn a_pair_asks_a_witness_or_a_lock() {
    let property = |key: &str, value: &str| format!("<property key=\"{key}\" value=\"{value}\"/>");
    let manager = |class: &str, properties: &str| {
        format!("<manager>{class}<properties>{properties}</properties></manager>")
    };
    let file_class = "<class-name>org.apache.activemq.artemis.quorum.file.FileBasedPrimitiveManager</class-name>";
    let zookeeper = [
        property("connect-string", "h1:2181,h2:2181"),
        property("namespace", "examples"),
        property("session-ms", "6000"),
        property("retries", "-1"),
    ];
    let etcd = [
        property("endpoints", "h1:2379, http://h2/"),
        property("lease-ttl", "2"),
    ];
    let rows = [
        (
            "<witness>other</witness>".to_owned(),
            Arbiter::Witnesses(vec![other()]),
        ),
        (
            "<witness>other</witness><witness>own</witness>".to_owned(),
            Arbiter::Witnesses(vec![
                other(),
                Connector {
                    name: "own".to_owned(),
                    host: "localhost".to_owned(),
                    port: 61616,
                    parameters: Vec::new(),
                },
            ]),
        ),
        (
            manager(file_class, &property("locks-folder", "/locks")),
            Arbiter::Lock(LockService::File {
                locks_folder: "/locks".to_owned(),
            }),
        ),
        (
            manager("", &zookeeper.concat()),
            Arbiter::Lock(LockService::ZooKeeper(ZooKeeper {
                namespace: Some("examples".to_owned()),
                session: Duration::from_secs(6),
                retries: None,
                ..ZooKeeper::new("h1:2181,h2:2181".to_owned())
            })),
        ),
        (
            manager("<class-name>etcd</class-name>", &etcd.concat()),
            Arbiter::Lock(LockService::Etcd(Etcd {
                tls: TlsParameters::default(),
                endpoints: vec!["http://h1:2379".to_owned(), "http://h2".to_owned()],
                prefix: "/hind".to_owned(),
                lease_ttl: Duration::from_secs(2),
                user: None,
            })),
        ),
    ];
    for (inside, arbiter) in rows {
        let expected = replication(ReplicationRole::PRIMARY, |it| it.arbiter = arbiter);
        // The Java broker would not see a manager under the older word.
        for role in ["primary", "master"] {
            let read = policy(&format!(
                "<replication><{role}>{inside}</{role}></replication>"
            ));
            assert_eq!(read, expected, "{inside}");
        }
    }
}

#[test]
fn a_pair_over_one_disk_is_read_in_both_vocabularies() {
    let store = |role, failover_on_shutdown| {
        HaPolicy::SharedStore(SharedStore {
            role,
            failover_on_shutdown,
        })
    };
    let primary = |wait_for_activation| SharedStoreRole::Primary {
        wait_for_activation,
    };
    let staying = Standby {
        allow_failback: false,
        ..Standby::DEFAULT
    };
    let failover = "<failover-on-shutdown>true</failover-on-shutdown>";
    let rows = [
        ("<master/>".to_owned(), store(primary(true), false)),
        (
            "<primary><wait-for-activation>false</wait-for-activation></primary>".to_owned(),
            store(primary(false), false),
        ),
        (
            format!("<primary>{failover}</primary>"),
            store(primary(true), true),
        ),
        (
            format!("<slave>{failover}</slave>"),
            store(SharedStoreRole::Backup(Standby::DEFAULT), true),
        ),
        (
            "<backup><allow-failback>false</allow-failback></backup>".to_owned(),
            store(SharedStoreRole::Backup(staying), false),
        ),
    ];
    for (role, expected) in rows {
        assert_eq!(
            policy(&format!("<shared-store>{role}</shared-store>")),
            expected,
            "{role}"
        );
    }
}

#[test]
fn files_created_by_artemis_give_the_requested_policy() {
    let voting = |it: &mut Replication| {
        it.arbiter = Arbiter::Members(Vote {
            vote_on_replication_failure: true,
            ..Vote::DEFAULT
        });
    };
    let store = |role, failover_on_shutdown| {
        HaPolicy::SharedStore(SharedStore {
            role,
            failover_on_shutdown,
        })
    };
    let primary = SharedStoreRole::Primary {
        wait_for_activation: true,
    };
    let rows = [
        (
            include_str!("../../../tests/data/created/replicated.xml"),
            replication(ReplicationRole::PRIMARY, voting),
        ),
        (
            include_str!("../../../tests/data/created/replicated-backup.xml"),
            replication(ReplicationRole::BACKUP, |_| {}),
        ),
        (
            include_str!("../../../tests/data/created/shared-store.xml"),
            store(primary, false),
        ),
        (
            include_str!("../../../tests/data/created/shared-store-backup.xml"),
            store(SharedStoreRole::Backup(Standby::DEFAULT), true),
        ),
    ];
    for (text, expected) in rows {
        let (settings, findings) = file(text);
        assert!(findings.errors.is_empty(), "{:?}", findings.errors);
        assert_eq!(settings.ha_policy, expected);
        let connection = settings.cluster.connection(None).expect("my-cluster");
        assert_eq!(connection.connector.port, 61616);
        assert!(settings.cluster.user.is_some());
    }
}

#[test]
fn a_cluster_connection_has_the_defaults_of_the_java_broker_and_what_is_written() {
    let (settings, findings) = core(&format!("{CONNECTORS}{CLUSTER}"));
    assert!(findings.errors.is_empty(), "{:?}", findings.errors);
    let own = Connector {
        name: "own".to_owned(),
        host: "localhost".to_owned(),
        port: 61616,
        parameters: Vec::new(),
    };
    let default = ClusterConnection {
        peers: Peers::Static {
            connectors: vec![other()],
            allow_direct_connections_only: false,
        },
        ..ClusterConnection::new("pair".to_owned(), own)
    };
    assert_eq!(settings.cluster.connections, std::slice::from_ref(&default));
    let user = settings.cluster.user.expect("its own user");
    assert_eq!(
        (user.name.as_str(), user.password.as_str()),
        ("member", "secret")
    );

    let more = "<address>orders,!orders.test</address><check-period>1</check-period><connection-ttl>2</connection-ttl>\
        <call-timeout>3</call-timeout><call-failover-timeout>4</call-failover-timeout><retry-interval>5</retry-interval>\
        <retry-interval-multiplier>1.5</retry-interval-multiplier><max-retry-interval>6</max-retry-interval>\
        <initial-connect-attempts>7</initial-connect-attempts><reconnect-attempts>8</reconnect-attempts>\
        <use-duplicate-detection>false</use-duplicate-detection><message-load-balancing>STRICT</message-load-balancing>\
        <max-hops>2</max-hops><min-large-message-size>1K</min-large-message-size>\
        <confirmation-window-size>2K</confirmation-window-size><producer-window-size>-1</producer-window-size>\
        <notification-interval>9</notification-interval><notification-attempts>10</notification-attempts>\
        <topology-scanner-attempts>-1</topology-scanner-attempts><client-id>c</client-id>\
        <connector-ref>own</connector-ref>";
    let text = CLUSTER.replace("<connector-ref>own</connector-ref>", more);
    let (settings, findings) = core(&format!("{CONNECTORS}{text}"));
    assert!(findings.errors.is_empty(), "{:?}", findings.errors);
    let millis = Duration::from_millis;
    let expected = ClusterConnection {
        address: "orders,!orders.test".to_owned(),
        check_period: millis(1),
        connection_ttl: millis(2),
        call_timeout: millis(3),
        call_failover_timeout: Some(millis(4)),
        retry_interval: millis(5),
        retry_interval_multiplier: Factor::from_millionths(1_500_000),
        max_retry_interval: millis(6),
        initial_connect_attempts: Some(7),
        reconnect_attempts: Some(8),
        use_duplicate_detection: false,
        message_load_balancing: MessageLoadBalancing::Strict,
        max_hops: 2,
        min_large_message_size: 1024,
        confirmation_window_size: 2048,
        producer_window_size: None,
        notification_interval: millis(9),
        notification_attempts: 10,
        topology_scanner_attempts: None,
        client_id: Some("c".to_owned()),
        ..default
    };
    assert_eq!(settings.cluster.connections, [expected]);
}

#[test]
fn members_find_each_other_by_multicast() {
    let groups = r#"<broadcast-groups><broadcast-group name="b"><group-address>${udp:231.7.7.7}</group-address>
        <group-port>9876</group-port><connector-ref>own</connector-ref></broadcast-group></broadcast-groups>
        <discovery-groups><discovery-group name="d"><group-address>231.7.7.7</group-address><group-port>9876</group-port>
        <local-bind-address>localhost</local-bind-address><refresh-timeout>60000</refresh-timeout></discovery-group>
        </discovery-groups>"#;
    let by_group = CLUSTER.replace(
        "<static-connectors>",
        "<discovery-group-ref discovery-group-name=\"d\"/><static-connectors>",
    );
    let (settings, findings) = core(&format!("{CONNECTORS}{groups}{by_group}"));
    assert!(findings.errors.is_empty(), "{:?}", findings.errors);
    let Peers::Discovered(group) = &settings.cluster.connections[0].peers else {
        panic!("{:?}", settings.cluster.connections);
    };
    assert_eq!(group.udp.local_bind_address.as_deref(), Some("localhost"));
    assert_eq!(
        (group.refresh_timeout, group.initial_wait_timeout),
        (Duration::from_secs(60), Duration::from_secs(10))
    );
    let broadcast = &settings.cluster.broadcast_groups[0];
    assert_eq!(
        (&broadcast.udp.address, broadcast.udp.port),
        (&group.udp.address, 9876)
    );
    assert_eq!(broadcast.broadcast_period, Duration::from_secs(2));
    assert_eq!(broadcast.connectors[0].name, "own");
}

#[test]
fn default_cluster_credentials_are_refused() {
    let known = CLUSTER
        .replace("member", "ACTIVEMQ.CLUSTER.ADMIN.USER")
        .replace("ENC(-41e444c3ed07d6dd)", "CHANGE ME!!");
    let (settings, findings) = core(&format!("{CONNECTORS}{known}"));
    assert_eq!((settings.cluster.user, findings.errors.len()), (None, 0));
    assert!(
        findings
            .notes
            .iter()
            .any(|note| note.text.starts_with("AMQ222007"))
    );
    for (accepts, is_member) in [("true", true), ("false", false)] {
        let (settings, findings) = core(&format!(
            "<accept-default-cluster-credentials>{accepts}</accept-default-cluster-credentials>{CONNECTORS}{known}\
             <ha-policy><replication><primary/></replication></ha-policy>"
        ));
        assert_eq!(
            (settings.cluster.user.is_some(), findings.errors.is_empty()),
            (is_member, is_member)
        );
    }
    // Without security it makes no difference.
    let (settings, _) = core(&format!(
        "<security-enabled>false</security-enabled>{CONNECTORS}{known}"
    ));
    assert!(settings.cluster.user.is_some());
    let pair = "<ha-policy><replication><primary/></replication></ha-policy>";
    assert_eq!(
        problems(&format!("{CONNECTORS}{known}{pair}")),
        [
            "a replicated pair cannot use Artemis's well-known cluster user and password, which would give any client access \
            to the journal; expected these two lines in <core> of both brokers, with a secret of your own:\n    \
            <cluster-user>pair</cluster-user>\n    <cluster-password>YOUR-SECRET</cluster-password>\n  \
            or, while Artemis brokers of its cluster use the defaults:\n    \
            <accept-default-cluster-credentials>true</accept-default-cluster-credentials>"
        ]
    );
}

#[test]
fn invalid_ha_policies_are_refused_with_the_expected_value() {
    let in_pair = |inside: &str| {
        let role = format!(
            "<ha-policy><replication><primary>{inside}</primary></replication></ha-policy>"
        );
        format!("{CONNECTORS}{CLUSTER}{role}")
    };
    let kind = |inside: &str| format!("{CONNECTORS}{CLUSTER}<ha-policy>{inside}</ha-policy>");
    let rows = [
        (
            kind("<replication/>"),
            "<replication> does not name this broker's role; expected <primary/> or <backup/>",
        ),
        (
            kind("<shared-store><master/><backup/></shared-store>"),
            "<backup> conflicts with the element before it in <shared-store>; expected only one of them",
        ),
        (
            "<ha-policy><replication><slave/></replication></ha-policy>".to_owned(),
            "a replicated broker needs a cluster connection to find its peer, and none is configured; expected a \
             <cluster-connection>",
        ),
        (
            in_pair("<cluster-name>pear</cluster-name>"),
            "unknown cluster connection \"pear\"; expected a <cluster-connection>: did you mean pair?",
        ),
        (
            in_pair("<coordination-id>orders</coordination-id>"),
            "<coordination-id> needs an arbiter: without one both primaries would become active; expected <manager> \
             or <witness> beside it",
        ),
        (
            in_pair(
                "<witness>other</witness><coordination-id>orders-of-the-north</coordination-id>",
            ),
            "\"orders-of-the-north\" is too long for a node id; expected a UUID, or up to 16 bytes",
        ),
        (
            in_pair("<witness>othr</witness>"),
            "<witness> names the unknown connector \"othr\"; expected the name of a <connector>: did you mean other?",
        ),
        (
            in_pair(
                "<manager><properties><property key=\"namespace\" value=\"n\"/></properties></manager>",
            ),
            "<manager> has no property connect-string; expected <property key=\"connect-string\" value=\"…\"/> in <properties>",
        ),
        (
            in_pair("<manager><class-name>org.example.Mine</class-name></manager>"),
            "\"org.example.Mine\" is a Java class, which Hind cannot load (manual: Replacing plugins, guides/plugins.md); expected \
                org.apache.activemq.artemis.lockmanager.zookeeper.CuratorDistributedLockManager, \
                org.apache.activemq.artemis.lockmanager.file.FileBasedLockManager, \
                org.apache.artemis.lock.kube.KubeLockManager or etcd",
        ),
        (
            format!(
                "<persistence-enabled>false</persistence-enabled>{}",
                in_pair("")
            ),
            "a replicated pair has nothing to replicate without a journal; expected true",
        ),
        (
            format!("{CLUSTER}<ha-policy><replication><primary/></replication></ha-policy>"),
            "<connector-ref> names the unknown connector \"own\"; expected the name of a <connector>",
        ),
        (
            in_pair("").replace(
                "<connectors>",
                "<connectors><connector name=\"other\">tcp://h1,h2:1</connector>",
            ),
            "connector other names several hosts; expected one <connector> for each",
        ),
        (
            in_pair("")
                + "<discovery-groups><discovery-group name=\"d\"><group-address>10.0.0.1</group-address>\
                <group-port>1</group-port></discovery-group></discovery-groups>",
            "\"10.0.0.1\" is not a valid group address; expected a multicast address such as 231.7.7.7",
        ),
    ];
    for (inside, expected) in rows {
        assert_eq!(problems(&inside), [expected], "{inside}");
    }
}

/// The elements and levels of the notes on a replicated broker.
fn notes(role: &str, beside: &str) -> Vec<(String, Level)> {
    let pair = format!("<ha-policy><replication>{role}</replication></ha-policy>");
    let (_, findings) = core(&format!("{CONNECTORS}{CLUSTER}{pair}{beside}"));
    assert!(findings.errors.is_empty(), "{:?}", findings.errors);
    let (_, base) = core(&format!("{CONNECTORS}{CLUSTER}"));
    let is_new = |note: &Note| base.notes.iter().all(|it| it.text != note.text);
    let new = findings.notes.into_iter().filter(is_new);
    new.map(|note| (note.element, note.level)).collect()
}

#[test]
fn only_a_pair_without_an_arbiter_or_a_policy_is_warned_of() {
    let check = "<network-check-list>192.0.2.1</network-check-list>";
    let safe = "<isolation-policy>safe</isolation-policy>";
    for (inside, beside, warned) in [
        ("", "", Some("replication")),
        ("", check, Some("replication")),
        (safe, "", None),
        (safe, check, Some("network-check-list")),
        (
            "<isolation-policy>available</isolation-policy>",
            check,
            None,
        ),
        ("<witness>other</witness>", check, None),
    ] {
        let expected = Vec::from_iter(warned.map(|element| (element.to_owned(), Level::Warn)));
        assert_eq!(
            notes(&format!("<primary>{inside}</primary>"), beside),
            expected,
            "{inside}{beside}"
        );
    }
}

#[test]
fn a_setting_without_effect_is_noted_unless_it_asks_for_what_happens_anyway() {
    for (role, name, value, level) in [
        ("primary", "min-in-sync", "2", None),
        ("backup", "min-in-sync", "2", None),
        (
            "primary",
            "check-for-active-server",
            "false",
            Some(Level::Info),
        ),
        ("primary", "check-for-active-server", "true", None),
        (
            "primary",
            "vote-on-replication-failure",
            "false",
            Some(Level::Info),
        ),
        ("primary", "vote-on-replication-failure", "true", None),
        (
            "primary",
            "initial-replication-sync-timeout",
            "5",
            Some(Level::Info),
        ),
        ("backup", "retry-replication-wait", "5", Some(Level::Info)),
        ("backup", "restart-backup", "false", Some(Level::Info)),
        ("backup", "vote-retries", "5", Some(Level::Info)),
        ("backup", "vote-retry-wait", "5", Some(Level::Info)),
        ("backup", "quorum-vote-wait", "5", Some(Level::Info)),
    ] {
        let written = format!("<{role}><witness>other</witness><{name}>{value}</{name}></{role}>");
        let expected = Vec::from_iter(level.map(|level| (name.to_owned(), level)));
        assert_eq!(notes(&written, ""), expected, "{written}");
    }
    let manager = r#"<primary><manager><properties><property key="connect-string" value="h:2181"/>
        <property key="retries" value="3"/></properties></manager></primary>"#;
    assert_eq!(notes(manager, ""), [("property".to_owned(), Level::Info)]);
}

#[test]
fn the_lock_monitor_has_the_defaults_of_artemis_and_takes_minus_one_for_no_retry() {
    let timeout = "<journal-lock-monitor-timeout>70</journal-lock-monitor-timeout>";
    let retries = |count| {
        format!("<journal-lock-monitor-max-retries>{count}</journal-lock-monitor-max-retries>")
    };
    for (xml, expected) in [
        (String::new(), (2000, 0)),
        (format!("{timeout}{}", retries(3)), (70, 3)),
        (retries(-1), (2000, 0)),
    ] {
        let (settings, findings) = core(&xml);
        assert!(findings.errors.is_empty(), "{:?}", findings.errors);
        let monitor = settings.lock_monitor;
        assert_eq!((monitor.period.as_millis(), monitor.retries), expected);
    }
}
