// SPDX-License-Identifier: Apache-2.0
//! How a broker of a pair starts and stops, and how an operator forces it to serve.

use super::order::{Order, View};
use super::peer_lookup::take_node_id;
use super::{AfterHandOver, HaEvent, Pair, Progress, Role, send};
use crate::event::Integrity;
use crate::identity::Mark;
use crate::peer::Message;

impl Pair {
    /// The journal is recovered and synced: the broker may take part.
    pub fn recovered(&mut self, view: &mut View<'_>) {
        if matches!(self.role, Role::Starting) && self.writing.is_none() {
            self.start_peer_lookup(view);
            self.update_port(view);
        }
    }

    /// Serves, claims or stands by, as the mark and the arbiter allow.
    pub(super) fn begin(&mut self, view: &mut View<'_>) {
        self.role = Role::Idle;
        self.apply_voter_set(view);
        if self.is_arbitrated() {
            return self.start_arbitration(view);
        }
        if view.state.mark == Mark::Sole {
            let surpassed = self.partner.and_then(|link| self.surpassed_by(link, view));
            if surpassed.is_some() {
                return self.step_down(view);
            }
            let seen = view.state.epoch;
            self.claim(seen, view);
            return;
        }
        view.orders.push(Order::Tell(HaEvent::StandsBy));
        // An empty or damaged primary that has met its peer is about to copy it, and has logged why.
        let is_explained = self.damage.is_some() || view.is_blank() && self.partner.is_some();
        if !is_explained && (view.state.mark == Mark::In || self.settings.primary) {
            let epoch = view.state.epoch;
            view.orders
                .push(Order::Tell(HaEvent::WaitsForPeer { epoch }));
        }
        self.broadcast_hello(view);
        self.react_to_peer_role(view);
    }

    /// Begins an orderly stop, with a hand-over if the replica is in sync.
    pub fn stop(&mut self, view: &mut View<'_>) {
        self.stopping = true;
        if self.is_suspended() {
            // Replies that wait for a lease are never sent.
            view.orders.push(Order::Cease);
            return self.end(view);
        }
        match &self.role {
            Role::Active(active) if active.progress == Progress::In => {
                self.freeze(AfterHandOver::Stop, view);
            }
            // The shrink comes first, so that the next start need not wait for the peer.
            Role::Active(active) if active.may_be_in => {}
            Role::HandedOver(_) => self.role = Role::HandedOver(AfterHandOver::Stop),
            Role::Frozen { active, .. } => {
                self.role = Role::Frozen {
                    active: *active,
                    then: AfterHandOver::Stop,
                }
            }
            Role::Replica { .. } | Role::Joining { .. } => {
                if let Some(link) = self.partner {
                    send(link, Message::Leave, view);
                }
                self.end(view);
            }
            _ => self.end(view),
        }
    }

    /// S8, C10: an operator forces this broker to become active without its peer.
    pub fn force(&mut self, view: &mut View<'_>) {
        if self.damage.is_some() {
            let refused = HaEvent::Integrity(Integrity::DamagedNotForced);
            return view.orders.push(Order::Tell(refused));
        }
        if self.reads_pair_record(view) {
            self.pair_record.is_forced = true;
            return;
        }
        let alone = matches!(self.role, Role::Idle | Role::Probing { .. });
        if !alone || self.is_spare() || self.writing.is_some() {
            view.orders.push(Order::Tell(HaEvent::NotForced));
            return;
        }
        take_node_id(view);
        if self.is_arbitrated() {
            return self.force_claim(view);
        }
        let epoch = view.state.epoch;
        self.claim(epoch, view);
        view.state.current_epoch_mut().forced = true;
        view.orders.push(Order::Tell(HaEvent::Forced { epoch }));
    }
}
