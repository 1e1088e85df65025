// SPDX-License-Identifier: Apache-2.0
//! The end of a run: consumers empty all queues, and the brokers must come to rest.

use super::consumer::Duty;
use super::inspection::{self, backlog, leftover, unsettled};
use super::oracle::{Failure, Kind};
use super::purposes;
use super::scenario::HISTORY_AGE;
use super::traffic::busy_consumer;
use super::world::World;
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;
use crate::simulator::feature::Feature::*;
use crate::simulator::feature::Features;

/// Empties all queues, and reads all histories.
pub fn drain(world: &mut World) -> Result<(), Violation> {
    // Stored offsets are not merged.
    if world.oracle.incidents.has_failed(0, &[Failure::SplitBrain]) {
        world
            .consumers
            .iter_mut()
            .for_each(|it| it.reader = "successor");
        world.oracle.rewind_streams();
    }
    drain_by_links(world)?;
    world.assign(0, |_, _| Duty::Drain);
    world.wait("all queues are empty", 300, |it| {
        backlog(&it.hosts, |_, _| true).or_else(|| busy_consumer(it))
    })?;
    world.drained_at = Some(world.hosts.now);
    // The two brokers of a split brain can be taken for copies, and the second is admitted 10 s after the first has gone.
    let limit = if world.scenario().has(Copies) {
        15_000
    } else {
        5_000
    };
    world.expect("the consumers are announced", limit, |it| {
        purposes::wrong_binding(it).or_else(|| purposes::missing_notification(it))
    })?;
    let readings = world.devices.check_arrivals()?;
    world
        .hosts
        .counters
        .add("check.roaming_promises_kept", readings);
    world.devices.assign(Duty::Leave);
    check_retention(world)
}

/// Links and redistribution must empty their queues by themselves, also after a failback.
fn drain_by_links(world: &mut World) -> Result<(), Violation> {
    let scenario = world.scenario();
    let (serving, mut moving) = (scenario.nodes_of(scenario.serving), Vec::new());
    for address in &scenario.addresses {
        let is_pulled =
            address.has(QueueFederation) || address.has(AmqpBridge) && scenario.has(PullBridge);
        let moves = |node: &usize| match address.remote_queue() {
            Some(_) => *node == serving.start || !is_pulled,
            None => {
                *node != serving.start
                    && address.has(Redistribution)
                    && !scenario
                        .features
                        .any(&[Groups, ChangeFilter, AutoCreate, NodeChain])
            }
        };
        moving.extend(
            serving
                .clone()
                .filter(moves)
                .map(|node| (node, address.first_queue())),
        );
    }
    if moving.is_empty() {
        return Ok(());
    }
    let is_moving = |node, queue: &str| moving.iter().any(|it| it.0 == node && it.1 == queue);
    world.assign(0, |scenario, it| match it.place.queue(it.node, scenario) {
        Some(queue) if is_moving(it.node, &queue) => Duty::Leave,
        _ => Duty::Drain,
    });
    world.expect("links have emptied their queues", 20_000, |it| {
        backlog(&it.hosts, is_moving)
            .map(|it| Violation::new("stranded", it.what))
            .or_else(|| busy_consumer(it))
    })
}

/// A reader that comes after the age limit must find nothing.
fn check_retention(world: &mut World) -> Result<(), Violation> {
    if !world.scenario().has(Retention) {
        return Ok(());
    }
    world.assign(0, |_, _| Duty::Leave);
    world.run_for((HISTORY_AGE + 1_500) * MILLISECOND)?;
    world.oracle.outlived_at = Some(world.hosts.now);
    world.replace_consumers("latecomer");
    world.assign(0, |scenario, it| match it.place.kind {
        Kind::Stream if scenario.addresses[it.place.address].has(Retention) => Duty::Drain,
        _ => Duty::Leave,
    });
    world.wait("the histories are read again", 200, busy_consumer)
}

/// Without clients the brokers must be idle and keep nothing, also after all have lost power.
pub fn rest(world: &mut World) -> Result<(), Violation> {
    const IDLE_STEPS_MAX: u64 = 2_000;
    let remains = |it: &World| {
        unsettled(&it.hosts)
            .or_else(|| backlog(&it.hosts, |_, _| true))
            .or_else(|| leftover(&it.hosts))
    };
    world.assign(0, |_, _| Duty::Leave);
    world.wait("nothing is left", 0, |it| {
        remains(it)
            .or_else(|| purposes::wrong_binding(it))
            .or_else(|| it.devices.unrest(&it.hosts))
    })?;
    world.devices.all.clear();
    world.assign(0, |_, _| Duty::Leave);
    let before = world.steps;
    world.run_for(500 * MILLISECOND)?;
    if world.steps - before > IDLE_STEPS_MAX * world.hosts.machines.len() as u64 {
        return Err(Violation::new(
            "idle",
            format!("{} events in half a second at rest", world.steps - before),
        ));
    }
    for (counter, feature) in [
        ("cluster.kill", Kill),
        ("cluster.power_loss", PowerLoss),
        ("cluster.merged", SplitBrain),
        ("cluster.moved_by_scale_down", ScaleDown),
    ] {
        world.oracle.effective |=
            Features::from_iter((world.hosts.counters.get(counter) > 0).then_some(feature));
    }
    // A link's acknowledgements need no sync, because its target recognises a repetition. In a cluster, only expiry is a second exit.
    let features = world.scenario().features;
    let crash = if features.has_link() || features.has(Cluster) && features.has(Expiry) {
        Crash::Kill
    } else {
        Crash::PowerLoss
    };
    for machine in 0..world.hosts.machines.len() {
        world.hosts.crash(machine, crash);
    }
    world.wait("the brokers have restarted", 100, remains)?;
    inspection::nodes(&world.hosts)
        .filter_map(|it| inspection::state(&world.hosts, it))
        .for_each(|it| it.check());
    Ok(())
}
