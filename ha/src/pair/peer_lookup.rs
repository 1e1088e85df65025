// SPDX-License-Identifier: Apache-2.0
//! A starting broker asks its peer before it takes a node id or serves: its data directory may be new, or restored from a
//! backup, while the peer serves. `ha/PROTOCOL.md`, D1 and D2.

use std::time::Duration;

use hind_engine::journal::Level;
use hind_model::random::Random;
use hind_model::time::Instant;

use super::order::{Order, View};
use super::{HaEvent, Pair, Role, send};
use crate::arbiter::identity::Identity;
use crate::event::Integrity;
use crate::identity::{HistoryEntry, Mark, NodeId};
use crate::lease::GRANTED;
use crate::peer::{Hello, LinkId, Message, PeerRequest, PeerRole};

/// How long a primary without a node id waits for a peer whose address does not refuse connections. A backup dials at
/// least every 5 s.
const KNOWN_PEER_TIMEOUT: Duration = Duration::from_secs(6);
/// How long it waits if the configuration names no single peer, and how long a broker with data waits.
const SHORT_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long it still waits after a refusal that may come from a closed port. A backup dials every 100 ms while it is refused.
const DIAL_TIMEOUT: Duration = Duration::from_millis(300);
/// How often a primary that waits for its arbiter looks at the last answer.
const RECORD_PERIOD: Duration = Duration::from_millis(50);
/// D16: the time for the peer to outwait this broker's leases, and to claim.
const YIELD: Duration = GRANTED.saturating_mul(2);

/// The end of this broker's journal was incomplete at its start.
#[derive(Debug, Default)]
pub(super) struct TornTail {
    yields_until: Option<Instant>,
}

impl Pair {
    /// The journal is recovered: begins to wait for the peer, if this broker would otherwise serve without asking it.
    pub(super) fn start_peer_lookup(&mut self, view: &mut View<'_>) {
        // D14: the arbiter would take a clone of the active broker for that broker.
        // D16: a torn tail may be damage.
        let has_doubt = self.options.refuses_clones || self.torn_tail.is_some();
        let asks = has_doubt && self.is_arbitrated() && self.served_last(view);
        let stored = view.state.peer.clone().filter(|_| asks);
        let address = self.settings.peer_address.clone().or(stored.clone());
        let wait = match (self.needs_node_id(view), &address) {
            (true, Some(_)) => KNOWN_PEER_TIMEOUT,
            (true, None) => SHORT_TIMEOUT,
            (false, Some(_))
                if view.state.mark == Mark::Sole && self.settings.isolation.is_some() =>
            {
                SHORT_TIMEOUT
            }
            (false, _) if stored.is_some() => SHORT_TIMEOUT,
            (false, _) => return self.begin(view),
        };
        self.lookup_until = Some(view.now.after(wait));
        self.end_lookup_if_due(view);
        self.ask_about_pair_record(view);
        if let Some(address) = address.filter(|_| self.lookup_until.is_some()) {
            view.orders
                .push(Order::Peer(PeerRequest::Probe(LinkId::NONE, address)));
        }
    }

    /// A probe has been answered. Returns whether it was the lookup's.
    pub(super) fn on_lookup_probe(&mut self, link: LinkId, refused: bool, view: &View<'_>) -> bool {
        if link == LinkId::NONE && refused && self.lookup_until.is_some() {
            self.lookup_until = Some(match self.options.closes_port && self.needs_node_id(view) {
                true => view.now.after(DIAL_TIMEOUT),
                false => view.now,
            });
        }
        link == LinkId::NONE
    }

    /// The lookup ends when the peer has introduced itself, is not running, or has not answered in time.
    pub(super) fn end_lookup_if_due(&mut self, view: &mut View<'_>) {
        let Some(until) = self.lookup_until else {
            return;
        };
        if !matches!(self.role, Role::Starting) {
            self.lookup_until = None;
            return;
        }
        let hello = self.partner_hello();
        let node = hello.and_then(|hello| hello.node);
        // Among several brokers, an empty backup may be a spare and not the former peer.
        let is_answered = node.is_some() || hello.is_some() && self.settings.peer_address.is_some();
        // D14: a replica or a spare may be about to say that it follows another broker with this one's id.
        let may_follow = hello.is_some_and(|it| match it.role {
            PeerRole::Active => false,
            role => role == PeerRole::Replica || self.settings.peer_address.is_none(),
        });
        let may_object = may_follow && self.options.refuses_clones && !self.needs_node_id(view);
        if self.writing.is_some() || (!is_answered || may_object) && view.now < until {
            return;
        }
        if view.now < self.hold.until {
            self.lookup_until = Some(self.hold.until);
            return;
        }
        if let Some(until) = self.yields_until(view) {
            self.lookup_until = Some(until);
            return;
        }
        // A replica of this set follows an active broker, which has the node id and will dial too.
        let mut hellos = self
            .links
            .values()
            .filter_map(|it| it.hello.as_ref().filter(|_| it.has_recognized));
        if node.is_none()
            && self.needs_node_id(view)
            && hellos.any(|it| it.role == PeerRole::Replica)
        {
            self.lookup_until = Some(view.now.after(SHORT_TIMEOUT));
            return;
        }
        // D13: if its only peer is empty too, no broker has the data that a record stands for.
        if !is_answered && self.reads_pair_record(view) && self.awaits_known_pair(view) {
            self.lookup_until = Some(view.now.after(RECORD_PERIOD));
            return;
        }
        self.lookup_until = None;
        if self.needs_node_id(view) {
            match (node, self.pair_record.found) {
                // Under the pair's node id the claim waits for the peer's lease, and the peer's messages are merged.
                (None, Some(Identity::Node(node))) if !is_answered => {
                    (view.state.node_id, view.state.mark) = (node, Mark::Sole);
                    self.arbitration.force(view.now);
                }
                (Some(node), _) => {
                    view.state.node_id = node;
                    view.orders.push(Order::Tell(HaEvent::Integrity(
                        Integrity::JoinsExistingNode,
                    )));
                }
                (None, _) => {
                    take_node_id(view);
                    view.state.mark = Mark::Sole;
                }
            }
        }
        self.begin(view);
    }

    /// Recovery has cut off a torn tail. Called before [`Pair::recovered`].
    pub(crate) fn know_torn_tail(&mut self) {
        self.torn_tail = Some(TornTail::default());
    }

    /// D16: until when this broker leaves the claim to a peer that has records of its torn tail. They may have been acknowledged.
    fn yields_until(&mut self, view: &View<'_>) -> Option<Instant> {
        let last = |history: &[HistoryEntry]| history.last().map(|it| it.branch);
        let has_more = self.partner_hello().is_some_and(|it| {
            it.role != PeerRole::Active
                && it.mark == Mark::In
                && it.end > view.end
                && last(&it.history) == last(&view.state.history)
        });
        let yields = has_more && self.is_arbitrated();
        let tail = self.torn_tail.as_mut().filter(|_| yields)?;
        Some(*tail.yields_until.get_or_insert(view.now.after(YIELD))).filter(|it| view.now < *it)
    }

    pub(super) fn needs_node_id(&self, view: &View<'_>) -> bool {
        self.settings.primary && view.state.is_new() && self.damage.is_none()
    }

    /// Whether a primary without a node id has to wait for [`Message::Recognized`] before it pairs with this broker. In a
    /// cluster, the backups of other nodes dial it too.
    pub(super) fn awaits_recognition(&self, link: LinkId, hello: &Hello, view: &View<'_>) -> bool {
        let is_recognized = match self.links.get(&link) {
            _ if hello.node == self.recorded_node(view) => true,
            Some(peer) if peer.level >= Level::REPAIR => peer.has_recognized,
            _ => self.settings.peer_address.as_ref() == Some(&hello.address),
        };
        self.settings.primary && view.state.is_new() && hello.node.is_some() && !is_recognized
    }

    /// This broker has accepted a primary that states no node id.
    pub(super) fn recognize(&self, link: LinkId, hello: &Hello, view: &mut View<'_>) {
        if hello.primary && hello.node.is_none() && self.level_of(link) >= Level::REPAIR {
            send(link, Message::Recognized, view);
        }
    }

    /// D2: an empty backup accepts every new primary. Once it has data, it disconnects those of other nodes. They
    /// would wait for its node, or adopt that node's id.
    pub(super) fn end_provisional_links(&mut self, view: &mut View<'_>) {
        while !view.is_blank()
            && let Some((&link, peer)) = self.links.iter_mut().find(|(_, it)| it.is_provisional)
        {
            peer.is_provisional = false;
            let rules = self.peer_rules(view);
            let verdict = rules.validate(self.level_of(link), self.hello_at(link));
            if self.partner != Some(link) && verdict.is_err() {
                self.refuse_peer(link, view);
            }
        }
    }

    pub(super) fn on_recognized(&mut self, link: LinkId, view: &mut View<'_>) {
        let peer = self.link_mut(link);
        peer.has_recognized = true;
        if let Some(hello) = peer.unrecognized.take() {
            self.on_hello(link, hello, view);
        }
    }
}

/// Gives a broker that is not part of a node a new node id. Its broker id is random, so this is too.
pub(super) fn take_node_id(view: &mut View<'_>) {
    if view.state.is_new() {
        let own = u128::from_be_bytes(view.state.broker_id.0);
        let mut random = Random::new(view.state.broker_id.holder());
        let mask = u128::from(random.number()) << 64 | u128::from(random.number());
        view.state.node_id = NodeId((own.rotate_left(64) ^ mask).to_be_bytes());
    }
}
