// SPDX-License-Identifier: Apache-2.0
//! The simulation in which all features meet.

use hind_conformance::simulator::draw::Draw;
use hind_conformance::simulator::feature::Features;
use hind_conformance::simulator::planted::Planted;
use hind_conformance::simulator::run::{self, Options};
use hind_conformance::simulator::swarm::{self, KNOWN_FAULTS};

use super::{assert_met, listed, options, pass, pass_drawn};
use crate::{is_long, seed_count};

#[test]
fn drawn_deployments_keep_their_promises_for_all_seeds() {
    let seeds = seed_count(6, 150);
    let counters = pass_drawn(0, seeds, None, Draw::Full);
    assert!(counters.get("check.promises_kept") >= 50 * seeds);
    assert!(counters.get("check.diagnoses") >= 2 * seeds);
    if is_long() {
        assert_eq!(counters.meetings.unused(), Features::default());
    }
}

#[test]
fn drawn_deployments_of_each_ordinary_set_up_keep_their_promises_for_all_seeds() {
    let seeds = seed_count(11, 55);
    let counters = pass_drawn(0, seeds, None, Draw::Ordinary);
    assert!(counters.get("check.promises_kept") >= 50 * seeds);
}

#[test]
fn the_scenario_of_a_past_failure_passes_for_all_seeds() {
    let list = include_str!("../../../src/simulator/swarm/scenarios.txt");
    let list = Vec::from_iter(listed(list, 5));
    assert!(!list.is_empty(), "the list is read");
    for (options, why) in list {
        // The old failure may resemble a known fault, so a run that shows one proves nothing.
        let is_clean = |seed| match run::run(&Options { seed, ..options }) {
            Ok(report) => report.counters.known.is_empty(),
            Err(failure) => panic!("{failure}\nit failed before: {why}"),
        };
        assert!(
            (options.seed..options.seed + 30).any(is_clean),
            "every run shows a known fault: {why}"
        );
    }
}

#[test]
fn the_scenario_of_each_known_fault_still_fails() {
    for fault in KNOWN_FAULTS {
        let shows = |seed| {
            run::run(&options(seed, fault.features))
                .unwrap_or_else(|failure| panic!("{failure}"))
                .counters
                .known
                .contains_key(fault.name)
        };
        assert!(
            [fault.seed].into_iter().chain(0..300).any(shows),
            "{} no longer shows. If it is mended, move its scenario from known.rs to scenarios.txt",
            fault.name
        );
    }
}

#[test]
fn faults_hit_clusters_while_messages_move_for_all_seeds() {
    let seeds = seed_count(2, 20);
    let mut counters = pass(
        0,
        seeds,
        "Pair,Devices,ScaleDown,Redistribution,Kill,PowerLoss,Reset,Partition",
    );
    counters.merge(&pass(0, seeds, "ForgetNode,Mqtt,Paging,Block,Kill"));
    assert_met(
        &counters,
        &[
            "cluster.fault_in_flight",
            "cluster.session_resumed",
            "check.roaming_promises_kept",
        ],
    );
    if is_long() {
        // A scale-down waits for the other nodes' messages, so they redirect only those that a fault has held up.
        counters.merge(&pass(0, seeds, "ScaleDown,Topic,FullDisk,Reset"));
        assert_met(
            &counters,
            &[
                "cluster.fault_in_scale_down",
                "cluster.moved_by_scale_down",
                "cluster.redirected_after_scale_down",
                "cluster.rerouted_after_forgetting",
                "cluster.forwarding_queue_paged",
            ],
        );
    }
}

#[test]
fn a_shared_store_fails_over_and_skips_the_late_writes_of_its_former_holder_for_all_seeds() {
    let faults = "SharedStore,Spare,Cluster,Kill,PowerLoss,Stop,Partition,DiskErrors,Paging,Large";
    let mut counters = pass(0, seed_count(2, 20), faults);
    // A late tail needs a write that is under way when a long cut begins.
    for seed in 0..100 {
        if counters.get("notice.late_tail") == 0 {
            counters.merge(&pass(seed, 1, "SharedStore,Partition"));
        }
    }
    assert_met(
        &counters,
        &[
            "store.failover",
            "store.lock_lost",
            "store.late_write",
            "notice.late_tail",
        ],
    );
}

#[test]
fn a_run_without_faults_needs_no_excuse() {
    let counters = pass(0, 3, "Cluster,Mirror,Topic,NonDurable,Transactions,Amqp");
    assert!(counters.get("check.promises_kept") > 300);
    assert_eq!(counters.group("excuse"), 0, "{counters}");
}

#[test]
fn a_bridge_that_confirms_before_storing_loses_a_message() {
    let loses = |seed| {
        run::run(&Options {
            planted: Some(Planted::ConfirmsBeforeStoring),
            ..options(seed, "AmqpBridge,AddressFederation,PowerLoss,SlowDisk")
        })
        .is_err_and(|it| it.violation.check == "no_loss")
    };
    assert!((0..100).any(loses));
}

#[test]
fn no_excuse_hides_a_loss_that_its_event_has_not_caused_for_all_seeds() {
    for planted in [
        Planted::LosesBeforeDisabling,
        Planted::LosesFromShortRing,
        Planted::LosesUnreplacedValue,
        Planted::LosesBesideRestart,
        Planted::LosesBeforeUnansweredPurge,
    ] {
        let is_found = |seed: &u64| {
            let result = run::run(&Options {
                seed: *seed,
                quiet: true,
                planted: Some(planted),
                features: Some(planted.features()),
                ..Options::default()
            });
            match &result {
                Ok(it) => assert_eq!(it.counters.group("planted"), 0, "{planted:?}, seed {seed}"),
                Err(it) => assert_eq!(it.violation.check, "no_loss", "{planted:?}: {it}"),
            }
            result.is_err()
        };
        let wanted = seed_count(2, 10) as usize;
        assert_eq!(
            (0..200).filter(is_found).take(wanted).count(),
            wanted,
            "{planted:?}"
        );
    }
}

#[test]
fn the_manual_has_the_table_by_which_the_oracle_judges() {
    let table = swarm::guarantees();
    assert!(
        include_str!("../../../../docs/reference/guarantees.md").contains(&table),
        "docs/reference/guarantees.md lacks\n{table}"
    );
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
