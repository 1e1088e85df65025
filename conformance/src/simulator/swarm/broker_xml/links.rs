// SPDX-License-Identifier: Apache-2.0
//! The bridges, mirrors and federations in a broker.xml.

use super::{COMPARE_PERIOD, File, optional, property, tag, when};
use crate::simulator::feature::Feature::*;
use crate::simulator::swarm::scenario::Site;

impl File<'_> {
    pub(super) fn outgoing_links(&self) -> String {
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
            tag(&start, include_queue(&it.first_queue()))
        });
        let pushed = when(
            !pushed.is_empty() && !self.scenario.has(PullBridge),
            self.connection(
                "bridge",
                remote,
                &tag("bridge name='out'", pushed + &self.link_properties()),
            ),
        );
        let connections = self.mirrors() + &pushed;
        tag("bridges", bridges)
            + &optional("broker-connections", &connections)
            + &when(
                self.scenario.has(TwoWayFederation),
                self.core_federation(remote),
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

    pub(super) fn incoming_links(&self) -> String {
        let scenario = self.scenario;
        let (upstream, index) = (
            scenario.nodes_of(scenario.serving).start,
            scenario.nodes[self.broker.node].index,
        );
        let pulled = self.each(AmqpBridge, |it| {
            tag(
                &format!(
                    "bridge-from-queue name='{0}' remote-address='{0}'",
                    it.first_queue()
                ),
                include_queue(&it.part("bridged")),
            )
        });
        let connections = [
            when(
                scenario.has(PullBridge) && index == 0 && !pulled.is_empty(),
                self.connection(
                    "bridge",
                    upstream,
                    &tag("bridge name='in'", pulled + &self.link_properties()),
                ),
            ),
            self.amqp_federation("main", upstream),
            when(
                scenario.is_mesh() && index == 1,
                self.amqp_federation("neighbour", self.broker.node - 1),
            ),
        ];
        optional("broker-connections", &connections.concat()) + &self.core_federation(upstream)
    }

    /// The federation policies, whose elements and names begin with `prefix`.
    fn policies(&self, prefix: &str) -> [(&'static str, String); 2] {
        let queues = self.each(QueueFederation, |it| include_queue(&it.name()));
        let topics = self.each(AddressFederation, |it| {
            format!("<include address-match='a{}.#'/>", it.number)
        });
        [("queue", "", queues), ("address", " max-hops='1'", topics)].map(
            |(kind, options, includes)| {
                (
                    kind,
                    optional(
                        &format!("{prefix}{kind}-policy name='{prefix}{kind}'{options}"),
                        &includes,
                    ),
                )
            },
        )
    }

    fn core_federation(&self, upstream: usize) -> String {
        let policies = self.policies("").into_iter().filter(|it| !it.1.is_empty());
        let (references, policies): (String, String) = policies
            .map(|(kind, text)| (format!("<policy ref='{kind}'/>"), text))
            .unzip();
        let parts = [
            tag("circuit-breaker-timeout", 100),
            tag("retry-interval", self.retry_interval()),
            tag("static-connectors", self.references(upstream)),
            references,
        ];
        let start = format!(
            "federation name='{}' user='site' password='secret'",
            if self.site == Site::Remote {
                "remote"
            } else {
                "main"
            }
        );
        when(
            self.scenario.has(CoreFederation) && !policies.is_empty(),
            tag(
                "federations",
                tag(
                    &start,
                    tag("upstream name='other'", parts.concat()) + &policies,
                ),
            ),
        )
    }

    fn amqp_federation(&self, name: &str, upstream: usize) -> String {
        let scenario = self.scenario;
        let policies = |prefix| self.policies(prefix).map(|it| it.1).concat();
        let parts = [
            policies("local-"),
            when(scenario.has(TwoWayFederation), policies("remote-")),
            property(
                "amqpCredits",
                scenario.choices(QueueFederation).pick(&[0, 3, 1_000]),
            ),
            property("queueReceiverIdleTimeout", 300),
            self.link_properties(),
        ];
        when(
            !scenario.has(CoreFederation) && !parts[0].is_empty(),
            self.connection(name, upstream, &tag("federation", parts.concat())),
        )
    }
}

fn include_queue(name: &str) -> String {
    format!("<include address-match='#' queue-match='{name}'/>")
}
