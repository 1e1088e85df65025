// SPDX-License-Identifier: Apache-2.0
//! Names, routing types and settings of addresses and queues.

pub mod name;
pub mod queue_options;
pub mod routing_type;
pub mod settings;
#[doc(hidden)]
pub mod stamps;
pub mod subscription_name;
