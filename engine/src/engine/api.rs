// SPDX-License-Identifier: Apache-2.0
//! Operations and getters that the node and embedding programs call directly. Each delegates to a subsystem.

use std::sync::Arc;

use hind_model::event::Refusal;
use hind_model::id::{AddressId, LargeId, PageId, QueueId, Ticket, Xid};
use hind_model::security::certificate::ServerCertificate;
use hind_model::settings::DivertDeployment;
use hind_model::topology::Topology;
use hind_model::xa::XaError;

use super::Engine;
use crate::address::divert::Diverts;
use crate::journal::Level;
use crate::journal::file::File;
use crate::journal::record::merged::Progress;
use crate::journal::record::{Heuristic, Record, Row, RowKey};
use crate::management::client_events::ClientEvent;
use crate::management::connection_router::RouterReport;
use crate::management::facts::{Backup, LockState, NodeRequest};
use crate::management::host::{HostAnswer, HostState};
use crate::merge::target::{MergeTarget, begin_merging, body_to_merge};
use crate::merge::{Item, Tail};
use crate::queue::update::QueueUpdate;
use crate::queue_operation::pause::{pause_address, pause_queue, resume_address, resume_queue};
use crate::queue_operation::update::{reset_group, update_queue};
use crate::store::causes::Cause;
use crate::store::facts::Fact;
use crate::turn::Turn;

impl Engine {
    /// Creates a divert, replacing any of the same name. It is not journalled: the caller must create it again after a
    /// restart.
    ///
    /// # Errors
    /// [`Refusal::InvalidSelector`] if its filter does not parse.
    pub fn create_divert(&mut self, deployment: DivertDeployment) -> Result<(), Refusal> {
        self.routing.diverts.create(deployment)
    }

    /// Removes a divert, and returns whether it existed.
    pub fn destroy_divert(&mut self, name: &str) -> bool {
        self.routing.diverts.destroy(name)
    }

    /// The queues of other nodes that messages can be routed to, each as its name followed by its node's id, with its number
    /// of consumers.
    pub fn remote_queues(&self) -> impl Iterator<Item = (Arc<str>, usize)> {
        let bindings = &self.cluster.bindings;
        let first = bindings.next_after(QueueId(0));
        let all = std::iter::successors(first, |it| bindings.next_after(it.id));
        all.filter(|it| bindings.is_nearest(it)).map(|it| {
            let name = it.announced.cluster_name.clone();
            (name, it.consumers.selectors().count())
        })
    }

    /// All diverts.
    pub fn diverts(&self) -> &Diverts {
        &self.routing.diverts
    }

    /// Bytes of pages that were submitted to the disk and are not yet written.
    pub fn page_backlog(&self) -> u64 {
        self.pages.write_backlog()
    }

    /// How often a queue was checked for messages to depage.
    pub fn depage_checks(&self) -> u64 {
        self.depager.checks()
    }

    /// The number of queues that have a timer for a scheduled message.
    pub fn schedule_timer_count(&self) -> usize {
        self.store.alarm_count()
    }

    /// Bytes of memory in the unfinished chunks of uploads. A client can hold them indefinitely, so they count against
    /// `global-max-size`.
    pub fn upload_buffer_bytes(&self) -> u64 {
        self.store.upload_buffers()
    }

    /// Bytes of large bodies that were submitted to the disk and are not yet written. The host uses it for back-pressure.
    pub fn large_backlog(&self) -> u64 {
        self.large.unwritten_bytes()
    }

    /// Records the state of a named lock. This cancels an operator's stop of the acceptors that depend on the lock.
    pub fn set_lock_state(&mut self, name: Arc<str>, state: LockState) {
        self.management
            .set_lock_state(self.store.settings(), name, state);
    }

    /// Sets the node id that management reports.
    pub fn set_node_id(&mut self, node_id: String) {
        self.store.set_node_id(node_id.into());
    }

    /// Sets the topology that is announced to clients.
    pub fn set_topology(&mut self, topology: &Topology) {
        self.management.set_topology(topology);
        self.bridges.set_members(&topology.members);
    }

    /// Records the nodes that another broker has named, which management lists while this one is passive.
    #[doc(hidden)]
    pub fn set_seen_members(&mut self, members: std::sync::Arc<[hind_model::topology::Member]>) {
        self.management.seen_members = members;
    }

    /// The socket address of a connection's other end; empty if unknown.
    #[doc(hidden)]
    pub fn remote_address(&self, id: hind_model::id::ConnectionId) -> String {
        let client = self.clients.get(id);
        client.map(|it| it.facts.remote()).unwrap_or_default()
    }

    /// The topology from the last [`Engine::set_topology`].
    pub fn topology(&self) -> Option<&Topology> {
        self.management.topology()
    }

    /// Records the state of the other broker of the pair, for management and flow control.
    pub fn set_backup_state(&mut self, backup: Backup) {
        self.store.gate_mut().set_stalled(backup.is_awaited());
        self.management.set_backup_state(backup);
    }

    /// Records the epoch of a replicated pair, which management shows as the activation sequence.
    pub fn set_epoch(&mut self, epoch: u64) {
        self.management.epoch = Some(epoch);
    }

    /// Records the state of the host, for management.
    pub fn set_host_state(&mut self, state: HostState) {
        self.management.set_host_state(state);
    }

    /// Records whom the host's rate limits have affected.
    #[doc(hidden)]
    pub fn set_throttling(&mut self, report: hind_model::security::rates::Throttling) {
        self.management.throttling = report;
    }

    /// Records the findings that only the host knows.
    #[doc(hidden)]
    pub fn set_host_findings(&mut self, findings: hind_model::finding::HostFindings) {
        self.management.host_findings = findings;
    }

    /// Lets management read what the host measures on a connection.
    #[doc(hidden)]
    pub fn set_traffic(
        &mut self,
        client: hind_model::id::ConnectionId,
        traffic: std::sync::Arc<crate::management::facts::Traffic>,
    ) {
        if let Some(client) = self.clients.get_mut(client) {
            client.traffic = Some(traffic);
        }
    }

    /// Records refusals and disconnections that the host has seen.
    #[doc(hidden)]
    pub fn add_client_events(&mut self, events: Vec<ClientEvent>) {
        for event in events {
            self.management.client_events.add(event);
        }
    }

    /// Records the certificates that the host presents.
    #[doc(hidden)]
    pub fn set_certificates(&mut self, certificates: Vec<ServerCertificate>) {
        self.management.certificates = certificates;
    }

    /// Takes a report of the host's connection routers.
    #[doc(hidden)]
    pub fn router_reported(&mut self, report: RouterReport, turn: &mut Turn<'_>) {
        self.management
            .router_reported(&mut self.store, report, turn);
    }

    /// Takes the host's answer to a [`NodeRequest::Host`].
    pub fn host_answered(&mut self, ticket: Ticket, answer: HostAnswer, turn: &mut Turn<'_>) {
        self.management.host_answered(
            &mut self.store,
            &mut self.clients,
            &mut self.deployment,
            ticket,
            answer,
            turn,
        );
    }

    /// The node has taken a snapshot. Other sites get a later checkpoint than it has, by which they detect its restore.
    #[doc(hidden)]
    pub fn snapshot_taken(&mut self) {
        self.mirrors.make_checkpoint();
    }

    /// Replies to a [`NodeRequest::Archive`].
    #[doc(hidden)]
    pub fn answer_archive(
        &mut self,
        queue: QueueId,
        part: Result<bytes::Bytes, String>,
        turn: &mut Turn<'_>,
    ) {
        crate::management::archive::answer(&mut self.store, queue, part, turn);
    }

    /// Sets the highest format level that the other broker of the pair supports.
    pub fn set_pair_level(&mut self, level: Level) {
        self.transactions.large_commits.set_level(level);
        self.cluster.set_pair_level(level);
        self.pages.set_pair_level(level);
    }

    /// Sets whether the other broker of the pair may serve, or may have served, without this one.
    #[doc(hidden)]
    pub fn set_may_be_split(&mut self, may_be_split: bool) {
        self.cluster.split.set_possible(may_be_split);
    }

    /// The stored number of brokers in a set with spares; 0 if none is stored.
    #[doc(hidden)]
    pub fn stored_set_size(&self) -> u8 {
        match self.store.cluster_entries().row(RowKey::SetSize) {
            Some(Row::SetSize(brokers)) => *brokers,
            _ => 0,
        }
    }

    /// Stores the number of brokers in the set, unless the replica may lack format level 6. Returns whether it did.
    #[doc(hidden)]
    pub fn store_set_size(&mut self, brokers: u8, turn: &mut Turn<'_>) -> bool {
        let is_allowed = turn.storage.allows(Level::SIXTH);
        if is_allowed {
            let record = self.store.row_record(Row::SetSize(brokers), 0, turn);
            self.store.write(None, &[record], true, turn);
        }
        is_allowed
    }

    /// Takes the pending requests that the node or the host must carry out.
    pub fn take_node_requests(&mut self) -> Vec<NodeRequest> {
        let mut requests = self.management.take_node_requests();
        requests.extend(
            self.bridges
                .take_group_change()
                .then_some(NodeRequest::Discover),
        );
        requests.extend(self.bridges.take_requests().map(NodeRequest::Outgoing));
        requests.extend(
            self.scale_downs
                .dialer
                .take_requests()
                .map(NodeRequest::Outgoing),
        );
        requests
    }

    /// Starts or resumes the merge of a peer's journal tail. With `parks`, its messages are not delivered: they wait for an
    /// operator on queues whose names begin with [`PARKED`](crate::merge::PARKED).
    pub fn begin_merging(&self, tail: Tail, parks: bool) -> (MergeTarget, Progress) {
        begin_merging(self.store.state(), tail, parks)
    }

    /// Ends a merge after its last item.
    #[doc(hidden)]
    pub fn finish_merging(&mut self, target: &MergeTarget, turn: &mut Turn<'_>) {
        target.finish(&mut self.store, turn);
    }

    /// Gives out the kept publications after a merge, because no other broker can bring further subscriptions.
    #[doc(hidden)]
    pub fn end_split(&mut self) {
        self.cluster.split.end_merge();
    }

    /// Logs that the kept publications, if there are any, wait for an absent broker.
    #[doc(hidden)]
    pub fn report_kept_publications(&self, turn: &mut Turn<'_>) {
        self.cluster.split.report_wait(turn);
    }

    /// Allocates an id for the body of a large message that is being merged.
    pub fn body_to_merge(&mut self, turn: &mut Turn<'_>) -> LargeId {
        let body = body_to_merge(&mut self.store, turn);
        self.large.note_merged(body);
        body
    }

    /// Merges one item from the peer. If it has a large body, that must already be stored locally under the id `body`.
    pub fn merge(
        &mut self,
        target: &mut MergeTarget,
        item: Item,
        body: Option<LargeId>,
        turn: &mut Turn<'_>,
    ) {
        let is_branch = matches!(
            item,
            Item::Record(Record::Prepared(_) | Record::CommitPart(_))
        );
        let used = match &item {
            Item::Record(Record::Message(it)) => it.message.id.0,
            Item::Record(Record::Paged(it)) => it.message.message.id.0,
            _ => 0,
        };
        self.store.skip_ids_of_peer(used, turn);
        target.merge_item(&mut router!(self), item, body, turn);
        self.publish_facts(turn);
        self.mirrors.held.restore(&mut self.store, turn);
        if is_branch {
            let commits = &mut self.transactions.large_commits;
            commits.resume(&mut self.store, &mut self.clients, false);
        }
    }

    /// Unpins a message group from its consumer, or all groups if `group` is `None`.
    pub fn reset_group(&mut self, id: QueueId, group: Option<&str>, _turn: &mut Turn<'_>) {
        reset_group(&mut self.store, id, group);
    }

    /// The page, if any, in which an intact entry of an unknown format was read. The broker must stop, or it would lose
    /// that message.
    pub fn unknown_format(&mut self) -> Option<PageId> {
        self.depager.unknown_format()
    }

    /// Stops delivery from a queue until [`Engine::resume_queue`]. With `persist`, the pause survives a restart.
    pub fn pause_queue(&mut self, id: QueueId, persist: bool, turn: &mut Turn<'_>) {
        pause_queue(&mut self.store, id, persist, turn);
    }

    /// Resumes delivery from a queue, unless its address is paused too.
    pub fn resume_queue(&mut self, id: QueueId, turn: &mut Turn<'_>) {
        resume_queue(&mut self.store, id, turn);
    }

    /// Stops delivery from all present and future queues of an address until [`Engine::resume_address`]. With `persist`,
    /// the pause survives a restart.
    pub fn pause_address(&mut self, id: AddressId, persist: bool, turn: &mut Turn<'_>) {
        pause_address(&mut self.store, id, persist, turn);
    }

    /// Resumes delivery from the queues of an address, except those that are paused themselves.
    pub fn resume_address(&mut self, id: AddressId, turn: &mut Turn<'_>) {
        resume_address(&mut self.store, id, turn);
    }

    /// Removes all messages of a queue that are not in delivery, counts them as killed, and returns their number. The purge
    /// takes one turn per few thousand messages, and delivery pauses until it ends. Messages that arrive meanwhile stay.
    pub fn purge_queue(&mut self, id: QueueId, turn: &mut Turn<'_>) -> u64 {
        self.purges.purge_queue(&mut self.store, id, turn)
    }

    /// Updates a queue, keeping its messages and consumers. A refused update changes nothing.
    ///
    /// # Errors
    /// [`Refusal::QueueMissing`], [`Refusal::InvalidSelector`], [`Refusal::RoutingTypeMismatch`] if the address lacks the
    /// routing type, or [`Refusal::MaxConsumers`] if the queue has more consumers than the new limit.
    pub fn update_queue(
        &mut self,
        id: QueueId,
        update: QueueUpdate,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        update_queue(&mut self.store, Cause::default(), id, update, turn)?;
        self.store.note(Fact::QueueChanged(id));
        Ok(())
    }

    /// The number of client connections.
    pub fn client_count(&self) -> usize {
        self.clients.client_count()
    }

    /// Takes the page and body files that no record has needed since the last call. A backup, which only applies records,
    /// deletes its files this way.
    pub fn take_unneeded_files(&mut self) -> Vec<File> {
        let pages = self.store.take_done_pages().into_iter();
        let bodies = self.store.state_mut().take_unneeded_bodies().into_iter();
        let pages = pages.map(|(id, _)| File::Page(id));
        pages.chain(bodies.map(File::Body)).collect()
    }

    /// Commits or rolls back a prepared XA branch on an operator's request. Until the branch is forgotten, XA recovery
    /// lists it, and a commit or rollback returns the heuristic outcome. The decision is durable once all appended records
    /// are.
    ///
    /// # Errors
    /// The branch is unknown or already has a heuristic outcome.
    pub fn end_branch_heuristically(
        &mut self,
        xid: &Xid,
        how: Heuristic,
        turn: &mut Turn<'_>,
    ) -> Result<(), XaError> {
        self.transactions
            .end_branch_heuristically(&mut router!(self), None, xid, how, turn)
    }
}
