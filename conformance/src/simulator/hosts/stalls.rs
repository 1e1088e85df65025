// SPDX-License-Identifier: Apache-2.0
//! Disks that hang: their operations wait, and the host reports the wait to the broker.

use std::time::Duration;

use hind_ha::input::Input;

use super::{Deployment, HostEvent, Hosts, Incarnation};
use crate::simulator::clock::MILLISECOND;

/// `disk-stall-timeout`, short enough for several withdrawals in one run.
pub const TIMEOUT: Duration = Duration::from_millis(500);
/// How often a host reports a wait.
const PERIOD: u64 = 50 * MILLISECOND;

/// The stall of one machine's disk.
#[derive(Debug, Default)]
pub(super) struct Stall {
    pub until: u64,
    /// The process that waits for the disk, and since when.
    waiting: Option<(Incarnation, u64)>,
}

impl<D: Deployment> Hosts<D> {
    /// Holds the operations of a disk until this time. Sometimes all brokers of the node are on that disk.
    pub(super) fn stall_disk(&mut self, at: usize, until: u64) {
        let machines = match self.random.chance(20) {
            true => self.machines_of(self.machines[at].broker.node),
            false => vec![at],
        };
        for at in machines {
            let until = until + self.random.below(PERIOD);
            let stall = &mut self.machines[at].stall;
            stall.until = stall.until.max(until);
        }
    }

    /// Whether any disk hangs, or would at its next operation.
    pub fn has_stall(&self) -> bool {
        self.machines.iter().any(|it| it.stall.until > self.now)
    }

    /// If the disk hangs, notes that the process waits for it, and returns when it answers.
    pub(super) fn await_disk(&mut self, of: Incarnation) -> Option<u64> {
        let now = self.now;
        self.process(of)?;
        let stall = &mut self.machines[of.machine].stall;
        let until = Some(stall.until).filter(|it| *it > now)?;
        if stall.waiting.is_none_or(|(waiting, _)| waiting != of) {
            stall.waiting = Some((of, now));
            self.counters.hit("disk.stall");
            self.later(PERIOD, HostEvent::DiskWait(of));
        }
        Some(until)
    }

    pub(super) fn report_wait(&mut self, of: Incarnation) {
        let stall = &mut self.machines[of.machine].stall;
        let Some((_, since)) = stall.waiting.filter(|(waiting, _)| *waiting == of) else {
            return;
        };
        let waited = if stall.until > self.now {
            self.later(PERIOD, HostEvent::DiskWait(of));
            self.now - since
        } else {
            stall.waiting = None;
            0
        };
        self.input(of, Input::DiskWait(Duration::from_nanos(waited)));
    }
}
