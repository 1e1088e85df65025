// SPDX-License-Identifier: Apache-2.0
//! Histories as `listHistories` and `getHistoryInfo` show them.

use hind_model::history::settings::HistorySettings;
use hind_model::json::Json;

use crate::address::histories::History;
use crate::history::lag::Lag;
use crate::history::streams::Streams;
use crate::journal::record::{HistoryId, StoredOffset};
use crate::links::mirror::is_compared;
use crate::management::operation::Look;
use crate::paging::history::history_settings;
use crate::store::Store;
use crate::wall_time::WallTime;

/// The most histories, or stored offsets, in one result.
const ROWS_MAX: usize = 1_000;

/// Some of the histories, oldest first, and the units of work that took.
pub(super) fn list(
    of: Look<'_, ()>,
    after: HistoryId,
    skipped: usize,
    count: usize,
) -> (Json, u64) {
    let histories = of.store.histories();
    let wanted = histories.after(after).skip(skipped);
    let wanted = Vec::from_iter(wanted.take(count.min(ROWS_MAX)));
    let row = |it: &History| Json::object(summary(of.store, &it.bounds().address, it));
    let rows = Vec::from_iter(wanted.iter().copied().map(row));
    let units = 8 * rows.len() + skipped.min(histories.len()) / 16;
    let members = [
        ("data", Json::List(rows)),
        ("count", histories.len().into()),
        ("next", wanted.last().map(|it| it.bounds().id.0).into()),
    ];
    (Json::object(members), units as u64)
}

/// The history of an address with its consumers. An address without one has no messages, and `exists` is false.
pub(super) fn of_address(of: Look<'_, ()>, streams: &Streams, address: &str) -> Json {
    let empty = History::default();
    let found = of.store.histories().named(address);
    let history = found.unwrap_or(&empty);
    let settings = history_settings(of.store.settings(), address);
    let offsets = of
        .store
        .histories()
        .offsets(history)
        .take(ROWS_MAX)
        .map(|it| consumer(of, (history, settings), it));
    let own = [
        ("exists", found.is_some().into()),
        (
            "consumerCount",
            streams.count_of(history.bounds().id).into(),
        ),
        ("storedOffsets", Json::List(offsets.collect())),
        (
            "storedOffsetsTruncated",
            of.store
                .histories()
                .offsets(history)
                .nth(ROWS_MAX)
                .is_some()
                .into(),
        ),
    ];
    Json::object(summary(of.store, address, history).into_iter().chain(own))
}

/// The broker's attribute `StreamConsumerStates`: the oldest named consumers of all histories.
pub(in crate::management) fn consumer_states(of: Look<'_, ()>) -> Json {
    let histories = of.store.histories();
    let is_of_session = |it: &&StoredOffset| {
        histories
            .owners
            .get(it.id)
            .is_some_and(|it| it.is_of_session)
    };
    let named = histories
        .all_offsets()
        .take(100 * ROWS_MAX)
        .filter(|it| !is_of_session(it));
    let state = |stored: &StoredOffset| {
        let history = histories.get(stored.history)?;
        Some(consumer(
            of,
            (
                history,
                history_settings(of.store.settings(), &history.bounds().address),
            ),
            stored,
        ))
    };
    Json::List(named.take(ROWS_MAX).filter_map(state).collect())
}

fn consumer(of: Look<'_, ()>, history: (&History, HistorySettings), stored: &StoredOffset) -> Json {
    let lag = Lag::of(of.store, history, stored, WallTime::of(of.now));
    Json::object([
        ("consumer", (&stored.name).into()),
        ("offset", stored.offset.into()),
        ("lag", lag.messages.into()),
        ("connected", lag.is_connected.into()),
        ("address", (&history.0.bounds().address).into()),
        (
            "user",
            of.store
                .histories()
                .owners
                .get(stored.id)
                .and_then(|it| it.user.as_ref())
                .into(),
        ),
        ("lagMillis", lag.millis.into()),
        ("retentionPercent", lag.percent.into()),
        ("missed", lag.missed.into()),
    ])
}

fn summary(store: &Store, address: &str, history: &History) -> [(&'static str, Json); 12] {
    let (bounds, settings) = (
        history.bounds(),
        history_settings(store.settings(), address),
    );
    let oldest = history.pages().next();
    let first_time = oldest.and_then(|(_, id)| Some(store.pages().of_history(id)?.1.first_time));
    let max_age = settings
        .max_age
        .map(|it| it.as_millis().try_into().unwrap_or(u64::MAX));
    let limit = |limit: Option<u64>| limit.map_or(Json::Number(-1), Json::from);
    [
        ("address", address.into()),
        ("enabled", settings.enabled.into()),
        ("firstOffset", bounds.first.into()),
        ("nextOffset", history.end().into()),
        ("messageCount", (history.end() - bounds.first).into()),
        ("firstTime", first_time.into()),
        ("lastTime", first_time.map(|_| bounds.time).into()),
        ("bytes", history.bytes().into()),
        ("maxAge", limit(max_age)),
        ("maxBytes", limit(settings.max_bytes)),
        ("comparedByMirrors", is_compared(store, history).into()),
        ("storedOffsetCount", history.consumer_count().into()),
    ]
}
