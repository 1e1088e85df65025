// SPDX-License-Identifier: Apache-2.0
//! The diagram of this broker, its peer, their arbiter, the cluster and the bridges.

use askama::Template;

use super::text;
use crate::bridges::BridgeState;
use crate::status::{Pair, Replica, Role, Status};

/// The other nodes of a cluster that are drawn, and the bridges.
const MEMBERS_MAX: usize = 24;

/// The diagram.
#[derive(Template, Debug)]
#[template(path = "topology.html")]
pub struct Topology {
    own: Node,
    /// The link to the peer, and the peer.
    peer: Option<(Node, Node)>,
    arbiter: Option<Node>,
    members: Vec<Node>,
    members_omitted: usize,
    /// The Core bridges, and the cluster bridges to nodes that are not among `members`.
    bridges: Vec<Node>,
    bridges_omitted: usize,
}

/// A box, or the label of a link.
#[derive(Debug)]
struct Node {
    title: String,
    state: String,
    detail: String,
    /// The backlog of its bridge; empty if it has none.
    bridge: String,
    /// The style: `good`, `info`, `warning`, `bad` or empty.
    tone: &'static str,
}

fn node(title: &str, state: &str, detail: &str, tone: &'static str) -> Node {
    Node {
        title: text::name(title),
        state: text::name(state),
        detail: text::name(detail),
        bridge: String::new(),
        tone,
    }
}

impl Topology {
    pub fn new(status: &Status, bridges: &[BridgeState]) -> Self {
        let pair = status.pair.as_ref();
        // A node without either broker has left the cluster.
        let present = status
            .members
            .iter()
            .filter(|it| it.active.is_some() || it.backup.is_some());
        let members = present.clone().take(MEMBERS_MAX).map(|member| {
            let backup = member.backup.as_ref().map(|it| format!("backup {it}"));
            let backup = backup.as_deref().unwrap_or("no backup");
            let mut drawn = match &member.active {
                Some(address) if member.is_reached => node(address, "active", backup, "good"),
                Some(address) => node(address, "not reached", backup, "warning"),
                None => node(&member.node_id, "not active", backup, "warning"),
            };
            let to_it = bridges
                .iter()
                .filter(|it| it.text("nodeID") == &*member.node_id);
            if let Some(bridge) = to_it.min_by_key(|it| it.is_up()) {
                drawn.bridge = format!("bridge {}, {}", bridge.text("state"), waiting(bridge));
                drawn.tone = if bridge.is_up() {
                    drawn.tone
                } else {
                    "warning"
                };
            }
            drawn
        });
        let is_drawn = |node_id: &str| present.clone().any(|it| *it.node_id == *node_id);
        let mut others = Vec::from_iter(bridges.iter().filter(|it| !is_drawn(it.text("nodeID"))));
        others.sort_by_key(|it| it.is_up());
        Self {
            own: own(status),
            peer: pair.map(|pair| (link(pair, status.epoch), peer(pair, status.role))),
            arbiter: pair.and_then(|pair| pair.arbiter).map(|arbiter| {
                let (state, tone) = match arbiter.is_reachable {
                    Some(true) => ("reachable", "good"),
                    Some(false) => ("unreachable", "bad"),
                    None => ("not asked from here", ""),
                };
                node("Arbiter", state, arbiter.kind, tone)
            }),
            members: members.collect(),
            members_omitted: present.count().saturating_sub(MEMBERS_MAX),
            bridges: others
                .iter()
                .take(MEMBERS_MAX)
                .map(|it| bridge(it))
                .collect(),
            bridges_omitted: others.len().saturating_sub(MEMBERS_MAX),
        }
    }
}

fn bridge(of: &BridgeState) -> Node {
    let title = match of.cluster_connection {
        Some(_) => format!("node {}", of.text("nodeID")),
        None => of.text("name").to_owned(),
    };
    let (detail, tone) = match (of.text("connectedTo"), of.text("state")) {
        (_, "stopped") => (format!("from {}", of.text("queue")), "warning"),
        ("", _) => (of.text("lastError").to_owned(), "bad"),
        (to, state) => {
            let tone = if state == "connected" {
                "good"
            } else {
                "warning"
            };
            (format!("{} → {to}", of.text("queue")), tone)
        }
    };
    Node {
        bridge: waiting(of),
        ..node(&title, of.text("state"), &detail, tone)
    }
}

fn waiting(of: &BridgeState) -> String {
    format!("{} waiting", text::count(of.count("messagesWaiting")))
}

fn own(status: &Status) -> Node {
    let pair = status.pair.as_ref();
    let (state, tone) = match status.role {
        Role::Active if pair.is_some_and(|pair| pair.is_suspended) => ("suspended", "bad"),
        Role::Active if pair.is_some_and(|pair| pair.replica.is_awaited()) => {
            ("waits for a replica", "bad")
        }
        Role::Active => ("active", "good"),
        Role::Passive if pair.is_some_and(|pair| pair.replica == Replica::Spare) => {
            ("spare", "info")
        }
        Role::Passive => ("passive", "info"),
        role => (role.name(), "warning"),
    };
    let Some(pair) = pair else {
        return node(&status.name, state, "this broker, without a backup", tone);
    };
    let title = if pair.is_primary {
        "Primary (this broker)"
    } else {
        "Backup (this broker)"
    };
    node(
        title,
        state,
        pair.address.as_deref().unwrap_or(&status.name),
        tone,
    )
}

fn peer(pair: &Pair, own: Role) -> Node {
    let (state, tone) = match (pair.replica, own) {
        (Replica::Absent | Replica::AwaitedAbsent, _) => ("missing", "warning"),
        (_, Role::Passive) => ("active", "good"),
        _ => ("passive", "info"),
    };
    let title = match (pair.replica, pair.is_primary) {
        // The active broker of a spare may have either role.
        (Replica::Spare, _) => "Peer",
        (_, true) => "Backup",
        (_, false) => "Primary",
    };
    node(
        title,
        state,
        pair.peer_address.as_deref().unwrap_or("address unknown"),
        tone,
    )
}

fn link(pair: &Pair, epoch: u64) -> Node {
    let (state, tone) = match pair.replica {
        Replica::Absent | Replica::AwaitedAbsent => ("no contact", "bad"),
        Replica::Synchronizing | Replica::AwaitedSynchronizing => ("synchronizing", "warning"),
        Replica::Spare => ("place taken", "info"),
        Replica::InSync if pair.shares_store => ("ready", "good"),
        Replica::InSync => ("in sync", "good"),
    };
    let title = if pair.shares_store {
        "shared store"
    } else {
        "replication"
    };
    let lag = pair.lag.map_or_else(String::new, |lag| {
        format!(", lag {}", text::counted(lag.records, "record"))
    });
    node(title, state, &format!("epoch {epoch}{lag}"), tone)
}
