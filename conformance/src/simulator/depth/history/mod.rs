// SPDX-License-Identifier: Apache-2.0
//! The runs in which every address keeps a history: their limits, what is known of each history, and its readers.
//!
//! The [`reader`]s learn which message an offset stands for. The extent of a history is read from the active broker's state,
//! because no client can see when retention has deleted something.

pub mod ledger;
pub mod reader;
pub mod retention;

use std::time::Duration;

use hind_model::history::settings::{HistoryOverrides, JournalRetention};

use super::model::{Message, QUEUES, TOPIC};
use crate::simulator::random::Random;

/// The addresses whose histories are read. The others have one too.
pub const ADDRESSES: [&str; 5] = [QUEUES[0], QUEUES[1], QUEUES[2], QUEUES[3], TOPIC];

/// The index in [`ADDRESSES`] of a message's address.
fn address_of(message: &Message) -> usize {
    message.sending.place.map_or(QUEUES.len(), |place| place.0)
}

/// What limits the histories of a run. There is only one limit, so that each deletion has a known reason.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Limit {
    /// Only a short disk.
    None,
    /// `history-max-age`, in milliseconds.
    Age(u64),
    /// `history-max-bytes`.
    Bytes(u64),
    /// The `storage-limit` of all histories, in bytes.
    Total(u64),
}

/// The history settings of a run.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// The limit.
    pub limit: Limit,
    /// `page-size-bytes`, unless the run's memory limits set it.
    page_size: u64,
}

impl Settings {
    /// The settings of a run whose clients are `pace` times slower than usual.
    pub fn drawn(pace: u64, random: &mut Random) -> Self {
        let limits = [
            Limit::None,
            Limit::Age(random.between(20, 400) * pace),
            Limit::Bytes(random.between(8_000, 200_000)),
            Limit::Total(random.between(50_000, 600_000)),
        ];
        Self {
            limit: random.pick(&limits),
            page_size: random.between(1_000, 16_000),
        }
    }

    /// The same with a limit that is so many times higher.
    #[must_use]
    pub fn times(self, factor: u64) -> Self {
        let limit = match self.limit {
            Limit::None => Limit::None,
            Limit::Age(age) => Limit::Age(age * factor),
            Limit::Bytes(bytes) => Limit::Bytes(bytes * factor),
            Limit::Total(bytes) => Limit::Total(bytes * factor),
        };
        Self { limit, ..self }
    }

    /// Adds them to a node's settings.
    pub fn apply(self, node: &mut hind_ha::Settings) {
        let matches = &mut node.engine.address_settings;
        let mut all = matches.get("#").cloned().unwrap_or_default();
        all.page_size_bytes.get_or_insert(self.page_size);
        matches.put("#", Some(all));
        let (mut retention, mut history) =
            (JournalRetention::default(), HistoryOverrides::default());
        match self.limit {
            Limit::None => {}
            Limit::Age(age) => retention.period = Some(Duration::from_millis(age)),
            Limit::Bytes(bytes) => history.max_bytes = Some(Some(bytes)),
            Limit::Total(bytes) => retention.storage_limit = Some(bytes),
        }
        matches.set_retention(Some(retention));
        matches.put_history("#", history);
    }
}
