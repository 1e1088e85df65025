// SPDX-License-Identifier: Apache-2.0
//! The AMQP parameters of an acceptor's URI (manual, chapters AMQP and Configuring Transports).

use std::sync::Arc;
use std::time::Duration;

use hind_model::protocol::options::{self, BadOption, prefixes, truth};
use hind_model::security::exchange::Method;

/// The AMQP settings of one acceptor.
#[derive(Clone, Debug)]
pub struct Options {
    /// `amqpCredits`: the link credit of a producer, in messages.
    pub credits: u32,
    /// `amqpLowCredits`: the remaining credit at which it is renewed.
    pub low_credits: u32,
    /// `amqpMinLargeMessageSize` in bytes: from this size on, a message's body is stored in a file of its own. `None`
    /// (a negative value): never.
    pub large_message_bytes_min: Option<u64>,
    /// `amqpDuplicateDetection`: messages with an `_AMQ_DUPL_ID` that was seen before are dropped.
    pub duplicate_detection: bool,
    /// `amqpIdleTimeout`, else the broker's `connection-ttl-override`, else one minute: how long a client may send
    /// nothing. `None`: no limit.
    pub idle_time_out: Option<Duration>,
    /// `amqpUseModifiedForTransientDeliveryErrors`: a transient refusal has the outcome `modified`, not `rejected`.
    pub modified_for_transient_errors: bool,
    /// `amqpDrainOnTransientDeliveryErrors`: a producer's credit is drained when its address is full.
    pub drain_when_full: bool,
    /// `amqpLinkQuiesceTimeout`: how long a drain may take before the link is detached. `None` (0 or below): no limit.
    pub drain_time_out: Option<Duration>,
    /// `amqpTreatRejectAsUnmodifiedDeliveryFailed`: `rejected` counts as a failed attempt; else the message goes to the
    /// dead-letter address at once.
    pub reject_as_failed: bool,
    /// `maxFrameSize` in bytes.
    pub frame_size_max: u32,
    /// `saslMechanisms`, in their order.
    pub mechanisms: Vec<String>,
    /// `anycastPrefix`: addresses that begin with one of these are anycast.
    pub anycast_prefixes: Vec<Arc<str>>,
    /// `multicastPrefix`: addresses that begin with one of these are multicast.
    pub multicast_prefixes: Vec<Arc<str>>,
    /// `amqp-use-core-subscription-naming`. Set by the host.
    pub core_subscription_names: bool,
    /// The `product` and `version` in the open frame. Set by the host.
    pub product: (String, String),
    /// Whether the connector to the other broker of a pair uses TLS. Set by the host.
    pub peer_has_tls: bool,
    /// The limit for the incomplete messages that one connection holds in memory, in bytes. Set by the host.
    pub small_message_bytes_max: usize,
    /// The challenge-response SASL mechanisms, such as SCRAM. Set by the host.
    pub methods: Vec<Arc<dyn Method>>,
}

impl Default for Options {
    /// The defaults of the manual.
    fn default() -> Self {
        Self {
            credits: 1000,
            low_credits: 300,
            large_message_bytes_min: Some(102_400),
            duplicate_detection: true,
            idle_time_out: Some(Duration::from_secs(60)),
            modified_for_transient_errors: false,
            drain_when_full: true,
            drain_time_out: Some(Duration::from_secs(600)),
            reject_as_failed: false,
            frame_size_max: 128 * 1024,
            mechanisms: ["PLAIN", "ANONYMOUS"].map(str::to_owned).to_vec(),
            anycast_prefixes: Vec::new(),
            multicast_prefixes: Vec::new(),
            core_subscription_names: false,
            product: ("hind".to_owned(), env!("CARGO_PKG_VERSION").to_owned()),
            peer_has_tls: false,
            small_message_bytes_max: 100 * 1024 * 1024,
            methods: Vec::new(),
        }
    }
}

impl Options {
    /// The smallest allowed `max-frame-size`, in bytes [AMQP 2.4.1].
    pub const FRAME_SIZE_MIN: u32 = 512;

    /// The supported SASL mechanisms.
    const MECHANISMS: [&'static str; 8] = [
        "PLAIN",
        "ANONYMOUS",
        "EXTERNAL",
        "SCRAM-SHA-256",
        "SCRAM-SHA-512",
        "GSSAPI",
        "OAUTHBEARER",
        "XOAUTH2",
    ];

    /// The URI parameters that [`Options::parse`] reads.
    pub const KEYS: [&'static str; 13] = [
        "amqpCredits",
        "amqpLowCredits",
        "amqpMinLargeMessageSize",
        "amqpDuplicateDetection",
        "amqpIdleTimeout",
        "amqpUseModifiedForTransientDeliveryErrors",
        "amqpDrainOnTransientDeliveryErrors",
        "amqpLinkQuiesceTimeout",
        "amqpTreatRejectAsUnmodifiedDeliveryFailed",
        "maxFrameSize",
        "saslMechanisms",
        "anycastPrefix",
        "multicastPrefix",
    ];

    /// Parses an acceptor's URI parameters. Other keys are ignored; the configuration reports those that nothing reads.
    ///
    /// # Errors
    /// The first invalid value, with its key.
    pub fn parse<'a>(
        parameters: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, BadOption> {
        let mut read = Self::default();
        options::read(parameters, |key, value| read.set(key, value))?;
        read.low_credits = read.low_credits.min(read.credits - 1);
        Ok(read)
    }

    /// The same options with at most this link credit, which is renewed at the same share of it.
    pub(crate) fn with_credits_max(&self, most: u32) -> Self {
        let credits = self.credits.min(most).max(1);
        let low = u64::from(self.low_credits) * u64::from(credits) / u64::from(self.credits.max(1));
        Self {
            credits,
            low_credits: u32::try_from(low).unwrap_or(0),
            ..self.clone()
        }
    }

    fn set(&mut self, key: &str, value: &str) -> Result<(), &'static str> {
        match key {
            "amqpCredits" => {
                self.credits = match value.parse() {
                    Ok(credits @ 1..=1_000_000) => credits,
                    _ => return Err("a number from 1 to 1000000"),
                };
            }
            "amqpLowCredits" => {
                self.low_credits = value.parse().map_err(|_| "a number of messages")?;
            }
            "amqpMinLargeMessageSize" => {
                let size: i64 = value
                    .parse()
                    .map_err(|_| "a number of bytes, or -1 for never")?;
                self.large_message_bytes_min = u64::try_from(size).ok();
            }
            "amqpDuplicateDetection" => self.duplicate_detection = truth(value)?,
            "amqpIdleTimeout" => {
                self.idle_time_out = time_out(value)?;
            }
            "amqpUseModifiedForTransientDeliveryErrors" => {
                self.modified_for_transient_errors = truth(value)?;
            }
            "amqpDrainOnTransientDeliveryErrors" => self.drain_when_full = truth(value)?,
            "amqpLinkQuiesceTimeout" => self.drain_time_out = time_out(value)?,
            "amqpTreatRejectAsUnmodifiedDeliveryFailed" => self.reject_as_failed = truth(value)?,
            "maxFrameSize" => {
                self.frame_size_max = match value.parse() {
                    Ok(size @ Self::FRAME_SIZE_MIN..=16_777_216) => size,
                    _ => return Err("a number of bytes from 512 to 16777216"),
                };
            }
            "saslMechanisms" => self.mechanisms = mechanisms(value)?,
            "anycastPrefix" => self.anycast_prefixes = prefixes(value),
            "multicastPrefix" => self.multicast_prefixes = prefixes(value),
            _ => {}
        }
        Ok(())
    }
}

/// Parses milliseconds; `None` for 0 or below.
fn time_out(value: &str) -> Result<Option<Duration>, &'static str> {
    let millis: i64 = value.parse().map_err(|_| "a number of milliseconds")?;
    let millis = u64::try_from(millis).unwrap_or(0);
    Ok((millis > 0).then(|| Duration::from_millis(millis)))
}

fn mechanisms(value: &str) -> Result<Vec<String>, &'static str> {
    let names = value.split(',').map(str::trim);
    let names: Vec<_> = names.filter(|name| !name.is_empty()).collect();
    let known = |name: &&str| Options::MECHANISMS.contains(name);
    match !names.is_empty() && names.iter().all(known) {
        true => Ok(names.into_iter().map(str::to_owned).collect()),
        false => Err(
            "a comma-separated choice of PLAIN, ANONYMOUS, EXTERNAL, SCRAM-SHA-256, SCRAM-SHA-512, GSSAPI, OAUTHBEARER and XOAUTH2",
        ),
    }
}
