// SPDX-License-Identifier: Apache-2.0
//! Counts of messages that management asks for too often to look at every message.

use hind_model::message::Message;

use crate::address::ledger::Ledger;

/// Why a message leaves a queue for good: Artemis counts each apart (`MessagesAcknowledged`, `MessagesExpired`,
/// `MessagesKilled`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Departure {
    /// A consumer has accepted it.
    Acknowledged,
    /// Its time was over.
    Expired,
    /// It went to the dead-letter address, or was dropped or purged.
    Killed,
    /// Something newer came.
    Replaced,
}

/// Some messages of a queue: how many there are and how large they are, and the same of the durable ones among them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Tally {
    /// All of them.
    pub all: Ledger,
    /// The durable ones.
    pub durable: Ledger,
    /// The length of all large bodies, which the ledgers leave out, in bytes.
    pub(crate) large_bytes: u64,
    /// The same of the durable messages.
    durable_large_bytes: u64,
}

impl Tally {
    /// The size of all messages with their large bodies, in bytes.
    pub fn whole_size(&self) -> u64 {
        self.all.bytes + self.large_bytes
    }

    /// The same of the durable messages.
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

/// How many messages went where since the broker started.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Counters {
    /// Came in.
    pub added: u64,
    /// Were acknowledged.
    pub acknowledged: u64,
    /// Expired.
    pub expired: u64,
    /// Went to the dead-letter address, were dropped after their last attempt, or purged.
    pub killed: u64,
    /// Went because something newer came: on last-value and ring queues.
    pub replaced: u64,
}

impl Counters {
    /// A message leaves for good.
    pub(crate) fn count(&mut self, why: Departure) {
        match why {
            Departure::Acknowledged => self.acknowledged += 1,
            Departure::Expired => self.expired += 1,
            Departure::Killed => self.killed += 1,
            Departure::Replaced => self.replaced += 1,
        }
    }
}
