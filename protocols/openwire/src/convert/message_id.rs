// SPDX-License-Identifier: Apache-2.0
//! The id of a message: its text in the engine, and the structure that a consumer gets.
//!
//! A client compares only the producer and the sequence number, and a `failover:` client discards a message if it has seen
//! that pair. So the pair must be the same in every delivery of a message, and differ between messages.

use std::fmt::Write;
use std::sync::Arc;

use hind_model::history::stream;
use hind_model::message::properties::NATIVE_MESSAGE_ID;
use hind_model::message::{Message, Value};

use super::header;
use crate::codec::{MessageId, ProducerId};

/// The first wire format version in which an id has a text of its own.
const TEXT_VIEW_SINCE: u8 = 10;
/// Older Java clients cannot track a sequence number above this.
const SEQUENCE_MAX: u64 = i32::MAX as u64;
const FNV_PRIME: i64 = 0x100_0000_01b3;

/// The producer and the sequence number as the Java client prints them, if the id has a producer.
pub(super) fn key(id: &MessageId) -> Option<String> {
    let producer = id.producer_id.as_ref()?;
    let mut key = String::with_capacity(producer.connection_id.len() + 24);
    write!(key, "{producer}:{}", id.producer_sequence_id).ok()?;
    Some(key)
}

/// Parses `connection:session:producer`.
pub(super) fn parse_producer(text: &str) -> Option<ProducerId> {
    let (rest, value) = split_number(text)?;
    let (connection_id, session_id) = split_number(rest)?;
    Some(ProducerId {
        connection_id: connection_id.into(),
        value,
        session_id,
    })
}

fn split_number(text: &str) -> Option<(&str, i64)> {
    let (rest, number) = text.rsplit_once(':')?;
    Some((rest, number.parse().ok()?))
}

/// The id that the producer gave the message, if it came over OpenWire. `key` is the stored [`key`].
///
/// A client of another protocol that sends a received message on copies that property, but it sends a new message.
pub(super) fn of_producer(message: &Message, key: Option<&str>) -> Option<MessageId> {
    let is_own = || message.user_id.as_deref() == key || is_from_artemis(message);
    let key = key.filter(|_| message.original.is_none() && is_own())?;
    let (producer, producer_sequence_id) = split_number(key)?;
    Some(MessageId {
        producer_id: Some(parse_producer(producer)?),
        producer_sequence_id,
        ..MessageId::default()
    })
}

/// Whether Artemis has received the message over OpenWire. It gives such a message a second id, for the other protocols.
fn is_from_artemis(message: &Message) -> bool {
    message.properties.get(header::COMMAND_ID).is_some()
}

/// The id for a consumer: the producer's, or else one that is made from the engine's.
///
/// A copy gets the latter as well, because one queue may receive several copies of a message: the dead letters of all
/// subscriptions, for example. Its text stays the `JMSMessageID` that the producer saw.
pub(super) fn for_consumer(
    message: &Message,
    of_producer: Option<MessageId>,
    broker_id: &str,
    version: u8,
) -> MessageId {
    if let Some(id) = of_producer.filter(|_| version < TEXT_VIEW_SINCE || !message.is_copy()) {
        return id;
    }
    MessageId {
        text_view: text(message),
        producer_id: Some(ProducerId {
            connection_id: ["ID:", broker_id, ":-1"].concat().into(),
            value: (message.id.0 / SEQUENCE_MAX).cast_signed(),
            session_id: -1,
        }),
        producer_sequence_id: (message.id.0 % SEQUENCE_MAX).cast_signed(),
        broker_sequence_id: 0,
    }
}

/// Replaces the id of a message from a stream by one that is made from its offset and `reader`, which names the broker and the
/// consumer. The client then discards what that consumer gets again after a failover, but not what another one has read.
pub(crate) fn set_of_stream(id: &mut MessageId, message: &Message, reader: &Arc<str>) {
    let Some(Value::Long(offset)) = message.properties.get(stream::OFFSET) else {
        return;
    };
    id.text_view = id.text_view.take().or_else(|| key(id).map(Arc::from));
    id.producer_id = Some(ProducerId {
        connection_id: Arc::clone(reader),
        value: offset / SEQUENCE_MAX.cast_signed(),
        session_id: -1,
    });
    id.producer_sequence_id = offset % SEQUENCE_MAX.cast_signed();
}

/// Makes the id of a message distinct for the consumers of `source`, and keeps its text.
///
/// A connection has one duplicate filter for each queue that its messages name. Those of a virtual topic name the topic, so the
/// client would discard a message from one of its queues after receiving it from another.
pub(super) fn qualify(id: &mut MessageId, source: &str, version: u8) {
    if version < TEXT_VIEW_SINCE {
        return;
    }
    id.text_view = id.text_view.take().or_else(|| key(id).map(Arc::from));
    if let Some(producer) = &mut id.producer_id {
        // A digest, because the id's length is limited. It must be the same on every broker.
        let mix = |digest: i64, byte| (digest ^ i64::from(byte)).wrapping_mul(FNV_PRIME);
        producer.session_id ^= source.bytes().fold(FNV_PRIME, mix);
    }
}

/// The sender's id for the message. That of AMQP names its type, so that a reply can repeat it as its correlation id.
fn text(message: &Message) -> Option<Arc<str>> {
    if message.original.is_none() {
        let key = message.properties.text(header::MESSAGE_ID);
        let key = key.filter(|_| is_from_artemis(message));
        return key.map(Arc::from).or_else(|| message.user_id.clone());
    }
    match message.properties.text(NATIVE_MESSAGE_ID) {
        Some(id) => Some(id.into()),
        None => message.native_id().map(Arc::from),
    }
}
