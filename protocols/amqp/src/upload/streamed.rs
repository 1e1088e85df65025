// SPDX-License-Identifier: Apache-2.0
//! Separates the content of a large body from the sections around it, as the bytes arrive.

use bytes::{Buf, Bytes, BytesMut};
use hind_model::address::routing_type::RoutingType;
use hind_model::message::{ApplicationProperties, Kind, Message, Original};
use hind_model::time::Now;

use crate::codec::{BodyHead, Sections};
use crate::convert::{self, InvalidMessage, JAVA_OBJECT, Target};
use crate::options::Options;
use crate::section_boundaries::SectionBoundaries;

/// A message whose body is a string or a binary, and has begun to arrive.
#[derive(Debug)]
pub(crate) struct Streamed {
    pub message: Message,
    pub routing: Option<RoutingType>,
    /// The bare message up to the content of the body.
    head: Bytes,
    annotations: Bytes,
    /// The length of the current body section and how much of it is outstanding, in bytes.
    section: (u64, u64),
    /// It is a `data` section, so more may follow.
    is_data: bool,
    /// The bytes that have arrived after the current section.
    trailing: BytesMut,
    boundaries: SectionBoundaries,
    /// Bytes beyond a limit were not taken.
    is_cut: bool,
}

impl Streamed {
    /// The limit for the bytes after the body, which stay in memory.
    const TRAILING_MAX: usize = 4 << 20;
    /// No `data` section has more bytes before its content.
    const SECTION_HEAD_MAX: usize = 32;

    /// Reads the first bytes of a message, and splits off what [`Streamed::append`] must get first. `None`: the body has
    /// not begun, or cannot be streamed.
    ///
    /// # Errors
    /// The sections before the body are malformed, or the message has no address.
    pub fn begin(
        received: &mut BytesMut,
        target: &Target,
        options: &Options,
        now: Now,
    ) -> Result<Option<(Self, Bytes)>, InvalidMessage> {
        let Some(body) = BodyHead::find(received) else {
            return Ok(None);
        };
        let head = Bytes::copy_from_slice(&received[..body.content]);
        let sections = Sections::read(&head[..body.section])?;
        let content_type = sections.properties.as_ref();
        let content_type = content_type.and_then(|it| it.content_type.as_ref());
        if content_type.is_some_and(|content_type| content_type.0 == JAVA_OBJECT) {
            // Core's layout of an object differs from these bytes.
            return Ok(None);
        }
        let (mut message, routing) = convert::envelope(&sections, target, options, now)?;
        message.kind = match body.is_text {
            true => Kind::Text,
            false => Kind::Bytes,
        };
        let bare = match sections.bare {
            [] => body.section,
            bare => body.section - bare.len(),
        };
        let annotations = head.slice_ref(sections.annotations);
        let streamed = Self {
            message,
            routing,
            head: head.slice(bare..),
            annotations,
            section: (body.length, body.length),
            is_data: body.is_data,
            trailing: BytesMut::new(),
            boundaries: SectionBoundaries::default(),
            is_cut: false,
        };
        Ok(Some((streamed, received.split_off(body.content).freeze())))
    }

    /// Takes the next bytes, and passes the content in them to `content`. `false`: the message has too many sections, or too
    /// many bytes after them.
    pub fn append(&mut self, payload: Bytes, mut content: impl FnMut(Bytes)) -> bool {
        let mut joined = BytesMut::new();
        let fits = self.split(payload, |part, is_last| {
            if part.len() < SectionBoundaries::JOINED_BELOW && !(is_last && joined.is_empty()) {
                return joined.extend_from_slice(&part);
            }
            if !joined.is_empty() {
                content(std::mem::take(&mut joined).freeze());
            }
            content(part);
        });
        if !joined.is_empty() {
            content(joined.freeze());
        }
        fits
    }

    /// Passes each part of the content to `content`, and whether it ends the payload.
    fn split(&mut self, mut payload: Bytes, mut content: impl FnMut(Bytes, bool)) -> bool {
        while !payload.is_empty() {
            let (whole, left) = self.section;
            if left > 0 {
                let length = usize::try_from(left).unwrap_or(usize::MAX);
                let part = payload.split_to(length.min(payload.len()));
                self.section.1 -= part.len() as u64;
                content(part, payload.is_empty());
                continue;
            }
            // Copying all that follows each section would cost the square of their number.
            let known = self.trailing.len();
            let copied = match Self::SECTION_HEAD_MAX.saturating_sub(known) {
                0 => payload.len(),
                missing => missing.min(payload.len()),
            };
            if known + copied > Self::TRAILING_MAX {
                self.is_cut = true;
                return false;
            }
            self.trailing.extend_from_slice(&payload[..copied]);
            let Some(next) = self.next_section() else {
                payload.advance(copied);
                continue;
            };
            if !self.boundaries.push(whole, &self.trailing[..next.content]) {
                self.is_cut = true;
                return false;
            }
            payload.advance(next.content - known);
            self.trailing.clear();
            self.section = (next.length, next.length);
        }
        true
    }

    /// The bytes that stay in memory until the message ends.
    pub fn held(&self) -> usize {
        self.head.len() + self.trailing.len()
    }

    /// The `data` section that follows the current one, if its head has arrived.
    fn next_section(&self) -> Option<BodyHead> {
        let next = BodyHead::find(&self.trailing).filter(|_| self.is_data)?;
        (next.is_data && !next.is_text && next.section == 0).then_some(next)
    }

    /// Whether the last body section is complete, and the bytes after it are valid sections.
    pub fn is_whole(&self) -> bool {
        !self.is_cut && self.section.1 == 0 && Sections::read(&self.trailing).is_ok()
    }

    /// The message, without the content of its body.
    pub fn finish(self) -> Message {
        let mut message = self.message;
        let boundaries = self.boundaries.finish();
        let original =
            Original::in_parts(&self.annotations, &self.head, &self.trailing, &boundaries);
        let has_properties = ApplicationProperties::of(&self.head).size() > 0;
        message.original = Some(original.with_properties_in_place(has_properties));
        message
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_sections_give_at_most_one_part_for_each_transfer() {
        let sections = Bytes::from(b"\0\x53\x75\xa0\x01x".repeat(100));
        for size in [1, 4, 7, 33, sections.len()] {
            let mut streamed = Streamed {
                message: Message::new("a".into(), Kind::Bytes, Bytes::new()),
                routing: None,
                head: Bytes::new(),
                annotations: Bytes::new(),
                section: (0, 0),
                is_data: true,
                trailing: BytesMut::new(),
                boundaries: SectionBoundaries::default(),
                is_cut: false,
            };
            let mut parts = Vec::new();
            for chunk in sections.chunks(size) {
                assert!(streamed.append(sections.slice_ref(chunk), |it| parts.push(it)));
            }
            assert!(streamed.is_whole());
            assert_eq!(parts.concat(), [b'x'; 100]);
            assert!(parts.len() <= sections.chunks(size).len());
            assert!(!streamed.append(sections.repeat(1000).into(), drop));
            assert!(!streamed.is_whole());
        }
    }
}
