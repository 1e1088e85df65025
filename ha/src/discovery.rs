// SPDX-License-Identifier: Apache-2.0
//! The discovery groups that a node needs its host to watch.

use hind_model::ha::cluster::{DiscoveryGroup, DnsGroup, Peers};

/// A discovery group to watch. The host reports its addresses as [`Input::Discovered`](crate::input::Input::Discovered).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Search {
    /// Listen for broadcasts.
    Udp(DiscoveryGroup),
    /// Resolve names periodically.
    Dns {
        /// The names.
        group: DnsGroup,
        /// The other broker of the replicated pair is at one of the addresses.
        finds_peer: bool,
    },
}

/// The searches for all groups among `peers`, each once. `of_pair` is how a broker of a replicated pair finds its peer.
pub(crate) fn searches<'a>(
    peers: impl Iterator<Item = &'a Peers>,
    of_pair: Option<&Peers>,
) -> Vec<Search> {
    let mut searches = Vec::new();
    for peers in peers {
        let search = match peers {
            Peers::Static { .. } => continue,
            Peers::Discovered(group) => Search::Udp(group.clone()),
            Peers::Resolved(group) => Search::Dns {
                group: group.clone(),
                finds_peer: Some(peers) == of_pair,
            },
        };
        if !searches.contains(&search) {
            searches.push(search);
        }
    }
    searches
}
