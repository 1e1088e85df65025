// SPDX-License-Identifier: Apache-2.0
//! `check config --production`, and what `check config` finds out about links.

use serde_json::Value;

use crate::program::Place;

const XML: &str = "i/etc/broker.xml";
const SAFE: &str = "--user ann --password r8-Qz-41 --require-login --host 127.0.0.1";
const CLUSTER: &str = "--cluster-user nodes --cluster-password k3-Vw8-pq";

fn created(flags: &str) -> Place {
    let place = Place::new();
    let words = ["create", "i", "--silent"]
        .into_iter()
        .chain(flags.split_whitespace());
    let done = place.hind(&Vec::from_iter(words));
    assert_eq!(done.status, 0, "{done:?}");
    place
}

fn replace(place: &Place, file: &str, old: &str, new: &str) {
    let text = place.read(file);
    assert!(text.contains(old), "{file} lacks {old}");
    place.write(file, &text.replace(old, new));
}

fn violated(place: &Place, more: &[&str]) -> Vec<String> {
    let done = place.hind(&[&["check", "config", "i", "--production", "--json"], more].concat());
    let report: Value = serde_json::from_str(&done.out).expect(&done.err);
    let errors = report["errors"].as_array().expect("a list").iter();
    let mut rules =
        Vec::from_iter(errors.map(|it| it["element"].as_str().expect("a rule").to_owned()));
    rules.dedup();
    assert_eq!(done.status, i32::from(!rules.is_empty()), "{done:?}");
    rules
}

#[test]
fn the_default_instance_is_valid_but_not_fit_for_production() {
    let place = created("");
    assert_eq!(place.hind(&["check", "config", "i", "--strict"]).status, 0);
    assert_eq!(
        violated(&place, &[]),
        ["default-password", "anonymous-admin", "no-tls"]
    );
    assert_eq!(
        violated(&place, &["--except", "no-tls,default-password"]),
        ["anonymous-admin"]
    );
    let done = place.hind(&["check", "config", XML, "--production"]);
    assert!(
        done.status == 1 && done.err.contains("name the instance"),
        "{done:?}"
    );
}

#[test]
fn each_unsafe_setting_violates_its_rule_and_no_other() {
    let place = created(SAFE);
    let link = "AMQPConnections.far.uri=tcp://127.0.0.1:1?sslEnabled=true";
    for (properties, rule) in [
        ("", ""),
        ("clusterPassword=password-admin", "default-password"),
        ("securityEnabled=false", "anonymous-admin"),
        ("acceptorConfigurations.mqtt.params.host=0.0.0.0", "no-tls"),
        (
            "addressSettings.\"a.#\".deadLetterAddress=",
            "no-dead-letter",
        ),
        ("addressSettings.a.deadLetterAddress=lost", "no-dead-letter"),
        (
            "addressSettings.a.deadLetterAddress=lost\naddressSettings.a.maxDeliveryAttempts=-1",
            "",
        ),
        (
            "addressSettings.a.deadLetterAddress=lost\naddressSettings.a.autoCreateDeadLetterResources=true",
            "",
        ),
        ("securityRecheckEnabled=false", "safeguard-off"),
        ("mirrorPermissionsEnabled=false", "safeguard-off"),
        ("ownershipPolicy=None", "safeguard-off"),
        (
            "acceptorConfigurations.artemis.params.coreReattachWithoutLogin=true",
            "safeguard-off",
        ),
        (
            "acceptorConfigurations.artemis.params.coreConnectionSecurityEnabled=false",
            "safeguard-off",
        ),
        (&format!("{link};trustAll=true"), "safeguard-off"),
        ("journalDatasync=false", "not-durable"),
        ("journalSyncTransactional=false", "not-durable"),
        ("journalSyncNonTransactional=false", "not-durable"),
        ("largeMessageSync=false", "not-durable"),
        ("addressSettings.a.deadLetterAddress=DLQ::DLQ", ""),
        ("addressSettings.a.expiryAddress=lost", "drops-messages"),
        ("addressSettings.a.expiryAddress=", ""),
        (
            "addressSettings.a.addressFullMessagePolicy=DROP",
            "drops-messages",
        ),
        (
            "addressSettings.a.pageFullMessagePolicy=DROP",
            "drops-messages",
        ),
        (
            "addressSettings.a.diskFullMessagePolicy=DROP",
            "drops-messages",
        ),
        ("persistenceEnabled=false", "not-durable"),
        (
            "clusterUser=members\nclusterPassword=h8Qz-41xT-vv7k\n\
             connectorConfigurations.a.params.host=localhost\nconnectorConfigurations.b.params.host=localhost\n\
             clusterConfigurations.c.connectorName=a\nclusterConfigurations.c.staticConnectors=b\nclusterConfigurations.c.maxHops=2\n\
             AMQPConnections.dr.uri=tcp://localhost:1\nAMQPConnections.dr.connectionElements.m.type=MIRROR\n\
             AMQPConnections.dr.connectionElements.m.sync=true",
            "not-durable",
        ),
        (
            &format!("{link};trustStorePath=absent.p12"),
            "unusable-file",
        ),
    ] {
        place.write("i/etc/broker.properties", properties);
        assert_eq!(violated(&place, &[]).join(" "), rule, "{properties}");
    }
}

#[test]
fn stricter_ownership_is_recommended_and_a_rule_per_user_requires_it() {
    const STRICT: [&str; 3] = [
        "ownershipPolicy=strict",
        "allowedClientIds={user}",
        "temporaryQueuesPrivate=true",
    ];
    let place = created(SAFE);
    let recommended = |more: &[&str]| {
        let done =
            place.hind(&[&["check", "config", "i", "--production", "--strict"], more].concat());
        assert_eq!(done.status, 0, "{done:?}");
        done.out.matches("shared-names").count()
    };
    assert_eq!(
        (recommended(&[]), recommended(&["--except", "shared-names"])),
        (3, 0)
    );
    let all = format!(
        "securityRoles.\"d.{{user}}\".device.send=true\n{}",
        STRICT.join("\n")
    );
    place.write("i/etc/broker.properties", &all);
    assert_eq!(recommended(&[]), 0);
    for setting in STRICT {
        place.write("i/etc/broker.properties", &all.replace(setting, ""));
        assert_eq!(violated(&place, &[]), ["shared-names"], "{setting}");
    }
}

#[test]
fn a_misspelled_setting_of_ownership_is_an_error() {
    let place = created(SAFE);
    for (key, value) in [
        ("allowedClientIds", "{username}"),
        ("ownershipPolicy", "strikt"),
        ("temporaryQueuesPrivate", "ture"),
    ] {
        place.write("i/etc/broker.properties", &format!("{key}={value}"));
        let done = place.hind(&["check", "config", "i"]);
        assert!(done.status == 1 && done.err.contains(value), "{done:?}");
    }
}

#[test]
fn guests_pass_if_they_are_no_administrators() {
    let place = created(&SAFE.replace("--require-login", "--allow-anonymous"));
    assert_eq!(violated(&place, &[]), ["anonymous-admin"]);
    replace(
        &place,
        "i/etc/login.config",
        "role=\"amq\"",
        "role=\"guests\"",
    );
    place.write(
        "i/etc/broker.properties",
        "securityRoles.#.guests.send=true",
    );
    assert!(violated(&place, &[]).is_empty());
}

#[test]
fn a_pair_needs_voters_and_a_discovered_cluster_must_keep_its_password() {
    let pair = format!("{SAFE} {CLUSTER} --replicated --static-cluster tcp://127.0.0.1:1");
    assert_eq!(violated(&created(&pair), &[]), ["no-arbiter"]);
    assert!(violated(&created(&format!("{pair},tcp://127.0.0.1:2")), &[]).is_empty());
    let place = created(&format!("{SAFE} {CLUSTER} --clustered"));
    assert!(violated(&place, &[]).is_empty());
    replace(&place, XML, ">configured<", ">any<");
    assert_eq!(violated(&place, &[]), ["safeguard-off"]);
}

#[test]
fn the_check_opens_the_files_of_links_and_names_what_their_other_ends_need() {
    let place = created(SAFE);
    let links = r#"<connectors><connector name="far">tcp://far:1</connector><connector name="own">tcp://own:2</connector></connectors>
        <broker-connections><amqp-connection name="dr" user="u" password="p" uri="tcp://far:1?sslEnabled=true;trustStorePath=absent.p12">
          <mirror/></amqp-connection></broker-connections>
        <bridges><bridge name="b"><queue-name>DLQ</queue-name><forwarding-address>inbox</forwarding-address>
          <static-connectors><connector-ref>far</connector-ref></static-connectors></bridge></bridges>
        <federations><federation name="f"><downstream name="d"><static-connectors><connector-ref>far</connector-ref></static-connectors>
          <policy ref="p"/><upstream-connector-ref>own</upstream-connector-ref></downstream><queue-policy name="p"/></federation></federations></core>"#;
    replace(&place, XML, "</core>", links);
    let traces = "export OTEL_EXPORTER_OTLP_ENDPOINT=https://localhost:1 OTEL_EXPORTER_OTLP_CERTIFICATE=absent.pem";
    place.write(
        "i/etc/artemis.profile",
        &format!("{}\n{traces}\n", place.read("i/etc/artemis.profile")),
    );
    let done = place.hind(&["check", "config", "i"]);
    assert_eq!(done.status, 0, "{done:?}");
    for (level, text) in [
        ("warn", "absent.p12"),
        ("warn", "absent.pem"),
        (
            "info",
            "the user u needs send in a security-setting that names $ACTIVEMQ_ARTEMIS_MIRROR_dr",
        ),
        ("info", "needs send on inbox"),
        (
            "info",
            "downstream-authorization> names, also without security. That broker must reach own:2",
        ),
    ] {
        assert!(
            done.out
                .lines()
                .any(|it| it.starts_with(level) && it.contains(text)),
            "{text}: {}",
            done.out
        );
    }
}
