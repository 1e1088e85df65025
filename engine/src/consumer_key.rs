// SPDX-License-Identifier: Apache-2.0
//! The broker-wide identifier of a consumer.

use hind_model::id::{ConnectionId, ConsumerId};

/// A consumer's name in the whole broker.
pub type ConsumerKey = (ConnectionId, ConsumerId);
