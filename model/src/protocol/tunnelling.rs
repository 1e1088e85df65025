// SPDX-License-Identifier: Apache-2.0
//! Core messages inside AMQP transfers, as brokers exchange them. The Core crate implements what the AMQP crate needs for that.

use std::fmt;

use bytes::Bytes;

use super::{Outbound, Scratch};
use crate::address::routing_type::RoutingType;
use crate::command::Command;
use crate::event::Delivery;
use crate::id::DownloadId;
use crate::message::Message;

/// A decoded message, and the routing type that it asks for. Its address is empty if the encoding has none.
pub type Untunnelled = (Message, Option<RoutingType>);

/// Encodes and decodes the content of the `data` sections of tunnelled messages.
pub trait Tunnelling: fmt::Debug + Send + Sync {
    /// Encodes a message that has no [`Original`](crate::message::Original). A body in a file is read as `download`, by
    /// commands in `out`.
    fn write(&self, delivery: &Delivery, download: DownloadId, out: &mut Outbound) -> Tunnelled;

    /// Decodes the section of a message that is not large; `None` if it is malformed. A long body is a slice of `section`.
    fn read(&self, section: &Bytes, scratch: &mut Scratch) -> Option<Untunnelled>;

    /// Decodes the first section of a large message; `None` if it is malformed.
    fn reader(&self, section: &Bytes, scratch: &mut Scratch) -> Option<Box<dyn TunnelReader>>;
}

/// The result of [`Tunnelling::write`].
#[derive(Debug)]
pub enum Tunnelled {
    /// The content of one section, in pieces.
    Whole([Bytes; 3]),
    /// A large message.
    Large(Box<dyn TunnelWriter>),
}

/// Yields the sections of a large message: its headers and properties, then its body. It reads only a few windows ahead.
pub trait TunnelWriter: fmt::Debug + Send {
    /// Whether a window or a failure with `id` is for this message.
    fn is(&self, id: DownloadId) -> bool;

    /// Takes a window of the stored body.
    fn window(&mut self, window: Bytes);

    /// The content of the next section, and whether it is the last. `None`: it waits for a window, or has ended.
    fn next_section(&mut self, out: &mut Outbound) -> Option<(Bytes, bool)>;

    /// The command that stops reading the body, for a message that is given up.
    fn close(&self) -> Option<Command>;
}

/// Converts the body of a large message as it arrives.
pub trait TunnelReader: fmt::Debug + Send {
    /// The message without its body.
    fn head(&mut self) -> &mut Untunnelled;

    /// Takes the next bytes of the body, and returns those to store.
    fn push(&mut self, part: &Bytes) -> Bytes;

    /// The message after its last bytes, without its body.
    fn finish(self: Box<Self>) -> Untunnelled;
}
