// SPDX-License-Identifier: Apache-2.0
//! A node's part in its cluster: applies what links and members report, and publishes the topology.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_engine::engine::Engine;
use hind_model::command::Command;
use hind_model::ha::cluster::{ClusterConnection, ClusterUser, Peers};
use hind_model::ha::policy::{Arbiter, HaPolicy};
use hind_model::id::ConnectionId;
use hind_model::ordered::OrderedMap;
use hind_model::outgoing::{OutgoingId, Report};
use hind_model::run::RunReport;
use hind_model::security::user::Credentials;
use hind_model::time::Instant;
use hind_model::topology::{Member, Topology};

use super::links::{Links, Remote};
use super::plan::Plan;
use super::runs::{Runs, StatedRun};
use super::{MEMBER_BYTES_MAX, Members, has_left, text_bytes};
use crate::discovery::{Search, searches};
use crate::effect::{Effects, HostCommand};
use crate::event::ClusterEvent;
use crate::identity::NodeState;
use crate::settings::ClusteredSettings;

/// The members that a node knows, and its links to them.
#[derive(Debug, Default)]
pub(crate) struct Membership {
    members: Members,
    links: Links,
    runs: Runs,
    /// By node id, the last second-hand update that would have moved a linked node to an unknown address.
    deferred: OrderedMap<Arc<str>, Member>,
    /// How each cluster connection finds other brokers.
    peers: Vec<Peers>,
    /// What the host was last asked to watch.
    searches: Vec<Search>,
}

/// What membership needs to know of its own node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Own<'a> {
    identity: Option<&'a NodeState>,
    engine: &'a Engine,
    /// The topology that was published last.
    topology: Option<&'a Topology>,
}

impl<'a> Own<'a> {
    pub fn new(identity: Option<&'a NodeState>, engine: &'a Engine) -> Self {
        Self {
            identity,
            engine,
            topology: engine.topology(),
        }
    }

    fn is(self, member: &Member) -> bool {
        self.identity
            .is_some_and(|it| it.node_id.to_string() == *member.node_id)
    }

    /// The active broker in an update about this node, if that is neither this broker nor its backup.
    fn other_address(self, member: &Member) -> Option<&Arc<str>> {
        let own = self.topology.filter(|it| it.is_here && self.is(member))?;
        let is_known = member.active == own.active || member.active == own.backup;
        member.active.as_ref().filter(|_| !is_known)
    }

    /// The members have changed: makes this turn publish the topology.
    fn republish(self, effects: &mut Effects) {
        if effects.topology.is_none() {
            effects.topology = self.topology.cloned();
        }
    }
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
    pub fn join(&mut self, user: &ClusterUser, all: &[ClusterConnection], policy: &HaPolicy) {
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

    /// When a link is dialled or admitted next.
    pub fn deadline(&self) -> Option<Instant> {
        let both = [self.links.deadline(), self.runs.deadline()];
        both.into_iter().flatten().min()
    }

    /// Takes the reports about runs out of a connection's commands.
    #[inline]
    pub fn take_run_reports(
        &mut self,
        own: Own<'_>,
        link: ConnectionId,
        commands: &mut Vec<Command>,
        now: Instant,
        effects: &mut Effects,
    ) {
        let is_run = |it: &Command| matches!(it, Command::Run(_));
        if !commands.iter().any(is_run) {
            return;
        }
        for command in commands.extract_if(.., |it| is_run(it)) {
            if let Command::Run(report) = command {
                self.on_run_report(own, link, *report, now, effects);
            }
        }
    }

    /// A connection has ended, which may have been the link of another broker.
    pub fn on_disconnect(
        &mut self,
        own: Own<'_>,
        link: ConnectionId,
        now: Instant,
        effects: &mut Effects,
    ) {
        if let Some(node_id) = self.runs.closed(link)
            && let Some(member) = self.deferred.remove(&node_id)
            && !self.runs.has_copy(&node_id)
        {
            self.on_member(own, member, now, effects);
        }
    }

    #[cold]
    fn on_run_report(
        &mut self,
        own: Own<'_>,
        link: ConnectionId,
        report: RunReport,
        now: Instant,
        effects: &mut Effects,
    ) {
        let remote = own.engine.remote_address(link).into();
        match report {
            RunReport::States(run, user) => {
                self.runs.stated(link, StatedRun { run, user, remote }, now)
            }
            RunReport::Answers => self.runs.answered(link, now, effects),
            RunReport::Refused => self.runs.refused(remote, now, effects),
        }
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

    /// An operator has declared a node gone. It returns if it announces itself.
    pub fn forget(&mut self, own: Own<'_>, node_id: &str, effects: &mut Effects) {
        self.remove(|it| *it.node_id == *node_id, effects);
        own.republish(effects);
    }

    /// The machine of a link has sent commands, which are all reports.
    pub fn on_link_commands(
        &mut self,
        own: Own<'_>,
        commands: Vec<Command>,
        now: Instant,
        effects: &mut Effects,
    ) {
        for command in commands {
            if let Command::Outgoing(OutgoingId::Node(number), report) = command {
                self.on_link_report(own, number, *report, now, effects);
            }
        }
    }

    /// Another broker has passed on a topology update about a node.
    pub fn on_member(&mut self, own: Own<'_>, member: Member, now: Instant, effects: &mut Effects) {
        // It may be about a copy that the sender has admitted, because the sender is cut off from the original.
        let is_elsewhere = |known: &Member| {
            ![&None, &known.active, &known.backup].contains(&&member.active) && !has_left(known)
        };
        if self.members.get(&member.node_id).is_some_and(is_elsewhere)
            && self.runs.guards(&member.node_id, now)
            && text_bytes(&member) <= MEMBER_BYTES_MAX
        {
            self.deferred.insert(Arc::clone(&member.node_id), member);
        } else {
            self.apply(own, member, now, effects);
        }
    }

    fn apply(&mut self, own: Own<'_>, member: Member, now: Instant, effects: &mut Effects) {
        if let Some(address) = own.other_address(&member) {
            self.links.verify(address);
        }
        // Another member's view that a node has left does not count against an open link to it.
        let known = self.members.get(&member.node_id);
        let is_reached = known.is_some_and(|known| self.links.reaches(known));
        if own.is(&member) || has_left(&member) && is_reached {
            return;
        }
        let active = member.active.clone();
        if self.members.update(member) {
            if let Some(active) = active {
                self.links.hasten(&active, now);
            }
            own.republish(effects);
        }
    }

    /// A node has announced itself. That brings it back, even if it was wrongly taken to have left, or a copy had taken its place.
    pub fn on_announcement(
        &mut self,
        own: Own<'_>,
        mut member: Member,
        now: Instant,
        effects: &mut Effects,
    ) {
        let known = self.members.get(&member.node_id);
        let is_outdated = |known: &&Member| has_left(known) || self.supersedes(&member, known);
        if let Some(known) = known.filter(|it| member.active.is_some() && is_outdated(it)) {
            member.event = member.event.max(known.event.saturating_add(1));
        }
        self.apply(own, member, now, effects);
    }

    /// Whether an announcement holds whatever its number, which a copy may have exceeded: it is from the only linked broker of its
    /// node. The known backup is excepted, because it may have been deposed.
    fn supersedes(&self, member: &Member, known: &Member) -> bool {
        (&member.active, &member.backup) != (&known.active, &known.backup)
            && self.runs.is_sole(&member.node_id)
            && (member.active != known.backup || self.runs.has_copy(&member.node_id))
    }

    /// Applies an update about a node with a scale-down group. The group counts only if `apply` accepts the update.
    pub fn in_group(
        &mut self,
        member: Member,
        group: Arc<str>,
        apply: impl FnOnce(&mut Self, Member),
    ) {
        if text_bytes(&member) + group.len() > MEMBER_BYTES_MAX {
            return;
        }
        let id = Arc::clone(&member.node_id);
        let before = self.members.get(&id).map(|it| it.event);
        apply(self, member);
        let members = &mut self.members;
        if members
            .get(&id)
            .is_some_and(|it| Some(it.event) != before && !has_left(it))
        {
            members.groups.insert(id, group);
        }
    }

    /// The scale-down group of each other member that has named one.
    pub fn groups(&self) -> &BTreeMap<Arc<str>, Arc<str>> {
        &self.members.groups
    }

    /// The host reports that a link of its own to a broker of the cluster has opened or closed.
    pub fn on_reachability(
        &mut self,
        own: Own<'_>,
        address: Arc<str>,
        is_there: bool,
        effects: &mut Effects,
    ) {
        if self.members.set_reached(address, is_there) {
            own.republish(effects);
        }
    }

    /// The machine of the link with this number has sent a report.
    fn on_link_report(
        &mut self,
        own: Own<'_>,
        number: u64,
        report: Report,
        now: Instant,
        effects: &mut Effects,
    ) {
        let remote = self.links.remote(number);
        match report {
            Report::Established { node_id, .. } => self.on_link_open(own, number, node_id, effects),
            Report::Topology(member) if own.is(&member) => {
                let sender = remote.as_ref().and_then(|it| it.node_id.as_ref());
                match own.other_address(&member) {
                    Some(address) if sender == Some(&member.node_id) => {
                        let (node_id, address) = (member.node_id.clone(), address.clone());
                        ClusterEvent::DuplicateNodeId { node_id, address }.log(effects);
                    }
                    Some(address) => self.links.verify(address),
                    None => {}
                }
                let is_taken_to_have_left = has_left(&member) && remote.is_some();
                if is_taken_to_have_left {
                    self.links.renew(number, now, effects);
                    own.republish(effects);
                }
            }
            Report::Topology(member) => match remote.and_then(|it| it.node_id) {
                Some(sender) if sender == member.node_id => {
                    self.on_announcement(own, member, now, effects)
                }
                _ => self.on_member(own, member, now, effects),
            },
            Report::TopologyInGroup(member, group) => {
                self.in_group(member, group, |membership, member| {
                    membership.on_link_report(own, number, Report::Topology(member), now, effects);
                })
            }
            Report::Leaving { .. } if remote.is_none() => {
                let Self { members, links, .. } = self;
                links.redirected(number, &members.present(), now, effects);
            }
            Report::Leaving { scale_down_to } => {
                // A node with a backup stays, unless it has given its messages away.
                let is_final = |it: &Member| it.backup.is_none() || scale_down_to.is_some();
                let is_gone = |it: &Member| {
                    remote.as_ref().is_some_and(|remote| remote.is(it)) && is_final(it)
                };
                self.remove(is_gone, effects);
                own.republish(effects);
            }
            Report::LoginRefused(_) => self.links.refused(number, effects),
            _ => {}
        }
    }

    fn on_link_open(
        &mut self,
        own: Own<'_>,
        number: u64,
        node_id: Option<Arc<str>>,
        effects: &mut Effects,
    ) {
        self.links.established(number, node_id);
        let (Some(remote), Some(topology)) = (self.links.remote(number), own.topology) else {
            return;
        };
        if !self.links.is_alias(&remote, topology) {
            ClusterEvent::Established(Arc::clone(&remote.address)).log(effects);
        }
        self.remove(|member| is_replaced(member, &remote), effects);
        own.republish(effects);
    }

    /// The link with this number has ended, or could not be made.
    pub fn on_link_end(
        &mut self,
        own: Own<'_>,
        number: u64,
        reason: String,
        now: Instant,
        effects: &mut Effects,
    ) {
        let was_open = self.links.remote(number).is_some();
        let members = own.topology.map_or(&[][..], |it| &it.members);
        let given_up = self.links.ended(number, reason, members, now, effects);
        if let Some(remote) = &given_up {
            let members = self.members.present();
            let unreached = members
                .iter()
                .find(|it| remote.is(it) && !self.links.reaches(it));
            self.remove(|it| Some(it) == unreached, effects);
        }
        if was_open || given_up.is_some() {
            own.republish(effects);
        }
    }

    /// Admits, dials and hangs up links, at the end of a turn.
    pub fn advance_links(
        &mut self,
        own: Own<'_>,
        is_serving: bool,
        now: Instant,
        effects: &mut Effects,
    ) {
        if let Some(identity) = own.identity.filter(|_| self.runs.has_waiting()) {
            self.runs.review(identity, now, effects);
        }
        if self.links.is_configured() {
            let topology = own.topology.filter(|it| is_serving && it.is_here);
            self.links.advance(topology.zip(own.identity), now, effects);
        }
    }

    /// Asks the host to watch the discovery groups that are in use, if they have changed.
    pub fn update_searches(
        &mut self,
        settings: &ClusteredSettings,
        serves: bool,
        engine: &Engine,
        effects: &mut Effects,
    ) {
        let cluster = &settings.cluster;
        // The engine has bridges only once it serves, and then knows those of a reload too.
        let bridges = cluster.bridges.iter().filter(|_| !serves);
        let bridges = bridges.map(|it| &it.peers);
        let bridges = bridges.chain(engine.bridge_peers());
        let scale_down = cluster.scale_down.iter().map(|it| &it.peers);
        let of_pair = match &settings.policy {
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
        let all = self.peers.iter().chain(bridges).chain(scale_down);
        let searches = searches(all, of_pair.map(|it| &it.peers));
        if searches != self.searches {
            self.searches.clone_from(&searches);
            effects.doors.push(HostCommand::Discover(searches));
        }
    }

    /// Adds the cluster's members to a topology update of this turn, and passes it to the engine.
    pub fn publish_topology(&mut self, engine: &mut Engine, effects: &mut Effects) {
        let Some(topology) = &mut effects.topology else {
            return;
        };
        let Self { members, links, .. } = self;
        let present = members.present();
        let present = present.iter().map(|member| Member {
            is_reached: member.is_reached || links.reaches(member),
            ..member.clone()
        });
        topology.members = present.collect();
        links.reconsider();
        engine.set_topology(topology);
    }
}

/// Whether another node answers at the only address of `member`, as after a start with an empty data directory.
fn is_replaced(member: &Member, remote: &Remote) -> bool {
    member.active.as_ref() == Some(&remote.address) && member.backup.is_none() && !remote.is(member)
}
