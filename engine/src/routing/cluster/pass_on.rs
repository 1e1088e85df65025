// SPDX-License-Identifier: Apache-2.0
//! Passes changes of remote bindings on to the members that are further away, and to the notification address.

use hind_model::id::QueueId;

use crate::cluster::feed::ListPosition;
use crate::cluster::notification::{
    Announcement, BINDING_ADDED, BINDING_REMOVED, CONSUMER_CREATED,
};
use crate::cluster::outbound::{NOTIFICATION, Recipients};
use crate::routing::Router;
use crate::turn::Turn;

/// Passes on a change of a remote binding or, with its selector and whether it has given an FQQN, of one of its consumers.
pub(super) fn pass_on(
    router: &mut Router<'_>,
    id: QueueId,
    kind: &str,
    consumer: Option<(&str, bool)>,
    turn: &mut Turn<'_>,
) {
    router.store.spend(1);
    let Some(binding) = router.cluster.bindings.get(id) else {
        return;
    };
    let to = router
        .cluster
        .followers(ListPosition::Remote(id), binding.distance());
    let observed = router.store.notification_address();
    if to.is_empty() && observed.is_none() || !router.cluster.bindings.is_nearest(binding) {
        return;
    }
    let announced = binding.passed_on();
    let properties = || match consumer {
        Some((selector, is_qualified)) => announced.consumer_properties(selector, is_qualified),
        None => announced.binding_properties(),
    };
    router
        .cluster
        .send_to_feeds(router.store, &to, kind, properties(), turn);
    if let Some(address) = observed {
        router.store.spend(NOTIFICATION);
        router.notify(address, kind, properties(), turn);
    }
}

/// Passes on that a remote queue has appeared, has vanished, or is reached by another path than `former`. A receiver
/// replaces a binding by the next one of its cluster name, so it routes to the queue throughout.
pub(super) fn pass_on_path_change(
    router: &mut Router<'_>,
    cluster_name: &str,
    former: Option<Announcement>,
    turn: &mut Turn<'_>,
) {
    let nearest = router.cluster.bindings.nearest(cluster_name);
    if nearest.map(|it| it.id.0) == former.as_ref().map(|it| it.id) {
        return;
    }
    let mut replaced = Recipients::new();
    let has_vanished = nearest.is_none();
    if let Some(nearest) = nearest {
        let (id, selectors) = (nearest.id, Vec::from_iter(nearest.consumers.selectors()));
        replaced = router
            .cluster
            .followers(ListPosition::Remote(id), nearest.distance());
        pass_on(router, id, BINDING_ADDED, None, turn);
        for selector in selectors {
            pass_on(router, id, CONSUMER_CREATED, Some((&selector, false)), turn);
        }
    }
    let Some(former) = former else {
        return;
    };
    let mut to = router
        .cluster
        .followers(ListPosition::Remote(QueueId(former.id)), former.distance);
    to.retain(|queue| !replaced.contains(queue));
    router.cluster.send_to_feeds(
        router.store,
        &to,
        BINDING_REMOVED,
        former.binding_properties(),
        turn,
    );
    if let Some(address) = router.store.notification_address().filter(|_| has_vanished) {
        router.notify(address, BINDING_REMOVED, former.binding_properties(), turn);
    }
}
