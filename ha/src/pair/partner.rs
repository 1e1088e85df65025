// SPDX-License-Identifier: Apache-2.0
//! Which of the linked brokers a passive broker deals with. `ha/PROTOCOL.md`, §17.

use hind_engine::journal::{Level, Position};

use super::order::View;
use super::{Pair, Progress, Role};
use crate::identity::{BrokerId, NodeState, common_end};
use crate::peer::{LinkId, PeerRole};

/// A linked broker that can be asked for its copies of files.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Source {
    pub link: LinkId,
    pub broker: BrokerId,
}

impl Pair {
    /// The links of the accepted brokers other than the partner.
    pub(super) fn other_links(&self) -> Vec<LinkId> {
        let accepted = self.links.iter().filter(|(_, peer)| peer.hello.is_some());
        let links = accepted.map(|(link, _)| *link);
        links.filter(|link| self.partner != Some(*link)).collect()
    }

    /// Whether the link is open, and its broker has been accepted.
    pub(crate) fn is_accepted(&self, link: LinkId) -> bool {
        self.links.get(&link).is_some_and(|it| it.hello.is_some())
    }

    /// The brokers that can be asked for copies of files, if this one's journal ends at `end`. A broker that has a tail is left
    /// out, because its files may have other content under the same ids.
    pub(crate) fn sources(&self, own: &NodeState, end: Position) -> Vec<Source> {
        let is_replica = matches!(self.role, Role::Replica { .. });
        let sources = self.links.iter().filter_map(|(&link, peer)| {
            let hello = peer.hello.as_ref()?;
            let is_partner = self.partner == Some(link);
            let common = || common_end((&own.history, end), (&hello.history, hello.end));
            let is_past = || hello.node == Some(own.node_id) && common() >= hello.end;
            let agrees = match self.serves() {
                true => is_partner && self.role.progress() != Progress::None || is_past(),
                false => is_partner && is_replica,
            };
            let broker = hello.broker;
            (agrees && peer.level >= Level::REPAIR).then_some(Source { link, broker })
        });
        sources.collect()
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
        let is_former = self.peer_rules(view).is_former_peer(hello);
        (active, is_former, hello.node.is_some())
    }

    /// Whether a broker that is not the partner knows spares, and may be of this broker's node.
    fn may_stay_linked(&self, link: LinkId, view: &View<'_>) -> bool {
        let has_node = !view.is_blank() || matches!(self.role, Role::Replica { .. });
        let node = self.hello_at(link).node;
        let is_foreign = has_node && node.is_some_and(|it| it != view.state.node_id);
        self.level_of(link) >= Level::THIRD && !is_foreign
    }
}
