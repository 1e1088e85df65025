// SPDX-License-Identifier: Apache-2.0
//! The two sites of a dual mirror agree on which of them expires, replaces and bridges each site's messages.
//!
//! The model has the terms, claims and confirmations of `engine/src/links/mirror/site`, and the engine's own [`Relation`].

#[path = "../../../../engine/src/store/mirrors/relation.rs"]
mod relation;
mod rules;
mod state;

use std::fmt;

use crate::model::{Model, Phase};
use crate::mutant::MutantSet;
use crate::side::Side;
use crate::violation::Violation;
use relation::{OwnMessages, Relation};
use state::State;

/// More rounds than the sites need to meet, catch up and confirm.
const HEALING_ROUNDS: usize = 16;

/// An instance of the model. Of two terms with one number, that for [`Side::Backup`] is the later.
#[derive(Clone, Copy, Debug)]
pub struct Sites {
    pub mutants: MutantSet,
    pub faults: Faults,
}

/// How often each fault or operation may still happen.
#[derive(Clone, Copy, Debug, Default)]
pub struct Faults {
    pub crashes: u8,
    pub link_failures: u8,
    /// Planned switches, forced ones, and ends of a takeover.
    pub switches: u8,
    pub restores: u8,
}

/// A transition rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    Start,
    Connect,
    Send,
    Receive,
    Confirm,
    CatchUp,
    Crash,
    Disconnect,
    Restore,
    HandOver,
    HandOverExclusively,
    Force,
    Release,
}

impl Rule {
    const PROGRESS: [Self; 6] = [
        Self::Start,
        Self::Connect,
        Self::Send,
        Self::Receive,
        Self::Confirm,
        Self::CatchUp,
    ];
    const FAULTS: [Self; 7] = [
        Self::Crash,
        Self::Disconnect,
        Self::Restore,
        Self::HandOver,
        Self::HandOverExclusively,
        Self::Force,
        Self::Release,
    ];
}

/// A rule at a site.
#[derive(Clone, Copy, Debug)]
pub struct Step(Rule, Side);

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} at site {}", self.0, self.1 as u8)
    }
}

fn steps(phase: Phase) -> impl Iterator<Item = Step> {
    let faults = Rule::FAULTS
        .into_iter()
        .filter(move |_| phase == Phase::Searching);
    let rules = Rule::PROGRESS.into_iter().chain(faults);
    rules.flat_map(|rule| Side::BOTH.map(|side| Step(rule, side)))
}

impl Model for Sites {
    type State = State;
    type Step = Step;
    type Rule = Rule;

    fn initial(&self) -> State {
        State::new(self.faults)
    }

    fn successors(&self, state: &State, out: &mut Vec<(Step, State)>) {
        out.extend(steps(Phase::Searching).filter_map(|it| Some((it, self.apply(it, *state)?))));
    }

    fn check(&self, state: &State) -> Result<(), Violation> {
        for side in Side::BOTH {
            let (site, peer) = (state.site(side), state.site(side.peer()));
            if state.may_be_split || !site.is_up || !peer.is_up {
                continue;
            }
            let own = site.relation.own_messages();
            let takes_old = peer.takes_theirs(side.peer()) || peer.in_flight.theirs;
            // The peer gets a site's new messages only after the handshake.
            let takes_new = peer.takes_theirs(side.peer()) && site.has_met && peer.has_met;
            if (own == OwnMessages::All || site.in_flight.own) && takes_old
                || own == OwnMessages::New && takes_new
            {
                return Err(Violation::TwoActingSites);
            }
            let is_exclusive = peer.term.is_exclusive && peer.takes_theirs(side.peer());
            let has_switched_again = site.term.rank() > peer.term.rank();
            if is_exclusive && !has_switched_again && !site.is_restored && site.delivers(side) {
                return Err(Violation::TwoDeliveringSites);
            }
        }
        Ok(())
    }

    fn heal(&self, state: &State) -> Result<(), Violation> {
        let mut state = *state;
        for step in (0..HEALING_ROUNDS).flat_map(|_| steps(Phase::Healing)) {
            state = self.apply(step, state).unwrap_or(state);
        }
        let has_one_actor = |side: Side| {
            let (site, peer) = (state.site(side), state.site(side.peer()));
            let expected = match (
                site.term.active == Some(side.peer()),
                site.term.is_exclusive,
            ) {
                (false, _) => Relation::Active,
                (true, false) => Relation::Standby,
                (true, true) => Relation::Excluded,
            };
            site.term == peer.term
                && site.relation == expected
                && peer.takes_theirs(side.peer()) == (expected != Relation::Active)
        };
        match Side::BOTH.into_iter().all(has_one_actor) {
            true => Ok(()),
            false => Err(Violation::NoConvergence),
        }
    }

    fn fingerprint(state: &State) -> u64 {
        state.fingerprint()
    }

    fn is_fault(&self, step: Step) -> bool {
        Rule::FAULTS.contains(&step.0)
    }

    fn rule(step: Step) -> Rule {
        step.0
    }

    fn expected_rules(&self) -> Vec<Rule> {
        let rules = Rule::PROGRESS.into_iter().chain(Rule::FAULTS);
        let needs_restore = |it: &Rule| matches!(it, Rule::Restore | Rule::CatchUp);
        rules
            .filter(|it| self.faults.restores > 0 || !needs_restore(it))
            .collect()
    }

    fn describe(&self, state: &State) -> String {
        let [first, second] = Side::BOTH.map(|it| state.site(it));
        format!("{first} | {second}")
    }
}
