// SPDX-License-Identifier: Apache-2.0
//! The typed values of the wire protocols, each encoded and decoded once for the engine and the protocols.

pub mod amqp;
pub mod core;
#[doc(hidden)]
pub mod put;
