// SPDX-License-Identifier: Apache-2.0
//! Finds out that a site has lost data: this one by its checkpoint, and the other one by its new node id.

use std::sync::Arc;

use crate::journal::record::RowKey;
use crate::journal::record::sites::{BEHIND, FORMERS_MAX, FormerNode, PeerSite};
use crate::links::mirror::log;
use crate::notice::site::MirrorNotice;
use crate::store::Store;
use crate::store::mirrors::highest_received;
use crate::store::mirrors::relation::Transition;
use crate::store::mirrors::status::SiteStatus;
use crate::turn::Turn;

/// The record of a peer, or a first one.
pub(super) fn peer_or_new(store: &Store, node: &Arc<str>) -> PeerSite {
    store.peer_site(node).cloned().unwrap_or_else(|| {
        // An unknown node may be a known source that has started empty, so it counts as having lost a checkpoint.
        let has_other = store.standing(node).is_none()
            && store
                .mirrors_record()
                .is_some_and(|it| !it.sources.is_empty());
        PeerSite {
            node: Arc::clone(node),
            their_checkpoint: has_other.into(),
            ..PeerSite::default()
        }
    })
}

/// Compares this site's data with the first status on a link.
pub(super) fn check_own_data(
    store: &mut Store,
    peer: &mut PeerSite,
    status: &SiteStatus,
    turn: &mut Turn<'_>,
) {
    if status.your_checkpoint > peer.checkpoint {
        fall_behind(store, peer, turn);
    }
    peer.checkpoint = peer.checkpoint.max(status.your_checkpoint);
    store.skip_known_ids(status.report.your_last_id, turn);
    if std::mem::take(&mut peer.is_replaced) {
        for mut other in Vec::from_iter(store.peer_sites().cloned()) {
            other.their_formers.retain(|it| it.node != peer.node);
            store.put_peer_site(&other, turn);
        }
    }
}

fn fall_behind(store: &mut Store, peer: &mut PeerSite, turn: &mut Turn<'_>) {
    if std::mem::replace(&mut peer.trusted_from, BEHIND) == BEHIND {
        return;
    }
    // The run of the last checkpoint is the last one that the peer knows.
    let stored = store
        .cluster_entries()
        .entry(RowKey::PeerSite(&peer.node))
        .map(|it| it.id.0);
    peer.restored_until = stored
        .and_then(|id| store.runs().into_iter().find(|it| id <= it.1))
        .map_or(0, |it| it.1);
    (store.contact_mut(&peer.node).relation).apply(Transition::FellBehind);
    if peer.checkpoint > 0 {
        log(&peer.node, MirrorNotice::Behind, turn);
    }
}

/// Learns the former node ids of both sites. This site lacks the messages of one that is new to it.
pub(super) fn learn_formers(
    store: &mut Store,
    peer: &mut PeerSite,
    status: &SiteStatus,
    turn: &mut Turn<'_>,
) {
    for former in &status.your_formers {
        if former.node != *store.node_id() && add_former(&mut peer.formers, former) {
            fall_behind(store, peer, turn);
            log(
                &peer.node,
                MirrorNotice::Adopted(Arc::clone(&former.node)),
                turn,
            );
        }
    }
    for former in &status.formers {
        // A node that has returned stays a source of its own.
        if !store
            .mirrors()
            .contacts
            .get(&former.node)
            .is_some_and(|it| it.is_connected)
            && add_former(&mut peer.their_formers, former)
        {
            retire(store, &former.node, turn);
        }
    }
}

/// Returns whether the list has gained a node, or ids of one.
fn add_former(all: &mut Vec<FormerNode>, former: &FormerNode) -> bool {
    if all
        .iter()
        .any(|it| it.node == former.node && it.last_id >= former.last_id)
    {
        return false;
    }
    all.retain(|it| it.node != former.node);
    all.push(FormerNode {
        is_complete: false,
        ..former.clone()
    });
    all.sort_by_key(|it| it.last_id);
    all.len() <= FORMERS_MAX || all.remove(0).node != former.node
}

/// The highest id of a node that this site knows.
pub(super) fn last_known_id(store: &Store, peer: &PeerSite) -> u64 {
    highest_received(store.state(), &peer.node)
        .unwrap_or(0)
        .max(peer.their_last_id)
}

/// The other half of a dual mirror has answered with another node id. The new node takes the place of the old one, and adopts its messages.
pub(super) fn replace_peer(store: &mut Store, old: &Arc<str>, new: &Arc<str>, turn: &mut Turn<'_>) {
    let (before, mut peer) = (peer_or_new(store, old), peer_or_new(store, new));
    // The site may have started empty more than once before this mirror reached it.
    let watch = store.mirrors();
    let is_interim = |it: &&PeerSite| {
        it.their_trusted_from == BEHIND
            && watch.back_to(&it.node).is_none()
            && it.node != *new
            && !watch
                .contacts
                .get(&it.node)
                .is_some_and(|it| it.is_connected)
    };
    let lost = Vec::from_iter(
        store
            .peer_sites()
            .filter(is_interim)
            .chain([&before])
            .map(|it| FormerNode {
                node: Arc::clone(&it.node),
                last_id: last_known_id(store, it),
                is_complete: false,
            }),
    );
    for former in before
        .their_formers
        .iter()
        .chain(&lost)
        .filter(|it| it.node != *new)
    {
        add_former(&mut peer.their_formers, former);
    }
    peer.term = peer.term.later(before.term, store.node_id(), new);
    (peer.is_dual, peer.is_sync_suspended, peer.is_replaced) =
        (before.is_dual, before.is_sync_suspended, false);
    if peer.formers.is_empty() {
        peer.formers = before.formers;
    }
    store.contact_mut(new).relation = store.contact_mut(old).relation;
    store.put_peer_site(&peer, turn);
    lost.iter().for_each(|it| retire(store, &it.node, turn));
}

fn retire(store: &mut Store, node: &str, turn: &mut Turn<'_>) {
    if let Some(peer) = store.peer_site(node).filter(|it| !it.is_replaced) {
        // If a copy of its data returns, that is behind, whatever checkpoints it has made without an answer.
        let their_checkpoint = peer.their_checkpoint + (1 << 32);
        store.put_peer_site(
            &PeerSite {
                their_checkpoint,
                is_replaced: true,
                ..peer.clone()
            },
            turn,
        );
    }
    store.mirrors_mut().contacts.remove(node);
    store.change_mirrors_record(turn, |it| it.sources.retain(|it| *it.0 != *node));
}
