// SPDX-License-Identifier: Apache-2.0
//! Queues that a client creates explicitly.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::CreateQueue;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId, QueueId, SessionId};
use hind_model::security::permissions::Permission;
use hind_model::selector::Selector;

use super::Router;
use super::plan::naming::Requested;
use crate::bindings::temporary::{end_with_connection, end_with_last_consumer};
use crate::bindings::{
    NewQueue, check_new_binding, check_queue_limit, ensure_address, try_create_queue,
};
use crate::clients::Clients;
use crate::cluster::outbound::reserve_for_feed;
use crate::journal::record::{AddressRecord, Record};
use crate::keys::SessionKey;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

impl Router<'_> {
    /// Creates a queue on a client's request. If its name or address is an FQQN, that supplies both names.
    pub(super) fn create_queue_for(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        create: &CreateQueue,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let ((address, name), caller) = (names_of(create), SessionKey::new(from, session));
        // As in Artemis, the default applies whatever routing types the address has.
        let routing = create
            .routing
            .unwrap_or_else(|| self.store.settings_for(&address).default_queue_routing_type);
        let requested = Requested {
            address: &address,
            name: &name,
            routing,
        };
        let name = self.view_for(caller).queue_name(requested);
        let existing = self.store.queues().named(&name);
        let is_same = existing.is_some_and(|queue| {
            **queue.address_name() == *address && *queue.record().filter == *create.filter
        });
        let existing = existing.map(|it| it.id());
        if create.shared && is_same {
            self.note_joined(caller, existing);
            // Another client may have created it, and its record may not be durable yet.
            self.store.wait_for_everything(from, turn);
            return Ok(());
        }
        let permission = if create.durable {
            Permission::CreateDurableQueue
        } else {
            Permission::CreateNonDurableQueue
        };
        self.clients
            .authorize_queue(self.store, from, session, permission, &address, &name)?;
        self.clients
            .check_not_private(self.store, caller, permission, &address)?;
        // Clients expect this refusal before any other, and without a new address.
        if existing.is_some() {
            return Err(match create.shared {
                true => Refusal::SubscriptionInUse(name),
                false => Refusal::QueueExists(name),
            });
        }
        check_new_binding(self.store, &name)?;
        self.check_queue_name(
            caller,
            Requested {
                name: &name,
                ..requested
            },
        )?;
        check_queue_limit(self.store, self.clients, from, session)?;
        Selector::parse(&create.filter)
            .map_err(|error| Refusal::InvalidSelector(error.to_string()))?;
        let address = self.address_for_queue(caller, &address, routing, create.temporary, turn)?;
        let settings = self.store.address(address);
        let settings = settings.map(|of| of.settings.clone()).unwrap_or_default();
        let new = NewQueue {
            name,
            address,
            routing,
            filter: create.filter.as_str().into(),
            user: self.clients.user_of(from, session),
            options: create.options.clone().resolve(&settings),
            durable: create.durable && !create.temporary,
            auto_created: create.auto_created,
        };
        let is_lasting = new.durable;
        let id = try_create_queue(self.store, Some(from), new, turn)?;
        if create.shared {
            self.note_joined(caller, Some(id));
        }
        if create.shared && !is_lasting {
            end_with_last_consumer(self.store, self.clients, from, id);
        } else if create.temporary {
            end_with_connection(self.store, self.clients, from, id);
            self.own
                .advisories
                .advise_of_temporary(self.store, id, turn);
            let opened = self.clients.session_mut(from, session);
            if opened.is_some_and(|session| session.identity.is_member) {
                reserve_for_feed(self.store, id);
            }
        }
        Ok(())
    }

    /// A Core client opens its consumer next, by the queue's name alone.
    fn note_joined(&mut self, caller: SessionKey, queue: Option<QueueId>) {
        if let Some(session) = self.clients.session_mut(caller.connection, caller.session) {
            session.joined = queue;
        }
    }

    /// Resolves the address of a new queue. For a temporary queue, a missing address is created regardless of the settings,
    /// and is deleted with the queue.
    fn address_for_queue(
        &mut self,
        caller: SessionKey,
        name: &Arc<str>,
        routing: RoutingType,
        is_temporary: bool,
        turn: &mut Turn<'_>,
    ) -> Result<AddressId, Refusal> {
        let (from, session) = (caller.connection, caller.session);
        if is_temporary && self.store.addresses().named(name).is_none() {
            return temporary_address(self.store, self.clients, from, session, name, routing, turn);
        }
        match self.address_for_use(from, session, name, Some(routing), turn) {
            Err(Refusal::RoutingTypeMismatch(_)) if is_temporary => {
                self.clients.authorize(
                    self.store,
                    from,
                    session,
                    Permission::CreateAddress,
                    name,
                )?;
                Ok(ensure_address(
                    self.store,
                    Some(from),
                    name,
                    &[routing],
                    true,
                    turn,
                ))
            }
            found => Ok(found?.0),
        }
    }
}

fn temporary_address(
    store: &mut Store,
    clients: &mut Clients,
    from: ConnectionId,
    session: SessionId,
    name: &Arc<str>,
    routing: RoutingType,
    turn: &mut Turn<'_>,
) -> Result<AddressId, Refusal> {
    check_new_binding(store, name)?;
    let settings = State::merged_settings_of(store.settings(), name);
    if settings.auto_create_addresses {
        clients.authorize(store, from, session, Permission::CreateAddress, name)?;
    }
    let id = AddressId(store.new_id(turn));
    let record = AddressRecord {
        id,
        name: name.clone(),
        anycast: routing == RoutingType::Anycast,
        multicast: routing == RoutingType::Multicast,
        auto_created: true,
        paused: false,
        temporary: true,
    };
    store.write(Some(from), &[Record::Address(record)], true, turn);
    Ok(id)
}

/// The names of the address and the queue.
fn names_of(create: &CreateQueue) -> (Arc<str>, Arc<str>) {
    for name in [&create.queue, &create.address] {
        if let (address, Some(queue)) = split_fqqn(name) {
            return (address.into(), queue.into());
        }
    }
    (create.address.clone(), create.queue.clone())
}
