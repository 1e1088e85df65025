// SPDX-License-Identifier: Apache-2.0
//! The mark of a broker (§2).

/// Which broker may hold acknowledged records, in the order of the rank of S1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mark {
    /// The peer may hold more.
    #[default]
    Out,
    /// This broker holds everything, and so may the peer.
    In,
    /// The peer cannot hold more.
    Sole,
}
