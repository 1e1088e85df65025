// SPDX-License-Identifier: Apache-2.0
//! The [`Part::SentTo`] of a divert's copy. FORMAT.md, "Duplicate ids of diverted messages".
//!
//! A message that reaches no queue of its own address has no event. Without this part, the target would not know the duplicate id,
//! and would divert the producer's next attempt again.

use bytes::{Bytes, BytesMut};
use hind_model::id::MessageId;
use hind_model::message::Message;
use hind_model::message::properties::ORIGINAL_ADDRESS;
use hind_model::site::mirror::{MirrorEvent, Part};

use super::Source;
use crate::journal::layout::{Reader, Sink};
use crate::journal::record::DuplicateIdRecord;
use crate::store::Store;
use crate::store::duplicate_id::{SeenId, address_of, duplicate_id};
use crate::store::own_address::is_announced;

/// The address whose cache has the duplicate id of a copy's original, and that id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SentTo<'a> {
    pub address: &'a str,
    pub id: &'a [u8],
}

impl<'a> SentTo<'a> {
    #[inline]
    pub fn of(event: &MirrorEvent<'a>) -> Option<Self> {
        let mut from = Reader(event.addendum.get(Part::SentTo)?);
        Some(Self {
            address: from.text()?,
            id: from.block()?,
        })
    }

    /// Appends the part, unless the message is on that address itself, or the mirror leaves the address out.
    pub fn write(self, source: &Source, message: &Message, addendum: &mut BytesMut) {
        if source.has_addenda
            && self.address != address_of(message)
            && source.settings.selects(self.address)
        {
            self.encode(addendum);
        }
    }

    fn encode(self, addendum: &mut BytesMut) {
        let mut content = Vec::with_capacity(8 + self.address.len() + self.id.len());
        content.text(self.address);
        content.block(self.id);
        Part::SentTo.write(&content, addendum);
    }

    /// The entry that a target adds to its cache together with the copy; `None` if it has the id already, or lacks the address.
    pub fn seen_with(self, store: &Store, copy: MessageId) -> Option<SeenId> {
        let address = &store.addresses().named(self.address)?.record.name;
        let is_new = is_announced(store.settings(), address)
            && !store.state().duplicates().contains(address, self.id);
        is_new.then(|| SeenId {
            record: DuplicateIdRecord {
                id: Bytes::copy_from_slice(self.id),
                address: address.clone(),
                sequence: copy.0,
            },
            is_journalled: store.settings().persist_id_cache,
        })
    }
}

impl<'a> From<&'a SeenId> for SentTo<'a> {
    fn from(seen: &'a SeenId) -> Self {
        Self {
            address: &seen.record.address,
            id: &seen.record.id,
        }
    }
}

/// Appends the part for a copy that has waited on its queues. Any client can set an original address, so the cache decides.
pub(crate) fn write_for_stored(
    store: &Store,
    source: &Source,
    message: &Message,
    addendum: &mut BytesMut,
) {
    if let Some(id) = duplicate_id(message)
        && let Some(address) = message.properties.text(ORIGINAL_ADDRESS)
        && store.state().duplicates().contains(address, &id)
    {
        SentTo { address, id: &id }.write(source, message, addendum);
    }
}

#[cfg(test)]
mod tests {
    use hind_model::site::mirror::{Action, Addendum};

    use super::*;

    const GOLDEN: &[u8] = b"\x07\0\0\0\x10\x06\0\0\0orders\x02\0\0\0id";

    #[test]
    fn the_golden_part_is_read_and_written() {
        let event = MirrorEvent {
            addendum: Addendum(GOLDEN),
            ..MirrorEvent::new(Action::Send, 0)
        };
        let part = SentTo::of(&event).expect("it is well-formed");
        assert_eq!((part.address, part.id), ("orders", &b"id"[..]));
        let mut written = BytesMut::new();
        part.encode(&mut written);
        assert_eq!(written, GOLDEN);
    }
}
