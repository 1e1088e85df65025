// SPDX-License-Identifier: Apache-2.0
//! Redelivery with a delay, up to the last attempt (manual, chapter Message Redelivery and Undelivered Messages).

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::settings::AddressSettings;
use hind_model::id::{ConnectionId, MessageId, QueueId};
use hind_model::trace::Settlement;

use crate::clients::Clients;
use crate::fate::DeadReason;
use crate::incident::{Incident, REDELIVERIES};
use crate::journal::record::{Mark, Record};
use crate::keys::QueuedMessage;
use crate::lifetime::dead_letter::dead_letter;
use crate::routing::Router;
use crate::state::State;
use crate::state::operation::Operation;
use crate::store::Store;
use crate::turn::{Turn, Unit};

/// Counts a failed delivery. Schedules the redelivery, or dead-letters the message after its last attempt.
pub(super) fn redeliver(
    router: &mut Router<'_>,
    from: Option<ConnectionId>,
    queue_id: QueueId,
    message: MessageId,
    turn: &mut Turn<'_>,
) {
    let Some(settings) = settings_of_queue(router.store.state(), queue_id) else {
        return;
    };
    let counted = router.store.counted_early_mut();
    let before = counted.remove(&QueuedMessage::new(queue_id, message));
    let Some(queue) = router.store.queue_mut(queue_id) else {
        return;
    };
    let Some(entry) = queue.entry(message) else {
        return;
    };
    let attempts = before.unwrap_or(entry.attempts) + 1;

    if settings
        .max_delivery_attempts
        .is_some_and(|max| max > 0 && attempts >= max)
    {
        return dead_letter(
            router,
            from,
            QueuedMessage::new(queue_id, message),
            DeadReason::Attempts,
            None,
            turn,
        );
    }
    queue.count_incident(
        Incident::Redelivered,
        (attempts >= REDELIVERIES).into(),
        turn.now.monotonic,
    );
    router.store.trace_return(
        QueuedMessage::new(queue_id, message),
        Settlement::Failed,
        turn.now,
    );
    if let Some(queue) = router.store.queue_mut(queue_id) {
        queue.hold(message);
    }
    let delay = redelivery_delay(&settings, attempts, router.store.random().number());
    let at = if delay.is_zero() {
        0
    } else {
        turn.wall().stamp_after(delay)
    };
    let mark = Mark {
        count: attempts,
        scheduled: at,
    };
    store_attempt(
        router.store,
        from,
        QueuedMessage::new(queue_id, message),
        mark,
        turn,
    );
    if let Some(queue) = router.store.queue_mut(queue_id) {
        queue.set_attempts(message, attempts);
        queue.set_delivery_time(message, at);
        queue.limit_delay(message, turn.now.monotonic.after(delay));
    }
    router.store.make_ready(queue_id, message, turn.now);
}

/// Journals the new delivery count of a durable message, within `max-redelivery-records`, and a change of its scheduled time.
fn store_attempt(
    store: &mut Store,
    from: Option<ConnectionId>,
    queued: QueuedMessage,
    mark: Mark,
    turn: &mut Turn<'_>,
) {
    let of = store.queue(queued.queue);
    let Some(entry) = of.and_then(|of| of.entry(queued.message).filter(|it| of.logs(&it.message)))
    else {
        return;
    };
    let (count, at, mut unit) = (mark.count, mark.scheduled, Unit::new());
    let counts = (store.settings().max_redelivery_records).is_none_or(|max| count <= max);
    let is_rescheduled = at != entry.scheduled;
    match entry.paged {
        Some(place) if counts || is_rescheduled => unit.push(Record::PageMark {
            queue: queued.queue,
            place,
            message: queued.message,
            mark,
        }),
        Some(_) => {}
        None => {
            unit.extend(counts.then_some(Record::DeliveryCount {
                queue: queued.queue,
                message: queued.message,
                count,
            }));
            unit.extend(is_rescheduled.then_some(Record::Scheduled {
                queue: queued.queue,
                message: queued.message,
                at,
            }));
        }
    }
    store.write(from, &unit, false, turn);
}

/// Counts an attempt for each message that a client holds unsettled or in an open transaction, as the end of its connection will.
/// If the delivery fails here after all, [`redeliver`] does not count it again.
pub(crate) fn count_held_deliveries(store: &mut Store, clients: &Clients, turn: &mut Turn<'_>) {
    let mut held = Vec::new();
    for (id, client) in clients.accepted(ConnectionId(0)) {
        for (consumer, queue) in &client.consumers {
            let of = store.queue(*queue);
            let consumer = of.and_then(|it| it.consumers().get(&(id, *consumer)));
            if let Some(consumer) = consumer.filter(|it| !clients.role_of(id, it.session).is_link())
            {
                held.extend(consumer.unsettled.iter().map(|message| (*queue, message)));
            }
        }
        for operation in client.transactions.values().flat_map(|it| &it.operations) {
            if let Operation::Settle {
                queue, messages, ..
            } = operation
            {
                held.extend(messages.iter().map(|message| (*queue, *message)));
            }
        }
    }
    for (queue, message) in held {
        if let Some(entry) = store.queue(queue).and_then(|it| it.entry(message)) {
            let (queued, attempts) = (QueuedMessage::new(queue, message), entry.attempts);
            let before = *store.counted_early_mut().entry(queued).or_insert(attempts);
            store_count(store, queued, before + 1, turn);
        }
    }
}

/// Undoes [`count_held_deliveries`] for the deliveries that have not failed since.
pub(crate) fn uncount_held_deliveries(store: &mut Store, turn: &mut Turn<'_>) {
    for (queued, before) in std::mem::take(store.counted_early_mut()) {
        store_count(store, queued, before, turn);
    }
}

fn store_count(store: &mut Store, queued: QueuedMessage, count: u32, turn: &mut Turn<'_>) {
    let queue = store.queue(queued.queue);
    if let Some(entry) = queue.and_then(|it| it.entry(queued.message)) {
        let scheduled = entry.scheduled;
        store_attempt(store, None, queued, Mark { count, scheduled }, turn);
    }
}

fn settings_of_queue(state: &State, queue: QueueId) -> Option<Arc<AddressSettings>> {
    let queue = state.queues().get(queue)?;
    if queue.is_stream() {
        // Redelivery at once and without limit, so that a stream keeps its order and has no gap.
        return Some(Arc::new(AddressSettings {
            max_delivery_attempts: None,
            ..AddressSettings::default()
        }));
    }
    Some(state.addresses().get(queue.address_id())?.settings.clone())
}

/// The wait before attempt `attempts + 1`: `redelivery-delay` × multiplier for each attempt after the first, within
/// `max-redelivery-delay`, spread by the collision-avoidance factor.
fn redelivery_delay(settings: &AddressSettings, attempts: u32, random: u64) -> Duration {
    let mut delay = settings.redelivery_delay;
    let max = settings.max_redelivery_delay;
    for _ in 1..attempts.min(64) {
        delay = settings.redelivery_delay_multiplier.times(delay);
        if delay >= max {
            break;
        }
    }
    let spread = settings.redelivery_collision_avoidance_factor.times(delay);
    if !spread.is_zero() {
        let part = Duration::from_millis(random % (2 * millis(spread)).max(1));
        delay = (delay + part).saturating_sub(spread);
    }
    if max.is_zero() { delay } else { delay.min(max) }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
