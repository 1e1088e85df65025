// SPDX-License-Identifier: Apache-2.0
//! How much a queue may take from pages into memory.

use super::Queue;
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
    /// closed consumers have left, and at least one message. So a consumer that does not acknowledge blocks no other.
    pub(super) fn may_search(&self, key: ConsumerKey, window: Window) -> bool {
        let ahead = &self.cursor.ahead;
        let (own, left) = (ahead.found_for(Some(key)), ahead.found_for(None));
        let consumers = self.scanners.as_ref().map_or(1, |it| it.len()) as u64;
        own.messages == 0
            || (own.messages + left.messages < window.messages / consumers
                && own.bytes + left.bytes < window.bytes / consumers
                && window.left > 0)
    }
}
