// SPDX-License-Identifier: Apache-2.0
//! Agrees with the other nodes on the queue of each message group (manual, chapter Message Grouping, Clustered Grouping).
//!
//! A `REMOTE` handler sends a `PROPOSAL`. The one `LOCAL` handler accepts the first for each key, stores it, and answers every
//! proposal with a `PROPOSAL_RESPONSE` to all members. An `UNPROPOSAL` withdraws a decision.

use std::sync::Arc;
use std::time::Duration;

use hind_model::id::QueueId;
use hind_model::message::{Properties, PropertiesBuilder, Value};
use hind_model::time::{Instant, Now};

use super::Cluster;
use super::grouping::Assignment;
use super::member::{Member, MemberId};
use super::notification::{ADDRESS, DISTANCE};
use super::outbound::{cluster_name, routing_name};
use crate::clients::Clients;
use crate::journal::record::{Record, Row, RowKey, Table};
use crate::queue::Queue;
use crate::settings::ClusteredSettings;
use crate::store::Store;
use crate::turn::Turn;

pub(crate) const PROPOSAL: &str = "PROPOSAL";
pub(crate) const PROPOSAL_RESPONSE: &str = "PROPOSAL_RESPONSE";
pub(crate) const UNPROPOSAL: &str = "UNPROPOSAL";
const KEY: &str = "_JBM_ProposalGroupId";
const PROPOSED: &str = "_JBM_ProposalValue";
const ALTERNATIVE: &str = "_JBM_ProposalAltValue";

/// The memory of all assignments, in bytes. Beyond it, those that have been unused for longest are withdrawn.
const BYTES_MAX: usize = 64 << 20;
/// How often an unanswered proposal is repeated. A link that is down loses it or its response.
pub(crate) const REPEAT: Duration = Duration::from_millis(500);
/// The [work](crate::work) of adding or removing an assignment.
const ASSIGNMENT: u64 = 8;

/// One of the three notifications.
#[derive(Clone, Copy)]
pub(crate) struct Proposal<'a> {
    kind: &'a str,
    key: &'a str,
    /// A cluster name.
    queue: &'a str,
    /// In a response: the queue that was decided, if it is another one.
    alternative: Option<&'a str>,
    distance: i64,
}

impl<'a> Proposal<'a> {
    fn new(kind: &'a str, key: &'a str, queue: &'a str) -> Self {
        Self {
            kind,
            key,
            queue,
            alternative: None,
            distance: 0,
        }
    }

    pub fn read(kind: &'a str, properties: &'a Properties) -> Option<Self> {
        Some(Self {
            kind,
            key: properties.text(KEY)?,
            queue: properties.text(PROPOSED)?,
            alternative: properties.text(ALTERNATIVE),
            distance: properties.get(DISTANCE)?.as_integer()?,
        })
    }

    fn send(self, store: &mut Store, cluster: &mut Cluster, turn: &mut Turn<'_>) {
        let mut feeds = cluster.feeds.iter();
        let handler = store.settings().cluster.grouping.as_ref();
        let Some(handler) = handler.filter(|_| feeds.any(|it| self.distance < it.max_hops.into()))
        else {
            return;
        };
        let mut properties = PropertiesBuilder::default();
        properties.push(KEY, Value::Text(self.key));
        properties.push(PROPOSED, Value::Text(self.queue));
        if let Some(alternative) = self.alternative {
            properties.push(ALTERNATIVE, Value::Text(alternative));
        }
        properties.push("_AMQ_Binding_Type", Value::Int(0));
        properties.push(ADDRESS, Value::Text(&handler.address));
        let distance = i32::try_from(self.distance).unwrap_or(i32::MAX);
        properties.push(DISTANCE, Value::Int(distance));
        cluster.notify_members(store, self.kind, properties, turn);
    }
}

/// Whether this node makes the decisions.
pub(super) fn is_decider(settings: &ClusteredSettings) -> bool {
    let handler = settings.cluster.grouping.as_ref();
    handler.is_some_and(|it| it.is_local)
}

impl Cluster {
    /// After recovery: restores the decisions of a `LOCAL` handler, and starts its reaper.
    pub(crate) fn start_grouping(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        let stored = store.cluster_entries().of(Table::Groups).after(0);
        let handler = store.settings().cluster.grouping.as_ref();
        let Some(handler) = handler.filter(|it| it.is_local) else {
            // Another node may decide otherwise from now on.
            let unit = Vec::from_iter(stored.map(|it| Record::SettingRemoved(it.id)));
            return store.write(None, &unit, false, turn);
        };
        let grouping = &mut self.grouping;
        for entry in stored {
            if let Row::Group { key, queue } = &*entry.row {
                let assignment = assignment(queue.clone(), Some(grouping.epoch), turn.now);
                grouping.assignments.insert(key.clone(), assignment);
            }
        }
        let reaps = handler.group_timeout.is_some() && !handler.reaper_period.is_zero();
        grouping.reaper_due = reaps.then(|| turn.now.monotonic.after(handler.reaper_period));
    }

    /// Handles a member's `PROPOSAL`, `PROPOSAL_RESPONSE` or `UNPROPOSAL`. A `REMOTE` handler passes it on as far as `max-hops` allows.
    pub(crate) fn handle_proposal(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        member: MemberId,
        proposal: Proposal<'_>,
        turn: &mut Turn<'_>,
    ) {
        if store.settings().cluster.grouping.is_none() {
            return;
        }
        let key = Arc::from(proposal.key);
        if proposal.kind == PROPOSAL
            && is_decider(store.settings())
            && self.is_orphaned(store, proposal, turn.now.monotonic)
        {
            self.withdraw_assignment(store, &key, turn);
        }
        let known = self.grouping.assignments.get(&key);
        let known = known.map(|it| it.queue.clone());
        match (proposal.kind, is_decider(store.settings())) {
            (PROPOSAL, true) => {
                match known {
                    Some(_) => self.grouping.assignments.touch(&key, turn.now.monotonic),
                    None => self.propose(store, &key, proposal.queue.into(), turn),
                }
                let response = Proposal {
                    alternative: known.as_deref().filter(|it| *it != proposal.queue),
                    ..Proposal::new(PROPOSAL_RESPONSE, proposal.key, proposal.queue)
                };
                // Like every notification, it waits until the journal is durable.
                response.send(store, self, turn);
            }
            (PROPOSAL_RESPONSE, false) => {
                self.learn_decision(store, clients, member, proposal, turn);
            }
            // A withdrawal that took a detour may be older than the current decision.
            (UNPROPOSAL, _)
                if proposal.distance == 0 || known.as_deref() == Some(proposal.queue) =>
            {
                self.forget_assignment(store, &key, turn);
            }
            _ => {}
        }
        if !is_decider(store.settings()) {
            let distance = proposal.distance.saturating_add(1);
            Proposal {
                distance,
                ..proposal
            }
            .send(store, self, turn);
        }
    }

    /// Whether a proposal names another queue for a group whose own no longer exists.
    fn is_orphaned(&self, store: &Store, proposal: Proposal<'_>, now: Instant) -> bool {
        let known = self.grouping.assignments.get(proposal.key);
        known.is_some_and(|it| {
            &*it.queue != proposal.queue
                && self.locate_assignment(store, &it.queue).is_none()
                && !self.may_be_announced(store, it, now)
        })
    }

    /// The local queue or the remote binding with this cluster name.
    pub(crate) fn locate_assignment(
        &self,
        store: &Store,
        cluster_name: &Arc<str>,
    ) -> Option<QueueId> {
        let local = cluster_name.strip_suffix(&**store.node_id());
        let local = local.and_then(|it| store.queues().named(it));
        local.map(Queue::id).or_else(|| {
            let binding = self.bindings.nearest(cluster_name)?;
            self.member_of(binding).map(|_| binding.id)
        })
    }

    /// Whether an assigned queue that is unknown here may still be announced: after a start, the members' lists arrive later than the
    /// first sends, a decision can overtake the notification of a new queue, and its node may have been down since before this one joined.
    pub(crate) fn may_be_announced(
        &self,
        store: &Store,
        assignment: &Assignment,
        now: Instant,
    ) -> bool {
        let is_on = |node_id: &str| assignment.queue.ends_with(node_id);
        let handler = store.settings().cluster.grouping.as_ref();
        let Some(handler) = handler.filter(|_| !is_on(store.node_id())) else {
            return false;
        };
        // A REMOTE handler must have time left to get a new decision.
        let grace = handler.timeout / if handler.is_local { 1 } else { 2 };
        if self.has_listed(assignment) {
            return now < assignment.announced.after(grace.min(REPEAT));
        }
        // Other nodes may have stored messages of the group for that node, so only the decider gives it up.
        self.has_hind_decider() || now < assignment.announced.after(grace)
    }

    /// Whether the node of an assigned queue has listed all its queues on the current link.
    fn has_listed(&self, assignment: &Assignment) -> bool {
        let is_its_node = |it: &&Member| assignment.queue.ends_with(&*it.node_id);
        let mut members = self.members.values().filter(is_its_node);
        members.any(|it| it.is_listening && it.complete == it.generation)
    }

    /// Whether the decisions come from another Hind node. Artemis never checks that a decided queue exists.
    fn has_hind_decider(&self) -> bool {
        let decider = self.grouping.decider;
        decider.is_some_and(|(id, ..)| self.members.get(&id).is_some_and(|it| it.is_hind))
    }

    /// Offers the decider `queue` for a group whose queue is on a node that is unknown here. It accepts if it does not know that node either.
    pub(crate) fn propose_replacement(
        &mut self,
        store: &mut Store,
        key: &Arc<str>,
        queue: &str,
        turn: &mut Turn<'_>,
    ) {
        let now = turn.now;
        let known = self.grouping.assignments.get(key);
        let is_due = |it: &&Assignment| it.announced.after(REPEAT) <= now.monotonic;
        if let Some(known) = known.filter(is_due)
            && self.has_hind_decider()
            && !self.has_listed(known)
        {
            let renewed = assignment(known.queue.clone(), known.decided_in, now);
            let grouping = &mut self.grouping;
            grouping.assignments.insert(key.clone(), renewed);
            Proposal::new(PROPOSAL, key, queue).send(store, self, turn);
        }
    }

    fn learn_decision(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        member: MemberId,
        response: Proposal<'_>,
        turn: &mut Turn<'_>,
    ) {
        let key = &Arc::from(response.key);
        let queue = response.alternative.unwrap_or(response.queue).into();
        self.check_decider();
        let generation = self.members.get(&member).map_or(0, |it| it.generation);
        self.grouping.decider = Some((member, generation, turn.now.monotonic));
        let decided_in = Some(self.grouping.epoch);
        self.insert_assignment(store, key, assignment(queue, decided_in, turn.now), turn);
        while let Some(client) = self.grouping.waiting.pop_for(key) {
            clients.end_job(store, Some(client), turn);
        }
    }

    /// Makes all decisions mere proposals if the link to the decider is a new one.
    pub(crate) fn check_decider(&mut self) {
        let (members, grouping) = (&self.members, &mut self.grouping);
        if let Some((member, generation, _)) = &mut grouping.decider
            && let Some(member) = members
                .get(member)
                .filter(|it| it.generation != *generation)
        {
            *generation = member.generation;
            grouping.epoch += 1;
        }
    }

    /// Assigns a group to a queue: for good on the deciding node, and on any other until the response arrives.
    pub(crate) fn propose(
        &mut self,
        store: &mut Store,
        key: &Arc<str>,
        queue: Arc<str>,
        turn: &mut Turn<'_>,
    ) {
        let mut decided_in = None;
        if is_decider(store.settings()) {
            decided_in = Some(self.grouping.epoch);
            let (key, queue) = (key.clone(), queue.clone());
            let record = store.row_record(Row::Group { key, queue }, turn.wall().stamp(), turn);
            store.write(None, &[record], true, turn);
        } else {
            Proposal::new(PROPOSAL, key, &queue).send(store, self, turn);
        }
        self.insert_assignment(store, key, assignment(queue, decided_in, turn.now), turn);
    }

    /// Records a use of an assignment. A `REMOTE` handler repeats a proposal that is unanswered, and one that its `group-timeout` has
    /// passed over, so that the decider sees the group in use.
    pub(crate) fn use_assignment(
        &mut self,
        store: &mut Store,
        key: &Arc<str>,
        turn: &mut Turn<'_>,
    ) {
        let handler = store.settings().cluster.grouping.as_ref();
        let grouping = &mut self.grouping;
        grouping.assignments.touch(key, turn.now.monotonic);
        let Some((handler, known)) = handler
            .filter(|it| !it.is_local)
            .zip(grouping.assignments.get(key))
        else {
            return;
        };
        let period = match known.decided_in == Some(grouping.epoch) {
            true => handler.group_timeout,
            false => Some(REPEAT),
        };
        if period.is_some_and(|it| known.announced.after(it) <= turn.now.monotonic) {
            let renewed = assignment(known.queue.clone(), known.decided_in, turn.now);
            let queue = renewed.queue.clone();
            grouping.assignments.insert(key.clone(), renewed);
            Proposal::new(PROPOSAL, key, &queue).send(store, self, turn);
        }
    }

    fn insert_assignment(
        &mut self,
        store: &mut Store,
        key: &Arc<str>,
        assignment: Assignment,
        turn: &mut Turn<'_>,
    ) {
        store.spend(ASSIGNMENT);
        while self.grouping.assignments.bytes() >= BYTES_MAX
            && let Some((_, oldest)) = self.grouping.assignments.least_recently_used()
        {
            self.expire_assignment(store, &oldest, turn);
        }
        self.grouping.assignments.insert(key.clone(), assignment);
    }

    /// Withdraws an assignment on all nodes.
    pub(crate) fn withdraw_assignment(
        &mut self,
        store: &mut Store,
        key: &str,
        turn: &mut Turn<'_>,
    ) {
        if let Some(queue) = self.forget_assignment(store, key, turn) {
            Proposal::new(UNPROPOSAL, key, &queue).send(store, self, turn);
        }
    }

    /// Ends an assignment that is no longer needed here. Only the decider ends it for the other nodes, too.
    fn expire_assignment(&mut self, store: &mut Store, key: &str, turn: &mut Turn<'_>) {
        match is_decider(store.settings()) {
            true => self.withdraw_assignment(store, key, turn),
            false => drop(self.forget_assignment(store, key, turn)),
        }
    }

    /// Removes an assignment from this node, and returns its queue's cluster name.
    fn forget_assignment(
        &mut self,
        store: &mut Store,
        key: &str,
        turn: &mut Turn<'_>,
    ) -> Option<Arc<str>> {
        store.spend(ASSIGNMENT);
        let removal = store.cluster_entries().removal(RowKey::Group(key));
        store.write(None, removal.as_slice(), true, turn);
        let name = self.grouping.assignments.remove(key)?.queue;
        let local = name
            .strip_suffix(&**store.node_id())
            .and_then(|it| store.queues().named(it));
        // With messages left, another consumer could overtake the group's present one.
        if let Some(queue) = local.filter(|it| it.is_empty())
            && let Some(group) = key.strip_suffix(&**routing_name(queue))
            && let Some(group) = group.strip_suffix('.')
            && let id = queue.id()
            && let Some(queue) = store.queue_mut(id)
        {
            queue.reset_group(group);
        }
        Some(name)
    }

    /// Notes that the local queue of this name was deleted.
    pub(crate) fn note_deleted_local_queue(&mut self, store: &Store, name: &str) {
        if self.grouping.assignments.count() > 0 {
            self.note_deleted_queue(&cluster_name(store, name));
        }
    }

    /// Notes that the queue with this cluster name no longer exists, which frees its groups.
    pub(crate) fn note_deleted_queue(&mut self, cluster_name: &Arc<str>) {
        let grouping = &mut self.grouping;
        if grouping.assignments.first_of(cluster_name).is_some() {
            grouping.deleted.insert(cluster_name.clone());
        }
    }

    /// When [`Cluster::expire_groups`] must be called.
    pub(crate) fn grouping_deadline(&self, now: Now) -> Option<Instant> {
        let grouping = &self.grouping;
        if !grouping.deleted.is_empty() {
            return Some(now.monotonic);
        }
        let wait = grouping.waiting.deadline();
        wait.into_iter().chain(grouping.reaper_due).min()
    }

    /// Lets waiting sends try again, and frees the groups of deleted queues and those beyond `group-timeout`.
    pub(crate) fn expire_groups(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        turn: &mut Turn<'_>,
    ) {
        let now = turn.now;
        while let Some(client) = self.grouping.waiting.pop_due(now.monotonic) {
            clients.end_job(store, Some(client), turn);
        }
        while !store.is_exhausted()
            && let Some(queue) = self.grouping.deleted.first()
        {
            match self.grouping.assignments.first_of(queue) {
                Some(key) => self.expire_assignment(store, &key, turn),
                None => drop(self.grouping.deleted.pop_first()),
            }
        }
        let is_due = self
            .grouping
            .reaper_due
            .is_some_and(|at| at <= now.monotonic);
        let Some(handler) = store
            .settings()
            .cluster
            .grouping
            .as_ref()
            .filter(|_| is_due)
        else {
            return;
        };
        let (timeout, period) = (handler.group_timeout, handler.reaper_period);
        while let Some((used, key)) = self.grouping.assignments.least_recently_used()
            && timeout.is_some_and(|it| now.monotonic.since(used) > it)
        {
            if store.is_exhausted() {
                return;
            }
            self.withdraw_assignment(store, &key, turn);
        }
        self.grouping.reaper_due = Some(now.monotonic.after(period));
    }
}

fn assignment(queue: Arc<str>, decided_in: Option<u64>, now: Now) -> Assignment {
    Assignment {
        queue,
        decided_in,
        announced: now.monotonic,
        used: now.monotonic,
    }
}
