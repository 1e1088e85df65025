// SPDX-License-Identifier: Apache-2.0
//! The MQTT parameters of an acceptor's URI (manual, chapters MQTT and Configuring Transports).

use std::sync::Arc;

use hind_model::address::name::WildcardSyntax;
use hind_model::protocol::options::{self, BadOption, prefixes, truth};

use hind_model::security::exchange::Method;

/// The MQTT options of one acceptor.
#[derive(Clone, Debug)]
pub struct Options {
    /// `defaultMqttSessionExpiryInterval` in seconds: how long a persistent session of MQTT 3.1 or 3.1.1 is kept after its
    /// client has disconnected. `u32::MAX` (-1): without limit.
    pub default_session_expiry_s: u32,
    /// `topicAliasMaximum`: the highest topic alias that a client may use. 0 (also -1): none.
    pub topic_alias_maximum: u16,
    /// `receiveMaximum`: the most QoS 1 and 2 messages that a client may have in flight. `None` (-1): not announced, and
    /// limited only by the number of packet identifiers.
    pub receive_maximum: Option<u16>,
    /// `maximumPacketSize` in bytes, with the fixed header. `None` (-1): not announced, and the protocol's maximum. In any
    /// case only a payload may exceed 4 MiB.
    pub maximum_packet_size: Option<u32>,
    /// `serverKeepAlive` in seconds: replaces the Keep Alive of an MQTT 5.0 client that requests a longer one or none. 0
    /// turns keep-alive off for those clients. `None` (-1): each client's own value applies.
    pub server_keep_alive: Option<u16>,
    /// `closeMqttConnectionOnPublishAuthorizationFailure`: whether an unauthorized PUBLISH closes an MQTT 3.1.1 connection.
    /// Otherwise the message is acknowledged and dropped.
    pub close_on_publish_authorization_failure: bool,
    /// `allowLinkStealing`: whether a client that connects with a client id in use takes the session over. Otherwise it is
    /// refused.
    pub allow_link_stealing: bool,
    /// `defaultMaximumInFlightPublishMessages`: the most deliveries in flight to a client that sets no Receive Maximum.
    pub default_in_flight_maximum: u16,
    /// `anycastPrefix`: topics that begin with one of these are anycast.
    pub anycast_prefixes: Vec<Arc<str>>,
    /// `multicastPrefix`: topics that begin with one of these are multicast.
    pub multicast_prefixes: Vec<Arc<str>>,
    /// The broker's `wildcard-addresses` syntax. Set by the host.
    pub addresses: WildcardSyntax,
    /// The methods for enhanced authentication. Set by the host.
    pub methods: Vec<Arc<dyn Method>>,
}

impl Default for Options {
    /// The defaults of the manual.
    fn default() -> Self {
        Self {
            default_session_expiry_s: u32::MAX,
            topic_alias_maximum: u16::MAX,
            receive_maximum: Some(u16::MAX),
            maximum_packet_size: Some(268_435_455),
            server_keep_alive: Some(60),
            close_on_publish_authorization_failure: true,
            allow_link_stealing: true,
            default_in_flight_maximum: u16::MAX,
            anycast_prefixes: Vec::new(),
            multicast_prefixes: Vec::new(),
            addresses: WildcardSyntax::default(),
            methods: Vec::new(),
        }
    }
}

impl Options {
    /// The largest packet that the protocol can encode, in bytes with its fixed header.
    pub const PACKET_MAX: u32 = 268_435_460;

    /// The parameter names that [`Options::parse`] reads.
    pub const KEYS: [&'static str; 10] = [
        "defaultMqttSessionExpiryInterval",
        "topicAliasMaximum",
        "receiveMaximum",
        "maximumPacketSize",
        "serverKeepAlive",
        "closeMqttConnectionOnPublishAuthorizationFailure",
        "allowLinkStealing",
        "defaultMaximumInFlightPublishMessages",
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
        Ok(read)
    }

    fn set(&mut self, key: &str, value: &str) -> Result<(), &'static str> {
        match key {
            "defaultMqttSessionExpiryInterval" => {
                self.default_session_expiry_s = seconds_or_unlimited(value)?;
            }
            "topicAliasMaximum" => self.topic_alias_maximum = short(value)?.unwrap_or(0),
            "receiveMaximum" => {
                let maximum = short(value)?;
                if maximum == Some(0) {
                    return Err("a number from 1 to 65535, or -1");
                }
                self.receive_maximum = maximum;
            }
            "maximumPacketSize" => self.maximum_packet_size = packet_size(value)?,
            "serverKeepAlive" => self.server_keep_alive = short(value)?,
            "closeMqttConnectionOnPublishAuthorizationFailure" => {
                self.close_on_publish_authorization_failure = truth(value)?;
            }
            "allowLinkStealing" => self.allow_link_stealing = truth(value)?,
            "defaultMaximumInFlightPublishMessages" => {
                self.default_in_flight_maximum = match value.parse() {
                    Ok(maximum @ 1..) => maximum,
                    _ => return Err("a number from 1 to 65535"),
                };
            }
            "anycastPrefix" => self.anycast_prefixes = prefixes(value),
            "multicastPrefix" => self.multicast_prefixes = prefixes(value),
            _ => {}
        }
        Ok(())
    }

    /// The most QoS 1 and 2 messages that a client may have in flight.
    pub(crate) fn receive_window(&self) -> usize {
        usize::from(self.receive_maximum.unwrap_or(u16::MAX))
    }

    /// How large a packet of a client may be, in bytes.
    pub(crate) fn packet_limit(&self) -> usize {
        self.maximum_packet_size.unwrap_or(Self::PACKET_MAX) as usize
    }
}

/// A number from 0 to 65,535, or `None` for -1.
fn short(value: &str) -> Result<Option<u16>, &'static str> {
    match value.parse::<i64>() {
        Ok(-1) => Ok(None),
        Ok(number) => match u16::try_from(number) {
            Ok(number) => Ok(Some(number)),
            Err(_) => Err("a number from 0 to 65535, or -1"),
        },
        Err(_) => Err("a number from 0 to 65535, or -1"),
    }
}

fn seconds_or_unlimited(value: &str) -> Result<u32, &'static str> {
    match value.parse::<i64>() {
        Ok(-1) => Ok(u32::MAX),
        Ok(seconds) => u32::try_from(seconds).map_err(|_| "a number of seconds, or -1"),
        Err(_) => Err("a number of seconds, or -1"),
    }
}

/// The minimum of 64 bytes leaves space for a usable CONNECT.
fn packet_size(value: &str) -> Result<Option<u32>, &'static str> {
    const EXPECTED: &str = "a number of bytes from 64 to 268435460, or -1";
    match value.parse::<i64>() {
        Ok(-1) => Ok(None),
        Ok(bytes) => match u32::try_from(bytes) {
            Ok(bytes @ 64..=Options::PACKET_MAX) => Ok(Some(bytes)),
            _ => Err(EXPECTED),
        },
        Err(_) => Err(EXPECTED),
    }
}
