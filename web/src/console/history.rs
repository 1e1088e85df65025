// SPDX-License-Identifier: Apache-2.0
//! The recent counters of the broker and of some queues, for charts and rates.
//!
//! A page records the counters that it has read anyway, so history is detailed while it is watched, and costs little otherwise.
//! Times are milliseconds since the console was created.

use std::collections::{HashMap, VecDeque};

use super::parameters::digest;

/// The queues that have a history. The one that was recorded least recently gives way.
const QUEUES_MAX: usize = 500;
/// The least distance of two points.
const FINE_STEP: u64 = 1_500;
/// For how long all points are kept.
const FINE_SPAN: u64 = 310_000;
/// The least distance of older points.
const COARSE_STEP: u64 = 60_000;
/// How far the history of a queue reaches.
pub const QUEUE_SPAN: u64 = 3_600_000;
/// How far the history of the broker reaches.
pub const BROKER_SPAN: u64 = 24 * QUEUE_SPAN;
/// A current rate is the average over this time, if the points allow it.
const RATE_SPAN: u64 = 5_000;
/// An average over a longer time is not shown as a current rate.
const RATE_SPAN_MAX: u64 = 2 * COARSE_STEP;

/// The counters of a queue, or their sums over all queues.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Counters {
    /// Messages added.
    pub added: u64,
    /// Messages acknowledged.
    pub acknowledged: u64,
    /// Messages on the queue.
    pub backlog: u64,
}

/// Selects a counter.
pub type Counter = fn(&Counters) -> u64;

/// Counters over time.
///
/// *Invariants*: the times of the points rise; `added` and `acknowledged` never fall.
#[derive(Clone, Default, Debug)]
pub struct Series {
    points: VecDeque<(u64, Counters)>,
    /// The counters of the last point as the broker reported them. They fall when they are reset or a queue is deleted.
    reported: Counters,
}

impl Series {
    /// The broker has been active since this time. If that is after the last point, the next counters are no rise: a broker
    /// that takes over or restarts counts its whole backlog as added.
    fn serves_since(&mut self, since: u64) {
        if self.extent().is_some_and(|(_, last)| last < since) {
            (self.reported.added, self.reported.acknowledged) = (u64::MAX, u64::MAX);
        }
    }

    /// Adds a point, and forgets those older than `span`.
    pub fn record(&mut self, now: u64, reported: Counters, span: u64) {
        let mut counters = reported;
        if let Some(&(at, last)) = self.points.back() {
            if now < at + FINE_STEP {
                return;
            }
            let rise = |of: Counter| of(&last) + of(&reported).saturating_sub(of(&self.reported));
            counters.added = rise(|it| it.added);
            counters.acknowledged = rise(|it| it.acknowledged);
        }
        self.reported = reported;
        self.points.push_back((now, counters));
        let recent = self.points.partition_point(|(at, _)| at + FINE_SPAN < now);
        // The last old point stays, so that the recent ones have a predecessor.
        let mut index = recent.saturating_sub(2);
        while index > 0 && self.points[index].0 < self.points[index - 1].0 + COARSE_STEP {
            self.points.remove(index);
            index -= 1;
        }
        while self.points.get(1).is_some_and(|(at, _)| at + span < now) {
            self.points.pop_front();
        }
    }

    /// The times of the first and the last point.
    pub fn extent(&self) -> Option<(u64, u64)> {
        Some((self.points.front()?.0, self.points.back()?.0))
    }

    /// A counter at a time, interpolated; `None` outside the [extent](Self::extent).
    pub fn value(&self, counter: Counter, time: u64) -> Option<f64> {
        let next = self.points.partition_point(|(at, _)| *at < time);
        let (to, after) = self.points.get(next)?;
        if *to == time {
            return Some(counter(after) as f64);
        }
        let (from, before) = self.points.get(next.checked_sub(1)?)?;
        let (before, after) = (counter(before) as f64, counter(after) as f64);
        Some(before + (after - before) * (time - from) as f64 / (to - from) as f64)
    }

    /// The rise per second in the `span` before `time`, or in the part of it that is known.
    pub fn rate_before(&self, counter: Counter, time: u64, span: u64) -> Option<f64> {
        let from = time.saturating_sub(span).max(self.extent()?.0);
        let rise = self.value(counter, time)? - self.value(counter, from)?;
        (from < time).then(|| rise * 1_000.0 / (time - from) as f64)
    }

    /// The current rise per second.
    pub fn rate(&self, counter: Counter) -> Option<f64> {
        let mut times = self.points.iter().rev().map(|(at, _)| *at);
        let (last, previous) = (times.next()?, times.next()?);
        let rate = self.rate_before(counter, last, RATE_SPAN);
        rate.filter(|_| last - previous <= RATE_SPAN_MAX)
    }
}

/// All series.
#[derive(Default, Debug)]
pub struct History {
    /// The sums over all queues.
    pub broker: Series,
    /// By the digest of the name, whose length a client chooses.
    queues: HashMap<u64, Series>,
}

impl History {
    /// Notes when the broker last became active.
    pub fn serves_since(&mut self, since: u64) {
        let all = self.queues.values_mut().chain([&mut self.broker]);
        all.for_each(|series| series.serves_since(since));
    }

    /// Adds a point to a queue's series.
    pub fn record_queue(&mut self, name: &str, now: u64, counters: Counters) -> &Series {
        let key = digest(name);
        if self.queues.len() >= QUEUES_MAX && !self.queues.contains_key(&key) {
            let last = |series: &Series| series.extent().map(|(_, last)| last);
            let stalest = self.queues.iter().min_by_key(|(_, series)| last(series));
            if let Some(stalest) = stalest.map(|(key, _)| *key) {
                self.queues.remove(&stalest);
            }
        }
        let series = self.queues.entry(key).or_default();
        series.record(now, counters, QUEUE_SPAN);
        series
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
    fn a_rate_needs_two_recent_points_and_survives_a_reset() {
        let mut series = Series::default();
        let mut rate_after = |now, count| {
            series.record(now, added(count), QUEUE_SPAN);
            series.rate(|it| it.added)
        };
        assert_eq!(rate_after(0, 1_000), None);
        assert_eq!(rate_after(2_000, 1_020), Some(10.0));
        assert_eq!(rate_after(7_000, 5), Some(0.0));
        assert_eq!(rate_after(12_000, 105), Some(20.0));
        assert_eq!(rate_after(900_000, 200), None);
    }

    #[test]
    fn the_backlog_of_a_broker_that_has_become_active_again_is_no_rate() {
        let mut history = History::default();
        let mut rate_after = |since, now, count| {
            history.serves_since(since);
            history
                .record_queue("q", now, added(count))
                .rate(|it| it.added)
        };
        assert_eq!(rate_after(0, 1_000, 10), None);
        assert_eq!(rate_after(4_000, 6_000, 90_000), Some(0.0));
        assert_eq!(rate_after(4_000, 11_000, 90_050), Some(10.0));
    }

    #[test]
    fn days_of_points_stay_bounded_and_keep_their_rate() {
        let (mut series, end) = (Series::default(), 2 * BROKER_SPAN);
        for now in (0..=end).step_by(2_000) {
            series.record(now, added(now / 100), BROKER_SPAN);
        }
        assert!(
            (1_500..1_610).contains(&series.points.len()),
            "{}",
            series.points.len()
        );
        assert_eq!(
            series.rate_before(|it| it.added, end, BROKER_SPAN),
            Some(10.0)
        );
    }

    #[test]
    fn the_queue_recorded_least_recently_gives_way() {
        let mut history = History::default();
        for number in 0..=QUEUES_MAX as u64 {
            history.record_queue(&number.to_string(), number, added(0));
        }
        assert_eq!(history.queues.len(), QUEUES_MAX);
        assert!(!history.queues.contains_key(&digest("0")));
    }
}
