// SPDX-License-Identifier: Apache-2.0
//! The replication link between the two machines of a pair: one link at a time, with delays, partitions and closes.

use std::fmt;
use std::sync::Arc;

use hind_ha::input::Input;
use hind_ha::pair::{HaEvent, PairSettings};
use hind_ha::peer::{LinkId, Loss, Message, PeerEvent, PeerRequest};
use hind_ha::policy::{ArbiterLoss, IsolationPolicy, MergePolicy};

use super::machine::Machine;
use super::{World, WorldEvent, clocks};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;

/// The timeout for probing an address.
const PROBE_TIMEOUT: u64 = 500 * MILLISECOND;

/// The network between the machines of a pair, and the pair's HA options.
#[derive(Debug)]
pub(super) struct PeerNetwork {
    /// The backup hands back to the primary when that has returned.
    pub failback: bool,
    /// `None`: they ask an arbiter.
    pub isolation: Option<IsolationPolicy>,
    /// A data directory was wiped or restored: its broker may serve beside the other one until they meet.
    pub may_fork: bool,
    link: Option<LinkId>,
    links: u64,
    /// For each machine, the time until which its outgoing traffic is held.
    pub held_until: [u64; 2],
    /// For each machine, when its last message and its last heartbeat arrive. Heartbeats overtake long messages.
    last: [[u64; 2]; 2],
}

impl Default for PeerNetwork {
    fn default() -> Self {
        Self {
            failback: false,
            isolation: Some(IsolationPolicy::Safe),
            may_fork: false,
            link: None,
            links: 0,
            held_until: [0; 2],
            last: [[0; 2]; 2],
        }
    }
}

/// The HA settings of one broker of a pair.
pub(super) fn settings(number: usize, peer_network: &PeerNetwork) -> PairSettings {
    let address = |number: usize| Arc::from(format!("machine{number}:61616"));
    PairSettings {
        primary: number == 0,
        coordination: None,
        group: Arc::from(""),
        address: address(number),
        peer_address: Some(address(1 - number)),
        allow_failback: peer_network.failback,
        saved_max: Some(2),
        isolation: peer_network.isolation,
        arbiter_loss: ArbiterLoss::Stop,
        merge: MergePolicy::Auto,
    }
}

impl World {
    /// Periodically connects the pair, and offers it other voter sets.
    pub(super) fn connect_peers(&mut self) -> Result<(), Violation> {
        self.dial();
        self.propose()
    }

    fn dial(&mut self) {
        let after = self.random.between(50 * MILLISECOND, 150 * MILLISECOND);
        self.later(after, WorldEvent::Dial);
        let Some(other) = &self.other else { return };
        let answers = |machine: &Machine| machine.process.is_some() && machine.suspended.is_none();
        let both = answers(&self.machine) && answers(other);
        if !both || self.peer_network.link.is_some() || self.is_cut() {
            return;
        }
        self.peer_network.links += 1;
        let link = LinkId(self.peer_network.links);
        self.peer_network.link = Some(link);
        self.counters.hit("pair.link");
        self.trace
            .line(self.now, format_args!("wire"), format_args!("{link:?}"));
        for _ in 0..2 {
            self.send_to_peer(link, PeerEvent::Opened);
            self.switch_machine();
        }
    }

    fn is_cut(&self) -> bool {
        self.peer_network
            .held_until
            .iter()
            .any(|until| *until > self.now)
    }

    /// Sends an event from the current machine to the other one.
    fn send_to_peer(&mut self, link: LinkId, event: PeerEvent) {
        let Some(other) = &self.other else { return };
        let from = self.machine.number;
        let is_beat = matches!(
            event,
            PeerEvent::Said(Message::Beat { .. } | Message::Echo { .. })
        );
        if !is_beat {
            self.trace.line(
                self.now,
                format_args!("node{from}"),
                format_args!("{}", summary(&event)),
            );
        }
        let incarnation = other.incarnation;
        let delay = self.random.between(5_000, 200_000);
        let at = (self.now + delay)
            .max(self.peer_network.held_until[from] + delay)
            .max(self.peer_network.last[from][usize::from(is_beat)]);
        self.peer_network.last[from][usize::from(is_beat)] = at;
        self.at(at, WorldEvent::Peer(incarnation, link, Box::new(event)));
    }

    /// Executes a request of the current process concerning its peer.
    pub(super) fn ask_peer(&mut self, request: PeerRequest) {
        match request {
            PeerRequest::Say(link, message) if self.peer_network.link == Some(link) => {
                self.send_to_peer(link, PeerEvent::Said(message));
            }
            PeerRequest::HangUp(link) if self.peer_network.link == Some(link) => {
                self.peer_network.link = None;
                self.send_to_peer(link, PeerEvent::Lost(Loss::Closed));
            }
            PeerRequest::Say(..) | PeerRequest::HangUp(_) => {}
            PeerRequest::Probe(link, _) => self.probe(link),
            PeerRequest::CheckNetwork(_) => unreachable!("no simulated broker has a network check"),
        }
    }

    /// Probes whether a process listens on the other machine.
    fn probe(&mut self, link: LinkId) {
        let Some(other) = &self.other else { return };
        let answers = !self.is_cut() && other.answers_from <= self.now;
        let refused = answers && other.process.is_none();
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

    /// The current process has ended. Its operating system closes the link, unless it lost power.
    pub(super) fn leave_peer(&mut self, crash: Crash, back_after: u64) {
        if self.other.is_none() {
            return;
        }
        let link = self.peer_network.link.take();
        match crash {
            Crash::Kill => {
                if let Some(link) = link {
                    self.send_to_peer(link, PeerEvent::Lost(Loss::Closed));
                }
            }
            Crash::PowerLoss => self.machine.answers_from = self.now + back_after / 2,
        }
    }

    /// Delivers an event from the peer.
    pub(super) fn peer(&mut self, link: LinkId, event: PeerEvent) -> Result<(), Violation> {
        let now = clocks(self);
        match &mut self.machine.process {
            Some(process) => {
                process.input(now, Input::Peer(link, event));
                self.execute_actions()
            }
            None => Ok(()),
        }
    }

    /// Nothing gets through for a while, one way or both.
    pub(super) fn partition(&mut self) {
        let asks = self.peer_network.isolation.is_none() || self.arbiter.is_cluster;
        if asks && self.random.chance(50) {
            return self.inject_arbiter_fault();
        }
        let until = self.now + self.random.between(5, 6_000) * MILLISECOND;
        let ways = self
            .random
            .pick(&[[true, true], [true, false], [false, true]]);
        for (held, is_held) in self.peer_network.held_until.iter_mut().zip(ways) {
            if is_held {
                *held = until;
            }
        }
        self.counters.hit("pair.cut");
    }

    /// Counts, traces and checks an HA event of the current process.
    pub(super) fn on_ha_event(&mut self, event: &HaEvent) -> Result<(), Violation> {
        self.machine.hands_over = match event {
            HaEvent::HandsOver => true,
            HaEvent::ReplicaLost { .. } => false,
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
                "→ {} bytes of records",
                records.iter().map(bytes::Bytes::len).sum::<usize>()
            )
        }
        PeerEvent::Said(Message::File(file, _)) => write!(f, "→ about {file:?}"),
        event => write!(f, "→ {event:?}"),
    })
}
