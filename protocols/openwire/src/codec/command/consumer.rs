// SPDX-License-Identifier: Apache-2.0
//! Commands about consumers, deliveries and acknowledgements.

use std::sync::Arc;

use super::{Header, Object};
use crate::codec::id::{BrokerId, ConnectionId, ConsumerId, Destination, MessageId, TransactionId};
use crate::codec::malformed::Malformed;
use crate::codec::message::Message;
use crate::codec::reader::Reader;
use crate::codec::structure::{Field, Structure, byte_enum, structures};
use crate::codec::throwable::Throwable;
use crate::codec::writer::Writer;

byte_enum! {
    /// What a [`MessageAck`] reports about its messages.
    AckType {
        /// They reached the application but are not consumed; the prefetch window grows.
        Delivered = 0,
        /// They cannot be processed, and are to be dead-lettered.
        Poison = 1,
        /// They are consumed.
        #[default]
        Standard = 2,
        /// The client delivers them again by itself.
        Redelivered = 3,
        /// The last message alone is consumed.
        Individual = 4,
        /// They do not match a durable subscription's selector.
        Unmatched = 5,
        /// They expired at the client.
        Expired = 6,
    }
}

structures! {
    /// Opens a consumer or a browser.
    ConsumerInfo = 5 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The consumer's id.
        consumer_id: ConsumerId as cached,
        /// Whether it only browses.
        browser: bool,
        /// The destination.
        destination: Option<Destination> as cached,
        /// The most unacknowledged messages; with 0, the client sends a [`MessagePull`] for each.
        prefetch_size: i32,
        /// How many messages of a topic may wait for a slow consumer.
        maximum_pending_message_limit: i32,
        /// A hint about the broker's threads.
        dispatch_async: bool,
        /// The JMS selector.
        selector: Option<Arc<str>>,
        /// The client id of a durable subscription, in advisories.
        client_id: Option<Arc<str>> [since 10],
        /// The name of a durable subscription.
        subscription_name: Option<Arc<str>>,
        /// Whether messages from the same connection are left out.
        no_local: bool,
        /// Whether the consumer wants all messages of the queue.
        exclusive: bool,
        /// Whether it wants messages from before it subscribed.
        retroactive: bool,
        /// Its priority among the queue's consumers.
        priority: i8,
        /// The brokers of a network that the command has passed.
        broker_path: Option<Box<[BrokerId]>>,
        /// The filter of a network bridge.
        additional_predicate: Option<Object> as nested,
        /// Whether a network bridge consumes.
        network_subscription: bool,
        /// Whether the client acknowledges in batches.
        optimized_acknowledge: bool,
        /// Whether the client acknowledges each message separately.
        no_range_acks: bool,
        /// The consumers for which a network bridge subscribes.
        network_consumer_path: Option<Box<[ConsumerId]>> [since 4],
    }

    /// Deletes a durable subscription.
    RemoveSubscriptionInfo = 9 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The connection.
        connection_id: Option<ConnectionId> as cached,
        /// The subscription's name.
        subscription_name: Option<Arc<str>>,
        /// Its client id.
        client_id: Option<Arc<str>>,
    }

    /// From a broker, closes a consumer or sets its prefetch size. From a client, restores the prefetch size after a failover.
    ConsumerControl = 17 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The consumer's destination.
        destination: Option<Destination> as nested [since 6],
        /// Whether the consumer is to close.
        close: bool,
        /// The consumer.
        consumer_id: ConsumerId as nested,
        /// The new prefetch size.
        prefetch: i32,
        /// Unused by current clients.
        flush: bool [since 2],
        /// Unused by current clients.
        start: bool [since 2],
        /// Unused by current clients.
        stop: bool [since 2],
    }

    /// Asks for one message, for a consumer with a prefetch size of 0. From version 2.
    MessagePull = 20 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The consumer.
        consumer_id: ConsumerId as cached,
        /// Its destination.
        destination: Option<Destination> as cached,
        /// How long to wait for a message, in milliseconds: 0 for ever, −1 not at all.
        timeout: i64,
        /// Unused by current clients.
        correlation_id: Option<Arc<str>> [since 3],
        /// Unused by current clients.
        message_id: Option<MessageId> as nested [since 3],
    }

    /// Delivers a message.
    MessageDispatch = 21 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The consumer.
        consumer_id: ConsumerId as cached,
        /// The destination, which the client repeats in its acknowledgement.
        destination: Option<Destination> as cached,
        /// The message; `None` ends a browse or a pull.
        message: Option<Message> as nested,
        /// The number of earlier deliveries.
        redelivery_counter: i32,
    }

    /// Acknowledges a range of messages, in the order of their dispatch.
    MessageAck = 22 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The destination.
        destination: Option<Destination> as cached,
        /// The transaction to which the acknowledgement belongs.
        transaction_id: Option<TransactionId> as cached,
        /// The consumer.
        consumer_id: ConsumerId as cached,
        /// What happened to the messages.
        ack_type: AckType,
        /// The first message of the range, if the client names it.
        first_message_id: Option<MessageId> as nested,
        /// The last message of the range.
        last_message_id: Option<MessageId> as nested,
        /// The number of messages in the range.
        message_count: i32,
        /// The reason for [`AckType::Poison`].
        poison_cause: Option<Throwable> [since 7],
    }

    /// Tells a backup broker about a dispatch. Obsolete.
    MessageDispatchNotification = 90 {
        /// The command's number, and whether it needs a response.
        header: Header,
        /// The consumer.
        consumer_id: Option<ConsumerId> as cached,
        /// The destination.
        destination: Option<Destination> as cached,
        /// The number of the dispatch.
        delivery_sequence_id: i64,
        /// The message.
        message_id: Option<MessageId> as nested,
    }
}

/// Limits how far messages and subscriptions travel in a network of brokers.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct NetworkBridgeFilter {
    /// The broker at the other end of the bridge.
    pub network_broker_id: Option<BrokerId>,
    /// The most hops of a message.
    pub message_ttl: i32,
    /// The most hops of a subscription. Before version 10 it equals `message_ttl`.
    pub consumer_ttl: i32,
}

impl NetworkBridgeFilter {
    /// The type id on the wire.
    pub const TYPE_ID: u8 = 91;
}

/// The only structure whose fields changed their order between versions.
impl Structure for NetworkBridgeFilter {
    fn type_id(&self) -> u8 {
        Self::TYPE_ID
    }

    fn read_fields(type_id: u8, reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        if type_id != Self::TYPE_ID {
            return Err(Malformed::Type(type_id));
        }
        if reader.version() < 10 {
            let ttl = i32::read(reader)?;
            return Ok(Self {
                network_broker_id: reader.cached()?,
                message_ttl: ttl,
                consumer_ttl: ttl,
            });
        }
        Ok(Self {
            network_broker_id: reader.cached()?,
            message_ttl: i32::read(reader)?,
            consumer_ttl: i32::read(reader)?,
        })
    }

    fn write_fields(&self, writer: &mut Writer<'_>) {
        if writer.version() < 10 {
            self.message_ttl.write(writer);
            writer.cached(&self.network_broker_id);
        } else {
            writer.cached(&self.network_broker_id);
            self.message_ttl.write(writer);
            self.consumer_ttl.write(writer);
        }
    }
}
