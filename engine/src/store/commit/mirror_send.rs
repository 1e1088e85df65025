// SPDX-License-Identifier: Apache-2.0
//! The events that tell mirrors of placed messages.

use bytes::BytesMut;
use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, QueueId};
use hind_model::message::Message;
use hind_model::site::mirror::{
    Action, Addendum, Extension, MirrorEvent, MirrorId, Part, QueueHint, Rank, Traits,
};
use smallvec::SmallVec;

use super::mirror_command::release_events;
use super::placement::Placement;
use crate::settings::store_and_forward::is_store_and_forward;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::chosen::Named;
use crate::store::duplicate_id::{SeenId, is_duplicate};
use crate::store::mirrors::Source;
use crate::store::mirrors::history::Recording;
use crate::store::mirrors::sent_to::{SentTo, write_for_stored};
use crate::store::mirrors::subscriptions::{Completeness, KnownSubscriptions};
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// The most queues that an event names without need. Beyond it, the target finds them by the address.
const NAMED_MAX: usize = 1_000;
/// The most messages that routing sends ahead of a backlog.
const AHEAD_MAX: usize = 100_000;

/// What the events for a message depend on, beside its queues.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MirroredSend {
    pub address: AddressId,
    /// The queues were named, so they do not follow from the address.
    pub is_exact: bool,
    /// A producer has sent it to this node, which has checked its duplicate id.
    pub is_original: bool,
    /// The message is a divert's copy. Its original is the last undiverted message before it in the change.
    pub is_diverted: bool,
    /// The message is this site's own, although a mirror's event has caused it.
    pub is_missed_copy: bool,
    /// A history that is read as a stream gets the message.
    pub is_for_history: bool,
    pub traits: Traits,
}

impl MirroredSend {
    pub(super) fn moved(address: AddressId) -> Self {
        Self {
            address,
            is_exact: true,
            is_original: false,
            is_diverted: false,
            is_missed_copy: false,
            is_for_history: false,
            traits: Traits::UNRECORDED.with(Traits::DUPLICATE_ID, true),
        }
    }

    /// The traits of its events, if an event with the traits `arriving` has caused it.
    fn traits_after(self, arriving: Traits) -> Traits {
        let has_id = self.traits.has(Traits::DUPLICATE_ID) || arriving.has(Traits::DUPLICATE_ID);
        let is_repeated = arriving.has(Traits::REPEATED) || arriving.has(Traits::REPAIRED);
        self.traits
            .with(Traits::DUPLICATE_ID, has_id)
            .with(Traits::REPEATED, is_repeated)
            .with(Traits::MOVED, arriving.has(Traits::MOVED))
    }
}

/// The duplicate id of a message, or of the original of a divert's copy.
#[derive(Clone, Copy, Debug)]
struct OriginalId<'a> {
    seen: &'a SeenId,
    /// See [`MirroredSend::is_original`].
    is_accepted: bool,
    /// The target is not to cache it.
    is_withheld: bool,
}

/// The queues that a message is sent to.
#[derive(Clone, Copy, Debug)]
pub(crate) enum To<'a> {
    /// Those of its address.
    Address,
    Queues(&'a [QueueId]),
    /// None; it enters the history of its address.
    History,
}

/// The event of [`describe_send`] as a copy of its message, with its addendum.
pub(crate) fn wrap_send(
    store: &Store,
    source: &Source,
    message: &Message,
    event: &MirrorEvent<'_>,
    recording: Option<Recording>,
) -> Message {
    let mut addendum = addendum_of(store, source, message, recording);
    write_for_stored(store, source, message, &mut addendum);
    event.wrap_with(Addendum(&addendum), message)
}

fn addendum_of(
    store: &Store,
    source: &Source,
    message: &Message,
    recording: Option<Recording>,
) -> BytesMut {
    let mut addendum = BytesMut::new();
    // A store with a rank has format level 5, and the link leaves the addendum out for an older target.
    if let Some(rank) = Rank::of(&message.properties) {
        Part::LastValue.write(&rank.bytes(), &mut addendum);
    }
    if let Some(recording) = recording {
        recording.write(&mut addendum);
    }
    store.write_claim(source, message, &mut addendum);
    addendum
}

/// A mirror's event for a message that has its id. `extension` is without hints.
pub(crate) fn send_event(
    store: &Store,
    source: &Source,
    message: &Message,
    to: To<'_>,
    extension: Option<Extension<'_>>,
    via: Option<&str>,
    wall: WallTime,
) -> Message {
    wrap_send(
        store,
        source,
        message,
        &describe_send(store, source, message, to, extension, via, wall),
        None,
    )
}

/// [`send_event`] before it is wrapped, for a caller that adds an addendum.
pub(crate) fn describe_send<'a>(
    store: &'a Store,
    source: &Source,
    message: &'a Message,
    to: To<'_>,
    extension: Option<Extension<'_>>,
    via: Option<&'a str>,
    wall: WallTime,
) -> MirrorEvent<'a> {
    let identity = MirrorId::of(message);
    let mut event = MirrorEvent {
        origin: identity.map_or("", |it| it.origin),
        id: identity.map_or(message.id.0, |it| it.id),
        via: via.unwrap_or_default(),
        extension: extension.map(|it| Extension {
            traits: it.traits,
            number: it.number,
            ..Extension::default()
        }),
        ..MirrorEvent::new(Action::Send, wall.stamp())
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
    event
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

/// Appends the events for the messages of a change. They precede those of its removals, so that a target which gets only a part
/// of the change lacks no message.
#[inline(never)]
pub(super) fn add_events(
    store: &mut Store,
    placements: &mut SmallVec<[Placement; 1]>,
    cause: &Cause<'_>,
    turn: &mut Turn<'_>,
) {
    let mut events = SmallVec::new();
    let mut original = None;
    // A target that knew the duplicate id would discard the producer's repetition, although it can lack what another node was to mirror.
    let withholds_ids = placements.iter().any(|it| it.duplicate.is_some())
        && placements.iter().any(|it| is_for_other_node(store, it));
    for placement in placements.iter() {
        if let Some(send) = placement.mirrored.filter(|it| !it.is_diverted) {
            original = placement.duplicate.as_ref().map(|seen| OriginalId {
                seen,
                is_accepted: send.is_original,
                is_withheld: withholds_ids,
            });
        }
        if let Some(send) = placement.mirrored
            && (send.is_for_history
                || !placement.queues.is_empty()
                || placement.known_subscriptions.is_some())
            && store.is_mirrored_address(send.address)
        {
            release_events(store, turn);
            let cause = if send.is_missed_copy {
                &Cause::default()
            } else {
                cause
            };
            mirror_message(store, placement, (send, original), cause, &mut events, turn);
        }
    }
    placements.append(&mut events);
}

fn is_for_other_node(store: &Store, placement: &Placement) -> bool {
    let mut queues = placement.queues.iter().filter_map(|id| store.queue(id));
    queues.any(|it| is_store_and_forward(store.settings(), it.name()))
}

/// Appends the events of a message for its queues on this node and for its history.
fn mirror_message(
    store: &mut Store,
    placement: &Placement,
    (send, original): (MirroredSend, Option<OriginalId<'_>>),
    cause: &Cause<'_>,
    events: &mut SmallVec<[Placement; 1]>,
    turn: &mut Turn<'_>,
) {
    let message = &*placement.message;
    let name = split_fqqn(&message.address).0;
    // Which of several anycast queues gets a message depends on the site.
    let reach = store.addresses_mut().matching_queues(send.address);
    let routing = |id: &QueueId| Some(store.queue(*id)?.routing());
    let is_exact = send.is_exact
        || cause.expired_at.is_some()
        || reach.len() > 1
            && reach
                .iter()
                .any(|it| routing(it) == Some(RoutingType::Anycast));
    let mut traits = send.traits_after(cause.traits);
    if original.is_some_and(|it| it.is_withheld) {
        traits = traits.without(Traits::DUPLICATE_ID);
    }
    for index in 0..store.mirrors().sources.len() {
        let source = &store.mirrors().sources[index];
        let is_copied_there = cause
            .expired_at
            .is_some_and(|it| source.backlog.is_none() && source.settings.selects(it));
        let is_from_there =
            MirrorId::of(message).is_some_and(|it| Some(it.origin) == source.target.as_deref());
        let is_needless = traits.has(Traits::MOVED) && !source.is_extended;
        if is_copied_there
            || is_from_there
            || is_needless
            || !source.takes(store.state(), name, cause.via)
        {
            continue;
        }
        let (queues, has_queues) = queues_to_mirror(store, index, placement);
        let mut known = known_subscriptions(store, index, placement);
        if let Some(known) = known.take_if(|_| queues.is_empty()) {
            let event = unrouted_event(store, index, message, &known, traits, turn);
            events.extend(place_event(store, index, event, cause, turn));
        }
        if placement.queues.is_empty() && !send.is_for_history {
            continue;
        }
        if let Some(OriginalId { seen, .. }) = original.filter(|it| it.is_accepted) {
            store.add_claim(index, &seen.record, message.id.0, &queues, turn);
        }
        let number = if traits.has(Traits::REPEATED) || traits.has(Traits::MOVED) {
            store.new_id(turn)
        } else {
            0
        };
        let source = &store.mirrors().sources[index];
        let is_named = is_exact
            || known.is_some()
            || source.backlog.is_some()
            || source.settings.queue_creation && queues.len() <= NAMED_MAX;
        let to = match queues.is_empty() {
            false if is_named => To::Queues(&queues),
            false => To::Address,
            // The backlog will bring it.
            true if has_queues => continue,
            true if send.is_for_history => To::History,
            // The target may have queues of its own.
            true if !is_named => To::Address,
            true => continue,
        };
        let extension = source
            .extension(traits)
            .map(|it| Extension { number, ..it });
        let mut addendum = addendum_of(
            store,
            source,
            message,
            recording(store, source, placement, send),
        );
        known.iter().for_each(|it| it.write(&mut addendum));
        if let Some(original) = original.filter(|it| !it.is_withheld) {
            SentTo::from(original.seen).write(source, message, &mut addendum);
        }
        let event = describe_send(
            store,
            source,
            message,
            to,
            extension,
            cause.via,
            turn.wall(),
        )
        .wrap_with(Addendum(&addendum), message);
        events.extend(place_event(store, index, event, cause, turn));
    }
}

/// Puts an event on a mirror's queue, and makes its client wait as that mirror requires.
fn place_event(
    store: &mut Store,
    index: usize,
    event: Message,
    cause: &Cause<'_>,
    turn: &mut Turn<'_>,
) -> Option<Placement> {
    let Source { queue, barrier, .. } = store.mirrors().sources[index];
    let event = Placement::moved(store, event, queue, 0, turn)?;
    if let Some(client) = cause.client {
        store.wait_for(client, barrier);
    }
    store.await_event(cause, index, event.message.id, turn.now.monotonic);
    Some(event)
}

/// `None` unless a mirror's target is to give the message to further subscriptions.
fn known_subscriptions(
    store: &Store,
    index: usize,
    placement: &Placement,
) -> Option<KnownSubscriptions> {
    let (names, source) = (
        placement.known_subscriptions.as_ref()?,
        &store.mirrors().sources[index],
    );
    (source.completeness > Completeness::Complete && source.is_extended).then(|| {
        KnownSubscriptions {
            has_lost_data: source.completeness == Completeness::Lost,
            received: source.complete_until,
            names: names.to_vec(),
        }
    })
}

/// The event for a publication that reaches no mirrored queue of this node.
fn unrouted_event(
    store: &mut Store,
    index: usize,
    message: &Message,
    known: &KnownSubscriptions,
    traits: Traits,
    turn: &mut Turn<'_>,
) -> Message {
    let (id, source, mut addendum) = (
        store.new_id(turn),
        &store.mirrors().sources[index],
        BytesMut::new(),
    );
    known.write(&mut addendum);
    let event = MirrorEvent {
        origin: "",
        id,
        ..describe_send(
            store,
            source,
            message,
            To::History,
            source.extension(traits),
            None,
            turn.wall(),
        )
    };
    event.wrap_with(Addendum(&addendum), message)
}

/// What lets a target keep the order of a stream. With `sync` it must store the message at once, whatever it lacks.
fn recording(
    store: &Store,
    source: &Source,
    placement: &Placement,
    send: MirroredSend,
) -> Option<Recording> {
    let at = placement.history.as_deref().filter(|_| {
        send.is_for_history && source.has_addenda && !source.is_sync && !source.lacks_lock
    })?;
    Some(Recording::New {
        first: store.histories().get(at.history)?.bounds().first,
        offset: at.offset,
    })
}

/// The queues of a message that a mirror is to be told of now, and whether it has any that are mirrored.
fn queues_to_mirror(store: &mut Store, index: usize, placement: &Placement) -> (Named, bool) {
    let (source, id) = (&store.mirrors().sources[index], placement.message.id);
    let (mut passed, mut ahead) = (Named::new(), Named::new());
    for queue in placement.queues.iter().filter_map(|id| store.queue(id)) {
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
