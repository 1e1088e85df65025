// SPDX-License-Identifier: Apache-2.0
//! Creates and deletes addresses and queues, explicitly or on first use. Each change appends a [`Fact`], and routes nothing.

pub(crate) mod delete_address;
pub(crate) mod mirror;
pub(crate) mod queue_json;
pub(crate) mod temporary;

use std::sync::Arc;

use hind_model::address::queue_options::{QueueOptions, QueueOptionsOverrides};
use hind_model::address::routing_type::RoutingType;
use hind_model::event::{Event, Refusal};
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId, SessionId};
use hind_model::security::permissions::Permission;

use crate::bindings::mirror::mirror_deletion;
use crate::bindings::temporary::delete_temporary_address;
use crate::context::Context;
use crate::context::facts::Subject;
use crate::context::facts::{Binding, Fact};
use crate::retained::RESERVED;
use crate::storage::record::{AddressRecord, QueueRecord, Record};
use crate::turn::{Turn, Unit};
use delete_address::AddressDeletions;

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

/// Creates an address with these routing types, or adds them to the existing one.
pub(crate) fn ensure_address(
    cx: &mut Context,
    from: Option<ConnectionId>,
    name: &Arc<str>,
    routing: &[RoutingType],
    auto_created: bool,
    turn: &mut Turn<'_>,
) -> AddressId {
    let existing = cx.state.addresses.named(name);
    let existing = existing.map(|address| address.record.clone());
    let mut record = match existing.clone() {
        Some(record) => record,
        None => AddressRecord {
            id: AddressId(cx.new_id(turn)),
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
        let unit = [Record::Address(record.clone())];
        cx.commit(from, &unit, true, turn);
        cx.note(Fact::AddressPut {
            record,
            before: existing.map(Box::new),
            from,
        });
    }
    id
}

/// Creates a durable queue for messages that the broker itself routes, with the defaults of its address.
pub(crate) fn create_broker_queue(
    cx: &mut Context,
    address: AddressId,
    name: &str,
    routing: RoutingType,
    filter: &str,
    turn: &mut Turn<'_>,
) {
    let Some(of) = cx.state.addresses.get(address) else {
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
    create_queue(cx, None, new, turn);
}

/// Creates a durable queue because a client uses it.
pub(crate) fn auto_create_queue(
    cx: &mut Context,
    from: ConnectionId,
    session: SessionId,
    name: Arc<str>,
    (address, routing): (AddressId, RoutingType),
    filter: &str,
    turn: &mut Turn<'_>,
) -> Result<QueueId, Refusal> {
    check_new_binding(cx, &name)?;
    let Some(of) = cx.state.addresses.get(address) else {
        return Err(Refusal::AddressMissing(name));
    };
    let (address_name, settings) = (of.record.name.clone(), of.settings.clone());
    let permission = Permission::CreateDurableQueue;
    cx.authorize_queue(from, session, permission, &address_name, &name)?;
    check_queue_limit(cx, from, session)?;
    let options = QueueOptionsOverrides::default().resolve(&settings);
    let user = cx.user_of(from, session);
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
    Ok(create_queue(cx, Some(from), new, turn))
}

/// Creates a queue. A non-durable one is not journalled.
pub(crate) fn create_queue(
    cx: &mut Context,
    from: Option<ConnectionId>,
    new: NewQueue,
    turn: &mut Turn<'_>,
) -> QueueId {
    let id = QueueId(cx.new_id(turn));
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
        cx.commit(from, &[Record::Queue(record)], true, turn);
    } else {
        cx.state.put_queue(record, false);
    }
    cx.log_queue(id, true, turn);
    if let Some(queue) = Binding::of(&cx.state, id) {
        let is_moved = false;
        cx.note(Fact::QueueCreated {
            queue,
            from,
            is_moved,
        });
    }
    id
}

/// Deletes a queue with its messages, and detaches its consumers.
pub(crate) fn delete_queue(
    cx: &mut Context,
    from: Option<ConnectionId>,
    id: QueueId,
    turn: &mut Turn<'_>,
) {
    let Some(queue) = cx.state.queues.get(id) else {
        return;
    };
    let (durable, address, owner) = (queue.is_durable(), queue.address_id(), queue.owner());
    let refusal = Refusal::QueueMissing(queue.name().clone());
    let keys = queue.consumers().keys().chain(queue.browsers().keys());
    for (client, consumer) in keys.copied().collect::<Vec<_>>() {
        if let Some(state) = cx.clients.get_mut(client) {
            state.consumers.remove(&consumer);
        }
        let event = Event::Detached(consumer, refusal.clone());
        turn.events.push((client, event));
        cx.note(Fact::ConsumerClosed((client, consumer), None));
    }
    cx.clear_alarm(id);
    let transacted = (id, MessageId(0))..=(id, MessageId(u64::MAX));
    while let Some((&key, _)) = cx.transacted.range(transacted.clone()).next() {
        cx.transacted.remove(&key);
    }
    if cx.state.queues.stream_mut(id).is_some() {
        cx.mark_dirty(id);
        return cx.state.remove_queue(id, turn.storage.live());
    }
    cx.log_queue(id, false, turn);
    if let Some(queue) = Binding::of(&cx.state, id) {
        cx.note(Fact::QueueDeleted { queue, from });
    }
    let mut unit = Unit::from_iter(durable.then_some(Record::QueueRemoved(id)));
    mirror_deletion(cx, Subject::Queue(id), &mut unit, turn);
    cx.commit(from, &unit, true, turn);
    if !durable {
        cx.state.remove_queue(id, turn.storage.live());
    }

    if let Some(address) = cx.state.addresses.get_mut(address)
        && address.queues.is_empty()
    {
        address.unused_since = Some(turn.now.wall);
    }
    if let Some(owner) = owner.and_then(|owner| cx.clients.get_mut(owner)) {
        owner.temporary.remove(&id);
    }
    delete_temporary_address(cx, from, address, turn);
}

/// Deletes a queue on a client's request, unless it has consumers.
pub(crate) fn delete_queue_of(
    cx: &mut Context,
    from: ConnectionId,
    session: SessionId,
    name: &Arc<str>,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let queue = cx.state.queues.named(name);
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
    cx.authorize_queue(from, session, permission, &address, name)?;
    delete_queue(cx, Some(from), id, turn);
    Ok(())
}

/// Deletes an address that has no queues. Its blocked producers resume at the end of the turn.
pub(crate) fn delete_address(
    cx: &mut Context,
    from: Option<ConnectionId>,
    id: AddressId,
    turn: &mut Turn<'_>,
) {
    let address = cx.state.addresses.get(id);
    let record = address.map(|address| address.record.clone());
    let mut unit = Unit::from_iter([Record::AddressRemoved(id)]);
    mirror_deletion(cx, Subject::Address(id), &mut unit, turn);
    cx.commit(from, &unit, false, turn);
    if let Some(record) = record {
        cx.note(Fact::AddressDeleted { record, from });
    }
}

/// Deletes an address and its queues on a client's request.
pub(crate) fn delete_address_of(
    cx: &mut Context,
    deletions: &mut AddressDeletions,
    from: ConnectionId,
    session: SessionId,
    name: &Arc<str>,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    cx.authorize(from, session, Permission::DeleteAddress, name)?;
    let address = cx.state.addresses.named(name);
    let address = address.ok_or_else(|| Refusal::AddressMissing(name.clone()))?;
    let id = address.record.id;
    deletions.delete_address_and_queues(cx, from, id, turn);
    Ok(())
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
