// SPDX-License-Identifier: Apache-2.0
//! The stream subscriptions of persistent MQTT sessions. Such a subscription stores its stream's name in place of a queue's.
//!
//! A stream's queue ends with the connection, but the packets in flight must be sent again under their ids, or a QoS 2 client
//! would get their messages twice [MQTT-4.4.0-1]. Each such packet therefore stores the place of its message in the history.

use std::sync::Arc;

use hind_model::history::stream::{Start, StreamOptions};
use hind_model::id::{ClientSessionId, PacketId};
use hind_model::ordered::OrderedMap;

use super::cursor::Cursor;
use super::offsets::{change_owner, reader_of, store_offset};
use super::streams::Streams;
use crate::journal::file::is_history;
use crate::journal::record::{
    Flight, HistoryId, HistoryRecord, PagePlace, Record, StoredOffset, SubscriptionRecord,
};
use crate::keys::QueuedMessage;
use crate::paging::PageStore;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

/// The packets that a session had in flight from one history when its previous connection ended.
#[derive(Debug)]
pub(super) struct Interrupted {
    session: ClientSessionId,
    history: HistoryId,
    /// By the offsets of their messages.
    packets: OrderedMap<u64, PacketId>,
}

impl Interrupted {
    /// Those of a connection's session; `None` unless it has a persistent one.
    pub fn of(store: &mut Store, session: ClientSessionId, history: HistoryId) -> Option<Self> {
        let of = store.client_sessions().get(session).filter(|it| it.kept)?;
        let sent = Vec::from_iter(of.packets.suspended());
        store.spend(sent.len() as u64 / 16);
        let source = store.histories().get(history)?;
        let packets = sent.into_iter().filter_map(|(packet, flight)| {
            let place = flight.place?;
            let offset = offset_at(store.state(), place)?;
            (source.page_at(offset) == Some(place.page)).then_some((offset, packet))
        });
        Some(Self {
            session,
            history,
            packets: packets.collect(),
        })
    }

    /// Notes the place of a message that has been put on a stream's queue. If the message was in flight, this returns the record
    /// that gives its packet id to the new copy.
    pub fn adopt(
        &mut self,
        store: &mut Store,
        queued: QueuedMessage,
        offset: u64,
    ) -> Option<Record> {
        let page = store.histories().get(self.history)?.page_at(offset)?;
        let index = u32::try_from(offset - store.pages().of_history(page)?.1.first).ok()?;
        let place = PagePlace { page, index };
        let progress = store.queue_mut(queued.queue)?.stream_mut()?;
        progress.places.insert(queued.message, place);
        let (session, packet) = (self.session, self.packets.remove(&offset)?);
        let before = store
            .client_sessions()
            .get(session)?
            .packets
            .flight(packet)?;
        // Another subscription of the session may read the same history, and have taken it.
        if before.place != Some(place) || store.queue(before.queue).is_some() {
            return None;
        }
        store.clear_away((before.queue, before.message));
        store.set_away((queued.queue, queued.message), (session, packet));
        let flight = Flight {
            queue: queued.queue,
            message: queued.message,
            ..before
        };
        Some(Record::PacketSent {
            session,
            packet,
            flight,
        })
    }
}

/// Whether a packet was sent from a stream.
pub(crate) fn is_of_stream(flight: &Flight) -> bool {
    flight.place.is_some_and(|it| is_history(it.page))
}

/// Decides for the packets that a session was sent from streams whether a subscription will read their messages again.
pub(crate) fn is_read_again(state: &State, session: ClientSessionId) -> impl Fn(&Flight) -> bool {
    let subscriptions = state.client_sessions().subscriptions_by_filter(session);
    let stored = Vec::from_iter(subscriptions.filter_map(|it| offset_of(state, it)));
    move |flight| {
        let found = flight
            .place
            .and_then(|it| Some((it.page, offset_at(state, it)?)));
        found.is_some_and(|(page, offset)| {
            let has_page = |id| state.histories().get(id).and_then(|it| it.page_at(offset));
            (stored.iter()).any(|it| it.offset <= offset && has_page(it.history) == Some(page))
        })
    }
}

/// The record that deletes the offset of a subscription that ends. Only one under the client id belongs to the session.
pub(crate) fn offset_removal(state: &State, record: &SubscriptionRecord) -> Option<Record> {
    let client_id = &state.client_sessions().get(record.session)?.client_id;
    let stored = offset_of(state, record).filter(|it| it.name == *client_id)?;
    let owner = state.histories().owners.get(stored.id);
    owner
        .is_none_or(|it| it.is_of_session || it.user.is_none())
        .then_some(())?;
    Some(Record::History(HistoryRecord::Removed(stored.id)))
}

/// The client id of a subscription that reads a stream under that name.
pub(crate) fn own_reader(state: &State, record: &SubscriptionRecord) -> Option<Arc<str>> {
    let name = StreamOptions::parse(state.stream_in(&record.queue)?.1)
        .ok()?
        .consumer?;
    let client_id = &state.client_sessions().get(record.session)?.client_id;
    (**client_id == name).then(|| Arc::clone(client_id))
}

/// Removes the offset that a session has left here, because its subscription has ended on another node. Until then the offset
/// stays: each node has its own history, and the session continues in this one when it returns.
pub(crate) fn remove_left_offset(store: &mut Store, stream: &str, turn: &mut Turn<'_>) {
    let state = store.state();
    let left = offset_in(state, stream).filter(|it| {
        state.histories().owners.of(it.id).is_of_session
            && !is_subscribed(state, it)
            && reader_of(store, it.id).is_none()
    });
    let removal = left.map(|it| Record::History(HistoryRecord::Removed(it.id)));
    store.write(None, removal.as_slice(), true, turn);
}

/// Gives the stream subscription of a session that arrives from another node its first offset here. It gets what was sent to this
/// node since its client left, at `left` ms since 1970.
pub(crate) fn begin_after_move(
    store: &mut Store,
    pages: &mut PageStore,
    record: &SubscriptionRecord,
    left: u64,
    turn: &mut Turn<'_>,
) -> Option<()> {
    let (address, options) = store
        .state()
        .stream_in(&record.queue)
        .filter(|_| offset_of(store.state(), record).is_none())?;
    let options = StreamOptions::parse(options).ok()?;
    let start = match options.start {
        absolute @ (Start::First | Start::Time(_)) => absolute,
        _ => Start::Time(left),
    };
    let (name, history) = (
        options.consumer?,
        Streams::history_of(store, pages, &address.into(), turn).ok()?,
    );
    let cursor = Cursor::new(
        store.state(),
        store.histories().get(history)?,
        start,
        turn.wall(),
    );
    let stored = store_offset(store, None, &name, &cursor, turn).ok()?;
    let is_of_session = *store.client_sessions().get(record.session)?.client_id == name;
    change_owner(
        store,
        None,
        stored.id,
        |it| it.is_of_session = is_of_session,
        turn,
    );
    Some(())
}

/// Whether the session whose client id is the name of a stored offset has a subscription that reads at it.
pub(crate) fn is_subscribed(state: &State, stored: &StoredOffset) -> bool {
    let sessions = state.client_sessions();
    sessions.of_client(&stored.name).is_some_and(|session| {
        sessions
            .subscriptions_by_filter(session.id)
            .any(|it| offset_of(state, it) == Some(stored))
    })
}

fn offset_of<'a>(state: &'a State, record: &SubscriptionRecord) -> Option<&'a StoredOffset> {
    offset_in(state, &record.queue)
}

fn offset_in<'a>(state: &'a State, stream: &str) -> Option<&'a StoredOffset> {
    let (address, options) = state.stream_in(stream)?;
    let name = StreamOptions::parse(options).ok()?.consumer?;
    (state.histories()).offset(state.histories().named(address)?, &name)
}

fn offset_at(state: &State, place: PagePlace) -> Option<u64> {
    Some(state.pages().of_history(place.page)?.1.first + u64::from(place.index))
}
