// SPDX-License-Identifier: Apache-2.0
//! Which of the linked brokers a passive broker deals with, and whose consent counts in an election.
//! `docs/internals/ha-protocol.md`, R1, R2 and R4.

use hind_engine::storage::{Branch, Level};

use super::order::View;
use super::{Pair, Role};
use crate::identity::{BrokerId, HistoryEntry};
use crate::peer::{Hello, LinkId, PeerRole};

/// The latest other member of an in-sync set in the history of `broker`.
pub(super) fn last_peer(broker: BrokerId, history: &[HistoryEntry]) -> Option<BrokerId> {
    let mut members = history.iter().rev().flat_map(|it| &it.in_sync);
    members.find(|it| **it != broker).copied()
}

/// A broker that wants to become active, and the one that is to consent.
#[derive(Clone, Copy, Debug)]
struct Election {
    /// The last epoch in the candidate's history that names another broker.
    branch: Branch,
    /// The two brokers, and the candidate's last peer, which may be the second under an earlier id.
    members: [BrokerId; 3],
}

impl Election {
    fn new(candidate: BrokerId, history: &[HistoryEntry], other: BrokerId) -> Self {
        let last_peer = last_peer(candidate, history).unwrap_or(other);
        let shared = history.iter().rfind(|it| it.in_sync.contains(&last_peer));
        Self {
            branch: shared.map(|it| it.branch).unwrap_or_default(),
            members: [candidate, other, last_peer],
        }
    }

    /// R2: whether this history shows that a third broker has replaced the candidate.
    fn is_overtaken_in(self, history: &[HistoryEntry]) -> bool {
        // A count-in keeps the epoch. Another holder's epoch of the same number is the other side of a split brain.
        let is_later = |it: Branch| it == self.branch || it.epoch > self.branch.epoch;
        let later = history.iter().filter(|it| is_later(it.branch));
        let mut members = later.flat_map(|it| &it.in_sync);
        members.any(|it| !self.members.contains(it))
    }
}

impl Pair {
    /// The links of the accepted brokers other than the partner.
    pub(super) fn other_links(&self) -> Vec<LinkId> {
        let accepted = self.links.iter().filter(|(_, peer)| peer.hello.is_some());
        let links = accepted.map(|(link, _)| *link);
        links.filter(|link| self.partner != Some(*link)).collect()
    }

    /// Settles which link is the partner's. Returns whether a passive broker has turned to another one, and reacted to it.
    pub(super) fn choose_partner(&mut self, view: &mut View<'_>) -> bool {
        if self.writing.is_some() {
            return false;
        }
        if self.serves() {
            self.assign_place(view);
            return false;
        }
        let is_free = matches!(
            self.role,
            Role::Starting | Role::Idle | Role::Probing { .. } | Role::Petitioning
        );
        // The last of equals wins, which is the present partner.
        let links = self.other_links().into_iter().chain(self.partner);
        let best = links.max_by_key(|link| self.preference(*link, view));
        let is_new = is_free && best != self.partner;
        if is_new {
            // The new partner gets no further `Hello` for each change of role.
            self.refresh_hellos(view);
            self.partner = best;
            self.react_to_peer_role(view);
        }
        for link in self.other_links() {
            if !self.may_stay_linked(link, view) {
                self.refuse_peer(link, view);
            }
        }
        is_new
    }

    /// An active broker comes first, then the one that could consent, then one that knows the node id.
    fn preference(&self, link: LinkId, view: &View<'_>) -> (Option<(bool, u64)>, bool, bool) {
        let hello = self.hello_at(link);
        // An empty broker may join any node, and prefers one that lacks a replica.
        let is_vacant = view.is_blank() && !self.links[&link].is_full;
        let active = (hello.role == PeerRole::Active).then_some((is_vacant, hello.epoch));
        let is_former = self.is_former_peer(hello, view);
        (active, is_former, hello.node.is_some())
    }

    /// Whether a broker that is not the partner knows spares, and may be of this broker's node.
    fn may_stay_linked(&self, link: LinkId, view: &View<'_>) -> bool {
        let has_node = !view.is_blank() || matches!(self.role, Role::Replica { .. });
        let node = self.hello_at(link).node;
        let is_foreign = has_node && node.is_some_and(|it| it != view.state.node_id);
        self.level_of(link) >= Level::THIRD && !is_foreign
    }

    /// R1: whether this is the broker that this one was last paired with, or a new installation at its address.
    pub(super) fn is_former_peer(&self, hello: &Hello, view: &View<'_>) -> bool {
        let history = &view.state.history;
        if history.iter().any(|it| it.in_sync.contains(&hello.broker)) {
            return last_peer(view.state.broker_id, history) == Some(hello.broker);
        }
        // Where the brokers share one address, a spare is at it too.
        let may_be_spare = hello.address == self.settings.address && !hello.history.is_empty();
        let address = view.state.peer.as_ref();
        address.is_none_or(|it| *it == hello.address && !may_be_spare)
    }

    /// R1, R2: whether this broker may become active if the other one does not object.
    pub(super) fn may_ask(&self, other: &Hello, view: &View<'_>) -> bool {
        let election = Election::new(view.state.broker_id, &view.state.history, other.broker);
        self.is_former_peer(other, view) && !self.is_overtaken_elsewhere(election, other)
    }

    /// R2: whether nothing that this broker knows shows the candidate to be replaced.
    pub(super) fn may_consent_to(&self, candidate: &Hello, view: &View<'_>) -> bool {
        let state = &*view.state;
        let election = Election::new(candidate.broker, &candidate.history, state.broker_id);
        // This broker's latest peer can only seem replaced because it was restored from a backup (D5).
        let is_latest = state.peer.as_ref() == Some(&candidate.address)
            && candidate.address != self.settings.address;
        // A broker that has given up its files knows only the epoch in which it did so.
        let is_unexplained = state.history.is_empty()
            && state.epoch > candidate.epoch
            && state.promise.map(|it| it.candidate) != Some(candidate.broker);
        let is_overtaken = is_unexplained || election.is_overtaken_in(&state.history);
        (is_latest || !is_overtaken) && !self.is_overtaken_elsewhere(election, candidate)
    }

    /// R2 for an election without `Consent`: whether the other broker's history shows this one to be replaced.
    pub(super) fn is_replaced_by(other: &Hello, view: &View<'_>) -> bool {
        let election = Election::new(view.state.broker_id, &view.state.history, other.broker);
        election.is_overtaken_in(&other.history)
    }

    fn is_overtaken_elsewhere(&self, election: Election, other: &Hello) -> bool {
        let hellos = self.links.values().filter_map(|peer| peer.hello.as_ref());
        let mut thirds = hellos.filter(|it| it.broker != other.broker && it.node.is_some());
        thirds.any(|it| {
            other.node.is_none_or(|node| it.node == Some(node))
                && election.is_overtaken_in(&it.history)
        })
    }

    /// Whether a linked broker serves, replicates one that does, or could take part in an election.
    pub(super) fn has_peer(&self, view: &View<'_>) -> bool {
        let mut hellos = self.links.values().filter_map(|peer| peer.hello.as_ref());
        hellos.any(|hello| {
            matches!(hello.role, PeerRole::Active | PeerRole::Replica)
                || self.is_former_peer(hello, view)
        })
    }
}
