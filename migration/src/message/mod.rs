// SPDX-License-Identifier: Apache-2.0
//! Turns the messages that Artemis has stored into Hind's.

mod large;

use std::fmt;

use bytes::Bytes;
use hind_core::forwarded::persisted::{Decoder, FileDecoder, Invalid, Persisted};
use hind_model::id::LargeId;
use hind_model::message::Message;
use hind_model::message::properties::SCHEDULED_DELIVERY;
use hind_model::time::{Instant, Now};

use crate::{Error, Sink, Source};

/// The most that a message may hold in memory, in bytes. A record of the journal or of a page takes at most 1 GiB.
const HELD_MAX: u64 = 1000 << 20;
/// A longer body goes to a file, as no client protocol takes it whole; in bytes.
const INLINE_MAX: u64 = 100 << 20;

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
pub struct Malformed {
    what: String,
    /// They are probably intact, in a layout that this release does not know.
    pub(crate) is_unknown_layout: bool,
}

impl Malformed {
    pub(crate) fn new(what: String) -> Self {
        Self {
            what,
            is_unknown_layout: false,
        }
    }

    pub(crate) fn unknown_layout(what: String) -> Self {
        Self {
            what,
            is_unknown_layout: true,
        }
    }
}

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)
    }
}

impl std::error::Error for Malformed {}

impl From<Invalid> for Malformed {
    fn from(invalid: Invalid) -> Self {
        Self::new(match invalid {
            Invalid::Layout(id) => {
                return Self::unknown_layout(format!(
                    "a message has the unknown persister id {id}"
                ));
            }
            Invalid::Core => "a Core message is malformed".into(),
            Invalid::AmqpRecord => "the fields around an AMQP message are malformed".into(),
            Invalid::AmqpEncoding(id) => format!("the AMQP encoding of message {id} is malformed"),
            Invalid::PropertyName(id) => {
                format!("message {id} has a property whose name exceeds 65,535 bytes")
            }
        })
    }
}

/// A decoded record. [`Reader::finish`] completes its message.
#[derive(Debug)]
pub struct Stored {
    /// With Artemis's id, address and expiration. A large one lacks its body.
    pub message: Message,
    file: Option<Box<FileDecoder>>,
}

impl Stored {
    /// Whether Artemis keeps the body in a file of the large-messages directory, which is named by the message's id.
    pub fn is_large(&self) -> bool {
        self.file.is_some()
    }

    /// The delivery time that the message itself states, ms since 1970; 0: none.
    pub fn scheduled(&self) -> u64 {
        let at = self.message.properties.get(SCHEDULED_DELIVERY);
        at.and_then(|at| u64::try_from(at.as_integer()?).ok())
            .unwrap_or(0)
    }
}

/// Decodes the messages of one import.
#[derive(Debug)]
pub struct Reader {
    decoder: Decoder,
}

impl Reader {
    /// `now` is the time in ms since 1970.
    pub fn new(now: u64) -> Self {
        let now = Now {
            monotonic: Instant::from_nanos(0),
            wall: now,
        };
        Self {
            decoder: Decoder::new(hind_amqp::embedding(), now),
        }
    }

    /// Decodes the message at the start of `from`, and removes exactly its bytes. The result does not keep `from`'s buffer alive
    /// unless its body is long.
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn read(&mut self, layout: Layout, from: &mut Bytes) -> Result<Stored, Malformed> {
        let Persisted { mut message, file } = match layout {
            Layout::Persister => self.decoder.numbered(from),
            Layout::CoreLarge => self.decoder.large_core(from),
            Layout::Legacy => self.decoder.legacy(from),
        }?;
        hind_openwire::restore_persisted(&mut message);
        let leaves = if is_too_long(&message) {
            message.body.len()
        } else {
            0
        };
        if message.size() - leaves > HELD_MAX {
            return Err(Malformed::new(too_large(&message)));
        }
        Ok(Stored { message, file })
    }

    /// Completes a message that is to be imported. A body that Hind keeps in a file is passed to the sink, under an id from `new_body`.
    ///
    /// # Errors
    /// The file of a large message is missing, short or malformed ([`Error::Unreadable`]), or the source or the sink fails.
    pub fn finish(
        &mut self,
        stored: Stored,
        new_body: &mut dyn FnMut() -> LargeId,
        source: &mut dyn Source,
        sink: &mut dyn Sink,
    ) -> Result<Message, Error> {
        let Stored { mut message, file } = stored;
        if let Some(file) = file {
            return large::convert(message, *file, new_body, source, sink);
        }
        if let Some(body) = message.body.inline().filter(|_| is_too_long(&message)) {
            message.body = large::store(body, new_body(), sink)?.into();
        }
        Ok(message)
    }
}

/// Whether a body in memory must go to a file. One that was converted from AMQP cannot.
fn is_too_long(message: &Message) -> bool {
    message.body.in_memory() > INLINE_MAX
        && !message.original.as_ref().is_some_and(|it| it.is_whole())
}

fn too_large(message: &Message) -> String {
    let (id, limit) = (message.id.0, HELD_MAX >> 20);
    format!("message {id} would take more than {limit} MiB in memory; consume it from Artemis")
}
