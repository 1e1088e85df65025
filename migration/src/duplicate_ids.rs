// SPDX-License-Identifier: Apache-2.0
//! The duplicate ids of addresses and bridges.

use std::sync::Arc;

use bytes::Bytes;
use hind_engine::journal::record::{DuplicateIdRecord, Record};
use hind_model::address::name::QUALIFIER;

use crate::Error;
use crate::bindings::Bindings;
use crate::context::Context;
use crate::journal::{Journal, kind};
use crate::mqtt::{Mqtt, is_internal};

/// Artemis keeps the ids of bridged messages under this prefix and their address.
const BRIDGE_PREFIX: &str = "BRIDGE.";

/// Stores the ids, oldest first. Each gets a new sequence, which Hind requires to be above the id of its address.
pub(crate) fn store(
    cx: &mut Context<'_>,
    journal: &Journal,
    bindings: &Bindings,
    mqtt: &mut Mqtt,
) -> Result<(), Error> {
    let (mut orphans, mut of_producers) = (0, Vec::new());
    for item in journal
        .items
        .iter()
        .filter(|it| it.kind == kind::DUPLICATE_ID)
    {
        let mut from = item.fields();
        let (Some(cache), Some(id)) = (from.text(), from.block()) else {
            cx.skip(journal.malformed(item))?;
            continue;
        };
        if mqtt.duplicate_id(&cache, id) || !cx.options.settings.persist_id_cache {
            continue;
        }
        if let Some(address) = bindings
            .addresses
            .get(&cache)
            .filter(|_| !is_internal(&cache))
        {
            of_producers.push((&address.name, id));
            cx.count("duplicate ids", 1);
        } else if let Some(address) = cache.strip_prefix(BRIDGE_PREFIX)
            && let Some((node, number)) = id.split_first_chunk()
            && number.len() == 8
        {
            // The record does not tell a cluster connection, which has one cache for all addresses, from a Core bridge.
            let sender = bridge_user(cx);
            store_id(cx, bridge_cache(&sender, node, ""), number)?;
            store_id(cx, bridge_cache(&sender, node, address), number)?;
            cx.count("duplicate ids of bridges", 1);
        } else {
            orphans += 1;
        }
    }
    store_of_producers(cx, &of_producers)?;
    if orphans > 0 {
        cx.warn(format!(
            "{orphans} duplicate ids belong to no existing address and are not imported: a message with one of them is accepted again."
        ));
    }
    Ok(())
}

/// Artemis keeps a text id as UTF-16 and Hind as UTF-8, and the record does not say whether an id was text or bytes.
///
/// An id that is at least half ASCII is text. Any other that could be text is stored in both forms, the less likely text first, so
/// that a full cache evicts the guesses.
fn store_of_producers(cx: &mut Context<'_>, ids: &[(&Arc<str>, &[u8])]) -> Result<(), Error> {
    let is_certain =
        |text: &String| 2 * text.matches(|it: char| it.is_ascii()).count() >= text.chars().count();
    for &(address, id) in ids {
        if let Some(guess) = printable_text(id).filter(|text| !is_certain(text)) {
            store_id(cx, address.clone(), guess.as_bytes())?;
        }
    }
    for &(address, id) in ids {
        let text = printable_text(id).filter(is_certain);
        store_id(
            cx,
            address.clone(),
            text.as_ref().map_or(id, String::as_bytes),
        )?;
    }
    Ok(())
}

fn printable_text(id: &[u8]) -> Option<String> {
    let (units, []) = id.as_chunks() else {
        return None;
    };
    let chars = char::decode_utf16(units.iter().copied().map(u16::from_le_bytes));
    let is_printable = |it: &char| !it.is_control() || it.is_whitespace();
    chars.map(|it| it.ok().filter(is_printable)).collect()
}

fn store_id(cx: &mut Context<'_>, address: Arc<str>, id: &[u8]) -> Result<(), Error> {
    let record = DuplicateIdRecord {
        address,
        id: Bytes::copy_from_slice(id),
        sequence: cx.new_id(),
    };
    Ok(cx.sink.record(Record::DuplicateId(record))?)
}

/// The cluster user as the engine's caches name it. Without security it is a user like any other.
fn bridge_user(cx: &Context<'_>) -> String {
    let settings = &cx.options.settings;
    match &settings.cluster.user {
        Some(user) if !settings.security_enabled => {
            let digits: Vec<_> = user.name.bytes().map(|it| format!("{it:02x}")).collect();
            digits.concat()
        }
        _ => "*".into(),
    }
}

/// The name of the engine's cache for an Artemis node that connects as `user`.
fn bridge_cache(user: &str, node: &[u8; 16], address: &str) -> Arc<str> {
    let node = u128::from_be_bytes(*node);
    format!("{QUALIFIER}{user}/{node:032x}/{address}").into()
}
