// SPDX-License-Identifier: Apache-2.0
//! Checks that no confirmed message is lost: after all queues are drained, each required copy was acknowledged,
//! dead-lettered or expired.

use super::Violation;
use crate::simulator::depth::model::{Copy, Fate, Message, Model, Uid};

/// Checks every message after all queues are drained.
///
/// # Errors
/// A message is missing.
pub fn at_rest(model: &Model) -> Result<(), Violation> {
    for (number, message) in model.messages.iter().enumerate() {
        if !matches!(message.fate, Fate::Certain | Fate::Pending) {
            continue;
        }
        if let Some(copy) = message
            .copies
            .iter()
            .find(|copy| is_missing(model, Uid(number), copy))
        {
            let name = &model.places[copy.place.0].name;
            let what = format!("{} of {name} is lost: {message:?}", Uid(number));
            return Err(Violation::new("no_loss", what));
        }
    }
    Ok(())
}

/// Whether a message that must have been on a place was never accounted for.
pub fn is_missing(model: &Model, uid: Uid, copy: &Copy) -> bool {
    copy.required && !copy.is_over() && !is_excused(model, uid, copy)
}

/// Whether the copy may be lost, for example because its queue was deleted or its page damaged.
pub fn is_excused(model: &Model, uid: Uid, copy: &Copy) -> bool {
    let place = &model.places[copy.place.0];
    let limits = model.limits.as_ref();
    let replaced = limits.is_some_and(|limits| limits.replaces(Some(copy.place)));
    let damaged = copy.damaged || model.messages[uid.0].body_damaged;
    place.deleted || place.haunted || uid.0 < place.lost_below || damaged || replaced
}

/// The number of copies that this check covers.
pub fn promises(messages: &[Message]) -> u64 {
    let certain = messages
        .iter()
        .filter(|message| message.fate == Fate::Certain);
    certain
        .map(|message| message.copies.iter().filter(|copy| copy.required).count() as u64)
        .sum()
}
