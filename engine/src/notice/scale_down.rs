// SPDX-License-Identifier: Apache-2.0
//! The log events of scale-down.

use std::sync::Arc;

/// What has happened in this node's scale-down, or to the messages for a member that has scaled down.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ScaleDownEvent {
    /// This node looks for a target. Until `Done` or `Failed`, it takes no new clients, and its stop has no time limit.
    Began,
    /// A target has accepted the connection.
    Connected {
        /// Its node id.
        target: Arc<str>,
        /// Its address.
        address: Arc<str>,
    },
    /// The hand-over continues.
    Progress {
        /// The messages that the target has confirmed.
        moved: u64,
    },
    /// The hand-over is complete.
    Done {
        /// The target's node id.
        target: Arc<str>,
        /// The messages that it has confirmed.
        moved: u64,
        /// The XA branches that it has prepared.
        branches: u64,
        /// The messages that have no known destination, and stay here.
        kept: u64,
    },
    /// The hand-over has ended early. The other messages stay here.
    Failed {
        /// Why.
        reason: String,
        /// The messages that the target has confirmed.
        moved: u64,
    },
    /// The messages for a member that has scaled down are at its target.
    Redirected {
        /// The member.
        node: Arc<str>,
        /// Its target.
        target: Arc<str>,
        /// Their number.
        moved: u64,
    },
    /// The target of a member has not taken the messages for that member; the attempts continue.
    RedirectDelayed {
        /// The member.
        node: Arc<str>,
        /// Its target.
        target: Arc<str>,
        /// Why.
        reason: String,
    },
    /// The target does not take a queue, so the hand-over fails after the others have moved.
    #[doc(hidden)]
    LeftOut {
        /// The queue.
        queue: Arc<str>,
        /// Its remaining messages.
        messages: u64,
        /// Why, and what to do.
        reason: String,
    },
    /// An operator has made this broker forget a node.
    #[doc(hidden)]
    Forgotten {
        /// The node.
        node: Arc<str>,
        /// The messages that were waiting for it.
        moved: u64,
        /// The copies that have gone to a dead-letter address.
        dead_letters: u64,
    },
    /// In place of `Done`: the hand-over is complete, and histories with unread messages stay here.
    #[doc(hidden)]
    HistoriesKept {
        /// The messages that the target has confirmed.
        moved: u64,
        /// The number of those histories.
        histories: usize,
        /// The address of the first.
        first: Arc<str>,
    },
}
