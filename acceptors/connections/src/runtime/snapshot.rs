// SPDX-License-Identifier: Apache-2.0
//! The node's status at the end of the last turn, for readers that must not wait for the node.

use hind_ha::status::NodeStatus;
use hind_model::measurement::Histogram;
use hind_model::time::Instant;
use hind_system::clock::Clock;
use hind_system::latencies::Latencies;
use parking_lot::Mutex;

/// What turns publish. Its lock is held only to copy a value.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct Snapshot(Mutex<Published>);

#[derive(Debug, Default)]
struct Published {
    node: NodeStatus,
    unavailable_files: usize,
    /// Since when acknowledgements wait for a replica that has not advanced.
    replica_awaited: Option<Instant>,
    /// `None` until the first scrape: timing a turn takes another reading of the clock.
    turns: Option<Latencies>,
}

impl Snapshot {
    /// Ends the turn that `began` then.
    pub fn publish(
        &self,
        node: NodeStatus,
        unavailable_files: usize,
        began: Instant,
        clock: Clock,
    ) {
        let mut published = self.0.lock();
        let awaited = |node: &NodeStatus| node.pair?.awaited;
        if awaited(&node) != awaited(&published.node) {
            published.replica_awaited = awaited(&node).map(|_| began);
        }
        (published.node, published.unavailable_files) = (node, unavailable_files);
        if let Some(turns) = &mut published.turns {
            turns.record(clock.monotonic().since(began));
        }
    }

    pub fn node(&self) -> NodeStatus {
        self.0.lock().node
    }

    /// How many pages and large bodies are known to be unavailable.
    pub fn unavailable_files(&self) -> usize {
        self.0.lock().unavailable_files
    }

    /// Since when acknowledgements wait for a replica that has not advanced.
    pub fn replica_awaited(&self) -> Option<Instant> {
        self.0.lock().replica_awaited
    }

    /// The durations of the turns since the first call.
    pub fn turns(&self) -> Histogram {
        let turns = *self.0.lock().turns.get_or_insert_default();
        turns.histogram()
    }
}
