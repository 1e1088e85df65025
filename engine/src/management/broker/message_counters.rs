// SPDX-License-Identifier: Apache-2.0
//! The broker's operations that control the message counters of all queues.

use hind_model::json::Json;

use crate::failure::Failure;
use crate::management::handler::{Handler, operation};
use crate::management::operation::{Call, Outcome};
use crate::queue::message_counter::{MessageCounter, Totals};

pub(super) const OPERATIONS: &[Handler<()>] = &[
    operation("enableMessageCounters", |call, (), _| {
        let sampler = &mut call.management.sampler;
        if !sampler.is_enabled() {
            sampler.schedule(call.turn.now.monotonic);
        }
        Ok(Json::Null)
    }),
    operation("disableMessageCounters", |call, (), _| {
        if !call.management.sampler.is_enabled() {
            return Ok(Json::Null);
        }
        call.management.sampler.disable();
        call.change_counters(|counter, time| {
            counter.totals = Totals::default();
            counter.reset_history(time);
        })
    }),
    operation("resetAllMessageCounters", |call, (), _| {
        call.change_counters(|counter, _| counter.totals = Totals::default())
    }),
    operation("resetAllMessageCounterHistories", |call, (), _| {
        call.change_counters(MessageCounter::reset_history)
    }),
    operation("setMessageCounterSamplePeriod", |call, (), with| {
        let sampler = &mut call.management.sampler;
        sampler.period_ms = positive(with.count(0)?, "AMQ229047", "sample period")?;
        if sampler.is_enabled() {
            sampler.schedule(call.turn.now.monotonic);
        }
        Ok(Json::Null)
    }),
    operation("setMessageCounterMaxDayCount", |call, (), with| {
        call.management.sampler.max_day_count = positive(with.count(0)?, "AMQ229046", "count")?;
        Ok(Json::Null)
    }),
];

fn positive(value: i64, id: &str, what: &str) -> Result<u64, Failure> {
    let valid = u64::try_from(value).ok().filter(|value| *value > 0);
    valid.ok_or_else(|| {
        Failure::new(format!(
            "{id}: invalid value: {value} {what} must be greater than 0"
        ))
    })
}

impl Call<'_, '_> {
    /// Calls `change` with each counter and the time.
    fn change_counters(&mut self, change: fn(&mut MessageCounter, u64)) -> Outcome {
        self.router
            .store
            .spend_each(self.router.store.queues().count() / 4);
        for queue in self.router.store.queues_mut().by_id_mut() {
            if let Some(counter) = queue.message_counter_mut() {
                change(counter, self.turn.wall().stamp());
            }
        }
        Ok(Json::Null)
    }
}
