// SPDX-License-Identifier: Apache-2.0
//! Which parameters of a URI apply, and with which values.
//!
//! Artemis ignores a parameter that it does not know and takes a default for a value that it cannot read. Hind does the
//! same and warns, unless the mistake would switch off a security setting unnoticed.

use hind_model::protocol::options::BadOption;

use super::syntax::Deviation;
use super::{Given, Parameter};
use crate::error::{ConfigError, Findings, Level, Position};
use crate::nearest::{near_miss, nearest};
use crate::properties_file::bean_boolean;
use crate::security::secrets::Codec;
use crate::value::{self, Kind};
use crate::vocabulary::{Side, Status, Vocabulary, Word};
use crate::xml::check::{note, refusal, shown};

/// Parameters without which a connection is less protected than the operator meant.
const SECURITY: [&str; 17] = [
    "sslEnabled",
    "needClientAuth",
    "wantClientAuth",
    "verifyHost",
    "sniHost",
    "keyStorePath",
    "keyStorePassword",
    "trustStorePath",
    "trustStorePassword",
    "trustManagerFactoryPlugin",
    "crlPath",
    "ocspResponderURL",
    "enabledProtocols",
    "enabledCipherSuites",
    "securityDomain",
    "saslMechanisms",
    "saslLoginConfigScope",
];

/// Parameters that only earlier versions of Artemis read, and their successors.
const REMOVED: [(&str, Option<&str>); 5] = [
    ("amqpMinCredits", Some("amqpLowCredits")),
    ("httpPpgradeEndpoint", Some("httpUpgradeEndpoint")),
    ("redirect-to", Some("router")),
    ("RemotingThreads", Some("remotingThreads")),
    ("sslKrb5Config", None),
];

/// Deprecated names, and the ones that win over them in any order.
const SUPERSEDED: [(&str, &str); 3] = [
    ("stompConsumerCredits", "stompConsumerWindowSize"),
    ("stomp-min-large-message-size", "stompMinLargeMessageSize"),
    (
        "stompMaxFramePayloadLength",
        "webSocketMaxFramePayloadLength",
    ),
];

/// A number up to the bound switches a limit off or selects the default; the last column says the same in Hind's range.
const SPECIAL_NUMBERS: [(&str, i64, &str); 9] = [
    ("amqpLowCredits", 0, "0"),
    ("backlog", 0, "-1"),
    ("connectionTtlMax", -1, "9223372036854775807"),
    ("connectionTtlMin", 0, "1"),
    ("connectionsAllowed", -2, "0"),
    ("defaultMaximumInFlightPublishMessages", 0, "65535"),
    ("maxFrameSize", -1, "16777216"),
    ("receiveMaximum", 0, "-1"),
    ("sslHandshakeTimeout", 0, "0"),
];

/// The range of positive numbers that Hind supports, where Artemis's is wider.
const RANGES: [(&str, i64, i64); 7] = [
    ("amqpCredits", 1, 1_000_000),
    ("defaultMaximumInFlightPublishMessages", 1, 65_535),
    ("maxFrameSize", 512, 16_777_216),
    ("maximumPacketSize", 64, 268_435_460),
    ("receiveMaximum", 1, 65_535),
    ("serverKeepAlive", 1, 65_535),
    ("topicAliasMaximum", 1, 65_535),
];

/// The prefix of a connector's parameters that become headers of an HTTP upgrade.
const HTTP_HEADER: &str = "nettyHttpHeader.";

const WHILE_PASSIVE: &str = "whilePassive";
/// Hind's own parameters. No file that Artemis starts on depends on a wrong value being ignored, so that is an error.
const OWN: [&str; 3] = [
    WHILE_PASSIVE,
    "connectionAttemptsPerMinute",
    "coreReattachWithoutLogin",
];

/// The two names of a connector's time limit. Only a broker connection applies it.
pub(crate) const CONNECT_TIMEOUTS: [&str; 2] = ["connect-timeout-millis", "connectTimeoutMillis"];

const IGNORED: &str = "it is ignored";

/// Checks the parameters of one URI.
pub(super) struct Check<'a> {
    pub side: Side,
    pub vocabulary: &'a Vocabulary,
    pub codec: &'a Codec,
    /// All that the URI has, in their order.
    pub given: &'a [Given],
    pub findings: &'a mut Findings,
}

impl Check<'_> {
    /// The parameters that apply: each name once, each value one that its reader accepts.
    pub fn parameters(&mut self) -> Vec<Parameter> {
        let mut parameters = Vec::new();
        for (index, given) in self.given.iter().enumerate() {
            let mut later = self.given[index + 1..].iter();
            if later.any(|other| other.name == given.name) {
                let problem = format!("parameter {} is repeated", plain(&given.name));
                self.findings
                    .tolerate(&fault(given, problem), "the last one applies");
            } else {
                parameters.extend(self.parameter(given));
            }
        }
        for (older, newer) in SUPERSEDED {
            if parameters
                .iter()
                .any(|it| it.name == newer && it.value != "-1")
            {
                parameters.retain(|it| it.name != older);
            }
        }
        self.ttl_bounds(&mut parameters);
        parameters
    }

    /// Refuses a security parameter that stands in `text`, where it is not read as a parameter.
    pub fn reject_unseparated(&mut self, text: &str, at: &Position) {
        let is_lost =
            |name: &&str| text.contains(&format!("{name}=")) && self.value(name).is_none();
        if let Some(name) = SECURITY.into_iter().find(is_lost) {
            let problem =
                format!("the security parameter {name} is not separated from the text before it");
            let error = ConfigError::new(at, name, problem);
            self.findings
                .error(error.expected("? before the first parameter and ; between parameters"));
        }
    }

    fn value(&self, name: &str) -> Option<&str> {
        let last = self.given.iter().rfind(|given| given.name == name);
        last?.value.as_deref()
    }

    fn parameter(&mut self, given: &Given) -> Option<Parameter> {
        let mut words = self.vocabulary.parameters(self.side);
        let word = words.find(|word| word.name == given.name);
        self.reject_unseparated(given.value.as_deref().unwrap_or_default(), &given.position);
        let Some(word) = word else {
            self.unknown(given);
            return None;
        };
        let Some(written) = given.value.as_deref() else {
            let fault = fault(given, format!("parameter {} has no value", word.name));
            self.reject(&fault.expected(format!("{}=VALUE", word.name)));
            return None;
        };
        self.deviation(given);
        let value = match word.value.kind {
            Kind::Bool { .. } => self.boolean(given, written),
            Kind::Number(..) => self.number(given, written.trim()),
            Kind::Secret => self.secret(given, written),
            // Java resolves the empty name to the loopback address.
            _ if word.name == "host" && written.is_empty() => "localhost".to_owned(),
            _ if word.name == WHILE_PASSIVE => written.to_ascii_lowercase(),
            _ => written.to_owned(),
        };
        // The links of a broker connection pull batches then.
        let is_pulling = self.side == Side::Site && word.name == "amqpCredits" && value == "0";
        if let Some(expected) = word
            .value
            .refuse(&value)
            .or_else(|| protocols_expect(word.name, &value).filter(|_| !is_pulling))
        {
            let near = nearest(written, word.value.words().iter().copied()).map(str::to_owned);
            self.reject(&invalid(given, written).expected(expected).nearest(near));
            return None;
        }
        self.status(word, given, &value);
        Some(Parameter {
            name: given.name.clone(),
            value,
            position: given.position.clone(),
        })
    }

    /// Reports a parameter that cannot apply: as an error if it is about security, or is Hind's own.
    fn reject(&mut self, fault: &ConfigError) {
        match SECURITY.contains(&fault.element.as_str()) || OWN.contains(&fault.element.as_str()) {
            true => self.findings.error(fault.clone()),
            false => self.findings.tolerate(fault, IGNORED),
        }
    }

    fn unknown(&mut self, given: &Given) {
        let name = given.name.as_str();
        let names = |side| self.vocabulary.parameters(side).map(|word| word.name);
        let (other_side, owner) = match self.side {
            Side::Acceptor => (Side::Connector, "connectors"),
            Side::Connector | Side::Site => (Side::Acceptor, "acceptors"),
        };
        let unknown = fault(given, format!("unknown parameter {}", plain(name)));
        if given.deviation == Some(Deviation::Unescaped) {
            self.findings.error(unescaped(given));
        } else if names(other_side).any(|known| known == name) {
            let problem = format!("parameter {name} applies only to {owner}");
            self.findings.tolerate(&fault(given, problem), IGNORED);
        } else if let Some((_, successor)) = REMOVED.iter().find(|(old, _)| *old == name) {
            let problem = format!("parameter {name} was removed from Artemis");
            let fault = fault(given, problem).nearest(successor.map(str::to_owned));
            self.findings.tolerate(&fault, IGNORED);
        } else if let Some(meant) = self.security_parameter_meant(given) {
            let error = unknown.expected("the exact name of a security parameter");
            self.findings.error(error.nearest(Some(meant.to_owned())));
        } else if self.side != Side::Connector || !name.starts_with(HTTP_HEADER) {
            let near =
                near_miss(name, names(self.side)).or_else(|| nearest(name, names(self.side)));
            self.findings
                .tolerate(&unknown.nearest(near.map(str::to_owned)), IGNORED);
        }
    }

    /// The security parameter that `given` misspells, unless the URI also has it spelled correctly.
    fn security_parameter_meant(&self, given: &Given) -> Option<&'static str> {
        let names = || self.vocabulary.parameters(self.side).map(|word| word.name);
        // ActiveMQ Classic writes `transport.needClientAuth`.
        let name = given.name.rsplit('.').next().unwrap_or_default();
        let without_equals =
            || names().find(|known| given.value.is_none() && name.starts_with(known));
        let meant = near_miss(name, names()).or_else(without_equals)?;
        (SECURITY.contains(&meant) && self.value(meant).is_none()).then_some(meant)
    }

    fn deviation(&mut self, given: &Given) {
        match given.deviation {
            Some(Deviation::Unescaped) => {
                self.findings.tolerate(
                    &unescaped(given),
                    "it applies, but Artemis refuses this URI",
                );
            }
            Some(Deviation::Literal) => {
                let problem = format!("the value of {} holds a space, #, &, + or %", given.name);
                let consequence =
                    "it applies, but Artemis needs %20, %23, %2526, %252B and %2525 for them";
                self.findings.tolerate(&fault(given, problem), consequence);
            }
            None => {}
        }
    }

    /// Artemis takes any other word than `true` for false, except where it sets a bean property of a protocol.
    fn boolean(&mut self, given: &Given, written: &str) -> String {
        let name = given.name.as_str();
        let is_bean =
            hind_amqp::Options::KEYS.contains(&name) || hind_mqtt::Options::KEYS.contains(&name);
        let lenient = bean_boolean(written);
        if let Some(value) = value::boolean(written, true).or(lenient.filter(|_| is_bean)) {
            return value.to_string();
        }
        let near = nearest(written, ["true", "false"]).map(str::to_owned);
        let fault = invalid(given, written)
            .expected("true or false")
            .nearest(near);
        if SECURITY.contains(&name) && lenient != Some(false) && !written.is_empty() {
            self.findings.error(fault);
        } else {
            self.findings.tolerate(&fault, "false applies");
        }
        false.to_string()
    }

    fn number(&mut self, given: &Given, written: &str) -> String {
        let Some(number) = value::integer(written) else {
            return written.to_owned();
        };
        let mut special = SPECIAL_NUMBERS.into_iter();
        if let Some((.., same)) =
            special.find(|(name, bound, _)| *name == given.name && number <= *bound)
        {
            return same.to_owned();
        }
        let range = RANGES
            .into_iter()
            .find(|(name, ..)| *name == given.name && number > 0);
        let supported = range.map_or(number, |(_, low, high)| number.clamp(low, high));
        if supported != number {
            let problem = format!("{}={number} is outside the supported range", given.name);
            self.findings
                .tolerate(&fault(given, problem), &format!("{supported} applies"));
        }
        supported.to_string()
    }

    fn secret(&mut self, given: &Given, written: &str) -> String {
        let mut unmasking = Findings::default();
        self.codec
            .check(written, &given.position, &given.name, &mut unmasking);
        unmasking
            .errors
            .into_iter()
            .for_each(|error| self.error_under_tls(error));
        written.to_owned()
    }

    /// Reports a fault in a TLS parameter, which is harmless while TLS is off.
    fn error_under_tls(&mut self, error: ConfigError) {
        match self
            .value("sslEnabled")
            .and_then(|text| value::boolean(text, true))
        {
            Some(true) => self.findings.error(error),
            _ => self
                .findings
                .tolerate(&error, "it is not used without sslEnabled=true"),
        }
    }

    fn status(&mut self, word: &Word, given: &Given, value: &str) {
        let is_timeout = CONNECT_TIMEOUTS.contains(&word.name);
        if word.harmless(value) || self.side == Side::Site && is_timeout {
            return;
        }
        if word.status == Status::Refused {
            self.error_under_tls(refusal(&given.position, word.name, word.name, word.reason));
        } else if let Some((level, text)) = note(word, word.name)
            // A connector's parameters reach the clients with the topology, whatever the broker does with them.
            && self.side != Side::Connector
        {
            self.findings.note(level, &given.position, word.name, text);
        }
    }

    /// Lowers `connectionTtlMin`, or its default, to `connectionTtlMax`.
    fn ttl_bounds(&mut self, parameters: &mut Vec<Parameter>) {
        let find = |name: &str| parameters.iter().find(|it| it.name == name);
        let Some(max) = find("connectionTtlMax").cloned() else {
            return;
        };
        let min = find("connectionTtlMin").map_or("1000", |it| it.value.as_str());
        if value::integer(min) > value::integer(&max.value) {
            let text = format!(
                "connectionTtlMin ({min}) exceeds connectionTtlMax; {} applies to both",
                max.value
            );
            self.findings
                .note(Level::Warn, &max.position, &max.name, text);
            let name = "connectionTtlMin".to_owned();
            parameters.retain(|it| it.name != name);
            parameters.push(Parameter { name, ..max });
        }
    }
}

/// What the protocol that reads `name` expects, if it does not accept `value`.
fn protocols_expect(name: &str, value: &str) -> Option<String> {
    let pair = [(name, value)];
    let results = [
        hind_amqp::Options::parse(pair).err(),
        hind_mqtt::Options::parse(pair).err(),
        hind_openwire::Options::parse(pair).err(),
        hind_stomp::Options::parse(pair).err(),
    ];
    // The acceptor selects among the mechanisms, and the TTL's bounds are compared once both are known.
    let is_own = |bad: &BadOption| bad.key == name && name != "saslMechanisms";
    let bad = results.into_iter().flatten().find(is_own);
    bad.map(|bad| bad.expected.to_owned())
}

fn fault(given: &Given, problem: String) -> ConfigError {
    ConfigError::new(&given.position, &given.name, problem)
}

fn invalid(given: &Given, written: &str) -> ConfigError {
    fault(
        given,
        format!("{} is not a valid value for {}", shown(written), given.name),
    )
}

fn unescaped(given: &Given) -> ConfigError {
    let name = plain(&given.name);
    fault(
        given,
        format!("the value of {name} holds a character that must be percent-encoded"),
    )
}

/// A name from the file, fit for a log line.
fn plain(name: &str) -> String {
    match name.is_empty() || name.contains(char::is_control) {
        true => shown(name),
        false => name.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tables_name_parameters_of_the_vocabulary() {
        let vocabulary = Vocabulary::new();
        let is_known = |name: &str| {
            let mut all = vocabulary
                .parameters(Side::Acceptor)
                .chain(vocabulary.parameters(Side::Connector));
            all.any(|word| word.name == name)
        };
        let names = SECURITY
            .into_iter()
            .chain(REMOVED.into_iter().filter_map(|(_, successor)| successor))
            .chain(SUPERSEDED.into_iter().flat_map(<[&str; 2]>::from))
            .chain(SPECIAL_NUMBERS.map(|(name, ..)| name))
            .chain(RANGES.map(|(name, ..)| name));
        for name in names {
            assert!(is_known(name), "{name}");
        }
        for (name, low, high) in RANGES {
            for bound in [low, high] {
                assert_eq!(protocols_expect(name, &bound.to_string()), None, "{name}");
            }
        }
    }
}
