// SPDX-License-Identifier: Apache-2.0
//! The replication link of each pair of a simulated cluster.

use hind_ha::pair::HaEvent;
use hind_ha::peer::{LinkId, Loss, PeerEvent, PeerRequest};

use super::{HostEvent, Hosts, Incarnation};
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;

/// The timeout for probing an address.
const PROBE_TIMEOUT: u64 = 500 * MILLISECOND;

/// The link between the two brokers of a node.
#[derive(Clone, Debug, Default)]
pub(super) struct PeerNetwork {
    link: Option<LinkId>,
    /// When the last message of the primary and of the backup arrives.
    last: [u64; 2],
}

impl Hosts {
    /// The other machine of a pair.
    fn peer_of(&self, machine: usize) -> Option<usize> {
        let peer = self.machines[machine].broker.peer();
        self.machines.iter().position(|it| it.broker == peer)
    }

    fn are_connected(&self, one: usize, other: usize) -> bool {
        self.departure(one, other) == self.now && self.departure(other, one) == self.now
    }

    pub(super) fn connect_pair(&mut self, node: usize) {
        let after = self.random.between(50, 150) * MILLISECOND;
        self.later(after, HostEvent::Pair(node));
        let primary = self.machines.iter().position(|it| it.broker.node == node);
        let primary = primary.expect("each node has a primary");
        let both = [primary, primary + 1];
        if self.peer_networks[node].link.is_none()
            && both.iter().all(|it| self.machines[*it].process.is_some())
            && self.are_connected(both[0], both[1])
        {
            let link = LinkId(self.next_number());
            self.peer_networks[node].link = Some(link);
            for from in both {
                self.send_to_peer(from, link, PeerEvent::Opened);
            }
        }
    }

    fn send_to_peer(&mut self, from: usize, link: LinkId, event: PeerEvent) {
        let to = self.peer_of(from).expect("only pairs have a link");
        let arrival = self.departure(from, to) + self.random.between(5_000, 200_000);
        let broker = self.machines[from].broker;
        let last = &mut self.peer_networks[broker.node].last[usize::from(broker.is_backup)];
        *last = arrival.max(*last);
        let at = *last;
        self.at(
            at,
            HostEvent::Peer(self.incarnation(to), link, Box::new(event)),
        );
    }

    pub(super) fn ask_peer(&mut self, of: Incarnation, request: PeerRequest) {
        let network = &mut self.peer_networks[self.machines[of.machine].broker.node];
        match request {
            PeerRequest::Say(link, message) if network.link == Some(link) => {
                self.send_to_peer(of.machine, link, PeerEvent::Said(message));
            }
            PeerRequest::HangUp(link) if network.link == Some(link) => {
                network.link = None;
                self.send_to_peer(of.machine, link, PeerEvent::Lost(Loss::Closed));
            }
            PeerRequest::Say(..) | PeerRequest::HangUp(_) => {}
            PeerRequest::Probe(link, _) => self.probe(of, link),
            PeerRequest::CheckNetwork(_) => unreachable!("no simulated broker has a network check"),
        }
    }

    fn probe(&mut self, of: Incarnation, link: LinkId) {
        let peer = self.peer_of(of.machine).expect("only pairs probe");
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
        let link = self.peer_networks[self.machines[at].broker.node]
            .link
            .take();
        if let Some(link) = link.filter(|_| crash == Crash::Kill) {
            self.send_to_peer(at, link, PeerEvent::Lost(Loss::Closed));
        }
    }

    pub(super) fn ha_event(&mut self, at: usize, event: &HaEvent) {
        self.note(at, format_args!("{event:?}"));
        match event {
            HaEvent::TakesOver => self.counters.hit("cluster.failover"),
            HaEvent::HandsOver => self.counters.hit("cluster.hand_over"),
            _ => {}
        }
    }
}
