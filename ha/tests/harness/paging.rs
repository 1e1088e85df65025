// SPDX-License-Identifier: Apache-2.0
//! Addresses with small pages, and series of numbered messages.

use crate::harness::broker::*;

use hind_model::address::routing_type::RoutingType::{self, Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;

/// Three messages in memory, pages of about ten small ones, at most four of them read ahead.
pub(crate) fn small() -> AddressSettingsOverrides {
    AddressSettingsOverrides {
        max_size_messages: Some(Some(3)),
        page_size_bytes: Some(1_500),
        max_read_page_messages: Some(Some(4)),
        ..AddressSettingsOverrides::default()
    }
}

impl Broker {
    pub(crate) fn send_many(&mut self, client: u64, address: &str, numbers: std::ops::Range<u32>) {
        let routing = routing(address);
        for number in numbers {
            self.send(client, message(address, &format!("m{number}")), routing);
        }
    }

    /// Takes and acknowledges until nothing comes, and returns the bodies in order.
    pub(crate) fn drain(&mut self, client: u64, consumer: u64) -> Vec<String> {
        let mut bodies = Vec::new();
        loop {
            let told = self.told(client);
            let mine = format!("{consumer} ");
            let news: Vec<_> = told
                .iter()
                .filter_map(|it| it.strip_prefix(&mine))
                .collect();
            if news.is_empty() {
                return bodies;
            }
            for line in news {
                let mut words = line.split(' ');
                bodies.push(words.next().expect("a body").to_owned());
                let delivery = words.next().expect("a delivery").trim_start_matches('#');
                let delivery = delivery.parse().expect("a number");
                self.settle(client, consumer, delivery, Outcome::Accepted);
            }
        }
    }

    pub(crate) fn count(&self, queue: &str) -> u64 {
        let state = self.node.engine().state();
        state.message_count(state.queues.named(queue).expect("there").id())
    }
}

pub(crate) fn routing(address: &str) -> Option<RoutingType> {
    Some(if address.starts_with("news") {
        Multicast
    } else {
        Anycast
    })
}

pub(crate) fn bodies(numbers: std::ops::Range<u32>) -> Vec<String> {
    numbers.map(|number| format!("m{number}")).collect()
}
