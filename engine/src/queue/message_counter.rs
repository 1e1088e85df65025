// SPDX-License-Identifier: Apache-2.0
//! The sampled statistics of a queue (manual, chapter Management, "Message Counters").

use std::collections::VecDeque;

use super::{Counters, Queue};

const HOUR_MS: u64 = 3_600_000;

/// What the samples of one queue have found. Times are in ms since 1970, and 0 for never.
#[derive(Debug, Default)]
pub(crate) struct MessageCounter {
    pub totals: Totals,
    /// The queue's counts at the last sample.
    added: u64,
    acknowledged: u64,
    /// The hour since 1970 in which the history begins.
    first_hour: u64,
    /// The hours in which messages were added, with their number, the oldest first.
    history: VecDeque<(u64, u64)>,
}

/// The part of a [`MessageCounter`] that a reset clears.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Totals {
    pub count: u64,
    /// The count and the queue's depth when they were last listed.
    pub listed_count: u64,
    pub listed_depth: u64,
    pub last_add: u64,
    pub last_acknowledge: u64,
    pub last_sample: u64,
}

impl MessageCounter {
    pub fn new(time: u64) -> Self {
        Self {
            first_hour: time / HOUR_MS,
            ..Self::default()
        }
    }

    /// Adds what has happened since the last sample, and forgets all but the last `days` days.
    pub fn sample(&mut self, counters: &Counters, time: u64, days: u64) {
        // A count that has fallen was reset by an operator.
        let since = |now: u64, before| now.checked_sub(before).unwrap_or(now);
        let added = since(counters.added, self.added);
        if since(counters.acknowledged, self.acknowledged) > 0 {
            self.totals.last_acknowledge = time;
        }
        (self.added, self.acknowledged) = (counters.added, counters.acknowledged);
        self.totals.last_sample = time;
        let hour = time / HOUR_MS;
        if added > 0 {
            self.totals.count += added;
            self.totals.last_add = time;
            match self.history.back_mut() {
                // The clock may have been set back.
                Some((last, count)) if *last >= hour => *count += added,
                _ => self.history.push_back((hour, added)),
            }
        }
        let first = (hour / 24 + 1).saturating_sub(days) * 24;
        self.first_hour = self.first_hour.max(first);
        while self.history.front().is_some_and(|(at, _)| *at < first) {
            self.history.pop_front();
        }
    }

    pub fn reset_history(&mut self, time: u64) {
        self.first_hour = time / HOUR_MS;
        self.history = VecDeque::new();
    }

    /// The last `days` days at most, each as its day since 1970 and the messages of each hour. An hour before the history or
    /// after `time` has `None`.
    pub fn days(&self, time: u64, days: u64) -> impl Iterator<Item = (u64, [Option<u64>; 24])> {
        let now = (time / HOUR_MS).max(self.first_hour);
        let first = (now / 24 + 1).saturating_sub(days);
        (first.max(self.first_hour / 24)..=now / 24).map(move |day| {
            let hours = std::array::from_fn(|of_day| {
                let hour = day * 24 + of_day as u64;
                let place = self.history.binary_search_by_key(&hour, |(at, _)| *at);
                let count = place.map_or(0, |place| self.history[place].1);
                (self.first_hour..=now).contains(&hour).then_some(count)
            });
            (day, hours)
        })
    }
}

impl Queue {
    /// Its message counter, which is created now if it has none.
    pub(crate) fn start_message_counter(&mut self, time: u64) -> &mut MessageCounter {
        self.message_counter
            .get_or_insert_with(|| Box::new(MessageCounter::new(time)))
    }

    /// Its message counter, if it has been started.
    pub(crate) fn message_counter_mut(&mut self) -> Option<&mut MessageCounter> {
        self.message_counter.as_deref_mut()
    }

    /// Adds a sample of the queue's counters to its message counter, which keeps `days` of history.
    pub(crate) fn sample_counters(&mut self, time: u64, days: u64) {
        let counters = self.counters;
        self.start_message_counter(time)
            .sample(&counters, time, days);
    }
}
#[cfg(test)]
mod tests {
    use super::*;

    fn added(added: u64) -> Counters {
        Counters {
            added,
            ..Counters::default()
        }
    }

    #[test]
    fn the_history_has_each_hour_of_the_last_days() {
        let mut counter = MessageCounter::new(22 * HOUR_MS);
        counter.sample(&added(3), 23 * HOUR_MS, 2);
        counter.sample(&added(5), 25 * HOUR_MS, 2);
        let days: Vec<_> = counter.days(25 * HOUR_MS, 2).collect();
        assert_eq!(days[0].1[21..], [None, Some(0), Some(3)]);
        assert_eq!(days[1].1[..3], [Some(0), Some(2), None]);
        counter.sample(&added(5), 48 * HOUR_MS, 2);
        let days = counter.days(48 * HOUR_MS, 10).map(|(day, _)| day);
        assert_eq!(days.collect::<Vec<_>>(), [1, 2]);
        assert_eq!((counter.history.len(), counter.totals.count), (1, 5));
    }

    #[test]
    fn a_reset_of_the_queues_count_loses_no_message() {
        let mut counter = MessageCounter::new(0);
        counter.sample(&added(7), 1, 1);
        counter.sample(&added(2), 2, 1);
        assert_eq!(counter.totals.count, 9);
    }
}
