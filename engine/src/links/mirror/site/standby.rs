// SPDX-License-Identifier: Apache-2.0
//! Begins and ends the [standby](crate::queue::standby) of a site, and applies it to the queues.

use std::ops::Bound;
use std::sync::Arc;

use hind_model::id::QueueId;
use hind_model::ordered::OrderedSet;
use hind_model::time::Now;

use crate::journal::record::Standing;
use crate::journal::record::sites::{ActiveSite, PeerSite, Term};
use crate::links::mirror::log;
use crate::mqtt::attach::set_session_timers;
use crate::notice::site::MirrorNotice;
use crate::queue::Queue;
use crate::routing::Router;
use crate::store::Store;
use crate::store::mirrors::acting::{Following, Taker};
use crate::store::mirrors::relation::Transition;
use crate::turn::Turn;

/// Notes the source of a link. In a dual mirror a takeover ends with the source's return.
pub(crate) fn note_source(
    router: &mut Router<'_>,
    node: &str,
    has_acknowledgements: bool,
    turn: &mut Turn<'_>,
) {
    let store = &mut *router.store;
    let before = store.standing(node);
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
    }
}

/// An operator takes the messages of all sources over, or leaves them to their sources again. Returns how many sources that changes.
pub(crate) fn take_over(store: &mut Store, is_taken: bool, turn: &mut Turn<'_>) -> usize {
    let (from, to) = if is_taken {
        (Standing::Standby, Standing::TakenOver)
    } else {
        (Standing::TakenOver, Standing::Standby)
    };
    let sources = store
        .mirrors_record()
        .into_iter()
        .flat_map(|it| &it.sources);
    let mut changed = OrderedSet::from_iter(
        sources
            .filter(|it| it.1 == from)
            .map(|it| Arc::clone(&it.0)),
    );
    if !changed.is_empty() {
        if !is_taken {
            store.forget_consumed(turn);
        }
        store.change_mirrors_record(turn, |record| {
            record
                .sources
                .iter_mut()
                .filter(|it| it.1 == from)
                .for_each(|it| it.1 = to)
        });
    }
    for mut peer in Vec::from_iter(store.peer_sites().cloned()) {
        if is_taken && peer.term.active != ActiveSite::There {
            (store.contact_mut(&peer.node).relation).apply(Transition::Unopposed);
        } else if !is_taken && peer.term.active == ActiveSite::Here {
            let term = peer.term.next(ActiveSite::Origin, false);
            enter_term(store, &mut peer, term, turn);
            store.put_peer_site(&peer, turn);
            changed.insert(peer.node);
        }
    }
    store.mirrors_mut().has_news = true;
    store.refresh_standby();
    changed.len()
}

/// Makes a term that of a peer, which the caller stores.
pub(super) fn enter_term(store: &mut Store, peer: &mut PeerSite, term: Term, turn: &mut Turn<'_>) {
    if std::mem::replace(&mut peer.term, term) == term {
        return;
    }
    if term.active != ActiveSite::Here {
        store.end_takeover(&peer.node, turn);
    }
    let is_active = (term.active != ActiveSite::Origin).then_some(term.active == ActiveSite::Here);
    log(
        &peer.node,
        MirrorNotice::Switched {
            term: term.number,
            is_active,
            is_exclusive: term.is_exclusive,
        },
        turn,
    );
}

/// Applies a new standby to the next queues and MQTT sessions. Expiry follows with its next scan.
pub(super) fn follow(router: &mut Router<'_>, now: Now) {
    while !router.store.is_exhausted()
        && let Some(last) = router.store.mirrors_mut().following.take()
    {
        router.store.spend(1);
        let next = match last {
            Following::Queue(after) => match router.store.queues().next_after(after).map(Queue::id)
            {
                Some(id) => {
                    follow_queue(router, id);
                    Some(Following::Queue(id))
                }
                None => Some(Following::Session(None)),
            },
            Following::Session(after) => follow_session(router.store, after.as_deref(), now)
                .map(|it| Following::Session(Some(it))),
        };
        let watch = router.store.mirrors_mut();
        watch.has_news |= next.is_none();
        watch.following = next;
    }
}

/// Applies the standby to a queue's pause, links, replacement and redistribution.
pub(super) fn follow_queue(router: &mut Router<'_>, id: QueueId) {
    let store = &mut *router.store;
    let Some(queue) = store
        .queue(id)
        .filter(|it| store.is_mirrored(it) || it.pauses().site)
    else {
        return;
    };
    if queue.has_redistributor() {
        router.cluster.redistribution.changed.insert(id);
    }
    let takers = Vec::from_iter(
        queue
            .consumers()
            .iter()
            .map(|(key, it)| (*key, router.clients.taker_of(key.0, it.session))),
    );
    store.spend_each(takers.len() / 4);
    for (key, taker) in takers.into_iter().filter(|it| it.1 != Taker::Client) {
        let standby = store.standby_for(taker, id);
        if let Some(queue) = store.queue_mut(id) {
            queue.set_standby(key, standby);
        }
    }
    store.follow_site_pause(id);
    if store.message_count(id) > 0 {
        store.mark_dirty(id);
    }
}

/// Sets the expiry of the next session again, which a returning site postpones. Returns its client id.
fn follow_session(store: &mut Store, after: Option<&str>, now: Now) -> Option<Arc<str>> {
    let session = store
        .client_sessions()
        .by_client_from(after.map_or(Bound::Unbounded, Bound::Excluded))
        .next()?;
    let (id, client_id) = (session.id, Arc::clone(&session.client_id));
    if session.connection.is_none() && session.connected_at == 0 && session.ends_at.is_some() {
        set_session_timers(store, id, now);
    }
    Some(client_id)
}
