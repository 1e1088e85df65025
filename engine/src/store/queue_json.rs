// SPDX-License-Identifier: Apache-2.0
//! A queue as JSON, for management and for mirrors.

use std::time::Duration;

use hind_model::json::Json;

use crate::queue::Queue;
use crate::state::State;

/// A queue as a JSON object, in the order of Artemis's `QueueConfiguration`. Two members repeat the request.
pub(crate) fn to_json(state: &State, queue: &Queue, creates_address: bool, is_fqqn: bool) -> Json {
    let options = queue.options();
    let or_none = |number: Option<u64>| number.map_or(Json::Number(-1), Into::into);
    let millis = |delay: Option<Duration>| {
        or_none(delay.and_then(|delay| u64::try_from(delay.as_millis()).ok()))
    };
    let text = |text: &str| Json::from(Some(text).filter(|text| !text.is_empty()));
    let delete_at = options.auto_delete_message_count;
    let members = [
        ("id", queue.id().0.into()),
        ("name", queue.name().into()),
        ("address", (queue.address_name()).into()),
        ("routing-type", queue.routing().word().into()),
        ("filter-string", text(&queue.record().filter)),
        ("durable", queue.is_durable().into()),
        ("user", text(&queue.record().user)),
        (
            "max-consumers",
            or_none(options.max_consumers.map(u64::from)),
        ),
        ("exclusive", options.exclusive.into()),
        ("group-rebalance", options.group_rebalance.into()),
        (
            "group-rebalance-pause-dispatch",
            options.group_rebalance_pause_dispatch.into(),
        ),
        (
            "group-buckets",
            or_none(options.group_buckets.map(u64::from)),
        ),
        ("group-first-key", options.group_first_key.as_ref().into()),
        ("last-value", options.last_value.into()),
        ("last-value-key", options.last_value_key.as_ref().into()),
        ("non-destructive", options.non_destructive.into()),
        (
            "purge-on-no-consumers",
            options.purge_on_no_consumers.into(),
        ),
        ("enabled", options.enabled.into()),
        (
            "consumers-before-dispatch",
            options.consumers_before_dispatch.into(),
        ),
        (
            "delay-before-dispatch",
            millis(options.delay_before_dispatch),
        ),
        ("consumer-priority", 0.into()),
        ("auto-delete", is_auto_delete(state, queue).into()),
        (
            "auto-delete-delay",
            options
                .auto_delete_delay
                .map_or(0.into(), |d| millis(Some(d))),
        ),
        (
            "auto-delete-message-count",
            match delete_at {
                Some(u64::MAX) => Json::Number(-1),
                count => count.unwrap_or(0).into(),
            },
        ),
        ("ring-size", or_none(options.ring_size)),
        ("configuration-managed", queue.is_configured().into()),
        ("temporary", queue.is_temporary().into()),
        ("auto-create-address", creates_address.into()),
        ("internal", queue.is_internal().into()),
        ("transient", false.into()),
        ("auto-created", queue.record().auto_created.into()),
        ("fqqn", is_fqqn.into()),
    ];
    // Unset members are omitted.
    Json::object(
        members
            .into_iter()
            .filter(|(_, value)| *value != Json::Null),
    )
}

/// The queue's own option, or else the setting of its address.
pub(crate) fn is_auto_delete(state: &State, queue: &Queue) -> bool {
    queue.options().auto_delete.unwrap_or_else(|| {
        let address = state.addresses().get(queue.address_id());
        address.is_some_and(|address| match queue.record().auto_created {
            true => address.settings.auto_delete_queues,
            false => address.settings.auto_delete_created_queues,
        })
    })
}
