// SPDX-License-Identifier: Apache-2.0
//! The memory budget for incomplete transfers, over all links of a connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The bytes of incomplete transfers that one connection holds in memory.
#[derive(Clone, Default, Debug)]
pub(crate) struct PartialBudget(Arc<AtomicUsize>);

/// One message's share of the budget, which is released on drop.
#[derive(Default, Debug)]
pub(crate) struct Share {
    partial_budget: PartialBudget,
    bytes: usize,
}

impl PartialBudget {
    /// An empty share for a new message.
    pub fn share(&self) -> Share {
        let partial_budget = self.clone();
        Share {
            partial_budget,
            bytes: 0,
        }
    }

    /// Whether no message holds any bytes.
    pub fn is_empty(&self) -> bool {
        self.0.load(Ordering::Relaxed) == 0
    }
}

impl Share {
    /// Resizes the share to `bytes`. Returns `false` and changes nothing if all shares together would exceed `max`.
    pub fn hold(&mut self, bytes: usize, max: usize) -> bool {
        let PartialBudget(all) = &self.partial_budget;
        // Only one connection uses the counter, from one thread at a time.
        let others = all.load(Ordering::Relaxed) - self.bytes;
        let fits = others + bytes <= max;
        if fits {
            all.store(others + bytes, Ordering::Relaxed);
            self.bytes = bytes;
        }
        fits
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.partial_budget
            .0
            .fetch_sub(self.bytes, Ordering::Relaxed);
    }
}
