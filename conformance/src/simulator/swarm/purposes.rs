// SPDX-License-Identifier: Apache-2.0
//! Checks that features have done what they are for, while the brokers have settled.

use std::collections::{BTreeMap, BTreeSet};

use hind_engine::queue::Place::{Ahead, Held};
use hind_engine::state::State;
use hind_model::message::Value;

use super::broker_xml::AUDIT;
use super::inspection::{self, Content};
use super::oracle::{Event, Kind, OPEN, Outcome, Place, path};
use super::scenario::{Address, RING};
use super::world::World;
use crate::simulator::check::Violation;
use crate::simulator::feature::Feature::{self, *};
use crate::simulator::hosts::Machine;
use crate::simulator::settings::SEGMENT;

fn states(world: &World) -> impl Iterator<Item = (usize, &State)> {
    inspection::nodes(&world.hosts)
        .filter_map(|it| Some((it, inspection::state(&world.hosts, it)?)))
}

/// The first queues with a feature, on the nodes that clients use.
fn first_queues(
    world: &World,
    feature: Feature,
) -> impl Iterator<Item = (usize, &State, &Address, String)> {
    let scenario = world.scenario();
    let used = states(world).filter(|(node, _)| {
        scenario.nodes[*node].site == scenario.serving || scenario.is_remote(*node)
    });
    used.flat_map(move |(node, state)| {
        scenario
            .addresses
            .iter()
            .filter(move |it| it.has(feature))
            .filter_map(move |it| {
                Some((
                    node,
                    state,
                    it,
                    Place {
                        address: it.number,
                        kind: Kind::First,
                    }
                    .queue(node, scenario)?,
                ))
            })
    })
}

/// Two queues of one name.
pub fn doubled_name(world: &World) -> Option<Violation> {
    states(world).find_map(|(node, state)| {
        let mut names = BTreeSet::new();
        let name = state
            .queues
            .iter()
            .map(|it| it.name())
            .find(|it| !names.insert(*it))?;
        Some(Violation::new(
            "names",
            format!("node {node} has two queues named {name}"),
        ))
    })
}

/// A ring queue that is too long. It keeps its surplus after a restart, and replaces paged messages only when it reads them.
pub fn overlong_ring(world: &World) -> Option<Violation> {
    first_queues(world, Ring)
        .filter(|_| !world.scenario().has(Paging))
        .find_map(|(node, state, _, name)| {
            let has_restarted = world
                .oracle
                .incidents
                .all
                .iter()
                .any(|it| matches!(it.event, Event::Failure(_)));
            let waiting = waiting(world, state, &name)
                .count()
                .saturating_sub(state.queues.named(&name)?.delivering.all.messages as usize);
            (waiting > RING && !has_restarted).then(|| {
                Violation::new(
                    "ring",
                    format!("{name} of node {node} has {waiting} messages"),
                )
            })
        })
}

/// The uids on a queue, without scheduled messages. One that was read ahead for a selector still counts as paged.
fn waiting(world: &World, state: &State, queue: &str) -> impl Iterator<Item = usize> {
    Content::selected(state, queue, |it| it.place != Ahead)
        .uids
        .into_iter()
        .filter(|it| world.oracle.sent[*it].message.due.is_none())
}

/// Two messages of one key on a last-value queue.
pub fn unreplaced_value(world: &World) -> Option<Violation> {
    // `forgetNode` replaces a deleted queue by a plain one.
    first_queues(world, LastValue)
        .filter(|it| !(it.2.has(Recreate) && world.scenario().has(ForgetNode)))
        .find_map(|(node, state, _, name)| {
            state
                .queues
                .named(&name)
                // After a restart, messages wait behind those in pages.
                .filter(|it| state.message_count(it.id()) == it.len() as u64)
                .filter(|it| it.delivering.all.messages == 0)?;
            let mut keys = BTreeMap::new();
            // A standby withholds a replaced value until the other site removes it, which may not have read the newer one yet.
            let withheld = match has_pages_at_other_site(world, node, &name) {
                true => Content::selected(state, &name, |it| it.place == Held).uids,
                false => Vec::new(),
            };
            let mut values = waiting(world, state, &name).filter(|it| !withheld.contains(it));
            let both = values.find_map(|uid| {
                Some([keys.insert(world.oracle.sent[uid].message.key?, uid)?, uid])
            })?;
            Some(Violation::new(
                "last_value",
                format!("{name} of node {node} has the messages {both:?} of one key"),
            ))
        })
}

/// Whether a queue has unread pages at the other end of a node's mirror.
fn has_pages_at_other_site(world: &World, node: usize, queue: &str) -> bool {
    let ends = world
        .scenario()
        .mirrors()
        .flat_map(|(a, b)| [(a, b), (b, a)]);
    ends.filter(|it| it.0 == node)
        .filter_map(|it| inspection::state(&world.hosts, it.1))
        .any(|it| Content::of(it, queue).is_partial())
}

/// An auto-created queue that has had a message, is empty, and has no consumer.
pub fn unused_queue(world: &World) -> Option<Violation> {
    let scenario = world.scenario();
    first_queues(world, AutoCreate)
        .filter(|it| {
            !it.2.features.has_link()
                && !scenario.features.any(&[Mirror, Cluster, Disable, FullDisk])
        })
        .find_map(|(node, state, address, name)| {
            // A send that is refused can create the queue again, also behind a divert.
            let last = world.oracle.sent.iter().rfind(|it| {
                let passed = path(scenario, it.address, &it.message);
                passed.iter().any(|(number, _)| *number == address.number)
            })?;
            let is_used = last.outcome == Outcome::Confirmed
                && last.repeated_on.is_none()
                && !address.has(ExclusiveDivert);
            (is_used && state.message_count(state.queues.named(&name)?.id()) == 0).then(|| {
                Violation::new(
                    "auto_delete",
                    format!("node {node} keeps the unused queue {name}"),
                )
            })
        })
}

/// A backup that needs much more memory for messages, or much more disk, than its primary.
pub fn oversized_backup(world: &World) -> Option<Violation> {
    let needs = |it: &Machine| {
        Some((
            it.process
                .as_ref()?
                .node()
                .engine()
                .state()
                .addresses
                .iter()
                .map(|it| it.memory.bytes)
                .sum::<u64>(),
            it.disk.used(),
        ))
    };
    let hosts = &world.hosts;
    hosts
        .machines
        .iter()
        .filter(|it| !it.serves() && hosts.machines_of(it.broker.node).len() == 2)
        .find_map(|backup| {
            let ((memory, disk), of_primary) = (
                needs(backup)?,
                needs(&hosts.machines[hosts.active(backup.broker.node)?])?,
            );
            let check = if memory > 2 * of_primary.0 + SEGMENT as u64 {
                "backup_memory"
            } else {
                (disk > 2 * of_primary.1 + 4 * SEGMENT as u64).then_some("backup_disk")?
            };
            Some(Violation::new(
                check,
                format!(
                    "{} needs {:?} bytes of memory and disk, and its primary {of_primary:?}",
                    backup.broker,
                    (memory, disk)
                ),
            ))
        })
}

/// A node whose remote bindings differ from the queues and consumers of the nodes that it reaches.
pub fn wrong_binding(world: &World) -> Option<Violation> {
    let (hosts, scenario) = (&world.hosts, world.scenario());
    let members = scenario
        .nodes_of(scenario.serving)
        .filter(|_| scenario.has(Cluster));
    let pairs = members
        .clone()
        .flat_map(|from| members.clone().map(move |to| (from, to)));
    pairs
        .filter(|(from, to)| from != to && scenario.reaches(*from, *to))
        .find_map(|(from, to)| {
            let (owner, known) = (
                hosts.node(to)?.engine(),
                BTreeMap::from_iter(hosts.node(from)?.engine().remote_queues()),
            );
            let id = &*owner.topology()?.node_id;
            let stale = known
                .keys()
                .filter_map(|it| it.strip_suffix(id))
                .find(|it| owner.state().queues.named(it).is_none());
            let consumers = || {
                world
                    .consumers
                    .iter()
                    .filter(|it| it.node == to && !it.place.is_linked(scenario))
            };
            let what = stale
                .map(|it| format!("the deleted queue {it}"))
                .or_else(|| {
                    consumers().find_map(|consumer| {
                        let name = consumer
                            .place
                            .queue(to, scenario)
                            .filter(|it| owner.state().queues.named(it).is_some())?;
                        let open = consumers()
                            .filter(|it| it.place == consumer.place && it.connection.is_some())
                            .count();
                        let counted = known.get(&*format!("{name}{id}"));
                        (counted != Some(&open))
                            .then(|| format!("{counted:?} consumers of {name}, not {open}"))
                    })
                })?;
            Some(Violation::new(
                "bindings",
                format!("of node {to}, node {from} knows {what}"),
            ))
        })
}

/// A connected consumer whose notification is on no node, neither as it was made nor as an expired copy.
pub fn missing_notification(world: &World) -> Option<Violation> {
    let scenario = world.scenario();
    let queues = states(world)
        .flat_map(|(_, state)| AUDIT.map(|it| state.queues.named(it)))
        .flatten();
    let created = queues
        .flat_map(|it| it.entries())
        .map(|it| &it.1.message)
        .filter(|it| it.carries("_AMQ_NotifType") == Some(Value::Text("CONSUMER_CREATED")));
    let named = Vec::from_iter(created.filter_map(|it| it.carries("_AMQ_RoutingName")));
    let open = world.oracle.visits.iter().filter(|it| {
        it.until == OPEN
            && scenario.has(Notifications)
            && !scenario.addresses[it.place.address].has(AutoCreate)
    });
    let name = open
        .filter_map(|it| it.place.queue(it.node, scenario))
        .find(|it| !named.contains(&Value::Text(it)))?;
    Some(Violation::new(
        "notifications",
        format!("no notification names the consumer of {name}"),
    ))
}
