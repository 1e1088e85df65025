// SPDX-License-Identifier: Apache-2.0
//! The broker.xml of each broker. The broker's own parser reads it, so a run has only what a user can configure.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

use hind_model::ha::policy::IsolationPolicy;
use hind_model::settings::Clustered;

use super::scenario::{Address, DIVERTED, RING, Scenario, Site};
use crate::simulator::feature::Feature::{self, *};
use crate::simulator::hosts::acceptors::{GUEST, RETRY, TIMEOUTS};
use crate::simulator::hosts::{Broker, Configuration, Deployment};
use crate::simulator::settings::{FULL_FROM, LARGE_FROM, ROLE, SEGMENT};

/// The `compare-period` of the mirrors, in ms.
pub const COMPARE_PERIOD: u64 = 700;

/// A scenario, and the settings of the files that were read so far.
#[derive(Debug)]
pub struct Instances {
    pub scenario: Scenario,
    read: BTreeMap<String, Configuration>,
}

impl Instances {
    pub fn new(scenario: Scenario) -> Self {
        Self {
            scenario,
            read: BTreeMap::new(),
        }
    }
}

impl Deployment for Instances {
    fn sizes(&self) -> Vec<usize> {
        self.scenario.nodes.iter().map(|it| it.brokers).collect()
    }

    fn configuration(&mut self, broker: Broker) -> Configuration {
        let (scenario, node) = (&self.scenario, self.scenario.nodes[broker.node]);
        let text = File {
            scenario,
            broker,
            site: node.site,
        }
        .text();
        let mut configuration = self
            .read
            .entry(text)
            .or_insert_with_key(|it| read(it))
            .clone();
        let settings = &mut configuration.node.base;
        if node.brokers == 1 {
            settings.address = Some(broker.address().into());
        } else {
            let pair = settings
                .pair
                .insert(broker.pair(scenario.choices(Pair).chance(50)));
            pair.peer_address.take_if(|_| node.brokers > 2);
            if scenario.has(SplitBrain) && broker.node == 0 {
                pair.isolation = Some(IsolationPolicy::Available);
            }
        }
        configuration
    }

    fn has_small_budgets(&self) -> bool {
        self.scenario.has(SmallBudget)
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

fn queue(name: &str) -> String {
    format!("<queue name='{name}'/>")
}

fn address(name: &str, is_topic: bool, queues: &str) -> String {
    tag(
        &format!("address name='{name}'"),
        tag(if is_topic { "multicast" } else { "anycast" }, queues),
    )
}

fn anycast(name: &str) -> String {
    address(name, false, &queue(name))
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
            when(scenario.nodes_of(self.site).len() > 1, self.cluster()),
            when(
                scenario.has(ScaleDown) && self.broker.node == 1,
                tag("ha-policy", tag("primary-only", scale_down)),
            ),
            tag("security-settings", self.security()),
            tag("address-settings", self.address_settings()),
            if self.site == Site::Remote {
                self.remote_parts()
            } else {
                self.main_parts()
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
        let others = self
            .scenario
            .nodes_of(self.site)
            .filter(|it| *it != self.broker.node);
        let parts = [
            tag("connector-ref", self.broker.host()),
            self.forwarding() + &tag("retry-interval", 150),
            tag("message-load-balancing", self.scenario.balancing()),
            tag(
                "static-connectors",
                String::from_iter(others.map(|it| self.references(it))),
            ),
        ];
        tag(
            "cluster-connections",
            tag("cluster-connection name='site'", parts.concat()),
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

    fn address_settings(&self) -> String {
        let setting = |name: &str, parts: &[String]| {
            tag(&format!("address-setting match='{name}'"), parts.concat())
        };
        let (scenario, is_main) = (self.scenario, self.site != Site::Remote);
        // Store-and-forward queues and the queues of mirrors then page too.
        let all_page = scenario.has(Paging) && scenario.choices(Paging).chance(50);
        let mut text = setting(
            "#",
            &[
                tag("max-delivery-attempts", -1),
                tag("page-size-bytes", 2_048 + 512 * scenario.revision),
                when(all_page, tag("max-size-messages", FULL_FROM)),
            ],
        );
        for it in &scenario.addresses {
            let policies = [
                (Paging, "PAGE"),
                (Block, "BLOCK"),
                (Fail, "FAIL"),
                (Drop, "DROP"),
            ];
            let policy = policies.iter().find(|(feature, _)| it.has(*feature));
            let limit = policy.map(|(_, name)| {
                tag("address-full-policy", name) + &tag("max-size-messages", FULL_FROM)
            });
            let is_auto = is_main && it.has(AutoCreate);
            let attempts = tag(
                "max-delivery-attempts",
                scenario.choices(DeadLetters).between(1, 2),
            );
            let shared = [
                limit.unwrap_or_default(),
                when(it.has(Expiry), tag("expiry-address", it.part("expired"))),
                when(
                    it.has(DeadLetters),
                    tag("dead-letter-address", it.part("dead")) + &attempts,
                ),
                when(
                    it.has(Redistribution),
                    tag(
                        "redistribution-delay",
                        scenario.choices(Redistribution).pick(&[0, 100]),
                    ),
                ),
            ];
            let own = [
                shared.concat(),
                tag("auto-create-queues", is_auto) + &tag("auto-delete-queues", is_auto),
                // An address that is deleted forgets its duplicate ids.
                tag("auto-delete-addresses", is_auto && !it.has(DuplicateIds)),
                when(
                    is_auto,
                    tag("default-address-routing-type", "ANYCAST")
                        + &tag("default-queue-routing-type", "ANYCAST"),
                ),
                when(is_auto && it.has(Ring), tag("default-ring-size", RING)),
                when(
                    is_auto && it.has(LastValue),
                    tag("default-last-value-key", "item"),
                ),
                when(is_main && it.has(History), tag("history-enabled", true)),
            ];
            text += &setting(&format!("a{}.#", it.number), &own);
            text += &when(!is_main, setting(&it.part("bridged"), &shared));
        }
        text
    }

    /// The addresses for messages that leave a queue without a consumer.
    fn side_addresses(&self) -> String {
        [(Expiry, "expired"), (DeadLetters, "dead"), (Move, "moved")]
            .map(|(feature, part)| self.each(feature, |it| anycast(&it.part(part))))
            .concat()
    }

    fn main_parts(&self) -> String {
        let scenario = self.scenario;
        let configured = scenario
            .addresses
            .iter()
            .filter(|it| !it.has(AutoCreate))
            .map(|it| {
                let options = when(it.has(Ring), format!(" ring-size='{RING}'"))
                    + &when(it.has(LastValue), " last-value-key='item'");
                let filter = it.rejected.map(|colour| {
                    format!(r#"<filter string="colour IS NULL OR colour &lt;> '{colour}'"/>"#)
                });
                let first = tag(
                    &format!("queue name='{}'{options}", it.first_queue()),
                    filter.unwrap_or_default(),
                );
                let queues = when(!it.has(StreamOnly), first)
                    + &when(it.has(Topic), queue(&it.part("second")));
                address(&it.name(), it.is_topic(), &queues)
            });
        let wildcards = self.each(Wildcard, |it| {
            address(&it.wildcard(), true, &queue(&it.part("wild")))
        });
        let diverts = self.each(Divert, |it| {
            let next = &scenario.addresses[it.number + 1];
            let parts = [
                tag("address", it.name()) + &tag("forwarding-address", next.name()),
                tag(
                    "routing-type",
                    if next.is_topic() {
                        "MULTICAST"
                    } else {
                        "ANYCAST"
                    },
                ),
                when(
                    it.has(ExclusiveDivert),
                    format!(
                        r#"<exclusive>true</exclusive><filter string="colour = '{DIVERTED}'"/>"#
                    ),
                ),
            ];
            tag(
                &format!("divert name='{}'", it.part("divert")),
                parts.concat(),
            )
        });
        [
            tag(
                "addresses",
                String::from_iter(configured) + &wildcards + &self.side_addresses(),
            ),
            tag("diverts", diverts),
            self.outgoing_links(),
        ]
        .concat()
    }

    fn outgoing_links(&self) -> String {
        let remote = self.scenario.nodes_of(Site::Remote).start;
        let bridges = self.each(CoreBridge, |it| {
            let parts = [
                tag("queue-name", it.first_queue())
                    + &tag("forwarding-address", it.part("bridged")),
                tag("routing-type", "ANYCAST")
                    + &self.forwarding()
                    + &tag("pending-ack-timeout", 500),
                tag("retry-interval", self.retry_interval())
                    + &tag("user", "site")
                    + &tag("password", "secret"),
                tag("static-connectors", self.references(remote)),
            ];
            tag(
                &format!("bridge name='{}'", it.part("bridge")),
                parts.concat(),
            )
        });
        let pushed = self.each(AmqpBridge, |it| {
            let start = format!(
                "bridge-to-queue name='{0}' remote-address='{0}'",
                it.part("bridged")
            );
            tag(
                &start,
                format!(
                    "<include address-match='#' queue-match='{}'/>",
                    it.first_queue()
                ),
            )
        });
        let pushed = when(
            !pushed.is_empty(),
            self.connection(
                "bridge",
                remote,
                &tag("bridge name='out'", pushed + &self.link_properties()),
            ),
        );
        let connections = self.mirrors() + &pushed;
        tag("bridges", bridges)
            + &when(
                !connections.is_empty(),
                tag("broker-connections", connections),
            )
    }

    fn connection(&self, name: &str, to: usize, content: &str) -> String {
        let uris = Vec::from_iter(
            self.brokers_of(to)
                .map(|it| format!("tcp://{}", it.address())),
        );
        let (uri, retry) = (uris.join(",").replacen(',', "#", 1), self.retry_interval());
        tag(
            &format!(
                "amqp-connection name='{name}' uri='{uri}' user='site' password='secret' retry-interval='{retry}'"
            ),
            content,
        )
    }

    fn link_properties(&self) -> String {
        property("linkRecoveryInitialDelay", 100) + &property("linkRecoveryDelay", 400)
    }

    fn mirrors(&self) -> String {
        let (scenario, mut text) = (self.scenario, String::new());
        let options = format!(
            " sync='{}' address-filter='{}'",
            scenario.has(SyncMirror),
            scenario.mirror_filter
        );
        let mirror = tag(
            &format!("mirror{}", when(self.site == Site::Main, options)),
            property("compare-period", COMPARE_PERIOD),
        );
        for (source, target) in scenario.mirrors() {
            if source == self.broker.node {
                text += &self.connection("mirror", target, &mirror);
            } else if target == self.broker.node
                && self.site == Site::Standby
                && scenario.has(DualMirror)
            {
                text += &self.connection("back", source, &mirror);
            }
        }
        text
    }

    fn remote_parts(&self) -> String {
        let scenario = self.scenario;
        let index = scenario.nodes[self.broker.node].index;
        let queues = scenario
            .addresses
            .iter()
            .filter_map(Address::remote_queue)
            .map(|it| anycast(&it));
        let topics = self.each(AddressFederation, |it| {
            address(&it.name(), true, &queue(&it.part(&format!("far{index}"))))
        });
        tag(
            "addresses",
            String::from_iter(queues) + &topics + &self.side_addresses(),
        ) + &self.federation()
    }

    fn federation(&self) -> String {
        let scenario = self.scenario;
        let (upstream, over_core) = (
            scenario.nodes_of(scenario.upstream).start,
            scenario.has(CoreFederation),
        );
        let queues = self.each(QueueFederation, |it| {
            format!("<include address-match='#' queue-match='{}'/>", it.name())
        });
        let topics = self.each(AddressFederation, |it| {
            format!("<include address-match='{}'/>", it.name())
        });
        let (mut policies, mut references) = (String::new(), String::new());
        for (kind, includes) in [("queue", queues), ("address", topics)]
            .into_iter()
            .filter(|it| !it.1.is_empty())
        {
            policies += &tag(
                &format!("{}{kind}-policy name='{kind}'", when(!over_core, "local-")),
                includes,
            );
            references += &format!("<policy ref='{kind}'/>");
        }
        if policies.is_empty() {
            policies
        } else if over_core {
            let parts = [
                tag("circuit-breaker-timeout", 100),
                tag("retry-interval", self.retry_interval()),
                tag("static-connectors", self.references(upstream)),
                references,
            ];
            tag(
                "federations",
                tag(
                    "federation name='remote' user='site' password='secret'",
                    tag("upstream name='main'", parts.concat()) + &policies,
                ),
            )
        } else {
            let credits = property(
                "amqpCredits",
                scenario.choices(QueueFederation).pick(&[0, 3, 1_000]),
            );
            let parts = [
                policies,
                credits,
                property("queueReceiverIdleTimeout", 300),
                self.link_properties(),
            ];
            tag(
                "broker-connections",
                self.connection("main", upstream, &tag("federation", parts.concat())),
            )
        }
    }
}
