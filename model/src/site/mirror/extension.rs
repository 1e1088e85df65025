// SPDX-License-Identifier: Apache-2.0
//! What a mirror's event tells a Hind beyond what Artemis understands. Its bytes are the same in the journal and on the link.

use bytes::{BufMut, BytesMut};
use smallvec::SmallVec;

use super::{number, text};
use crate::value::core::{Cursor, put_block};

const ANYCAST: u8 = 1;
const DURABLE: u8 = 2;

/// A set of facts about an event. The bits are stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Traits(u8);

impl Traits {
    /// The source mirrors acknowledgements, so the target leaves the fate of its messages to it.
    pub const ACKNOWLEDGED: Self = Self(1);
    /// The message enters no history.
    pub const UNRECORDED: Self = Self(2);
    /// The target is to cache the message's duplicate id.
    pub const DUPLICATE_ID: Self = Self(4);
    /// The target may have the message already, also in a page.
    pub const REPEATED: Self = Self(8);
    /// A comparison has found that the target lacks the message.
    pub const REPAIRED: Self = Self(16);
    /// If the target has the message, it moves to the end of its queue, behind the repaired ones.
    pub const MOVED: Self = Self(32);
    /// It is the retained message of its address, and goes to no queue. An empty body deletes that.
    pub const RETAINED: Self = Self(64);
    /// The queue has a new definition, or the removed message was replaced by a newer one.
    pub const CHANGED: Self = Self(128);

    /// On the deletion of a queue, the bit of `UNRECORDED`: the queue was empty.
    pub const EMPTY: Self = Self(2);

    /// Whether it includes all of `other`.
    pub const fn has(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// Adds `other` if the condition holds.
    #[must_use]
    pub const fn with(self, other: Self, condition: bool) -> Self {
        Self(self.0 | if condition { other.0 } else { 0 })
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }
}

/// What a target needs to create a queue that it lacks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct QueueHint<'a> {
    /// Empty if it is the address of the message.
    pub address: &'a str,
    pub is_anycast: bool,
    pub is_durable: bool,
}

/// The part of a [`MirrorEvent`](super::MirrorEvent) that format level 4 has added.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Extension<'a> {
    pub traits: Traits,
    /// For a message that the source may have sent before: a new id, by which the target recognises a repetition of this event.
    /// For the deletion of a queue: the highest id of the target that the source had received. Otherwise 0.
    pub number: u64,
    /// One for each queue of a message; none without `queue-creation`.
    pub hints: SmallVec<[QueueHint<'a>; 1]>,
}

impl<'a> Extension<'a> {
    /// The length of its bytes.
    pub fn length(&self) -> usize {
        9 + self
            .hints
            .iter()
            .map(|it| 5 + it.address.len())
            .sum::<usize>()
    }

    /// Appends its bytes.
    pub fn write(&self, out: &mut BytesMut) {
        out.put_u8(self.traits.0);
        out.put_u64(self.number);
        for hint in &self.hints {
            out.put_u8(u8::from(hint.is_anycast) * ANYCAST + u8::from(hint.is_durable) * DURABLE);
            put_block(hint.address.as_bytes(), out);
        }
    }

    /// `None` if the bytes are malformed.
    pub fn read(bytes: &'a [u8]) -> Option<Self> {
        let mut from = Cursor::new(bytes);
        let mut extension = Self {
            traits: Traits(from.u8().ok()?),
            number: number(&mut from)?,
            hints: SmallVec::new(),
        };
        while !from.is_empty() {
            let bits = from.u8().ok().filter(|it| it & !(ANYCAST | DURABLE) == 0)?;
            extension.hints.push(QueueHint {
                address: text(&mut from)?,
                is_anycast: bits & ANYCAST != 0,
                is_durable: bits & DURABLE != 0,
            });
        }
        Some(extension)
    }
}
