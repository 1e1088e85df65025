// SPDX-License-Identifier: Apache-2.0
//! How much a queue may take from pages into memory.

use super::Queue;
use crate::consumer_key::ConsumerKey;

/// What a queue may have from pages in memory. One message is always allowed, whatever its size: who consumes gets on.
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
    /// Whether more may be found ahead for a consumer that chooses. Each has an equal part of the window, less what those
    /// who left have left behind, and in any case one message: who does not acknowledge holds up nobody else.
    pub(super) fn may_search(&self, key: ConsumerKey, window: Window) -> bool {
        let ahead = &self.cursor.ahead;
        let (own, left) = (ahead.found_for(Some(key)), ahead.found_for(None));
        let consumers = self.choosy.len().max(1) as u64;
        own.messages == 0
            || (own.messages + left.messages < window.messages / consumers
                && own.bytes + left.bytes < window.bytes / consumers
                && window.left > 0)
    }
}
