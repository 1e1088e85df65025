// SPDX-License-Identifier: Apache-2.0
//! The record of a merge's progress.

use hind_model::id::MessageId;

use super::page::PagePlace;
use crate::journal::layout::{Reader, Sink};
use crate::journal::{Branch, Position};

/// How much of a tail the target of a merge has stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Progress {
    /// The highest merged id. The messages in memory are merged up to it.
    pub message: MessageId,
    /// The messages in pages are merged up to this place, except those with a higher id. `None`: none yet.
    pub place: Option<PagePlace>,
}

impl Progress {
    /// Notes a merged message. One from memory comes before all pages.
    pub(crate) fn pass(&mut self, message: MessageId, place: Option<PagePlace>) {
        (self.message, self.place) = (self.message.max(message), place);
    }

    /// Whether a paged message is merged. A source that has served between two attempts can have added to any open page.
    pub(crate) fn covers(self, message: MessageId, place: PagePlace) -> bool {
        message <= self.message && self.place.is_some_and(|it| place <= it)
    }
}

/// The journal record of how far a [tail](crate::merge::Tail) has been merged.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MergedRecord {
    /// The epoch of the tail's first record.
    pub branch: Branch,
    /// The last record before the tail.
    pub after: Position,
    /// How far the merge has progressed.
    pub progress: Progress,
}

impl MergedRecord {
    pub(super) fn encode(&self, out: &mut impl Sink) {
        out.u64(self.branch.epoch);
        out.u64(self.branch.holder);
        out.u64(self.after.0);
        out.u64(self.progress.message.0);
        out.u8(u8::from(self.progress.place.is_some()));
        if let Some(place) = self.progress.place {
            place.encode(out);
        }
    }

    pub(super) fn decode(mut from: Reader<'_>) -> Option<Self> {
        let record = Self {
            branch: Branch {
                epoch: from.u64()?,
                holder: from.u64()?,
            },
            after: Position(from.u64()?),
            progress: Progress {
                message: MessageId(from.u64()?),
                place: match from.bits(1)? {
                    0 => None,
                    _ => Some(PagePlace::decode(&mut from)?),
                },
            },
        };
        from.end()?;
        Some(record)
    }
}
