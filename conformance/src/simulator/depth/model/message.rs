// SPDX-License-Identifier: Apache-2.0
//! The model's record of one message.

use std::fmt;

use super::{ConnectionNumber, Copy, Model, PlaceId, TransactionNumber};
use crate::simulator::random::Random;

/// The number that a producer writes into a message, which identifies it in every protocol.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Uid(pub usize);

impl fmt::Display for Uid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "m{}", self.0)
    }
}

/// The value of the message property that selectors test.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Shade {
    /// Half of the messages.
    Light,
    /// The other half.
    Dark,
}

impl fmt::Display for Shade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Light => "light",
            Self::Dark => "dark",
        })
    }
}

/// The destination, headers and size with which a producer sends a message.
#[derive(Clone, Debug)]
pub struct Sending {
    /// The queue; `None` is the topic.
    pub place: Option<PlaceId>,
    /// Survives a crash.
    pub persistent: bool,
    /// 0 to 9.
    pub priority: u8,
    /// For selectors.
    pub shade: Shade,
    /// When it expires, in milliseconds of wall time.
    pub expires: Option<u64>,
    /// Not to be delivered before this, in milliseconds of wall time.
    pub due: Option<u64>,
    /// Carries a duplicate id.
    pub duplicate_id: bool,
    /// Part of this transaction.
    pub transaction: Option<TransactionNumber>,
    /// Bytes of the body.
    pub size: usize,
}

impl Sending {
    /// Random headers for a message to this place, with size 0. With `may_retry`, it may get a duplicate id so that it
    /// can be resent.
    pub fn any(
        place: Option<PlaceId>,
        persistent: bool,
        transaction: Option<TransactionNumber>,
        may_retry: bool,
        wall: u64,
        random: &mut Random,
    ) -> Self {
        Self {
            place,
            persistent,
            priority: if random.chance(30) {
                random.pick(&[0, 1, 5, 9])
            } else {
                4
            },
            shade: random.pick(&[Shade::Light, Shade::Dark]),
            expires: random.chance(4).then(|| wall + random.between(5, 200)),
            due: random.chance(5).then(|| wall + random.between(1, 60)),
            duplicate_id: may_retry && random.chance(40),
            transaction,
            size: 0,
        }
    }
}

/// Whether the broker has a message, as far as its producer knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
    /// Sent on a connection that still lives: it will be there.
    Pending,
    /// Confirmed: it is there, and survives a crash if it is persistent.
    Certain,
    /// It may be there or not.
    Doubtful,
    /// Not to be seen before its transaction commits.
    InTransaction,
    /// Not to be seen at all.
    Never,
}

/// A message that a client has sent, with everything that the clients know of it.
#[derive(Clone, Debug)]
pub struct Message {
    /// The producer's connection.
    pub connection: ConnectionNumber,
    /// The producer's session. After a reattach, one session may overtake another.
    pub session: usize,
    /// Its destination, headers and size.
    pub sending: Sending,
    /// Whether the broker has it.
    pub fate: Fate,
    /// Its position among the messages of all producers. The order is guaranteed within one connection.
    pub order: u64,
    /// Sent more than once with its duplicate id: its place in the order is that of one of the sends.
    pub retried: bool,
    /// How many sends with a duplicate id there had been, this one included.
    pub duplicate_number: usize,
    /// Sent over MQTT, which cannot carry all of the headers.
    pub of_mqtt: bool,
    /// Sent over AMQP, so AMQP consumers must receive the same bytes.
    pub of_amqp: bool,
    /// Sent again without a duplicate id: it may come twice.
    pub doubled: bool,
    /// The file of its large body was damaged: it may be lost wherever it is, and break off where it is delivered.
    pub body_damaged: bool,
    /// Where it is, or may be.
    pub copies: Vec<Copy>,
}

impl Message {
    /// A message about to be sent.
    pub fn new(connection: ConnectionNumber, sending: Sending) -> Self {
        Self {
            connection,
            session: 0,
            sending,
            fate: Fate::Pending,
            order: 0,
            retried: false,
            duplicate_number: 0,
            of_mqtt: false,
            of_amqp: false,
            doubled: false,
            body_damaged: false,
            copies: Vec::new(),
        }
    }

    /// The key within which its order is guaranteed: connection, session and priority.
    pub fn producer(&self) -> (ConnectionNumber, usize, u8) {
        (self.connection, self.session, self.sending.priority)
    }

    /// Whether any client has received it.
    pub fn was_seen(&self) -> bool {
        self.copies
            .iter()
            .any(|copy| copy.deliveries > 0 || copy.end.is_some())
    }

    /// Which message has this body.
    pub fn read_uid(body: &[u8]) -> Option<Uid> {
        let end = body.iter().position(|byte| *byte == b':')?;
        let text = std::str::from_utf8(&body[..end]).ok()?;
        text.strip_prefix('m')?.parse().ok().map(Uid)
    }

    /// The body of a message: its number, then bytes that follow from it, so that damage is noticed.
    pub fn body(uid: Uid, size: usize) -> Vec<u8> {
        const PRINTABLE: u64 = 0x5f5f_5f5f_5f5f_5f5f;
        let mut body = format!("{uid}:").into_bytes();
        let end = body.len() + size;
        body.reserve(size + 8);
        let mut eight = uid.0 as u64;
        while body.len() < end {
            eight = eight.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(7);
            let text = (eight >> 5 & PRINTABLE) | 0x2020_2020_2020_2020;
            body.extend_from_slice(&text.to_le_bytes());
        }
        body.truncate(end);
        body
    }
}

impl Model {
    /// The last part of a message that is sent in parts is about to go: now it has its place in the order.
    pub fn sending_last(&mut self, connection: ConnectionNumber, uid: Uid) {
        let message = &self.messages[uid.0];
        // Sent again over a connection that had ended, it is where it was before.
        if message.sending.transaction.is_none() && message.connection == connection {
            self.messages[uid.0].order = self.take_order();
        }
    }

    /// The last part of a message will never be sent: it is not to be seen, unless all of it was sent before.
    pub fn broken_off(&mut self, connection: ConnectionNumber, uid: Uid) {
        // Sent again over a connection that had ended, it is what it was before.
        if self.messages[uid.0].connection != connection {
            return;
        }
        self.refused(uid);
        if self.messages[uid.0].retried {
            self.messages[uid.0].fate = Fate::Doubtful;
        }
    }

    /// The outcome of a message will never arrive; a full address may have refused it.
    pub fn outcome_lost(&mut self, uid: Uid) {
        if self.messages[uid.0].fate == Fate::Pending && self.may_be_refused(uid) {
            self.messages[uid.0].fate = Fate::Doubtful;
            self.pending.remove(&uid);
        }
    }

    /// Whether a delivery may be a legitimate duplicate: the message was sent twice, or two brokers have had it.
    pub fn may_be_another(&self, uid: Uid) -> bool {
        self.messages[uid.0].doubled || self.forked
    }

    /// The group a message belongs to, if messages have groups in this run.
    pub fn group_of(&self, uid: Uid) -> Option<usize> {
        let grouped = self.limits.as_ref().is_some_and(|it| it.has_groups);
        grouped.then_some(uid.0 % 5)
    }
}
