// SPDX-License-Identifier: Apache-2.0
//! Creates the queue and the reader of a new stream consumer.

use std::sync::Arc;

use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::ConsumerOpen;
use hind_model::event::Refusal;
use hind_model::history::stream::{Start, StreamOptions};
use hind_model::id::{AddressId, ConnectionId, QueueId};
use hind_model::security::permissions::Permission;
use hind_model::selector::Selector;

use super::{Filter, Reader, Streams};
use crate::bindings::check_name;
use crate::clients::Clients;
use crate::history::cursor::Cursor;
use crate::history::sessions::Interrupted;
use crate::paging::PageStore;
use crate::paging::history::{WEIGHT_MAX, history_settings};
use crate::queue::Queue;
use crate::queue::role_filter::RoleFilter;
use crate::queue::stream::StreamProgress;
use crate::storage::record::{HistoryId, HistoryRecord, QueueRecord, Record, StoredOffset};
use crate::store::Store;
use crate::turn::Turn;

impl Streams {
    /// The queue for a consumer that reads `address` with these options, this selector and these roles.
    ///
    /// # Errors
    /// The options are invalid, the user may not browse the address, it has no history, or the consumer's name is in use.
    pub fn open(
        &mut self,
        (store, clients): (&mut Store, &mut Clients),
        pages: &mut PageStore,
        (from, open): (ConnectionId, &ConsumerOpen),
        (address, options): (&str, &str),
        (selector, roles): (Option<Selector>, Option<Box<RoleFilter>>),
        turn: &mut Turn<'_>,
    ) -> Result<QueueId, Refusal> {
        let (address, mut options) = (Arc::from(address), StreamOptions::parse(options)?);
        clients.authorize(store, from, open.session, Permission::Browse, &address)?;
        let history = Self::history_of(store, pages, &address, turn)?;
        // A browser acknowledges nothing.
        options.consumer.take_if(|_| open.browse);
        let (histories, name) = (store.histories(), options.consumer.as_deref());
        let history = (histories.get(history)).ok_or(Refusal::Unknown("history"))?;
        let stored = name.and_then(|it| histories.offset(history, it)).cloned();
        let start = (stored.as_ref()).map_or(options.start, |it| Start::Offset(it.offset));
        let mut reader = Box::new(Reader {
            cursor: Cursor::new(store.state(), history, start, turn.now.wall),
            user: clients.user_of(from, open.session),
            offset: None,
            interrupted: None,
            is_listed: true,
            filter: Filter {
                selector,
                roles,
                options,
            },
        });
        let stored = match (stored, &reader.filter.options.consumer) {
            (Some(stored), _) if self.uses(store, stored.id) => {
                return self.take_over(store, &stored, &reader);
            }
            (None, Some(name)) => {
                Some(Self::store_offset(store, from, name, &reader.cursor, turn)?)
            }
            (stored, _) => stored,
        };
        let id = QueueId(store.new_id(turn));
        reader.offset = stored.as_ref().map(|it| it.id);
        if let Some(session) = reader.offset.and(clients.client_session_of(from)) {
            reader.interrupted = Interrupted::of(store, session, reader.cursor.history());
        }
        self.named.extend(reader.offset.map(|it| (it, id)));
        *self.counts.entry(reader.cursor.history()).or_default() += 1;
        self.readers.insert(id, reader);
        self.runnable.push_back(id);
        let queue = Queue::new(private_record(id, &open.address), address, false);
        store.put_stream(queue.into_stream(StreamProgress::new(stored)));
        Ok(id)
    }

    /// The history of an address. One that is turned on is created, so that a consumer may come before the first message.
    fn history_of(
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
            || store.settings_for(address).auto_create_addresses,
            |_| !store.state().is_temporary_destination(address),
        );
        if !(is_plain && may_exist && history_settings(store.settings(), address).enabled) {
            return Err(Refusal::NoHistory(Arc::clone(address)));
        }
        let limit =
            "histories: there are too many, or the other broker of the pair is of an older release";
        (pages.ensure_history(store, address, turn)).ok_or(Refusal::LimitReached(limit))
    }

    /// Stores where a new named consumer begins.
    fn store_offset(
        store: &mut Store,
        from: ConnectionId,
        name: &str,
        cursor: &Cursor,
        turn: &mut Turn<'_>,
    ) -> Result<StoredOffset, Refusal> {
        if store.histories().weight() >= WEIGHT_MAX {
            return Err(Refusal::LimitReached("stored offsets of stream consumers"));
        }
        let stored = StoredOffset {
            id: HistoryId(store.new_id(turn)),
            history: cursor.history(),
            name: name.into(),
            offset: cursor.offset(),
        };
        let record = Record::History(HistoryRecord::Offset(stored.clone()));
        store.commit(Some(from), &[record], true, turn);
        Ok(stored)
    }

    /// The queue of a named consumer that has closed within a transaction, if the new one wants the same messages.
    fn take_over(
        &mut self,
        store: &Store,
        stored: &StoredOffset,
        new: &Reader,
    ) -> Result<QueueId, Refusal> {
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
        let id = self.named.get(&stored.id).copied().filter(|id| {
            let is_closed = store.queue(*id).is_some_and(Queue::has_no_consumers);
            is_closed
                && self
                    .readers
                    .get(id)
                    .is_some_and(|old| wanted(old) == wanted(new))
        });
        let id = id.ok_or_else(|| Refusal::StreamConsumerInUse(stored.name.clone()))?;
        self.closed.remove(&id);
        Ok(id)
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
