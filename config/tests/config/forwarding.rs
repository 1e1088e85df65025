// SPDX-License-Identifier: Apache-2.0
//! Bridges, the grouping handler, scale-down and discovery by host name, from XML and from properties.

use std::time::Duration;

use hind_config::{BrokerProperties, Level, Loaded, export, load_with};
use hind_model::address::routing_type::RoutingType;
use hind_model::ha::cluster::Peers;
use hind_model::settings::{ADD_HEADERS, ClusterSettings, DivertRouting, ScaleDownTrigger};

const CONNECTORS: &str = "<connectors><connector name='own'>tcp://here:5445</connector>\
    <connector name='far'>tcp://there:1</connector></connectors>\
    <cluster-user>member</cluster-user><cluster-password>secret</cluster-password>";
const FAR: &str = "<static-connectors><connector-ref>far</connector-ref></static-connectors>";

fn document(core: &str) -> String {
    format!(
        "<configuration><core xmlns='urn:activemq:core'>{CONNECTORS}{core}</core></configuration>"
    )
}

fn load(core: &str, properties: &str, jgroups: &str) -> Loaded {
    let mut read = |name: &str| match name {
        "etc/broker.xml" => Ok(document(core)),
        "etc/ping.xml" => Ok(format!(
            "<config xmlns='urn:org:jgroups'><TCP/>{jgroups}</config>"
        )),
        _ => Err("no such file".to_owned()),
    };
    let properties =
        [BrokerProperties::parse("broker.properties", properties).expect("properties")];
    let variables = |name: &str| (name == "SERVICE").then(|| "brokers".to_owned());
    load_with("etc/broker.xml", &properties, &mut read, &variables).expect("a configuration")
}

fn cluster(loaded: &Loaded) -> ClusterSettings {
    loaded.settings.cluster_settings()
}

fn warnings(loaded: &Loaded) -> String {
    let warnings = loaded.notes.iter().filter(|it| it.level == Level::Warn);
    warnings.map(|it| format!("{}\n", it.text)).collect()
}

fn bridge(inside: &str) -> String {
    format!("<bridges><bridge name='b'><queue-name>q</queue-name>{inside}</bridge></bridges>")
}

fn everything() -> String {
    let bridge = bridge(&format!(
        "<forwarding-address>there</forwarding-address><ha>true</ha><filter string='a=1'/>\
         <transformer><class-name>{ADD_HEADERS}</class-name><property key='via' value='b'/></transformer>\
         <min-large-message-size>1K</min-large-message-size><check-period>1</check-period><connection-ttl>2</connection-ttl>\
         <retry-interval>3</retry-interval><retry-interval-multiplier>1.5</retry-interval-multiplier>\
         <max-retry-interval>4</max-retry-interval><initial-connect-attempts>5</initial-connect-attempts>\
         <reconnect-attempts>6</reconnect-attempts><use-duplicate-detection>false</use-duplicate-detection>\
         <confirmation-window-size>7</confirmation-window-size><producer-window-size>-1</producer-window-size>\
         <reconnect-attempts-same-node>-1</reconnect-attempts-same-node><routing-type>ANYCAST</routing-type>\
         <concurrency>8</concurrency><pending-ack-timeout>9</pending-ack-timeout><client-id>id</client-id>{FAR}"
    ));
    format!(
        "{bridge}<internal-naming-prefix>own.</internal-naming-prefix>\
         <grouping-handler name='g'><type>LOCAL</type><group-timeout>10</group-timeout></grouping-handler>\
         <ha-policy><primary-only><scale-down><group-name>east</group-name>\
         <connectors><connector-ref>far</connector-ref></connectors></scale-down></primary-only></ha-policy>"
    )
}

#[test]
fn every_element_is_read_and_survives_an_export_as_properties() {
    let loaded = load(&everything(), "", "");
    assert_eq!(warnings(&loaded), "");
    let read = cluster(&loaded);
    let bridge = &read.bridges[0];
    let (timeouts, retry) = (bridge.timeouts, bridge.retry);
    let times = [
        timeouts.check_period,
        timeouts.connection_ttl.expect("written"),
        retry.interval,
        retry.max_interval,
        bridge.pending_ack_timeout,
    ];
    assert_eq!(times.map(|it| it.as_millis()), [1, 2, 3, 4, 9]);
    assert_eq!(
        [
            retry.initial_attempts,
            retry.reconnect_attempts,
            bridge.reconnect_attempts_same_node
        ],
        [Some(5), Some(6), None]
    );
    assert_eq!(
        (
            bridge.min_large_message_size,
            bridge.confirmation_window,
            bridge.producer_window
        ),
        (1024, 7, None)
    );
    assert_eq!(
        (bridge.ha, bridge.duplicate_detection, bridge.concurrency),
        (true, false, 8)
    );
    assert_eq!(bridge.routing, DivertRouting::Set(RoutingType::Anycast));
    assert_eq!(bridge.headers, Some(vec![("via".into(), "b".into())]));
    assert_eq!(
        (&*bridge.filter, bridge.forwarding_address.as_deref()),
        ("a=1", Some("there"))
    );
    let grouping = read.grouping.as_ref().expect("a grouping handler");
    assert!(grouping.is_local && grouping.group_timeout == Some(Duration::from_millis(10)));
    let scale_down = read.scale_down.as_ref().expect("scale-down");
    assert_eq!(
        (scale_down.trigger, &scale_down.peers),
        (ScaleDownTrigger::Stop, &bridge.peers)
    );
    assert_eq!(&*read.internal_prefix, "own.");

    let exported = export(
        "broker.xml",
        &[],
        &mut |_| Ok(document(&everything())),
        &|_| None,
    );
    let again = cluster(&load("", &exported.expect("an export"), ""));
    assert_eq!(
        (again.bridges, again.grouping, again.scale_down),
        (read.bridges, read.grouping, read.scale_down)
    );
}

#[test]
fn a_bridge_logs_in_as_the_cluster_user_unless_it_names_another() {
    let table = [
        ("", "member", "secret"),
        ("<user>u</user>", "u", "CHANGE ME!!"),
        (
            "<user>u</user><password>ENC(-41e444c3ed07d6dd)</password>",
            "u",
            "secret",
        ),
    ];
    for (written, user, password) in table {
        let loaded = load(&bridge(&format!("{written}{FAR}")), "", "");
        let credentials = cluster(&loaded).bridges.remove(0).credentials;
        assert_eq!(credentials.user.as_deref(), Some(user));
        assert_eq!(credentials.password.as_deref(), Some(password));
    }
}

#[test]
fn a_faulty_bridge_is_left_out_with_a_warning() {
    let reaching = |inside: &str| bridge(&format!("{inside}{FAR}"));
    let table = [
        (bridge(""), "", "no usable connector"),
        (bridge(&FAR.replace("far", "fat")), "", "did you mean far?"),
        (
            bridge("<discovery-group-ref discovery-group-name='g'/>"),
            "",
            "unknown discovery group",
        ),
        (
            reaching("<transformer-class-name>Own</transformer-class-name>"),
            "",
            "Java class",
        ),
        (reaching("<filter string='a=='/>"), "", "not a valid filter"),
        (
            reaching("<password>ENC(x)</password>"),
            "",
            "cannot be unmasked",
        ),
        (
            reaching("<producer-window-size>0</producer-window-size>"),
            "",
            "not a valid value",
        ),
        (
            String::new(),
            "bridgeConfigurations.b.staticConnectors=far",
            "has no <queue-name>",
        ),
    ];
    for (core, properties, expected) in table {
        let loaded = load(&core, properties, "");
        assert!(
            warnings(&loaded).contains(expected),
            "{}",
            warnings(&loaded)
        );
        assert_eq!(cluster(&loaded).bridges, []);
    }
}

#[test]
fn bridges_are_reloaded() {
    let (before, after) = (load("", "", ""), load(&bridge(FAR), "", ""));
    let reload = before.settings.reload(&after.settings, true);
    assert_eq!(reload.waiting, Vec::<String>::new());
    assert_eq!(reload.settings.cluster_settings().bridges.len(), 1);
}

#[test]
fn a_backup_scales_down_when_it_activates_unless_that_is_disabled() {
    for (enabled, expected) in [
        (true, ScaleDownTrigger::Activation),
        (false, ScaleDownTrigger::Never),
    ] {
        let policy = format!(
            "<ha-policy><shared-store><backup><scale-down><enabled>{enabled}</enabled></scale-down></backup></shared-store></ha-policy>"
        );
        let scale_down = cluster(&load(&policy, "", "")).scale_down;
        assert_eq!(scale_down.map(|it| it.trigger), Some(expected));
    }
}

/// The hosts of the cluster connection's group, or the warnings.
fn hosts(group: &str, jgroups: &str) -> String {
    let core = format!(
        "<discovery-groups><discovery-group name='g'>{group}</discovery-group></discovery-groups>\
         <cluster-connections><cluster-connection name='c'><connector-ref>own</connector-ref>\
         <discovery-group-ref discovery-group-name='g'/></cluster-connection></cluster-connections>"
    );
    let loaded = load(&core, "", jgroups);
    match &cluster(&loaded).connections[0].peers {
        Peers::Resolved(group) => group
            .hosts
            .iter()
            .map(|(host, port)| format!("{host}:{port} "))
            .collect(),
        _ => warnings(&loaded),
    }
}

#[test]
fn host_names_come_from_dns_name_or_from_a_jgroups_file() {
    assert_eq!(
        hosts("<dns-name>a</dns-name><dns-name>b:1</dns-name>", ""),
        "a:5445 b:1 "
    );
    let table = [
        (
            "<dns.DNS_PING dns_query='${query,env.SERVICE:x}.svc'/>",
            "brokers.svc:5445 ",
        ),
        (
            "<dns.DNS_PING dns_query='_ping._tcp.a' dns_record_type='SRV'/>",
            "a:5445 ",
        ),
        (
            "<TCPPING initial_hosts='${hosts:a[7800], b[7800],a[7801]}'/>",
            "a:5445 b:5445 ",
        ),
        (
            "<dns.DNS_PING dns_query='${unset}'/>",
            "${unset}, which has no value",
        ),
        ("<JDBC_PING/>", "<dns-name>HOST</dns-name>"),
        ("<open>", "is not well-formed"),
    ];
    for (protocol, expected) in table {
        let found = hosts("<jgroups-file>ping.xml</jgroups-file>", protocol);
        assert!(found.contains(expected), "{protocol}: {found}");
    }
    assert!(hosts("<jgroups-file>other.xml</jgroups-file>", "").contains("no such file"));
}

/// The hosts of a discovery group whose JGroups file has these bytes, and the warnings.
fn read_jgroups(bytes: &[u8]) -> (String, String) {
    let core = "<discovery-groups><discovery-group name='g'><jgroups-file>ping.xml</jgroups-file></discovery-group></discovery-groups>";
    let mut read = |name: &str| match name {
        "broker.xml" => Ok(document(core)),
        _ => Ok(hind_config::encoding::decode_xml(bytes).text),
    };
    let variables = |name: &str| match name {
        "jgroups.tcpping.initial_hosts" => Some("a[7800],b[7800]".to_owned()),
        "OPENSHIFT_DNS_PING_SERVICE_NAME" => Some("a,b".to_owned()),
        _ => None,
    };
    let loaded = load_with("broker.xml", &[], &mut read, &variables).expect("a configuration");
    let hosts = match cluster(&loaded).discovery_groups.first() {
        Some(Peers::Resolved(group)) => group.hosts.iter().map(|it| it.0.clone()).collect(),
        _ => Vec::new(),
    };
    (hosts.join(" "), warnings(&loaded))
}

#[test]
fn a_jgroups_file_in_another_spelling_or_encoding_reads_like_a_clean_one() {
    let protocols = [
        "<TCPPING initial_hosts='a[7800],b[7800]'/>",
        "<org.jgroups.protocols.TCPPING initial_hosts=' B[7800] ,\r\n\ta[7800],A[7800], '/>",
        "<tcpping Initial-Hosts='a:7800 b'/>",
        "<j:TCPPING xmlns:j='urn:org:jgroups' initialHosts='${x: a }[${p,q:7800}],${y:b[7800]}'/>",
        "<!-- <TCPPING initial_hosts='grün'/> --><TCPPING/>",
        "<dns.DNS_PING dns_query='a, _ping._tcp.b'/>",
        "<openshift.DNS_PING serviceName='a,b'/>",
        "<openshift.DNS_PING/>",
    ];
    for protocol in protocols {
        let text = |encoding: &str| {
            format!("<?xml version='1.0' encoding='{encoding}'?>\r\n<config>{protocol}</config>")
        };
        let wide = format!("\u{feff}{}", text("UTF-16"));
        let files: [Vec<u8>; 4] = [
            format!("\u{feff}\n{}", text("UTF-8")).into(),
            text("ISO-8859-1").chars().map(|it| it as u8).collect(),
            wide.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            wide.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        ];
        for bytes in files {
            let (hosts, warnings) = read_jgroups(&bytes);
            assert_eq!((&*hosts, &*warnings), ("a b", ""), "{protocol}");
        }
    }
}

#[test]
fn tcpping_takes_ipv6_addresses_and_warns_of_hosts_that_it_cannot_use() {
    let table = [
        ("::1[7800],[::2][7800],[::3],::4", "::1 ::2 ::3 ::4", ""),
        ("a[7800],a[7801]", "a", "<dns-name>HOST:PORT</dns-name>"),
        ("a[port]", "", "invalid host"),
        ("a:b:7800", "", "invalid host"),
    ];
    for (list, expected, warning) in table {
        let file = format!("<config><TCPPING initial_hosts='{list}'/></config>");
        let (hosts, warnings) = read_jgroups(file.as_bytes());
        assert_eq!(hosts, expected);
        assert_eq!(warnings.is_empty(), warning.is_empty(), "{warnings}");
        assert!(warnings.contains(warning), "{warnings}");
    }
}

#[test]
fn a_pair_that_may_split_is_warned_of_if_its_cluster_has_further_brokers() {
    for (policy, listed, expected) in [
        ("available", 2, true),
        ("available", 1, false),
        ("safe", 2, false),
    ] {
        let connectors = String::from_iter(
            (0..3).map(|it| format!("<connector name='n{it}'>tcp://n{it}:1</connector>")),
        );
        let listed = String::from_iter(
            (1..=listed).map(|it| format!("<connector-ref>n{it}</connector-ref>")),
        );
        let xml = format!(
            "<cluster-user>u</cluster-user><cluster-password>secret</cluster-password><connectors>{connectors}</connectors>\
            <cluster-connections><cluster-connection name='c'><connector-ref>n0</connector-ref>\
            <static-connectors>{listed}</static-connectors></cluster-connection></cluster-connections>\
            <ha-policy><replication><primary><isolation-policy>{policy}</isolation-policy></primary></replication></ha-policy>"
        );
        let notes = format!(
            "{:?}",
            crate::plugins::read(&xml, "").expect("it loads").notes
        );
        assert_eq!(notes.contains("An MQTT session"), expected, "{notes}");
    }
}

#[test]
fn a_sync_mirror_is_warned_of_if_its_cluster_passes_messages_on() {
    for (sync, hops, expected) in [(true, 2, true), (true, 1, false), (false, 2, false)] {
        let xml = format!(
            "<cluster-user>u</cluster-user><cluster-password>secret</cluster-password>\
            <connectors><connector name='n0'>tcp://n0:1</connector><connector name='n1'>tcp://n1:1</connector></connectors>\
            <cluster-connections><cluster-connection name='c'><connector-ref>n0</connector-ref><max-hops>{hops}</max-hops>\
            <static-connectors><connector-ref>n1</connector-ref></static-connectors></cluster-connection></cluster-connections>\
            <broker-connections><amqp-connection uri='tcp://far:1' name='dr'><mirror sync='{sync}'/></amqp-connection></broker-connections>"
        );
        let notes = format!(
            "{:?}",
            crate::plugins::read(&xml, "").expect("it loads").notes
        );
        let text = "the mirror dr has sync, but the cluster connection c has max-hops 2";
        assert_eq!(notes.contains(text), expected, "{notes}");
        assert_eq!(notes.contains("max-hops"), expected, "{notes}");
    }
}
