// SPDX-License-Identifier: Apache-2.0
//! The order in which the messages of several sites replace each other, on last-value and ring queues.

use std::cmp::Ordering;

use bytes::BufMut;

use super::{Cursor, number};
use crate::message::Properties;

/// The first byte of a mark with a rank. The mark of an identity may follow the rank.
const RANKED: u8 = 0x80;

/// A message's place in that order. The site that accepts the message assigns it, and it is the same at every site.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Rank {
    /// A reading of the site's logical clock, which is ahead of every rank that the site has seen.
    pub time: u64,
    /// A hash of the node's id, which breaks a tie.
    pub node: u32,
    /// When the message becomes deliverable, ms since 1970.
    pub due: u64,
    pub is_scheduled: bool,
}

impl Rank {
    const LENGTH: usize = 21;

    /// The rank in the mark of these properties.
    #[inline]
    pub fn of(properties: &Properties) -> Option<Self> {
        Self::read(split(properties.mark()?).0.get(1..)?)
    }

    /// The properties with this rank. They keep their identity.
    pub fn on(self, properties: &Properties) -> Properties {
        let (_, identity) = split(properties.mark().unwrap_or_default());
        properties.with_mark(1 + Self::LENGTH + identity.len(), |out| {
            out.put_u8(RANKED);
            out.put_slice(&self.bytes());
            out.put_slice(identity);
        })
    }

    /// Its bytes in a mark, and in [`Part::LastValue`](super::Part::LastValue).
    pub fn bytes(self) -> [u8; Self::LENGTH] {
        let mut bytes = [0; Self::LENGTH];
        let mut out = &mut bytes[..];
        out.put_u64(self.time);
        out.put_u32(self.node);
        out.put_u64(self.due);
        out.put_u8(self.is_scheduled.into());
        bytes
    }

    /// `None` if the bytes are malformed, or leave a clock no room to advance.
    pub fn read(bytes: &[u8]) -> Option<Self> {
        let mut from = Cursor::new(bytes);
        let rank = Self {
            time: number(&mut from).filter(|it| it >> 63 == 0)?,
            node: u32::from_be_bytes(from.array().ok()?),
            due: number(&mut from)?,
            is_scheduled: from.u8().ok().filter(|it| *it <= 1)? == 1,
        };
        from.is_empty().then_some(rank)
    }

    /// Compares two values of one key; the later one is greater. A scheduled value counts as sent at its delivery time.
    pub fn compare(self, other: Self) -> Ordering {
        let is_due_first = self.is_scheduled || other.is_scheduled;
        let key = |it: Self| (is_due_first.then_some(it.due), it.time, it.node);
        key(self).cmp(&key(other))
    }
}

/// The part of a mark that holds a rank, which may be empty, and the rest.
#[inline]
pub(super) fn split(mark: &[u8]) -> (&[u8], &[u8]) {
    match mark.split_at_checked(1 + Rank::LENGTH) {
        Some(parts @ ([RANKED, ..], _)) => parts,
        _ => (&[], mark),
    }
}
