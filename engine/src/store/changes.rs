// SPDX-License-Identifier: Apache-2.0
//! The changes of the state that need no record, and those that apply a record which the journal has already.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use hind_model::id::{
    AddressId, ClientSessionId, LargeId, MessageId, PacketId, PageId, PreparedId, QueueId,
};
use hind_model::message::Message;
use hind_model::settings::ClusterSettings;

use super::Store;
use crate::address::histories::History;
use crate::address::pages::{Page, Unwritten};
use crate::address::registry::Address;
use crate::incident::Incident;
use crate::journal::record::{
    HistoryId, HistoryPlace, Mark, PagePlace, QueueRecord, Record, SubscriptionRecord,
};
use crate::journal::{Liveness, Position};
use crate::mqtt_state::sessions::ClientSession;
use crate::queue::Queue;
use crate::queue::dispatch::{Dispatched, RoundLimits};
use crate::settings::reload::Reloadable;
use crate::state::operation::Operation;
use crate::turn::Turn;

impl Store {
    /// See [`State::apply`](super::state::State::apply).
    pub(crate) fn apply(&mut self, record: &Record, live: &mut Liveness) {
        self.state.apply(record, live);
    }

    /// See [`State::follow`](super::state::State::follow).
    pub(crate) fn follow(&mut self, record: &Record, live: &mut Liveness) {
        self.state.follow(record, live);
    }

    /// See [`State::put_queue`](super::state::State::put_queue).
    pub(crate) fn put_queue(&mut self, record: QueueRecord, durable: bool) {
        self.state.put_queue(record, durable);
    }

    /// See [`State::put_stream`](super::state::State::put_stream).
    pub(crate) fn put_stream(&mut self, queue: Queue) {
        self.state.put_stream(queue);
    }

    /// See [`State::clear_deleted_backlog`](super::state::State::clear_deleted_backlog).
    pub(crate) fn clear_deleted_backlog(&mut self, live: &mut Liveness) {
        self.state.clear_deleted_backlog(live);
    }

    /// See [`State::configure`](super::state::State::configure).
    pub(crate) fn configure(&mut self, reloaded: Reloadable) {
        self.state.configure(reloaded);
    }

    /// See [`State::configure_cluster`](super::state::State::configure_cluster).
    pub(crate) fn configure_cluster(&mut self, reloaded: ClusterSettings) {
        self.state.configure_cluster(reloaded);
    }

    /// See [`State::keep_volatile_operations`](super::state::State::keep_volatile_operations).
    pub(crate) fn keep_volatile_operations(&mut self, id: PreparedId, operations: Vec<Operation>) {
        self.state.keep_volatile_operations(id, operations);
    }

    /// See [`State::propagate_pause`](super::state::State::propagate_pause).
    pub(crate) fn propagate_pause(&mut self, id: AddressId) {
        self.state.propagate_pause(id);
    }

    /// See [`State::recount`](super::state::State::recount).
    pub(crate) fn recount(&mut self) {
        self.state.recount();
    }

    /// See [`State::refresh_address_settings`](super::state::State::refresh_address_settings).
    pub(crate) fn refresh_address_settings(&mut self) -> bool {
        self.state.refresh_address_settings()
    }

    /// See [`State::refresh_settings_of`](super::state::State::refresh_settings_of).
    pub(crate) fn refresh_settings_of(&mut self, id: AddressId) {
        self.state.refresh_settings_of(id);
    }

    /// See [`State::release_all`](super::state::State::release_all).
    pub(crate) fn release_all(&mut self, wall: u64) {
        self.state.release_all(wall);
    }

    /// See [`State::remove_orphans`](super::state::State::remove_orphans).
    pub(crate) fn remove_orphans(&mut self, live: &mut Liveness) {
        self.state.remove_orphans(live);
    }

    /// See [`State::reserve_acknowledged`](super::state::State::reserve_acknowledged).
    pub(crate) fn reserve_acknowledged(&mut self) {
        self.state.reserve_acknowledged();
    }

    /// See [`State::reserve_for_broker`](super::state::State::reserve_for_broker).
    pub(crate) fn reserve_for_broker(&mut self, id: QueueId) {
        self.state.reserve_for_broker(id);
    }

    /// See [`State::restore_bindings`](super::state::State::restore_bindings).
    pub(crate) fn restore_bindings(
        &mut self,
        removed: &BTreeSet<QueueId>,
        address_of: impl Fn(PageId) -> Option<Arc<str>>,
    ) -> Vec<Record> {
        self.state.restore_bindings(removed, address_of)
    }

    /// See [`State::take_unneeded_bodies`](super::state::State::take_unneeded_bodies).
    pub(crate) fn take_unneeded_bodies(&mut self) -> Vec<LargeId> {
        self.state.take_unneeded_bodies()
    }

    /// See [`Queues::get_mut`](super::state::Queues::get_mut).
    #[inline]
    pub(crate) fn queue_mut(&mut self, id: QueueId) -> Option<&mut Queue> {
        self.state.queues.get_mut(id)
    }

    /// See [`Queues::stream_mut`](super::state::Queues::stream_mut).
    #[inline]
    pub(crate) fn stream_queue_mut(&mut self, id: QueueId) -> Option<&mut Queue> {
        self.state.queues.stream_mut(id)
    }

    /// See [`Queues::by_id_mut`](super::state::Queues::by_id_mut).
    pub(crate) fn each_queue_mut(&mut self) -> impl Iterator<Item = &mut Queue> {
        self.state.queues.by_id_mut()
    }

    /// See [`Addresses::get_mut`](crate::address::registry::Addresses::get_mut).
    #[inline]
    pub(crate) fn address_mut(&mut self, id: AddressId) -> Option<&mut Address> {
        self.state.addresses.get_mut(id)
    }

    /// See [`Addresses::count_incident`](crate::address::registry::Addresses::count_incident).
    pub(crate) fn count_incident(&mut self, id: AddressId, incident: Incident, wall: u64) {
        self.state.addresses.count_incident(id, incident, wall);
    }

    /// See [`Addresses::reach`](crate::address::registry::Addresses::reach).
    pub(crate) fn reach(&mut self, id: AddressId) -> Arc<[QueueId]> {
        self.state.addresses.reach(id)
    }

    /// See [`Pages::get_mut`](crate::address::pages::Pages::get_mut).
    #[inline]
    pub(crate) fn page_mut(&mut self, id: PageId) -> Option<&mut Page> {
        self.state.pages.get_mut(id)
    }

    /// See [`Pages::mark`](crate::address::pages::Pages::mark).
    pub(crate) fn mark_in_page(&mut self, queue: QueueId, place: PagePlace, mark: Mark) {
        self.state.pages.mark(queue, place, mark);
    }

    /// See [`Pages::take_done`](crate::address::pages::Pages::take_done).
    pub(crate) fn take_done_pages(&mut self) -> Vec<(PageId, Page)> {
        self.state.pages.take_done()
    }

    /// See [`Pages::take_unwritten`](crate::address::pages::Pages::take_unwritten).
    pub(crate) fn take_unwritten(&mut self, id: PageId) -> VecDeque<Unwritten> {
        self.state.pages.take_unwritten(id)
    }

    /// Notes which queue is read at a stored offset.
    pub(crate) fn note_stream_reader(&mut self, offset: HistoryId, queue: QueueId) {
        self.state.histories.owners.readers.insert(offset, queue);
    }

    /// See [`Histories::get_mut`](crate::address::histories::Histories::get_mut).
    #[inline]
    pub(crate) fn history_mut(&mut self, id: HistoryId) -> Option<&mut History> {
        self.state.histories.get_mut(id)
    }

    /// See [`Histories::make_durable`](crate::address::histories::Histories::make_durable).
    pub(crate) fn make_history_durable(&mut self, id: HistoryId, end: u64) {
        self.state.histories.make_durable(id, end);
    }

    /// See [`Histories::make_all_durable`](crate::address::histories::Histories::make_all_durable).
    pub(crate) fn make_histories_durable(&mut self) {
        self.state.histories.make_all_durable();
    }

    /// See [`ClientSessions::get_mut`](crate::mqtt_state::sessions::ClientSessions::get_mut).
    #[inline]
    pub(crate) fn client_session_mut(&mut self, id: ClientSessionId) -> Option<&mut ClientSession> {
        self.state.client_sessions.get_mut(id)
    }

    /// See [`ClientSessions::insert`](crate::mqtt_state::sessions::ClientSessions::insert).
    pub(crate) fn add_client_session(&mut self, session: ClientSession) {
        self.state.client_sessions.insert(session);
    }

    /// See [`ClientSessions::remove`](crate::mqtt_state::sessions::ClientSessions::remove).
    pub(crate) fn remove_client_session(&mut self, id: ClientSessionId) -> Vec<SubscriptionRecord> {
        self.state.client_sessions.remove(id)
    }

    /// See [`ClientSessions::set_times`](crate::mqtt_state::sessions::ClientSessions::set_times).
    pub(crate) fn set_session_times(
        &mut self,
        id: ClientSessionId,
        will_at: Option<u64>,
        ends_at: Option<u64>,
    ) {
        self.state.client_sessions.set_times(id, will_at, ends_at);
    }

    /// See [`References::acquire`](crate::body_references::References::acquire).
    pub(crate) fn acquire_body(&mut self, body: LargeId) {
        self.state.large.acquire(body);
    }

    /// See [`References::release`](crate::body_references::References::release).
    pub(crate) fn release_body(&mut self, body: LargeId) {
        self.state.large.release(body);
    }

    /// See [`References::acquire_of`](crate::body_references::References::acquire_of).
    pub(crate) fn acquire_body_of(&mut self, message: &Message) {
        self.state.large.acquire_of(message);
    }

    /// See [`References::release_of`](crate::body_references::References::release_of).
    pub(crate) fn release_body_of(&mut self, message: &Message) {
        self.state.large.release_of(message);
    }

    /// See [`References::offered`](crate::body_references::References::offered).
    pub(crate) fn body_offered(&mut self, body: LargeId) {
        self.state.large.offered(body);
    }

    /// See [`Addresses::watch`](crate::address::registry::Addresses::watch).
    pub(crate) fn watch_address(&mut self, id: AddressId) {
        self.state.addresses.watch(id);
    }

    /// See [`Addresses::watch`](crate::address::registry::Addresses::watch).
    pub(crate) fn next_changed_address(&mut self) -> Option<AddressId> {
        self.state.addresses.next_changed()
    }

    /// Takes a history whose readers have more to read.
    pub(crate) fn next_grown_history(&mut self) -> Option<HistoryId> {
        self.state.histories.grown.pop()
    }

    /// Reserves the next place in a page of a history.
    pub(crate) fn reserve_in_history(
        &mut self,
        at: (HistoryId, PageId),
        wall: u64,
    ) -> (HistoryPlace, &mut Page) {
        self.state
            .histories
            .reserve(at, wall, &mut self.state.pages)
    }

    /// Notes that a message has a packet id, and was not sent on its session's present connection.
    pub(crate) fn set_away(
        &mut self,
        message: (QueueId, MessageId),
        packet: (ClientSessionId, PacketId),
    ) {
        self.state.client_sessions.away.insert(message, packet);
    }

    /// Undoes [`Store::set_away`].
    pub(crate) fn clear_away(
        &mut self,
        message: (QueueId, MessageId),
    ) -> Option<(ClientSessionId, PacketId)> {
        self.state.client_sessions.away.remove(&message)
    }

    /// Notes the position of the record that has ended a stored MQTT session.
    pub(crate) fn note_session_ended(&mut self, position: Position) {
        self.state.client_sessions.ended = position;
    }

    /// See [`Queue::dispatch`].
    pub(crate) fn dispatch(
        &mut self,
        id: QueueId,
        limits: RoundLimits,
        turn: &mut Turn<'_>,
    ) -> Option<Dispatched> {
        let queue = self.state.queues.get_mut(id)?;
        Some(queue.dispatch(
            turn.now.wall,
            limits,
            self.mirrors.standby.as_deref(),
            &mut self.state.client_sessions,
            turn.events,
        ))
    }
}
