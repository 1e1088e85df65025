// SPDX-License-Identifier: Apache-2.0
//! Last-value queues: of all messages with the same value for a property, the newest stays (manual, chapter Last-Value
//! Queues).
//!
//! A consumer that keeps up receives every message. A replaced message is removed when dispatch ends without delivering
//! it. One that is being delivered cannot be removed, but is not redelivered either. If the newer one leaves first, the journal
//! [notes that](crate::store::replaced_values).
//!
//! Of two messages with a [`Rank`], the higher one is the newer, in whichever order they arrive.

use std::borrow::Cow;
use std::sync::Arc;

use hind_model::id::MessageId;
use hind_model::message::Message;
use hind_model::message::properties::{self, Value};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::site::mirror::Rank;

use super::departed_values::DepartedValues;
use super::standby::Standby;
use super::{Place, Queue};

/// The newest message for each value.
///
/// *Invariant*: every id here is on the queue, or after a restart in its pages.
#[derive(Debug, Default)]
pub(super) struct LastValues {
    newest: OrderedMap<Arc<str>, MessageId>,
    /// Replaced messages, which are removed unless a consumer takes them first.
    replaced: OrderedSet<MessageId>,
    /// Messages that were replaced while being delivered.
    delivering: OrderedSet<MessageId>,
    /// Replaced messages that another site is to remove.
    kept: OrderedSet<MessageId>,
    /// The standby under which they were kept, and whether the queue served clients. They are examined again when that changes.
    kept_under: Option<(Arc<Standby>, bool)>,
    departed: DepartedValues,
    /// The replaced messages of which the journal has no note.
    unrecorded: OrderedSet<MessageId>,
}

impl Queue {
    /// The value that decides which messages replace each other: that of the queue's own property, else of
    /// `_AMQ_LVQ_NAME`.
    fn value_of<'m>(&self, message: &'m Message) -> Option<Cow<'m, str>> {
        let key = self.options.last_value_key.as_deref();
        let own = key.and_then(|key| message.carries(key));
        match own.or_else(|| message.properties.get(properties::LAST_VALUE))? {
            Value::Null => None,
            Value::Text(value) => Some(Cow::Borrowed(value)),
            other => Some(Cow::Owned(other.to_text().into_owned())),
        }
    }

    /// The message that this one would replace.
    pub(crate) fn last_value_of(&self, message: &Message) -> Option<&Message> {
        let id = self
            .values
            .as_ref()?
            .newest
            .get(&*self.value_of(message)?)?;
        Some(&self.entries.get(*id)?.message)
    }

    /// Records a message that has become ready. It replaces the previous one, unless it was itself replaced in the
    /// meantime.
    pub(super) fn track_value(&mut self, id: MessageId) {
        let Some(entry) = self.entries.get(id) else {
            return;
        };
        let message = entry.message.clone();
        // A scheduled message counts as arriving at its delivery time.
        let is_late = entry.scheduled != 0 && entry.attempts == 0;
        let Some(value) = self.value_of(&message) else {
            return;
        };
        let Some(values) = &mut self.values else {
            return;
        };
        let before = values.newest.get(&*value).copied();
        let rank = Rank::of(&message.properties);
        let is_newer = |before: MessageId| {
            let order = rank.and_then(|own| {
                Some(Rank::of(&self.entries.get(before)?.message.properties)?.compare(own))
            });
            match order {
                Some(order) if order.is_ne() => order.is_gt(),
                _ => before > id && !is_late,
            }
        };
        if values.delivering.remove(&id)
            || values.kept.remove(&id)
            || before.is_some_and(is_newer)
            || rank.is_some_and(|it| values.departed.replaces(&value, it))
        {
            values.replaced.insert(id);
            self.hold(id);
            return;
        }
        values.newest.insert(value.into(), id);
        if let Some(before) = before.filter(|before| *before != id) {
            values.replaced.insert(before);
            values.unrecorded.insert(before);
        }
    }

    /// Notes that a message is about to leave. Returns the id below which it may have replaced messages that stay.
    pub(crate) fn leave_values(&mut self, id: MessageId) -> Option<MessageId> {
        let unrecorded = &mut self.values.as_mut()?.unrecorded;
        // The message that has replaced this one has also replaced the earlier ones.
        if unrecorded.remove(&id) || unrecorded.is_empty() {
            return None;
        }
        Some(if self.entries.get(id)?.scheduled == 0 {
            id
        } else {
            MessageId(u64::MAX)
        })
    }

    /// The journalled messages below an id that are replaced, each once.
    pub(crate) fn take_unrecorded(&mut self, below: MessageId) -> Vec<MessageId> {
        let Some(values) = &mut self.values else {
            return Vec::new();
        };
        let mut ids = Vec::from_iter(values.unrecorded.range(..below).copied());
        ids.iter().for_each(|it| _ = values.unrecorded.remove(it));
        ids.retain(|id| {
            self.entries
                .get(*id)
                .is_some_and(|it| self.logs(&it.message))
        });
        ids
    }

    /// After replay: the message is removed when it becomes ready. It may still be in a page.
    pub(crate) fn restore_replaced(&mut self, id: MessageId) {
        if let Some(values) = &mut self.values {
            values.delivering.insert(id);
        }
    }

    /// Forgets a message that has left the queue.
    pub(super) fn forget_value(&mut self, message: &Message) {
        let value = self.value_of(message);
        let Some(values) = &mut self.values else {
            return;
        };
        values.replaced.remove(&message.id);
        values.delivering.remove(&message.id);
        values.kept.remove(&message.id);
        values.unrecorded.remove(&message.id);
        let Some(value) = value else {
            return;
        };
        let newest = values.newest.get(&*value).copied();
        let was_newest = newest == Some(message.id);
        if was_newest {
            values.newest.remove(&*value);
        }
        // A scheduled message that never became due replaces nothing.
        let Some(rank) = Rank::of(&message.properties).filter(|it| was_newest || !it.is_scheduled)
        else {
            return;
        };
        values.departed.note(&value, rank);
        // The acknowledgement of a mirrored value can arrive before the value has become ready.
        if let Some(present) = newest.and_then(|it| self.entries.get(it))
            && Rank::of(&present.message.properties)
                .is_some_and(|it| values.departed.replaces(&value, it))
        {
            let id = present.message.id;
            values.newest.remove(&*value);
            values.replaced.insert(id);
            if present.place == Place::Ready {
                self.hold(id);
            }
        }
    }

    /// Holds the replaced messages that are not being delivered, for the engine to remove.
    ///
    /// A standby leaves the removal to the site that acts on both values, where a consumer may still have the older one. It does
    /// not deliver a ranked one, though, and removes it in place of the client that would have consumed it.
    pub(super) fn take_replaced(
        &mut self,
        standby: Option<&Arc<Standby>>,
        gone: &mut Vec<MessageId>,
    ) {
        let is_suspended = self.is_suspended();
        let Some(values) = self
            .values
            .as_mut()
            .filter(|it| !it.replaced.is_empty() || !it.kept.is_empty())
        else {
            return;
        };
        let serves_clients = standby.is_some()
            && !is_suspended
            && self
                .consumers
                .values()
                .any(|it| it.standby.is_none() && !it.browses);
        let mut replaced = std::mem::take(&mut values.replaced);
        let is_unchanged = standby
            .zip(values.kept_under.as_ref())
            .is_some_and(|(now, then)| Arc::ptr_eq(now, &then.0) && serves_clients == then.1);
        if !is_unchanged {
            values.kept_under = standby.map(|it| (Arc::clone(it), serves_clients));
            replaced.extend(std::mem::take(&mut values.kept));
        }
        for id in replaced {
            let Some(entry) = self.entries.get(id) else {
                continue;
            };
            let is_ranked = Rank::of(&entry.message.properties).is_some();
            let is_kept = !(is_ranked && serves_clients)
                && standby.is_some_and(|it| {
                    it.includes(&entry.message)
                        && self
                            .last_value_of(&entry.message)
                            .is_none_or(|newest| it.includes(newest))
                });
            match (entry.place, &mut self.values) {
                (Place::Delivering, Some(values)) => _ = values.delivering.insert(id),
                (_, Some(values)) if is_kept => {
                    values.kept.insert(id);
                    if is_ranked {
                        self.hold(id);
                    }
                }
                _ => gone.push(id),
            }
        }
        gone.iter().for_each(|id| self.hold(*id));
    }
}
