// SPDX-License-Identifier: Apache-2.0
//! Creates and deletes addresses and queues, explicitly or on first use.

use std::sync::Arc;

use hind_model::address::queue_options::{QueueOptions, QueueOptionsOverrides};
use hind_model::address::routing_type::RoutingType;
use hind_model::event::{Event, Refusal};
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId, SessionId};
use hind_model::security::permissions::Permission;

use super::Router;
use super::delete_address::AddressDeletions;
use super::plugin_events::report_address;
use crate::cluster::notification::BINDING_ADDED;
use crate::context::Context;
use crate::context::site_watch::Subject;
use crate::retained::RESERVED;
use crate::routing::mirror::mirror_deletion;
use crate::routing::retroactive::deploy_retroactive;
use crate::routing::retroactive::start_copy;
use crate::routing::retroactive::undeploy_retroactive;
use crate::storage::record::{AddressRecord, QueueRecord, Record};
use crate::turn::{Turn, Unit};

/// The maximum length of an address or queue name, in bytes: an MQTT client id of maximum length, a separator, and a topic
/// of maximum length with every character escaped.
const NAME_MAX: usize = 65_535 + 1 + 2 * 65_535;

/// The definition of a queue to create.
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

impl Router<'_> {
    /// Resolves an address and the routing type to use on it: the requested one, or else the address's own. Creates the
    /// address or adds the routing type if settings and permissions allow it.
    pub(crate) fn address_for_use(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        name: &Arc<str>,
        routing: Option<RoutingType>,
        turn: &mut Turn<'_>,
    ) -> Result<(AddressId, RoutingType), Refusal> {
        self.decide_for((from, session), turn, |view| {
            view.address_for_use(name, routing)
        })
    }

    /// Creates an address with these routing types, or adds them to the existing one.
    pub(crate) fn ensure_address(
        &mut self,
        from: Option<ConnectionId>,
        name: &Arc<str>,
        routing: &[RoutingType],
        auto_created: bool,
        turn: &mut Turn<'_>,
    ) -> AddressId {
        let existing = self.cx.state.addresses.named(name);
        let existing = existing.map(|address| address.record.clone());
        let mut record = match existing.clone() {
            Some(record) => record,
            None => AddressRecord {
                id: AddressId(self.cx.new_id(turn)),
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
            self.cx.sites.note(Subject::Address(id));
            let unit = [Record::Address(record.clone())];
            self.cx.commit(from, &unit, true, turn);
        }
        if !existing.as_ref().is_some_and(|before| before.multicast) {
            self.own
                .advisories
                .advise_of_address(self.cx, self.pages, from, &record, false, turn);
        }
        if existing.is_none() {
            self.cx.mirrors.note_created(Subject::Address(id));
            report_address(self, &record, true, turn);
            deploy_retroactive(self, id, turn);
        }
        id
    }

    /// The queue that an FQQN names, created if settings and permissions allow it. A new multicast queue gets `filter`.
    pub(crate) fn queue_by_fqqn(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        fqqn: &str,
        routing: Option<RoutingType>,
        filter: &str,
        turn: &mut Turn<'_>,
    ) -> Result<QueueId, Refusal> {
        self.decide_for((from, session), turn, |view| {
            view.queue_by_fqqn(fqqn, routing, filter)
        })
    }

    /// Creates a durable queue for messages that the broker itself routes, with the defaults of its address.
    pub(super) fn create_broker_queue(
        &mut self,
        address: AddressId,
        name: &str,
        routing: RoutingType,
        filter: &str,
        turn: &mut Turn<'_>,
    ) {
        let Some(of) = self.cx.state.addresses.get(address) else {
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
        check_new_binding(self.cx, &name)?;
        let Some(of) = self.cx.state.addresses.get(address) else {
            return Err(Refusal::AddressMissing(name));
        };
        let (address_name, settings) = (of.record.name.clone(), of.settings.clone());
        let permission = Permission::CreateDurableQueue;
        self.cx
            .authorize_queue(from, session, permission, &address_name, &name)?;
        check_queue_limit(self.cx, from, session)?;
        let options = QueueOptionsOverrides::default().resolve(&settings);
        let user = self.cx.user_of(from, session);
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

    /// Creates a queue. A non-durable one is not journalled.
    pub(crate) fn create_queue(
        &mut self,
        from: Option<ConnectionId>,
        new: NewQueue,
        turn: &mut Turn<'_>,
    ) -> QueueId {
        let id = QueueId(self.cx.new_id(turn));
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
            self.cx.commit(from, &[Record::Queue(record)], true, turn);
        } else {
            self.cx.state.put_queue(record, false);
        }
        self.cx.mirrors.note_created(Subject::Queue(id));
        start_copy(self, id, turn);
        self.cx.log_queue(id, true, turn);
        self.notify_of_binding(id, true, turn);
        self.cluster
            .announce_queue(self.cx, self.pages, id, BINDING_ADDED, turn);
        self.cluster.note_local_change(id, false);
        self.own
            .advisories
            .advise_of_queue(self.cx, self.pages, from, id, false, turn);
        id
    }

    /// Deletes a queue with its messages, and detaches its consumers.
    pub(crate) fn delete_queue(
        &mut self,
        from: Option<ConnectionId>,
        id: QueueId,
        turn: &mut Turn<'_>,
    ) {
        let Some(queue) = self.cx.state.queues.get(id) else {
            return;
        };
        let (durable, address, owner) = (queue.is_durable(), queue.address_id(), queue.owner());
        let refusal = Refusal::QueueMissing(queue.name().clone());
        let keys = queue.consumers().keys().chain(queue.browsers().keys());
        for (client, consumer) in keys.copied().collect::<Vec<_>>() {
            if let Some(state) = self.cx.clients.get_mut(client) {
                state.consumers.remove(&consumer);
            }
            let event = Event::Detached(consumer, refusal.clone());
            turn.events.push((client, event));
            self.own.advisories.advise_of_closed_consumer(
                self.cx,
                self.pages,
                (client, consumer),
                turn,
            );
        }
        self.cx.clear_alarm(id);
        let transacted = (id, MessageId(0))..=(id, MessageId(u64::MAX));
        while let Some((&key, _)) = self.cx.transacted.range(transacted.clone()).next() {
            self.cx.transacted.remove(&key);
        }
        if self.cx.state.queues.stream_mut(id).is_some() {
            self.cx.mark_dirty(id);
            return self.cx.state.remove_queue(id, turn.storage.live());
        }
        self.cx.log_queue(id, false, turn);
        self.notify_of_binding(id, false, turn);
        self.own
            .advisories
            .advise_of_queue(self.cx, self.pages, from, id, true, turn);
        let announced = self.cluster.announcement_of(self.cx, id);
        self.cluster.note_deleted_local_queue(self.cx, id);
        let mut unit = Unit::from_iter(durable.then_some(Record::QueueRemoved(id)));
        mirror_deletion(self.cx, Subject::Queue(id), &mut unit, turn);
        self.cx.commit(from, &unit, true, turn);
        if !durable {
            self.cx.state.remove_queue(id, turn.storage.live());
        }
        self.cluster
            .announce_removal(self.cx, self.pages, id, announced, turn);
        self.cluster.forget_member_of(id);
        if let Some(address) = self.cx.state.addresses.get_mut(address)
            && address.queues.is_empty()
        {
            address.unused_since = Some(turn.now.wall);
        }
        if let Some(owner) = owner.and_then(|owner| self.cx.clients.get_mut(owner)) {
            owner.temporary.remove(&id);
        }
        self.delete_temporary_address(from, address, turn);
    }

    /// Deletes a queue on a client's request, unless it has consumers.
    pub(super) fn delete_queue_of(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        name: &Arc<str>,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let queue = self.cx.state.queues.named(name);
        let queue = queue.ok_or_else(|| Refusal::QueueMissing(name.clone()))?;
        let (id, address, durable) = (queue.id(), queue.address_name().clone(), queue.is_durable());
        if !queue.consumers().is_empty() {
            return Err(Refusal::QueueInUse(name.clone()));
        }
        let permission = if durable {
            Permission::DeleteDurableQueue
        } else {
            Permission::DeleteNonDurableQueue
        };
        self.cx
            .authorize_queue(from, session, permission, &address, name)?;
        self.delete_queue(Some(from), id, turn);
        Ok(())
    }

    /// Deletes an address that has no queues. Its blocked producers resume at the end of the turn.
    pub(crate) fn delete_address(
        &mut self,
        from: Option<ConnectionId>,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) {
        let address = self.cx.state.addresses.get(id);
        let record = address.map(|address| address.record.clone());
        let mut unit = Unit::from_iter([Record::AddressRemoved(id)]);
        mirror_deletion(self.cx, Subject::Address(id), &mut unit, turn);
        self.cx.commit(from, &unit, false, turn);
        self.cx.sites.note(Subject::Address(id));
        if let Some(record) = record {
            undeploy_retroactive(self, &record.name, turn);
            report_address(self, &record, false, turn);
            self.own
                .advisories
                .advise_of_address(self.cx, self.pages, from, &record, true, turn);
        }
    }

    /// Deletes an address and its queues on a client's request.
    pub(super) fn delete_address_of(
        &mut self,
        deletions: &mut AddressDeletions,
        from: ConnectionId,
        session: SessionId,
        name: &Arc<str>,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        self.cx
            .authorize(from, session, Permission::DeleteAddress, name)?;
        let address = self.cx.state.addresses.named(name);
        let address = address.ok_or_else(|| Refusal::AddressMissing(name.clone()))?;
        let id = address.record.id;
        deletions.delete_address_and_queues(self, from, id, turn);
        Ok(())
    }
}

/// Checks that an address or queue of this name may be created.
///
/// # Errors
/// The name is invalid, or the existing addresses and queues have reached their memory limit.
pub(crate) fn check_new_binding(cx: &Context, name: &str) -> Result<(), Refusal> {
    let weight = cx.state.queues.weight() + cx.state.addresses.weight();
    if weight >= cx.settings.limits.binding_bytes {
        return Err(Refusal::LimitReached("addresses and queues"));
    }
    if let Some((address, _)) = cx.state.stream_in(name) {
        let why = format!("the options after {address} are for consumers of a queue destination");
        return Err(Refusal::InvalidStream(why));
    }
    check_name(name)
}

/// Checks that the session's user may create another queue (manual, chapter Resource Limits).
///
/// # Errors
/// The user has reached `max-queues`.
pub(crate) fn check_queue_limit(
    cx: &Context,
    from: ConnectionId,
    session: SessionId,
) -> Result<(), Refusal> {
    if cx.settings.max_queues.is_empty() {
        return Ok(());
    }
    let user = cx.user_of(from, session);
    let Some(allowed) = cx.settings.max_queues.get(&user).copied() else {
        return Ok(());
    };
    match cx.state.queues.count_of(&user) < allowed as usize {
        true => Ok(()),
        false => Err(Refusal::QueueLimit { user, allowed }),
    }
}

/// Accepts only names that every protocol can carry and that cannot corrupt a log line or file.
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
