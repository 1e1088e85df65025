// SPDX-License-Identifier: Apache-2.0
//! Turns the messages that Artemis has stored into Hind's.

use std::fmt;

use bytes::Bytes;
use hind_model::id::LargeId;
use hind_model::message::Message;

use crate::{Error, Sink, Source};

/// The ways in which Artemis stores a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Layout {
    /// The id of a persister, then its bytes: journal record 45, and every paged message but a large one of Core.
    Persister,
    /// The head of a large Core message: journal record 30, and a paged one behind its length (which overstates it).
    CoreLarge,
    /// A Core message of Artemis 1: journal record 31.
    Legacy,
}

/// The bytes are not a stored message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Malformed(String);

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Malformed {}

/// A decoded record. [`Reader::finish`] completes its message.
#[derive(Debug)]
pub struct Stored {
    /// With Artemis's id, address and expiration. A large one lacks its body.
    pub message: Message,
    is_large: bool,
}

impl Stored {
    /// Whether Artemis keeps the body in a file of the large-messages directory, which is named by the message's id.
    pub fn is_large(&self) -> bool {
        self.is_large
    }

    /// The delivery time that the message itself states, ms since 1970; 0: none.
    pub fn scheduled(&self) -> u64 {
        0
    }
}

/// Decodes the messages of one import.
#[derive(Debug)]
pub struct Reader {}

impl Reader {
    /// `now` is the time in ms since 1970.
    pub fn new(_now: u64) -> Self {
        Self {}
    }

    /// Decodes the message at the start of `from`, and removes exactly its bytes. The result does not keep `from`'s buffer alive
    /// unless its body is long.
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn read(&mut self, _layout: Layout, _from: &mut Bytes) -> Result<Stored, Malformed> {
        Err(Malformed("not written yet".into()))
    }

    /// Completes a message that is to be imported. A body that Hind keeps in a file is passed to the sink, under an id from `new_body`.
    ///
    /// # Errors
    /// The file of a large message is missing, short or malformed ([`Error::Unreadable`]), or the source or the sink fails.
    pub fn finish(
        &mut self,
        stored: Stored,
        _new_body: &mut dyn FnMut() -> LargeId,
        _source: &mut dyn Source,
        _sink: &mut dyn Sink,
    ) -> Result<Message, Error> {
        Ok(stored.message)
    }
}
