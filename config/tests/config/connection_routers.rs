// SPDX-License-Identifier: Apache-2.0
//! `<connection-routers>` in broker.xml and in broker properties.

use std::num::NonZeroU32;
use std::time::Duration;

use hind_config::broker::connection_routers::{Cache, KeyType, Members, Policy};
use hind_config::{BrokerProperties, ConfigError, Loaded, load_with};

const CONNECTORS: &str = r#"<connectors><connector name="one">tcp://one:1</connector><connector name="two">tcp://two:2</connector></connectors>"#;
const POOL: &str =
    "<pool><static-connectors><connector-ref>one</connector-ref></static-connectors></pool>";
const FIRST: &str = r#"<policy name="FIRST_ELEMENT"/>"#;

fn xml(inside: &str) -> String {
    format!(
        "<configuration><core xmlns=\"urn:activemq:core\">{CONNECTORS}{inside}</core></configuration>"
    )
}

fn read(inside: &str, properties: &str) -> Result<Loaded, Vec<ConfigError>> {
    let properties = BrokerProperties::parse("broker.properties", properties).expect("properties");
    load_with(
        "broker.xml",
        &[properties],
        &mut |_| Ok(xml(inside)),
        &|_| None,
    )
}

fn router(inside: &str) -> String {
    format!(
        r#"<connection-routers><connection-router name="r">{inside}</connection-router></connection-routers>"#
    )
}

const WIDE: &str = r#"<connection-routers>
<connection-router name="r"><key-type>CLIENT_ID</key-type><key-filter>^.{1,3}</key-filter><local-target-filter>a|b</local-target-filter>
  <cache><persisted>true</persisted><timeout>1234</timeout></cache>
  <policy name="LEAST_CONNECTIONS"><property key="CONNECTION_COUNT_THRESHOLD" value="7"/></policy>
  <pool><username>a,b</username><check-period>100</check-period><quorum-size>2</quorum-size><quorum-timeout>0</quorum-timeout>
    <local-target-enabled>true</local-target-enabled>
    <static-connectors><connector-ref>one</connector-ref><connector-ref>two</connector-ref></static-connectors></pool></connection-router>
<connection-router name="shard"><cache/><policy name="CONSISTENT_HASH_MODULO"><property key="MODULO" value="2"/></policy></connection-router>
</connection-routers>"#;

#[test]
fn every_element_is_read_without_a_warning() {
    let loaded = read(WIDE, "").expect("valid");
    assert!(loaded.notes.is_empty(), "{:?}", loaded.notes);
    let [wide, shard] = &loaded.settings.connection_routers[..] else {
        panic!("two routers");
    };
    assert_eq!(
        (wide.key_type, shard.key_type),
        (KeyType::ClientId, KeyType::SourceIp)
    );
    assert_eq!(wide.policy, Some(Policy::LeastConnections(7)));
    assert_eq!(
        shard.policy,
        Some(Policy::ConsistentHashModulo(NonZeroU32::new(2)))
    );
    let cache = |is_persisted, timeout| {
        Some(Cache {
            is_persisted,
            timeout,
        })
    };
    assert_eq!(wide.cache, cache(true, Some(Duration::from_millis(1234))));
    assert_eq!(shard.cache, cache(false, None));
    let pool = wide.pool.as_ref().expect("a pool");
    assert!(matches!(&pool.members, Members::Static(it) if it.len() == 2) && pool.has_local_target);
    let times = (
        pool.check_period.as_millis(),
        pool.quorum_timeout.as_millis(),
    );
    assert_eq!((times, pool.quorum_size), ((100, 0), 2));
}

#[test]
fn artemis_properties_and_the_export_say_the_same_as_the_xml() {
    let written = "connectionRouters.r.keyType=CLIENT_ID
connectionRouters.r.keyFilter=^.{1,3}
connectionRouters.r.localTargetFilter=a|b
connectionRouters.r.cacheConfiguration.persisted=true
connectionRouters.r.cacheConfiguration.timeout=1234
connectionRouters.r.policyConfiguration=LEAST_CONNECTIONS
connectionRouters.r.policyConfiguration.properties.CONNECTION_COUNT_THRESHOLD=7
connectionRouters.r.poolConfiguration.username=a,b
connectionRouters.r.poolConfiguration.checkPeriod=100
connectionRouters.r.poolConfiguration.quorumSize=2
connectionRouters.r.poolConfiguration.quorumTimeout=0
connectionRouters.r.poolConfiguration.localTargetEnabled=true
connectionRouters.r.poolConfiguration.staticConnectors=one,two
connectionRouters.shard.cacheConfiguration.timeout=0
connectionRouters.shard.policyConfiguration.name=CONSISTENT_HASH_MODULO
connectionRouters.shard.policyConfiguration.properties.MODULO=2";
    let exported = hind_config::export("broker.xml", &[], &mut |_| Ok(xml(WIDE)), &|_| None);
    let expected = read(WIDE, "").expect("valid").settings.connection_routers;
    for properties in [written, &exported.expect("valid")] {
        let loaded = read("", properties).expect("valid");
        assert_eq!(loaded.settings.connection_routers, expected, "{properties}");
    }
}

#[test]
fn a_router_that_artemis_refuses_is_an_error_that_names_the_fault() {
    let pool = |inside: &str| format!("{FIRST}<pool>{inside}</pool>");
    let modulo =
        |inside: &str| format!(r#"<policy name="CONSISTENT_HASH_MODULO">{inside}</policy>"#);
    for (inside, expected) in [
        ("<key-type>HOST</key-type>".to_owned(), "SNI_HOST"),
        (
            "<key-filter>(</key-filter>".to_owned(),
            "a regular expression",
        ),
        (
            r#"<policy name="ROUND_ROBBIN"/>"#.to_owned(),
            "unknown policy",
        ),
        (modulo(""), "lacks the property MODULO"),
        (
            modulo(r#"<property key="MODULO" value="two"/>"#),
            "an integer",
        ),
        (pool(""), "names no brokers"),
        (
            pool("<cluster-connection>c</cluster-connection>"),
            "no <cluster-connection> has the name",
        ),
        (
            pool(r#"<discovery-group-ref discovery-group-name="g"/>"#),
            "no <discovery-group> has the name",
        ),
        (
            FIRST.to_owned() + &POOL.replace("<pool>", "<pool><check-period>0</check-period>"),
            "check-period",
        ),
    ] {
        let errors = read(&router(&inside), "").expect_err(&inside);
        assert!(
            matches!(&errors[..], [it] if it.to_string().contains(expected)),
            "{errors:#?}"
        );
    }
}

#[test]
fn a_router_that_cannot_work_as_written_is_a_warning() {
    let acceptor =
        r#"<acceptors><acceptor name="a">tcp://localhost:1?router=x</acceptor></acceptors>"#;
    let first = |pool: String| router(&(FIRST.to_owned() + &pool));
    for (inside, expected) in [
        (acceptor.to_owned(), "acceptor a refuses its clients"),
        (router(FIRST), "but no <pool>"),
        (router(POOL), "but no <policy>"),
        (
            first(POOL.replace("one", "three")),
            "the pool is formed without it",
        ),
        (
            first(POOL.replace("<pool>", "<pool><quorum-size>2</quorum-size>")),
            "never ready",
        ),
    ] {
        let notes = read(&inside, "").expect("tolerated").notes;
        assert!(
            matches!(&notes[..], [it] if it.text.contains(expected)),
            "{notes:#?}"
        );
    }
}
