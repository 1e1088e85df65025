// SPDX-License-Identifier: Apache-2.0
//! Checks that a scheduled message is never delivered early, and an expired one never at all.

use hind_model::time::Now;

use super::Violation;
use crate::simulator::clock;
use crate::simulator::depth::model::{End, Model, Uid};
use crate::simulator::hosts::acceptors::Protocol;

/// Checks a message as the node dispatches it. The time is exact here, whereas a client must allow for later delays.
///
/// # Errors
/// It has expired.
pub fn on_dispatch(protocol: Protocol, expires: u64, now: Now) -> Result<(), Violation> {
    // For MQTT the node itself holds it until its packet id is durable, or those of messages before it are.
    if protocol != Protocol::Mqtt && (1..now.wall).contains(&expires) {
        let what = format!("what expired at {expires} was dispatched at {}", now.wall);
        return Err(Violation::new("time", what));
    }
    Ok(())
}

/// Checks a message that arrives at `now` after at most `delay` in transit, both in nanoseconds of virtual time.
///
/// # Errors
/// It is early or late.
pub fn on_delivery(model: &Model, uid: Uid, now: u64, delay: u64) -> Result<(), Violation> {
    let sending = &model.messages[uid.0].sending;
    let wall = clock::wall(now);
    if sending.due.is_some_and(|due| wall < due) {
        let what = format!("{uid} is due at {:?} and came at {wall}", sending.due);
        return Err(Violation::new("time", what));
    }
    let sent = clock::wall(now.saturating_sub(delay));
    if sending.expires.is_some_and(|expires| sent > expires) {
        let what = format!(
            "{uid} expired at {:?} and was delivered at {sent}",
            sending.expires
        );
        return Err(Violation::new("time", what));
    }
    Ok(())
}

/// Checks a message that was found at the dead letter or the expiry address.
///
/// # Errors
/// It had not expired.
pub fn on_end(model: &Model, uid: Uid, end: End, now: u64) -> Result<(), Violation> {
    let expires = model.messages[uid.0].sending.expires;
    let expired = expires.is_some_and(|expires| expires <= clock::wall(now));
    if end == End::Expired && !expired {
        let what = format!("{uid} counts as expired although it expires at {expires:?}");
        return Err(Violation::new("time", what));
    }
    Ok(())
}
