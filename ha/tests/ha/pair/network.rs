// SPDX-License-Identifier: Apache-2.0
//! The simulated links: they deliver in order, fall silent, or end.

use std::collections::VecDeque;

use hind_ha::peer::{LinkId, Message, PeerEvent};

use super::flaw::Flaw;
use super::walk::Walk;

/// One link. Side 0 is the primary's, side 1 the standby's.
#[derive(Debug)]
pub struct Link {
    pub id: LinkId,
    /// What is on its way to each side, with the time of its arrival.
    pub to: [VecDeque<(u64, Message)>; 2],
    /// The side has been told that it is gone, or has ended it itself.
    pub over: [bool; 2],
    /// Something between the two has ended it: both are told.
    pub reset: bool,
    /// Nothing passes any more in either direction, and nobody is told.
    pub dead: bool,
}

/// What lies between the two.
#[derive(Debug, Default)]
pub struct Network {
    pub links: Vec<Link>,
    /// Nothing passes towards this side.
    pub cut: [bool; 2],
    next: u64,
}

impl Network {
    pub fn open(&mut self) -> LinkId {
        self.next += 1;
        let id = LinkId(self.next);
        self.links.push(Link {
            id,
            to: Default::default(),
            over: [false; 2],
            reset: false,
            dead: false,
        });
        id
    }

    pub fn link(&mut self, id: LinkId) -> Option<&mut Link> {
        self.links.iter_mut().find(|link| link.id == id)
    }

    /// Whether the standby can open a link.
    pub fn is_open(&self) -> bool {
        self.cut == [false; 2]
    }

    /// A message arrives after `at`, behind everything sent before.
    pub fn send(&mut self, from: usize, id: LinkId, message: Message, at: u64) {
        if let Some(link) = self.link(id)
            && !link.over[from]
            && !link.dead
        {
            let queue = &mut link.to[1 - from];
            let at = queue.back().map_or(at, |(last, _)| at.max(*last));
            queue.push_back((at, message));
        }
    }
}

impl Walk {
    /// Faults after which both brokers run, but cannot reach each other.
    pub(super) fn trouble_link(&mut self, side: usize) {
        let cuts = match self.flaw {
            Some(Flaw::LeaseFromReply) => 800,
            _ => 4_000,
        };
        if self.one_in(cuts) {
            self.network.cut[side] = true;
            self.tell(&format!("nothing reaches {side}"));
        }
        if self.one_in(1_500) && self.network.cut != [false; 2] {
            self.network.cut = [false; 2];
            self.tell("the network is whole");
        }
        if self.one_in(5_000) && self.brokers[side].up {
            self.asleep[side] = self.now + self.below(8_000);
            self.tell(&format!("{side} hangs until {}", self.asleep[side]));
        }
        if self.one_in(6_000)
            && let Some(link) = self.network.links.last_mut()
        {
            link.dead = true;
            self.tell("the link falls silent for ever");
        }
        if self.one_in(4_000)
            && let Some(link) = self.network.links.last_mut()
        {
            link.reset = true;
            self.tell("something between the two ends the link");
        }
    }

    /// The standby's host keeps a link to the primary.
    pub(super) fn connect(&mut self) {
        let both = self.brokers.iter().all(|it| it.up) && self.asleep == [0; 2];
        let linked = self.network.links.iter().any(|link| !link.over[1]);
        if both && !linked && self.network.is_open() && self.one_in(50) {
            let link = self.network.open();
            for side in 0..2 {
                self.order(side, |pair, view| pair.peer(link, PeerEvent::Opened, view));
            }
        }
    }

    pub(super) fn send(&mut self, side: usize, link: LinkId, message: Message) {
        // The announcements draw no random number, so that a new one does not change the course of recorded seeds.
        let jitter = match message {
            Message::Level(_) | Message::ChecksNetwork => 0,
            _ => self.below(3),
        };
        let at = self.now + 1 + jitter;
        self.network.send(side, link, message, at);
    }

    pub(super) fn probe(&mut self, side: usize, link: LinkId) {
        let hasty = self.flaw == Some(Flaw::TimeoutIsDeath);
        if self.network.is_open() || hasty {
            let refused =
                !self.brokers[1 - side].up || hasty || self.flaw == Some(Flaw::FalseReset);
            let at = self.now + 1 + self.below(3);
            let event = PeerEvent::Probed { refused };
            self.probes.push((at, side, event, link));
        }
    }
}
