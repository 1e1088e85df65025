// SPDX-License-Identifier: Apache-2.0
//! Begins and ends the [standby](crate::queue::standby) of a mirror's target.

use hind_model::id::QueueId;

use crate::journal::record::Standing;
use crate::routing::Router;
use crate::turn::Turn;

/// Notes the source of a link. In a dual mirror each site decides on its own messages, so a take-over ends with its return.
pub(crate) fn note_source(
    router: &mut Router<'_>,
    node: &str,
    has_acknowledgements: bool,
    turn: &mut Turn<'_>,
) {
    let store = &mut *router.store;
    let before = store.mirrors_record().and_then(|it| it.standing(node));
    let standing = match before {
        _ if !has_acknowledgements => Standing::Copy,
        Some(Standing::TakenOver) if store.mirrors().back_to(node).is_none() => Standing::TakenOver,
        _ => Standing::Standby,
    };
    if before != Some(standing) {
        store.change_mirrors_record(turn, |record| {
            record.sources.retain(|it| *it.0 != *node);
            record.sources.push((node.into(), standing));
        });
        follow(router);
    }
}

/// An operator takes the messages of all sources over, or leaves them to their sources again. Returns how many that changes.
pub(crate) fn take_over(router: &mut Router<'_>, is_taken: bool, turn: &mut Turn<'_>) -> usize {
    let (from, to) = if is_taken {
        (Standing::Standby, Standing::TakenOver)
    } else {
        (Standing::TakenOver, Standing::Standby)
    };
    let sources = router
        .store
        .mirrors_record()
        .into_iter()
        .flat_map(|it| &it.sources);
    let count = sources.filter(|it| it.1 == from).count();
    if count > 0 {
        router.store.change_mirrors_record(turn, |record| {
            record
                .sources
                .iter_mut()
                .filter(|it| it.1 == from)
                .for_each(|it| it.1 = to)
        });
        follow(router);
    }
    count
}

/// Applies a new standby to the consumers of links, to replacement and to redistribution. Expiry follows with its next scan.
fn follow(router: &mut Router<'_>) {
    let (store, clients) = (&mut *router.store, &*router.clients);
    let concerned = store
        .queues()
        .by_id()
        .filter(|it| !it.consumers().is_empty() || it.has_had_mirrored());
    for id in Vec::from_iter(concerned.map(|it| it.id())) {
        let consumers = store.queue(id).into_iter().flat_map(|it| it.consumers());
        let links = consumers
            .map(|(key, it)| (*key, clients.role_of(key.0, it.session)))
            .filter(|it| it.1.is_link());
        for (key, role) in Vec::from_iter(links) {
            let standby = store.standby_for(role.is_link(), id);
            store
                .queue_mut(id)
                .into_iter()
                .for_each(|it| it.set_standby(key, standby.clone()));
        }
        store.mark_dirty(id);
    }
    if !router.cluster.members.is_empty() {
        router.cluster.redistribution.scan = Some(QueueId(0));
    }
}
