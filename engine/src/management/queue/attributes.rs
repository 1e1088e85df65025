// SPDX-License-Identifier: Apache-2.0
//! The attributes of a queue. As in Artemis, -1 stands for "none" or "unlimited".

use std::time::Duration;

use hind_model::json::Json;
use hind_model::message::properties::LAST_VALUE;

use crate::management::operation::{Attribute, Look};
use crate::queue::Queue;
use crate::routing::retroactive::is_retroactive;
use crate::store::queue_json::is_auto_delete;

/// The attributes of Artemis's `QueueControl`, except [`super::GETTERS`].
pub(in crate::management) const ATTRIBUTES: &[Attribute<Queue>] = &[
    get("getAddress", |of| (of.at.address_name()).into()),
    get("isAutoDelete", |of| {
        is_auto_delete(of.store.state(), of.at).into()
    }),
    get("isConfigurationManaged", |of| of.at.is_configured().into()),
    get("getConsumerCount", |of| of.at.consumers().len().into()),
    get("getConsumersBeforeDispatch", |of| {
        of.at.options().consumers_before_dispatch.into()
    }),
    get("getDeadLetterAddress", |of| {
        settings(of, |settings| settings.dead_letter_address.clone())
    }),
    get("getDelayBeforeDispatch", |of| {
        or_none(of.at.options().delay_before_dispatch.map(millis))
    }),
    get("getDeliveringCount", |of| {
        of.at.delivering().all.messages.into()
    }),
    get("getDeliveringSize", |of| {
        of.at.delivering().whole_size().into()
    }),
    get("isDurable", |of| of.at.is_durable().into()),
    get("getDurableDeliveringCount", |of| {
        if_durable(of, of.at.delivering().durable.messages)
    }),
    get("getDurableDeliveringSize", |of| {
        if_durable(of, of.at.delivering().durable_whole_size())
    }),
    get("getDurableMessageCount", |of| {
        // All paged messages are counted as durable.
        if_durable(of, of.at.held().durable.messages + in_pages(of))
    }),
    get("getDurablePersistentSize", |of| {
        if_durable(of, of.at.held().durable_whole_size())
    }),
    get("getDurableScheduledCount", |of| {
        if_durable(of, of.at.waiting().durable.messages)
    }),
    get("getDurableScheduledSize", |of| {
        if_durable(of, of.at.waiting().durable_whole_size())
    }),
    get("isEnabled", |of| of.at.options().enabled.into()),
    get("isExclusive", |of| of.at.options().exclusive.into()),
    get("getExpiryAddress", |of| {
        settings(of, |settings| settings.expiry_address.clone())
    }),
    get("getFilter", |of| or_null(&of.at.record().filter)),
    get("getGroupBuckets", |of| {
        or_none(of.at.options().group_buckets)
    }),
    get("getGroupCount", |of| {
        of.at.groups().map_or(0, |groups| groups.len()).into()
    }),
    get("getGroupFirstKey", |of| {
        of.at.options().group_first_key.as_ref().into()
    }),
    get("isGroupRebalance", |of| {
        of.at.options().group_rebalance.into()
    }),
    get("isGroupRebalancePauseDispatch", |of| {
        of.at.options().group_rebalance_pause_dispatch.into()
    }),
    get("getID", |of| of.at.id().0.into()),
    get("isInternalQueue", |of| of.at.is_internal().into()),
    get("isLastValue", |of| of.at.options().last_value.into()),
    get("getLastValueKey", |of| {
        let options = of.at.options();
        options
            .last_value_key
            .as_deref()
            .or(options.last_value.then_some(LAST_VALUE))
            .into()
    }),
    get("getMaxConsumers", |of| {
        or_none(of.at.options().max_consumers)
    }),
    get("getMessageCount", |of| {
        of.store.message_count(of.at.id()).into()
    }),
    get("getMessagesAcknowledged", |of| {
        of.at.counters().acknowledged.into()
    }),
    get("getAcknowledgeAttempts", |of| {
        of.at.counters().acknowledged.into()
    }),
    get("getMessagesAdded", |of| of.at.counters().added.into()),
    get("getMessagesExpired", |of| of.at.counters().expired.into()),
    get("getMessagesKilled", |of| of.at.counters().killed.into()),
    get("getName", |of| of.at.name().into()),
    get("isPaused", |of| of.at.is_paused().into()),
    get("isPersistedPause", |of| of.at.record().paused.into()),
    get("getPersistentSize", |of| of.at.held().whole_size().into()),
    get("getPreparedTransactionMessageCount", |of| {
        let prepared = of.store.prepared();
        let branches = prepared
            .of_clients()
            .flat_map(|(it, _)| prepared.contents(it.id));
        let taken = branches.flat_map(|(record, _)| &record.acknowledged);
        taken
            .filter(|(queue, _)| *queue == of.at.id())
            .count()
            .into()
    }),
    get("isPurgeOnNoConsumers", |of| {
        of.at.options().purge_on_no_consumers.into()
    }),
    get("isRetroactiveResource", |of| {
        is_retroactive(of.store.state(), of.at.name()).into()
    }),
    get("getRingSize", |of| or_none(of.at.options().ring_size)),
    get("getRoutingType", |of| of.at.routing().word().into()),
    get("getScheduledCount", |of| {
        of.at.waiting().all.messages.into()
    }),
    get("getScheduledSize", |of| of.at.waiting().whole_size().into()),
    get("isTemporary", |of| {
        (of.at.is_temporary() || of.at.owner().is_some()).into()
    }),
    get("getUser", |of| or_null(&of.at.record().user)),
];

const fn get(getter: &'static str, read: fn(Look<'_, Queue>) -> Json) -> Attribute<Queue> {
    Attribute { getter, read }
}

/// -1 where there is no number.
fn or_none<T: Into<Json>>(number: Option<T>) -> Json {
    number.map_or(Json::Number(-1), Into::into)
}

fn or_null(text: &str) -> Json {
    Some(text).filter(|text| !text.is_empty()).into()
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// No message of a non-durable queue counts as durable.
fn if_durable(of: Look<'_, Queue>, amount: u64) -> Json {
    (if of.at.is_durable() { amount } else { 0 }).into()
}

/// Messages that are on the queue and not in memory.
fn in_pages(of: Look<'_, Queue>) -> u64 {
    of.store.message_count(of.at.id()) - of.at.len() as u64
}

fn settings(
    of: Look<'_, Queue>,
    value: fn(&hind_model::address::settings::AddressSettings) -> Option<String>,
) -> Json {
    let address = of.store.address(of.at.address_id());
    address.and_then(|address| value(&address.settings)).into()
}
