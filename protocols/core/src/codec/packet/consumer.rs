// SPDX-License-Identifier: Apache-2.0
//! Packets of consumers: creation, credit, deliveries and acknowledgements.

use bytes::Bytes;

use crate::codec::field::{Since, body};
use crate::codec::{Head, Message, SimpleString};

body! {
    /// Opens a consumer.
    CreateConsumer {
        /// The id that the client gives the consumer within its session, from 0 on.
        id: i64,
        /// The queue, or `address::queue`.
        queue: SimpleString,
        /// The consumer's filter.
        filter: Option<SimpleString>,
        /// The consumer is a browser: messages stay on the queue.
        browse_only: bool,
        /// The client waits for a response, which is that to a queue query.
        requires_response: bool,
        /// Consumers with a higher priority are served first.
        priority: Since<130, i32>,
    }

    /// Closes a consumer.
    CloseConsumer {
        /// The consumer.
        consumer_id: i64,
    }

    /// Grants credit to a consumer.
    ConsumerCredits {
        /// The consumer.
        consumer_id: i64,
        /// Additional credit, in bytes of frames; −1: unlimited; 0: the remaining credit is withdrawn.
        credits: i32,
    }

    /// Asks for all available messages, followed by a marker message.
    ForceDelivery {
        /// The consumer.
        consumer_id: i64,
        /// The number that the marker carries.
        sequence: i64,
    }

    /// Acknowledges one message, or all messages up to it in the order of delivery.
    Acknowledge {
        /// The consumer.
        consumer_id: i64,
        /// The id of the message.
        message_id: i64,
        /// The client waits for a response.
        requires_response: bool,
    }

    /// The client found a message expired. There is no response.
    Expired {
        /// The consumer.
        consumer_id: i64,
        /// The id of the message.
        message_id: i64,
    }

    /// Delivers a message.
    Receive {
        /// The message.
        message: Message,
        /// The consumer.
        consumer_id: i64,
        /// The number of this delivery attempt, from 1 on; 0 for browsers.
        delivery_count: i32,
    }

    /// Begins the delivery of a large message. Its body follows in [`ReceiveContinuation`] packets.
    ReceiveLarge {
        /// The consumer.
        consumer_id: i64,
        /// The number of this delivery attempt, from 1 on.
        delivery_count: i32,
        /// The total size of the parts that follow, in bytes.
        size: i64,
        /// The header fields and properties.
        head: Head,
    }

    /// A part of the body of a large message.
    ReceiveContinuation {
        /// The bytes.
        body: Bytes,
        /// More parts follow.
        continues: bool,
        /// The consumer.
        consumer_id: i64,
    }
}
