// SPDX-License-Identifier: Apache-2.0
//! The content of cluster entries. No other module reads or writes their texts. FORMAT.md, "Cluster entries".

use std::borrow::Cow;
use std::sync::Arc;

use hind_model::ha::connector::Connector;
use hind_model::id::{AddressId, ClientSessionId, MessageId, PageId, QueueId};
use hind_model::json::Json;
use hind_model::site::mirror::{Action, MirrorId};

use super::received_send::ReceivedSend;
use super::sites::{Deleted, PeerSite, Tombstone};
use super::{CopyKey, CopyRow, PagePlace, SubscriptionMark, Table};
use crate::additions::Additions;
use crate::connector_url;

#[cfg(test)]
mod tests;

const ELSEWHERE: &str = "elsewhere";
const MIRROR_TARGET: &str = "target";
const WITHOUT_QUEUES: &str = "without queues";

/// What a [`ClusterEntry`](super::ClusterEntry) stores.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Row {
    /// A decision of the `LOCAL` grouping handler: a group id with a dot and a routing name, and its queue's cluster name.
    Group {
        key: Arc<str>,
        queue: Arc<str>,
    },
    /// The retained message of an address was deleted. `is_own`: by a client of this node.
    Deletion {
        address: Arc<str>,
        is_own: bool,
    },
    /// The unfinished hand-over of a node's messages.
    ScaleDown {
        node: Arc<str>,
        target: StoredTarget,
    },
    /// A connector that management has added.
    Connector {
        url: Arc<str>,
        connector: Connector,
    },
    /// A bridge that management has created. The JSON of `createBridge` names connectors, which may change.
    Bridge {
        name: Arc<str>,
        json: Arc<str>,
    },
    /// The unfinished move of an MQTT session, with the queues that its source has retired.
    SessionMove {
        client_id: Arc<str>,
        state: Move,
        retired: Vec<QueueId>,
    },
    /// How far the mirror of a broker connection has got.
    Mirror {
        connection: Arc<str>,
        progress: MirrorProgress,
    },
    /// Another broker has mirrored to this one.
    MirrorTarget,
    MirrorAcknowledgement(PendingAcknowledgement),
    MirrorSpan(PageId, Span),
    MirrorCopy(CopyRow),
    /// An entry of a connection router's persisted cache.
    RouterTarget {
        router: Arc<str>,
        key: Arc<str>,
        node: Arc<str>,
    },
    /// What the address settings of a match set beyond those of Artemis.
    Stamps {
        pattern: Arc<str>,
        additions: Additions,
    },
    /// `preserve-delivery-count-on-redistribution` of a match, which [`Row::Stamps`] never holds.
    PreservedCount {
        pattern: Arc<str>,
        is_on: bool,
    },
    /// A last value that is still on its queue, although a newer one has left.
    ReplacedValue(QueueId, MessageId),
    ReceivedSend(ReceivedSend),
    /// The last reading of the clock of [ranks](hind_model::site::mirror::Rank), and its lead over the wall clock, in milliseconds.
    RankClock {
        millis: u64,
        lead: u64,
    },
    /// The random number in the names of the messages whose ids begin with `first`.
    Incarnation {
        first: u64,
        random: u64,
    },
    /// A link has taken named messages from this queue.
    LinkedQueue(QueueId),
    /// A queue that holds the messages for a subscription of a forgotten node.
    StandIn(QueueId),
    Subscription(SubscriptionMark),
    PeerSite(Box<PeerSite>),
    Tombstone(Tombstone),
    /// A long transaction is open on this queue of a mirror. The entry's id is its number.
    MirrorTransaction(QueueId),
    /// How many brokers replicate this journal in turn, if they are more than two.
    SetSize(u8),
}

/// What tells a [`Row`] from all others.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RowKey<'a> {
    Group(&'a str),
    Deletion(&'a str),
    ScaleDown(&'a str),
    Connector(&'a str),
    Bridge(&'a str),
    SessionMove(&'a Move, &'a str),
    Mirror(&'a str),
    MirrorTarget,
    MirrorAcknowledgement(QueueId, MirrorId<'a>),
    MirrorSpan(PageId, &'a str),
    MirrorCopy(CopyKey<'a>),
    RouterTarget { router: &'a str, key: &'a str },
    Stamps(&'a str),
    PreservedCount(&'a str),
    ReplacedValue(QueueId, MessageId),
    ReceivedSend(u128),
    RankClock,
    StandIn(QueueId),
    Incarnation(u64),
    LinkedQueue(QueueId),
    Shared(QueueId),
    Merged(&'a str),
    PeerSite(&'a str),
    Tombstone(Deleted, &'a str),
    MirrorTransaction(QueueId),
    SetSize,
}

/// The target that takes the messages of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct StoredTarget {
    pub node_id: Arc<str>,
    /// Where it was reached; empty if the node is not this one.
    pub address: Arc<str>,
}

/// The durable state of the move of an MQTT session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Move {
    pub time: u64,
    /// The other node.
    pub node: Arc<str>,
    pub stage: MoveStage,
    /// The session on this node.
    pub session: ClientSessionId,
}

/// What a move waits for. The first four are the source's.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum MoveStage {
    /// The target to accept the session.
    Offered,
    /// The session's queues to be empty, and the members' fences.
    Sending,
    /// The remaining fences, and the target's reply to the end.
    Ended,
    /// The same, after the session has ended here in the middle of the move.
    Discarded,
    /// The offer to be stored completely.
    Creating,
    /// The messages of a session that is new here.
    Arriving,
    /// The messages for a session that was here already.
    Merging,
}

const STAGES: [(MoveStage, &str); 7] = [
    (MoveStage::Offered, "offered"),
    (MoveStage::Sending, "sending"),
    (MoveStage::Ended, "ended"),
    (MoveStage::Discarded, "discarded"),
    (MoveStage::Creating, "creating"),
    (MoveStage::Arriving, "arriving"),
    (MoveStage::Merging, "merging"),
];

/// How far a mirror has got.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum MirrorProgress {
    /// Its backlog has been sent up to this message of this address.
    Backlog(AddressId, MessageId),
    /// Its backlog is sent, and it has announced the queues that pass this address filter, which may be empty.
    WithQueues(Arc<str>),
    /// Its backlog is sent, and it has announced no queues.
    WithoutQueues,
}

/// A mirror's acknowledgement of a message that has not arrived, or is with a consumer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct PendingAcknowledgement {
    pub queue: QueueId,
    /// The message's origin, and its id there.
    pub identity: (Arc<str>, u64),
    pub action: Action,
    /// The message's id here; 0 if it has not arrived.
    pub message: MessageId,
    pub place: Option<PagePlace>,
    /// The node that has sent it.
    pub via: Arc<str>,
}

/// The range of the ids of one origin's mirrored messages in a page.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Span {
    pub origin: Arc<str>,
    pub first: u64,
    pub last: u64,
}

impl PendingAcknowledgement {
    pub fn identity(&self) -> MirrorId<'_> {
        let (origin, id) = (&*self.identity.0, self.identity.1);
        MirrorId { origin, id }
    }

    fn parse(key: &str, value: &str) -> Option<Self> {
        let [queue, id, origin] = words(key)?;
        let [action, message, page, index, via] = words(value)?;
        let (page, index) = (PageId(page.parse().ok()?), index.parse().ok()?);
        Some(Self {
            queue: QueueId(queue.parse().ok()?),
            identity: (origin.into(), id.parse().ok()?),
            action: Action::from_number(action.parse().ok()?)?,
            message: MessageId(message.parse().ok()?),
            place: (page.0 != 0).then_some(PagePlace { page, index }),
            via: via.into(),
        })
    }
}

impl MirrorProgress {
    fn parse(value: &str) -> Option<Self> {
        Some(match (value, value.strip_prefix("for ")) {
            ("", _) => Self::WithQueues(Arc::default()),
            (_, Some(filter)) => Self::WithQueues(filter.into()),
            (WITHOUT_QUEUES, _) => Self::WithoutQueues,
            _ => {
                let [address, message] = words(value)?.map(|it| it.parse().ok());
                Self::Backlog(AddressId(address?), MessageId(message?))
            }
        })
    }
}

impl<'a> RowKey<'a> {
    pub const fn table(self) -> Table {
        match self {
            Self::Group(_) => Table::Groups,
            Self::Deletion(_) => Table::Deletions,
            Self::ScaleDown(_) => Table::ScaleDowns,
            Self::Connector(_) => Table::Connectors,
            Self::Bridge(_) => Table::Bridges,
            Self::SessionMove(..) => Table::SessionMoves,
            Self::Mirror(_) | Self::MirrorTarget => Table::Mirrors,
            Self::MirrorAcknowledgement(..) => Table::MirrorAcknowledgements,
            Self::MirrorSpan(..) => Table::MirrorSpans,
            Self::MirrorCopy(key) => key.table(),
            Self::RouterTarget { .. } => Table::RouterTargets,
            Self::Stamps(_) => Table::Stamps,
            Self::PreservedCount(_) => Table::PreservedCounts,
            Self::RankClock => Table::RankClock,
            Self::ReplacedValue(..) => Table::ReplacedValues,
            Self::ReceivedSend(_) => Table::ReceivedSends,
            Self::Incarnation(_) => Table::Incarnations,
            Self::LinkedQueue(_) => Table::LinkedQueues,
            Self::StandIn(_) => Table::StandIns,
            Self::Shared(_) | Self::Merged(_) => Table::SubscriptionMarks,
            Self::PeerSite(_) => Table::PeerSites,
            Self::Tombstone(..) => Table::Tombstones,
            Self::MirrorTransaction(_) => Table::MirrorTransactions,
            Self::SetSize => Table::SetSize,
        }
    }

    /// As it is stored. It is unique within its table.
    pub fn text(self) -> Cow<'a, str> {
        match self {
            Self::Group(text)
            | Self::Deletion(text)
            | Self::ScaleDown(text)
            | Self::Connector(text)
            | Self::Bridge(text)
            | Self::Stamps(text)
            | Self::PeerSite(text)
            | Self::PreservedCount(text) => text.into(),
            Self::RankClock | Self::SetSize => "".into(),
            Self::ReplacedValue(queue, message) => format!("{queue} {}", message.0).into(),
            Self::ReceivedSend(digest) => format!("{digest:x}").into(),

            Self::Incarnation(first) => first.to_string().into(),
            Self::Merged(name) => format!("merged {name}").into(),
            Self::Shared(queue)
            | Self::LinkedQueue(queue)
            | Self::MirrorTransaction(queue)
            | Self::StandIn(queue) => queue.to_string().into(),
            Self::Tombstone(of, name) => format!("{of:?} {name}").into(),
            Self::SessionMove(it, client_id) => {
                format!("{} {} {client_id}", it.time, it.node).into()
            }
            Self::Mirror(connection) => format!("to {connection}").into(),
            Self::MirrorTarget => MIRROR_TARGET.into(),
            Self::MirrorAcknowledgement(queue, it) => {
                format!("{} {} {}", queue.0, it.id, it.origin).into()
            }
            Self::MirrorCopy(key) => key.text().into(),
            Self::MirrorSpan(page, origin) => format!("{} {origin}", page.0).into(),
            // A name from broker.xml cannot contain a NUL.
            Self::RouterTarget { router, key } => format!("{router}\0{key}").into(),
        }
    }
}

impl Row {
    /// `None` unless the URL is `tcp://HOST[:PORT][?NAME=VALUE;…]`.
    pub fn connector(name: &str, url: &str) -> Option<Self> {
        let (url, connector) = (url.into(), connector_url::parse(name, url)?);
        Some(Self::Connector { url, connector })
    }

    pub fn key(&self) -> RowKey<'_> {
        match self {
            Self::Group { key, .. } => RowKey::Group(key),
            Self::Deletion { address, .. } => RowKey::Deletion(address),
            Self::ScaleDown { node, .. } => RowKey::ScaleDown(node),
            Self::Connector { connector, .. } => RowKey::Connector(&connector.name),
            Self::Bridge { name, .. } => RowKey::Bridge(name),
            Self::SessionMove {
                client_id, state, ..
            } => RowKey::SessionMove(state, client_id),
            Self::Mirror { connection, .. } => RowKey::Mirror(connection),
            Self::MirrorTarget => RowKey::MirrorTarget,
            Self::MirrorAcknowledgement(it) => {
                RowKey::MirrorAcknowledgement(it.queue, it.identity())
            }
            Self::MirrorCopy(row) => RowKey::MirrorCopy(row.key()),
            Self::MirrorSpan(page, span) => RowKey::MirrorSpan(*page, &span.origin),
            Self::RouterTarget { router, key, .. } => RowKey::RouterTarget { router, key },
            Self::Stamps { pattern, .. } => RowKey::Stamps(pattern),
            Self::PreservedCount { pattern, .. } => RowKey::PreservedCount(pattern),
            Self::RankClock { .. } => RowKey::RankClock,
            Self::ReplacedValue(queue, message) => RowKey::ReplacedValue(*queue, *message),
            Self::ReceivedSend(it) => RowKey::ReceivedSend(it.digest),
            Self::Incarnation { first, .. } => RowKey::Incarnation(*first),
            Self::LinkedQueue(queue) => RowKey::LinkedQueue(*queue),
            Self::StandIn(queue) => RowKey::StandIn(*queue),
            Self::Subscription(mark) => mark.key(),
            Self::PeerSite(it) => RowKey::PeerSite(&it.node),
            Self::Tombstone(it) => RowKey::Tombstone(it.of, &it.name),
            Self::MirrorTransaction(queue) => RowKey::MirrorTransaction(*queue),
            Self::SetSize(_) => RowKey::SetSize,
        }
    }

    /// Its value, as it is stored.
    pub(super) fn value(&self) -> Cow<'_, str> {
        match self {
            Self::Group { queue: text, .. }
            | Self::Connector { url: text, .. }
            | Self::Bridge { json: text, .. }
            | Self::RouterTarget { node: text, .. } => (**text).into(),
            Self::Deletion { is_own: true, .. } | Self::MirrorCopy(_) | Self::MirrorTarget => {
                "".into()
            }
            Self::Deletion { is_own: false, .. } => ELSEWHERE.into(),
            Self::ScaleDown { target, .. } => {
                format!("{} {}", target.address, target.node_id).into()
            }
            Self::SessionMove { state, retired, .. } => {
                let start = format!("{} {}", STAGES[state.stage as usize].1, state.session.0);
                let add = |text: String, queue: &QueueId| text + " " + &queue.0.to_string();
                retired.iter().fold(start, add).into()
            }
            Self::Mirror { progress, .. } => match progress {
                MirrorProgress::Backlog(address, message) => {
                    format!("{} {}", address.0, message.0).into()
                }
                MirrorProgress::WithQueues(filter) if filter.is_empty() => "".into(),
                MirrorProgress::WithQueues(filter) => format!("for {filter}").into(),
                MirrorProgress::WithoutQueues => WITHOUT_QUEUES.into(),
            },
            Self::MirrorAcknowledgement(it) => {
                let (page, index) = it.place.map_or((0, 0), |it| (it.page.0, it.index));
                let (action, message) = (it.action as u8, it.message.0);
                format!("{action} {message} {page} {index} {}", it.via).into()
            }
            Self::MirrorSpan(_, span) => format!("{} {}", span.first, span.last).into(),
            Self::Stamps { additions, .. } => additions.stored().into(),
            Self::PreservedCount { is_on, .. } => is_on.to_string().into(),
            Self::Incarnation { random, .. } => random.to_string().into(),
            Self::Subscription(_)
            | Self::ReplacedValue(..)
            | Self::ReceivedSend(_)
            | Self::LinkedQueue(_)
            | Self::StandIn(_)
            | Self::Tombstone(_)
            | Self::MirrorTransaction(_) => "".into(),
            Self::PeerSite(it) => format!("{} {}", it.checkpoint, it.their_checkpoint).into(),
            Self::RankClock { millis, lead } => format!("{millis} {lead}").into(),
            Self::SetSize(brokers) => brokers.to_string().into(),
        }
    }

    /// `None` if the key or the value is malformed.
    pub(super) fn parse(table: Table, key: &str, value: &str) -> Option<Self> {
        Some(match table {
            Table::Groups => Self::Group {
                key: key.into(),
                queue: value.into(),
            },
            Table::Deletions => Self::Deletion {
                address: key.into(),
                is_own: matches!(value, "" | ELSEWHERE).then_some(value.is_empty())?,
            },
            Table::ScaleDowns => {
                let [address, node_id] = words(value)?.map(Arc::from);
                let (node, target) = (key.into(), StoredTarget { node_id, address });
                Self::ScaleDown { node, target }
            }
            Table::Connectors => Self::connector(key, value)?,
            Table::Bridges => Self::Bridge {
                name: key.into(),
                json: matches!(Json::parse(value), Ok(Json::Object(_))).then(|| value.into())?,
            },
            Table::SessionMoves => Self::parse_move(key, value)?,
            Table::Mirrors if (key, value) == (MIRROR_TARGET, "") => Self::MirrorTarget,
            Table::Mirrors => Self::Mirror {
                connection: key.strip_prefix("to ")?.into(),
                progress: MirrorProgress::parse(value)?,
            },
            Table::MirrorAcknowledgements => {
                Self::MirrorAcknowledgement(PendingAcknowledgement::parse(key, value)?)
            }
            Table::MirrorSpans => {
                let ([page, origin], [first, last]) = (words(key)?, words(value)?);
                let span = Span {
                    origin: origin.into(),
                    first: first.parse().ok()?,
                    last: last.parse().ok()?,
                };
                Self::MirrorSpan(PageId(page.parse().ok()?), span)
            }
            Table::RouterTargets => {
                let (router, key) = key.split_once('\0')?;
                let [router, key, node] = [router, key, value].map(Arc::from);
                Self::RouterTarget { router, key, node }
            }
            Table::Stamps => Self::Stamps {
                pattern: key.into(),
                additions: Additions::from_stored(value)?,
            },
            // These are not stored as texts.
            Table::PreservedCounts
            | Table::StandIns
            | Table::SubscriptionMarks
            | Table::PeerSites
            | Table::Tombstones
            | Table::MirrorConsumed
            | Table::MirrorAlignments
            | Table::OffsetRevisions
            | Table::MirrorTransactions
            | Table::DuplicateClaims
            | Table::UnmetMirrors
            | Table::ReplacedValues
            | Table::ReceivedSends
            | Table::Incarnations
            | Table::LinkedQueues
            | Table::SetSize
            | Table::RankClock => return None,
        })
    }

    fn parse_move(key: &str, value: &str) -> Option<Self> {
        let ([time, node, client_id], [stage, ids]) = (words(key)?, words(value)?);
        let mut ids = ids.split(' ').map(|it| it.parse().ok());
        let state = Move {
            time: time.parse().ok()?,
            node: node.into(),
            stage: STAGES.iter().find(|it| it.1 == stage)?.0,
            session: ClientSessionId(ids.next()??),
        };
        Some(Self::SessionMove {
            client_id: client_id.into(),
            state,
            retired: ids.map(|it| it.map(QueueId)).collect::<Option<_>>()?,
        })
    }
}

/// Splits a text at its first spaces. The last word may contain further ones.
fn words<const N: usize>(text: &str) -> Option<[&str; N]> {
    let (mut parts, mut words) = (text.splitn(N, ' '), [""; N]);
    for word in &mut words {
        *word = parts.next()?;
    }
    Some(words)
}
