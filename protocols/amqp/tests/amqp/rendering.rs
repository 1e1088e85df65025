// SPDX-License-Identifier: Apache-2.0
//! Renders the broker's frames as text for assertions: `flow channel=0 handle=0 link-credit=10 drain`.

use std::fmt;

use bytes::Bytes;
use hind_amqp::codec::{
    Body, Descriptor, Frame, FrameKind, Items, Performative, SaslPerformative, Sections, Value,
};

/// Types by their descriptors, with the names of their fields.
const TYPES: [(u64, &str, &str); 27] = [
    (
        0x10,
        "open",
        "container-id hostname max-frame-size channel-max idle-time-out outgoing-locales incoming-locales \
            offered-capabilities desired-capabilities properties",
    ),
    (
        0x11,
        "begin",
        "remote-channel next-outgoing-id incoming-window outgoing-window handle-max offered-capabilities \
            desired-capabilities properties",
    ),
    (
        0x12,
        "attach",
        "name handle role snd-settle-mode rcv-settle-mode source target unsettled incomplete-unsettled \
            initial-delivery-count max-message-size offered-capabilities desired-capabilities properties",
    ),
    (
        0x13,
        "flow",
        "next-incoming-id incoming-window next-outgoing-id outgoing-window handle delivery-count link-credit \
            available drain echo properties",
    ),
    (
        0x14,
        "transfer",
        "handle delivery-id delivery-tag message-format settled more rcv-settle-mode state resume aborted batchable",
    ),
    (
        0x15,
        "disposition",
        "role first last settled state batchable",
    ),
    (0x16, "detach", "handle closed error"),
    (0x17, "end", "error"),
    (0x18, "close", "error"),
    (0x23, "received", "section-number section-offset"),
    (0x24, "accepted", ""),
    (0x25, "rejected", "error"),
    (0x26, "released", ""),
    (
        0x27,
        "modified",
        "delivery-failed undeliverable-here message-annotations",
    ),
    (
        0x28,
        "source",
        "address durable expiry-policy timeout dynamic dynamic-node-properties distribution-mode filter \
            default-outcome outcomes capabilities",
    ),
    (
        0x29,
        "target",
        "address durable expiry-policy timeout dynamic dynamic-node-properties capabilities",
    ),
    (0x2b, "delete-on-close", ""),
    (0x30, "coordinator", "capabilities"),
    (0x33, "declared", "txn-id"),
    (0x34, "transactional", "txn-id outcome"),
    (0x40, "sasl-mechanisms", "sasl-server-mechanisms"),
    (0x41, "sasl-init", "mechanism initial-response hostname"),
    (0x42, "sasl-challenge", "challenge"),
    (0x44, "sasl-outcome", "code additional-data"),
    (ERROR, "error", "condition description info"),
    (0x468c_0000_0003, "no-local", ""),
    (0x468c_0000_0004, "selector", ""),
];
const ERROR: u64 = 0x1d;

/// A frame, or a protocol header.
#[derive(Clone, Debug)]
pub struct Sent {
    /// The frame's name and each field that is not null. A true boolean appears as its name, a false one not at all.
    words: Vec<String>,
    /// The payload of a transfer.
    pub payload: Bytes,
}

impl Sent {
    /// Parses all frames in the broker's output.
    pub fn all(mut output: &[u8]) -> Vec<Self> {
        let mut all = Vec::new();
        while !output.is_empty() {
            let (one, length) = Self::first(output);
            all.push(one);
            output = &output[length..];
        }
        all
    }

    fn first(output: &[u8]) -> (Self, usize) {
        if let [b'A', b'M', b'Q', b'P', id, major, minor, revision, ..] = output {
            let header = format!("AMQP {id} {major}.{minor}.{revision}");
            return (Self::plain(&header), 8);
        }
        let frame = Frame::next(output, usize::MAX).expect("a valid frame");
        let frame = frame.expect("a whole frame");
        if frame.body.is_empty() {
            let empty = format!("empty channel={}", frame.channel);
            return (Self::plain(&empty), frame.length);
        }
        let payload = match frame.kind {
            FrameKind::Amqp => Performative::read(frame.body).map(|(_, rest)| rest),
            FrameKind::Sasl => SaslPerformative::read(frame.body).map(|(_, rest)| rest),
        };
        let payload = payload.expect("a valid performative");
        let body = &frame.body[..frame.body.len() - payload.len()];
        let mut words = Vec::new();
        add(&Value::read(body).expect("a value"), "", &mut words);
        words.insert(1, format!("channel={}", frame.channel));
        let short = text_of(payload).filter(|text| text.len() < 50);
        words.extend(short.map(|text| format!("body={text}")));
        let payload = Bytes::copy_from_slice(payload);
        (Self { words, payload }, frame.length)
    }

    fn plain(words: &str) -> Self {
        Self {
            words: words.split(' ').map(str::to_owned).collect(),
            payload: Bytes::new(),
        }
    }

    /// Whether the frame has this name and at least these fields. `!name`: it lacks that field.
    pub fn is(&self, expected: &str) -> bool {
        let mut expected = expected.split_whitespace();
        let has = |name: &str| {
            let ends = |rest: &str| rest.is_empty() || rest.starts_with(['=', '.']);
            let mut words = self.words.iter();
            words.any(|word| word.strip_prefix(name).is_some_and(ends))
        };
        expected.next() == self.words.first().map(String::as_str)
            && expected.all(|word| match word.strip_prefix('!') {
                Some(name) => !has(name),
                None => self.words.iter().any(|it| it == word),
            })
    }

    /// The value of a field.
    pub fn get(&self, name: &str) -> Option<&str> {
        let mut words = self.words.iter();
        words.find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
    }
}

impl fmt::Display for Sent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.words.join(" "))
    }
}

/// The text that a whole message consists of.
fn text_of(message: &[u8]) -> Option<&str> {
    match Sections::read(message).ok()?.body {
        Body::Value(Value::String(text)) => Some(text),
        Body::Data(data, false) => std::str::from_utf8(data).ok(),
        _ => None,
    }
}

/// Adds a type and its fields. The fields of a terminus are prefixed with `source.` or `target.`.
fn add(value: &Value<'_>, path: &str, words: &mut Vec<String>) {
    let Value::Described(described) = value else {
        return;
    };
    let code = described.descriptor.code();
    let kind = TYPES.iter().find(|(known, ..)| Some(*known) == code);
    let (_, name, names) = kind.expect("a known type");
    words.push(if path.is_empty() { *name } else { path }.to_owned());
    let Ok(Value::List(fields)) = described.value() else {
        panic!("{name} is no list");
    };
    for (name, value) in names.split_whitespace().zip(fields.iter()) {
        let value = value.expect("a valid value");
        let name = match path {
            "" => name.to_owned(),
            path => format!("{path}.{name}"),
        };
        match value {
            Value::Null | Value::Boolean(false) if name != "role" => {}
            Value::Described(end) if matches!(end.descriptor.code(), Some(0x28..=0x30)) => {
                add(&value, &name, words);
            }
            Value::Boolean(truth) if name == "role" => {
                words.push(format!(
                    "role={}",
                    if truth { "receiver" } else { "sender" }
                ));
            }
            Value::Boolean(true) => words.push(name),
            Value::Described(error) if error.descriptor.code() == Some(ERROR) => {
                let Ok(Value::List(fields)) = error.value() else {
                    panic!("an error is a list");
                };
                words.push(format!("{name}={}", text(&first(fields))));
                if let Some(Ok(Value::Map(info))) = fields.iter().nth(2) {
                    words.push(format!("info={}", text(&Value::Map(info))));
                }
            }
            value => words.push(format!("{name}={}", text(&value))),
        }
    }
}

/// A value without blanks.
fn text(value: &Value<'_>) -> String {
    match *value {
        Value::Ubyte(n) => n.to_string(),
        Value::Ushort(n) => n.to_string(),
        Value::Uint(n) => n.to_string(),
        Value::Ulong(n) => n.to_string(),
        Value::Int(n) => n.to_string(),
        Value::Boolean(truth) => truth.to_string(),
        Value::String(text) | Value::Symbol(text) => text.replace(' ', "_"),
        Value::Binary(bytes) if bytes.iter().all(u8::is_ascii_graphic) => {
            String::from_utf8_lossy(bytes).into_owned()
        }
        Value::Binary(bytes) => bytes.iter().map(|byte| format!("{byte:02x}")).collect(),
        Value::List(items) => list(items.iter().map(|it| text(&it.expect("a value")))),
        Value::Array(array) => list(array.iter().map(|it| text(&it.expect("a value")))),
        Value::Map(map) => list(map.iter().map(|pair| {
            let (key, value) = pair.expect("a pair");
            format!("{}:{}", text(&key), text(&value))
        })),
        Value::Described(described) => {
            let code = match described.descriptor {
                Descriptor::Name("apache.org:selector-filter:string") => Some(0x468c_0000_0004),
                descriptor => descriptor.code(),
            };
            let kind = TYPES.iter().find(|(known, ..)| Some(*known) == code);
            let (_, name, names) = kind.unwrap_or(&(0, "unknown", ""));
            let inside = match described.value().expect("a value") {
                // The description is left out.
                Value::List(fields) if code == Some(ERROR) => {
                    let info = fields.iter().nth(2).map(|it| text(&it.expect("a value")));
                    return text(&first(fields)) + &info.unwrap_or_default();
                }
                Value::List(fields) => fields_of(fields, names),
                value => text(&value),
            };
            match inside.is_empty() {
                true => (*name).to_owned(),
                false => format!("{name}({inside})"),
            }
        }
        other => format!("{other:?}"),
    }
}

fn first(fields: Items<'_>) -> Value<'_> {
    let first = fields.iter().next().expect("a field");
    first.expect("a value")
}

fn fields_of(fields: Items<'_>, names: &str) -> String {
    let output = names.split_whitespace().zip(fields.iter());
    let output = output.filter_map(|(name, value)| match value.expect("a value") {
        Value::Null | Value::Boolean(false) => None,
        Value::Boolean(true) => Some(name.to_owned()),
        value => Some(text(&value)),
    });
    output.collect::<Vec<_>>().join(",")
}

fn list(items: impl Iterator<Item = String>) -> String {
    format!("[{}]", items.collect::<Vec<_>>().join(","))
}
