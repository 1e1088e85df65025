// SPDX-License-Identifier: Apache-2.0
//! A node's part in its cluster: applies what links and members report, and publishes the topology.

use std::sync::Arc;

use hind_model::command::Command;
use hind_model::ha::cluster::{ClusterConnection, ClusterUser, Peers};
use hind_model::ha::policy::{Arbiter, HaPolicy};
use hind_model::outgoing::{OutgoingId, Report};
use hind_model::security::user::Credentials;
use hind_model::time::Instant;
use hind_model::topology::{Member, ScaleDownGroups, Topology};

use super::links::{Links, Remote};
use super::plan::Plan;
use super::search::{Search, searches};
use super::{ClusterEvent, MEMBER_BYTES_MAX, Members, has_left, text_bytes};
use crate::activation::stage::Stage;
use crate::effect::{Effects, HostCommand};
use crate::node::{ClusteredSettings, Node};

/// The members that a node knows, and its links to them.
#[derive(Debug, Default)]
pub(crate) struct Membership {
    members: Members,
    links: Links,
    /// How each cluster connection finds other brokers.
    peers: Vec<Peers>,
    /// What the host was last asked to watch.
    searches: Vec<Search>,
}

impl Membership {
    pub fn new(settings: &ClusteredSettings) -> Self {
        let mut membership = Self::default();
        let cluster = &settings.cluster;
        if let Some(user) = &cluster.user {
            membership.join(user, &cluster.connections, &settings.policy);
        }
        membership
    }

    /// Whether these are commands of a membership link. They bypass the engine, which may defer commands, so that they
    /// cannot be overtaken by the end of their link.
    pub fn is_sender(commands: &[Command]) -> bool {
        matches!(
            commands.first(),
            Some(Command::Outgoing(OutgoingId::Node(_), _))
        )
    }

    /// Adopts cluster connections, unless it has some.
    fn join(&mut self, user: &ClusterUser, all: &[ClusterConnection], policy: &HaPolicy) {
        if self.links.is_configured() {
            return;
        }
        // Of several witnesses, any may also be a broker.
        let witness = match policy {
            HaPolicy::Replication(pair) => match &pair.arbiter {
                Arbiter::Witnesses(all) if all.len() == 1 => all.first(),
                _ => None,
            },
            _ => None,
        };
        let credentials = Credentials {
            user: Some(user.name.clone()),
            password: Some(user.password.clone()),
        };
        let plans = all.iter().map(|it| Plan::new(it, witness));
        self.links = Links::new(credentials, plans.collect());
        self.peers = all.iter().map(|it| it.peers.clone()).collect();
    }

    /// When a link is dialled next.
    pub fn deadline(&self) -> Option<Instant> {
        self.links.deadline()
    }

    /// A discovery group has found or lost an address.
    pub fn discovered(&mut self, group: &str, address: &Arc<str>, is_there: bool) {
        self.links.discovered(group, address, is_there);
    }

    /// Removes the members that `is_gone` selects.
    fn remove(&mut self, is_gone: impl Fn(&Member) -> bool, effects: &mut Effects) {
        for member in self.members.present().iter().filter(|it| is_gone(it)) {
            self.members.update(Member {
                event: member.event.saturating_add(1),
                active: None,
                backup: None,
                ..member.clone()
            });
            ClusterEvent::Left(Arc::clone(&member.node_id)).log(effects);
        }
    }
}

/// The host has cluster connections for a node whose settings may have none.
pub(crate) fn join(
    node: &mut Node,
    user: &ClusterUser,
    all: &[ClusterConnection],
    effects: &mut Effects,
) {
    node.membership.join(user, all, &node.settings.policy);
    update_searches(node, effects);
}

/// The machine of a link has sent commands, which are all reports.
pub(crate) fn on_link_commands(
    node: &mut Node,
    commands: Vec<Command>,
    now: Instant,
    effects: &mut Effects,
) {
    for command in commands {
        if let Command::Outgoing(OutgoingId::Node(number), report) = command {
            on_link_report(node, number, *report, now, effects);
        }
    }
}

/// Another broker has passed on a topology update about a node.
pub(crate) fn on_member(node: &mut Node, member: Member, now: Instant, effects: &mut Effects) {
    // Another member's view that a node has left does not count against an open link to it.
    let known = node.membership.members.get(&member.node_id);
    let is_reached = known.is_some_and(|known| node.membership.links.reaches(known));
    if is_own(node, &member) || has_left(&member) && is_reached {
        return;
    }
    let active = member.active.clone();
    if node.membership.members.update(member) {
        if let Some(active) = active {
            node.membership.links.hasten(&active, now);
        }
        republish(node, effects);
    }
}

/// A node has announced itself. That brings it back, even if it was wrongly taken to have left.
pub(crate) fn on_announcement(
    node: &mut Node,
    mut member: Member,
    now: Instant,
    effects: &mut Effects,
) {
    let known = node.membership.members.get(&member.node_id);
    if let Some(left) = known.filter(|it| has_left(it) && member.active.is_some()) {
        member.event = member.event.max(left.event.saturating_add(1));
    }
    on_member(node, member, now, effects);
}

/// Applies an update about a node with a scale-down group. The group counts only if `apply` accepts the update.
pub(crate) fn in_group(
    node: &mut Node,
    member: Member,
    group: Arc<str>,
    apply: impl FnOnce(&mut Node, Member),
) {
    if text_bytes(&member) + group.len() > MEMBER_BYTES_MAX {
        return;
    }
    let id = Arc::clone(&member.node_id);
    let before = node.membership.members.get(&id).map(|it| it.event);
    apply(node, member);
    let members = &mut node.membership.members;
    if members
        .get(&id)
        .is_some_and(|it| Some(it.event) != before && !has_left(it))
    {
        members.groups.insert(id, group);
    }
}

impl Node {
    /// The scale-down groups of this node and the other members. They change only with the topology.
    pub fn scale_down_groups(&self) -> ScaleDownGroups {
        let mut groups = self.membership.members.groups.clone();
        let scale_down = self.settings.cluster.scale_down.as_ref();
        let own = scale_down.and_then(|it| it.group_name.clone());
        if let (Some(group), Some(identity)) = (own, &self.identity) {
            groups.insert(identity.node_id.to_string().into(), group);
        }
        Arc::new(groups)
    }
}

/// The host reports that a link of its own to a broker of the cluster has opened or closed.
pub(crate) fn on_reachability(
    node: &mut Node,
    address: Arc<str>,
    is_there: bool,
    effects: &mut Effects,
) {
    if node.membership.members.set_reached(address, is_there) {
        republish(node, effects);
    }
}

/// The machine of the link with this number has sent a report.
fn on_link_report(
    node: &mut Node,
    number: u64,
    report: Report,
    now: Instant,
    effects: &mut Effects,
) {
    let remote = node.membership.links.remote(number);
    match report {
        Report::Established { node_id, .. } => on_link_open(node, number, node_id, effects),
        Report::Topology(member) if is_own(node, &member) => {
            let is_taken_to_have_left = has_left(&member) && remote.is_some();
            if is_taken_to_have_left {
                node.membership.links.renew(number, now, effects);
                republish(node, effects);
            }
        }
        Report::Topology(member) => match remote.and_then(|it| it.node_id) {
            Some(sender) if sender == member.node_id => on_announcement(node, member, now, effects),
            _ => on_member(node, member, now, effects),
        },
        Report::TopologyInGroup(member, group) => in_group(node, member, group, |node, member| {
            on_link_report(node, number, Report::Topology(member), now, effects);
        }),
        Report::Leaving { .. } if remote.is_none() => {
            let Membership { members, links, .. } = &mut node.membership;
            links.redirected(number, &members.present(), now, effects);
        }
        Report::Leaving { scale_down_to } => {
            // A node with a backup stays, unless it has given its messages away.
            let is_final = |it: &Member| it.backup.is_none() || scale_down_to.is_some();
            let is_gone =
                |it: &Member| remote.as_ref().is_some_and(|remote| remote.is(it)) && is_final(it);
            node.membership.remove(is_gone, effects);
            republish(node, effects);
        }
        Report::LoginRefused(_) => node.membership.links.refused(number, effects),
        _ => {}
    }
}

fn on_link_open(node: &mut Node, number: u64, node_id: Option<Arc<str>>, effects: &mut Effects) {
    let membership = &mut node.membership;
    membership.links.established(number, node_id);
    let (Some(remote), Some(topology)) = (membership.links.remote(number), node.engine.topology())
    else {
        return;
    };
    if !membership.links.is_alias(&remote, topology) {
        ClusterEvent::Established(Arc::clone(&remote.address)).log(effects);
    }
    membership.remove(|member| is_replaced(member, &remote), effects);
    republish(node, effects);
}

/// The link with this number has ended, or could not be made.
pub(crate) fn on_link_end(
    node: &mut Node,
    number: u64,
    reason: String,
    now: Instant,
    effects: &mut Effects,
) {
    let membership = &mut node.membership;
    let was_open = membership.links.remote(number).is_some();
    let members = node.engine.topology().map_or(&[][..], |it| &it.members);
    let given_up = membership
        .links
        .ended((number, reason), members, now, effects);
    if let Some(remote) = &given_up {
        let members = membership.members.present();
        let unreached = members
            .iter()
            .find(|it| remote.is(it) && !membership.links.reaches(it));
        membership.remove(|it| Some(it) == unreached, effects);
    }
    if was_open || given_up.is_some() {
        republish(node, effects);
    }
}

/// Dials and hangs up links, at the end of a turn.
pub(crate) fn advance_links(node: &mut Node, now: Instant, effects: &mut Effects) {
    if node.membership.links.is_configured() {
        let is_serving = matches!(node.activation, Stage::Serving);
        let topology = node.engine.topology().filter(|it| is_serving && it.is_here);
        node.membership.links.advance(topology, now, effects);
    }
}

/// Asks the host to watch the discovery groups that are in use, if they have changed.
pub(crate) fn update_searches(node: &mut Node, effects: &mut Effects) {
    let cluster = &node.settings.cluster;
    // The engine has bridges only once it serves, and then knows those of a reload too.
    let bridges = cluster.bridges.iter().filter(|_| !node.activation.serves());
    let bridges = bridges.map(|it| &it.peers);
    let bridges = bridges.chain(node.engine.bridge_peers());
    let scale_down = cluster.scale_down.iter().map(|it| &it.peers);
    let of_pair = match &node.settings.policy {
        HaPolicy::Replication(pair) => {
            let is_named = |it: &&ClusterConnection| {
                pair.cluster_name
                    .as_ref()
                    .is_none_or(|name| *name == it.name)
            };
            cluster.connections.iter().find(is_named)
        }
        _ => None,
    };
    let all = node
        .membership
        .peers
        .iter()
        .chain(bridges)
        .chain(scale_down);
    let searches = searches(all, of_pair.map(|it| &it.peers));
    if searches != node.membership.searches {
        node.membership.searches.clone_from(&searches);
        effects.doors.push(HostCommand::Discover(searches));
    }
}

/// Announces a node without a peer to the cluster when it begins to serve.
pub(crate) fn announce_standalone(node: &mut Node, epoch: u64, effects: &mut Effects) {
    let is_alone = node.replication.is_none() && node.store.is_none();
    let address = node.settings.address.as_ref().filter(|_| is_alone);
    if let (Some(address), Some(identity)) = (address, &node.identity) {
        effects.topology = Some(Topology {
            node_id: identity.node_id.to_string().into(),
            event: Topology::event(epoch, true, 0),
            active: Some(Arc::clone(address)),
            is_here: true,
            ..Topology::default()
        });
    }
}

/// Adds the cluster's members to a topology update of this turn, and passes it to the engine.
pub(crate) fn publish_topology(node: &mut Node, effects: &mut Effects) {
    let Some(topology) = &mut effects.topology else {
        return;
    };
    let Membership { members, links, .. } = &mut node.membership;
    let present = members.present();
    let present = present.iter().map(|member| Member {
        is_reached: member.is_reached || links.reaches(member),
        ..member.clone()
    });
    topology.members = present.collect();
    links.reconsider();
    node.engine.set_topology(topology);
}

/// The members have changed: makes this turn publish the topology.
fn republish(node: &Node, effects: &mut Effects) {
    if effects.topology.is_none() {
        effects.topology = node.engine.topology().cloned();
    }
}

fn is_own(node: &Node, member: &Member) -> bool {
    let identity = node.identity.as_ref();
    identity.is_some_and(|it| it.node_id.to_string() == *member.node_id)
}

/// Whether another node answers at the only address of `member`, as after a start with an empty data directory.
fn is_replaced(member: &Member, remote: &Remote) -> bool {
    member.active.as_ref() == Some(&remote.address) && member.backup.is_none() && !remote.is(member)
}
