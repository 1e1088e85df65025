// SPDX-License-Identifier: Apache-2.0
//! Everything a host must do for a node.

use std::sync::Arc;

use hind_engine::notice::Notice;
use hind_engine::storage::request::Request;
use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::topology::Topology;

use crate::arbiter::Asked;
use crate::pair::HaEvent;
use crate::peer::PeerRequest;
use crate::shared_store::StoreRequest;

#[doc(hidden)]
pub use crate::compat::effect::*;

/// What a turn wants done, appended by the node and drained by the host, each list in order.
#[derive(Debug, Default)]
pub struct Effects {
    /// Answers and deliveries for clients.
    pub events: Vec<(ConnectionId, Event)>,
    /// Requests to the disk.
    pub disk: Vec<Request>,
    /// What is to be said to other brokers, and done about the links to them.
    pub peers: Vec<PeerRequest>,
    /// What the arbiter is to be asked, one question at a time.
    pub arbiter: Vec<Asked>,
    /// What is to be done about the lock of a shared store.
    pub store: Vec<StoreRequest>,
    /// What an operator should know of the pair.
    pub turnings: Vec<HaEvent>,
    /// What clients are to know now about where the node is served.
    pub topology: Option<Topology>,
    /// Doors to open or close.
    pub doors: Vec<HostCommand>,
    /// For the log.
    pub notices: Vec<Notice>,
}

/// What the node asks of its host: to open or close the acceptors, to restart or to stop.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HostCommand {
    /// Accept clients: the node serves.
    Open,
    /// Listen, for peers only: the node does not serve, and whoever asks is told so.
    Ajar,
    /// Accept no more clients.
    Close,
    /// Accept clients through the acceptor of this name again: an operator had stopped it.
    Start(Arc<str>),
    /// Cut off the clients of the acceptor of this name, and accept none through it.
    Stop(Arc<str>),
    /// The lock coordinator of this name is to ask for its lock, or to let go of it.
    Lock(Arc<str>, bool),
    /// The node begins anew, as if the process had just come up: drop it when the disk has done everything it was asked,
    /// and start another one.
    Again,
    /// The node has nothing left to do: end the process with success (`true`) or failure.
    Exit(bool),
}
