// SPDX-License-Identifier: Apache-2.0
//! Passes each event of a link to the rule that handles it.

use hind_engine::journal::Level;

use super::link::Peer;
use super::order::View;
use super::{Pair, Role, send};
use crate::peer::{LinkId, Loss, Message, PeerEvent};

impl Pair {
    /// Handles an event on a link.
    pub fn peer(&mut self, link: LinkId, event: PeerEvent, view: &mut View<'_>) {
        self.end_provisional_links(view);
        if matches!(event, PeerEvent::Said(_)) && !self.links.contains_key(&link) {
            // It was in flight when this broker closed the link.
            return;
        }
        match event {
            PeerEvent::Opened => self.on_link_opened(link, view),
            PeerEvent::Lost(loss) => self.on_link_lost(link, loss, view),
            PeerEvent::Probed { refused } if self.on_lookup_probe(link, refused, view) => {}
            PeerEvent::Probed { refused } => self.on_probe_result(link, refused, view),
            PeerEvent::NetworkChecked { passed } => self.on_check_result(link, passed, view),
            PeerEvent::Said(Message::ChecksNetwork) => self.on_check_offer(link),
            PeerEvent::Said(Message::ClosesPort) => self.link_mut(link).closes_port = true,
            PeerEvent::Said(Message::Files(files)) => self.link_mut(link).files = Some(files),
            PeerEvent::Said(Message::Beat { nonce, lease }) => {
                self.on_beat(link, nonce, lease, view)
            }
            PeerEvent::Said(Message::Echo { nonce, lease }) => self.on_echo(link, nonce, lease),
            PeerEvent::Said(Message::Level(level)) => self.agree_on_level(link, level, view),
            PeerEvent::Said(Message::DiskWait(wait)) => self.on_disk_wait(link, wait, view),
            PeerEvent::Said(Message::Duplicate { is_proved }) => {
                self.on_duplicate(link, is_proved, view)
            }
            PeerEvent::Said(Message::Withdraw) => self.on_withdraw(link, view),
            PeerEvent::Said(message) if self.writing.is_some() => {
                self.held.push_back((link, message));
            }
            PeerEvent::Said(message) => self.on_message(link, message, view),
        }
        self.advance(view);
    }

    fn on_link_opened(&mut self, link: LinkId, view: &mut View<'_>) {
        assert!(!self.links.contains_key(&link), "a link id is never reused");
        self.links.insert(link, Peer::new(view.now));
        send(link, Message::Level(Level::HIGHEST), view);
        self.send_hello(link, view);
    }

    pub(super) fn on_link_lost(&mut self, link: LinkId, loss: Loss, view: &mut View<'_>) {
        let Some(peer) = self.links.remove(&link) else {
            // This broker has closed the link itself.
            return;
        };
        self.held.retain(|(from, _)| *from != link);
        if self.partner != Some(link) {
            return;
        }
        self.partner = None;
        self.start_check(link, &peer, view);
        match &self.role {
            Role::Joining { .. } | Role::Replica { .. } => {
                self.lost_active(link, &peer, loss, view);
            }
            Role::Active(_) | Role::Frozen { .. } => {
                self.lost_replica(false, view);
                self.reserve_place(&peer, view.now);
                // W1: a closed port refuses connections while its broker runs.
                if self.waits_out_replica(view.now) && loss == Loss::Closed && !peer.closes_port {
                    self.start_probe(link, &peer, view);
                }
            }
            Role::Merging { .. } => self.role = Role::Idle,
            Role::HandedOver(then) => self.finish_hand_over(*then, view),
            // No other role depends on the link.
            _ => {}
        }
    }

    pub(super) fn on_message(&mut self, link: LinkId, message: Message, view: &mut View<'_>) {
        match message {
            Message::Hello(hello) => self.on_hello(link, hello, view),
            Message::Run(run) => self.on_run(link, run, view),
            Message::Recognized => self.on_recognized(link, view),
            Message::Spare => self.on_spare(link, view),
            Message::Vacancy => self.on_vacancy(link),
            // The sender has not introduced itself, or waits for `Recognized`.
            _ if self.broker_at(link).is_none() => {}
            Message::Waits => self.on_waits(link, view),
            Message::HasTail => self.link_mut(link).has_tail = true,
            Message::Ask(rank) => self.on_ask(link, rank, view),
            Message::Consent { epoch } => self.on_consent(link, epoch, view),
            // The sender has yet to learn that it is a spare.
            _ if self.partner != Some(link) => {}
            Message::Brokers(addresses) => self.known.learn(addresses),
            Message::Join { .. } if !self.reads_store(link) => self.refuse_join(link, view),
            Message::Join { from } => self.on_join(link, from, view),
            Message::JoinAt { first } => self.on_join_at(first, view),
            Message::CountedIn { epoch } => self.on_counted_in(epoch, view),
            Message::Counted => self.on_counted(view),
            Message::Leave => self.lost_replica(true, view),
            Message::StepOut => self.on_step_out(view),
            Message::HandOver { epoch } => self.on_hand_over(epoch, view),
            // Handled in `peer`, or by the node.
            Message::Level(_)
            | Message::ChecksNetwork
            | Message::ClosesPort
            | Message::Files(_)
            | Message::Records(_)
            | Message::Durable(_)
            | Message::File(..)
            | Message::Taken(_)
            | Message::Compact(_)
            | Message::Tail(_)
            | Message::Known(_)
            | Message::Rescue(_)
            | Message::Merged(_)
            | Message::Members(_)
            | Message::DiskWait(_)
            | Message::Withdraw
            | Message::Duplicate { .. }
            | Message::Beat { .. }
            | Message::Echo { .. } => {}
        }
    }
}
