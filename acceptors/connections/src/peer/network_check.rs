// SPDX-License-Identifier: Apache-2.0
//! The network check that a broker of a pair asks for after it has lost its link.

use std::sync::Arc;

use hind_config::broker::network_check::NetworkCheck;
use hind_ha::peer::{LinkId, PeerEvent};
use hind_network_check::is_healthy;

use super::Peers;

impl Peers {
    #[doc(hidden)]
    pub fn with_network_check(mut self, check: Option<NetworkCheck>) -> Self {
        self.network_check = check;
        self
    }

    /// Runs a check and reports its result to the node. With nothing to check, the network counts as healthy.
    pub(super) async fn check_network(self: Arc<Self>, link: LinkId) {
        let passed = match &self.network_check {
            Some(check) => is_healthy(check).await,
            None => true,
        };
        self.notify(link, PeerEvent::NetworkChecked { passed });
    }
}
