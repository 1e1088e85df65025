// SPDX-License-Identifier: Apache-2.0
//! Recognises a bridge that reaches its target and still forwards nothing.

use std::sync::Arc;

use hind_model::time::Now;

use super::link::{Bridge, Control};
use crate::age::millis_between;
use crate::clients::Clients;
use crate::queue::Queue;
use crate::store::Store;
use crate::wall_time::WallTime;

/// A connected bridge counts as blocked after this many ms without a confirmation.
const BLOCKED_AFTER: u64 = 5_000;
/// One attempt may fail because the target stops or fails over. This many in a row are a refusal.
const REFUSED_AFTER: u32 = 2;

/// Why a started bridge forwards nothing, although its target can be reached.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Trouble<'a> {
    /// The target grants no credit, or confirms nothing.
    Blocked,
    /// The target refuses the login, the address or the next message, for this reason.
    Refused(&'a str),
}

/// The latest attempts in a row that reached the target, and ended without a confirmed message.
#[derive(Debug, Default)]
pub(super) struct Refusals {
    count: u32,
    reason: String,
}

impl Refusals {
    pub fn add(&mut self, reason: String) {
        self.count = self.count.saturating_add(1);
        self.reason = reason;
    }
}

impl Bridge {
    /// The queues from which it forwards. Only an MQTT bridge has several.
    pub fn queues(&self) -> impl Iterator<Item = &Arc<str>> {
        let further = self
            .target
            .mqtt()
            .into_iter()
            .flat_map(|it| it.outgoing.iter().skip(1));
        [&self.queue].into_iter().chain(further.map(|it| &it.1))
    }

    /// The messages on its queues.
    pub fn waiting(&self, store: &Store) -> u64 {
        let queues = self.queues().filter_map(|it| store.queues().named(it));
        queues.map(|it| store.message_count(it.id())).sum()
    }

    /// What keeps the bridge from forwarding.
    pub fn trouble(&self, store: &Store, clients: &Clients, now: Now) -> Option<Trouble<'_>> {
        let mut queues = self
            .queues()
            .filter_map(|it| store.queues().named(it))
            .peekable();
        if self.control != Control::Started
            || queues.peek().is_none() && self.target.mqtt().is_none()
        {
            return None;
        }
        if self.connected_to().is_some() {
            if queues.any(|it| self.is_blocked(it, now)) {
                return Some(Trouble::Blocked);
            }
            // A bridge whose next message is refused connects again and again, so a connection proves nothing yet.
            if self.has_confirmation(store, clients) || self.waiting(store) == 0 {
                return None;
            }
        }
        let Refusals { count, reason } = &self.refusals;
        (*count >= REFUSED_AFTER).then_some(Trouble::Refused(reason))
    }

    fn is_blocked(&self, queue: &Queue, now: Now) -> bool {
        let mut consumers = queue.consumers().iter();
        let own = consumers.find(|(key, _)| Some(key.0) == self.connection());
        let Some((_, consumer)) = own else {
            return false;
        };
        let is_old = |at| millis_between(at, now.monotonic) >= BLOCKED_AFTER;
        let is_idle = consumer.delivered_at().is_none_or(is_old);
        let is_waiting = match consumer.unsettled.iter().next() {
            // The bridge takes new messages for as long as its window has room, so the age of the first one counts too.
            Some(first) => {
                let sent = queue.entry(first).map_or(0, |it| it.message.timestamp);
                is_idle || sent > 0 && WallTime::of(now).age_of(sent) >= BLOCKED_AFTER
            }
            None => is_idle && queue.ready_len() > 0 && !consumer.can_receive(),
        };
        is_waiting && is_old(consumer.acknowledged_at().unwrap_or(consumer.opened_at))
    }
}
