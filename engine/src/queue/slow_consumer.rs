// SPDX-License-Identifier: Apache-2.0
//! Consumers that settle fewer messages than `slow-consumer-threshold` while more wait for them (manual, chapter Detecting
//! Slow Consumers): they are spoken of, and with `slow-consumer-policy` KILL lose their connection.

use std::time::Duration;

use hind_model::command::Settling;
use hind_model::time::Instant;

use super::Queue;
use super::consumer::Consumer;
use crate::consumer_key::ConsumerKey;

/// What was counted when the queue was looked at last.
#[derive(Debug)]
pub(crate) struct Pace {
    pub(crate) at: Instant,
    pub(crate) added: u64,
}

/// So many messages in so long a time.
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

    /// Messages in a thousand seconds.
    pub(crate) fn per_kilosecond(self) -> u64 {
        let millis = u128::from(self.messages) * 1_000_000;
        u64::try_from(millis / self.time.as_millis().max(1)).unwrap_or(u64::MAX)
    }
}

impl Consumer {
    /// How many messages it has done with.
    fn settled(&self) -> u64 {
        match self.settling {
            Settling::ByDelivery => self.unsettled.settled(),
            // What its client leaves unsettled keeps the next ones from it.
            Settling::BySending | Settling::ByPacket(_) => self.delivered.messages,
        }
    }
}

impl Queue {
    /// Consumers that were there for the whole time and settled less than `least` in it.
    pub(crate) fn slow_consumers(
        &mut self,
        least: Rate,
        waiting: u64,
        now: Instant,
    ) -> Vec<(ConsumerKey, Rate)> {
        let added = self.counters.added;
        let before = self.pace.replace(Pace { at: now, added });
        let time = before
            .as_ref()
            .map_or(Duration::ZERO, |it| now.since(it.at));
        let rate = |messages| Rate { messages, time };
        let all = Rate {
            messages: least.messages.saturating_mul(self.consumers.len() as u64),
            ..least
        };
        let came = before.map_or(0, |before| added - before.added);
        let second = Duration::from_secs(1);
        let is_waiting = !Rate {
            messages: waiting,
            time: second,
        }
        .is_below(all);
        let matters = is_waiting || !rate(came).is_below(all);
        let mut slow = Vec::new();
        for (key, consumer) in &mut self.consumers {
            let settled = consumer.settled();
            let before = consumer.judged.replace(settled);
            let own = before.map(|before| rate(settled.saturating_sub(before)));
            let own = own.filter(|own| matters && own.is_below(least));
            slow.extend(own.map(|own| (*key, own)));
        }
        slow
    }
}
