// SPDX-License-Identifier: Apache-2.0
//! The simulation in which all features meet.

use hind_conformance::simulator::feature::Features;
use hind_conformance::simulator::planted::Planted;
use hind_conformance::simulator::run::{self, Options};

use super::{listed, options, pass};
use crate::{is_long, seed_count};

#[test]
fn drawn_deployments_keep_their_promises_for_all_seeds() {
    let seeds = seed_count(6, 60);
    let counters = pass(0, seeds, None);
    assert!(counters.get("check.promises_kept") >= 50 * seeds);
    assert!(counters.get("check.diagnoses") >= 2 * seeds);
    if is_long() {
        assert_eq!(counters.meetings.unused(), Features::default());
    }
}

#[test]
fn the_scenario_of_a_past_failure_passes_for_all_seeds() {
    let list = Vec::from_iter(listed(include_str!(
        "../../../src/simulator/swarm/scenarios.txt"
    )));
    assert!(!list.is_empty(), "the list is read");
    for (seed, rest) in list
        .into_iter()
        .rev()
        .step_by(if is_long() { 1 } else { 5 })
    {
        let (features, why) = rest.split_once(' ').expect("a cause");
        if let Err(failure) = run::run(&options(seed, features)) {
            panic!("{failure}\nit failed before: {why}");
        }
    }
}

#[test]
fn planted_bugs_between_brokers_are_found() {
    for (planted, features, check) in [
        (
            Planted::DropsMovedMessages,
            "Redistribution,Drop",
            "no_loss",
        ),
        (
            Planted::ConfirmsBeforeStoring,
            "Mirror,Kill,SlowDisk",
            "mirror",
        ),
        (Planted::MirrorSkipsAcknowledgements, "Mirror", "mirror"),
    ] {
        let finds = |seed: &u64| {
            run::run(&Options {
                planted: Some(planted),
                ..options(*seed, features)
            })
            .is_err_and(|it| it.violation.check == check)
        };
        let seed = (0..100)
            .find(finds)
            .unwrap_or_else(|| panic!("{planted:?} was not found"));
        assert!(
            run::run(&options(seed, features)).is_ok(),
            "without {planted:?}, seed {seed} passes"
        );
    }
}

#[test]
fn a_failure_shrinks_to_the_features_that_it_needs() {
    let options = Options {
        planted: Some(Planted::MirrorSkipsAcknowledgements),
        ..options(1, "DualMirror,Stomp,History,Kill")
    };
    let failure = run::run(&options).expect_err("the bug is found");
    let text = run::shrink(&options, &failure);
    assert!(
        text.starts_with("it needs only: a mirror\n") && text.ends_with("--features 'Mirror'"),
        "{text}"
    );
}
