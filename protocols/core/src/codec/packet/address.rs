// SPDX-License-Identifier: Apache-2.0
//! Packets that create and query addresses.

use crate::codec::field::{Form, body};
use crate::codec::{Kind, SimpleString};

body! {
    /// Creates an address, unless it exists.
    CreateAddress {
        /// The name of the address.
        address: SimpleString,
        /// 0 multicast, 1 anycast.
        routing_types: Vec<i8>,
        /// The client waits for a response.
        requires_response: bool,
        /// The client library creates it automatically, not at the application's request.
        auto_created: bool,
    }

    /// Queries an address and its queues.
    BindingQuery {
        /// The name of the address.
        address: SimpleString,
    }

    /// The response to [`BindingQuery`].
    BindingQueryResponse {
        /// The address exists.
        exists: bool,
        /// The queues bound to it.
        queues: Vec<SimpleString>,
        /// The setting `auto-create-queues`.
        auto_create_queues: Form<2, bool>,
        /// The setting `auto-create-addresses`.
        auto_create_addresses: Form<3, bool>,
        /// The defaults for its queues.
        defaults: Form<4, Box<QueueDefaults>>,
        /// Its routing types.
        routing: Form<5, SupportedRouting>,
    }

    /// The queue defaults in the settings of an address.
    QueueDefaults {
        /// The queue is purged when its last consumer closes.
        purge_on_no_consumers: bool,
        /// The maximum number of consumers; −1: no limit.
        consumers_max: i32,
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
    }

    /// The routing types of an address. Both are false if it does not exist.
    SupportedRouting {
        /// Every queue gets a copy.
        multicast: bool,
        /// One queue gets the message.
        anycast: bool,
    }
}

impl BindingQueryResponse {
    /// Removes the fields that `form` lacks. A client accepts only the form of its version.
    #[must_use]
    pub fn in_form(mut self, form: u8) -> Self {
        self.auto_create_queues.limit(form);
        self.auto_create_addresses.limit(form);
        self.defaults.limit(form);
        self.routing.limit(form);
        self
    }

    /// The packet type that the fields present require.
    pub(super) fn kind(&self) -> Kind {
        let form = self
            .auto_create_queues
            .number()
            .max(self.auto_create_addresses.number())
            .max(self.defaults.number())
            .max(self.routing.number());
        match form {
            1 => Kind::BindingQueryResponse,
            2 => Kind::BindingQueryResponseV2,
            3 => Kind::BindingQueryResponseV3,
            4 => Kind::BindingQueryResponseV4,
            _ => Kind::BindingQueryResponseV5,
        }
    }
}
