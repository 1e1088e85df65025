// SPDX-License-Identifier: Apache-2.0
//! Finds the selectors that may match a message without evaluating the others.
//!
//! An index only rules selectors out. The caller evaluates those that remain, so a collision of keys costs time and nothing else.

use std::hash::Hasher;
use std::sync::Arc;
use std::time::Duration;

use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::selector::{Equality, Fields, Selector, Value};
use hind_model::time::Instant;
use rustc_hash::FxHasher;
use smallvec::SmallVec;

/// The most fields that an index looks up in each message. A selector that needs a further one is evaluated for every message.
const FIELDS_MAX: usize = 16;
/// The most terms that are taken from one selector.
const TERMS_MAX: usize = 4;

/// The fewest queues of an address that are indexed by their filters.
pub(crate) const INDEXED_MIN: usize = 16;

/// A hash of a field's name and value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Key(u32);

/// The keys of one message.
pub(crate) type Keys = SmallVec<[Key; 4]>;

impl Key {
    /// The key of the selectors that may match any message.
    pub const ANY: Self = Self(0);

    /// The key of a message's field, if a [`Term`] can ask for its value.
    pub fn of_field(name: &str, fields: &dyn Fields) -> Option<Self> {
        Self::new(name, fields.field(name)?)
    }

    fn new(name: &str, value: Value<'_>) -> Option<Self> {
        let mut hasher = FxHasher::default();
        hasher.write(name.as_bytes());
        match value {
            Value::Text(text) => hasher.write(text.as_bytes()),
            // A selector compares an integer with a float as floats.
            Value::Integer(value) => hasher.write(&(value as f64).to_le_bytes()),
            // The addition turns -0 into 0.
            Value::Float(value) => hasher.write(&(value + 0.0).to_le_bytes()),
            Value::Boolean(_) => return None,
        }
        let hash = hasher.finish();
        Some(Self(((hash ^ hash >> 32) as u32).max(1)))
    }
}

/// A condition that every message of a selector meets: one field has one of these keys.
#[derive(Clone, Debug)]
pub(crate) struct Term {
    pub name: Arc<str>,
    /// Ascending.
    pub keys: Arc<[Key]>,
}

impl Term {
    /// The terms of a selector.
    pub fn all_of(selector: Option<&Selector>) -> Box<[Self]> {
        let all = selector.map(Selector::equalities).unwrap_or_default();
        all.iter().take(TERMS_MAX).map(Self::new).collect()
    }

    fn new(equality: &Equality<'_>) -> Self {
        let values = equality.values.iter();
        let mut keys = Vec::from_iter(values.filter_map(|it| Key::new(equality.name, *it)));
        keys.sort_unstable();
        keys.dedup();
        Self {
            name: equality.name.into(),
            keys: keys.into(),
        }
    }

    /// Whether one of `keys` is among the term's.
    pub fn has_any(&self, keys: &[Key]) -> bool {
        keys.iter().any(|it| self.keys.binary_search(it).is_ok())
    }
}

/// Consumers or queues, by one term of each one's selector.
///
/// *Invariants*: `by_key` lists an item under the keys of its term, or under [`Key::ANY`]; `fields` counts the terms by name.
#[derive(Debug)]
pub(crate) struct SelectorIndex<T> {
    fields: Vec<(Arc<str>, usize)>,
    terms: OrderedMap<T, Option<Term>>,
    by_key: OrderedSet<(Key, Option<T>)>,
}

impl<T> Default for SelectorIndex<T> {
    fn default() -> Self {
        Self {
            fields: Vec::new(),
            terms: OrderedMap::new(),
            by_key: OrderedSet::new(),
        }
    }
}

impl<T: Clone + Ord> SelectorIndex<T> {
    /// How many items are found by a term.
    fn keyed(&self) -> usize {
        self.fields.iter().map(|(_, count)| count).sum()
    }

    /// How many items are candidates for every message.
    pub fn unkeyed(&self) -> usize {
        self.terms.len() - self.keyed()
    }

    /// Whether it rules out enough items to be cheaper than a list of all.
    pub fn is_selective(&self) -> bool {
        self.keyed() >= self.unkeyed().max(INDEXED_MIN / 2)
    }

    /// Adds an item or replaces its terms. It is listed under the term that the fewest others share.
    pub fn insert(&mut self, item: T, terms: &[Term]) {
        self.remove(&item);
        let has_room = self.fields.len() < FIELDS_MAX;
        let usable = terms.iter();
        let usable = usable.filter(|it| has_room || self.field(&it.name).is_some());
        let sharing = |key: &Key| self.with_key(*key).take(8).count();
        let term = usable.min_by_key(|it| it.keys.first().map(sharing));
        if let Some(term) = term {
            match self.field(&term.name) {
                Some(at) => self.fields[at].1 += 1,
                None => self.fields.push((term.name.clone(), 1)),
            }
        }
        let keys = keys_of(term).iter();
        self.by_key
            .extend(keys.map(|key| (*key, Some(item.clone()))));
        self.terms.insert(item, term.cloned());
    }

    pub fn remove(&mut self, item: &T) {
        let Some(term) = self.terms.remove(item) else {
            return;
        };
        for key in keys_of(term.as_ref()) {
            self.by_key.remove(&(*key, Some(item.clone())));
        }
        if let Some(at) = term.and_then(|it| self.field(&it.name)) {
            self.fields[at].1 -= 1;
            self.fields.retain(|(_, count)| *count > 0);
        }
    }

    /// The keys under which an item is listed.
    pub fn keys_of_item(&self, item: &T) -> &[Key] {
        self.terms.get(item).map_or(&[], |it| keys_of(it.as_ref()))
    }

    /// The keys under which the candidates for a message are listed, beginning with [`Key::ANY`].
    pub fn keys_of_message(&self, message: &dyn Fields) -> Keys {
        let fields = self.fields.iter();
        let keys = fields.filter_map(|(name, _)| Key::of_field(name, message));
        std::iter::once(Key::ANY).chain(keys).collect()
    }

    /// The items whose selectors may match a message. One may be listed twice.
    pub fn candidates(&self, message: &dyn Fields) -> impl Iterator<Item = T> + use<'_, T> {
        let keys = self.keys_of_message(message).into_iter();
        keys.flat_map(|key| self.with_key(key))
    }

    /// The items under one key, ascending.
    fn with_key(&self, key: Key) -> impl Iterator<Item = T> {
        let from = self.by_key.range((key, None)..);
        from.map_while(move |(at, item)| item.clone().filter(|_| *at == key))
    }

    fn field(&self, name: &str) -> Option<usize> {
        self.fields.iter().position(|(it, _)| **it == *name)
    }
}

fn keys_of(term: Option<&Term>) -> &[Key] {
    term.map_or(&[Key::ANY], |it| &it.keys)
}

/// The fields by which a queue's waiting messages are indexed.
#[derive(Debug, Default)]
pub(crate) struct IndexedFields(Vec<Arc<str>>);

impl IndexedFields {
    /// The most fields. Each costs memory for every message.
    const MAX: usize = 4;

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the fields of these terms up to the limit, and returns whether one was new.
    pub fn add(&mut self, terms: &[Term]) -> bool {
        let before = self.0.len();
        for term in terms {
            if self.0.len() < Self::MAX && !self.covers(term) {
                self.0.push(term.name.clone());
            }
        }
        self.0.len() > before
    }

    pub fn covers(&self, term: &Term) -> bool {
        self.0.contains(&term.name)
    }

    pub fn keys_of(&self, message: &dyn Fields) -> Keys {
        let names = self.0.iter();
        names.filter_map(|it| Key::of_field(it, message)).collect()
    }
}

/// Tells a periodic check when an index has been unused for long enough to be dropped.
#[derive(Debug, Default)]
pub(crate) struct Idleness {
    /// The first check since the last use.
    since: Option<Instant>,
}

impl Idleness {
    const MAX: Duration = Duration::from_secs(600);

    pub fn note_use(&mut self) {
        self.since = None;
    }

    pub fn has_lasted(&mut self, now: Instant) -> bool {
        now.since(*self.since.get_or_insert(now)) >= Self::MAX
    }
}
