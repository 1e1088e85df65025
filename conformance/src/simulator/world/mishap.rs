// SPDX-License-Identifier: Apache-2.0
//! Injects the faults of the plan.

use std::collections::VecDeque;

use super::process::{CROWDED, ROOMY};
use super::{CLIENTS, Happening, World, clocks};
use crate::simulator::check::Violation;
use crate::simulator::disk::Crash;
use crate::simulator::disk::fault::Fault;
use crate::simulator::network::{Direction, LinkId};
use crate::simulator::plan::Mishap;

impl World {
    /// Injects a fault into a random machine.
    pub(super) fn mishap(&mut self, mishap: Mishap) -> Result<(), Violation> {
        self.trace
            .line(self.now, format_args!("world"), format_args!("{mishap:?}"));
        if self.other.is_some() && self.random.chance(50) {
            self.turn();
        }
        let happened = self.go_wrong(mishap);
        self.face_clients();
        happened
    }

    /// Injects a fault into the current machine.
    fn go_wrong(&mut self, mishap: Mishap) -> Result<(), Violation> {
        match mishap {
            Mishap::Disk(fault) => return self.disk_fault(fault),
            Mishap::Kill => self.machine.deeds_left = Some((self.random.below(60), Crash::Kill)),
            Mishap::PowerLoss => {
                self.machine.deeds_left = Some((self.random.below(60), Crash::PowerLoss))
            }
            Mishap::Stop => return self.stop(),
            Mishap::Pause => self.suspend(),
            Mishap::Reset => self.lose_link(true),
            Mishap::Vanish => self.lose_link(false),
            Mishap::Fold => self.machine.fold_due = true,
            Mishap::Loss => self.lose_files(),
            Mishap::Cut => self.sever(),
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
                self.machine.deeds_left = Some((0, Crash::Kill));
            }
            Fault::BitFlip => {
                self.machine.flip_next = true;
                self.machine.deeds_left = Some((0, Crash::PowerLoss));
            }
            Fault::Torn => self.machine.crash_while_writing = true,
            Fault::NearlyFull => return self.crowd(),
        }
        Ok(())
    }

    /// Reports the disk as nearly full, and as free again a little later.
    fn crowd(&mut self) -> Result<(), Violation> {
        let now = clocks(self);
        if let Some(process) = self.machine.process.as_mut().filter(|_| self.machine.open) {
            process.usage(now, CROWDED);
            self.machine.disk.armed.hit(Fault::NearlyFull);
            let after = self.random.between(500_000, 5_000_000);
            self.later(after, Happening::Room(self.machine.incarnation));
            self.carry_out()?;
        }
        Ok(())
    }

    pub(super) fn room_again(&mut self, incarnation: u64) -> Result<(), Violation> {
        let now = clocks(self);
        match &mut self.machine.process {
            Some(process) if incarnation == self.machine.incarnation => {
                process.usage(now, ROOMY);
                self.carry_out()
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
            self.carry_out()?;
        }
        Ok(())
    }

    fn suspend(&mut self) {
        if self.machine.suspended.is_none() && self.machine.process.is_some() {
            self.counters.hit("mishap.pause");
            self.machine.suspended = Some(VecDeque::new());
            let after = self.random.between(100_000, 30_000_000);
            self.later(after, Happening::Resume(self.machine.incarnation));
        }
    }

    pub(super) fn resume(&mut self, incarnation: u64) -> Result<(), Violation> {
        if incarnation != self.machine.incarnation {
            return Ok(());
        }
        for happening in self.machine.suspended.take().into_iter().flatten() {
            self.happen(happening)?;
        }
        Ok(())
    }

    /// Breaks a random link. With `told`, the broker gets a reset; otherwise it must time the client out.
    fn lose_link(&mut self, told: bool) {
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
        self.counters.hit(if told {
            "mishap.reset"
        } else {
            "mishap.vanish"
        });
        self.cut(id);
        self.forget_unread(id);
        let after = self.random.between(10_000, 1_000_000);
        self.later(after, Happening::Closed(id, Direction::Down));
        if told {
            let after = self.random.between(10_000, 1_000_000);
            self.later(after, Happening::Closed(id, Direction::Up));
        }
    }
}
