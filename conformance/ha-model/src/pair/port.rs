// SPDX-License-Identifier: Apache-2.0
//! Rules of a lone pair whose passive broker closes its port (§18).
//!
//! The port is closed at the start and when the broker joins. It opens when the broker becomes active.

use super::broker::Role;
use super::step::Rule;
use super::successors::Successors;
use crate::mutant::Mutant;

impl Successors<'_> {
    /// A broker that has known no active one for a while listens. The delay is any number of steps.
    pub(super) fn open_port(&mut self) {
        let is_due = self.own.is_unattached() && !self.has(Mutant::PortStaysClosed);
        if is_due && self.own.port_closed {
            self.change(Rule::OpenPort, |own| own.port_closed = false);
        }
    }

    /// Every passive broker dials, so one open port is enough for a link.
    pub(super) fn may_connect(&self) -> bool {
        !self.own.port_closed || !self.peer.port_closed
    }

    /// S6: a new connection is refused. With a closed port, any reset of the session can lead to that.
    pub(super) fn is_refused(&self) -> bool {
        self.peer.role == Role::Down || self.peer.port_closed
    }

    /// Whether a refused connection proves anything to this broker: to the active one, only if the replica listens.
    pub(super) fn trusts_refusal(&self) -> bool {
        !self.model.closes_port || !self.own.is_active() || self.has(Mutant::ClosedPortIsDeath)
    }
}
