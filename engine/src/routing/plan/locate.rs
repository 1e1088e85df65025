// SPDX-License-Identifier: Apache-2.0
//! Finds the address or queue that a name stands for, and decides what is created on first use.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType::{self, Anycast, Multicast};
use hind_model::address::settings::AddressSettings;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, QueueId};
use hind_model::message::Message;

use super::naming::Requested;
use super::view::{Creation, Creator, View};
use crate::bindings::check_new_binding;
use crate::routing::Target;
use crate::routing::cluster::remote_address::{reaches_remote_anycast, remote_temporary};
use crate::routing::undelivered::{Undeliverable, origin_filter};

impl View<'_> {
    /// Where a client sends to. Artemis routes an MQTT topic without an address to the wildcard subscriptions that match it.
    ///
    /// # Errors
    /// The destination is missing and is not created.
    pub fn locate(
        &mut self,
        name: &Arc<str>,
        routing: Option<RoutingType>,
        is_mqtt: bool,
    ) -> Result<Target, Refusal> {
        if let (address, Some(queue)) = split_fqqn(name) {
            self.queue_by_fqqn(name, routing, "")?;
            return self
                .queue_target(address, queue)
                .ok_or_else(|| Refusal::QueueMissing(Arc::clone(name)));
        }
        let address = match self.address_for_send(name, routing, is_mqtt) {
            Err(missing @ Refusal::AddressMissing(_)) if is_mqtt => {
                self.bound_address(name).ok_or(missing)?
            }
            found => found?,
        };
        Ok(Target::address(address))
    }

    /// Like [`Self::address_for_use`], and also creates the queue of an anycast address that has none.
    fn address_for_send(
        &mut self,
        name: &Arc<str>,
        routing: Option<RoutingType>,
        is_mqtt: bool,
    ) -> Result<AddressId, Refusal> {
        if let Some(remote) = self.cluster.remote_address(self.store, name) {
            self.draft_address(name, &remote.routing, Creation::Remote(Arc::clone(name)));
        }
        // To MQTT, an address without routing types is a topic without subscribers.
        if is_mqtt
            && routing.is_none()
            && let Some(address) = self.address_named(name)
            && !self.has(address, Anycast)
        {
            return Ok(address.record.id);
        }
        let (id, routing) = self.address_for_use(name, routing)?;
        let needs_queue = routing == Anycast
            && self.address(id).is_some_and(|address| {
                address.settings.auto_create_queues
                    && self.queues_on(address).all(|it| it.routing() != Anycast)
            });
        if needs_queue
            && self.queue_named(name).is_none()
            && remote_temporary(self.cluster, name).is_none()
        {
            check_new_binding(self.store, name)?;
            self.draft_queue(id, name, routing, "", Creator::Client);
        }
        Ok(id)
    }

    /// An address and the routing type to use on it: the requested one, or else the address's own.
    ///
    /// # Errors
    /// The address or the routing type is missing, and the settings do not allow its creation.
    pub fn address_for_use(
        &mut self,
        name: &Arc<str>,
        routing: Option<RoutingType>,
    ) -> Result<(AddressId, RoutingType), Refusal> {
        let routing = match self.address_named(name) {
            Some(address) => {
                let is_topic = self.has(address, Multicast) && !self.has(address, Anycast);
                let wanted = routing.unwrap_or(if is_topic { Multicast } else { Anycast });
                if self.has(address, wanted) {
                    return Ok((address.record.id, wanted));
                }
                if !address.settings.auto_create_addresses {
                    return Err(Refusal::RoutingTypeMismatch(Arc::clone(name)));
                }
                wanted
            }
            None => {
                check_new_binding(self.store, name)?;
                let settings = self.store.settings_for(name);
                if !settings.auto_create_addresses {
                    return Err(Refusal::AddressMissing(Arc::clone(name)));
                }
                routing.unwrap_or(settings.default_address_routing_type)
            }
        };
        Ok((self.add_routing(name, routing, Creator::Client), routing))
    }

    /// The queue that an FQQN names. A new multicast queue is a subscription and gets `filter`; a new anycast queue keeps what its
    /// first consumer does not select for the others.
    ///
    /// # Errors
    /// The queue belongs to another address, or is missing and the settings do not allow its creation.
    pub fn queue_by_fqqn(
        &mut self,
        fqqn: &str,
        routing: Option<RoutingType>,
        filter: &str,
    ) -> Result<QueueId, Refusal> {
        let (address, queue) = split_fqqn(fqqn);
        let queue = queue.unwrap_or(address);
        if let Some(existing) = self.queue_on(address, queue) {
            return Ok(existing.id());
        }
        if self.queue_named(queue).is_some() {
            return Err(Refusal::QueueMissing(fqqn.into()));
        }
        if !self.store.settings_for(address).auto_create_queues {
            return Err(Refusal::QueueMissing(queue.into()));
        }
        let (id, routing) = self.address_for_use(&address.into(), routing)?;
        check_new_binding(self.store, queue)?;
        let filter = if routing == Multicast { filter } else { "" };
        let name = self.queue_name(Requested {
            address: &address.into(),
            name: &queue.into(),
            routing,
        });
        let created = self.draft_queue(id, &name, routing, filter, Creator::Client);
        created.ok_or_else(|| Refusal::AddressMissing(queue.into()))
    }

    /// The queue that the two parts of an FQQN name, if it exists.
    pub fn queue_target(&self, address: &str, queue: &str) -> Option<Target> {
        let queue = self.queue_on(address, queue)?;
        Some(Target {
            address: queue.address_id(),
            queue: Some(queue.id()),
        })
    }

    /// The address of that name. A missing one is created if it has bindings, whatever `auto-create-addresses` says.
    pub fn bound_address(&mut self, name: &str) -> Option<AddressId> {
        if let Some(address) = self.address_named(name) {
            return Some(address.record.id);
        }
        let name = self.has_bindings(name).then(|| Arc::from(name))?;
        Some(self.draft_address(&name, &[Multicast], Creation::Bound(Arc::clone(&name))))
    }

    /// Where a divert sends. A missing address or queue is created if the settings allow it; the queue of an FQQN only for a
    /// message with a routing type.
    pub(super) fn forwarding_target(
        &mut self,
        forwarding: &str,
        routing: Option<RoutingType>,
    ) -> Option<Target> {
        let (name, queue) = split_fqqn(forwarding);
        let Some(queue) = queue else {
            let address = self.forwarding_address(name, routing)?;
            if routing != Some(Multicast) && self.queues_on(self.address(address)?).next().is_none()
            {
                self.forwarding_queue(address, name, Anycast);
            }
            return Some(Target::address(address));
        };
        if let Some(routing) = routing.filter(|_| self.is_free(name, queue)) {
            let address = self.forwarding_address(name, Some(routing))?;
            self.forwarding_queue(address, queue, routing);
        }
        self.queue_target(name, queue)
    }

    /// A forwarding address. One without queues is created or given the routing type if `auto-create-addresses` allows it.
    fn forwarding_address(
        &mut self,
        name: &str,
        routing: Option<RoutingType>,
    ) -> Option<AddressId> {
        if let Some(address) = self.address_named(name)
            && (self.queues_on(address).next().is_some()
                || routing.is_none_or(|it| self.has(address, it)))
        {
            return Some(address.record.id);
        }
        let settings = self.store.settings_for(name);
        if !settings.auto_create_addresses {
            return self.bound_address(name);
        }
        let routing = routing.unwrap_or(settings.default_address_routing_type);
        Some(self.add_routing(&name.into(), routing, Creator::Broker))
    }

    /// Creates a queue for diverted messages, if the address allows it and the name is free.
    fn forwarding_queue(&mut self, address: AddressId, name: &str, routing: RoutingType) {
        let is_allowed = self
            .address(address)
            .is_some_and(|it| self.has(it, routing) && it.settings.auto_create_queues);
        if is_allowed && self.queue_named(name).is_none() {
            self.draft_queue(address, name, routing, "", Creator::Broker);
        }
    }

    /// The dead-letter or expiry destination that the settings name: an address or an FQQN.
    ///
    /// If they say so, its queue is created: the one that the FQQN names, else one for each address that messages were sent to.
    /// (Artemis filters by the address of their queue, and so loses what came through a wildcard or an FQQN.)
    pub fn undelivered_target(
        &mut self,
        settings: &AddressSettings,
        message: &Message,
        from_address: &str,
        cause: Undeliverable,
    ) -> Option<Target> {
        let (name, undelivered) = (cause.address(settings)?, cause.of(settings));
        let (address, queue) = split_fqqn(name);
        let creates = undelivered.auto_create && name != from_address;
        if let Some(queue) = queue {
            if creates {
                self.undelivered_queue(address, queue, "");
            }
            return self.queue_target(address, queue);
        }
        if creates {
            let sent_to = split_fqqn(&message.address).0;
            let queue = format!("{}{sent_to}{}", undelivered.prefix, undelivered.suffix);
            self.undelivered_queue(address, &queue, &origin_filter(sent_to));
        }
        self.bound_address(address).map(Target::address)
    }

    /// Creates a dead-letter or expiry queue and its address, unless the queue exists.
    fn undelivered_queue(&mut self, address: &str, queue: &str, filter: &str) {
        if self.is_free(address, queue) {
            let routing = self.store.settings_for(address).default_queue_routing_type;
            let address = self.add_routing(&address.into(), routing, Creator::Broker);
            self.draft_queue(address, queue, routing, filter, Creator::Broker);
        }
    }

    fn add_routing(
        &mut self,
        name: &Arc<str>,
        routing: RoutingType,
        creator: Creator,
    ) -> AddressId {
        self.draft_address(
            name,
            &[routing],
            Creation::Address {
                name: Arc::clone(name),
                routing,
                creator,
            },
        )
    }

    /// Whether the target is an anycast destination without a queue. A topic without subscribers is not.
    pub fn lacks_queue(&self, target: Target, routing: Option<RoutingType>) -> bool {
        let Some(address) = self
            .address(target.address)
            .filter(|_| target.queue.is_none())
        else {
            return false;
        };
        let is_anycast = match routing {
            Some(routing) => routing == Anycast,
            None => !self.has(address, Multicast) && self.has(address, Anycast),
        };
        if !is_anycast || reaches_remote_anycast(self.cluster, &address.record.name) {
            return false;
        }
        let reach = self.matching_queues(target.address);
        let mut queues = reach.iter().filter_map(|id| self.queue(*id));
        !queues.any(|queue| routing.is_none_or(|routing| routing == queue.routing()))
    }
}
