// SPDX-License-Identifier: Apache-2.0
//! `<connection-routers>`: rules that decide which broker serves the clients of an acceptor.

mod filter;

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use hind_model::ha::cluster::{Cluster, DiscoveryGroup, DnsGroup, Peers};
use hind_model::ha::connector::Connector;
use hind_model::security::user::Credentials;
use hind_model::settings::SEE_PLUGINS;

use crate::broker::acceptors::Acceptor;
use crate::broker::connectors::Connectors;
use crate::broker::udp_groups;
use crate::error::{ConfigError, Findings, Position};
use crate::nearest::nearest;
use crate::security::secrets::Codec;
use crate::xml::Element;
use crate::xml::check::shown;
use crate::xml::reader::Reader;

pub use filter::Filter;

/// A `<connection-router>`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConnectionRouter {
    /// Unique among routers.
    pub name: Arc<str>,
    /// What a client's key is taken from.
    pub key_type: KeyType,
    /// Its first match in that value is the key.
    pub key_filter: Option<Filter>,
    /// Clients whose key matches it stay on this broker.
    pub local_target_filter: Option<Filter>,
    /// `<cache>`.
    pub cache: Option<Cache>,
    /// `<policy>`.
    pub policy: Option<Policy>,
    /// `<pool>`; `None` also if the policy selects no targets.
    pub pool: Option<Pool>,
}

/// `key-type`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KeyType {
    /// The client id, or AMQP's container id.
    ClientId,
    /// The host name in the TLS handshake.
    SniHost,
    /// The client's IP address.
    SourceIp,
    /// The validated user.
    UserName,
    /// One of the user's roles.
    RoleName,
}

/// `<policy>`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Policy {
    /// The first ready target.
    FirstElement,
    /// The ready targets in turn.
    RoundRobin,
    /// The target with the fewest connections. Counts below this threshold are taken as 0.
    LeastConnections(u64),
    /// The target whose node id hashes next below the key.
    ConsistentHash,
    /// Replaces the key by its hash modulo this number, and selects no target. `None` leaves the key as it is.
    ConsistentHashModulo(Option<NonZeroU32>),
}

/// `<cache>`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Cache {
    /// The entries are stored in the journal.
    pub is_persisted: bool,
    /// An entry ends this long after its last use; `None`: never.
    pub timeout: Option<Duration>,
}

/// `<pool>`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Pool {
    /// Where its brokers come from.
    pub members: Members,
    /// The user of the checks.
    pub credentials: Credentials,
    /// The pause between two checks of a broker.
    pub check_period: Duration,
    /// No target is selected while fewer are ready.
    pub quorum_size: usize,
    /// How long a client waits for the quorum.
    pub quorum_timeout: Duration,
    /// This broker is a target too.
    pub has_local_target: bool,
    /// The connectors that apply to their addresses when these are discovered.
    pub connectors: Vec<Connector>,
    /// The parameters for other discovered addresses: those of the connector that this broker announces.
    pub parameters: Vec<(String, String)>,
}

/// The source of a pool's brokers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Members {
    /// `<static-connectors>`.
    Static(Vec<Connector>),
    /// The other nodes of the cluster.
    Cluster,
    /// The brokers that announce themselves in a group.
    Discovered(DiscoveryGroup),
    /// The brokers at the addresses of host names.
    Resolved(DnsGroup),
}

impl KeyType {
    const ALL: [Self; 5] = [
        Self::ClientId,
        Self::SniHost,
        Self::SourceIp,
        Self::UserName,
        Self::RoleName,
    ];

    /// The word of broker.xml.
    pub const fn word(self) -> &'static str {
        match self {
            Self::ClientId => "CLIENT_ID",
            Self::SniHost => "SNI_HOST",
            Self::SourceIp => "SOURCE_IP",
            Self::UserName => "USER_NAME",
            Self::RoleName => "ROLE_NAME",
        }
    }
}

/// What a router refers to.
#[derive(Clone, Copy)]
pub(crate) struct ConnectionRouterContext<'a> {
    pub connectors: &'a Connectors,
    pub cluster: &'a Cluster,
    /// The usable discovery groups.
    pub groups: &'a [Peers],
    pub codec: &'a Codec,
}

/// Reads the routers, and checks that acceptors name one of them. A fault is an error where Artemis would not start either.
pub(crate) fn read(
    core: &Element,
    acceptors: &[Acceptor],
    context: ConnectionRouterContext<'_>,
    findings: &mut Findings,
) -> Vec<ConnectionRouter> {
    let earlier = findings.errors.len();
    let named = udp_groups::named(core, "connection-routers", "connection-router", findings);
    findings.tolerate_since(earlier, "the first one applies");
    let names = || named.iter().map(|(name, _)| *name);
    for acceptor in acceptors {
        let parameter = acceptor.parameters.iter().rfind(|it| it.name == "router");
        if let Some(it) = parameter.filter(|it| !it.value.is_empty())
            && names().all(|name| name != it.value)
        {
            let fault = unknown(
                "router",
                "connection-router",
                &it.value,
                &it.position,
                names(),
            );
            findings.tolerate(
                &fault,
                &format!("acceptor {} refuses its clients", acceptor.name),
            );
        }
    }
    let read = |(name, element): &(&str, &Element)| router(name, core, element, context, findings);
    named.iter().map(read).collect()
}

fn router(
    name: &str,
    core: &Element,
    element: &Element,
    context: ConnectionRouterContext<'_>,
    findings: &mut Findings,
) -> ConnectionRouter {
    let prefix = format!("connection-routers[{name}]/");
    let parse = |word: &str| KeyType::ALL.into_iter().find(|it| it.word() == word);
    let mut reader = Reader::new(Some(element), prefix.as_str(), findings);
    let key_type = reader.word("key-type", KeyType::SourceIp, parse, KeyType::word);
    let earlier = findings.errors.len();
    let policy = (element.child("policy")).and_then(|it| policy(it, &prefix, findings));
    let pool = (element.child("pool")).map(|it| pool(core, it, &prefix, context, findings));
    let selects = policy.is_some_and(|it| !matches!(it, Policy::ConsistentHashModulo(_)));
    if selects != pool.is_some() && earlier == findings.errors.len() {
        let problem = match selects {
            true => format!("connection router {name} has a <policy> but no <pool>"),
            false => format!(
                "connection router {name} has a <pool> but no <policy> that selects targets"
            ),
        };
        let fault = ConfigError::new(&element.position, &element.name, problem);
        findings.tolerate(
            &fault,
            "it refuses the clients that do not match its local-target-filter",
        );
    }
    ConnectionRouter {
        name: name.into(),
        key_type,
        key_filter: filter(element, "key-filter", &prefix, findings),
        local_target_filter: filter(element, "local-target-filter", &prefix, findings),
        cache: element
            .child("cache")
            .map(|it| cache(it, &prefix, findings)),
        policy,
        pool: pool.filter(|_| selects),
    }
}

fn filter(router: &Element, name: &str, prefix: &str, findings: &mut Findings) -> Option<Filter> {
    let text = Reader::new(Some(router), prefix, findings).optional_text(name)?;
    let position = &router.child(name)?.text_position;
    Filter::parse(&text).unwrap_or_else(|reason| {
        let problem = format!(
            "{} is not a valid value for <{name}>: {reason}",
            shown(&text)
        );
        findings.error(ConfigError::new(position, name, problem).expected("a regular expression"));
        None
    })
}

fn cache(element: &Element, prefix: &str, findings: &mut Findings) -> Cache {
    let mut reader = Reader::new(Some(element), format!("{prefix}cache/"), findings);
    Cache {
        is_persisted: reader.bool("persisted", false),
        timeout: (reader.optional_millis("timeout", None)).filter(|it| !it.is_zero()),
    }
}

fn policy(element: &Element, prefix: &str, findings: &mut Findings) -> Option<Policy> {
    const NAMES: [&str; 5] = [
        "FIRST_ELEMENT",
        "ROUND_ROBIN",
        "LEAST_CONNECTIONS",
        "CONSISTENT_HASH",
        "CONSISTENT_HASH_MODULO",
    ];
    let prefix = format!("{prefix}policy/");
    // A missing name has been reported by the check.
    let position = &element.attribute("name")?.position;
    let name = Reader::new(Some(element), prefix.as_str(), findings).text("name", "");
    let mut number = |key, default| property(element, key, default, &prefix, findings);
    Some(match name.as_str() {
        "FIRST_ELEMENT" => Policy::FirstElement,
        "ROUND_ROBIN" => Policy::RoundRobin,
        "LEAST_CONNECTIONS" => {
            Policy::LeastConnections(number("CONNECTION_COUNT_THRESHOLD", Some(0))?.into())
        }
        "CONSISTENT_HASH" => Policy::ConsistentHash,
        "CONSISTENT_HASH_MODULO" => {
            Policy::ConsistentHashModulo(NonZeroU32::new(number("MODULO", None)?))
        }
        _ => {
            let problem = format!(
                "unknown policy {}; Hind cannot load a Java class {SEE_PLUGINS}",
                shown(&name)
            );
            let error = ConfigError::new(position, "policy", problem);
            let near = nearest(&name, NAMES).map(str::to_owned);
            findings.error(
                error
                    .expected(format!("one of {}", NAMES.join(", ")))
                    .nearest(near),
            );
            return None;
        }
    })
}

/// A property of a policy that is a Java `int`. A negative one has the effect of 0.
fn property(
    policy: &Element,
    key: &str,
    default: Option<u32>,
    prefix: &str,
    findings: &mut Findings,
) -> Option<u32> {
    let is_it = |it: &&Element| it.attribute("key").is_some_and(|it| it.value == key);
    let Some(property) = policy.all("property").filter(is_it).last() else {
        if default.is_none() {
            let problem = format!("the policy lacks the property {key}");
            let error = ConfigError::new(&policy.position, "policy", problem);
            findings.error(error.expected(format!("<property key=\"{key}\" value=\"NUMBER\"/>")));
        }
        return default;
    };
    let position = &property.attribute("value")?.position;
    let text = Reader::new(Some(property), format!("{prefix}{key}/"), findings).text("value", "");
    let number = text.parse::<i32>().ok();
    if number.is_none() {
        let problem = format!("{} is not a valid value for {key}", shown(&text));
        findings.error(ConfigError::new(position, "property", problem).expected("an integer"));
    }
    number.map(|it| u32::try_from(it).unwrap_or(0))
}

fn pool(
    core: &Element,
    element: &Element,
    prefix: &str,
    context: ConnectionRouterContext<'_>,
    findings: &mut Findings,
) -> Pool {
    let prefix = format!("{prefix}pool/");
    let members = members(core, element, &prefix, context, findings);
    if let Some(it) = element.child("password") {
        (context.codec).check(&it.text, &it.text_position, "password", findings);
    }
    let cluster = context.cluster;
    let announced = cluster
        .broadcast_groups
        .iter()
        .flat_map(|it| &it.connectors);
    let mut own = cluster
        .connections
        .iter()
        .map(|it| &it.connector)
        .chain(announced);
    let mut reader = Reader::new(Some(element), prefix, findings);
    let plain = |text: &str| context.codec.plain(text).map(Some);
    let pool = Pool {
        credentials: Credentials {
            user: reader.optional_text("username"),
            password: reader.value("password", None, plain, |_| "****".into()),
        },
        check_period: reader.millis("check-period", Duration::from_secs(5)),
        quorum_size: reader.number("quorum-size", 1),
        quorum_timeout: reader.millis("quorum-timeout", Duration::from_secs(3)),
        has_local_target: reader.bool("local-target-enabled", false),
        connectors: match members {
            Members::Static(_) => Vec::new(),
            _ => context.connectors.usable().to_vec(),
        },
        parameters: own
            .next()
            .map(|it| it.parameters.clone())
            .unwrap_or_default(),
        members,
    };
    if let (Members::Static(listed), Some(size)) = (&pool.members, element.child("quorum-size")) {
        let targets = listed.len() + usize::from(pool.has_local_target);
        if targets < pool.quorum_size {
            let problem =
                format!("<quorum-size> is above the number of the pool's targets, {targets}");
            let fault = ConfigError::new(&size.text_position, "quorum-size", problem);
            findings.tolerate(&fault, "the pool is never ready");
        }
    }
    pool
}

/// Of several sources, the first in Artemis's order applies.
fn members(
    core: &Element,
    pool: &Element,
    prefix: &str,
    context: ConnectionRouterContext<'_>,
    findings: &mut Findings,
) -> Members {
    if let Some(reference) = pool.child("cluster-connection") {
        let name = Reader::new(Some(pool), prefix, findings).text("cluster-connection", "");
        let known = written_names(core, "cluster-connections");
        if !known.contains(&name.as_str()) {
            let (what, at) = ("cluster-connection", &reference.text_position);
            findings.error(unknown(what, what, &name, at, known.into_iter()));
        }
        return Members::Cluster;
    }
    if let Some(reference) = pool.child("discovery-group-ref") {
        let group = discovered(core, reference, prefix, context.groups, findings);
        return group.unwrap_or(Members::Static(Vec::new()));
    }
    let Some(listed) = pool.child("static-connectors") else {
        let error = ConfigError::new(&pool.position, "pool", "<pool> names no brokers");
        let expected = "<static-connectors>, <cluster-connection> or <discovery-group-ref>";
        findings.error(error.expected(expected));
        return Members::Static(Vec::new());
    };
    let earlier = findings.errors.len();
    let prefix = format!("{prefix}static-connectors/");
    let connectors = context.connectors.refs(listed, &prefix, findings);
    findings.tolerate_since(earlier, "the pool is formed without it");
    Members::Static(connectors)
}

fn discovered(
    core: &Element,
    reference: &Element,
    prefix: &str,
    groups: &[Peers],
    findings: &mut Findings,
) -> Option<Members> {
    const NAME: &str = "discovery-group-name";
    let position = &reference.attribute(NAME)?.position;
    let name = Reader::new(Some(reference), prefix, findings).text(NAME, "");
    let found = groups.iter().find_map(|group| match group {
        Peers::Discovered(it) if it.name == name => Some(Members::Discovered(it.clone())),
        Peers::Resolved(it) if it.name == name => Some(Members::Resolved(it.clone())),
        _ => None,
    });
    let known = written_names(core, "discovery-groups");
    if !known.contains(&name.as_str()) {
        findings.error(unknown(
            NAME,
            "discovery-group",
            &name,
            position,
            known.into_iter(),
        ));
    } else if found.is_none() {
        let fault = ConfigError::new(
            position,
            NAME,
            format!("discovery group {name} cannot be used"),
        );
        findings.tolerate(&fault, "the pool has no other brokers");
    }
    found
}

/// The names of the items in a list of `<core>`, whether they can be used or not.
fn written_names<'a>(core: &'a Element, list: &'a str) -> Vec<&'a str> {
    let items = core.all(list).flat_map(|it| &it.children);
    let names = items.filter_map(|it| it.attribute("name"));
    names.map(|it| it.value.as_str()).collect()
}

/// The fault of `element`, which names no `<kind>`.
fn unknown<'a>(
    element: &str,
    kind: &str,
    name: &str,
    position: &Position,
    known: impl Iterator<Item = &'a str>,
) -> ConfigError {
    let problem = format!("no <{kind}> has the name {}", shown(name));
    ConfigError::new(position, element, problem).nearest(nearest(name, known).map(str::to_owned))
}
