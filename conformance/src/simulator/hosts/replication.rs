// SPDX-License-Identifier: Apache-2.0
//! The replication links between the brokers of each node.

use std::collections::BTreeMap;
use std::fmt;

use hind_ha::input::Input;
use hind_ha::peer::{LinkId, Loss, Message, PeerEvent, PeerRequest};
use hind_ha::policy::IsolationPolicy;

use super::{Deployment, HostEvent, Hosts, Incarnation, Machine};
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;
use crate::simulator::planted::Planted;

/// The timeout for probing an address.
const PROBE_TIMEOUT: u64 = 500 * MILLISECOND;

/// The links between the brokers of each node. The keys are the sending and the receiving machine.
#[derive(Debug, Default)]
pub(super) struct PeerNetwork {
    links: BTreeMap<(usize, usize), LinkId>,
    /// When the last message and the last heartbeat arrive. Heartbeats overtake long messages.
    last: BTreeMap<(usize, usize), [u64; 2]>,
    /// The sender's back-off: it does not dial before this time.
    dials_from: BTreeMap<(usize, usize), u64>,
}

impl PeerNetwork {
    fn other_end(&self, from: usize, link: LinkId) -> Option<usize> {
        let mut links = self.links.range((from, 0)..(from + 1, 0));
        links.find(|(_, it)| **it == link).map(|((_, to), _)| *to)
    }

    fn close(&mut self, one: usize, other: usize) -> Option<LinkId> {
        self.links.remove(&(other, one));
        self.links.remove(&(one, other))
    }
}

impl<D: Deployment> Hosts<D> {
    /// The machines of a node.
    pub fn brokers_of(&self, node: usize) -> impl Iterator<Item = &Machine> + Clone {
        self.machines
            .iter()
            .filter(move |it| it.broker.node == node)
    }

    pub(super) fn is_replicated(&self, at: usize) -> bool {
        self.machines[at]
            .settings
            .as_ref()
            .is_some_and(|it| it.pair.is_some())
    }

    /// Another machine of the same node that is no spare.
    pub fn partner(&self, at: usize) -> Option<usize> {
        let mut all = self.machines_of(self.machines[at].broker.node).into_iter();
        all.find(|it| *it != at && !self.machines[*it].is_spare())
    }

    /// Whether a broker of a node may become active while another one serves.
    pub fn may_fork(&self, node: usize) -> bool {
        self.brokers_of(node).any(|it| {
            let isolation = it
                .settings
                .as_ref()
                .and_then(|it| it.pair.as_ref()?.isolation);
            it.damage.is_overruled || isolation == Some(IsolationPolicy::Available)
        })
    }

    /// Whether one broker of a node is active, one is its replica and in sync, and the others wait as its spares.
    pub fn is_settled(&self, node: usize) -> bool {
        let is_active = |it: &Machine| it.broker.node == node && it.has_replica();
        let Some(active) = self.machines.iter().position(is_active) else {
            return false;
        };
        let links = self.peer_network.links.range((active, 0)..(active + 1, 0));
        let linked = links.map(|((_, to), _)| &self.machines[*to]);
        let replicas = linked.clone().filter(|it| it.is_replica()).count();
        let spares = linked.filter(|it| it.is_spare()).count();
        self.brokers_of(node).all(Machine::is_running)
            && replicas == 1
            && 2 + spares == self.brokers_of(node).count()
    }

    /// Whether one broker would dial another now, and find its port open.
    fn reaches(&self, from: usize, to: usize) -> bool {
        let (dialler, target) = (&self.machines[from], &self.machines[to]);
        let is_active_primary = dialler.broker.rank == 0 && dialler.open_since.is_some();
        let back_off = self.peer_network.dials_from.get(&(from, to));
        !is_active_primary
            && !dialler.has_withdrawn()
            && back_off.is_none_or(|it| *it <= self.now)
            && target.is_listening()
    }

    fn are_connected(&self, one: usize, other: usize) -> bool {
        self.departure(one, other) == self.now && self.departure(other, one) == self.now
    }

    pub(super) fn connect_pair(&mut self, node: usize) {
        let after = self.random.between(50, 150) * MILLISECOND;
        self.later(after, HostEvent::Pair(node));
        self.propose_voters(node);
        let machines = self.machines_of(node);
        for (index, &one) in machines.iter().enumerate() {
            for &other in &machines[index + 1..] {
                if !self.peer_network.links.contains_key(&(one, other))
                    && [one, other]
                        .iter()
                        .all(|it| self.machines[*it].is_running()) && self.are_connected(one, other) && (self.reaches(one, other) || self.reaches(other, one))
// The links of one broker come up in any order.
&& (machines.len() == 2 || self.random.chance(70))
                {
                    self.counters.hit("pair.link");
                    let link = LinkId(self.next_number());
                    for (from, to) in [(one, other), (other, one)] {
                        self.peer_network.links.insert((from, to), link);
                        self.send_to_peer(from, to, link, PeerEvent::Opened);
                    }
                }
            }
        }
    }

    fn send_to_peer(&mut self, from: usize, to: usize, link: LinkId, event: PeerEvent) {
        let is_beat = matches!(
            event,
            PeerEvent::Said(
                Message::Beat { .. }
                    | Message::Echo { .. }
                    | Message::DiskWait(_)
                    | Message::Withdraw
            )
        );
        if !is_beat {
            let target = self.machines[to].broker;
            self.note(from, format_args!("→ {target} {}", summary(&event)));
        }
        let arrival = self.departure(from, to) + self.random.between(5_000, 200_000);
        let last = &mut self.peer_network.last.entry((from, to)).or_default()[usize::from(is_beat)];
        *last = arrival.max(*last);
        let at = *last;
        self.input_at(at, self.incarnation(to), Input::Peer(link, event));
    }

    pub(super) fn ask_peer(&mut self, of: Incarnation, request: PeerRequest) {
        let from = of.machine;
        match request {
            PeerRequest::Say(_, Message::ClosesPort)
                if self.planted == Some(Planted::TakesClosedPortForDeath) => {}
            // Only an operator reads it.
            PeerRequest::Say(_, Message::Members(_)) => {}
            PeerRequest::Say(link, message) => {
                if let Some(to) = self.peer_network.other_end(from, link) {
                    self.send_to_peer(from, to, link, PeerEvent::Said(message));
                }
            }
            PeerRequest::HangUp(link) => {
                if let Some(to) = self.peer_network.other_end(from, link) {
                    self.peer_network.close(from, to);
                    self.send_to_peer(from, to, link, PeerEvent::Lost(Loss::Closed));
                }
            }
            PeerRequest::Probe(link, address) => self.probe(of, link, &address),
            PeerRequest::CheckNetwork(_) => unreachable!("no simulated broker has a network check"),
        }
    }

    fn probe(&mut self, of: Incarnation, link: LinkId, address: &str) {
        let peer = self
            .machines
            .iter()
            .position(|it| it.broker.address() == address);
        let peer = peer.expect("only brokers are probed");
        let answers =
            self.are_connected(of.machine, peer) && self.machines[peer].answers_from <= self.now;
        let refused = answers && !self.machines[peer].is_listening();
        if refused && self.machines[peer].process.is_some() {
            self.counters.hit("port.refuses_probe");
        }
        let after = match answers {
            true => self.random.between(10_000, 400_000),
            false => PROBE_TIMEOUT,
        };
        let event = PeerEvent::Probed { refused };
        self.input_at(self.now + after, of, Input::Peer(link, event));
    }

    /// A process has ended. Its operating system closes the link, unless it lost power.
    pub(super) fn leave_peer(&mut self, at: usize, crash: Crash) {
        for peer in self.machines_of(self.machines[at].broker.node) {
            if let Some(link) = self
                .peer_network
                .close(at, peer)
                .filter(|_| crash == Crash::Kill)
            {
                self.send_to_peer(at, peer, link, PeerEvent::Lost(Loss::Closed));
            }
        }
    }

    /// Resets a link of a machine, mostly that between the active broker and its replica. Both ends back off until this time.
    pub(super) fn reset_peer_link(&mut self, one: usize, until: u64) {
        let all = self.machines_of(self.machines[one].broker.node);
        let partner = self.partner(one).filter(|_| self.random.chance(75));
        let other = partner.unwrap_or_else(|| self.random.pick(&all));
        if let Some(link) = self.peer_network.close(one, other) {
            self.counters.hit("pair.reset");
            for (from, to) in [(one, other), (other, one)] {
                self.peer_network.dials_from.insert((from, to), until);
                self.send_to_peer(from, to, link, PeerEvent::Lost(Loss::Closed));
            }
        }
    }
}

/// A summary of a peer event, for the trace.
fn summary(event: &PeerEvent) -> impl fmt::Display + '_ {
    fmt::from_fn(move |f| match event {
        PeerEvent::Said(Message::Records(records)) => {
            write!(
                f,
                "{} bytes of records",
                records.iter().map(bytes::Bytes::len).sum::<usize>()
            )
        }
        PeerEvent::Said(Message::File(file, _)) => write!(f, "about {file:?}"),
        event => write!(f, "{event:?}"),
    })
}
