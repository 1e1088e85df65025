// SPDX-License-Identifier: Apache-2.0
//! Counts durations in fixed buckets, for the metrics.

use std::time::Duration;

use hind_model::measurement::Histogram;

/// The upper bounds of the buckets, in microseconds.
const BOUNDS: [u64; 17] = [
    10, 25, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 20_000, 50_000, 100_000, 250_000, 500_000,
    1_000_000, 2_500_000, 10_000_000,
];

/// A histogram of durations that never allocates.
#[derive(Clone, Copy, Debug, Default)]
pub struct Latencies {
    /// The last bucket has no bound.
    counts: [u64; BOUNDS.len() + 1],
    sum: Duration,
}

impl Latencies {
    pub fn record(&mut self, duration: Duration) {
        let is_below = |bound: &&u64| Duration::from_micros(**bound) < duration;
        self.counts[BOUNDS.iter().take_while(is_below).count()] += 1;
        self.sum = self.sum.saturating_add(duration);
    }

    pub fn histogram(&self) -> Histogram {
        let cumulative = self.counts.iter().scan(0, |total, count| {
            *total += count;
            Some(*total)
        });
        let bounds = BOUNDS.into_iter().map(Duration::from_micros);
        Histogram {
            buckets: bounds.zip(cumulative).collect(),
            count: self.counts.iter().sum(),
            sum: self.sum,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_counts_in_every_bucket_whose_bound_it_does_not_exceed() {
        let mut latencies = Latencies::default();
        for micros in [10, 11, 25, 60_000_000] {
            latencies.record(Duration::from_micros(micros));
        }
        let histogram = latencies.histogram();
        let counts: Vec<u64> = histogram.buckets.iter().map(|(_, count)| *count).collect();
        assert_eq!(counts[..3], [1, 3, 3]);
        assert_eq!((counts.last(), histogram.count), (Some(&3), 4));
        assert_eq!(histogram.sum, Duration::from_micros(60_000_046));
    }
}
