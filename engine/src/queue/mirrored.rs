// SPDX-License-Identifier: Apache-2.0
//! Finds the messages in a queue's memory by the identity that they have at other sites.

use hind_model::id::MessageId;
use hind_model::message::Message;
use hind_model::ordered::OrderedSet;
use hind_model::site::mirror::MirrorId;

use super::Queue;

/// The marked messages of a queue, each as its id at its origin and its id here.
pub(super) type Mirrored = OrderedSet<(u64, MessageId)>;

impl Queue {
    /// Records a message that enters the queue.
    #[inline]
    pub(super) fn note_mirrored(&mut self, message: &Message) {
        if let Some(identity) = MirrorId::of(message) {
            self.mirrored
                .get_or_insert_default()
                .insert((identity.id, message.id));
        }
    }

    /// Forgets a message that has left the queue.
    #[inline]
    pub(super) fn forget_mirrored(&mut self, message: &Message) {
        if let Some(mirrored) = &mut self.mirrored
            && let Some(identity) = MirrorId::of(message)
        {
            mirrored.remove(&(identity.id, message.id));
        }
    }

    /// Whether it has had a mirrored message in memory since the broker started.
    pub(crate) fn has_had_mirrored(&self) -> bool {
        self.mirrored.is_some()
    }

    /// Whether a message in memory is not from a mirror.
    pub(crate) fn has_unmirrored(&self) -> bool {
        self.mirrored.as_ref().map_or(0, |it| it.len()) < self.len()
    }

    pub(crate) const fn set_created_via(&mut self, node: u64) {
        self.created_via = node;
    }

    /// Whether the mirror of the node with this hash has created the queue since the broker started.
    pub(crate) const fn is_created_via(&self, node: u64) -> bool {
        self.created_via == node
    }

    /// Whether any mirror has.
    pub(crate) const fn is_from_mirror(&self) -> bool {
        self.created_via != 0
    }

    /// The oldest message in memory with this identity. `node` is this broker's id.
    pub(crate) fn find_mirrored(&self, wanted: MirrorId<'_>, node: &str) -> Option<MessageId> {
        let mark_of = |id| Some(MirrorId::of(&self.entries.get(id)?.message));
        let own = MessageId(wanted.id);
        if wanted.origin == node && mark_of(own) == Some(None) {
            return Some(own);
        }
        let range = (wanted.id, MessageId(0))..=(wanted.id, MessageId(u64::MAX));
        let mut found = self.mirrored.as_ref()?.range(range).map(|(_, id)| *id);
        found.find(|id| mark_of(*id) == Some(Some(wanted)))
    }
}
