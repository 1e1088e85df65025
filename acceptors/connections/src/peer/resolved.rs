// SPDX-License-Identifier: Apache-2.0
//! Finds the peer of a replicated pair among the addresses of a DNS group.
//!
//! They include this broker's own, and may include two of one broker (IPv4 and IPv6).

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::Peers;

/// The addresses of the group. Dropping a guard ends the attempts at its address, but not an open link.
#[derive(Debug, Default)]
pub(super) struct Resolved(Mutex<BTreeMap<String, DropGuard>>);

impl Resolved {
    pub fn addresses(&self) -> Vec<String> {
        self.0.lock().keys().cloned().collect()
    }
}

impl Peers {
    /// The DNS group of the pair has gained or lost an address.
    pub(crate) fn resolved(self: &Arc<Self>, address: &str, is_there: bool) {
        let mut addresses = self.resolved.0.lock();
        addresses.remove(address);
        if is_there && self.dials_discovered() {
            let lost = CancellationToken::new();
            addresses.insert(address.to_owned(), lost.clone().drop_guard());
            self.dial(address, lost);
        }
    }
}
