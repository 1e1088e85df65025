// SPDX-License-Identifier: Apache-2.0
//! Stores the subscription of an MQTT session before its queue is created, so that a crash leaves no queue without an owner.

use std::sync::Arc;

use hind_model::command::{ConsumerOpen, Settling, Subscription};
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, QueueId, SubscriptionId};
use hind_model::security::permissions::Permission;

use crate::clients::Clients;
use crate::cluster::shared::set_shared_mark;
use crate::journal::record::{Record, SubscriptionRecord};
use crate::keys::SessionKey;
use crate::queue::Queue;
use crate::routing::Router;
use crate::store::Store;
use crate::store::facts::Fact;
use crate::turn::Turn;

const FULL: Refusal = Refusal::LimitReached("bytes of client sessions");

/// A subscription that was stored before its consumer was opened, with the record that it replaced.
#[derive(Debug)]
pub(crate) struct StoredSubscription {
    pub id: SubscriptionId,
    before: Option<SubscriptionRecord>,
}

/// Whether a consumer needs an MQTT session and its connection has none.
pub(super) fn lacks_client_session(
    clients: &Clients,
    from: ConnectionId,
    open: &ConsumerOpen,
) -> bool {
    let needs = matches!(open.settling, Settling::ByPacket(_)) || open.kept.is_some();
    needs && clients.client_session_of(from).is_none()
}

/// Stores a subscription that is about to be opened, if its session is persistent.
pub(super) fn store_subscription(
    store: &mut Store,
    clients: &Clients,
    from: ConnectionId,
    open: &ConsumerOpen,
    turn: &mut Turn<'_>,
) -> Option<StoredSubscription> {
    let kept = open.kept.as_deref()?;
    let session = clients.client_session_of(from)?;
    if !store.client_sessions().get(session)?.kept {
        return None;
    }
    let before = store.client_sessions().subscription(session, &kept.filter);
    let before = before.cloned();
    let (queue, shared) = match &open.subscription {
        Subscription::Existing | Subscription::Temporary | Subscription::Qualified { .. } => {
            (Arc::from(""), false)
        }
        Subscription::Named { queue, shared, .. } => (queue.clone(), *shared),
    };
    let id = match &before {
        Some(before) => before.id,
        None => SubscriptionId(store.new_id(turn)),
    };
    let record = SubscriptionRecord {
        id,
        session,
        queue,
        shared,
        subscription: kept.clone(),
        owed: match open.retained {
            true => Some(Vec::new()),
            false => before.as_ref().and_then(|before| before.owed.clone()),
        },
    };
    if before.as_ref() != Some(&record) {
        store.write(Some(from), &[Record::Subscription(record)], true, turn);
    }
    Some(StoredSubscription { id, before })
}

impl StoredSubscription {
    /// Corrects the stored subscription for the queue that was opened, or reverts it if opening failed.
    pub(super) fn confirm(
        self,
        store: &mut Store,
        from: ConnectionId,
        opened: Option<QueueId>,
        turn: &mut Turn<'_>,
    ) {
        let Some(mut record) = store.client_sessions().subscription_record(self.id) else {
            return;
        };
        let queue = opened.map(|queue| store.queue(queue).map(|of| of.name().clone()));
        let again = match (queue, self.before) {
            (Some(name), _) if name.as_ref() == Some(&record.queue) => return,
            (Some(_), _) => {
                // The queue does not belong to the subscription: it is an anycast queue, or that of an FQQN.
                record.queue = Arc::from("");
                record.owed = None;
                Record::Subscription(record)
            }
            (None, Some(before)) => Record::Subscription(before),
            (None, None) => Record::SubscriptionRemoved(self.id),
        };
        store.write(Some(from), &[again], true, turn);
    }
}

/// Makes a temporary queue durable, because a persistent subscription has joined it. Only later messages are
/// journalled. Earlier ones were for other subscribers and last until the broker stops, in memory or in the existing
/// pages, which are closed.
pub(crate) fn make_queue_durable(
    router: &mut Router<'_>,
    from: ConnectionId,
    id: QueueId,
    turn: &mut Turn<'_>,
) {
    set_shared_mark(router.store, id, None, turn);
    if !router.store.queue(id).is_some_and(Queue::is_temporary) {
        return;
    }
    router.store_queue(Some(from), id, false, turn);
    if let Some(queue) = router.store.queue_mut(id) {
        queue.set_durable(true);
    }
    router.store.note(Fact::QueueChanged(id));
}

pub(crate) fn check_session_memory(store: &Store) -> Result<(), Refusal> {
    let taken = store.client_sessions().memory();
    if taken < store.settings().limits.client_session_bytes {
        Ok(())
    } else {
        Err(FULL)
    }
}

/// Checks the memory limit of MQTT sessions, if the subscription is new and persistent.
pub(super) fn admit_subscription(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    open: &ConsumerOpen,
) -> Result<(), Refusal> {
    let sessions = store.client_sessions();
    let session = clients.client_session_of(from);
    let session = session.filter(|id| sessions.get(*id).is_some_and(|session| session.kept));
    if let (Some(kept), Some(session)) = (&open.kept, session)
        && sessions.subscription(session, &kept.filter).is_none()
    {
        check_session_memory(store)?;
    }
    Ok(())
}

/// Checks a new MQTT subscription whose queue another user has created. A client id or a share name can be chosen to give that
/// queue's name, and the end of a stored subscription deletes its queue.
pub(super) fn authorize_join(
    router: &mut Router<'_>,
    from: ConnectionId,
    open: &ConsumerOpen,
) -> Result<(), Refusal> {
    let (store, caller) = (&mut *router.store, SessionKey::new(from, open.session));
    let session = router
        .clients
        .client_session_of(from)
        .and_then(|id| store.client_sessions().get(id));
    let (
        Subscription::Named {
            queue: name,
            shared,
            ..
        },
        Some(session),
    ) = (&open.subscription, session)
    else {
        return Ok(());
    };
    let stored = open
        .kept
        .as_ref()
        .and_then(|it| store.client_sessions().subscription(session.id, &it.filter));
    let Some(queue) = store
        .queues()
        .named(name)
        .filter(|_| stored.is_none_or(|it| it.queue != *name))
    else {
        return Ok(());
    };
    let (id, address, creator) = (
        queue.id(),
        Arc::clone(queue.address_name()),
        &queue.record().user,
    );
    let is_foreign = router
        .clients
        .new_owner(store, caller)
        .is_some_and(|it| !creator.is_empty() && it != *creator);
    // Any member of a shared subscription may be its last one.
    let ends_with_members = !queue.is_durable()
        || queue.is_temporary()
        || store.client_sessions().sharing(name) > 0
        || router.cluster.precedence_of(queue.record()) != 0;
    if session.kept && is_foreign && !(*shared && ends_with_members) {
        router.clients.authorize_queue(
            store,
            from,
            open.session,
            Permission::DeleteDurableQueue,
            &address,
            name,
        )?;
    }
    router.clients.check_subscriber(store, caller, id)
}
