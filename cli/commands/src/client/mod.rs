// SPDX-License-Identifier: Apache-2.0
//! A blocking client of the Core protocol for commands: sockets, retries and buffers around [`hind_core::client::Client`].
//! Its only background activity is the heartbeat.
//!
//! ```text
//! BrokerUrl ─▶ Connection ─▶ Session ─┬─▶ Producer    credit, outstanding responses, large messages
//!                                     ├─▶ Consumer    window, deliveries, large messages, acknowledgements
//!                                     └─▶ Management  operations with typed results
//! ```
//!
//! The owner of a [`Session`] passes it to a producer or consumer for each call. While a call waits for its response,
//! other packets are buffered; the consumers' windows bound that memory.
//!
//! [`amqp`] is the client behind `--protocol AMQP`.

pub(crate) mod amqp;
pub(crate) mod connect;
mod connection;
mod consumer;
mod destination;
mod error;
mod filter;
mod heartbeat;
mod machine;
pub(crate) mod managed;
mod management;
mod members;
mod message;
pub(crate) mod message_file;
pub(crate) mod messages;
mod pipeline;
mod producer;
mod session;
mod topology;
mod url;
mod wire;

pub use connection::Login;
pub use consumer::{Consumer, ConsumerOptions, Delivery};
pub use destination::{Destination, Subscription, create_address};
pub use error::Error;
pub use filter::filter;
pub use management::Management;
pub use members::{Pair, pairs};
pub use message::{Ids, OutgoingMessage, Persistence, now_millis, text_of};
pub use pipeline::{Responses, Sending};
pub use producer::Producer;
pub use session::{Mode, Session};
pub use url::{BrokerUrl, without_passwords};
