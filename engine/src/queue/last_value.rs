// SPDX-License-Identifier: Apache-2.0
//! Last-value queues: of all messages with the same value for a property, the newest stays (manual, chapter Last-Value
//! Queues).
//!
//! A consumer that keeps up receives every message. A replaced message is removed when dispatch ends without delivering
//! it. One that is being delivered cannot be removed, but is not redelivered either, except after a crash.

use std::borrow::Cow;
use std::sync::Arc;

use hind_model::id::MessageId;
use hind_model::message::Message;
use hind_model::message::properties::{self, Value};
use hind_model::ordered::{OrderedMap, OrderedSet};

use super::standby::Standby;
use super::{Place, Queue};

/// The newest message for each value.
///
/// *Invariant*: every id here is on the queue.
#[derive(Debug, Default)]
pub(super) struct LastValues {
    newest: OrderedMap<Arc<str>, MessageId>,
    /// Replaced messages, which are removed unless a consumer takes them first.
    replaced: OrderedSet<MessageId>,
    /// Messages that were replaced while being delivered.
    delivering: OrderedSet<MessageId>,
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
        let is_newer = |before: MessageId| before > id && !is_late;
        if values.delivering.remove(&id) || before.is_some_and(is_newer) {
            values.replaced.insert(id);
            self.hold(id);
            return;
        }
        values.newest.insert(value.into(), id);
        if let Some(before) = before.filter(|before| *before != id) {
            values.replaced.insert(before);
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
        if let Some(value) = value
            && values.newest.get(&*value) == Some(&message.id)
        {
            values.newest.remove(&*value);
        }
    }

    /// Holds the replaced messages that are not being delivered, for the engine to remove. A standby keeps those that a mirrored
    /// message has replaced.
    pub(super) fn take_replaced(&mut self, standby: Option<&Standby>, gone: &mut Vec<MessageId>) {
        let replaced = self
            .values
            .as_mut()
            .map(|it| std::mem::take(&mut it.replaced));
        for id in replaced.into_iter().flatten() {
            let Some(entry) = self.entries.get(id) else {
                continue;
            };
            let is_kept = standby.is_some_and(|it| {
                it.covers(&entry.message)
                    && self
                        .last_value_of(&entry.message)
                        .is_none_or(|newest| it.covers(newest))
            });
            match (entry.place, &mut self.values) {
                (Place::Delivering, Some(values)) => _ = values.delivering.insert(id),
                (_, Some(values)) if is_kept => _ = values.replaced.insert(id),
                _ => gone.push(id),
            }
        }
        gone.iter().for_each(|id| self.hold(*id));
    }
}
