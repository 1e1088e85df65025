// SPDX-License-Identifier: Apache-2.0
//! The part of the check that takes seconds. Every run is bounded by states or walks, so it is deterministic.

use std::time::Duration;

use crate::arguments::parse;
use crate::explore::{Liveness, SearchLimits};
use crate::scope::{search_scopes, walk_scopes};
use crate::trial::trials;
use crate::violation::Counterexample;
use crate::violation::Violation::{self, *};
use crate::walk::WalkLimits;

fn states(states_max: u32) -> SearchLimits {
    SearchLimits {
        states_max,
        time_max: Duration::MAX,
    }
}

fn assert_no_violation(name: &str, counterexample: Option<&Counterexample>) {
    if let Some(found) = counterexample {
        panic!("{name}: {}\n{}", found.violation, found.trace.join("\n"));
    }
}

/// Each row is a trial's name, the length of its counterexample, and the property it violates.
fn assert_killed(states_max: u32, rows: &[(&str, usize, Violation)]) {
    let trials = trials();
    for &(name, steps, violation) in rows {
        let trial = trials.iter().find(|trial| trial.name == name).expect(name);
        let found = trial.run(states(states_max)).counterexample;
        let found = found.map(|found| (found.steps(), found.violation));
        assert_eq!(found, Some((steps, violation)), "{name}");
    }
}

fn words(line: &str) -> Vec<String> {
    line.split_whitespace().map(str::to_owned).collect()
}

/// Returns the number of failures and the report.
fn run(line: &str) -> (usize, String) {
    let mut report = Vec::new();
    let command = parse(&words(line)).expect(line);
    let failures = command.run(&mut report).expect("a Vec takes every write");
    (failures, String::from_utf8_lossy(&report).into_owned())
}

#[test]
fn small_scopes_are_searched_completely_without_a_violation() {
    let scopes = search_scopes();
    for (name, size) in [
        ("SafeActive/deep", (87_911, 331_656)),
        ("SafeStandby/deep", (145_477, 555_252)),
        ("Sites/small", (55_159, 132_118)),
        ("SetSafe/narrow", (2_312, 4_581)),
        ("SetStandby/narrow", (3_154, 6_047)),
        ("SetArbiter/narrow", (4_124, 8_721)),
    ] {
        let (_, scope) = scopes.iter().find(|(other, _)| other == name).expect(name);
        let outcome = scope.explore(states(200_000), Liveness::OneIn(16));
        assert_no_violation(name, outcome.counterexample.as_ref());
        assert!(outcome.complete, "{name}");
        assert_eq!((outcome.states, outcome.transitions), size, "{name}");
    }
}

#[test]
fn the_narrow_scopes_of_a_set_apply_every_rule_and_every_state_converges() {
    let scopes = search_scopes().into_iter();
    let narrow: Vec<_> = scopes
        .filter(|(name, _)| name.ends_with("/narrow"))
        .collect();
    assert_eq!(narrow.len(), 3);
    for (name, scope) in narrow {
        let outcome = scope.explore(states(10_000), Liveness::OneIn(1));
        assert_no_violation(&name, outcome.counterexample.as_ref());
        assert!(outcome.complete, "{name}");
        assert_eq!(outcome.unused_rules, [""; 0], "{name}");
    }
}

#[test]
fn the_first_states_of_every_scope_have_no_violation() {
    for (name, scope) in search_scopes() {
        let outcome = scope.explore(states(5_000), Liveness::OneIn(16));
        assert_no_violation(&name, outcome.counterexample.as_ref());
    }
}

#[test]
fn seeded_walks_of_every_kind_have_no_violation() {
    const SEED: u64 = 11;
    let limits = WalkLimits {
        walks_max: 100,
        time_max: Duration::MAX,
    };
    for (name, scope) in walk_scopes() {
        let outcome = scope.walk(SEED, limits);
        let replay = format!("ha-model walk {name} 60 {SEED} {}", limits.walks_max);
        assert_no_violation(&replay, outcome.counterexample.as_ref());
        assert!(outcome.healed > 0, "{name}");
    }
}

#[test]
fn mutants_of_a_pair_with_an_arbiter_violate_safety() {
    assert_killed(
        150_000,
        &[
            ("AckBeforeReplica Lock", 9, MessageNotAtServer),
            ("LeaseIgnored Lock", 7, TwoServing),
            ("WallClock Lock", 8, TwoServing),
            ("PingerPermits Lock", 2, TwoServing),
            ("OldPeersStayEligible Lock", 14, MessageNotAtServer),
            ("WitnessNoGrace Witness", 5, TwoServing),
            ("ServesAfterWithdrawal Lock", 5, TwoServing),
        ],
    );
}

#[test]
fn mutants_of_the_safe_policy_violate_safety() {
    assert_killed(
        100_000,
        &[
            ("AckOnReceipt SafeActive", 9, MessageNotAtServer),
            ("AckBeforeReplica SafeActive", 5, MessageNotAtServer),
            ("TimeoutIsDeath SafeActive", 2, TwoServing),
            ("ProofAnyTime SafeActive", 8, MessageNotAtServer),
            ("FalseReset SafeActive", 2, TwoServing),
            ("ShrinkNoWait SafeActive", 7, MessageNotAtServer),
            ("StaleStart SafeActive", 2, TwoServing),
            ("ServesAfterWithdrawal SafeActive", 3, TwoServing),
            ("HandoverResume SafeActive", 3, TwoServing),
            ("AskNoPromise SafeActive alone", 13, TwoServing),
            ("AskNoPromise SafeActive +AskNoRank", 9, TwoServing),
            ("LeaveKeepsRight SafeActive", 7, MessageNotAtServer),
        ],
    );
}

#[test]
fn mutants_of_the_safe_standby_policy_violate_safety() {
    assert_killed(
        100_000,
        &[
            ("LeaseIgnored SafeStandby", 5, TwoServing),
            ("LeaseFromReply SafeStandby", 9, TwoServing),
            ("LeaseNoDrift SafeStandby", 9, TwoServing),
            ("WallClock SafeStandby", 6, TwoServing),
            ("ShrinkNoWait SafeStandby", 2, TwoServing),
            ("ShrinkLocalOnly SafeStandby", 8, MessageNotAtServer),
            ("ProofAnyTime SafeStandby", 8, MessageNotAtServer),
            ("StandbyRestartCounts SafeStandby", 3, TwoServing),
            ("CountInNoGrace SafeStandby", 8, TwoServing),
            ("FalseReset SafeStandby", 7, TwoServing),
        ],
    );
}

#[test]
fn mutants_of_two_sites_let_both_act_on_a_message() {
    assert_killed(
        10_000,
        &[
            ("StartsActive Sites", 3, TwoActingSites),
            ("ActsUnconfirmed Sites", 7, TwoActingSites),
            ("TakeoverOutlivesTerm Sites", 6, NoConvergence),
        ],
    );
}

#[test]
fn mutants_of_the_merge_lose_or_duplicate_records() {
    assert_killed(
        200_000,
        &[
            ("TailDiscarded Available", 8, MessageNotDurable),
            ("AsideEarlyDelete Available", 10, MessageNotDurable),
            ("DedupWithoutHolder Available", 10, MessageNotDurable),
            ("TailAcksDropped Available", 12, ConsumerAckNotDurable),
            ("MergeNoDedup Available", 9, DuplicateRecord),
        ],
    );
}

#[test]
fn mutants_of_the_network_check_split_a_pair_without_a_link_failure() {
    assert_killed(
        50_000,
        &[
            ("ShrinkUnchecked NetworkCheck", 6, TwoHolders),
            ("TakeOverUnchecked NetworkCheck", 6, TwoHolders),
            ("CheckBeforeLoss NetworkCheck", 7, TwoHolders),
            ("CheckOutlivesJoin NetworkCheck", 13, TwoHolders),
            ("RestartChecks NetworkCheck", 7, TwoHolders),
            ("FailedCheckRetried NetworkCheck", 9, TwoHolders),
            ("TailDiscarded NetworkCheck", 9, MessageNotDurable),
        ],
    );
}

#[test]
fn mutants_of_closed_ports_prove_a_false_death_or_block_the_pair() {
    assert_killed(
        60_000,
        &[
            ("ClosedPortIsDeath SafeActive", 7, MessageNotAtServer),
            ("ClosedPortIsDeath SafeStandby", 7, TwoServing),
            ("ClosedPortIsDeath SetSafe", 4, TwoHolders),
            ("ActiveKeepsPortClosed SafeActive", 12, TwoServing),
        ],
    );
    assert_killed(100, &[("PortStaysClosed SafeActive", 2, NoConvergence)]);
}

#[test]
fn mutants_of_the_election_in_a_set_activate_a_stale_copy() {
    assert_killed(
        100_000,
        &[
            ("ReplacedReplicaElected SetSafe", 4, TwoServing),
            ("ReplacedReplicaElected SetStandby", 4, TwoServing),
            ("ConsentIgnoresSuccessor SetSafe", 11, MessageNotAtServer),
            ("ConsentWithoutHistory SetSafe", 14, TwoServing),
            ("SpareClaimsLostData SetSafe", 14, TwoServing),
            ("SpareClaimsLostData SetArbiter", 14, MessageNotAtServer),
            ("StaleCandidate SetArbiter", 3, MessageNotAtServer),
        ],
    );
}

#[test]
fn mutants_of_the_replacement_of_a_replica_split_or_block_the_set() {
    assert_killed(
        5_000,
        &[
            ("ReplaceBeforeShrink SetSafe", 6, MessageNotAtServer),
            ("ReplaceBeforeShrink SetStandby", 3, TwoServing),
            ("ReplaceBeforeShrink SetArbiter", 7, MessageNotAtServer),
            ("SpareLeaveCounts SetSafe", 6, TwoHolders),
            ("DisplaceWithoutLeave SetStandby", 4, TwoServing),
            ("SpareEndsWait SetSafe", 3, NoReplacement),
            ("NoVacancy SetArbiter", 2, NoReplacement),
        ],
    );
}

#[test]
fn two_voters_without_a_majority_lose_an_acknowledged_message() {
    assert_killed(
        150_000,
        &[("SizeTwoOwnSeat Voters", 11, MessageNotAtServer)],
    );
}

#[test]
fn mutants_that_block_the_pair_violate_liveness() {
    assert_killed(
        40_000,
        &[
            ("HandoverNoCatchUp SafeActive", 8, NoConvergence),
            ("AskNoRank SafeActive", 6, NoConvergence),
            ("LeaveOutEarly SafeActive", 5, NoConvergence),
            ("JoinKeepsMark SafeActive +AskNoRank", 6, NoConvergence),
            ("AcceptIgnoresPromise Voters", 9, NoConvergence),
            ("StaleCandidate Voters", 7, NoConvergence),
        ],
    );
}

#[test]
fn a_surviving_mutant_is_a_failure_only_if_it_should_have_a_counterexample() {
    let (failures, report) = run("mutants BlindCas 100");
    assert_eq!(failures, 1, "{report}");
    assert!(report.contains("UNEXPECTED"), "{report}");
    let (failures, report) = run("mutants JoinKeepsMark 2000");
    assert_eq!(failures, 0, "{report}");
    assert!(report.contains("Killed 1 of 2"), "{report}");
}

#[test]
fn traces_prints_the_steps_of_a_counterexample() {
    let (_, report) = run("traces TimeoutIsDeath");
    assert!(report.contains("1. backup: times out"), "{report}");
    assert!(report.contains("2. backup: takes over"), "{report}");
}

#[test]
fn a_bad_argument_is_named_in_the_usage_error() {
    for (line, expected) in [
        ("", "No command"),
        ("verify", "`verify`"),
        ("explore Lock/shallow", "`Lock/shallow`"),
        ("explore Lock many", "STATES"),
        ("explore Lock 0", "STATES"),
        ("explore Lock 10 -1", "SECONDS"),
        ("explore Lock 10 1 more", "`more`"),
        ("walk Lock NaN", "SECONDS"),
        ("walk Lock 1 x", "SEED"),
        ("mutants Unknown", "`Unknown`"),
    ] {
        let error = parse(&words(line)).expect_err(line).to_string();
        assert!(error.contains(expected), "{line}: {error}");
    }
}
