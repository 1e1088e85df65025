// SPDX-License-Identifier: Apache-2.0
//! The marshalling cache of each direction, and the strings that a decoder shares between frames.
//!
//! The sender assigns each cached value an index, and later sends only the index. Null is cached like any other value.

use std::fmt;
use std::hash::BuildHasher;
use std::sync::Arc;

use rustc_hash::{FxBuildHasher, FxHashMap};

use super::id::{Cacheable, Id};
use super::malformed::Malformed;

/// The index of a value that the receiver must not store.
pub(super) const NOT_CACHED: i16 = -1;

#[derive(Clone, Default, Debug)]
enum Entry {
    #[default]
    Unset,
    Set(Option<Id>),
}

impl Entry {
    fn weight(&self) -> usize {
        match self {
            Self::Set(Some(id)) => id.weight(),
            _ => 0,
        }
    }
}

/// The values that the peer has sent.
#[derive(Default, Debug)]
pub(super) struct ReceiveCache {
    size: usize,
    entries: Vec<Entry>,
    /// The sum of the entries' weights.
    weight: usize,
    /// What the current read has replaced, so that an incomplete frame can be read again.
    replaced: Vec<(usize, Entry)>,
}

impl ReceiveCache {
    pub(super) fn new(size: u16) -> Self {
        Self {
            size: size.into(),
            ..Self::default()
        }
    }

    pub(super) fn get<T: Cacheable>(&self, index: i16) -> Result<Option<T>, Malformed> {
        match usize::try_from(index)
            .ok()
            .and_then(|at| self.entries.get(at))
        {
            Some(Entry::Set(None)) => Ok(None),
            Some(Entry::Set(Some(id))) => match T::from_id(id) {
                Some(value) => Ok(Some(value.clone())),
                None => Err(Malformed::Type(super::Structure::type_id(id))),
            },
            Some(Entry::Unset) | None => Err(Malformed::CacheIndex(index)),
        }
    }

    /// Stores a value, unless the cache would then take more than `limit` bytes.
    pub(super) fn set(
        &mut self,
        index: i16,
        id: Option<Id>,
        limit: usize,
    ) -> Result<(), Malformed> {
        if index == NOT_CACHED {
            return Ok(());
        }
        let at = usize::try_from(index).ok().filter(|at| *at < self.size);
        let at = at.ok_or(Malformed::CacheIndex(index))?;
        let entry = Entry::Set(id);
        let slots = self.entries.len().max(at + 1);
        let weight = self.weight + entry.weight() - self.entries.get(at).map_or(0, Entry::weight);
        if slots * size_of::<Entry>() + weight > limit {
            return Err(Malformed::CacheFull(limit));
        }
        self.entries.resize(slots, Entry::Unset);
        self.weight = weight;
        let old = std::mem::replace(&mut self.entries[at], entry);
        self.replaced.push((at, old));
        Ok(())
    }

    /// Keeps the changes of the current read.
    pub(super) fn commit(&mut self) {
        if !self.replaced.is_empty() {
            self.replaced.clear();
            self.replaced.shrink_to(8);
        }
    }

    /// Undoes the changes of the current read.
    pub(super) fn roll_back(&mut self) {
        for (at, old) in std::mem::take(&mut self.replaced).into_iter().rev() {
            self.weight = self.weight + old.weight() - self.entries[at].weight();
            self.entries[at] = old;
        }
    }
}

/// The values that the peer has been sent. Indexes are reused in a cycle.
#[derive(Default, Debug)]
pub(super) struct SendCache {
    size: usize,
    next: usize,
    /// Each value with its hash.
    entries: Vec<(u64, Entry)>,
    /// From a hash to an index, so that a look-up needs no owned key. A collision only costs sending the value again.
    indexes: FxHashMap<u64, i16>,
}

impl SendCache {
    /// A heavier value is sent in full each time, which bounds the cache's memory.
    const WEIGHT_MAX: usize = 512;

    pub(super) fn new(size: u16) -> Self {
        Self {
            size: size.into(),
            ..Self::default()
        }
    }

    fn hash<T: Cacheable>(value: Option<&T>) -> u64 {
        FxBuildHasher.hash_one(value.map(|value| (value.type_id(), value)))
    }

    pub(super) fn find<T: Cacheable>(&self, value: Option<&T>) -> Option<i16> {
        let index = *self.indexes.get(&Self::hash(value))?;
        let same = match (&self.entries[index as usize].1, value) {
            (Entry::Set(None), None) => true,
            (Entry::Set(Some(id)), Some(_)) => T::from_id(id) == value,
            _ => false,
        };
        same.then_some(index)
    }

    /// Takes the next index of the cycle. Its old value stays valid until [`set`](Self::set), as it does at the receiver.
    pub(super) fn next_index(&mut self) -> i16 {
        let index = self.next;
        self.next = (index + 1) % self.size;
        index as i16
    }

    /// Records that a value is sent. Returns the index to send it with: `index`, or [`NOT_CACHED`].
    pub(super) fn set<T: Cacheable>(&mut self, index: i16, value: Option<&T>) -> i16 {
        let entry = Entry::Set(value.cloned().map(T::into_id));
        if entry.weight() > Self::WEIGHT_MAX {
            return NOT_CACHED;
        }
        let (at, hash) = (index as usize, Self::hash(value));
        if self.entries.len() <= at {
            self.entries.resize(at + 1, (0, Entry::Unset));
        }
        let (old_hash, _) = std::mem::replace(&mut self.entries[at], (hash, entry));
        if self.indexes.get(&old_hash) == Some(&index) {
            self.indexes.remove(&old_hash);
        }
        self.indexes.insert(hash, index);
        index
    }
}

/// The most recently read strings. Without the marshalling cache, every message and acknowledgement repeats its connection id
/// and destination; this saves their allocation and validation.
#[derive(Default)]
pub(super) struct RecentStrings([Option<Arc<str>>; 8]);

impl RecentStrings {
    const LENGTH_MAX: usize = 256;

    /// The string with these bytes, which `decode` makes unless it was read recently.
    pub(super) fn share(&mut self, bytes: &[u8], decode: impl FnOnce() -> Arc<str>) -> Arc<str> {
        let is_same = |text: &&Arc<str>| text.as_bytes() == bytes;
        for at in 0..self.0.len() {
            if let Some(text) = self.0[at].as_ref().filter(is_same).cloned() {
                // Strings in use move to the front, and those used once replace each other at the back.
                self.0.swap(at, at.saturating_sub(1));
                return text;
            }
        }
        let text = decode();
        // Only ASCII is the same in all of OpenWire's string encodings.
        if bytes.len() <= Self::LENGTH_MAX && bytes.is_ascii() {
            let back = self.0.len() / 2;
            self.0[back..].rotate_right(1);
            self.0[back] = Some(text.clone());
        }
        text
    }
}

/// Shows no strings, since one may be a password.
impl fmt::Debug for RecentStrings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("RecentStrings").finish_non_exhaustive()
    }
}
