// SPDX-License-Identifier: Apache-2.0
//! The machine of a pair against every fault that `ha/PROTOCOL.md` §9 names, by random walks: two machines, their
//! disks, the links between them, clocks of different rates. Nothing acknowledged is ever missing on a serving broker,
//! two brokers never serve at once, and when the faults end the pair is in sync again without an operator.
//!
//! The isolation policies `safe`, `safe-standby` and `available`, an arbiter, and other brokers that vote, each with seeds of its own.
//! With `available` both may serve for a while; then nothing acknowledged by either is missing in the end. So it is
//! after a link fault in a pair with a network check.
//!
//! By default few seeds of each kind are walked, with `HIND_LONG_TESTS=1` some hundreds, and with `PAIR_SEEDS=20000` that
//! many. A failure names its seed, and `PAIR_SEED=n` walks that one with its story.

mod arbiter;
mod broker;
mod flaw;
mod merge;
mod network;
mod network_check;
mod several_pairs;
mod stall;
mod voter_set;
mod walk;

use std::cell::Cell;
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use flaw::Flaw;
use hind_ha::policy::IsolationPolicy::{self, Available, Safe, SafeStandby};
use network_check::Checks;
use walk::Walk;

/// Seeds that have failed once.
const FAILED: &[u64] = &[808, 2855, 2_000_042, 2_000_365];

/// `None`: an arbiter decides. Then come the pairs that learn of voters or check the network.
const POLICIES: [Option<IsolationPolicy>; 4] =
    [Some(Safe), Some(SafeStandby), Some(Available), None];

/// Whether brokers that would vote come and go in the walk of this seed.
fn learns(seed: u64) -> bool {
    matches!(seed / EACH, 4 | 8)
}

/// Whether disks hang in the walk of this seed.
fn stalls(seed: u64) -> bool {
    seed % EACH >= STALLING
}

fn checks(seed: u64) -> Checks {
    match seed / EACH {
        5 | 8 => Checks::Both,
        6 => Checks::BothWithoutLinkFaults,
        7 => Checks::Only(seed as usize % 2),
        _ => Checks::Neither,
    }
}

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

/// How many seeds of each kind are walked, if the long run has so many.
fn seeds(long: u64) -> u64 {
    number("PAIR_SEEDS").unwrap_or_else(|| crate::harness::seed_count(long / 16, long))
}

/// The seeds of each kind that `graph.txt` is made from.
const GRAPH_SEEDS: u64 = 400;

/// Seeds that catch the mutants which few seeds catch. One that no longer does only makes the search longer.
const CATCHING: &[(Flaw, u64)] = &[
    (Flaw::ClocksApart, 271),
    (Flaw::ProofAnyTime, 83),
    (Flaw::GrantBeforeMark, 75),
    (Flaw::LeaveOutEarly, 394),
    (Flaw::LeaseFromReply, 299),
    (Flaw::LeaseNoDrift, 84),
    (Flaw::AsideEarlyDelete, 283),
    (Flaw::DedupWithoutHolder, 2137),
    (Flaw::MergeNoDedup, 444),
    (Flaw::ClaimIgnoresGrant, 142),
    (Flaw::WitnessNoGrace, 154),
];

/// Each million of seeds has a policy of its own.
const EACH: u64 = 1_000_000;
/// From this seed of each million on, disks hang.
const STALLING: u64 = 500_000;

/// From what to what a broker goes, and with which policies.
type Graph = BTreeMap<(&'static str, &'static str), BTreeSet<&'static str>>;

fn walk(seed: u64, story: bool, graph: &mut Graph) {
    let policy = *POLICIES.get((seed / EACH) as usize).unwrap_or(&Some(Safe));
    let outcome = std::panic::catch_unwind(|| Walk::new(seed, policy, story, None).run());
    let Ok(changes) = outcome else {
        panic!(
            "{policy:?}; replay: PAIR_SEED={seed} cargo test -p hind-ha --test ha pair:: -- --nocapture"
        );
    };
    for change in changes {
        graph.entry(change).or_default().insert(match seed / EACH {
            4 => "voters",
            _ => policy.map_or("arbiter", IsolationPolicy::word),
        });
    }
}

/// Each transition of a printed graph, with each of its policies.
fn transitions(graph: &str) -> BTreeSet<(&str, &str)> {
    let lines = graph.lines().filter_map(|line| line.split_once(": "));
    let all = lines.flat_map(|(change, policies)| policies.split(", ").map(move |it| (change, it)));
    all.collect()
}

#[test]
fn nothing_acknowledged_is_lost_and_one_serves_and_the_pair_heals_for_all_seeds() {
    let mut graph = Graph::new();
    if let Some(seed) = number("PAIR_SEED") {
        walk(seed, true, &mut graph);
        return;
    }
    FAILED
        .iter()
        .for_each(|seed| walk(*seed, false, &mut graph));
    let seeds = seeds(GRAPH_SEEDS);
    for first in [0, EACH, 2 * EACH, 3 * EACH, 4 * EACH] {
        (first..first + seeds).for_each(|seed| walk(seed, false, &mut graph));
    }
    let found = graph.iter().map(|((from, to), policies)| {
        let policies: Vec<_> = policies.iter().copied().collect();
        format!("{from} -> {to}: {}\n", policies.join(", "))
    });
    let found: String = found.collect();
    let known = include_str!("graph.txt");
    let is_as_known = match seeds.cmp(&GRAPH_SEEDS) {
        Ordering::Less => transitions(&found).is_subset(&transitions(known)),
        Ordering::Equal => found == known,
        Ordering::Greater => true,
    };
    assert!(
        is_as_known,
        "the states of a pair lead elsewhere than graph.txt says:\n{found}"
    );
}

#[test]
fn a_pair_with_a_network_check_loses_nothing_and_splits_only_after_a_link_fault_for_all_seeds() {
    // The brokers meet with different voter sets of the same version.
    walk(8_000_379, false, &mut Graph::new());
    let seeds = seeds(200);
    for first in [5 * EACH, 6 * EACH, 7 * EACH, 8 * EACH] {
        (first..first + seeds).for_each(|seed| walk(seed, false, &mut Graph::new()));
    }
}

#[test]
fn a_pair_whose_disks_hang_loses_nothing_and_one_serves_and_it_heals_for_all_seeds() {
    let seeds = seeds(200);
    for first in (0..9).map(|kind| kind * EACH + STALLING) {
        stall::WITHDRAWALS.set(0);
        (first..first + seeds).for_each(|seed| walk(seed, false, &mut Graph::new()));
        assert!(
            stall::WITHDRAWALS.get() > 0,
            "no withdrawal from {first} on"
        );
    }
}

#[test]
fn every_mutant_is_caught_within_2000_seeds() {
    // The hook serves the whole process: only this thread's expected panics are silenced.
    thread_local!(static EXPECTED: Cell<bool> = const { Cell::new(false) });
    thread_local!(static INTERNAL: Cell<bool> = const { Cell::new(false) });
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        // A mutant is bad input to the machine, which must not fail an assertion of its own.
        let is_internal = panic
            .location()
            .is_some_and(|at| at.file().starts_with("ha/src"));
        INTERNAL.set(INTERNAL.get() || is_internal);
        if !EXPECTED.get() || is_internal {
            usual(panic);
        }
    }));
    EXPECTED.set(true);
    let flaws = Flaw::ALL.iter();
    let flaws = flaws.flat_map(|(flaw, policies)| policies.iter().map(|policy| (*flaw, *policy)));
    let found = flaws.map(|(flaw, policy)| {
        let fails = |seed: &u64| {
            let walk = || Walk::new(*seed, policy, false, Some(flaw)).run();
            std::panic::catch_unwind(walk).is_err()
        };
        let known = CATCHING.iter().filter(|(of, _)| *of == flaw);
        let seed = known.map(|(_, seed)| *seed).chain(0..2_000).find(fails);
        eprintln!("{flaw:?} with {policy:?}: seed {seed:?}");
        (flaw, policy, seed)
    });
    let found: Vec<_> = found.collect();
    EXPECTED.set(false);
    let missed: Vec<_> = found.iter().filter(|(.., seed)| seed.is_none()).collect();
    assert!(missed.is_empty(), "{missed:?} of {found:?}");
    assert!(
        !INTERNAL.get(),
        "a mutant has failed an assertion of the machine"
    );
}
