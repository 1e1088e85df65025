// SPDX-License-Identifier: Apache-2.0
//! Loads one of Artemis's two journals: applies its transactions and deletions, and keeps the live records.

pub(crate) mod files;
mod frame;
pub(crate) mod kind;
mod load;
mod payloads;

use smallvec::SmallVec;

use crate::Unreadable;
use crate::fields::Fields;
use files::File;
pub(crate) use load::load;
pub(crate) use payloads::Payloads;

/// Where a record begins.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Place {
    /// The index in [`Journal::files`].
    file: u32,
    offset: u32,
}

/// A record that adds or updates an id.
#[derive(Debug)]
pub(crate) struct Item {
    pub id: u64,
    /// One of [`kind`].
    pub kind: u8,
    pub is_update: bool,
    pub place: Place,
    /// The bytes of the record before its payload, and those of the payload.
    head: u8,
    length: u32,
    /// Empty for a message, which [`Payloads`] reads again if it is live: a journal may be larger than the memory.
    payload: SmallVec<[u8; 16]>,
}

impl Item {
    pub fn fields(&self) -> Fields<'_> {
        Fields(&self.payload)
    }
}

/// A transaction that is prepared and has not ended.
#[derive(Debug)]
pub(crate) struct Prepared {
    /// The place of its prepare record.
    pub place: Place,
    pub xid: Vec<u8>,
    pub items: Vec<Item>,
}

#[derive(Debug, Default)]
pub(crate) struct Journal {
    pub files: Vec<File>,
    /// The live records in the order in which they took effect: those of a transaction at its commit.
    pub items: Vec<Item>,
    /// In the order of their prepare records.
    pub prepared: Vec<Prepared>,
    /// The highest plausible id of any record, live or not.
    pub highest_id: u64,
}

impl Journal {
    pub fn unreadable(&self, place: Place, what: impl Into<String>) -> Unreadable {
        let file = &self.files[place.file as usize].name;
        Unreadable::at(file, place.offset.into(), what)
    }

    /// The error for a record whose payload cannot be decoded.
    pub fn malformed(&self, item: &Item) -> Unreadable {
        let what = format!("record {} of type {} is malformed", item.id, item.kind);
        self.unreadable(item.place, what)
    }

    /// The error for a record that has no meaning where it is.
    pub fn unknown(&self, item: &Item) -> Unreadable {
        let what = format!("record {} has the unknown type {}", item.id, item.kind);
        self.unreadable(item.place, what)
    }
}
