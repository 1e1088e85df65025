// SPDX-License-Identifier: Apache-2.0
//! How far a named consumer is behind the newest message, and how near retention is to it.

use std::sync::Arc;

use hind_model::history::settings::HistorySettings;

use super::offsets::reader_of;
use crate::address::histories::History;
use crate::journal::record::StoredOffset;
use crate::routing::plan::is_read_as_stream;
use crate::store::Store;
use crate::wall_time::WallTime;

/// Retention is near from this percentage on.
pub(crate) const NEAR: u64 = 80;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Lag {
    /// The messages that it has yet to acknowledge.
    pub messages: u64,
    /// An estimate of the age of the oldest.
    pub millis: u64,
    /// How much of the nearest limit they have used, up to 100.
    pub percent: u64,
    /// The messages that retention has deleted before it read them.
    pub missed: u64,
    pub is_connected: bool,
}

impl Lag {
    pub fn of(
        store: &Store,
        (history, settings): (&History, HistorySettings),
        stored: &StoredOffset,
        wall: WallTime,
    ) -> Self {
        let reader = reader_of(store, stored.id);
        let offset = reader
            .and_then(|it| it.stream())
            .map_or(0, |it| it.position())
            .max(stored.offset);
        let (first, end) = (history.bounds().first, history.end());
        let (messages, missed) = (
            end.saturating_sub(offset.max(first)),
            first.saturating_sub(offset),
        );
        let millis = time_of(store, history, offset.max(first))
            .filter(|_| messages > 0)
            .map_or(0, |it| wall.age_of(it));
        // Its part of some bytes, in percent of their limit.
        let share = |bytes: u64, limit: u64| {
            u128::from(bytes) * u128::from(messages) * 100
                / (u128::from(end - first) * u128::from(limit)).max(1)
        };
        let storage_limit = store
            .settings()
            .address_settings
            .retention()
            .and_then(|it| it.storage_limit);
        let percentages = [
            settings
                .max_age
                .map(|it| u128::from(millis) * 100 / it.as_millis().max(1)),
            settings.max_bytes.map(|it| share(history.bytes(), it)),
            storage_limit.map(|it| share(store.histories().disk_bytes(), it)),
            (missed > 0).then_some(100),
        ];
        let percent = percentages
            .into_iter()
            .flatten()
            .max()
            .unwrap_or(0)
            .min(100) as u64;
        Self {
            messages,
            millis,
            percent,
            missed,
            is_connected: reader.is_some(),
        }
    }
}

/// When a message was added. For one in a file, that is estimated from the first and the last of its page.
fn time_of(store: &Store, history: &History, offset: u64) -> Option<u64> {
    let (page, part) = store.pages().of_history(history.page_at(offset)?)?;
    let index = u32::try_from(offset - part.first).ok()?;
    Some(match index < page.in_file {
        true => {
            part.first_time
                + part.last_time.saturating_sub(part.first_time)
                    / u64::from(page.messages - 1).max(1)
                    * u64::from(index)
        }
        false => part.time_of(index),
    })
}

/// The addresses of the histories that have messages for a named consumer, or that are a stream which has none yet.
pub(crate) fn unread_histories(store: &Store) -> Vec<Arc<str>> {
    let histories = store.histories();
    let is_unread = |it: &&History| {
        let (name, mut offsets) = (&it.bounds().address, histories.offsets(it));
        let is_stream = || {
            is_read_as_stream(store, name)
                && store
                    .addresses()
                    .named(name)
                    .is_some_and(|it| it.configured && it.queues.is_empty())
        };
        offsets.any(|stored| stored.offset < it.end()) || it.consumer_count() == 0 && is_stream()
    };
    histories
        .largest_first()
        .filter(is_unread)
        .map(|it| Arc::clone(&it.bounds().address))
        .collect()
}
