// SPDX-License-Identifier: Apache-2.0
//! The message: a command when a producer sends it, and a nested structure when the broker dispatches it.

use std::sync::Arc;

use bytes::Bytes;

use super::command::{Header, Object};
use super::id::{BrokerId, ConsumerId, Destination, MessageId, ProducerId, TransactionId};
use super::malformed::Malformed;
use super::reader::Reader;
use super::structure::{Field, Structure, read_field, write_field};
use super::writer::Writer;

/// The type of a message's body, with its type id.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum MessageKind {
    /// No body.
    #[default]
    Plain = 23,
    /// Raw bytes.
    Bytes = 24,
    /// A [`Map`](super::primitive::Map).
    Map = 25,
    /// A serialised Java object.
    Object = 26,
    /// A sequence of [`Value`](super::primitive::Value)s.
    Stream = 27,
    /// A 32-bit length and [`modified_utf8`](super::modified_utf8).
    Text = 28,
    /// A reference to data outside the broker; see [`Blob`]. From version 3.
    Blob = 29,
}

impl MessageKind {
    /// The kind with this type id, if it is that of a message.
    pub fn of(type_id: u8) -> Option<Self> {
        Some(match type_id {
            23 => Self::Plain,
            24 => Self::Bytes,
            25 => Self::Map,
            26 => Self::Object,
            27 => Self::Stream,
            28 => Self::Text,
            29 => Self::Blob,
            _ => return None,
        })
    }
}

/// The additional fields of a [`MessageKind::Blob`].
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Blob {
    /// Where the data is.
    pub remote_url: Option<Arc<str>>,
    /// Its media type.
    pub mime_type: Option<Arc<str>>,
    /// Whether the broker is to delete the data once the message is consumed.
    pub deleted_by_broker: bool,
}

/// A message of any kind. The fields are in wire order; times are milliseconds since 1970, and 0 if unset.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Message {
    /// The type of the body.
    pub kind: MessageKind,
    /// The command's number, and whether the producer waits for a response.
    pub header: Header,
    /// The producer.
    pub producer_id: Option<ProducerId>,
    /// `JMSDestination`.
    pub destination: Option<Destination>,
    /// The transaction in which the message is sent.
    pub transaction_id: Option<TransactionId>,
    /// The destination before the broker moved the message.
    pub original_destination: Option<Destination>,
    /// `JMSMessageID`.
    pub message_id: Option<MessageId>,
    /// The transaction before the broker moved the message.
    pub original_transaction_id: Option<TransactionId>,
    /// `JMSXGroupID`.
    pub group_id: Option<Arc<str>>,
    /// `JMSXGroupSeq`.
    pub group_sequence: i32,
    /// `JMSCorrelationID`.
    pub correlation_id: Option<Arc<str>>,
    /// `JMSDeliveryMode`.
    pub persistent: bool,
    /// `JMSExpiration`.
    pub expiration: i64,
    /// `JMSPriority`.
    pub priority: i8,
    /// `JMSReplyTo`.
    pub reply_to: Option<Destination>,
    /// `JMSTimestamp`.
    pub timestamp: i64,
    /// `JMSType`.
    pub jms_type: Option<Arc<str>>,
    /// The body, in the form of its `kind`.
    pub content: Option<Bytes>,
    /// The properties as an unchecked [`Map`](super::primitive::Map).
    pub properties: Option<Bytes>,
    /// The subject of an advisory message.
    pub data_structure: Option<Object>,
    /// The only consumer that is to receive the message.
    pub target_consumer_id: Option<ConsumerId>,
    /// Whether `content` is a zlib stream. For [`MessageKind::Bytes`], the 32-bit inflated length precedes the stream.
    pub compressed: bool,
    /// The number of earlier deliveries.
    pub redelivery_counter: i32,
    /// The brokers of a network that the message has passed.
    pub broker_path: Option<Box<[BrokerId]>>,
    /// Unused by current clients.
    pub arrival: i64,
    /// `JMSXUserID`.
    pub user_id: Option<Arc<str>>,
    /// Whether a network bridge forwarded the message.
    pub received_by_bridge: bool,
    /// Whether the broker may discard the message. From version 2.
    pub droppable: bool,
    /// The brokers of a cluster. From version 3.
    pub cluster: Option<Box<[BrokerId]>>,
    /// When the broker received the message. From version 3.
    pub broker_in_time: i64,
    /// When the broker dispatched the message. From version 3.
    pub broker_out_time: i64,
    /// `JMSXGroupFirstForConsumer`. From version 10.
    pub group_first_for_consumer: bool,
    /// Present if `kind` is [`MessageKind::Blob`].
    pub blob: Option<Box<Blob>>,
}

impl Message {
    /// Reads the fields before the content.
    pub(super) fn read_head(type_id: u8, reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self {
            kind: MessageKind::of(type_id).ok_or(Malformed::Type(type_id))?,
            header: Field::read(reader)?,
            producer_id: reader.cached()?,
            destination: reader.cached()?,
            transaction_id: reader.cached()?,
            original_destination: reader.cached()?,
            message_id: reader.nested()?,
            original_transaction_id: reader.cached()?,
            group_id: reader.string()?,
            group_sequence: Field::read(reader)?,
            correlation_id: reader.string()?,
            persistent: reader.flag()?,
            expiration: reader.long()?,
            priority: Field::read(reader)?,
            reply_to: reader.nested()?,
            timestamp: reader.long()?,
            jms_type: reader.string()?,
            ..Self::default()
        })
    }

    /// Reads the fields after the content.
    pub(super) fn read_tail(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        self.properties = Field::read(reader)?;
        self.data_structure = reader.nested()?;
        self.target_consumer_id = reader.cached()?;
        self.compressed = reader.flag()?;
        self.redelivery_counter = Field::read(reader)?;
        self.broker_path = Field::read(reader)?;
        self.arrival = reader.long()?;
        self.user_id = reader.string()?;
        self.received_by_bridge = reader.flag()?;
        self.droppable = read_field!(reader[2]);
        self.cluster = read_field!(reader[3]);
        self.broker_in_time = read_field!(reader[3]);
        self.broker_out_time = read_field!(reader[3]);
        self.group_first_for_consumer = read_field!(reader[10]);
        if self.kind == MessageKind::Blob {
            self.blob = Some(Box::new(Blob {
                remote_url: reader.string()?,
                mime_type: reader.string()?,
                deleted_by_broker: reader.flag()?,
            }));
        }
        Ok(())
    }

    fn write_head(&self, writer: &mut Writer<'_>) {
        self.header.write(writer);
        writer.cached(&self.producer_id);
        writer.cached(&self.destination);
        writer.cached(&self.transaction_id);
        writer.cached(&self.original_destination);
        writer.nested(&self.message_id);
        writer.cached(&self.original_transaction_id);
        self.group_id.write(writer);
        self.group_sequence.write(writer);
        self.correlation_id.write(writer);
        self.persistent.write(writer);
        self.expiration.write(writer);
        self.priority.write(writer);
        writer.nested(&self.reply_to);
        self.timestamp.write(writer);
        self.jms_type.write(writer);
    }

    fn write_tail(&self, writer: &mut Writer<'_>) {
        self.properties.write(writer);
        writer.nested(&self.data_structure);
        writer.cached(&self.target_consumer_id);
        self.compressed.write(writer);
        self.redelivery_counter.write(writer);
        self.broker_path.write(writer);
        self.arrival.write(writer);
        self.user_id.write(writer);
        self.received_by_bridge.write(writer);
        write_field!(&self.droppable, writer[2]);
        write_field!(&self.cluster, writer[3]);
        write_field!(&self.broker_in_time, writer[3]);
        write_field!(&self.broker_out_time, writer[3]);
        write_field!(&self.group_first_for_consumer, writer[10]);
        if self.kind == MessageKind::Blob {
            let blob = self.blob.as_deref();
            writer.string(blob.and_then(|blob| blob.remote_url.as_deref()));
            writer.string(blob.and_then(|blob| blob.mime_type.as_deref()));
            writer.flag(blob.is_some_and(|blob| blob.deleted_by_broker));
        }
    }
}

impl Structure for Message {
    fn type_id(&self) -> u8 {
        self.kind as u8
    }

    fn read_fields(type_id: u8, reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut message = Self::read_head(type_id, reader)?;
        message.content = Field::read(reader)?;
        message.read_tail(reader)?;
        Ok(message)
    }

    fn write_fields(&self, writer: &mut Writer<'_>) {
        self.write_head(writer);
        writer.content(&self.content);
        self.write_tail(writer);
    }
}
