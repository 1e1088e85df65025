// SPDX-License-Identifier: Apache-2.0
//! The queue that a link consumes from at the other broker.

use hind_model::message::properties::HOPS;
use hind_model::site::{CoreStream, Link, Scope};

use super::stamp::PATH;
use crate::codec::packet::queue::{CreateQueue, QueueDetails, QueueOptions};
use crate::codec::{Form, Packet};

const MULTICAST: i8 = 0;

/// A federated queue has the same name there. For an address it is a subscription, named as by Artemis.
pub(super) fn name(link: &Link, stream: &CoreStream) -> String {
    match (link.policy.scope, &link.local.queue) {
        (Scope::Queue, Some(queue)) => queue.to_string(),
        _ => {
            let (federation, upstream) = (&stream.federation, &stream.name);
            let address = &link.local.address;
            format!("federated.{federation}.{upstream}.{address}.multicast")
        }
    }
}

/// The request for the subscription of a federated address.
pub(super) fn create(link: &Link, stream: &CoreStream, own_node: &str) -> Packet {
    let auto_delete = link.policy.auto_delete;
    let number = |it: u128| i64::try_from(it).unwrap_or(i64::MAX);
    let options = QueueOptions {
        auto_delete: Some(auto_delete.is_some()),
        auto_delete_delay: auto_delete.map(|it| number(it.delay.as_millis())),
        auto_delete_message_count: auto_delete
            .map(|it| it.message_count.map_or(-1, |it| number(it.into()))),
        ..QueueOptions::default()
    };
    Packet::CreateQueue(Box::new(CreateQueue {
        address: (*link.local.address).into(),
        name: name(link, stream).as_str().into(),
        filter: Some(filter(link.policy.max_hops, own_node).as_str().into()),
        durable: true,
        temporary: false,
        requires_response: true,
        details: Form(Some(Box::new(QueueDetails {
            auto_created: false,
            routing_type: MULTICAST,
            consumers_max: -1,
            purge_on_no_consumers: false,
            options,
        }))),
    }))
}

/// Admits the messages that have made fewer than `max_hops` hops, and have not been at this node.
fn filter(max_hops: Option<u32>, own_node: &str) -> String {
    let node = own_node.replace('\'', "''");
    let is_new = || format!("{PATH} IS NULL OR {PATH} NOT LIKE '%{node}%'");
    match max_hops {
        // A message that has been here has made a hop.
        Some(hops @ 0..=1) => format!("{HOPS} IS NULL OR {HOPS}<{hops}"),
        Some(hops) => format!("({HOPS} IS NULL OR {HOPS}<{hops}) AND ({})", is_new()),
        None => is_new(),
    }
}
