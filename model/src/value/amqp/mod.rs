// SPDX-License-Identifier: Apache-2.0
//! The AMQP 1.0 type system [AMQP 1].
//!
//! The AMQP protocol builds its frames on these types. [`Message`](crate::message::Message) uses them to read properties
//! from the stored encoding of a message.

mod cursor;
mod decoder;
pub mod descriptor;
mod encoder;
mod malformed;
pub mod raw;

pub use cursor::Cursor;
pub use decoder::{Array, Described, Items, Map, Value};
pub use descriptor::Descriptor;
pub use encoder::Encoder;
pub use malformed::Malformed;
