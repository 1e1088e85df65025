// SPDX-License-Identifier: Apache-2.0
//! The simulator as a test: seeds of every kind, the seeds that once failed, proof that a seed is a whole run and nothing
//! else, and proof that the checks find bugs that were put in on purpose.
//!
//! By default a test runs seeds only until nine tenths of the events that it names have happened, because the rest may
//! take hundreds. With `HIND_LONG_TESTS=1` it runs all seeds of `tested_seeds.txt`, and demands every event.

mod histories;
mod swarm;

use std::ops::Range;
use std::panic::catch_unwind;

use hind_conformance::simulator::check::Violation;
use hind_conformance::simulator::cluster;
use hind_conformance::simulator::counters::Counters;
use hind_conformance::simulator::depth::amqp;
use hind_conformance::simulator::depth::core;
use hind_conformance::simulator::depth::limits::Limits;
use hind_conformance::simulator::depth::mqtt;
use hind_conformance::simulator::depth::world::{self, Options};
use hind_conformance::simulator::disk::exhaustion::RequestKind;
use hind_conformance::simulator::disk::fault::Fault;
use hind_conformance::simulator::disk::journal;
use hind_conformance::simulator::disk::loss::Loss;
use hind_conformance::simulator::planted::Planted;
use hind_conformance::simulator::seeds::{self, Seeds};

use crate::is_long;

/// What has to happen to pairs.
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
/// What has to happen to pairs with spares or closed ports, and to the clients that look for their active broker.
const OF_SETS: [&str; 11] = [
    "check.two_disks",
    "hints.amqp_redirect",
    "hints.amqp_server_list",
    "hints.core_topology",
    "hints.openwire_control",
    "pair.hands_over",
    "pair.reset",
    "pair.takes_over",
    "set.replica_steps_out",
    "set.spare_joins",
    "set.waits_as_spare",
];
/// Seeds within which a planted bug has to be found, and one that shows in pages only.
const PLANTED_BUDGET: u64 = 200;
const PLANTED_IN_PAGES_BUDGET: u64 = 500;
/// Seeds that find the planted bugs which few seeds find. One that no longer does only makes the search longer.
const FINDING: &[(Planted, u64)] = &[
    (Planted::DeletesPagesEarly, 1_000_014),
    (Planted::CountsLittle, 1_000_116),
    (Planted::ElectsReplacedReplica, 110_000_009),
    (Planted::TakesClosedPortForDeath, 210_000_006),
];

/// What clients do and meet; all of it has to happen.
const EXERCISED: [&str; 182] = [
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

/// The lines of a list that begin with a seed: the seed, and the rest.
fn listed(list: &str) -> impl Iterator<Item = (u64, &str)> {
    let lines = list
        .lines()
        .filter(|line| !line.starts_with('#') && !line.trim().is_empty());
    lines.map(|line| {
        let (seed, rest) = line.split_once(' ').expect("a seed and a text");
        (seed.parse().expect("a seed is a number"), rest)
    })
}

/// How many seeds from this one on the long run takes.
fn long_count(first: u64) -> u64 {
    let mut kinds = listed(include_str!("../../src/simulator/tested_seeds.txt"));
    let (_, count) = kinds
        .find(|(seed, _)| *seed == first)
        .expect("the kind is listed");
    count.parse().expect("a count is a number")
}

/// So many seeds from that one on break no promise.
fn pass(first: u64, count: u64) -> Counters {
    let outcome = seeds::run(Seeds {
        first,
        end: first + count,
        planted: None,
    });
    if let Some((_, text)) = outcome.failure {
        panic!("{text}");
    }
    assert_eq!(outcome.passed, count);
    outcome.counters
}

/// The seeds of the kinds that begin at `firsts` pass. The short run takes the kinds in turn until it has met enough
/// of the `expected`, so a change of the broker's behaviour changes only how long it takes.
fn pass_kinds(firsts: &[u64], expected: &[&str]) -> Counters {
    pass_further(Counters::default(), firsts, expected)
}

/// Like [`pass_kinds`], after seeds that have given these counters.
fn pass_further(mut counters: Counters, firsts: &[u64], expected: &[&str]) -> Counters {
    let longest = firsts
        .iter()
        .map(|first| long_count(*first))
        .max()
        .unwrap_or(0);
    let step = if is_long() { longest } else { 2 };
    for done in (0..longest).step_by(step as usize) {
        for &first in firsts {
            let count = long_count(first).saturating_sub(done).min(step);
            counters.merge(&pass(first + done, count));
        }
        if missing(&counters, expected).is_empty() {
            break;
        }
    }
    eprintln!("{} seeds passed", counters.get("run.seeds"));
    counters
}

/// The expected events that have not happened; none in a short run that lacks at most a tenth.
fn missing<'a>(counters: &Counters, expected: &[&'a str]) -> Vec<&'a str> {
    let mut missing = expected.to_vec();
    missing.retain(|name| counters.get(name) == 0);
    if !is_long() && missing.len() <= expected.len() / 10 {
        missing.clear();
    }
    missing
}

fn assert_met(counters: &Counters, expected: &[&str]) {
    let never = missing(counters, expected);
    assert!(never.is_empty(), "never happened: {never:?}");
}

#[test]
fn single_brokers_pass_and_cover_every_counter_for_all_seeds() {
    // No queue of the workload is purged when its last consumer leaves.
    let records = journal::KINDS[1..].iter().copied();
    let records = records.filter(|kind| *kind != "record.page_purged");
    let faults = Fault::ALL
        .into_iter()
        .chain(Fault::OF_PAGES)
        .chain(Fault::OF_BODIES);
    let faults = faults.map(Fault::counter);
    let expected: Vec<&str> = EXERCISED.into_iter().chain(records).chain(faults).collect();
    let kinds = [
        0,
        Limits::FIRST_SEED,
        mqtt::FIRST_SEED,
        Limits::FIRST_OF_KINDS,
        core::FIRST_SEED,
        amqp::FIRST_SEED,
        amqp::FIRST_MIXED,
    ];
    let mut counters = pass_kinds(&kinds, &expected);
    let seeds = counters.get("run.seeds");
    assert!(seeds > 0);
    assert!(counters.get("run.operations") >= 2_000 * seeds);
    assert!(counters.group("fault") >= 5 * seeds);
    // A body is damaged while it is being sent in one seed of a hundred. Which one it is changes with the broker's behaviour.
    for seed in (Limits::FIRST_SEED + 157..).take(1000) {
        if !is_long() || counters.get("event.broken_off") > 0 {
            break;
        }
        counters.merge(&pass(seed, 1));
    }
    assert_met(&counters, &expected);
}

#[test]
fn pairs_under_faults_pass_and_converge_for_all_seeds() {
    // In the last kind both brokers may serve, and meet again.
    let kinds = [
        0,
        Limits::FIRST_SEED,
        mqtt::FIRST_SEED,
        core::FIRST_SEED,
        world::PAIRS,
    ];
    // Few seeds have a split brain with a merge, so one that has goes first.
    let merged = pass(2 * world::PAIRS + 8, 1);
    let counters = pass_further(merged, &kinds.map(|kind| world::PAIRS + kind), &OF_PAIRS);
    assert_met(&counters, &OF_PAIRS);
}

#[test]
fn spares_and_closed_ports_lose_nothing_and_clients_find_the_active_broker_for_all_seeds() {
    let (spares, closed) = (world::SPARES, world::CLOSED_PORTS);
    let kinds = [spares, closed, spares + closed].map(|kind| kind + world::PAIRS);
    assert_met(&pass_kinds(&kinds, &OF_SETS), &OF_SETS);
}

#[test]
fn a_forwarded_message_costs_the_same_bytes_in_a_larger_cluster() {
    let [small, large] = [2, 4].map(growth::traffic);
    assert_eq!(large.connections, 6 * small.connections);
    assert!(large.message < small.message + 50, "{small:?} {large:?}");
}

#[test]
fn lost_files_cost_no_acknowledged_message_and_pairs_repair_themselves_for_all_seeds() {
    const LOSSES: u64 = 500_000;
    let losses = Loss::OF_FILES
        .into_iter()
        .chain([Loss::Wiped, Loss::Restored]);
    let repairs = [
        "repair.awaited",
        "repair.store_set_aside",
        "repair.state_restored",
        "repair.joins_existing_node",
    ];
    let expected: Vec<&str> = losses.map(Loss::counter).chain(repairs).collect();
    assert_met(
        &pass_kinds(&[LOSSES, world::PAIRS + LOSSES], &expected),
        &expected,
    );
}

#[test]
fn nothing_acknowledged_is_lost_when_space_or_descriptors_run_out_at_any_request_for_all_seeds() {
    let firsts = [1_900_000, 6_900_000, 11_900_000, 20_900_000];
    let expected: Vec<&str> = RequestKind::ALL
        .into_iter()
        .filter(|(kind, _)| !kind.is_rare() && *kind != RequestKind::SetFileAside)
        .map(|(_, counter)| counter)
        .chain(["fault.no_space", "fault.no_descriptor"])
        .collect();
    assert_met(&pass_kinds(&firsts, &expected), &expected);
}

#[test]
fn a_past_failure_does_not_return_for_all_seeds() {
    let list: Vec<_> = listed(include_str!("../../src/simulator/failed_seeds.txt")).collect();
    assert!(!list.is_empty(), "the list is read");
    // The short run takes a sample, which begins with the newest.
    let step = if is_long() { 1 } else { 25 };
    for (seed, why) in list.into_iter().rev().step_by(step) {
        if let Err(text) = seeds::run_one(seed, None) {
            panic!("{text}\nit failed before: {why}");
        }
        if Limits::of(seed % world::PAIRS).is_none() {
            continue;
        }
        let options = Options {
            seed,
            unlimited: true,
            quiet: true,
            ..Options::default()
        };
        if let Err(failure) = world::run(&options) {
            panic!("without limits: {failure}\nit failed before: {why}");
        }
    }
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
    for seed in [hind_conformance::simulator::swarm::FIRST_SEED] {
        assert_eq!(run(seed), run(seed));
    }
}

/// One of these seeds `finds` the bug, and passes without it.
fn assert_found(planted: Planted, seeds: Range<u64>, finds: impl Fn(u64) -> bool) {
    let known = FINDING.iter().filter(|(of, _)| *of == planted);
    let mut candidates = known.map(|(_, seed)| *seed).chain(seeds.clone());
    let found = candidates.find(|seed| finds(*seed));
    let seed = found.unwrap_or_else(|| panic!("{planted:?} was not found in the seeds {seeds:?}"));
    eprintln!("{planted:?}: seed {seed}");
    assert!(
        seeds::run_one(seed, None).is_ok(),
        "without the bug the seed passes"
    );
}

/// What a seed with this bug violates, if anything.
fn violation(seed: u64, planted: Planted) -> Option<Violation> {
    let options = Options {
        seed,
        quiet: true,
        planted: Some(planted),
        ..Options::default()
    };
    world::run(&options).err().map(|failure| failure.violation)
}

#[test]
fn planted_bugs_are_found() {
    let has_own_test = |it: &Planted| {
        it.is_of_amqp_pairs() || it.is_of_clusters() || it.is_of_sets() || it.is_of_histories()
    };
    for planted in Planted::ALL.into_iter().filter(|it| !has_own_test(it)) {
        let (first, budget) = match planted.is_in_pages() {
            true => (Limits::FIRST_SEED, PLANTED_IN_PAGES_BUDGET),
            false if planted.is_of_mqtt() => (mqtt::FIRST_SEED, PLANTED_BUDGET),
            false if planted.is_of_core() => (core::FIRST_SEED, PLANTED_BUDGET),
            false => (0, PLANTED_BUDGET),
        };
        // A failed assertion of the broker or of a check finds the bug too.
        assert_found(planted, first..first + budget, |seed| {
            !matches!(catch_unwind(|| violation(seed, planted)), Ok(None))
        });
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
        assert_found(planted, first..first + PLANTED_BUDGET, |seed| {
            violation(seed, planted).is_some_and(|it| it.what.contains(verdict))
        });
    }
}

#[test]
fn a_replaced_replica_that_votes_itself_active_is_found() {
    let (planted, first) = (Planted::ElectsReplacedReplica, world::SPARES + world::PAIRS);
    assert_found(planted, first..first + PLANTED_BUDGET, |seed| {
        violation(seed, planted).is_some_and(|it| it.what.contains("becomes active, but"))
    });
}

#[test]
fn a_closed_port_that_is_taken_for_a_proof_of_death_is_found() {
    let planted = Planted::TakesClosedPortForDeath;
    let first = world::CLOSED_PORTS + world::PAIRS;
    assert_found(planted, first..first + PLANTED_BUDGET, |seed| {
        violation(seed, planted).is_some_and(|it| ["no_loss", "duplicates"].contains(&it.check))
    });
}
