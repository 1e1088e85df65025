// SPDX-License-Identifier: Apache-2.0
//! `<federations>`, from broker.xml and from broker properties.

use std::time::Duration;

use hind_config::{BrokerProperties, Loaded, export, load_with};
use hind_model::settings::ADD_HEADERS;
use hind_model::site::Wire;

const TARGET: &str = "<static-connectors><connector-ref>far</connector-ref></static-connectors>";

fn document(federations: &str) -> String {
    format!(
        r#"<configuration><core xmlns="urn:activemq:core"><connectors><connector name="far">tcp://far:1</connector>
        <connector name="own">tcp://own:2</connector></connectors>{federations}</core></configuration>"#
    )
}

fn load(federations: &str, properties: &str) -> Loaded {
    let properties = BrokerProperties::parse("broker.properties", properties).expect("properties");
    let mut source = |_: &_| Ok(document(federations));
    load_with("broker.xml", &[properties], &mut source, &|_| None)
        .unwrap_or_else(|errors| panic!("{errors:#?}"))
}

fn everything() -> String {
    format!(
        r##"<federations downstream-authorization="admins, sites"><federation name="f" user="common">
        <upstream name="u" user="own" priority-adjustment="-2"><ha>true</ha><retry-interval>70</retry-interval>{TARGET}
          <policy ref="set"/><policy ref="q"/></upstream>
        <downstream name="d">{TARGET}<policy ref="a"/><upstream-connector-ref>own</upstream-connector-ref></downstream>
        <policy-set name="set"><policy ref="set"/><policy ref="a"/><policy ref="q"/></policy-set>
        <queue-policy name="q" transformer-ref="t" include-federated="true"><include address-match="#" queue-match="q.*"/></queue-policy>
        <address-policy name="a" max-hops="-1" auto-delete="false"><exclude address-match="secret"/></address-policy>
        <transformer name="t"><class-name>{ADD_HEADERS}</class-name><property key="via" value="f"/></transformer>
        </federation></federations>"##
    )
}

#[test]
fn streams_get_the_policies_of_their_sets_once() {
    let loaded = load(&everything(), "");
    assert_eq!(loaded.notes, []);
    let sites = loaded.settings.sites();
    assert_eq!(sites.downstream_roles, ["admins", "sites"]);
    let [upstream, downstream] = &sites.connections[..] else {
        panic!("two connections");
    };
    assert_eq!((&*upstream.name, &*upstream.uri), ("f.u", "tcp://far:1"));
    assert_eq!(upstream.retry.interval, Duration::from_millis(70));
    let users = [upstream, downstream].map(|it| it.credentials.user.as_deref());
    assert_eq!(users, [Some("own"), Some("common")]);
    let [addresses, queues] = &upstream.policies[..] else {
        panic!("two policies");
    };
    assert_eq!((addresses.max_hops, addresses.auto_delete), (None, None));
    let selects = |address| addresses.selects(&Default::default(), address, None);
    assert!(selects("any") && !selects("secret"));
    assert_eq!(
        (queues.priority_adjustment, queues.include_federated),
        (-3, true)
    );
    assert_eq!(queues.headers, [("via".into(), "f".into())]);
    let Wire::Core(stream) = &downstream.wire else {
        panic!("Core");
    };
    let asked = stream.downstream.as_ref().expect("a downstream");
    assert_eq!((asked.connector.port, asked.policies.len()), (2, 1));
    assert_eq!(downstream.policies, []);
}

#[test]
fn an_export_has_artemiss_names_and_says_the_same() {
    let exported = export(
        "broker.xml",
        &[],
        &mut |_| Ok(document(&everything())),
        &|_| None,
    );
    let exported = exported.expect("an export");
    let own = Vec::from_iter(exported.lines().filter(|it| it.starts_with("federation")));
    for line in [
        "credentials.user=common",
        "upstreamConfigurations.u.connectionConfiguration.staticConnectors=far",
        "upstreamConfigurations.u.connectionConfiguration.username=own",
        "upstreamConfigurations.u.policyRefs=set,q",
        "downstreamConfigurations.d.upstreamConfigurationRef=own",
        "queuePolicies.q.includes.include0.queueMatch=q.*",
        "transformerConfigurations.t.transformerConfiguration.properties.via=f",
    ] {
        let line = format!("federationConfigurations.f.{line}");
        assert!(own.contains(&line.as_str()), "{line}: {own:#?}");
    }
    for xml in [String::new(), everything()] {
        let sites = load(&xml, &own.join("\n")).settings.sites();
        assert_eq!(sites, load(&everything(), "").settings.sites());
    }
}

#[test]
fn a_faulty_stream_is_left_out_with_a_warning() {
    for (right, wrong, warning, left) in [
        (
            ADD_HEADERS,
            "com.example.Mine",
            "upstream f.u is not deployed",
            1,
        ),
        (
            r#"transformer-ref="t""#,
            r#"transformer-ref="x""#,
            "upstream f.u is not deployed",
            1,
        ),
        ("ref>own<", "ref>gone<", "downstream f.d is not deployed", 1),
        (
            r#"downstream name="d""#,
            r#"downstream name="u""#,
            "duplicate",
            1,
        ),
        (
            r#"ref="q"/></upstream>"#,
            r#"ref="x"/></upstream>"#,
            "the reference is ignored",
            2,
        ),
    ] {
        let loaded = load(&everything().replace(right, wrong), "");
        let notes = Vec::from_iter(loaded.notes.iter().map(ToString::to_string));
        assert!(notes.iter().any(|it| it.contains(warning)), "{notes:?}");
        assert_eq!(loaded.settings.sites().connections.len(), left, "{wrong}");
    }
}

#[test]
fn a_changed_federation_needs_no_restart() {
    let anew = load(&everything(), "").settings;
    let reload = load("", "").settings.reload(&anew, false);
    assert_eq!(reload.waiting, [""; 0]);
    assert_eq!(reload.settings.sites(), anew.sites());
}
