// SPDX-License-Identifier: Apache-2.0
//! Consumers that settle fewer messages than `slow-consumer-threshold` while more wait for them (manual, chapter Detecting
//! Slow Consumers): they are spoken of, and with `slow-consumer-policy` KILL lose their connection.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use hind_model::address::settings::{AddressSettings, SlowConsumerPolicy};
use hind_model::command::Settling;
use hind_model::event::Event;
use hind_model::id::QueueId;
use hind_model::time::Instant;

use super::Queue;
use super::consumer::{Consumer, ConsumerKey};
use crate::engine::{Engine, Turn};
use crate::notice::Notice;

/// When queues whose consumers may be slow are looked at next.
#[derive(Debug, Default)]
pub(crate) struct SlowChecks {
    due: BTreeSet<(Instant, QueueId)>,
}

impl SlowChecks {
    /// When the next one is.
    pub fn deadline(&self) -> Option<Instant> {
        self.due.first().map(|(at, _)| *at)
    }
}

/// What was counted when the queue was looked at last.
#[derive(Debug)]
pub(super) struct Pace {
    at: Instant,
    added: u64,
}

/// So many messages in so long a time.
#[derive(Clone, Copy, Debug)]
struct Rate {
    messages: u64,
    time: Duration,
}

impl Rate {
    fn is_below(self, other: Self) -> bool {
        let one = u128::from(self.messages) * other.time.as_nanos();
        one < u128::from(other.messages) * self.time.as_nanos()
    }

    /// Messages in a thousand seconds.
    fn per_kilosecond(self) -> u64 {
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
    fn slow_consumers(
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

impl Engine {
    /// A consumer has come: if its address says which ones are slow, the queue is looked at from now on.
    pub(super) fn watch_pace(&mut self, id: QueueId, now: Instant) {
        let Some((settings, _)) = self.pace_settings(id) else {
            return;
        };
        let Some(queue) = self.state.queues.get_mut(id) else {
            return;
        };
        if queue.pace.is_none() {
            let added = queue.counters.added;
            queue.pace = Some(Pace { at: now, added });
            let at = now.after(settings.slow_consumer_check_period);
            self.slow_checks.due.insert((at, id));
        }
    }

    fn pace_settings(&self, id: QueueId) -> Option<(Arc<AddressSettings>, Rate)> {
        let queue = self.state.queues.get(id)?;
        let settings = &self.state.addresses.get(queue.address_id())?.settings;
        let least = Rate {
            messages: settings.slow_consumer_threshold?,
            time: settings.slow_consumer_threshold_measurement_unit.period(),
        };
        Some((settings.clone(), least))
    }

    /// Looks at the consumers of queues whose time has come.
    pub(crate) fn check_pace(&mut self, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic;
        while let Some((at, id)) = self.slow_checks.due.first().copied()
            && at <= now
        {
            self.slow_checks.due.remove(&(at, id));
            let waiting = self.state.message_count(id);
            let settings = self.pace_settings(id);
            let Some(queue) = self.state.queues.get_mut(id) else {
                continue;
            };
            let Some((settings, least)) = settings.filter(|_| !queue.consumers.is_empty()) else {
                queue.pace = None;
                continue;
            };
            let name = queue.name().clone();
            for (consumer, rate) in queue.slow_consumers(least, waiting, now) {
                turn.notices.push(Notice::SlowConsumer {
                    queue: name.clone(),
                    client: consumer.0,
                    consumer: consumer.1,
                    expected: least.per_kilosecond(),
                    actual: rate.per_kilosecond(),
                });
                match settings.slow_consumer_policy {
                    // Every protocol closes the connection then, and its client may come back.
                    SlowConsumerPolicy::Kill => turn.events.push((consumer.0, Event::Stopping)),
                    SlowConsumerPolicy::Notify => self.notify_of_slow(consumer, id, turn),
                }
            }
            let at = now.after(settings.slow_consumer_check_period);
            self.slow_checks.due.insert((at, id));
        }
    }
}
