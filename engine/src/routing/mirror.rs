// SPDX-License-Identifier: Apache-2.0
//! The events that routing gives to mirrors.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{MessageId, QueueId};
use hind_model::message::Message;
use hind_model::site::mirror::{Action, MirrorEvent, MirrorId};
use smallvec::SmallVec;

use super::plan::{Hop, InHistory};
use crate::bindings::mirror::announce_binding;
use crate::paging::PageStore;
use crate::routed::{Chosen, Routed};
use crate::storage::record::Record;
use crate::store::Store;
use crate::turn::{Turn, Unit};

/// The event for a message that has its id, and for these queues or, without any, for those of its address.
pub(crate) fn send_event<'a>(
    store: &'a Store,
    message: &'a Message,
    queues: SmallVec<[&'a str; 1]>,
    wall: u64,
) -> Message {
    let identity = MirrorId::of(message);
    let event = MirrorEvent {
        origin: identity.map_or("", |it| it.origin),
        id: identity.map_or(message.id.0, |it| it.id),
        via: store.mirrors().via.as_deref().unwrap_or_default(),
        queues,
        ..MirrorEvent::new(Action::Send, wall)
    };
    event.wrap(message)
}

/// Appends to `copies` the events of a message for its queues on this node, or for the stream of its address.
pub(super) fn mirror_message(
    store: &mut Store,

    pages: &mut PageStore,
    hop: &Hop,
    copies: &mut Vec<Routed>,
    turn: &mut Turn<'_>,
) {
    let (message, chosen) = (&*hop.message, &hop.queues);
    let (address, from) = (hop.arrival.target.address, hop.arrival.from);
    if chosen.is_empty() && hop.history != InHistory::Stream || !store.is_mirrored_address(address)
    {
        return;
    }
    release_events(store, pages, turn);
    // Which of several anycast queues gets a message depends on the site.
    let reach = store.reach(address);
    let routing = |id: &QueueId| Some(store.queue(*id)?.routing());
    let is_exact = hop.is_exact
        || reach.len() > 1
            && reach
                .iter()
                .any(|it| routing(it) == Some(RoutingType::Anycast));
    let (name, origin) = (split_fqqn(&message.address).0, MirrorId::of(message));
    for index in 0..store.mirrors().sources.len() {
        let (watch, source) = (store.mirrors(), &store.mirrors().sources[index]);
        let is_copied_there = (watch.expiring.as_ref())
            .is_some_and(|it| source.backlog.is_none() && source.settings.selects(it));
        let is_from_there = origin.is_some_and(|it| Some(it.origin) == source.target.as_deref());
        if is_copied_there
            || is_from_there
            || !source.takes(store.state(), name, watch.via.as_deref())
        {
            continue;
        }
        let mut queues = SmallVec::<[&str; 1]>::new();
        // No backlog will bring a message that only a history has.
        if !chosen.is_empty() && (is_exact || source.backlog.is_some() || watch.expiring.is_some())
        {
            let all = chosen.logged.iter().chain(&chosen.volatile);
            let all = all.filter_map(|id| store.queue(*id));
            let sent = all.filter(|it| {
                store.is_mirrored(it) && source.has_passed(it.address_id(), message.id)
            });
            queues.extend(sent.map(|it| &**it.name()));
            if queues.is_empty() {
                continue;
            }
        }
        let (event, barrier) = (
            send_event(store, message, queues, turn.now.wall),
            source.barrier,
        );
        if let Some(routed) = Routed::moved(store, event, (source.queue, 0), turn) {
            from.into_iter().for_each(|it| store.wait_for(it, barrier));
            store.mirrors_mut().await_event(index, routed.message.id);
            copies.push(routed);
        }
    }
}

/// Announces the new addresses and queues, and passes on the staged events whose records are committed, in order.
pub(crate) fn release_events(store: &mut Store, pages: &mut PageStore, turn: &mut Turn<'_>) {
    while let Some((subject, via)) = store.mirrors_mut().created.pop_front() {
        for source in 0..store.mirrors().sources.len() {
            announce_binding(store, (source, via.as_deref()), subject, turn);
        }
    }
    while let Some(&(queue, id)) = store.mirrors().staged.front() {
        let of = store.queue(queue);
        let event = of
            .and_then(|it| it.entry(id))
            .map(|it| Arc::clone(&it.message));
        if of.is_some() && event.is_none() {
            return;
        }
        store.mirrors_mut().staged.pop_front();
        if let Some(event) = event {
            release_event(store, pages, queue, &event, turn);
        }
    }
}

/// Makes a staged event deliverable, or moves it to a page if the mirror's queue is paging.
fn release_event(
    store: &mut Store,

    pages: &mut PageStore,
    queue: QueueId,
    event: &Message,
    turn: &mut Turn<'_>,
) {
    let mut chosen = Chosen::default();
    store
        .queue(queue)
        .into_iter()
        .for_each(|it| chosen.add(it, event));
    let is_logged = !chosen.logged.is_empty();
    let paged = chosen.take_paged(store, turn);
    if paged.is_empty() {
        store.enqueue(None, queue, event.id, turn.storage.appended(), turn.now);
    } else {
        let (id, mut unit) = (MessageId(store.new_id(turn)), Unit::new());
        let mut routed = Routed::in_memory(
            Message {
                id,
                ..event.clone()
            },
            queue,
            true,
        );
        routed.logged.clear();
        routed.paged = paged;
        routed.records(&mut unit);
        match is_logged {
            true => unit.push(Record::Acknowledge {
                queue,
                message: event.id,
            }),
            false => drop(store.take_off(queue, event.id)),
        }
        store.commit(None, &unit, false, turn);
        routed.enqueue(store, pages, None, turn);
        if let Some(queue) = store.queue_mut(queue) {
            // It has only moved into a page.
            queue.uncount_added();
        }
    }
    let is_binding = !event.body.is_empty();
    if is_binding
        && let Some(source) = store
            .mirrors_mut()
            .sources
            .iter_mut()
            .find(|it| it.queue == queue)
    {
        source.barrier = turn.storage.appended();
    }
}
