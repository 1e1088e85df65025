// SPDX-License-Identifier: Apache-2.0
//! The STOMP parameters of an acceptor's URI (manual, chapters STOMP and Configuring Transports).

use std::sync::Arc;
use std::time::Duration;

use hind_model::protocol::options::{self, BadOption, prefixes, truth};

/// The STOMP options of one acceptor.
#[derive(Clone, PartialEq, Debug)]
pub struct Options {
    /// `stompConsumerWindowSize` (formerly `stompConsumerCredits`): the default window in bytes of a consumer that
    /// acknowledges. 0 is one message at a time, and a negative value is unlimited.
    pub consumer_window_bytes: i64,
    /// `stompMinLargeMessageSize` (formerly `stomp-min-large-message-size`): a body of at least this size is stored in its
    /// own file. `None` (negative): no body is.
    pub large_message_bytes_min: Option<u64>,
    /// `stompEnableMessageId` (formerly `stomp-enable-message-id`): gives messages an `amqMessageId`.
    pub message_id_enabled: bool,
    /// `connectionTtl`, else the broker's `connection-ttl-override`, else one minute: how long a client without heart-beats
    /// may be silent. `None`: unlimited.
    pub connection_ttl: Option<Duration>,
    /// `connectionTtlMin`: the lower bound of a TTL that is derived from heart-beats.
    pub connection_ttl_min: Duration,
    /// `connectionTtlMax`: the upper bound of a TTL that is derived from heart-beats.
    pub connection_ttl_max: Duration,
    /// `heartBeatToConnectionTtlModifier` in thousandths: the TTL as a multiple of the client's heart-beat interval.
    pub heart_beat_to_ttl_thousandths: u64,
    /// `disableStompServerHeader`: no `server` in CONNECTED.
    pub server_header_disabled: bool,
    /// `anycastPrefix`: destinations that begin with one of these are anycast.
    pub anycast_prefixes: Vec<Arc<str>>,
    /// `multicastPrefix`: destinations that begin with one of these are multicast.
    pub multicast_prefixes: Vec<Arc<str>>,
    /// The `server` header of CONNECTED. Set by the host.
    pub server: String,
    /// The largest body of a SEND, in bytes. Set by the host. Artemis has no such limit: it stores a large body in a file,
    /// and blocks the producer when the disk is full.
    pub body_bytes_max: u64,
    /// The largest body that is held in memory and not stored as a large message, in bytes. Set by the host.
    pub small_body_bytes_max: u64,
    /// `management-address`, set by the host. Requests to it do not wait while producers are blocked.
    pub management_address: Arc<str>,
}

impl Default for Options {
    /// The defaults of the manual.
    fn default() -> Self {
        Self {
            consumer_window_bytes: 10_240,
            large_message_bytes_min: Some(102_400),
            message_id_enabled: false,
            connection_ttl: Some(Duration::from_secs(60)),
            connection_ttl_min: Duration::from_secs(1),
            connection_ttl_max: Duration::from_millis(i64::MAX as u64),
            heart_beat_to_ttl_thousandths: 2000,
            server_header_disabled: false,
            anycast_prefixes: Vec::new(),
            multicast_prefixes: Vec::new(),
            server: concat!("Hind/", env!("CARGO_PKG_VERSION")).to_owned(),
            body_bytes_max: i64::MAX as u64,
            small_body_bytes_max: 100 * 1024 * 1024,
            management_address: "activemq.management".into(),
        }
    }
}

impl Options {
    /// The parameter names that [`Options::parse`] reads, including old spellings.
    pub const KEYS: [&'static str; 13] = [
        "stompConsumerWindowSize",
        "stompConsumerCredits",
        "stompMinLargeMessageSize",
        "stomp-min-large-message-size",
        "stompEnableMessageId",
        "stomp-enable-message-id",
        "connectionTtl",
        "connectionTtlMin",
        "connectionTtlMax",
        "heartBeatToConnectionTtlModifier",
        "disableStompServerHeader",
        "anycastPrefix",
        "multicastPrefix",
    ];

    /// Parses an acceptor's parameters. Other keys are ignored: the configuration reports those that are unknown.
    ///
    /// # Errors
    /// The first invalid value, with its key.
    pub fn parse<'a>(
        parameters: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, BadOption> {
        let mut read = Self::default();
        options::read(parameters, |key, value| read.set(key, value))?;
        if read.connection_ttl_min > read.connection_ttl_max {
            return Err(BadOption {
                key: "connectionTtlMin".to_owned(),
                value: read.connection_ttl_min.as_millis().to_string(),
                expected: "at most connectionTtlMax",
            });
        }
        Ok(read)
    }

    fn set(&mut self, key: &str, value: &str) -> Result<(), &'static str> {
        match key {
            "stompConsumerWindowSize" | "stompConsumerCredits" => {
                self.consumer_window_bytes = integer(value)?;
            }
            "stompMinLargeMessageSize" | "stomp-min-large-message-size" => {
                self.large_message_bytes_min = u64::try_from(integer(value)?).ok();
            }
            "stompEnableMessageId" | "stomp-enable-message-id" => {
                self.message_id_enabled = truth(value)?;
            }
            "connectionTtl" if value == "-1" => self.connection_ttl = None,
            "connectionTtl" => self.connection_ttl = Some(positive_millis(value)?),
            "connectionTtlMin" => self.connection_ttl_min = positive_millis(value)?,
            "connectionTtlMax" => self.connection_ttl_max = positive_millis(value)?,
            "heartBeatToConnectionTtlModifier" => {
                self.heart_beat_to_ttl_thousandths = modifier(value)?;
            }
            "disableStompServerHeader" => self.server_header_disabled = truth(value)?,
            "anycastPrefix" => self.anycast_prefixes = prefixes(value),
            "multicastPrefix" => self.multicast_prefixes = prefixes(value),
            _ => {}
        }
        Ok(())
    }
}

fn integer(value: &str) -> Result<i64, &'static str> {
    value.parse().map_err(|_| "a whole number")
}

fn positive_millis(value: &str) -> Result<Duration, &'static str> {
    match value.parse() {
        Ok(millis) if millis > 0 => Ok(Duration::from_millis(millis)),
        _ => Err("a number of milliseconds above zero"),
    }
}

/// Parses a decimal of at least 1 into thousandths, which keeps floating point out of the state machine. A lower value would
/// disconnect a client whose heart-beats are on time.
fn modifier(value: &str) -> Result<u64, &'static str> {
    const EXPECTED: &str = "a decimal number from 1.0 to 1000000 (three decimal places are used)";
    let (whole, places) = value.split_once('.').unwrap_or((value, ""));
    if places.len() > 18 || !places.bytes().all(|digit| digit.is_ascii_digit()) {
        return Err(EXPECTED);
    }
    let thousandths: u64 = format!("{places:0<3}")[..3].parse().map_err(|_| EXPECTED)?;
    match whole.parse::<u64>() {
        Ok(whole @ 1..=1_000_000) => Ok(whole * 1000 + thousandths),
        _ => Err(EXPECTED),
    }
}
