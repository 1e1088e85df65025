// SPDX-License-Identifier: Apache-2.0
//! The addresses, queues, diverts and address settings in a broker.xml.

use super::{AUDIT, File, tag, when};
use crate::simulator::feature::Feature::*;
use crate::simulator::settings::FULL_FROM;
use crate::simulator::swarm::message::COLOURS;
use crate::simulator::swarm::scenario::{Address, DIVERTED, HISTORY_AGE, RING, Site};

/// More than the engine tests one by one. Only the first two filters match a message.
const FILTERED_QUEUES: usize = 18;
const NOTIFICATIONS: &str = "activemq.notifications";

fn queue(name: &str) -> String {
    format!("<queue name='{name}'/>")
}

fn filter(text: &str) -> String {
    format!(r#"<filter string="{text}"/>"#)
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

fn setting(name: &str, parts: &[String]) -> String {
    tag(&format!("address-setting match='{name}'"), parts.concat())
}

/// A queue with the features of an address.
fn first_queue(it: &Address, name: &str, rejected: Option<&str>) -> String {
    let options = when(it.has(Ring), format!(" ring-size='{RING}'"))
        + &when(it.has(LastValue), " last-value-key='item'")
        + &when(it.has(Exclusive), " exclusive='true'");
    let filter =
        rejected.map(|colour| filter(&format!("colour IS NULL OR colour &lt;> '{colour}'")));
    tag(
        &format!("queue name='{name}'{options}"),
        filter.unwrap_or_default(),
    )
}

fn filtered_queue(it: &Address, number: usize) -> String {
    let colour = COLOURS[..2]
        .get(number)
        .map_or(number.to_string(), |it| (*it).to_owned());
    tag(
        &format!("queue name='{}{number}'", it.part("filtered")),
        filter(&format!("colour = '{colour}'")),
    )
}

fn divert(it: &Address, from: &str, to: &str, is_topic: bool, options: &str) -> String {
    let routing = tag(
        "routing-type",
        if is_topic { "MULTICAST" } else { "ANYCAST" },
    );
    tag(
        &format!("divert name='{}'", it.part("divert")),
        tag("address", from) + &tag("forwarding-address", to) + &routing + options,
    )
}

impl File<'_> {
    pub(super) fn address_settings(&self) -> String {
        let scenario = self.scenario;
        // Store-and-forward queues and the queues of mirrors then page too.
        let all_page = scenario.has(Paging) && scenario.choices(Paging).chance(50);
        let unlimited = tag("max-size-messages", -1);
        let of_audit = setting(
            NOTIFICATIONS,
            &[
                tag("expiry-delay", 200),
                tag("expiry-address", AUDIT[1]),
                unlimited.clone(),
            ],
        ) + &setting(AUDIT[1], &[unlimited]);
        [
            setting(
                "#",
                &[
                    tag("max-delivery-attempts", -1),
                    tag("page-size-bytes", 2_048 + 512 * scenario.revision),
                    when(all_page, tag("max-size-messages", FULL_FROM)),
                ],
            ),
            // A cluster bridge that counted its attempts would lose messages.
            setting("$.artemis.internal.#", &[tag("max-delivery-attempts", 1)]),
            when(scenario.has(Notifications), of_audit),
            scenario
                .addresses
                .iter()
                .map(|it| self.settings_of(it))
                .collect(),
        ]
        .concat()
    }

    fn settings_of(&self, it: &Address) -> String {
        let (scenario, is_main) = (self.scenario, self.site != Site::Remote);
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
        let shared = [
            limit.unwrap_or_default(),
            tag("disk-full-policy", scenario.disk_full_policy()),
            when(it.has(Expiry), tag("expiry-address", it.part("expired"))),
            when(
                it.has(DeadLetters),
                tag("dead-letter-address", it.part("dead"))
                    + &tag("max-delivery-attempts", scenario.attempts_max()),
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
            tag(
                "auto-create-queues",
                is_auto || is_main && it.has(SameName) && !it.has(Recreate),
            ) + &tag("auto-delete-queues", is_auto),
            tag("auto-delete-addresses", is_auto),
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
            when(
                is_auto && it.has(Exclusive),
                tag("default-exclusive-queue", true),
            ),
            when(is_main && it.has(History), tag("history-enabled", true)),
            when(
                is_main && it.has(Retention),
                tag("history-max-age", HISTORY_AGE),
            ),
        ];
        let of_bridge = ["bridged", "behind"].map(|part| setting(&it.part(part), &shared));
        setting(&format!("a{}.#", it.number), &own)
            + &when(!is_main && it.is_bridged(), of_bridge.concat())
    }

    /// The addresses for messages that have left another queue, and for notifications.
    fn side_addresses(&self) -> String {
        let audit = address(NOTIFICATIONS, true, &queue(AUDIT[0])) + &anycast(AUDIT[1]);
        [
            (Expiry, "expired"),
            (DeadLetters, "dead"),
            (Move, "moved"),
            (Workers, "done"),
        ]
        .map(|(feature, part)| self.each(feature, |it| anycast(&it.part(part))))
        .concat()
            + &when(self.scenario.has(Notifications), audit)
    }

    pub(super) fn main_addresses(&self) -> String {
        let all = &self.scenario.addresses;
        let configured = all.iter().filter(|it| !it.has(AutoCreate)).map(|it| {
            let filtered = (0..FILTERED_QUEUES)
                .filter(|_| it.has(ManyFilters))
                .map(|number| filtered_queue(it, number));
            let queues = when(
                !it.has(StreamOnly),
                first_queue(it, &it.first_queue(), it.rejected),
            ) + &when(it.has(Topic), queue(&it.part("second")))
                + &String::from_iter(filtered);
            address(&it.name(), it.is_topic(), &queues)
        });
        let wildcards = self.each(Wildcard, |it| {
            address(&it.wildcard(), true, &queue(&it.part("wild")))
        });
        let diverts = self.each(Divert, |it| {
            let next = &all[it.number + 1];
            let exclusive = tag("exclusive", true) + &filter(&format!("colour = '{DIVERTED}'"));
            divert(
                it,
                &it.name(),
                &next.name(),
                next.is_topic(),
                &when(it.has(ExclusiveDivert), exclusive),
            )
        });
        tag(
            "addresses",
            String::from_iter(configured) + &wildcards + &self.side_addresses(),
        ) + &tag("diverts", diverts)
    }

    pub(super) fn remote_addresses(&self) -> String {
        let index = self.scenario.nodes[self.broker.node].index;
        let mut addresses = self.each(AddressFederation, |it| {
            address(&it.name(), true, &queue(&it.part(&format!("far{index}"))))
                + &when(
                    it.has(Wildcard) && index == 0,
                    address(&it.wildcard(), true, &queue(&it.part("farwild"))),
                )
        });
        let mut diverts = String::new();
        for it in &self.scenario.addresses {
            let Some(name) = it.remote_queue() else {
                continue;
            };
            addresses += &address(&name, false, &first_queue(it, &name, it.rejected_remotely));
            if it.is_bridged() && it.has(RemoteDivert) {
                addresses += &anycast(&it.part("bridged"));
                diverts += &divert(
                    it,
                    &it.part("bridged"),
                    &name,
                    false,
                    &tag("exclusive", true),
                );
            }
        }
        tag("addresses", addresses + &self.side_addresses()) + &tag("diverts", diverts)
    }
}
