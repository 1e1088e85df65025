// SPDX-License-Identifier: Apache-2.0
//! Encodes and decodes the commands of all wire formats. It knows neither the engine nor the state of a connection.
//!
//! ```text
//! bytes ─▶ Decoder ─▶ reader ─┐                        ┌─ command/… (one file per subject)
//!                             ├─ structure (the rules) ┼─ message ─▶ primitive (maps and streams)
//! bytes ◀─ Encoder ◀─ writer ─┘        └─ cache        └─ id · throwable · wire_format
//! ```
//! A structure is declared as its fields in wire order, and the type of a field determines its encoding. A connection has one
//! [`Decoder`] and one [`Encoder`]. Both start in [`WireFormat::INITIAL`], and change to the result of
//! [`Preferences::negotiate`] after the two [`WireFormatInfo`] commands.
//!
//! A message's content and properties are slices of the input. Strings that recur, such as ids and destination names, are shared
//! between frames. Every length is checked against the rest of its frame before it is used.

mod cache;
mod command;
mod decoder;
mod encoder;
mod id;
mod malformed;
mod message;
pub mod modified_utf8;
pub mod primitive;
mod reader;
mod structure;
mod throwable;
mod wire_format;
mod writer;

pub use command::connection::{
    BrokerInfo, BrokerSubscriptionInfo, ConnectionControl, ConnectionError, ConnectionInfo,
    ControlCommand, FlushCommand, KeepAliveInfo, Password, ReplayCommand, ShutdownInfo,
};
pub use command::consumer::{
    AckType, ConsumerControl, ConsumerInfo, MessageAck, MessageDispatch,
    MessageDispatchNotification, MessagePull, NetworkBridgeFilter, RemoveSubscriptionInfo,
};
pub use command::response::{
    DataArrayResponse, DataResponse, ExceptionResponse, IntegerResponse, Response,
};
pub use command::session::{
    DestinationInfo, DestinationOperation, ProducerAck, ProducerInfo, RemoveInfo, SessionInfo,
    TransactionInfo, TransactionOperation,
};
pub use command::{Command, Header, Object};
pub use decoder::{Decoded, Decoder, Limits};
pub use encoder::Encoder;
pub use id::{
    BrokerId, ConnectionId, ConsumerId, Destination, DestinationKind, Id, LocalTransactionId,
    MessageId, ProducerId, SessionId, TransactionId, XaTransactionId,
};
pub use malformed::Malformed;
pub use message::{Blob, Message, MessageKind};
pub use structure::Structure;
pub use throwable::{StackTraceElement, Throwable};
pub use wire_format::{MAGIC, Preferences, WireFormat, WireFormatInfo};
