// SPDX-License-Identifier: Apache-2.0
//! Attributes that Artemis lacks and `/metrics` or the console needs. `null` stands for no sample.

use hind_model::ha::cluster::ClusterConnection;
use hind_model::json::Json;
use hind_model::message::properties::INGRESS_TIMESTAMP;

use super::operation::{Attribute, Look};
use super::{bridge, broker_connection, cluster_connection};
use crate::address::histories::History;
use crate::address::registry::Address;
use crate::fate::{Counter, DeadReason, Fate};
use crate::incident::{Incident, Incidents};
use crate::links::bridge::Bridge;
use crate::queue::collector::is_for_federation;
use crate::queue::{Entry, Place, Queue};
use crate::store::own_address::is_announced;
use crate::wall_time::WallTime;

pub(super) const BROKER: &[Attribute<()>] = &[
    get("getSiteStates", broker_connection::states),
    get("getStreamConsumerStates", super::history::consumer_states),
    get("getAllHistoryBytes", |of| {
        let histories = of.store.histories();
        (!histories.is_empty()).then(|| histories.bytes()).into()
    }),
];

pub(super) const ADDRESS: &[Attribute<Address>] = &[
    get("isMetricsEnabled", |of| {
        of.at.settings.enable_metrics.into()
    }),
    get("getHistoryBytes", |of| {
        let history = of.store.histories().named(&of.at.record.name);
        history.map(History::bytes).into()
    }),
    get("getDroppedWhenFull", |of| if_any(of.at.dropped)),
    get("getDroppedExpired", |of| if_any(of.at.dropped_expired)),
    get("getDroppedUndeliverable", |of| if_any(of.at.dropped_dead)),
    get("getDuplicateMessages", |of| {
        total(&of.at.incidents, Incident::Duplicate)
    }),
    get("getRefusedWhenFull", |of| {
        total(&of.at.incidents, Incident::Refused)
    }),
    get("getDivertedMessages", |of| {
        total(&of.at.incidents, Incident::Diverted)
    }),
];

pub(super) const QUEUE: &[Attribute<Queue>] = &[
    get("isMetricsEnabled", |of| {
        let address = of.store.address(of.at.address_id());
        address.is_some_and(|it| it.settings.enable_metrics).into()
    }),
    get("getMessagesReplaced", |of| {
        if_any(of.at.counters().replaced)
    }),
    get("getMessagesFiltered", |of| {
        if_any(of.store.state().filter_counts(of.at).rejected)
    }),
    get("getRepeatedRedeliveries", |of| {
        total(of.at.incidents(), Incident::Redelivered)
    }),
    get("getDeadAfterAttempts", |of| {
        dead(of.at, DeadReason::Attempts)
    }),
    get("getDeadWhenRejected", |of| {
        dead(of.at, DeadReason::Rejected)
    }),
    get("getDeadByOperator", |of| dead(of.at, DeadReason::Operator)),
    get("getLeftForwarded", |of| left(of.at, &[Fate::Forwarded])),
    get("getLeftMoved", |of| left(of.at, &[Fate::Moved])),
    get("getLeftRemoved", |of| {
        left(of.at, &[Fate::Removed, Fate::Deleted])
    }),
    get("getLeftPurged", |of| left(of.at, &[Fate::Purged])),
    get("getLeftDamaged", |of| left(of.at, &[Fate::Damaged])),
    get("getLeftMerged", |of| left(of.at, &[Fate::Merged])),
    get("getLeftMirrored", |of| {
        left(
            of.at,
            &[Counter::Acknowledged, Counter::Killed, Counter::Expired].map(Fate::Mirrored),
        )
    }),
    get("getOldestMessageAge", |of| {
        let since = oldest_due(of.at).and_then(due_since);
        since.map(|at| WallTime::of(of.now).age_of(at)).into()
    }),
];

pub(super) const BRIDGE: &[Attribute<Bridge>] = &[get("getState", bridge::state)];

pub(super) const CLUSTER_CONNECTION: &[Attribute<ClusterConnection>] =
    &[get("getBridgeStates", cluster_connection::states)];

const fn get<T>(getter: &'static str, read: fn(Look<'_, T>) -> Json) -> Attribute<T> {
    Attribute { getter, read }
}

/// The sums over the queues of clients. The broker's own hold copies of their messages, and its events.
pub(super) fn client_totals(of: Look<'_, ()>) -> Json {
    let [
        mut queues,
        mut added,
        mut acknowledged,
        mut backlog,
        mut internal,
    ] = [0_u64; 5];
    for queue in of.store.queues().by_id() {
        let (count, address) = (of.store.message_count(queue.id()), queue.address_name());
        if queue.is_internal()
            || queue.is_unroutable()
            || is_for_federation(queue)
            || !is_announced(of.store.settings(), address)
        {
            internal += count;
            continue;
        }
        queues += 1;
        added += queue.counters().added;
        acknowledged += queue.counters().acknowledged;
        backlog += count;
    }
    Json::object([
        ("queues", queues.into()),
        ("added", added.into()),
        ("acknowledged", acknowledged.into()),
        ("backlog", backlog.into()),
        ("internalBacklog", internal.into()),
    ])
}

/// Most resources never count one, and a sample for each would only enlarge the scrape.
fn if_any(count: u64) -> Json {
    (count > 0).then_some(count).into()
}

fn total(incidents: &Incidents, incident: Incident) -> Json {
    if_any(incidents.total(incident))
}

fn dead(queue: &Queue, reason: DeadReason) -> Json {
    total(
        queue.incidents(),
        Incident::Left(Fate::DeadLettered(reason)),
    )
}

fn left(queue: &Queue, fates: &[Fate]) -> Json {
    let total = |fate: &Fate| queue.incidents().total(Incident::Left(*fate));
    if_any(fates.iter().map(total).sum())
}

/// The oldest message in memory. If that is scheduled, the oldest that is ready, which needs no search.
fn oldest_due(queue: &Queue) -> Option<&Entry> {
    match queue.entries().next()? {
        (_, entry) if entry.place == Place::Scheduled => queue.oldest_ready(),
        (_, entry) => Some(entry),
    }
}

/// When a message was sent or became due, in ms since 1970. An AMQP message need not have a timestamp.
fn due_since(entry: &Entry) -> Option<u64> {
    let message = &entry.message;
    let arrived = || u64::try_from(message.properties.get(INGRESS_TIMESTAMP)?.as_integer()?).ok();
    let sent = match message.timestamp {
        0 => arrived().unwrap_or(0),
        sent => sent,
    };
    Some(sent.max(entry.scheduled)).filter(|at| *at > 0)
}
