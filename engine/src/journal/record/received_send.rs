// SPDX-License-Identifier: Apache-2.0
//! The queues of a cluster node that have got a send with a duplicate id. FORMAT.md, "Sends in a cluster".

use hind_model::id::{MessageId, QueueId, SettingId};

use super::{ClusterEntry, Row};
use crate::journal::layout::{Reader, Sink};

/// What this node has got of one send and its repetitions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ReceivedSend {
    /// See [`SendId::digest`](crate::store::received_sends::SendId::digest).
    pub digest: u128,
    pub copies: Vec<ReceivedCopy>,
}

/// A message that is on a queue, or has ended there.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ReceivedCopy {
    pub queue: QueueId,
    pub message: MessageId,
    /// The hash of the node that has accepted the message from its producer.
    pub node: u64,
}

impl ReceivedSend {
    pub(super) fn encode(&self, out: &mut impl Sink) {
        out.u64s([self.digest as u64, (self.digest >> 64) as u64]);
        out.count(self.copies.len());
        for it in &self.copies {
            out.u64s([it.queue.0, it.message.0, it.node]);
        }
    }

    pub(super) fn decode_entry(mut from: Reader<'_>) -> Option<ClusterEntry> {
        let [id, low, high] = from.u64s()?;
        let copies = from.list(24, |it| {
            let [queue, message, node] = it.u64s()?;
            Some(ReceivedCopy {
                queue: QueueId(queue),
                message: MessageId(message),
                node,
            })
        })?;
        from.end()?;
        let digest = u128::from(high) << 64 | u128::from(low);
        Some(ClusterEntry::new(
            SettingId(id),
            0,
            Row::ReceivedSend(Self { digest, copies }),
        ))
    }
}
