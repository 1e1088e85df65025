// SPDX-License-Identifier: Apache-2.0
//! Decides for how long this site may lack subscriptions of the other site, which then gives its publications to those that [missed](super::super::missed) them.

use std::sync::Arc;

use hind_model::site::SiteSettings;

use crate::cluster::Cluster;
use crate::cluster::member::Member;
use crate::journal::record::sites::PeerSite;
use crate::journal::record::{CopyKey, CopyRow, RowKey, Table};
use crate::store::Store;
use crate::store::mirrors::subscriptions::Completeness::{self, Complete, Lost, Outdated};
use crate::store::mirrors::{Source, highest_received};
use crate::turn::Turn;

/// The broker starts without data, so it may take the place of a lost site. The rows raise the store to format level 5, so that a pair's
/// mirror does not wait for the backup.
pub(crate) fn note_empty_start(store: &mut Store, sites: &SiteSettings, turn: &mut Turn<'_>) {
    for connection in &sites.connections {
        if connection
            .mirror
            .as_ref()
            .is_some_and(|it| it.acknowledgements && it.queue_creation)
        {
            store.write_copy_row(CopyRow::Unmet(Arc::clone(&connection.name)), turn);
        }
    }
}

/// Updates [`Source::completeness`], and tells the other nodes of this node's part in it.
pub(crate) fn review_completeness(store: &mut Store, cluster: &mut Cluster, turn: &mut Turn<'_>) {
    let mut worst = Complete;
    for index in 0..store.mirrors().sources.len() {
        let is_unmet = is_unmet(store, index, turn);
        let source = &store.mirrors().sources[index];
        let peer = store
            .peer_sites()
            .find(|it| Some(&it.node) == source.target.as_ref())
            .filter(|_| source.settings.queue_creation);
        // In a chain, the other members have no link to a missing one, so they learn of it only from this node.
        let own = if peer.is_some_and(|it| lacks_members(store, cluster, it)) {
            Lost
        } else if is_unmet {
            Outdated
        } else {
            peer.map_or(Complete, |it| of_node(store, it))
        };
        let all = own.max(
            peer.filter(|it| it.is_dual)
                .map_or(Complete, |_| of_members(cluster, source)),
        );
        // The other nodes have probably lost data too, and may not know that yet.
        let all = if all == Complete {
            all
        } else {
            all.max(source.completeness)
        };
        if all > Complete && source.completeness == Complete {
            let received = source
                .target
                .as_ref()
                .and_then(|it| highest_received(store.state(), it));
            store.mirrors_mut().sources[index].complete_until = received.unwrap_or(0);
        }
        store.mirrors_mut().sources[index].completeness = all;
        worst = worst.max(own);
    }
    cluster.announce_completeness(store, worst, turn);
}

/// Whether a mirror has not reached its target since an empty start. Removes its row when it has.
fn is_unmet(store: &mut Store, index: usize, turn: &mut Turn<'_>) -> bool {
    let (source, all) = (&store.mirrors().sources[index], store.cluster_entries());
    if all.of(Table::UnmetMirrors).len() == 0 {
        return false;
    }
    let removal = all.removal(RowKey::MirrorCopy(CopyKey::Unmet(&source.name)));
    if source.connection.is_none() || source.awaits_handshake(store.state()) {
        return removal.is_some();
    }
    store.write(None, removal.as_slice(), false, turn);
    false
}

fn of_node(store: &Store, peer: &PeerSite) -> Completeness {
    if peer.is_behind() {
        Lost
    } else if peer.is_dual
        && !store
            .mirrors()
            .contacts
            .get(&peer.node)
            .is_some_and(|it| it.is_ready(peer))
    {
        Outdated
    } else {
        Complete
    }
}

/// A node that has lost its data has also forgotten its members, but its target knows how many there are.
fn lacks_members(store: &Store, cluster: &Cluster, peer: &PeerSite) -> bool {
    let status = store
        .mirrors()
        .contacts
        .get(&peer.node)
        .and_then(|it| it.status.as_ref());
    peer.is_dual
        && peer.trusted_from > 0
        && status.is_some_and(|it| it.members as usize > cluster.members.len())
}

fn of_members(cluster: &Cluster, source: &Source) -> Completeness {
    let of = |it: &Member| match it.complete {
        0 => source.completeness,
        _ => it.completeness,
    };
    cluster.members.values().map(of).max().unwrap_or_default()
}
