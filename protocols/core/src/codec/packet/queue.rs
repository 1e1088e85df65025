// SPDX-License-Identifier: Apache-2.0
//! Packets that create, delete and query queues.

use crate::codec::field::{Form, Trailing, body, open_body};
use crate::codec::{Kind, SimpleString};

/// No routing type is specified. The others are 0 for multicast and 1 for anycast.
pub const ROUTING_UNSET: i8 = -1;

open_body! {
    /// The options of a new queue. A null option is taken from the address settings. Older clients send fewer.
    QueueOptions {
        /// All messages go to one consumer.
        exclusive: Option<bool>,
        /// A newer message replaces an older one.
        last_value: Option<bool>,
        /// The property that holds the last-value key.
        last_value_key: Option<SimpleString>,
        /// Consuming a message does not remove it.
        non_destructive: Option<bool>,
        /// The number of consumers that dispatch waits for.
        consumers_before_dispatch: Option<i32>,
        /// How long dispatch waits for them at most, in ms.
        delay_before_dispatch: Option<i64>,
        /// Message groups are reassigned when a consumer is added.
        group_rebalance: Option<bool>,
        /// The number of buckets for message groups; −1: no limit.
        group_buckets: Option<i32>,
        /// The queue is deleted when it has no consumers.
        auto_delete: Option<bool>,
        /// The delay before that deletion, in ms.
        auto_delete_delay: Option<i64>,
        /// The most messages that the queue may hold to be deleted.
        auto_delete_message_count: Option<i64>,
        /// The property that marks the first message of a group.
        group_first_key: Option<SimpleString>,
        /// The size of a ring queue, in messages; −1: not a ring queue.
        ring_size: Option<i64>,
        /// Messages are routed to it.
        enabled: Option<bool>,
        /// Dispatch pauses while message groups are reassigned.
        group_rebalance_pause_dispatch: Option<bool>,
    }
}

body! {
    /// What the second form of [`CreateQueue`] adds.
    QueueDetails {
        /// The client library creates it automatically, not at the application's request.
        auto_created: bool,
        /// 0 multicast, 1 anycast, or [`ROUTING_UNSET`].
        routing_type: i8,
        /// The maximum number of consumers; −1: no limit.
        consumers_max: i32,
        /// The queue is purged when its last consumer closes.
        purge_on_no_consumers: bool,
        /// The remaining queue options.
        options: QueueOptions,
    }

    /// Creates a queue.
    CreateQueue {
        /// The address it is bound to.
        address: SimpleString,
        /// The name of the queue.
        name: SimpleString,
        /// The queue's filter.
        filter: Option<SimpleString>,
        /// It survives a restart.
        durable: bool,
        /// The queue is deleted with its connection.
        temporary: bool,
        /// The client waits for a response.
        requires_response: bool,
        /// The fields that a later form of the packet adds.
        details: Form<2, Box<QueueDetails>>,
    }

    /// The fields that the second form of [`CreateSharedQueue`] adds after `requires_response`.
    SharedQueueDetails {
        /// The maximum number of consumers; −1: no limit.
        consumers_max: Trailing<Option<i32>>,
        /// The queue is purged when its last consumer closes.
        purge_on_no_consumers: Trailing<Option<bool>>,
        /// The remaining queue options.
        options: QueueOptions,
    }

    /// Creates the queue of a shared subscription, unless it exists with the same address and filter.
    CreateSharedQueue {
        /// The address it is bound to.
        address: SimpleString,
        /// The name of the queue.
        name: SimpleString,
        /// The queue's filter.
        filter: Option<SimpleString>,
        /// It survives its last consumer, and a restart.
        durable: bool,
        /// 0 multicast, 1 anycast, or [`ROUTING_UNSET`].
        routing_type: Form<2, i8>,
        /// The client waits for a response.
        requires_response: bool,
        /// The fields that a later form of the packet adds.
        details: Form<2, Box<SharedQueueDetails>>,
    }

    /// Deletes a queue.
    DeleteQueue {
        /// The name of the queue.
        name: SimpleString,
    }

    /// Queries a queue.
    QueueQuery {
        /// The name of the queue.
        name: SimpleString,
    }

    /// The response to [`QueueQuery`].
    QueueQueryResponse {
        /// The queue exists.
        exists: bool,
        /// It survives a restart.
        durable: bool,
        /// The queue is deleted with its connection.
        temporary: bool,
        /// How many consumers it has.
        consumer_count: i32,
        /// How many messages it has.
        message_count: i64,
        /// The queue's filter.
        filter: Option<SimpleString>,
        /// The address it is bound to.
        address: Option<SimpleString>,
        /// The name of the queue.
        name: Option<SimpleString>,
        /// The setting `auto-create-queues`.
        auto_create_queues: Form<2, bool>,
        /// The fields that a later form of the packet adds.
        details: Form<3, Box<QueueReport>>,
    }

    /// What the third form of [`QueueQueryResponse`] adds.
    QueueReport {
        /// The queue was auto-created.
        auto_created: bool,
        /// The queue is purged when its last consumer closes.
        purge_on_no_consumers: bool,
        /// 0 multicast, 1 anycast.
        routing_type: i8,
        /// The maximum number of consumers; −1: no limit.
        consumers_max: i32,
        /// The remaining queue options.
        options: QueueReportOptions,
    }
}

open_body! {
    /// The options of a queue, or the defaults if it does not exist. Older brokers send fewer.
    QueueReportOptions {
        /// All messages go to one consumer.
        exclusive: Option<bool>,
        /// A newer message replaces an older one.
        last_value: Option<bool>,
        /// The initial credit of its consumers, in bytes.
        default_consumer_window_size: Option<i32>,
        /// The property that holds the last-value key.
        last_value_key: Option<SimpleString>,
        /// Consuming a message does not remove it.
        non_destructive: Option<bool>,
        /// The number of consumers that dispatch waits for.
        consumers_before_dispatch: Option<i32>,
        /// How long dispatch waits for them at most, in ms.
        delay_before_dispatch: Option<i64>,
        /// Message groups are reassigned when a consumer is added.
        group_rebalance: Option<bool>,
        /// The number of buckets for message groups; −1: no limit.
        group_buckets: Option<i32>,
        /// The queue is deleted when it has no consumers.
        auto_delete: Option<bool>,
        /// The delay before that deletion, in ms.
        auto_delete_delay: Option<i64>,
        /// The most messages that the queue may hold to be deleted.
        auto_delete_message_count: Option<i64>,
        /// The property that marks the first message of a group.
        group_first_key: Option<SimpleString>,
        /// The size of a ring queue, in messages; −1: not a ring queue.
        ring_size: Option<i64>,
        /// Messages are routed to it.
        enabled: Option<bool>,
        /// Dispatch pauses while message groups are reassigned.
        group_rebalance_pause_dispatch: Option<bool>,
        /// The queue is defined in broker.xml.
        configuration_managed: Option<bool>,
    }
}

impl CreateQueue {
    /// The packet type that the fields present require.
    pub(super) const fn kind(&self) -> Kind {
        if self.details.0.is_some() {
            Kind::CreateQueueV2
        } else {
            Kind::CreateQueue
        }
    }
}

impl CreateSharedQueue {
    /// The packet type that the fields present require.
    pub(super) const fn kind(&self) -> Kind {
        if self.routing_type.0.is_some() {
            Kind::CreateSharedQueueV2
        } else {
            Kind::CreateSharedQueue
        }
    }
}

impl QueueQueryResponse {
    /// Removes the fields that `form` lacks. A client accepts only the form of its version.
    #[must_use]
    pub fn in_form(mut self, form: u8) -> Self {
        self.auto_create_queues.limit(form);
        self.details.limit(form);
        self
    }

    /// The packet type that the fields present require.
    pub(super) fn kind(&self) -> Kind {
        match self.auto_create_queues.number().max(self.details.number()) {
            1 => Kind::QueueQueryResponse,
            2 => Kind::QueueQueryResponseV2,
            _ => Kind::QueueQueryResponseV3,
        }
    }
}
