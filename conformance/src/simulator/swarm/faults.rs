// SPDX-License-Identifier: Apache-2.0
//! What happens to machines and networks.

use super::Hosts;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;
use crate::simulator::disk::fault::Fault;
use crate::simulator::feature::Feature::{self, *};

pub const FAULTS: [Feature; 8] = [
    Kill, PowerLoss, Stop, Reset, Partition, SlowDisk, SplitBrain, ScaleDown,
];

/// Injects one of [`FAULTS`], mostly at an active broker.
pub fn inject(fault: Feature, hosts: &mut Hosts) {
    let node = match fault {
        SplitBrain => 0,
        ScaleDown => 1,
        _ => hosts.random.index(hosts.layout.scenario.nodes.len()),
    };
    let machines = hosts.machines_of(node);
    let active = hosts
        .active(node)
        .filter(|_| fault == SplitBrain || hosts.random.chance(85));
    let victim = active.unwrap_or_else(|| hosts.random.pick(&machines));
    let duration = hosts.random.pick(&[2, 100, 800, 3_000]) * MILLISECOND;
    let others = (0..hosts.machines.len()).filter(|it| *it != victim);
    hosts.note(victim, format_args!("is hit by {fault:?}"));
    let machine = &mut hosts.machines[victim];
    match fault {
        Kill | PowerLoss => {
            let crash = if fault == Kill {
                Crash::Kill
            } else {
                Crash::PowerLoss
            };
            (machine.downtime, machine.actions_left) =
                (duration, Some((hosts.random.below(12), crash)));
        }
        Stop | ScaleDown => {
            machine.downtime = duration;
            hosts.stop(victim);
        }
        SlowDisk => machine.disk.armed.arm(Fault::Slow),
        Reset => {
            for other in others {
                hosts.reset_links(victim, other);
                hosts.reset_links(other, victim);
            }
        }
        Partition => {
            for (from, to) in others.flat_map(|it| [(victim, it), (it, victim)]) {
                if hosts.random.chance(70) {
                    hosts.hold(from, to, hosts.now + duration);
                }
            }
        }
        SplitBrain => {
            for other in others.filter(|it| machines.contains(it)) {
                let until = hosts.now + 7_000 * MILLISECOND;
                hosts.hold(victim, other, until);
                hosts.hold(other, victim, until);
            }
        }
        _ => unreachable!("{fault:?} is no fault"),
    }
}

/// Calls off the crashes that have not happened yet.
pub fn stop(hosts: &mut Hosts) {
    for machine in &mut hosts.machines {
        (machine.actions_left, machine.downtime) = (None, MILLISECOND);
    }
}
