// SPDX-License-Identifier: Apache-2.0
//! How addresses and queues come and go: by configuration, by use (auto-create), and for want of use (auto-delete).

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::queue_options::{QueueOptions, QueueOptionsOverrides};
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId, QueueId, SessionId};
use hind_model::security::permissions::Permission;
use hind_model::selector::Selector;

use crate::engine::{Engine, Turn};
use crate::notice::Notice;
use crate::queue::Queue;
use crate::settings::QueueDeployment;
use crate::state::State;
use crate::storage::record::{AddressRecord, QueueRecord, Record};

/// The longest address or queue name, in bytes: what an MQTT topic of full length comes to with every character escaped,
/// behind a client id of full length.
const NAME_MAX: usize = 65_535 + 1 + 2 * 65_535;

/// Artemis keeps retained messages and sessions at addresses that begin so; nobody is to send there what another broker
/// would take for one.
const RESERVED: &str = "$sys.mqtt.";

/// A queue to be made.
#[derive(Debug)]
pub(crate) struct NewQueue {
    pub name: Arc<str>,
    pub address: AddressId,
    pub routing: RoutingType,
    pub filter: Arc<str>,
    pub user: Arc<str>,
    pub options: QueueOptions,
    pub durable: bool,
    pub auto_created: bool,
}

impl Engine {
    /// Whether somebody may make an address or a queue of that name.
    ///
    /// # Errors
    /// It is no name, or those that are there take as much memory as they may.
    pub(crate) fn check_new(&self, name: &str) -> Result<(), Refusal> {
        let weight = self.state.queues.weight() + self.state.addresses.weight();
        if weight >= self.settings.limits.binding_bytes {
            return Err(Refusal::LimitReached("addresses and queues"));
        }
        check_name(name)
    }

    /// Makes what the configuration names and is not there yet.
    pub(crate) fn deploy(&mut self, turn: &mut Turn<'_>) {
        let settings = self.settings.clone();
        for divert in &settings.diverts {
            if let Err(refusal) = self.create_divert(divert.clone()) {
                turn.notices.push(Notice::BadFilter {
                    queue: divert.name.clone(),
                    why: refusal.to_string(),
                });
            }
        }
        for deployment in &settings.addresses {
            let mut routing = deployment.routing.clone();
            routing.extend(deployment.queues.iter().map(|queue| queue.routing));
            if routing.is_empty() {
                routing.push(
                    State::settings_of(&settings, &deployment.name).default_address_routing_type,
                );
            }
            let address = self.give_routing(None, &deployment.name, &routing, false, turn);
            if let Some(address) = self.state.addresses.get_mut(address) {
                address.configured = true;
                let notice = Notice::AddressDeployed {
                    address: deployment.name.clone(),
                    routing: address.routing_types(),
                };
                turn.notices.push(notice);
            }
            for queue in &deployment.queues {
                self.deploy_queue(address, &deployment.name, queue, turn);
            }
        }
    }

    fn deploy_queue(
        &mut self,
        address: AddressId,
        address_name: &Arc<str>,
        queue: &QueueDeployment,
        turn: &mut Turn<'_>,
    ) {
        if let Err(error) = Selector::parse(&queue.filter) {
            turn.notices.push(Notice::BadFilter {
                queue: queue.name.clone(),
                why: error.to_string(),
            });
        }
        let id = match self.state.queues.named(&queue.name) {
            Some(existing) => {
                let id = existing.id();
                self.redeploy(id, queue, turn);
                id
            }
            None => self.create_queue(
                None,
                NewQueue {
                    name: queue.name.clone(),
                    address,
                    routing: queue.routing,
                    filter: queue.filter.as_str().into(),
                    user: queue.user.as_str().into(),
                    options: managed(queue),
                    durable: queue.durable,
                    auto_created: false,
                },
                turn,
            ),
        };
        if let Some(queue) = self.state.queues.get_mut(id) {
            queue.configured = true;
        }
        let (routing, queue, address) = (queue.routing, queue.name.clone(), address_name.clone());
        turn.notices.push(Notice::QueueDeployed {
            routing,
            queue,
            address,
        });
    }

    /// The configuration's filter and options win over what the log remembers.
    fn redeploy(&mut self, id: QueueId, queue: &QueueDeployment, turn: &mut Turn<'_>) {
        let Some(existing) = self.state.queues.get(id) else {
            return;
        };
        let mut record = existing.record.clone();
        record.filter = queue.filter.as_str().into();
        record.options = managed(queue).to_record();
        record.auto_created = false;
        if record != existing.record && existing.durable {
            self.commit(None, &[Record::Queue(record)], true, turn);
        }
    }

    /// The address a message is sent to: as it is, with the routing type added, or made.
    pub(crate) fn address_for_send(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        name: &Arc<str>,
        routing: Option<RoutingType>,
        turn: &mut Turn<'_>,
    ) -> Result<AddressId, Refusal> {
        let (id, routing) = self.address_for_use(from, session, name, routing, turn)?;
        let has_queue = |id: &QueueId| {
            self.state
                .queues
                .get(*id)
                .is_some_and(|queue| queue.routing() == RoutingType::Anycast)
        };
        let address = self
            .state
            .addresses
            .get(id)
            .ok_or_else(|| Refusal::AddressMissing(name.clone()))?;
        let lacks_queue = routing == RoutingType::Anycast && !address.queues.iter().any(has_queue);
        if lacks_queue
            && address.settings.auto_create_queues
            && self.state.queues.named(name).is_none()
        {
            self.auto_create_queue(from, session, name.clone(), (id, routing), "", turn)?;
        }
        Ok(id)
    }

    /// The address, with the routing type asked for (or its own) settled; made or widened if settings and
    /// permissions allow it.
    pub(crate) fn address_for_use(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        name: &Arc<str>,
        routing: Option<RoutingType>,
        turn: &mut Turn<'_>,
    ) -> Result<(AddressId, RoutingType), Refusal> {
        if let Some(address) = self.state.addresses.named(name) {
            let only_multicast = address.record.multicast && !address.record.anycast;
            let own = if only_multicast {
                RoutingType::Multicast
            } else {
                RoutingType::Anycast
            };
            let wanted = routing.unwrap_or(own);
            if address.has(wanted) {
                return Ok((address.record.id, wanted));
            }
            if !address.settings.auto_create_addresses {
                return Err(Refusal::RoutingTypeMismatch(name.clone()));
            }
            self.authorize(from, session, Permission::CreateAddress, name)?;
            return Ok((
                self.give_routing(Some(from), name, &[wanted], true, turn),
                wanted,
            ));
        }
        self.check_new(name)?;
        let settings = State::settings_of(&self.settings, name);
        if !settings.auto_create_addresses {
            return Err(Refusal::AddressMissing(name.clone()));
        }
        self.authorize(from, session, Permission::CreateAddress, name)?;
        let wanted = routing.unwrap_or(settings.default_address_routing_type);
        Ok((
            self.give_routing(Some(from), name, &[wanted], true, turn),
            wanted,
        ))
    }

    /// Makes an address with these routing types, or adds them to it.
    pub(crate) fn give_routing(
        &mut self,
        from: Option<ConnectionId>,
        name: &Arc<str>,
        routing: &[RoutingType],
        auto_created: bool,
        turn: &mut Turn<'_>,
    ) -> AddressId {
        let existing = self
            .state
            .addresses
            .named(name)
            .map(|address| address.record.clone());
        let mut record = match existing.clone() {
            Some(record) => record,
            None => AddressRecord {
                id: AddressId(self.new_id(turn)),
                name: name.clone(),
                anycast: false,
                multicast: false,
                auto_created,
                paused: false,
                temporary: false,
            },
        };
        record.anycast |= routing.contains(&RoutingType::Anycast);
        record.multicast |= routing.contains(&RoutingType::Multicast);
        record.auto_created &= auto_created;
        record.temporary &= auto_created;
        let id = record.id;
        if existing.as_ref() != Some(&record) {
            self.commit(from, &[Record::Address(record)], true, turn);
        }
        if existing.is_none() {
            self.keep_for_later(id, turn);
        }
        id
    }

    /// The queue that an FQQN names, created if settings and permissions allow it. A new multicast queue is a subscription
    /// and gets `filter`; a new anycast queue keeps what its first consumer does not select for the others.
    pub(crate) fn queue_by_fqqn(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        fqqn: &str,
        routing: Option<RoutingType>,
        filter: &str,
        turn: &mut Turn<'_>,
    ) -> Result<QueueId, Refusal> {
        let (address, queue) = split_fqqn(fqqn);
        let queue = queue.unwrap_or(address);
        if let Some(existing) = self.state.queues.named(queue) {
            if *existing.address != *address {
                return Err(Refusal::QueueMissing(fqqn.into()));
            }
            return Ok(existing.id());
        }
        if !self.settings_for(address).auto_create_queues {
            return Err(Refusal::QueueMissing(queue.into()));
        }
        let (id, routing) = self.address_for_use(from, session, &address.into(), routing, turn)?;
        let filter = match routing {
            RoutingType::Multicast => filter,
            RoutingType::Anycast => "",
        };
        self.auto_create_queue(from, session, queue.into(), (id, routing), filter, turn)
    }

    /// Creates a durable queue for messages that the broker itself routes, with the defaults of its address.
    pub(crate) fn create_broker_queue(
        &mut self,
        address: AddressId,
        name: &str,
        routing: RoutingType,
        filter: &str,
        turn: &mut Turn<'_>,
    ) {
        let Some(of) = self.state.addresses.get(address) else {
            return;
        };
        let new = NewQueue {
            name: name.into(),
            address,
            routing,
            filter: filter.into(),
            user: "".into(),
            options: QueueOptionsOverrides::default().resolve(&of.settings),
            durable: true,
            auto_created: true,
        };
        self.create_queue(None, new, turn);
    }

    /// Creates a durable queue because a client uses it.
    pub(crate) fn auto_create_queue(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        name: Arc<str>,
        (address, routing): (AddressId, RoutingType),
        filter: &str,
        turn: &mut Turn<'_>,
    ) -> Result<QueueId, Refusal> {
        self.check_new(&name)?;
        let Some(of) = self.state.addresses.get(address) else {
            return Err(Refusal::AddressMissing(name));
        };
        let (address_name, settings) = (of.record.name.clone(), of.settings.clone());
        let permission = Permission::CreateDurableQueue;
        self.authorize_queue(from, session, permission, &address_name, &name)?;
        self.check_queue_limit(from, session)?;
        let options = QueueOptionsOverrides::default().resolve(&settings);
        let user = self.user_of(from, session);
        let filter = filter.into();
        let new = NewQueue {
            name,
            address,
            routing,
            filter,
            user,
            options,
            durable: true,
            auto_created: true,
        };
        Ok(self.create_queue(Some(from), new, turn))
    }

    /// Whether the session's user may make one more queue (manual, chapter Resource Limits).
    ///
    /// # Errors
    /// He has made as many as he may have.
    pub(crate) fn check_queue_limit(
        &self,
        from: ConnectionId,
        session: SessionId,
    ) -> Result<(), Refusal> {
        if self.settings.max_queues.is_empty() {
            return Ok(());
        }
        let user = self.user_of(from, session);
        let Some(allowed) = self.settings.max_queues.get(&user).copied() else {
            return Ok(());
        };
        let his = self.state.queues.iter();
        let his = his.filter(|queue| queue.record.user == user);
        match his.take(allowed as usize).count() < allowed as usize {
            true => Ok(()),
            false => Err(Refusal::QueueLimit { user, allowed }),
        }
    }

    pub(crate) fn user_of(&self, from: ConnectionId, session: SessionId) -> Arc<str> {
        let session = self
            .clients
            .get(from)
            .and_then(|client| client.sessions.get(&session));
        session.map_or_else(|| "".into(), |session| session.identity.user.clone())
    }

    /// Makes a queue; a non-durable one is in no log.
    pub(crate) fn create_queue(
        &mut self,
        from: Option<ConnectionId>,
        new: NewQueue,
        turn: &mut Turn<'_>,
    ) -> QueueId {
        let id = QueueId(self.new_id(turn));
        let record = QueueRecord {
            id,
            name: new.name,
            address: new.address,
            routing: new.routing,
            filter: new.filter,
            user: new.user,
            options: new.options.to_record(),
            auto_created: new.auto_created,
            paused: false,
        };
        if new.durable {
            self.commit(from, &[Record::Queue(record)], true, turn);
        } else {
            self.state.put_queue(record, false);
        }
        self.give_what_was_kept(id, turn);
        self.notify_of_binding(id, true, turn);
        id
    }

    /// Deletes a queue with everything on it; its consumers are told.
    pub(crate) fn delete_queue(
        &mut self,
        from: Option<ConnectionId>,
        id: QueueId,
        turn: &mut Turn<'_>,
    ) {
        let Some(queue) = self.state.queues.get(id) else {
            return;
        };
        let (durable, address, owner) = (queue.durable, queue.address_id(), queue.owner);
        let refusal = Refusal::QueueMissing(queue.name().clone());
        let keys = queue.consumers.keys().chain(queue.browsers.keys());
        for (client, consumer) in keys.copied().collect::<Vec<_>>() {
            if let Some(state) = self.clients.get_mut(client) {
                state.consumers.remove(&consumer);
            }
            turn.events.push((
                client,
                hind_model::event::Event::Detached(consumer, refusal.clone()),
            ));
        }
        self.clear_alarm(id);
        self.notify_of_binding(id, false, turn);
        if durable {
            self.commit(from, &[Record::QueueRemoved(id)], true, turn);
        } else {
            self.state.remove_queue(id, turn.storage.live());
        }
        if let Some(address) = self.state.addresses.get_mut(address)
            && address.queues.is_empty()
        {
            address.unused_since = Some(turn.now.wall);
        }
        if let Some(owner) = owner.and_then(|owner| self.clients.get_mut(owner)) {
            owner.temporary.remove(&id);
        }
        self.delete_temporary_address(from, address, turn);
    }

    pub(crate) fn delete_queue_of(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        name: &Arc<str>,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let queue = self
            .state
            .queues
            .named(name)
            .ok_or_else(|| Refusal::QueueMissing(name.clone()))?;
        let (id, address, durable) = (queue.id(), queue.address.clone(), queue.durable);
        if !queue.consumers.is_empty() {
            return Err(Refusal::QueueInUse(name.clone()));
        }
        let permission = if durable {
            Permission::DeleteDurableQueue
        } else {
            Permission::DeleteNonDurableQueue
        };
        self.authorize_queue(from, session, permission, &address, name)?;
        self.delete_queue(Some(from), id, turn);
        Ok(())
    }

    /// Deletes queues and addresses that nobody uses any more, if their settings say so (manual, chapter Address Settings).
    pub(crate) fn delete_unused(&mut self, turn: &mut Turn<'_>) {
        let wall = turn.now.wall;
        let lasts = |queue: &Queue| !queue.temporary && queue.owner.is_none();
        let unused = |queue: &&Queue| lasts(queue) && self.queue_is_unused(queue, wall);
        let queues: Vec<QueueId> = self
            .state
            .queues
            .iter()
            .filter(unused)
            .map(Queue::id)
            .collect();
        for queue in queues {
            self.delete_queue(None, queue, turn);
        }
        let unused = self.state.addresses.iter().filter(|address| {
            let since = address.unused_since.or(address
                .settings
                .auto_delete_addresses_skip_usage_check
                .then_some(0));
            let delay = u64::try_from(address.settings.auto_delete_addresses_delay.as_millis())
                .unwrap_or(u64::MAX);
            address.record.auto_created
                && !address.configured
                && address.settings.auto_delete_addresses
                && address.queues.is_empty()
                && !self.state.has_remains_of(address.record.id)
                && since.is_some_and(|since| since.saturating_add(delay) <= wall)
        });
        let addresses: Vec<AddressId> = unused.map(|address| address.record.id).collect();
        for address in addresses {
            self.delete_address(None, address, turn);
        }
    }

    fn queue_is_unused(&self, queue: &Queue, wall: u64) -> bool {
        let Some(address) = self.state.addresses.get(queue.address_id()) else {
            return false;
        };
        let settings = &address.settings;
        let own = &queue.options;
        let count = own.auto_delete_message_count;
        let few = count
            .or(settings.auto_delete_queues_message_count)
            .is_none_or(|count| self.state.message_count(queue.id()) <= count);
        let since = queue
            .unused_since
            .or(settings.auto_delete_queues_skip_usage_check.then_some(0));
        let delay = own
            .auto_delete_delay
            .unwrap_or(settings.auto_delete_queues_delay);
        let delay = u64::try_from(delay.as_millis()).unwrap_or(u64::MAX);
        let wanted = own.auto_delete.unwrap_or(if queue.record.auto_created {
            settings.auto_delete_queues
        } else {
            settings.auto_delete_created_queues
        });
        wanted
            && !queue.configured
            && queue.is_deserted()
            // Whoever looks at it would lose it.
            && queue.browsers.is_empty()
            && few
            && since.is_some_and(|since| since.saturating_add(delay) <= wall)
    }
}

/// The options of a queue of the configuration.
fn managed(queue: &QueueDeployment) -> QueueOptions {
    QueueOptions {
        configuration_managed: true,
        ..queue.options.clone()
    }
}

/// A name that every protocol can carry and no log line or file can be broken by.
pub(crate) fn check_name(name: &str) -> Result<(), Refusal> {
    let why = if name.is_empty() {
        "it is empty"
    } else if name.len() > NAME_MAX {
        "it is longer than 196,606 bytes"
    } else if name.starts_with(RESERVED) {
        "it is reserved for the broker"
    } else if name.chars().any(char::is_control) {
        "it contains a control character"
    } else {
        return Ok(());
    };
    Err(Refusal::InvalidName(why.to_owned()))
}
