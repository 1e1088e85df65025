// SPDX-License-Identifier: Apache-2.0
//! What operators do while clients work, and how they undo it at the end of the round.

use std::collections::BTreeMap;

use hind_model::address::queue_options::QueueOptions;
use hind_model::id::Ticket;
use hind_model::json::Json;
use hind_model::management::{self, Resource};
use hind_model::message::properties::ORIGINAL_QUEUE;
use hind_model::site::mirror::queue_name;

use super::diagnosis::expect_cause;
use super::inspection;
use super::message::COLOURS;
use super::monitor;
use super::oracle::{Event, Failure, Kind, OPEN, Place};
use super::run::RECONNECT_MS;
use super::scenario::Site;
use super::world::World;
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Disk;
use crate::simulator::feature::Feature::{self, *};

pub const OPERATIONS: [Feature; 12] = [
    ChangeFilter,
    RemoteFilter,
    Disable,
    Pause,
    Purge,
    Recreate,
    Move,
    Retry,
    Reload,
    WipeTarget,
    PurgeMirror,
    MirrorFilter,
];

/// An operation on a queue.
#[derive(Debug)]
struct Call {
    feature: Feature,
    place: Place,
    node: usize,
    queue: String,
    ticket: Option<Ticket>,
}

#[derive(Debug, Default)]
pub struct Operator {
    /// Those of this round.
    calls: Vec<Call>,
    /// Copies of each node's disks.
    backups: BTreeMap<usize, Vec<Disk>>,
    backed_up_at: u64,
    /// The targets of mirrors that have started with their copies in this round.
    pub restored_targets: Vec<Site>,
}

pub fn queue(name: &str) -> Resource {
    Resource::new(management::Kind::Queue, name)
}

impl Operator {
    /// Carries out one of [`OPERATIONS`].
    pub fn act(&mut self, feature: Feature, world: &mut World) {
        world.note(format_args!("{feature:?}"));
        let (scenario, random) = (&mut world.hosts.layout.scenario, &mut world.hosts.random);
        match feature {
            Reload => {
                scenario.revision += 1;
                world.hosts.reload();
            }
            MirrorFilter => {
                scenario.mirror_filter = random.pick(&["!a0", "!a0.", "a1"]);
                world.hosts.reload();
            }
            WipeTarget => {
                let site = if scenario.has(ChainedMirror) && random.chance(40) {
                    Site::Chained
                } else {
                    Site::Standby
                };
                self.lose(site, world);
            }
            PurgeMirror => purge_mirror(world),
            _ => return self.act_on_queue(feature, world),
        }
        world.oracle.effective |= feature;
        if feature != Reload {
            world
                .oracle
                .incidents
                .begin(world.hosts.now, 0, Event::Divergence);
        }
    }

    fn act_on_queue(&mut self, feature: Feature, world: &mut World) {
        let (scenario, random) = (&mut world.hosts.layout.scenario, &mut world.hosts.random);
        let mut addresses = scenario.addresses.iter().filter(|it| it.has(feature));
        let Some(&address) = (if random.chance(70) {
            addresses.next()
        } else {
            addresses.next_back()
        }) else {
            return;
        };
        let kind = if feature == Retry {
            Kind::Dead
        } else {
            Kind::First
        };
        let place = Place {
            address: address.number,
            kind,
        };
        let (now, event) = (world.hosts.now, Event::Operation(feature, place));
        if matches!(feature, ChangeFilter | RemoteFilter) {
            let changed = &mut scenario.addresses[address.number];
            let rejected = if feature == ChangeFilter {
                &mut changed.rejected
            } else {
                &mut changed.rejected_remotely
            };
            *rejected = Some(COLOURS[usize::from(*rejected == Some(COLOURS[0]))]);
            world.oracle.incidents.begin(now, 0, event);
            world.oracle.note(address.number, feature);
            return world.hosts.reload();
        }
        let is_remote = matches!(feature, Disable | Pause | Retry)
            && address.remote_queue().is_some()
            && random.chance(70);
        let nodes = scenario.nodes_of(if is_remote {
            Site::Remote
        } else {
            scenario.serving
        });
        let node = nodes.start + random.index(nodes.len());
        let name = place
            .queue(node, scenario)
            .expect("the address has a queue");
        let (resource, operation, parameters) = match feature {
            Disable => (queue(&name), "disable", Vec::new()),
            Pause => (queue(&name), "pause", vec![random.chance(50).into()]),
            Purge => (queue(&name), "removeAllMessages", Vec::new()),
            Move => (
                queue(&name),
                "moveMessages",
                vec![
                    random.pick(&["", "colour = 'green'"]).into(),
                    address.part("moved").into(),
                ],
            ),
            Retry => (queue(&name), "retryMessages", Vec::new()),
            Recreate => (
                Resource::broker(),
                "destroyQueue",
                vec![name.as_str().into(), true.into()],
            ),
            _ => unreachable!("{feature:?} is no operation"),
        };
        if matches!(feature, Purge | Recreate) {
            world.oracle.list(
                now - 1,
                &monitor::listings(&world.hosts, world.scenario().serving),
                false,
            );
        }
        let ticket = world.hosts.invoke(node, resource, operation, parameters);
        if let Some(ticket) = ticket {
            if matches!(feature, Purge | Move | Retry) {
                world
                    .monitor
                    .operations
                    .insert(ticket, world.oracle.incidents.all.len());
            }
            world.oracle.incidents.begin(now, node, event);
        }
        self.calls.push(Call {
            feature,
            place,
            node,
            queue: name,
            ticket,
        });
    }

    /// Resumes the paused queues of the remote site that can block a bridge. A planned switch waits for what a bridge has sent.
    pub fn resume_blocking_targets(&self, world: &mut World) -> Result<(), Violation> {
        for call in self.calls.iter().filter(|it| it.feature == Pause) {
            let address = &world.scenario().addresses[call.place.address];
            if world.scenario().is_remote(call.node) && address.is_bridged() && address.has(Block) {
                world
                    .call(call.node, queue(&call.queue), "resume", Vec::new())?
                    .ok();
            }
        }
        Ok(())
    }

    /// Undoes the operations of a round once the brokers have settled.
    pub fn conclude(&mut self, world: &mut World) -> Result<(), Violation> {
        let mut must_reload =
            !std::mem::take(&mut world.hosts.layout.scenario.mirror_filter).is_empty();
        for address in &mut world.hosts.layout.scenario.addresses {
            must_reload |= address.rejected_remotely.take().is_some();
        }
        for mut call in std::mem::take(&mut self.calls) {
            if !world.scenario().is_remote(call.node) {
                call.node = world.scenario().serving_node(call.node);
            }
            let answer = call.ticket.and_then(|it| world.answers.remove(&it)?.ok());
            if answer.is_some_and(|it| it.as_number() != Some(0)) {
                world.oracle.note(call.place.address, call.feature);
            }
            let (again, cause, undo) = match call.feature {
                Disable => ("disable", "disabled", "enable"),
                Pause => ("pause", "paused", "resume"),
                feature => {
                    must_reload |= feature == Recreate;
                    continue;
                }
            };
            // A restart may have undone it. The calls fail if the queue has been deleted.
            world
                .call(call.node, queue(&call.queue), again, Vec::new())?
                .ok();
            let exists = inspection::count(&world.hosts, call.node, &call.queue).is_some();
            // If a deleted queue has its address's name, `why` explains that address's stream or other subscriptions instead.
            let scenario = world.scenario();
            let address = &scenario.addresses[call.place.address];
            let names_topic = address.is_topic() && address.name() == call.queue;
            if exists || !(names_topic || scenario.features.any(&[AutoCreate, Cluster, History])) {
                expect_cause(
                    world,
                    call.node,
                    &call.queue,
                    &[if exists { cause } else { "missing" }],
                )?;
            }
            world
                .call(call.node, queue(&call.queue), undo, Vec::new())?
                .ok();
        }
        if must_reload {
            world.hosts.reload();
        }
        Ok(())
    }

    /// A forced broker may lack the records that have enabled or resumed a queue in an earlier round. The operator repeats those.
    pub fn undo_old_operations(world: &mut World, machine: usize) -> Result<(), Violation> {
        let Some(process) = &world.hosts.machines[machine].process else {
            return Ok(());
        };
        let (scenario, mut calls) = (world.scenario(), Vec::new());
        for address in &scenario.addresses {
            let (address, name) = (address.number, address.first_queue());
            let Some(queue) = process.node().engine().state().queues.named(&name) else {
                continue;
            };
            let (record, kind) = (&queue.record, Kind::First);
            let is_disabled = !QueueOptions::from_record(&record.options).enabled;
            for (is_set, feature, undo) in [
                (is_disabled, Disable, "enable"),
                (record.paused, Pause, "resume"),
            ] {
                let event = Event::Operation(feature, Place { address, kind });
                let mut current = world.oracle.incidents.during(OPEN, OPEN);
                if is_set && !current.any(|it| it.event == event && it.node == 0) {
                    calls.push((name.clone(), undo));
                }
            }
        }
        let limit = world.hosts.now + RECONNECT_MS * MILLISECOND;
        for (name, undo) in calls {
            while world.hosts.active(0).is_none() && world.hosts.now < limit {
                world.step(limit)?;
            }
            world.hosts.invoke(0, queue(&name), undo, Vec::new());
        }
        Ok(())
    }

    /// Retries all dead letters that their queue has no reason to refuse, and checks that they leave.
    pub fn retry_all(world: &mut World) -> Result<(), Violation> {
        let node = world.scenario().serving_node(0);
        let may_refuse = world.scenario().features.any(&[
            Block,
            Fail,
            Drop,
            ChangeFilter,
            AutoCreate,
            Mqtt,
            SharedSubscription,
            AddressFederation,
            ScaleDown,
            ForgetNode,
        ]);
        for address in world
            .scenario()
            .addresses
            .clone()
            .into_iter()
            .filter(|it| it.has(Retry) && !may_refuse)
        {
            let (name, place) = (
                address.part("dead"),
                Place {
                    address: address.number,
                    kind: Kind::Dead,
                },
            );
            world
                .oracle
                .incidents
                .begin(world.hosts.now, node, Event::Operation(Retry, place));
            let answer = world.call(node, queue(&name), "retryMessages", Vec::new())?;
            let count = inspection::count(&world.hosts, node, &name).unwrap_or(0);
            let left = Some(count - without_origin(world, node, &name)).filter(|it| *it > 0);
            world.report(left.map(|it| Violation::new("retry", format!("{name} of node {node} keeps {it} messages after a retry with the result {answer:?}"))));
        }
        Ok(())
    }

    /// Copies the disks of all nodes.
    pub fn back_up(&mut self, world: &World) {
        self.backed_up_at = world.hosts.now;
        self.backups = (0..world.scenario().nodes.len())
            .map(|it| (it, world.hosts.copy_disks(it)))
            .collect();
    }

    /// A site loses its data, and starts with its copy if it has one.
    pub fn lose(&mut self, site: Site, world: &mut World) {
        let nodes = world.scenario().nodes_of(site);
        let is_restored = self.backups.contains_key(&nodes.start);
        let counter = match (site, is_restored) {
            (Site::Main, false) => "mirror.source_wiped",
            (Site::Main, true) => "mirror.source_restored",
            (_, false) => "mirror.target_wiped",
            (_, true) => "mirror.target_restored",
        };
        world.hosts.counters.hit(counter);
        if is_restored && site != Site::Main {
            self.restored_targets.push(site);
        }
        if is_restored
            && (site == Site::Main || site == Site::Standby && world.scenario().has(DualMirror))
        {
            world
                .oracle
                .incidents
                .begin(
                    world.hosts.now,
                    nodes.start,
                    Event::Failure(Failure::Restore),
                )
                .settled = self.backed_up_at;
        }
        world.note(format_args!("{counter}"));
        for node in nodes {
            world
                .hosts
                .replace_disks(node, self.backups.remove(&node).unwrap_or_default());
        }
    }
}

/// Purges the events of a mirror, or purges or deletes a queue of its target. A dual mirror would pass the latter on.
fn purge_mirror(world: &mut World) {
    let (scenario, random) = (&world.hosts.layout.scenario, &mut world.hosts.random);
    let (source, target) = random.pick(&Vec::from_iter(scenario.mirrors()));
    let name = scenario.addresses[0].first_queue();
    match random.index(if scenario.has(DualMirror) { 1 } else { 3 }) {
        0 => world.hosts.invoke(
            source,
            queue(&queue_name("mirror")),
            "removeAllMessages",
            Vec::new(),
        ),
        1 => world
            .hosts
            .invoke(target, queue(&name), "removeAllMessages", Vec::new()),
        _ => world.hosts.invoke(
            target,
            Resource::broker(),
            "destroyQueue",
            vec![name.into(), Json::from(true)],
        ),
    };
}

/// The dead letters of a queue that a retry leaves, because another node had forwarded them to a queue that was being deleted.
fn without_origin(world: &World, node: usize, queue: &str) -> u64 {
    let may_exist = world.scenario().has(Cluster) && world.scenario().has(Recreate);
    let state = inspection::state(&world.hosts, node).filter(|_| may_exist);
    let queue = state.and_then(|it| it.queues.named(queue));
    let entries = queue.into_iter().flat_map(|it| it.entries());
    let unknown = entries.filter(|(_, it)| it.message.properties.get(ORIGINAL_QUEUE).is_none());
    unknown.count() as u64
}
