// SPDX-License-Identifier: Apache-2.0
//! The sites, nodes and addresses of a run.

use std::ops::Range;

use super::message::COLOURS;
use crate::simulator::feature::Feature::{self, *};
use crate::simulator::feature::{Features, Scope};
use crate::simulator::random::Random;

/// The `ring-size` of a ring queue.
pub const RING: usize = 8;
/// The colour that an exclusive divert takes.
pub const DIVERTED: &str = COLOURS[2];
/// The `history-max-age` of a history with retention, in milliseconds.
pub const HISTORY_AGE: u64 = 3_000;
const ADDRESSES: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Site {
    /// Producers use it.
    Main,
    /// The target of its mirror, with the same configuration.
    Standby,
    /// The target of the standby's mirror.
    Chained,
    /// The other end of bridges and federation.
    Remote,
}

#[derive(Clone, Copy, Debug)]
pub struct Node {
    pub site: Site,
    /// Its number within the site.
    pub index: usize,
    pub brokers: usize,
}

/// An address that producers send to. Its divert leads to the next one.
#[derive(Clone, Copy, Debug)]
pub struct Address {
    pub number: usize,
    pub features: Features,
    /// The colour that its first queue's filter rejects.
    pub rejected: Option<&'static str>,
    /// The same for its queue at the remote site.
    pub rejected_remotely: Option<&'static str>,
    /// Its MQTT client wants its subscription.
    pub is_subscribed: bool,
}

impl Address {
    pub fn has(&self, feature: Feature) -> bool {
        self.features.has(feature)
    }

    pub fn name(&self) -> String {
        format!("a{}.in", self.number)
    }

    pub fn wildcard(&self) -> String {
        format!("a{}.*", self.number)
    }

    /// The name of a further queue or address that belongs to it.
    pub fn part(&self, part: &str) -> String {
        format!("a{}-{part}", self.number)
    }

    pub fn is_topic(&self) -> bool {
        self.features.any(&[Topic, StreamOnly])
    }

    /// The queue that has its features, and on which operators act.
    pub fn first_queue(&self) -> String {
        if self.is_topic() && !self.has(SameName) {
            self.part("first")
        } else {
            self.name()
        }
    }

    /// The queue of the remote site to which the messages of the first queue move.
    pub fn remote_queue(&self) -> Option<String> {
        match self.has(QueueFederation) {
            true => Some(self.name()),
            false => self.is_bridged().then(|| {
                self.part(if self.has(RemoteDivert) {
                    "behind"
                } else {
                    "bridged"
                })
            }),
        }
    }

    pub fn is_bridged(&self) -> bool {
        self.features.any(&[CoreBridge, AmqpBridge])
    }
}

/// What a seed and its features decide, and what operators have changed since.
#[derive(Clone, Debug)]
pub struct Scenario {
    pub seed: u64,
    pub features: Features,
    pub nodes: Vec<Node>,
    pub addresses: Vec<Address>,
    /// The site that clients use, and that the remote site federates.
    pub serving: Site,

    /// How often the settings of links and pages were changed.
    pub revision: u64,
    /// The main site's `address-filter`.
    pub mirror_filter: &'static str,
    /// The node whose disk was cloned last.
    pub copied: usize,
}

impl Scenario {
    pub fn new(seed: u64, features: Features) -> Self {
        let mut scenario = Self {
            seed,
            features,
            nodes: Vec::new(),
            addresses: Vec::new(),
            serving: Site::Main,

            revision: 0,
            mirror_filter: "",
            copied: 0,
        };
        (scenario.nodes, scenario.addresses) = (scenario.draw_nodes(), scenario.draw_addresses());
        scenario
    }

    pub fn has(&self, feature: Feature) -> bool {
        self.features.has(feature)
    }

    /// The choices of one feature, which stay the same when a failed run is shrunk.
    pub fn choices(&self, feature: Feature) -> Random {
        Random::new(self.seed << 8 | feature as u64).fork()
    }

    pub fn nodes_of(&self, site: Site) -> Range<usize> {
        let before = self.nodes.iter().take_while(|it| it.site != site).count();
        before..before + self.nodes.iter().filter(|it| it.site == site).count()
    }

    /// Each node of a mirror's source with that of its target. The way back of a dual mirror is left out.
    pub fn mirrors(&self) -> impl Iterator<Item = (usize, usize)> + use<> {
        let [main, standby, chained] =
            [Site::Main, Site::Standby, Site::Chained].map(|it| self.nodes_of(it));
        main.zip(standby.clone()).chain(standby.zip(chained))
    }

    /// The node of the serving site that has the role of this node of the main site.
    pub fn serving_node(&self, index: usize) -> usize {
        let nodes = self.nodes_of(self.serving);
        nodes.start + index % nodes.len()
    }

    pub fn is_remote(&self, node: usize) -> bool {
        // A cloned disk runs as a further node.
        (self.nodes.get(node)).is_some_and(|it| it.site == Site::Remote)
    }

    pub fn is_cluster(&self, site: Site) -> bool {
        self.has(if site == Site::Remote {
            RemoteCluster
        } else {
            Cluster
        })
    }

    pub fn is_chain(&self, site: Site) -> bool {
        self.has(NodeChain) && site != Site::Remote
    }

    /// Whether a node forwards to another of its cluster. Some chains lead only one way.
    pub fn reaches(&self, from: usize, to: usize) -> bool {
        from < to
            || !self.is_chain(self.nodes[from].site)
            || self.features.any(&[GroupingHandler, AddressFederation])
            || self.choices(NodeChain).chance(60)
    }

    /// Whether the two nodes of the remote site are sites of their own, which also federate each other.
    pub fn is_mesh(&self) -> bool {
        self.has(TwoWayFederation)
            && !self.features.any(&[RemoteCluster, CoreFederation])
            && self.choices(TwoWayFederation).chance(40)
    }

    /// The `max-delivery-attempts` of an address with dead letters.
    pub fn attempts_max(&self) -> usize {
        1 + self.choices(DeadLetters).index(2)
    }

    pub fn disk_full_policy(&self) -> &'static str {
        self.choices(FullDisk).pick(&["BLOCK", "FAIL", "DROP"])
    }

    pub fn balancing(&self) -> &'static str {
        let (moves, spreads) = (self.has(Redistribution), self.has(GroupingHandler));
        self.choices(Cluster).fork().weighted(&[
            (4, "ON_DEMAND"),
            (2 * u64::from(!spreads), "OFF_WITH_REDISTRIBUTION"),
            (2 * u64::from(!moves), "STRICT"),
            (u64::from(!moves && !spreads), "OFF"),
        ])
    }

    fn draw_nodes(&self) -> Vec<Node> {
        let main = if self.has(NodeChain) {
            3
        } else if self.has(Cluster) {
            self.choices(Cluster).pick(if self.has(Mirror) {
                &[2, 2, 2, 3]
            } else {
                &[2, 2, 2, 3, 3, 5][..]
            })
        } else {
            1
        };
        let sites = [
            (Site::Main, true, main),
            (Site::Standby, self.has(Mirror), main),
            (Site::Chained, self.has(ChainedMirror), main),
            (
                Site::Remote,
                self.features.has_link(),
                1 + usize::from(self.has(RemoteCluster) || self.is_mesh()),
            ),
        ];
        let (mut nodes, mut random) = (Vec::new(), self.choices(Pair));
        for (site, exists, size) in sites {
            let mut random = random.fork();
            for index in (0..size).filter(|_| exists) {
                let brokers = match nodes.len() {
                    _ if !self.has(Pair) => 1,
                    0 => 2 + usize::from(self.has(Spare)),
                    1 if self.features.any(&[ScaleDown, ForgetNode]) => 1,
                    _ if self.has(AllPaired) => 2,
                    _ => random.pick(&[1, 1, 2]),
                };
                nodes.push(Node {
                    site,
                    index,
                    brokers,
                });
            }
        }
        nodes
    }

    /// Gives each feature to the first address that can have it, and to some later ones.
    fn draw_addresses(&self) -> Vec<Address> {
        let mut all = [Features::default(); ADDRESSES];
        let mut features = Vec::from_iter(
            self.features
                .iter()
                .filter(|it| it.scope() == Scope::Address),
        );
        features.sort_by_key(|it| self.choices(*it).fork().number());
        for feature in features {
            let (mut random, mut is_placed) = (self.choices(feature).fork().fork(), false);
            // These destroy no earlier message, so they hide no loss.
            let percent = if matches!(
                feature,
                Disable | Pause | Move | RemoteDivert | RemoteFilter
            ) {
                80
            } else {
                35
            };
            for (number, address) in all.iter_mut().enumerate() {
                let with = (*address | feature).completed();
                if (random.chance(percent) || !is_placed)
                    && with.fits_one_address()
                    && !(with.has(RemoteDivert) && self.has(PullBridge))
                    && !(with.has(Divert) && number + 1 == ADDRESSES)
                {
                    (*address, is_placed) = (with, true);
                }
            }
        }
        let address = |(number, features): (usize, Features)| Address {
            number,
            features,
            rejected: features.has(Filter).then_some(COLOURS[0]),
            rejected_remotely: None,
            is_subscribed: features.has(Mqtt) && !features.has(Resubscribe),
        };
        all.into_iter().enumerate().map(address).collect()
    }
}
