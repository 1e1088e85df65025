// SPDX-License-Identifier: Apache-2.0
//! Messages from store-and-forward queues, as a cluster bridge sends them on.

use bytes::Buf;
use hind_core::codec::{Head, Value};
use hind_core::forwarded::{Encoded, Encoder};
use hind_model::event::Delivery;
use hind_model::ha::NodeId;
use hind_model::id::{ConsumerId, DeliveryId, DownloadId, MessageId};
use hind_model::message::properties::{BRIDGE_DUPLICATE_ID, ROUTE_TO};
use hind_model::outgoing::{ClusterLink, Forward};
use hind_model::protocol::Outbound;
use hind_model::settings::DivertRouting;
use hind_model::time::{Instant, Now};

use super::{NOW, block, core_message, sample, utf16};

const QUEUE: &str = "$.artemis.internal.sf.cluster.node";
const NODE: [u8; 16] = [3; 16];
const QUEUE_IDS: [u8; 8] = 42_u64.to_be_bytes();

/// A message that waits on [`QUEUE`] and was renumbered by the import, and its id in Artemis.
fn waiting() -> (Delivery, u64) {
    let mut sample = sample("2.44 core text");
    let count = sample.stored().message.properties.iter().count() as u32;
    let mut message = core_message(&sample).to_vec();
    let fields = sample
        .record
        .slice(..sample.record.len() - message.len() - 4);
    let head = message.as_slice().get_u32() as usize - 9;
    let address = (&message[head + 9..]).get_u32() as usize;
    // After the id, the address, the user id, the fixed fields and the flag before the properties.
    let at = head + 8 + 5 + address + 17 + 19 + 1;
    message[at..at + 4].copy_from_slice(&(count + 1).to_be_bytes());
    let name = block(&utf16(&format!("{ROUTE_TO}{QUEUE}")));
    message.extend([name, vec![4], block(&QUEUE_IDS)].concat());
    sample.record = [&fields[..], &block(&message)].concat().into();
    let (mut message, _) = sample.imported();
    message.id = MessageId(1 << 40);
    let delivery = Delivery {
        consumer: ConsumerId(0),
        delivery: DeliveryId(0),
        packet: None,
        message: message.into(),
        attempts: 0,
    };
    (delivery, sample.id)
}

fn encoder() -> Encoder {
    let forward = Forward {
        name: "bridge".into(),
        node_id: NodeId(NODE),
        client_id: None,
        queue: QUEUE.into(),
        filter: String::new(),
        forwarding_address: None,
        routing: DivertRouting::Pass,
        headers: Vec::new(),
        duplicate_detection: true,
        in_flight_max: 1,
        confirmation_window: 1,
        producer_window: None,
        min_large_message_size: 1 << 20,
        cluster: Some(ClusterLink {
            target: "node".into(),
            address: "".into(),
            max_hops: 1,
            management_address: "activemq.management".into(),
            notification_address: "activemq.notifications".into(),
            internal_prefix: "$.artemis.internal.".into(),
        }),
    };
    Encoder::new(&forward, false, None)
}

const fn now() -> Now {
    Now {
        monotonic: Instant::from_nanos(0),
        wall: NOW,
    }
}

fn head(encoded: Encoded) -> Head {
    match encoded {
        Encoded::Whole(message) => message.head,
        Encoded::Large(_) => panic!("the message is small"),
    }
}

#[test]
fn a_waiting_message_goes_to_its_queues_with_the_duplicate_id_that_artemis_sent() {
    let ((delivery, id), mut out) = (waiting(), Outbound::default());
    let head = head(encoder().encode(&delivery, DownloadId(1), now(), &mut out));
    let properties = head.properties();
    let id = [&NODE[..], &id.to_be_bytes()].concat();
    assert_eq!(properties.get(BRIDGE_DUPLICATE_ID), Some(Value::Bytes(&id)));
    assert_eq!(properties.get(ROUTE_TO), Some(Value::Bytes(&QUEUE_IDS)));
    let names = properties.iter().map(|(name, _)| name.to_text_lossy());
    assert_eq!(names.filter(|name| name.starts_with(ROUTE_TO)).count(), 1);
}

#[test]
fn a_scale_down_does_not_use_that_id_because_the_target_may_have_had_another_copy() {
    let ((delivery, id), mut out) = (waiting(), Outbound::default());
    let route = [(ROUTE_TO, &QUEUE_IDS[..])];
    let head = head(encoder().encode_routed(&delivery, &route, DownloadId(1), now(), &mut out));
    let Some(Value::Bytes(sent)) = head.properties().get(BRIDGE_DUPLICATE_ID) else {
        panic!("no duplicate id");
    };
    assert_ne!(sent, [&NODE[..], &id.to_be_bytes()].concat());
}
