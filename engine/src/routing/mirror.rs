// SPDX-License-Identifier: Apache-2.0
//! The events that routing gives to mirrors.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{ConnectionId, MessageId, QueueId};
use hind_model::message::Message;
use hind_model::site::mirror::{Action, Extension, MirrorEvent, MirrorId, QueueHint, Traits};

use super::named::Named;
use super::origin::{Origin, Recorded};
use super::plan::{Arrival, Hop, InHistory, is_read_as_stream};
use crate::bindings::mirror::announce_binding;
use crate::clients::Clients;
use crate::clients::session::role::Role;
use crate::journal::record::Record;
use crate::paging::PageStore;
use crate::routed::{Chosen, Routed, is_duplicate};
use crate::store::Store;
use crate::store::mirrors::Source;
use crate::turn::{Turn, Unit};

/// The most queues that an event names without need. Beyond it, the target finds them by the address.
const NAMED_MAX: usize = 1_000;
/// The most messages that routing sends ahead of a backlog.
const AHEAD_MAX: usize = 100_000;

/// The queues that a message is sent to.
#[derive(Clone, Copy, Debug)]
pub(crate) enum To<'a> {
    /// Those of its address.
    Address,
    Queues(&'a [QueueId]),
    /// None; it enters the history of its address.
    History,
}

/// A mirror's event for a message that has its id. `extension` is without hints.
pub(crate) fn send_event(
    store: &Store,
    source: &Source,
    message: &Message,
    to: To<'_>,
    extension: Option<Extension<'_>>,
    wall: u64,
) -> Message {
    let identity = MirrorId::of(message);
    let mut event = MirrorEvent {
        origin: identity.map_or("", |it| it.origin),
        id: identity.map_or(message.id.0, |it| it.id),
        via: store.mirrors().via.as_deref().unwrap_or_default(),
        extension: extension.map(|it| Extension {
            traits: it.traits,
            number: it.number,
            ..Extension::default()
        }),
        ..MirrorEvent::new(Action::Send, wall)
    };
    match to {
        To::Address => {}
        To::History => event.queues.extend(source.is_extended.then_some("")),
        To::Queues(ids) => {
            for queue in ids.iter().filter_map(|id| store.queue(*id)) {
                event.queues.push(queue.name());
                if let Some(extension) = event
                    .extension
                    .as_mut()
                    .filter(|_| source.settings.queue_creation)
                {
                    let address = &**queue.address_name();
                    extension.hints.push(QueueHint {
                        address: if address == split_fqqn(&message.address).0 {
                            ""
                        } else {
                            address
                        },
                        is_anycast: queue.routing() == RoutingType::Anycast,
                        is_durable: queue.is_durable(),
                    });
                }
            }
        }
    }
    event.wrap(message)
}

/// The extension of an event for a message that has waited on its queues, so that the source may have sent it before.
pub(crate) fn repetition<'a>(
    store: &mut Store,
    index: usize,
    message: &Message,
    traits: Traits,
    turn: &mut Turn<'_>,
) -> Option<Extension<'a>> {
    let traits = traits.with(Traits::DUPLICATE_ID, is_duplicate(store.state(), message));
    let extension = store.mirrors().sources[index].extension(traits)?;
    Some(Extension {
        number: store.new_id(turn),
        ..extension
    })
}

/// Appends to `copies` the events of a message for its queues on this node and for its history. `is_recorded`: that has it.
pub(super) fn mirror_message(
    store: &mut Store,
    pages: &mut PageStore,
    hop: &Hop,
    is_recorded: bool,
    copies: &mut Vec<Routed>,
    turn: &mut Turn<'_>,
) {
    let (
        message,
        Arrival {
            target,
            from,
            origin,
            ..
        },
    ) = (&*hop.message, hop.arrival);
    let name = split_fqqn(&message.address).0;
    let is_for_history =
        hop.history == InHistory::Stream || is_recorded && is_read_as_stream(store, name);
    if hop.queues.is_empty() && !is_for_history || !store.is_mirrored_address(target.address) {
        return;
    }
    release_events(store, pages, turn);
    // Which of several anycast queues gets a message depends on the site.
    let reach = store.reach(target.address);
    let routing = |id: &QueueId| Some(store.queue(*id)?.routing());
    let is_exact = hop.is_exact
        || store.mirrors().expiring.is_some()
        || reach.len() > 1
            && reach
                .iter()
                .any(|it| routing(it) == Some(RoutingType::Anycast));
    let arriving = store.mirrors().arriving;
    let is_repeated = arriving.has(Traits::REPEATED) || arriving.has(Traits::REPAIRED);
    let traits = Traits::default()
        .with(Traits::UNRECORDED, origin.recorded() == Recorded::Never)
        .with(
            Traits::DUPLICATE_ID,
            origin.leaves_duplicate_id() || arriving.has(Traits::DUPLICATE_ID),
        )
        .with(Traits::REPEATED, is_repeated)
        .with(Traits::MOVED, arriving.has(Traits::MOVED));
    for index in 0..store.mirrors().sources.len() {
        let (watch, source) = (store.mirrors(), &store.mirrors().sources[index]);
        let is_copied_there = (watch.expiring.as_ref())
            .is_some_and(|it| source.backlog.is_none() && source.settings.selects(it));
        let is_from_there =
            MirrorId::of(message).is_some_and(|it| Some(it.origin) == source.target.as_deref());
        let is_needless = traits.has(Traits::MOVED) && !source.is_extended;
        if is_copied_there
            || is_from_there
            || is_needless
            || !source.takes(store.state(), name, watch.via.as_deref())
        {
            continue;
        }
        let (queues, has_queues) = queues_to_mirror(store, index, hop);
        let number = if is_repeated || traits.has(Traits::MOVED) {
            store.new_id(turn)
        } else {
            0
        };
        let source = &store.mirrors().sources[index];
        let is_named = is_exact
            || source.backlog.is_some()
            || source.settings.queue_creation && queues.len() <= NAMED_MAX;
        let to = match queues.is_empty() {
            false if is_named => To::Queues(&queues),
            false => To::Address,
            // The backlog will bring it.
            true if has_queues => continue,
            true if is_for_history => To::History,
            // The target may have queues of its own.
            true if !is_named => To::Address,
            true => continue,
        };
        let extension = source
            .extension(traits)
            .map(|it| Extension { number, ..it });
        let (event, barrier) = (
            send_event(store, source, message, to, extension, turn.now.wall),
            source.barrier,
        );
        if let Some(routed) = Routed::moved(store, event, source.queue, 0, turn) {
            from.into_iter().for_each(|it| store.wait_for(it, barrier));
            store.mirrors_mut().await_event(index, routed.message.id);
            copies.push(routed);
        }
    }
}

/// Adds the events for a message that the broker has moved onto one queue of this node without a plan.
pub(crate) fn mirror_moved(
    store: &mut Store,
    pages: &mut PageStore,
    routed: &mut Routed,
    queue: QueueId,
    turn: &mut Turn<'_>,
) {
    let Some(queue) = store.queue(queue).filter(|_| store.mirrors().is_on()) else {
        return;
    };
    let hop = Hop::onto(queue, Arc::clone(&routed.message), Origin::Node);
    mirror_message(store, pages, &hop, false, &mut routed.diverted, turn);
}

/// The queues of a message that a mirror is to be told of now, and whether it has any that are mirrored.
fn queues_to_mirror(store: &mut Store, index: usize, hop: &Hop) -> (Named, bool) {
    let (source, id) = (&store.mirrors().sources[index], hop.message.id);
    let (mut passed, mut ahead) = (Named::new(), Named::new());
    for queue in hop
        .queues
        .logged
        .iter()
        .chain(&hop.queues.volatile)
        .filter_map(|id| store.queue(*id))
    {
        if store.is_mirrored(queue) && source.settings.selects(queue.address_name()) {
            match source.has_passed(queue, id) {
                true => passed.push(queue.id()),
                false => ahead.push(queue.id()),
            }
        }
    }
    let has_queues = !passed.is_empty() || !ahead.is_empty();
    if !passed.is_empty() && !ahead.is_empty() && source.sent_ahead.len() < AHEAD_MAX {
        store.mirrors_mut().sources[index]
            .sent_ahead
            .extend(ahead.iter().map(|queue| (*queue, id)));
        passed.extend(ahead);
    }
    (passed, has_queues)
}

/// Makes the producer of a durable message wait until another node has this copy, if a synchronous mirror takes its address.
pub(super) fn await_forwarded(
    store: &mut Store,
    clients: &mut Clients,
    from: ConnectionId,
    copy: &Routed,
    turn: &Turn<'_>,
) {
    let (watch, address) = (store.mirrors(), split_fqqn(&copy.message.address).0);
    let is_sync = watch
        .sources
        .iter()
        .any(|it| it.is_sync && it.settings.selects(address));
    // Nodes could wait for each other in a ring, and the connection of a mirror could not attach its link again.
    let may_wait = clients.role(from) != Role::Node
        && watch.sources.iter().all(|it| it.connection != Some(from));
    let mut queues = copy
        .logged
        .iter()
        .chain(copy.paged.iter().flat_map(|it| &it.logged));
    if let Some(queue) = queues
        .next()
        .filter(|_| is_sync && may_wait && copy.scheduled <= turn.now.wall)
        && store
            .mirrors_mut()
            .in_transit
            .add((*queue, copy.message.id), from, turn.now.monotonic)
    {
        clients.begin_job(Some(from));
    }
}

/// Announces the new addresses and queues, and passes on the staged events whose records are committed, in order.
pub(crate) fn release_events(store: &mut Store, pages: &mut PageStore, turn: &mut Turn<'_>) {
    while let Some(announcement) = store.mirrors_mut().created.pop_front() {
        for source in 0..store.mirrors().sources.len() {
            announce_binding(store, source, &announcement, turn);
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
        store.write(None, &unit, false, turn);
        routed.enqueue(store, pages, None, turn);
        if let Some(queue) = store.queue_mut(queue) {
            // It has only moved into a page.
            queue.uncount_added();
        }
    }
    let is_binding = !event.body.is_empty() && event.durable;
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
