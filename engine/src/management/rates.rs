// SPDX-License-Identifier: Apache-2.0
//! The message rates of all queues, for sorting a list by them. They are sampled only while somebody asks for that list.

use hind_model::id::QueueId;
use hind_model::time::Instant;

use crate::age::millis_between;
use crate::id_map::IdMap;
use crate::queue::Queue;
use crate::store::Store;

/// The least time between two samples, in ms.
const INTERVAL_MIN: u64 = 1_000;
/// An older sample says nothing about the current rate.
const INTERVAL_MAX: u64 = 120_000;

/// The latest sample of each queue that has had a message.
#[derive(Debug, Default)]
pub(super) struct Rates {
    samples: IdMap<QueueId, Sample>,
    /// When the latest pass began.
    at: Option<Instant>,
    /// The ms between the last two passes, unless that is too long.
    interval: Option<u64>,
    /// While a pass is under way: the last queue that it has sampled, and the samples of the pass before.
    pass: Option<(QueueId, IdMap<QueueId, Sample>)>,
}

/// Messages added and acknowledged.
#[derive(Clone, Copy, Debug, Default)]
struct Sample {
    totals: [u64; 2],
    /// Since the pass before.
    rises: [u64; 2],
}

impl Rates {
    /// Begins a pass over all queues, unless the last one is recent.
    pub fn begin_sampling(&mut self, now: Instant) {
        let interval = self.at.map_or(u64::MAX, |at| millis_between(at, now));
        if self.pass.is_none() && interval >= INTERVAL_MIN {
            (self.at, self.interval) = (Some(now), Some(interval).filter(|it| *it <= INTERVAL_MAX));
            self.pass = Some((QueueId(0), std::mem::take(&mut self.samples)));
        }
    }

    /// Samples queues until the work budget ends. Returns whether all have their sample.
    pub fn continue_sampling(&mut self, store: &mut Store) -> bool {
        while let Some((last, before)) = &mut self.pass {
            if store.is_exhausted() {
                return false;
            }
            store.spend(1);
            let Some(queue) = store.queues().next_after(*last) else {
                self.pass = None;
                break;
            };
            *last = queue.id();
            let totals = [queue.counters().added, queue.counters().acknowledged];
            if totals != [0, 0] {
                let earlier = before.remove(*last).unwrap_or_default().totals;
                let rises = [0, 1].map(|it| totals[it].saturating_sub(earlier[it]));
                self.samples.insert(*last, Sample { totals, rises });
            }
        }
        true
    }

    /// The messages added and acknowledged per second, to one decimal; `None` until there are two samples.
    pub fn of(&self, queue: &Queue) -> Option<[f64; 2]> {
        let interval = self.interval?;
        let sample = self.samples.get(queue.id()).copied().unwrap_or_default();
        let tenths = |rise: u64| rise.saturating_mul(10_000).div_ceil(interval);
        Some(sample.rises.map(|rise| tenths(rise) as f64 / 10.0))
    }
}
