// SPDX-License-Identifier: Apache-2.0
//! The effects of a turn: everything that a host must do for a node.

use std::sync::Arc;

use hind_engine::engine::Turn;
use hind_engine::journal::Storage;
use hind_engine::journal::request::Request;
use hind_engine::management::host::HostRequest;
use hind_engine::notice::Notice;
use hind_model::event::Event;
use hind_model::id::{ConnectionId, Ticket};
use hind_model::outgoing;
use hind_model::time::Now;
use hind_model::topology::Topology;

use crate::arbiter::Asked;
use crate::discovery::Search;
use crate::event::{ClusterEvent, HaEvent, Integrity};
use crate::peer::{LinkId, Message, PeerRequest};
use crate::store_lock::StoreRequest;

#[doc(hidden)]
pub use crate::compat::effect::*;

/// The output of a turn. The node appends to each list, and the host drains it in order.
#[derive(Debug, Default)]
pub struct Effects {
    /// Answers and deliveries for clients.
    pub events: Vec<(ConnectionId, Event)>,
    /// Requests to the disk.
    pub disk: Vec<Request>,
    /// Messages for other brokers, and other requests about the links to them.
    pub peers: Vec<PeerRequest>,
    /// Requests to the arbiter, one at a time.
    pub arbiter: Vec<Asked>,
    /// Requests about the lock of a shared store.
    pub store: Vec<StoreRequest>,
    /// HA events, for the log.
    pub turnings: Vec<HaEvent>,
    /// The new topology for clients, if it has changed.
    pub topology: Option<Topology>,
    /// Commands to the host.
    pub doors: Vec<HostCommand>,
    /// Other events, for the log.
    pub notices: Vec<Notice>,
}

impl Effects {
    /// The context of a call to the engine, whose output goes to these effects.
    pub(crate) fn turn<'a>(&'a mut self, now: Now, storage: &'a mut Storage) -> Turn<'a> {
        Turn {
            now,
            storage,
            events: &mut self.events,
            notices: &mut self.notices,
        }
    }

    /// Sends a message to the pair's other broker. Its link can be lost before an order is carried out; everything is
    /// then sent again over the next link.
    pub(crate) fn send_to_peer(&mut self, partner: Option<LinkId>, message: Message) {
        if let Some(link) = partner {
            self.peers.push(PeerRequest::Say(link, message));
        }
    }
}

impl Integrity {
    pub(crate) fn log(self, effects: &mut Effects) {
        effects.turnings.push(HaEvent::Integrity(self));
    }
}

impl ClusterEvent {
    pub(crate) fn log(self, effects: &mut Effects) {
        effects.turnings.push(HaEvent::Cluster(self));
    }
}

/// What the node asks of its host: to open or close the acceptors, to restart or to stop.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HostCommand {
    /// Accept clients: the node serves.
    Open,
    /// Listen as a passive broker: accept peers, and redirect or refuse clients.
    Ajar,
    /// Open (`true`) or close the acceptors that have `whilePassive=closed`, although the node does not serve. They are closed
    /// at first, and [`Open`](Self::Open) opens them too.
    #[doc(hidden)]
    Listen(bool),
    /// Accept no more clients.
    Close,
    /// Accept clients through the acceptor of this name again: an operator had stopped it.
    Start(Arc<str>),
    /// Cut off the clients of the acceptor of this name, and accept none through it.
    Stop(Arc<str>),
    /// Make the lock coordinator of this name request its lock (`true`) or release it.
    Lock(Arc<str>, bool),
    /// Carry out a management operation, and answer with [`Input::Managed`](crate::input::Input::Managed) and this ticket.
    Manage(Ticket, HostRequest),
    /// Make or end a connection to another broker.
    Outgoing(outgoing::Request),
    /// Watch these discovery groups, and no others.
    Discover(Vec<Search>),
    /// Restart: drop the node when the disk has completed its requests, and start a new one.
    Again,
    /// The node has nothing left to do: end the process with success (`true`) or failure.
    Exit(bool),
    /// A step of `hind backup`.
    #[doc(hidden)]
    Archive(crate::snapshot::ArchiveCommand),
    /// Try an operation on each data directory. Nothing answers it; one that hangs shows in
    /// [`Input::DiskWait`](crate::input::Input::DiskWait).
    #[doc(hidden)]
    TestDisk,
    /// The node has withdrawn because its disk hangs. Release its locks and leases, and dial no peer any more.
    #[doc(hidden)]
    Withdraw,
}
