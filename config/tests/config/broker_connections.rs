// SPDX-License-Identifier: Apache-2.0
//! `<broker-connections>`, in broker.xml and as broker properties.

use std::sync::Arc;
use std::time::Duration;

use hind_config::{BrokerProperties, ConfigError, Loaded, export, load_with};
use hind_model::ha::cluster::Peers;
use hind_model::settings::ADD_HEADERS;
use hind_model::site::{AutoDelete, BrokerConnection, Direction, Match, PolicyKind, Scope};

/// `artemis mask admin`.
const MASKED: &str = "ENC(-4db652271cf8b661)";

fn document(connections: &str) -> String {
    let all = match connections {
        "" => String::new(),
        _ => format!("<broker-connections>{connections}</broker-connections>"),
    };
    format!("<configuration><core xmlns=\"urn:activemq:core\">{all}</core></configuration>")
}

fn load(connections: &str, properties: &str) -> Result<Loaded, Vec<ConfigError>> {
    let properties = BrokerProperties::parse("broker.properties", properties).expect("properties");
    load_with(
        "broker.xml",
        &[properties],
        &mut |_| Ok(document(connections)),
        &|_| None,
    )
}

/// The only connection, of a configuration without remarks.
fn only(connections: &str, properties: &str) -> Arc<BrokerConnection> {
    let loaded = load(connections, properties).unwrap_or_else(|errors| panic!("{errors:#?}"));
    assert_eq!(loaded.notes, []);
    let [connection] = &loaded.settings.sites().connections[..] else {
        panic!("one connection");
    };
    Arc::clone(connection)
}

fn far(attributes: &str, inside: &str) -> String {
    let uri = if attributes.contains("uri=") {
        ""
    } else {
        r#"uri="tcp://h:1""#
    };
    format!("<amqp-connection name=\"far\" {uri} {attributes}>{inside}</amqp-connection>")
}

/// Each connector as `host:port name=value …`.
fn targets(connection: &BrokerConnection) -> Vec<String> {
    let Peers::Static { connectors, .. } = &connection.peers else {
        panic!("static connectors");
    };
    Vec::from_iter(connectors.iter().map(|it| {
        let parameters = it
            .parameters
            .iter()
            .map(|(name, value)| format!(" {name}={value}"));
        format!("{}:{}{}", it.host, it.port, String::from_iter(parameters))
    }))
}

fn everything() -> String {
    let inside = format!(
        r##"<bridge name="b"><property key="amqpCredits" value="5"/><property key="presettle" value="true"/>
          <bridge-to-queue name="out" filter="a = 1" priority="3" remote-address-prefix="x." remote-terminus-capabilities="queue, shared">
            <include address-match="#" queue-match="orders.#"/><exclude address-match="#" queue-match="orders.own"/>
            <property key="amqpCredits" value="7"/>
            <transformer><class-name>{ADD_HEADERS}</class-name><property key="site" value="here"/></transformer>
          </bridge-to-queue>
          <bridge-from-address name="in" enable-divert-bindings="true" use-durable-subscriptions="true">
            <include address-match="news"/></bridge-from-address></bridge>
        <federation><property key="attach-timeout" value="2"/>
          <local-address-policy name="a" max-hops="0" auto-delete="true" auto-delete-delay="9" auto-delete-message-count="-1">
            <include address-match="prices"/></local-address-policy>
          <remote-queue-policy name="q" include-federated="true" priority-adjustment="2">
            <include address-match="jobs" queue-match="#"/></remote-queue-policy></federation>
        <sender address-match="s.#"/><peer queue-name="p"/>"##
    );
    far(
        r#"user="ann" retry-interval="100" reconnect-attempts="3" auto-start="false""#,
        &inside,
    )
}

#[test]
fn a_connection_has_artemiss_defaults() {
    let connection = only(&far("", ""), "");
    assert!(connection.auto_start && connection.credentials.user.is_none());
    assert_eq!(connection.retry.interval, Duration::from_secs(5));
    assert_eq!(connection.retry.reconnect_attempts, None);
}

#[test]
fn every_element_becomes_policies() {
    use {Direction::*, PolicyKind::*, Scope::*};
    let connection = only(&everything(), "");
    let policies = connection.policies.iter();
    let shapes =
        Vec::from_iter(policies.map(|it| (&*it.group, &*it.name, it.kind, it.direction, it.scope)));
    let expected = [
        ("b", "out", Bridge, To, Queue),
        ("b", "in", Bridge, From, Address),
        ("far", "a", Federation, From, Address),
        ("far", "sender-1", Plain, To, Queue),
        ("far", "peer-1", Waypoint, To, Queue),
        ("far", "peer-1", Waypoint, From, Queue),
    ];
    assert_eq!(shapes, expected);
    let [out, incoming, federated, sender, peer, _] = &connection.policies[..] else {
        panic!("six policies");
    };
    assert_eq!(
        (
            out.tuning.credits,
            incoming.tuning.credits,
            out.tuning.presettle
        ),
        (Some(7), Some(5), true)
    );
    assert_eq!(
        (&*out.filter, out.priority, &*out.remote_prefix),
        ("a = 1", Some(3), "x.")
    );
    assert_eq!(out.remote_capabilities, ["queue", "shared"]);
    assert_eq!(
        (&*out.excludes[0].queue, &*out.headers[0].1),
        ("orders.own", "here")
    );
    assert!(incoming.divert_bindings && incoming.durable_subscriptions);
    let (delay, message_count) = (Duration::from_millis(9), None);
    assert_eq!(
        (federated.max_hops, federated.auto_delete),
        (
            None,
            Some(AutoDelete {
                delay,
                message_count
            })
        )
    );
    let selecting = |address: &str, queue: &str| {
        vec![Match {
            address: address.into(),
            queue: queue.into(),
        }]
    };
    assert_eq!(
        (&sender.includes, &peer.includes),
        (&selecting("s.#", ""), &selecting("", "p"))
    );
    let remote = &connection.federations[0].remote_policies[0];
    assert_eq!(
        (remote.include_federated, remote.priority_adjustment),
        (true, 2)
    );
    assert_eq!(remote.tuning.attach_timeout, Some(Duration::from_secs(2)));
}

#[test]
fn an_export_says_the_same_alone_and_over_its_broker_xml() {
    let exported = export(
        "broker.xml",
        &[],
        &mut |_| Ok(document(&everything())),
        &|_| None,
    );
    let exported = exported.expect("an export");
    let own = exported
        .lines()
        .filter(|it| it.starts_with("AMQPConnections.far."));
    let own = Vec::from_iter(own).join("\n");
    assert!(
        own.contains(
            "far.federations.far.localAddressPolicies.a.includes.include0.addressMatch=prices"
        ),
        "{own}"
    );
    let sorted = |connection: Arc<BrokerConnection>| {
        let mut connection = (*connection).clone();
        connection.policies.sort_by_key(|it| Arc::clone(&it.name));
        connection
    };
    for xml in [String::new(), everything()] {
        assert_eq!(
            sorted(only(&xml, &own)),
            sorted(only(&everything(), "")),
            "{own}"
        );
    }
}

#[test]
fn properties_have_artemiss_names() {
    let lines = [
        "uri=tcp://h:1",
        "autostart=false",
        "transportConfigurations.far.params.port=2",
        "transportConfigurations.second.params.host=other",
        "federations.f.type=FEDERATION",
        "federations.f.localQueuePolicies.p.includes.m.queueMatch=q",
        "federations.f.localQueuePolicies.p.properties.amqpCredits=0",
        "bridges.b.bridgeFromAddressPolicies.p.includeDivertBindings=true",
        "bridges.b.bridgeFromAddressPolicies.p.includes.m.addressMatch=a",
        "connectionElements.r.queueName=r",
        "connectionElements.r.type=RECEIVER",
        "senders.gone.matchAddress=s",
        "senders.gone=-",
    ];
    let connection = only(
        "",
        &lines
            .map(|it| format!("AMQPConnections.far.{it}"))
            .join("\n"),
    );
    assert_eq!(targets(&connection), ["h:2", "other:61616"]);
    let [federated, bridged, receiver] = &connection.policies[..] else {
        panic!("{:#?}", connection.policies);
    };
    assert_eq!(
        (&*federated.group, federated.tuning.credits),
        ("f", Some(0))
    );
    assert!(bridged.divert_bindings && !connection.auto_start);
    assert_eq!(
        (receiver.direction, &*receiver.includes[0].queue),
        (Direction::From, "r")
    );
}

#[test]
fn alternatives_inherit_the_parameters_and_no_password_is_shown() {
    let uri = format!(
        "tcp://a:1?maxFrameSize=600;sslEnabled=true;keyStorePassword={MASKED}#tcp://b:2?maxFrameSize=700,tcp://[::1]:3"
    );
    let xml = far(
        &format!(r#"uri="{uri}" user="{MASKED}" password="{MASKED}""#),
        "",
    );
    let connection = only(&xml, "");
    let expected = [
        "a:1 maxFrameSize=600 sslEnabled=true keyStorePassword=admin",
        "b:2 maxFrameSize=700 sslEnabled=true keyStorePassword=admin",
        "::1:3 maxFrameSize=600 sslEnabled=true keyStorePassword=admin",
    ];
    assert_eq!(targets(&connection), expected);
    assert_eq!(&*connection.uri, "tcp://a:1#tcp://b:2,tcp://[::1]:3");
    assert_eq!(connection.credentials.password.as_deref(), Some("admin"));
    let xml = xml
        .replace(MASKED, "hidden")
        .replace("user=\"hidden", "user=\"ann");
    let exported =
        export("broker.xml", &[], &mut |_| Ok(document(&xml)), &|_| None).expect("an export");
    let effective = format!("{:?}", load(&xml, "").expect("valid").settings.effective());
    assert!(
        !exported.contains("hidden") && !effective.contains("hidden"),
        "{exported}{effective}"
    );
}

#[test]
fn zero_credits_in_the_uri_make_the_policies_pull() {
    let policy = r#"<local-queue-policy name="p"><include address-match="a" queue-match="q"/></local-queue-policy>"#;
    let xml = far(
        r#"uri="tcp://h:1?amqpCredits=0;connect-timeout-millis=50""#,
        &format!("<federation>{policy}</federation>"),
    );
    let connection = only(&xml, "");
    assert_eq!(connection.policies[0].tuning.credits, Some(0));
    assert_eq!(targets(&connection), ["h:1 connect-timeout-millis=50"]);
    assert_eq!(connection.timeouts.call_timeout, Duration::from_millis(50));
}

fn bridged(attributes: &str, inside: &str) -> String {
    let policy = format!(
        r#"<bridge-to-address name="p" {attributes}><include address-match="a"/>{inside}</bridge-to-address>"#
    );
    far("", &format!("<bridge>\n{policy}</bridge>"))
}

#[test]
fn a_mistake_is_an_error_with_its_line() {
    let second = r#"</bridge-to-address><bridge-to-address name="p">"#;
    for (xml, expected) in [
        (
            bridged(r#"filter="a ==""#, ""),
            "broker.xml:2: \"a ==\" is not a valid filter",
        ),
        (
            bridged("", r#"<property key="presettle" value="maybe"/>"#),
            "broker.xml:2: \"maybe\" is not a valid value for property presettle",
        ),
        (
            bridged("", second),
            "broker.xml:2: duplicate <bridge-to-address> p",
        ),
        (
            far("", "") + "\n" + &far("", ""),
            "broker.xml:2: duplicate <amqp-connection> far",
        ),
        (
            far(r#"lock-coordinator="l""#, ""),
            "broker.xml:1: no <lock-coordinator> has the name",
        ),
        (
            far(r#"password="ENC(zz)""#, ""),
            "broker.xml:1: the value of password cannot be unmasked",
        ),
        (
            far(
                "",
                r#"<mirror><property key="sync-timeout" value="0"/></mirror>"#,
            ),
            "broker.xml:1: \"0\" is not a valid value for property sync-timeout",
        ),
        (far(r#"uri="amqp://h:1""#, ""), "broker.xml:1: invalid URI"),
        (
            far(r#"uri="tcp://h:1#tcp://i:0""#, ""),
            "broker.xml:1: connector far#1 names port 0",
        ),
        (
            far(r#"uri="tcp://h:1?sslEnable=true""#, ""),
            "broker.xml:1: unknown parameter sslEnable",
        ),
    ] {
        let errors = load(&xml, "").expect_err(expected);
        let [error] = &errors[..] else {
            panic!("{errors:#?}");
        };
        let shown = format!(
            "{}:{}: {}",
            error.position.file, error.position.line, error.problem
        );
        assert!(shown.starts_with(expected), "{shown}");
    }
    let misspelt =
        "AMQPConnections.far.bridges.far.bridgeToAddressPolicies.p.includes.m.adressMatch=b";
    let errors = load(&bridged("", ""), misspelt).expect_err("it would select every address");
    assert!(
        errors[0].problem.contains("unknown property adressMatch"),
        "{errors:#?}"
    );
}

#[test]
fn what_has_no_effect_gets_a_warning() {
    for (xml, policies, expected) in [
        (
            bridged("", r#"<property key="presetle" value="true"/>"#),
            1,
            "property \"presetle\" has no effect",
        ),
        (
            bridged(
                "",
                "<transformer-class-name>my.Own</transformer-class-name>",
            ),
            0,
            "policy p is not deployed",
        ),
        (far("", "<sender/>"), 0, "it selects nothing"),
        (
            far(r#"uri="tcp://h:1?socksEnabled=true""#, ""),
            0,
            "socksEnabled is not supported",
        ),
    ] {
        let loaded = load(&xml, "").expect(expected);
        assert!(
            loaded.notes.iter().any(|it| it.text.contains(expected)),
            "{:#?}",
            loaded.notes
        );
        assert_eq!(
            loaded.settings.sites().connections[0].policies.len(),
            policies
        );
    }
}

#[test]
fn a_changed_connection_needs_no_restart() {
    let [before, after] =
        [far("", ""), everything()].map(|it| load(&it, "").expect("valid").settings);
    let reload = before.reload(&after, true);
    assert_eq!(
        (reload.waiting, reload.settings.sites()),
        (Vec::new(), after.sites())
    );
}
