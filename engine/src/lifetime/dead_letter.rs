// SPDX-License-Identifier: Apache-2.0
//! Moves dead and expired messages to their dead-letter and expiry addresses (manual, chapters Undelivered Messages and Message Expiry).

use std::sync::Arc;

use hind_model::id::{ConnectionId, QueueId};
use hind_model::message::Message;
use hind_model::message::properties::{DELIVERY_FAILURE_CAUSE, ORIGINAL_ADDRESS, Value};
use hind_model::site::mirror::MirrorId;
use smallvec::SmallVec;

use crate::fate::{DeadReason, Fate};
use crate::keys::QueuedMessage;
use crate::notice::Notice;
use crate::routing::origin::{Custody, Origin};
use crate::routing::plan::admission::Refused;
use crate::routing::plan::{Arrival, Given};
use crate::routing::undelivered::{
    Undeliverable, copy_of, dead_copy_of, is_own_expiry_queue, undelivered_settings,
};
use crate::routing::{Router, Target};
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::commit::Change;
use crate::store::commit::removal::Removal;
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// What happened to a dead or expired message.
#[derive(Debug)]
pub(super) enum Undelivered {
    /// The message was copied to this address.
    Copied(Arc<str>),
    /// The message was dropped: no address is configured, or the configured one has no matching queue.
    Dropped(Option<Arc<str>>),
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
    let moved = move_undelivered(router, from.into(), queued, Some(reason), detail, turn);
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

/// Counts a dropped message. Returns the queue's name for the first one of its address, so that it is logged only once.
pub(super) fn first_dropped(
    store: &mut Store,
    queue: QueueId,
    cause: Undeliverable,
) -> Option<Arc<str>> {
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

/// Whether a queue would take a message that an operator dead-letters or, without a reason, expires.
///
/// # Errors
/// The plan is refused, so the message must stay.
pub(crate) fn admit_undelivered(
    router: &mut Router<'_>,
    queued: QueuedMessage,
    reason: Option<DeadReason>,
    turn: &mut Turn<'_>,
) -> Result<bool, Refused> {
    let copies = Copies::of(router, Cause::default(), queued, reason, None, turn);
    let mut is_placed = false;
    for (copy, target) in copies.into_iter().flat_map(|it| it.messages) {
        let arrival = Arrival {
            custody: Custody::Operator,
            ..Arrival::of(target, Origin::DeadLetter)
        };
        is_placed |= router
            .plan(copy, arrival, Given::default(), turn)?
            .is_placed();
    }
    Ok(is_placed)
}

/// Moves a message atomically to the dead-letter or expiry address, or drops it if no queue there takes it. `None` if
/// the message is not on the queue. Without a reason for a dead letter, the message has expired.
pub(super) fn move_undelivered(
    router: &mut Router<'_>,
    cause: Cause<'_>,
    queued: QueuedMessage,
    reason: Option<DeadReason>,
    detail: Option<&str>,
    turn: &mut Turn<'_>,
) -> Option<Undelivered> {
    let removal = Removal::Message(queued, reason.map_or(Fate::Expired, Fate::DeadLettered));
    let queue = router.store.queue(queued.queue)?;
    // A stream's message stays in its history, and a part of an archive must reach no other queue.
    if queue.is_stream() || queue.carries_archive() {
        router
            .store
            .commit_removal(cause.client, removal, false, turn);
        return None;
    }
    let copies = Copies::of(router, cause, queued, reason, detail, turn)?;
    let mut change = Change::new(
        Cause {
            expired_at: copies.expired_at.as_deref(),
            ..cause
        },
        true,
    );
    let (given, mut is_copied) = (
        Given {
            via: cause.via,
            ..Given::default()
        },
        false,
    );
    for (copy, target) in copies.messages {
        let plan = router.plan_accepted(copy, Arrival::of(target, Origin::DeadLetter), given, turn);
        is_copied |= plan.is_placed();
        router.place(plan, &mut change, turn);
    }
    change.remove(removal);
    router.store.commit(&mut change, turn);
    Some(match copies.address {
        Some(name) if is_copied => Undelivered::Copied(name),
        address => Undelivered::Dropped(address),
    })
}

/// The copies of a dead or expired message.
struct Copies {
    /// The configured dead-letter or expiry address.
    address: Option<Arc<str>>,
    /// One for each queue that the message was for; none if that address is missing.
    messages: SmallVec<[(Arc<Message>, Target); 1]>,
    /// See [`Cause::expired_at`].
    expired_at: Option<Arc<str>>,
}

impl Copies {
    /// Creates the address and the queue that the settings ask for. `None` if the message is not on the queue.
    fn of(
        router: &mut Router<'_>,
        cause: Cause<'_>,
        queued: QueuedMessage,
        reason: Option<DeadReason>,
        detail: Option<&str>,
        turn: &mut Turn<'_>,
    ) -> Option<Self> {
        let (kind, wall) = (
            reason.map_or(Undeliverable::Expired, |_| Undeliverable::Dead),
            turn.wall(),
        );
        let queue = router.store.queue(queued.queue)?;
        let (original, from_address) = (
            queue.entry(queued.message)?.message.clone(),
            queue.address_name().clone(),
        );
        let settings = undelivered_settings(router.store, queue, &original, kind);
        let origins = router.cluster.origins(queue, &original);
        let is_at_each_site = reason.is_none()
            && router
                .store
                .expires_at_each_site(MirrorId::of(&original).map_or("", |it| it.origin), &cause);
        let is_mirrored =
            is_at_each_site && router.store.mirrors().is_on() && router.store.is_mirrored(queue);
        // A message that expires on its expiry address returns to its queue alone. It keeps its origin, which the queue's filter may test.
        let stays = reason.is_none() && is_own_expiry_queue(&settings, queue);
        let target = match stays {
            true => Some(Target {
                address: queue.address_id(),
                queue: Some(queued.queue),
            }),
            false => router.decide(cause.via, turn, |view| {
                view.undelivered_target(&settings, &original, &from_address, kind)
            }),
        };
        let address: Option<Arc<str>> = kind.address(&settings).map(Arc::from);
        let messages = origins.iter().filter_map(|origin| {
            let (target, name) = target.zip(address.clone())?;
            let mut copy = match stays && original.properties.get(ORIGINAL_ADDRESS).is_some() {
                true => Message {
                    expiration: 0,
                    ..(*original).clone()
                },
                false => undelivered_copy(&original, origin.as_deref(), reason, detail, wall),
            };
            if is_at_each_site {
                // Each site must know its own copy by the same name.
                router.store.keep_identity(&original, &mut copy);
            }
            Some((router.readdress(copy, name, wall), target))
        });
        Some(Self {
            messages: messages.collect(),
            address,
            expired_at: is_mirrored.then_some(from_address),
        })
    }
}

fn undelivered_copy(
    original: &Message,
    queue: Option<&str>,
    reason: Option<DeadReason>,
    detail: Option<&str>,
    wall: WallTime,
) -> Message {
    let mut copy = match reason {
        Some(reason) => dead_copy_of(original, queue, reason, wall),
        None => copy_of(original, queue, Some(wall.stamp())),
    };
    if let Some(detail) = detail {
        let mut properties = copy.properties.without(&[DELIVERY_FAILURE_CAUSE]);
        properties.push(DELIVERY_FAILURE_CAUSE, Value::Text(detail));
        copy.properties = properties.finish();
    }
    copy
}
