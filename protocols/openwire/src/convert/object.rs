// SPDX-License-Identifier: Apache-2.0
//! The content of an object message: a serialised Java object, which is never read. It is stored behind its length, as Core
//! encodes it.

use bytes::Bytes;
use hind_model::message::Kind;
use hind_model::protocol::{Measured, Transcoder};

/// The length before a stored object, in bytes.
const PREFIX: usize = 4;

/// The object in a stored body, which is empty if there is none. `None`: the body is malformed.
pub(super) fn whole(body: &Bytes) -> Option<Bytes> {
    let mut object = ToContent::default();
    let content = object.convert(body.clone());
    object.rewind().map(|_| content)
}

/// Converts a stored object that is large or compressed to content.
#[derive(Debug, Default)]
pub(super) struct ToContent {
    prefix: [u8; PREFIX],
    /// Bytes of the body so far.
    position: u64,
}

impl ToContent {
    /// The position after the object, once its length has been read.
    fn end(&self) -> u64 {
        PREFIX as u64 + u64::from(u32::from_be_bytes(self.prefix))
    }

    /// The bytes of the next part that belong to the object. Artemis's clients ignore what follows it.
    fn push<'a>(&mut self, mut part: &'a [u8]) -> &'a [u8] {
        while self.position < PREFIX as u64
            && let Some(byte) = part.split_off_first()
        {
            self.prefix[self.position as usize] = *byte;
            self.position += 1;
        }
        let taken = (self.end() - self.position).min(part.len() as u64);
        self.position += taken;
        &part[..taken as usize]
    }
}

impl Transcoder for ToContent {
    fn measure(&mut self, part: &[u8]) -> bool {
        self.push(part);
        true
    }

    fn rewind(&mut self) -> Option<Measured> {
        let first = std::mem::take(self);
        (first.position == 0 || first.position == first.end()).then_some(Measured {
            kind: Kind::Object,
            length: first.position.saturating_sub(PREFIX as u64),
            is_null: false,
        })
    }

    fn convert(&mut self, part: Bytes) -> Bytes {
        part.slice_ref(self.push(&part))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_is_what_its_length_covers_and_a_cut_one_is_rejected() {
        let body = Bytes::from_static(b"\0\0\0\x03abc-");
        for end in 0..=body.len() {
            let expected = match end {
                0 => Some(""),
                1..7 => None,
                _ => Some("abc"),
            };
            assert_eq!(whole(&body.slice(..end)), expected.map(Bytes::from));
        }
        let mut object = ToContent::default();
        let parts = body.chunks(3).map(|part| object.push(part));
        assert_eq!(parts.collect::<Vec<_>>().concat(), b"abc");
    }
}
