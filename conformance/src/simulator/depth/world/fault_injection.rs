// SPDX-License-Identifier: Apache-2.0
//! Chooses the machine and the duration for each fault of the plan, and breaks the links of clients.

use super::{CLIENTS, World};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::depth::plan::PlannedFault;
use crate::simulator::disk::Crash;
use crate::simulator::disk::loss::Loss;
use crate::simulator::feature::Feature::{self, *};
use crate::simulator::network::LinkId;

impl World {
    /// Injects a fault into a random machine.
    pub(super) fn inject_fault(&mut self, planned: PlannedFault) -> Result<(), Violation> {
        let at = self.hosts.random.index(self.views.len());
        match planned {
            // Only a single fault can be survived: it comes when the last one has been repaired.
            PlannedFault::Host(LostFiles | WipeBackup) if !self.hosts.can_lose_files(at) => {
                self.plan.postpone(planned, self.operations)
            }
            PlannedFault::Host(EmptyPrimary) if !self.hosts.can_lose_files(0) => {
                self.plan.postpone(planned, self.operations)
            }
            PlannedFault::Host(EmptyPrimary) => self.hosts.replace_primary(0),
            PlannedFault::Host(fault) => self.inject_into_host(fault, at),
            PlannedFault::Disk(fault) => self.hosts.arm(at, fault),
            PlannedFault::Break => self.lose_link(true),
            PlannedFault::Vanish => self.lose_link(false),
            PlannedFault::Fold => self.hosts.compare_with_journal(at),
        }
        self.follow_hosts()
    }

    fn inject_into_host(&mut self, fault: Feature, at: usize) {
        let random = &mut self.hosts.random;
        let duration = match fault {
            Suspend => random.between(100_000, 30 * MILLISECOND),
            FullDisk => random.between(500_000, 5 * MILLISECOND),
            Stalls => random.between(100, 3_000) * MILLISECOND,
            Reset => random.between(0, 2_000) * MILLISECOND,
            Partition | Witness => random.between(5, 6_000) * MILLISECOND,
            SplitBrain => random.between(4_000, 7_000) * MILLISECOND,
            _ => self.downtime(),
        };
        match fault {
            WipeBackup => {
                return self
                    .hosts
                    .lose_files(at, &[Loss::Wiped, Loss::Restored], duration);
            }
            Stop => self.views[at].open = false,
            // One of the brokers may be killed before they meet again.
            Reset if self.has(Pair) && self.has(Kill) && self.hosts.random.chance(50) => {
                let after = self.hosts.random.below(300 * MILLISECOND);
                self.hosts.crash_after(at, Crash::Kill, after);
            }
            _ => {}
        }
        self.hosts.inject(fault, at, duration);
    }

    /// Draws how long a broker stays down, in nanoseconds.
    pub(super) fn downtime(&mut self) -> u64 {
        let factor = match self.has(Pair) {
            true => self.hosts.random.pick(&[1, 50, 1_000]),
            false => 1,
        };
        factor * self.hosts.random.between(500_000, 4 * MILLISECOND)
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
        let id = self.hosts.random.pick(&connected);
        self.hosts.counters.hit(if is_reset {
            "mishap.reset"
        } else {
            "mishap.vanish"
        });
        let client = self.links[&id].client;
        self.note(
            format_args!("world"),
            format_args!("cuts off client {client}"),
        );
        self.hosts.cut_link(id, is_reset);
        self.was_cut(id);
    }
}
