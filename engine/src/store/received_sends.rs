// SPDX-License-Identifier: Apache-2.0
//! Recognises a send that its producer has repeated on another node of the cluster.
//!
//! The cache of an address cannot: it must admit a message that returns by redistribution or a retry. So a node remembers which queues have
//! got a send, and which node had accepted it. Only a copy that another node has accepted is a duplicate.

use hind_model::message::Message;
use hind_model::message::properties::{SEND_ID, Value};
use hind_model::ordered::OrderedSet;
use sha2::{Digest, Sha256};

use super::Store;
use super::chosen::Chosen;
use super::duplicate_id::{address_of, duplicate_id};
use super::mirrors::origin_hash;
use crate::journal::Level;
use crate::journal::record::received_send::{ReceivedCopy, ReceivedSend};
use crate::journal::record::{DuplicateIdRecord, Record, Row, RowKey, Table};
use crate::keys::QueuedMessage;
use crate::queue::Queue;
use crate::state::cluster_entries::weight_of;
use crate::turn::{Turn, Unit};

/// The memory for all rows, in bytes. Beyond it the oldest sends are forgotten.
const BYTES_MAX: usize = 16 << 20;

/// Identifies one acceptance of a message with a duplicate id. Other nodes get it as [`SEND_ID`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct SendId {
    /// Of the producer's address, the duplicate id, and the diverts that have made this copy.
    pub digest: [u8; 16],
    /// The hash of the accepting node's id.
    node: u64,
}

fn digest(first: &[u8], second: &[u8]) -> [u8; 16] {
    let all = Sha256::new()
        .chain_update((first.len() as u64).to_le_bytes())
        .chain_update(first)
        .chain_update(second)
        .finalize();
    *all.first_chunk().expect("SHA-256 has 32 bytes")
}

impl SendId {
    pub fn accepted(store: &Store, id: &DuplicateIdRecord) -> Self {
        Self {
            digest: digest(id.address.as_bytes(), &id.id),
            node: origin_hash(store.node_id()),
        }
    }

    pub fn behind_divert(self, name: &str) -> Self {
        Self {
            digest: digest(&self.digest, name.as_bytes()),
            ..self
        }
    }

    /// That of a member's message.
    pub fn of(message: &Message) -> Option<Self> {
        let Value::Bytes(bytes) = message.properties.get(SEND_ID)? else {
            return None;
        };
        let (digest, node) = bytes.split_first_chunk()?;
        Some(Self {
            digest: *digest,
            node: u64::from_le_bytes(node.try_into().ok()?),
        })
    }

    pub fn bytes(self) -> [u8; 24] {
        let mut bytes = [0; 24];
        bytes[..16].copy_from_slice(&self.digest);
        bytes[16..].copy_from_slice(&self.node.to_le_bytes());
        bytes
    }
}

impl Store {
    fn received_copies(&self, digest: [u8; 16]) -> &[ReceivedCopy] {
        match self
            .cluster_entries()
            .row(RowKey::ReceivedSend(u128::from_le_bytes(digest)))
        {
            Some(Row::ReceivedSend(it)) => &it.copies,
            _ => &[],
        }
    }

    /// The queues that have got this send from another accepting node.
    pub(crate) fn served_queues(&self, id: SendId) -> impl Iterator<Item = &Queue> {
        self.received_copies(id.digest)
            .iter()
            .filter(move |it| it.node != id.node)
            .filter_map(|it| self.queue(it.queue))
    }

    /// The records that remember the queues of a message.
    pub(crate) fn remember_send(
        &mut self,
        id: SendId,
        message: &Message,
        queues: &Chosen,
        turn: &mut Turn<'_>,
    ) -> Unit {
        let is_on =
            self.settings().persist_id_cache && self.state.id_cache_limit(address_of(message)) > 0;
        if queues.is_empty() || !is_on || !turn.storage.allows(Level::FIFTH) {
            return Unit::new();
        }
        let new = OrderedSet::from_iter(queues.iter());
        let earlier = self
            .received_copies(id.digest)
            .iter()
            .filter(|it| !new.contains(&it.queue) && self.queue(it.queue).is_some());
        let copies = Vec::from_iter(earlier.copied().chain(new.iter().map(|queue| ReceivedCopy {
            queue: *queue,
            message: message.id,
            node: id.node,
        })));
        let all = self.cluster_entries().of(Table::ReceivedSends);
        let mut bytes = all.bytes();
        let surplus = all.after(0).take(1 + copies.len()).take_while(|it| {
            let is_full = bytes > BYTES_MAX;
            bytes -= if is_full { weight_of(it) } else { 0 };
            is_full
        });
        let mut unit = Unit::from_iter(surplus.map(|it| Record::SettingRemoved(it.id)));
        unit.push(self.send_record(id.digest, copies, turn));
        unit
    }

    /// The id of a waiting message, if this node remembers its send. A divert's copy has none.
    pub(crate) fn send_id_of(&self, queued: QueuedMessage) -> Option<SendId> {
        if self.cluster_entries().of(Table::ReceivedSends).len() == 0 {
            return None;
        }
        let message = &self.queue(queued.queue)?.entry(queued.message)?.message;
        let digest = digest(address_of(message).as_bytes(), &duplicate_id(message)?);
        let copy = self
            .received_copies(digest)
            .iter()
            .find(|it| QueuedMessage::new(it.queue, it.message) == queued)?;
        Some(SendId {
            digest,
            node: copy.node,
        })
    }

    /// The record that forgets a message which leaves for another node. Otherwise two copies that change places would discard each other.
    #[cold]
    pub(super) fn forget_send(
        &mut self,
        queued: QueuedMessage,
        turn: &mut Turn<'_>,
    ) -> Option<Record> {
        let digest = self.send_id_of(queued)?.digest;
        let others = self
            .received_copies(digest)
            .iter()
            .filter(|it| it.queue != queued.queue)
            .copied()
            .collect();
        Some(self.send_record(digest, others, turn))
    }

    fn send_record(
        &mut self,
        digest: [u8; 16],
        copies: Vec<ReceivedCopy>,
        turn: &mut Turn<'_>,
    ) -> Record {
        self.spend_each(2 + copies.len());
        self.row_record(
            Row::ReceivedSend(ReceivedSend {
                digest: u128::from_le_bytes(digest),
                copies,
            }),
            0,
            turn,
        )
    }
}
