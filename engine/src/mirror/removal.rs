// SPDX-License-Identifier: Apache-2.0
//! Applies the acknowledgements of a mirror. One whose message has not arrived, or is with a consumer, is stored until it can be.

use std::sync::Arc;

use hind_model::id::{ConnectionId, MessageId, PageId, QueueId};
use hind_model::ordered::OrderedMap;
use hind_model::site::mirror::{Action, MirrorEvent, MirrorId};

use super::duplicates::has_seen;
use super::locator::{Located, Locator};
use super::log;
use super::reader::is_pending;
use crate::context::Context;
use crate::delivery::redelivery::expire_message;
use crate::fate::{Counter, Fate};
use crate::notice::site::MirrorNotice;
use crate::paging::Depager;
use crate::paging::paged_message::load_paged;
use crate::queue::Place;
use crate::queue_operation::remove::{remove_message, remove_paged};
use crate::routed::Chosen;
use crate::routing::Router;
use crate::storage::record::{PagePlace, Record, Table};
use crate::turn::{Turn, Unit};

/// The most acknowledgements that are stored. A further one replaces the oldest.
const STORED_MAX: usize = 100_000;

/// The removals of a mirror's target.
#[derive(Debug, Default)]
pub(super) struct Removals {
    pub locator: Locator,
    /// The keys of the stored acknowledgements whose messages a consumer or a transaction holds.
    held: OrderedMap<(QueueId, MessageId), Arc<str>>,
    /// Where [`Removals::retry_held`] continues.
    next_held: (QueueId, MessageId),
    is_limit_logged: bool,
}

/// The value of an entry in [`Table::MirrorAcknowledgements`].
#[derive(Debug)]
struct Stored {
    action: Action,
    /// The message's id here; 0 if it has not arrived.
    message: MessageId,
    place: Option<PagePlace>,
    via: Arc<str>,
}

impl Stored {
    fn to_text(&self) -> String {
        let (page, index) = self.place.map_or((0, 0), |it| (it.page.0, it.index));
        format!(
            "{} {} {page} {index} {}",
            self.action as u8, self.message.0, self.via
        )
    }

    fn parse(text: &str) -> Option<Self> {
        let mut words = text.splitn(5, ' ');
        let action = Action::from_number(words.next()?.parse().ok()?)?;
        let message = MessageId(words.next()?.parse().ok()?);
        let page = PageId(words.next()?.parse().ok()?);
        let index = words.next()?.parse().ok()?;
        Some(Self {
            action,
            message,
            place: (page.0 != 0).then_some(PagePlace { page, index }),
            via: words.next()?.into(),
        })
    }

    fn of(cx: &Context, key: &str) -> Option<Self> {
        Self::parse(
            &cx.state
                .cluster_entries()
                .of(Table::MirrorAcknowledgements)
                .get(key)?
                .value,
        )
    }
}

fn key_of(queue: QueueId, message: MirrorId<'_>) -> String {
    format!("{} {} {}", queue.0, message.id, message.origin)
}

fn parse_key(key: &str) -> Option<(QueueId, MirrorId<'_>)> {
    let mut words = key.splitn(3, ' ');
    let queue = QueueId(words.next()?.parse().ok()?);
    let (id, origin) = (words.next()?.parse().ok()?, words.next()?);
    Some((queue, MirrorId { origin, id }))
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
    pub fn restore(&mut self, cx: &Context) {
        for entry in cx
            .state
            .cluster_entries()
            .of(Table::MirrorAcknowledgements)
            .after(0)
        {
            let stored = Stored::parse(&entry.value).filter(|it| it.message.0 != 0);
            if let Some(((queue, _), stored)) = parse_key(&entry.key).zip(stored) {
                self.held
                    .insert((queue, stored.message), Arc::clone(&entry.key));
            }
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
        (from, queue): (ConnectionId, QueueId),
        event: &MirrorEvent<'_>,
        turn: &mut Turn<'_>,
    ) -> bool {
        let (cx, action) = (&mut *router.cx, event.action);
        let wanted = MirrorId {
            origin: event.origin,
            id: event.id,
        };
        let of = cx.state.queues.get(queue);
        let located = match of.and_then(|it| it.entry(it.find_mirrored(wanted, &cx.node_id)?)) {
            Some(entry) => Some((entry.message.id, entry.paged)),
            None => match self.locator.locate(
                cx,
                depager,
                (queue, wanted),
                action == Action::Expire,
                turn,
            ) {
                Located::Reading => return false,
                Located::Nowhere => None,
                Located::At(id, place, message) => {
                    message
                        .iter()
                        .for_each(|it| _ = load_paged(&mut cx.state, queue, place, it));
                    Some((id, Some(place)))
                }
            },
        };
        let (message, place) = located.unwrap_or_default();
        if located.is_none() && (*cx.node_id == *wanted.origin || has_seen(cx, wanted)) {
            // It has been here, and has left.
        } else if located.is_some() && !is_held(cx, queue, message) {
            Self::remove(
                router,
                (queue, message, place),
                (wanted, action),
                Unit::new(),
                turn,
            );
        } else {
            let via = event.via.into();
            self.store(
                cx,
                (queue, wanted),
                &Stored {
                    action,
                    message,
                    place,
                    via,
                },
                turn,
            );
        }
        router.cx.wait_for_everything(from, turn);
        true
    }

    fn store(
        &mut self,
        cx: &mut Context,
        (queue, wanted): (QueueId, MirrorId<'_>),
        stored: &Stored,
        turn: &mut Turn<'_>,
    ) {
        let (key, mut unit) = (Arc::<str>::from(key_of(queue, wanted)), Unit::new());
        let all = cx.state.cluster_entries().of(Table::MirrorAcknowledgements);
        if let Some(oldest) = all.after(0).next().filter(|_| all.len() >= STORED_MAX) {
            unit.push(Record::SettingRemoved(oldest.id));
            if !std::mem::replace(&mut self.is_limit_logged, true) {
                log(&stored.via, MirrorNotice::TooManyEarly(STORED_MAX), turn);
            }
        }
        if stored.message.0 != 0 {
            self.held.insert((queue, stored.message), Arc::clone(&key));
        }
        unit.push(cx.for_mirrors().entry_record(
            Table::MirrorAcknowledgements,
            key,
            &stored.to_text(),
            turn,
        ));
        cx.commit(None, &unit, true, turn);
    }

    /// Removes a message from memory or from its page, if it is still there, and commits `unit`.
    fn remove(
        router: &mut Router<'_>,
        (queue, message, place): (QueueId, MessageId, Option<PagePlace>),
        (identity, action): (MirrorId<'_>, Action),
        mut unit: Unit,
        turn: &mut Turn<'_>,
    ) {
        let (cx, fate) = (&mut *router.cx, fate_of(action));
        let page = place.and_then(|it| Some((it, cx.state.pages.get(it.page)?)));
        let page = page.filter(|(place, page)| is_pending(page, queue, place.index));
        let page = page.map(|(place, page)| (place, page.is_durable(place.index)));
        if cx
            .state
            .queues
            .get(queue)
            .is_some_and(|it| it.entry(message).is_some())
        {
            match action {
                Action::Expire => expire_message(router, queue, message, turn),
                _ => remove_message(cx, queue, message, fate, &mut unit, turn),
            }
        } else if let Some((place, is_durable)) = page {
            let identity = Some((identity, is_durable));
            remove_paged(cx, (queue, message, place), identity, fate, &mut unit, turn);
        }
        router.cx.commit(None, &unit, true, turn);
    }

    /// Removes the messages that their consumers have returned, and forgets those that they have acknowledged.
    pub fn retry_held(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        let portion = router.cx.state.work.portion();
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
            let cx = &mut *router.cx;
            let Some(key) = (!is_held(cx, queue, message))
                .then(|| self.held.remove(&(queue, message)))
                .flatten()
            else {
                continue;
            };
            let Some(((_, wanted), stored)) = parse_key(&key).zip(Stored::of(cx, &key)) else {
                continue;
            };
            let unit = Unit::from_iter(cx.entry_removal(Table::MirrorAcknowledgements, &key));
            cx.mirrors.via = Some(stored.via);
            Self::remove(
                router,
                (queue, message, stored.place),
                (wanted, stored.action),
                unit,
                turn,
            );
            router.cx.mirrors.via = None;
        }
    }
}

/// Marks in `chosen` the queues on which the message was acknowledged before it arrived, and returns them. One that has
/// expired stays, and expires here.
pub(super) fn take_early(
    cx: &Context,
    message: MirrorId<'_>,
    chosen: &mut Chosen,
    unit: &mut Unit,
) -> Vec<(QueueId, Fate)> {
    let mut early = Vec::new();
    if cx
        .state
        .cluster_entries()
        .of(Table::MirrorAcknowledgements)
        .len()
        == 0
    {
        return early;
    }
    for queue in chosen.logged.iter().chain(&chosen.volatile) {
        let key = key_of(*queue, message);
        if let Some(stored) = Stored::of(cx, &key).filter(|it| it.message.0 == 0) {
            unit.extend(cx.entry_removal(Table::MirrorAcknowledgements, &key));
            early.extend(
                (stored.action != Action::Expire).then(|| (*queue, fate_of(stored.action))),
            );
        }
    }
    early.sort_unstable_by_key(|(queue, _)| *queue);
    chosen.settled = Some(early.iter().map(|(queue, _)| *queue).collect());
    early
}

fn is_held(cx: &Context, queue: QueueId, message: MessageId) -> bool {
    let entry = cx.state.queues.get(queue).and_then(|it| it.entry(message));
    entry.is_some_and(|it| it.place == Place::Delivering)
}
