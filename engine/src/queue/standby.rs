// SPDX-License-Identifier: Apache-2.0
//! Which messages a mirror's target leaves to the source. It neither expires, replaces, bridges nor redistributes those, because
//! the source does, and mirrors the result.

use std::sync::Arc;

use hind_model::message::Message;
use hind_model::site::mirror::MirrorId;

use super::Queue;
use super::consumer::ConsumerKey;

/// Covers the mirrored messages of all origins but some.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct Standby {
    /// This node, and the sources whose messages it treats as its own.
    others: Vec<Arc<str>>,
}

impl Standby {
    pub fn except(origins: impl Iterator<Item = Arc<str>>) -> Self {
        Self {
            others: origins.collect(),
        }
    }

    pub fn covers(&self, message: &Message) -> bool {
        MirrorId::of(message)
            .is_some_and(|it| self.others.iter().all(|other| **other != *it.origin))
    }

    /// Whether it covers all of a queue's messages in memory, as far as that is known without a look at each.
    pub fn covers_all(&self, queue: &Queue) -> bool {
        self.others.len() == 1
            && queue
                .mirrored
                .as_ref()
                .is_some_and(|it| it.len() == queue.len())
    }
}

impl Queue {
    /// Sets which messages the consumer of a bridge or a federation leaves alone.
    pub(crate) fn set_standby(&mut self, key: ConsumerKey, standby: Option<Arc<Standby>>) {
        if let Some(consumer) = self.consumers.get_mut(&key) {
            consumer.standby = standby;
            self.remove_scanner(key);
            self.classify(key);
        }
    }
}
