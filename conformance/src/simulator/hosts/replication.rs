// SPDX-License-Identifier: Apache-2.0
//! The replication links between the brokers of each node.

use std::collections::BTreeMap;

use hind_ha::pair::HaEvent;
use hind_ha::peer::{LinkId, Loss, Message, PeerEvent, PeerRequest};

use super::{Deployment, HostEvent, Hosts, Incarnation};
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;

/// The timeout for probing an address.
const PROBE_TIMEOUT: u64 = 500 * MILLISECOND;

/// The links between the brokers of each node. The keys are the sending and the receiving machine.
#[derive(Debug, Default)]
pub(super) struct PeerNetwork {
    links: BTreeMap<(usize, usize), LinkId>,
    /// When the last message arrives.
    last: BTreeMap<(usize, usize), u64>,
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
    fn are_connected(&self, one: usize, other: usize) -> bool {
        self.departure(one, other) == self.now && self.departure(other, one) == self.now
    }

    pub(super) fn connect_pair(&mut self, node: usize) {
        let after = self.random.between(50, 150) * MILLISECOND;
        self.later(after, HostEvent::Pair(node));
        let machines = self.machines_of(node);
        for (index, &one) in machines.iter().enumerate() {
            for &other in &machines[index + 1..] {
                if !self.peer_network.links.contains_key(&(one, other))
                    && [one, other]
                        .iter()
                        .all(|it| self.machines[*it].process.is_some())
                    && self.are_connected(one, other)
                {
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
        if !matches!(
            event,
            PeerEvent::Said(
                Message::Beat { .. }
                    | Message::Echo { .. }
                    | Message::Records(_)
                    | Message::File(..)
            )
        ) {
            self.note(from, format_args!("→ {link:?} {event:?}"));
        }
        let arrival = self.departure(from, to) + self.random.between(5_000, 200_000);
        let last = self.peer_network.last.entry((from, to)).or_default();
        *last = arrival.max(*last);
        let at = *last;
        self.at(
            at,
            HostEvent::Peer(self.incarnation(to), link, Box::new(event)),
        );
    }

    pub(super) fn ask_peer(&mut self, of: Incarnation, request: PeerRequest) {
        let from = of.machine;
        match request {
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
        let refused = answers && self.machines[peer].process.is_none();
        let after = match answers {
            true => self.random.between(10_000, 400_000),
            false => PROBE_TIMEOUT,
        };
        let event = Box::new(PeerEvent::Probed { refused });
        self.later(after, HostEvent::Peer(of, link, event));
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

    pub(super) fn ha_event(&mut self, at: usize, event: &HaEvent) {
        self.note(at, format_args!("{event:?}"));
        match event {
            HaEvent::TakesOver => self.counters.hit("cluster.failover"),
            HaEvent::TookOver(_) => self.counters.hit("cluster.merged"),
            HaEvent::HandsOver => self.counters.hit("cluster.hand_over"),
            _ => {}
        }
    }
}
