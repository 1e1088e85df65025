// SPDX-License-Identifier: Apache-2.0
//! How much a queue may take from pages into memory.

use hind_model::id::MessageId;

use super::Queue;
use crate::address::ledger::Ledger;
use crate::keys::ConsumerKey;

/// The limit on a queue's depaged messages in memory. One message of any size is always allowed, so that consumers make
/// progress.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Window {
    /// `max-read-page-bytes`, or less.
    pub bytes: u64,
    /// `max-read-page-messages`.
    pub messages: u64,
    /// Bytes that all queues together may still take.
    pub left: u64,
}

impl Queue {
    /// Whether more may be read ahead for a consumer with a filter. Each gets an equal share of the window, less what
    /// closed consumers have left, and at least one message. So a consumer that does not acknowledge blocks no other,
    /// unless messages of its groups fill their shares.
    pub(super) fn may_search(&self, key: ConsumerKey, window: Window) -> bool {
        let ahead = &self.cursor.ahead;
        let (own, left) = (ahead.found_for(Some(key)), ahead.found_for(None));
        let charged = Ledger {
            messages: own.messages + left.messages,
            bytes: own.bytes + left.bytes,
        };
        own.messages == 0 || self.is_below_share(charged, window)
    }

    /// Whether a consumer's share allows the delivery of a message. A message that was read ahead for another consumer
    /// frees that one's share when it is delivered, so the receiver's share must limit it.
    ///
    /// Only delivered messages count, because those that were found for the receiver may wait behind this one.
    pub(super) fn share_allows(&self, key: ConsumerKey, id: MessageId, window: Window) -> bool {
        let (ahead, place) = (&self.cursor.ahead, self.entries[id].paged);
        if !place.is_some_and(|it| ahead.is_charged_to_other(it, key)) {
            return true;
        }
        let held = ahead.held_by(key);
        held.messages == 0 || self.is_below_share(held, window)
    }

    fn is_below_share(&self, charged: Ledger, window: Window) -> bool {
        let consumers = self.scanners.as_ref().map_or(1, |it| it.len()) as u64;
        charged.messages < window.messages / consumers
            && charged.bytes < window.bytes / consumers
            && window.left > 0
    }
}
