// SPDX-License-Identifier: Apache-2.0
//! The transitions of two sites.

use super::relation::{Relation, Transition};
use super::state::{InFlight, Site, State, Status, Term};
use super::{Rule, Sites, Step};
use crate::mutant::Mutant;
use crate::side::Side;

fn require(condition: bool) -> Option<()> {
    condition.then_some(())
}

fn spend(budget: &mut u8) -> Option<()> {
    *budget = budget.checked_sub(1)?;
    Some(())
}

impl Sites {
    /// The state after a step, if the step is enabled.
    pub(super) fn apply(&self, Step(rule, me): Step, mut state: State) -> Option<State> {
        let (site, peer) = (*state.site(me), *state.site(me.peer()));
        require(site.is_up != matches!(rule, Rule::Start | Rule::Restore))?;
        match rule {
            Rule::Start => self.start(state.site_mut(me)),
            Rule::Connect => {
                require(me == Side::Primary && peer.is_up && !state.is_connected)?;
                state.is_connected = true;
            }
            Rule::Send => {
                let status = Some(Status {
                    claim: site.claim(),
                    confirmed: site.confirmed,
                });
                // A site sends its claim only after the peer's greeting has shown whether the site is behind.
                require(state.is_connected && !site.is_restored && site.sent != status)?;
                *state
                    .site_mut(me.peer())
                    .inbox
                    .iter_mut()
                    .find(|it| it.is_none())? = status;
                state.site_mut(me).sent = status;
            }
            Rule::Receive => self.receive(state.site_mut(me), me)?,
            Rule::Confirm => {
                let claim = site.heard.filter(|_| site.has_met)?.claim;
                require(claim.term == site.term && site.confirmed != Some(claim))?;
                let site = state.site_mut(me);
                (site.confirmed, site.in_flight) = (Some(claim), InFlight::default());
            }
            Rule::CatchUp => {
                require(site.is_behind && site.has_met && site.is_confirmed())?;
                state.site_mut(me).is_behind = false;
            }
            Rule::Crash => {
                spend(&mut state.faults.crashes)?;
                state.disconnect();
                let site = state.site_mut(me);
                (site.is_up, site.relation, site.heard, site.in_flight) = Default::default();
            }
            Rule::Disconnect => {
                require(me == Side::Primary && state.is_connected)?;
                spend(&mut state.faults.link_failures)?;
                state.disconnect();
            }
            Rule::Restore => {
                require(!peer.is_restored)?;
                spend(&mut state.faults.restores)?;
                *state.site_mut(me) = Site {
                    is_restored: true,
                    run: site.run,
                    ..Site::default()
                };
            }
            Rule::HandOver | Rule::HandOverExclusively | Rule::Force | Rule::Release => {
                spend(&mut state.faults.switches)?;
                self.switch(rule, me, &mut state)?;
            }
        }
        // The engine reviews the peer's latest status after every change.
        let site = state.site_mut(me);
        if site.has_met {
            self.take_role(site, me);
        }
        site.in_flight.own |= site.relation == Relation::Active;
        site.in_flight.theirs |= site.is_up && site.takes_theirs(me);
        Some(state)
    }

    fn has(&self, mutant: Mutant) -> bool {
        self.mutants.contains(mutant)
    }

    fn start(&self, site: &mut Site) {
        (site.is_up, site.run) = (true, site.run + 1);
        if self.has(Mutant::StartsActive) {
            site.relation = Relation::Active;
        }
    }

    fn receive(&self, site: &mut Site, me: Side) -> Option<()> {
        let status = site.inbox[0]?;
        site.inbox = [site.inbox[1], None];
        if !std::mem::replace(&mut site.has_met, true) {
            site.has_taken_over = false;
        }
        if std::mem::take(&mut site.is_restored) {
            site.is_behind = true;
            site.relation.apply(Transition::FellBehind);
        }
        site.heard = Some(status);
        site.confirmed.take_if(|it| *it != status.claim);
        self.enter(
            site,
            std::cmp::max_by_key(site.term, status.claim.term, |it| it.rank()),
            me,
        );
        Some(())
    }

    fn switch(&self, rule: Rule, me: Side, state: &mut State) -> Option<()> {
        let peer = *state.site(me.peer());
        let site = state.site_mut(me);
        match rule {
            Rule::Force => {
                self.enter(site, site.term.next(Some(me), false), me);
                site.has_taken_over = true;
                site.relation.apply(Transition::Unopposed);
                state.may_be_split |= peer.is_up || peer.has_taken_over;
            }
            Rule::Release => {
                require(site.term.active == Some(me))?;
                (site.term, site.has_taken_over) = (site.term.next(None, false), false);
            }
            // The peer asks for the term after the one that it has stated.
            _ => {
                let stated = site.heard.filter(|_| site.has_met)?.claim;
                let term = (stated.term).next(Some(me.peer()), rule == Rule::HandOverExclusively);
                require(!stated.is_behind && term.number > site.term.number)?;
                self.enter(site, term, me);
            }
        }
        Some(())
    }

    fn take_role(&self, site: &mut Site, me: Side) {
        if site.term.active == Some(me.peer()) {
            let is_exclusive = site.term.is_exclusive;
            site.relation
                .apply(Transition::PeerIsActive { is_exclusive });
        } else if site.is_ready() || self.has(Mutant::ActsUnconfirmed) {
            site.relation.apply(Transition::Confirmed);
            site.has_taken_over &= site.term.active != Some(me);
        }
    }

    fn enter(&self, site: &mut Site, term: Term, me: Side) {
        site.term = term;
        site.has_taken_over &= term.active == Some(me)
            || term.active.is_none() && self.has(Mutant::TakeoverOutlivesTerm);
    }
}
