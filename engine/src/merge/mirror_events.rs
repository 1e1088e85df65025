// SPDX-License-Identifier: Apache-2.0
//! Which of the source's unsent mirror events a merge leaves out.

use hind_model::message::Message;
use hind_model::site::mirror::{Action, MirrorEvent};

use crate::journal::layout::Reader;
use crate::store::Store;

/// Whether the message is an event that would delete or replace something that this broker has. A merge deletes nothing here, but
/// the other site would, and half of a dual mirror would send that deletion back.
pub(super) fn is_overruled(store: &Store, message: &Message) -> bool {
    MirrorEvent::of(message).is_some_and(|event| match event.action {
        Action::DeleteQueue => (event.queues.iter()).any(|it| store.queues().named(it).is_some()),
        Action::DeleteAddress => store.addresses().id(&message.address).is_some(),
        Action::Session => {
            let client_id = message
                .body
                .inline()
                .and_then(|it| Reader(it).shared_text());
            client_id.is_some_and(|it| store.client_sessions().of_client(&it).is_some())
        }
        _ => false,
    })
}
