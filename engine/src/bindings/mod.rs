// SPDX-License-Identifier: Apache-2.0
//! Creates and deletes addresses and queues, explicitly or on first use. Each change appends a [`Fact`], and routes nothing.

pub(crate) mod delete_address;
pub(crate) mod duplicate_names;

pub(crate) mod auto_deleted;
pub(crate) mod queue_configuration;
pub(crate) mod scan;
pub(crate) mod temporary;

use std::sync::Arc;

use hind_model::address::queue_options::{QueueOptions, QueueOptionsOverrides};
use hind_model::address::routing_type::RoutingType;
use hind_model::event::{Event, Refusal};
use hind_model::id::{AddressId, ConnectionId, QueueId, SessionId};
use hind_model::security::permissions::Permission;

use crate::address::wildcard::is_too_costly;
use crate::bindings::temporary::delete_temporary_address;
use crate::clients::Clients;
use crate::journal::record::{AddressRecord, QueueRecord, Record};
use crate::keys::SessionKey;
use crate::mqtt_state::retained::RESERVED;
use crate::plugin_log::log_queue;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::commit::Change;
use crate::store::commit::removal::Removal;
use crate::store::facts::{Binding, Fact, Subject, Subscriber};
use crate::store::mirrors::origin_hash;
use crate::turn::Turn;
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
pub(crate) fn ensure_address<'a>(
    store: &mut Store,
    cause: impl Into<Cause<'a>>,
    name: &Arc<str>,
    routing: &[RoutingType],
    auto_created: bool,
    turn: &mut Turn<'_>,
) -> AddressId {
    let cause @ Cause { client: from, .. } = cause.into();
    let existing = store.addresses().named(name);
    let existing = existing.map(|address| address.record.clone());
    let mut record = match existing.clone() {
        Some(record) => record,
        None => AddressRecord {
            id: AddressId(store.new_id(turn)),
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
        store.write(from, &unit, true, turn);
        if existing.is_none() {
            if let Some(address) = store.address_mut(id) {
                address.is_from_mirror = cause.via.is_some();
            }
            store
                .mirrors_mut()
                .announce(Subject::Address(id), false, cause.via);
        }
        store.note(Fact::AddressPut {
            record,
            before: existing.map(Box::new),
            from,
        });
    }
    id
}

/// Creates a durable queue for messages that the broker itself routes, with the defaults of its address, unless the name is taken.
pub(crate) fn create_broker_queue(
    store: &mut Store,
    cause: Cause<'_>,
    address: AddressId,
    name: &str,
    routing: RoutingType,
    filter: &str,
    turn: &mut Turn<'_>,
) {
    let Some(of) = store.address(address) else {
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
    create_queue(store, cause, new, turn);
}

/// A queue that a client uses, and that does not exist yet.
pub(crate) struct MissingQueue<'a> {
    pub name: Arc<str>,
    pub address: AddressId,
    pub routing: RoutingType,
    pub filter: &'a str,
}

/// Creates a durable queue because a client uses it.
pub(crate) fn auto_create_queue(
    store: &mut Store,
    clients: &mut Clients,
    caller: SessionKey,
    missing: MissingQueue<'_>,
    turn: &mut Turn<'_>,
) -> Result<QueueId, Refusal> {
    let MissingQueue {
        name,
        address,
        routing,
        filter,
    } = missing;
    check_new_binding(store, &name)?;
    let Some(of) = store.address(address) else {
        return Err(Refusal::AddressMissing(name));
    };
    let (address_name, settings) = (of.record.name.clone(), of.settings.clone());
    let permission = Permission::CreateDurableQueue;
    clients.authorize_queue(
        store,
        caller.connection,
        caller.session,
        permission,
        &address_name,
        &name,
    )?;

    check_queue_limit(store, clients, caller.connection, caller.session)?;
    let options = QueueOptionsOverrides::default().resolve(&settings);
    let user = clients.user_of(caller.connection, caller.session);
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
    try_create_queue(store, Some(caller.connection), new, turn)
}

/// Creates a queue that a client or an operator asks for.
///
/// # Errors
/// A queue has that name, or the existing addresses and queues have reached their memory limit.
pub(crate) fn try_create_queue(
    store: &mut Store,
    from: Option<ConnectionId>,
    new: NewQueue,
    turn: &mut Turn<'_>,
) -> Result<QueueId, Refusal> {
    check_binding_memory(store)?;
    let name = Arc::clone(&new.name);
    insert_queue(store, from.into(), new, turn).map_err(|_| Refusal::QueueExists(name))
}

/// Creates a queue that the broker needs, whatever the memory limit. If a queue has that name, returns that queue unchanged.
pub(crate) fn create_queue<'a>(
    store: &mut Store,
    cause: impl Into<Cause<'a>>,
    new: NewQueue,
    turn: &mut Turn<'_>,
) -> QueueId {
    insert_queue(store, cause.into(), new, turn).unwrap_or_else(|existing| existing)
}

/// The broker's own queue of this name. A missing queue is created on an address of the same name.
pub(crate) fn ensure_own_queue(
    store: &mut Store,
    name: &Arc<str>,
    routing: RoutingType,
    options: QueueOptions,
    durable: bool,
    turn: &mut Turn<'_>,
) -> QueueId {
    if let Some(queue) = store.queues().named(name) {
        return queue.id();
    }
    let new = NewQueue {
        name: Arc::clone(name),
        address: ensure_address(store, None, name, &[routing], false, turn),
        routing,
        filter: Arc::default(),
        user: Arc::default(),
        options,
        durable,
        auto_created: false,
    };
    create_queue(store, None, new, turn)
}

/// The only function that adds a named queue, so names are unique. A non-durable queue is not journalled.
///
/// # Errors
/// The queue that has the name already.
fn insert_queue(
    store: &mut Store,
    cause: Cause<'_>,
    new: NewQueue,
    turn: &mut Turn<'_>,
) -> Result<QueueId, QueueId> {
    if let Some(existing) = store.queues().named(&new.name) {
        return Err(existing.id());
    }
    let (id, from) = (QueueId(store.new_id(turn)), cause.client);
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
        store.write(from, &[Record::Queue(record)], true, turn);
    } else {
        store.state_mut().put_queue(record, false);
    }
    if let Some(via) = cause.via
        && let Some(queue) = store.queue_mut(id)
    {
        queue.set_created_via(origin_hash(via));
    }
    log_queue(store, id, true, turn);
    if let Some(queue) = Binding::of(store.state(), id) {
        store
            .mirrors_mut()
            .announce(Subject::Queue(id), false, cause.via);
        let is_moved = false;
        store.note(Fact::QueueCreated {
            queue,
            from,
            is_moved,
        });
    }
    Ok(id)
}

/// Deletes a queue with its messages, and detaches its consumers.
pub(crate) fn delete_queue<'a>(
    store: &mut Store,
    clients: &mut Clients,
    cause: impl Into<Cause<'a>>,
    id: QueueId,
    turn: &mut Turn<'_>,
) {
    let cause @ Cause { client: from, .. } = cause.into();
    let Some(queue) = store.queue(id) else {
        return;
    };
    let (address, owner) = (queue.address_id(), queue.owner());
    detach_consumers(store, clients, id, turn);
    let mut change = Change::new(cause, true);
    change.remove(Removal::Queue(id));
    if store.queues_mut().stream_mut(id).is_some() {
        store.mark_dirty(id);
        return store.commit(&mut change, turn);
    }
    log_queue(store, id, false, turn);
    if let Some(queue) = Binding::of(store.state(), id) {
        store.note(Fact::QueueDeleted { queue, from });
    }
    store.commit(&mut change, turn);

    if let Some(address) = store.address_mut(address)
        && address.queues.is_empty()
    {
        address.note_unused(turn.now);
    }
    if let Some(owner) = owner.and_then(|owner| clients.get_mut(owner)) {
        owner.temporary.remove(&id);
    }
    delete_temporary_address(store, from, address, turn);
}

/// Detaches the consumers and browsers of a queue that is being deleted. Their end is announced before that of the queue, because
/// a cluster member of Artemis fails at the consumer of a queue that it does not know.
fn detach_consumers(store: &mut Store, clients: &mut Clients, id: QueueId, turn: &mut Turn<'_>) {
    let Some(queue) = store.queue(id) else {
        return;
    };
    let refusal = Refusal::QueueMissing(queue.name().clone());
    let mut closed = Vec::new();
    for (key, consumer) in queue.consumers() {
        let is_announced = !queue.is_stream() && clients.role(key.0).is_announced();
        let mut subscriber = Subscriber::of(store.state(), id, consumer).filter(|_| is_announced);
        if let Some(subscriber) = &mut subscriber {
            subscriber.consumers -= closed.len() + 1;
        }
        closed.push((*key, subscriber));
    }
    closed.extend(queue.browsers().keys().map(|key| (*key, None)));
    for ((client, consumer), subscriber) in closed {
        if let Some(state) = clients.get_mut(client) {
            state.consumers.remove(&consumer);
        }
        // It must not overtake the reply that has opened the consumer, or the client would wait for messages for ever.
        let event = Event::Detached(consumer, refusal.clone());
        clients.send_event(store, client, event, turn);
        store.note(Fact::ConsumerClosed((client, consumer), subscriber));
    }
}

/// Deletes a queue on a client's request, unless it has consumers.
pub(crate) fn delete_queue_of(
    store: &mut Store,
    clients: &mut Clients,
    from: ConnectionId,
    session: SessionId,
    name: &Arc<str>,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let queue = store.queues().named(name);
    let queue = queue.ok_or_else(|| Refusal::QueueMissing(name.clone()))?;
    let (id, address, durable) = (queue.id(), queue.address_name().clone(), queue.is_durable());
    let is_in_use = !queue.consumers().is_empty();
    let permission = if durable {
        Permission::DeleteDurableQueue
    } else {
        Permission::DeleteNonDurableQueue
    };
    clients.authorize_queue(store, from, session, permission, &address, name)?;
    if is_in_use {
        return Err(Refusal::QueueInUse(name.clone()));
    }
    let caller = SessionKey::new(from, session);
    clients.check_not_private(store, caller, permission, name)?;
    clients.check_subscriber(store, caller, id)?;
    delete_queue(store, clients, Some(from), id, turn);
    Ok(())
}

/// Deletes an address that has no queues. Its blocked producers resume at the end of the turn.
pub(crate) fn delete_address<'a>(
    store: &mut Store,
    cause: impl Into<Cause<'a>>,
    id: AddressId,
    turn: &mut Turn<'_>,
) {
    let cause @ Cause { client: from, .. } = cause.into();
    let address = store.address(id);
    let record = address.map(|address| address.record.clone());
    let mut change = Change::new(cause, false);
    change.remove(Removal::Address(id));
    store.commit(&mut change, turn);
    if let Some(record) = record {
        store.note(Fact::AddressDeleted { record, from });
    }
}

/// Deletes an address and its queues on a client's request.
pub(crate) fn delete_address_of(
    store: &mut Store,
    clients: &mut Clients,
    deletions: &mut AddressDeletions,
    from: ConnectionId,
    session: SessionId,
    name: &Arc<str>,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    clients.authorize(store, from, session, Permission::DeleteAddress, name)?;
    clients.check_not_private(
        store,
        SessionKey::new(from, session),
        Permission::DeleteAddress,
        name,
    )?;
    let address = store.addresses().named(name);
    let address = address.ok_or_else(|| Refusal::AddressMissing(name.clone()))?;
    let id = address.record.id;
    deletions.delete_address_and_queues(store, clients, Some(from).into(), id, turn);
    Ok(())
}

/// Checks that an address or queue of this name may be created.
///
/// # Errors
/// The name is invalid, or the existing addresses and queues have reached their memory limit.
pub(crate) fn check_new_binding(store: &Store, name: &str) -> Result<(), Refusal> {
    check_binding_memory(store)?;
    if let Some((address, _)) = store.state().stream_in(name) {
        let why = format!("the options after {address} are for consumers of a queue destination");
        return Err(Refusal::InvalidStream(why));
    }
    if is_too_costly(&store.settings().wildcard, name) {
        let why = "more than 64 words or 4,096 bytes follow its first wildcard for any words";
        return Err(Refusal::InvalidName(why.to_owned()));
    }
    check_name(name)
}

fn check_binding_memory(store: &Store) -> Result<(), Refusal> {
    let weight = store.queues().weight() + store.addresses().weight();
    match weight < store.settings().limits.binding_bytes {
        true => Ok(()),
        false => Err(Refusal::LimitReached("addresses and queues")),
    }
}

/// Checks that the session's user may create another queue (manual, chapter Resource Limits).
///
/// # Errors
/// The user has reached `max-queues`.
pub(crate) fn check_queue_limit(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    session: SessionId,
) -> Result<(), Refusal> {
    if store.settings().max_queues.is_empty() {
        return Ok(());
    }
    let user = clients.user_of(from, session);
    let Some(allowed) = store.settings().max_queues.get(&user).copied() else {
        return Ok(());
    };
    match store.queues().count_of(&user) < allowed as usize {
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
