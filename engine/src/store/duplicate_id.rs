// SPDX-License-Identifier: Apache-2.0
//! The duplicate ids of producers (manual, chapter Duplicate Message Detection).

use bytes::Bytes;
use hind_model::address::name::split_fqqn;
use hind_model::message::Message;
use hind_model::message::properties::{self, Value};

use crate::journal::record::DuplicateIdRecord;
use crate::settings::ClusteredSettings;
use crate::state::State;

/// The duplicate id that a message adds to the cache of its address.
#[derive(Debug)]
pub(crate) struct SeenId {
    pub record: DuplicateIdRecord,
    /// `persist-id-cache`. Otherwise it is cached in memory only.
    pub is_journalled: bool,
}

/// Whether the message's duplicate id is in the cache of its address.
pub(crate) fn is_duplicate(state: &State, message: &Message) -> bool {
    checked_duplicate_id(message)
        .is_some_and(|id| state.duplicates().contains(address_of(message), &id))
}

/// The message's duplicate id, if it has one that counts.
pub(crate) fn duplicate_record(settings: &ClusteredSettings, message: &Message) -> Option<SeenId> {
    let record = DuplicateIdRecord {
        id: checked_duplicate_id(message)?,
        address: address_of(message).into(),
        sequence: message.id.0,
    };
    let is_journalled = settings.persist_id_cache;
    Some(SeenId {
        record,
        is_journalled,
    })
}

/// The address a message was sent to, without the queue of an FQQN.
pub(crate) fn address_of(message: &Message) -> &str {
    split_fqqn(&message.address).0
}

/// The duplicate id a message carries, as bytes.
pub(crate) fn duplicate_id(message: &Message) -> Option<Bytes> {
    if message.properties.is_empty() {
        return None;
    }
    match message.properties.get(properties::DUPLICATE_ID)? {
        Value::Bytes(bytes) => Some(Bytes::copy_from_slice(bytes)),
        Value::Null => None,
        other => Some(Bytes::copy_from_slice(other.to_text().as_bytes())),
    }
}

/// The producer's duplicate id, unless a bridge has added its own. As in Artemis, only that one counts then.
fn checked_duplicate_id(message: &Message) -> Option<Bytes> {
    let of_bridge = || message.properties.get(properties::BRIDGE_DUPLICATE_ID);
    duplicate_id(message).filter(|_| !matches!(of_bridge(), Some(Value::Bytes(_))))
}
