// SPDX-License-Identifier: Apache-2.0
//! The handshake of a link: the brokers exchange `Hello`, validate each other, and react to each other's role.

use std::sync::Arc;

use super::order::{Order, View};
use super::{Pair, Role, send};
use crate::identity::{BrokerId, Mark};
use crate::peer::{Hello, LinkId, Loss, Message, PeerRequest, PeerRole};

impl Pair {
    /// The peer has introduced itself, or has changed its role.
    pub(super) fn on_hello(&mut self, link: LinkId, hello: Hello, view: &mut View<'_>) {
        if self.yield_to_replacement(link, &hello, view) {
            return;
        }
        if let Err(why) = self.peer_rules(view).validate(self.level_of(link), &hello) {
            if self.partner.is_none_or(|partner| partner == link) {
                self.refusals
                    .report(why, &hello, &self.settings, self.serves(), view);
            }
            self.refuse_peer(link, view);
            return;
        }
        if self.awaits_recognition(link, &hello, view) {
            self.link_mut(link).unrecognized = Some(hello);
            return;
        }
        let is_same = |it: &LinkId| *it != link && self.broker_at(*it) == Some(hello.broker);
        if let Some(before) = self.links.keys().copied().find(is_same) {
            if !self.may_replace(before, (link, &hello), view) {
                return;
            }
            // The peer has reconnected before the loss of the old link was noticed.
            view.orders.push(Order::Peer(PeerRequest::HangUp(before)));
            self.on_link_lost(before, Loss::Broken, view);
        }
        self.refusals.peer_accepted();
        let is_active = hello.role == PeerRole::Active;
        let peer = self.link_mut(link);
        peer.is_hello_stale = false;
        peer.is_provisional = hello.primary && hello.node.is_none() && view.is_blank();
        if peer.hello.replace(hello).is_none() {
            self.recognize(link, self.hello_at(link), view);
        }
        if is_active && self.serves() {
            self.resolve_split_brain(link, view);
            self.choose_partner(view);
        } else if !self.choose_partner(view) && self.partner == Some(link) {
            self.react_to_peer_role(view);
        }
    }

    pub(super) fn refuse_peer(&mut self, link: LinkId, view: &mut View<'_>) {
        view.orders.push(Order::Peer(PeerRequest::HangUp(link)));
        self.on_link_lost(link, Loss::Closed, view);
    }

    /// The latest `Hello` of the other broker, in a state that implies a link to it.
    pub(super) fn paired_hello(&self) -> &Hello {
        let hello = self.partner_hello();
        hello.expect(
            "§3: this state needs a link to the other broker, which begins with its `Hello`",
        )
    }

    /// The latest `Hello` of an accepted broker.
    pub(super) fn hello_at(&self, link: LinkId) -> &Hello {
        let hello = self.links.get(&link).and_then(|peer| peer.hello.as_ref());
        hello.expect("§3: only a broker that has introduced itself is dealt with")
    }

    pub(super) fn partner_hello(&self) -> Option<&Hello> {
        self.links.get(&self.partner?)?.hello.as_ref()
    }

    /// The address that the other broker of the pair has announced, while a link to it is open.
    pub(crate) fn peer_address(&self) -> Option<&Arc<str>> {
        self.partner_hello().map(|hello| &hello.address)
    }

    pub(super) fn broker_at(&self, link: LinkId) -> Option<BrokerId> {
        Some(self.links.get(&link)?.hello.as_ref()?.broker)
    }

    /// Takes the transition that follows from the roles of both brokers.
    pub(super) fn react_to_peer_role(&mut self, view: &mut View<'_>) {
        let Some(link) = self.partner else {
            return;
        };
        if self.links[&link].is_hello_stale {
            return;
        }
        let hello = self.paired_hello().clone();
        match (&self.role, hello.role) {
            // The voter set has changed. A claim at the old voters, which may be gone for good, is void.
            (Role::Petitioning, PeerRole::Active)
                if hello.electorate.version > self.voter_set.version =>
            {
                self.arbitration.give_up();
                self.role = Role::Idle;
                self.follow(&hello, view);
            }
            (Role::Idle | Role::Probing { .. }, PeerRole::Active) => {
                self.role = Role::Idle;
                self.follow(&hello, view);
            }
            // R4: a spare says nothing about the active broker.
            (Role::Idle | Role::Probing { .. }, PeerRole::Idle)
                if self.peer_rules(view).may_ask(&hello) =>
            {
                self.role = Role::Idle;
                if view.state.mark == Mark::In && !self.is_arbitrated() {
                    let rank = self.rank(view);
                    send(link, Message::Ask(rank), view);
                } else if !self.is_arbitrated() {
                    self.claim_if_both_out(view);
                }
            }
            (Role::Active(_) | Role::Frozen { .. }, PeerRole::Active) => {
                self.resolve_split_brain(link, view)
            }
            (Role::HandedOver(then), PeerRole::Active) => self.finish_hand_over(*then, view),
            // One of the two is in a transition, and sends a new `Hello` at its end; or they already replicate.
            _ => {}
        }
    }

    /// Sends this broker's current state on every link.
    pub(super) fn broadcast_hello(&mut self, view: &mut View<'_>) {
        for link in self.links.keys().copied().collect::<Vec<_>>() {
            self.send_hello(link, view);
        }
    }

    /// Tells the brokers other than the partner of a change of role, which the partner learns from the protocol itself.
    pub(super) fn refresh_hellos(&mut self, view: &mut View<'_>) {
        for link in self.other_links() {
            if self.links[&link].told_role != self.role.announced() {
                self.send_hello(link, view);
            }
        }
    }

    pub(super) fn send_hello(&mut self, link: LinkId, view: &mut View<'_>) {
        let hello = self.hello(view);
        self.link_mut(link).told_role = hello.role;
        send(link, Message::Hello(hello), view);
    }

    fn hello(&self, view: &View<'_>) -> Hello {
        // A primary keeps its node id when it gives up its files. Only by that id do two backups recognise it.
        let keeps_node = self.settings.primary && !view.state.is_new() && view.state.epoch > 0;
        let own = (keeps_node || !view.is_blank()).then_some(view.state.node_id);
        Hello {
            broker: view.state.broker_id,
            node: own.or(self.recorded_node(view)),
            group: self.settings.group.clone(),
            primary: self.settings.primary,
            isolation: self.settings.isolation,
            role: self.role.announced(),
            epoch: view.state.epoch,
            mark: view.state.mark,
            history: view.state.history.clone(),
            end: view.end,
            address: self.settings.address.clone(),
            electorate: self.voter_set.clone(),
        }
    }
}
