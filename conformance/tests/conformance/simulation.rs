// SPDX-License-Identifier: Apache-2.0
//! The simulator as a test: 500 seeds, every seed that ever failed, proof that a seed is a whole run and nothing else,
//! and proof that the checks find bugs that were put in on purpose.

use std::time::Instant;

use hind_conformance::simulator::amqp;
use hind_conformance::simulator::cluster;
use hind_conformance::simulator::core;
use hind_conformance::simulator::counters::Counters;
use hind_conformance::simulator::disk::exhaustion::RequestKind;
use hind_conformance::simulator::disk::fault::Fault;
use hind_conformance::simulator::disk::journal;
use hind_conformance::simulator::disk::loss::Loss;
use hind_conformance::simulator::limits::Limits;
use hind_conformance::simulator::mqtt;
use hind_conformance::simulator::planted::Planted;
use hind_conformance::simulator::seeds::{self, Outcome, Seeds};
use hind_conformance::simulator::world::{self, Options};

/// Seeds every `cargo test` runs.
const BUDGET: u64 = 500;
/// Seeds with little memory, so that nearly everything goes through pages, every `cargo test` runs.
const LIMITED_BUDGET: u64 = 40;
/// Seeds with clients of MQTT beside those of STOMP every `cargo test` runs.
const MQTT_BUDGET: u64 = 60;
/// Seeds with message groups, a last-value queue and a ring every `cargo test` runs.
const KINDS_BUDGET: u64 = 40;
/// Seeds with clients of Core beside those of STOMP every `cargo test` runs.
const CORE_BUDGET: u64 = 40;
/// Seeds with clients of AMQP every `cargo test` runs, and as many with them beside others.
const AMQP_BUDGET: u64 = 60;
/// Seeds with a replicated pair every `cargo test` runs, and a third as many of each other kind.
const PAIR_BUDGET: u64 = 45;
/// What has to happen to pairs within that.
const OF_PAIRS: [&str; 11] = [
    "pair.cut",
    "pair.fork",
    "pair.hands_over",
    "pair.in_sync",
    "pair.link",
    "pair.may_not_take_over",
    "pair.merged",
    "pair.replica_lost",
    "pair.serves_alone",
    "pair.set_aside",
    "pair.takes_over",
];
/// Seeds with a cluster every `cargo test` runs.
const CLUSTER_BUDGET: u64 = 40;
/// What has to happen to clusters within that.
const OF_CLUSTERS: [&str; 23] = [
    "cluster.address_blocked",
    "cluster.commit",
    "cluster.failover",
    "cluster.fault_at_source",
    "cluster.fault_at_target",
    "cluster.forwarding_queue_paged",
    "cluster.hand_over",
    "cluster.isolation",
    "cluster.kill",
    "cluster.large_crossed",
    "cluster.partition",
    "cluster.power_loss",
    "cluster.redelivered",
    "cluster.resent_by_client",
    "cluster.reset",
    "cluster.stop",
    "cluster.unsubscribed",
    "crossed.by_bridge",
    "crossed.by_redistribution",
    "crossed.to_group",
    "crossed.to_queue",
    "crossed.to_subscription",
    "crossed.two_hops",
];
/// Seeds with a node that scales down every `cargo test` runs.
const SCALE_DOWN_BUDGET: u64 = 20;
/// Seeds within which a planted bug has to be found, and one that shows in pages only.
const PLANTED_BUDGET: u64 = 200;
const PLANTED_IN_PAGES_BUDGET: u64 = 500;

/// What clients do and meet; every one of it has to happen within the budget.
const EXERCISED: [&str; 183] = [
    "command.abort",
    "command.ack",
    "command.ack_in_transaction",
    "command.beat",
    "command.begin",
    "command.commit",
    "command.connect",
    "command.disconnect",
    "command.nack",
    "command.promised_beat",
    "command.offence",
    "command.send",
    "command.send_again",
    "command.subscribe",
    "command.subscribe_durable",
    "command.subscribe_wildcard",
    "command.unsubscribe",
    "command.unsubscribe_durable",
    "send.duplicate_id",
    "send.expiring",
    "send.in_transaction",
    "send.large",
    "send.non_persistent",
    "send.of_several_chunks",
    "send.persistent",
    "send.scheduled",
    "send.to_topic",
    "mode.auto",
    "mode.client",
    "mode.client_individual",
    "event.beat",
    "event.broken_off",
    "event.error",
    "event.fold",
    "event.given_up",
    "event.message",
    "event.missed",
    "event.open",
    "event.receipt",
    "event.redelivered",
    "event.refused_full",
    "crash.kill",
    "crash.power_loss",
    "crash.stop",
    "loss.lost",
    "loss.reordered",
    "loss.torn",
    "mishap.pause",
    "mishap.reset",
    "mishap.vanish",
    "page.append",
    "page.delete",
    "page.list",
    "page.read",
    "page.seal",
    "notice.disk_full",
    "notice.address_blocked",
    "notice.address_dropping",
    "notice.address_unblocked",
    "notice.body_lost",
    "notice.body_set_aside",
    "notice.damaged",
    "notice.page_damaged",
    "notice.page_set_aside",
    "notice.paging_started",
    "notice.paging_stopped",
    "notice.dead_lettered",
    "notice.recovered",
    "notice.recovered_torn",
    "notice.storage_failed",
    "mqtt_out.connect",
    "mqtt_out.disconnect",
    "mqtt_out.pingreq",
    "mqtt_out.puback",
    "mqtt_out.pubcomp",
    "mqtt_out.publish",
    "mqtt_out.pubrec",
    "mqtt_out.pubrel",
    "mqtt_out.subscribe",
    "mqtt_out.unsubscribe",
    "mqtt_in.connack",
    "mqtt_in.disconnect",
    "mqtt_in.pingresp",
    "mqtt_in.puback",
    "mqtt_in.pubcomp",
    "mqtt_in.publish",
    "mqtt_in.pubrec",
    "mqtt_in.pubrel",
    "mqtt_in.suback",
    "mqtt_in.unsuback",
    "mqtt.break",
    "mqtt.connect_v311",
    "mqtt.connect_v5",
    "mqtt.deliver_qos0",
    "mqtt.deliver_qos1",
    "mqtt.deliver_qos2",
    "mqtt.delivered_again",
    "mqtt.disconnect_with_will",
    "mqtt.from_mqtt",
    "mqtt.from_stomp",
    "mqtt.publish_again",
    "mqtt.release_again",
    "mqtt.retain_clear",
    "mqtt.retained_came",
    "mqtt.session_expired",
    "mqtt.session_new",
    "mqtt.session_resumed",
    "mqtt.subscribe_again",
    "mqtt.subscribe_shared",
    "mqtt.to_stomp",
    "mqtt.will_came",
    "mqtt.will_cancelled",
    "amqp.break",
    "amqp.not_attached",
    "amqp.transaction_ends_with_link",
    "amqp_in.aborted",
    "amqp_in.drained",
    "amqp_in.idle",
    "amqp_in.in_parts",
    "amqp_in.message",
    "amqp_in.missed",
    "amqp_in.refused",
    "amqp_out.abort",
    "amqp_out.accepted",
    "amqp_out.accepted_in_transaction",
    "amqp_out.commit",
    "amqp_out.declined",
    "amqp_out.detach",
    "amqp_out.discharge_late",
    "amqp_out.drain",
    "amqp_out.end",
    "amqp_out.in_parts",
    "amqp_out.modified",
    "amqp_out.rejected",
    "amqp_out.released",
    "amqp_out.rollback",
    "amqp_out.send_again",
    "amqp_out.settled",
    "amqp_out.settles_last",
    "amqp_out.subscribe_durable",
    "amqp_out.subscribe_shared",
    "amqp_out.subscribe_temporary",
    "amqp_out.transfer",
    "amqp_out.unsubscribe",
    "core.break",
    "core.not_recovered",
    "core.read_only",
    "core.reattached",
    "core.recovered",
    "core.session_gone",
    "core_in.browsed",
    "core_in.large",
    "core_in.mark",
    "core_in.message",
    "core_out.acknowledge",
    "core_out.acknowledge_in_transaction",
    "core_out.browse",
    "core_out.close_consumer",
    "core_out.commit",
    "core_out.connect",
    "core_out.consume",
    "core_out.delete_queue",
    "core_out.leave",
    "core_out.reattach",
    "core_out.rollback",
    "core_out.send",
    "core_out.send_again",
    "core_out.send_large",
    "core_out.subscribe_durable",
    "core_out.subscribe_shared",
    "core_out.subscribe_temporary",
    "core_out.xa_commit",
    "core_out.xa_commit_one_phase",
    "core_out.xa_prepare",
    "core_out.xa_rollback",
    "core_out.xa_start",
    "check.mqtt_clean_session_wills_after_crash",
    "check.mqtt_promises",
    "check.mqtt_retained",
    "check.mqtt_shared_promises",
    "check.mqtt_wills",
    "check.promises_kept",
    "check.transactions_in_doubt",
];

/// So many seeds from that one on break no promise.
fn pass(first: u64, budget: u64) -> Outcome {
    let mut outcome = seeds::run(Seeds {
        first,
        end: first + budget,
        time: None,
        planted: None,
    });
    if let Some((_, text)) = outcome.failure.take() {
        panic!("{text}");
    }
    outcome
}

#[test]
fn five_hundred_seeds_pass_and_cover_every_counter() {
    let began = Instant::now();
    let outcome = pass(0, BUDGET);
    eprintln!("{}", outcome.counters);
    eprintln!(
        "{} seeds in {:.1} s",
        outcome.passed,
        began.elapsed().as_secs_f64()
    );
    assert_eq!(outcome.passed, BUDGET);
    assert!(outcome.counters.get("run.operations") >= 2_000 * BUDGET);
    assert!(outcome.counters.group("fault") >= 5 * BUDGET);
    let mut counters = outcome.counters;
    for (first, budget) in [
        (Limits::FIRST_SEED, LIMITED_BUDGET),
        (mqtt::FIRST_SEED, MQTT_BUDGET),
        (Limits::FIRST_OF_KINDS, KINDS_BUDGET),
        (core::FIRST_SEED, CORE_BUDGET),
        (amqp::FIRST_SEED, AMQP_BUDGET),
        (amqp::FIRST_MIXED, AMQP_BUDGET),
    ] {
        counters.merge(&pass(first, budget).counters);
    }
    // A body is damaged while it is being sent in one seed of a hundred. Which one it is changes with the broker's behaviour.
    for seed in (Limits::FIRST_SEED + 157..).take(1000) {
        if counters.get("event.broken_off") > 0 {
            break;
        }
        counters.merge(&pass(seed, 1).counters);
    }
    assert_all_met(&counters);
}

#[test]
fn pairs_under_faults_pass_and_converge() {
    let mut counters = Counters::default();
    for (kind, budget) in [
        (0, PAIR_BUDGET),
        // The end of a log is set aside in one of hundreds.
        (271, 1),
        (Limits::FIRST_SEED, PAIR_BUDGET / 3),
        (mqtt::FIRST_SEED, PAIR_BUDGET / 3),
        (core::FIRST_SEED, PAIR_BUDGET / 3),
        // Both may serve, and meet again.
        (world::PAIRS + 20, PAIR_BUDGET / 3),
    ] {
        let first = world::PAIRS + kind;
        counters.merge(&pass(first, budget).counters);
    }
    let never: Vec<&str> = OF_PAIRS
        .into_iter()
        .filter(|name| counters.get(name) == 0)
        .collect();
    assert!(never.is_empty(), "never happened: {never:?}");
}

#[test]
fn clusters_under_faults_deliver_each_message_once_and_come_to_rest() {
    let counters = pass(cluster::FIRST_SEED, CLUSTER_BUDGET).counters;
    let mut never = OF_CLUSTERS.to_vec();
    never.retain(|name| counters.get(name) == 0);
    assert!(never.is_empty(), "never happened: {never:?}");
    for aimed in ["cluster.fault_at_source", "cluster.fault_at_target"] {
        assert!(counters.get(aimed) >= CLUSTER_BUDGET, "{counters}");
    }
}

#[test]
fn a_scale_down_under_faults_delivers_each_message_once() {
    let counters = pass(cluster::FIRST_SCALE_DOWN_SEED, SCALE_DOWN_BUDGET).counters;
    for name in [
        "cluster.fault_in_scale_down",
        "cluster.moved_by_scale_down",
        "cluster.redirected_after_scale_down",
    ] {
        assert!(counters.get(name) > 0, "never happened: {name}");
    }
}

#[test]
fn a_forwarded_message_costs_the_same_bytes_in_a_larger_cluster() {
    let [small, large] = [2, 4].map(cluster::growth::traffic);
    assert_eq!(large.connections, 6 * small.connections);
    assert!(large.message < small.message + 50, "{small:?} {large:?}");
}

#[test]
fn lost_files_cost_no_acknowledged_message_and_pairs_repair_themselves() {
    const LOSSES: u64 = 500_000;
    let mut counters = pass(LOSSES, 10).counters;
    counters.merge(&pass(world::PAIRS + LOSSES, 30).counters);
    let expected = Loss::OF_FILES
        .into_iter()
        .chain([Loss::Wiped, Loss::Restored]);
    let repairs = [
        "repair.awaited",
        "repair.store_set_aside",
        "repair.state_restored",
        "repair.joins_existing_node",
    ];
    let never: Vec<&str> = expected
        .map(Loss::counter)
        .chain(repairs)
        .filter(|name| counters.get(name) == 0)
        .collect();
    assert!(never.is_empty(), "never happened: {never:?}");
}

fn assert_all_met(counters: &Counters) {
    // No queue of the workload is purged when its last consumer leaves.
    let records = journal::KINDS[1..].iter().copied();
    let records = records.filter(|kind| *kind != "record.page_purged");
    let faults = Fault::ALL
        .into_iter()
        .chain(Fault::OF_PAGES)
        .chain(Fault::OF_BODIES);
    let faults = faults.map(Fault::counter);
    let never: Vec<&str> = EXERCISED
        .into_iter()
        .chain(records)
        .chain(faults)
        .filter(|name| counters.get(name) == 0)
        .collect();
    assert!(never.is_empty(), "never happened: {never:?}");
}

#[test]
fn nothing_acknowledged_is_lost_when_space_or_descriptors_run_out_at_any_request() {
    let firsts = [1_900_000, 6_900_000, 11_900_000, 20_900_000];
    let outcomes = firsts.map(|first| pass(first, 8));
    let never: Vec<&str> = RequestKind::ALL
        .into_iter()
        .filter(|(kind, _)| !kind.is_rare() && *kind != RequestKind::SetFileAside)
        .map(|(_, counter)| counter)
        .chain(["fault.no_space", "fault.no_descriptor"])
        .filter(|name| outcomes.iter().all(|it| it.counters.get(name) == 0))
        .collect();
    assert!(never.is_empty(), "never happened: {never:?}");
}

#[test]
fn seeds_that_once_failed_pass() {
    let list = include_str!("../../src/simulator/failed_seeds.txt");
    let lines = list
        .lines()
        .filter(|line| !line.starts_with('#') && !line.trim().is_empty());
    let mut checked = 0;
    for line in lines {
        let (seed, why) = line.split_once(' ').expect("a seed and why it once failed");
        let seed = seed.parse().expect("a seed is a number");
        if let Err(text) = seeds::run_one(seed, None) {
            panic!("{text}\nit failed before: {why}");
        }
        let options = Options {
            seed,
            unlimited: true,
            ..Options::default()
        };
        if let Err(failure) = world::run(&options) {
            panic!("without limits: {failure}\nit failed before: {why}");
        }
        checked += 1;
    }
    assert!(checked > 0, "the list is read");
}

#[test]
fn the_same_seed_is_the_same_run() {
    let run = |seed| {
        let options = Options {
            seed,
            ..Options::default()
        };
        let report = world::run(&options).unwrap_or_else(|failure| panic!("{failure}"));
        (report.trace_hash, report.trace_lines, report.time)
    };
    assert_eq!(run(11), run(11));
    assert_ne!(run(11), run(12));
    assert_eq!(run(cluster::FIRST_SEED), run(cluster::FIRST_SEED));
}

#[test]
fn planted_bugs_are_found() {
    let has_own_test = |it: &Planted| it.is_of_amqp_pairs() || it.is_of_clusters();
    for planted in Planted::ALL.into_iter().filter(|it| !has_own_test(it)) {
        let (first, budget) = match planted.is_in_pages() {
            true => (Limits::FIRST_SEED, PLANTED_IN_PAGES_BUDGET),
            false if planted.is_of_mqtt() => (mqtt::FIRST_SEED, PLANTED_BUDGET),
            false if planted.is_of_core() => (core::FIRST_SEED, PLANTED_BUDGET),
            false => (0, PLANTED_BUDGET),
        };
        let outcome = seeds::run(Seeds {
            first,
            end: first + budget,
            time: None,
            planted: Some(planted),
        });
        let (seed, text) = outcome
            .failure
            .unwrap_or_else(|| panic!("{planted:?} was not found within {budget} seeds"));
        let verdict = text
            .lines()
            .rfind(|line| line.starts_with("seed "))
            .unwrap_or_default();
        eprintln!("{planted:?}: {verdict}");
        assert!(
            seeds::run_one(seed, None).is_ok(),
            "without the bug the seed passes"
        );
    }
}

/// A message may wait long for room in its session, so these are for the checks at the node to find, and no other.
#[test]
fn planted_bugs_that_no_client_of_amqp_can_see_are_found() {
    let first = world::PAIRS + amqp::FIRST_SEED;
    for (planted, verdict) in [
        (Planted::ExpiresLate, "was dispatched at"),
        (Planted::DeliversAfterHandOver, "this one delivers"),
    ] {
        let found = (first..first + PLANTED_BUDGET).find(|&seed| {
            let options = Options {
                seed,
                quiet: true,
                planted: Some(planted),
                ..Options::default()
            };
            world::run(&options).is_err_and(|failure| failure.violation.what.contains(verdict))
        });
        let seed = found.unwrap_or_else(|| panic!("{planted:?} was not found"));
        eprintln!("{planted:?}: seed {seed}");
        assert!(
            seeds::run_one(seed, None).is_ok(),
            "without the bug the seed passes"
        );
    }
}

#[test]
fn planted_bugs_in_forwarding_are_found() {
    for (planted, check) in [
        (Planted::AcknowledgesBeforeConfirmation, "no_loss"),
        (Planted::ChangesDuplicateIdAtFailover, "duplicates"),
    ] {
        let mut seeds = cluster::FIRST_SEED..cluster::FIRST_SEED + PLANTED_BUDGET;
        let found = seeds.find(|&seed| {
            let options = Options {
                seed,
                quiet: true,
                planted: Some(planted),
                ..Options::default()
            };
            world::run(&options).is_err_and(|failure| failure.violation.check == check)
        });
        let seed = found.unwrap_or_else(|| panic!("{planted:?} was not found"));
        eprintln!("{planted:?}: seed {seed}");
        assert!(
            seeds::run_one(seed, None).is_ok(),
            "without the bug the seed passes"
        );
    }
}
