// SPDX-License-Identifier: Apache-2.0
//! A replicated pair without an arbiter: how it fails over without an `<isolation-policy>`, and the notes that state the limits.

use std::collections::BTreeSet;

use hind_model::ha::cluster::{Cluster, ClusterConnection, Peers};
use hind_model::ha::policy::{Arbiter, HaPolicy, IsolationPolicy, Replication, Vote};

use crate::broker::network_check::NetworkCheck;
use crate::error::{Findings, Level};
use crate::xml::Element;

/// The [`Note::element`](crate::Note::element) of the note.
pub const ELEMENT: &str = "replication";

/// The fewest brokers that vote, whatever `quorum-size` says.
const VOTERS_MIN: usize = 3;

const NO_FAILOVER: &str = "the backup takes over when the active broker's process dies, but not when its host dies or \
    is cut off. To fail over then too, add a <witness> (hind witness), a lock manager (<manager>), a network check on \
    both brokers, or an <isolation-policy>; <isolation-policy>safe</isolation-policy> accepts the limit. A refused \
    connection counts as proof that the peer is dead, so both brokers can become active behind a rejecting firewall, a \
    proxy or a Kubernetes service address";

const MAY_SPLIT: &str = "the network check decides a failover, provided that the peer has one too: a broker that loses \
    its peer serves if its own check passes. If only the link between the brokers is cut, or the active broker hangs, \
    both serve (split brain); their journals are merged when they meet, and messages can be delivered twice. To \
    prevent that, add a <witness> (hind witness) or a lock manager (<manager>), or give up this failover with \
    <isolation-policy>safe</isolation-policy>";

/// Whether a broker with this policy and check lets the check decide a failover while its pair has no voters.
pub(crate) fn uses_network_check(policy: &HaPolicy, check: Option<&NetworkCheck>) -> bool {
    undecided(policy).is_some() && check.is_some_and(NetworkCheck::can_fail)
}

/// Notes the limits of such a pair: as a warning, unless the configuration names enough brokers to vote.
pub(crate) fn note(
    core: &Element,
    policy: &HaPolicy,
    cluster: &Cluster,
    check: Option<&NetworkCheck>,
    findings: &mut Findings,
) {
    note_split_in_cluster(core, policy, cluster, findings);
    let element = core.child("ha-policy").and_then(|it| it.child(ELEMENT));
    let (Some(element), Some((_, vote))) = (element, undecided(policy)) else {
        return;
    };
    let voters = needed_voters(vote);
    let level = match lacks_arbiter(policy, cluster) {
        true => Level::Warn,
        false => Level::Info,
    };
    let consequence = match uses_network_check(policy, check) {
        true => MAY_SPLIT,
        false => NO_FAILOVER,
    };
    let text = format!(
        "this pair has no arbiter unless its cluster has at least {voters} Hind brokers to vote. Without one, {consequence}"
    );
    findings.note(level, &element.position, ELEMENT, text);
}

/// Whether the broker is half of a replicated pair, and its configuration names no witness, no lock manager and too few voters.
#[doc(hidden)]
pub fn lacks_arbiter(policy: &HaPolicy, cluster: &Cluster) -> bool {
    let HaPolicy::Replication(replication) = policy else {
        return false;
    };
    let named = cluster
        .connection(replication.cluster_name.as_deref())
        .map_or(0, named_brokers);
    matches!(&replication.arbiter, Arbiter::Members(vote) if named < needed_voters(vote))
}

fn needed_voters(vote: &Vote) -> usize {
    VOTERS_MIN.max(vote.quorum_size.unwrap_or_default() as usize)
}

/// Warns of a pair that may split while its cluster has other nodes.
fn note_split_in_cluster(
    core: &Element,
    policy: &HaPolicy,
    cluster: &Cluster,
    findings: &mut Findings,
) {
    if let HaPolicy::Replication(replication) = policy
        && let Arbiter::Members(vote) = &replication.arbiter
        && vote.isolation_policy == Some(IsolationPolicy::Available)
        && cluster
            .connection(replication.cluster_name.as_deref())
            .map_or(0, named_brokers)
            > 2
        && let Some(element) = core.child("ha-policy")
    {
        let text = "with `available`, both brokers of this node can serve. An MQTT session that then moves from another node to one of \
            them misses the messages that are sent to the other. In a cluster with MQTT sessions, remove the isolation policy";
        findings.note(
            Level::Warn,
            &element.position,
            "isolation-policy",
            text.to_owned(),
        );
    }
}

/// The settings of a pair that names neither an arbiter nor an isolation policy.
fn undecided(policy: &HaPolicy) -> Option<(&Replication, &Vote)> {
    let HaPolicy::Replication(replication) = policy else {
        return None;
    };
    match &replication.arbiter {
        Arbiter::Members(vote) if vote.isolation_policy.is_none() => Some((replication, vote)),
        _ => None,
    }
}

/// How many different brokers a cluster connection names, this one included.
fn named_brokers(connection: &ClusterConnection) -> usize {
    let Peers::Static { connectors, .. } = &connection.peers else {
        return 1;
    };
    let all = connectors.iter().chain([&connection.connector]);
    let addresses: BTreeSet<_> = all.map(|it| (&it.host, it.port)).collect();
    addresses.len()
}
