// SPDX-License-Identifier: Apache-2.0
//! The broker's operations for scale-down: the one that starts it, and the one that a leaving node calls on its target.

use bytes::Bytes;
use hind_model::json::Json;

use crate::failure::Failure;
use crate::journal::record::{DuplicateIdRecord, Record};
use crate::management::facts::NodeRequest;
use crate::management::handler::{Handler, operation};
use crate::management::operation::{Arguments, Call, Outcome};
use crate::state::bridge_id_cache::{CACHES_MAX, is_bridge_cache, owner_prefix};

pub(super) const OPERATIONS: &[Handler<()>] = &[
    operation("scaleDown", scale_down),
    operation("updateDuplicateIdCache", update_duplicate_ids),
];

fn scale_down(call: &mut Call<'_, '_>, (): (), with: Arguments<'_>) -> Outcome {
    let settings = call.router.store.settings();
    let has_store =
        settings.management.configuration.get("isSharedStore") == Some(&Json::Flag(true));
    if has_store || call.management.epoch.is_some() {
        return Err(Failure::new(
            "Cannot scale down: this broker is one of a pair, whose other broker would take over",
        ));
    }
    let connector = with.text(0).filter(|name| !name.is_empty()).map(|name| {
        let found = settings
            .cluster
            .connectors
            .iter()
            .find(|it| it.name == name);
        found
            .cloned()
            .ok_or_else(|| Failure::new(format!("Cannot scale down: there is no connector {name}")))
    });
    let request = NodeRequest::ScaleDown(connector.transpose()?.map(Box::new));
    call.management.request_of_node(request);
    Ok(Json::Null)
}

/// The ids of an address that does not exist are ignored. So are those of Artemis's bridges, which it garbles as text.
fn update_duplicate_ids(call: &mut Call<'_, '_>, (): (), with: Arguments<'_>) -> Outcome {
    let cache = with.name(0)?;
    if !call
        .router
        .clients
        .acts_as_member(call.router.store, call.from, call.session)
    {
        return Err(Failure::new(
            "Only the cluster user may call updateDuplicateIdCache",
        ));
    }
    let Json::List(ids) = with.get(1) else {
        return Ok(Json::Null);
    };
    let caches = call.router.store.state().duplicates();
    let has_cache = match is_bridge_cache(&cache) {
        true => caches.len(&cache) > 0 || caches.least_recent(owner_prefix(&cache)).0 < CACHES_MAX,
        false => call.router.store.addresses().id(&cache).is_some(),
    };
    let is_stored = is_bridge_cache(&cache) || call.router.store.settings().persist_id_cache;
    call.router.store.spend_each(ids.len());
    for id in ids.iter().filter(|_| has_cache).filter_map(id_of) {
        if call.router.store.state().duplicates().contains(&cache, &id) {
            continue;
        }
        let record = Record::DuplicateId(DuplicateIdRecord {
            address: cache.clone(),
            id,
            sequence: call.router.store.new_id(call.turn),
        });
        match is_stored {
            true => call
                .router
                .store
                .write(Some(call.from), &[record], true, call.turn),
            false => call
                .router
                .store
                .state_mut()
                .apply(&record, call.turn.storage.live()),
        }
    }
    Ok(Json::Null)
}

/// Hind sends the bytes of an id as numbers. Artemis sends them as a string, and has a text id in UTF-16.
fn id_of(written: &Json) -> Option<Bytes> {
    if let Json::List(numbers) = written {
        let byte = |it: &Json| u8::try_from(it.as_number()?).ok();
        return numbers.iter().map(byte).collect();
    }
    let bytes = written.as_text()?.as_bytes();
    Some(match bytes.as_chunks() {
        (units, []) if units.iter().all(|[_, high]| *high == 0) => {
            units.iter().map(|[low, _]| *low).collect()
        }
        _ => Bytes::copy_from_slice(bytes),
    })
}
