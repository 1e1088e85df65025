// SPDX-License-Identifier: Apache-2.0
//! The machines of a run: one, or the two of a replicated pair.
//!
//! Most methods of [`World`] act on the *current* machine. Each event first makes its machine the current one. Between
//! events, the current machine is the active one, if there is one.

use std::collections::VecDeque;

use hind_engine::storage::request::Segment;
use hind_ha::policy::IsolationPolicy;

use super::{World, WorldEvent};
use crate::simulator::counters::Counters;
use crate::simulator::disk::{Crash, Disk};
use crate::simulator::network::LinkId;
use crate::simulator::node::Process;

/// The offset between the seeds of one workload in different topologies. `seed / PAIRS` selects: 0 a single broker, 1 a
/// pair with the isolation policy `safe`, 2 one with `available` (if all clients use STOMP), 3 one with `safe-standby`,
/// 4 one with an arbiter, and 5 one on which its cluster votes.
pub const PAIRS: u64 = 10_000_000;

/// Seeds below this have only STOMP clients. The model does not define what other clients may rely on in a split brain.
pub(super) const ALL_STOMP: u64 = 2_000_000;

/// The isolation policy of the seed's pair, `Some(None)` for a pair with an arbiter, and `None` for a single broker.
pub(super) fn pair_of(seed: u64) -> Option<Option<IsolationPolicy>> {
    match seed / PAIRS % 6 {
        1 | 5 => Some(Some(IsolationPolicy::Safe)),
        2 if seed % PAIRS < ALL_STOMP => Some(Some(IsolationPolicy::Available)),
        3 => Some(Some(IsolationPolicy::SafeStandby)),
        4 => Some(None),
        _ => None,
    }
}

/// Whether the other brokers of the cluster vote, which come and go.
pub(super) fn has_cluster(seed: u64) -> bool {
    seed / PAIRS % 6 == 5
}

/// A machine with its disk, and the broker's process on it.
#[derive(Debug)]
pub(super) struct Machine {
    /// Its index; the primary's is 0.
    pub number: usize,
    pub disk: Disk,
    pub process: Option<Process>,
    /// Identifies its process; unique within the run.
    pub incarnation: u64,
    /// The broker accepts clients.
    pub open: bool,
    /// The broker has been told to stop, its disk has failed, or another one serves in its place.
    pub ending: bool,
    /// It hands over to its peer, and may be too late for a client that comes.
    pub hands_over: bool,
    /// When the process asked to be woken.
    pub wake: Option<u64>,
    /// The events queued for a suspended process; `None`: it is not suspended.
    pub suspended: Option<VecDeque<WorldEvent>>,
    /// The process crashes after this many more actions.
    pub actions_left: Option<(u64, Crash)>,
    /// The power goes when the disk next writes.
    pub crash_while_writing: bool,
    /// A bit to be flipped while the broker is down.
    pub flip_next: bool,
    /// The bit that is flipped.
    pub flipped: Option<(Segment, usize, u8)>,
    /// The disk as it was before it lost files, once it has.
    pub intact: Option<Disk>,
    /// The disk at the broker's first crash, in a run that loses files.
    pub old_copy: Option<Disk>,
    /// Compare what is live with the log at the next chance.
    pub fold_due: bool,
    /// The time from which its operating system answers probes, with or without a broker.
    pub answers_from: u64,
}

impl Machine {
    /// One that has not been started.
    pub fn new(number: usize, disk: Disk) -> Box<Self> {
        Box::new(Self {
            number,
            disk,
            process: None,
            incarnation: 0,
            open: false,
            ending: false,
            hands_over: false,
            wake: None,
            suspended: None,
            actions_left: None,
            crash_while_writing: false,
            flip_next: false,
            flipped: None,
            intact: None,
            old_copy: None,
            fold_due: false,
            answers_from: 0,
        })
    }

    /// Whether the broker may disconnect its clients.
    pub fn may_disconnect_clients(&self) -> bool {
        self.ending || self.hands_over
    }

    /// Cancels all pending faults.
    pub fn stop_faults(&mut self) {
        self.disk.armed.disarm();
        self.actions_left = None;
        self.crash_while_writing = false;
        self.flip_next = false;
    }
}

impl World {
    /// All machines, the current one first.
    pub(super) fn machines(&mut self) -> impl Iterator<Item = &mut Machine> {
        let other = self.other.as_deref_mut();
        std::iter::once(&mut *self.machine).chain(other)
    }

    /// Makes the other machine the current one, if there is one.
    pub(super) fn switch_machine(&mut self) {
        if let Some(other) = &mut self.other {
            std::mem::swap(&mut self.machine, other);
        }
    }

    /// Makes the machine that an event concerns the current one.
    pub(super) fn select_machine(&mut self, event: &WorldEvent) {
        let Some(other) = &self.other else { return };
        let concerns_other = match event {
            WorldEvent::Accept(link)
            | WorldEvent::Arrive(link, ..)
            | WorldEvent::Closed(link, _) => {
                self.links.get(link).map(|link| link.machine) == Some(other.number)
            }
            WorldEvent::Disk(incarnation)
            | WorldEvent::Bulk(incarnation)
            | WorldEvent::Wake(incarnation)
            | WorldEvent::Crash(incarnation, _)
            | WorldEvent::Resume(incarnation)
            | WorldEvent::Room(incarnation)
            | WorldEvent::Answer(incarnation, ..)
            | WorldEvent::Reply(incarnation, ..)
            | WorldEvent::Peer(incarnation, ..) => other.incarnation == *incarnation,
            WorldEvent::Restart(number) => other.number == *number,
            WorldEvent::ClientStep(_) | WorldEvent::Question(..) | WorldEvent::Dial => false,
        };
        if concerns_other {
            self.switch_machine();
        }
    }

    /// Whether both brokers of a pair are active, so that clients may connect to either.
    pub(super) fn both_serve(&self) -> bool {
        let other = self.other.as_ref();
        self.machine.open
            && other.is_some_and(|other| other.open && !other.may_disconnect_clients())
    }

    /// In a split brain, makes the machine of this link the current one, or a random one if there is no link.
    pub(super) fn select_machine_of(&mut self, link: Option<LinkId>) {
        if !self.both_serve() {
            return;
        }
        let number = self.machine.number;
        let link = link.and_then(|link| self.links.get(&link));
        if link.map_or_else(|| self.random.chance(50), |link| link.machine != number) {
            self.switch_machine();
        }
    }

    /// Makes the active machine the current one.
    pub(super) fn select_active_machine(&mut self) {
        if !self.machine.open && self.other.as_ref().is_some_and(|other| other.open) {
            self.switch_machine();
        }
    }

    /// A link is broken: its broker does not read any more of it.
    pub(super) fn forget_unread(&mut self, id: LinkId) {
        let number = self.links.get(&id).map(|link| link.machine);
        let mut machines = self.machines();
        let machine = machines.find(|machine| number == Some(machine.number));
        if let Some(process) = machine.and_then(|machine| machine.process.as_mut()) {
            process.forget_unread(id);
        }
    }

    /// The disk faults that have occurred so far.
    pub(super) fn hits(&mut self) -> Counters {
        let mut hits = Counters::default();
        for machine in self.machines() {
            hits.merge(&machine.disk.armed.hits);
        }
        hits
    }
}
