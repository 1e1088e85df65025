// SPDX-License-Identifier: Apache-2.0
//! The fault injector: what can happen to machines, disks and networks, in any run.

use super::{Deployment, HostEvent, Hosts};
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;
use crate::simulator::disk::exhaustion::RequestKind;
use crate::simulator::disk::fault::Fault;
use crate::simulator::disk::loss::Loss;
use crate::simulator::feature::Feature::{self, *};

impl<D: Deployment> Hosts<D> {
    /// Injects a fault at a machine. The fault lasts `duration` nanoseconds; if it ends the process, the broker is down for that long.
    /// A crash waits for a few more actions of the process, and a disk fault for a request that it can hit.
    ///
    /// # Panics
    /// If the feature is no fault.
    pub fn inject(&mut self, fault: Feature, at: usize, duration: u64) {
        self.note(at, format_args!("is hit by {fault:?} for {duration} ns"));
        if matches!(
            fault,
            Kill | PowerLoss | Stop | DiskErrors | Exhaustion | BitRot
        ) {
            self.machines[at].downtime = duration;
        }
        let (node, until) = (self.machines[at].broker.node, self.now + duration);
        let others = (0..self.machines.len()).filter(|it| *it != at);
        let paths = others.flat_map(|it| [(at, it), (it, at)]);
        match fault {
            Kill => self.crash_soon(at, Crash::Kill),
            PowerLoss => self.crash_soon(at, Crash::PowerLoss),
            Stop => self.stop(at),
            Suspend => self.suspend(at, until),
            Reset => {
                paths.for_each(|(from, to)| self.reset_links(from, to));
                self.reset_peer_link(at, until);
            }
            Partition | SplitBrain => {
                self.counters.hit("pair.cut");
                for (from, to) in paths {
                    let is_held = match fault {
                        Partition => self.random.chance(70),
                        _ => self.machines[from].broker.node == self.machines[to].broker.node,
                    };
                    if is_held {
                        self.hold(from, to, until);
                    }
                }
                if self.layout.shares_stores() && self.random.chance(70) {
                    self.cut_from_store(at, until);
                }
            }
            Witness => self.disturb_voter(node, until),
            SlowDisk => self.arm(at, Fault::Slow),
            Stalls => self.stall_disk(at, until),
            FullDisk => self.fill_disk(at, until),
            DiskErrors => {
                let error = self.random.pick(&Fault::ERRORS);
                self.arm(at, error);
            }
            Exhaustion => {
                // Many kinds of request are rare, so one alone would seldom be hit.
                for _ in 0..3 {
                    let (kind, _) = self.random.pick(&RequestKind::ALL);
                    let resource = kind.resource(&mut self.random);
                    self.arm(at, Fault::Exhausted(resource, kind));
                }
            }
            Outages => {
                let outage = self.random.pick(&Fault::OUTAGES);
                self.arm(at, outage);
            }
            BitRot => self.arm(at, Fault::BitFlip),
            LostFiles => self.lose_files(at, &Loss::OF_FILES, duration),
            _ => panic!("{fault:?} is no fault"),
        }
    }

    /// Calls off the faults that have not happened yet, resumes processes, frees the disks that a fault has filled and reconnects voters.
    /// A partition and a downtime that have begun last as long as they were to.
    pub fn stop_faults(&mut self) {
        self.events
            .retain(|_, it| !matches!(it, HostEvent::Crash(..)));
        self.steady_voters();
        for at in 0..self.machines.len() {
            let machine = &mut self.machines[at];
            machine.disk.armed.disarm();
            machine.disk.bulk.end_outage();
            (machine.actions_left, machine.downtime) = (None, MILLISECOND);
            (machine.damage.tears_next, machine.damage.flips_next) = (false, false);
            machine.resumes_at = self.now;
            self.later(0, HostEvent::Resume(self.incarnation(at)));
            self.free_disk(at, u64::MAX);
            self.compare_with_journal(at);
        }
    }

    /// Prepares one particular disk fault. If only a starting broker can meet it, the process crashes first.
    pub fn arm(&mut self, at: usize, fault: Fault) {
        self.note(at, format_args!("awaits {fault:?}"));
        let machine = &mut self.machines[at];
        match fault {
            Fault::Torn => machine.damage.tears_next = true,
            Fault::BitFlip => {
                machine.damage.flips_next = true;
                machine.actions_left = Some((0, Crash::PowerLoss));
            }
            Fault::FailedRead => {
                machine.disk.armed.arm(fault);
                machine.actions_left = Some((0, Crash::Kill));
            }
            // Many of these, armed while the broker is down, would end each of its next processes.
            Fault::FailedSync if machine.disk.armed.count(fault) >= 8 => {}
            _ => machine.disk.armed.arm(fault),
        }
    }

    /// Ends the present process of a machine after some nanoseconds.
    pub fn crash_after(&mut self, at: usize, crash: Crash, after: u64) {
        self.later(after, HostEvent::Crash(self.incarnation(at), crash));
    }

    fn crash_soon(&mut self, at: usize, crash: Crash) {
        let most = self.random.pick(&[12, 12, 60]);
        self.machines[at].actions_left = Some((self.random.below(most), crash));
    }

    fn suspend(&mut self, at: usize, until: u64) {
        let machine = &mut self.machines[at];
        if machine.is_running() {
            (machine.suspended, machine.resumes_at) = (Some([].into()), until);
            self.counters.hit("mishap.pause");
            self.at(until, HostEvent::Resume(self.incarnation(at)));
        }
    }

    fn fill_disk(&mut self, at: usize, until: u64) {
        let machine = &mut self.machines[at];
        machine.full_until = machine.full_until.max(Some(until));
        machine.disk.armed.hit(Fault::NearlyFull);
        self.at(until, HostEvent::Room(at));
        self.set_disk_full(at, true);
    }

    /// Frees a disk that a fault has filled, if that fault ends by this time.
    pub(super) fn free_disk(&mut self, at: usize, by: u64) {
        if self.machines[at]
            .full_until
            .take_if(|it| *it <= by)
            .is_some()
        {
            self.set_disk_full(at, false);
        }
    }
}
