// SPDX-License-Identifier: Apache-2.0
//! Which broker may be this one's peer, and whose consent counts in an election. `ha/PROTOCOL.md`, D2, R1 and R2.

use hind_engine::journal::{Branch, Level, Position};
use hind_model::ordered::OrderedMap;

use super::order::View;
use super::{Pair, PairSettings, Peer};
use crate::identity::{BrokerId, HistoryEntry};
use crate::peer::{Hello, LinkId, PeerRole};

/// The reason for refusing a broker of another pair.
const OTHER_NODE_ID: &str = "it has another node id, so its data belongs to another pair; check the connectors and group-name";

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

/// R2 for an election without `Consent`: whether the other broker's history shows this one to be replaced.
pub(super) fn is_replaced_by(other: &Hello, view: &View<'_>) -> bool {
    let election = Election::new(view.state.broker_id, &view.state.history, other.broker);
    election.is_overtaken_in(&other.history)
}

/// What a broker judges another one by. It changes nothing.
pub(super) struct PeerRules<'a> {
    settings: &'a PairSettings,
    links: &'a OrderedMap<LinkId, Peer>,
    view: &'a View<'a>,
    is_damaged: bool,
}

impl Pair {
    pub(super) fn peer_rules<'a>(&'a self, view: &'a View<'a>) -> PeerRules<'a> {
        PeerRules {
            settings: &self.settings,
            links: &self.links,
            view,
            is_damaged: self.damage.is_some(),
        }
    }
}

impl PeerRules<'_> {
    /// Why this broker does not accept the other one on a link of this level, if it does not.
    pub fn validate(&self, level: Level, hello: &Hello) -> Result<(), &'static str> {
        if hello.broker == self.view.state.broker_id {
            return Err(
                "it has this broker's id, so one data directory is a copy of the other; set the copy aside",
            );
        }
        if hello.group != self.settings.group {
            return Err("its group-name differs; give both brokers of a pair the same group-name");
        }
        // Two empty backups that name only each other have no primary to copy.
        let lacks_primary = hello.node.is_none()
            && self.view.is_blank()
            && self.settings.peer_address.as_ref() == Some(&hello.address);
        let may_be_alike = match self.settings.primary {
            true => self.settings.coordination.is_some(),
            false => level >= Level::THIRD && !lacks_primary,
        };
        if hello.primary == self.settings.primary && !may_be_alike {
            return Err(
                "both brokers have the same role; configure one as <primary> and one as <backup>",
            );
        }
        if hello.isolation != self.settings.isolation {
            return Err(
                "its isolation-policy or arbiter differs, so both brokers could become active; configure both alike",
            );
        }
        match hello.node {
            Some(node) if node != self.view.state.node_id && !self.view.is_blank() => {
                Err(OTHER_NODE_ID)
            }
            _ => self.check_without_node_id(hello),
        }
    }

    /// Why this broker does not pair with one of the two that states no node id, if it does not.
    fn check_without_node_id(&self, hello: &Hello) -> Result<(), &'static str> {
        let is_configured =
            self.settings.peer_address.as_ref() == Some(&hello.address) || !hello.group.is_empty();
        let has_data = self.view.end > Position(0) || self.is_damaged;
        let may_differ = hello.primary && (hello.node.is_none() || self.view.state.is_new());
        if may_differ && has_data && !is_configured && !self.is_former_peer(hello) {
            return Err(
                "it is not at the address of this broker's former primary; name its connector in the cluster connection, or give both brokers a group-name",
            );
        }
        if may_differ && has_data && self.has_other_primary(hello) {
            return Err("this broker's node already has a running primary at another address");
        }
        let keeps_node = self.is_damaged || self.settings.primary;
        match hello.node {
            Some(node)
                if keeps_node && !self.view.state.is_new() && node != self.view.state.node_id =>
            {
                Err(OTHER_NODE_ID)
            }
            _ => Ok(()),
        }
    }

    /// D2: whether a primary of this node is linked at another address. Several nodes may share a `group-name`.
    fn has_other_primary(&self, new: &Hello) -> bool {
        let node = Some(self.view.state.node_id);
        let mut hellos = self.links.values().filter_map(|peer| peer.hello.as_ref());
        self.settings.coordination.is_none()
            && hellos.any(|it| it.primary && it.node == node && it.address != new.address)
    }

    /// R1: whether this is the broker that this one was last paired with, or another installation at its address.
    pub fn is_former_peer(&self, hello: &Hello) -> bool {
        let (history, address) = (&self.view.state.history, self.view.state.peer.as_ref());
        // Where the brokers share one address, a spare is at it too.
        let may_be_spare = hello.address == self.settings.address && !hello.history.is_empty();
        if address == Some(&hello.address) && !may_be_spare {
            // It may have a new id, or an earlier one from a restored copy.
            return true;
        }
        match history.iter().any(|it| it.in_sync.contains(&hello.broker)) {
            true => last_peer(self.view.state.broker_id, history) == Some(hello.broker),
            false => address.is_none(),
        }
    }

    /// R1, R2: whether this broker may become active if the other one does not object.
    pub fn may_ask(&self, other: &Hello) -> bool {
        let election = Election::new(
            self.view.state.broker_id,
            &self.view.state.history,
            other.broker,
        );
        self.is_former_peer(other) && !self.is_overtaken_elsewhere(election, other)
    }

    /// R2: whether nothing that this broker knows shows the candidate to be replaced.
    pub fn may_consent_to(&self, candidate: &Hello) -> bool {
        let state = &*self.view.state;
        let election = Election::new(candidate.broker, &candidate.history, state.broker_id);
        // This broker's latest peer can only seem replaced because it was restored from a backup (D5).
        let is_latest = state.peer.as_ref() == Some(&candidate.address)
            && candidate.address != self.settings.address;
        // A broker that has given up its files knows only the epoch in which it did so.
        let promise = state.promise.filter(|it| it.epoch == state.epoch);
        let is_unexplained = state.history.is_empty()
            && state.epoch > candidate.epoch
            && promise.map(|it| it.candidate) != Some(candidate.broker);
        let is_overtaken = is_unexplained || election.is_overtaken_in(&state.history);
        (is_latest || !is_overtaken) && !self.is_overtaken_elsewhere(election, candidate)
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
    pub fn has_peer(&self) -> bool {
        let mut hellos = self.links.values().filter_map(|peer| peer.hello.as_ref());
        hellos.any(|hello| {
            matches!(hello.role, PeerRole::Active | PeerRole::Replica) || self.is_former_peer(hello)
        })
    }
}
