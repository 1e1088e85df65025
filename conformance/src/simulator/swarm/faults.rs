// SPDX-License-Identifier: Apache-2.0
//! Chooses where and when a fault hits, and plays the faults that have several steps.

use std::cmp::Reverse;

use super::consumer::Duty;
use super::operator::Operator;
use super::oracle::{Event, Failure, OPEN};
use super::traffic::{self, QUOTA};
use super::world::World;
use super::{Hosts, inspection};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;

use crate::simulator::feature::Feature::{self, *};
use crate::simulator::hosts::is_forwarding;
use crate::simulator::random::Random;

pub const FAULTS: [Feature; 20] = [
    Kill, PowerLoss, Stop, Reset, Partition, SlowDisk, Suspend, DiskErrors, Exhaustion, LostFiles,
    Witness, FullDisk, ClockStep, CrashLoop, SplitBrain, Force, ScaleDown, ForgetNode, Outages,
    Stalls,
];
/// The faults that wait for messages in flight between two nodes.
const AIMED: [Feature; 5] = [Kill, PowerLoss, Stop, Reset, Partition];

/// Seconds, minutes, hours or a year in either direction, in milliseconds.
pub fn draw_clock_error(random: &mut Random) -> i64 {
    random.pick(&[1, -1]) * random.pick(&[2, 5, 120, 7_200, 365 * 86_400]) * 1_000
}

/// Sets a machine's wall clock to the true time plus some milliseconds.
pub fn set_clock(world: &mut World, machine: usize, offset: i64) {
    let (now, incidents) = (world.hosts.now, &mut world.oracle.incidents);
    incidents.end(
        now,
        |it| matches!(it.event, Event::WrongClock { machine: own, .. } if own == machine),
    );
    if offset != 0 {
        incidents.begin(
            now,
            world.hosts.machines[machine].broker.node,
            Event::WrongClock { machine, offset },
        );
    }
    world.hosts.machines[machine].clock_offset = offset;
    world
        .hosts
        .note(machine, format_args!("has its clock {offset} ms ahead"));
}

/// Gives each wall clock the error that it has between its steps.
pub fn reset_clocks(world: &mut World) {
    let (mut random, features) = (
        world.scenario().choices(SkewedClocks),
        world.scenario().features,
    );
    for machine in 0..world.hosts.machines.len() {
        // A run could not wait until a clock that is far behind reaches a scheduled message's time.
        let least = if features.has(Delay) {
            -2_000
        } else {
            i64::MIN
        };
        let offset = if features.has(SkewedClocks) && random.chance(60) {
            draw_clock_error(&mut random).max(least)
        } else {
            0
        };
        if offset != world.hosts.machines[machine].clock_offset {
            set_clock(world, machine, offset);
        }
    }
}

/// Injects one of [`FAULTS`], mostly at an active broker.
pub fn inject(fault: Feature, world: &mut World) -> Result<(), Violation> {
    let node = match fault {
        SplitBrain | Force => 0,
        ScaleDown | ForgetNode => 1,
        _ => aim(fault, world)?,
    };
    let hosts = &mut world.hosts;
    let machines = hosts.machines_of(node);
    let active = hosts.active(node).filter(|_| {
        fault == SplitBrain
            || hosts
                .random
                .chance(if fault == CrashLoop { 40 } else { 85 })
    });
    let victim = active.unwrap_or_else(|| hosts.random.pick(&machines));
    let duration = hosts.random.pick(&[2, 100, 800, 3_000]) * MILLISECOND;
    if matches!(fault, CrashLoop | Force | ForgetNode) {
        hosts.note(victim, format_args!("is hit by {fault:?}"));
    }
    if !matches!(fault, Kill | PowerLoss | SplitBrain | ScaleDown | Force) {
        world.oracle.effective |= fault;
    }
    match fault {
        ClockStep => {
            let offset = if hosts.machines[victim].clock_offset == 0 {
                draw_clock_error(&mut hosts.random)
            } else {
                0
            };
            set_clock(world, victim, offset);
        }
        FullDisk => {
            // A suspended broker learns late that its disk has space again.

            world
                .oracle
                .incidents
                .begin(hosts.now, node, Event::FullDisk)
                .until = if hosts.layout.scenario.has(Suspend) {
                OPEN
            } else {
                hosts.now + duration
            };
            hosts.inject(fault, victim, duration);
        }
        CrashLoop => {
            for _ in 0..12 {
                world.hosts.crash(victim, Crash::Kill);
                let life = world.hosts.random.pick(&[2, 300, 300]);
                world.run_for(life * MILLISECOND)?;
            }
        }
        SplitBrain => split(world, victim)?,
        Force => force(world)?,
        ScaleDown => scale_down(world, victim, duration)?,
        ForgetNode => forget(world, victim)?,
        _ => hosts.inject(fault, victim, duration),
    }
    Ok(())
}

/// The node for a fault. Some faults first wait briefly until a node has unconfirmed messages on a link.
fn aim(fault: Feature, world: &mut World) -> Result<usize, Violation> {
    let any = world
        .hosts
        .random
        .index(world.hosts.layout.scenario.nodes.len());
    let limit = world.hosts.now + 300 * MILLISECOND;
    let waits = AIMED.contains(&fault)
        && (world.scenario().has(Cluster) || world.scenario().features.has_link())
        && world.hosts.random.chance(60);
    while waits && world.hosts.now < limit {
        if let Some(source) = sender(&world.hosts) {
            world.hosts.counters.hit("cluster.fault_in_flight");
            return Ok(world.hosts.random.pick(&[source, any, any]));
        }
        world.step(limit)?;
    }
    Ok(any)
}

fn sender(hosts: &Hosts) -> Option<usize> {
    let scenario = &hosts.layout.scenario;
    let is_linked = |name: &str| {
        is_forwarding(name)
            || name.starts_with("federat")
            || scenario
                .addresses
                .iter()
                .any(|it| it.remote_queue().is_some() && it.first_queue() == name)
    };
    scenario.nodes_of(scenario.serving).find(|node| {
        inspection::state(hosts, *node).is_some_and(|it| {
            it.queues
                .iter()
                .any(|it| it.delivering.all.messages > 0 && is_linked(it.name()))
        })
    })
}

/// Parts a broker from its peers for so long that one of them takes over.
fn split(world: &mut World, victim: usize) -> Result<(), Violation> {
    world.hosts.inject(SplitBrain, victim, 7_000 * MILLISECOND);
    world.run_for(100 * MILLISECOND)?;
    world.assign(0, |_, _| Duty::Leave);
    world.run_for(5_500 * MILLISECOND)?;
    world.assign(QUOTA, traffic::roaming);
    Ok(())
}

pub fn switch_off(hosts: &mut Hosts, machines: &[usize], crash: Crash) {
    for &machine in machines {
        hosts.machines[machine].is_switched_off = true;
        hosts.crash(machine, crash);
    }
}

pub fn switch_on(hosts: &mut Hosts, machines: &[usize]) {
    for &machine in machines {
        hosts.machines[machine].is_switched_off = false;
        hosts.start_after(machine, MILLISECOND);
    }
}

/// Puts the broker with the most records first, which an operator would force to serve.
pub fn sort_by_records(hosts: &Hosts, machines: &mut [usize]) {
    machines.sort_by_key(|it| {
        let machine = &hosts.machines[*it];
        let process = machine.process.as_ref();
        Reverse(process.map_or(machine.last_position, |it| it.node().storage().appended()))
    });
}

/// A broker serves alone and dies. The operator forces its outdated backup to serve, and later starts the first broker again.
fn force(world: &mut World) -> Result<(), Violation> {
    let Some(active) = world.hosts.active(0) else {
        return Ok(());
    };
    let all = world.hosts.machines_of(0);
    let mut others = Vec::from_iter(all.iter().copied().filter(|it| *it != active));
    sort_by_records(&world.hosts, &mut others);
    switch_off(&mut world.hosts, &others, Crash::Kill);
    traffic::burst(world)?;
    switch_off(&mut world.hosts, &[active], Crash::Kill);
    switch_on(&mut world.hosts, &others[..1]);
    world.run_for(500 * MILLISECOND)?;
    world.hosts.force(others[0]);
    world
        .oracle
        .incidents
        .begin(world.hosts.now, 0, Event::Failure(Failure::SplitBrain));
    Operator::undo_old_operations(world, others[0])?;
    traffic::burst(world)?;
    if world.hosts.active(0).is_some() {
        world.oracle.effective |= Force;
    }

    switch_on(&mut world.hosts, &all);
    Ok(())
}

/// Another fault of the run may hit while messages move.
fn scale_down(world: &mut World, victim: usize, duration: u64) -> Result<(), Violation> {
    world.hosts.inject(Stop, victim, duration);
    let (fault, limit) = (
        world.hosts.random.pick(&AIMED),
        world.hosts.now + 300 * MILLISECOND,
    );
    world.hosts.handing_over = None;
    while world.scenario().has(fault) && world.hosts.now < limit {
        world.step(limit)?;
        let hosts = &mut world.hosts;
        if let Some(source) = hosts
            .handing_over
            .take()
            .filter(|_| hosts.random.chance(10))
        {
            let ends = [source, hosts.active(0).unwrap_or(source)];
            let victim = hosts.random.pick(&ends);
            hosts.counters.hit("cluster.fault_in_scale_down");
            hosts.inject(fault, victim, duration);
            break;
        }
    }
    Ok(())
}

/// The node returns afterwards, so that its own messages can be counted.
fn forget(world: &mut World, victim: usize) -> Result<(), Violation> {
    world.hosts.machines[victim].downtime = 2_000 * MILLISECOND;
    world.hosts.crash(victim, Crash::Kill);
    world.run_for(700 * MILLISECOND)?;
    world
        .oracle
        .incidents
        .begin(world.hosts.now, 1, Event::Failure(Failure::ForgottenNode));
    world.hosts.forget(0, 1);
    Ok(())
}
