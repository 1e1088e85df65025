// SPDX-License-Identifier: Apache-2.0
//! Counts the messages of an address or a queue that did not reach a consumer, in total and over the last minutes.

use std::sync::Arc;

use hind_model::id::MessageId;
use hind_model::time::Instant;

use crate::age::millis_between;
use crate::fate::Fate;

/// For how many ms an incident counts as recent.
pub(crate) const RECENT: u64 = 5 * 60_000;
/// A message that has returned to its queue this often counts as [`Incident::Redelivered`].
pub(crate) const REDELIVERIES: u32 = 3;

/// What happened to a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Incident {
    /// Its address had seen its duplicate id.
    Duplicate,
    /// Its address or the disk was full, and the policy is `DROP`.
    Dropped,
    /// Its address or the disk was full, and its producer got an error.
    Refused,
    /// It reached no queue.
    Unrouted,
    /// An exclusive divert took it.
    Diverted,
    /// It left its queue, and no consumer of this broker acknowledged it.
    Left(Fate),
    /// It returned to its queue for at least the [third](REDELIVERIES) time.
    Redelivered,
}

/// The incidents of one address or queue. Most have none, and then pay one pointer.
#[derive(Debug, Default)]
pub(crate) struct Incidents(Option<Box<Counts>>);

#[derive(Debug, Default)]
struct Counts {
    /// Apart from the others, because a filter is evaluated for every message.
    filter: FilterCounts,
    /// The first message that a consumer last released, and how often in a row.
    released: (MessageId, u32),
    others: Vec<Count>,
    late_producer: Option<Box<LateProducer>>,
}

/// The last producer whose message had used up most of its time to live on arrival. It may have disconnected.
#[derive(Debug)]
pub(crate) struct LateProducer {
    pub user: Arc<str>,
    pub client_id: Option<Arc<str>>,
    pub remote: String,
    /// How old the message was by the broker's clock, at least.
    pub lag_ms: u64,
    pub at: Instant,
}

/// What a queue's filter has done.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FilterCounts {
    pub rejected: u64,
    pub last_rejected: Option<Instant>,
    pub last_matched: Option<Instant>,
}

#[derive(Debug)]
struct Count {
    incident: Incident,
    total: u64,
    last: Instant,
    current: Window,
    /// The window before, if the current one followed it within [`RECENT`].
    previous: Option<Window>,
}

/// The incidents of [`RECENT`] ms from the first of them.
#[derive(Clone, Copy, Debug)]
struct Window {
    start: Instant,
    count: u64,
    progress: u64,
}

/// The recent incidents of one kind.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Recent {
    pub count: u64,
    pub first: Instant,
    pub last: Instant,
    /// The owner's count of ordinary messages at the first of them.
    pub progress: u64,
}

impl Incidents {
    /// Counts incidents. `progress` is a count of ordinary messages, by which a reader can tell the incidents' share.
    pub fn add(&mut self, incident: Incident, count: u64, progress: u64, now: Instant) {
        if count == 0 {
            return;
        }
        let window = Window {
            start: now,
            count,
            progress,
        };
        let others = &mut self.0.get_or_insert_default().others;
        let Some(known) = others.iter_mut().find(|it| it.incident == incident) else {
            others.reserve_exact(1);
            return others.push(Count {
                incident,
                total: count,
                last: now,
                current: window,
                previous: None,
            });
        };
        if millis_between(known.current.start, now) < RECENT {
            known.current.count += count;
        } else {
            let before = std::mem::replace(&mut known.current, window);
            known.previous = (millis_between(known.last, now) < RECENT).then_some(before);
        }
        known.total += count;
        known.last = now;
    }

    /// Records one result of the queue's filter.
    #[inline]
    pub fn add_filtered(&mut self, has_matched: bool, now: Instant) {
        let filter = &mut self.0.get_or_insert_default().filter;
        if has_matched {
            filter.last_matched = Some(now);
        } else {
            filter.rejected += 1;
            filter.last_rejected = Some(now);
        }
    }

    /// Records that a consumer returned messages without a failed attempt, of which `first` is the oldest.
    pub fn add_released(&mut self, first: MessageId, now: Instant) {
        let released = &mut self.0.get_or_insert_default().released;
        let before = if released.0 == first { released.1 } else { 0 };
        *released = (first, before.saturating_add(1));
        if released.1 >= REDELIVERIES {
            self.add(Incident::Redelivered, 1, 0, now);
        }
    }

    pub fn set_late_producer(&mut self, producer: LateProducer) {
        self.0.get_or_insert_default().late_producer = Some(Box::new(producer));
    }

    pub fn late_producer(&self) -> Option<&LateProducer> {
        self.0.as_ref()?.late_producer.as_deref()
    }

    pub fn filter(&self) -> FilterCounts {
        self.0.as_ref().map(|it| it.filter).unwrap_or_default()
    }

    /// The count since the broker became active.
    pub fn total(&self, incident: Incident) -> u64 {
        self.count(incident).map_or(0, |it| it.total)
    }

    /// The incidents of about the last [`RECENT`] ms, and of at most three times that.
    pub fn recent(&self, incident: Incident, now: Instant) -> Option<Recent> {
        let count = self.count(incident)?;
        let is_recent = |at| millis_between(at, now) < RECENT;
        let previous = count.previous.filter(|_| is_recent(count.current.start));
        let first = previous.unwrap_or(count.current);
        is_recent(count.last).then(|| Recent {
            count: count.current.count + previous.map_or(0, |it| it.count),
            first: first.start,
            last: count.last,
            progress: first.progress,
        })
    }

    fn count(&self, incident: Incident) -> Option<&Count> {
        let mut others = self.0.as_ref()?.others.iter();
        others.find(|it| it.incident == incident)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(minute: u64) -> Instant {
        Instant::from_nanos(minute * 60_000_000_000)
    }

    #[test]
    fn a_steady_stream_is_counted_over_the_last_minutes_and_forgotten_after_it_ends() {
        let mut incidents = Incidents::default();
        for minute in 0..=61 {
            incidents.add(Incident::Dropped, 2, minute, at(minute));
        }
        let recent = |minute| incidents.recent(Incident::Dropped, at(minute));
        let expected = |count, first| Recent {
            count,
            first: at(first),
            last: at(61),
            progress: first,
        };
        assert_eq!(recent(61), Some(expected(14, 55)));
        assert_eq!(recent(65), Some(expected(4, 60)));
        assert_eq!(recent(66), None);
        assert_eq!(incidents.total(Incident::Dropped), 124);
        assert_eq!(incidents.total(Incident::Refused), 0);
    }

    #[test]
    fn an_incident_after_a_long_pause_stands_alone() {
        let mut incidents = Incidents::default();
        incidents.add(Incident::Duplicate, 9, 0, at(1));
        incidents.add(Incident::Duplicate, 1, 0, at(60));
        let recent = incidents.recent(Incident::Duplicate, at(60));
        assert_eq!(recent.map(|it| it.count), Some(1));
    }

    #[test]
    fn only_the_same_message_released_again_and_again_counts_as_redelivered() {
        let mut incidents = Incidents::default();
        for first in [1, 2, 3, 3, 4, 4, 4, 4] {
            incidents.add_released(MessageId(first), at(1));
        }
        assert_eq!(incidents.total(Incident::Redelivered), 2);
    }
}
