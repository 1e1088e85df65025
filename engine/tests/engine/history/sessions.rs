// SPDX-License-Identifier: Apache-2.0
//! Stream subscriptions of persistent MQTT sessions.

use hind_model::message::Qos::ExactlyOnce;

use super::*;
use crate::harness::client::{attach, published};

/// A broker with a producer 1, and four messages in the history of `t`.
fn with_four() -> Broker {
    let mut broker = Broker::start(with_history(Settings::default(), ON));
    broker.connect(1, "a");
    for _ in 0..4 {
        broker.publish(1, published("t", "m", ExactlyOnce));
    }
    broker
}

/// Client 2 reads `t` under this name. Returns the offset, the packet id and the DUP flag of each delivery.
fn subscribe(broker: &mut Broker, name: &str) -> Vec<(u64, u16, bool)> {
    let name = format!("t;x-stream-offset=first;x-stream-consumer={name}");
    broker.consume_with(2, 1, &name, None, |open| {
        *open = crate::harness::client::subscription(open.clone(), "c", &name, ExactlyOnce);
        open.subscription = Subscription::Named {
            queue: open.address.clone(),
            durable: true,
            shared: false,
        };
    });
    let sent = |it: Delivery| {
        let packet = it.packet.expect("a packet id");
        (offset_of(&it), packet.id.0, packet.again)
    };
    deliveries(broker).into_iter().map(sent).collect()
}

#[test]
fn mqtt_4_4_0_1_packets_in_flight_from_a_stream_are_sent_again_under_their_ids() {
    let mut broker = with_four();
    broker.attach(2, attach("c"));
    assert_eq!(subscribe(&mut broker, "c").len(), 4);
    broker.pubrec(2, 1);
    for is_crash in [false, true, true, false] {
        match is_crash {
            true => broker.crash_and_restart(),
            false => broker.lose(2),
        }
        broker.attach(2, attach("c"));
        assert_eq!(
            subscribe(&mut broker, "c"),
            [(1, 2, true), (2, 3, true), (3, 4, true)]
        );
    }
    broker.pubrec(2, 2);
    broker.crash_and_restart();
    broker.attach(2, attach("c"));
    assert_eq!(subscribe(&mut broker, "c"), [(2, 3, true), (3, 4, true)]);
}

#[test]
fn an_offset_ends_with_its_subscription_only_if_it_has_the_client_id() {
    for (name, first) in [("c", 0), ("billing", 1)] {
        for is_clean_start in [false, true] {
            let mut broker = with_four();
            broker.attach(2, attach("c"));
            subscribe(&mut broker, name);
            broker.pubrec(2, 1);
            if !is_clean_start {
                broker.session(
                    2,
                    ClientSessionCommand::Unsubscribe(ConsumerId(1), Ticket(1)),
                );
            }
            broker.lose(2);
            let clean = is_clean_start;
            broker.attach(
                2,
                Attach {
                    clean,
                    ..attach("c")
                },
            );
            let sent = subscribe(&mut broker, name)
                .into_iter()
                .map(|(offset, _, again)| (offset, again));
            assert_eq!(
                Vec::from_iter(sent),
                Vec::from_iter((first..4).map(|it| (it, false)))
            );
        }
    }
}
