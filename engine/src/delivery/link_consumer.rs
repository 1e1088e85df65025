// SPDX-License-Identifier: Apache-2.0
//! What is special about the consumer of a link to another Hind: it names its messages, and may leave them in doubt.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::QueueId;
use hind_model::site::mirror::is_mirror_queue;

use crate::clients::doubts::{Doubt, TIMEOUT};
use crate::clients::session::role::Role;
use crate::journal::Level;
use crate::queue::consumer::{ConsumerKey, Settled};
use crate::queue::group::group_of;
use crate::queue::naming::{Naming, Passage};
use crate::routing::Router;
use crate::settings::store_and_forward::is_store_and_forward;
use crate::store::mirrors::acting::Taker;
use crate::turn::Turn;

/// The most messages in doubt for one queue and site. The other site need not remember more.
const IN_DOUBT_MAX: usize = 20_000;

/// Lets a consumer name its messages, if it is that of such a link.
pub(super) fn prepare(router: &mut Router<'_>, key: ConsumerKey, id: QueueId, turn: &mut Turn<'_>) {
    let (store, clients, from) = (&mut *router.store, &*router.clients, key.0);
    let Some((node, queue)) = clients.naming_peer(from).zip(store.queue(id)) else {
        return;
    };
    let Some(session) = queue.consumers().get(&key).map(|it| it.session) else {
        return;
    };
    let role = clients.role_of(from, session);
    if !role.is_link() || queue.is_stream() || is_mirror_queue(queue.name()) {
        return;
    }
    let passage = if is_store_and_forward(store.settings(), queue.name()) {
        Passage::Cluster
    } else if queue.is_handed_over() && role == Role::OwnBridge {
        Passage::HandOver {
            is_linked: store.is_linked(id),
        }
    } else {
        Passage::Link
    };
    let Some(mut naming) = store.naming_for(id, passage, turn) else {
        if !turn.storage.allows(Level::FIFTH) {
            router.clients.unnamed_links.insert(key, id);
        }
        return;
    };
    store.wait_for_everything(from, turn);
    let mut is_stalled = false;
    if clients.taker_of(from, session) == Taker::Demand {
        let session = clients.get(from).and_then(|it| it.sessions.get(&session));
        naming.downstream = session.map(|it| (Arc::clone(node), Arc::clone(&it.identity.user)));
        is_stalled = clients.doubts.get(&(id, Arc::clone(node))).is_some();
    }
    let queue = store.queue_mut(id).expect("it was found above");
    let consumer = queue.consumer_mut(key).expect("it was found above");
    consumer.naming = Some(naming);
    consumer.stalled |= is_stalled;
    queue.consumer_changed(key);
}

/// Prepares the links that were opened before the pair allowed format level 5, as those of a new pair are.
pub(crate) fn prepare_unnamed(router: &mut Router<'_>, turn: &mut Turn<'_>) {
    while turn.storage.allows(Level::FIFTH)
        && !router.store.is_exhausted()
        && let Some((key, id)) = router.clients.unnamed_links.pop_first()
    {
        router.store.spend(1);
        prepare(router, key, id, turn);
    }
}

/// Takes from the unsettled messages of a lost link those that must [stay in doubt](crate::clients::doubts).
pub(super) fn keep_in_doubt(
    router: &mut Router<'_>,
    id: QueueId,
    naming: &Naming,
    unsettled: &mut Settled,
    turn: &Turn<'_>,
) {
    let (doubts, now) = (&mut router.clients.doubts, turn.now.monotonic);
    let Some(((node, user), queue)) = naming.downstream.as_ref().zip(router.store.queue_mut(id))
    else {
        return;
    };
    let has_rivals = queue.routing() == RoutingType::Anycast
        && !queue.options().non_destructive
        && !queue.is_handed_over();
    let key = (id, Arc::clone(node));
    if unsettled.is_empty()
        || !has_rivals
        || !doubts.is_upstream(node)
        || doubts.get(&key).is_some_and(|it| it.user != *user)
    {
        return;
    }
    let mut doubt = doubts.take(&key).unwrap_or_else(|| Doubt {
        user: Arc::clone(user),
        due: now,
        until: now.after(TIMEOUT),
        ..Doubt::default()
    });
    let mut is_ordered = queue.options().exclusive;
    let count = unsettled.len();
    unsettled.retain(|message| {
        let entry = queue
            .entry(*message)
            .filter(|_| doubt.unanswered.len() < IN_DOUBT_MAX);
        // An interrupted scale-down can bring two copies with one name.
        let Some(name) = entry
            .and_then(|it| naming.name_of(&it.message))
            .filter(|it| !doubt.unanswered.contains_key(it))
        else {
            return true;
        };
        is_ordered |= entry.is_some_and(|it| group_of(&it.message).is_some());
        doubt.unanswered.insert(name, *message);
        queue.reserve(*message);
        false
    });
    if is_ordered && !std::mem::replace(&mut doubt.suspends, true) {
        queue.begin_returning();
    }
    doubts.put(key, doubt);
    router.store.spend_each(count / 8);
}
