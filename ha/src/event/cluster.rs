// SPDX-License-Identifier: Apache-2.0
//! The log events about the members of the cluster.

use std::sync::Arc;

/// A log event about a member of the cluster, or about the link to one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ClusterEvent {
    /// The broker at this address has accepted this one as a member.
    Established(Arc<str>),
    /// The broker at this address has refused the cluster credentials.
    LoginRefused(Arc<str>),
    /// An address has been unreachable for a while.
    Unreachable {
        /// The address (`host:port`).
        address: Arc<str>,
        /// The member whose active broker was last announced there, if any.
        node_id: Option<Arc<str>>,
        /// Why the last attempt failed.
        reason: String,
    },
    /// The node with this id has left the cluster.
    Left(Arc<str>),
    /// Another active broker has answered with this node's id.
    #[doc(hidden)]
    DuplicateNodeId {
        /// That id.
        node_id: Arc<str>,
        /// The address that the other broker announces.
        address: Arc<str>,
    },
    /// A second broker with the id of a linked node was refused.
    #[doc(hidden)]
    CopyRefused {
        /// That id.
        node_id: Arc<str>,
        /// The socket address of the refused broker.
        copy: Arc<str>,
        /// The socket address of the linked broker.
        original: Arc<str>,
    },
    /// The broker at this socket address has refused this one as a copy.
    #[doc(hidden)]
    TakenForCopy(Arc<str>),
    /// Another running broker with this one's broker id renews the arbiter's lease.
    #[doc(hidden)]
    LeasedToTwin,
}
