// SPDX-License-Identifier: Apache-2.0
//! Applies the messages of a mirror, and its commands about addresses and queues.
//!
//! Events about the broker's own addresses and about temporary queues are ignored.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId};
use hind_model::json::Json;
use hind_model::message::Message;
use hind_model::selector::Selector;
use hind_model::site::mirror::{Action, MirrorEvent, MirrorId};

use super::Applied;
use super::removal::take_early;
use crate::bindings::queue_json::is_auto_delete;
use crate::bindings::{NewQueue, check_new_binding, create_queue, delete_queue, ensure_address};
use crate::management::QueueConfiguration;
use crate::mirror::duplicates::remember_event;
use crate::paging::history::history_settings;
use crate::queue::Queue;
use crate::routing::Target;
use crate::routing::named::Named;
use crate::routing::origin::Origin;
use crate::routing::plan::{Arrival, is_read_as_stream};
use crate::store::Store;
use crate::store::facts::Subject;
use crate::store::mirrors::mirror_removal_of;
use crate::store::own_address::is_announced;
use crate::turn::Turn;

impl Applied<'_> {
    /// Stores a message on the local queues.
    pub(super) fn store(
        &mut self,
        from: ConnectionId,
        (event, mut message): (&MirrorEvent<'_>, Message),
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let name = split_fqqn(event.address).0;
        let is_wanted = **self.router.store.node_id() != *event.origin
            && is_announced(self.router.store.settings(), name);
        let Some(mut unit) = is_wanted
            .then(|| remember_event(self.router.store, event, turn))
            .flatten()
        else {
            self.router.store.wait_for_everything(from, turn);
            return Ok(());
        };
        let Some(address) = self.address_for(name, turn)? else {
            self.router
                .store
                .commit(Some(from), &unit, message.durable, turn);
            return Ok(());
        };
        let identity = MirrorId {
            origin: event.origin,
            id: event.id,
        };
        let known = self.router.store.address(address).map(|it| &it.record.name);
        message.address = known
            .filter(|it| ***it == *event.address)
            .map_or_else(|| event.address.into(), Arc::clone);
        message.properties = identity.on(&message.properties.without_forwarding_headers());
        let (named, routing) = (self.named_queues(event), self.routing_of(&message, address));
        let arrival = Arrival {
            target: Target::address(address),
            routing,
            from: Some(from),
            origin: Origin::Mirror,
        };
        let mut plan = self
            .router
            .plan_onto(message.into(), arrival, named.as_deref(), turn);
        let early = take_early(
            self.router.store,
            identity,
            &mut plan.first.queues,
            &mut unit,
        );
        let routed = self.router.place(plan, turn);
        for (queue, why) in early {
            mirror_removal_of(
                self.router.store,
                queue,
                &routed.message,
                why,
                &mut unit,
                turn,
            );
        }
        routed.records(&mut unit);
        self.router
            .store
            .commit(Some(from), &unit, routed.message.durable, turn);
        let paging = routed.paged.first().map(|it| it.address);
        routed.enqueue(self.router.store, self.router.pages, Some(from), turn);
        paging.into_iter().for_each(|it| {
            self.router
                .pages
                .wait_for_pages(self.router.store, self.router.clients, from, it, turn)
        });
        Ok(())
    }

    /// The address of a message. A missing one is created for the queues of wildcard addresses, or for its stream.
    fn address_for(
        &mut self,
        name: &str,
        turn: &mut Turn<'_>,
    ) -> Result<Option<AddressId>, Refusal> {
        let addresses = self.router.store.addresses();
        let is_stream = || {
            history_settings(self.router.store.settings(), name).enabled
                && is_read_as_stream(self.router.store, name)
        };
        if addresses.id(name).is_none() && (addresses.has_queues_for(name) || is_stream()) {
            check_new_binding(self.router.store, name)?;
            ensure_address(
                self.router.store,
                None,
                &name.into(),
                &[RoutingType::Multicast],
                true,
                turn,
            );
        }
        Ok(self.router.store.addresses().id(name))
    }

    /// The mirrored queues that an event names; `None` if it leaves the choice to the address.
    fn named_queues(&mut self, event: &MirrorEvent<'_>) -> Option<Named> {
        let (name, qualified) = split_fqqn(event.address);
        let names = match event.queues.is_empty() {
            true => qualified.as_slice(),
            false => &event.queues,
        };
        self.router.store.spend_each(names.len());
        let queues = names
            .iter()
            .filter_map(|it| self.router.store.queues().named(it));
        let queues = queues.filter(|it| {
            let of = it.address_name();
            self.router.store.is_mirrored(it)
                && (**of == *name || self.router.store.settings().wildcard.matches(of, name))
        });
        let mut ids = Named::from_iter(queues.map(Queue::id));
        ids.sort_unstable();
        ids.dedup();
        (!names.is_empty()).then_some(ids)
    }

    /// The routing type that the producer has asked for, if the address has both.
    fn routing_of(&self, message: &Message, address: AddressId) -> Option<RoutingType> {
        let record = &self.router.store.address(address)?.record;
        let asked = (record.anycast && record.multicast).then(|| message.asked_routing())??;
        Some(if asked == 0 {
            RoutingType::Multicast
        } else {
            RoutingType::Anycast
        })
    }

    /// Creates or deletes an address or a queue.
    pub(super) fn bind(
        &mut self,
        from: ConnectionId,
        (event, body): (&MirrorEvent<'_>, &str),
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        // A deletion that is applied again would take the messages with it that have followed it.
        let unit = match event.id {
            0 => Some(Default::default()),
            _ => remember_event(self.router.store, event, turn),
        };
        if let Some(unit) = unit {
            match event.action {
                Action::CreateQueue => self.create_queue(body, turn)?,
                Action::DeleteQueue => {
                    let queue = event
                        .queues
                        .first()
                        .and_then(|it| self.router.store.queues().named(it));
                    let queue = queue.filter(|it| self.router.store.is_mirrored(it));
                    match queue.map(|it| (it.id(), is_in_use(self.router.store, it))) {
                        Some((id, true)) => {
                            let mirrors = self.router.store.mirrors_mut();
                            mirrors.created.push_back((Subject::Queue(id), None));
                        }
                        Some((id, false)) => delete_queue(
                            self.router.store,
                            self.router.clients,
                            Some(from),
                            id,
                            turn,
                        ),
                        None => {}
                    }
                }
                _ => self.change_address(from, (event.action, body), turn)?,
            }
            self.router.store.commit(Some(from), &unit, true, turn);
        }
        self.router.store.wait_for_everything(from, turn);
        Ok(())
    }

    fn change_address(
        &mut self,
        from: ConnectionId,
        (action, body): (Action, &str),
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        const MALFORMED: Refusal =
            Refusal::Unknown("address: the mirror's command is not a JSON object with a name");
        let json = Json::parse(body).map_err(|_| MALFORMED)?;
        let name = json.get("name").and_then(Json::as_text).ok_or(MALFORMED)?;
        let flag = |name| json.get(name).and_then(Json::as_flag) == Some(true);
        if flag("temporary")
            || flag("internal")
            || !is_announced(self.router.store.settings(), name)
        {
            return Ok(());
        }
        match (action, self.router.store.addresses().id(name)) {
            (Action::DeleteAddress, Some(id))
                if self.router.store.is_mirrored_address(id)
                    && !has_queue_in_use(self.router.store, id) =>
            {
                self.deletions.delete_address_and_queues(
                    self.router.store,
                    self.router.clients,
                    from,
                    id,
                    turn,
                );
            }
            (Action::AddAddress, None) => {
                check_new_binding(self.router.store, name)?;
                let listed = json.get("routingTypes");
                let listed = (0..2).filter_map(|at| listed?.at(at)?.as_number());
                let routing = listed.map(|it| {
                    if it == 1 {
                        RoutingType::Anycast
                    } else {
                        RoutingType::Multicast
                    }
                });
                ensure_address(
                    self.router.store,
                    None,
                    &name.into(),
                    &Vec::from_iter(routing),
                    flag("auto-created"),
                    turn,
                );
            }
            _ => {}
        }
        Ok(())
    }

    /// Creates a queue, and its address whatever the settings say: the source has both. An existing queue is left alone.
    fn create_queue(&mut self, body: &str, turn: &mut Turn<'_>) -> Result<(), Refusal> {
        const MALFORMED: Refusal =
            Refusal::Unknown("queue: the mirror's command is not a valid queue configuration");
        let config = QueueConfiguration::parse(body).map_err(|_| MALFORMED)?;
        let name = config.address();
        let is_own = !is_announced(self.router.store.settings(), &name)
            || !is_announced(self.router.store.settings(), &config.name);
        if is_own || self.router.store.queues().named(&config.name).is_some() {
            return Ok(());
        }
        check_new_binding(self.router.store, &config.name)?;
        check_new_binding(self.router.store, &name)?;
        let filter = config.filter.as_deref().unwrap_or_default();
        Selector::parse(filter).map_err(|error| Refusal::InvalidSelector(error.to_string()))?;
        let settings = self.router.store.settings_for(&name);
        let routing = config
            .routing
            .unwrap_or(settings.default_queue_routing_type);
        let new = NewQueue {
            name: config.name.as_str().into(),
            address: ensure_address(self.router.store, None, &name, &[routing], true, turn),
            routing,
            filter: filter.into(),
            user: config.user.as_deref().unwrap_or_default().into(),
            options: config.options.resolve(&settings),
            durable: config.durable.unwrap_or(true),
            auto_created: config.auto_created,
        };
        create_queue(self.router.store, None, new, turn);
        Ok(())
    }
}

/// Whether clients of this half of a dual mirror use a queue that the other half may have deleted as unused. It is then kept,
/// and announced again.
fn is_in_use(store: &Store, queue: &Queue) -> bool {
    let oldest = queue.entries().next();
    let has_own_message = oldest.is_some_and(|(_, it)| MirrorId::of(&it.message).is_none());
    store.mirrors().is_on()
        && is_auto_delete(store.state(), queue)
        && (has_own_message || !queue.has_no_consumers())
}

fn has_queue_in_use(store: &Store, address: AddressId) -> bool {
    let ids = store.address(address).into_iter().flat_map(|it| &it.queues);
    ids.filter_map(|id| store.queue(*id))
        .any(|it| is_in_use(store, it))
}
