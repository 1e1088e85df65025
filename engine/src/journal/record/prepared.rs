// SPDX-License-Identifier: Apache-2.0
//! The records of XA branches that are prepared or were ended heuristically.

use bytes::Bytes;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{MessageId, PreparedId, QueueId, Xid};

use super::message::{LastAddress, MessageRecord};
use crate::journal::layout::{Reader, Sink};

/// The outcome that an operator has forced on a prepared branch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Heuristic {
    /// Committed.
    Committed,
    /// Rolled back.
    RolledBack,
}

/// A prepared XA branch without its messages. After a heuristic outcome it remains until the transaction manager forgets it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PreparedRecord {
    /// Its id in this broker.
    pub id: PreparedId,
    /// Its XID.
    pub xid: Xid,
    /// When it was prepared, ms since 1970.
    pub at: u64,
    /// The heuristic outcome; `None` while it is in doubt.
    pub heuristic: Option<Heuristic>,
    /// Messages that leave their queues when it commits, in the order in which they were acknowledged.
    pub acknowledged: Vec<(QueueId, MessageId)>,
}

pub(super) fn encode_acknowledged(acknowledged: &[(QueueId, MessageId)], out: &mut impl Sink) {
    out.count(acknowledged.len());
    for (queue, message) in acknowledged {
        out.u64s([queue.0, message.0]);
    }
}

pub(super) fn decode_acknowledged(from: &mut Reader<'_>) -> Option<Vec<(QueueId, MessageId)>> {
    const BYTES_EACH: usize = 16;
    let n = from.count(BYTES_EACH)?;
    let acknowledged = (0..n).map(|_| Some((QueueId(from.u64()?), MessageId(from.u64()?))));
    acknowledged.collect()
}

impl PreparedRecord {
    pub(super) fn encode(&self, out: &mut impl Sink) {
        out.u64(self.id.0);
        out.put(&self.xid.format.to_le_bytes());
        out.block(&self.xid.global);
        out.block(&self.xid.branch);
        out.u64(self.at);
        out.u8(match self.heuristic {
            None => 0,
            Some(Heuristic::Committed) => 1,
            Some(Heuristic::RolledBack) => 2,
        });
        encode_acknowledged(&self.acknowledged, out);
    }

    pub(super) fn decode(mut from: Reader<'_>) -> Option<Self> {
        let id = PreparedId(from.u64()?);
        let xid = Xid {
            format: i32::from_le_bytes(from.take(4)?.try_into().ok()?),
            global: Bytes::copy_from_slice(from.block()?),
            branch: Bytes::copy_from_slice(from.block()?),
        };
        let at = from.u64()?;
        let heuristic = match from.u8()? {
            0 => None,
            1 => Some(Heuristic::Committed),
            2 => Some(Heuristic::RolledBack),
            _ => return None,
        };
        let acknowledged = decode_acknowledged(&mut from)?;
        from.end()?;
        Some(Self {
            id,
            xid,
            at,
            heuristic,
            acknowledged,
        })
    }
}

/// A message that a prepared branch sends when it commits. It is routed and gets a new id then.
#[derive(Clone, PartialEq, Debug)]
pub struct PreparedSendRecord {
    /// The branch.
    pub branch: PreparedId,
    /// The routing type its sender asked for.
    pub routing: Option<RoutingType>,
    /// The message, without routes.
    pub message: MessageRecord,
}

impl PreparedSendRecord {
    pub(super) fn encode_envelope(&self, out: &mut impl Sink) {
        out.u64(self.branch.0);
        out.u8(match self.routing {
            None => 0,
            Some(RoutingType::Anycast) => 1,
            Some(RoutingType::Multicast) => 2,
        });
        self.message.encode_envelope(out);
    }

    pub(super) fn decode(mut from: Reader<'_>, near: &mut LastAddress) -> Option<Self> {
        let branch = PreparedId(from.u64()?);
        let routing = match from.u8()? {
            0 => None,
            1 => Some(RoutingType::Anycast),
            2 => Some(RoutingType::Multicast),
            _ => return None,
        };
        let message = MessageRecord::decode(from, near)?;
        message.routes.is_empty().then_some(Self {
            branch,
            routing,
            message,
        })
    }
}
