// SPDX-License-Identifier: Apache-2.0
//! What a Core bridge finds out about its target, and what it states there.

use bytes::Bytes;
use hind_core::codec::packet::address::{BindingQueryResponse, QueueDefaults, SupportedRouting};
use hind_core::codec::packet::connection::{Exception, NullResponse, code};
use hind_core::codec::packet::consumer::Receive;
use hind_core::codec::{self, Form, HeadBuilder, Packet, Value, channel, message_kind, text_body};
use hind_model::outgoing::{Caveat, Forward, Report};

use super::opening::consumes;
use super::{Bridge, CALL_TIMEOUT, SENDS, TARGET_PORT, core_bridge, reports};

const MANAGEMENT: i64 = SENDS + 1;

impl Bridge {
    /// A bridge that has been told this about its forwarding address, which is on `out`.
    fn queried(name: &str, is_hind: bool, multicast: Option<bool>, queue: Option<&str>) -> Self {
        let mut bridge = Self::dial(Forward {
            forwarding_address: Some(name.into()),
            ..core_bridge()
        });
        if is_hind {
            bridge.greet("b");
        }
        bridge.announce("b", TARGET_PORT, 1, true);
        bridge.accept_session();
        let packets = bridge.packets();
        assert!(matches!(packets.last(), Some(Packet::BindingQuery(it)) if it.address.0 == "out"));
        assert!(!consumes(&bridge.asked()));
        let defaults = QueueDefaults {
            purge_on_no_consumers: false,
            consumers_max: -1,
            exclusive: None,
            last_value: None,
            last_value_key: None,
            non_destructive: None,
            consumers_before_dispatch: None,
            delay_before_dispatch: None,
        };
        let routing = SupportedRouting {
            multicast: multicast == Some(true),
            anycast: multicast == Some(false),
        };
        let found = BindingQueryResponse {
            exists: multicast.is_some(),
            queues: queue.into_iter().map(Into::into).collect(),
            auto_create_queues: Form(Some(true)),
            auto_create_addresses: Form(Some(true)),
            defaults: Form(Some(Box::new(defaults))),
            routing: Form(Some(routing)),
        };
        bridge.target_sends(SENDS, &Packet::BindingQueryResponse(Box::new(found)));
        bridge
    }

    /// A bridge that has asked Artemis for the bindings of an anycast address without queues.
    fn asking_for_diverts() -> Self {
        let mut bridge = Self::queried("out", false, Some(false), None);
        bridge.accept_session();
        let packets = bridge.packets();
        let Some(Packet::Send(request)) = packets.last() else {
            panic!("expected a request: {packets:?}");
        };
        let resource = request.message.head.properties().get("_AMQ_ResourceName");
        assert!(matches!(resource, Some(Value::Text(it)) if it == *"address.out"));
        assert!(!consumes(&bridge.asked()));
        bridge
    }

    fn accept_reply_queue(&mut self) {
        for _ in 0..2 {
            self.target_sends(MANAGEMENT, &Packet::NullResponse(NullResponse::to(None)));
        }
    }

    fn management_replies(&mut self, json: &str) {
        let mut head = HeadBuilder {
            kind: message_kind::TEXT,
            ..HeadBuilder::default()
        };
        head.properties
            .push("_AMQ_OperationSucceeded", &Value::Boolean(true));
        let receive = Receive {
            message: codec::Message {
                body: text_body(Some(json)),
                head: head.finish(),
            },
            consumer_id: 0,
            delivery_count: 1,
        };
        self.target_sends(MANAGEMENT, &Packet::Receive(receive));
    }
}

#[test]
fn a_bridge_consumes_only_if_its_forwarding_address_would_keep_or_refuse_the_messages() {
    for (name, is_hind, multicast, queue, fault) in [
        ("out", false, Some(false), Some("out"), None),
        ("out", false, Some(true), None, None),
        ("out", true, Some(false), None, None),
        ("out::q", false, Some(true), Some("q"), None),
        ("out", true, None, None, Some("does not exist")),
        (
            "out::q",
            false,
            Some(true),
            Some("other"),
            Some("has no queue"),
        ),
    ] {
        let mut bridge = Bridge::queried(name, is_hind, multicast, queue);
        assert_eq!(
            consumes(&bridge.asked()),
            fault.is_none(),
            "{name} {queue:?}"
        );
        assert!(fault.is_none_or(|fault| bridge.reason().contains(fault)));
    }
}

#[test]
fn an_anycast_address_of_artemis_without_a_queue_needs_a_divert() {
    for (bindings, forwards) in [(r#"[["divert"]]"#, true), ("[[]]", false)] {
        let mut bridge = Bridge::asking_for_diverts();
        bridge.accept_reply_queue();
        bridge.management_replies(r#"["b"]"#);
        bridge.management_replies(bindings);
        let commands = bridge.asked();
        assert_eq!(consumes(&commands), forwards);
        assert!(!reports(&commands).contains(&Report::Caveat(Caveat::NoQueue)));
        assert!(forwards || bridge.reason().contains("has no queue"));
    }
}

#[test]
fn a_target_that_does_not_show_its_diverts_gets_the_messages_with_a_warning() {
    let mut refusing = Bridge::asking_for_diverts();
    for _ in 0..2 {
        let refusal = Exception::to(None, code::SECURITY_EXCEPTION, "AMQ229213");
        refusing.target_sends(MANAGEMENT, &Packet::Exception(refusal));
    }
    let mut silent = Bridge::asking_for_diverts();
    silent.accept_reply_queue();
    silent.passes(CALL_TIMEOUT);
    for mut bridge in [refusing, silent] {
        assert!(bridge.reports().contains(&Report::Caveat(Caveat::NoQueue)));
        bridge.deliver_small(2);
        assert_eq!(bridge.sent(), [1, 2]);
        assert!(bridge.is_open());
    }
}

#[test]
fn release_0_1_0_is_told_from_artemis_and_gets_one_message_at_a_time() {
    let artemis = "AMQ229010: Server and client versions incompatible";
    let hind = format!("{artemis}: the client speaks 1, spoken here are 122 to 136");
    for (refusal, is_hind, sent) in [(artemis, false, &[1, 2][..]), (&hind, true, &[1])] {
        let mut bridge = Bridge::dial(core_bridge());
        bridge.announce("b", TARGET_PORT, 1, true);
        let refusal = Exception::to(None, code::INCOMPATIBLE_CLIENT_SERVER_VERSIONS, refusal);
        bridge.target_sends(channel::SESSION, &Packet::Exception(refusal));
        bridge.accept_session();
        let caveat = Report::Caveat(Caveat::FirstRelease);
        assert_eq!(bridge.reports().contains(&caveat), is_hind);
        bridge.deliver_small(2);
        assert_eq!(bridge.sent(), sent);
    }
}

#[test]
fn the_client_id_and_the_size_of_large_messages_apply_at_artemis() {
    let forward = Forward {
        client_id: Some("branch".into()),
        min_large_message_size: 500,
        ..core_bridge()
    };
    let mut bridge = Bridge::dial(forward);
    bridge.announce("b", TARGET_PORT, 1, true);
    let Some(Packet::CreateSession(create)) = bridge.packets().pop() else {
        panic!("expected a session");
    };
    assert_eq!(create.client_id, Form(Some(Some("branch".to_owned()))));
    bridge.accept_session();
    // The size is that of the encoded message, which the target limits.
    for size in [100, 499] {
        bridge.deliver("q", Bytes::from(vec![7; size]));
    }
    let packets = bridge.packets();
    assert!(
        matches!(&packets[1..3], [Packet::Send(_), Packet::SendLarge(_)]),
        "{packets:?}"
    );
}
