// SPDX-License-Identifier: Apache-2.0
//! The filters by which a source reads a history as a stream. They are RabbitMQ's, and one for the consumer's name.

use bytes::BytesMut;
use hind_model::event::Refusal;
use hind_model::history::stream::{self, Start, StreamOptions};
use hind_model::selector::{self, Selector};

use super::filter_expression;
use crate::codec::{Attach, Descriptor, Encoder, Source, Value};
use crate::convert;
use crate::filter::Filters;

/// A kind of filter that applies only to a stream.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Kind {
    Offset,
    Values,
    MatchUnfiltered,
    Consumer,
    Sql,
    Properties,
    ApplicationProperties,
}

/// The symbolic descriptors, and the numeric ones of AMQP Filter Expressions 1.0.
const KINDS: [(Kind, &str, Option<u64>); 7] = [
    (Kind::Offset, "rabbitmq:stream-offset-spec", None),
    (Kind::Values, "rabbitmq:stream-filter", None),
    (
        Kind::MatchUnfiltered,
        "rabbitmq:stream-match-unfiltered",
        None,
    ),
    (Kind::Consumer, stream::CONSUMER, None),
    (Kind::Sql, "amqp:sql-filter", Some(0x120)),
    (Kind::Properties, "amqp:properties-filter", Some(0x173)),
    (
        Kind::ApplicationProperties,
        "amqp:application-properties-filter",
        Some(0x174),
    ),
];

/// An entry of a filter set.
#[derive(Clone, Copy, Debug)]
struct Entry<'a> {
    kind: Kind,
    key: &'a str,
    /// The value as the client has sent it, which the reply repeats.
    sent: Value<'a>,
}

impl<'a> Entry<'a> {
    /// The entries that a stream applies. One without a descriptor is known by its key: to ignore it would consume the queue.
    fn all(source: &Source<'a>) -> impl Iterator<Item = Self> {
        let pairs = source.filter.iter().flat_map(convert::pairs);
        pairs.filter_map(|(key, sent)| {
            let descriptor = match sent {
                Value::Null => return None,
                Value::Described(described) => described.descriptor,
                _ => Descriptor::Name(key),
            };
            let (kind, ..) = KINDS.into_iter().find(|(_, name, code)| {
                descriptor == Descriptor::Name(name)
                    || code.map(Descriptor::Code) == Some(descriptor)
            })?;
            Some(Self { kind, key, sent })
        })
    }

    fn value(&self) -> Value<'a> {
        match self.sent {
            Value::Described(described) => described.value().unwrap_or(Value::Null),
            plain => plain,
        }
    }

    fn is_option(&self) -> bool {
        !matches!(
            self.kind,
            Kind::Sql | Kind::Properties | Kind::ApplicationProperties
        )
    }

    /// The error for a filter that is not what is expected.
    fn invalid(&self, why: &str) -> Refusal {
        let (_, name, _) = KINDS[self.kind as usize];
        Refusal::InvalidStream(format!("{name}: {why}"))
    }

    fn apply(&self, options: &mut StreamOptions) -> Result<(), Refusal> {
        let expected = |what| self.invalid(&format!("expected {what}"));
        match (self.kind, self.value()) {
            (Kind::Offset, Value::String(text) | Value::Symbol(text)) => {
                options.start = Start::parse(text)?
            }
            (Kind::Offset, value) => {
                let what = "a string, a timestamp or an integer that is not negative";
                options.start = start(value).ok_or_else(|| expected(what))?;
            }
            (Kind::Values, value) => {
                let what = "a string or a list of strings";
                options.filter = texts(value).ok_or_else(|| expected(what))?;
            }
            (Kind::MatchUnfiltered, Value::Boolean(is_set)) => options.match_unfiltered = is_set,
            (Kind::MatchUnfiltered, _) => return Err(expected("a boolean")),
            (Kind::Consumer, value) => {
                options.consumer = Some(text(value).ok_or_else(|| expected("a string"))?)
            }
            (Kind::Sql | Kind::Properties | Kind::ApplicationProperties, _) => {}
        }
        Ok(())
    }

    /// The selector for a filter expression.
    fn condition(&self) -> Result<String, Refusal> {
        let condition = match (self.kind, self.value()) {
            (Kind::Sql, Value::String(sql)) => filter_expression::of_sql(sql),
            (Kind::Sql, _) => Err("expected a string".to_owned()),
            (Kind::Properties, Value::Map(map)) => filter_expression::of_properties(&map),
            (_, Value::Map(map)) => filter_expression::of_application_properties(&map),
            _ => Err("expected a map".to_owned()),
        };
        let condition = condition.map_err(|why| self.invalid(&why))?;
        match Selector::parse(&condition) {
            Ok(_) => Ok(condition),
            Err(error) => Err(self.invalid(&error.reason.to_string())),
        }
    }
}

fn start(value: Value<'_>) -> Option<Start> {
    match value {
        Value::Timestamp(at) => Some(Start::Time(at.max(0).cast_unsigned())),
        Value::Ulong(offset) => Some(Start::Offset(offset)),
        Value::Float(_) | Value::Double(_) => None,
        _ => u64::try_from(convert::integer(&value)?)
            .ok()
            .map(Start::Offset),
    }
}

fn text(value: Value<'_>) -> Option<String> {
    match value {
        Value::String(text) | Value::Symbol(text) => Some(text.to_owned()),
        _ => None,
    }
}

fn texts(value: Value<'_>) -> Option<Vec<String>> {
    match value {
        Value::List(items) => items.iter().map(|it| text(it.ok()?)).collect(),
        Value::Array(items) => items.iter().map(|it| text(it.ok()?)).collect(),
        single => text(single).map(|it| vec![it]),
    }
}

/// The consumer's name among the properties of a link.
fn link_property<'a>(attach: &Attach<'a>) -> Option<Entry<'a>> {
    Some(Entry {
        kind: Kind::Consumer,
        key: stream::CONSUMER,
        sent: attach.properties?.get(stream::CONSUMER)?,
    })
}

/// Whether a link that consumes from `address` asks for a stream.
pub(super) fn is_requested(attach: &Attach<'_>, source: &Source<'_>, address: &str) -> bool {
    stream::split(address).is_some()
        || link_property(attach).is_some()
        || Entry::all(source).any(|it| it.is_option())
}

/// The engine's name for the stream. Filters take precedence over options in `address`.
///
/// # Errors
/// An option is invalid or repeated.
pub(super) fn name(
    attach: &Attach<'_>,
    source: &Source<'_>,
    address: &str,
) -> Result<String, Refusal> {
    let (address, options) = stream::split(address).unwrap_or((address, ""));
    let (mut options, mut seen) = (StreamOptions::parse(options)?, Vec::new());
    for entry in Entry::all(source)
        .filter(Entry::is_option)
        .chain(link_property(attach))
    {
        if seen.contains(&entry.kind) {
            return Err(entry.invalid("it is given twice"));
        }
        seen.push(entry.kind);
        entry.apply(&mut options)?;
    }
    Ok(options.name(address))
}

/// The selector that stands for the source's JMS selector and its filter expressions.
///
/// # Errors
/// One of them is invalid or has no equivalent.
pub(super) fn selector(source: &Source<'_>) -> Result<String, Refusal> {
    let own = Filters::of(source).selector.unwrap_or_default();
    let mut all = String::new();
    for entry in Entry::all(source).filter(|it| !it.is_option()) {
        let separator = if all.is_empty() { "" } else { " AND " };
        all.extend([separator, "(", &entry.condition()?, ")"]);
        if all.len() > selector::MAX_LENGTH {
            return Err(Refusal::LimitReached("size of the filters of one link"));
        }
    }
    let parsed = Selector::parse(own).map_err(|it| Refusal::InvalidSelector(it.to_string()))?;
    Ok(match parsed {
        None => all,
        Some(_) if all.is_empty() => own.to_owned(),
        Some(_) => format!("({own}) AND {all}"),
    })
}

/// Appends the filters of a stream as map entries, and returns the number of keys plus values.
pub(super) fn write_filters(source: &Source<'_>, out: &mut BytesMut) -> usize {
    let (mut out, mut count) = (Encoder::new(out), 0);
    for entry in Entry::all(source) {
        out.value(&Value::Symbol(entry.key));
        out.value(&entry.sent);
        count += 2;
    }
    count
}
