// SPDX-License-Identifier: Apache-2.0
//! The machines of a run: one, or the two of a replicated pair.
//!
//! The rest of the world deals with the one that is *on stage*. Whatever happens to a machine brings it on stage first, and
//! between two things that happen the one that serves stands there, if any does.

use std::collections::VecDeque;

use hind_engine::storage::request::Segment;
use hind_ha::policy::IsolationPolicy;

use super::{Happening, World};
use crate::simulator::counters::Counters;
use crate::simulator::disk::{Crash, Disk};
use crate::simulator::network::LinkId;
use crate::simulator::node::Process;

/// With so much added a seed has the same clients and limits, and a replicated pair to serve them; with three times as much
/// a pair of the isolation policy `safe-standby`, with twice as much one of `available`, if all clients speak STOMP, with
/// four times as much one that asks an arbiter, and with five times as much one on which the brokers of its cluster vote.
pub const PAIRS: u64 = 10_000_000;

/// Up to here seeds have clients of STOMP only: what others may count on when two brokers serve is not written down here.
pub(super) const ALL_STOMP: u64 = 2_000_000;

/// Who goes on when the two machines of a seed cannot see each other, `None` for whoever an arbiter names; nothing at all:
/// there is one machine.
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
    /// Which one; the first is that of the primary.
    pub number: usize,
    pub disk: Disk,
    pub process: Option<Process>,
    /// No two processes of a run have the same.
    pub incarnation: u64,
    /// The broker accepts clients.
    pub open: bool,
    /// The broker has been told to stop, its disk has failed, or another one serves in its place.
    pub ending: bool,
    /// It hands over to its peer, and may be too late for a client that comes.
    pub hands_over: bool,
    /// When the process asked to be woken.
    pub wake: Option<u64>,
    /// What waits for a suspended process to go on; `None`: it is not suspended.
    pub suspended: Option<VecDeque<Happening>>,
    /// The process is killed after so many more deeds.
    pub deeds_left: Option<(u64, Crash)>,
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
    /// Since when its system answers, be there a broker or not.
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
            deeds_left: None,
            crash_while_writing: false,
            flip_next: false,
            flipped: None,
            intact: None,
            old_copy: None,
            fold_due: false,
            answers_from: 0,
        })
    }

    /// Whether its clients are to go.
    pub fn sends_away(&self) -> bool {
        self.ending || self.hands_over
    }

    /// Nothing goes wrong here any more.
    pub fn come_to_rest(&mut self) {
        self.disk.armed.disarm();
        self.deeds_left = None;
        self.crash_while_writing = false;
        self.flip_next = false;
    }
}

impl World {
    /// All machines, the one on stage first.
    pub(super) fn machines(&mut self) -> impl Iterator<Item = &mut Machine> {
        let other = self.other.as_deref_mut();
        std::iter::once(&mut *self.machine).chain(other)
    }

    /// Changes the one on stage for the other one, if there is one.
    pub(super) fn turn(&mut self) {
        if let Some(other) = &mut self.other {
            std::mem::swap(&mut self.machine, other);
        }
    }

    /// Brings the machine on stage to which this happens.
    pub(super) fn bring_on(&mut self, happening: &Happening) {
        let Some(other) = &self.other else { return };
        let concerns_other = match happening {
            Happening::Accept(link) | Happening::Arrive(link, ..) | Happening::Closed(link, _) => {
                self.links.get(link).map(|link| link.machine) == Some(other.number)
            }
            Happening::Disk(incarnation)
            | Happening::Bulk(incarnation)
            | Happening::Wake(incarnation)
            | Happening::Crash(incarnation, _)
            | Happening::Resume(incarnation)
            | Happening::Room(incarnation)
            | Happening::Answer(incarnation, ..)
            | Happening::Reply(incarnation, ..)
            | Happening::Peer(incarnation, ..) => other.incarnation == *incarnation,
            Happening::Restart(number) => other.number == *number,
            Happening::Act(_) | Happening::Question(..) | Happening::Dial => false,
        };
        if concerns_other {
            self.turn();
        }
    }

    /// Both halves of a pair serve, and clients come to either.
    pub(super) fn both_serve(&self) -> bool {
        let other = self.other.as_ref();
        self.machine.open && other.is_some_and(|other| other.open && !other.sends_away())
    }

    /// Brings the one on stage that a client is connected to, or that it comes to.
    pub(super) fn face(&mut self, link: Option<LinkId>) {
        if !self.both_serve() {
            return;
        }
        let number = self.machine.number;
        let link = link.and_then(|link| self.links.get(&link));
        if link.map_or_else(|| self.random.chance(50), |link| link.machine != number) {
            self.turn();
        }
    }

    /// Brings the one on stage that serves.
    pub(super) fn face_clients(&mut self) {
        if !self.machine.open && self.other.as_ref().is_some_and(|other| other.open) {
            self.turn();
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

    /// What the disks have met so far.
    pub(super) fn hits(&mut self) -> Counters {
        let mut hits = Counters::default();
        for machine in self.machines() {
            hits.merge(&machine.disk.armed.hits);
        }
        hits
    }
}
