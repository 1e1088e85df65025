// SPDX-License-Identifier: Apache-2.0
//! Checks that the unsettled messages of a message group are all with one consumer.

use super::Violation;
use super::duplicates::is_held;
use crate::simulator::depth::model::{Ack, Kind, Model, SubscriptionId, Uid};

/// How many of the latest messages are searched for others of the group.
const RECENT: usize = 1_000;

/// Checks the delivery of a message to a live subscription.
///
/// # Errors
/// Another one has a message of its group.
pub fn on_delivery(model: &Model, subscription: SubscriptionId, uid: Uid) -> Result<(), Violation> {
    let place = model.subscriptions[subscription.0].place;
    let Some(group) = model.group_of(uid).filter(|_| !model.forked) else {
        return Ok(());
    };
    // A consumer whose selector takes only a part of a group does not keep others from the rest.
    let mut of_place = model.subscriptions.iter().filter(|it| it.place == place);
    let is_chosen_from = of_place.any(|it| it.selector.is_some());
    if model.places[place.0].kind != Kind::Queue || is_chosen_from {
        return Ok(());
    }
    for other in (0..model.messages.len()).rev().take(RECENT).map(Uid) {
        let copy = model.copy(other, place);
        let held = copy.filter(|copy| copy.ack == Ack::None && is_held(model, copy));
        let holder = held.and_then(|copy| copy.holder);
        if model.group_of(other) == Some(group)
            && let Some(holder) = holder.filter(|it| *it != subscription)
        {
            let name = &model.places[place.0].name;
            let what = format!(
                "{uid} came from {name} to {subscription:?} while {holder:?} had {other} of its group"
            );
            return Err(Violation::new("groups", what));
        }
    }
    Ok(())
}
