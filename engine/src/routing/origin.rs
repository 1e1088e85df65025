// SPDX-License-Identifier: Apache-2.0
//! Where a message comes from, and the rules of routing that follow from that.

/// Where a message that is being routed comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Origin {
    /// A send or a commit of a client, its will, or an operator's send.
    Client,
    /// A Core bridge, which keeps a message that is refused.
    Bridge,
    /// A federation or another broker connection, which keeps a message that is refused.
    Federation,
    /// Another node of the cluster, which has confirmed it to its producer.
    Node,
    /// A divert's copy of a message that may be dropped itself.
    Diverted,
    /// The history of the address that it goes to.
    Replay,
    /// The message is dead or has expired.
    DeadLetter,
    /// An operator moves or copies it to another address.
    Moved,
    /// An operator sends it back to an address that has had it.
    Retry,
    /// The broker has made it: a notification, or the copy of a retained or retroactive message.
    Broker,
    /// The source of a mirror.
    Mirror,
    /// The same, for a message that no history is to get: the source's has not, or the target's has had it.
    MirrorCopy,
    /// This site's own copy of a mirrored publication, for subscriptions that the source did not know.
    Missed,
    /// The other broker of the pair, after a split brain.
    Merge,
}

/// Who still has a message if its plan is refused. That decides which obstacles refuse the plan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Custody {
    /// A producer, which gets the error. All policies apply as they are configured.
    Producer,
    /// A producer without a connection that could be blocked: a management query.
    Query,
    /// The session of a will, which the disk has already. Only the policies of addresses apply.
    Will,
    /// The source of a link, which has confirmed the message. A plan that would lose the message is refused.
    Link,
    /// The queue from which an operator moves the message. A plan that would lose the message is refused.
    Operator,
    /// Another node, a transaction or a management reply. The policies do not apply, and only a missing anycast queue refuses the plan.
    Admitted,
    /// The broker alone, so the plan is never refused.
    Broker,
}

impl Custody {
    /// Whether the message is being sent for the first time at this site.
    pub const fn is_producer(self) -> bool {
        matches!(self, Self::Producer | Self::Query | Self::Will | Self::Link)
    }

    /// Whether an anycast destination without a queue refuses the message.
    pub const fn needs_queue(self) -> bool {
        self.is_producer() || matches!(self, Self::Admitted)
    }
}

/// What the cache of an address does with a message's duplicate id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Duplicates {
    /// A message with a known id is discarded, and a new id is remembered.
    Discard,
    Remember,
    Ignore,
}

/// What a full address does with a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WhenFull {
    /// Its policy applies, and so does the policy `DROP` on other nodes.
    Policy,
    /// The address pages the message, whatever its policy.
    Page,
    /// The address takes the message beyond its limit, unless its policy is `PAGE`.
    Take,
}

/// When a message enters the history of its address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Recorded {
    Always,
    /// Only if it has a destination. Otherwise it is dropped or stays where it is.
    IfPlaced,
    /// A history has it already, or it is no published message.
    Never,
}

impl Origin {
    /// Whether diverts apply to a message that names no queue ids. `is_fqqn`: its target is one queue.
    pub const fn passes_diverts(self, is_fqqn: bool) -> bool {
        match self {
            Self::Client | Self::Bridge | Self::Federation | Self::Diverted | Self::Replay => true,
            Self::DeadLetter | Self::Moved | Self::Retry => true,
            Self::Broker => !is_fqqn,
            Self::Node | Self::Mirror | Self::MirrorCopy | Self::Missed | Self::Merge => false,
        }
    }

    /// The origin of a divert's copy. The copy of a message that must not be dropped is not dropped either.
    pub const fn of_copy(self) -> Self {
        match self {
            Self::Client
            | Self::Bridge
            | Self::Federation
            | Self::Diverted
            | Self::Replay
            | Self::Broker => Self::Diverted,
            Self::Retry => Self::Moved,
            Self::Node
            | Self::DeadLetter
            | Self::Moved
            | Self::Mirror
            | Self::MirrorCopy
            | Self::Missed
            | Self::Merge => self,
        }
    }

    pub const fn when_full(self) -> WhenFull {
        match self {
            Self::Client | Self::Bridge | Self::Federation | Self::Diverted | Self::Replay => {
                WhenFull::Policy
            }
            Self::Node | Self::Mirror | Self::MirrorCopy | Self::Missed => WhenFull::Page,
            Self::DeadLetter | Self::Moved | Self::Retry | Self::Broker | Self::Merge => {
                WhenFull::Take
            }
        }
    }

    /// Whether queues on other nodes may get the message.
    pub const fn is_balanced(self) -> bool {
        match self {
            Self::Client
            | Self::Bridge
            | Self::Federation
            | Self::Node
            | Self::Diverted
            | Self::Replay => true,
            Self::DeadLetter | Self::Moved | Self::Retry => true,
            Self::Broker | Self::Mirror | Self::MirrorCopy | Self::Missed | Self::Merge => false,
        }
    }

    pub const fn recorded(self) -> Recorded {
        match self {
            Self::Client
            | Self::Bridge
            | Self::Federation
            | Self::Diverted
            | Self::Mirror
            | Self::Merge => Recorded::Always,
            Self::DeadLetter | Self::Moved => Recorded::IfPlaced,
            Self::Node
            | Self::Replay
            | Self::Retry
            | Self::Broker
            | Self::MirrorCopy
            | Self::Missed => Recorded::Never,
        }
    }

    /// Whether it counts as sent: the logging plugin reports it, and `send-to-dla-on-no-route` applies. That does not apply to a
    /// dead letter, because two addresses that name each other would loop.
    pub const fn is_sent(self) -> bool {
        match self {
            Self::Client | Self::Bridge | Self::Federation | Self::Node | Self::Diverted => true,
            Self::Replay | Self::DeadLetter | Self::Moved | Self::Retry => false,
            Self::Broker | Self::Mirror | Self::MirrorCopy | Self::Missed | Self::Merge => false,
        }
    }

    /// Whether another broker has routed it already, so that it keeps its expiry and its headers.
    pub const fn is_replica(self) -> bool {
        match self {
            Self::Mirror | Self::MirrorCopy | Self::Missed | Self::Merge => true,
            Self::Client
            | Self::Bridge
            | Self::Federation
            | Self::Node
            | Self::Diverted
            | Self::Replay => false,
            Self::DeadLetter | Self::Moved | Self::Retry | Self::Broker => false,
        }
    }

    /// Whether its duplicate id enters the cache of its address.
    pub const fn leaves_duplicate_id(self) -> bool {
        match self {
            Self::Diverted | Self::Mirror | Self::MirrorCopy | Self::Missed | Self::Merge => false,
            Self::Client
            | Self::Bridge
            | Self::Federation
            | Self::Node
            | Self::Replay
            | Self::DeadLetter => true,
            Self::Moved | Self::Retry | Self::Broker => true,
        }
    }

    /// Whether mirrors get an event for it. A merge brings the events along, as messages of the mirrors' queues.
    pub const fn is_mirrored(self) -> bool {
        match self {
            Self::Merge => false,
            Self::Client
            | Self::Bridge
            | Self::Federation
            | Self::Node
            | Self::Diverted
            | Self::Replay => true,
            Self::DeadLetter
            | Self::Moved
            | Self::Retry
            | Self::Broker
            | Self::Mirror
            | Self::MirrorCopy
            | Self::Missed => true,
        }
    }
}
