// SPDX-License-Identifier: Apache-2.0
//! Records and the bounded lists that hold them.

use std::fmt;

use crate::side::Side;

/// What a record holds: the send of one of three messages, or a consumer's acknowledgement of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Content(u8);

impl Content {
    const CONSUMER_ACK: u8 = 0b100;
    pub const ALL: [Self; 6] = [
        Self::send(0),
        Self::consumer_ack(0),
        Self::send(1),
        Self::consumer_ack(1),
        Self::send(2),
        Self::consumer_ack(2),
    ];

    pub const fn send(message: u8) -> Self {
        Self(message)
    }

    pub const fn consumer_ack(message: u8) -> Self {
        Self(Self::CONSUMER_ACK | message)
    }

    pub fn is_consumer_ack(self) -> bool {
        self.0 & Self::CONSUMER_ACK != 0
    }
}

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = if self.is_consumer_ack() {
            "ack"
        } else {
            "send"
        };
        write!(f, "{name}{}", self.0 & !Self::CONSUMER_ACK)
    }
}

/// A set of [`Content`]s: sends in the low four bits, consumer acknowledgements in the high four.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ContentSet(u8);

impl ContentSet {
    pub fn insert(&mut self, content: Content) {
        self.0 |= 1 << content.0;
    }

    pub fn contains(self, content: Content) -> bool {
        self.0 & 1 << content.0 != 0
    }

    pub fn iter(self) -> impl Iterator<Item = Content> {
        let all = Content::ALL.into_iter();
        all.filter(move |content| self.contains(*content))
    }

    pub fn bits(self) -> u8 {
        self.0
    }
}

/// A journal record in one byte: four bits of epoch, one for the epoch's holder, three of [`Content`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Record(u8);

impl Record {
    pub const EPOCH_MAX: u8 = 15;

    pub fn new(epoch: u8, holder: Side, content: Content) -> Self {
        assert!(epoch <= Self::EPOCH_MAX, "the epoch fits four bits");
        Self(epoch << 4 | (holder as u8) << 3 | content.0)
    }

    pub fn epoch(self) -> u8 {
        self.0 >> 4
    }

    pub fn content(self) -> Content {
        Content(self.0 & 0b111)
    }
}

impl fmt::Display for Record {
    /// `send0@2b` is the send of message 0, written in epoch 2 by the backup.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let holder = if self.0 & 0b1000 == 0 { 'p' } else { 'b' };
        write!(f, "{}@{}{holder}", self.content(), self.epoch())
    }
}

/// Up to `CAPACITY` records. Unused slots are zero, so that equal lists have equal bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Log<const CAPACITY: usize> {
    len: u8,
    slots: [Record; CAPACITY],
}

impl<const CAPACITY: usize> Log<CAPACITY> {
    pub fn len(&self) -> u8 {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn has_capacity_for(&self, records: u8) -> bool {
        usize::from(self.len + records) <= CAPACITY
    }

    pub fn records(&self) -> &[Record] {
        &self.slots[..usize::from(self.len)]
    }

    pub fn contains(&self, content: Content) -> bool {
        self.prefix_contains(self.len, content)
    }

    /// Whether one of the first `len` records holds `content`.
    pub fn prefix_contains(&self, len: u8, content: Content) -> bool {
        let prefix = &self.records()[..usize::from(len)];
        prefix.iter().any(|record| record.content() == content)
    }

    /// The number of records up to the fork of two logs (M1).
    pub fn common_len(&self, other: &Self) -> u8 {
        let pairs = self.records().iter().zip(other.records());
        pairs.take_while(|(own, other)| own == other).count() as u8
    }

    pub fn push(&mut self, record: Record) {
        self.slots[usize::from(self.len)] = record;
        self.len += 1;
    }

    pub fn truncate(&mut self, len: u8) {
        assert!(len <= self.len, "truncation does not lengthen a log");
        self.slots[usize::from(len)..].fill(Record::default());
        self.len = len;
    }

    pub fn bytes(&self) -> [u8; CAPACITY] {
        self.slots.map(|record| record.0)
    }
}

impl<const CAPACITY: usize> Default for Log<CAPACITY> {
    fn default() -> Self {
        Self {
            len: 0,
            slots: [Record::default(); CAPACITY],
        }
    }
}

impl<const CAPACITY: usize> fmt::Display for Log<CAPACITY> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let records: Vec<String> = self.records().iter().map(Record::to_string).collect();
        write!(f, "[{}]", records.join(" "))
    }
}
