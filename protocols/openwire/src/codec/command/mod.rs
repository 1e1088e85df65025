// SPDX-License-Identifier: Apache-2.0
//! The table of commands.
//!
//! The types that ActiveMQ uses only in its store or over UDP (40 to 61) are unknown here.

pub(super) mod connection;
pub(super) mod consumer;
pub(super) mod response;
pub(super) mod session;

use self::connection::{
    BrokerInfo, BrokerSubscriptionInfo, ConnectionControl, ConnectionError, ConnectionInfo,
    ControlCommand, FlushCommand, KeepAliveInfo, ReplayCommand, ShutdownInfo,
};
use self::consumer::{
    ConsumerControl, ConsumerInfo, MessageAck, MessageDispatch, MessageDispatchNotification,
    MessagePull, NetworkBridgeFilter, RemoveSubscriptionInfo,
};
use self::response::{
    DataArrayResponse, DataResponse, ExceptionResponse, IntegerResponse, Response,
};
use self::session::{
    DestinationInfo, ProducerAck, ProducerInfo, RemoveInfo, SessionInfo, TransactionInfo,
};
use super::id::Id;
use super::malformed::Malformed;
use super::message::Message;
use super::reader::Reader;
use super::structure::{Field, Structure};
use super::wire_format::WireFormatInfo;
use super::writer::Writer;

/// The first fields of a command.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Header {
    /// The sender's number for the command. A broker may leave it 0.
    pub command_id: i32,
    /// Whether the sender waits for a response with `command_id` as its correlation id.
    pub response_required: bool,
}

impl Field for Header {
    fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self {
            command_id: Field::read(reader)?,
            response_required: reader.flag()?,
        })
    }

    fn write(&self, writer: &mut Writer<'_>) {
        self.command_id.write(writer);
        writer.flag(self.response_required);
    }
}

macro_rules! commands {
    ($($name:ident),* $(,)?) => {
        /// The contents of a frame.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum Command {
            /// A frame of type 0, which has no fields and no meaning.
            Null,
            /// See [`WireFormatInfo`].
            WireFormatInfo(WireFormatInfo),
            /// See [`Message`].
            Message(Message),
            $(#[doc = concat!("See [`", stringify!($name), "`].")] $name($name),)*
        }

        impl Command {
            /// The header; the default for the two commands that have none.
            pub fn header(&self) -> Header {
                match self {
                    Self::Null | Self::WireFormatInfo(_) => Header::default(),
                    Self::Message(message) => message.header,
                    $(Self::$name(command) => command.header,)*
                }
            }

            /// The header, unless the command has none.
            pub fn header_mut(&mut self) -> Option<&mut Header> {
                match self {
                    Self::Null | Self::WireFormatInfo(_) => None,
                    Self::Message(message) => Some(&mut message.header),
                    $(Self::$name(command) => Some(&mut command.header),)*
                }
            }

            /// The name of the command's type, for errors.
            pub fn name(&self) -> &'static str {
                match self {
                    Self::Null => "Null",
                    Self::WireFormatInfo(_) => "WireFormatInfo",
                    Self::Message(_) => "Message",
                    $(Self::$name(_) => stringify!($name),)*
                }
            }
        }

        impl Structure for Command {
            fn type_id(&self) -> u8 {
                match self {
                    Self::Null => 0,
                    Self::WireFormatInfo(info) => info.type_id(),
                    Self::Message(message) => message.type_id(),
                    $(Self::$name(_) => $name::TYPE_ID,)*
                }
            }

            fn read_fields(type_id: u8, reader: &mut Reader<'_>) -> Result<Self, Malformed> {
                match type_id {
                    0 => Ok(Self::Null),
                    WireFormatInfo::TYPE_ID => WireFormatInfo::read_fields(type_id, reader).map(Self::WireFormatInfo),
                    $($name::TYPE_ID => $name::read_fields(type_id, reader).map(Self::$name),)*
                    _ => Message::read_fields(type_id, reader).map(Self::Message),
                }
            }

            fn write_fields(&self, writer: &mut Writer<'_>) {
                match self {
                    Self::Null => {}
                    Self::WireFormatInfo(info) => info.write_fields(writer),
                    Self::Message(message) => message.write_fields(writer),
                    $(Self::$name(command) => command.write_fields(writer),)*
                }
            }
        }

        commands!(@from WireFormatInfo, Message, $($name),*);
    };
    (@from $($name:ident),*) => {
        $(impl From<$name> for Command {
            fn from(command: $name) -> Self {
                Self::$name(command)
            }
        })*
    };
}

commands! {
    BrokerInfo, ConnectionInfo, SessionInfo, ConsumerInfo, ProducerInfo, TransactionInfo, DestinationInfo,
    RemoveSubscriptionInfo, KeepAliveInfo, ShutdownInfo, RemoveInfo, ControlCommand, FlushCommand, ConnectionError,
    ConsumerControl, ConnectionControl, ProducerAck, MessagePull, MessageDispatch, MessageAck, Response, ExceptionResponse,
    DataResponse, DataArrayResponse, IntegerResponse, ReplayCommand, MessageDispatchNotification, BrokerSubscriptionInfo,
}

/// A nested structure in a field that allows several types.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Object {
    /// A command, such as the subject of an advisory.
    Command(Box<Command>),
    /// An id or a destination, such as a recovered XA branch.
    Id(Id),
    /// The filter of a network bridge's consumer.
    NetworkBridgeFilter(NetworkBridgeFilter),
}

impl Structure for Object {
    fn type_id(&self) -> u8 {
        match self {
            Self::Command(command) => command.type_id(),
            Self::Id(id) => id.type_id(),
            Self::NetworkBridgeFilter(filter) => filter.type_id(),
        }
    }

    fn read_fields(type_id: u8, reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        match type_id {
            0 | WireFormatInfo::TYPE_ID => Err(Malformed::Type(type_id)),
            NetworkBridgeFilter::TYPE_ID => {
                Structure::read_fields(type_id, reader).map(Self::NetworkBridgeFilter)
            }
            100.. => Id::read_fields(type_id, reader).map(Self::Id),
            _ => Command::read_fields(type_id, reader)
                .map(|command| Self::Command(Box::new(command))),
        }
    }

    fn write_fields(&self, writer: &mut Writer<'_>) {
        match self {
            Self::Command(command) => command.write_fields(writer),
            Self::Id(id) => id.write_fields(writer),
            Self::NetworkBridgeFilter(filter) => filter.write_fields(writer),
        }
    }
}
