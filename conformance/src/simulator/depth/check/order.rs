// SPDX-License-Identifier: Apache-2.0
//! Checks that the messages of one producer, queue and priority arrive in order, unless some were returned to the
//! queue.

use super::Violation;
use crate::simulator::depth::model::{Model, SubscriptionId, Uid};

/// Checks the delivery of a message to a live subscription.
///
/// # Errors
/// A later one of its producer was there before it.
pub fn on_delivery(
    model: &mut Model,
    subscription: SubscriptionId,
    uid: Uid,
    redelivered: bool,
) -> Result<(), Violation> {
    let place = model.subscriptions[subscription.0].place;
    let message = &model.messages[uid.0];
    let seen = model
        .copy(uid, place)
        .is_some_and(|copy| copy.deliveries > 0);
    let on = &model.places[place.0];
    let disturbed = on.closing > 0 || uid.0 < on.disturbed_below;
    if model.forked
        || redelivered
        || seen
        || disturbed
        || message.retried
        || message.sending.due.is_some()
    {
        return Ok(());
    }
    let (producer, order) = (message.producer(), message.order);
    let last = &mut model.subscriptions[subscription.0].last;
    let before = last.insert(producer, order).unwrap_or(0);
    if before > order {
        let name = &model.places[place.0].name;
        let what = format!(
            "{uid} came from {name} after a later one of its producer ({before} > {order})"
        );
        return Err(Violation::new("order", what));
    }
    Ok(())
}
