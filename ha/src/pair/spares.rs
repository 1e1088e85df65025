// SPDX-License-Identifier: Apache-2.0
//! The replica's place in a set of more than two brokers: the active broker gives it to one, and the others wait as spares.
//! `ha/PROTOCOL.md`, R3 and R5.
//!
//! ```text
//! active broker                     passive broker
//!    Spare ───────────────────────▶   gives up its join, its merge and its right to take over
//!    ◀─────────────────────── Waits
//!    ◀───────────────────── HasTail   only if it has records to merge, or A5 keeps it from storing `OUT`
//!    Vacancy, Hello ──────────────▶   joins
//! ```

use std::sync::Arc;

use hind_engine::journal::Level;
use hind_model::time::Instant;

use super::order::{Order, View};
use super::{HaEvent, Pair, Peer, Progress, Role, send};
use crate::identity::BrokerId;
use crate::peer::{Hello, LinkId, Message, PeerRole};

/// What the active broker has told the broker behind a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum Admission {
    /// Nothing, or that it may join.
    #[default]
    Open,
    /// [`Message::Spare`] is unanswered, so a `Join` may still be on its way.
    Told,
    /// It waits for [`Message::Vacancy`].
    Waiting,
}

/// How much a broker needs the replica's place. A higher priority displaces a lower one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Priority {
    /// It serves, follows another broker, cannot read this store, or is a spare with a stalled disk.
    Unable,
    Ordinary,
    /// The primary, to which this broker fails back.
    Failback,
    /// It has acknowledged messages that are missing here until they are merged.
    Merge,
}

/// The replica's place is kept for one broker.
#[derive(Debug)]
pub(super) struct Reservation {
    broker: BrokerId,
    /// A broker that gives up its files returns here with a new id.
    address: Arc<str>,
    pub until: Instant,
}

impl Reservation {
    fn new(hello: &Hello, until: Instant) -> Self {
        Self {
            broker: hello.broker,
            address: Arc::clone(&hello.address),
            until,
        }
    }

    fn is_for(&self, hello: &Hello) -> bool {
        self.broker == hello.broker || self.address == hello.address
    }
}

/// The active broker's side.
impl Pair {
    /// Gives the replica's place to the broker that needs it most, and tells the others to wait.
    pub(super) fn assign_place(&mut self, view: &mut View<'_>) {
        self.reservation.take_if(|it| it.until <= view.now);
        let best = self.other_links().into_iter().max_by_key(|link| {
            // Among equals, the longest log has the least to copy.
            let end = self.hello_at(*link).end;
            (self.priority(*link), self.is_free_for(*link, view), end)
        });
        if let (Some(link), Role::Active(_)) = (best, &self.role) {
            match self.partner {
                None if self.is_free_for(link, view) => self.admit(link, view),
                Some(partner) if self.priority(link) > self.priority(partner) => {
                    self.displace(partner, link, view)
                }
                _ => {}
            }
        }
        for link in self.other_links() {
            self.dismiss(link, view);
        }
    }

    fn priority(&self, link: LinkId) -> Priority {
        let (peer, hello) = (&self.links[&link], self.hello_at(link));
        let is_replica = self.partner == Some(link) && self.role.progress() != Progress::None;
        let is_occupied = matches!(hello.role, PeerRole::Active | PeerRole::Replica);
        let is_stalled = peer.is_stalled() && self.partner != Some(link);
        if !self.reads_store(link) || is_occupied && !is_replica || is_stalled {
            Priority::Unable
        } else if peer.has_tail {
            Priority::Merge
        } else if hello.primary && self.settings.allow_failback {
            Priority::Failback
        } else {
            Priority::Ordinary
        }
    }

    /// R3: while the lost replica may be in the in-sync set, only that broker may join.
    fn is_free_for(&self, link: LinkId, view: &View<'_>) -> bool {
        let (hello, epoch) = (self.hello_at(link), view.state.history.last());
        let is_member = epoch.is_some_and(|it| it.in_sync.contains(&hello.broker));
        let is_kept = self
            .reservation
            .as_ref()
            .is_some_and(|it| !it.is_for(hello));
        self.links[&link].admission != Admission::Told
            && !self.links[&link].is_stalled()
            && (is_member || !self.needs_peer())
            && (!is_kept || self.priority(link) > Priority::Ordinary)
    }

    fn admit(&mut self, link: LinkId, view: &mut View<'_>) {
        self.partner = Some(link);
        if std::mem::take(&mut self.link_mut(link).admission) == Admission::Waiting {
            let address = Arc::clone(&self.hello_at(link).address);
            view.orders.push(Order::Tell(HaEvent::SpareJoins(address)));
            send(link, Message::Vacancy, view);
            self.send_hello(link, view);
        }
    }

    fn displace(&mut self, partner: LinkId, candidate: LinkId, view: &mut View<'_>) {
        // Without the arbiter there is no shrink, and only the replica renews the lease.
        let needs_replica = self.needs_peer() && !self.arbiter_answers();
        if self.stopping || needs_replica || self.links[&partner].admission == Admission::Told {
            return;
        }
        let until = view.now.after(self.options.replacement_delay);
        let reservation = Reservation::new(self.hello_at(candidate), until);
        self.dismiss(partner, view);
        self.reservation = Some(reservation);
    }

    /// Tells a broker to wait. One that does not know spares is disconnected, and dials again.
    fn dismiss(&mut self, link: LinkId, view: &mut View<'_>) {
        let peer = self.link_mut(link);
        if peer.level < Level::THIRD {
            self.refuse_peer(link, view);
        } else if peer.admission == Admission::Open {
            peer.admission = Admission::Told;
            send(link, Message::Spare, view);
        }
    }

    /// The broker waits as a spare. If it was the replica, it has given up its right to take over.
    pub(super) fn on_waits(&mut self, link: LinkId, view: &mut View<'_>) {
        if self.links[&link].admission != Admission::Told {
            return;
        }
        if self.partner == Some(link) {
            self.lost_replica(true, view);
            self.partner = None;
        }
        let peer = self.link_mut(link);
        (peer.admission, peer.has_joined) = (Admission::Waiting, false);
    }

    /// Whether the replica has been asked to give up its right to take over, and has not answered yet.
    pub(super) fn is_replica_leaving(&self) -> bool {
        let peer = self.partner.and_then(|link| self.links.get(&link));
        self.step_out_sent || peer.is_some_and(|it| it.admission == Admission::Told)
    }

    /// Keeps the place for a lost replica, which has less to copy than a spare if it returns soon.
    pub(super) fn reserve_place(&mut self, lost: &Peer, now: Instant) {
        let was_replica = lost.has_joined && lost.admission == Admission::Open;
        // H6: a stalled broker does not return soon.
        let may_return = was_replica && !lost.is_stalled();
        if let Some(hello) = lost.hello.as_ref().filter(|_| may_return) {
            let until = now.after(self.options.replacement_delay);
            self.reservation = Some(Reservation::new(hello, until));
        }
    }
}

/// The spare's side.
impl Pair {
    /// Whether this broker waits for the replica's place at an active broker.
    #[doc(hidden)]
    pub fn is_spare(&self) -> bool {
        let is_served = self.partner_hello().map(|it| it.role) == Some(PeerRole::Active);
        matches!(self.role, Role::Idle) && is_served && self.is_place_taken()
    }

    /// Whether the partner has told this broker to wait.
    pub(super) fn is_place_taken(&self) -> bool {
        let peer = self.partner.and_then(|link| self.links.get(&link));
        peer.is_some_and(|peer| peer.is_full)
    }

    pub(super) fn on_spare(&mut self, link: LinkId, view: &mut View<'_>) {
        self.link_mut(link).is_full = true;
        send(link, Message::Waits, view);
        if self.partner != Some(link) {
            return;
        }
        if let Role::Joining { .. } | Role::Replica { .. } | Role::Merging { .. } = self.role {
            // A replica's log has passed the end that the last `Hello` states. The shrink or the vacancy brings a new one.
            self.link_mut(link).is_hello_stale |= matches!(self.role, Role::Replica { .. });
            self.role = Role::Idle;
            self.send_hello(link, view);
        }
        if matches!(self.role, Role::Idle) && !self.choose_partner(view) {
            self.react_to_peer_role(view);
        }
    }

    /// Logs the beginning of each wait as a spare.
    pub(super) fn report_spare(&mut self, view: &mut View<'_>) {
        let is_spare = self.is_spare();
        if !std::mem::replace(&mut self.was_spare, is_spare) && is_spare {
            view.orders.push(Order::Tell(HaEvent::WaitsAsSpare));
        }
    }

    /// The `Hello` that follows begins the join.
    pub(super) fn on_vacancy(&mut self, link: LinkId) {
        let peer = self.link_mut(link);
        (peer.is_full, peer.is_hello_stale) = (false, true);
    }
}
