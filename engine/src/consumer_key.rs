// SPDX-License-Identifier: Apache-2.0
//! The broker-wide identifier of a consumer.

use hind_model::id::{ConnectionId, ConsumerId};

/// Identifies a consumer across all connections.
pub type ConsumerKey = (ConnectionId, ConsumerId);
