// SPDX-License-Identifier: Apache-2.0
//! How much a queue may take from pages into memory.

use hind_model::id::MessageId;

use super::Queue;
use crate::address::ledger::Ledger;
use crate::keys::ConsumerKey;

/// A consumer keeps what it got while fewer others were busy, so the shares can add up to several windows. From this many on,
/// idle consumers count too, which leaves one more window for all.
const WINDOWS_MAX: u64 = 3;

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
    /// Whether more may be read ahead for a consumer with a filter. Each busy one gets an equal share of the window, less what
    /// closed consumers have left, and at least one message. So a consumer that does not acknowledge blocks no other,
    /// unless messages of its groups fill their shares.
    pub(super) fn may_search(&self, key: ConsumerKey, window: Window) -> bool {
        let ahead = &self.cursor.ahead;
        let (own, left) = (ahead.found_for(Some(key)), ahead.found_for(None));
        let charged = Ledger {
            messages: own.messages + left.messages,
            bytes: own.bytes + left.bytes,
        };
        own.messages == 0 || self.is_below_share(charged, ahead.finders(), window)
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
        // Unlike the finders, the holders do not become fewer during a dispatch, which asks a refused consumer only once.
        held.messages == 0 || self.is_below_share(held, ahead.holders(), window)
    }

    fn is_below_share(&self, charged: Ledger, busy: usize, window: Window) -> bool {
        let all = self.cursor.ahead.memory();
        let is_crowded = all.messages / WINDOWS_MAX >= window.messages
            || all.bytes / WINDOWS_MAX >= window.bytes;
        let scanners = self.scanners.as_ref().filter(|_| is_crowded);
        let consumers = scanners.map_or(busy, |it| it.len()).max(1) as u64;
        charged.messages < window.messages / consumers
            && charged.bytes < window.bytes / consumers
            && window.left > 0
    }
}
