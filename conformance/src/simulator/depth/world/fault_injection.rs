// SPDX-License-Identifier: Apache-2.0
//! Injects the faults of the plan.

use std::collections::VecDeque;

use super::process::{DISK_FREE, DISK_NEARLY_FULL};
use super::{CLIENTS, World, WorldEvent, clocks};
use crate::simulator::check::Violation;
use crate::simulator::depth::plan::PlannedFault;
use crate::simulator::disk::Crash;
use crate::simulator::disk::fault::Fault;
use crate::simulator::network::{Direction, LinkId};

impl World {
    /// Injects a fault into a random machine.
    pub(super) fn inject_fault(&mut self, planned: PlannedFault) -> Result<(), Violation> {
        self.trace
            .line(self.now, format_args!("world"), format_args!("{planned:?}"));
        self.select_random_machine();
        let happened = self.inject_here(planned);
        self.select_active_machine();
        happened
    }

    /// Injects a fault into the current machine.
    fn inject_here(&mut self, planned: PlannedFault) -> Result<(), Violation> {
        match planned {
            PlannedFault::Disk(fault) => return self.disk_fault(fault),
            PlannedFault::Kill => {
                self.machine.actions_left = Some((self.random.below(60), Crash::Kill))
            }
            PlannedFault::PowerLoss => {
                self.machine.actions_left = Some((self.random.below(60), Crash::PowerLoss))
            }
            PlannedFault::Stop => return self.stop(),
            PlannedFault::Pause => self.suspend(),
            PlannedFault::Reset => self.lose_link(true),
            PlannedFault::Vanish => self.lose_link(false),
            PlannedFault::Fold => self.machine.fold_due = true,
            PlannedFault::Loss => self.lose_files(),
            PlannedFault::Cut => self.partition(),
            PlannedFault::PeerReset => self.reset_peer_link(),
        }
        Ok(())
    }

    fn disk_fault(&mut self, fault: Fault) -> Result<(), Violation> {
        match fault {
            Fault::Slow
            | Fault::FailedWrite
            | Fault::FailedSync
            | Fault::Full
            | Fault::Exhausted(..)
            | Fault::PageFlipped
            | Fault::PageCut
            | Fault::PageUnreadable
            | Fault::BodyFlipped
            | Fault::BodyCut
            | Fault::BodyGone => self.machine.disk.armed.arm(fault),
            Fault::FailedRead => {
                self.machine.disk.armed.arm(fault);
                self.machine.actions_left = Some((0, Crash::Kill));
            }
            Fault::BitFlip => {
                self.machine.flip_next = true;
                self.machine.actions_left = Some((0, Crash::PowerLoss));
            }
            Fault::Torn => self.machine.crash_while_writing = true,
            Fault::NearlyFull => return self.fill_disk(),
        }
        Ok(())
    }

    /// Reports the disk as nearly full, and as free again a little later.
    fn fill_disk(&mut self) -> Result<(), Violation> {
        let now = clocks(self);
        if let Some(process) = self.machine.process.as_mut().filter(|_| self.machine.open) {
            process.usage(now, DISK_NEARLY_FULL);
            self.machine.disk.armed.hit(Fault::NearlyFull);
            let after = self.random.between(500_000, 5_000_000);
            self.later(after, WorldEvent::Room(self.machine.incarnation));
            self.note_short_disk(true);
            self.execute_actions()?;
        }
        Ok(())
    }

    pub(super) fn free_disk(&mut self, incarnation: u64) -> Result<(), Violation> {
        let now = clocks(self);
        match &mut self.machine.process {
            Some(process) if incarnation == self.machine.incarnation => {
                process.usage(now, DISK_FREE);
                self.execute_actions()?;
                self.note_short_disk(false);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn stop(&mut self) -> Result<(), Violation> {
        let now = clocks(self);
        if let Some(process) = &mut self.machine.process {
            self.machine.ending = true;
            self.machine.open = false;
            self.counters.hit("crash.stop");
            process.stop(now);
            self.execute_actions()?;
        }
        Ok(())
    }

    fn suspend(&mut self) {
        if self.machine.suspended.is_none() && self.machine.process.is_some() {
            self.counters.hit("mishap.pause");
            self.machine.suspended = Some(VecDeque::new());
            let after = self.random.between(100_000, 30_000_000);
            self.later(after, WorldEvent::Resume(self.machine.incarnation));
        }
    }

    pub(super) fn resume(&mut self, incarnation: u64) -> Result<(), Violation> {
        if incarnation != self.machine.incarnation {
            return Ok(());
        }
        for event in self.machine.suspended.take().into_iter().flatten() {
            self.handle(event)?;
        }
        Ok(())
    }

    /// Breaks a random link. With `is_reset`, the broker gets a reset; otherwise it must time the client out.
    fn lose_link(&mut self, is_reset: bool) {
        let connected: Vec<LinkId> = self.clients[..CLIENTS]
            .iter()
            .filter_map(|client| client.link)
            .chain(self.mqtt.links())
            .chain(self.core.links())
            .chain(self.amqp.links())
            .collect();
        if connected.is_empty() {
            return;
        }
        let id = self.random.pick(&connected);
        self.counters.hit(if is_reset {
            "mishap.reset"
        } else {
            "mishap.vanish"
        });
        self.cut(id);
        self.forget_unread(id);
        let after = self.random.between(10_000, 1_000_000);
        self.later(after, WorldEvent::Closed(id, Direction::Down));
        if is_reset {
            let after = self.random.between(10_000, 1_000_000);
            self.later(after, WorldEvent::Closed(id, Direction::Up));
        }
    }
}
