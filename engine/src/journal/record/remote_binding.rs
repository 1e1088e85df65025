// SPDX-License-Identifier: Apache-2.0
//! The record of a queue of another cluster node. FORMAT.md, "Remote bindings".

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::QueueId;

use crate::journal::layout::{Reader, Sink};

const ANYCAST: u8 = 1;
const MULTICAST: u8 = 2;
const DURABLE: u8 = 4;
const HAS_PRECEDENCE: u8 = 8;

/// A queue as a member of the cluster has announced it.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct RemoteBindingRecord {
    /// The id of the binding on this node.
    pub id: QueueId,
    /// The id by which a message names the queue to the member.
    pub remote_id: u64,
    /// The hops from the member to the queue.
    pub distance: u32,
    /// `None` if the member has not stated it.
    pub routing: Option<RoutingType>,
    /// The member has stated that the queue is durable. Artemis states nothing.
    pub is_durable: bool,
    /// The name of the member's store-and-forward queue.
    pub member: Arc<str>,
    /// The queue's address.
    pub address: Arc<str>,
    /// The queue's name followed by the id of its node.
    pub cluster_name: Arc<str>,
    /// The address of an anycast queue, and the name of a multicast one.
    pub routing_name: Arc<str>,
    /// Empty for none.
    pub filter: Arc<str>,
    /// Not 0 while the queue's MQTT session moves between nodes.
    pub precedence: i64,
}

impl RemoteBindingRecord {
    pub(super) fn encode(&self, out: &mut impl Sink) {
        out.u64s([self.id.0, self.remote_id]);
        out.u32(self.distance);
        let routing = match self.routing {
            None => 0,
            Some(RoutingType::Anycast) => ANYCAST,
            Some(RoutingType::Multicast) => MULTICAST,
        };
        let precedence = if self.precedence == 0 {
            0
        } else {
            HAS_PRECEDENCE
        };
        out.u8(routing | precedence | if self.is_durable { DURABLE } else { 0 });
        out.text(&self.member);
        out.text(&self.address);
        out.text(&self.cluster_name);
        out.text(&self.routing_name);
        out.text(&self.filter);
        if self.precedence != 0 {
            out.u64(self.precedence.cast_unsigned());
        }
    }

    pub(super) fn decode(mut from: Reader<'_>) -> Option<Self> {
        let (id, remote_id, distance) = (QueueId(from.u64()?), from.u64()?, from.u32()?);
        let bits = from.bits(ANYCAST | MULTICAST | DURABLE | HAS_PRECEDENCE)?;
        let record = Self {
            id,
            remote_id,
            distance,
            routing: match bits & (ANYCAST | MULTICAST) {
                0 => None,
                ANYCAST => Some(RoutingType::Anycast),
                MULTICAST => Some(RoutingType::Multicast),
                _ => return None,
            },
            is_durable: bits & DURABLE != 0,
            member: from.shared_text()?,
            address: from.shared_text()?,
            cluster_name: from.shared_text()?,
            routing_name: from.shared_text()?,
            filter: from.shared_text()?,
            precedence: match bits & HAS_PRECEDENCE {
                0 => 0,
                _ => from.u64().filter(|it| *it != 0)?.cast_signed(),
            },
        };
        from.end()?;
        Some(record)
    }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;

    use super::*;

    #[test]
    fn a_precedence_has_its_golden_bytes() {
        let texts = b"\x01\0\0\0m\x01\0\0\0a\x01\0\0\0c\x01\0\0\0r\0\0\0\0";
        let golden = [
            &b"\x01\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\0\0\0\0\x0e"[..],
            texts,
            b"\x07\0\0\0\0\0\0\x80",
        ]
        .concat();
        let record = RemoteBindingRecord::decode(Reader(&golden)).expect("a record");
        assert_eq!((record.precedence, record.is_durable), (i64::MIN + 7, true));
        let mut written = BytesMut::new();
        record.encode(&mut written);
        assert_eq!(written, golden);
        assert!(
            (0..golden.len())
                .all(|cut| RemoteBindingRecord::decode(Reader(&golden[..cut])).is_none())
        );
    }
}
