// SPDX-License-Identifier: Apache-2.0
//! Checks that a message is redelivered only for a reason: its delivery failed, or its consumer disconnected before its
//! acknowledgement was confirmed.

use super::Violation;
use crate::simulator::depth::model::{
    ATTEMPTS_MAX, Ack, Condemned, Copy, End, Model, PlaceId, SubscriptionId, Uid,
};

/// Checks the delivery of a message to a live subscription.
///
/// # Errors
/// It was acknowledged for good, is held by another consumer, or should have been given up; or it says wrongly whether
/// it was delivered before.
pub fn on_delivery(
    model: &Model,
    subscription: SubscriptionId,
    uid: Uid,
    redelivered: bool,
) -> Result<(), Violation> {
    let place = model.subscriptions[subscription.0].place;
    let Some(copy) = model.copy(uid, place) else {
        return Ok(());
    };
    if model.may_be_another(uid) {
        return Ok(());
    }
    let name = &model.places[place.0].name;
    if copy.ack == Ack::Durable {
        return broken(format!(
            "{uid} came from {name} although its acknowledgement was confirmed"
        ));
    }
    if let Some(end) = copy.end {
        return broken(format!("{uid} came from {name} although it is {end:?}"));
    }
    if copy.condemned == Condemned::Certainly {
        return broken(format!(
            "{uid} came from {name} although it was rejected for good"
        ));
    }
    if model.is_locked(copy) {
        return broken(format!(
            "{uid} came from {name} although a prepared branch has acknowledged it"
        ));
    }
    if is_held(model, copy) {
        return broken(format!(
            "{uid} came from {name} while another delivery of it was open: {copy:?}"
        ));
    }
    if copy.failures_in_epoch >= ATTEMPTS_MAX && copy.failed_epoch == Some(model.crashes) {
        return broken(format!(
            "{uid} came from {name} after {} failures",
            copy.failures
        ));
    }
    if !redelivered && copy.failed_epoch == Some(model.crashes) {
        return broken(format!(
            "{uid} came again from {name} without redelivered:true"
        ));
    }
    let untouched = model.crashes == 0 && never_failed(model, uid, name);
    if redelivered && untouched && !model.may_be_undone(copy) {
        return broken(format!(
            "{uid} came from {name} with redelivered:true the first time: {copy:?}"
        ));
    }
    Ok(())
}

/// Checks a message that was found at the dead letter or the expiry address.
///
/// # Errors
/// It is somewhere else too, or was acknowledged for good, or was given up too early.
pub fn on_end(model: &Model, uid: Uid, place: PlaceId, end: End) -> Result<(), Violation> {
    let Some(copy) = model.copy(uid, place) else {
        return Ok(());
    };
    if model.may_be_another(uid) {
        return Ok(());
    }
    let name = &model.places[place.0].name;
    if copy.ack == Ack::Durable {
        return broken(format!(
            "{uid} of {name} is {end:?} although its acknowledgement was confirmed"
        ));
    }
    if model.is_locked(copy) {
        return broken(format!(
            "{uid} of {name} is {end:?} although a prepared branch has acknowledged it"
        ));
    }
    // The collecting client does not wait for a confirmation, so the message comes again if the broker crashes
    // meanwhile.
    let again = copy.end == Some(end) && copy.end_epoch < model.crashes;
    if let Some(before) = copy.end.filter(|_| !again) {
        return broken(format!(
            "{uid} of {name} is {end:?} although it was found {before:?}"
        ));
    }
    // The model counts a refused commit only when the message comes again.
    let failures = failures(model, uid, name) + u32::from(model.may_be_undone(copy));
    let tried = failures >= ATTEMPTS_MAX || copy.condemned != Condemned::No;
    if end == End::DeadLettered && never_lost_sight(model, name) && !tried {
        return broken(format!(
            "{uid} of {name} is a dead letter after {failures} failures"
        ));
    }
    Ok(())
}

/// Whether the last delivery still counts: its subscription is live, or its connection is and has acknowledged it.
pub(super) fn is_held(model: &Model, copy: &Copy) -> bool {
    copy.holder.is_some_and(|holder| {
        let holder = &model.subscriptions[holder.0];
        let held = holder.live || copy.ack != Ack::None;
        model.is_live(holder.connection) && held && !model.may_be_undone(copy)
    })
}

fn never_failed(model: &Model, uid: Uid, name: &str) -> bool {
    never_lost_sight(model, name) && failures(model, uid, name) == 0
}

/// How often deliveries of a message failed in all places of a name: a durable subscription whose end was asked for and
/// not confirmed may live on under it.
fn failures(model: &Model, uid: Uid, name: &str) -> u32 {
    let copies = model.messages[uid.0].copies.iter();
    copies
        .filter(|copy| model.places[copy.place.0].name == name)
        .map(|copy| copy.failures)
        .sum()
}

fn never_lost_sight(model: &Model, name: &str) -> bool {
    let mut places = model.places.iter().filter(|place| place.name == name);
    places.all(|place| place.breaks == 0)
}

fn broken(what: String) -> Result<(), Violation> {
    Err(Violation::new("duplicates", what))
}
