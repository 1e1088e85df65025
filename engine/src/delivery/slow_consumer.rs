// SPDX-License-Identifier: Apache-2.0
//! Runs the slow consumer checks, and applies `slow-consumer-policy`.

use std::sync::Arc;

use hind_model::address::settings::{AddressSettings, SlowConsumerPolicy};
use hind_model::event::Event;
use hind_model::id::QueueId;
use hind_model::ordered::OrderedSet;
use hind_model::time::Instant;

use super::Consumers;
use crate::notice::Notice;
use crate::queue::slow_consumer::Rate;
use crate::routing::Router;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

/// Why the policy `KILL` closes a connection.
pub const TOO_SLOW: &str = "the broker has closed this connection, because a consumer is too slow";

/// The schedule of slow consumer checks, one entry per queue.
#[derive(Debug, Default)]
pub(crate) struct SlowChecks {
    due: OrderedSet<(Instant, QueueId)>,
}

impl SlowChecks {
    /// When the next check is due.
    pub fn deadline(&self) -> Option<Instant> {
        self.due.first().map(|(at, _)| *at)
    }
}

impl Consumers {
    /// Starts checking a queue that has gained a consumer, if its address has a `slow-consumer-threshold`.
    pub(super) fn start_slow_checks(&mut self, store: &mut Store, id: QueueId, now: Instant) {
        let Some((settings, _)) = slow_consumer_settings(store.state(), id) else {
            return;
        };
        let Some(queue) = store.queue_mut(id) else {
            return;
        };
        if queue.start_slow_checks(now) {
            let at = now.after(settings.slow_consumer_check_period);
            self.slow_checks.due.insert((at, id));
        }
    }

    /// Runs the checks that are due.
    pub(crate) fn check_slow_consumers(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic;
        while let Some((at, id)) = self.slow_checks.due.first().copied()
            && at <= now
            && !router.store.is_exhausted()
        {
            router.store.spend(2);
            self.slow_checks.due.remove(&(at, id));
            let waiting = router.store.message_count(id);
            let settings = slow_consumer_settings(router.store.state(), id);
            let Some(queue) = router.store.queue_mut(id) else {
                continue;
            };
            let Some((settings, least)) = settings.filter(|_| !queue.consumers().is_empty()) else {
                queue.stop_slow_checks();
                continue;
            };
            let name = queue.name().clone();
            for (consumer, rate) in queue.slow_consumers(least, waiting, now) {
                if router.clients.role(consumer.0).is_outgoing() {
                    continue;
                }
                turn.notices.push(Notice::SlowConsumer {
                    queue: name.clone(),
                    client: consumer.0,
                    consumer: consumer.1,
                    expected: least.per_kilosecond(),
                    actual: rate.per_kilosecond(),
                });
                router
                    .own
                    .advisories
                    .advise_of_slow_consumer(router.store, consumer, turn);
                match settings.slow_consumer_policy {
                    // Every protocol closes the connection on this event, and the client may reconnect.
                    SlowConsumerPolicy::Kill => {
                        let why = Event::Dismissed(TOO_SLOW);
                        turn.events
                            .extend([(consumer.0, why), (consumer.0, Event::Stopping)]);
                    }
                    SlowConsumerPolicy::Notify => {
                        router.notify_of_slow_consumer(consumer, id, turn)
                    }
                }
            }
            let at = now.after(settings.slow_consumer_check_period);
            self.slow_checks.due.insert((at, id));
        }
    }
}

fn slow_consumer_settings(state: &State, id: QueueId) -> Option<(Arc<AddressSettings>, Rate)> {
    let queue = state.queues().get(id)?;
    let settings = &state.addresses().get(queue.address_id())?.settings;
    let least = Rate {
        messages: settings.slow_consumer_threshold?,
        time: settings.slow_consumer_threshold_measurement_unit.period(),
    };
    Some((settings.clone(), least))
}
