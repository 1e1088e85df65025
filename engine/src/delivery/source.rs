// SPDX-License-Identifier: Apache-2.0
//! Finds or creates the queue that a new consumer reads, and checks its permissions.

use std::borrow::Cow;
use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{ConsumerOpen, Subscription};
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId, QueueId};
use hind_model::security::permissions::Permission;
use hind_model::selector::no_local;

use super::mqtt_subscription::make_queue_durable;
use crate::bindings::{
    MissingQueue, NewQueue, auto_create_queue, check_queue_limit, try_create_queue,
};
use crate::clients::Clients;
use crate::clients::reading::{BodyAccess, Request};
use crate::cluster::notification::fqqn;
use crate::keys::SessionKey;
use crate::routing::Router;
use crate::routing::plan::naming::Requested;
use crate::routing::target::mqtt_routing;
use crate::store::Store;
use crate::turn::Turn;

/// Finds or creates a consumer's queue. Permissions are checked for the queue's real address and name, not for the name
/// that the client gave.
pub(super) fn find_source(
    router: &mut Router<'_>,
    from: ConnectionId,
    open: &ConsumerOpen,
    turn: &mut Turn<'_>,
) -> Result<(QueueId, BodyAccess), Refusal> {
    // An FQQN without an address names the queue wherever it is.
    let completed = match split_fqqn(&open.address) {
        ("", Some(name)) => router.store.queues().named(name).map(|queue| ConsumerOpen {
            address: fqqn(queue.address_name(), name).into(),
            ..open.clone()
        }),
        _ => None,
    };
    let open = completed.as_ref().unwrap_or(open);
    // A temporary topic has a queue of its own name, which stands for its owner.
    let address = split_fqqn(&open.address).0;
    let who = SessionKey::new(from, open.session);
    router
        .clients
        .check_not_private(router.store, who, permission(open), address)?;
    let id = named_source(router, from, open, turn)?;
    // `authorize_join` has checked the owner of an MQTT subscription.
    let name = router.store.queue(id).map(|it| it.name());
    let is_named =
        matches!(&open.subscription, Subscription::Named { queue, .. } if Some(queue) == name);
    let request = Request::Queue {
        id,
        asked: &open.address,
        permission: permission(open),
        is_of_session: is_named && router.clients.client_session_of(from).is_some(),
    };
    Ok((id, router.clients.may_read(router.store, who, request)?))
}

fn named_source(
    router: &mut Router<'_>,
    from: ConnectionId,
    open: &ConsumerOpen,
    turn: &mut Turn<'_>,
) -> Result<QueueId, Refusal> {
    let (address, queue) = split_fqqn(&open.address);
    if open.subscription == Subscription::Existing {
        return existing_source(router.store, router.clients, from, open);
    }
    let routing = match open.routing {
        None if router.clients.client_session_of(from).is_some() => {
            mqtt_routing(router.store.state(), address)
        }
        asked => asked,
    };
    if queue.is_some() {
        return fqqn_source(router, from, open, routing, turn);
    }
    if routing != Some(RoutingType::Multicast)
        && let Some(queue) = router.store.queues().named(address)
        && queue.routing() == RoutingType::Anycast
    {
        let (id, address, name) = (
            queue.id(),
            queue.address_name().clone(),
            queue.name().clone(),
        );
        router.clients.authorize_queue(
            router.store,
            from,
            open.session,
            permission(open),
            &address,
            &name,
        )?;
        return Ok(id);
    }
    let (id, routing) = router.address_for_use(from, open.session, &open.address, routing, turn)?;
    match routing {
        RoutingType::Anycast => anycast_source(router.store, router.clients, from, open, id, turn),
        RoutingType::Multicast => subscription_queue(router, from, open, id, turn),
    }
}

/// The queue of an FQQN. A multicast queue that this consumer auto-creates gets its selector as the filter.
fn fqqn_source(
    router: &mut Router<'_>,
    from: ConnectionId,
    open: &ConsumerOpen,
    routing: Option<RoutingType>,
    turn: &mut Turn<'_>,
) -> Result<QueueId, Refusal> {
    router.clients.authorize(
        router.store,
        from,
        open.session,
        permission(open),
        &open.address,
    )?;
    let wanted = match open.subscription {
        Subscription::Qualified { filtered: false } => "",
        _ => &open.selector,
    };
    let id = router.queue_by_fqqn(from, open.session, &open.address, routing, wanted, turn)?;
    // With another consumer's selector as the filter, this one would miss messages without noticing.
    if !matches!(open.subscription, Subscription::Qualified { .. })
        && let Some(queue) = router.store.queue(id)
        && queue.record().auto_created
        && queue.routing() == RoutingType::Multicast
        && let filter = &*queue.record().filter
        && !(wanted.is_empty() || filter.is_empty() || filter == wanted)
    {
        return Err(Refusal::InvalidSelector(format!(
            "Queue: {} filter mismatch [{wanted}] is different than existing filter [{filter}]",
            queue.name()
        )));
    }
    Ok(id)
}

/// The queue that a consumer names, which must exist.
fn existing_source(
    store: &mut Store,
    clients: &mut Clients,
    from: ConnectionId,
    open: &ConsumerOpen,
) -> Result<QueueId, Refusal> {
    let (address, queue) = split_fqqn(&open.address);
    let existing = match queue {
        Some(queue) => store.queues().on_address(address, queue),
        None => store.queues().named(address),
    };
    let Some(existing) = existing else {
        return Err(Refusal::QueueMissing(open.address.clone()));
    };
    let id = existing.id();
    let (address, name) = (existing.address_name().clone(), existing.name().clone());
    clients.authorize_queue(store, from, open.session, permission(open), &address, &name)?;
    Ok(id)
}

fn anycast_source(
    store: &mut Store,
    clients: &mut Clients,
    from: ConnectionId,
    open: &ConsumerOpen,
    id: AddressId,
    turn: &mut Turn<'_>,
) -> Result<QueueId, Refusal> {
    let address = store.address(id);
    let address = address.ok_or_else(|| Refusal::AddressMissing(open.address.clone()))?;
    let is_anycast = |queue: &&QueueId| {
        let queue = store.queue(**queue);
        queue.is_some_and(|queue| queue.routing() == RoutingType::Anycast)
    };
    let existing = address.queues.iter().find(is_anycast).copied();
    if existing.is_none() && !address.settings.auto_create_queues {
        return Err(Refusal::QueueMissing(open.address.clone()));
    }
    let name = existing
        .and_then(|id| store.queue(id))
        .map_or_else(|| open.address.clone(), |queue| queue.name().clone());
    let permission = permission(open);
    clients.authorize_queue(store, from, open.session, permission, &open.address, &name)?;
    if let Some(existing) = existing {
        return Ok(existing);
    }
    auto_create_queue(
        store,
        clients,
        SessionKey::new(from, open.session),
        MissingQueue {
            name,
            address: id,
            routing: RoutingType::Anycast,
            filter: "",
        },
        turn,
    )
}

fn subscription_queue(
    router: &mut Router<'_>,
    from: ConnectionId,
    open: &ConsumerOpen,
    address: AddressId,
    turn: &mut Turn<'_>,
) -> Result<QueueId, Refusal> {
    let (name, durable, shared) = match &open.subscription {
        Subscription::Existing | Subscription::Qualified { .. } => {
            return Err(Refusal::QueueMissing(open.address.clone()));
        }
        Subscription::Temporary => (Arc::from(router.store.random().uuid()), false, false),
        Subscription::Named {
            queue,
            durable,
            shared,
        } => (queue.clone(), *durable, *shared),
    };
    let permission = permission(open);
    router.clients.authorize_queue(
        router.store,
        from,
        open.session,
        permission,
        &open.address,
        &name,
    )?;
    let caller = SessionKey::new(from, open.session);
    router.check_subscription_name(caller, &name)?;
    let filter: Arc<str> = filter_for(router.clients, from, open).into();
    if let Some(existing) = router.store.queues().named(&name) {
        let fits =
            *existing.record().filter == *filter && (shared || existing.consumers().is_empty());
        // The configuration decides the filter and the number of consumers of its queues.
        if existing.address_id() != address || !(fits || existing.is_configured()) {
            return Err(Refusal::SubscriptionInUse(name));
        }
        let id = existing.id();
        if durable {
            make_queue_durable(router, from, id, turn);
        }
        // The queue's record may not be durable yet.
        router.store.wait_for_everything(from, turn);
        return Ok(id);
    }
    let client = router.clients.get(from);
    let permission = if durable || client.is_some_and(|client| client.durable_leave) {
        Permission::CreateDurableQueue
    } else {
        Permission::CreateNonDurableQueue
    };
    router.clients.authorize_queue(
        router.store,
        from,
        open.session,
        permission,
        &open.address,
        &name,
    )?;
    check_queue_limit(router.store, router.clients, from, open.session)?;
    router.check_queue_name(
        caller,
        Requested {
            address: &open.address,
            name: &name,
            routing: RoutingType::Multicast,
        },
    )?;
    let bound_to = router.store.address(address);
    let settings = bound_to.map(|of| of.settings.clone());
    let chosen = QueueOptionsOverrides {
        max_consumers: (!shared).then_some(Some(1)),
        ..QueueOptionsOverrides::default()
    };
    let options = chosen.resolve(&settings.unwrap_or_default());
    let new = NewQueue {
        name,
        address,
        routing: RoutingType::Multicast,
        filter,
        user: router.clients.user_of(from, open.session),
        options,
        durable,
        auto_created: false,
    };
    let id = try_create_queue(router.store, Some(from), new, turn)?;
    if !durable && let Some(queue) = router.store.queue_mut(id) {
        queue.end_with_last_consumer();
    }
    Ok(id)
}

/// The filter of a subscription's queue. A named no-local subscription excludes its own client's messages, even while
/// that client is disconnected.
pub(super) fn filter_for<'a>(
    clients: &Clients,
    from: ConnectionId,
    open: &'a ConsumerOpen,
) -> Cow<'a, str> {
    let has_name = matches!(open.subscription, Subscription::Named { .. });
    let client = clients
        .get(from)
        .filter(|client| has_name && open.no_local && client.client_session.is_none());
    no_local::add(&open.selector, client.and_then(|client| client.client_id()))
}

/// The permission needed to open the consumer.
fn permission(open: &ConsumerOpen) -> Permission {
    if open.browse {
        Permission::Browse
    } else {
        Permission::Consume
    }
}
