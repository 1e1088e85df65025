// SPDX-License-Identifier: Apache-2.0
//! What AMQP encodes around the body of a message, kept so that a client of AMQP is given the message byte for byte as it was
//! sent. Everybody else reads properties and body, most properties from here.

use std::fmt;

use smallvec::SmallVec;

use super::application::{self, ApplicationProperties};

/// A message as its sender has encoded it, without its body or with it.
///
/// Its parts lie behind one another, because every message of AMQP has them: annotations, head, tail and seams. What stands
/// before a body and says no more than that it is one needs no memory of its own.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Original {
    parts: SmallVec<[u8; 16]>,
    /// How long the annotations are, in bytes.
    annotations: u32,
    head: u32,
    seams: u32,
    is_whole: bool,
    lends_properties: bool,
}

impl Original {
    /// What stands around a body.
    pub fn new(annotations: &[u8], head: &[u8], tail: &[u8]) -> Self {
        Self::of([annotations, head, tail], &[], false)
    }

    /// A message whose body is a translation for others.
    pub fn whole(annotations: &[u8], message: &[u8]) -> Self {
        Self::of([annotations, message, &[]], &[], true)
    }

    /// What stands around a body that lies in a file, and between its parts, where its sender has written it in several: for each
    /// the length of the part before (u64, little-endian), and as a block with a length in one byte what follows on it.
    pub fn in_parts(annotations: &[u8], head: &[u8], tail: &[u8], seams: &[u8]) -> Self {
        Self::of([annotations, head, tail], seams, false)
    }

    /// Annotations, head and tail, which stand around the body.
    fn of(around: [&[u8]; 3], seams: &[u8], is_whole: bool) -> Self {
        let length = |part: &[u8]| u32::try_from(part.len()).expect("what is read is below 4 GiB");
        let [annotations, head, tail] = around;
        let size = annotations.len() + head.len() + tail.len() + seams.len();
        let mut parts = SmallVec::with_capacity(size);
        for part in [annotations, head, tail, seams] {
            if !part.is_empty() {
                parts.extend_from_slice(part);
            }
        }
        Self {
            parts,
            annotations: length(annotations),
            head: length(head),
            seams: length(seams),
            is_whole,
            lends_properties: false,
        }
    }

    /// The same, of a message that has its application properties nowhere else; `false`: it has none, or copies of them all.
    #[must_use]
    pub fn lending(mut self, lends_properties: bool) -> Self {
        self.lends_properties = lends_properties;
        self
    }

    /// What [`Original::lending`] has said.
    pub const fn lends_properties(&self) -> bool {
        self.lends_properties
    }

    /// The properties that the message has nowhere else.
    pub fn properties(&self) -> ApplicationProperties<'_> {
        match self.lends_properties {
            true => ApplicationProperties::of(self.head()),
            false => ApplicationProperties::default(),
        }
    }

    /// The routing type that the annotations name, by itself or as the kind of a JMS destination: 0 multicast, 1 anycast.
    pub(super) fn asked_routing(&self) -> Option<i8> {
        let (_descriptor, map) = application::split(self.annotations().strip_prefix(&[0])?)?;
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
            let around = [self.annotations(), &head, self.tail()];
            *self = Self::of(around, self.seams(), self.is_whole).lending(self.lends_properties);
        }
    }

    /// Takes the parts as they were stored: those around the body together, with the lengths of the first two. `None`: they are
    /// longer.
    pub fn stored(
        around: &[u8],
        annotations: u32,
        head: u32,
        seams: &[u8],
        is_whole: bool,
    ) -> Option<Self> {
        let (annotations, behind) = around.split_at_checked(annotations as usize)?;
        let (head, tail) = behind.split_at_checked(head as usize)?;
        Some(Self::of([annotations, head, tail], seams, is_whole))
    }

    /// What stands around the body, together.
    pub fn around(&self) -> &[u8] {
        &self.parts[..self.parts.len() - self.seams as usize]
    }

    /// What is said beside the message, and may be added to on its way.
    pub fn annotations(&self) -> &[u8] {
        &self.parts[..self.annotations as usize]
    }

    /// What stands before the body; all of the message, if [`Original::is_whole`].
    pub fn head(&self) -> &[u8] {
        &self.parts[self.annotations as usize..][..self.head as usize]
    }

    /// What follows the body.
    pub fn tail(&self) -> &[u8] {
        &self.around()[self.annotations as usize + self.head as usize..]
    }

    /// What stands between the parts of the body, see [`Original::in_parts`].
    pub fn seams(&self) -> &[u8] {
        &self.parts[self.parts.len() - self.seams as usize..]
    }

    /// The message's body is a translation for others: its head is all that its sender has written.
    pub fn is_whole(&self) -> bool {
        self.is_whole
    }

    /// What it takes of the memory, in bytes.
    pub fn size(&self) -> u64 {
        self.parts.len() as u64
    }
}

/// The start of a bare message with another `absolute-expiry-time` [AMQP 3.2.4]; `None` if it has none.
fn with_expiry(bare: &[u8], expiration: u64) -> Option<Vec<u8>> {
    const FIELDS_BEFORE: usize = 8;
    const TIMESTAMP: u8 = 0x83;
    let (descriptor, rest) = application::split(bare.strip_prefix(&[0])?)?;
    let is_properties = matches!(descriptor, [0x53, 0x73] | [0x80, 0, 0, 0, 0, 0, 0, 0, 0x73])
        || application::name(descriptor) == Some(b"amqp:properties:list");
    let (list, behind) = application::split(rest).filter(|_| is_properties)?;
    let (count, fields) = match list {
        [0xc0, _, count, fields @ ..] => (u32::from(*count), fields),
        [0xd0, _, _, _, _, a, b, c, d, fields @ ..] => {
            (u32::from_be_bytes([*a, *b, *c, *d]), fields)
        }
        _ => return None,
    };
    let from_expiry =
        (0..FIELDS_BEFORE).try_fold(fields, |rest, _| Some(application::split(rest)?.1))?;
    let ([TIMESTAMP, ..], after) = application::split(from_expiry)? else {
        return None;
    };
    let before = &fields[..fields.len() - from_expiry.len()];
    let expiry = match expiration {
        0 => vec![0x40],
        at => [
            &[TIMESTAMP][..],
            &at.min(i64::MAX.cast_unsigned()).to_be_bytes(),
        ]
        .concat(),
    };
    let size = u32::try_from(4 + before.len() + expiry.len() + after.len()).ok()?;
    let (size, count) = (size.to_be_bytes(), count.to_be_bytes());
    Some(
        [
            &[0],
            descriptor,
            &[0xd0],
            &size,
            &count,
            before,
            &expiry,
            after,
            behind,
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
            .field("seams", &self.seams())
            .field("is_whole", &self.is_whole())
            .field("lends_properties", &self.lends_properties)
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
