// SPDX-License-Identifier: Apache-2.0
//! Creates the queue and the reader of a new stream consumer.

use std::sync::Arc;

use crate::keys::SessionKey;
use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::ConsumerOpen;
use hind_model::event::Refusal;
use hind_model::history::stream::StreamOptions;
use hind_model::id::{AddressId, ConnectionId, QueueId};
use hind_model::selector::Selector;

use super::{Filter, Reader, Streams};
use crate::bindings::check_name;
use crate::clients::Clients;
use crate::clients::reading::{BodyAccess, HistoryUse, Request};
use crate::history::cursor::Cursor;
use crate::history::offsets::{change_owner, check_owner, reader_of, store_offset};
use crate::history::retention::is_crowded;
use crate::history::sessions::Interrupted;
use crate::journal::record::{HistoryId, QueueRecord, StoredOffset};
use crate::paging::PageStore;
use crate::paging::history::history_settings;
use crate::queue::Queue;
use crate::queue::role_filter::RoleFilter;
use crate::store::Store;
use crate::turn::Turn;

/// What a new stream consumer asks for.
pub(crate) struct StreamRequest<'a> {
    pub open: &'a ConsumerOpen,
    /// The address whose history it reads.
    pub address: &'a str,
    /// The text of its [`StreamOptions`].
    pub options: &'a str,
    pub selector: Option<Selector>,
    pub roles: Option<Box<RoleFilter>>,
}

impl Streams {
    /// The queue for a new stream consumer.
    ///
    /// # Errors
    /// The options are invalid, the user may not browse the address, it has no history, or the consumer's name is another user's.
    pub fn open(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        pages: &mut PageStore,
        from: ConnectionId,
        request: StreamRequest<'_>,
        turn: &mut Turn<'_>,
    ) -> Result<(QueueId, BodyAccess), Refusal> {
        let StreamRequest {
            open,
            address,
            options,
            selector,
            roles,
        } = request;
        let (address, mut options) = (Arc::from(address), StreamOptions::parse(options)?);
        let caller = SessionKey::new(from, open.session);
        let access = clients.may_read(
            store,
            caller,
            Request::History(&address, HistoryUse::Reading),
        )?;
        let (denied, user) = (access.denied(), clients.user_of(from, open.session));
        let history = Self::history_of(store, pages, &address, turn)?;
        // A browser acknowledges nothing.
        options.consumer.take_if(|_| open.browse);
        let history = store
            .histories()
            .get(history)
            .ok_or(Refusal::Unknown("history"))?;
        let mut reader = Box::new(Reader {
            cursor: Cursor::new(store.state(), history, options.start, turn.wall()),
            user,
            offset: None,
            session: clients.client_session_of(from),
            gap: 0,
            damaged: 0,
            interrupted: None,
            is_listed: true,
            filter: Filter {
                selector,
                roles,
                denied,
                options,
            },
        });
        reader.offset = reader.claim_name(store, from, turn)?;
        let offset = reader.offset.as_ref().map(|it| it.id);
        if let Some(id) = offset.and_then(|it| self.take_over(store, it, &reader)) {
            return Ok((id, access));
        }
        let id = QueueId(store.new_id(turn));
        *self.counts.entry(reader.cursor.history()).or_default() += 1;
        self.readers.insert(id, reader);
        store.state_mut().put_stream(
            Queue::new(private_record(id, &open.address), address, false).into_stream(),
        );
        match offset.filter(|it| self.uses(store, *it)) {
            Some(offset) => _ = self.waiting.insert((offset, id)),
            None => self.begin(store, id),
        }
        Ok((id, access))
    }

    /// Lets a reader begin: a named one at its stored offset.
    fn begin(&mut self, store: &mut Store, id: QueueId) {
        let Some(reader) = self.readers.get_mut(&id) else {
            return;
        };
        if let Some(stored) = &mut reader.offset {
            let histories = store.histories();
            let current = histories
                .get(stored.history)
                .and_then(|it| histories.offset(it, &stored.name));
            *stored = current.unwrap_or(stored).clone();
            reader.cursor.resume(store.state(), stored);
            reader.interrupted = reader
                .session
                .and_then(|it| Interrupted::of(store, it, stored.history));
            store.note_stream_reader(stored.id, id);
        }
        if let Some(progress) = store.queue_mut(id).and_then(Queue::stream_mut) {
            (progress.is_loading, progress.stored) = (true, reader.offset.clone());
        }
        self.runnable.push_back(id);
    }

    /// Gives a name that is free to the consumer that has waited longest.
    pub(super) fn pass_on(&mut self, store: &mut Store, offset: HistoryId) {
        if let Some(id) = self
            .first_waiting(offset)
            .filter(|_| reader_of(store, offset).is_none())
        {
            self.waiting.remove(&(offset, id));
            store.spend(crate::work::BINDING);
            self.begin(store, id);
        }
    }

    /// The history of an address. One that is turned on is created, so that a consumer may come before the first message.
    pub(in crate::history) fn history_of(
        store: &mut Store,
        pages: &mut PageStore,
        address: &Arc<str>,
        turn: &mut Turn<'_>,
    ) -> Result<HistoryId, Refusal> {
        if let Some(history) = store.histories().named(address) {
            return Ok(history.bounds().id);
        }
        check_name(address)?;
        let is_plain = !store.settings().wildcard.is_wildcard(address) && !address.contains("::");
        let may_exist = store.addresses().named(address).map_or_else(
            || store.settings_for(address).auto_create_addresses && !is_crowded(store.state()),
            |_| !store.state().is_temporary_destination(address),
        );
        if !(is_plain && may_exist && history_settings(store.settings(), address).enabled) {
            return Err(Refusal::NoHistory(Arc::clone(address)));
        }
        let limit =
            "histories: there are too many, or the other broker of the pair is of an older release";
        (pages.ensure_history(store, address, turn)).ok_or(Refusal::LimitReached(limit))
    }

    /// The queue of a named consumer that has closed within a transaction, if the new one wants the same messages.
    fn take_over(&mut self, store: &Store, offset: HistoryId, new: &Reader) -> Option<QueueId> {
        let wanted = |it: &Reader| {
            let Filter {
                selector, options, ..
            } = &it.filter;
            let selector = selector.as_ref().map(|it| it.text().to_owned());
            (
                it.user.clone(),
                selector,
                options.filter.clone(),
                options.match_unfiltered,
            )
        };
        let id = reader_of(store, offset)
            .filter(|it| it.has_no_consumers())?
            .id();
        self.readers
            .get(&id)
            .filter(|old| wanted(old) == wanted(new) && old.filter.denied == new.filter.denied)?;
        self.closed.remove(&id);
        Some(id)
    }
}

impl Reader {
    /// The stored offset of its name, which its user then owns. A new one has the position of its cursor.
    fn claim_name(
        &self,
        store: &mut Store,
        from: ConnectionId,
        turn: &mut Turn<'_>,
    ) -> Result<Option<StoredOffset>, Refusal> {
        let Some(name) = &self.filter.options.consumer else {
            return Ok(None);
        };
        let histories = store.histories();
        let stored = histories
            .get(self.cursor.history())
            .and_then(|it| histories.offset(it, name))
            .cloned();
        let session = self.session.and_then(|it| store.client_sessions().get(it));
        let owner = stored
            .as_ref()
            .and_then(|it| histories.owners.get(it.id))
            .filter(|it| it.user.is_some());
        let is_of_session = session.is_some_and(|it| it.kept && *it.client_id == **name)
            && owner.is_none_or(|it| it.is_of_session);
        check_owner(store, stored.as_ref(), &self.user, is_of_session)?;
        let stored = match stored {
            Some(stored) => stored,
            None => store_offset(store, Some(from), name, &self.cursor, turn)?,
        };
        let user = store
            .settings()
            .security_enabled
            .then(|| Arc::clone(&self.user));
        change_owner(
            store,
            Some(from),
            stored.id,
            |it| (it.user, it.is_of_session, it.idle_since) = (user, is_of_session, 0),
            turn,
        );
        Ok(Some(stored))
    }
}

/// The record of a queue that hands its messages to one consumer in order.
fn private_record(id: QueueId, name: &Arc<str>) -> QueueRecord {
    let options = QueueOptions {
        max_consumers: Some(1),
        group_buckets: Some(0),
        ..QueueOptions::default()
    };
    QueueRecord {
        id,
        name: Arc::clone(name),
        address: AddressId(0),
        routing: RoutingType::Anycast,
        filter: "".into(),
        user: "".into(),
        options: options.to_record(),
        auto_created: false,
        paused: false,
    }
}
