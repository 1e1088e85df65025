// SPDX-License-Identifier: Apache-2.0
//! The events that tell mirrors of addresses and queues.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::json::Json;
use hind_model::site::mirror::{Action, Extension, MirrorEvent, Traits};

use super::queue_json::to_json;
use crate::journal::record::AddressRecord;
use crate::queue::Queue;
use crate::store::Store;
use crate::store::facts::Subject;
use crate::store::mirrors::{Announcement, highest_received, stage_event};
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
pub(crate) fn mirror_deletion(
    store: &mut Store,
    subject: Subject,
    unit: &mut Unit,
    turn: &mut Turn<'_>,
) {
    let via = store.mirrors().via.clone();
    for source in 0..store.mirrors().sources.len() {
        if store.mirrors().sources[source].settings.queue_removal {
            stage_binding(
                store,
                source,
                via.as_deref(),
                subject,
                Change::Deleted,
                unit,
                turn,
            );
        }
    }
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
            Change::Changed
        } else {
            Change::Created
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
        store.write(None, &unit, false, turn);
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    Created,
    Changed,
    Deleted,
}

fn stage_binding(
    store: &mut Store,
    source: usize,
    via: Option<&str>,
    subject: Subject,
    change: Change,
    unit: &mut Unit,
    turn: &mut Turn<'_>,
) {
    let (state, is_created) = (store.state(), change != Change::Deleted);
    let (action, address, queue, body) = match subject {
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
        _ => return,
    };
    let mirror = &store.mirrors().sources[source];
    let is_taken = match is_created {
        true => mirror.takes_creation(state, &address, via),
        false => mirror.takes(state, &address, via),
    };
    if is_taken {
        let is_empty =
            !is_created && matches!(subject, Subject::Queue(id) if store.message_count(id) == 0);
        let extension = mirror.extension(
            Traits::default()
                .with(Traits::CHANGED, change == Change::Changed)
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
            id: store.new_id(turn),
            via: via.unwrap_or_default(),
            queues: queue.as_deref().into_iter().collect(),
            extension,
            ..MirrorEvent::new(action, turn.now.wall)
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
