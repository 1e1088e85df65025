// SPDX-License-Identifier: Apache-2.0
//! The loss of the main site in the middle of a round, the takeover, and the way back.

use std::collections::{BTreeMap, BTreeSet};

use hind_model::id::MessageId;
use hind_model::json::Json;
use hind_model::management::Resource;

use super::broker_xml::COMPARE_PERIOD;
use super::consumer::Duty;
use super::inspection::{Content, non_durable_surplus, paged_queues, state, unsettled};
use super::operator::{Operator, queue};
use super::oracle::{Event, Failure, Outcome};
use super::run::RECONNECT_MS;
use super::scenario::Site;
use super::world::World;
use super::{faults, monitor, traffic};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;
use crate::simulator::feature::Feature::*;

fn machines(world: &World, site: Site) -> Vec<usize> {
    world
        .scenario()
        .nodes_of(site)
        .flat_map(|it| world.hosts.machines_of(it))
        .collect()
}

/// Holds the traffic from one site to another.
fn hold(world: &mut World, from: Site, to: Site, milliseconds: u64) {
    for from in machines(world, from) {
        for to in machines(world, to) {
            world
                .hosts
                .hold(from, to, world.hosts.now + milliseconds * MILLISECOND);
        }
    }
}

/// Only the main site of a dual mirror serves again. That of a one-way mirror may run for a while, and must destroy nothing.
pub fn strike(world: &mut World, operator: &mut Operator) -> Result<(), Violation> {
    let features = world.scenario().features;
    let is_dual = features.has(DualMirror);
    lose_site(world, is_dual && !features.has(LoseSource))?;
    // A planned switch would wait for the prepared branches.
    let mut has_taken_over = false;
    let switches = features.has(TakeOver) && !features.has(Xa) && world.hosts.random.chance(50);
    if features.has(TakeOver) {
        // Users of Artemis move their clients without `takeOverMirrors`.
        has_taken_over = switches || world.hosts.random.chance(75);
        if switches {
            switch(world, Site::Standby, true)?;
        } else if has_taken_over {
            take_over(world)?;
        }
        move_clients(world, Site::Standby);
        traffic::burst(world)?;
        world.assign(0, |_, _| Duty::Leave);
    }
    if is_dual || features.has(LoseSource) || !features.has_link() && world.hosts.random.chance(50)
    {
        restart_site(world, operator)?;
    }
    if is_dual {
        // A deletion spares the messages that it has not seen, and their subscription.
        if features.has(EarlyClients) {
            drain_restored_subscriptions(world);
        }
        if switches {
            operator.resume_blocking_targets(world)?;
            world.assign(traffic::QUOTA / 2, traffic::during_switch);
            switch(world, Site::Main, false)?;
            world.assign(0, |_, _| Duty::Leave);
        }
        move_clients(world, Site::Main);
        return Ok(());
    }
    let main = machines(world, Site::Main);
    faults::switch_off(&mut world.hosts, &main, Crash::Kill);
    world.run_for(RECONNECT_MS * MILLISECOND)?;
    move_clients(world, Site::Standby);
    // A target that stands by copies the subscriptions of a restored source.
    if !has_taken_over {
        drain_restored_subscriptions(world);
    }
    take_over(world)
}

/// Lets clients read the subscriptions that a restore may have brought back.
pub fn drain_restored_subscriptions(world: &mut World) {
    if world.oracle.incidents.has_failed(0, &[Failure::Restore]) {
        for address in world
            .hosts
            .layout
            .scenario
            .addresses
            .iter_mut()
            .filter(|it| it.has(Resubscribe))
        {
            address.is_subscribed = true;
        }
    }
}

fn lose_site(world: &mut World, keeps_data: bool) -> Result<(), Violation> {
    // The lines often fail before the machines do.
    let lag = world.hosts.random.pick(&[0, 0, 20, 300]);
    for site in [Site::Standby, Site::Remote] {
        if world.hosts.random.chance(60) {
            hold(world, Site::Main, site, lag + 1);
        }
    }
    world.run_for(lag * MILLISECOND)?;
    world.note(format_args!("loses the main site"));
    let failure = if keeps_data {
        Failure::SiteOutage
    } else {
        Failure::SiteLoss
    };
    world
        .oracle
        .incidents
        .begin(world.hosts.now, 0, Event::Failure(failure));
    let main = machines(world, Site::Main);
    faults::switch_off(&mut world.hosts, &main, Crash::PowerLoss);
    world.hosts.stop_faults();
    // A scheduled message for another node would wait for a clock that is hours behind.
    if world.scenario().has(Delay) {
        faults::reset_clocks(world);
    }
    world.assign(0, |_, _| Duty::Leave);
    // Prepared branches are not mirrored.
    for sent in world
        .oracle
        .sent
        .iter_mut()
        .filter(|it| it.outcome == Outcome::Prepared && !keeps_data)
    {
        sent.outcome = Outcome::InDoubt;
    }
    world.wait("the other sites have noticed", RECONNECT_MS, |it| {
        unsettled(&it.hosts)
    })?;
    let now = world.hosts.now;
    world.oracle.incidents.end(now, |it| it.is(&[failure]));
    world
        .oracle
        .list(now, &monitor::listings(&world.hosts, Site::Standby), false);
    if !keeps_data && world.oracle.incidents.has_failed(0, &[Failure::Restart]) {
        remove_chained_surplus(world)?;
    }
    world.run_for(MILLISECOND)
}

/// Removes at the end of a chain the non-durable messages that the middle site has lost in a restart. A comparison removes them only
/// after the middle site has compared itself with the main site, which is gone.
fn remove_chained_surplus(world: &mut World) -> Result<(), Violation> {
    let scenario = world.scenario();
    let chained = scenario
        .nodes_of(Site::Standby)
        .zip(scenario.nodes_of(Site::Chained));
    for (source, target) in chained {
        let mut surplus = BTreeSet::from_iter(non_durable_surplus(&world.hosts, source, target));
        for name in paged_queues(&world.hosts, target) {
            let mut kept = Vec::from_iter(non_durable(world, source, &name)?.into_values());
            kept.extend(
                state(&world.hosts, source).map_or(vec![], |it| Content::of(it, &name).uids),
            );
            let listed = non_durable(world, target, &name)?.into_iter();
            let lost = listed.filter(|(_, uid)| !kept.contains(uid));
            surplus.extend(lost.map(|(id, _)| (name.clone(), id)));
        }
        for (name, id) in surplus {
            world
                .call(target, queue(&name), "removeMessage", vec![id.0.into()])?
                .map_err(|why| Violation::new("refusal", why))?;
        }
    }
    Ok(())
}

/// The uids of the non-durable messages that wait on a queue, in memory or in pages.
fn non_durable(
    world: &mut World,
    node: usize,
    name: &str,
) -> Result<BTreeMap<MessageId, usize>, Violation> {
    let mut found = BTreeMap::new();
    for (operation, parameters) in [
        ("listMessages", vec!["".into()]),
        ("listScheduledMessages", Vec::new()),
    ] {
        // The node may lack the queue.
        if let Ok(Json::List(rows)) = world.call(node, queue(name), operation, parameters)? {
            let rows = rows.iter();
            let rows = rows.filter(|it| it.get("durable") == Some(&Json::Flag(false)));
            found.extend(rows.filter_map(|it| {
                let id = MessageId(it.get("messageID")?.as_number()?.cast_unsigned());
                Some((id, it.get("uid")?.as_text()?.parse::<usize>().ok()?))
            }));
        }
    }
    Ok(found)
}

fn take_over(world: &mut World) -> Result<(), Violation> {
    for node in world.scenario().nodes_of(Site::Standby) {
        world
            .call(node, Resource::broker(), "takeOverMirrors", Vec::new())?
            .map_err(|why| Violation::new("refusal", why))?;
    }
    world.oracle.effective |= TakeOver;
    Ok(())
}

/// Makes a site the active one, as `hind site switch` does.
fn switch(world: &mut World, site: Site, is_forced: bool) -> Result<(), Violation> {
    const TIMEOUT_MS: u64 = 30_000;
    world.note(format_args!("switches to {site:?}"));
    let is_exclusive = !is_forced && world.hosts.random.chance(50);
    let call = |world: &mut World, node, operation, parameters| {
        world
            .call(node, Resource::broker(), operation, parameters)?
            .map_err(|why| Violation::new("refusal", why))
    };
    for node in world.scenario().nodes_of(site) {
        call(
            world,
            node,
            "switchSite",
            vec![is_forced.into(), is_exclusive.into(), TIMEOUT_MS.into()],
        )?;
    }
    for node in world.scenario().nodes_of(site) {
        loop {
            let status = call(world, node, "getSiteStatus", Vec::new())?;
            let status = Json::parse(status.as_text().unwrap_or_default()).unwrap_or(Json::Null);
            match status
                .get("switch")
                .and_then(|it| it.get("phase")?.as_text())
            {
                Some("done") => break,
                Some("failed") | None => {
                    return Err(Violation::new(
                        "switch",
                        format!("node {node} reports {status}"),
                    ));
                }
                Some(_) => world.run_for(50 * MILLISECOND)?,
            }
        }
    }
    world.oracle.effective |= TakeOver;
    Ok(())
}

/// Points the clients, and the links of the remote site, to a site.
fn move_clients(world: &mut World, site: Site) {
    world.note(format_args!("moves the clients to {site:?}"));
    world.hosts.layout.scenario.serving = site;
    world.replace_consumers("reader");
    world.hosts.reload();
}

fn restart_site(world: &mut World, operator: &mut Operator) -> Result<(), Violation> {
    let features = world.scenario().features;
    world
        .oracle
        .incidents
        .begin(world.hosts.now, 0, Event::SiteReturn);
    if features.has(LoseSource) {
        operator.lose(Site::Main, world);
        world.oracle.effective |= LoseSource;
    }
    // The other site dials again only after its retry interval.
    let delay = world.hosts.random.pick(&[0, 500, 2_000]);
    hold(world, Site::Standby, Site::Main, delay);
    let main = machines(world, Site::Main);
    faults::switch_on(&mut world.hosts, &main);
    if features.has(EarlyClients) {
        world.oracle.effective |= EarlyClients;
        world
            .oracle
            .incidents
            .begin(world.hosts.now, 0, Event::Failure(Failure::SplitBrain));
        move_clients(world, Site::Main);
        traffic::burst(world)?;
        world.assign(0, |_, _| Duty::Leave);
    }
    if features.has(Witness) && world.oracle.incidents.has_failed(0, &[Failure::Restore]) {
        force_restored_sets(world, Site::Main)?;
    }
    world.wait("the main site is back", 4 * COMPARE_PERIOD, |it| {
        unsettled(&it.hosts)
    })
}

/// Restored brokers wait for the operator if their arbiter names a third broker: a spare, or a broker that has got its id since the copy.
/// R6 and D4 in ha/PROTOCOL.md.
pub fn force_restored_sets(world: &mut World, site: Site) -> Result<(), Violation> {
    world.run_for(2 * RECONNECT_MS * MILLISECOND)?;
    for node in world.scenario().nodes_of(site) {
        let mut set = world.hosts.machines_of(node);
        let has_third = world.scenario().features.any(&[Spare, WipeBackup])
            || world.hosts.has_unknown_broker_in_sync(node);
        if has_third && set.len() > 1 && world.hosts.active(node).is_none() {
            faults::sort_by_records(&world.hosts, &mut set);
            world.hosts.force(set[0]);
        }
    }
    Ok(())
}
