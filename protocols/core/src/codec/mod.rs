// SPDX-License-Identifier: Apache-2.0
//! Encodes and decodes the packets of all protocol versions. It knows neither the engine nor the state of a connection.
//!
//! ```text
//! bytes ─▶ frame (length, type, channel) ─▶ packet (the table) ─▶ packet/… (one file per subject)
//!                                              │                     └─ field · transport · xid
//!                                              └─ Send, Receive ─▶ message ─▶ head
//!                                                                     └─ body (text, map, stream …)
//! ```
//! A packet is declared as its fields in wire order, and the type of a field determines its encoding. Strings and typed
//! properties come from [`hind_model::value::core`]. A message's body and head are slices of the input, and its properties
//! are decoded on demand. Every length is checked against the rest of its frame before it is used.

pub mod announcement;
mod body;
pub(crate) mod connect;
mod dialect;
mod field;
mod frame;
mod head;
pub mod hornetq;
mod kind;
mod malformed;
mod message;
pub mod packet;
mod transport;
mod version;
mod xid;

pub use body::{
    Body, Element, Stream, StreamBuilder, kind as message_kind, object_body, text_body,
};
pub use dialect::Dialect;
pub use field::{Form, Since, Splice, Trailing};
pub use frame::{Frame, channel};
pub use head::{Head, HeadBuilder};
pub use hind_model::uuid::Uuid;
pub use hind_model::value::core::{Properties, PropertiesBuilder, SimpleString, Utf16, Value};
pub use kind::Kind;
pub use malformed::Malformed;
pub use message::Message;
pub use packet::Packet;
pub use transport::{NETTY_CONNECTOR_FACTORY, NamedParameter, Parameter, TransportConfiguration};
pub use version::{Layout, Version};
pub use xid::Xid;
