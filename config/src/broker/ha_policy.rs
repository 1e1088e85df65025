// SPDX-License-Identifier: Apache-2.0
//! `<ha-policy>`: this broker's role in a pair, under the current and the deprecated element names.

use std::time::Duration;

use hind_model::ha::NodeId;
use hind_model::ha::cluster::Cluster;
use hind_model::ha::policy::{
    Arbiter, ArbiterLoss, HaPolicy, IsolationPolicy, MergePolicy, Replication, ReplicationRole,
    SharedStore, SharedStoreRole, Standby, Vote,
};

use crate::broker::connectors::Connectors;
use crate::broker::lock_service::{self, LockContext};
use crate::error::{ConfigError, Findings, Level};
use crate::nearest::nearest;
use crate::xml::Element;
use crate::xml::check::shown;
use crate::xml::reader::Reader;

/// Deprecated names and their replacements.
const RENAMED: [(&str, &str); 3] = [
    ("master", "primary"),
    ("slave", "backup"),
    ("check-for-live-server", "check-for-active-server"),
];

/// What to add to a pair that has the default cluster credentials.
const CLUSTER_CREDENTIALS: &str = "these two lines in <core> of both brokers, with a secret of your own:\n    \
    <cluster-user>pair</cluster-user>\n    <cluster-password>YOUR-SECRET</cluster-password>\n  \
    or, while Artemis brokers of its cluster use the defaults:\n    \
    <accept-default-cluster-credentials>true</accept-default-cluster-credentials>";

/// Reads the policy. An unsupported one is an error, so that an operator does not rely on it.
pub(crate) fn read(
    core: &Element,
    cluster: &Cluster,
    connectors: &Connectors,
    context: LockContext<'_>,
    findings: &mut Findings,
) -> HaPolicy {
    let Some(kind) = core
        .child("ha-policy")
        .and_then(|all| choice(all, findings))
    else {
        return HaPolicy::PrimaryOnly;
    };
    let policy = match kind.name.as_str() {
        "replication" => replication(kind, cluster, connectors, context, findings),
        "shared-store" => shared_store(kind, findings),
        _ => None,
    };
    policy.unwrap_or_default()
}

/// Reads `replacement-delay`, for which the released type [`Replication`] has no field.
pub(crate) fn replacement_delay(core: &Element, findings: &mut Findings) -> Duration {
    const DEFAULT: Duration = Duration::from_secs(5);
    let kind = core
        .child("ha-policy")
        .and_then(|it| it.child("replication"));
    match kind.and_then(|kind| Some((kind, kind.children.first()?))) {
        Some((kind, role)) => reader(kind, role, findings).millis("replacement-delay", DEFAULT),
        None => DEFAULT,
    }
}

/// Reports that replication needs persistence: without a journal the two brokers would share nothing.
pub(crate) fn check_persistence(
    core: &Element,
    policy: &HaPolicy,
    is_enabled: bool,
    findings: &mut Findings,
) {
    if !is_enabled
        && !matches!(policy, HaPolicy::PrimaryOnly)
        && let Some(element) = core.child("persistence-enabled")
    {
        let problem = "a replicated pair has nothing to replicate without a journal".to_owned();
        let error = ConfigError::new(&element.position, &element.name, problem);
        findings.error(error.expected("true"));
    }
}

/// The only child of an element of which only one can be meant.
pub(crate) fn choice<'a>(element: &'a Element, findings: &mut Findings) -> Option<&'a Element> {
    if let Some(second) = element.children.get(1) {
        let problem = format!(
            "<{}> conflicts with the element before it in <{}>",
            second.name, element.name
        );
        let error = ConfigError::new(&second.position, &second.name, problem);
        findings.error(error.expected("only one of them"));
    }
    element.children.first()
}

/// The role inside `kind`: its element, and whether it is the primary's. `None` where there is none, which is an error,
/// or one that is refused by its name.
fn role<'a>(kind: &'a Element, findings: &mut Findings) -> Option<(&'a Element, bool)> {
    let Some(role) = choice(kind, findings) else {
        let problem = format!("<{}> does not name this broker's role", kind.name);
        let error = ConfigError::new(&kind.position, &kind.name, problem);
        findings.error(error.expected("<primary/> or <backup/>"));
        return None;
    };
    renamed(role, findings);
    match role.name.as_str() {
        "primary" | "master" => Some((role, true)),
        "backup" | "slave" => Some((role, false)),
        _ => None,
    }
}

/// Notes a deprecated element name.
fn renamed(element: &Element, findings: &mut Findings) {
    if let Some((older, newer)) = RENAMED.iter().find(|(older, _)| *older == element.name) {
        let text = format!("AMQ221038: '{older}' is deprecated; use '{newer}'");
        findings.note(Level::Info, &element.position, older, text);
    }
}

fn replication(
    kind: &Element,
    cluster: &Cluster,
    connectors: &Connectors,
    context: LockContext<'_>,
    findings: &mut Findings,
) -> Option<HaPolicy> {
    let (element, primary) = role(kind, findings)?;
    let arbiter = arbiter(element, connectors, context, findings);
    let mut reader = reader(kind, element, findings);
    let role = if primary {
        ReplicationRole::Primary {
            check_for_active_server: check_for_active_server(element, &mut reader),
            coordination_id: reader.optional_text("coordination-id"),
        }
    } else {
        ReplicationRole::Backup(standby(&mut reader))
    };
    let default = Replication::new(role);
    let policy = Replication {
        group_name: reader.optional_text("group-name"),
        cluster_name: reader.optional_text("cluster-name"),
        max_saved_replicated_journals_size: reader.limit(
            "max-saved-replicated-journals-size",
            default.max_saved_replicated_journals_size,
        ),
        initial_replication_sync_timeout: reader.millis(
            "initial-replication-sync-timeout",
            default.initial_replication_sync_timeout,
        ),
        retry_replication_wait: reader
            .millis("retry-replication-wait", default.retry_replication_wait),
        arbiter,
        arbiter_loss: reader.word(
            "arbiter-loss",
            default.arbiter_loss,
            ArbiterLoss::from_word,
            ArbiterLoss::word,
        ),
        min_in_sync: reader.number("min-in-sync", default.min_in_sync),
        merge_policy: reader.word(
            "merge-policy",
            default.merge_policy,
            MergePolicy::from_word,
            MergePolicy::word,
        ),
        ..default
    };
    check_cluster_connection(element, &policy, cluster, findings);
    check_coordination_id(element, &policy, findings);
    Some(HaPolicy::Replication(Box::new(policy)))
}

fn shared_store(kind: &Element, findings: &mut Findings) -> Option<HaPolicy> {
    let (element, primary) = role(kind, findings)?;
    let mut reader = reader(kind, element, findings);
    let failover_on_shutdown = reader.bool("failover-on-shutdown", false);
    let role = if primary {
        SharedStoreRole::Primary {
            wait_for_activation: reader.bool("wait-for-activation", true),
        }
    } else {
        SharedStoreRole::Backup(standby(&mut reader))
    };
    Some(HaPolicy::SharedStore(SharedStore {
        role,
        failover_on_shutdown,
    }))
}

fn reader<'a>(kind: &Element, role: &'a Element, findings: &'a mut Findings) -> Reader<'a> {
    let prefix = format!("ha-policy/{}/{}/", kind.name, role.name);
    Reader::new(Some(role), prefix, findings)
}

fn standby(reader: &mut Reader<'_>) -> Standby {
    Standby {
        allow_failback: reader.bool("allow-failback", Standby::DEFAULT.allow_failback),
        restart_backup: reader.bool("restart-backup", Standby::DEFAULT.restart_backup),
    }
}

/// The older word wins where both are written, as in the Java broker.
fn check_for_active_server(primary: &Element, reader: &mut Reader<'_>) -> bool {
    match primary.child("check-for-live-server") {
        Some(older) => {
            renamed(older, reader.findings);
            reader.bool("check-for-live-server", false)
        }
        None => reader.bool("check-for-active-server", false),
    }
}

/// Reads the arbiter. Artemis ignores `<manager>` under the deprecated role names, which the operator cannot have
/// intended.
fn arbiter(
    role: &Element,
    connectors: &Connectors,
    context: LockContext<'_>,
    findings: &mut Findings,
) -> Arbiter {
    let manager = role.child("manager");
    if let (Some(_), Some(witness)) = (manager, role.child("witness")) {
        let problem = "<witness> conflicts with <manager>: a pair has one arbiter";
        let error = ConfigError::new(&witness.position, "witness", problem);
        findings.error(error.expected("only one of them"));
    }
    let lock = manager.and_then(|manager| {
        lock_service::read(manager, "ha-policy/replication/manager/", context, findings)
    });
    let prefix = format!("ha-policy/replication/{}/", role.name);
    let mut witnesses = Vec::new();
    for witness in role.all("witness") {
        let Some(connector) = connectors.get(witness, &prefix, findings) else {
            continue;
        };
        if witnesses.contains(&connector) {
            let problem = format!(
                "witness {} is listed twice but has only one vote",
                shown(&connector.name)
            );
            let error = ConfigError::new(&witness.text_position, "witness", problem);
            findings.error(error.expected("another <connector>"));
        }
        witnesses.push(connector);
    }
    if let [_, second] = witnesses.as_slice()
        && let Some(element) = role.all("witness").nth(1)
    {
        let text = format!(
            "with two witnesses a majority needs both, so the pair has no arbiter while {} or the other one is down; \
             use one or three",
            shown(&second.name)
        );
        findings.note(Level::Warn, &element.position, "witness", text);
    }
    match (lock, witnesses.is_empty()) {
        (Some(lock), _) => Arbiter::Lock(lock),
        (None, false) => Arbiter::Witnesses(witnesses),
        (None, true) => Arbiter::Members(vote(role, findings)),
    }
}

fn vote(role: &Element, findings: &mut Findings) -> Vote {
    let default = Vote::DEFAULT;
    let prefix = format!("ha-policy/replication/{}/", role.name);
    let mut reader = Reader::new(Some(role), prefix, findings);
    Vote {
        isolation_policy: role.child("isolation-policy").map(|_| {
            reader.word(
                "isolation-policy",
                IsolationPolicy::Safe,
                IsolationPolicy::from_word,
                IsolationPolicy::word,
            )
        }),
        quorum_size: reader.limit("quorum-size", default.quorum_size),
        // −1 is no vote at all, as in the Java broker.
        vote_retries: reader
            .limit("vote-retries", Some(default.vote_retries))
            .unwrap_or(0),
        vote_retry_wait: reader.millis("vote-retry-wait", default.vote_retry_wait),
        quorum_vote_wait: reader.seconds("quorum-vote-wait", default.quorum_vote_wait),
        vote_on_replication_failure: reader.bool(
            "vote-on-replication-failure",
            default.vote_on_replication_failure,
        ),
    }
}

/// Checks `coordination-id`: two primaries with one node id need an arbiter to choose the active one.
fn check_coordination_id(role: &Element, policy: &Replication, findings: &mut Findings) {
    let Some(element) = role.child("coordination-id") else {
        return;
    };
    let position = &element.text_position;
    if NodeId::named(&element.text).is_none() {
        let problem = format!("{} is too long for a node id", shown(&element.text));
        let error = ConfigError::new(position, "coordination-id", problem);
        findings.error(error.expected("a UUID, or up to 16 bytes"));
    }
    if matches!(policy.arbiter, Arbiter::Members(_)) {
        let problem =
            "<coordination-id> needs an arbiter: without one both primaries would become active";
        let error = ConfigError::new(position, "coordination-id", problem);
        findings.error(error.expected("<manager> or <witness> beside it"));
    }
}

/// Checks that a replicated pair has a cluster connection and its own cluster credentials.
fn check_cluster_connection(
    role: &Element,
    policy: &Replication,
    cluster: &Cluster,
    findings: &mut Findings,
) {
    let wanted = policy.cluster_name.as_deref();
    if cluster.connection(wanted).is_some() {
        if cluster.user.is_none() {
            let problem = "a replicated pair cannot use Artemis's well-known cluster user and password, which would give \
                any client access to the journal";
            let error = ConfigError::new(&role.position, &role.name, problem);
            findings.error(error.expected(CLUSTER_CREDENTIALS));
        }
        return;
    }
    let lost = [
        "cluster-connections",
        "cluster-connection",
        "connector-ref",
        "connectors",
        "connector",
        "name",
    ];
    if findings.concern(&lost) {
        return;
    }
    let error = match role.child("cluster-name").zip(wanted) {
        Some((written, wanted)) => {
            let known = cluster.connections.iter().map(|known| known.name.as_str());
            let near = nearest(wanted, known).map(str::to_owned);
            let problem = format!("unknown cluster connection {}", shown(wanted));
            ConfigError::new(&written.text_position, &written.name, problem).nearest(near)
        }
        None => {
            let problem = "a replicated broker needs a cluster connection to find its peer, and none is configured";
            ConfigError::new(&role.position, &role.name, problem)
        }
    };
    findings.error(error.expected("a <cluster-connection>"));
}

#[cfg(test)]
mod tests;
