// SPDX-License-Identifier: Apache-2.0
//! A tunnelled large message whose body is arriving.

use bytes::{Buf, Bytes, BytesMut};
use hind_model::protocol::{Scratch, TunnelReader, Tunnelling, Untunnelled};

use super::{MALFORMED, address, head_section};
use crate::codec::{Body, BodyHead, Sections};
use crate::convert::{InvalidMessage, Target};

/// The most bytes between two `data` sections, or after the last.
const BETWEEN_MAX: usize = 64 * 1024;
/// The longest start of a `data` section: with a symbolic descriptor and lengths of four bytes.
const SECTION_HEAD_MAX: usize = 32;

/// Separates the body from the sections that carry it, and converts it for storage.
#[derive(Debug)]
pub(crate) struct Arriving {
    reader: Box<dyn TunnelReader>,
    /// The length of the headers and properties, in bytes.
    head_length: usize,
    /// The bytes of the current section that are outstanding.
    left: u64,
    /// The bytes that have arrived after that section.
    between: BytesMut,
    /// Whether anything has been passed on for storage.
    pub has_content: bool,
}

impl Arriving {
    /// Reads the first bytes of a message, and splits off what [`Arriving::append`] must get first. `None`: the body has not
    /// begun.
    ///
    /// # Errors
    /// The message is malformed or has no address.
    pub fn begin(
        tunnelling: &dyn Tunnelling,
        received: &mut BytesMut,
        target: &Target,
        scratch: &mut Scratch,
    ) -> Result<Option<(Self, Bytes)>, InvalidMessage> {
        // An empty body gets no file, and the first bytes of a text are not stored.
        let has_body = |end: usize| received.len() >= end + 2 * SECTION_HEAD_MAX;
        let Some(head) = head_section(received).filter(|it| has_body(it.end)) else {
            return Ok(None);
        };
        let arriving = Self::new(tunnelling, &received[head.clone()], target, scratch)?;
        Ok(Some((arriving, received.split_off(head.end).freeze())))
    }

    /// Begins with the content of the first section.
    pub(super) fn new(
        tunnelling: &dyn Tunnelling,
        head: &[u8],
        target: &Target,
        scratch: &mut Scratch,
    ) -> Result<Self, InvalidMessage> {
        let reader = tunnelling.reader(&Bytes::copy_from_slice(head), scratch);
        let mut reader = reader.ok_or(MALFORMED)?;
        address(reader.head(), target)?;
        Ok(Self {
            reader,
            head_length: head.len(),
            left: 0,
            between: BytesMut::new(),
            has_content: false,
        })
    }

    /// The message without its body, and the routing type that it asks for.
    pub fn head(&mut self) -> &mut Untunnelled {
        self.reader.head()
    }

    /// Takes the next bytes, and passes what is to be stored to `content`. `false`: too many bytes are not in a `data` section.
    pub fn append(&mut self, mut payload: Bytes, mut content: impl FnMut(Bytes)) -> bool {
        while !payload.is_empty() {
            if self.left > 0 {
                let length = usize::try_from(self.left).unwrap_or(usize::MAX);
                let part = payload.split_to(length.min(payload.len()));
                self.left -= part.len() as u64;
                let stored = self.reader.push(&part);
                if !stored.is_empty() {
                    self.has_content = true;
                    content(stored);
                }
                continue;
            }
            let before = self.between.len();
            let taken = payload.len().min(SECTION_HEAD_MAX);
            self.between.extend_from_slice(&payload[..taken]);
            let start = &self.between[..self.between.len().min(SECTION_HEAD_MAX)];
            match BodyHead::find(start).filter(|it| it.is_data && !it.is_text && it.section == 0) {
                Some(next) => {
                    payload.advance(next.content - before);
                    self.between.clear();
                    self.left = next.length;
                }
                None if self.between.len() > BETWEEN_MAX => return false,
                None => payload.advance(taken),
            }
        }
        true
    }

    /// The bytes that stay in memory until the message ends. It is never 0, by which the connection knows that it may have to wait.
    pub fn held(&self) -> usize {
        self.head_length + self.between.len()
    }

    /// Whether the last section is complete, and nothing but a footer follows it.
    pub fn is_whole(&self) -> bool {
        self.left == 0 && Sections::read(&self.between).is_ok_and(|it| it.body == Body::Missing)
    }

    /// The message without its body, and the routing type that it asks for.
    pub fn finish(self) -> Untunnelled {
        self.reader.finish()
    }
}
