// SPDX-License-Identifier: Apache-2.0
//! Samples the message counters of all queues periodically. While they are disabled it has no deadline and uses no memory.

use std::time::Duration;

use hind_model::id::QueueId;
use hind_model::json::Json;
use hind_model::settings::BrokerFacts;
use hind_model::time::{Instant, Now};

use crate::store::Store;
use crate::wall_time::WallTime;

/// The most days that a history keeps, whatever the setting.
const DAYS_MAX: u64 = 366;
/// The units of work for sampling one queue.
const SAMPLING: u64 = 2;

/// The settings of the message counters, which operators can change until the next restart, and the progress of a sample.
#[derive(Debug, Default)]
pub(crate) struct Sampler {
    pub(super) period_ms: u64,
    pub(super) max_day_count: u64,
    /// When the next sample begins; `None` while counters are disabled.
    due: Option<Instant>,
    /// The last queue of an unfinished sample.
    after: QueueId,
}

impl Sampler {
    /// A disabled sampler with the configured settings.
    pub(super) fn new(facts: &BrokerFacts) -> Self {
        let number = |getter, default| {
            let value = facts.configuration.get(getter).and_then(Json::as_number);
            value.map_or(default, i64::unsigned_abs)
        };
        Self {
            period_ms: number("getMessageCounterSamplePeriod", 10_000),
            max_day_count: number("getMessageCounterMaxDayCount", 10),
            ..Self::default()
        }
    }

    /// Begins to sample if the configuration says so.
    pub fn start(&mut self, facts: &BrokerFacts, now: Instant) {
        if facts.configuration.get("isMessageCounterEnabled") == Some(&Json::Flag(true)) {
            self.schedule(now);
        }
    }

    /// When the next sample is due; `None` while counters are disabled.
    pub fn deadline(&self) -> Option<Instant> {
        self.due
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.due.is_some()
    }

    /// The days that each history keeps.
    pub(super) fn days(&self) -> u64 {
        self.max_day_count.min(DAYS_MAX)
    }

    /// Takes the next sample one period from now.
    pub(super) fn schedule(&mut self, now: Instant) {
        self.due = Some(now.after(Duration::from_millis(self.period_ms)));
        self.after = QueueId(0);
    }

    pub(super) fn disable(&mut self) {
        self.due = None;
    }

    /// Samples queues if that is due, until all are done or the work budget ends.
    pub fn run(&mut self, store: &mut Store, now: Now) {
        if self.due.is_none_or(|at| at > now.monotonic) {
            return;
        }
        while let Some(id) = store.queues().next_after(self.after).map(|it| it.id()) {
            if store.is_exhausted() {
                return;
            }
            store.spend(SAMPLING);
            self.after = id;
            if let Some(queue) = store.queue_mut(id) {
                queue.sample_counters(WallTime::of(now).stamp(), self.days());
            }
        }
        self.schedule(now.monotonic);
    }
}
