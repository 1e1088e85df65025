// SPDX-License-Identifier: Apache-2.0
//! The state of one session of a simulated Core client: its consumers and its outstanding requests.

use std::collections::{BTreeMap, VecDeque};

use bytes::BytesMut;
use hind_core::codec::Head;

use super::browse::Browser;
use super::resend_cache::ResendCache;
use crate::simulator::depth::model::{AckMode, SubscriptionId, TransactionNumber, Uid};

/// The transaction mode of a session. A client has one session of each.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum SessionKind {
    /// Sends and acknowledgements are committed automatically.
    Auto,
    /// They belong to a local transaction.
    Transacted,
    /// They belong to the current XA branch.
    Xa,
}

impl SessionKind {
    pub const ALL: [Self; 3] = [Self::Auto, Self::Transacted, Self::Xa];

    /// The session's channel.
    pub fn channel(self) -> i64 {
        10 + self as i64
    }

    pub fn of_channel(channel: i64) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.channel() == channel)
    }
}

/// The request that a response answers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Expected {
    Sent(Uid),
    Acknowledged(SubscriptionId, Vec<Uid>),
    Committed(TransactionNumber),
    /// The session has stopped, so the rollback can proceed.
    Stopped,
    RolledBack,
    /// The creation of this consumer.
    Consumes(i64),
    /// A consumer is closed.
    Unsubscribed(i64),
    /// A durable subscription is gone.
    Deleted,
    Closed,
}

/// A Core consumer of the client.
#[derive(Debug)]
pub(super) struct Consumer {
    pub id: SubscriptionId,
    pub mode: AckMode,
    /// It uses flow control, and returns credit for each frame.
    pub has_window: bool,
    pub closed: bool,
    /// The broker has confirmed its creation.
    pub is_open: bool,
    /// Unacknowledged deliveries, oldest first, each with the broker's message id.
    pub unanswered: Vec<(Uid, i64)>,
    /// A large message that is partly received.
    pub incoming: Option<Incoming>,
}

/// A large message that is partly received.
#[derive(Debug)]
pub(super) struct Incoming {
    pub head: Head,
    pub attempt: i32,
    pub body: BytesMut,
}

/// A Core session of the client.
#[derive(Debug, Default)]
pub(super) struct Session {
    pub consumers: BTreeMap<i64, Consumer>,
    pub last_consumer: i64,
    /// Outstanding requests, each with its correlation id if it has one.
    pub expected: VecDeque<(Option<i64>, Expected)>,
    /// The current local transaction or XA branch.
    pub transaction: Option<TransactionNumber>,
    /// It is stopping, rolling back or restarting, and does nothing else.
    pub is_busy: bool,
    /// Large messages that are partly received, even if their consumer has closed since.
    pub unfinished: BTreeMap<i64, Uid>,
    /// Its browsers, by consumer id.
    pub browsers: BTreeMap<i64, Browser>,
    /// The state for reattaching.
    pub resend_cache: ResendCache,
}

impl Session {
    /// Removes the request with this correlation id, or the oldest one without.
    pub fn take(&mut self, correlation: Option<i64>) -> Option<Expected> {
        let mut expected = self.expected.iter();
        let at = expected.position(|(of, _)| *of == correlation)?;
        self.expected.remove(at).map(|(_, expected)| expected)
    }

    /// Messages whose arrival is in doubt when it ends.
    pub fn unconfirmed(&mut self) -> impl Iterator<Item = Uid> {
        self.expected.drain(..).filter_map(|(_, it)| match it {
            Expected::Sent(uid) => Some(uid),
            _ => None,
        })
    }

    /// The number of unacknowledged deliveries.
    pub fn holds(&self) -> usize {
        let consumers = self.consumers.values();
        consumers.map(|consumer| consumer.unanswered.len()).sum()
    }

    /// Whether a consumer's creation is unconfirmed. Clients send nothing else in the session until then.
    pub fn is_beginning(&self) -> bool {
        let mut expected = self.expected.iter();
        expected.any(|(_, it)| matches!(it, Expected::Consumes(_)))
    }

    /// Consumers that are there and not closed.
    pub fn open(&self) -> Vec<i64> {
        let consumers = self.consumers.iter();
        let open = consumers.filter(|(_, consumer)| consumer.is_open && !consumer.closed);
        open.map(|(number, _)| *number).collect()
    }
}
