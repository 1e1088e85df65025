// SPDX-License-Identifier: Apache-2.0
//! Broker URLs in the form that Artemis's clients use.

use super::Error;
use hind_config::security::masked;
use percent_encoding::percent_decode_str;
use std::fmt;
use std::time::Duration;

/// The port of a place that names none.
const PORT: u16 = 61616;

/// A host and port to connect to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// A name or an address.
    pub host: String,
    pub port: u16,
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// `tcp://host:port?option=value&…`, or several: `(tcp://a:1,tcp://b:2)?ha=true&…`, or `tcp://a:1?…#tcp://b:2`.
///
/// Options that a command has no use for are left alone, as Artemis's own client leaves them.
///
/// *Invariant*: there is at least one endpoint.
#[derive(Debug, Clone, PartialEq)]
pub struct BrokerUrl {
    /// In the order they are tried.
    pub endpoints: Vec<Endpoint>,
    /// The active one's backup is dialled, too, when a connection is lost.
    pub ha: bool,
    /// How often a lost connection is dialled again; −1: for ever, 0: never.
    pub reconnect_attempts: i32,
    /// How often all endpoints are tried at first; −1: for ever.
    pub initial_attempts: i32,
    /// Between two rounds,
    pub retry_interval: Duration,
    /// times this after each,
    pub retry_multiplier: f64,
    /// up to this.
    pub retry_interval_max: Duration,
    /// How long an answer may take.
    pub call_timeout: Duration,
    /// How long either side may be silent.
    pub connection_ttl: Duration,
    /// Credit of a consumer, in bytes; −1: without limit.
    pub consumer_window: i32,
    /// Credit of a producer, in bytes; −1: without limit.
    pub producer_window: i32,
    /// Bodies from this size on, in bytes, go in parts.
    pub large_from: usize,
    /// The TLS options if `sslEnabled` is set.
    pub tls: Option<hind_tls::Options>,
    /// `httpEnabled`, which the commands do not follow.
    pub asks_for_http: bool,
    /// Used where the command line names none.
    pub user: Option<String>,
    pub password: Option<String>,
    /// Sent in the request for a session, where a connection router reads it.
    pub client_id: Option<String>,
}

impl Default for BrokerUrl {
    fn default() -> Self {
        Self {
            endpoints: vec![Endpoint {
                host: "localhost".to_owned(),
                port: PORT,
            }],
            ha: false,
            reconnect_attempts: 0,
            initial_attempts: 1,
            retry_interval: Duration::from_millis(2000),
            retry_multiplier: 1.0,
            retry_interval_max: Duration::from_millis(2000),
            call_timeout: Duration::from_secs(30),
            connection_ttl: Duration::from_secs(60),
            consumer_window: 1 << 20,
            producer_window: 1 << 16,
            large_from: 100 << 10,
            tls: None,
            asks_for_http: false,
            user: None,
            password: None,
            client_id: None,
        }
    }
}

impl BrokerUrl {
    /// Parses a URL.
    ///
    /// # Errors
    /// It has none of the forms above, or an unsupported scheme.
    pub fn parse(text: &str) -> Result<Self, Error> {
        let wrong = |why: &str| Error::Url(format!("The URL '{}' {why}", without_passwords(text)));
        // Qpid JMS writes its list as `failover:(…)`.
        let bare = text.trim().trim_start_matches("failover:");
        let (first, others) = bare.split_once('#').unwrap_or((bare, ""));
        let (places, options) = if let Some(list) = first.strip_prefix('(') {
            let (places, options) = list
                .rsplit_once(')')
                .ok_or_else(|| wrong("lacks a closing parenthesis"))?;
            (places, options.trim_start_matches('?'))
        } else {
            first.split_once('?').unwrap_or((first, ""))
        };
        let mut url = Self {
            endpoints: Vec::new(),
            ..Self::default()
        };
        let mut tls = Vec::new();
        let places = places.split(',').chain(others.split(','));
        for place in places.map(str::trim).filter(|place| !place.is_empty()) {
            let (place, own) = place.split_once('?').unwrap_or((place, ""));
            url.endpoints.push(endpoint(place).map_err(&wrong)?);
            if place.starts_with("amqps://") {
                tls.push(("sslEnabled".to_owned(), "true".to_owned()));
            }
            url.take_options(own, &mut tls).map_err(|why| wrong(&why))?;
        }
        url.take_options(options, &mut tls)
            .map_err(|why| wrong(&why))?;
        url.tls = tls_options(&tls).map_err(|why| wrong(&why))?;
        if url.endpoints.is_empty() {
            return Err(wrong("names no host"));
        }
        Ok(url)
    }

    /// Applies the options, and appends them to `tls` for the TLS parser.
    fn take_options(
        &mut self,
        options: &str,
        tls: &mut Vec<(String, String)>,
    ) -> Result<(), String> {
        for option in options
            .split(['&', ';'])
            .filter(|option| !option.is_empty())
        {
            let (name, value) = option.split_once('=').unwrap_or((option, ""));
            let value = percent_decode_str(value).decode_utf8_lossy().into_owned();
            self.take(name, &value)
                .ok_or_else(|| format!("has an invalid value for {name}: '{value}'"))?;
            // Qpid JMS's `transport.trustStoreLocation` is Artemis's `trustStorePath`.
            let qpid = name.strip_prefix("transport.");
            tls.push((
                qpid.map_or_else(|| name.to_owned(), |it| it.replace("Location", "Path")),
                value,
            ));
        }
        Ok(())
    }

    /// `None`: the value is impossible.
    fn take(&mut self, name: &str, value: &str) -> Option<()> {
        let millis = || value.parse().ok().map(Duration::from_millis);
        // Negative times are "without end".
        let timeout = || match value.parse::<i64>().ok()? {
            time @ 0.. => Some(Duration::from_millis(time.unsigned_abs())),
            _ => Some(Duration::from_secs(u64::from(u32::MAX))),
        };
        match name {
            "ha" => self.ha = value.parse().ok()?,
            "reconnectAttempts" => self.reconnect_attempts = value.parse().ok()?,
            "initialConnectAttempts" => self.initial_attempts = value.parse().ok()?,
            "retryInterval" => self.retry_interval = millis()?,
            "retryIntervalMultiplier" => self.retry_multiplier = value.parse().ok()?,
            "maxRetryInterval" => self.retry_interval_max = millis()?,
            "callTimeout" => self.call_timeout = timeout()?,
            "connectionTTL" | "connectionTtl" => self.connection_ttl = timeout()?,
            "consumerWindowSize" => self.consumer_window = value.parse().ok()?,
            "producerWindowSize" => self.producer_window = value.parse().ok()?,
            "minLargeMessageSize" => self.large_from = value.parse().ok()?,
            "httpEnabled" => self.asks_for_http = value.eq_ignore_ascii_case("true"),
            "user" => self.user = Some(value.to_owned()),
            "password" => self.password = Some(value.to_owned()),
            "clientID" => self.client_id = Some(value.to_owned()),
            _ => {}
        }
        Some(())
    }
}

/// The URL with its passwords hidden, for display.
#[must_use]
pub fn without_passwords(url: &str) -> String {
    let mut shown = String::new();
    for part in url.split_inclusive(['?', '&', ';', ',', ')']) {
        let secret = part.split_once('=');
        match secret.filter(|(name, _)| name.to_lowercase().ends_with("password")) {
            Some((name, value)) => {
                let end = value.trim_start_matches(|c| !"?&;,)".contains(c));
                shown += &format!("{name}=****{end}");
            }
            None => shown += part,
        }
    }
    shown
}

/// The TLS options, if these parameters enable TLS.
fn tls_options(parameters: &[(String, String)]) -> Result<Option<hind_tls::Options>, String> {
    let asks = |(name, value): &(String, String)| {
        name == "sslEnabled" && value.eq_ignore_ascii_case("true")
    };
    if !parameters.iter().any(asks) {
        return Ok(None);
    }
    let mut clear = Vec::new();
    for (name, value) in parameters {
        let value = match masked::enclosed(value) {
            Some(text) => masked::unmask(text, masked::DEFAULT_KEY).map_err(|error| {
                format!("has a value for {name} that cannot be unmasked: {error}")
            })?,
            None => value.clone(),
        };
        clear.push((name.as_str(), value));
    }
    let pairs = clear.iter().map(|(name, value)| (*name, value.as_str()));
    let options = hind_tls::Options::connector().parse(pairs);
    options.map(Some).map_err(|bad| {
        format!(
            "has an invalid value for {}: expected {}",
            bad.key, bad.expected
        )
    })
}

fn endpoint(text: &str) -> Result<Endpoint, &'static str> {
    // Artemis's commands take `amqp://` for the same place.
    let place = match text.split_once("://") {
        Some(("tcp" | "amqp" | "amqps", place)) => place,
        Some(("vm", _)) => {
            return Err("uses vm://, which works only inside a Java process; give tcp://HOST:PORT");
        }
        Some(("udp" | "jgroups", _)) => {
            return Err(
                "uses discovery, which is not supported; give tcp://HOST:PORT, or several in parentheses",
            );
        }
        Some(_) => return Err("has an unsupported scheme; give tcp://HOST:PORT"),
        None => return Err("lacks a scheme; give tcp://HOST:PORT"),
    };
    let place = place.trim_end_matches('/');
    let (host, port) = match place.strip_prefix('[') {
        Some(rest) => rest.split_once(']').ok_or("lacks a closing bracket")?,
        None => place.split_at(place.rfind(':').unwrap_or(place.len())),
    };
    let port = match port.strip_prefix(':') {
        Some(port) => port
            .parse()
            .map_err(|_| "has an invalid port; give a number up to 65535")?,
        None => PORT,
    };
    if host.is_empty() {
        return Err("names no host");
    }
    Ok(Endpoint {
        host: host.to_owned(),
        port,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_of_qpid_jms_reads_like_that_of_artemis() {
        let parse = |text| BrokerUrl::parse(text).expect("valid");
        assert_eq!(
            parse(
                "failover:(amqps://a:1,amqps://b:2)?transport.trustStoreLocation=t.p12&transport.verifyHost=false"
            ),
            parse("(tcp://a:1,tcp://b:2)?sslEnabled=true&trustStorePath=t.p12&verifyHost=false")
        );
    }

    fn places(text: &str) -> Vec<String> {
        let url = BrokerUrl::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        url.endpoints.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn passwords_are_not_shown() {
        for (url, shown) in [
            ("tcp://h:1", "tcp://h:1"),
            (
                "(tcp://a:1?x=y&password=p,tcp://b:2)?trustStorePassword=q&ha=true",
                "(tcp://a:1?x=y&password=****,tcp://b:2)?trustStorePassword=****&ha=true",
            ),
        ] {
            assert_eq!(without_passwords(url), shown);
        }
    }

    #[test]
    fn every_url_form_of_artemis_gives_its_endpoints() {
        for (text, expected) in [
            ("tcp://localhost:61616", vec!["localhost:61616"]),
            ("tcp://localhost", vec!["localhost:61616"]),
            ("amqp://h:5672", vec!["h:5672"]),
            ("tcp://[::1]:7?ha=true", vec!["[::1]:7"]),
            ("(tcp://a:1,tcp://b:2)?ha=true", vec!["a:1", "b:2"]),
            ("(tcp://a:1?x=y,tcp://b:2)", vec!["a:1", "b:2"]),
            ("tcp://a:1,tcp://b:2?ha=true", vec!["a:1", "b:2"]),
            (
                "tcp://a:1?ha=true#tcp://b:2,tcp://c:3",
                vec!["a:1", "b:2", "c:3"],
            ),
        ] {
            assert_eq!(places(text), expected, "{text}");
        }
    }

    #[test]
    fn known_options_are_read_and_unknown_ones_ignored() {
        let url = BrokerUrl::parse(
            "(tcp://a:1,tcp://b:2)?ha=true&reconnectAttempts=-1&callTimeout=5&user=me&password=a%26b&useX=7",
        )
        .expect("valid");
        assert!(url.ha);
        assert_eq!(url.reconnect_attempts, -1);
        assert_eq!(url.call_timeout, Duration::from_millis(5));
        assert_eq!(url.password.as_deref(), Some("a&b"));
    }

    #[test]
    fn an_invalid_url_gives_a_one_line_error() {
        for (text, expected) in [
            (
                "localhost:61616",
                "The URL 'localhost:61616' lacks a scheme; give tcp://HOST:PORT",
            ),
            (
                "tcp://h:x",
                "The URL 'tcp://h:x' has an invalid port; give a number up to 65535",
            ),
            ("tcp://:1", "The URL 'tcp://:1' names no host"),
            (
                "tcp://h?callTimeout=soon",
                "The URL 'tcp://h?callTimeout=soon' has an invalid value for callTimeout: 'soon'",
            ),
            (
                "tcp://h?sslEnabled=true&trustAll=perhaps",
                "The URL 'tcp://h?sslEnabled=true&trustAll=perhaps' has an invalid value for trustAll: expected true \
                 or false",
            ),
        ] {
            let error = BrokerUrl::parse(text).expect_err(text);
            assert_eq!(error.to_string(), expected);
        }
    }
}
