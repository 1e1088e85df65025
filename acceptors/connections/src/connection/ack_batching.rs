// SPDX-License-Identifier: Apache-2.0
//! Reads the acknowledgements of a busy consumer in batches.
//!
//! An acknowledgement that arrives alone costs a wake-up and a turn, although its client waits for nothing. So the socket's
//! low-water mark is raised to a few of them. A client that turns out to wait, for a reply or for credit, is exempt for a long time.

use std::time::Duration;

use hind_model::command::{ClientSessionCommand, Command, ConsumerCommand, Outcome};
use hind_model::time::Instant;

use super::Protocol;
use super::coalescing::Mark;

/// The longest time for which input stays unread.
const DELAY_MAX: Duration = Duration::from_millis(8);
/// A batch is what arrives in this time, and at most [`BATCH_READS`] of the former reads.
const BATCH_TIME: Duration = Duration::from_millis(4);
const BATCH_READS: u32 = 8;
/// Batching starts after this many reads of nothing but acknowledgements within [`COUNT_TIME`].
const READS: u32 = 64;
const COUNT_TIME: Duration = Duration::from_millis(100);
/// A client whose reads have more commands on average makes its own batches.
const COMMANDS_MAX: u32 = 3;
/// The exemption of a client that has waited. It is four times as long for each further time, up to 17 minutes.
const EXEMPTION: Duration = Duration::from_secs(4);
const ESCALATIONS_MAX: u8 = 4;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Stage {
    #[default]
    Counting,
    /// The mark is raised, and has not been reached yet.
    Trying,
    Batching,
    /// The mark is lowered again. The next read shows whether the client has waited.
    TimedOut,
}

/// Decides on the low-water mark of one consumer's connection.
#[derive(Debug, Default)]
pub(super) struct AckBatching {
    stage: Stage,
    escalations: u8,
    reads: u32,
    commands: u32,
    bytes: u32,
    /// The end of an exemption or the start of the count, or else the last read.
    since: Instant,
}

/// Whether a client goes on without waiting for the effect of this command, as long as it has credit.
pub(super) fn is_acknowledgement(command: &Command) -> bool {
    match command {
        Command::Consumer(_, ConsumerCommand::Settle(it)) => {
            it.ticket.is_none() && it.transaction.is_none() && it.outcome == Outcome::Accepted
        }
        Command::Consumer(_, ConsumerCommand::Credit(_) | ConsumerCommand::SetCredit(_))
        | Command::ClientSession(_, ClientSessionCommand::Acknowledge(_, None)) => true,
        _ => false,
    }
}

impl AckBatching {
    /// An AMQP connection is always exempt. With batches, a Qpid JMS consumer that was short of CPU time fell behind its producer.
    pub fn new(protocol: Option<Protocol>) -> Self {
        let mut batching = Self::default();
        if protocol == Some(Protocol::Amqp) {
            batching.since = Instant::from_nanos(u64::MAX);
        }
        batching
    }

    pub fn count_bytes(&mut self, bytes: usize) {
        self.bytes = self
            .bytes
            .saturating_add(u32::try_from(bytes).unwrap_or(u32::MAX));
    }

    /// A read has brought only acknowledgements, and they have caused no event.
    pub fn acknowledged(&mut self, now: Instant, commands: usize) -> Option<Mark> {
        if self.is_on() {
            (self.stage, self.since) = (Stage::Batching, now);
            return None;
        }
        let elapsed = now.since(self.since);
        if self.stage == Stage::TimedOut || now < self.since || elapsed > COUNT_TIME {
            return self.stop(now);
        }
        self.reads += 1;
        self.commands = self
            .commands
            .saturating_add(u32::try_from(commands).unwrap_or(u32::MAX));
        if self.reads < READS {
            return None;
        }
        if self.commands > COMMANDS_MAX * READS {
            return self.stop(now);
        }
        let in_time = (BATCH_TIME * READS).as_nanos() / elapsed.as_nanos().max(1);
        let reads = u32::try_from(in_time).map_or(BATCH_READS, |it| it.min(BATCH_READS));
        (self.stage, self.since) = (Stage::Trying, now);
        Some((self.bytes / READS * reads).min(super::coalescing::MARK_MAX))
    }

    /// A read has brought something that the client may wait for.
    pub fn requested(&mut self, now: Instant) -> Option<Mark> {
        if self.stage == Stage::Counting {
            return self.stop(now);
        }
        let exemption = EXEMPTION * (1 << (2 * self.escalations));
        self.escalations = (self.escalations + 1).min(ESCALATIONS_MAX);
        self.stop(now.after(exemption))
    }

    /// When [`AckBatching::expire`] is due.
    pub fn deadline(&self) -> Option<Instant> {
        self.is_on().then(|| self.since.after(DELAY_MAX))
    }

    /// Stops batching if the mark was not reached in time.
    pub fn expire(&mut self, now: Instant) -> Option<Mark> {
        self.deadline().filter(|it| *it <= now)?;
        if self.stage == Stage::Trying {
            return self.requested(now);
        }
        self.stage = Stage::TimedOut;
        Some(1)
    }

    fn is_on(&self) -> bool {
        matches!(self.stage, Stage::Trying | Stage::Batching)
    }

    fn stop(&mut self, until: Instant) -> Option<Mark> {
        let was_on = self.is_on();
        *self = Self {
            escalations: self.escalations,
            since: self.since.max(until),
            ..Self::default()
        };
        was_on.then_some(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(micros: u64) -> Instant {
        Instant::from_nanos(10_000_000_000 + micros * 1_000)
    }

    /// Reads 20 bytes every `gap` microseconds for 100 s, until a mark is set. Returns it with its time.
    fn stream(
        batching: &mut AckBatching,
        from: u64,
        gap: usize,
        commands: usize,
    ) -> Option<(u64, Mark)> {
        (from..from + 100_000_000).step_by(gap).find_map(|time| {
            batching.count_bytes(20);
            Some((time, batching.acknowledged(at(time), commands)?))
        })
    }

    #[test]
    fn the_batch_follows_the_rate_and_slow_or_batching_clients_have_none() {
        for (gap, commands, mark) in [
            (200, 1, Some(160)),
            (1_000, 1, Some(80)),
            (2_000, 1, None),
            (1_000, 4, None),
        ] {
            assert_eq!(
                stream(&mut AckBatching::default(), 0, gap, commands).map(|it| it.1),
                mark,
                "{gap} {commands}"
            );
        }
    }

    #[test]
    fn an_amqp_connection_has_no_batches() {
        for protocol in Protocol::ALL {
            let mut batching = AckBatching::new(Some(protocol));
            assert_eq!(batching.requested(at(0)), None);
            let mark = stream(&mut batching, 0, 1_000, 1);
            assert_eq!(mark.is_none(), protocol == Protocol::Amqp, "{protocol:?}");
        }
    }

    #[test]
    fn the_rest_of_a_burst_is_read_after_the_limit_and_the_next_burst_is_batched_again() {
        let mut batching = AckBatching::default();
        assert_eq!(stream(&mut batching, 0, 1_000, 1), Some((64_000, 80)));
        assert_eq!(batching.acknowledged(at(68_000), 4), None);
        assert_eq!(batching.expire(at(75_999)), None);
        assert_eq!(batching.expire(at(76_000)), Some(1));
        assert_eq!(stream(&mut batching, 76_000, 1_000, 1), Some((140_000, 80)));
    }

    #[test]
    fn a_client_that_has_waited_is_exempt_for_longer_each_time() {
        let mut batching = AckBatching::default();
        let start =
            |batching: &mut AckBatching, from| stream(batching, from, 1_000, 1).expect("a mark").0;
        let first = start(&mut batching, 0);
        assert_eq!(
            batching.expire(at(first + 8_000)),
            Some(1),
            "its credit is less than a batch"
        );
        let second = start(&mut batching, first);
        assert_eq!(batching.requested(at(second)), Some(1));
        let third = start(&mut batching, second);
        batching.acknowledged(at(third), 4);
        assert_eq!(batching.expire(at(third + 8_000)), Some(1));
        assert_eq!(
            batching.requested(at(third + 8_000)),
            None,
            "a request was below the mark"
        );
        let fourth = start(&mut batching, third);
        assert_eq!(
            [second - first, third - second, fourth - third].map(|it| it / 1_000_000),
            [4, 16, 64]
        );
    }
}
