// SPDX-License-Identifier: Apache-2.0
//! What may follow `?` in an acceptor's URI for AMQP (manual, chapters AMQP and Configuring Transports).

use std::sync::Arc;
use std::time::Duration;

use hind_model::protocol::options::{self, BadOption, prefixes, truth};
use hind_model::security::exchange::Method;

/// How one acceptor serves AMQP.
#[derive(Clone, Debug)]
pub struct Options {
    /// `amqpCredits`: messages that a sender may have under way.
    pub credits: u32,
    /// `amqpLowCredits`: when it is given credit again.
    pub low_credits: u32,
    /// `amqpMinLargeMessageSize` in bytes: from this size on the body of a message goes to a file of its own. `None` (below
    /// zero): none does.
    pub large_message_bytes_min: Option<u64>,
    /// `amqpDuplicateDetection`: messages with an `_AMQ_DUPL_ID` that was seen before are dropped.
    pub duplicate_detection: bool,
    /// `amqpIdleTimeout`, else the broker's `connection-ttl-override`, else one minute: how long a client may be silent.
    /// `None`: for ever.
    pub idle_time_out: Option<Duration>,
    /// `amqpUseModifiedForTransientDeliveryErrors`: what cannot be taken for now is `modified`, not `rejected`.
    pub modified_for_transient_errors: bool,
    /// `amqpDrainOnTransientDeliveryErrors`: a client gives its credit back when a message of it has found its address full.
    pub drain_when_full: bool,
    /// `amqpLinkQuiesceTimeout`: how long it may take for that before its link is detached. `None` (0 or below): for ever.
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
    /// `amqp-use-core-subscription-naming`; the host's to set.
    pub core_subscription_names: bool,
    /// What the open frame says that the broker is, and which version; the host's to set.
    pub product: (String, String),
    /// The other broker of a pair is reached under TLS, as its connector says; the host's to set.
    pub peer_has_tls: bool,
    /// The largest message that is held in memory, in bytes; the host's to set.
    pub small_message_bytes_max: usize,
    /// Ways to log in by an exchange; the host's to set.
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
    /// The least that anybody has to take as a frame, in bytes [AMQP 2.4.1].
    pub const FRAME_SIZE_MIN: u32 = 512;

    /// The mechanisms that are known.
    const MECHANISMS: [&'static str; 5] = [
        "PLAIN",
        "ANONYMOUS",
        "EXTERNAL",
        "SCRAM-SHA-256",
        "SCRAM-SHA-512",
    ];

    /// The keys that mean something here.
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

    /// The options of an acceptor with these parameters. Keys of other protocols and of the transport are passed over:
    /// whether a key is known at all is the configuration's question.
    ///
    /// # Errors
    /// The first value that makes no sense, with its key.
    pub fn parse<'a>(
        parameters: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, BadOption> {
        let mut read = Self::default();
        options::read(parameters, |key, value| read.set(key, value))?;
        read.low_credits = read.low_credits.min(read.credits - 1);
        Ok(read)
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

/// `None`: there is none.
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
        false => Err("some of PLAIN, ANONYMOUS, EXTERNAL, SCRAM-SHA-256 and SCRAM-SHA-512"),
    }
}
