// SPDX-License-Identifier: Apache-2.0
//! The large message bodies that a connection is uploading or downloading.

use std::collections::VecDeque;

use hind_model::id::{AddressId, ConsumerId, DeliveryId, SessionId, Ticket};
use hind_model::message::LargeBody;

use crate::storage::large_message::Writer;

/// A body on its way out. It needs the body until its last window has been read, whatever becomes of the message.
#[derive(Clone, Copy, Debug)]
pub struct Download {
    /// What is read.
    pub body: LargeBody,
    /// Whose delivery it is.
    pub consumer: ConsumerId,
    /// Which delivery.
    pub delivery: DeliveryId,
    /// The next chunk to be asked for.
    pub(crate) next: u64,
    /// It is among those of its client that are read.
    pub(crate) begun: bool,
    /// Windows that are asked for and wait until others of the client are over.
    pub(crate) held: u32,
}

/// A body on its way in. Belongs to its connection and goes with it.
#[derive(Debug)]
pub struct Upload {
    pub(crate) session: SessionId,
    pub(crate) writer: Writer,
    /// How much of the body each write has that the disk has not answered for, oldest first.
    pub(crate) unwritten: VecDeque<u64>,
    /// Where the message is to go.
    pub(crate) address: AddressId,
    /// The disk has become full, and the address drops what is sent to it then: nothing is kept.
    pub(crate) dropped: bool,
    pub(crate) stage: Stage,
}

/// What an upload waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Stage {
    /// More of the body, or its end.
    Growing,
    /// The disk to say that it is all written, and synced if that is asked for.
    Ending { sync: bool, ticket: Ticket },
    /// To be sent.
    Ended,
}
