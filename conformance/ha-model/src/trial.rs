// SPDX-License-Identifier: Apache-2.0
//! Trials: each mutant in a scope that exposes it, with the expected result.

use crate::explore::{Liveness, SearchLimits, SearchOutcome};
use crate::mutant::Mutant::{self, *};
use crate::pair::{Kind, Pair};
use crate::scope::{self, Scope, narrow, wide};
use crate::set::{Policy, Set};

const LIVENESS: Liveness = Liveness::OneIn(4);

/// One search for the counterexample of a mutant.
#[derive(Debug)]
pub struct Trial {
    /// The mutant, the kind and, where needed, a note on the scope.
    pub name: String,
    scope: Scope,
    /// Another rule covers for the removed one in this scope, so no counterexample is expected.
    pub survives: bool,
}

impl Trial {
    fn new(mutant: Mutant, scope: Scope) -> Self {
        Self {
            name: format!("{mutant:?} {}", scope.kind_name()),
            scope: scope.with_mutant(mutant),
            survives: false,
        }
    }

    fn pair(mutant: Mutant, pair: Pair) -> Self {
        Self::new(mutant, Scope::Pair(pair))
    }

    fn note(mut self, note: &str) -> Self {
        self.name = format!("{} {note}", self.name);
        self
    }

    fn and(mut self, second: Mutant) -> Self {
        self.scope = self.scope.with_mutant(second);
        self.note(&format!("+{second:?}"))
    }

    fn surviving(mut self) -> Self {
        self.survives = true;
        self
    }

    /// Searches for a violation of safety and, if there is none within the limits, for one of liveness.
    pub fn run(&self, limits: SearchLimits) -> SearchOutcome {
        let safety = self.scope.explore(limits, Liveness::Unchecked);
        if safety.counterexample.is_some() {
            return safety;
        }
        self.scope.explore(limits, LIVENESS)
    }
}

/// Every trial of the `mutants` and `traces` commands.
pub fn trials() -> Vec<Trial> {
    let groups = [
        lock_trials(),
        redundant_rule_trials(),
        peer_lease_trials(),
        in_wide(Kind::Witness, &[PromiseVolatile, WitnessNoGrace]),
        safe_active_trials(),
        restart_trials(),
        safe_standby_trials(),
        available_trials(),
        network_check_trials(),
        voters_trials(),
        closed_port_trials(),
        stall_trials(),
        set_trials(),
        in_scope(
            scope::sites([1, 0, 3, 0]),
            &[StartsActive, ActsUnconfirmed, TakeoverOutlivesTerm],
        ),
    ];
    groups.into_iter().flatten().collect()
}

fn in_scope(scope: Scope, mutants: &[Mutant]) -> Vec<Trial> {
    let trial = |mutant: &Mutant| Trial::new(*mutant, scope);
    mutants.iter().map(trial).collect()
}

fn in_wide(kind: Kind, mutants: &[Mutant]) -> Vec<Trial> {
    in_scope(Scope::Pair(wide(kind)), mutants)
}

fn with_hand_over(mut pair: Pair) -> Pair {
    pair.faults.hand_overs = 1;
    pair
}

fn stall_trials() -> Vec<Trial> {
    let trial = |kind| Trial::pair(ServesAfterWithdrawal, scope::stalled(kind));
    [Kind::Lock, Kind::SafeActive].map(trial).into()
}

fn lock_trials() -> Vec<Trial> {
    let narrow = narrow(Kind::Lock);
    let mut rejoining = Pair {
        starts_sole: true,
        ..narrow
    };
    rejoining.faults.link_failures = 2;
    let mut trials = in_wide(
        Kind::Lock,
        &[
            AckBeforeReplica,
            AckOnReceipt,
            ShrinkLocalOnly,
            StaleCandidate,
            LeaseIgnored,
            LeaseFromReply,
            LeaseNoDrift,
            WallClock,
            PingerPermits,
        ],
    );
    trials.extend([
        Trial::pair(HandoverNoCatchUp, with_hand_over(narrow)),
        Trial::pair(GrowEarly, narrow),
        Trial::pair(GrowUngated, narrow),
        Trial::pair(BlindCas, rejoining),
        Trial::pair(AdoptClears, rejoining),
        Trial::pair(OldPeersStayEligible, narrow),
    ]);
    trials
}

/// Rules that matter only if a second rule is removed too, or if an operator forces an activation.
fn redundant_rule_trials() -> Vec<Trial> {
    let wide = wide(Kind::Lock);
    let loss_only = Pair {
        loss_only: true,
        ..wide
    };
    let mut forced = wide;
    forced.faults.forces = 1;
    vec![
        Trial::pair(NoEpochCheck, wide).note("alone").surviving(),
        Trial::pair(NoEpochCheck, loss_only)
            .and(LeaseIgnored)
            .note("loss only"),
        Trial::pair(LeaseIgnored, loss_only)
            .note("loss only")
            .surviving(),
        Trial::pair(SoleNoLease, forced).note("+force"),
        Trial::pair(SoleNoLease, wide).note("no force").surviving(),
        Trial::pair(TailDiscarded, forced).note("+force"),
        Trial::pair(TailDiscarded, wide)
            .note("no force")
            .surviving(),
    ]
}

fn peer_lease_trials() -> Vec<Trial> {
    let wide = Pair {
        peer_lease: true,
        ..wide(Kind::Lock)
    };
    vec![
        Trial::pair(ClaimIgnoresGrant, wide).note("peer lease"),
        Trial::pair(RestartForgetsGrant, wide).note("peer lease"),
        Trial::pair(JoinWhileClaiming, scope::peer_lease(Kind::Lock)).note("peer lease"),
    ]
}

fn safe_active_trials() -> Vec<Trial> {
    let mut trials = in_wide(
        Kind::SafeActive,
        &[
            AckOnReceipt,
            AckBeforeReplica,
            TimeoutIsDeath,
            ProofAnyTime,
            FalseReset,
            ShrinkNoWait,
            GrantBeforeMark,
            StaleStart,
            HandoverNoCatchUp,
            LeaveKeepsRight,
            LeaveOutEarly,
            LeaseFromReply,
            LeaseNoDrift,
            GrowEarly,
        ],
    );
    let handing_over = with_hand_over(narrow(Kind::SafeActive));
    trials.push(Trial::pair(HandoverResume, handing_over));
    trials
}

/// S1 and S3 matter after both brokers have restarted.
fn restart_trials() -> Vec<Trial> {
    let crashing = |crashes| {
        let mut pair = narrow(Kind::SafeActive);
        pair.faults.crashes = crashes;
        pair
    };
    vec![
        Trial::pair(AskNoPromise, crashing(2)).note("alone"),
        Trial::pair(AskNoRank, crashing(2)),
        Trial::pair(AskNoPromise, crashing(2)).and(AskNoRank),
        Trial::pair(JoinKeepsMark, crashing(3))
            .note("alone")
            .surviving(),
        Trial::pair(JoinKeepsMark, crashing(3)).and(AskNoRank),
    ]
}

fn safe_standby_trials() -> Vec<Trial> {
    in_wide(
        Kind::SafeStandby,
        &[
            LeaseIgnored,
            LeaseFromReply,
            LeaseNoDrift,
            WallClock,
            ShrinkNoWait,
            ShrinkLocalOnly,
            ProofAnyTime,
            StandbyRestartCounts,
            CountInNoGrace,
            ProofOutlivesJoin,
            FalseReset,
            GrantBeforeMark,
        ],
    )
}

fn available_trials() -> Vec<Trial> {
    in_wide(
        Kind::Available,
        &[
            TailDiscarded,
            AsideEarlyDelete,
            DedupWithoutHolder,
            TailAcksDropped,
            MergeNoDedup,
        ],
    )
}

fn network_check_trials() -> Vec<Trial> {
    let mut trials = in_scope(
        Scope::Pair(scope::isolated()),
        &[
            ShrinkUnchecked,
            TakeOverUnchecked,
            CheckBeforeLoss,
            CheckOutlivesJoin,
            RestartChecks,
            FailedCheckRetried,
        ],
    );
    trials.push(Trial::pair(TailDiscarded, narrow(Kind::NetworkCheck)));
    trials
}

fn voters_trials() -> Vec<Trial> {
    in_scope(
        Scope::Voters(scope::voters()),
        &[
            PromiseVolatile,
            AcceptIgnoresPromise,
            OneVoteEnough,
            StaleCandidate,
            PromiseBinds,
            DynamicElectorate,
            SizeTwoOwnSeat,
            SeatMovesBehind,
            ShrinkUnvoted,
            JoinLowerEpoch,
        ],
    )
}

fn closed_port_trials() -> Vec<Trial> {
    let closed = |kind| Scope::Pair(scope::closed(kind));
    let mut trials = in_scope(
        closed(Kind::SafeActive),
        &[ClosedPortIsDeath, ActiveKeepsPortClosed, PortStaysClosed],
    );
    trials.push(Trial::new(ClosedPortIsDeath, closed(Kind::SafeStandby)));
    trials
}

fn set_trials() -> Vec<Trial> {
    let mut trials = Vec::new();
    for policy in Policy::ALL {
        let mut add = |mutants: &[Mutant], widen: fn(&mut Set)| {
            let mut set = scope::narrow_set(policy);
            widen(&mut set);
            trials.extend(in_scope(Scope::Set(set), mutants));
        };
        add(&[ReplaceBeforeShrink], |set| set.messages = 1);
        add(&[NoVacancy], |_| {});
        if policy == Policy::Arbiter {
            add(&[StaleCandidate], |_| {});
            add(&[SpareClaimsLostData], |set| {
                set.faults.crashes = 2;
                set.faults.give_ups = 1;
            });
            continue;
        }
        add(
            &[ReplacedReplicaElected, SpareEndsWait, SpareLeaveCounts],
            |_| {},
        );
        add(&[DisplaceWithoutLeave], |set| set.faults.displacements = 1);
        add(&[ConsentIgnoresSuccessor], |set| set.faults.hand_overs = 1);
        add(&[ConsentWithoutHistory, SpareClaimsLostData], |set| {
            set.faults.give_ups = 1
        });
    }
    let safe = Scope::Set(scope::narrow_set(Policy::Safe));
    trials.push(Trial::new(ClosedPortIsDeath, safe));
    trials
}
