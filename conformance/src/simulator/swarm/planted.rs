// SPDX-License-Identifier: Apache-2.0
//! Plants a loss or a wrong order beside an event that the oracle knows as an excuse, but that cannot have touched the message.
//!
//! It uses management operations of which the oracle learns nothing. A run gets at most one such fault.

use hind_model::json::Json;

use super::operator::queue;
use super::oracle::{Outcome, Sent};
use super::world::World;
use super::{inspection, traffic};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;
use crate::simulator::feature::Feature::{self, *};
use crate::simulator::planted::Planted;

/// Counts the faults that were planted.
const COUNTER: &str = "planted.message";

/// Call it when the traffic of a round has begun.
pub fn in_round(world: &mut World) -> Result<(), Violation> {
    let (selects, is_moved): (fn(&Sent) -> bool, _) = match world.hosts.planted {
        Some(Planted::LosesFromShortRing) => (|_| true, false),
        Some(Planted::LosesUnreplacedValue) => (|it| it.message.key.is_some(), false),
        Some(Planted::ReordersWithoutRedistribution) => (|_| true, true),
        _ => return Ok(()),
    };
    traffic::send_until(world, world.oracle.sent.len() + 10, 1_000)?;
    plant(world, 0, selects, is_moved);
    Ok(())
}

/// Call it before an operation.
pub fn before_operation(operation: Feature, world: &mut World) -> Result<(), Violation> {
    match (world.hosts.planted, operation) {
        (Some(Planted::LosesBeforeDisabling), Disable) => {
            plant(world, 0, |_| true, false);
        }
        (Some(Planted::LosesBeforeUnansweredPurge), Purge) if plant(world, 0, |_| true, false) => {
            // The removal must be stored before the purge kills the broker.
            world.run_for(MILLISECOND)?;
            world.hosts.machines[0].actions_left = Some((0, Crash::Kill));
        }
        _ => {}
    }
    Ok(())
}

/// Call it after a fault was injected.
pub fn after_fault(world: &mut World) {
    let machines = &world.hosts.machines;
    if world.hosts.planted == Some(Planted::LosesBesideRestart)
        && machines.iter().any(|it| it.actions_left.is_some())
        && let Some(spared) = machines.iter().find(|it| it.actions_left.is_none())
    {
        plant(
            world,
            spared.broker.node,
            |it| !it.message.is_durable,
            false,
        );
    }
}

/// Removes a confirmed message of this round from the first address's queue on a node, or moves it to the end of that queue. Returns
/// whether there was one.
fn plant(world: &mut World, node: usize, selects: fn(&Sent) -> bool, is_moved: bool) -> bool {
    let name = world.scenario().addresses[0].first_queue();
    let since = world.oracle.incidents.settled_before(world.hosts.now);
    let found = inspection::state(&world.hosts, node)
        .and_then(|it| it.queues.named(&name))
        .filter(|it| it.delivering.all.messages == 0 && world.hosts.counters.get(COUNTER) == 0)
        .and_then(|it| {
            it.entries().find(|(_, entry)| {
                let sent =
                    inspection::uid_of_message(&entry.message).map(|it| &world.oracle.sent[it]);
                let is_new = |it: &Sent| it.outcome == Outcome::Confirmed && it.at >= since;
                entry.attempts == 0 && sent.is_some_and(|it| is_new(it) && selects(it))
            })
        });
    let Some(id) = found.map(|it| Json::from(it.0.0)) else {
        return false;
    };
    let (operation, parameters) = match is_moved {
        true => ("moveMessage", vec![id, name.as_str().into()]),
        false => ("removeMessage", vec![id]),
    };
    world.hosts.counters.hit(COUNTER);
    world
        .hosts
        .invoke(node, queue(&name), operation, parameters);
    true
}
