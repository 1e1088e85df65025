// SPDX-License-Identifier: Apache-2.0
//! Coalesces the reads of a client that sends at a high rate and waits for nothing.
//!
//! Such a client wakes a worker for every three or four messages, and the wake-up costs more than they do. So the socket's
//! low-water mark is raised to what arrives in [`BATCH_TIME`]. A client that gets replies or deliveries is not delayed here,
//! because its next packet may be the one that it waits on.

use std::time::Duration;

use hind_model::time::Instant;

/// The input of this much time is read at once.
const BATCH_TIME: Duration = Duration::from_micros(250);
/// After this long without a read, the input below the mark is read, too.
const READ_TIMEOUT: Duration = Duration::from_millis(1);
/// Coalescing starts after this many reads within [`READ_TIMEOUT`].
const READS: u8 = 8;
/// Coalescing does not start for this long after the broker has written to the client.
const AFTER_OUTPUT: Duration = Duration::from_millis(50);
/// A client that does not reach the mark once may be waiting for its messages on another connection. Coalescing then does
/// not start for this long, doubled for each such failure in a row.
const AFTER_FAILURE: Duration = Duration::from_millis(4);
/// The most doublings: about a second.
const DOUBLINGS_MAX: u8 = 8;
/// The highest mark, in bytes. The kernel enlarges the receive buffer for a higher one.
pub(super) const MARK_MAX: u32 = 32 * 1024;

/// A new low-water mark for the socket, in bytes.
pub(super) type Mark = u32;

/// Decides on the low-water mark of one connection.
#[derive(Debug, Default)]
pub(super) struct Coalescing {
    is_on: bool,
    /// How often in a row the mark was not reached once.
    failures: u8,
    /// The reads since `since`, or the batches while it is on.
    reads: u8,
    bytes: u32,
    /// The start of the count, or the last read while it is on. Reads before it are not counted.
    since: Instant,
}

impl Coalescing {
    /// Counts a read.
    pub fn read(&mut self, now: Instant, bytes: usize) -> Option<Mark> {
        if now < self.since {
            return None;
        }
        let elapsed = now.since(self.since);
        if self.is_on {
            self.reads = self.reads.saturating_add(1);
            self.since = now;
            return None;
        }
        if elapsed > READ_TIMEOUT {
            self.count_from(now);
            return None;
        }
        self.reads += 1;
        self.bytes = (self.bytes).saturating_add(u32::try_from(bytes).unwrap_or(u32::MAX));
        if self.reads < READS {
            return None;
        }
        let mark = u128::from(self.bytes) * BATCH_TIME.as_nanos() / elapsed.as_nanos().max(1);
        // Reads as large as the highest mark have nothing to gain.
        let is_worthwhile = self.bytes / u32::from(READS) < MARK_MAX / 2;
        self.count_from(now);
        self.is_on = is_worthwhile;
        is_worthwhile.then(|| u32::try_from(mark).map_or(MARK_MAX, |mark| mark.min(MARK_MAX)))
    }

    /// The broker writes to the client.
    pub fn wrote(&mut self, now: Instant) -> Option<Mark> {
        self.stop(self.since.max(now.after(AFTER_OUTPUT)))
    }

    /// When [`Coalescing::expire`] is due.
    pub fn deadline(&self) -> Option<Instant> {
        self.is_on.then(|| self.since.after(READ_TIMEOUT))
    }

    /// Stops coalescing if the mark was not reached in time.
    pub fn expire(&mut self, now: Instant) -> Option<Mark> {
        self.deadline().filter(|deadline| *deadline <= now)?;
        if self.reads > 0 {
            self.failures = 0;
            return self.stop(now);
        }
        let pause = AFTER_FAILURE * (1 << self.failures);
        self.failures = (self.failures + 1).min(DOUBLINGS_MAX);
        self.stop(now.after(pause))
    }

    fn stop(&mut self, until: Instant) -> Option<Mark> {
        let was_on = self.is_on;
        self.count_from(until);
        was_on.then_some(1)
    }

    fn count_from(&mut self, since: Instant) {
        *self = Self {
            since,
            failures: self.failures,
            ..Self::default()
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(micros: u64) -> Instant {
        Instant::from_nanos(10_000_000_000 + micros * 1_000)
    }

    /// Reads `bytes` every `gap` microseconds in `times`, until a mark is set. Returns it with its time.
    fn stream(
        coalescing: &mut Coalescing,
        times: std::ops::Range<u64>,
        gap: usize,
        bytes: usize,
    ) -> Option<(u64, Mark)> {
        let mut times = times.step_by(gap);
        times.find_map(|time| Some((time, coalescing.read(at(time), bytes)?)))
    }

    #[test]
    fn a_fast_stream_is_read_in_batches_of_a_quarter_millisecond() {
        let mut coalescing = Coalescing::default();
        assert_eq!(
            stream(&mut coalescing, 0..1_000, 25, 400),
            Some((200, 4_000))
        );
        assert_eq!(coalescing.deadline(), Some(at(1_200)));
        assert_eq!(stream(&mut coalescing, 650..2_000, 250, 4_000), None);
        assert_eq!(coalescing.expire(at(2_899)), None);
        assert_eq!(coalescing.expire(at(2_900)), Some(1));
        assert_eq!(coalescing.deadline(), None);
        assert!(stream(&mut coalescing, 3_000..4_000, 25, 400).is_some());
    }

    #[test]
    fn slow_input_and_large_reads_are_not_coalesced() {
        let mut coalescing = Coalescing::default();
        assert_eq!(stream(&mut coalescing, 0..1_000_000, 150, 100), None);
        let mut coalescing = Coalescing::default();
        assert_eq!(stream(&mut coalescing, 0..1_000_000, 20, 65_536), None);
        let mut coalescing = Coalescing::default();
        let (_, mark) = stream(&mut coalescing, 0..1_000, 10, 8_000).expect("a mark");
        assert_eq!(mark, MARK_MAX);
    }

    #[test]
    fn output_ends_coalescing_and_holds_it_off() {
        let mut coalescing = Coalescing::default();
        assert!(stream(&mut coalescing, 0..1_000, 25, 400).is_some());
        assert_eq!(coalescing.wrote(at(500)), Some(1));
        assert_eq!(coalescing.wrote(at(600)), None);
        let (time, _) = stream(&mut coalescing, 600..100_000, 25, 400).expect("a mark");
        assert!((50_600..52_000).contains(&time), "{time}");
    }

    #[test]
    fn a_client_that_waits_for_each_message_is_delayed_once_a_second() {
        let mut coalescing = Coalescing::default();
        let mut starts = vec![0];
        for _ in 0..12 {
            let from = starts[starts.len() - 1] + 1_000;
            let (time, _) = stream(&mut coalescing, from..u64::MAX, 50, 100).expect("a mark");
            assert_eq!(coalescing.expire(at(time + 1_000)), Some(1));
            starts.push(time);
        }
        assert!(starts[2] - starts[1] < 10_000, "{starts:?}");
        assert!((1_000_000..1_100_000).contains(&(starts[12] - starts[11])));
    }
}
