// SPDX-License-Identifier: Apache-2.0
//! The links between the brokers: one at a time between any two, with delays, partitions, resets and closes.

use std::fmt;

use hind_ha::input::Input;
use hind_ha::pair::HaEvent;
use hind_ha::peer::{LinkId, Loss, Message, PeerEvent, PeerRequest};

use super::layout::{MACHINES_MAX, machine_at};
use super::machine::Machine;
use super::{World, WorldEvent, clocks};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;
use crate::simulator::planted::{self, Planted};

/// The timeout for probing an address.
const PROBE_TIMEOUT: u64 = 500 * MILLISECOND;
/// The longest time that a message takes without a partition.
const DELAY_MAX: u64 = 200_000;

/// The network between the machines.
#[derive(Debug, Default)]
pub(super) struct PeerNetwork {
    /// A data directory was wiped or restored: its broker may serve beside another one until they meet.
    pub may_fork: bool,
    /// By the sender's number, and then by the receiver's.
    paths: [[Path; MACHINES_MAX]; MACHINES_MAX],
    links: u64,
}

/// One direction between two machines.
#[derive(Clone, Copy, Debug, Default)]
struct Path {
    /// The open link; the same in both directions.
    link: Option<LinkId>,
    /// The time until which traffic is held.
    held_until: u64,
    /// The sender's back-off: it does not dial before this time.
    dials_from: u64,
    /// When the last message and the last heartbeat arrive. Heartbeats overtake long messages.
    last: [u64; 2],
}

impl PeerNetwork {
    /// The open link between two machines.
    pub fn link(&self, one: usize, other: usize) -> Option<LinkId> {
        self.paths[one][other].link
    }

    /// Whether a partition holds traffic, or traffic that it held has not arrived yet.
    pub fn holds_traffic(&self, now: u64) -> bool {
        self.paths.as_flattened().iter().any(|path| {
            let is_late = path.last.iter().any(|at| *at > now + DELAY_MAX);
            path.held_until > now || is_late
        })
    }

    /// Heals all partitions.
    pub fn stop_faults(&mut self) {
        for path in self.paths.as_flattened_mut() {
            path.held_until = 0;
        }
    }

    fn set_link(&mut self, one: usize, other: usize, link: Option<LinkId>) {
        self.paths[one][other].link = link;
        self.paths[other][one].link = link;
    }

    /// The machine at the other end of a machine's link, while that is open.
    fn other_end(&self, from: usize, link: LinkId) -> Option<usize> {
        let mut paths = self.paths[from].iter();
        paths.position(|path| path.link == Some(link))
    }

    fn is_cut(&self, one: usize, other: usize, now: u64) -> bool {
        let (there, back) = (&self.paths[one][other], &self.paths[other][one]);
        there.held_until.max(back.held_until) > now
    }

    /// Whether a new link between two machines comes about now.
    fn connects(&self, one: &Machine, other: &Machine, now: u64) -> bool {
        let reaches = |from: &Machine, to: &Machine| {
            let is_active_primary = from.number == 0 && from.open;
            let is_due = self.paths[from.number][to.number].dials_from <= now;
            !is_active_primary && is_due && to.is_listening()
        };
        one.is_running()
            && other.is_running()
            && self.link(one.number, other.number).is_none()
            && !self.is_cut(one.number, other.number, now)
            && (reaches(one, other) || reaches(other, one))
    }
}

impl World {
    /// Periodically connects the brokers, and offers them other voter sets.
    pub(super) fn connect_peers(&mut self) -> Result<(), Violation> {
        let after = self.random.between(50 * MILLISECOND, 150 * MILLISECOND);
        self.later(after, WorldEvent::Dial);
        let numbers: Vec<_> = self.machines().map(|machine| machine.number).collect();
        for (index, one) in numbers.iter().enumerate() {
            for other in &numbers[index + 1..] {
                self.dial(*one, *other);
            }
        }
        self.propose()
    }

    fn dial(&mut self, one: usize, other: usize) {
        let network = &self.peer_network;
        if !network.connects(self.numbered(one), self.numbered(other), self.now) {
            return;
        }
        // The links of one broker come up in any order.
        if self.layout.has_spares() && self.random.chance(30) {
            return;
        }
        self.peer_network.links += 1;
        let link = LinkId(self.peer_network.links);
        self.peer_network.set_link(one, other, Some(link));
        self.counters.hit("pair.link");
        self.trace.line(
            self.now,
            format_args!("wire"),
            format_args!("{link:?} between node{one} and node{other}"),
        );
        self.send_to_peer(one, other, link, PeerEvent::Opened);
        self.send_to_peer(other, one, link, PeerEvent::Opened);
    }

    /// Sends an event from one machine to another.
    fn send_to_peer(&mut self, from: usize, to: usize, link: LinkId, event: PeerEvent) {
        let is_beat = matches!(
            event,
            PeerEvent::Said(Message::Beat { .. } | Message::Echo { .. })
        );
        if !is_beat {
            self.trace.line(
                self.now,
                format_args!("node{from}"),
                format_args!("→ node{to} {}", summary(&event)),
            );
        }
        let incarnation = self.numbered(to).incarnation;
        let delay = self.random.between(5_000, DELAY_MAX);
        let path = &mut self.peer_network.paths[from][to];
        let last = &mut path.last[usize::from(is_beat)];
        *last = (self.now.max(path.held_until) + delay).max(*last);
        let at = *last;
        self.at(at, WorldEvent::Peer(incarnation, link, Box::new(event)));
    }

    /// Executes a request of the current process concerning a peer.
    pub(super) fn ask_peer(&mut self, request: PeerRequest) {
        let from = self.machine.number;
        let drops_port = self.machine.disk.planted == Some(Planted::TakesClosedPortForDeath);
        match request {
            PeerRequest::Say(_, Message::ClosesPort) if drops_port => {}
            PeerRequest::Say(link, message) => {
                if let Some(to) = self.peer_network.other_end(from, link) {
                    self.send_to_peer(from, to, link, PeerEvent::Said(message));
                }
            }
            PeerRequest::HangUp(link) => {
                if let Some(to) = self.peer_network.other_end(from, link) {
                    self.peer_network.set_link(from, to, None);
                    self.send_to_peer(from, to, link, PeerEvent::Lost(Loss::Closed));
                }
            }
            PeerRequest::Probe(link, address) => self.probe(link, &address),
            PeerRequest::CheckNetwork(_) => unreachable!("no simulated broker has a network check"),
        }
    }

    /// Probes whether a process listens at an address.
    fn probe(&mut self, link: LinkId, address: &str) {
        let other = self.numbered(machine_at(address).expect("only brokers are probed"));
        let is_cut = (self.peer_network).is_cut(self.machine.number, other.number, self.now);
        let answers = !is_cut && other.answers_from <= self.now;
        let refused = answers && !other.is_listening();
        if refused && other.process.is_some() {
            self.counters.hit("port.refuses_probe");
        }
        let after = match answers {
            true => self.random.between(10_000, 400_000),
            false => PROBE_TIMEOUT,
        };
        let event = Box::new(PeerEvent::Probed { refused });
        self.later(
            after,
            WorldEvent::Peer(self.machine.incarnation, link, event),
        );
    }

    /// The current process has ended. Its operating system closes the links, unless it lost power.
    pub(super) fn leave_peers(&mut self, crash: Crash, back_after: u64) {
        let from = self.machine.number;
        for to in 0..self.layout.machines {
            let link = self.peer_network.link(from, to);
            self.peer_network.set_link(from, to, None);
            if let (Some(link), Crash::Kill) = (link, crash) {
                self.send_to_peer(from, to, link, PeerEvent::Lost(Loss::Closed));
            }
        }
        if crash == Crash::PowerLoss {
            self.machine.answers_from = self.now + back_after / 2;
        }
    }

    /// Delivers an event from a peer.
    pub(super) fn peer(&mut self, link: LinkId, mut event: PeerEvent) -> Result<(), Violation> {
        let now = clocks(self);
        let Some(process) = &mut self.machine.process else {
            return Ok(());
        };
        let forged = match (&mut event, process.node().identity(), process.planted) {
            (
                PeerEvent::Said(Message::Hello(hello)),
                Some(state),
                Some(Planted::ElectsReplacedReplica),
            ) => planted::pass_for_last_peer(hello, state),
            _ => None,
        };
        for event in std::iter::once(event).chain(forged.map(PeerEvent::Said)) {
            process.input(now, Input::Peer(link, event));
        }
        self.execute_actions()
    }

    /// Nothing gets through between one machine and some others for a while, one way or both.
    pub(super) fn partition(&mut self) {
        let asks = self.layout.isolation.is_none() || self.arbiter.is_cluster;
        if asks && self.random.chance(50) {
            return self.inject_arbiter_fault();
        }
        let until = self.now + self.random.between(5, 6_000) * MILLISECOND;
        let ways = [(true, true), (true, false), (false, true)];
        let (outgoing, incoming) = self.random.pick(&ways);
        let (one, others) = match self.layout.has_spares() {
            true => (
                self.machine.number,
                self.layout.some_machines(&mut self.random),
            ),
            false => (0, vec![1]),
        };
        for other in others {
            for (from, to, is_held) in [(one, other, outgoing), (other, one, incoming)] {
                if is_held {
                    self.peer_network.paths[from][to].held_until = until;
                }
            }
        }
        self.counters.hit("pair.cut");
    }

    /// Resets a link of the current machine, mostly that between the active broker and its replica. Both ends back off
    /// before they dial again, and the current process may be killed meanwhile.
    pub(super) fn reset_peer_link(&mut self) {
        let one = self.machine.number;
        let peer = self.others.iter().find(|other| !other.is_spare());
        let other = match peer {
            Some(peer) if self.random.chance(75) => peer.number,
            _ => self.others[self.random.index(self.others.len())].number,
        };
        let Some(link) = self.peer_network.link(one, other) else {
            return;
        };
        self.counters.hit("pair.reset");
        self.peer_network.set_link(one, other, None);
        let until = self.now + self.random.between(0, 2_000) * MILLISECOND;
        for (from, to) in [(one, other), (other, one)] {
            self.peer_network.paths[from][to].dials_from = until;
            self.send_to_peer(from, to, link, PeerEvent::Lost(Loss::Closed));
        }
        if self.random.chance(50) {
            let after = self.random.between(0, 300 * MILLISECOND);
            self.later(
                after,
                WorldEvent::Crash(self.machine.incarnation, Crash::Kill),
            );
        }
    }

    /// Counts, traces and checks an HA event of the current process.
    pub(super) fn on_ha_event(&mut self, event: &HaEvent) -> Result<(), Violation> {
        self.machine.hands_over = match event {
            HaEvent::HandsOver => true,
            HaEvent::ReplicaLost { .. } | HaEvent::ReplicaStepsOut => false,
            _ => self.machine.hands_over,
        };
        // The broker disconnects its clients.
        self.machine.ending |= matches!(event, HaEvent::GivesWay { .. } | HaEvent::MayNotServe);
        self.counters.hit(match event {
            HaEvent::InSync => "pair.in_sync",
            HaEvent::ReplicaLost { .. } => "pair.replica_lost",
            HaEvent::ServesAlone { .. } => "pair.serves_alone",
            HaEvent::TakesOver => "pair.takes_over",
            HaEvent::MayNotTakeOver => "pair.may_not_take_over",
            HaEvent::HandsOver => "pair.hands_over",
            HaEvent::GivesWay { .. } => "pair.gives_way",
            HaEvent::SetAside { .. } => "pair.set_aside",
            HaEvent::WaitsForPeer { .. } => "pair.waits",
            HaEvent::TookOver(_) => "pair.merged",
            HaEvent::Votes { .. } => "pair.votes",
            HaEvent::WaitsAsSpare => "set.waits_as_spare",
            HaEvent::SpareJoins(_) => "set.spare_joins",
            HaEvent::ReplicaStepsOut => "set.replica_steps_out",
            _ => "pair.other",
        });
        let number = self.machine.number;
        self.trace.line(
            self.now,
            format_args!("node{number}"),
            format_args!("{event:?}"),
        );
        match event {
            HaEvent::Integrity(event) => self.integrity(event),
            _ => Ok(()),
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
