// SPDX-License-Identifier: Apache-2.0
//! The queues that the Core client creates and deletes, subscription queues included.

use hind_core::codec::packet::queue::{
    CreateQueue, CreateSharedQueue, DeleteQueue, QueueDetails, QueueOptions,
};
use hind_core::codec::{Form, Packet};

use super::client::Client;
use super::session::{Expected, SessionKind};
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::{Kind, PlaceId, TOPIC};

/// Durable subscriptions that any client may share.
const SHARED: [&str; 2] = ["team.first", "team.second"];

impl Client {
    /// Chooses a subscription to the topic: shared, durable or temporary.
    pub(super) fn subscription(&self, cx: &mut Context<'_>) -> PlaceId {
        let name = match cx.random.below(10) {
            0..5 => cx.random.pick(&SHARED).to_owned(),
            5..8 => format!("core{}.own", self.number),
            _ => {
                let name = "temporary".to_owned();
                return cx.model.new_place(name, TOPIC, Kind::Temporary);
            }
        };
        let existing = cx.model.place_named(&name);
        existing
            .filter(|place| !cx.model.places[place.0].deleted)
            .unwrap_or_else(|| cx.model.new_place(name, TOPIC, Kind::Durable))
    }

    /// Whether the place is an unshared durable subscription with exactly one consumer of this client.
    pub(super) fn may_delete(&self, place: PlaceId, cx: &Context<'_>) -> bool {
        let of = &cx.model.places[place.0];
        let consumers = self.sessions.iter().flat_map(|it| it.consumers.values());
        let on = |id: usize| cx.model.subscriptions[id].place == place;
        let count = consumers.filter(|it| on(it.id.0)).count();
        of.kind == Kind::Durable && !SHARED.contains(&&*of.name) && count == 1
    }

    /// Creates the queue if it is missing, as JMS clients do before they consume.
    pub(super) fn create_queue(
        &mut self,
        session_kind: SessionKind,
        place: PlaceId,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        let name = queue_name(place, cx);
        let of = &cx.model.places[place.0];
        let kind = of.kind;
        if SHARED.contains(&&*name) {
            cx.counters.hit("core_out.subscribe_shared");
            let create = CreateSharedQueue {
                address: of.address.into(),
                name: name.as_str().into(),
                filter: None,
                durable: true,
                routing_type: Form(Some(0)),
                requires_response: false,
                details: Form(None),
            };
            return self.packet(session_kind, &Packet::CreateSharedQueue(Box::new(create)));
        }
        match kind {
            Kind::Queue => {}
            Kind::Durable => cx.counters.hit("core_out.subscribe_durable"),
            Kind::Temporary => cx.counters.hit("core_out.subscribe_temporary"),
        }
        let create = CreateQueue {
            address: of.address.into(),
            name: name.as_str().into(),
            filter: None,
            durable: kind != Kind::Temporary,
            temporary: kind == Kind::Temporary,
            requires_response: false,
            details: Form(Some(Box::new(QueueDetails {
                auto_created: kind == Kind::Queue,
                routing_type: i8::from(kind == Kind::Queue),
                consumers_max: -1,
                purge_on_no_consumers: false,
                options: QueueOptions::default(),
            }))),
        };
        self.packet(session_kind, &Packet::CreateQueue(Box::new(create)))
    }

    /// Ends a durable subscription, whose consumer has just been closed.
    pub(super) fn delete_queue(
        &mut self,
        session_kind: SessionKind,
        place: PlaceId,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        cx.counters.hit("core_out.delete_queue");
        let name = queue_name(place, cx);
        let expected = (None, Expected::Deleted);
        self.session_mut(session_kind).expected.push_back(expected);
        let name = name.as_str().into();
        self.packet(session_kind, &Packet::DeleteQueue(DeleteQueue { name }))
    }
}

/// The name of a place's queue.
pub(super) fn queue_name(place: PlaceId, cx: &Context<'_>) -> String {
    let of = &cx.model.places[place.0];
    match of.kind {
        Kind::Temporary => format!("temporary.{}", place.0),
        Kind::Queue | Kind::Durable => of.name.clone(),
    }
}
