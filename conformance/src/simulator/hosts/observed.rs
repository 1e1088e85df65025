// SPDX-License-Identifier: Apache-2.0
//! The events from which a model follows every step of the brokers.

use std::sync::Arc;

use bytes::Bytes;
use hind_ha::pair::HaEvent;
use hind_model::topology::Topology;

use super::acceptors::Protocol;
use super::{Deployment, Hosts, Process};
use crate::simulator::disk::Crash;
use crate::simulator::disk::bulk::Name;
use crate::simulator::network::LinkId;

/// What has happened at a machine, or on a client's link to it.
#[derive(Debug)]
pub(in crate::simulator) enum Observed {
    Started,
    /// The process has handled a call. Its actions follow.
    Called,
    Serves,
    /// The broker was told to stop, its disk has failed, or it gives way to another.
    Ending,
    Ended(Crash, Box<Process>),
    Published(Arc<Topology>),
    HaEvent(HaEvent),
    /// A fault has damaged a file: its former content and, for a page that is in use, its address.
    Damaged(Name, Bytes, Option<Arc<str>>),
    /// See [`Action::Deliver`](super::Action::Deliver).
    Delivers(Protocol, u64),
    /// No broker accepts the link.
    Refused(LinkId),
    /// The broker writes to a link.
    Sends(LinkId, Bytes),
    /// The broker ends a link; `true` if in order, and the client can still receive that.
    Closes(LinkId, bool),
    /// See [`Action::Noticed`](super::Action::Noticed).
    Noticed(LinkId, Option<bool>),
    /// Bytes reach the client.
    Arrived(LinkId, Bytes),
    /// The client learns that its link has ended; `true` if it was cut.
    Disconnected(LinkId, bool),
}

impl<D: Deployment> Hosts<D> {
    pub(super) fn observe(&mut self, at: usize, event: Observed) {
        if D::IS_OBSERVED {
            self.observed.push_back((at, event));
        }
    }
}
