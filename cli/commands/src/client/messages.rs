// SPDX-License-Identifier: Apache-2.0
//! What `producer`, `consumer` and `browser` have in common.

use serde_json::{Value as Json, json};

use crate::client::connect::{self, Broker, Protocol};
use crate::client::{Delivery, Destination, Mode, text_of};
use crate::failure::Failure;
use crate::{json, print_line};
use hind_core::codec::{Body, Uuid, Value, message_kind};
use hind_model::history::stream::OFFSET;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Bodies up to this size, in bytes, are shown; longer ones are named.
pub const SHOWN_MAX: i64 = 1 << 20;

/// The options that `producer`, `consumer` and `browser` share.
#[derive(Debug, Clone, clap::Args)]
#[group(skip)]
pub struct Arguments {
    #[command(flatten)]
    pub connect: connect::Arguments,
    /// The destination: queue://NAME, topic://NAME or NAME, which is a queue; NAME may be ADDRESS::QUEUE.
    #[arg(long, default_value = "queue://TEST")]
    pub destination: String,
    /// The number of messages for each thread.
    #[arg(long, default_value_t = 1000)]
    pub message_count: u64,
    /// The pause between two messages, in milliseconds.
    #[arg(long, default_value_t = 0)]
    sleep: u64,
    /// The number of messages per transaction. Default: no transactions.
    #[arg(long, alias = "txt-size")]
    commit_interval: Option<u64>,
    /// The number of threads, each with its own connection.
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

    /// The broker, for `producer` or `consumer`. `has_file`: the command has `--data`.
    pub fn broker(&self, has_file: bool, quiet: bool) -> Result<Broker, Failure> {
        if has_file && self.is_amqp() {
            return Err(Failure::new(
                "--data needs --protocol CORE, because the file holds Core messages; omit --protocol",
            ));
        }
        self.connect
            .broker_for(&[Protocol::Core, Protocol::Amqp], quiet)
    }

    pub fn is_amqp(&self) -> bool {
        self.connect.protocol == Protocol::Amqp
    }

    /// The name of a thread, as Artemis's command prints it.
    pub fn thread_name(&self, role: &str, number: usize) -> String {
        let destination = self.destination();
        match self.is_amqp() {
            true => format!("{role} {}, thread={number}", destination.name),
            false => format!("{role} {destination}, thread={number}"),
        }
    }

    /// The pause between two messages, if there is one.
    pub fn pause(&self) -> Option<Duration> {
        (self.sleep > 0).then(|| Duration::from_millis(self.sleep))
    }
}

/// Prints the elapsed time as the `artemis` command does.
pub fn print_elapsed(name: &str, start: Instant) {
    let elapsed = start.elapsed();
    print_line!("{name} Elapsed time in second : {} s", elapsed.as_secs());
    print_line!(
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
            Err(_) => failures.push(format!("{name} failed. Reason: its thread panicked")),
        }
    }
    if failures.is_empty() {
        Ok(sum)
    } else {
        Err(Failure::new(failures.join("\n")))
    }
}

/// What `consumer` prints of a message, whichever protocol has delivered it.
pub trait Shown {
    /// Its JMSMessageID.
    fn id(&self) -> String;
    /// Its text, if it is a text message.
    fn text(&self) -> Option<String>;
    /// The length of that text, in characters as Java counts them.
    fn text_size(&self) -> Option<usize>;
    /// Its offset, if it comes from a history.
    fn offset(&self) -> Option<i64>;
    /// The message as one line of JSON.
    fn json_line(&self) -> String;
}

impl Shown for Delivery {
    fn id(&self) -> String {
        id(self)
    }

    fn text(&self) -> Option<String> {
        text_of(self)
    }

    fn text_size(&self) -> Option<usize> {
        match Body::of(self.head.kind(), &self.body) {
            Body::Text(Some(text)) => Some(text.units().count()),
            _ if self.head.kind() == message_kind::TEXT => Some(0),
            _ => None,
        }
    }

    fn offset(&self) -> Option<i64> {
        match self.head.properties().get(OFFSET)? {
            Value::Long(offset) => Some(offset),
            _ => None,
        }
    }

    fn json_line(&self) -> String {
        json_line(self)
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
    let properties = head.properties();
    let properties = properties
        .iter()
        .map(|(name, value)| (name.to_text_lossy(), json_value(&value)));
    let body = match Body::of(head.kind(), &delivery.body) {
        Body::Text(text) => json!(text.map(|text| text.to_text_lossy())),
        Body::Map(map) => map
            .iter()
            .map(|(name, value)| json!([name.to_text_lossy(), json_value(&value)]))
            .collect(),
        _ => json!(hexadecimal(&delivery.body)),
    };
    let mut message = json!({
        "messageID": delivery.id,
        "userID": id(delivery),
        "address": head.address().map_or_else(String::new, |text| text.to_text_lossy()),
        "type": kind(head.kind()),
        "durable": head.is_durable(),
        "priority": head.priority(),
        "timestamp": head.timestamp(),
        "expiration": head.expiration(),
        "properties": properties.collect::<Json>(),
        "body": body,
    });
    if let Some(size) = delivery.large {
        message["largeSize"] = json!(size);
    }
    json::to_line(&message)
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

pub(super) fn json_value(value: &Value<'_>) -> Json {
    match value {
        Value::Null => Json::Null,
        Value::Boolean(value) => json!(value),
        Value::Byte(value) => json!(value),
        Value::Short(value) => json!(value),
        Value::Int(value) => json!(value),
        Value::Long(value) => json!(value),
        // Through its text, because widening 0.1 to `f64` would print 0.10000000149011612.
        Value::Float(value) if value.is_finite() => json!(value.to_string().parse::<f64>().ok()),
        Value::Double(value) if value.is_finite() => json!(value),
        // JSON has neither infinity nor NaN.
        Value::Float(value) => json!(value.to_string()),
        Value::Double(value) => json!(value.to_string()),
        Value::Char(unit) => json!(String::from_utf16_lossy(&[*unit])),
        Value::Text(text) => json!(text.to_text_lossy()),
        Value::Bytes(bytes) => json!(hexadecimal(bytes)),
    }
}

pub(super) fn hexadecimal(bytes: &[u8]) -> String {
    use std::fmt::Write as _;
    bytes.iter().fold(String::new(), |mut text, byte| {
        // Writing into a String cannot fail.
        let _ = write!(text, "{byte:02x}");
        text
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_float_property_is_printed_with_its_shortest_digits() {
        let printed = |value| json::to_line(&json_value(&Value::Float(value)));
        assert_eq!([0.1, 2.0, f32::NAN].map(printed), ["0.1", "2", "\"NaN\""]);
    }
}
