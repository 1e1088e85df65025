// SPDX-License-Identifier: Apache-2.0
//! The diagram of this broker, its peer and their arbiter, and the grids of the cluster's nodes, the bridges and other sites.

use std::collections::BTreeSet;

use askama::Template;

use super::record::Record;
use super::widget::{Html, Link};
use super::{bridges, broker_connections, text};
use crate::bridges::BridgeState;
use crate::broker_connections::{SiteState, text as member};
use crate::status::{Pair, Replica, Role, Status};

/// The boxes of one grid.
const NEIGHBOURS_MAX: usize = 24;

/// The diagram.
#[derive(Template, Debug)]
#[template(path = "topology.html")]
pub struct Topology {
    own: Node,
    /// The link to the peer, and the peer.
    peer: Option<(Node, Node)>,
    arbiter: Option<Node>,
    sites: Option<Html>,
}

/// A grid of equal boxes, those with a fault first.
#[derive(Template, Debug)]
#[template(path = "neighbours.html")]
pub struct Neighbours {
    title: &'static str,
    summary: String,
    link: Option<Link>,
    nodes: Vec<Node>,
    omitted: usize,
}

/// A box, or the label of a link.
#[derive(Debug)]
struct Node {
    title: String,
    state: String,
    detail: String,
    /// The style: `good`, `info`, `warning`, `bad` or empty.
    tone: &'static str,
}

fn node(title: &str, state: &str, detail: &str, tone: &'static str) -> Node {
    Node {
        title: text::name(title),
        state: text::name(state),
        detail: text::name(detail),
        tone,
    }
}

impl Topology {
    pub fn new(status: &Status, sites: Option<&Neighbours>) -> Self {
        let pair = status.pair.as_ref();
        Self {
            own: own(status),
            sites: sites.map(Html::of),
            peer: pair.map(|pair| (link(pair, status.epoch), peer(pair, status.role))),
            arbiter: pair.and_then(|pair| pair.arbiter).map(|arbiter| {
                let (state, tone) = match arbiter.is_reachable {
                    Some(true) => ("reachable", "good"),
                    Some(false) => ("unreachable", "bad"),
                    None => ("not asked from here", ""),
                };
                node("Arbiter", state, arbiter.kind, tone)
            }),
        }
    }
}

impl Neighbours {
    /// The other nodes of the cluster, each with the condition of its cluster bridge. `None` if there are none.
    pub fn members(status: &Status, all: &[BridgeState]) -> Option<Self> {
        // A node without either broker has left the cluster.
        let present = status
            .members
            .iter()
            .filter(|it| it.active.is_some() || it.backup.is_some());
        let nodes = present.map(|member| {
            let title = member.active.as_ref().unwrap_or(&member.node_id);
            let to_it = all
                .iter()
                .filter(|it| it.text("nodeID") == &*member.node_id);
            let bridge = to_it.min_by_key(|it| it.condition() == "connected");
            let backup = member.backup.as_ref().map(|it| format!("backup {it}"));
            let detail = match bridge.filter(|it| it.count("messagesWaiting") > 0) {
                Some(bridge) => waiting(bridge),
                None => backup.unwrap_or_else(|| "no backup".to_owned()),
            };
            match bridge.filter(|it| it.condition() != "connected") {
                _ if member.active.is_none() => node(title, "not active", &detail, "warning"),
                _ if !member.is_reached => node(title, "not reached", &detail, "warning"),
                Some(it) => node(
                    title,
                    &format!("bridge {}", it.condition()),
                    &detail,
                    bridges::tone(it),
                ),
                None => node(title, "active", &detail, "good"),
            }
        });
        Self::new(
            "Other nodes of the cluster",
            "active",
            nodes.collect(),
            None,
        )
    }

    /// The Core bridges. `None` if there are none.
    pub fn bridges(all: &[BridgeState], link: Link) -> Option<Self> {
        let own = all.iter().filter(|it| it.cluster_connection.is_none());
        let nodes = own.map(|it| {
            node(
                it.text("name"),
                it.condition(),
                &waiting(it),
                bridges::tone(it),
            )
        });
        Self::new("Bridges", "connected", nodes.collect(), Some(link))
    }

    /// The connections to other sites, and the rows of `listIncomingSites`. `None` if there are none.
    pub fn sites(all: &[SiteState], incoming: &[Record], link: Link) -> Option<Self> {
        let nodes = all.iter().map(|it| {
            let detail = match it.faulty_links() {
                0 if let Some(lag) = broker_connections::lag(it) => lag,
                0 => text::counted(it.sum(&["attached", "idle"]), "link"),
                count => text::counted(count, "faulty link"),
            };
            let (title, tone) = (broker_connections::title(it), broker_connections::tone(it));
            Node {
                detail: format!("{}. {detail}", purpose(it)),
                ..node(&title, it.text("state"), "", tone)
            }
        });
        // A site may have several connections, which differ only in their ports.
        let incoming = BTreeSet::from_iter(incoming.iter().map(|it| {
            let address = it.text("remoteAddress");
            let host = address.rsplit_once(':').map_or(&*address, |(host, _)| host);
            (it.text("name"), format!("{} from {host}", it.text("kind")))
        }));
        let incoming = incoming
            .iter()
            .map(|(name, detail)| node(name, "connected", detail, "good"));
        Self::new(
            "Other sites",
            "working",
            nodes.chain(incoming).collect(),
            (!all.is_empty()).then_some(link),
        )
    }

    fn new(
        title: &'static str,
        healthy: &str,
        mut nodes: Vec<Node>,
        link: Option<Link>,
    ) -> Option<Self> {
        let (count, good) = (
            nodes.len(),
            nodes.iter().filter(|it| it.tone == "good").count(),
        );
        nodes.sort_by_cached_key(|it| (it.tone != "bad", it.tone == "good", it.title.clone()));
        nodes.truncate(NEIGHBOURS_MAX);
        (count > 0).then(|| Self {
            title,
            summary: format!("{good} of {count} {healthy}"),
            link,
            omitted: count - nodes.len(),
            nodes,
        })
    }
}

/// What a connection does and with which broker, such as `federation, mirror with east:5672`.
fn purpose(of: &SiteState) -> String {
    let mut kinds = BTreeSet::from_iter(of.policies().iter().map(|it| member(it, "kind")));
    kinds.extend(of.mirror().map(|_| "mirror"));
    if kinds.is_empty() {
        kinds.insert("broker connection");
    }
    let kinds = Vec::from_iter(kinds).join(", ");
    let uri = of.text("uri").split('?').next().unwrap_or_default();
    match (of.text("connectedTo"), uri) {
        ("", "") => kinds,
        ("", target) | (target, _) => format!("{kinds} with {}", text::name(target)),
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
