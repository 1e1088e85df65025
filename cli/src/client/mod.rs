// SPDX-License-Identifier: Apache-2.0
//! A client of the Core protocol for commands: blocking sockets, one thread, nothing that outlives a command but a life
//! sign now and then.
//!
//! ```text
//! BrokerUrl ─▶ Connection ─▶ Session ─┬─▶ Producer    credit, answers outstanding, bodies in parts
//!  where to      a socket,    a channel├─▶ Consumer    window, messages, bodies in parts, acknowledgements
//!  dial, and     found among  and what │
//!  how often     the members  came on it└─▶ Management  questions to the broker, typed answers
//! ```
//!
//! Whoever has a [`Session`] lends it to a producer or consumer for each call. Waiting for an answer files everything else
//! that arrives meanwhile, and memory is bounded by the consumers' windows.

pub(crate) mod connect;
mod connection;
mod consumer;
mod destination;
mod error;
mod filter;
mod heart;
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
pub use pipeline::{Answers, Sending};
pub use producer::Producer;
pub use session::{Mode, Session};
pub use url::{BrokerUrl, without_passwords};
