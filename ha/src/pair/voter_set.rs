// SPDX-License-Identifier: Apache-2.0
//! Which brokers vote on this node id, where the cluster has enough of them. `docs/ha-protocol.md`, §7.
//!
//! The list stands in `node.state`. Only a broker changes it that serves alone: nobody else may claim then, neither by the list
//! before nor, where there was none, by itself. Its replica takes the new list when it counts, in the same write. So whoever
//! could take over asks the same seats, and who has an older list finds there that it is not in the set.

use std::time::Duration;

use hind_engine::storage::Level;

use super::order::{HaEvent, Order, View};
use super::{Arbitration, HELD, Pair, Progress, Role, Then, say};
use crate::identity::VoterSet;
use crate::peer::Message;

/// A broker that votes and has not answered for so long is gone for good.
const FORGOTTEN: Duration = Duration::from_secs(3600);
/// One that has not answered for so long votes no more if after the next loss too few would be left.
const MISSED: Duration = Duration::from_secs(30);

/// More changes of the list than one broker makes without its peer.
const LEAP: u64 = 1 << 20;

/// Brokers that would vote.
#[derive(Debug)]
pub(super) struct Proposal {
    seats: Vec<String>,
    /// Nobody else is to go on voting.
    ends_others: bool,
}

impl Pair {
    /// These brokers would vote (`host:port`, in order), and so many are enough; `None`: nobody is to.
    ///
    /// Who votes already goes on, whether it is there at present or not, until somebody new comes; but not for ever, and not if
    /// the next one that goes would leave no majority.
    pub fn propose(&mut self, there: Option<(Vec<String>, usize)>, view: &mut View<'_>) {
        let present = &self.electorate.seats;
        let Some((mut seats, enough)) = there else {
            self.proposed = Some(Proposal {
                seats: Vec::new(),
                ends_others: true,
            });
            return self.go_on(view);
        };
        let answering = present.iter().filter(|it| seats.contains(it)).count();
        let lacks = answering < present.len();
        let since = self.lacking_since.unwrap_or(view.now);
        self.lacking_since = lacks.then_some(since);
        let is_last_majority = answering == present.len() / 2 + 1;
        let patience = if is_last_majority { MISSED } else { FORGOTTEN };
        if seats.len() < enough {
            seats.clear();
        }
        self.proposed = Some(Proposal {
            seats,
            ends_others: lacks && since.after(patience) <= view.now,
        });
        self.go_on(view);
    }

    /// Whom to ask.
    pub fn electorate(&self) -> &VoterSet {
        &self.electorate
    }

    /// Goes by the list that is durable.
    pub(super) fn obey(&mut self, view: &View<'_>) {
        if self.electorate == view.state.electorate {
            return;
        }
        self.electorate.clone_from(&view.state.electorate);
        let decide_themselves = self.electorate.seats.is_empty();
        self.isolation = self.settings.isolation.filter(|_| decide_themselves);
        self.arbitration = Arbitration::default();
    }

    /// The list that this one wants: another one than the present, or one above that which the other broker knows.
    fn wanted(&self) -> Option<VoterSet> {
        let present = &self.electorate;
        let is_news = |it: &&Proposal| {
            it.ends_others || it.seats.iter().any(|seat| !present.seats.contains(seat))
        };
        let may = self.settings.isolation.is_some();
        let proposed = self.proposed.as_ref().filter(|_| may).filter(is_news);
        let seats = proposed.map_or(&present.seats, |it| &it.seats);
        let peer = self.partner.and_then(|link| self.links.get(&link));
        let hello = peer.and_then(|peer| peer.hello.as_ref());
        let known = hello.map_or(0, |hello| hello.electorate.version);
        let is_due = *seats != present.seats || known > present.version;
        is_due.then(|| VoterSet {
            version: known.max(present.version) + 1,
            seats: seats.clone(),
        })
    }

    /// Changes the list as soon as nobody else could claim; a replica that could steps out for that.
    pub(super) fn reform_if_due(&mut self, view: &mut View<'_>) {
        let Role::Active(active) = self.role else {
            return;
        };
        let Some(wanted) = self.wanted().filter(|_| self.writing.is_none()) else {
            return;
        };
        if active.progress >= Progress::Counting {
            // Who is to take over does not step out before that.
            if let Some(link) = self.partner
                && !self.stopping
                && !std::mem::replace(&mut self.steps_out, true)
            {
                say(link, Message::StepOut, view);
            }
            return;
        }
        let lease = self.leased_until().filter(|_| self.is_arbitrated());
        if !active.may_be_in && lease.is_none_or(|until| until > view.now) {
            view.state.electorate = wanted;
            self.write(Then::Reform, view);
        }
    }

    /// The new list is durable, and nobody else has it: until somebody does this one has the right to serve.
    pub(super) fn reformed(&mut self, view: &mut View<'_>) {
        self.obey(view);
        self.lacking_since = None;
        self.arbitration.hold(view.now.after(HELD));
        let seats = self.electorate.seats.clone();
        view.orders.push(Order::Tell(HaEvent::Votes { seats }));
        self.introduce(view);
    }

    /// An operator says that the other one is dead. That may have changed the list since this one has heard of it: this list is to
    /// count, whatever was said by another one.
    pub(super) fn overrule(&mut self, view: &mut View<'_>) {
        view.state.electorate.version += LEAP;
        self.write(Then::Overrule, view);
    }

    pub(super) fn overruled(&mut self, view: &mut View<'_>) {
        self.obey(view);
        self.arbitration.force(view.now);
    }

    /// Two active brokers have met. If one changed its voter set during the split brain, no arbiter decides for both, so
    /// the older set gives way. Returns whether this rule applies: a peer of the first level does not know it.
    pub(super) fn resolve_by_voter_set(&mut self, view: &mut View<'_>) -> bool {
        let peer = self.partner.and_then(|link| self.links.get(&link));
        let peer = peer.filter(|peer| peer.level > Level::FIRST);
        let hello = peer.and_then(|peer| peer.hello.as_ref());
        let Some(hello) = hello.filter(|hello| hello.electorate != self.electorate) else {
            return false;
        };
        let epoch = hello.epoch;
        let own = (
            self.electorate.version,
            view.state.epoch,
            self.settings.primary,
        );
        if own < (hello.electorate.version, epoch, hello.primary) {
            view.orders.push(Order::Tell(HaEvent::GivesWay { epoch }));
            view.orders.push(Order::Cease);
            self.give_way(view);
        }
        true
    }

    /// Others are going to vote: gives up its right, and follows again when the active one has said who that is.
    pub(super) fn step_out(&mut self, view: &mut View<'_>) {
        if let (Role::Joining { .. } | Role::Replica { .. }, Some(link)) =
            (&self.role, self.partner)
        {
            say(link, Message::Leave, view);
            self.role = Role::Idle;
        }
    }
}
