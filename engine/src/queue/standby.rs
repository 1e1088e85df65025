// SPDX-License-Identifier: Apache-2.0
//! Which messages a site leaves to the other site of a mirror. It neither expires, replaces nor bridges those, because the other site
//! does, and mirrors the result.

use std::sync::Arc;

use hind_model::id::MessageId;
use hind_model::message::Message;
use hind_model::site::mirror::MirrorId;

use super::consumer::ConsumerKey;
use super::{Entry, Queue};

/// Includes the mirrored messages of all origins but some, and perhaps this site's own older messages.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct Standby {
    /// The origins on whose messages this site acts.
    others: Vec<Arc<str>>,
    /// This site acts on its own messages from this id on.
    own_from: MessageId,
}

impl Standby {
    pub const ALL: Self = Self {
        others: Vec::new(),
        own_from: MessageId(u64::MAX),
    };

    pub fn except(origins: impl Iterator<Item = Arc<str>>, own_from: MessageId) -> Self {
        Self {
            others: origins.collect(),
            own_from,
        }
    }

    pub fn includes(&self, message: &Message) -> bool {
        MirrorId::of(message).map_or(self.includes_own(message.id), |it| {
            self.includes_origin(it.origin)
        })
    }

    pub fn includes_origin(&self, origin: &str) -> bool {
        self.others.iter().all(|it| **it != *origin)
    }

    pub fn includes_own(&self, message: MessageId) -> bool {
        message < self.own_from
    }

    /// Whether expiry can skip a queue without a look at each message. An adopted message may then wait until the other site has removed
    /// those that expire earlier.
    pub fn includes_expiring(&self, queue: &Queue) -> bool {
        let first = queue
            .expiring
            .first()
            .and_then(|(_, id)| queue.entries.get(*id));
        first.is_some_and(|it| self.includes(&it.message))
            && (!queue.has_unmirrored()
                || queue
                    .entries
                    .last()
                    .is_some_and(|it| self.includes_own(it.message.id)))
    }
}

impl Queue {
    /// Sets which messages the consumer of a bridge or a federation leaves alone.
    pub(crate) fn set_standby(&mut self, key: ConsumerKey, standby: Option<Arc<Standby>>) {
        if let Some(consumer) = self
            .consumers
            .get_mut(&key)
            .filter(|it| it.standby != standby)
        {
            consumer.standby = standby;
            self.remove_scanner(key);
            self.classify(key);
        }
    }

    /// The message that dispatch would give a consumer next. `None` also if the budget runs out.
    pub(crate) fn peek(&mut self, key: ConsumerKey, budget: &mut usize) -> Option<&Entry> {
        let id = self.next_for(key, budget)?;
        self.entries.get(id)
    }

    /// Whether a link still holds a message that this site now leaves to another.
    pub(crate) fn has_standby_in_flight(&self) -> bool {
        self.consumers.values().any(|consumer| {
            consumer.standby.as_ref().is_some_and(|standby| {
                consumer
                    .unsettled
                    .iter()
                    .filter_map(|id| self.entries.get(id))
                    .any(|it| standby.includes(&it.message))
            })
        })
    }
}
