// SPDX-License-Identifier: Apache-2.0
//! Looks into the brokers: whether they have settled, whether mirrors are equal, and what is left at rest.

use std::collections::BTreeSet;

use hind_engine::journal::file::{File, is_history};
use hind_engine::management::facts::Backup;
use hind_engine::queue::Place::Delivering;
use hind_engine::queue::{Entry, Queue};
use hind_engine::state::State;
use hind_model::id::MessageId;
use hind_model::message::{Message, Value};
use hind_model::site::mirror::{MirrorId, is_mirror_queue};

use super::Hosts;
use super::broker_xml::AUDIT;
use super::faults::FAULTS;
use super::message::uid_of;
use super::oracle::{Kind, Place};
use super::scenario::Site;
use super::world::stuck;
use crate::simulator::check::Violation;
use crate::simulator::disk::bulk::Name;
use crate::simulator::feature::Feature;
use crate::simulator::hosts::is_forwarding;

/// The queue on which a mirror's target holds the events of unfinished transactions.
pub const HELD: &str = "$ACTIVEMQ_ARTEMIS_MIRROR.held";
/// The prefix of the queues on which the new messages of a moving MQTT session wait.
const STAGING: &str = "$.hind.internal.staging.";

/// Whether a target may wait in vain for the end of a transaction, which it does for longer than a run takes. Only half of a dual
/// mirror learns that its source was replaced.
fn may_await_lost_source(hosts: &Hosts) -> bool {
    use Feature::{ChainedMirror, DualMirror, LoseSource, WipeTarget};
    let scenario = &hosts.layout.scenario;
    hosts
        .machines
        .iter()
        .any(|it| it.is_switched_off && !it.is_copy())
        || scenario.has(LoseSource) && !scenario.has(DualMirror)
        || scenario.has(WipeTarget) && scenario.has(ChainedMirror)
}

/// The nodes that are not switched off.
pub fn nodes(hosts: &Hosts) -> impl Iterator<Item = usize> {
    hosts
        .machines
        .iter()
        .filter(|it| it.broker.rank == 0 && !it.is_switched_off)
        .map(|it| it.broker.node)
}

pub fn state(hosts: &Hosts, node: usize) -> Option<&State> {
    Some(hosts.node(node)?.engine().state())
}

/// The number of messages on a queue, if it exists.
pub fn count(hosts: &Hosts, node: usize, queue: &str) -> Option<u64> {
    let state = state(hosts, node)?;
    Some(state.message_count(state.queues.named(queue)?.id()))
}

/// A node without one active broker and a backup in sync, or with a broker that is about to restart.
pub fn unhealthy(hosts: &Hosts) -> Option<Violation> {
    let unhealthy = nodes(hosts).find(|node| {
        let machines = || hosts.machines.iter().filter(|it| it.broker.node == *node);
        let pair = hosts.node(*node).and_then(|it| it.status().pair);
        hosts.is_partitioned()
            || hosts.has_stall()
            || machines().any(|it| {
                it.process
                    .as_ref()
                    .is_none_or(|it| it.node().awaits_restart())
            })
            || machines().filter(|it| it.serves()).count() != 1
            || pair.is_some_and(|it| !matches!(it.replica, Backup::InSync | Backup::Waiting))
    });
    unhealthy.map(|node| stuck(format!("node {node} has not recovered")))
}

/// An [`unhealthy`] node, or a message between two nodes of a cluster or a mirror.
pub fn unsettled(hosts: &Hosts) -> Option<Violation> {
    unhealthy(hosts).or_else(|| {
        let is_alone =
            hosts.layout.scenario.has(Feature::DualMirror) && hosts.machines[0].is_switched_off;
        backlog(hosts, |_, name| {
            is_forwarding(name) || name.starts_with(STAGING) || is_mirror_queue(name) && !is_alone
        })
    })
}

/// Clients that come and go cause notifications without end.
fn has_only_notifications(queue: &Queue) -> bool {
    let mut addresses = queue.entries().map(|it| &it.1.message.address).peekable();
    AUDIT.contains(&&**queue.name())
        || is_forwarding(queue.name())
            && addresses.peek().is_some()
            && addresses.all(|it| AUDIT.contains(&&**it))
}

/// One of the selected queues that has messages.
pub fn backlog(hosts: &Hosts, selects: impl Fn(usize, &str) -> bool) -> Option<Violation> {
    nodes(hosts).find_map(|node| {
        let state = state(hosts, node)?;
        let queue = state.queues.iter().find(|it| {
            selects(node, it.name())
                && !has_only_notifications(it)
                && !(**it.name() == *HELD && may_await_lost_source(hosts))
                && state.message_count(it.id()) > 0
        })?;
        let (name, delivering) = (queue.name(), queue.delivering.all.messages);
        let client_id = name.split('.').next().filter(|it| it.contains("device"));
        let is_orphan = client_id.is_some_and(|it| state.client_sessions.of_client(it).is_none());
        let remark = if is_orphan {
            ", without its session"
        } else {
            ""
        };
        Some(Violation::new(
            "stuck",
            format!(
                "{name} of node {node} keeps {:?}, {delivering} in delivery{remark}",
                Content::of(state, name)
            ),
        ))
    })
}

/// The uid of a message in a broker. A large message from MQTT shows none.
pub fn uid_of_message(message: &Message) -> Option<usize> {
    match message.carries("uid") {
        Some(Value::Text(uid)) => uid.parse().ok(),
        _ => uid_of(message.body.inline()?),
    }
}

/// The number of a queue's messages, and the sorted uids of those in memory.
#[derive(PartialEq, Eq, Debug, Default)]
pub struct Content {
    pub count: u64,
    pub uids: Vec<usize>,
}

impl Content {
    pub fn of(state: &State, queue: &str) -> Self {
        Self::selected(state, queue, |_| true)
    }

    /// Lists only some of the messages in memory.
    pub fn selected(state: &State, queue: &str, selects: fn(&Entry) -> bool) -> Self {
        let Some(queue) = state.queues.named(queue) else {
            return Self::default();
        };
        let uids = queue
            .entries()
            .filter(|(_, it)| selects(it))
            .filter_map(|(_, it)| uid_of_message(&it.message));
        let mut uids = Vec::from_iter(uids);
        uids.sort_unstable();
        Self {
            count: state.message_count(queue.id()),
            uids,
        }
    }

    pub fn is_partial(&self) -> bool {
        self.count > self.uids.len() as u64
    }

    pub fn may_have(&self, uid: usize) -> bool {
        self.is_partial() || self.uids.contains(&uid)
    }

    fn without(&self, uids: &[usize]) -> Self {
        let rest = Vec::from_iter(self.uids.iter().copied().filter(|it| !uids.contains(it)));
        Self {
            count: self.count - (self.uids.len() - rest.len()) as u64,
            uids: rest,
        }
    }

    /// Whether it may have all messages of another. Only the drain of the queue shows which ones are in its pages.
    fn includes(&self, other: &Self) -> bool {
        let lacking = other
            .uids
            .iter()
            .filter(|it| self.uids.binary_search(it).is_err());
        self.count >= other.count && lacking.count() as u64 <= self.count - self.uids.len() as u64
    }
}

/// A mirror's target that has lost data and has not caught up. Equal queues do not show that it has its histories again.
pub fn unfilled_target(hosts: &Hosts) -> Option<Violation> {
    let mut mirrors = hosts.layout.scenario.mirrors();
    mirrors.find_map(|(source, target)| {
        let node_id = hosts.node(source)?.identity()?.node_id.to_string();
        let what = format!("node {target} has not caught up with node {source}");
        (state(hosts, target)?.is_behind(&node_id)).then(|| Violation::new("mirror", what))
    })
}

/// A queue that has other messages at a mirror's target than at its source.
pub fn unequal_mirror(hosts: &Hosts) -> Option<Violation> {
    hosts
        .layout
        .scenario
        .mirrors()
        .find_map(|(source, target)| {
            let states = [state(hosts, source)?, state(hosts, target)?];
            let names = states
                .iter()
                .flat_map(|it| it.queues.iter())
                .map(|it| it.name());
            BTreeSet::from_iter(names.filter(|it| {
                !it.starts_with('$') && !AUDIT.contains(&&***it) && !it.contains("-team")
            }))
            .into_iter()
            .find_map(|name| {
                let [one, other] = states.map(|it| Content::of(it, name));
                // A restart of the source loses non-durable messages. A comparison cannot remove one that a bridge of the target holds
                // for a full address.
                let is_held = |it: &Entry| !it.message.durable && it.place == Delivering;
                let mut held = Content::selected(states[1], name, is_held).uids;
                held.retain(|it| !one.uids.contains(it));
                let is_equal = one.includes(&other.without(&held)) && other.includes(&one);
                (!is_equal).then(|| {
                    Violation::new(
                        "mirror",
                        format!(
                            "{name} has {one:?} on node {source}, and {other:?} on node {target}"
                        ),
                    )
                })
            })
        })
}

/// The mirrored non-durable messages that a target has in memory and its source has not, each with the name of its queue.
pub fn non_durable_surplus(
    hosts: &Hosts,
    source: usize,
    target: usize,
) -> Vec<(String, MessageId)> {
    let Some((source, target)) = state(hosts, source).zip(state(hosts, target)) else {
        return Vec::new();
    };
    let mut surplus = Vec::new();
    for queue in target.queues.iter() {
        let original = source.queues.named(queue.name());
        let is_at_source = |identity: MirrorId<'_>| {
            let mut entries = original.into_iter().flat_map(Queue::entries);
            entries.any(|(id, it)| {
                MirrorId::of(&it.message).map_or(id.0 == identity.id, |it| it == identity)
            })
        };
        let lost = queue.entries().filter(|(_, it)| {
            !it.message.durable && MirrorId::of(&it.message).is_some_and(|it| !is_at_source(it))
        });
        surplus.extend(lost.map(|(id, _)| (queue.name().to_string(), id)));
    }
    surplus
}

/// The queues of a node that have messages in pages.
pub fn paged_queues(hosts: &Hosts, node: usize) -> Vec<String> {
    let queues = state(hosts, node).into_iter().flat_map(|state| {
        let is_paged = |it: &&Queue| state.message_count(it.id()) > it.entries().count() as u64;
        state.queues.iter().filter(is_paged)
    });
    queues.map(|it| it.name().to_string()).collect()
}

/// A queue, a table entry or a file that outlives all messages.
pub fn leftover(hosts: &Hosts) -> Option<Violation> {
    let in_state = nodes(hosts).find_map(|node| {
        let state = state(hosts, node)?;
        // Each other node of a cluster has a queue for this one's notifications.
        let scenario = &hosts.layout.scenario;
        let others = scenario.nodes_of(scenario.nodes[node].site).len() - 1;
        let (notifications, queues): (Vec<_>, Vec<_>) = state
            .queues
            .iter()
            .partition(|it| it.name().starts_with("notif."));
        // The queue that a session has left is deleted later, when the mirror's filter may exclude it.
        let is_filtered_out = |name: &str| {
            others > 0
                && scenario.has(Feature::MirrorFilter)
                && scenario.nodes[node].site != Site::Main
                && name.contains("device")
                && scenario.features.any(&FAULTS)
        };
        let queue = queues
            .iter()
            .find(|it| !is_lasting(hosts, node, it.name()) && !is_filtered_out(it.name()))
            .or(notifications.get(others));
        let held = state
            .queues
            .named(HELD)
            .into_iter()
            .flat_map(Queue::entries);
        let mut kept =
            BTreeSet::from_iter(state.pages.of_histories().flat_map(|(_, it)| it.large()));
        kept.extend(held.filter_map(|it| Some(it.1.message.body.large()?.id)));
        let what = queue
            .map(|it| format!("the queue {}", it.name()))
            .or_else(|| state.prepared.lines().pop())
            .or_else(|| state.pending_entries().next())
            .or_else(|| {
                state
                    .pages
                    .iter()
                    .find(|it| !is_history(it.0))
                    .map(|it| format!("page {}", it.0))
            })
            .or_else(|| {
                state
                    .large_bodies()
                    .difference(&kept)
                    .next()
                    .map(|it| format!("{it:?}"))
            })?;
        Some(format!("node {node} keeps {what}"))
    });
    let on_disk = || {
        nodes(hosts).find_map(|node| {
            let (state, disk) = (
                state(hosts, node)?,
                &hosts.machines[hosts.active(node)?].disk.bulk,
            );
            let (name, _) = disk.files().find(|(name, _)| {
                !disk.is_aside(*name)
                    && !disk.has_listed_mount_point()
                    && match *name {
                        Name::Page(id) => state.pages.get(id).is_none(),
                        Name::Body(id) => !state.needs(File::Body(id)),
                    }
            })?;
            Some(format!("node {node} keeps the file {name:?}"))
        })
    };
    in_state
        .or_else(on_disk)
        .map(|what| Violation::new("leftover", what))
}

/// Whether a queue is configured, or belongs to a link or an MQTT session.
fn is_lasting(hosts: &Hosts, node: usize, queue: &str) -> bool {
    let scenario = &hosts.layout.scenario;
    let is_of_address = scenario.addresses.iter().any(|address| {
        Place::all_of(address, scenario).any(|place| match place.kind {
            Kind::Session => address.is_subscribed && queue.starts_with(&address.part("device")),
            Kind::Filtered(_) => queue.starts_with(&address.part("filtered")),
            Kind::First if queue == address.part("bridged") => true,
            Kind::Moved => queue == address.part("moved"),
            Kind::Far(_) if queue.starts_with("federat") => {
                queue.contains(&format!("a{}.", address.number))
            }
            // A queue that was never used is not auto-deleted, and neither is one that a link consumes from or fills.
            Kind::First
                if address.has(Feature::AutoCreate)
                    && !address.features.has_link()
                    && !scenario.has(Feature::Mirror) =>
            {
                false
            }
            _ => place.queue(node, scenario).is_some_and(|it| it == queue),
        })
    });
    is_of_address || AUDIT.contains(&queue) || is_forwarding(queue) || is_mirror_queue(queue)
}
