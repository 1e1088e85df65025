// SPDX-License-Identifier: Apache-2.0
//! Operations and getters that the node and embedding programs call directly. Each delegates to a subsystem.

use std::sync::Arc;

use hind_model::event::Refusal;
use hind_model::id::{AddressId, LargeId, PageId, QueueId, Xid};
use hind_model::settings::DivertDeployment;
use hind_model::topology::Topology;
use hind_model::xa::XaError;

use super::Engine;
use crate::address::divert::Diverts;
use crate::management::facts::{Backup, LockState, NodeRequest};
use crate::merge::taking::{Taking, begin_merging, body_to_merge, merge_item};
use crate::merge::{Item, Tail};
use crate::queue::update::QueueUpdate;
use crate::queue_operation::pause::{pause_address, pause_queue, resume_address, resume_queue};
use crate::queue_operation::update::{reset_group, update_queue};
use crate::storage::file::File;
use crate::storage::record::Heuristic;
use crate::storage::record::merged::Progress;
use crate::transaction::conclude::end_branch_heuristically;
use crate::turn::Turn;

impl Engine {
    /// Makes a divert, in place of one of the same name. It is in no log: whoever makes it makes it again after a restart,
    /// as the configuration does.
    ///
    /// # Errors
    /// [`Refusal::InvalidSelector`] if its filter is none.
    pub fn create_divert(&mut self, deployment: DivertDeployment) -> Result<(), Refusal> {
        self.router.create_divert(deployment)
    }

    /// Ends a divert; whether there was one of that name.
    pub fn destroy_divert(&mut self, name: &str) -> bool {
        self.router.destroy_divert(name)
    }

    /// The diverts there are.
    pub fn diverts(&self) -> &Diverts {
        self.router.diverts()
    }

    /// Bytes of pages given to the disk and not yet written.
    pub fn pages_under_way(&self) -> u64 {
        self.router.pages.bytes_under_way()
    }

    /// How often queues were looked at for something to read in pages.
    pub fn page_looks(&self) -> u64 {
        self.depager.page_looks()
    }

    /// How many queues wait for a time.
    pub fn alarms(&self) -> usize {
        self.router.cx.alarm_count()
    }

    /// Bytes of memory that unfinished chunks of uploads take, for as long as their clients like: they count as messages
    /// in memory do.
    pub fn collecting(&self) -> u64 {
        self.router.cx.upload_buffers
    }

    /// Bytes of bodies on their way to the disk: for back-pressure.
    pub fn large_backlog(&self) -> u64 {
        self.large.unwritten_bytes()
    }

    /// Tells the engine how it stands with a lock. Acceptors open with it, also if an operator had stopped them before.
    pub fn hear_of_lock(&mut self, name: Arc<str>, state: LockState) {
        self.management.set_lock_state(&self.router.cx, name, state);
    }

    /// Tells the engine the NodeID that management shows.
    pub fn identify(&mut self, node_id: String) {
        self.router.cx.node_id = node_id.into();
    }

    /// Tells the engine what clients are told of where the node is served.
    pub fn learn(&mut self, topology: &Topology) {
        self.management.set_topology(topology);
    }

    /// What it was told last.
    pub fn topology(&self) -> Option<&Topology> {
        self.management.topology()
    }

    /// Tells the engine how the other broker of its pair is.
    pub fn see(&mut self, backup: Backup) {
        self.management.set_backup_state(backup);
    }

    /// What operators have asked for and somebody else has to do.
    pub fn errands(&mut self) -> Vec<NodeRequest> {
        self.management.take_node_requests()
    }

    /// Begins to take over a tail, or goes on with it. With `parks` its messages are not delivered with the others, but wait for
    /// an operator on queues whose names begin with [`PARKED`].
    pub fn begin_merging(&self, tail: Tail, parks: bool) -> (Taking, Progress) {
        begin_merging(&self.router.cx, tail, parks)
    }

    /// A number for the body of a large message that comes with a tail.
    pub fn body_to_merge(&mut self, turn: &mut Turn<'_>) -> LargeId {
        body_to_merge(&mut self.router.cx, turn)
    }

    /// Takes over what the other broker says; its large body, if it has one, is on the disk here under that number.
    pub fn merge(
        &mut self,
        taking: &mut Taking,
        item: Item,
        body: Option<LargeId>,
        turn: &mut Turn<'_>,
    ) {
        merge_item(&mut self.router, taking, item, body, turn);
    }

    /// The next message of a group goes to whichever consumer is in turn; `None`: of every group.
    pub fn reset_group(&mut self, id: QueueId, group: Option<&str>, _turn: &mut Turn<'_>) {
        reset_group(&mut self.router.cx, id, group);
    }

    /// A page in which an intact entry of an unknown form was read. The broker has to stop, or it would lose that message.
    pub fn unknown_format(&mut self) -> Option<PageId> {
        self.depager.unknown_format()
    }

    /// Nothing is delivered from the queue until [`Engine::resume_queue`]. `persist`: nor after a restart.
    pub fn pause_queue(&mut self, id: QueueId, persist: bool, turn: &mut Turn<'_>) {
        pause_queue(&mut self.router.cx, id, persist, turn);
    }

    /// The queue delivers again, unless its address is paused, too.
    pub fn resume_queue(&mut self, id: QueueId, turn: &mut Turn<'_>) {
        resume_queue(&mut self.router.cx, id, turn);
    }

    /// Nothing is delivered from any queue of the address, those to come included, until [`Engine::resume_address`].
    /// `persist`: nor after a restart.
    pub fn pause_address(&mut self, id: AddressId, persist: bool, turn: &mut Turn<'_>) {
        pause_address(&mut self.router.cx, id, persist, turn);
    }

    /// Queues of the address deliver again, unless they are paused themselves.
    pub fn resume_address(&mut self, id: AddressId, turn: &mut Turn<'_>) {
        resume_address(&mut self.router.cx, id, turn);
    }

    /// Takes everything off a queue that is with no consumer, and counts it as killed. Nothing is delivered until that is
    /// done, which takes a turn for every few thousand messages; what comes meanwhile stays. How many messages go.
    pub fn purge_queue(&mut self, id: QueueId, turn: &mut Turn<'_>) -> u64 {
        self.router
            .purges
            .purge_queue(&mut self.router.cx, id, turn)
    }

    /// Changes a queue; messages and consumers stay. Refused, nothing has changed.
    ///
    /// # Errors
    /// [`Refusal::QueueMissing`], [`Refusal::InvalidSelector`], [`Refusal::RoutingTypeMismatch`] if the address does not
    /// have the routing type, [`Refusal::MaxConsumers`] if it has more consumers than it is to have.
    pub fn update_queue(
        &mut self,
        id: QueueId,
        update: QueueUpdate,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        update_queue(&mut self.router.cx, id, update, turn)
    }

    /// Clients connected.
    pub fn client_count(&self) -> usize {
        self.router.cx.client_count()
    }

    /// Files that nothing in the log needs any more since the last look: for a replica, which has nothing but its log.
    pub fn files_let_go(&mut self) -> Vec<File> {
        let pages = self.router.cx.state.pages.take_done().into_iter();
        let bodies = self.router.cx.state.take_unneeded_bodies().into_iter();
        let pages = pages.map(|(id, _)| File::Page(id));
        pages.chain(bodies.map(File::Body)).collect()
    }

    /// An operator ends a branch whose transaction manager does not come back. It stays among those to be recovered, and
    /// whoever commits it or rolls it back is told, until it is forgotten. Durable when everything appended is.
    ///
    /// # Errors
    /// There is no such branch, or it has been ended so before.
    pub fn end_branch_heuristically(
        &mut self,
        xid: &Xid,
        how: Heuristic,
        turn: &mut Turn<'_>,
    ) -> Result<(), XaError> {
        end_branch_heuristically(&mut self.router, xid, how, turn)
    }
}
