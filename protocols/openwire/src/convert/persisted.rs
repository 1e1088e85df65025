// SPDX-License-Identifier: Apache-2.0
//! The properties in which Artemis stores marshalled OpenWire structures.
//!
//! Older versions keep ids and destinations so, where newer ones and Hind have text.

use hind_model::message::properties::REPLY_TO;
use hind_model::message::{Message, PropertiesBuilder, Value};

use super::{STORED_FORMAT, data_structure, header, message_id};
use crate::codec::{Decoder, ProducerId};
use crate::destination;

/// The reply destination, before Artemis used [`REPLY_TO`] for it.
const OLD_REPLY_TO: &str = "__HDR_REPLY_TO";

/// Gives the OpenWire fields of a message that Artemis has stored the form that Hind reads. One that cannot be decoded stays
/// as it is, and OpenWire consumers do not get it.
pub fn restore_persisted(message: &mut Message) {
    let properties = &message.properties;
    if properties.get(header::COMMAND_ID).is_none() {
        return;
    }
    let mut restored = PropertiesBuilder::with_capacity(properties.encoded().len());
    for (name, value) in properties.iter() {
        let name = match name {
            OLD_REPLY_TO if properties.get(REPLY_TO).is_none() => REPLY_TO,
            _ => name,
        };
        let Value::Bytes(frame) = value else {
            restored.push(name, value);
            continue;
        };
        if name == header::DATA_STRUCTURE {
            let encoded = Decoder::structure(STORED_FORMAT, frame).map(data_structure);
            restored.push(name, encoded.as_deref().map_or(value, Value::Bytes));
        } else {
            let text = text(name, frame);
            restored.push(name, text.as_deref().map_or(value, Value::Text));
        }
    }
    message.properties = restored.finish();
}

/// The text for a property that holds a marshalled id or destination.
fn text(name: &str, frame: &[u8]) -> Option<String> {
    match name {
        header::MESSAGE_ID => message_id::key(&Decoder::structure(STORED_FORMAT, frame)?),
        header::PRODUCER_ID => {
            Decoder::structure::<ProducerId>(STORED_FORMAT, frame).map(|id| id.to_string())
        }
        header::ORIGINAL_DESTINATION | REPLY_TO => {
            Decoder::structure(STORED_FORMAT, frame).map(|it| destination::qualified(&it))
        }
        _ => None,
    }
}
