// SPDX-License-Identifier: Apache-2.0
//! Running message counts, so that management need not scan a queue.

use hind_model::id::MessageId;
use hind_model::message::Message;
use hind_model::time::Instant;

use super::Queue;
use crate::address::ledger::Ledger;
use crate::fate::{Counter, Fate};
use crate::incident::{Incident, Incidents};

/// The number and size of a set of messages, and of the durable ones among them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Tally {
    /// All messages.
    pub all: Ledger,
    /// The durable messages.
    pub durable: Ledger,
    /// The length of all large bodies, which the ledgers leave out, in bytes.
    pub(crate) large_bytes: u64,
    /// The length of the durable messages' large bodies, in bytes.
    durable_large_bytes: u64,
}

impl Tally {
    /// The size of all messages with their large bodies, in bytes.
    pub fn whole_size(&self) -> u64 {
        self.all.bytes + self.large_bytes
    }

    /// The size of the durable messages with their large bodies, in bytes.
    pub fn durable_whole_size(&self) -> u64 {
        self.durable.bytes + self.durable_large_bytes
    }

    pub(super) fn add(&mut self, message: &Message) {
        let size = message.size();
        self.all.add(size);
        self.large_bytes += message.body.in_file();
        if message.durable {
            self.durable.add(size);
            self.durable_large_bytes += message.body.in_file();
        }
    }

    pub(super) fn subtract(&mut self, message: &Message) {
        let size = message.size();
        self.all.subtract(size);
        self.large_bytes -= message.body.in_file();
        if message.durable {
            self.durable.subtract(size);
            self.durable_large_bytes -= message.body.in_file();
        }
    }

    /// Counts these messages.
    pub(super) fn of<'a>(messages: impl Iterator<Item = &'a Message>) -> Self {
        let mut tally = Self::default();
        messages.for_each(|message| tally.add(message));
        tally
    }
}

/// A queue's message counters since the broker started.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Counters {
    /// Messages added to the queue.
    pub added: u64,
    /// Messages acknowledged.
    pub acknowledged: u64,
    /// Messages expired.
    pub expired: u64,
    /// Messages dead-lettered, dropped after their last attempt, or purged.
    pub killed: u64,
    /// Messages replaced by newer ones on a last-value or ring queue.
    pub replaced: u64,
}

impl Counters {
    fn of(&mut self, counter: Counter) -> &mut u64 {
        match counter {
            Counter::Acknowledged => &mut self.acknowledged,
            Counter::Expired => &mut self.expired,
            Counter::Killed => &mut self.killed,
            Counter::Replaced => &mut self.replaced,
        }
    }
}

impl Queue {
    /// Counts a message that was added to a page for this queue.
    pub(crate) fn count_paged(&mut self) {
        self.counters.added += 1;
    }

    /// Takes back the count of a message that was just put on the queue, and had been counted when it was routed.
    pub(crate) fn uncount_added(&mut self) {
        self.counters.added = self.counters.added.saturating_sub(1);
    }

    /// Takes back the counts of a message that has replaced itself.
    pub(crate) fn uncount_replacement(&mut self) {
        self.uncount_added();
        self.counters.replaced = self.counters.replaced.saturating_sub(1);
    }

    /// Counts messages that leave the queue.
    #[inline]
    pub(crate) fn count_fate(&mut self, fate: Fate, count: u64, now: Instant) {
        *self.counters.of(fate.counter()) += count;
        if fate != Fate::Acknowledged {
            self.count_incident(Incident::Left(fate), count, now);
        }
    }

    /// What has kept its messages from their consumers.
    pub(crate) fn incidents(&self) -> &Incidents {
        &self.incidents
    }

    /// Counts messages that did not reach a consumer as they should.
    pub(crate) fn count_incident(&mut self, incident: Incident, count: u64, now: Instant) {
        let acknowledged = self.counters.acknowledged;
        self.incidents.add(incident, count, acknowledged, now);
    }

    /// Records that a consumer has released messages, of which `first` is the oldest.
    pub(crate) fn count_release(&mut self, first: MessageId, now: Instant) {
        self.incidents.add_released(first, now);
    }

    /// Sets the count of added messages to zero.
    pub(crate) fn reset_added(&mut self) {
        self.counters.added = 0;
    }

    /// Sets one counter of the messages that have left to zero.
    pub(crate) fn reset_counter(&mut self, counter: Counter) {
        *self.counters.of(counter) = 0;
    }
}
