// SPDX-License-Identifier: Apache-2.0
//! The commands on a mirror's queue: those about addresses and queues, and the staging that keeps all commands in order.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{MessageId, QueueId};
use hind_model::json::Json;
use hind_model::message::Message;
use hind_model::site::mirror::{Action, Addendum, Extension, MirrorEvent, Traits};

use super::mirror_transaction::numbered;
use super::placement::Placement;
use crate::journal::record::sites::Deleted;
use crate::journal::record::{AddressRecord, MessageRecord, Record, Route};
use crate::queue::Queue;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::facts::Subject;
use crate::store::mirrors::tombstones::seen_addendum;
use crate::store::mirrors::{Announcement, highest_received};
use crate::store::paged::page_for;
use crate::store::queue_json::{is_auto_delete, to_json};
use crate::store::state::State;
use crate::turn::{Turn, Unit};

/// Leaves out what holds only at this site. Artemis would take the id for its own queue, and delete a queue that its
/// configuration lacks.
fn queue_json(mut queue: Json) -> String {
    if let Json::Object(members) = &mut queue {
        members.retain(|(name, _)| name != "id" && name != "configuration-managed");
    }
    queue.to_string()
}

/// A checksum of what a queue has in common with its copies at other sites.
pub(crate) fn definition(state: &State, queue: &Queue) -> u32 {
    let mut json = to_json(state, queue, true, false);
    if let Json::Object(members) = &mut json {
        members.retain(|(name, _)| name != "auto-created");
    }
    crc32c::crc32c(queue_json(json).as_bytes())
}

/// An address as Artemis's `AddressInfo`.
fn address_json(address: &AddressRecord) -> Json {
    let types = [(address.multicast, 0), (address.anycast, 1)];
    let types = types
        .into_iter()
        .filter(|it| it.0)
        .map(|it| Json::Number(it.1));
    Json::object([
        ("name", (&address.name).into()),
        ("auto-created", address.auto_created.into()),
        ("temporary", false.into()),
        ("internal", false.into()),
        ("routingTypes", Json::List(types.collect())),
    ])
}

/// Adds to `unit` the events for an address or a queue that is about to be deleted.
pub(super) fn mirror_deletion(
    store: &mut Store,
    subject: Subject,
    via: Option<&str>,
    unit: &mut Unit,
    turn: &mut Turn<'_>,
) {
    let deleted = match subject {
        Subject::Queue(id) => store
            .queue(id)
            .filter(|it| it.is_durable() && store.is_mirrored(it) && !is_transient(store, it))
            .map(|it| (Deleted::Queue, it.name(), it.address_name())),
        Subject::Address(id) => store
            .address(id)
            .filter(|it| !it.record.auto_created && store.mirrors_concern(it))
            .map(|it| (Deleted::Address, &it.record.name, &it.record.name)),
    };
    if let Some((of, name, address)) = deleted {
        store.add_tombstone(of, Arc::clone(name), Arc::clone(address), unit, turn);
    }
    for source in 0..store.mirrors().sources.len() {
        if store.mirrors().sources[source].settings.queue_removal {
            stage_binding(
                store,
                source,
                via,
                subject,
                BindingEvent::Deleted,
                unit,
                turn,
            );
        }
    }
}

/// Whether a queue comes and goes with its messages. If a restored site brings it back, auto-deletion takes it again. Tombstones of
/// such queues would only displace the others.
fn is_transient(store: &Store, queue: &Queue) -> bool {
    queue.record().auto_created
        && queue.routing() == RoutingType::Anycast
        && is_auto_delete(store.state(), queue)
        && store.message_count(queue.id()) == 0
}

/// Gives one mirror the event that creates an address or a queue, or changes a queue.
pub(crate) fn announce_binding(
    store: &mut Store,
    index: usize,
    announcement: &Announcement,
    turn: &mut Turn<'_>,
) {
    let source = &store.mirrors().sources[index];
    if source.settings.queue_creation && (source.is_extended || !announcement.is_change) {
        let change = if announcement.is_change {
            BindingEvent::Changed
        } else {
            BindingEvent::Created
        };
        let mut unit = Unit::new();
        stage_binding(
            store,
            index,
            announcement.via.as_deref(),
            announcement.subject,
            change,
            &mut unit,
            turn,
        );
        store.append(&Cause::default(), &unit, false, turn);
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum BindingEvent {
    Created,
    Changed,
    Deleted,
}

/// The action, the address, the queue and the body of a command.
type Description = (Action, Arc<str>, Option<Arc<str>>, String);

/// `None` if mirrors do not concern the subject.
fn describe(store: &Store, subject: Subject, is_created: bool) -> Option<Description> {
    let state = store.state();
    Some(match subject {
        Subject::Address(id)
            if let Some(it) = state.addresses().get(id)
                && store.is_mirrored_address(id) =>
        {
            let action = if is_created {
                Action::AddAddress
            } else {
                Action::DeleteAddress
            };
            (
                action,
                Arc::clone(&it.record.name),
                None,
                address_json(&it.record).to_string(),
            )
        }
        Subject::Queue(id)
            if let Some(it) = state.queues().get(id)
                && store.is_mirrored(it) =>
        {
            let (action, body) = match is_created {
                true => (
                    Action::CreateQueue,
                    queue_json(to_json(state, it, true, false)),
                ),
                false => (Action::DeleteQueue, it.name().to_string()),
            };
            (
                action,
                Arc::clone(it.address_name()),
                Some(Arc::clone(it.name())),
                body,
            )
        }
        _ => return None,
    })
}

fn stage_binding(
    store: &mut Store,
    source: usize,
    via: Option<&str>,
    subject: Subject,
    change: BindingEvent,
    unit: &mut Unit,
    turn: &mut Turn<'_>,
) {
    let (state, is_created) = (store.state(), change != BindingEvent::Deleted);
    let Some((action, address, queue, body)) = describe(store, subject, is_created) else {
        return;
    };
    let mirror = &store.mirrors().sources[source];
    let is_taken = match is_created {
        true => mirror.takes_creation(state, &address, via),
        false => mirror.takes(state, &address, via),
    };
    if is_taken {
        let addendum =
            (action == Action::DeleteQueue).then(|| seen_addendum(mirror, &store.seen()));
        let is_empty =
            !is_created && matches!(subject, Subject::Queue(id) if store.message_count(id) == 0);
        let extension = mirror.extension(
            Traits::default()
                .with(Traits::CHANGED, change == BindingEvent::Changed)
                .with(Traits::EMPTY, is_empty),
        );
        let received = mirror
            .target
            .as_deref()
            .filter(|_| action == Action::DeleteQueue)
            .and_then(|it| highest_received(state, it));
        let extension = extension.map(|it| Extension {
            number: received.unwrap_or(0),
            ..it
        });

        store.spend(crate::work::BINDING);
        let event = MirrorEvent {
            addendum: Addendum(addendum.as_deref().unwrap_or_default()),
            id: store.new_id(turn),
            via: via.unwrap_or_default(),
            queues: queue.as_deref().into_iter().collect(),
            extension,
            ..MirrorEvent::new(action, turn.wall().stamp())
        };
        stage_event(
            store,
            source,
            event.command(&address, Bytes::from(body)),
            unit,
            turn,
        );
    }
}

/// Gives one mirror a command that accompanies no change.
pub(crate) fn send_command(
    store: &mut Store,
    source: usize,
    command: Message,
    turn: &mut Turn<'_>,
) {
    let mut unit = Unit::new();
    stage_event(store, source, command, &mut unit, turn);
    store.append(&Cause::default(), &unit, false, turn);
}

/// Puts a command on a mirror's queue, with a record in `unit` if it is journalled. The command is held there until
/// [`release_events`].
pub(super) fn stage_event(
    store: &mut Store,
    source: usize,
    command: Message,
    unit: &mut Unit,
    turn: &mut Turn<'_>,
) -> Option<MessageId> {
    let mut command = numbered(store, source, &command, turn).unwrap_or(command);
    let (queue, id) = (
        store.mirrors.sources[source].queue,
        MessageId(store.new_id(turn)),
    );
    command.id = id;
    let message = Arc::new(command);
    match store.state.queues.get(queue)?.logs(&message) {
        true => unit.push(Record::Message(MessageRecord {
            message,
            routes: [Route {
                queue,
                count: 0,
                scheduled: 0,
            }]
            .into(),
        })),
        false => store.state.put_on(queue, &message, 0, 0),
    }
    debug_assert!(
        store.mirrors.staged.back().is_none_or(|last| last.1 < id),
        "events are released in the order of their ids"
    );
    store.mirrors.staged.push_back((queue, id));
    Some(id)
}

/// Announces the new addresses and queues, and passes on the staged events in order.
pub(crate) fn release_events(store: &mut Store, turn: &mut Turn<'_>) {
    while let Some(announcement) = store.mirrors.created.pop_front() {
        for source in 0..store.mirrors.sources.len() {
            announce_binding(store, source, &announcement, turn);
        }
    }
    release_staged(store, turn);
}

/// Passes on the staged events in order.
pub(super) fn release_staged(store: &mut Store, turn: &mut Turn<'_>) {
    while let Some((queue, id)) = store.mirrors.staged.pop_front() {
        release_event(store, queue, id, turn);
    }
}

/// Makes a staged event deliverable, or moves it to a page if the mirror's queue is paging.
fn release_event(store: &mut Store, queue: QueueId, id: MessageId, turn: &mut Turn<'_>) {
    let Some((of, entry)) = store.queue(queue).and_then(|it| Some((it, it.entry(id)?))) else {
        return;
    };
    let (event, address, is_logged) = (
        Arc::clone(&entry.message),
        of.address_id(),
        of.logs(&entry.message),
    );
    if let Some(place) = page_for(store, address, false, turn) {
        let (mut copy, mut unit) = (
            Placement::onto(store, Message::clone(&event), &[queue], turn),
            Unit::new(),
        );
        copy.page(store.queues(), address, place);
        copy.add_records(&mut unit);
        match is_logged {
            true => unit.push(Record::Acknowledge { queue, message: id }),
            false => drop(store.state.take_off(queue, id)),
        }
        store.append(&Cause::default(), &unit, false, turn);
        copy.enqueue(store, None, turn);
        if let Some(queue) = store.queue_mut(queue) {
            // The event has only moved into a page.
            queue.uncount_added();
        }
    } else {
        store.enqueue(None, queue, id, turn.storage.appended(), turn.now);
    }
    let is_binding = !event.body.is_empty() && event.durable;
    if is_binding
        && let Some(source) = store
            .mirrors
            .sources
            .iter_mut()
            .find(|it| it.queue == queue)
    {
        source.barrier = turn.storage.appended();
    }
}
