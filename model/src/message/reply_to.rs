// SPDX-License-Identifier: Apache-2.0
//! The kind of a reply address, which JMS clients write as a prefix: `queue://orders`.

/// A kind of JMS destination. The numbers are those of the annotation `x-opt-jms-reply-to`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(i8)]
pub enum ReplyKind {
    /// `queue://`
    Queue = 0,
    /// `topic://`
    Topic = 1,
    /// `temp-queue://`
    TemporaryQueue = 2,
    /// `temp-topic://`
    TemporaryTopic = 3,
}

impl ReplyKind {
    const ALL: [Self; 4] = [
        Self::Queue,
        Self::Topic,
        Self::TemporaryQueue,
        Self::TemporaryTopic,
    ];

    /// The kind of an annotation's number, if it is one.
    pub fn from_number(number: i64) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| *kind as i64 == number)
    }

    /// What stands before the address.
    pub const fn prefix(self) -> &'static str {
        match self {
            Self::Queue => "queue://",
            Self::Topic => "topic://",
            Self::TemporaryQueue => "temp-queue://",
            Self::TemporaryTopic => "temp-topic://",
        }
    }
}

/// The kind and the bare address of a reply address that has a prefix.
pub fn split(reply_to: &str) -> Option<(ReplyKind, &str)> {
    let mut kinds = ReplyKind::ALL.into_iter();
    kinds.find_map(|kind| Some((kind, reply_to.strip_prefix(kind.prefix())?)))
}
