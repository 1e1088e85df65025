// SPDX-License-Identifier: Apache-2.0
//! Redelivery with a delay, dead-lettering after the last attempt, and expiry (manual, chapter Message Redelivery and
//! Undelivered Messages).

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::settings::AddressSettings;
use hind_model::id::{ConnectionId, MessageId, QueueId};
use hind_model::message::Message;
use hind_model::message::properties::{DELIVERY_FAILURE_CAUSE, ORIGINAL_ADDRESS, Value};
use hind_model::site::mirror::MirrorId;
use hind_model::trace::Settlement;

use crate::clients::Clients;
use crate::fate::{DeadReason, Fate};
use crate::incident::{Incident, REDELIVERIES};
use crate::journal::record::{Mark, Record};
use crate::keys::QueuedMessage;
use crate::notice::Notice;
use crate::queue_operation::remove::remove_messages;
use crate::routed::Routed;
use crate::routing::plugin_events::report_expiry;
use crate::routing::undelivered::{
    Undeliverable, copy_of, dead_copy_of, is_own_expiry_queue, undelivered_settings,
};
use crate::routing::{Router, Target};
use crate::state::State;
use crate::state::operation::Operation;
use crate::store::Store;
use crate::turn::{Turn, Unit};

/// What happened to a dead or expired message.
#[derive(Debug)]
enum Undelivered {
    /// It was copied to this address.
    Copied(Arc<str>),
    /// It was dropped: no address is configured, or the configured one has no matching queue.
    Dropped(Option<Arc<str>>),
}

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
    let Some(queue) = router.store.queue_mut(queue_id) else {
        return;
    };
    let Some(entry) = queue.entry(message) else {
        return;
    };
    let attempts = entry.attempts + 1;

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
        turn.now.wall,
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
        turn.now.wall.saturating_add(millis(delay))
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
            let mark = Mark {
                count: entry.attempts + 1,
                scheduled: entry.scheduled,
            };
            store_attempt(store, None, QueuedMessage::new(queue, message), mark, turn);
        }
    }
}

/// Dead-letters a message. `detail` is its consumer's account of the failure, which is stored in the copy.
pub(crate) fn dead_letter(
    router: &mut Router<'_>,
    from: Option<ConnectionId>,
    queued: QueuedMessage,
    reason: DeadReason,
    detail: Option<&str>,
    turn: &mut Turn<'_>,
) {
    let Some(queue) = router.store.queue(queued.queue) else {
        return;
    };
    let Some(entry) = queue.entry(queued.message) else {
        return;
    };
    let attempts = entry.attempts + 1;
    let queue = queue.name().clone();
    let moved = move_undelivered(
        router,
        from,
        queued.queue,
        queued.message,
        Some(reason),
        detail,
        turn,
    );
    let notice = match moved {
        Some(Undelivered::Copied(address)) => Some(Notice::DeadLettered {
            queue,
            address,
            message: queued.message,
            attempts,
        }),
        Some(Undelivered::Dropped(dead_letter_address)) => {
            first_dropped(router.store, queued.queue, Undeliverable::Dead).map(|queue| {
                Notice::DroppedAfterAttempts {
                    queue,
                    message: queued.message,
                    attempts,
                    dead_letter_address,
                }
            })
        }
        None => None,
    };
    turn.notices.extend(notice);
}

/// Moves an expired message to the expiry address, or drops it.
pub(crate) fn expire_message(
    router: &mut Router<'_>,
    queue_id: QueueId,
    message: MessageId,
    turn: &mut Turn<'_>,
) {
    if !router.store.plugins().is_empty() {
        report_expiry(router, queue_id, message, turn);
    }
    let moved = move_undelivered(router, None, queue_id, message, None, None, turn);
    if let Some(Undelivered::Dropped(expiry_address)) = moved
        && let Some(queue) = first_dropped(router.store, queue_id, Undeliverable::Expired)
    {
        turn.notices.push(Notice::DroppedExpired {
            queue,
            expiry_address,
        });
    }
}

/// Counts a dropped message. Returns the queue's name for the first one of its address, so that it is logged only once.
fn first_dropped(store: &mut Store, queue: QueueId, cause: Undeliverable) -> Option<Arc<str>> {
    let address = store.queue(queue)?.address_id();
    let address = store.address_mut(address)?;
    let dropped = match cause {
        Undeliverable::Dead => &mut address.dropped_dead,
        Undeliverable::Expired => &mut address.dropped_expired,
    };
    *dropped += 1;
    let is_first = *dropped == 1;
    match cause {
        Undeliverable::Dead => store.count_dropped(|it| &mut it.dead),
        Undeliverable::Expired => store.count_dropped(|it| &mut it.expired),
    }
    let queue = store.queue(queue).filter(|_| is_first)?;
    Some(queue.name().clone())
}

/// Moves a message atomically to the dead-letter or expiry address, or drops it if no queue there takes it. `None` if
/// the message is not on the queue. Without a reason for a dead letter, it has expired.
fn move_undelivered(
    router: &mut Router<'_>,
    from: Option<ConnectionId>,
    queue_id: QueueId,
    message: MessageId,
    reason: Option<DeadReason>,
    detail: Option<&str>,
    turn: &mut Turn<'_>,
) -> Option<Undelivered> {
    let (cause, wall) = (
        reason.map_or(Undeliverable::Expired, |_| Undeliverable::Dead),
        turn.now.wall,
    );
    let fate = reason.map_or(Fate::Expired, Fate::DeadLettered);
    let queue = router.store.queue(queue_id)?;
    if queue.is_stream() {
        // The message stays in its history, so it needs no copy.
        remove_messages(router.store, from, queue_id, &[message], fate, false, turn);
        return None;
    }
    let entry = queue.entry(message)?;
    let (original, from_address) = (entry.message.clone(), queue.address_name().clone());
    let settings = undelivered_settings(router.store, queue, &original, cause);
    let origins = router.cluster.origins(queue, &original);
    let is_mirrored = router.store.mirrors().is_on() && router.store.is_mirrored(queue);
    // A message that expires on its expiry address returns to its queue alone. It keeps its origin, which the queue's filter may test.
    let stays = cause == Undeliverable::Expired && is_own_expiry_queue(&settings, queue);
    let target = match cause.address(&settings).filter(|_| stays) {
        Some(name) => Some((
            Target {
                address: queue.address_id(),
                queue: Some(queue_id),
            },
            name.into(),
        )),
        None => router.undelivered_target(&settings, &original, &from_address, cause, turn),
    };
    let (mut unit, mut copies, mut is_copied) = (Unit::new(), Vec::new(), false);
    for (origin, (target, name)) in origins.iter().zip(target.iter().cycle()) {
        let mut copy = match stays && original.properties.get(ORIGINAL_ADDRESS).is_some() {
            true => Message {
                expiration: 0,
                ..(*original).clone()
            },
            false => undelivered_copy(&original, origin.as_deref(), reason, detail, wall),
        };
        if cause == Undeliverable::Expired
            && router
                .store
                .expires_at_each_site(MirrorId::of(&original).map_or("", |it| it.origin))
        {
            // Each site must know its own copy by the same name.
            router.store.keep_identity(&original, &mut copy);
            router.store.mirrors_mut().expiring = is_mirrored.then(|| from_address.clone());
        }
        let plan = router.plan_undelivered(copy, *target, name.clone(), turn);
        is_copied |= plan.first.has_destination();
        copies.push(router.place(plan, turn));
        router.store.mirrors_mut().expiring = None;
    }
    copies.iter().for_each(|it| it.records(&mut unit));
    Routed::remove_original(
        router.store,
        &copies,
        QueuedMessage::new(queue_id, message),
        fate,
        &mut unit,
        turn,
    );
    router.store.write(from, &unit, true, turn);
    for routed in copies {
        routed.enqueue(router.store, router.pages, from, turn);
    }
    Some(match target {
        Some((_, name)) if is_copied => Undelivered::Copied(name),
        _ => Undelivered::Dropped(cause.address(&settings).map(Arc::from)),
    })
}

fn undelivered_copy(
    original: &Message,
    queue: Option<&str>,
    reason: Option<DeadReason>,
    detail: Option<&str>,
    wall: u64,
) -> Message {
    let mut copy = match reason {
        Some(reason) => dead_copy_of(original, queue, reason, wall),
        None => copy_of(original, queue, Some(wall)),
    };
    if let Some(detail) = detail {
        let mut properties = copy.properties.without(&[DELIVERY_FAILURE_CAUSE]);
        properties.push(DELIVERY_FAILURE_CAUSE, Value::Text(detail));
        copy.properties = properties.finish();
    }
    copy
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
