// SPDX-License-Identifier: Apache-2.0
//! What the user of a mirror may do at its target.
//!
//! Every such user needs `send` on the link's address. If a security setting that names that address grants it, the mirror may do
//! anything. If only a wider one does, such as `#`, each event needs the permission that a client would need for it.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::event::Refusal;
use hind_model::id::QueueId;
use hind_model::json::Json;
use hind_model::message::Message;
use hind_model::security::permissions::Permission;
use hind_model::site::mirror::{Action, MirrorEvent, QueueHint, Traits, is_mirror_queue};

use super::binding::address_of;
use super::session::queues_of;
use crate::bindings::queue_configuration::QueueConfiguration;
use crate::clients::Clients;
use crate::clients::session::rule_on;
use crate::keys::SessionKey;
use crate::queue::Queue;
use crate::routing::Router;
use crate::store::Store;
use crate::store::mirrors::sent_to::SentTo;
use crate::store::own_address::is_announced;

/// The result of checking a link's address.
#[derive(Debug, Default)]
pub(super) struct Grant {
    /// It holds while [`Clients::permission_changes`] has this value.
    checked_at: u64,
    covers_events: bool,
    /// The address of the last message, which the next one usually has too.
    address: Arc<str>,
}

impl Grant {
    pub fn check(
        store: &mut Store,
        clients: &mut Clients,
        caller: SessionKey,
        address: &Arc<str>,
    ) -> Result<Self, Refusal> {
        let session = caller.session;
        clients.authorize(store, caller.connection, session, Permission::Send, address)?;
        let session = clients
            .get(caller.connection)
            .and_then(|it| it.sessions.get(&session));
        let is_named = session.is_some_and(|it| {
            it.is_trusted()
                || rule_on(store.settings(), address, it.principal())
                    .is_some_and(|it| is_mirror_queue(it.0))
        });
        let is_checked =
            store.settings().security_enabled && store.settings().security.access().checks_mirrors;
        Ok(Self {
            checked_at: clients.permission_changes(),
            covers_events: is_named || !is_checked,
            address: Arc::clone(address),
        })
    }

    /// Whether the user may pause this broker, and decide which site is active.
    pub fn may_exchange(
        &self,
        store: &mut Store,
        clients: &mut Clients,
        caller: SessionKey,
    ) -> bool {
        self.covers_events || clients.passes(store, caller, |it| it.is_administrator())
    }

    /// Whether a comparison may remove messages from a queue.
    pub fn may_remove(
        &self,
        store: &mut Store,
        clients: &mut Clients,
        caller: SessionKey,
        queue: QueueId,
    ) -> bool {
        let names = store
            .queue(queue)
            .map(|it| (Arc::clone(it.address_name()), Arc::clone(it.name())));
        self.covers_events
            || names.is_some_and(|(address, name)| {
                clients
                    .authorize_queue(
                        store,
                        caller.connection,
                        caller.session,
                        Permission::Consume,
                        &address,
                        &name,
                    )
                    .is_ok()
            })
    }

    /// Whether the mirror has a permission on an address.
    pub fn allows(
        &self,
        router: &mut Router<'_>,
        caller: SessionKey,
        permission: Permission,
        address: &Arc<str>,
    ) -> bool {
        self.covers_events
            || router
                .clients
                .authorize(
                    router.store,
                    caller.connection,
                    caller.session,
                    permission,
                    address,
                )
                .is_ok()
    }

    /// Checks one event.
    pub fn authorize(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        caller: SessionKey,
        message: &Message,
    ) -> Result<(), Refusal> {
        if self.checked_at != clients.permission_changes() {
            *self = Self::check(store, clients, caller, &message.address)?;
        }
        let Some(event) = MirrorEvent::of(message).filter(|_| !self.covers_events) else {
            return Ok(());
        };
        if event.action == Action::Send {
            if *self.address != *event.address {
                self.address = event.address.into();
            }
            if is_announced(store.settings(), split_fqqn(event.address).0) {
                clients.authorize(
                    store,
                    caller.connection,
                    caller.session,
                    Permission::Send,
                    &self.address,
                )?;
            }
        }
        let takes_sessions = event.action == Action::Session
            && clients.passes(store, caller, |it| it.is_administrator());
        for (permission, address, queue) in needs(store, &event, message, takes_sessions) {
            match queue {
                _ if !is_announced(store.settings(), &address) => {}
                Some(queue) => clients.authorize_queue(
                    store,
                    caller.connection,
                    caller.session,
                    permission,
                    &address,
                    &queue,
                )?,
                None => clients.authorize(
                    store,
                    caller.connection,
                    caller.session,
                    permission,
                    &address,
                )?,
            }
        }
        Ok(())
    }
}

/// A permission on an address, or on one of its queues.
type Need = (Permission, Arc<str>, Option<Arc<str>>);

/// The permissions for a command. One that is malformed, or would change nothing, needs none. `takes_sessions`: the user may have
/// any MQTT session.
fn needs(
    store: &Store,
    event: &MirrorEvent<'_>,
    message: &Message,
    takes_sessions: bool,
) -> Vec<Need> {
    let (addresses, queues) = (store.addresses(), store.queues());
    let body = message
        .body
        .inline()
        .filter(|_| event.action != Action::Send)
        .and_then(|it| str::from_utf8(it).ok())
        .unwrap_or_default();
    let address = || {
        let json = Json::parse(body).ok()?;
        let flag = |name| json.get(name).and_then(Json::as_flag) == Some(true);
        let name = json.get("name").and_then(Json::as_text);
        name.filter(|_| !flag("temporary") && !flag("internal"))
            .map(Arc::<str>::from)
    };
    match event.action {
        Action::Send => {
            let original = SentTo::of(event).map(|it| (Permission::Send, it.address.into(), None));
            let mut needs = for_missing_queues(store, event);
            needs.extend(original);
            needs
        }
        Action::Session => {
            let names = queues_of(store, event, message)
                .into_iter()
                .filter(|(_, is_taken)| !(*is_taken && takes_sessions));
            names
                .filter_map(|(name, deletes)| Some(on(queues.named(&name)?, deletes)))
                .collect()
        }
        Action::Transaction
        | Action::Stream
        | Action::Compare
        | Action::Acknowledge
        | Action::Kill
        | Action::Expire
        | Action::DeleteQueue => {
            let queue = event.queues.first().and_then(|it| queues.named(it));
            Vec::from_iter(queue.map(|it| on(it, event.action == Action::DeleteQueue)))
        }
        Action::AddAddress => Vec::from_iter(address().as_ref().and_then(|it| creation(store, it))),
        Action::DeleteAddress => {
            let Some(found) = address().and_then(|it| addresses.named(&it)) else {
                return Vec::new();
            };
            let own = found
                .queues
                .iter()
                .filter_map(|id| queues.get(*id))
                .map(|it| on(it, true));
            own.chain([(
                Permission::DeleteAddress,
                Arc::clone(&found.record.name),
                None,
            )])
            .collect()
        }
        Action::CreateQueue => {
            let config = QueueConfiguration::parse(body).ok();
            let Some(config) =
                config.filter(|it| queues.named(&it.name).is_none() || event.has(Traits::CHANGED))
            else {
                return Vec::new();
            };
            let permission = match config.durable {
                Some(false) => Permission::CreateNonDurableQueue,
                Some(true) | None => Permission::CreateDurableQueue,
            };
            let own = (
                permission,
                config.address(),
                Some(config.name.as_str().into()),
            );
            creation(store, &config.address())
                .into_iter()
                .chain([own])
                .collect()
        }
    }
}

/// The permissions to create the queues that a message names and this broker lacks.
fn for_missing_queues(store: &Store, event: &MirrorEvent<'_>) -> Vec<Need> {
    let queues = store.queues();
    let named = event
        .queues
        .iter()
        .zip(event.extension.iter().flat_map(|it| &it.hints));
    let provide = |(name, hint): (&&str, &QueueHint<'_>)| {
        let (address, before) = (
            Arc::<str>::from(address_of(event, hint)),
            queues.named(name),
        );
        let permission = if hint.is_durable {
            Permission::CreateDurableQueue
        } else {
            Permission::CreateNonDurableQueue
        };
        before
            .map(|it| on(it, true))
            .into_iter()
            .chain(creation(store, &address))
            .chain([(permission, address, Some((*name).into()))])
    };
    let is_missing = |(name, hint): &(&&str, &QueueHint<'_>)| {
        queues
            .named(name)
            .is_none_or(|it| **it.address_name() != *address_of(event, hint))
    };
    named.filter(is_missing).flat_map(provide).collect()
}

/// The permission to consume from a queue, or to delete it.
fn on(queue: &Queue, deletes: bool) -> Need {
    let permission = match (deletes, queue.is_durable()) {
        (false, _) => Permission::Consume,
        (true, true) => Permission::DeleteDurableQueue,
        (true, false) => Permission::DeleteNonDurableQueue,
    };
    (
        permission,
        Arc::clone(queue.address_name()),
        Some(Arc::clone(queue.name())),
    )
}

/// The permission to create an address, if it is missing.
fn creation(store: &Store, name: &Arc<str>) -> Option<Need> {
    (store.addresses().id(name).is_none())
        .then(|| (Permission::CreateAddress, Arc::clone(name), None))
}
