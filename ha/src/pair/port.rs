// SPDX-License-Identifier: Apache-2.0
//! When a broker with `whilePassive=closed` listens although it does not serve. `ha/PROTOCOL.md`, §18.

use std::time::Duration;

use hind_engine::journal::Level;
use hind_model::time::Instant;

use super::order::{Order, View};
use super::{Pair, Role, send};
use crate::peer::{LinkId, Message, PeerRole};

/// How long a starting broker dials before it listens. Clients should not find the port open beside an active broker.
const DELAY_AT_START: Duration = Duration::from_millis(500);
/// The same after the loss of the active broker. It outlasts the probes of a replica that shares this broker's address.
const DELAY_AFTER_LOSS: Duration = Duration::from_secs(2);
/// The same for a replica that waits for its arbiter to let it take over. It listens before an isolated peer disconnects its
/// clients (C5): a Core client that is refused waits for its retry interval.
const DELAY_BEFORE_TAKEOVER: Duration = Duration::from_millis(200);

/// The state of the acceptors that are closed beside an active broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum Port {
    /// Waits for the first look at the links.
    #[default]
    Starting,
    /// Waits for the loss of the active broker.
    Closed,
    /// Waits for an active broker to be found before this time.
    OpensAt(Instant),
    /// Waits for an active broker to be found.
    Open,
}

impl Port {
    /// The state of a passive broker's port. `is_served`: it has a link to an active broker.
    fn next(self, is_served: bool, delay_after_loss: Duration, now: Instant) -> Self {
        match self {
            _ if is_served => Self::Closed,
            Self::Starting => Self::OpensAt(now.after(DELAY_AT_START)),
            Self::Closed => Self::OpensAt(now.after(delay_after_loss)),
            Self::OpensAt(at) if at <= now => Self::Open,
            unchanged => unchanged,
        }
    }

    pub fn deadline(self) -> Option<Instant> {
        match self {
            Self::OpensAt(at) => Some(at),
            Self::Starting | Self::Closed | Self::Open => None,
        }
    }
}

impl Pair {
    /// W1: answers the peer's level, and so precedes `Join`.
    pub(super) fn announce_port(&self, link: LinkId, view: &mut View<'_>) {
        if self.options.closes_port && self.level_of(link) >= Level::THIRD {
            send(link, Message::ClosesPort, view);
        }
    }

    /// W2: opens or closes the port as the role and the links require.
    pub(super) fn update_port(&mut self, view: &mut View<'_>) {
        if !self.options.closes_port {
            return;
        }
        let is_served = self.partner_hello().map(|it| it.role) == Some(PeerRole::Active);
        let delay = match self.role {
            Role::Probing { .. } if self.is_arbitrated() => DELAY_BEFORE_TAKEOVER,
            _ => DELAY_AFTER_LOSS,
        };
        let next = match self.must_listen(view) {
            true => Port::Open,
            false => self.port.next(is_served, delay, view.now),
        };
        let was_open = std::mem::replace(&mut self.port, next) == Port::Open;
        if was_open != (next == Port::Open) {
            view.orders.push(Order::Listen(!was_open));
        }
    }

    fn must_listen(&self, view: &View<'_>) -> bool {
        let may_serve = match self.role {
            Role::Petitioning | Role::Claiming | Role::Active(_) | Role::Frozen { .. } => true,
            // Clients are redirected from here until the node ends.
            Role::HandedOver(_) | Role::Ended => self.port == Port::Open,
            _ => false,
        };
        // An older peer takes a refused connection for this broker's death.
        let has_old_peer = self
            .partner
            .is_some_and(|it| self.level_of(it) < Level::THIRD);
        // D1: the backups dial a primary that looks for its node id.
        let looks_up = self.lookup_until.is_some() && view.state.is_new();
        may_serve || has_old_peer || looks_up
    }
}
