// SPDX-License-Identifier: Apache-2.0
//! The queue of replies to a client. Each waits for the engine, and they are sent in the order of the requests.

use std::collections::VecDeque;

use bytes::BytesMut;
use hind_model::event::Refusal;
use hind_model::id::{ConsumerId, Ticket};
use smallvec::SmallVec;

use crate::codec::{self, Kind, Reason, Version};
use crate::handshake::ClientLimits;

/// A packet that is to be sent to the client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Reply {
    /// PUBACK for a message of the client.
    PubAck(u16),
    /// PUBREC for a message of the client.
    PubRec(u16),
    /// PUBREL for a message to the client.
    PubRel(u16),
    /// PUBCOMP for a message of the client.
    PubComp(u16),
    /// SUBACK.
    SubAck(Box<FilterResults>),
    /// UNSUBACK.
    UnsubAck(Box<FilterResults>),
    /// No packet: the entry only tracks a command that the broker issued itself, such as reopening this consumer.
    Silent(ConsumerId),
    /// No packet: the entry tracks the end of a subscription that another has replaced.
    Replaced(ConsumerId),
}

/// The content of a SUBACK or UNSUBACK.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct FilterResults {
    pub packet_id: u16,
    /// In the order of the filters.
    pub filters: SmallVec<[FilterResult; 2]>,
    /// The Reason String of a SUBACK.
    pub text: Option<String>,
}

/// The result for one filter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct FilterResult {
    /// The reason code; replaced if the engine refuses.
    pub reason: Reason,
    /// The operation that the filter requests.
    pub operation: Operation,
    /// The ticket of its command, if it needed one.
    pub ticket: Option<Ticket>,
}

/// The pending replies, oldest first.
///
/// *Invariants*: an entry's tickets run from its `first` up to the next entry's; tickets rise without gaps over all entries.
/// An entry is sent when its own tickets and those of all earlier entries are answered [MQTT-4.6.0-2, MQTT-4.6.0-3,
/// MQTT-4.6.0-4].
#[derive(Debug, Default)]
pub(crate) struct Replies {
    entries: VecDeque<Entry>,
    next: u64,
}

#[derive(Debug)]
struct Entry {
    reply: Reply,
    reason: Reason,
    pending: u32,
    first: u64,
}

/// The operation that a ticket belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Operation {
    /// A PUBLISH from the client.
    Publish,
    /// A later step of a message of QoS 2, in either direction.
    Exchange,
    /// A subscription: its consumer, and whether it is new.
    Subscription(ConsumerId, bool),
    /// The end of a subscription.
    Unsubscription(ConsumerId),
}

impl Replies {
    /// Reading pauses while this many replies are pending.
    const PENDING_MAX: usize = 4096;

    /// Issues a ticket. The caller must then [`enqueue`](Self::enqueue) the reply that waits for it.
    pub fn ticket(&mut self) -> Ticket {
        self.next += 1;
        Ticket(self.next - 1)
    }

    /// Queues a reply that waits for the last `tickets` tickets, and for all earlier replies.
    pub fn enqueue(&mut self, reply: Reply, reason: Reason, tickets: u32) {
        self.entries.push_back(Entry {
            reply,
            reason,
            pending: tickets,
            first: self.next - u64::from(tickets),
        });
    }

    /// Records the engine's answer to a ticket, and returns the ticket's operation. If `refused` returns a reason code for
    /// that operation, it replaces the reply's.
    pub fn resolve(
        &mut self,
        ticket: Ticket,
        refused: impl FnOnce(Operation) -> Option<Reason>,
    ) -> Option<Operation> {
        let has_begun = |entry: &Entry| entry.first <= ticket.0;
        // The engine usually answers the oldest entry.
        let after = match self.entries.get(1).is_some_and(has_begun) {
            true => self.entries.partition_point(has_begun),
            false => usize::from(self.entries.front().is_some_and(has_begun)),
        };
        // An entry without tickets begins where the next one does.
        let waiting = |entry: &&mut Entry| entry.pending > 0;
        let entry = self.entries.range_mut(..after).rev().find(waiting)?;
        entry.pending -= 1;
        let (operation, code) = match &mut entry.reply {
            Reply::SubAck(results) | Reply::UnsubAck(results) => {
                let asked = |result: &&mut FilterResult| result.ticket == Some(ticket);
                let result = results.filters.iter_mut().find(asked)?;
                (result.operation, &mut result.reason)
            }
            Reply::Silent(consumer) => {
                (Operation::Subscription(*consumer, true), &mut entry.reason)
            }
            Reply::Replaced(consumer) => (Operation::Unsubscription(*consumer), &mut entry.reason),
            Reply::PubAck(_) | Reply::PubRec(_) => (Operation::Publish, &mut entry.reason),
            Reply::PubRel(_) | Reply::PubComp(_) => (Operation::Exchange, &mut entry.reason),
        };
        if let Some(reason) = refused(operation) {
            *code = reason;
        }
        Some(operation)
    }

    /// The SUBACK that has this ticket, if it has not been sent.
    pub fn sub_ack(&mut self, ticket: Ticket) -> Option<&mut FilterResults> {
        let after = self.entries.partition_point(|it| it.first <= ticket.0);
        let waiting = self
            .entries
            .range_mut(..after)
            .rev()
            .find(|it| it.pending > 0)?;
        match &mut waiting.reply {
            Reply::SubAck(results) => Some(results),
            _ => None,
        }
    }

    /// Writes the replies that are ready, and calls `sent` for each.
    pub fn write(
        &mut self,
        version: Version,
        out: &mut BytesMut,
        mut sent: impl FnMut(&Reply, Reason),
    ) {
        while let Some(entry) = self.entries.front()
            && entry.pending == 0
        {
            entry.put(version, out);
            sent(&entry.reply, entry.reason);
            self.entries.pop_front();
        }
        if self.entries.is_empty() && self.entries.capacity() > 64 {
            self.entries.shrink_to(64);
        }
    }

    /// Whether reading must pause because too many replies are pending.
    pub fn is_full(&self) -> bool {
        self.entries.len() >= Self::PENDING_MAX
    }
}

impl Entry {
    fn put(&self, version: Version, out: &mut BytesMut) {
        let mut acknowledge =
            |kind, packet_id| codec::acknowledge(kind, packet_id, self.reason, version, out);
        match &self.reply {
            Reply::PubAck(id) => acknowledge(Kind::PubAck, *id),
            Reply::PubRec(id) => acknowledge(Kind::PubRec, *id),
            Reply::PubRel(id) => acknowledge(Kind::PubRel, *id),
            Reply::PubComp(id) => acknowledge(Kind::PubComp, *id),
            Reply::SubAck(results) => {
                let text = results.text.as_deref();
                codec::explained_sub_ack(results.packet_id, &results.reasons(), text, version, out);
            }
            Reply::UnsubAck(results) => {
                codec::unsub_ack(results.packet_id, &results.reasons(), version, out);
            }
            Reply::Silent(_) | Reply::Replaced(_) => {}
        }
    }
}

impl FilterResults {
    /// Gives the first refusal as the Reason String, if the client accepts that [MQTT-3.1.2-29, MQTT-3.9.2-1].
    pub fn explain(&mut self, refusal: &Refusal, limits: ClientLimits) {
        /// The most bytes of a SUBACK besides its text and its reason codes.
        const REST: usize = 16;
        let text = refusal.to_string();
        let fits = text.len() <= usize::from(u16::MAX)
            && REST + text.len() + self.filters.len() <= limits.packet_max;
        if limits.wants_reasons && fits && !text.contains(char::is_control) {
            self.text.get_or_insert(text);
        }
    }

    fn reasons(&self) -> SmallVec<[Reason; 16]> {
        self.filters.iter().map(|result| result.reason).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(replies: &mut Replies) -> Vec<u8> {
        let mut out = BytesMut::new();
        replies.write(Version::V5, &mut out, |_, _| {});
        out.to_vec()
    }

    #[test]
    fn mqtt_4_6_0_2_replies_are_sent_in_the_order_of_the_requests() {
        let mut replies = Replies::default();
        let first = replies.ticket();
        replies.enqueue(Reply::PubAck(1), Reason::Success, 1);
        replies.enqueue(Reply::PubRec(2), Reason::NotAuthorized, 0);
        let third = replies.ticket();
        replies.enqueue(Reply::PubComp(3), Reason::Success, 1);
        assert!(replies.resolve(third, |_| None).is_some());
        assert_eq!(written(&mut replies), [0_u8; 0]);
        let refused = replies.resolve(first, |_| Some(Reason::QuotaExceeded));
        assert_eq!(refused, Some(Operation::Publish));
        let all = [0x40, 3, 0, 1, 0x97, 0x50, 3, 0, 2, 0x87, 0x70, 2, 0, 3];
        assert_eq!(written(&mut replies), all);
    }

    #[test]
    fn mqtt_3_8_4_6_a_suback_waits_for_all_of_its_filters() {
        let mut replies = Replies::default();
        let result = |reason, consumer, ticket| FilterResult {
            reason,
            operation: Operation::Subscription(ConsumerId(consumer), true),
            ticket,
        };
        let tickets = [replies.ticket(), replies.ticket()];
        let filters = SmallVec::from_slice(&[
            result(Reason::GrantedQos1, 1, Some(tickets[0])),
            result(Reason::TopicFilterInvalid, 2, None),
            result(Reason::GrantedQos2, 3, Some(tickets[1])),
        ]);
        let results = FilterResults {
            packet_id: 7,
            filters,
            text: None,
        };
        replies.enqueue(Reply::SubAck(Box::new(results)), Reason::Success, 2);
        let operation = replies.resolve(tickets[1], |_| Some(Reason::NotAuthorized));
        assert_eq!(
            operation,
            Some(Operation::Subscription(ConsumerId(3), true))
        );
        assert_eq!(written(&mut replies), [0_u8; 0]);
        assert!(replies.resolve(tickets[0], |_| None).is_some());
        assert_eq!(written(&mut replies), [0x90, 6, 0, 7, 0, 1, 0x8f, 0x87]);
        assert!(replies.resolve(tickets[0], |_| None).is_none());
    }
}
