// SPDX-License-Identifier: Apache-2.0
//! The simulator as a test: runs of every kind, the scenarios that once failed, proof that a seed is a whole run and nothing
//! else, and proof that the checks find bugs that were put in on purpose.
//!
//! By default a test runs seeds only until nine tenths of the events that it names have happened, because the rest may
//! take hundreds. With `HIND_LONG_TESTS=1` it runs all its seeds, and demands every event.

mod histories;
mod swarm;

use hind_conformance::simulator::check::Violation;
use hind_conformance::simulator::counters::Counters;
use hind_conformance::simulator::disk::exhaustion::RequestKind;
use hind_conformance::simulator::disk::fault::Fault;
use hind_conformance::simulator::disk::journal;
use hind_conformance::simulator::disk::loss::Loss;
use hind_conformance::simulator::draw::Draw;
use hind_conformance::simulator::growth;
use hind_conformance::simulator::planted::Planted;
use hind_conformance::simulator::run::{self, Options};
use hind_conformance::simulator::scenarios;
use hind_conformance::simulator::seeds::{self, Seeds};

use crate::is_long;

/// What has to happen to pairs.
const OF_PAIRS: [&str; 15] = [
    "arbiter.changed",
    "arbiter.cut",
    "arbiter.restart",
    "pair.votes",
    "pair.cut",
    "pair.fork",
    "cluster.hand_over",
    "pair.in_sync",
    "pair.link",
    "pair.may_not_take_over",
    "cluster.merged",
    "pair.replica_lost",
    "pair.serves_alone",
    "pair.set_aside",
    "cluster.failover",
];
/// What has to happen to pairs with spares or closed ports, and to the clients that look for their active broker.
const OF_SETS: [&str; 11] = [
    "check.two_disks",
    "hints.amqp_redirect",
    "hints.amqp_server_list",
    "hints.core_topology",
    "hints.openwire_control",
    "cluster.hand_over",
    "pair.reset",
    "cluster.failover",
    "set.replica_steps_out",
    "set.spare_joins",
    "set.waits_as_spare",
];
/// Seeds within which a planted bug has to be found.
const PLANTED_BUDGET: u64 = 500;

/// What every kind of depth run has in these tests.
const COMMON: &str = "StompInDepth,SmallBudget,Kill,PowerLoss,Stop,Suspend,Reset,SlowDisk,FullDisk,DiskErrors,BitRot";

/// Seeds that find the planted bugs which few seeds find. One that no longer does only makes the search longer.
const FINDING: &[(Planted, u64)] = &[
    (Planted::DeletesPagesEarly, 14),
    (Planted::CountsLittle, 33),
    (Planted::TakesClosedPortForDeath, 2),
    (Planted::ForgetsStoredOffsets, 3),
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
    "cluster.stop",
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

/// The runs of a list with their remarks, the newest first. The short run takes only every `step`th.
fn listed(list: &str, step: usize) -> impl Iterator<Item = (Options, &str)> {
    let runs = scenarios::read(list).unwrap_or_else(|why| panic!("{why}"));
    runs.into_iter()
        .rev()
        .step_by(if is_long() { 1 } else { step })
}

/// So many seeds from that one on break no promise with these features. A run of failing.txt is left to the test of that list.
fn pass(first: u64, count: u64, features: &str) -> Counters {
    let (end, own) = (first + count, options(first, features).features);
    let listed = listed(scenarios::FAILING, 1).map(|it| it.0);
    let failing = listed.filter(|it| it.features == own && (first..end).contains(&it.seed));
    let Some(seed) = failing.map(|it| it.seed).min() else {
        return pass_drawn(first, count, Some(features), Draw::default());
    };
    let mut counters = pass_drawn(first, seed - first, Some(features), Draw::default());
    counters.merge(&pass(seed + 1, end - seed - 1, features));
    counters
}

/// The same with these features, or else with those that the seeds draw.
fn pass_drawn(first: u64, count: u64, features: Option<&str>, draw: Draw) -> Counters {
    let features = features.map(|it| it.parse().expect("known features"));
    let outcome = seeds::run(Seeds {
        first,
        end: first + count,
        planted: None,
        features,
        draw,
    });
    if let Some((_, text)) = outcome.failure {
        panic!("{text}");
    }
    assert_eq!(outcome.passed, count);
    outcome.counters
}

fn options(seed: u64, features: &str) -> Options {
    Options {
        seed,
        quiet: true,
        features: Some(features.parse().expect("known features")),
        ..Options::default()
    }
}

/// Runs of these kinds pass. A kind is its features beside [`COMMON`], and its number of seeds. The short run takes the kinds in turn
/// until it has met enough of the `expected`, so a change of the broker's behaviour changes only how long it takes.
fn pass_kinds(kinds: &[(&str, u64)], expected: &[&str]) -> Counters {
    let mut counters = Counters::default();
    let longest = kinds.iter().map(|it| it.1).max().unwrap_or(0);
    let step = if is_long() { longest } else { 1 };
    for done in (0..longest).step_by(step as usize) {
        // With the same seeds, all kinds would draw the same settings.
        for ((features, count), first) in kinds.iter().zip((done..).step_by(1_000)) {
            let count = count.saturating_sub(done).min(step);
            counters.merge(&pass(first, count, &format!("{COMMON},{features}")));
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
        ("", 100),
        ("Paging", 16),
        ("Paging,Block", 10),
        ("Paging,Fail", 10),
        ("Paging,Drop", 10),
        ("Paging,Groups,Ring,LastValue", 30),
        ("MqttInDepth", 40),
        ("MqttInDepth,Paging", 10),
        ("CoreInDepth", 30),
        ("CoreInDepth,Paging", 10),
        ("AmqpInDepth", 50),
        ("AmqpInDepth,Paging,Fail", 15),
        ("AmqpInDepth,Paging,Block", 10),
        ("AmqpInDepth,CoreInDepth,MqttInDepth", 25),
    ];
    let mut counters = pass_kinds(&kinds, &expected);
    let seeds = counters.get("run.seeds");
    assert!(seeds > 0);
    assert!(counters.get("run.operations") >= 2_000 * seeds);
    assert!(counters.group("fault") >= 5 * seeds);
    // A body is damaged while it is being sent in one seed of a hundred. Which one it is changes with the broker's behaviour.
    for seed in 0..1_000 {
        if !is_long() || counters.get("event.broken_off") > 0 {
            break;
        }
        counters.merge(&pass(seed, 1, "StompInDepth,Paging,BitRot"));
    }
    assert_met(&counters, &expected);
}

#[test]
fn pairs_under_faults_pass_and_converge_for_all_seeds() {
    let kinds = [
        ("Pair,Partition", 30),
        ("Pair,Partition,Paging", 10),
        ("Pair,Partition,MqttInDepth", 10),
        ("Pair,Partition,CoreInDepth", 10),
        ("Pair,Partition,AmqpInDepth", 10),
        ("SplitBrain,Partition", 25),
        ("SafeStandby,Partition", 10),
        ("Witness,Partition", 10),
        ("Voters,Partition", 10),
    ];
    assert_met(&pass_kinds(&kinds, &OF_PAIRS), &OF_PAIRS);
}

#[test]
fn spares_and_closed_ports_lose_nothing_and_clients_find_the_active_broker_for_all_seeds() {
    let kinds = [
        ("Spare,Partition", 8),
        ("ClosedPorts,Partition", 6),
        ("ClosedPorts,MinInSync,Partition", 3),
        ("Spare,ClosedPorts,Partition", 8),
    ];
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
    let kinds = [
        ("LostFiles", 10),
        ("Pair,Partition,LostFiles,WipeBackup", 30),
    ];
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
    assert_met(&pass_kinds(&kinds, &expected), &expected);
}

#[test]
fn nothing_acknowledged_is_lost_when_space_or_descriptors_run_out_at_any_request_for_all_seeds() {
    let kinds = [
        ("Exhaustion,Paging", 8),
        ("Exhaustion,AmqpInDepth", 8),
        ("Exhaustion,Paging,Pair,Partition", 8),
        ("Exhaustion,SplitBrain,Partition", 8),
    ];
    let expected: Vec<&str> = RequestKind::ALL
        .into_iter()
        .filter(|(kind, _)| !kind.is_rare() && *kind != RequestKind::SetFileAside)
        .map(|(_, counter)| counter)
        .chain(["fault.no_space", "fault.no_descriptor"])
        .collect();
    assert_met(&pass_kinds(&kinds, &expected), &expected);
}

#[test]
fn nothing_is_lost_or_reordered_while_files_are_unavailable_for_all_seeds() {
    let kinds = [
        ("Outages,Paging,Kill", 10),
        ("Outages,Paging,Pair,Kill,Partition", 10),
        ("Outages,Paging,Pair,Kill,LostFiles", 10),
    ];
    let outages = Fault::OUTAGES.map(Fault::counter);
    let expected = Vec::from_iter(
        outages
            .into_iter()
            .chain(["repair.files_unavailable", "repair.file"]),
    );
    assert_met(&pass_kinds(&kinds, &expected), &expected);
}

#[test]
fn a_past_failure_does_not_return_for_all_seeds() {
    let list = Vec::from_iter(listed(
        include_str!("../../src/simulator/depth/scenarios.txt"),
        10,
    ));
    assert!(!list.is_empty(), "the list is read");
    for (options, why) in list {
        if let Err(failure) = run::run(&options) {
            panic!("{failure}\nit failed before: {why}");
        }
    }
}

#[test]
fn a_past_failure_that_is_not_mended_still_fails_for_all_seeds() {
    let changed = listed(scenarios::FAILING, 10).filter_map(|(options, kind)| {
        let found = run::run(&options).map_or_else(|it| it.violation.kind(), |_| "nothing".into());
        (found != kind).then(|| format!("seed {} shows {found}, and not {kind}", options.seed))
    });
    let changed = Vec::from_iter(changed).join("\n");
    assert!(
        changed.is_empty(),
        "{changed}\nIf a fault is mended, move its line from failing.txt to scenarios.txt. If only the timing of the run has \
         changed, find another seed with `simulate --survey A..B --features …`."
    );
}

#[test]
fn the_same_seed_is_the_same_run() {
    for features in [COMMON, "Pair,Mirror,Kill"] {
        let run = |seed| {
            let options = Options {
                quiet: false,
                ..options(seed, features)
            };
            let report = run::run(&options).unwrap_or_else(|failure| panic!("{failure}"));
            (report.trace_hash, report.trace_lines, report.time)
        };
        let first = run(11);
        assert_eq!(first, run(11));
        assert_ne!(first, run(12));
    }
}

#[test]
fn features_that_do_not_fit_are_refused_by_name() {
    for (features, why) in [
        ("StompInDepth,Mirror", "cannot have Mirror"),
        ("CoreInDepth,SplitBrain", "both SplitBrain and CoreInDepth"),
        ("StompInDepth,Block,Drop", "both Block and Drop"),
        ("StompInDepth,Partition", "add Pair"),
        ("ClosedPorts", "add StompInDepth"),
    ] {
        let failure = run::run(&options(0, features)).expect_err(features);
        assert!(failure.violation.what.contains(why), "{failure}");
    }
}

#[test]
fn a_failed_depth_run_shrinks_to_the_features_that_it_needs() {
    let options = Options {
        planted: Some(Planted::ForgetsAcknowledgements),
        ..options(0, "StompInDepth,Kill,Suspend")
    };
    let text = run::shrink(&options, &run::run(&options).expect_err("the bug is found"));
    assert!(text.ends_with("--features 'StompInDepth'"), "{text}");
}

/// Whether a violation is the one that has to reveal a bug. For most bugs any will do, a failed assertion too.
fn reveals(planted: Planted, violation: &Violation) -> bool {
    let says = |text| violation.what.contains(text);
    match planted {
        // An AMQP message may wait long for room in its session, so these two are for the checks at the node to find.
        Planted::ExpiresLate => says("was dispatched at"),
        Planted::DeliversAfterHandOver => says("this one delivers"),
        Planted::ElectsReplacedReplica => says("becomes active, but"),
        Planted::TakesClosedPortForDeath => ["no_loss", "duplicates"].contains(&violation.check),
        Planted::ForgetsStoredOffsets => says("again, or before"),
        Planted::SuspendsHistory => says("lacks"),
        Planted::KeepsHistoryTooLong => says("exceeds"),
        Planted::AcknowledgesBeforeConfirmation
        | Planted::DropsMovedMessages
        | Planted::MovesSessionWithoutMessages
        | Planted::ConfirmsWithoutLock
        | Planted::LosesBeforeDisabling
        | Planted::LosesFromShortRing
        | Planted::LosesUnreplacedValue
        | Planted::LosesBesideRestart
        | Planted::LosesBeforeUnansweredPurge
        | Planted::DropsBeforeFull => violation.check == "no_loss",
        Planted::ChangesDuplicateIdAtFailover => violation.check == "duplicates",
        Planted::ConfirmsBeforeStoring | Planted::MirrorSkipsAcknowledgements => {
            violation.check == "mirror"
        }
        Planted::ReordersWithoutRedistribution => violation.check == "order",
        Planted::AdmitsCopies => ["no_loss", "duplicates"].contains(&violation.check),
        Planted::IgnoresRingSize => violation.check == "ring",
        Planted::IgnoresLastValueKey => violation.check == "last_value",
        Planted::SplitsGroups => violation.check == "groups",
        Planted::DeadLettersEarly => says("before its last attempt"),
        Planted::DeadLettersLate => says("after its last attempt"),
        _ => true,
    }
}

#[test]
fn planted_bugs_are_found() {
    for planted in Planted::all() {
        let features = Some(planted.features());
        let run = |seed, planted| {
            run::run(&Options {
                seed,
                quiet: true,
                planted,
                features,
                ..Options::default()
            })
        };
        let known = FINDING.iter().filter(|it| it.0 == planted).map(|it| it.1);
        let finds =
            |seed: &u64| run(*seed, Some(planted)).is_err_and(|it| reveals(planted, &it.violation));
        let found = known.chain(0..PLANTED_BUDGET).find(finds);
        let seed = found.unwrap_or_else(|| panic!("{planted:?} was not found"));
        eprintln!("{planted:?}: seed {seed}");
        if let Err(failure) = run(seed, None) {
            panic!("without {planted:?}: {failure}");
        }
    }
}
