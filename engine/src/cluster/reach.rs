// SPDX-License-Identifier: Apache-2.0
//! What a node that federates addresses tells its upstream: to which members it passes the messages on.
//!
//! With that, the upstream gives each message to one node of the cluster.

use std::fmt;
use std::sync::Arc;

use hind_model::ha::cluster::MessageLoadBalancing;
use hind_model::id::QueueId;
use hind_model::message::Properties;
use hind_model::ordered::OrderedSet;
use hind_model::site::REACH_MAX;

use super::Cluster;
use super::member::Member;
use super::precedence::allows_moves;
use super::registry::RoutingKey;
use super::retained::is_within;
use crate::settings::ClusteredSettings;
use crate::state::State;

/// On the message that ends a list: the upstreams that the node has told its [`Reach`], separated by spaces. It may be empty.
pub(super) const UPSTREAMS: &str = "_HIND_Upstreams";
/// The most upstreams that are kept for one node.
const UPSTREAMS_MAX: usize = 256;

/// The members whose subscriptions get the messages that a node federates.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Reach {
    pub node: Arc<str>,
    /// Since its start, it has had the bindings of each member or has stopped waiting for them.
    pub is_ready: bool,
    /// A checksum of its diverts of federated addresses; 0 if it has none.
    pub diverts: u32,
    pub members: Vec<Reached>,
    /// The `address` of its cluster connection.
    pub addresses: Arc<str>,
}

/// One member in a [`Reach`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Reached {
    pub node: Arc<str>,
    /// Its link is up, and it federates from the same upstream.
    pub pulls: bool,
    /// See [`Member::is_overdue`].
    pub is_overdue: bool,
    /// See [`MemberUpstreams::has_missed`].
    pub has_missed: bool,
}

/// What a member has to do with federated addresses.
#[derive(Debug, Default)]
pub(crate) struct MemberUpstreams {
    /// Its last list shows that it states no [`Reach`].
    is_older: bool,
    /// All that it has named. They outlast its restart, as its queues there do.
    named: OrderedSet<Arc<str>>,
    /// This node has got a subscription while the link was down.
    has_missed: bool,
}

/// What this node has to do with federated addresses.
#[derive(Debug, Default)]
pub(crate) struct Upstreams {
    /// Those that it has told its [`Reach`].
    own: OrderedSet<Arc<str>>,
    is_ready: bool,
    /// The remote bindings that were added, changed or removed, while a link may follow them.
    pub changed: Option<OrderedSet<QueueId>>,
    /// Without load balancing: the federated subscriptions that have a queue on several nodes. A node gives its messages only to its own
    /// queue, so each node needs a copy.
    split: OrderedSet<RoutingKey>,
}

impl Upstreams {
    /// Returns whether the members must be told.
    pub(super) fn add(&mut self, node: &Arc<str>) -> bool {
        self.own.len() < UPSTREAMS_MAX && self.own.insert(Arc::clone(node))
    }

    /// The value of [`UPSTREAMS`].
    pub(super) fn text(&self) -> String {
        Vec::from_iter(self.own.iter().map(|it| &**it)).join(" ")
    }

    pub fn note_binding(&mut self, id: QueueId) {
        if let Some(changed) = &mut self.changed {
            changed.insert(id);
        }
    }
}

impl MemberUpstreams {
    /// Reads the last message of the member's list.
    pub(super) fn read(&mut self, last: &Properties) {
        let named = last.text(UPSTREAMS);
        (self.is_older, self.has_missed) = (named.is_none(), false);
        let free = UPSTREAMS_MAX - self.named.len();
        self.named.extend(
            named
                .unwrap_or_default()
                .split_whitespace()
                .take(free)
                .map(Arc::from),
        );
    }
}

impl Member {
    /// Whether one copy of a federated message can serve both this node and the member.
    pub fn shares_federated(&self, cluster: &Cluster, settings: &ClusteredSettings) -> bool {
        !self.upstreams.is_older
            && !self.is_forgotten
            && (self.balancing != MessageLoadBalancing::Off || cluster.upstreams.split.is_empty())
            && (self.complete > 0 || self.bindings > 0)
            && allows_moves(settings)
    }

    /// Whether its subscriptions are demand for this node's links to an upstream.
    pub fn pulls_from(
        &self,
        cluster: &Cluster,
        settings: &ClusteredSettings,
        upstream: &str,
    ) -> bool {
        self.upstreams.named.contains(upstream) && self.shares_federated(cluster, settings)
    }
}

impl Cluster {
    /// This node has a new subscription.
    pub(crate) fn note_subscription(&mut self) {
        for member in self.members.values_mut() {
            member.upstreams.has_missed |= self.upstreams.is_ready && !member.is_listed();
        }
    }

    fn is_split(&self, state: &State, (address, name): &RoutingKey) -> bool {
        let remote = self
            .bindings
            .namesakes(address, name)
            .map_or(0, |it| it.bindings.len());
        let local = state
            .queues()
            .named(name)
            .is_some_and(|it| it.address_name() == address);
        remote + usize::from(local) > 1
    }

    /// A queue of this federated subscription has appeared on some node.
    pub(crate) fn note_federated(&mut self, state: &State, key: RoutingKey) {
        if self
            .members
            .values()
            .any(|it| it.balancing == MessageLoadBalancing::Off)
            && self.is_split(state, &key)
        {
            self.upstreams.split.insert(key);
        }
    }

    /// Forgets the first split subscription if it is no longer one.
    pub(crate) fn review_split(&mut self, state: &State) {
        if self
            .upstreams
            .split
            .first()
            .is_some_and(|it| !self.is_split(state, it))
        {
            self.upstreams.split.pop_first();
        }
    }

    /// See [`Reach::is_ready`].
    pub(crate) fn check_ready(&mut self, settings: &ClusteredSettings) -> bool {
        let is_known = |it: &Member| it.complete > 0 || it.is_overdue;
        self.upstreams.is_ready = self.upstreams.is_ready
            || !allows_moves(settings)
            || self.members.values().all(is_known);
        self.upstreams.is_ready
    }

    /// The members of this node's [`Reach`] for an upstream.
    pub(crate) fn reached(
        &self,
        settings: &ClusteredSettings,
        upstream: &str,
    ) -> impl Iterator<Item = Reached> {
        let members = self
            .members
            .values()
            .filter(move |it| it.shares_federated(self, settings));
        members.map(move |it| Reached {
            node: Arc::clone(&it.node_id),
            pulls: it.is_listed() && it.upstreams.named.contains(upstream),
            is_overdue: it.is_overdue,
            has_missed: it.upstreams.has_missed,
        })
    }
}

impl Reach {
    pub fn member(&self, node: &str) -> Option<&Reached> {
        self.members.iter().find(|it| *it.node == *node)
    }

    /// Whether its cluster connection carries the messages for queues on this address.
    pub fn includes(&self, address: &str) -> bool {
        is_within(&self.addresses, address)
    }

    /// Its text. If that were too long, it names no member, and each node gets its own copy.
    pub fn encode(&self) -> String {
        let text = self.to_string();
        if text.len() <= REACH_MAX {
            return text;
        }
        let alone = Self {
            members: Vec::new(),
            addresses: Arc::default(),
            ..self.clone()
        };
        alone.to_string()
    }

    /// `None` if the text is malformed or too long. Unknown flags are ignored.
    pub fn decode(text: &str) -> Option<Self> {
        let (words, addresses) = text.split_once('\n').filter(|_| text.len() <= REACH_MAX)?;
        let mut words = words.split(' ');
        let diverts = words.next()?.parse().ok()?;
        let (flags, node) = words.next()?.split_once(':')?;
        let member = |word: &str| {
            let (flags, node) = word.split_once(':')?;
            Some(Reached {
                node: node.into(),
                pulls: flags.contains('p'),
                is_overdue: flags.contains('o'),
                has_missed: flags.contains('m'),
            })
        };
        Some(Self {
            node: node.into(),
            is_ready: flags.contains('r'),
            diverts,
            members: words.map(member).collect::<Option<_>>()?,
            addresses: addresses.into(),
        })
    }
}

impl fmt::Display for Reach {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let flag = |is_set, letter| if is_set { letter } else { "" };
        write!(
            out,
            "{} {}:{}",
            self.diverts,
            flag(self.is_ready, "r"),
            self.node
        )?;
        for it in &self.members {
            let flags = [
                flag(it.pulls, "p"),
                flag(it.is_overdue, "o"),
                flag(it.has_missed, "m"),
            ];
            write!(out, " {}:{}", flags.concat(), it.node)?;
        }
        write!(out, "\n{}", self.addresses)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOLDEN: &str = "7 r:a p:b om:c\nnews,!news.local";

    #[test]
    fn the_golden_text_is_read_and_written() {
        let reach = Reach::decode(GOLDEN).expect("it is well-formed");
        let flags = |node| {
            reach
                .member(node)
                .map(|it| (it.pulls, it.is_overdue, it.has_missed))
        };
        assert_eq!(
            (&*reach.node, reach.is_ready, reach.diverts),
            ("a", true, 7)
        );
        assert_eq!(
            [flags("b"), flags("c")],
            [Some((true, false, false)), Some((false, true, true))]
        );
        assert!(reach.includes("news.eu") && !reach.includes("news.local"));
        assert_eq!(reach.encode(), GOLDEN);
    }

    #[test]
    fn a_mutated_text_is_refused_or_survives_a_round_trip() {
        for at in 0..GOLDEN.len() {
            for new in [
                "",
                " ",
                ":",
                "\n",
                "é",
                "99999999999",
                &"x".repeat(REACH_MAX),
            ] {
                if let Some(reach) =
                    Reach::decode(&[&GOLDEN[..at], new, &GOLDEN[at + 1..]].concat())
                {
                    assert_eq!(Reach::decode(&reach.encode()), Some(reach));
                }
            }
        }
    }
}
