// SPDX-License-Identifier: Apache-2.0
//! The events that tell mirrors of addresses and queues.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::json::Json;
use hind_model::site::mirror::{Action, MirrorEvent};

use super::queue_json::to_json;
use crate::storage::record::AddressRecord;
use crate::store::Store;
use crate::store::facts::Subject;
use crate::store::mirrors::stage_event;
use crate::turn::{Turn, Unit};

/// Leaves out what holds only at this site. Artemis would take the id for its own queue, and delete a queue that its
/// configuration lacks.
fn queue_json(mut queue: Json) -> String {
    if let Json::Object(members) = &mut queue {
        members.retain(|(name, _)| name != "id" && name != "configuration-managed");
    }
    queue.to_string()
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
                (source, via.as_deref()),
                (subject, false),
                unit,
                turn,
            );
        }
    }
}

/// Gives one mirror the event that creates an address or a queue.
pub(crate) fn announce_binding(
    store: &mut Store,
    to: (usize, Option<&str>),
    subject: Subject,
    turn: &mut Turn<'_>,
) {
    if store.mirrors().sources[to.0].settings.queue_creation {
        let mut unit = Unit::new();
        stage_binding(store, to, (subject, true), &mut unit, turn);
        store.commit(None, &unit, false, turn);
    }
}

fn stage_binding(
    store: &mut Store,
    (source, via): (usize, Option<&str>),
    (subject, is_created): (Subject, bool),
    unit: &mut Unit,
    turn: &mut Turn<'_>,
) {
    let state = store.state();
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
        store.spend(crate::work::BINDING);
        let event = MirrorEvent {
            id: store.new_id(turn),
            via: via.unwrap_or_default(),
            queues: queue.as_deref().into_iter().collect(),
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
