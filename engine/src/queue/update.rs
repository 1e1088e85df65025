// SPDX-License-Identifier: Apache-2.0
//! Changing a queue that is there.

use std::sync::Arc;

use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;

/// What is to be another about a queue; `None`: nothing, it stays as it is.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct QueueUpdate {
    /// Its routing type, which its address must have.
    pub routing: Option<RoutingType>,
    /// What enters from now on; empty: everything.
    pub filter: Option<Arc<str>>,
    /// Who it is said to belong to.
    pub user: Option<Arc<str>>,
    /// The rest.
    pub options: QueueOptionsOverrides,
}
