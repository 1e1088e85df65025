// SPDX-License-Identifier: Apache-2.0
//! Files are lost while a broker is down. A single broker has to refuse to start, or lose nothing; a pair has to repair
//! itself.

use hind_ha::integrity::Integrity;

use super::World;
use super::layout::{ALL_STOMP, PAIRS};
use super::machine::Machine;
use crate::simulator::check::Violation;
use crate::simulator::disk::Crash;
use crate::simulator::disk::loss::Loss;

/// Whether the runs of this seed lose files: those from 500,000 to 899,999 of each million.
pub(super) fn loses_files(seed: u64) -> bool {
    (500_000..900_000).contains(&(seed % 1_000_000))
}

/// Whether a whole data directory may be lost. Both brokers may then serve for a while, which only STOMP's model allows.
pub(super) fn loses_directories(seed: u64) -> bool {
    loses_files(seed) && seed % PAIRS < ALL_STOMP
}

impl World {
    /// Kills the current broker, and sometimes its peer, and damages its disk.
    pub(super) fn lose_files(&mut self) {
        if !self.is_whole() {
            // Only a single fault can be survived: it comes when the last one has been repaired.
            return self.plan.postpone_loss(self.operations);
        }
        self.crash(Crash::Kill);
        if self.layout.is_replicated() && self.random.chance(40) {
            let number = self.machine.number;
            self.switch_to(|other| !other.is_spare());
            self.crash(Crash::Kill);
            self.switch_to(|other| other.number == number);
        }
        let mut losses = Loss::OF_FILES.to_vec();
        if self.layout.is_replicated() && self.loses_directories {
            losses.extend([Loss::Wiped, Loss::Wiped, Loss::Restored, Loss::Restored]);
        }
        let loss = self.random.pick(&losses);
        let machine = &mut *self.machine;
        let intact = machine.disk.clone();
        if machine.flipped.is_none()
            && machine
                .disk
                .apply_loss(loss, machine.old_copy.as_ref(), &mut self.random)
        {
            machine.intact = Some(intact);
            self.peer_network.may_fork |= matches!(loss, Loss::Wiped | Loss::Restored);
            self.counters.hit(loss.counter());
            self.trace
                .line(self.now, format_args!("disk"), format_args!("{loss:?}"));
        }
    }

    /// The broker serves, its replica is in sync if it has one, and no earlier fault is left in any file.
    fn is_whole(&self) -> bool {
        let is_up = |machine: &Machine| machine.is_running() && !machine.ending;
        if !self.layout.is_replicated() {
            return is_up(&self.machine) && self.machine.open;
        }
        let pair = self.machines().filter(|machine| is_up(machine));
        // The scrub may not have reached an earlier fault yet, so all of a run's faults hit the same machine.
        pair.clone().any(Machine::has_replica)
            && pair.clone().any(Machine::is_replica)
            && (!self.layout.has_spares() || self.is_settled())
            && self.others.iter().all(|other| other.intact.is_none())
    }

    /// A single broker has refused to start. Returns whether it had a reason, which the operator then removes.
    pub(super) fn repair_disk(&mut self) -> bool {
        let machine = &mut *self.machine;
        let is_mended = machine
            .intact
            .take()
            .inspect(|intact| machine.disk.restore(intact))
            .is_some();
        machine.disk.bulk.replace_vanished() || is_mended
    }

    /// Checks the current broker's report of damage or of a repair.
    pub(super) fn integrity(&mut self, event: &Integrity) -> Result<(), Violation> {
        self.counters.hit(match event {
            Integrity::AwaitsRepair(_) => "repair.awaited",
            Integrity::StoreSetAside { .. } => "repair.store_set_aside",
            Integrity::StateRestored(_) => "repair.state_restored",
            Integrity::FileRepaired { .. } => "repair.file",
            Integrity::JoinsExistingNode => "repair.joins_existing_node",
            Integrity::PeerLostData => "repair.peer_lost_data",
            Integrity::PeerLostRecords => "repair.peer_lost_records",
            Integrity::PrimaryReplaced(_) => "repair.primary_replaced",
            _ => "repair.other",
        });
        self.machine.ending |= matches!(event, Integrity::PrimaryReplaced(_));
        let (here, there) = (
            self.machine.intact.is_some(),
            self.others.iter().any(|it| it.intact.is_some()),
        );
        let is_founded = match event {
            Integrity::AwaitsRepair(_) if self.machine.flipped.is_some() => {
                // This broker may hold the only copy, so the operator turns the bit back.
                self.exited(false);
                true
            }
            Integrity::AwaitsRepair(_) | Integrity::JournalRot { .. } => here,
            // The peer has merged its side of a split brain into a third broker and cut it off, and this broker was its replica.
            Integrity::PeerLostRecords
                if self.layout.has_spares() && self.counters.get("pair.merged") > 0 =>
            {
                true
            }
            Integrity::PeerLostData
            | Integrity::PeerLostRecords
            | Integrity::PrimaryReplaced(_) => here || there,
            _ => true,
        };
        match is_founded {
            true => Ok(()),
            false => Err(Violation::new(
                "damage",
                format!("it reports a loss that did not happen: {event:?}"),
            )),
        }
    }
}
