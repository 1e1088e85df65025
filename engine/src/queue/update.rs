// SPDX-License-Identifier: Apache-2.0
//! Changes to an existing queue.

use std::sync::Arc;

use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;

/// The changes to apply to a queue. `None` leaves a setting as it is.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct QueueUpdate {
    /// The routing type, which the address must support.
    pub routing: Option<RoutingType>,
    /// The filter for future messages; empty: no filter.
    pub filter: Option<Arc<str>>,
    /// The user that owns the queue.
    pub user: Option<Arc<str>>,
    /// The other options.
    pub options: QueueOptionsOverrides,
}
