// SPDX-License-Identifier: Apache-2.0
//! Lets federation and redistribution take the other site's messages, unless that site moves the messages of the same queue itself.

use std::time::Duration;

use hind_model::time::Instant;

use super::standby::follow_queue;
use crate::queue::Queue;
use crate::routing::Router;
use crate::store::mirrors::acting::{LINKED_MAX, LinkedQueue};
use crate::store::mirrors::origin_hash;
use crate::store::mirrors::relation::OwnMessages;

/// How long a new taker waits for the other site to report one too.
const FIRST_HOLD: Duration = Duration::from_secs(1);
/// How long the other site's taker may be away: a restart of either site, and the default retry interval.
const HOLD: Duration = Duration::from_secs(10);

/// Updates [`LinkedQueue`]s, and returns this site's [`linked_queues`](crate::store::mirrors::status::SiteReport::linked_queues).
pub(super) fn review_demand(router: &mut Router<'_>, now: Instant) -> Vec<u64> {
    let store = &*router.store;
    let contacts = Vec::from_iter(
        store
            .peer_sites()
            .map(|it| store.mirrors().contacts.get(&it.node)),
    );
    let statuses = Vec::from_iter(
        contacts
            .iter()
            .flatten()
            .filter(|it| it.is_connected)
            .filter_map(|it| it.status.clone()),
    );
    let first_hold = if contacts
        .iter()
        .all(|it| it.is_some_and(|it| it.status.is_some()))
    {
        FIRST_HOLD
    } else {
        HOLD
    };
    let is_catching_up =
        !statuses.is_empty() && store.mirrors().acting.own_messages() == OwnMessages::New;
    let mut hashes = Vec::new();
    for (id, before) in router.store.mirrors().linked.clone() {
        router.store.spend(1);
        let has_link = |queue: &Queue| {
            queue
                .consumers()
                .iter()
                .any(|(key, it)| router.clients.role_of(key.0, it.session).is_link())
        };
        let Some(queue) = router.store.queue(id).filter(|it| {
            it.has_remote_demand() || router.cluster.redistribution.is_delayed(id) || has_link(it)
        }) else {
            router.store.mirrors_mut().linked.remove(&id);
            continue;
        };
        let hash = origin_hash(queue.name());
        hashes.push(hash);
        let is_linked_there = statuses
            .iter()
            .map(|it| &it.report.linked_queues)
            .any(|it| it.len() >= LINKED_MAX || it.binary_search(&hash).is_ok());
        let after = match before {
            _ if is_linked_there => LinkedQueue::HeldUntil(now.after(HOLD)),
            LinkedQueue::New => LinkedQueue::HeldUntil(now.after(first_hold)),
            LinkedQueue::HeldUntil(end) if end > now || is_catching_up => before,
            LinkedQueue::HeldUntil(_) | LinkedQueue::Free => LinkedQueue::Free,
        };
        router.store.mirrors_mut().linked.insert(id, after);
        if (before == LinkedQueue::Free) != (after == LinkedQueue::Free) {
            follow_queue(router, id);
        }
    }
    hashes.sort_unstable();
    hashes
}
