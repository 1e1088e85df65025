// SPDX-License-Identifier: Apache-2.0
//! Refuses a Core bridge's message that this broker would confirm and discard. The bridge then keeps it.

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::Send;
use hind_model::event::Refusal;

use super::Router;
use super::choose::takes;
use super::cluster::remote_address::reaches_remote_queues;
use crate::paging::admission::drops;

/// # Errors
/// The address is full and has the policy `DROP`; or it is anycast only, and none of its queues takes the message. A topic
/// need not have a subscriber.
pub(super) fn check(router: &Router<'_>, send: &Send) -> Result<(), Refusal> {
    let (cx, (name, only)) = (&*router.cx, split_fqqn(&send.message.address));
    let Some(address) = cx.state.addresses.named(name) else {
        return Ok(());
    };
    let name = &address.record.name;
    if drops(cx, router.pages, address.record.id) {
        return Err(Refusal::AddressFull(name.clone()));
    }
    let settings = &address.settings;
    if address.record.multicast
        || !router.own.diverts.of(name).is_empty()
        || settings.send_to_dla_on_no_route && settings.dead_letter_address.is_some()
    {
        return Ok(());
    }
    if send.routing == Some(RoutingType::Multicast) && only.is_none() && address.record.anycast {
        return Err(Refusal::RoutingTypeMismatch(name.clone()));
    }
    let queues = address
        .queues
        .iter()
        .filter_map(|id| cx.state.queues.get(*id));
    let mut queues = queues
        .filter(|it| only.is_none_or(|only| **it.name() == *only))
        .peekable();
    // A missing queue is created or refused as for any producer.
    let is_taken = queues.peek().is_none()
        || queues.any(|queue| takes(cx, queue, &send.message, None, None))
        || reaches_remote_queues(router.cluster, name);
    match is_taken {
        true => Ok(()),
        false => Err(Refusal::QueueMissing(send.message.address.clone())),
    }
}
