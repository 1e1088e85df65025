// SPDX-License-Identifier: Apache-2.0
//! Tells the model which messages a damaged page or large-message file held.

use bytes::Bytes;
use hind_engine::journal::file::is_history;
use hind_engine::journal::page::Entries;
use hind_engine::journal::record::LastAddress;
use hind_model::message::Body;

use super::World;
use crate::simulator::depth::model::{Message, Uid};
use crate::simulator::disk::bulk::Name;

impl World {
    /// A damaged file may lose the messages that were in it, and no others. A page without an `address` is not needed any more, but
    /// may be after a crash.
    pub(super) fn account_for_damage(
        &mut self,
        name: Name,
        content: &Bytes,
        address: Option<&str>,
    ) {
        match name {
            // The broker must report what a history has lost.
            Name::Page(page) if is_history(page) => {}
            Name::Page(page) => {
                let mut addresses = LastAddress::default();
                for entry in Entries::new(page, 0, content, true) {
                    if let Some(uid) = entry.decode(&mut addresses).and_then(|it| uid(&it.message))
                    {
                        self.model.damaged(uid, address);
                        self.mqtt.mqtt_model.damaged(uid);
                    }
                }
            }
            Name::Body(_) => {
                if let Some(uid) = Message::read_uid(content) {
                    self.model.messages[uid.0].body_damaged = true;
                }
            }
        }
    }
}

/// The id of a message: STOMP clients put it in a property, MQTT clients in the body.
fn uid(message: &hind_model::message::Message) -> Option<Uid> {
    let property = message.carries("uid");
    match (property, &message.body) {
        (Some(property), _) => property.to_text().parse().ok().map(Uid),
        (None, Body::Inline(body)) => Message::read_uid(body),
        (None, Body::Large(_)) => None,
    }
}
