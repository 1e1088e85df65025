// SPDX-License-Identifier: Apache-2.0
//! What two sites store, what they know of each other, and the statuses between them.

use std::fmt;

use super::Faults;
use super::relation::Relation;
use crate::fingerprint::Encoding;
use crate::side::Side;

/// The result of the latest switch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Term {
    pub number: u8,
    /// `None`: each site acts on its own messages.
    pub active: Option<Side>,
    pub is_exclusive: bool,
}

impl Term {
    pub fn next(self, active: Option<Side>, is_exclusive: bool) -> Self {
        Self {
            number: self.number + 1,
            active,
            is_exclusive,
        }
    }

    /// A number that is higher for the later term.
    pub fn rank(self) -> u8 {
        self.number << 3
            | self.active.map_or(0, |it| it as u8 + 1) << 1
            | u8::from(self.is_exclusive)
    }
}

/// The situation in which a site wants to act on messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Claim {
    pub run: u8,
    pub is_behind: bool,
    pub term: Term,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Status {
    pub claim: Claim,
    /// The receiver's claim that the sender has confirmed.
    pub confirmed: Option<Claim>,
}

/// The messages on which a site has acted since it last confirmed a claim. A bridge may still be sending them.
#[derive(Clone, Copy, Debug, Default)]
pub struct InFlight {
    pub own: bool,
    pub theirs: bool,
}

/// One site. A crash keeps the fields up to `run`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Site {
    pub term: Term,
    /// An operator has taken the peer's messages over by force.
    pub has_taken_over: bool,
    /// Its data is older than what the peer knows of it, and it has not found that out yet.
    pub is_restored: bool,
    pub is_behind: bool,
    pub run: u8,
    pub is_up: bool,
    pub relation: Relation,
    pub in_flight: InFlight,
    /// The peer's latest status. It outlasts the link.
    pub heard: Option<Status>,
    /// A status has come on the present link.
    pub has_met: bool,
    pub confirmed: Option<Claim>,
    pub sent: Option<Status>,
    /// The statuses on their way to this site, the oldest first.
    pub inbox: [Option<Status>; 2],
}

impl Site {
    pub fn claim(&self) -> Claim {
        Claim {
            run: self.run,
            is_behind: self.is_behind,
            term: self.term,
        }
    }

    pub fn is_confirmed(&self) -> bool {
        self.heard
            .is_some_and(|it| it.confirmed == Some(self.claim()))
    }

    pub fn is_ready(&self) -> bool {
        self.is_confirmed() && !self.is_behind
    }

    /// Whether this site, which is `me`, acts on the peer's messages.
    pub fn takes_theirs(&self, me: Side) -> bool {
        self.has_taken_over || self.term.active == Some(me) && self.is_ready()
    }

    /// Whether this site, which is `me`, delivers from its mirrored queues.
    pub fn delivers(&self, me: Side) -> bool {
        self.relation != Relation::Excluded
            && !(self.term.active == Some(me.peer()) && self.term.is_exclusive)
    }

    pub fn close_link(&mut self) {
        (self.has_met, self.confirmed, self.sent, self.inbox) = Default::default();
    }

    fn encode(&self, out: &mut Encoding) {
        let claim = |it: Option<Claim>| {
            it.map_or([u8::MAX; 2], |it| {
                [it.run << 1 | u8::from(it.is_behind), it.term.rank()]
            })
        };
        out.put(
            [
                self.has_taken_over,
                self.is_restored,
                self.is_up,
                self.has_met,
            ]
            .map(u8::from),
        );
        out.put([
            self.relation as u8,
            self.in_flight.own.into(),
            self.in_flight.theirs.into(),
        ]);
        out.put(claim(Some(self.claim())));
        out.put(claim(self.confirmed));
        for status in [self.heard, self.sent, self.inbox[0], self.inbox[1]] {
            out.put(claim(status.map(|it| it.claim)));
            out.put(claim(status.and_then(|it| it.confirmed)));
        }
    }
}

impl fmt::Display for Site {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Term { number, active, .. } = self.term;
        write!(
            f,
            "{:?}, term {number} for {:?}",
            self.relation,
            active.map(|it| it as u8)
        )?;
        let flags = [
            (self.term.is_exclusive, "exclusive"),
            (self.has_taken_over, "taken over"),
            (self.is_behind, "behind"),
            (self.is_ready(), "ready"),
            (!self.is_up, "down"),
        ];
        flags
            .iter()
            .filter(|it| it.0)
            .try_for_each(|it| write!(f, ", {}", it.1))
    }
}

#[derive(Clone, Copy, Debug)]
pub struct State {
    sites: [Site; 2],
    pub is_connected: bool,
    /// An operator has forced a site whose peer was running, or had been forced too.
    pub may_be_split: bool,
    pub faults: Faults,
}

impl State {
    /// Two sites that have been a dual mirror before, and have just started.
    pub fn new(faults: Faults) -> Self {
        let site = Site {
            is_up: true,
            ..Site::default()
        };
        Self {
            sites: [site; 2],
            is_connected: false,
            may_be_split: false,
            faults,
        }
    }

    pub fn site(&self, side: Side) -> &Site {
        &self.sites[side as usize]
    }

    pub fn site_mut(&mut self, side: Side) -> &mut Site {
        &mut self.sites[side as usize]
    }

    pub fn disconnect(&mut self) {
        self.is_connected = false;
        self.sites.iter_mut().for_each(Site::close_link);
    }

    pub fn fingerprint(&self) -> u64 {
        let mut out = Encoding::new();
        self.sites.iter().for_each(|it| it.encode(&mut out));
        let Faults {
            crashes,
            link_failures,
            switches,
            restores,
        } = self.faults;
        out.put([crashes, link_failures, switches, restores]);
        out.put([self.is_connected, self.may_be_split].map(u8::from));
        out.fingerprint()
    }
}
