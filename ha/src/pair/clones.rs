// SPDX-License-Identifier: Apache-2.0
//! A cloned disk has the broker id of its original, so only their runs tell the two apart. `ha/PROTOCOL.md`, D14 and D15.

use std::sync::Arc;
use std::time::Duration;

use hind_engine::journal::Level;
use hind_model::time::Instant;

use super::order::{Order, View};
use super::{HaEvent, Pair, send};
use crate::event::ClusterEvent;
use crate::identity::BrokerId;
use crate::lease::GRANTED;
use crate::peer::{Hello, LinkId, Message, PeerRole};

/// How long a refused broker does not activate. That is longer than the pause before it dials again, and than a failover.
const HOLD: Duration = Duration::from_secs(10);
/// The same until the peer has proved that the other run lives. That run is usually this broker's previous one.
const UNPROVED_HOLD: Duration = Duration::from_secs(3);

/// A second run with the broker id of a linked broker.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rival {
    run: u32,
    /// When it was first refused.
    since: Instant,
    is_logged: bool,
}

/// What a broker knows of its own refusal.
#[derive(Debug, Default)]
pub(super) struct Hold {
    /// It does not activate before this time.
    pub until: Instant,
    is_logged: bool,
    /// Since when the arbiter has shown a lease with this broker's id.
    leased_since: Option<Instant>,
}

fn log(event: ClusterEvent, view: &mut View<'_>) {
    view.orders.push(Order::Tell(HaEvent::Cluster(event)));
}

impl Pair {
    pub(super) fn state_run(&self, link: LinkId, view: &mut View<'_>) {
        if self.options.refuses_clones && self.level_of(link) >= Level::SIXTH {
            send(link, Message::Run(view.state.run), view);
        }
    }

    pub(super) fn on_run(&mut self, link: LinkId, run: u32, view: &mut View<'_>) {
        let peer = self.link_mut(link);
        peer.run = Some(run);
        if let Some(hello) = peer.unrecognized.take() {
            self.on_hello(link, hello, view);
        }
    }

    /// Whether `link` may replace the link `before` to a broker with the same id. If not, it is refused, or its `Hello` waits for its
    /// `Run`. The link `before` times out unless its broker answers.
    pub(super) fn may_replace(
        &mut self,
        before: LinkId,
        (link, hello): (LinkId, &Hello),
        view: &mut View<'_>,
    ) -> bool {
        let (first, second) = (self.links[&before].run, self.links[&link].run);
        if first.is_none() || first == second || self.level_of(link) < Level::SIXTH {
            return true;
        }
        let Some(run) = second else {
            self.link_mut(link).unrecognized = Some(hello.clone());
            return false;
        };
        let original = Arc::clone(&self.hello_at(before).address);
        let peer = self.link_mut(before);
        peer.rival.take_if(|it| it.run != run);
        let rival = peer.rival.get_or_insert(Rival {
            run,
            since: view.now,
            is_logged: false,
        });
        let is_proved = peer.heartbeats.last_answered() > rival.since;
        if is_proved && !std::mem::replace(&mut rival.is_logged, true) {
            let event = ClusterEvent::CopyRefused {
                node_id: view.state.node_id.to_string().into(),
                copy: Arc::clone(&hello.address),
                original,
            };
            log(event, view);
        }
        send(link, Message::Duplicate { is_proved }, view);
        self.refuse_peer(link, view);
        false
    }

    /// The peer is linked to another run with this broker's id.
    pub(super) fn on_duplicate(&mut self, link: LinkId, is_proved: bool, view: &mut View<'_>) {
        let hold = if is_proved { HOLD } else { UNPROVED_HOLD };
        self.hold.until = self.hold.until.max(view.now.after(hold));
        if let Some(hello) = self.links[&link].hello.as_ref().filter(|_| is_proved)
            && !std::mem::replace(&mut self.hold.is_logged, true)
        {
            let address = Arc::clone(&hello.address);
            log(ClusterEvent::TakenForCopy(address), view);
        }
    }

    /// D15: whether another run may hold a lease with this broker's id. An idle broker of the in-sync set shows that it is gone.
    pub(super) fn doubts_own_lease(&self, in_sync: &[BrokerId], view: &View<'_>) -> bool {
        let is_left = |it: &Hello| it.role == PeerRole::Idle && in_sync.contains(&it.broker);
        self.options.awaits_own_lease
            && self.arbitration.held_until().is_none()
            && self.served_last(view)
            && !self.partner_hello().is_some_and(is_left)
    }

    /// D15: whether the arbiter has a lease with this broker's id. One that outlasts the previous run's has been renewed.
    pub(super) fn on_own_lease(&mut self, is_leased: bool, view: &mut View<'_>) {
        let since = &mut self.hold.leased_since;
        *since = since.or(Some(view.now)).filter(|_| is_leased);
        if since.is_some_and(|it| view.now.since(it) > 2 * GRANTED) {
            self.hold.until = view.now.after(HOLD);
            if !std::mem::replace(&mut self.hold.is_logged, true) {
                log(ClusterEvent::LeasedToTwin, view);
            }
        }
    }
}
