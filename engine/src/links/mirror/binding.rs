// SPDX-License-Identifier: Apache-2.0
//! Applies a mirror's commands about addresses and queues. Those about the broker's own and about temporary ones are ignored.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::queue_options::{QueueOptions, QueueOptionsOverrides};
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId, QueueId};
use hind_model::json::Json;
use hind_model::selector::Selector;
use hind_model::site::mirror::{Action, MirrorEvent, QueueHint, Traits};

use super::Applied;
use super::deletion::is_in_use;
use super::seen::repeat_deletion;
use super::session::is_of_local_session;
use crate::bindings::queue_configuration::QueueConfiguration;
use crate::bindings::{NewQueue, check_new_binding, create_queue, delete_queue, ensure_address};
use crate::journal::record::sites::{Deleted, PeerSite};
use crate::queue::{Queue, QueueUpdate};
use crate::queue_operation::update::update_queue;
use crate::store::Store;
use crate::store::facts::Fact;
use crate::store::own_address::is_announced;
use crate::turn::Turn;

impl Applied<'_> {
    /// Creates or deletes an address.
    pub(super) fn change_address(
        &mut self,
        from: ConnectionId,
        event: &MirrorEvent<'_>,
        body: &str,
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
        let store = &mut *self.router.store;
        let (existing, is_trusted) = (store.addresses().id(name), store.trusts(event));
        let has_queues = existing
            .and_then(|id| store.address(id))
            .is_some_and(|it| !it.queues.is_empty());
        // A Hind source deletes the queues that it knows first, so the remaining ones must stay.
        // Artemis, which sends no extension, deletes an address and its queues with this one command.
        let seemed_unused = flag("auto-created") && event.extension.is_some();
        match (event.action, existing) {
            (Action::DeleteAddress, _)
                if !is_trusted || has_queues && (event.has(Traits::REPAIRED) || seemed_unused) => {}
            (Action::AddAddress, None)
                if !is_trusted
                    && repeat_deletion(store, event.via, Deleted::Address, name, turn) => {}
            (Action::DeleteAddress, Some(id))
                if self.router.store.is_mirrored_address(id)
                    && !has_queue_in_use(self.router.store, id, event) =>
            {
                self.deletions.delete_address_and_queues(
                    self.router.store,
                    self.router.clients,
                    self.cause.awaited_by(from),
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
                    self.cause,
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

    /// Creates a queue, and its address whatever the settings say: the source has both. An existing queue is changed if the source
    /// asks for that or it [lacks a definition](lacks_definition), unless this broker's configuration defines it.
    pub(super) fn create_queue(
        &mut self,
        event: &MirrorEvent<'_>,
        body: &str,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        const MALFORMED: Refusal =
            Refusal::Unknown("queue: the mirror's command is not a valid queue configuration");
        let config = QueueConfiguration::parse(body).map_err(|_| MALFORMED)?;
        let name = config.address();
        let is_own = !is_announced(self.router.store.settings(), &name)
            || !is_announced(self.router.store.settings(), &config.name);
        let existing = self.router.store.queues().named(&config.name);
        let is_trusted = self.router.store.trusts(event);
        let is_changed = |it: &Queue| {
            is_trusted
                && (event.has(Traits::CHANGED) || lacks_definition(self.router.store, it, event))
                && !it.is_configured()
                && self.router.store.is_mirrored(it)
                && *it.address_name() == name
        };
        match existing {
            _ if is_own => return Ok(()),
            Some(queue) if is_changed(queue) => {
                self.change_queue(queue.id(), config, turn);
                return Ok(());
            }
            Some(_) => return Ok(()),
            None if !is_trusted
                && self
                    .router
                    .store
                    .tombstone(Deleted::Queue, &config.name, event.via, turn.now)
                    .is_some() =>
            {
                return Ok(());
            }
            None => {}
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
            address: ensure_address(self.router.store, self.cause, &name, &[routing], true, turn),
            routing,
            filter: filter.into(),
            user: config.user.as_deref().unwrap_or_default().into(),
            options: config.options.resolve(&settings),
            durable: config.durable.unwrap_or(true),
            auto_created: config.auto_created,
        };
        create_queue(self.router.store, self.cause, new, turn);
        Ok(())
    }

    /// A refused change, such as a limit below this broker's consumers, leaves the queue as it is until the next comparison.
    fn change_queue(&mut self, id: QueueId, config: QueueConfiguration, turn: &mut Turn<'_>) {
        let store = &mut *self.router.store;
        ensure_address(
            store,
            self.cause,
            &config.address(),
            config.routing.as_slice(),
            true,
            turn,
        );
        let text = |it: Option<String>| Some(it.unwrap_or_default().into());
        // The JSON leaves out what is not set.
        let options = QueueOptionsOverrides {
            group_first_key: config.options.group_first_key.clone().or(Some(None)),
            last_value_key: config.options.last_value_key.clone().or(Some(None)),
            ..config.options
        };
        let update = QueueUpdate {
            routing: config.routing,
            filter: text(config.filter),
            user: text(config.user),
            options,
        };
        if update_queue(store, self.cause, id, update, turn).is_ok() {
            store.note(Fact::QueueChanged(id));
        }
    }

    /// Creates the queues that a message names and this broker lacks, with the defaults of their addresses. Returns whether it has
    /// created one, whose definition a comparison must then bring.
    ///
    /// # Errors
    /// A queue of that name is in use on another address, or there are too many queues.
    pub(super) fn provide_queues(
        &mut self,
        from: ConnectionId,
        event: &MirrorEvent<'_>,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let (store, mut has_created) = (&mut *self.router.store, false);
        for (name, hint) in event
            .queues
            .iter()
            .zip(event.extension.iter().flat_map(|it| &it.hints))
        {
            let address = address_of(event, hint);
            match store.queues().named(name) {
                Some(queue) if **queue.address_name() == *address => continue,
                Some(queue)
                    if queue.is_configured()
                        || !store.is_mirrored(queue)
                        || !queue.has_no_consumers()
                        || store.message_count(queue.id()) > 0 =>
                {
                    return Err(Refusal::QueueInUse((*name).into()));
                }
                Some(queue) => delete_queue(
                    store,
                    self.router.clients,
                    self.cause.awaited_by(from),
                    queue.id(),
                    turn,
                ),
                None if !is_announced(store.settings(), name)
                    || !is_announced(store.settings(), address) =>
                {
                    continue;
                }
                None => {}
            }
            check_new_binding(store, name)?;
            check_new_binding(store, address)?;
            let routing = if hint.is_anycast {
                RoutingType::Anycast
            } else {
                RoutingType::Multicast
            };
            let new = NewQueue {
                name: (*name).into(),
                options: default_options(store, address),
                address: ensure_address(store, self.cause, &address.into(), &[routing], true, turn),
                routing,
                filter: Arc::default(),
                user: Arc::default(),
                durable: hint.is_durable,
                auto_created: false,
            };
            create_queue(store, self.cause, new, turn);
            has_created = true;
        }
        Ok(has_created)
    }
}

/// Whether this site is behind, and the queue looks as [`Applied::provide_queues`] creates it. No record marks such a queue, so a
/// client's queue without a user, a filter and options counts too.
fn lacks_definition(store: &Store, queue: &Queue, event: &MirrorEvent<'_>) -> bool {
    let record = queue.record();
    store.peer_site(event.via).is_some_and(PeerSite::is_behind)
        && record.filter.is_empty()
        && record.user.is_empty()
        && !record.auto_created
        && *queue.options() == default_options(store, queue.address_name())
}

fn default_options(store: &Store, address: &str) -> QueueOptions {
    QueueOptionsOverrides::default().resolve(&store.settings_for(address))
}

/// Whether the deletions of an address's queues, which come first, have spared one.
fn has_queue_in_use(store: &Store, address: AddressId, event: &MirrorEvent<'_>) -> bool {
    let ids = store.address(address).into_iter().flat_map(|it| &it.queues);
    ids.filter_map(|id| store.queue(*id)).any(|it| {
        is_in_use(store, it)
            || is_of_local_session(store, it, event)
            || store.message_count(it.id()) > 0
    })
}

/// The address of a queue that an event names.
pub(super) fn address_of<'a>(event: &'a MirrorEvent<'_>, hint: &'a QueueHint<'_>) -> &'a str {
    if hint.address.is_empty() {
        split_fqqn(event.address).0
    } else {
        hint.address
    }
}
