// SPDX-License-Identifier: Apache-2.0
//! Tests of reading `<colocated>`, and of the settings of a hosted backup.

use super::*;
use crate::Loaded;

const CLUSTER: &str = r#"
    <connectors>
        <connector name="own">tcp://b:61616</connector>
        <connector name="other">tcp://a:61616</connector>
    </connectors>
    <acceptors><acceptor name="all">tcp://b:61616</acceptor><acceptor name="mqtt">tcp://b:1883</acceptor></acceptors>
    <cluster-connections><cluster-connection name="c">
        <connector-ref>own</connector-ref>
        <static-connectors><connector-ref>other</connector-ref></static-connectors>
    </cluster-connection></cluster-connections>"#;
const CREDENTIALS: &str = "<cluster-user>u</cluster-user><cluster-password>p</cluster-password>";

fn load(more: &str, kind: &str, inside: &str) -> Result<Loaded, Vec<ConfigError>> {
    let text = format!(
        "<configuration xmlns=\"urn:activemq\"><core xmlns=\"urn:activemq:core\">{CLUSTER}{more}\
         <ha-policy><{kind}><colocated>{inside}</colocated></{kind}></ha-policy></core></configuration>"
    );
    crate::load("broker.xml", &mut |_| Ok(text.clone()), &|_| None)
}

fn host(kind: &str, inside: &str) -> Settings {
    load(CREDENTIALS, kind, inside).expect("valid").settings
}

fn hosted(host: &Settings, slot: u16) -> Result<Settings, String> {
    host.hosted_backup(Placement {
        name: "hosted".to_owned(),
        primary: "a:61616".to_owned(),
        slot,
        paths: host.paths.clone(),
    })
}

fn addresses(peers: &Peers) -> Vec<String> {
    let Peers::Static { connectors, .. } = peers else {
        panic!("{peers:?}");
    };
    let all = connectors.iter();
    all.map(|it| topology::address(&it.host, it.port)).collect()
}

#[test]
fn an_empty_element_has_the_defaults_of_artemis() {
    for kind in ["replication", "shared-store"] {
        let host = host(kind, "");
        let it = host.colocated().expect("colocated");
        assert_eq!((it.request_backup, it.request_retries), (false, None));
        assert_eq!((it.max_backups, it.port_offset), (1, 100));
        assert_eq!(it.request_retry_interval, Duration::from_secs(5));
        assert_eq!(
            host.limits.global_max_size,
            GlobalMaxSize::PercentOfMemory(25)
        );
        assert!(!host.ha_policy.is_backup() && it.backup_policy().is_backup());
    }
}

#[test]
fn a_hosted_backup_has_offset_ports_and_its_host_as_a_member() {
    let inside = "<backup-port-offset>7</backup-port-offset><master/><slave><group-name>g</group-name></slave>";
    let backup = hosted(&host("replication", inside), 2).expect("fits");
    let ports: Vec<u16> = backup.acceptors.iter().map(|it| it.port).collect();
    assert_eq!(ports, [61630, 1897]);
    let connection = &backup.cluster.connections[0];
    assert_eq!(connection.connector.port, 61630);
    assert_eq!(addresses(&connection.peers), ["a:61616", "b:61616"]);
    assert_eq!(backup.hosted_for(), Some("a:61616"));
    let HaPolicy::Replication(pair) = &backup.ha_policy else {
        panic!("{:?}", backup.ha_policy);
    };
    assert_eq!(pair.group_name.as_deref(), Some("g"));
}

#[test]
fn an_offset_beyond_the_last_port_is_refused() {
    let host = host(
        "replication",
        "<backup-port-offset>2000</backup-port-offset>",
    );
    assert!(hosted(&host, 1).is_ok());
    let refusal = hosted(&host, 2).expect_err("too high");
    assert_eq!(refusal, "port 61616 plus the offset 4000 is above 65535");
}

#[test]
fn a_backup_that_scales_down_has_no_acceptors_and_its_host_as_target() {
    let inside = "<backup><scale-down><group-name>g</group-name></scale-down></backup>";
    let host = host("shared-store", inside);
    let backup = hosted(&host, 1).expect("fits");
    assert!(backup.acceptors.is_empty());
    assert_eq!(backup.cluster.connections[0].connector.port, 61616);
    let scale_down = backup.cluster_settings().scale_down.expect("written");
    assert_eq!(scale_down.trigger, ScaleDownTrigger::Activation);
    assert_eq!(addresses(&scale_down.peers), ["b:61616"]);
    let target = host.cluster_settings().scale_down.expect("the group");
    assert_eq!(target.trigger, ScaleDownTrigger::Never);
    assert_eq!(target.group_name.as_deref(), Some("g"));
}

#[test]
fn a_hosted_backup_follows_the_reloads_of_its_host() {
    let address =
        format!("{CREDENTIALS}<addresses><address name=\"a\"><anycast/></address></addresses>");
    let anew = load(&address, "replication", "").expect("valid").settings;
    let host = host("replication", "").reload(&anew, false).settings;
    assert_eq!(hosted(&host, 1).expect("fits").addresses, anew.addresses);
}

#[test]
fn roles_that_could_not_pair_or_are_written_twice_are_refused() {
    for (inside, expected) in [
        (
            "<primary><witness>other</witness></primary>",
            "differ in <manager>, <witness> or <isolation-policy>",
        ),
        ("<backup/><slave/>", "<slave> conflicts with the element"),
    ] {
        let errors = load(CREDENTIALS, "replication", inside).expect_err("invalid");
        assert!(errors[0].problem.contains(expected), "{errors:?}");
    }
}

#[test]
fn default_cluster_credentials_refuse_replication_and_warn_on_a_shared_store() {
    assert_eq!(load("", "replication", "").expect_err("invalid").len(), 1);
    let notes = load("", "shared-store", "").expect("valid").notes;
    let warns = |it: &crate::Note| it.text.contains("neither gets nor hosts a backup");
    assert!(notes.iter().any(warns), "{notes:?}");
}
