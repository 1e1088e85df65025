// SPDX-License-Identifier: Apache-2.0
//! The phases of a run: rounds of traffic with faults and operations, perhaps the loss of a site, the drain, and rest.

use super::consumer::Duty;
use super::faults::{self, FAULTS};
use super::inspection::{self, unequal_mirror, unfilled_target, unsettled};
use super::operator::{OPERATIONS, Operator};
use super::oracle::{self, Event, Failure, Kind, OPEN, Outcome, Place};
use super::traffic::{QUOTA, busy_consumer, roaming, send_until};
use super::wire::{Login, Purpose, Unit};
use super::world::{World, stuck};
use super::{copies, diagnosis, disaster, drain, planted, purposes};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::feature::Feature::{self, *};
use crate::simulator::feature::Features;
use crate::simulator::hosts::acceptors::Protocol;
use crate::simulator::random::Random;

/// The rounds with faults and operations. A short one without them follows.
const ROUNDS: usize = 3;
/// The milliseconds in which brokers notice a silent link, and replace it.
pub const RECONNECT_MS: u64 = 2_500;
/// After these, a mirror's target lacks data until the brokers have settled. To lose the source then would be a double fault.
const DIVERGING: [Feature; 6] = [
    WipeTarget,
    PurgeMirror,
    MirrorFilter,
    SplitBrain,
    Force,
    ForgetNode,
];

/// Plays a run, and judges it.
pub fn play(world: &mut World) -> Result<(), Violation> {
    let ended = phases(world);
    world.report(ended.err());
    let hosts = &mut world.hosts;
    oracle::judge(
        &world.oracle,
        &hosts.layout.scenario,
        world.drained_at,
        &mut hosts.counters,
    )?;
    count_meetings(world);
    Ok(())
}

fn phases(world: &mut World) -> Result<(), Violation> {
    let (mut operator, features) = (Operator::default(), world.scenario().features);
    start(world)?;
    for round in 1..=ROUNDS {
        if features.any(&[WipeTarget, LoseSource]) && world.hosts.random.chance(30) {
            operator.back_up(world);
        }
        subscribe(world)?;
        if features.has(Copies) {
            copies::run_beside_original(world)?;
            settle(world, &mut operator, RECONNECT_MS)?;
        }
        disturbed_traffic(
            world,
            &mut operator,
            round == ROUNDS && features.any(&[TakeOver, LoseSource]),
        )?;
        let may_be_silent = features.any(&[
            PowerLoss, Reset, Partition, SplitBrain, Suspend, DiskErrors, Exhaustion, Stalls,
        ]);
        settle(
            world,
            &mut operator,
            if may_be_silent { RECONNECT_MS } else { 500 },
        )?;
    }
    // If the other site has been behind too, it cannot tell that a restored subscription had ended.
    let were_both_behind = world.oracle.incidents.has_failed(0, &[Failure::SplitBrain])
        || features.has(WipeTarget) && features.has(LoseSource);
    if features.has(DualMirror) && were_both_behind {
        disaster::drain_restored_subscriptions(world);
    }
    quiet_traffic(world)?;
    settle(world, &mut operator, 500)?;
    world.report(unexplained_repair(world));
    Operator::retry_all(world)?;
    drain::drain(world)?;
    drain::rest(world)
}

fn start(world: &mut World) -> Result<(), Violation> {
    faults::reset_clocks(world);
    for machine in 0..world.hosts.machines.len() {
        let after = world.hosts.random.below(20 * MILLISECOND);
        world.hosts.start_after(machine, after);
    }
    for consumer in world
        .consumers
        .iter()
        .filter(|it| it.is_anchor || it.place.kind == Kind::Session)
    {
        world
            .oracle
            .incidents
            .begin(0, consumer.node, Event::Unsubscribed(consumer.place));
    }
    world.wait("the brokers have started", 1_000, |it| unsettled(&it.hosts))?;
    if world.scenario().has(Devices) {
        world.devices.add(&mut world.hosts);
        world.assign(0, |_, _| Duty::Leave);
        world.wait("the devices have subscribed", 200, busy_consumer)?;
    }
    Ok(())
}

/// Begins and ends the subscriptions of MQTT sessions, and waits until each subscription is known everywhere.
fn subscribe(world: &mut World) -> Result<(), Violation> {
    for address in world
        .scenario()
        .addresses
        .clone()
        .into_iter()
        .filter(|it| it.has(Resubscribe))
    {
        let is_subscribed = world.hosts.random.chance(60);
        world.hosts.layout.scenario.addresses[address.number].is_subscribed = is_subscribed;
        if !is_subscribed {
            let any = world.hosts.random.index(6);
            let node = world.scenario().serving_node(any);
            world.oracle.incidents.begin(
                world.hosts.now,
                node,
                Event::Unsubscribed(Place {
                    address: address.number,
                    kind: Kind::Session,
                }),
            );
            world.run_client(
                node,
                Protocol::Mqtt,
                Login {
                    user: "client",
                    client_id: address.part("device"),
                    unit: Unit::Single,
                    purpose: Purpose::Unsubscribe,
                },
            )?;
        }
    }
    let lacking =
        Vec::from_iter(
            world
                .oracle
                .incidents
                .during(OPEN, OPEN)
                .filter_map(|it| match it.event {
                    Event::Unsubscribed(place)
                        if place.kind == Kind::Shared
                            || world.scenario().addresses[place.address].is_subscribed =>
                    {
                        Some(place)
                    }
                    _ => None,
                }),
        );
    if lacking.is_empty() {
        return Ok(());
    }
    world.consumers.iter_mut().for_each(|it| it.renews = true);
    world.assign(0, |_, it| {
        if it.place.kind == Kind::Session && lacking.contains(&it.place) {
            Duty::Drain
        } else {
            Duty::Leave
        }
    });
    world.wait("the sessions have subscribed", 600, |it| {
        unsettled(&it.hosts).or_else(|| busy_consumer(it))
    })?;
    world.consumers.iter_mut().for_each(|it| it.renews = false);
    world.oracle.incidents.end(
        world.hosts.now,
        |it| matches!(it.event, Event::Unsubscribed(place) if lacking.contains(&place)),
    );
    Ok(())
}

/// The faults and operations of a round, each with the number of messages after which it comes.
fn plan(world: &mut World, loses_site: bool) -> Vec<(usize, Feature)> {
    let (mut planned, features, random) = (
        Vec::new(),
        world.hosts.layout.scenario.features,
        &mut world.hosts.random,
    );
    let moment = |random: &mut Random| {
        world.oracle.sent.len() + 1 + random.index(QUOTA * world.producers.len())
    };
    for feature in FAULTS
        .into_iter()
        .chain(OPERATIONS)
        .filter(|it| features.has(*it) && !(loses_site && DIVERGING.contains(it)))
    {
        let is_long = matches!(feature, SplitBrain | Force | CrashLoop | ForgetNode);
        for _ in 0..random.pick(if is_long { &[0, 1] } else { &[0, 1, 1, 2][..] }) {
            planned.push((moment(random), feature));
        }
    }
    planned.extend(loses_site.then(|| (moment(random), TakeOver)));
    planned.sort_by_key(|it| it.0);
    planned
}

fn disturbed_traffic(
    world: &mut World,
    operator: &mut Operator,
    loses_site: bool,
) -> Result<(), Violation> {
    let mut planned = plan(world, loses_site);
    if world.scenario().has(WipeBackup) && !loses_site && world.hosts.random.chance(50) {
        // A fault of the only broker with the data would need an operator's decision.
        planned.retain(|it| !FAULTS.contains(&it.1));
        world.hosts.wipe_passive(0);
        world.oracle.effective |= WipeBackup;
    }
    world.assign(QUOTA, roaming);
    planted::in_round(world)?;
    for (sent, feature) in planned {
        send_until(world, sent, 2_000)?;
        let delay = world.hosts.random.below(2 * MILLISECOND);
        world.run_for(delay)?;
        match feature {
            TakeOver => return disaster::strike(world, operator),
            _ if FAULTS.contains(&feature) => {
                faults::inject(feature, world)?;
                planted::after_fault(world);
            }
            _ => {
                planted::before_operation(feature, world)?;
                operator.act(feature, world);
            }
        }
    }
    send_until(world, usize::MAX, 4_000)
}

/// Every send must succeed now.
fn quiet_traffic(world: &mut World) -> Result<(), Violation> {
    world
        .producers
        .iter_mut()
        .for_each(|it| it.is_undisturbed = true);
    world.assign(2, roaming);
    send_until(world, usize::MAX, 4_000)?;
    world.wait("the producers are done", 0, |it| {
        it.producers
            .iter()
            .find(|producer| !producer.is_done() && !it.scenario().has(Block))
            .map(|it| stuck(format!("producer {} waits", it.number)))
    })
}

/// Ends a round: the clients leave, and the brokers must recover and bring their mirrors up to date.
fn settle(world: &mut World, operator: &mut Operator, quiet_ms: u64) -> Result<(), Violation> {
    world.hosts.stop_faults();
    faults::reset_clocks(world);
    world.assign(0, |_, _| Duty::Leave);
    for site in std::mem::take(&mut operator.restored_targets) {
        let (hosts, mut nodes) = (&world.hosts, world.scenario().nodes_of(site));
        if nodes.any(|it| hosts.active(it).is_none() && hosts.has_unknown_broker_in_sync(it)) {
            disaster::force_restored_sets(world, site)?;
        }
    }
    world.wait("the brokers have settled", quiet_ms, |it| {
        match it.monitor.awaits_enabled_queue {
            true => inspection::unhealthy(&it.hosts),
            false => unsettled(&it.hosts),
        }
    })?;
    recover_branches(world)?;
    operator.conclude(world)?;
    world.wait("the operations are undone", 200, |it| unsettled(&it.hosts))?;
    world.expect("the mirrors are equal", 10_000, |it| {
        unsettled(&it.hosts)
            .or_else(|| unequal_mirror(&it.hosts))
            .or_else(|| unfilled_target(&it.hosts))
    })?;
    for check in [
        purposes::doubled_name,
        purposes::overlong_ring,
        purposes::unreplaced_value,
        purposes::unused_queue,
        purposes::oversized_backup,
    ] {
        world.expect("the features have had their effect", 1_000, check)?;
    }
    diagnosis::check(world)?;
    world.monitor.settle(&world.hosts, &mut world.oracle);
    world.run_for(MILLISECOND)
}

/// Commits the prepared XA branches.
fn recover_branches(world: &mut World) -> Result<(), Violation> {
    if !world.scenario().has(Xa) {
        return Ok(());
    }
    for node in Vec::from_iter(inspection::nodes(&world.hosts)) {
        world.run_client(
            node,
            Protocol::Core,
            Login {
                user: "client",
                client_id: format!("recovery{}", world.hosts.now),
                unit: Unit::Xa,
                purpose: Purpose::Recover,
            },
        )?;
    }
    for sent in world
        .oracle
        .sent
        .iter_mut()
        .filter(|it| it.outcome == Outcome::Prepared)
    {
        (sent.outcome, sent.confirmed_at) = (Outcome::Confirmed, world.hosts.now);
    }
    Ok(())
}

/// A comparison that has found a difference without a cause would hide a fault of the mirror.
fn unexplained_repair(world: &World) -> Option<Violation> {
    let (features, incidents) = (world.scenario().features, &world.oracle.incidents);
    let repairs = [
        "mirror.sent_by_repair",
        "mirror.removed_by_repair",
        "mirror.differs",
    ]
    .map(|it| world.hosts.counters.get(it));
    let has_restarted = incidents.has_failed(0, &[Failure::Restart]);
    // A power loss can take an unconfirmed acknowledgement from the source that the target has. The operator may reset the machine of
    // a broker that has failed.
    let may_resend = has_restarted && features.any(&[PowerLoss, DiskErrors, Exhaustion, LostFiles]);
    // A wrong time cannot show that the target's retention has deleted a message.
    let is_misdated =
        features.has(Retention) && incidents.clock_offsets(0, world.hosts.now) != (0..=0);
    let unexplained = &repairs[usize::from(may_resend || is_misdated)..];
    // A restart loses the removals that wait for another node, and half of a dual mirror keeps a deleted queue that is in use.
    let has_cause = incidents.has(0, Event::Divergence)
        || incidents.has_failed(
            0,
            &[Failure::SplitBrain, Failure::SiteOutage, Failure::SiteLoss],
        )
        || has_restarted
            && (features.any(&[NonDurable, Notifications, SharedSubscription])
                || features.has(SyncMirror) && features.has(Cluster))
        || features.has(AutoCreate) && features.has(Recreate);
    (unexplained.iter().any(|it| *it > 0) && !has_cause).then(|| {
        Violation::new(
            "mirror",
            format!("without a cause, comparisons have sent, removed and reported {repairs:?}"),
        )
    })
}

fn count_meetings(world: &mut World) {
    let (hosts, oracle) = (&mut world.hosts, &mut world.oracle);
    // Every message passes these.
    oracle.effective |= Features::of(&[
        Pair,
        Spare,
        SharedStore,
        AllPaired,
        Mirror,
        DualMirror,
        SyncMirror,
        ChainedMirror,
        SmallBudget,
        Witness,
        Devices,
        SkewedClocks,
        ClientClocks,
        Notifications,
    ]);
    let discards = [
        ("excuse.lost.ring", Ring),
        ("excuse.lost.last_value", LastValue),
        ("excuse.lost.dropped_at_full_address", Drop),
        ("excuse.lost.retention", Retention),
    ];
    let discards = Features::from_iter(
        discards
            .into_iter()
            .filter(|it| hosts.counters.get(it.0) > 0)
            .map(|it| it.1),
    );
    for address in &hosts.layout.scenario.addresses {
        oracle.note(address.number, address.features & discards);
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
