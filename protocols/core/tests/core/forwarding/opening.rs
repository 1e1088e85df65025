// SPDX-License-Identifier: Apache-2.0
//! What a bridge checks before it consumes, its time limits, and the notifications of a cluster bridge.

use std::time::Duration;

use bytes::Bytes;
use hind_core::codec::packet::connection::{Exception, NullResponse, Ping, code};
use hind_core::codec::packet::consumer::Receive;
use hind_core::codec::{self, Form, HeadBuilder, Packet, Since, Value, channel};
use hind_model::command::Command;
use hind_model::message::{Kind, Message};
use hind_model::outgoing::{Forward, Order, Report};

use super::{
    Bridge, CALL_TIMEOUT, NOTIFICATIONS, TARGET_PORT, cluster_bridge, core_bridge, ids, reports,
    topology,
};
use crate::driver::Driver;

pub(super) fn consumes(commands: &[Command]) -> bool {
    commands
        .iter()
        .any(|it| matches!(it, Command::Consumer(..)))
}

impl Bridge {
    /// A cluster bridge that has requested the target's queues. Also returns all that it has sent.
    fn subscribing(forward: Forward) -> (Self, Vec<Packet>) {
        let mut bridge = Self::dial(forward);
        bridge.announce("b", TARGET_PORT, 1, true);
        for _ in 0..2 {
            bridge.accept_session();
        }
        for _ in 0..2 {
            bridge.target_sends(NOTIFICATIONS, &Packet::NullResponse(NullResponse::to(None)));
        }
        assert!(!consumes(&bridge.asked()));
        let packets = bridge.packets();
        (bridge, packets)
    }

    fn notify_of(&mut self, property: &str, body_size: usize) {
        let mut head = HeadBuilder::default();
        head.properties.push(property, &Value::Boolean(true));
        let receive = Receive {
            message: codec::Message {
                body: vec![0; body_size].into(),
                head: head.finish(),
            },
            consumer_id: 0,
            delivery_count: 1,
        };
        self.target_sends(NOTIFICATIONS, &Packet::Receive(receive));
    }
}

#[test]
fn a_cluster_bridge_opens_no_session_at_another_node() {
    // Node b has left its address to node c, and is still in the topology.
    let mut artemis = Bridge::dial(cluster_bridge("b", ""));
    artemis.announce("c", TARGET_PORT, 2, false);
    artemis.announce("b", TARGET_PORT, 1, true);
    let mut hind = Bridge::dial(cluster_bridge("b", ""));
    hind.greet("c");
    hind.announce("b", TARGET_PORT, 1, true);
    for mut bridge in [artemis, hind] {
        assert_eq!(bridge.reason(), "the broker there is node c, not node b");
        assert_eq!(bridge.packets(), []);
    }
}

#[test]
fn a_broker_answers_the_greeting_with_its_node_id() {
    let greeting = |data: &str| {
        Packet::AddMetadata(codec::packet::session::AddMetadata {
            key: "hind-node-id".to_owned(),
            data: data.to_owned(),
        })
    };
    let mut target = Driver::new();
    target.sends_packet(channel::CONTROL, greeting(""));
    let [(channel::CONTROL, Packet::AddMetadata(answer))] = &target.output()[..] else {
        panic!("expected the greeting");
    };
    let mut bridge = Bridge::dial(core_bridge());
    bridge.target_sends(channel::CONTROL, &greeting(&answer.data));
    bridge.announce("b", TARGET_PORT, 1, true);
    bridge.accept_session();
    let established = Report::Established {
        node_id: Some(answer.data.as_str().into()),
        is_hind: true,
    };
    assert!(!answer.data.is_empty() && bridge.reports().contains(&established));
}

#[test]
fn an_older_broker_is_asked_for_a_session_of_its_own_version() {
    for (stated, asked) in [(Some(133), 133), (Some(140), 136), (None, 130)] {
        let mut bridge = Bridge::dial(core_bridge());
        let mut update = topology("b", TARGET_PORT, 1, true);
        update.server_version = Form(stated);
        bridge.target_sends(channel::CONTROL, &Packet::ClusterTopology(Box::new(update)));
        assert!(
            matches!(&bridge.packets()[..], [.., Packet::CreateSession(it)] if it.version == asked)
        );
    }
}

#[test]
fn a_refused_login_is_reported_and_ends_the_attempt() {
    let mut bridge = Bridge::dial(core_bridge());
    bridge.announce("b", TARGET_PORT, 1, true);
    let refusal = Exception::to(None, code::SECURITY_EXCEPTION, "AMQ229031");
    bridge.target_sends(channel::SESSION, &Packet::Exception(refusal));
    assert_eq!(
        bridge.reports().last(),
        Some(&Report::LoginRefused("AMQ229031".to_owned()))
    );
    assert!(bridge.reason().ends_with("AMQ229031"));
}

#[test]
fn a_missing_reply_a_silent_target_and_an_oversized_frame_end_the_attempt() {
    let mut bridge = Bridge::dial(core_bridge());
    bridge.passes(CALL_TIMEOUT);
    assert!(bridge.reason().contains("call timeout"));

    let mut bridge = Bridge::established(core_bridge(), false);
    let ping = Packet::Ping(Ping {
        connection_ttl: 60_000,
    });
    bridge.deliver_small(1);
    for _ in 0..4 {
        bridge.passes(Duration::from_secs(30));
        assert_eq!(
            bridge.packets().last(),
            Some(&ping),
            "a send has no time limit"
        );
        bridge.target_sends(channel::CONTROL, &ping);
    }
    bridge.passes(Duration::from_secs(60));
    assert!(bridge.reason().contains("connection TTL"));

    let mut bridge = Bridge::established(core_bridge(), false);
    bridge.writes(&(17_i32 << 20).to_be_bytes());
    assert!(bridge.reason().contains("exceeds the limit"));
}

#[test]
fn a_node_that_does_not_list_its_queues_gets_no_messages() {
    let (mut bridge, _) = Bridge::subscribing(cluster_bridge("b", ""));
    bridge.target_sends(
        NOTIFICATIONS,
        &Packet::NullResponse(NullResponse::to(Some(1))),
    );
    bridge.passes(CALL_TIMEOUT);
    assert!(bridge.reason().contains("Hind 0.1.0"));
    assert_eq!(bridge.asked(), []);
}

#[test]
fn the_address_list_becomes_part_of_the_notification_filter() {
    let (_, packets) = Bridge::subscribing(cluster_bridge("b", "eu,it's,!eu.local"));
    let filter = packets.iter().find_map(|packet| match packet {
        Packet::CreateQueue(create) => create.filter.clone(),
        _ => None,
    });
    let expected = "AND ((((_AMQ_Address LIKE 'eu%') OR (_AMQ_Address LIKE 'it''s%')) AND ((_AMQ_Address NOT LIKE 'eu.local%') AND ";
    assert!(
        filter.as_ref().is_some_and(|it| it.0.contains(expected)),
        "{filter:?}"
    );
}

#[test]
fn notifications_begin_at_the_reset_and_flow_while_sends_wait_for_credit() {
    let (mut bridge, _) = Bridge::subscribing(Forward {
        producer_window: Some(1_000),
        ..cluster_bridge("b", "")
    });
    let request = || Order::Send(Message::new("manage".into(), Kind::Text, Bytes::new()).into());
    bridge.order(request());
    bridge.notify_of("early", 0);
    assert_eq!((bridge.asked(), bridge.packets()), (vec![], vec![]));
    bridge.notify_of("_AMQ_RESET_QUEUE_DATA", 0);
    let commands = bridge.asked();
    assert!(consumes(&commands));
    assert!(matches!(
        reports(&commands)[..],
        [
            Report::Established { is_hind: false, .. },
            Report::Notification(_)
        ]
    ));
    bridge.deliver_small(2);
    assert_eq!(
        bridge.sent(),
        [0, 1],
        "the request, and the message that overdraws the credit"
    );

    (0..6).for_each(|_| bridge.notify_of("later", 100_000));
    bridge.order(request());
    assert_eq!(bridge.reports().len(), 6);
    let packets = bridge.packets();
    assert!(matches!(&packets[0], Packet::ConsumerCredits(it) if it.credits > 600_000));
    assert!(matches!(&packets[1], Packet::Send(it) if it.correlation == Since::<130, _>(Some(0))));
    assert_eq!(ids(&packets), [0]);
}
