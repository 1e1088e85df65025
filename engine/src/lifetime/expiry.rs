// SPDX-License-Identifier: Apache-2.0
//! Finds expired messages on queues and among the retained ones, and expires them (manual, chapter Message Expiry).

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::id::{MessageId, QueueId};

use super::dead_letter::{Undelivered, first_dropped, move_undelivered};
use crate::cluster::retained::remember_expiry;
use crate::journal::record::Record;
use crate::keys::QueuedMessage;
use crate::notice::Notice;
use crate::paging::depage::scan_expired_pages;
use crate::routing::Router;
use crate::routing::plan::Plan;
use crate::routing::plugin_events::report_expiry;
use crate::routing::undelivered::{Undeliverable, copy_of, is_own_expiry_queue};
use crate::store::causes::Cause;
use crate::store::commit::Change;
use crate::turn::{Turn, Unit};

/// The maximum number of messages that one turn finds on one queue.
const EXPIRY_PORTION: usize = 1_024;

/// Moves an expired message to the expiry address, or drops it.
pub(crate) fn expire_message(
    router: &mut Router<'_>,
    cause: Cause<'_>,
    queue_id: QueueId,
    message: MessageId,
    turn: &mut Turn<'_>,
) {
    if !router.store.plugins().is_empty() {
        report_expiry(router, queue_id, message, turn);
    }
    let moved = move_undelivered(
        router,
        cause,
        QueuedMessage::new(queue_id, message),
        None,
        None,
        turn,
    );
    if let Some(Undelivered::Dropped(expiry_address)) = moved
        && let Some(queue) = first_dropped(router.store, queue_id, Undeliverable::Expired)
    {
        turn.notices.push(Notice::DroppedExpired {
            queue,
            expiry_address,
        });
    }
}

/// Continues the scan behind the queue `after`. Returns whether the scan has reached its end.
pub(super) fn scan_expired(
    router: &mut Router<'_>,
    after: &mut QueueId,
    turn: &mut Turn<'_>,
) -> bool {
    let store = &mut *router.store;
    if store.has_expired() {
        // The scan would find these again.
        return false;
    }
    let portion = EXPIRY_PORTION.min(store.portion());
    while let Some(queue) = store.queues().next_after(*after) {
        if store.is_exhausted() {
            return false;
        }
        let id = queue.id();
        // As in Artemis, messages stay on their expiry address.
        let stays = store
            .address(queue.address_id())
            .is_some_and(|it| is_own_expiry_queue(&it.settings, queue));
        let expired = queue.expired(
            turn.wall(),
            if stays { 0 } else { portion },
            store.client_sessions(),
            store.standby_of(id).map(|it| &**it),
        );
        store.spend_each(1 + 4 * expired.len());
        if let Some(queue) = store.queue_mut(id) {
            expired.iter().for_each(|message| queue.hold(*message));
            queue.drop_idle_indexes(turn.now.monotonic);
        }
        for message in &expired {
            store.mark_expired(id, *message);
        }
        if expired.len() == portion {
            return false;
        }
        *after = id;
    }
    if expire_retained(router, turn) {
        return false;
    }
    scan_expired_pages(router.store, turn.wall());
    true
}

/// The maximum number of retained messages that one scan expires.
const RETAINED_PORTION: usize = 256;

/// Moves one portion of expired retained messages to their expiry addresses, or drops them. Returns whether there may be more.
fn expire_retained(router: &mut Router<'_>, turn: &mut Turn<'_>) -> bool {
    let expired = router
        .store
        .retained()
        .expired(turn.wall(), RETAINED_PORTION);
    for id in &expired {
        let (copy, mut unit) = (expired_copy(router, *id, turn), Unit::new());

        unit.push(Record::RetainedRemoved(*id));
        if !router.cluster.members.is_empty() {
            remember_expiry(router.store, *id, &mut unit, turn);
        }
        let mut change = Change::new(None, copy.is_some());
        change.write_last(unit);
        if let Some(plan) = copy {
            router.place(plan, &mut change, turn);
        }
        router.store.commit(&mut change, turn);
    }
    expired.len() == RETAINED_PORTION
}

/// Plans the copy for the expiry address. Other nodes and a mirror's standby leave that to the broker of the publisher.
fn expired_copy(router: &mut Router<'_>, id: MessageId, turn: &mut Turn<'_>) -> Option<Plan> {
    let message = Arc::clone(router.store.retained().get(id)?);
    if message.published.as_ref().is_some_and(|it| it.stored)
        || router.store.mirrors().acting.foreign.is_some()
    {
        return None;
    }
    let address = split_fqqn(&message.address).0;
    let settings = router.store.settings_for(address);
    let (target, name) =
        router.undelivered_target(&settings, &message, address, Undeliverable::Expired, turn)?;
    // Artemis keeps the message on this queue.
    let queue = format!("$sys.mqtt.retain.{address}");
    let copy = copy_of(&message, Some(&queue), Some(turn.wall().stamp()));
    Some(router.plan_undelivered(copy, target, name, turn))
}
