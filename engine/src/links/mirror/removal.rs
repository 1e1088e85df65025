// SPDX-License-Identifier: Apache-2.0
//! Applies the acknowledgements of a mirror. One whose message has not arrived, or is with a consumer, is stored until it can be.

use std::sync::Arc;

use hind_model::id::{ConnectionId, MessageId, QueueId};
use hind_model::ordered::OrderedMap;
use hind_model::site::mirror::{Action, MirrorEvent, MirrorId, Traits};

use super::duplicates::has_seen;
use super::locator::{Located, Locator, Purpose};
use super::log;
use crate::fate::{Counter, Fate};
use crate::journal::record::{PagePlace, PendingAcknowledgement, Record, Row, RowKey, Table};
use crate::keys::QueuedMessage;
use crate::lifetime::expiry::expire_message;
use crate::notice::site::MirrorNotice;
use crate::paging::Depager;
use crate::paging::paged_message::load_paged;
use crate::queue::Place;
use crate::routing::Router;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::chosen::Chosen;
use crate::store::commit::Change;
use crate::store::commit::removal::Removal;
use crate::turn::{Turn, Unit};

/// The most acknowledgements that are stored. A further one replaces the oldest.
const STORED_MAX: usize = 100_000;

/// The removals of a mirror's target.
#[derive(Debug, Default)]
pub(super) struct Removals {
    pub locator: Locator,
    /// The stored acknowledgements whose messages a consumer or a transaction holds.
    held: OrderedMap<(QueueId, MessageId), PendingAcknowledgement>,
    /// Where [`Removals::retry_held`] continues.
    next_held: (QueueId, MessageId),
    is_limit_logged: bool,
}

fn fate_of(action: Action) -> Fate {
    Fate::Mirrored(match action {
        Action::Kill => Counter::Killed,
        Action::Expire => Counter::Expired,
        _ => Counter::Acknowledged,
    })
}

impl Removals {
    /// After recovery: notes the acknowledgements whose messages were held.
    pub fn restore(&mut self, store: &Store) {
        let entries = store.cluster_entries();
        for row in entries.rows(Table::MirrorAcknowledgements) {
            if let Row::MirrorAcknowledgement(pending) = row {
                self.note_held(pending);
            }
        }
    }

    fn note_held(&mut self, pending: &PendingAcknowledgement) {
        if pending.message.0 != 0 {
            let key = (pending.queue, pending.message);
            self.held.insert(key, pending.clone());
        }
    }

    pub fn has_held(&self) -> bool {
        !self.held.is_empty()
    }

    /// Applies or stores an acknowledgement. Returns false if a page must be read first.
    pub fn apply(
        &mut self,
        router: &mut Router<'_>,
        depager: &mut Depager,
        from: ConnectionId,
        queue: QueueId,
        event: &MirrorEvent<'_>,
        turn: &mut Turn<'_>,
    ) -> bool {
        let action = event.action;
        let wanted = MirrorId {
            origin: event.origin,
            id: event.id,
        };
        let of = router.store.queue(queue);
        let located =
            match of.and_then(|it| it.entry(it.find_mirrored(wanted, router.store.node_id())?)) {
                Some(entry) => Some((entry.message.id, entry.paged)),
                None => match self.locator.locate(
                    router.store,
                    depager,
                    queue,
                    wanted,
                    if action == Action::Expire {
                        Purpose::Expire
                    } else {
                        Purpose::Remove
                    },
                    turn,
                ) {
                    Located::Reading => return false,
                    Located::Nowhere => None,
                    Located::At(id, place, message) => {
                        message
                            .iter()
                            .for_each(|it| _ = load_paged(router.store, queue, place, it));
                        Some((id, Some(place)))
                    }
                },
            };
        if located.is_some() && action == Action::Kill && **router.store.node_id() == *wanted.origin
        {
            router.store.concede(wanted.id, queue, turn);
        }
        let (message, place) = located.unwrap_or_default();
        // A Hind's acknowledgement never overtakes its own message.
        let is_in_order = event.extension.is_some() && event.origin == event.via;
        if located.is_none()
            && (is_in_order
                || **router.store.node_id() == *wanted.origin
                || has_seen(router.store, wanted))
        {
            // The message has been here, and has left.
        } else if located.is_some() && !is_held(router.store, queue, message) {
            let fate = if event.has(Traits::CHANGED) {
                Fate::Replaced
            } else {
                fate_of(action)
            };
            Self::remove(
                router,
                Location {
                    queue,
                    message,
                    place,
                },
                wanted,
                fate,
                Change::new(Cause::mirror(event.via), true),
                turn,
            );
        } else {
            let pending = PendingAcknowledgement {
                queue,
                identity: (wanted.origin.into(), wanted.id),
                action,
                message,
                place,
                via: event.via.into(),
            };
            self.keep(router.store, pending, turn);
        }
        router.store.wait_for_everything(from, turn);
        true
    }

    /// Removes a message of this broker that has lost a [conflict](super::conflict), now or when its consumer returns it.
    pub fn concede(&mut self, router: &mut Router<'_>, at: Location, id: u64, turn: &mut Turn<'_>) {
        router.store.concede(id, at.queue, turn);
        let node = Arc::clone(router.store.node_id());
        let pending = PendingAcknowledgement {
            queue: at.queue,
            identity: (Arc::clone(&node), id),
            action: Action::Kill,
            message: at.message,
            place: at.place,
            via: node,
        };
        match is_held(router.store, at.queue, at.message) {
            true => self.keep(router.store, pending, turn),
            false => Self::remove(
                router,
                at,
                pending.identity(),
                fate_of(Action::Kill),
                Change::new(None, true),
                turn,
            ),
        }
    }

    fn keep(&mut self, store: &mut Store, pending: PendingAcknowledgement, turn: &mut Turn<'_>) {
        let mut unit = Unit::new();
        let all = store.cluster_entries().of(Table::MirrorAcknowledgements);
        if let Some(oldest) = all.after(0).next().filter(|_| all.len() >= STORED_MAX) {
            unit.push(Record::SettingRemoved(oldest.id));
            if !std::mem::replace(&mut self.is_limit_logged, true) {
                log(&pending.via, MirrorNotice::TooManyEarly(STORED_MAX), turn);
            }
        }
        self.note_held(&pending);
        let row = Row::MirrorAcknowledgement(pending);
        unit.push(store.row_record(row, turn.wall().stamp(), turn));
        store.write(None, &unit, true, turn);
    }

    /// Removes a message from memory or from its page, if it is still there, and commits the change.
    fn remove<'a>(
        router: &mut Router<'_>,
        at: Location,
        identity: MirrorId<'a>,
        fate: Fate,
        mut change: Change<'a>,
        turn: &mut Turn<'_>,
    ) {
        let is_in_memory = router
            .store
            .queue(at.queue)
            .is_some_and(|it| it.entry(at.message).is_some());
        match fate {
            Fate::Mirrored(Counter::Expired) if is_in_memory => {
                expire_message(router, change.cause(), at.queue, at.message, turn)
            }
            _ => remove_at(router.store, at, identity, fate, &mut change),
        }
        router.store.commit(&mut change, turn);
    }

    /// Removes the messages that their consumers have returned, and forgets those that they have acknowledged.
    pub fn retry_held(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        let portion = router.store.portion();
        let next = Vec::from_iter(
            self.held
                .range(self.next_held..)
                .map(|(key, _)| *key)
                .take(portion),
        );
        self.next_held = next
            .last()
            .copied()
            .filter(|_| next.len() == portion)
            .unwrap_or_default();
        for (queue, message) in next {
            let Some(pending) = (!is_held(router.store, queue, message))
                .then(|| self.held.remove(&(queue, message)))
                .flatten()
            else {
                continue;
            };
            let key = RowKey::MirrorAcknowledgement(queue, pending.identity());
            let Some(removal) = router.store.cluster_entries().removal(key) else {
                continue;
            };
            let mut change = Change::new(Cause::mirror(&pending.via), true);
            change.write_last([removal]);
            Self::remove(
                router,
                Location {
                    queue,
                    message,
                    place: pending.place,
                },
                pending.identity(),
                fate_of(pending.action),
                change,
                turn,
            );
        }
    }
}

/// After a comparison: forgets the early acknowledgements of which `is_futile` tells that their messages will not come.
///
/// Examines one portion of the rows with ids after `after` and up to `until`. Returns the last examined id; `None` at the end.
pub(super) fn forget_early(
    store: &mut Store,
    (after, until): (u64, u64),
    is_futile: impl Fn(&PendingAcknowledgement) -> bool,
    turn: &mut Turn<'_>,
) -> Option<u64> {
    let all = store.cluster_entries().of(Table::MirrorAcknowledgements);
    let (mut unit, mut last, mut examined) = (Unit::new(), None, 0);
    for entry in all
        .after(after)
        .take_while(|it| it.id.0 <= until)
        .take(store.portion())
    {
        (last, examined) = (Some(entry.id.0), examined + 1);
        if let Row::MirrorAcknowledgement(it) = &*entry.row
            && it.message.0 == 0
            && is_futile(it)
        {
            unit.push(Record::SettingRemoved(entry.id));
        }
    }
    store.spend(examined);
    store.write(None, &unit, false, turn);
    last
}

/// Marks in `chosen` the queues on which the message was acknowledged before it arrived, and returns them. One that has
/// expired stays, and expires here.
pub(super) fn take_early(
    store: &Store,
    message: MirrorId<'_>,
    chosen: &mut Chosen,
    unit: &mut Unit,
) -> Vec<(QueueId, Fate)> {
    let mut early = Vec::new();
    if store
        .cluster_entries()
        .of(Table::MirrorAcknowledgements)
        .len()
        == 0
    {
        return early;
    }
    for queue in chosen.logged.iter().chain(&chosen.volatile) {
        let key = RowKey::MirrorAcknowledgement(*queue, message);
        if let Some(entry) = store.cluster_entries().entry(key)
            && let Row::MirrorAcknowledgement(stored) = &*entry.row
            && stored.message.0 == 0
        {
            unit.push(Record::SettingRemoved(entry.id));
            early.extend(
                (stored.action != Action::Expire).then(|| (*queue, fate_of(stored.action))),
            );
        }
    }
    early.sort_unstable_by_key(|(queue, _)| *queue);
    chosen.settled = Some(early.iter().map(|(queue, _)| *queue).collect());
    early
}

/// Where a message is: on which queue, and where in a page if it is paged.
#[derive(Clone, Copy, Debug)]
pub(super) struct Location {
    pub queue: QueueId,
    pub message: MessageId,
    pub place: Option<PagePlace>,
}

/// Adds the removal of a message from memory or from its page to a change, if the message is still there.
pub(super) fn remove_at<'a>(
    store: &Store,
    at: Location,
    identity: MirrorId<'a>,
    fate: Fate,
    change: &mut Change<'a>,
) {
    let queued = QueuedMessage::new(at.queue, at.message);
    let is_in_page = |place: &PagePlace| {
        store
            .page(place.page)
            .is_some_and(|it| it.is_pending(at.queue, place.index))
    };
    if store
        .queue(at.queue)
        .is_some_and(|it| it.entry(at.message).is_some())
    {
        change.remove(Removal::Message(queued, fate));
    } else if let Some(place) = at.place.filter(is_in_page) {
        change.remove(Removal::Paged {
            queued,
            place,
            identity: Some(identity),
            fate,
        });
    }
}

/// Whether a consumer or a transaction holds the message.
pub(super) fn is_held(store: &Store, queue: QueueId, message: MessageId) -> bool {
    let entry = store.queue(queue).and_then(|it| it.entry(message));
    entry.is_some_and(|it| it.place == Place::Delivering)
}
