// SPDX-License-Identifier: Apache-2.0
//! What AMQP encodes around the body of a message, kept so that a client of AMQP is given the message byte for byte as it was
//! sent. Everybody else reads properties and body, most properties from here.

use std::fmt;

use smallvec::SmallVec;

use super::application::ApplicationProperties;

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

    /// Takes the parts as they were stored: those around the body together, with the lengths of the first two. `None`: they are
    /// longer.
    pub(crate) fn stored(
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
    pub(crate) fn around(&self) -> &[u8] {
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
