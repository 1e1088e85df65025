// SPDX-License-Identifier: Apache-2.0
//! The destination of a send: authorised, and found or auto-created.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId, SessionId};
use hind_model::security::permissions::Permission;

use super::forwarded::address_of;
use super::origin::{Custody, Origin};
use super::plan::{Arrival, Given};
use super::stamp::has_validated_user;
use super::{Router, Target};
use crate::clients::Clients;
use crate::clients::session::reserved::poses_as_notification;
use crate::keys::SessionKey;
use crate::settings::ClusteredSettings;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

impl Router<'_> {
    /// Authorises a send, and finds or creates its address and queue.
    ///
    /// # Errors
    /// The user may not send there, or the destination is missing and may not be created.
    pub(crate) fn target(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        send: &Send,
        turn: &mut Turn<'_>,
    ) -> Result<Target, Refusal> {
        check_sender(self.store, self.clients, from, session, send)?;
        if let Some(target) = self.last_target(from, send) {
            return Ok(target);
        }
        let target = self.find_or_create(from, session, send, turn)?;
        let name = &send.message.address;
        if split_fqqn(name).1.is_none()
            && let Some(client) = self.clients.get_mut(from)
        {
            client.last_address = Some((name.clone(), target.address));
        }
        Ok(target)
    }

    /// The address of the connection's last send, if this one can go there too.
    #[inline]
    pub(super) fn last_target(&self, from: ConnectionId, send: &Send) -> Option<Target> {
        let (name, address) = self.clients.get(from)?.last_address.as_ref()?;
        (*name == send.message.address && serves(self.store.state(), *address, send.routing))
            .then_some(Target::address(*address))
    }

    /// [`Router::target`] before the messages are known, for an upload or a replay.
    ///
    /// # Errors
    /// Also if every message would be refused for want of a queue.
    pub(crate) fn usable_target(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        probe: &Send,
        turn: &mut Turn<'_>,
    ) -> Result<Target, Refusal> {
        let target = self.target(from, session, probe, turn)?;
        if !self.view().has_diverts(target) {
            self.check_queue(target, probe, turn)?;
        }
        Ok(target)
    }

    /// Refuses a send whose anycast queue is missing, unless its plan has another destination.
    pub(crate) fn check_queue(
        &mut self,
        target: Target,
        send: &Send,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        if self.view().lacks_queue(target, send.routing) {
            let arrival = Arrival {
                routing: send.routing,
                custody: Custody::Admitted,
                ..Arrival::of(target, Origin::Client)
            };
            self.plan(Arc::clone(&send.message), arrival, Given::default(), turn)?;
        }
        Ok(())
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
        let is_mqtt =
            send.message.published.is_some() || self.clients.client_session_of(from).is_some();
        let routing = match send.routing {
            None if is_mqtt => mqtt_routing(self.store.state(), address),
            asked => asked,
        };
        if let Some(target) = queue.and_then(|queue| wildcard_target(self.store, address, queue))
            && self.clients.role_of(from, session).moves_to_queues()
        {
            return Ok(target);
        }
        // The queue must not be created here.
        if self.subscription_elsewhere(from, &send.message).is_some() {
            return Ok(Target::address(address_of(self, &send.message, turn)));
        }
        self.decide_for(SessionKey::new(from, session), turn, |view| {
            view.locate(name, routing, is_mqtt)
        })
    }
}

/// Whether a message is sent to the management address.
pub(crate) fn is_management_request(settings: &ClusteredSettings, send: &Send) -> bool {
    send.message.address == settings.management.address
}

/// Checks that the user may send this message.
pub(super) fn check_sender(
    store: &mut Store,
    clients: &mut Clients,
    from: ConnectionId,
    session: SessionId,
    send: &Send,
) -> Result<(), Refusal> {
    clients.authorize(
        store,
        from,
        session,
        Permission::Send,
        &send.message.address,
    )?;
    check_message(store, clients, from, session, send)
}

/// The checks of [`check_sender`] beyond the permission `send`.
#[inline]
pub(super) fn check_message(
    store: &mut Store,
    clients: &mut Clients,
    from: ConnectionId,
    session: SessionId,
    send: &Send,
) -> Result<(), Refusal> {
    if super::system_topics::is_reserved(&send.message.address, &store.settings().wildcard) {
        return Err(Refusal::NotAuthorized {
            user: clients.user_of(from, session),
            permission: Permission::Send,
            address: Arc::clone(&send.message.address),
            queue: None,
        });
    }
    if poses_as_notification(store.settings(), &send.message) {
        clients.authorize_member(
            store,
            from,
            session,
            Permission::Send,
            &send.message.address,
        )?;
    }
    if store.settings().reject_empty_validated_user
        && !has_validated_user(store, clients, from, session, &send.message)
    {
        return Err(Refusal::NoValidatedUser);
    }
    Ok(())
}

/// The routing type of an MQTT topic without a prefix: multicast, whatever the default routing types are, unless its address
/// exists and is anycast only.
pub(crate) fn mqtt_routing(state: &State, address: &str) -> Option<RoutingType> {
    let address = state.addresses().named(address);
    let is_topic = address.is_none_or(|address| address.record.multicast);
    is_topic.then_some(RoutingType::Multicast)
}

/// The queue of that name, if it is on a wildcard address that matches `address`.
fn wildcard_target(store: &Store, address: &str, queue: &str) -> Option<Target> {
    let queue = store.queues().named(queue)?;
    let pattern = queue.address_name();
    let is_within = **pattern != *address && store.settings().wildcard.matches(pattern, address);
    is_within.then(|| Target {
        address: queue.address_id(),
        queue: Some(queue.id()),
    })
}

/// Whether an address takes a message of that routing type without anything being created.
fn serves(state: &State, address: AddressId, routing: Option<RoutingType>) -> bool {
    let Some(address) = state.addresses().get(address) else {
        return false;
    };
    match routing {
        Some(RoutingType::Multicast) => address.record.multicast,
        None if !address.record.anycast => true,
        Some(RoutingType::Anycast) | None => address.queues.iter().any(|queue| {
            let queue = state.queues().get(*queue);
            queue.is_some_and(|queue| queue.routing() == RoutingType::Anycast)
        }),
    }
}
