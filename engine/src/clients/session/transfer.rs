// SPDX-License-Identifier: Apache-2.0
//! The large message bodies that a connection is uploading or downloading.

use std::collections::VecDeque;

use hind_model::id::{AddressId, ConsumerId, DeliveryId, SessionId, Ticket};
use hind_model::message::LargeBody;

use crate::journal::large_message::Writer;

/// The longest body of a management request: 1 MiB of parameters in UTF-16, with their length.
pub(crate) const REQUEST_BYTES_MAX: usize = (2 << 20) + 16;

/// A large body being sent to a client. It references the body until its last window is read, even if the message is
/// removed.
#[derive(Clone, Copy, Debug)]
pub struct Download {
    /// The body.
    pub body: LargeBody,
    /// The consumer that received the message.
    pub consumer: ConsumerId,
    /// The delivery of the message.
    pub delivery: DeliveryId,
    /// The next chunk to read.
    pub(crate) next: u64,
    /// Whether it counts among the client's running downloads.
    pub(crate) begun: bool,
    /// Requested windows that wait until another download of the client ends.
    pub(crate) held: u32,
    /// Whether its last read has found the file unavailable. The consumer's later deliveries wait behind it.
    pub(crate) waits_for_file: bool,
}

/// A large body being received from a client. It is aborted when the connection closes.
#[derive(Debug)]
pub struct Upload {
    pub(crate) session: SessionId,
    pub(crate) writer: Writer,
    /// The body bytes in each write in progress, oldest first.
    pub(crate) unwritten: VecDeque<u64>,
    /// The address of the message.
    pub(crate) address: AddressId,
    /// Whether the body was discarded under `disk-full-policy` `DROP`.
    pub(crate) dropped: bool,
    pub(crate) stage: Stage,
    /// The body of a management request, which gets no file. One byte beyond [`REQUEST_BYTES_MAX`] stands for the rest.
    pub(crate) request: Option<Vec<u8>>,
}

impl Upload {
    /// The bytes that it holds in memory.
    pub(crate) fn held(&self) -> u64 {
        self.writer.held() + self.request.as_ref().map_or(0, |it| it.len() as u64)
    }
}

/// What an upload waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Stage {
    /// More of the body, or its end.
    Growing,
    /// The completion of all writes, and of the sync if one was requested.
    Ending { sync: bool, ticket: Ticket },
    /// The send of its message.
    Ended,
}
