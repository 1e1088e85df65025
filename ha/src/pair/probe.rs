// SPDX-License-Identifier: Apache-2.0
//! Whether the peer behind a closed link is dead: its host refuses a new connection. `ha/PROTOCOL.md`, S6.

use std::sync::Arc;
use std::time::Duration;

use hind_model::time::Instant;

use super::order::{Order, View};
use super::{HaEvent, Pair, Peer, Role};
use crate::peer::{LinkId, PeerRequest};

/// The pause between probes. A dying process closes its sockets one by one, so the first probe may still connect.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// A probe that is repeated until the connection is refused, or a proof would come too late.
#[derive(Debug)]
pub(super) struct Probe {
    /// The link that was closed.
    link: LinkId,
    address: Arc<str>,
    /// When to probe again; `None` while a probe is in flight.
    pub next: Option<Instant>,
}

impl Pair {
    /// Begins to probe the address of the peer behind a closed link.
    pub(super) fn start_probe(&mut self, link: LinkId, peer: &Peer, view: &mut View<'_>) {
        let hello = peer.hello.as_ref();
        let hello =
            hello.expect("S6: only the paired broker, which has sent its `Hello`, is probed");
        let address = Arc::clone(&hello.address);
        let probe = PeerRequest::Probe(link, Arc::clone(&address));
        view.orders.push(Order::Peer(probe));
        self.probe = Some(Probe {
            link,
            address,
            next: None,
        });
    }

    pub(super) fn probe_again(&mut self, view: &mut View<'_>) {
        let waits = matches!(self.role, Role::Probing { .. }) || self.waits_out_replica(view.now);
        if !waits {
            // The peer is back, or the time for a proof is over.
            self.probe = None;
        }
        if let Some(probe) = &mut self.probe
            && probe.next.is_some_and(|next| next <= view.now)
        {
            probe.next = None;
            let again = PeerRequest::Probe(probe.link, Arc::clone(&probe.address));
            view.orders.push(Order::Peer(again));
        }
    }

    /// The result of a probe. A proof counts only while the right that it is for lasts.
    pub(super) fn on_probe_result(&mut self, asked: LinkId, refused: bool, view: &mut View<'_>) {
        let Some(probe) = self.probe.as_mut().filter(|probe| probe.link == asked) else {
            // S6: a late proof is void.
            return;
        };
        if !refused || self.writing.is_some() {
            probe.next = Some(view.now.after(RETRY_INTERVAL));
            return;
        }
        self.probe = None;
        let needs_check = self.stop_awaiting_reconnect(view.now);
        match &self.role {
            Role::Probing { until } if view.now < *until && !needs_check => {
                view.orders.push(Order::Tell(HaEvent::TakesOver));
                let seen = view.state.epoch;
                self.claim(seen, view);
            }
            _ => self.replica_is_dead(view.now),
        }
    }
}
