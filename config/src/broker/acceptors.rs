// SPDX-License-Identifier: Apache-2.0
//! `<acceptors>`: the listening sockets and their URI parameters.

use std::time::Duration;

use crate::error::{ConfigError, Effective, Findings, Origin, Position};
use crate::nearest::nearest;
use crate::security::secrets::Codec;
use crate::uri::{self, Parameter, Uri};
use crate::value::{self, Kind};
use crate::vocabulary::{Side, Vocabulary};
use crate::xml::Element;
use crate::xml::check::shown;

/// A protocol that an acceptor can serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Protocol {
    /// Artemis's native protocol.
    Core,
    /// AMQP 1.0.
    Amqp,
    /// STOMP 1.0, 1.1, 1.2.
    Stomp,
    /// Core as spoken by HornetQ.
    Hornetq,
    /// MQTT 3.1, 3.1.1, 5.
    Mqtt,
    /// The protocol of ActiveMQ Classic.
    Openwire,
}

impl Protocol {
    /// All protocols: the default of an acceptor.
    pub const ALL: [Self; 6] = [
        Self::Core,
        Self::Amqp,
        Self::Stomp,
        Self::Hornetq,
        Self::Mqtt,
        Self::Openwire,
    ];

    /// The word of the `protocols` parameter.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Core => "CORE",
            Self::Amqp => "AMQP",
            Self::Stomp => "STOMP",
            Self::Hornetq => "HORNETQ",
            Self::Mqtt => "MQTT",
            Self::Openwire => "OPENWIRE",
        }
    }

    fn from_word(word: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|protocol| protocol.word().eq_ignore_ascii_case(word))
    }
}

/// A configured `<acceptor>`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acceptor {
    /// Its name, unique among acceptors.
    pub name: String,
    /// Names and addresses to listen on; at least one.
    pub hosts: Vec<String>,
    /// 0: the system chooses.
    pub port: u16,
    /// The protocols served, in the order written; never empty.
    pub protocols: Vec<Protocol>,
    /// Stripped from addresses, which are then anycast.
    pub anycast_prefixes: Vec<String>,
    /// Stripped from addresses, which are then multicast.
    pub multicast_prefixes: Vec<String>,
    /// Connections at a time; `None`: any number.
    pub connections_allowed: Option<u64>,
    /// How long a connection may stay silent before its first bytes; `None`: without end.
    pub handshake_timeout: Option<Duration>,
    /// The TLS options if `sslEnabled` is set; the acceptor then serves only TLS.
    pub tls: Option<hind_tls::Options>,
    /// Every connection begins with a header of the PROXY protocol (`proxyProtocolEnabled`); else none may.
    pub proxy_protocol: bool,
    /// The messages of a WebSocket are compressed if its client asks for that (`webSocketCompressionSupported`).
    pub web_socket_compression: bool,
    /// False: opened by management only.
    pub auto_start: bool,
    /// Small packets leave at once.
    pub tcp_no_delay: bool,
    /// Bytes; `None`: the system's default.
    pub tcp_send_buffer_size: Option<u32>,
    /// Bytes; `None`: the system's default.
    pub tcp_receive_buffer_size: Option<u32>,
    /// Connections waiting to be accepted; `None`: the system's default.
    pub backlog: Option<u32>,
    /// A connection that is silent for so long is dead; `None`: as the protocol and the broker have it.
    pub connection_ttl: Option<Duration>,
    /// The parameters that apply, in order, for the protocols' own `options`. Names and values have been checked.
    pub parameters: Vec<Parameter>,
    /// The lock coordinator that must hold its lock for the acceptor to be open, and the position of that attribute.
    pub lock_coordinator: Option<(String, Position)>,
    /// The element's position.
    pub position: Position,
}

impl Acceptor {
    /// Whether clients of AMQP are to log in by SCRAM here (`saslMechanisms`).
    pub fn offers_scram(&self) -> bool {
        let mechanisms = self.text("saslMechanisms").unwrap_or_default();
        self.protocols.contains(&Protocol::Amqp) && mechanisms.contains("SCRAM")
    }

    /// The realm of login.config for SCRAM logins (`saslLoginConfigScope`); `None`: the acceptor's usual realm.
    pub fn scram_domain(&self) -> Option<&str> {
        self.text("saslLoginConfigScope")
            .filter(|_| self.offers_scram())
    }

    /// The entry of login.config with the Kerberos service; `None` if AMQP clients are not offered GSSAPI.
    #[doc(hidden)]
    pub fn kerberos_scope(&self) -> Option<&str> {
        let mechanisms = self
            .text("saslMechanisms")
            .filter(|_| self.protocols.contains(&Protocol::Amqp));
        crate::security::kerberos::scope(mechanisms, self.text("saslLoginConfigScope"))
    }

    /// Whether `saslMechanisms` has nothing but GSSAPI.
    #[doc(hidden)]
    pub fn offers_only_gssapi(&self) -> bool {
        self.text("saslMechanisms")
            .is_some_and(|it| it.trim() == "GSSAPI")
    }

    /// The realm for logins (`securityDomain`); `None`: the broker's.
    pub fn security_domain(&self) -> Option<&str> {
        self.text("securityDomain")
    }

    /// Whether `whilePassive` is `closed` or `redirect`; `None` if the parameter is not written, which means `redirect`.
    #[doc(hidden)]
    pub fn closes_while_passive(&self) -> Option<bool> {
        self.text("whilePassive").map(|value| value == "closed")
    }

    fn text(&self, name: &str) -> Option<&str> {
        let last = self.parameters.iter().rfind(|it| it.name == name);
        last.map(|it| it.value.as_str())
    }

    /// Whether `other` has the same configuration, apart from its position.
    pub fn is_alike(&self, other: &Self) -> bool {
        let parameters = |it: &Self| -> Vec<(String, String)> {
            let all = it.parameters.iter();
            all.map(|it| (it.name.clone(), it.value.clone())).collect()
        };
        let lock = |it: &Self| it.lock_coordinator.as_ref().map(|(name, _)| name.clone());
        (&self.name, &self.hosts, self.port, self.auto_start)
            == (&other.name, &other.hosts, other.port, other.auto_start)
            && self.protocols == other.protocols
            && parameters(self) == parameters(other)
            && lock(self) == lock(other)
    }
}

/// The acceptors of `<core>`.
pub(crate) fn read(
    core: &Element,
    vocabulary: &Vocabulary,
    codec: &Codec,
    findings: &mut Findings,
) -> Vec<Acceptor> {
    let mut acceptors: Vec<Acceptor> = Vec::new();
    for element in core.all("acceptors").flat_map(|all| all.all("acceptor")) {
        let Some(acceptor) = acceptor(element, vocabulary, codec, findings) else {
            continue;
        };
        if acceptors.iter().any(|other| other.is_alike(&acceptor)) {
            let problem = format!("acceptor {} is repeated", acceptor.name);
            let fault = ConfigError::new(&acceptor.position, "acceptor", problem);
            findings.tolerate(&fault, "the repetition is ignored");
            continue;
        }
        for other in &acceptors {
            report_conflicts(other, &acceptor, findings);
        }
        acceptors.push(acceptor);
    }
    acceptors
}

fn acceptor(
    element: &Element,
    vocabulary: &Vocabulary,
    codec: &Codec,
    findings: &mut Findings,
) -> Option<Acceptor> {
    let mut uri = uri::read(element, Side::Acceptor, vocabulary, codec, findings)?;
    let name = named(element, uri.value("name"), findings)?;
    let protocols = protocols(&uri, findings);
    if protocols.contains(&Protocol::Amqp) {
        keep_supported_mechanisms(&mut uri, "the acceptor offers", findings);
    }
    effective(
        "acceptors",
        &name,
        &uri,
        Side::Acceptor,
        vocabulary,
        findings,
    );
    let text = |name: &str| uri.value(name);
    let number = |name: &str| text(name).and_then(value::integer);
    let yes = |name: &str, default: bool| {
        text(name)
            .and_then(|text| value::boolean(text, true))
            .unwrap_or(default)
    };
    let size = |name: &str| {
        number(name).map_or(Some(1 << 20), |size| {
            u32::try_from(size).ok().filter(|size| *size > 0)
        })
    };
    let tls = tls(&uri, hind_tls::Options::acceptor(), findings);
    let (hosts, port) = uri
        .address
        .clone()
        .map_err(|error| findings.error(error))
        .ok()?;
    Some(Acceptor {
        hosts,
        port,
        protocols,
        anycast_prefixes: text("anycastPrefix").map(list).unwrap_or_default(),
        multicast_prefixes: text("multicastPrefix").map(list).unwrap_or_default(),
        connections_allowed: number("connectionsAllowed")
            .and_then(|count| u64::try_from(count).ok()),
        handshake_timeout: seconds(number("handshake-timeout").unwrap_or(10)),
        tls,
        proxy_protocol: yes("proxyProtocolEnabled", false),
        web_socket_compression: yes("webSocketCompressionSupported", false),
        auto_start: yes("autoStart", true),
        tcp_no_delay: yes("tcpNoDelay", true),
        tcp_send_buffer_size: size("tcpSendBufferSize"),
        tcp_receive_buffer_size: size("tcpReceiveBufferSize"),
        backlog: number("backlog").and_then(|count| u32::try_from(count).ok()),
        connection_ttl: number("connectionTtl")
            .and_then(|ttl| u64::try_from(ttl).ok())
            .map(Duration::from_millis),
        lock_coordinator: element
            .attribute("lock-coordinator")
            .map(|it| (it.value.clone(), it.position.clone())),
        position: element.position.clone(),
        parameters: uri.parameters,
        name,
    })
}

/// Drops the SASL mechanisms that Hind lacks. If that leaves none, no client could log in over AMQP, which is an error.
pub(crate) fn keep_supported_mechanisms(uri: &mut Uri, subject: &str, findings: &mut Findings) {
    const NAME: &str = "saslMechanisms";
    let Some(parameter) = uri.parameters.iter_mut().find(|it| it.name == NAME) else {
        return;
    };
    let parse = |value: &str| hind_amqp::Options::parse([(NAME, value)]);
    let Err(bad) = parse(&parameter.value) else {
        return;
    };
    let problem = format!(
        "{} is not a valid value for {NAME}",
        shown(&parameter.value)
    );
    let fault = ConfigError::new(&parameter.position, NAME, problem).expected(bad.expected);
    let mut supported = list(&parameter.value);
    supported.retain(|mechanism| parse(mechanism).is_ok());
    parameter.value = supported.join(",");
    match supported.is_empty() {
        true => findings.error(fault),
        false => findings.tolerate(&fault, &format!("{subject} {}", parameter.value)),
    }
}

/// The TLS options if `sslEnabled` asks for TLS, on top of the defaults in `side`.
pub(crate) fn tls(
    uri: &Uri,
    side: hind_tls::Options,
    findings: &mut Findings,
) -> Option<hind_tls::Options> {
    if uri.value("sslEnabled") != Some("true") {
        return None;
    }
    let unmasked = |it: &Parameter| match it.name.ends_with("Password") {
        true => uri.codec.plain(&it.value).unwrap_or_default(),
        false => it.value.clone(),
    };
    let pairs: Vec<(&str, String)> = uri
        .parameters
        .iter()
        .map(|it| (it.name.as_str(), unmasked(it)))
        .collect();
    match side.parse(pairs.iter().map(|(name, value)| (*name, value.as_str()))) {
        Ok(options) => Some(options),
        Err(bad) => {
            report_invalid_value(uri, &bad.key, &bad.value, bad.expected, findings);
            None
        }
    }
}

/// Reports a value that TLS cannot use.
fn report_invalid_value(
    uri: &Uri,
    key: &str,
    value: &str,
    expected: &str,
    findings: &mut Findings,
) {
    let position = uri
        .parameter(key)
        .map_or(&uri.position, |parameter| &parameter.position);
    if findings
        .errors
        .iter()
        .any(|error| error.position == *position)
    {
        return;
    }
    let problem = format!("{} is not a valid value for {key}", shown(value));
    findings.error(ConfigError::new(position, key, problem).expected(expected));
}

/// A positive number of seconds.
fn seconds(count: i64) -> Option<Duration> {
    u64::try_from(count)
        .ok()
        .filter(|count| *count > 0)
        .map(Duration::from_secs)
}

fn list(text: &str) -> Vec<String> {
    text.split(',')
        .map(str::trim)
        .filter(|item| !item.is_empty())
        .map(str::to_owned)
        .collect()
}

/// The name of an acceptor or connector: its attribute, or else the `name` in its URI. Artemis skips one that has none.
pub(crate) fn named(
    element: &Element,
    in_uri: Option<&str>,
    findings: &mut Findings,
) -> Option<String> {
    let attribute = element.attribute("name").map(|name| name.value.as_str());
    let name = attribute.or(in_uri).map(str::to_owned);
    if name.is_none() {
        let problem = format!("<{}> has no attribute name", element.name);
        let fault = ConfigError::new(&element.position, "name", problem);
        findings.tolerate(&fault, "it is ignored");
    }
    name
}

/// The protocols of `protocols` and of the deprecated `protocol` together; all of them if the two name none.
fn protocols(uri: &Uri, findings: &mut Findings) -> Vec<Protocol> {
    let mut protocols = Vec::new();
    let parameters = ["protocols", "protocol"].map(|name| uri.parameter(name));
    for parameter in parameters.into_iter().flatten() {
        for word in list(&parameter.value) {
            let fault = |problem| ConfigError::new(&parameter.position, &parameter.name, problem);
            let Some(protocol) = Protocol::from_word(&word) else {
                let known = Protocol::ALL.map(Protocol::word);
                let near = nearest(&word.to_ascii_uppercase(), known).map(str::to_owned);
                let fault = fault(format!("unknown protocol {}", shown(&word))).nearest(near);
                let consequence =
                    "it is ignored, and an acceptor without a known protocol serves all";
                findings.tolerate(&fault, consequence);
                continue;
            };
            if protocol.word() != word {
                let fault = fault(format!("protocol {word} is not in upper case"));
                findings.tolerate(&fault, "it applies, but Artemis ignores it");
            }
            if !protocols.contains(&protocol) {
                protocols.push(protocol);
            }
        }
    }
    if protocols.is_empty() {
        Protocol::ALL.to_vec()
    } else {
        protocols
    }
}

/// Lists what a URI says as in force, under `all[name]`.
pub(crate) fn effective(
    all: &str,
    name: &str,
    uri: &Uri,
    side: Side,
    vocabulary: &Vocabulary,
    findings: &mut Findings,
) {
    let origin = |position: &Position| Origin::Written(position.clone());
    let Ok((hosts, port)) = &uri.address else {
        return;
    };
    let address = format!("{}:{port}", hosts.join(","));
    let entry = Effective {
        name: format!("{all}[{name}]"),
        value: address,
        origin: origin(&uri.position),
    };
    findings.effective.push(entry);
    for parameter in &uri.parameters {
        let word = vocabulary
            .parameters(side)
            .find(|word| word.name == parameter.name);
        let secret = word.is_some_and(|word| word.value.kind == Kind::Secret);
        let value = if secret {
            "****".to_owned()
        } else {
            parameter.value.clone()
        };
        let name = format!("{all}[{name}]/{}", parameter.name);
        findings.effective.push(Effective {
            name,
            value,
            origin: origin(&parameter.position),
        });
    }
}

/// Reports two acceptors with the same name or port.
fn report_conflicts(first: &Acceptor, second: &Acceptor, findings: &mut Findings) {
    if first.name == second.name {
        let problem = format!(
            "duplicate acceptor {}; the first is in line {}",
            first.name, first.position.line
        );
        findings.error(
            ConfigError::new(&second.position, "acceptor", problem).expected("a unique name"),
        );
    }
    let any = |hosts: &[String]| {
        hosts
            .iter()
            .any(|host| matches!(host.as_str(), "0.0.0.0" | "::"))
    };
    let shared = any(&first.hosts)
        || any(&second.hosts)
        || first.hosts.iter().any(|host| second.hosts.contains(host));
    let both_start = first.auto_start && second.auto_start;
    if shared && both_start && first.port == second.port && first.port != 0 {
        let problem = format!(
            "acceptor {} uses port {}, which acceptor {} already uses",
            second.name, second.port, first.name
        );
        findings.error(
            ConfigError::new(&second.position, "acceptor", problem)
                .expected("a different port for each acceptor"),
        );
    }
}
