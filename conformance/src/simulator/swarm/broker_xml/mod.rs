// SPDX-License-Identifier: Apache-2.0
//! The broker.xml of each broker. The broker's own parser reads it, so a run has only what a user can configure.

mod addresses;
mod links;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

use hind_model::ha::StoreSettings;
use hind_model::ha::policy::{IsolationPolicy, Standby};
use hind_model::settings::Clustered;

use super::scenario::{Address, Scenario, Site};
use crate::simulator::feature::Feature::{self, *};
use crate::simulator::hosts::acceptors::{GUEST, RETRY, TIMEOUTS};
use crate::simulator::hosts::{Broker, Configuration, Deployment};
use crate::simulator::planted::Planted;
use crate::simulator::settings::{LARGE_FROM, ROLE, SEGMENT};

/// The `compare-period` of the mirrors, in ms.
pub const COMPARE_PERIOD: u64 = 700;

/// The milliseconds for which a send waits for the grouping handler.
pub const GROUPING_TIMEOUT: u64 = 700;

/// The queue for notifications, and the one for those that have expired.
pub const AUDIT: [&str; 2] = ["audit", "audit-expired"];

/// A scenario, and the settings of the files that were read so far.
#[derive(Debug)]
pub struct Instances {
    pub scenario: Scenario,
    planted: Option<Planted>,
    read: BTreeMap<String, Configuration>,
}

impl Instances {
    pub fn new(scenario: Scenario, planted: Option<Planted>) -> Self {
        Self {
            scenario,
            planted,
            read: BTreeMap::new(),
        }
    }
}

impl Deployment for Instances {
    fn sizes(&self) -> Vec<usize> {
        self.scenario.nodes.iter().map(|it| it.brokers).collect()
    }

    fn configuration(&mut self, broker: Broker) -> Configuration {
        if broker.rank == Broker::COPY {
            let (node, rank) = (self.scenario.copied, 0);
            let mut configuration = self.configuration(Broker { node, rank });
            let settings = &mut configuration.node.base;
            (settings.address, settings.pair) = (Some(broker.address().into()), None);
            return configuration;
        }
        let (scenario, node) = (&self.scenario, self.scenario.nodes[broker.node]);
        let text = File {
            scenario,
            broker,
            site: node.site,
        }
        .text();
        let text = self
            .planted
            .map(|it| it.misconfigure(&text))
            .unwrap_or(text);
        let mut configuration = self
            .read
            .entry(text)
            .or_insert_with_key(|it| read(it))
            .clone();
        let settings = &mut configuration.node.base;
        if node.brokers == 1 {
            settings.address = Some(broker.address().into());
        } else if scenario.has(SharedStore) {
            let mut random = scenario.choices(SharedStore);
            settings.store = Some(StoreSettings {
                primary: broker.rank == 0,
                address: Some(broker.address().into()),
                failover_on_shutdown: random.chance(50),
                standby: Standby {
                    allow_failback: random.chance(50),
                    restart_backup: random.chance(75),
                },
            });
        } else {
            let pair = settings
                .pair
                .insert(broker.pair(scenario.choices(Pair).chance(50)));
            pair.peer_address.take_if(|_| node.brokers > 2);
            pair.isolation.take_if(|_| scenario.has(Witness));
            if scenario.has(SplitBrain) && broker.node == 0 {
                pair.isolation = Some(IsolationPolicy::Available);
            }
        }
        configuration
    }

    fn has_small_budgets(&self) -> bool {
        self.scenario.has(SmallBudget)
    }

    fn states_runs(&self) -> bool {
        self.scenario.has(Copies)
    }

    fn watches_queues(&self) -> bool {
        let has_excuse = [Disable, LastValue, NonDurable, Purge, Redistribution, Ring];
        self.scenario.features.any(&has_excuse)
    }

    fn shares_stores(&self) -> bool {
        self.scenario.has(SharedStore)
    }
}

fn read(text: &str) -> Configuration {
    let loaded = hind_config::load("broker.xml", &mut |_| Ok(text.to_owned()), &|_| None);
    let settings = loaded
        .unwrap_or_else(|errors| panic!("broker.xml is refused: {errors:?}"))
        .settings;
    let (mut base, mut sites) = (settings.node(), Arc::unwrap_or_clone(settings.sites()));
    base.journal.file_size = SEGMENT as u64;
    for connection in sites.connections.iter_mut().map(Arc::make_mut) {
        connection.timeouts = TIMEOUTS;
        connection.retry.max_interval = RETRY.max_interval;
    }
    Configuration {
        node: Clustered {
            base,
            cluster: settings.cluster_settings(),
        },
        sites,
    }
}

/// An element. `start` is its name, which attributes may follow.
fn tag(start: &str, content: impl Display) -> String {
    let name = start.split(' ').next().unwrap_or(start);
    format!("<{start}>{content}</{name}>")
}

fn when(condition: bool, text: impl Into<String>) -> String {
    if condition {
        text.into()
    } else {
        String::new()
    }
}

/// An element, unless it would be empty.
fn optional(start: &str, content: &str) -> String {
    when(!content.is_empty(), tag(start, content))
}

fn property(key: &str, value: impl Display) -> String {
    format!("<property key='{key}' value='{value}'/>")
}

/// The file of one broker.
struct File<'a> {
    scenario: &'a Scenario,
    broker: Broker,
    site: Site,
}

impl File<'_> {
    fn text(&self) -> String {
        let scenario = self.scenario;
        let all = (0..scenario.nodes.len()).flat_map(|it| self.brokers_of(it));
        let connectors = all.map(|it| {
            format!(
                "<connector name='{}'>tcp://{}</connector>",
                it.host(),
                it.address()
            )
        });
        let scale_down = tag("scale-down", tag("connectors", self.references(0)));
        let parts = [
            tag("name", format_args!("node{}", self.broker.node)),
            tag("cluster-user", "member") + &tag("cluster-password", "secret"),
            tag("message-expiry-scan-period", 300) + &tag("address-queue-scan-period", 300),
            tag("connectors", String::from_iter(connectors)),
            when(
                !scenario.features.any(&[DuplicateIds, Devices])
                    && scenario.choices(DuplicateIds).chance(30),
                tag("id-cache-size", 16),
            ),
            when(scenario.is_cluster(self.site), self.cluster()),
            when(
                scenario.has(GroupingHandler) && self.site != Site::Remote,
                self.grouping_handler(),
            ),
            when(
                scenario.has(ScaleDown) && self.broker.node == 1,
                tag("ha-policy", tag("primary-only", scale_down)),
            ),
            tag("security-settings", self.security()),
            tag("address-settings", self.address_settings()),
            if self.site == Site::Remote {
                self.remote_addresses() + &self.incoming_links()
            } else {
                self.main_addresses() + &self.outgoing_links()
            },
        ];
        tag(
            "configuration xmlns='urn:activemq'",
            tag("core xmlns='urn:activemq:core'", parts.join("\n")),
        )
    }

    fn each(&self, feature: Feature, text: impl Fn(&Address) -> String) -> String {
        self.scenario
            .addresses
            .iter()
            .filter(|it| it.has(feature))
            .map(text)
            .collect()
    }

    fn brokers_of(&self, node: usize) -> impl Iterator<Item = Broker> {
        let count = self.scenario.nodes.get(node).map_or(0, |it| it.brokers);
        (0..count).map(move |rank| Broker { node, rank })
    }

    fn references(&self, node: usize) -> String {
        self.brokers_of(node)
            .map(|it| tag("connector-ref", it.host()))
            .collect()
    }

    /// It changes with each revision, so that a reload replaces the links.
    fn retry_interval(&self) -> u64 {
        150 + self.scenario.revision
    }

    /// What cluster connections and Core bridges share.
    fn forwarding(&self) -> String {
        let windows = tag("confirmation-window-size", 4_096) + &tag("producer-window-size", 8_192);
        [
            tag("check-period", 500),
            tag("connection-ttl", 1_500),
            tag("call-timeout", 1_000),
            tag("min-large-message-size", LARGE_FROM),
            when(self.scenario.choices(CoreBridge).chance(40), windows),
        ]
        .concat()
    }

    fn cluster(&self) -> String {
        let (scenario, own) = (self.scenario, self.broker.node);
        let (nodes, is_chain) = (scenario.nodes_of(self.site), scenario.is_chain(self.site));
        // In some clusters a node lists one other node, and learns of the rest.
        let lists_all = scenario.choices(NodeChain).chance(65);
        let others = nodes.clone().filter(|it| match is_chain {
            true => it.abs_diff(own) == 1 && scenario.reaches(own, *it),
            false if lists_all => *it != own,
            false => *it == nodes.start + usize::from(own == nodes.start),
        });
        let parts = [
            tag("connector-ref", self.broker.host()),
            self.forwarding() + &tag("retry-interval", 150),
            tag("message-load-balancing", scenario.balancing()),
            when(is_chain, tag("max-hops", 2)),
            optional(
                &format!("static-connectors allow-direct-connections-only='{is_chain}'"),
                &String::from_iter(others.map(|it| self.references(it))),
            ),
        ];
        tag(
            "cluster-connections",
            tag("cluster-connection name='site'", parts.concat()),
        )
    }

    fn grouping_handler(&self) -> String {
        let decides = self.scenario.nodes[self.broker.node].index == 0;
        tag(
            "grouping-handler name='groups'",
            tag("type", if decides { "LOCAL" } else { "REMOTE" })
                + &tag("address", "a")
                + &tag("timeout", GROUPING_TIMEOUT),
        )
    }

    fn security(&self) -> String {
        let setting = |name: &str, readers: &str| {
            let others = "send manage createAddress deleteAddress createDurableQueue deleteDurableQueue createNonDurableQueue deleteNonDurableQueue";
            let all = others
                .split(' ')
                .map(|it| (it, ROLE))
                .chain([("consume", readers), ("browse", readers)]);
            let all =
                all.map(|(kind, roles)| format!("<permission type='{kind}' roles='{roles}'/>"));
            tag(
                &format!("security-setting match='{name}'"),
                String::from_iter(all),
            )
        };
        setting("#", &format!("{ROLE},{GUEST}"))
            + &self.each(Permissions, |it| {
                setting(&format!("{}::{}", it.name(), it.first_queue()), ROLE)
            })
    }
}
