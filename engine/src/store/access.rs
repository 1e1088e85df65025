// SPDX-License-Identifier: Apache-2.0
//! Read access to the store, and its count of [work](crate::work).

use std::sync::Arc;

use hind_model::id::{AddressId, PageId, QueueId};
use hind_model::ordered::OrderedMap;
use hind_model::random::Random;
use hind_model::settings::Plugins;
use hind_model::time::Now;
use hind_model::trace::Settlement;

use super::mirrors::MirrorWatch;
use super::state::cluster_entries::ClusterEntries;
use super::state::prepared::PreparedBranches;
use super::state::{Queues, State};
use super::{Dropped, Store};
use crate::address::histories::Histories;
use crate::address::pages::{Page, Pages};
use crate::address::registry::{Address, Addresses};
use crate::garbage::Garbage;
use crate::gate::Gate;
use crate::keys::QueuedMessage;
use crate::mqtt_state::retained::Retained;
use crate::mqtt_state::sessions::ClientSessions;
use crate::queue::Queue;
use crate::settings::ClusteredSettings;
use crate::tracer::Tracer;
use crate::work::Work;

impl Store {
    #[inline]
    pub(crate) fn state(&self) -> &State {
        &self.state
    }

    /// The configuration, with the settings that operators have made.
    #[inline]
    pub(crate) fn settings(&self) -> &Arc<ClusteredSettings> {
        self.state.settings()
    }

    #[inline]
    pub(crate) fn queue(&self, id: QueueId) -> Option<&Queue> {
        self.state.queues.get(id)
    }

    #[inline]
    pub(crate) fn address(&self, id: AddressId) -> Option<&Address> {
        self.state.addresses.get(id)
    }

    #[inline]
    pub(crate) fn page(&self, id: PageId) -> Option<&Page> {
        self.state.pages.get(id)
    }

    #[inline]
    pub(crate) fn queues(&self) -> &Queues {
        &self.state.queues
    }

    #[inline]
    pub(crate) fn addresses(&self) -> &Addresses {
        &self.state.addresses
    }

    #[inline]
    pub(crate) fn pages(&self) -> &Pages {
        &self.state.pages
    }

    #[inline]
    pub(crate) fn histories(&self) -> &Histories {
        &self.state.histories
    }

    #[inline]
    pub(crate) fn client_sessions(&self) -> &ClientSessions {
        &self.state.client_sessions
    }

    #[inline]
    pub(crate) fn cluster_entries(&self) -> &ClusterEntries {
        self.state.cluster_entries()
    }

    #[inline]
    pub(crate) fn prepared(&self) -> &PreparedBranches {
        self.state.prepared()
    }

    #[inline]
    pub(crate) fn retained(&self) -> &Retained {
        self.state.retained()
    }

    /// Messages on a queue, in memory and in pages.
    #[inline]
    pub(crate) fn message_count(&self, id: QueueId) -> u64 {
        self.state.message_count(id)
    }

    #[inline]
    pub(crate) fn has_no_bodies(&self) -> bool {
        self.state.large.is_unused()
    }

    #[inline]
    pub(crate) fn gate(&self) -> &Gate {
        &self.gate
    }

    #[inline]
    pub(crate) fn plugins(&self) -> &Plugins {
        &self.plugins
    }

    #[inline]
    pub(crate) fn node_id(&self) -> &Arc<str> {
        &self.node_id
    }

    pub(crate) fn set_node_id(&mut self, node_id: Arc<str>) {
        self.node_id = node_id;
    }

    #[inline]
    pub(crate) fn mirrors(&self) -> &MirrorWatch {
        &self.mirrors
    }

    /// The store keeps the mirrors, because it writes their events with their causes. [`crate::links::mirror`] runs them.
    #[inline]
    pub(crate) fn mirrors_mut(&mut self) -> &mut MirrorWatch {
        &mut self.mirrors
    }

    #[inline]
    pub(crate) fn staging(&self) -> &OrderedMap<QueueId, QueueId> {
        &self.staging
    }

    #[inline]
    pub(crate) fn has_transacted(&self) -> bool {
        !self.transacted.is_empty()
    }

    #[inline]
    pub(crate) fn dropped(&self) -> Dropped {
        self.dropped
    }

    #[inline]
    pub(crate) fn upload_buffers(&self) -> u64 {
        self.upload_buffers
    }

    /// The buffer of an upload has changed its size.
    pub(crate) fn resize_upload_buffers(&mut self, before: u64, after: u64) {
        self.upload_buffers = self.upload_buffers + after - before;
    }

    #[inline]
    pub(crate) fn random(&mut self) -> &mut Random {
        &mut self.random
    }

    /// The tracer with what it reads; `None` while tracing is off.
    #[inline]
    pub(crate) fn tracer(&mut self) -> Option<(&mut Tracer, &State, &Gate)> {
        Some((self.tracer.as_mut()?, &self.state, &self.gate))
    }

    /// Replaces the tracer, and returns the former one.
    pub(crate) fn set_tracer(&mut self, tracer: Option<Box<Tracer>>) -> Option<Box<Tracer>> {
        std::mem::replace(&mut self.tracer, tracer)
    }

    /// Tells the tracer that a delivered message returns to its queue.
    pub(crate) fn trace_return(&mut self, queued: QueuedMessage, how: Settlement, now: Now) {
        if let Some((tracer, queue)) = self
            .tracer
            .as_mut()
            .zip(self.state.queues.get(queued.queue))
        {
            tracer.returned(queue, queued.message, how, now);
        }
    }

    #[inline]
    pub(crate) fn work(&self) -> &Work {
        &self.state.work
    }

    #[inline]
    pub(crate) fn garbage_mut(&mut self) -> &mut Garbage {
        &mut self.state.garbage
    }

    /// See [`Work::spend`](crate::work::Work::spend).
    #[inline]
    pub(crate) fn spend(&mut self, units: u64) {
        self.state.work.spend(units);
    }

    /// See [`Work::spend_each`](crate::work::Work::spend_each).
    #[inline]
    pub(crate) fn spend_each(&mut self, count: usize) {
        self.state.work.spend_each(count);
    }

    /// See [`Work::is_exhausted`](crate::work::Work::is_exhausted).
    #[inline]
    pub(crate) fn is_exhausted(&self) -> bool {
        self.state.work.is_exhausted()
    }

    /// See [`Work::portion`](crate::work::Work::portion).
    #[inline]
    pub(crate) fn portion(&self) -> usize {
        self.state.work.portion()
    }
}
