// SPDX-License-Identifier: Apache-2.0
//! Which broker of each other node may have links with this one, so that a copy does not displace its original.
//!
//! A link of a second [`Run`] of a node waits, while the links of the first are asked for a sign of life. An answer refuses the second
//! as a copy; silence drops the first. The brokers of a pair are admitted side by side, as a failover and a split brain need.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::ordered::OrderedMap;
use hind_model::run::{Run, RunOrder};
use hind_model::time::Instant;

use crate::effect::Effects;
use crate::event::ClusterEvent;
use crate::identity::NodeState;

/// How long a linked broker may take to answer. It delays the return of a broker whose host has lost power.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// A copy stays out for this long after its original's last answer, so that it gains nothing from a restart or a failover.
const GRACE: Duration = Duration::from_secs(15);
/// The interval between two log lines about one refusal.
const REMINDER: Duration = Duration::from_secs(600);
/// The number of copies that are remembered.
const COPIES_MAX: usize = 64;

/// The links on which another broker has stated its run.
///
/// *Invariant*: no admitted link is a [rival](Runs::rivals) of one that was admitted after it.
#[derive(Debug, Default)]
pub(super) struct Runs {
    admitted: OrderedMap<ConnectionId, StatedRun>,
    waiting: OrderedMap<ConnectionId, Waiting>,
    /// When each admitted link was asked, until it answers. A broker that dials again does not restart that time.
    asked_at: OrderedMap<ConnectionId, Instant>,
    /// Oldest first.
    copies: VecDeque<Refusal>,
    /// When it was last logged that another broker has refused this one.
    refused_at: Option<Instant>,
}

/// What the other end of a link has stated.
#[derive(Clone, Debug)]
pub(super) struct StatedRun {
    pub run: Run,
    /// As in [`RunReport::States`](hind_model::run::RunReport::States).
    pub user: Option<Arc<str>>,
    /// The other end's socket address.
    pub remote: Arc<str>,
}

impl StatedRun {
    /// Whether this link may keep the other one out. Any user can state any node id, so that counts only against the same user.
    fn covers(&self, other: &Self) -> bool {
        self.run.node_id == other.run.node_id && (self.user.is_none() || self.user == other.user)
    }
}

#[derive(Debug)]
struct Waiting {
    stated: StatedRun,
    /// The rivals that have been asked.
    asked: Vec<ConnectionId>,
    until: Instant,
}

/// A run that has been refused.
#[derive(Debug)]
struct Refusal {
    copy: StatedRun,
    original: Run,
    answered_at: Instant,
    logged_at: Instant,
}

impl Refusal {
    fn is_of(&self, stated: &StatedRun) -> bool {
        self.copy.run.number == stated.run.number && self.copy.covers(stated)
    }
}

fn order(link: ConnectionId, order: RunOrder, effects: &mut Effects) {
    effects.events.push((link, Event::Run(Box::new(order))));
}

impl Runs {
    /// When [`Runs::review`] is due.
    pub fn deadline(&self) -> Option<Instant> {
        self.waiting.values().map(|it| it.until).min()
    }

    /// Whether a link waits for [`Runs::review`].
    pub fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Whether a broker of this node is linked, or a copy of it is still kept out.
    pub fn guards(&self, node_id: &str, now: Instant) -> bool {
        let mut copies = self.copies_of(node_id);
        self.of_member(node_id).next().is_some()
            || copies.any(|it| now < it.answered_at.after(GRACE))
    }

    /// Whether exactly one broker of this node is linked.
    pub fn is_sole(&self, node_id: &str) -> bool {
        let mut runs = self.of_member(node_id).map(|it| it.number);
        runs.next().is_some_and(|first| runs.all(|it| it == first))
    }

    /// Whether a copy of this node has been refused.
    pub fn has_copy(&self, node_id: &str) -> bool {
        self.copies_of(node_id).next().is_some()
    }

    fn of_member<'a>(&'a self, node_id: &'a str) -> impl Iterator<Item = &'a Run> {
        let members = self.admitted.values().filter(|it| it.user.is_none());
        let runs = members.map(|it| &it.run);
        runs.filter(move |it| *it.node_id == *node_id)
    }

    fn copies_of<'a>(&'a self, node_id: &'a str) -> impl Iterator<Item = &'a Refusal> {
        let members = self.copies.iter().filter(|it| it.copy.user.is_none());
        members.filter(move |it| *it.original.node_id == *node_id)
    }

    fn refusal_of(&self, stated: &StatedRun) -> Option<&Refusal> {
        self.copies.iter().find(|it| it.is_of(stated))
    }

    /// The admitted links beside which this one may not be admitted. A known copy has no partner, though a cloned disk names one.
    fn rivals(&self, stated: &StatedRun) -> Vec<ConnectionId> {
        let is_rival = |it: &StatedRun| {
            let is_copy = |it: &StatedRun| self.refusal_of(it).is_some();
            it.covers(stated)
                && it.run.number != stated.run.number
                && (!it.run.is_partner_of(&stated.run) || is_copy(it) || is_copy(stated))
        };
        let rivals = self.admitted.iter().filter(|(_, it)| is_rival(it));
        rivals.map(|(link, _)| *link).collect()
    }

    /// The other end of a link has stated its run. [`Runs::review`] must follow.
    pub fn stated(&mut self, link: ConnectionId, stated: StatedRun, now: Instant) {
        let until = (self.refusal_of(&stated)).map_or(now, |it| it.answered_at.after(GRACE));
        let asked = Vec::new();
        let waiting = Waiting {
            stated,
            asked,
            until,
        };
        self.waiting.insert(link, waiting);
    }

    /// The other end of an admitted link has answered: refuses the links that wait for that.
    pub fn answered(&mut self, link: ConnectionId, now: Instant, effects: &mut Effects) {
        let Some(original) = self.admitted.get(&link).cloned() else {
            return;
        };
        self.asked_at.remove(&link);
        let refused = self.waiting.iter();
        let refused = refused.filter(|(_, it)| it.asked.contains(&link));
        for link in Vec::from_iter(refused.map(|(link, _)| *link)) {
            if let Some(waiting) = self.waiting.remove(&link) {
                order(link, RunOrder::Refuse, effects);
                self.remember(waiting.stated, &original, now, effects);
            }
        }
    }

    fn remember(
        &mut self,
        copy: StatedRun,
        original: &StatedRun,
        now: Instant,
        effects: &mut Effects,
    ) {
        let known = self.copies.iter().position(|it| it.is_of(&copy));
        let known = known.and_then(|index| self.copies.remove(index));
        let logged_at = known.as_ref().map(|it| it.logged_at);
        let logged_at = logged_at.filter(|at| now < at.after(REMINDER));
        if logged_at.is_none() {
            let event = ClusterEvent::CopyRefused {
                node_id: Arc::clone(&copy.run.node_id),
                copy: Arc::clone(&copy.remote),
                original: Arc::clone(&original.remote),
            };
            event.log(effects);
        }
        if self.copies.len() == COPIES_MAX {
            self.copies.pop_front();
        }
        self.copies.push_back(Refusal {
            copy: known.map_or(copy, |it| it.copy),
            original: original.run.clone(),
            answered_at: now,
            logged_at: logged_at.unwrap_or(now),
        });
    }

    /// The broker at the other end of a link has refused this one.
    pub fn refused(&mut self, remote: Arc<str>, now: Instant, effects: &mut Effects) {
        if self.refused_at.is_none_or(|at| at.after(REMINDER) <= now) {
            self.refused_at = Some(now);
            ClusterEvent::TakenForCopy(remote).log(effects);
        }
    }

    /// A connection has ended. Returns the node that it was admitted for.
    pub fn closed(&mut self, link: ConnectionId) -> Option<Arc<str>> {
        self.waiting.remove(&link);
        self.asked_at.remove(&link);
        Some(self.admitted.remove(&link)?.run.node_id)
    }

    /// Asks the rivals of each waiting link, and admits it if there are none or they stay silent.
    pub fn review(&mut self, own: &NodeState, now: Instant, effects: &mut Effects) {
        for link in Vec::from_iter(self.waiting.keys().copied()) {
            let mut waiting = self.waiting.remove(&link).expect("it is listed");
            // Such a link finds a copy of this broker, and the cluster logs that.
            if *waiting.stated.run.node_id == own.node_id.to_string() {
                order(link, RunOrder::Admit(own.stated_run()), effects);
                continue;
            }
            let mut rivals = self.rivals(&waiting.stated);
            rivals.retain(|it| !self.yields(*it, &waiting.stated));
            for rival in &rivals {
                if !waiting.asked.contains(rival) {
                    waiting.asked.push(*rival);
                    let asked_at = *self.asked_at.entry(*rival).or_insert(now);
                    waiting.until = waiting.until.max(asked_at.after(ANSWER_TIMEOUT));
                    order(*rival, RunOrder::Ask, effects);
                }
            }
            let is_free = rivals.is_empty() && self.refusal_of(&waiting.stated).is_none();
            if !is_free && now < waiting.until {
                self.waiting.insert(link, waiting);
                continue;
            }
            for rival in self.rivals(&waiting.stated) {
                self.admitted.remove(&rival);
                self.asked_at.remove(&rival);
                order(rival, RunOrder::Drop, effects);
            }
            self.admitted.insert(link, waiting.stated);
            order(link, RunOrder::Admit(own.stated_run()), effects);
        }
    }

    /// Whether an admitted link is that of a copy, which has got in before its original's partner took over.
    fn yields(&self, link: ConnectionId, to: &StatedRun) -> bool {
        let admitted = &self.admitted[&link];
        let refusal = self.refusal_of(admitted).filter(|_| to.covers(admitted));
        self.refusal_of(to).is_none()
            && refusal.is_some_and(|it| it.original.is_partner_of(&to.run))
    }
}
