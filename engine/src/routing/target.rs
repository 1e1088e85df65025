// SPDX-License-Identifier: Apache-2.0
//! The destination of a send: found or auto-created, and refused if an anycast message would find no queue there.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId, SessionId};
use hind_model::security::permissions::Permission;

use super::choose::overflows;
use super::cluster::remote_address::{reaches_remote_anycast, reaches_remote_queues};
use super::stamp::has_validated_user;
use super::{Router, Target};
use crate::address::divert::Diverts;
use crate::address::full_policy::Verdict;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::flow_control::FlowControl;
use crate::session::reserved::poses_as_notification;
use crate::settings::ClusteredSettings;
use crate::state::State;
use crate::turn::Turn;

impl Router<'_> {
    /// Finds or creates the address and queue that a client sends to.
    ///
    /// # Errors
    /// Those of [`Self::locate`]; or the destination is anycast and has neither a queue nor a divert, so that the message
    /// would be confirmed and lost.
    pub(crate) fn target(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        send: &Send,
        turn: &mut Turn<'_>,
    ) -> Result<Target, Refusal> {
        check_sender(self.cx, from, session, send)?;
        let name = &send.message.address;
        let last = self.cx.clients.get(from);
        if let Some((last, address)) = last.and_then(|client| client.last_address.as_ref())
            && last == name
            && serves(&self.cx.state, *address, send.routing)
        {
            let (address, queue) = (*address, None);
            return Ok(Target { address, queue });
        }
        let target = self.find_or_create(from, session, send, turn)?;
        if would_lose(&mut self.cx.state, self.cluster, target, send.routing)
            && self.own.diverts.of(name).is_empty()
        {
            return Err(Refusal::AddressMissing(name.clone()));
        }
        if target.queue.is_none()
            && let Some(client) = self.cx.clients.get_mut(from)
        {
            client.last_address = Some((name.clone(), target.address));
        }
        Ok(target)
    }

    /// Like [`Self::target`], for a message that cannot be refused any more. Without a queue it is counted as unrouted.
    ///
    /// # Errors
    /// The user may not send there, or the destination is missing and may not be created.
    pub(crate) fn locate(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        send: &Send,
        turn: &mut Turn<'_>,
    ) -> Result<Target, Refusal> {
        check_sender(self.cx, from, session, send)?;
        self.find_or_create(from, session, send, turn)
    }

    fn find_or_create(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        send: &Send,
        turn: &mut Turn<'_>,
    ) -> Result<Target, Refusal> {
        let name = &send.message.address;
        let (address, queue) = split_fqqn(name);
        // A will has no connection, and the probe for a large message has no MQTT header.
        let is_mqtt = send.message.published.is_some() || self.cx.client_session_of(from).is_some();
        let routing = match send.routing {
            None if is_mqtt => mqtt_routing(&self.cx.state, address),
            asked => asked,
        };
        if let Some(queue) = queue {
            if let Some(target) = wildcard_target(self.cx, address, queue)
                && self.cx.is_site(from, session)
            {
                return Ok(target);
            }
            self.queue_by_fqqn(from, session, name, routing, "", turn)?;
            let target = queue_target(&self.cx.state, address, queue);
            return target.ok_or_else(|| Refusal::QueueMissing(name.clone()));
        }
        let address = match self.address_for_send(from, session, name, routing, turn) {
            // Artemis routes an MQTT topic without an address to the wildcard subscriptions that match it.
            Err(missing @ Refusal::AddressMissing(_)) if is_mqtt => {
                self.bound_address(name, turn).ok_or(missing)?
            }
            found => found?,
        };
        let queue = None;
        Ok(Target { address, queue })
    }

    /// The address of that name. A missing one is created if it has bindings, whatever `auto-create-addresses` says: Artemis
    /// routes to bindings without an address, and Hind's routing needs one.
    pub(super) fn bound_address(&mut self, name: &str, turn: &mut Turn<'_>) -> Option<AddressId> {
        if let Some(address) = self.cx.state.addresses.id(name) {
            return Some(address);
        }
        if !has_bindings(&self.cx.state, self.cluster, &self.own.diverts, name) {
            return None;
        }
        let id = self.ensure_address(
            None,
            &Arc::from(name),
            &[RoutingType::Multicast],
            true,
            turn,
        );
        self.cx.state.addresses.get_mut(id)?.unused_since = Some(turn.now.wall);
        Some(id)
    }

    /// Applies the policies of the target's address and of the addresses that the message is diverted to.
    ///
    /// # Errors
    /// One of them is full or lacks its queue.
    pub(crate) fn admit_send(
        &mut self,
        flow: &mut FlowControl,
        from: ConnectionId,
        send: &Send,
        target: Target,
        turn: &mut Turn<'_>,
    ) -> Result<Verdict, Refusal> {
        let mut is_diverted = false;
        if !self.own.diverts.is_empty() {
            is_diverted = self.admit_diverted(flow, from, send, target.address, turn)?;
            if !is_diverted && would_lose(&mut self.cx.state, self.cluster, target, send.routing) {
                return Err(Refusal::AddressMissing(send.message.address.clone()));
            }
        }
        if overflows(self.cx, self.pages, self.cluster, target, is_diverted) {
            return Ok(Verdict::Accept);
        }
        flow.admit_message(
            self.cx,
            self.pages,
            from,
            &send.message,
            target.address,
            turn,
        )
    }
}

/// Whether a message is sent to the management address.
pub(crate) fn is_management_request(settings: &ClusteredSettings, send: &Send) -> bool {
    send.message.address == settings.management.address
}

/// Checks that the user may send this message.
pub(super) fn check_sender(
    cx: &mut Context,
    from: ConnectionId,
    session: SessionId,
    send: &Send,
) -> Result<(), Refusal> {
    cx.authorize(from, session, Permission::Send, &send.message.address)?;
    if poses_as_notification(&cx.settings, &send.message) {
        cx.authorize_member(from, session, Permission::Send, &send.message.address)?;
    }
    if cx.settings.reject_empty_validated_user
        && !has_validated_user(cx, from, session, &send.message)
    {
        return Err(Refusal::NoValidatedUser);
    }
    Ok(())
}

/// The routing type of an MQTT topic without a prefix: multicast, whatever the default routing types are, unless its address
/// exists and is anycast only.
pub(crate) fn mqtt_routing(state: &State, address: &str) -> Option<RoutingType> {
    let address = state.addresses.named(address);
    let is_topic = address.is_none_or(|address| address.record.multicast);
    is_topic.then_some(RoutingType::Multicast)
}

/// The queue that the two parts of an FQQN name, if it exists.
pub(super) fn queue_target(state: &State, address: &str, queue: &str) -> Option<Target> {
    let queue = state.queues.named(queue);
    let queue = queue.filter(|queue| **queue.address_name() == *address)?;
    let (address, queue) = (queue.address_id(), Some(queue.id()));
    Some(Target { address, queue })
}

/// The queue of that name, if it is on a wildcard address that matches `address`.
fn wildcard_target(cx: &Context, address: &str, queue: &str) -> Option<Target> {
    let pattern = cx.state.queues.named(queue)?.address_name();
    let is_within = **pattern != *address && cx.settings.wildcard.matches(pattern, address);
    is_within.then(|| queue_target(&cx.state, pattern, queue))?
}

/// Whether a local or remote queue, a wildcard queue or a divert is bound to the name, which need not be an address.
pub(super) fn has_bindings(
    state: &State,
    cluster: &Cluster,
    diverts: &Diverts,
    name: &str,
) -> bool {
    state.addresses.has_queues_for(name)
        || !diverts.of(name).is_empty()
        || reaches_remote_queues(cluster, name)
}

/// Whether an address takes a message of that routing type without anything being created.
fn serves(state: &State, address: AddressId, routing: Option<RoutingType>) -> bool {
    let Some(address) = state.addresses.get(address) else {
        return false;
    };
    match routing {
        Some(RoutingType::Multicast) => address.record.multicast,
        None if !address.record.anycast => true,
        Some(RoutingType::Anycast) | None => address.queues.iter().any(|queue| {
            let queue = state.queues.get(*queue);
            queue.is_some_and(|queue| queue.routing() == RoutingType::Anycast)
        }),
    }
}

/// Whether the target is an anycast destination without a queue. A topic without subscribers is not.
pub(super) fn lacks_queue(
    state: &mut State,
    cluster: &Cluster,
    target: Target,
    routing: Option<RoutingType>,
) -> bool {
    let address = state.addresses.get(target.address);
    let is_anycast = match routing {
        Some(routing) => routing == RoutingType::Anycast,
        None => address.is_some_and(|address| !address.record.multicast),
    };
    let is_remote = || address.is_some_and(|it| reaches_remote_anycast(cluster, &it.record.name));
    if !is_anycast || target.queue.is_some() || is_remote() {
        return false;
    }
    let reach = state.addresses.reach(target.address);
    let mut queues = reach.iter().filter_map(|id| state.queues.get(*id));
    !queues.any(|queue| routing.is_none_or(|routing| routing == queue.routing()))
}

/// Whether a message that is not diverted would be lost for want of a queue. As in Artemis, `send-to-dla-on-no-route`
/// takes only those without a routing type.
fn would_lose(
    state: &mut State,
    cluster: &Cluster,
    target: Target,
    routing: Option<RoutingType>,
) -> bool {
    let address = state.addresses.get(target.address);
    let is_dead_lettered = address.is_some_and(|address| {
        address.settings.send_to_dla_on_no_route && address.settings.dead_letter_address.is_some()
    });
    !(is_dead_lettered && routing.is_none()) && lacks_queue(state, cluster, target, routing)
}
