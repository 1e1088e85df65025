// SPDX-License-Identifier: Apache-2.0
//! The queues on which members receive this node's bindings and consumers: first a list of all, then each change.

use hind_model::id::QueueId;

use super::notification::DISTANCE;

/// A place in the list of all bindings. The variants are in the order of the list.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum ListPosition {
    Local(QueueId),
    Remote(QueueId),
    End,
}

impl ListPosition {
    /// Before every binding. A notification that is about no binding has this position, so that every feed gets it.
    pub const START: Self = Self::Local(QueueId(0));
}

/// One member's subscription.
///
/// The list takes several turns. A change of a binding that the list has not reached is left out, because the list will
/// include it; so the member sees every binding and consumer exactly once.
#[derive(Debug)]
pub(crate) struct Feed {
    pub queue: QueueId,
    /// The last binding that was listed.
    pub position: ListPosition,
    /// Whether it gets changes, too. An ordinary queue gets them from the notification address.
    pub follows_changes: bool,
    /// The queue's filter takes only notifications with a lower distance.
    pub max_hops: u32,
}

impl Feed {
    /// A feed at the start of its list, for a queue with this filter.
    pub fn new(queue: QueueId, filter: &str, follows_changes: bool) -> Self {
        Self {
            queue,
            position: ListPosition::START,
            follows_changes,
            max_hops: max_hops_of(filter)
                .filter(|_| follows_changes)
                .unwrap_or(u32::MAX),
        }
    }

    /// Whether it is to be told of a change of the binding at this position and distance.
    pub fn follows(&self, position: ListPosition, distance: u32) -> bool {
        self.follows_changes && position <= self.position && distance < self.max_hops
    }
}

/// The limit in a cluster bridge's filter. Knowing it saves building a notification for each remote binding and feed only to
/// have the filter refuse it.
fn max_hops_of(filter: &str) -> Option<u32> {
    let (_, rest) = filter.split_once(DISTANCE)?;
    let rest = rest.trim_start().strip_prefix('<')?.trim_start();
    let digits = rest.split(|it: char| !it.is_ascii_digit()).next()?;
    digits.parse().ok()
}

/// All feeds; at most one for each queue.
pub(crate) type Feeds = Vec<Feed>;
