// SPDX-License-Identifier: Apache-2.0
//! The duplicate ids of addresses and bridges.

use std::sync::Arc;

use bytes::Bytes;
use hind_engine::storage::record::{DuplicateIdRecord, Record};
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
    let mut orphans = 0;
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
            store_id(cx, address.name.clone(), id)?;
            cx.count("duplicate ids", 1);
        } else if let Some(address) = cache.strip_prefix(BRIDGE_PREFIX)
            && let Some((node, number)) = id.split_first_chunk()
            && number.len() == 8
        {
            // The record does not tell a cluster connection, which has one cache for all addresses, from a Core bridge.
            store_id(cx, bridge_cache(node, ""), number)?;
            store_id(cx, bridge_cache(node, address), number)?;
            cx.count("duplicate ids of bridges", 1);
        } else {
            orphans += 1;
        }
    }
    if orphans > 0 {
        cx.warn(format!(
            "{orphans} duplicate ids belong to no existing address and are not imported: a message with one of them is accepted again."
        ));
    }
    Ok(())
}

fn store_id(cx: &mut Context<'_>, address: Arc<str>, id: &[u8]) -> Result<(), Error> {
    let record = DuplicateIdRecord {
        address,
        id: Bytes::copy_from_slice(id),
        sequence: cx.new_id(),
    };
    Ok(cx.sink.record(Record::DuplicateId(record))?)
}

/// The name of the engine's cache for an Artemis node that connects as the cluster user.
fn bridge_cache(node: &[u8; 16], address: &str) -> Arc<str> {
    let node = u128::from_be_bytes(*node);
    format!("{QUALIFIER}*/{node:032x}/{address}").into()
}
