// SPDX-License-Identifier: Apache-2.0
//! The AMQP encoding around a message's body, kept so that an AMQP consumer receives the bare message byte for byte.
//!
//! Other protocols read the body and the properties; most properties are decoded from here on demand.

use std::fmt;

use smallvec::SmallVec;

use super::application::ApplicationProperties;
use crate::value::amqp::{Items, Value, descriptor, raw};

/// The bytes of an AMQP message as its sender encoded it, normally without the content of the body.
///
/// The annotations, head, tail and section boundaries share one buffer. A message that has only a body section needs no
/// allocation.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Original {
    parts: SmallVec<[u8; 16]>,
    /// The length of the annotations in bytes.
    annotations: u32,
    head: u32,
    boundaries: u32,
    is_whole: bool,
    has_properties_in_place: bool,
}

impl Original {
    /// The encoding around a body that is stored separately.
    #[inline]
    pub fn new(annotations: &[u8], head: &[u8], tail: &[u8]) -> Self {
        Self::of([annotations, head, tail], &[], false)
    }

    /// The whole encoding of a message whose stored body is a conversion for other protocols.
    pub fn whole(annotations: &[u8], message: &[u8]) -> Self {
        Self::of([annotations, message, &[]], &[], true)
    }

    /// The encoding around a large body that may have several `data` sections.
    ///
    /// `boundaries` has one entry for each section but the last: its length (u64, little-endian), then the bytes
    /// between it and the content of the next section, preceded by their length (u8).
    pub fn in_parts(annotations: &[u8], head: &[u8], tail: &[u8], boundaries: &[u8]) -> Self {
        Self::of([annotations, head, tail], boundaries, false)
    }

    /// `around` is the annotations, the head and the tail.
    fn of(around: [&[u8]; 3], boundaries: &[u8], is_whole: bool) -> Self {
        let length = |part: &[u8]| u32::try_from(part.len()).expect("what is read is below 4 GiB");
        let [annotations, head, tail] = around;
        let size = annotations.len() + head.len() + tail.len() + boundaries.len();
        let mut parts = SmallVec::with_capacity(size);
        for part in [annotations, head, tail, boundaries] {
            if !part.is_empty() {
                parts.extend_from_slice(part);
            }
        }
        Self {
            parts,
            annotations: length(annotations),
            head: length(head),
            boundaries: length(boundaries),
            is_whole,
            has_properties_in_place: false,
        }
    }

    /// Sets whether application properties are read from this encoding. `false`: the message has none, or all are
    /// copied into its [`Properties`](super::Properties).
    #[must_use]
    pub fn with_properties_in_place(mut self, has_properties_in_place: bool) -> Self {
        self.has_properties_in_place = has_properties_in_place;
        self
    }

    /// Whether application properties are read from this encoding.
    pub const fn has_properties_in_place(&self) -> bool {
        self.has_properties_in_place
    }

    /// The application properties that are read from this encoding.
    #[inline]
    pub fn properties(&self) -> ApplicationProperties<'_> {
        match self.has_properties_in_place {
            true => ApplicationProperties::of(self.head()),
            false => ApplicationProperties::default(),
        }
    }

    /// The routing type that the annotations name, directly or by the kind of JMS destination: 0 multicast, 1 anycast.
    pub(super) fn asked_routing(&self) -> Option<i8> {
        let (_, map) = raw::split_descriptor(self.annotations())?;
        let number = |name| ApplicationProperties::of_map(map).get(name)?.as_integer();
        match (number("x-opt-routing-type"), number("x-opt-jms-dest")) {
            (Some(0), _) | (None, Some(1 | 3)) => Some(0),
            (Some(1), _) | (None, Some(0 | 2)) => Some(1),
            _ => None,
        }
    }

    /// Replaces `absolute-expiry-time` if the message has one; 0 removes it.
    pub(super) fn set_expiry(&mut self, expiration: u64) {
        if let Some(head) = with_expiry(self.head(), expiration) {
            self.set_head(&head);
        }
    }

    pub(super) fn set_head(&mut self, head: &[u8]) {
        let around = [self.annotations(), head, self.tail()];
        *self = Self::of(around, self.section_boundaries(), self.is_whole)
            .with_properties_in_place(self.has_properties_in_place);
    }

    /// Restores a stored encoding from [`Original::around`] and the lengths of the annotations and the head. `None`:
    /// those lengths exceed `around`.
    pub fn stored(
        around: &[u8],
        annotations: u32,
        head: u32,
        boundaries: &[u8],
        is_whole: bool,
    ) -> Option<Self> {
        let (annotations, rest) = around.split_at_checked(annotations as usize)?;
        let (head, tail) = rest.split_at_checked(head as usize)?;
        Some(Self::of([annotations, head, tail], boundaries, is_whole))
    }

    /// The annotations, the head and the tail as one slice.
    #[inline]
    pub fn around(&self) -> &[u8] {
        &self.parts[..self.parts.len() - self.boundaries as usize]
    }

    /// The encoded `message-annotations` section; empty if there is none.
    #[inline]
    pub fn annotations(&self) -> &[u8] {
        &self.parts[..self.annotations as usize]
    }

    /// The bare message up to the content of the body, or all of it if [`Original::is_whole`].
    #[inline]
    pub fn head(&self) -> &[u8] {
        &self.parts[self.annotations as usize..][..self.head as usize]
    }

    /// The bytes after the content of the body, such as a footer.
    #[inline]
    pub fn tail(&self) -> &[u8] {
        &self.around()[self.annotations as usize + self.head as usize..]
    }

    /// The bytes between the `data` sections of the body; see [`Original::in_parts`].
    #[inline]
    pub fn section_boundaries(&self) -> &[u8] {
        &self.parts[self.parts.len() - self.boundaries as usize..]
    }

    /// Whether the head is the whole bare message, and the stored body is a conversion for other protocols.
    pub fn is_whole(&self) -> bool {
        self.is_whole
    }

    /// The memory that it takes, in bytes.
    #[inline]
    pub fn size(&self) -> u64 {
        self.parts.len() as u64
    }
}

/// The start of a bare message with another `absolute-expiry-time` [AMQP 3.2.4]; `None` if it has none.
fn with_expiry(bare: &[u8], expiration: u64) -> Option<Vec<u8>> {
    const FIELDS_BEFORE: usize = 8;
    let (Some(descriptor::PROPERTIES), rest) = raw::split_descriptor(bare)? else {
        return None;
    };
    let descriptor = &bare[..bare.len() - rest.len()];
    let (list, later_sections) = raw::split(rest)?;
    let Value::List(Items {
        count,
        encoded: fields,
    }) = Value::read(list).ok()?
    else {
        return None;
    };
    let from_expiry = (0..FIELDS_BEFORE).try_fold(fields, |rest, _| Some(raw::split(rest)?.1))?;
    let ([raw::TIMESTAMP, ..], after) = raw::split(from_expiry)? else {
        return None;
    };
    let before = &fields[..fields.len() - from_expiry.len()];
    let expiry = match expiration {
        0 => vec![raw::NULL],
        at => [
            &[raw::TIMESTAMP][..],
            &at.min(i64::MAX.cast_unsigned()).to_be_bytes(),
        ]
        .concat(),
    };
    let size = u32::try_from(4 + before.len() + expiry.len() + after.len()).ok()?;
    let (size, count) = (size.to_be_bytes(), u32::try_from(count).ok()?.to_be_bytes());
    Some(
        [
            descriptor,
            &[raw::LIST32],
            &size,
            &count,
            before,
            &expiry,
            after,
            later_sections,
        ]
        .concat(),
    )
}

impl fmt::Debug for Original {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Original")
            .field("annotations", &self.annotations())
            .field("head", &self.head())
            .field("tail", &self.tail())
            .field("boundaries", &self.section_boundaries())
            .field("is_whole", &self.is_whole())
            .field("has_properties_in_place", &self.has_properties_in_place)
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Properties whose ninth field is `expiry` and whose tenth is `true`, then the start of a data section.
    fn bare(list: &[u8], expiry: &[u8]) -> Vec<u8> {
        [
            &[0, 0x53, 0x73],
            list,
            b"\xa1\x02id",
            &[0x40; 7],
            expiry,
            &[0x41, 0, 0x53, 0x75],
        ]
        .concat()
    }

    #[test]
    fn the_expiry_time_is_replaced_or_removed_and_all_else_stays() {
        let sent = bare(&[0xc0, 22, 10], &[0x83, 0, 0, 0, 0, 0, 0, 0, 1]);
        let later = bare(
            &[0xd0, 0, 0, 0, 25, 0, 0, 0, 10],
            &[0x83, 0, 0, 0, 0, 0, 0, 1, 2],
        );
        let never = bare(&[0xd0, 0, 0, 0, 17, 0, 0, 0, 10], &[0x40]);
        assert_eq!(with_expiry(&sent, 0x102), Some(later.clone()));
        assert_eq!(with_expiry(&later, 0), Some(never.clone()));
        assert_eq!(with_expiry(&never, 5), None);
        for end in 0..sent.len() - 3 {
            assert_eq!(with_expiry(&sent[..end], 5), None, "{end}");
        }
    }
}
