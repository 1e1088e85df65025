// SPDX-License-Identifier: Apache-2.0
//! The machines of a run: one, the two of a replicated pair, or those of a pair with spares.
//!
//! Most methods of [`World`] act on the *current* machine. Each event first makes its machine the current one. Between
//! events, the current machine is the active one, if there is one.

use std::collections::VecDeque;

use hind_engine::storage::request::Segment;
use hind_ha::Node;
use hind_ha::pair::{Progress, Role};

use super::{World, WorldEvent};
use crate::simulator::check::two_disks::Positions;
use crate::simulator::counters::Counters;
use crate::simulator::disk::{Crash, Disk};
use crate::simulator::network::LinkId;
use crate::simulator::node::Process;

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
    /// It was handing over when a third broker became active, and goes on with its clients' commands if that fails.
    pub is_overtaken: bool,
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
    /// For the check of `min-in-sync` 2.
    pub positions: Positions,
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
            is_overtaken: false,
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
            positions: Positions::default(),
        })
    }

    /// Whether the broker may disconnect its clients.
    pub fn may_disconnect_clients(&self) -> bool {
        self.ending || self.hands_over
    }

    /// Whether the broker serves, and has no reason to disconnect its clients.
    pub fn keeps_clients(&self) -> bool {
        self.open && !self.may_disconnect_clients()
    }

    /// Whether its process runs and is not suspended.
    pub fn is_running(&self) -> bool {
        self.process.is_some() && self.suspended.is_none()
    }

    /// Whether its broker's port accepts connections.
    pub fn is_listening(&self) -> bool {
        self.process.as_ref().is_some_and(Process::is_listening)
    }

    /// The role of its broker, if that runs and is replicated.
    pub fn role(&self) -> Option<&Role> {
        self.process.as_ref()?.node().role()
    }

    /// Whether its broker is active and has a replica in sync.
    pub fn has_replica(&self) -> bool {
        matches!(self.role(), Some(Role::Active(active)) if active.progress == Progress::In)
    }

    /// Whether its broker is a replica that is counted in.
    pub fn is_replica(&self) -> bool {
        matches!(self.role(), Some(Role::Replica { counted: true }))
    }

    /// Whether its broker waits as a spare: it has a link to the active one, and stays idle.
    pub fn is_spare(&self) -> bool {
        let node = self.process.as_ref().map(Process::node);
        matches!(self.role(), Some(Role::Idle)) && node.and_then(Node::served_elsewhere).is_some()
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
    pub(super) fn machines(&self) -> impl Iterator<Item = &Machine> + Clone {
        let all = std::iter::once(&self.machine).chain(&self.others);
        all.map(|machine| &**machine)
    }

    /// The same, to change them.
    pub(super) fn machines_mut(&mut self) -> impl Iterator<Item = &mut Machine> {
        let all = std::iter::once(&mut self.machine).chain(&mut self.others);
        all.map(|machine| &mut **machine)
    }

    /// The machine of this number.
    pub(super) fn numbered(&self, number: usize) -> &Machine {
        let found = self.machines().find(|machine| machine.number == number);
        found.expect("the run has that machine")
    }

    /// Makes the first other machine that is `wanted` the current one, if there is one.
    pub(super) fn switch_to(&mut self, wanted: impl Fn(&Machine) -> bool) {
        if let Some(other) = self.others.iter_mut().find(|other| wanted(other)) {
            std::mem::swap(&mut self.machine, other);
        }
    }

    /// Makes a random machine the current one.
    pub(super) fn select_random_machine(&mut self) {
        if self.layout.has_spares() {
            let number = self.random.index(self.layout.machines);
            self.switch_to(|other| other.number == number);
        } else if self.layout.is_replicated() && self.random.chance(50) {
            self.switch_to(|_| true);
        }
    }

    /// Makes the machine that an event concerns the current one.
    pub(super) fn select_machine(&mut self, event: &WorldEvent) {
        match event {
            WorldEvent::Accept(link)
            | WorldEvent::Arrive(link, ..)
            | WorldEvent::Closed(link, _) => {
                let number = self.links.get(link).map(|link| link.machine);
                self.switch_to(|other| Some(other.number) == number);
            }
            WorldEvent::Disk(incarnation)
            | WorldEvent::Bulk(incarnation)
            | WorldEvent::Wake(incarnation)
            | WorldEvent::Crash(incarnation, _)
            | WorldEvent::Resume(incarnation)
            | WorldEvent::Room(incarnation)
            | WorldEvent::Answer(incarnation, ..)
            | WorldEvent::Reply(incarnation, ..)
            | WorldEvent::Peer(incarnation, ..) => {
                self.switch_to(|other| other.incarnation == *incarnation);
            }
            WorldEvent::Restart(number) => self.switch_to(|other| other.number == *number),
            WorldEvent::ClientStep(_) | WorldEvent::Question(..) | WorldEvent::Dial => {}
        }
    }

    /// Whether another broker is active beside the current one, so that clients may connect to either.
    pub(super) fn several_serve(&self) -> bool {
        self.machine.open && self.others.iter().any(|other| other.keeps_clients())
    }

    /// In a split brain, makes the machine of this link the current one, or a random active one if there is no link.
    pub(super) fn select_machine_of(&mut self, link: Option<LinkId>) {
        if !self.several_serve() {
            return;
        }
        let link = link.and_then(|link| self.links.get(&link));
        match link.map(|link| link.machine) {
            Some(number) => self.switch_to(|other| other.number == number),
            None if self.random.chance(50) => self.switch_to(Machine::keeps_clients),
            None => {}
        }
    }

    /// Makes the active machine the current one.
    pub(super) fn select_active_machine(&mut self) {
        if !self.machine.open {
            self.switch_to(|other| other.open);
        }
    }

    /// Whether one broker is active, one is its replica and in sync, and the others wait as its spares.
    pub(super) fn is_settled(&self) -> bool {
        let Some(active) = self.machines().find(|machine| machine.has_replica()) else {
            return false;
        };
        let linked = self.machines().filter(|machine| {
            let link = self.peer_network.link(active.number, machine.number);
            link.is_some() && machine.is_running()
        });
        let replicas = linked.clone().filter(|it| it.is_replica()).count();
        let spares = linked.filter(|it| it.is_spare()).count();
        active.is_running() && replicas == 1 && 2 + spares == self.layout.machines
    }

    /// A link is broken: its broker does not read any more of it.
    pub(super) fn forget_unread(&mut self, id: LinkId) {
        let number = self.links.get(&id).map(|link| link.machine);
        let mut machines = self.machines_mut();
        let machine = machines.find(|machine| number == Some(machine.number));
        if let Some(process) = machine.and_then(|machine| machine.process.as_mut()) {
            process.forget_unread(id);
        }
    }

    /// The disk faults that have occurred so far.
    pub(super) fn hits(&self) -> Counters {
        let mut hits = Counters::default();
        for machine in self.machines() {
            hits.merge(&machine.disk.armed.hits);
        }
        hits
    }
}
