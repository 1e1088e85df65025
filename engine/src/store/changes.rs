// SPDX-License-Identifier: Apache-2.0
//! Write access to the parts of the store, for the changes that need no record.

use std::collections::VecDeque;

use hind_model::id::{AddressId, ClientSessionId, MessageId, PacketId, PageId, QueueId};
use hind_model::time::Now;

use super::Store;
use super::facts::Facts;
use super::state::{Queues, State};
use crate::address::histories::Histories;
use crate::address::pages::{Page, Unwritten};
use crate::address::registry::{Address, Addresses};
use crate::body_references::References;
use crate::gate::Gate;
use crate::journal::Position;
use crate::journal::record::{HistoryId, HistoryPlace, Mark, PagePlace};
use crate::mqtt_state::sessions::ClientSessions;
use crate::queue::Queue;
use crate::queue::dispatch::{Dispatched, RoundLimits};
use crate::turn::Turn;
use crate::work::Work;

impl Store {
    /// For recovery, a backup, and changes that are kept only in memory. Messages move only by [`Store::commit`].
    #[inline]
    pub(crate) fn state_mut(&mut self) -> &mut State {
        &mut self.state
    }

    #[inline]
    pub(crate) fn addresses_mut(&mut self) -> &mut Addresses {
        &mut self.state.addresses
    }

    #[inline]
    pub(crate) fn queues_mut(&mut self) -> &mut Queues {
        &mut self.state.queues
    }

    #[inline]
    pub(crate) fn client_sessions_mut(&mut self) -> &mut ClientSessions {
        &mut self.state.client_sessions
    }

    #[inline]
    pub(crate) fn histories_mut(&mut self) -> &mut Histories {
        &mut self.state.histories
    }

    #[inline]
    pub(crate) fn bodies_mut(&mut self) -> &mut References {
        &mut self.state.large
    }

    #[inline]
    pub(crate) fn work_mut(&mut self) -> &mut Work {
        &mut self.state.work
    }

    #[inline]
    pub(crate) fn gate_mut(&mut self) -> &mut Gate {
        &mut self.gate
    }

    #[inline]
    pub(crate) fn facts_mut(&mut self) -> &mut Facts {
        &mut self.facts
    }

    /// See [`Queues::get_mut`](super::state::Queues::get_mut).
    #[inline]
    pub(crate) fn queue_mut(&mut self, id: QueueId) -> Option<&mut Queue> {
        self.state.queues.get_mut(id)
    }

    /// See [`Addresses::get_mut`](crate::address::registry::Addresses::get_mut).
    #[inline]
    pub(crate) fn address_mut(&mut self, id: AddressId) -> Option<&mut Address> {
        self.state.addresses.get_mut(id)
    }

    /// The pages are not lent as a whole, because only a commit may add or remove their messages.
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

    /// Takes a history whose readers have more to read.
    pub(crate) fn next_grown_history(&mut self) -> Option<HistoryId> {
        self.state.histories.grown.pop()
    }

    /// See [`Histories::resume`].
    pub(crate) fn resume_histories(&mut self) {
        self.state.histories.resume(&self.state.pages);
    }

    /// Reserves the next place in a page of a history.
    pub(crate) fn reserve_in_history(
        &mut self,
        at: (HistoryId, PageId),
        time: u64,
        now: Now,
    ) -> (HistoryPlace, &mut Page) {
        self.state
            .histories
            .reserve(at, time, now, &mut self.state.pages)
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
        if self.mirrors.acting.is_paused {
            // The queue may be newer than the pause.
            self.follow_site_pause(id);
        }
        let standby = self.standby_of(id).cloned();
        let queue = self.state.queues.get_mut(id)?;
        Some(queue.dispatch(
            turn.now,
            limits,
            standby.as_ref(),
            &mut self.state.client_sessions,
            turn.events,
        ))
    }
}
