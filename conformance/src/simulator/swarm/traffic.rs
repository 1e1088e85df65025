// SPDX-License-Identifier: Apache-2.0
//! Lets the clients work.

use super::consumer::{Consumer, Duty};
use super::oracle::Kind;
use super::scenario::Scenario;
use super::world::{World, stuck};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::feature::Feature::{Block, Selectors};

/// The messages of each producer in a round.
pub const QUOTA: usize = 12;

/// A bridge is the only consumer of its queue, and side queues keep their messages for the operator.
pub fn roaming(scenario: &Scenario, consumer: &Consumer) -> Duty {
    match consumer.place.kind {
        Kind::First
            if scenario.addresses[consumer.place.address].is_bridged()
                && !scenario.is_remote(consumer.node) =>
        {
            Duty::Leave
        }
        kind if kind.is_side() => Duty::Leave,
        _ => Duty::Roam,
    }
}

/// A planned switch waits for what a bridge has sent. Consumers with selectors could leave the bridge's target full for ever.
pub fn during_switch(scenario: &Scenario, consumer: &Consumer) -> Duty {
    let address = &scenario.addresses[consumer.place.address];
    let may_block = address.is_bridged() && address.has(Block) && address.has(Selectors);
    match roaming(scenario, consumer) {
        Duty::Roam if may_block && scenario.is_remote(consumer.node) => Duty::Drain,
        duty => duty,
    }
}

/// Runs until this many messages were sent in all, all producers have their replies, or some milliseconds have passed.
pub fn send_until(world: &mut World, sent: usize, limit_ms: u64) -> Result<(), Violation> {
    let limit = world.hosts.now + limit_ms * MILLISECOND;
    while world.oracle.sent.len() < sent
        && world.hosts.now < limit
        && !world.producers.iter().all(|it| it.is_done())
    {
        world.step(limit)?;
    }
    Ok(())
}

/// All clients connect anew, and each producer sends a few messages.
pub fn burst(world: &mut World) -> Result<(), Violation> {
    world.assign(QUOTA / 2, roaming);
    send_until(world, usize::MAX, 2_000)
}

/// A consumer or a device that still waits or gets messages.
pub fn busy_consumer(world: &World) -> Option<Violation> {
    let busy = world.consumers.iter().find(|it| !it.is_idle(&world.hosts));
    let busy = busy.map(|it| {
        stuck(format!(
            "the consumer of {:?} on node {} waits: {}",
            it.place, it.node, it.failure
        ))
    });
    busy.or_else(|| world.devices.unrest(&world.hosts))
        .or_else(|| {
            (world.hosts.now < world.delivered_at + 100 * MILLISECOND)
                .then(|| stuck("deliveries never end"))
        })
}
