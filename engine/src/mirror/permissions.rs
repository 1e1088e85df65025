// SPDX-License-Identifier: Apache-2.0
//! What the user of a mirror may do at its target.
//!
//! Every such user needs `send` on the link's address. If a security setting that names that address grants it, the mirror may do
//! anything. If only a wider one does, such as `#`, each event needs the permission that a client would need for it.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SessionId};
use hind_model::json::Json;
use hind_model::message::Message;
use hind_model::security::permissions::Permission;
use hind_model::site::mirror::{Action, MirrorEvent, is_mirror_queue};

use crate::clients::Clients;
use crate::management::QueueConfiguration;
use crate::queue::Queue;
use crate::session::rule_on;
use crate::store::Store;
use crate::store::own_address::is_announced;

/// The result of checking a link's address.
#[derive(Debug)]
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
        (from, session): (ConnectionId, SessionId),
        address: &Arc<str>,
    ) -> Result<Self, Refusal> {
        clients.authorize(store, from, session, Permission::Send, address)?;
        let session = clients.get(from).and_then(|it| it.sessions.get(&session));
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

    /// Checks one event.
    pub fn authorize(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        (from, session): (ConnectionId, SessionId),
        message: &Message,
    ) -> Result<(), Refusal> {
        if self.checked_at != clients.permission_changes() {
            *self = Self::check(store, clients, (from, session), &message.address)?;
        }
        let Some(event) = MirrorEvent::of(message).filter(|_| !self.covers_events) else {
            return Ok(());
        };
        if event.action == Action::Send {
            if *self.address != *event.address {
                self.address = event.address.into();
            }
            return match is_announced(store.settings(), split_fqqn(event.address).0) {
                true => clients.authorize(store, from, session, Permission::Send, &self.address),
                false => Ok(()),
            };
        }
        for (permission, address, queue) in needs(store, &event, message) {
            match queue {
                _ if !is_announced(store.settings(), &address) => {}
                Some(queue) => {
                    clients.authorize_queue(store, from, session, permission, &address, &queue)?
                }
                None => clients.authorize(store, from, session, permission, &address)?,
            }
        }
        Ok(())
    }
}

/// A permission on an address, or on one of its queues.
type Need = (Permission, Arc<str>, Option<Arc<str>>);

/// The permissions for a command. One that is malformed, or would change nothing, needs none.
fn needs(store: &Store, event: &MirrorEvent<'_>, message: &Message) -> Vec<Need> {
    let (addresses, queues) = (store.addresses(), store.queues());
    let body = message
        .body
        .inline()
        .and_then(|it| str::from_utf8(it).ok())
        .unwrap_or_default();
    let on = |queue: &Queue, deletes: bool| {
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
    };
    let creation = |name: &Arc<str>| {
        (addresses.id(name).is_none()).then(|| (Permission::CreateAddress, Arc::clone(name), None))
    };
    let address = || {
        let json = Json::parse(body).ok()?;
        let flag = |name| json.get(name).and_then(Json::as_flag) == Some(true);
        let name = json.get("name").and_then(Json::as_text);
        name.filter(|_| !flag("temporary") && !flag("internal"))
            .map(Arc::<str>::from)
    };
    match event.action {
        Action::Send => Vec::new(),
        Action::Acknowledge | Action::Kill | Action::Expire | Action::DeleteQueue => {
            let queue = event.queues.first().and_then(|it| queues.named(it));
            Vec::from_iter(queue.map(|it| on(it, event.action == Action::DeleteQueue)))
        }
        Action::AddAddress => Vec::from_iter(address().as_ref().and_then(creation)),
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
            let Some(config) = config.filter(|it| queues.named(&it.name).is_none()) else {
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
            creation(&config.address())
                .into_iter()
                .chain([own])
                .collect()
        }
    }
}
