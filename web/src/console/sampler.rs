// SPDX-License-Identifier: Apache-2.0
//! Reads the broker's totals into the history, and keeps the history going while no page is open.

use std::sync::Mutex;
use std::time::Duration;

use hind_model::json::Json;
use hind_model::management::{Fault, Kind, Resource};

use super::context::lock;
use super::history::{BROKER_SPAN, Counters, History};
use super::record::Record;
use crate::broker::Management;

/// How often [`Console::sample`](super::Console::sample) is called.
pub const SAMPLE_PERIOD: Duration = Duration::from_secs(5);
/// With up to this many queues, each is sampled. With more, a queue has a history while a page shows it.
const SAMPLED_QUEUES_MAX: u64 = 200;
/// The totals visit every queue, so they are read less often if there are more than this many.
const MANY_QUEUES: u64 = 5_000;
/// The period of the totals of many queues, in ms.
const SLOW_PERIOD: u64 = 60_000;

/// Adds a point to the broker's series and, if there are few queues, to each queue's.
pub(super) async fn sample(
    management: Management<'_>,
    history: &Mutex<History>,
    now: u64,
) -> Result<(), Fault> {
    let queues = number(
        &management
            .read(&Resource::broker(), &["QueueCount"])
            .await?,
        0,
    );
    let last = lock(history).broker.extent();
    if queues > MANY_QUEUES && last.is_some_and(|(_, last)| now < last + SLOW_PERIOD) {
        return Ok(());
    }
    record_totals(management, history, now).await?;
    if queues > SAMPLED_QUEUES_MAX {
        return Ok(());
    }
    let attributes = ["MessagesAdded", "MessagesAcknowledged", "MessageCount"];
    let pass = management.for_each(Kind::Queue, &attributes, |row| {
        lock(history).record_queue(&row.name, now, counters(&row.values));
    });
    pass.await
}

/// Adds a point to the broker's series, if the broker is active, and returns its totals without the internal queues.
pub(super) async fn record_totals(
    management: Management<'_>,
    history: &Mutex<History>,
    now: u64,
) -> Result<Record, Fault> {
    let attributes = ["ClientTotals", "UptimeMillis", "Active"];
    let values = management.read(&Resource::broker(), &attributes).await?;
    let (totals, mut history) = (Record(values.first().cloned().into()), lock(history));
    let counters = Counters {
        added: totals.number("added"),
        acknowledged: totals.number("acknowledged"),
        backlog: totals.number("backlog"),
    };
    if values.last() != Some(&Json::Flag(false)) {
        history.serves_since(now.saturating_sub(number(&values, 1)));
        history.broker.record(now, counters, BROKER_SPAN);
    }
    Ok(totals)
}

fn number(values: &[Json], index: usize) -> u64 {
    values
        .get(index)
        .and_then(Json::as_number)
        .map_or(0, i64::unsigned_abs)
}

fn counters(values: &[Json]) -> Counters {
    Counters {
        added: number(values, 0),
        acknowledged: number(values, 1),
        backlog: number(values, 2),
    }
}
