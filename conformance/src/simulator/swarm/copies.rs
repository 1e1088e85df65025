// SPDX-License-Identifier: Apache-2.0
//! A broker on a cloned disk runs beside its original. The oracle has no excuse for it: no message may go to it, or come from it.

use super::consumer::Duty;
use super::run::RECONNECT_MS;
use super::world::World;
use super::{faults, traffic};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;
use crate::simulator::feature::Feature::{Copies, Kill, Partition};

/// Clones an active broker while messages move, starts the clone at another address, and later switches it off.
pub fn run_beside_original(world: &mut World) -> Result<(), Violation> {
    // A broker that has no link with the original rightly admits the copy.
    world.run_for(RECONNECT_MS * MILLISECOND)?;
    let node = world.hosts.random.index(world.scenario().nodes.len());
    world.assign(traffic::QUOTA / 2, traffic::roaming);
    let sent = world.oracle.sent.len() + world.hosts.random.index(traffic::QUOTA);
    traffic::send_until(world, sent, 1_000)?;
    let Some(original) = world.hosts.active(node) else {
        return Ok(());
    };
    world.hosts.layout.scenario.copied = node;
    let copy = world.hosts.start_copy(original);
    world.oracle.effective |= Copies;
    let apart = world.hosts.random.pick(&[0, 100, 800]);
    world.hosts.inject(Partition, copy, apart * MILLISECOND);
    world.run_for((apart + RECONNECT_MS) * MILLISECOND)?;
    traffic::burst(world)?;
    // The others have refused the copy by now, and keep it out while the original is briefly away.
    let fault = world.hosts.random.pick(&[Partition, Kill]);
    if world.scenario().has(fault) {
        let duration = world.hosts.random.pick(&[100, 800, 3_000]);
        world.hosts.inject(fault, original, duration * MILLISECOND);
        traffic::burst(world)?;
        world.run_for(RECONNECT_MS * MILLISECOND)?;
    }
    world.assign(0, |_, _| Duty::Leave);
    faults::switch_off(&mut world.hosts, &[copy], Crash::Kill);
    Ok(())
}
