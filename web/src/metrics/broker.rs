// SPDX-License-Identifier: Apache-2.0
//! The metrics that do not need the node: those of the [`Status`] and the host's [`Measurements`].

use hind_model::security::certificate::ServerCertificate;
use hind_model::security::rates::Throttling;

use super::text::Text;
use crate::health::Probe;
use crate::status::{AcceptorState, Condition, Monitor, Pair, Process, Replica, Role, Status};

pub(super) fn write(text: &mut Text, status: &Status, monitor: &dyn Monitor) {
    let measurements = &monitor.measurements();
    identity(text, status);
    health(text, status, monitor);
    resources(text, status);
    throttling(text, &monitor.throttling());
    certificates(text, &monitor.certificates());
    if let Some(pair) = &status.pair {
        replication(text, pair);
    }
    let dropped = measurements.dropped;
    text.by_label(
        ("artemis_dropped_messages_total", "reason"),
        "Messages that the broker has discarded",
        [
            ("full", dropped.full),
            ("expired", dropped.expired),
            ("undeliverable", dropped.undeliverable),
        ],
    );
    let help = "Time for one batch of commands, during which all others wait";
    text.histogram("artemis_turn_duration_seconds", help, &measurements.turns);
    let help = "Time to write and sync one group of journal records";
    text.histogram(
        "artemis_journal_sync_duration_seconds",
        help,
        &measurements.syncs,
    );
    let uptime = Some(status.uptime.as_secs_f64());
    text.single(
        "process_uptime_seconds",
        "Time since the process started",
        uptime,
    );
    process(text, &measurements.process);
}

fn identity(text: &mut Text, status: &Status) {
    text.family("artemis_build_info", "The program and its version");
    let build = [("product", "hind"), ("version", &*status.version)];
    text.sample("artemis_build_info", &build, 1);
    let help = "The node id, which both brokers of a pair share";
    let node_id = status.node_id.as_deref().map(|id| (id, true));
    text.by_label(("artemis_node_info", "node_id"), help, node_id);
    text.single(
        "artemis_epoch",
        "The highest epoch that the broker knows",
        Some(status.epoch),
    );
    let reached = status.members.iter().filter(|it| it.is_reached).count() as u64;
    let unreached = status.members.len() as u64 - reached;
    text.by_label(
        ("artemis_cluster_nodes", "state"),
        "The other nodes of the cluster",
        [("reached", reached), ("unreached", unreached)],
    );
}

fn health(text: &mut Text, status: &Status, monitor: &dyn Monitor) {
    let flag = |is_set: bool| Some(u8::from(is_set));
    let faults = status.all_faults(monitor);
    text.single(
        "artemis_active",
        "1 if the broker is active",
        flag(status.role == Role::Active),
    );
    let is_synced = |pair: &Pair| !pair.shares_store && pair.replica == Replica::InSync;
    let is_synced = status.pair.as_ref().is_some_and(is_synced);
    text.single(
        "artemis_replica_sync",
        "1 if the replica is in sync",
        flag(is_synced),
    );
    text.single(
        "artemis_ready",
        "1 if /readyz passes",
        flag(Probe::Ready.passes(&faults)),
    );
    let roles = Role::ALL.map(|role| (role.name(), role == status.role));
    text.by_label(("artemis_role", "role"), "1 for the current role", roles);
    let holds = |condition| faults.iter().any(|it| it.condition == condition);
    let causes = Condition::every().map(|condition| (condition.name(), holds(condition)));
    text.by_label(
        ("artemis_fault", "cause"),
        "1 for each cause that /healthz names",
        causes,
    );
    let acceptors = status.acceptors.iter();
    let acceptors = acceptors.map(|it| (&*it.name, it.state == AcceptorState::Open));
    text.by_label(
        ("artemis_acceptor_up", "acceptor"),
        "1 if the acceptor listens",
        acceptors,
    );
}

fn resources(text: &mut Text, status: &Status) {
    let (memory, disk) = (status.memory, status.disk);
    let limit = memory.limit.filter(|limit| *limit > 0);
    let percent = limit.map_or(0, |limit| memory.used.saturating_mul(100) / limit);
    let gauges = [
        (
            "artemis_address_memory_usage",
            "Memory that messages take, in bytes",
            Some(memory.used),
        ),
        (
            "artemis_address_memory_usage_percentage",
            "Memory that messages take, in percent of global-max-size",
            Some(percent),
        ),
        (
            "artemis_address_memory_limit_bytes",
            "global-max-size",
            limit,
        ),
        (
            "artemis_disk_size_bytes",
            "Size of the fullest data disk",
            disk.map(|it| it.total),
        ),
        (
            "artemis_disk_free_bytes",
            "Free space on the fullest data disk",
            disk.map(|it| it.free),
        ),
        (
            "artemis_disk_free_min_bytes",
            "Free space at which producers are blocked",
            disk.map(|it| it.free_min),
        ),
    ];
    for (name, help, value) in gauges {
        text.single(name, help, value);
    }
    let sized = disk.filter(|disk| disk.total > 0);
    let used = sized.map_or(0.0, |disk| 1.0 - disk.free as f64 / disk.total as f64);
    text.single(
        "artemis_disk_store_usage",
        "Used share of the fullest data disk, from 0 to 1",
        Some(used),
    );
}

fn certificates(text: &mut Text, all: &[ServerCertificate]) {
    if !all.is_empty() {
        text.by_label(
            ("artemis_certificate_expiry_timestamp_seconds", "listener"),
            "When the first certificate of an acceptor or web binding expires, since 1970",
            all.iter().map(|it| (&*it.listener, it.not_after / 1_000)),
        );
    }
}

fn throttling(text: &mut Text, throttling: &Throttling) {
    let counters = [
        (
            "artemis_rate_delayed_messages_total",
            "Messages that have waited for the rate limit of their user",
            throttling.delayed_messages,
        ),
        (
            "artemis_throttled_logins_total",
            "Logins that were delayed or refused after wrong passwords",
            throttling.logins.count,
        ),
        (
            "artemis_refused_connection_attempts_total",
            "Connections beyond connectionAttemptsPerMinute",
            throttling.connections.count,
        ),
    ];
    for (name, help, count) in counters {
        text.single(name, help, Some(count));
    }
    if !throttling.users.is_empty() {
        text.by_label(
            ("artemis_user_delayed_messages_total", "user"),
            "Messages that have waited, for each user that was slowed in the last 5 minutes",
            (throttling.users.iter()).map(|it| (&*it.user, it.delayed_messages)),
        );
    }
}

fn replication(text: &mut Text, pair: &Pair) {
    let states = Replica::named().map(|state| (state.name(), state.name() == pair.replica.name()));
    let help = "1 for the current state of the passive broker";
    text.by_label(("artemis_replica_state", "state"), help, states);
    let help = "Journal records that the replica has not synced";
    text.single(
        "artemis_replica_lag_records",
        help,
        pair.lag.map(|lag| lag.records),
    );
    let help = "Bytes in flight to the disk of the replica";
    text.single(
        "artemis_replica_lag_bytes",
        help,
        pair.lag.map(|lag| lag.bytes),
    );
    let arbiter = pair
        .arbiter
        .and_then(|it| Some((it.kind, it.is_reachable?)));
    let help = "1 if the arbiter answered the last request";
    text.by_label(("artemis_arbiter_up", "kind"), help, arbiter);
}

/// Descriptors have both the names of Prometheus's client libraries and those of Micrometer.
fn process(text: &mut Text, process: &Process) {
    let (started, cpu) = (process.started.as_secs_f64(), process.cpu.as_secs_f64());
    text.single(
        "process_start_time_seconds",
        "Start of the process since the Unix epoch",
        Some(started),
    );
    text.single("process_cpu_seconds_total", "Processor time", Some(cpu));
    let gauges = [
        (
            "process_resident_memory_bytes",
            "Resident memory",
            process.resident_bytes,
        ),
        (
            "process_virtual_memory_bytes",
            "Address space",
            process.virtual_bytes,
        ),
        ("process_threads", "Threads", process.threads),
        (
            "process_open_fds",
            "Open file descriptors",
            process.descriptors,
        ),
        (
            "process_max_fds",
            "Limit on file descriptors",
            process.descriptors_max,
        ),
        (
            "process_files_open_files",
            "Open file descriptors",
            process.descriptors,
        ),
        (
            "process_files_max_files",
            "Limit on file descriptors",
            process.descriptors_max,
        ),
        (
            "system_cpu_count",
            "Processors that the process may use",
            process.processors,
        ),
    ];
    for (name, help, value) in gauges {
        text.single(name, help, value);
    }
}
