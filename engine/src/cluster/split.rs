// SPDX-License-Identifier: Apache-2.0
//! Keeps a copy of each durable publication while the other broker of the pair may have subscriptions that this one lacks.
//!
//! The other nodes go on forwarding to the subscriptions that they know from that broker, and those messages are kept too. A merge
//! gives each copy to the subscriptions that have missed it. FORMAT.md, "Kept publications".
//!
//! A node that has just started keeps copies too, until each member has listed the subscriptions that it got meanwhile.

use std::sync::Arc;

use hind_model::id::{PageId, QueueId};
use hind_model::message::{Message, Value};
use hind_model::time::Instant;

use super::Cluster;
use super::member::GRACE;
use super::outage::TTL_MAX;
use crate::journal::Level;
use crate::journal::record::{Row, SubscriptionMark};
use crate::notice::Notice;
use crate::settings::store_and_forward::KEPT;
use crate::store::Store;
use crate::turn::Turn;

const MESSAGES_MAX: u64 = 250_000;
const BYTES_MAX: u64 = 256 << 20;
/// Holds the expiration and the [`Recipients`] of a copy.
const PROPERTY: &str = "_HIND_Kept";

/// Whether this broker keeps publications, and how many it has.
#[derive(Debug, Default)]
pub(crate) struct Split {
    /// `None` without a replicated pair.
    is_possible: Option<bool>,
    /// A merge has ended, and the copies are being given out.
    has_merged: bool,
    /// Until when the first lists of the members are awaited after a start.
    joins_until: Option<Instant>,
    messages: u64,
    bytes: u64,
    /// What the members were last told.
    is_announced: bool,
    /// When the copies are next examined, once the pair is merged or in sync.
    pub due: Option<Instant>,
}

impl Split {
    pub fn set_possible(&mut self, is_possible: bool) {
        self.is_possible = Some(is_possible);
    }

    pub fn is_paired(&self) -> bool {
        self.is_possible.is_some()
    }

    pub fn is_possible(&self) -> bool {
        self.is_possible == Some(true) && !self.has_merged
    }

    pub fn end_merge(&mut self) {
        self.has_merged = self.due.is_some();
    }

    #[inline]
    pub fn is_keeping(&self) -> bool {
        self.is_possible() && self.has_room()
    }

    /// Whether it keeps a producer's publication, for the peer or for a member.
    #[inline]
    pub fn keeps_publications(&self) -> bool {
        (self.is_possible() || self.is_joining()) && self.has_room()
    }

    fn has_room(&self) -> bool {
        self.messages < MESSAGES_MAX && self.bytes < BYTES_MAX
    }

    pub fn is_joining(&self) -> bool {
        self.joins_until.is_some()
    }

    /// Awaits the first lists of the members until this time, or with `None` no longer.
    pub fn join_until(&mut self, until: Option<Instant>) {
        self.joins_until = until;
    }

    /// Ends that wait if its time is over.
    pub fn expire_join(&mut self, now: Instant) {
        self.joins_until.take_if(|it| *it <= now);
    }

    /// When the members must be told of a change, or the copies must be given out.
    pub fn deadline(&self, now: Instant) -> Option<Instant> {
        match self.is_announced == self.is_keeping() {
            true if self.is_joining() => self.joins_until,
            true => self.due.filter(|_| !self.is_possible()),
            false => Some(now),
        }
    }

    /// Returns whether the members must be told of a change.
    pub fn take_change(&mut self) -> bool {
        let is_keeping = self.is_keeping();
        std::mem::replace(&mut self.is_announced, is_keeping) != is_keeping
    }

    /// Counts a further copy; false if it is not to be kept.
    pub fn admit(&mut self, copy: &Message, turn: &mut Turn<'_>) -> bool {
        if !self.keeps_publications() {
            return false;
        }
        self.messages += 1;
        self.bytes += copy.whole_size();
        self.due = Some(turn.now.monotonic);
        if !self.keeps_publications() {
            turn.notices.push(Notice::KeptPublicationsFull {
                messages: self.messages,
            });
        }
        true
    }

    /// Logs that the copies, if there are any, wait for an absent broker.
    pub fn report_wait(&self, turn: &mut Turn<'_>) {
        if self.messages > 0 {
            turn.notices.push(Notice::KeptPublicationsWait {
                messages: self.messages,
            });
        }
    }

    /// No copy is left.
    pub fn clear(&mut self) {
        (self.messages, self.bytes, self.due) = (0, 0, None);
        self.has_merged = false;
    }

    /// After recovery: counts the copies.
    pub fn restore(&mut self, store: &mut Store, now: Instant) {
        let Some(queue) = store.queues().named(KEPT) else {
            return;
        };
        let (id, pages) = (
            queue.id(),
            store.pages().after(queue.address_id(), PageId(0)),
        );
        self.bytes = queue.held().whole_size() + pages.map(|(_, it)| it.bytes).sum::<u64>();
        (self.messages, self.due) = (store.message_count(id), Some(now));
        store.state_mut().reserve_for_broker(id);
    }
}

/// Stores that the subscription of this name is to get the kept publications that it has missed, if any are kept.
pub(crate) fn mark_missed(store: &mut Store, name: &Arc<str>, turn: &mut Turn<'_>) {
    if store.queues().named(KEPT).is_some() {
        let row = Row::Subscription(SubscriptionMark::Merged(Arc::clone(name)));
        let record = store.row_record(row, 0, turn);
        store.write_at(Level::FIFTH, None, record, turn);
    }
}

impl Cluster {
    /// After recovery: keeps publications until the members have listed their queues, for at most `connection-ttl`.
    pub(crate) fn begin_join(&mut self, store: &Store, turn: &Turn<'_>) {
        let connections = &store.settings().cluster.connections;
        let ttl = (self.members.values())
            .filter_map(|it| connections.get(it.connection))
            .filter(|it| it.max_hops > 0)
            .map(|it| it.connection_ttl.clamp(GRACE, TTL_MAX))
            .max();
        // Links between Hind brokers have raised the level. In a cluster of earlier releases, nothing else may do so.
        let ttl = ttl.filter(|_| turn.storage.level() >= Level::FIFTH);
        (self.split).join_until(ttl.map(|it| turn.now.monotonic.after(it)));
    }

    /// A member has listed its queues, or is gone.
    pub(crate) fn review_join(&mut self) {
        if self.members.values().all(|it| it.complete > 0) {
            self.split.join_until(None);
        }
    }
}

/// The subscriptions that a kept copy is for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Recipients {
    /// All but those with these hashes of their names, ascending. This broker knew those.
    AllBut(Box<[u64]>),
    /// The queues that another node has named, and that this broker lacks.
    Queues(Vec<QueueId>),
}

impl Recipients {
    /// The copy of a message. It does not expire, or the expiry address would get it.
    pub fn wrap(&self, message: &Message) -> Message {
        let mut numbers = vec![
            message.expiration,
            u64::from(matches!(self, Self::Queues(_))),
        ];
        match self {
            Self::AllBut(known) => numbers.extend(known),
            Self::Queues(ids) => numbers.extend(ids.iter().map(|it| it.0)),
        }
        let bytes = Vec::from_iter(numbers.into_iter().flat_map(u64::to_be_bytes));
        let mut properties = message
            .properties
            .without_forwarding_headers()
            .without(&[PROPERTY]);
        properties.push(PROPERTY, Value::Bytes(&bytes));
        Message {
            expiration: 0,
            properties: properties.finish(),
            ..message.clone()
        }
    }

    /// Undoes [`Recipients::wrap`]; `None` for any other message.
    pub fn of(copy: &Message) -> Option<(Self, Message)> {
        let Value::Bytes(bytes) = copy.properties.get(PROPERTY)? else {
            return None;
        };
        let mut numbers = bytes.as_chunks().0.iter().map(|it| u64::from_be_bytes(*it));
        let expiration = numbers.next()?;
        let recipients = match numbers.next()? {
            0 => Self::AllBut(numbers.collect()),
            1 => Self::Queues(numbers.map(QueueId).collect()),
            _ => return None,
        };
        let properties = copy.properties.without(&[PROPERTY]).finish();
        Some((
            recipients,
            Message {
                expiration,
                properties,
                ..copy.clone()
            },
        ))
    }
}

#[cfg(test)]
mod tests {
    use hind_model::message::Kind;

    use super::*;

    #[test]
    fn a_kept_copy_keeps_its_bytes_and_does_not_expire() {
        let message = Message {
            expiration: 5,
            ..Message::new("t".into(), Kind::Bytes, bytes::Bytes::new())
        };
        for (tag, recipients) in [
            (0, Recipients::AllBut([9].into())),
            (1, Recipients::Queues(vec![QueueId(9)])),
        ] {
            let (copy, golden) = (
                recipients.wrap(&message),
                [5, tag, 9].map(|it| [0, 0, 0, 0, 0, 0, 0, it]).concat(),
            );
            assert_eq!(
                (copy.expiration, copy.properties.get("_HIND_Kept")),
                (0, Some(Value::Bytes(&golden)))
            );
            assert_eq!(Recipients::of(&copy), Some((recipients, message.clone())));
        }
        assert_eq!(Recipients::of(&message), None);
    }
}
