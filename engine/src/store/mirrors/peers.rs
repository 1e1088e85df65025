// SPDX-License-Identifier: Apache-2.0
//! The other sites of this broker's mirrors: their records, and what this run has learnt of them.

use std::sync::Arc;

use hind_model::site::mirror::MirrorEvent;
use hind_model::time::Instant;

use super::relation::Relation;
use super::status::{SiteClaim, SiteStatus, SwitchRequest};
use crate::journal::record::sites::{FormerNode, PeerSite};
use crate::journal::record::{Row, RowKey, Table};
use crate::store::Store;
use crate::turn::Turn;

/// The most peers. A further one replaces the one that has been silent longest.
const PEERS_MAX: usize = 1_024;

/// What this run knows of a [`PeerSite`].
#[derive(Debug, Default)]
pub(crate) struct Contact {
    /// The peer's latest status, and when it came.
    pub status: Option<Arc<SiteStatus>>,
    pub heard_at: Option<Instant>,
    pub is_connected: bool,
    /// See [`SiteClaim::run`]; 0 before the first handshake.
    pub run: u64,
    pub relation: Relation,
    /// This site delivers nothing, because it is handing over to the peer.
    pub is_handing_over: bool,
    /// A comparison of the peer's present run has found no message that the peer has lost.
    pub has_lost_nothing: bool,
    /// The planned switch that this site has last asked the peer for.
    pub switch: Option<PlannedSwitch>,
}

/// A request that the peer hands over.
#[derive(Debug)]
pub(crate) struct PlannedSwitch {
    pub request: SwitchRequest,
    /// When it times out.
    pub until: Instant,
    pub has_succeeded: bool,
    /// The peer's status at the timeout.
    pub timed_out: Option<Arc<SiteStatus>>,
}

impl Contact {
    pub const fn claim(&self, peer: &PeerSite) -> SiteClaim {
        SiteClaim {
            run: self.run,
            trusted_from: peer.trusted_from,
            term: peer.term,
        }
    }

    /// Whether the peer has confirmed this site's claim: it acts on none of this site's messages, and this site has its earlier events.
    pub fn is_confirmed(&self, peer: &PeerSite) -> bool {
        self.status
            .as_ref()
            .is_some_and(|it| it.confirmed == self.claim(peer))
    }

    /// Whether this site has caught up with the peer.
    pub fn is_ready(&self, peer: &PeerSite) -> bool {
        self.is_confirmed(peer) && !peer.is_behind()
    }
}

impl Store {
    /// The peers that no other node id has replaced.
    pub(crate) fn peer_sites(&self) -> impl Iterator<Item = &PeerSite> {
        self.cluster_entries()
            .rows(Table::PeerSites)
            .filter_map(|row| match row {
                Row::PeerSite(it) if !it.is_replaced => Some(&**it),
                _ => None,
            })
    }

    pub(crate) fn peer_site(&self, node: &str) -> Option<&PeerSite> {
        match self.cluster_entries().row(RowKey::PeerSite(node))? {
            Row::PeerSite(it) => Some(it),
            _ => None,
        }
    }

    pub(crate) fn contact_mut(&mut self, node: &Arc<str>) -> &mut Contact {
        self.mirrors.contacts.entry(Arc::clone(node)).or_default()
    }

    /// Stores a peer if it has changed. That raises the store to format level 5.
    pub(crate) fn put_peer_site(&mut self, peer: &PeerSite, turn: &mut Turn<'_>) {
        if self.peer_site(&peer.node) == Some(peer) {
            return;
        }
        debug_assert!(
            self.peer_site(&peer.node).is_none_or(
                |it| it.checkpoint <= peer.checkpoint && it.term.number <= peer.term.number
            ),
            "a checkpoint or a term that fell would look like a restore"
        );
        let record = self.row_record(Row::PeerSite(Box::new(peer.clone())), 0, turn);
        self.write(None, &[record], true, turn);
        let all = self.cluster_entries();
        let oldest = all
            .rows(Table::PeerSites)
            .next()
            .filter(|_| all.of(Table::PeerSites).len() > PEERS_MAX);
        if let Some(oldest) = oldest.map(|it| it.key().text().into_owned()) {
            self.forget_peer_site(&oldest, turn);
        }
    }

    pub(crate) fn forget_peer_site(&mut self, node: &str, turn: &mut Turn<'_>) {
        let removal = self.cluster_entries().removal(RowKey::PeerSite(node));
        self.write(None, removal.as_slice(), true, turn);
        self.mirrors.contacts.remove(node);
        self.refresh_standby();
    }

    /// Whether the source of an event was not behind when it made the command with this id.
    pub(crate) fn trusts(&self, event: &MirrorEvent<'_>) -> bool {
        event.id == 0
            || self
                .peer_site(event.via)
                .is_none_or(|it| event.id >= it.their_trusted_from)
    }

    /// This site's former node ids of which it has all remaining messages.
    pub(crate) fn adopted_origins(&self) -> impl Iterator<Item = &FormerNode> {
        // A salvage or an unreadable message replaces the first run, and may have lost one of those messages.
        let is_whole = self
            .mirrors_record()
            .and_then(|it| it.runs.first())
            .is_some_and(|it| it.0 == 0);
        self.peer_sites()
            .filter(|it| !it.is_behind())
            .flat_map(|it| &it.formers)
            .filter(move |it| it.is_complete && is_whole)
    }

    /// Whether this site or a peer has had this node id.
    pub(crate) fn is_former_node(&self, node: &str) -> bool {
        self.peer_sites()
            .flat_map(|it| it.formers.iter().chain(&it.their_formers))
            .any(|it| *it.node == *node)
    }
}
