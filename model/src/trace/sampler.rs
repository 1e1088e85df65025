// SPDX-License-Identifier: Apache-2.0
//! Chooses the messages that are traced.

use super::TraceContext;
use crate::random::Random;

/// The random part of a trace id (W3C Trace Context Level 2 §3.2.2.5.2).
const RANDOM_BITS: u64 = (1 << 56) - 1;

/// An OpenTelemetry sampler. Its decision depends only on the trace context, so nodes with the same sampler agree.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Sampler {
    /// A message's own flag decides, and the ratio only for messages without a context.
    pub is_parent_based: bool,
    /// A trace is sampled if the random part of its id is at least this.
    threshold: u64,
}

impl Sampler {
    /// A sampler that takes `ratio` of all traces, from 0 to 1.
    pub fn new(is_parent_based: bool, ratio: f64) -> Self {
        let all = RANDOM_BITS + 1;
        Self {
            is_parent_based,
            threshold: all - ((ratio * all as f64) as u64).min(all),
        }
    }

    /// The context of a `traceparent`, if its message is traced.
    #[inline]
    pub fn sample(self, traceparent: &[u8]) -> Option<TraceContext> {
        if self.is_parent_based && TraceContext::is_declined(traceparent) {
            return None;
        }
        TraceContext::parse(traceparent).filter(|context| match self.is_parent_based {
            true => context.is_sampled,
            false => self.takes(context.trace as u64),
        })
    }

    /// A new trace for a message without a context, if it is to be traced.
    #[inline]
    pub fn start_trace(self, random: &mut Random) -> Option<TraceContext> {
        let low = random.number();
        self.takes(low).then(|| TraceContext {
            trace: u128::from(random.number().max(1)) << 64 | u128::from(low),
            span: random.number().max(1),
            is_sampled: true,
        })
    }

    fn takes(self, low: u64) -> bool {
        low & RANDOM_BITS >= self.threshold
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ratio_starts_its_share_of_traces_and_samples_each_of_them_again() {
        for (ratio, expected) in [(0.0, 0..=0), (0.01, 900..=1100), (1.0, 100_000..=100_000)] {
            let (sampler, mut random) = (Sampler::new(false, ratio), Random::new(1));
            let started =
                Vec::from_iter((0..100_000).filter_map(|_| sampler.start_trace(&mut random)));
            assert!(
                expected.contains(&started.len()),
                "{ratio}: {}",
                started.len()
            );
            for context in started.iter().take(1000) {
                assert_eq!(
                    sampler.sample(context.to_string().as_bytes()),
                    Some(*context)
                );
            }
        }
    }

    #[test]
    fn only_a_parent_based_sampler_obeys_the_flag() {
        let samples = |sampler: Sampler, flags: &str| {
            let text = format!("00-{:032x}-{:016x}-{flags}", 7, 7);
            sampler.sample(text.as_bytes()).is_some()
        };
        assert!(samples(Sampler::new(true, 0.0), "01") && !samples(Sampler::new(false, 0.0), "01"));
        assert!(!samples(Sampler::new(true, 1.0), "00") && samples(Sampler::new(false, 1.0), "00"));
        assert!(!samples(Sampler::new(true, 1.0), "04"));
    }
}
