// SPDX-License-Identifier: Apache-2.0
//! The phases of a run: rounds of traffic with faults and operations, perhaps the loss of a site, the drain, and rest.

use hind_model::management::Resource;

use super::broker_xml::COMPARE_PERIOD;
use super::connection::Connection;
use super::consumer::{Consumer, Duty};
use super::diagnosis;
use super::faults::{self, FAULTS};
use super::inspection::{self, backlog, leftover, unequal_mirror, unsettled};
use super::operator::{OPERATIONS, Operator};
use super::oracle::{Kind, Outcome};
use super::scenario::{Scenario, Site};
use super::wire::{Login, Purpose, Unit};
use super::world::{World, stuck};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;
use crate::simulator::feature::Feature::{self, *};
use crate::simulator::feature::Features;
use crate::simulator::hosts::acceptors::Protocol;

/// The rounds with faults and operations. A short one without them follows.
const ROUNDS: usize = 3;
/// The messages of each producer in such a round.
const QUOTA: usize = 12;
/// The milliseconds in which brokers notice a silent link, and replace it.
const RECONNECT_MS: u64 = 2_500;
/// The features after which a comparison has something to repair.
const DIVERGING: [Feature; 5] = [
    WipeTarget,
    PurgeMirror,
    MirrorFilter,
    LoseSource,
    SplitBrain,
];

pub fn phases(world: &mut World) -> Result<(), Violation> {
    let mut operator = Operator::default();
    start(world)?;
    for _ in 0..ROUNDS {
        if world.scenario().features.any(&[WipeTarget, LoseSource]) && world.hosts.random.chance(30)
        {
            operator.back_up(world);
        }
        disturbed_traffic(world, &mut operator)?;
        settle(world, &mut operator)?;
    }
    last_round(world, &mut operator)?;
    drain(world)?;
    let scenario = &world.hosts.layout.scenario;
    let promises = world.oracle.check_fates(scenario)?;
    world.oracle.check_order(scenario)?;
    world.hosts.counters.add("check.promises_kept", promises);
    rest(world)?;
    count_meetings(world);
    Ok(())
}

/// Starts the brokers, and waits until each subscription is known everywhere.
fn start(world: &mut World) -> Result<(), Violation> {
    for machine in 0..world.hosts.machines.len() {
        let after = world.hosts.random.below(20 * MILLISECOND);
        world.hosts.start_after(machine, after);
    }
    world.wait("the brokers have started", 600, |it| unsettled(&it.hosts))?;
    world.assign(0, |_, it| {
        if it.place.kind == Kind::Session {
            Duty::Drain
        } else {
            Duty::Leave
        }
    });
    world.wait("the sessions have subscribed", 600, |it| {
        unsettled(&it.hosts).or_else(|| busy_consumer(it))
    })
}

/// A bridge is the only consumer of its queue, and side queues keep their messages for the operator.
fn roaming(scenario: &Scenario, consumer: &Consumer) -> Duty {
    let is_bridged = scenario.addresses[consumer.place.address]
        .features
        .any(&[CoreBridge, AmqpBridge]);
    match consumer.place.kind {
        Kind::First if is_bridged && scenario.nodes[consumer.node].site != Site::Remote => {
            Duty::Leave
        }
        kind if kind.is_side() => Duty::Leave,
        _ => Duty::Roam,
    }
}

/// Runs until this many messages were sent, all producers have their replies, or the time has come.
fn send_until(world: &mut World, sent: usize, limit: u64) -> Result<(), Violation> {
    while world.oracle.sent.len() < sent
        && world.hosts.now < limit
        && !world.producers.iter().all(|it| it.is_done())
    {
        world.step(limit)?;
    }
    Ok(())
}

fn disturbed_traffic(world: &mut World, operator: &mut Operator) -> Result<(), Violation> {
    let (mut planned, features) = (Vec::new(), world.scenario().features);
    for feature in FAULTS
        .into_iter()
        .chain(OPERATIONS)
        .filter(|it| features.has(*it))
    {
        let random = &mut world.hosts.random;
        for _ in 0..random.pick(if feature == SplitBrain {
            &[0, 1]
        } else {
            &[0, 1, 1, 2][..]
        }) {
            planned.push((
                world.oracle.sent.len() + 1 + random.index(QUOTA * world.producers.len()),
                feature,
            ));
        }
    }
    planned.sort_by_key(|it| it.0);
    if features.has(WipeBackup) && world.hosts.random.chance(50) {
        // A fault of the only broker with the data would need an operator's decision.
        planned.retain(|it| !FAULTS.contains(&it.1));
        world.hosts.wipe_passive(0);
        world.oracle.effective |= WipeBackup;
    }
    world.assign(QUOTA, roaming);
    for (sent, feature) in planned {
        send_until(world, sent, world.hosts.now + 2_000 * MILLISECOND)?;
        let delay = world.hosts.random.below(2 * MILLISECOND);
        world.run_for(delay)?;
        if !FAULTS.contains(&feature) {
            operator.act(feature, world);
            continue;
        }
        faults::inject(feature, &mut world.hosts);
        world.oracle.effective |=
            Features::from(feature) & Features::of(&[Stop, Reset, Partition, SlowDisk]);
        if feature == SplitBrain {
            world.run_for(100 * MILLISECOND)?;
            world.assign(0, |_, _| Duty::Leave);
            world.run_for(5_500 * MILLISECOND)?;
            world.assign(QUOTA, roaming);
        }
    }
    send_until(world, usize::MAX, world.hosts.now + 4_000 * MILLISECOND)
}

/// Ends a round: the clients leave, and the brokers must recover and bring their mirrors up to date.
fn settle(world: &mut World, operator: &mut Operator) -> Result<(), Violation> {
    faults::stop(&mut world.hosts);
    world.assign(0, |_, _| Duty::Leave);
    let is_disturbed = world.oracle.round < ROUNDS
        && world
            .scenario()
            .features
            .any(&[PowerLoss, Reset, Partition, SplitBrain]);
    world.wait(
        "the brokers have settled",
        if is_disturbed { RECONNECT_MS } else { 500 },
        |it| unsettled(&it.hosts),
    )?;
    recover_branches(world)?;
    operator.conclude(world)?;
    world.wait("the mirrors are equal", 200, |it| {
        unsettled(&it.hosts).or_else(|| unequal_mirror(&it.hosts))
    })?;
    diagnosis::check(world)?;
    world.oracle.round += 1;
    Ok(())
}

/// Commits the prepared XA branches of the main site.
fn recover_branches(world: &mut World) -> Result<(), Violation> {
    if !world.scenario().has(Xa) {
        return Ok(());
    }
    for node in world.scenario().nodes_of(Site::Main) {
        let login = Login {
            user: "client",
            client_id: format!("recovery{}", world.hosts.now),
            unit: Unit::Xa,
            purpose: Purpose::Recover,
        };
        world.recovery = Connection::open(&mut world.hosts, node, Protocol::Core, login);
        world.wait("the branches are committed", 0, |it| {
            it.recovery
                .as_ref()
                .is_none_or(|it| !it.is_ready)
                .then(|| stuck("XA recovery has no answer"))
        })?;
        if let Some(connection) = world.recovery.take() {
            connection.close(&mut world.hosts);
        }
    }
    for sent in world
        .oracle
        .sent
        .iter_mut()
        .filter(|it| it.outcome == Outcome::Prepared)
    {
        sent.outcome = Outcome::Confirmed;
    }
    Ok(())
}

/// Every send must succeed now. The main site is lost afterwards or, with a synchronous mirror, meanwhile.
fn last_round(world: &mut World, operator: &mut Operator) -> Result<(), Violation> {
    let features = world.scenario().features;
    let is_sudden = features.has(SyncMirror) && features.has(TakeOver) && !features.has(LoseSource);
    world
        .producers
        .iter_mut()
        .for_each(|it| it.is_undisturbed = true);
    world.assign(if is_sudden { QUOTA } else { 2 }, roaming);
    if is_sudden {
        let sent = world.oracle.sent.len() + 1 + world.hosts.random.index(2 * QUOTA);
        send_until(world, sent, world.hosts.now + 2_000 * MILLISECOND)?;
        let delay = world.hosts.random.below(4 * MILLISECOND);
        world.run_for(delay)?;
        world.assign(0, |_, _| Duty::Leave);
        // `sync` does not wait for a scheduled message that is meant for another node.
        for sent in world.oracle.sent.iter_mut().filter(|it| {
            it.message.due.is_some() && features.has(Cluster) && it.outcome == Outcome::Confirmed
        }) {
            sent.outcome = Outcome::InDoubt;
        }
        world.oracle.is_rewound = true;
        return take_over(world);
    }
    send_until(world, usize::MAX, world.hosts.now + 4_000 * MILLISECOND)?;
    if !features.has(Block) {
        world.wait("the producers are done", 0, |it| {
            it.producers
                .iter()
                .find(|it| !it.is_done())
                .map(|it| stuck(format!("producer {} waits", it.number)))
        })?;
    }
    settle(world, operator)?;
    let repairs = [
        "mirror.sent_by_repair",
        "mirror.removed_by_repair",
        "mirror.differs",
    ]
    .map(|it| world.hosts.counters.get(it));
    // A power loss can take an unconfirmed acknowledgement from the source that the target has.
    let unexplained = &repairs[usize::from(features.has(PowerLoss))..];
    // A restart loses the removals that wait for another node, and half of a dual mirror keeps a deleted queue that is in use.
    let is_left_to_comparison = features.has(NonDurable)
        || features.has(SyncMirror) && features.has(Cluster) && features.any(&FAULTS)
        || features.has(AutoCreate) && features.has(Recreate);
    if unexplained.iter().any(|it| *it > 0) && !features.any(&DIVERGING) && !is_left_to_comparison {
        return Err(Violation::new(
            "mirror",
            format!("without a cause, comparisons have sent, removed and reported {repairs:?}"),
        ));
    }
    if features.has(LoseSource) {
        lose_source(world, operator)?;
    }
    if features.has(TakeOver) || features.has(LoseSource) && !features.has(DualMirror) {
        take_over(world)?;
    }
    Ok(())
}

/// The main site loses its data. Its target must keep every message, and in a dual mirror give them back.
fn lose_source(world: &mut World, operator: &mut Operator) -> Result<(), Violation> {
    world.oracle.is_rewound |= operator.lose(Site::Main, world);
    world.oracle.effective |= LoseSource;
    world.wait("the source is back", 4 * COMPARE_PERIOD, |it| {
        unsettled(&it.hosts)
    })?;
    if world.scenario().has(DualMirror) {
        world.wait("the source is refilled", 200, |it| {
            unsettled(&it.hosts).or_else(|| unequal_mirror(&it.hosts))
        })?;
    }
    Ok(())
}

/// The manual's failover to the other site. Only the main site of a dual mirror returns.
fn take_over(world: &mut World) -> Result<(), Violation> {
    let main = Vec::from_iter(
        world
            .scenario()
            .nodes_of(Site::Main)
            .flat_map(|it| world.hosts.machines_of(it)),
    );
    for &machine in &main {
        world.hosts.machines[machine].is_switched_off = true;
        world.hosts.crash(machine, Crash::PowerLoss);
    }
    world.run_for(RECONNECT_MS * MILLISECOND)?;
    for node in world.scenario().nodes_of(Site::Standby) {
        let answer = world.call(node, Resource::broker(), "takeOverMirrors", Vec::new())?;
        answer.map_err(|why| Violation::new("refusal", why))?;
    }
    let scenario = &mut world.hosts.layout.scenario;
    (scenario.serving, scenario.upstream) = (Site::Standby, Site::Standby);
    world.hosts.reload();
    world.oracle.effective |= TakeOver;
    if world.scenario().has(DualMirror) {
        for machine in main {
            world.hosts.machines[machine].is_switched_off = false;
            world.hosts.start_after(machine, 500 * MILLISECOND);
        }
        world.wait("the main site is back", 500, |it| unsettled(&it.hosts))?;
        recover_branches(world)?;
        // The standby leaves the links to the main site again.
        world.hosts.layout.scenario.upstream = Site::Main;
        world.hosts.reload();
    }
    Ok(())
}

fn busy_consumer(world: &World) -> Option<Violation> {
    let busy = world.consumers.iter().find(|it| !it.is_idle(&world.hosts));
    let busy = busy.map(|it| {
        stuck(format!(
            "the consumer of {:?} on node {} waits: {}",
            it.place, it.node, it.failure
        ))
    });
    busy.or_else(|| {
        (world.hosts.now < world.delivered_at + 100 * MILLISECOND)
            .then(|| stuck("deliveries never end"))
    })
}

/// Empties all queues, and reads all histories.
fn drain(world: &mut World) -> Result<(), Violation> {
    let scenario = world.scenario().clone();
    // Stored offsets are neither mirrored nor merged, and a comparison does not repair a history.
    if scenario.features.any(&[TakeOver, LoseSource, SplitBrain]) {
        world.consumers = Consumer::all(&scenario, "successor");
        world.oracle.rewind_streams();
        let has_gaps = match scenario.serving {
            Site::Main => scenario.has(LoseSource),
            _ => scenario.features.without(LoseSource).any(&DIVERGING),
        };
        world
            .oracle
            .excuse(0, |it| has_gaps && it.kind == Kind::Stream);
    }
    // Links and redistribution must first empty their queues by themselves.
    let (serving, mut moving) = (scenario.nodes_of(scenario.serving), Vec::new());
    let is_standing_by = scenario.has(DualMirror) && scenario.features.any(&[TakeOver, LoseSource]);
    for address in scenario.addresses.iter().filter(|_| !is_standing_by) {
        let moves = |node: &usize| match address.remote_queue() {
            Some(_) => *node == serving.start || !address.has(QueueFederation),
            None => {
                *node != serving.start
                    && address.has(Redistribution)
                    && !scenario.features.any(&[Groups, ChangeFilter, AutoCreate])
            }
        };
        moving.extend(
            serving
                .clone()
                .filter(moves)
                .map(|node| (node, address.first_queue())),
        );
    }
    let is_moving = |node, queue: &str| moving.iter().any(|it| it.0 == node && it.1 == queue);
    if !moving.is_empty() {
        world.assign(0, |scenario, it| match it.place.queue(it.node, scenario) {
            Some(queue) if is_moving(it.node, &queue) => Duty::Leave,
            _ => Duty::Drain,
        });
        world.wait("links have emptied their queues", 0, |it| {
            backlog(&it.hosts, is_moving).or_else(|| busy_consumer(it))
        })?;
    }
    world.assign(0, |_, _| Duty::Drain);
    world.wait("all queues are empty", 300, |it| {
        backlog(&it.hosts, |_, _| true).or_else(|| busy_consumer(it))
    })
}

/// Without clients the brokers must be idle and keep nothing, also after all have lost power.
fn rest(world: &mut World) -> Result<(), Violation> {
    const IDLE_STEPS_MAX: u64 = 2_000;
    let remains = |it: &World| {
        unsettled(&it.hosts)
            .or_else(|| backlog(&it.hosts, |_, _| true))
            .or_else(|| leftover(&it.hosts))
    };
    world.assign(0, |_, _| Duty::Leave);
    world.wait("nothing is left", 0, remains)?;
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
    // A link's acknowledgements need no sync, because its target recognises a repetition.
    let crash = if world.scenario().features.has_link() {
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

fn count_meetings(world: &mut World) {
    let (hosts, oracle) = (&mut world.hosts, &mut world.oracle);
    // Every message passes these.
    oracle.effective |= Features::of(&[
        Pair,
        Spare,
        Mirror,
        DualMirror,
        SyncMirror,
        ChainedMirror,
        SmallBudget,
    ]);
    for address in &hosts.layout.scenario.addresses {
        if [address.name(), address.part("bridged")]
            .iter()
            .any(|it| hosts.filled.contains(it.as_str()))
        {
            oracle.note(
                address.number,
                address.features & Features::of(&[Paging, Block]),
            );
        }
    }
    hosts.counters.meetings = oracle.meetings(&hosts.layout.scenario);
    hosts.counters.hit("run.seeds");
}
