// SPDX-License-Identifier: Apache-2.0
//! What `producer`, `consumer` and `browser` have in common.

use crate::client::connect;
use crate::client::{Delivery, Destination, Mode, text_of};
use crate::failure::{Failure, Outcome};
use crate::{json, say};
use hind_core::codec::{Body, Uuid, Value, message_kind};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Bodies up to this size, in bytes, are shown; longer ones are named.
pub const SHOWN_MAX: i64 = 1 << 20;

/// Which messages, how many, how fast.
#[derive(Debug, Clone, clap::Args)]
#[group(skip)]
pub struct Arguments {
    #[command(flatten)]
    pub connect: connect::Arguments,
    /// The destination: queue://NAME, topic://NAME or NAME, which is a queue; NAME may be ADDRESS::QUEUE.
    #[arg(long, default_value = "queue://TEST")]
    pub destination: String,
    /// How many messages.
    #[arg(long, default_value_t = 1000)]
    pub message_count: u64,
    /// The pause between two messages, in milliseconds.
    #[arg(long, default_value_t = 0)]
    sleep: u64,
    /// How many messages make a transaction. Default: no transactions.
    #[arg(long, alias = "txt-size")]
    commit_interval: Option<u64>,
    /// How many do it at the same time, each for so many messages.
    #[arg(long, default_value_t = 1)]
    pub threads: usize,
}

impl Arguments {
    pub fn mode(&self) -> Mode {
        match self.batch() {
            Some(_) => Mode::Transacted,
            None => Mode::AutoCommit,
        }
    }

    /// How many messages make a transaction, if any do.
    pub fn batch(&self) -> Option<u64> {
        self.commit_interval.filter(|interval| *interval > 0)
    }

    pub fn destination(&self) -> Destination {
        Destination::parse(&self.destination)
    }

    /// The pause between two messages, if there is one.
    pub fn pause(&self) -> Option<Duration> {
        (self.sleep > 0).then(|| Duration::from_millis(self.sleep))
    }
}

/// The lines that tell how long it took.
pub fn say_elapsed(name: &str, start: Instant) {
    let elapsed = start.elapsed();
    say!("{name} Elapsed time in second : {} s", elapsed.as_secs());
    say!(
        "{name} Elapsed time in milli second : {} milli seconds",
        elapsed.as_millis()
    );
}

/// Waits for all; the sum of their counts, or the failures of those that failed.
pub fn join(threads: Vec<(String, JoinHandle<Result<u64, Failure>>)>) -> Result<u64, Failure> {
    let mut sum = 0;
    let mut failures = Vec::new();
    for (name, thread) in threads {
        match thread.join() {
            Ok(Ok(count)) => sum += count,
            Ok(Err(failure)) => failures.push(format!("{name} failed. Reason: {failure}")),
            Err(_) => failures.push(format!("{name} failed. Reason: it panicked")),
        }
    }
    if failures.is_empty() {
        Ok(sum)
    } else {
        Err(Failure::new(failures.join("\n")))
    }
}

/// How a message is called in a line: its text, or else its id.
pub fn title(delivery: &Delivery) -> String {
    text_of(delivery).unwrap_or_else(|| id(delivery))
}

/// Its JMSMessageID.
pub fn id(delivery: &Delivery) -> String {
    let id = delivery.head.user_id().map(|id: Uuid| format!("ID:{id}"));
    id.unwrap_or_else(|| "null".to_owned())
}

/// A message as one line of JSON. A body that is no text is given in hexadecimal.
pub fn json_line(delivery: &Delivery) -> String {
    let head = &delivery.head;
    let properties: Vec<(String, String)> = head
        .properties()
        .iter()
        .map(|(name, value)| (name.to_text_lossy(), json_value(&value)))
        .collect();
    let properties: Vec<(&str, String)> = properties
        .iter()
        .map(|(name, value)| (name.as_str(), value.clone()))
        .collect();
    let body = match Body::of(head.kind(), &delivery.body) {
        Body::Text(Some(text)) => json::string(&text.to_text_lossy()),
        Body::Text(None) => "null".to_owned(),
        Body::Map(map) => json::list(map.iter().map(|(name, value)| {
            json::list([json::string(&name.to_text_lossy()), json_value(&value)])
        })),
        _ => json::string(&hexadecimal(&delivery.body)),
    };
    let mut fields = vec![
        ("messageID", delivery.id.to_string()),
        ("userID", json::string(&id(delivery))),
        (
            "address",
            json::string(
                &head
                    .address()
                    .map_or_else(String::new, |text| text.to_text_lossy()),
            ),
        ),
        ("type", json::string(kind(head.kind()))),
        ("durable", head.is_durable().to_string()),
        ("priority", head.priority().to_string()),
        ("timestamp", head.timestamp().to_string()),
        ("expiration", head.expiration().to_string()),
        ("properties", json::object(&properties)),
        ("body", body),
    ];
    if let Some(size) = delivery.large {
        fields.push(("largeSize", size.to_string()));
    }
    json::object(&fields)
}

/// What Artemis calls a type of message where it exports them.
pub const fn kind(kind: i8) -> &'static str {
    match kind {
        message_kind::OBJECT => "object",
        message_kind::TEXT => "text",
        message_kind::BYTES => "bytes",
        message_kind::MAP => "map",
        message_kind::STREAM => "stream",
        _ => "default",
    }
}

fn json_value(value: &Value<'_>) -> String {
    match value {
        Value::Null => "null".to_owned(),
        Value::Boolean(value) => value.to_string(),
        Value::Byte(value) => value.to_string(),
        Value::Short(value) => value.to_string(),
        Value::Int(value) => value.to_string(),
        Value::Long(value) => value.to_string(),
        // JSON knows neither infinity nor "no number".
        Value::Float(value) if value.is_finite() => value.to_string(),
        Value::Double(value) if value.is_finite() => value.to_string(),
        Value::Float(value) => json::string(&value.to_string()),
        Value::Double(value) => json::string(&value.to_string()),
        Value::Char(unit) => json::string(&String::from_utf16_lossy(&[*unit])),
        Value::Text(text) => json::string(&text.to_text_lossy()),
        Value::Bytes(bytes) => json::string(&hexadecimal(bytes)),
    }
}

fn hexadecimal(bytes: &[u8]) -> String {
    use std::fmt::Write as _;
    bytes.iter().fold(String::new(), |mut text, byte| {
        // Writing into a String cannot fail.
        let _ = write!(text, "{byte:02x}");
        text
    })
}

/// One summary for scripts instead of lines for people.
pub fn say_json(fields: &[(&str, String)]) -> Outcome {
    say!("{}", json::object(fields));
    Ok(())
}
