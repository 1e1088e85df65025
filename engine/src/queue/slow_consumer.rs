// SPDX-License-Identifier: Apache-2.0
//! Detects consumers that settle fewer messages than `slow-consumer-threshold` while more are waiting (manual, chapter
//! Detecting Slow Consumers).

use std::time::Duration;

use hind_model::command::Settling;
use hind_model::time::Instant;

use super::Queue;
use super::consumer::Consumer;
use crate::keys::ConsumerKey;

/// The time of the previous check, and the queue's count of added messages at that time.
#[derive(Debug)]
pub(super) struct LastCheck {
    at: Instant,
    added: u64,
}

/// A number of messages per period.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rate {
    pub(crate) messages: u64,
    pub(crate) time: Duration,
}

impl Rate {
    fn is_below(self, other: Self) -> bool {
        let one = u128::from(self.messages) * other.time.as_nanos();
        one < u128::from(other.messages) * self.time.as_nanos()
    }

    /// The rate in messages per 1,000 seconds.
    pub(crate) fn per_kilosecond(self) -> u64 {
        let millis = u128::from(self.messages) * 1_000_000;
        u64::try_from(millis / self.time.as_millis().max(1)).unwrap_or(u64::MAX)
    }
}

impl Consumer {
    /// How many messages the consumer has finished with.
    fn settled(&self) -> u64 {
        match self.settling {
            Settling::ByDelivery => self.unsettled.settled(),
            // Deliveries suffice here: what the client leaves unsettled holds back the next ones.
            Settling::BySending | Settling::ByPacket(_) => self.delivered.messages,
        }
    }
}

impl Queue {
    /// Begins the first check period. Returns `false` if the queue is being checked already.
    pub(crate) fn start_slow_checks(&mut self, now: Instant) -> bool {
        let is_first = self.last_slow_check.is_none();
        let added = self.counters.added;
        self.last_slow_check
            .get_or_insert_with(|| Box::new(LastCheck { at: now, added }));
        is_first
    }

    /// Ends the checks until [`Self::start_slow_checks`].
    pub(crate) fn stop_slow_checks(&mut self) {
        self.last_slow_check = None;
    }

    /// The consumers that were present for the whole period since the previous check and settled at less than `least`.
    pub(crate) fn slow_consumers(
        &mut self,
        least: Rate,
        waiting: u64,
        now: Instant,
    ) -> Vec<(ConsumerKey, Rate)> {
        let added = self.counters.added;
        let before = self
            .last_slow_check
            .replace(Box::new(LastCheck { at: now, added }));
        let time = before
            .as_ref()
            .map_or(Duration::ZERO, |it| now.since(it.at));
        let rate = |messages| Rate { messages, time };
        let all = Rate {
            messages: least.messages.saturating_mul(self.consumers.len() as u64),
            ..least
        };
        let added_since = before.map_or(0, |before| added - before.added);
        let second = Duration::from_secs(1);
        let is_waiting = !Rate {
            messages: waiting,
            time: second,
        }
        .is_below(all);
        let matters = is_waiting || !rate(added_since).is_below(all);
        let mut slow = Vec::new();
        for (key, consumer) in &mut self.consumers {
            let settled = consumer.settled();
            let before = consumer.settled_at_check.replace(settled);
            let own = before.map(|before| rate(settled.saturating_sub(before)));
            let own = own.filter(|own| matters && own.is_below(least));
            slow.extend(own.map(|own| (*key, own)));
        }
        slow
    }
}
