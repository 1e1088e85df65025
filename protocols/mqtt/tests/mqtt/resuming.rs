// SPDX-License-Identifier: Apache-2.0
//! Resuming a stored session.

use hind_model::client_session::ClientSubscription;
use hind_model::command::{ClientSessionCommand, Command, ConsumerCommand, Settling, Subscription};
use hind_model::event::{Attached, Delivery, Event, Packet, Refusal};
use hind_model::id::{DeliveryId, PacketId};
use hind_model::message::Qos;

use crate::driver::{Driver, octets, published};

fn kept(filter: &str) -> ClientSubscription {
    ClientSubscription {
        filter: filter.into(),
        qos: Qos::AtLeastOnce,
        no_local: true,
        retain_as_published: true,
        retain_handling: 1,
        identifier: Some(7),
    }
}

/// A client that has resumed a session with this state.
fn resumed(attached: Attached) -> Driver {
    let mut driver = Driver::new();
    driver.sends(0x10, "<MQTT> 05 00 003c 05 11 0000003c <c>");
    driver.accept_login();
    driver.attach(attached);
    driver
}

#[test]
fn mqtt_3_8_4_a_subscription_of_a_persistent_session_is_stored_with_its_options() {
    let mut driver = resumed(Attached::default());
    driver.sends(0x82, "0001 02 0b07 <a/b> 1d");
    let (_, open) = driver.asked_open();
    assert_eq!(open.kept, Some(Box::new(kept("a/b"))));
    let queue = Subscription::Named {
        queue: "c.a.b".into(),
        durable: true,
        shared: false,
    };
    assert_eq!(open.subscription, queue);
}

#[test]
fn mqtt_4_1_0_1_stored_subscriptions_are_resumed() {
    let mut driver = resumed(Attached {
        present: true,
        subscriptions: vec![kept("a/b"), kept("$share/g/a/#")],
        received: vec![],
    });
    assert_eq!(driver.output()[2], 1);
    let opened: Vec<_> = driver
        .asked()
        .into_iter()
        .map(|command| match command {
            Command::Consumer(consumer, ConsumerCommand::Open(open)) => (consumer, open),
            other => panic!("{other:?}"),
        })
        .collect();
    let (consumer, first) = &opened[0];
    assert_eq!(&*first.address, "a.b");
    assert!(!first.retained && first.no_local);
    assert_eq!(first.kept, Some(Box::new(kept("a/b"))));
    assert_eq!(first.settling, Settling::ByPacket(Qos::AtLeastOnce));
    assert_eq!(&*opened[1].1.address, "a.#");
    // Resuming sends no SUBACK, and messages in flight are delivered again.
    driver.done(Some(first.ticket));
    driver.done(Some(opened[1].1.ticket));
    assert_eq!(driver.output(), [0_u8; 0]);
    driver.notify(Event::Deliver(Delivery {
        consumer: *consumer,
        delivery: DeliveryId(0),
        packet: Some(Packet {
            id: PacketId(5),
            qos: Qos::AtLeastOnce,
            again: true,
        }),
        message: published("x").into(),
        attempts: 0,
    }));
    assert_eq!(driver.output(), octets("3a 0b <a/b> 0005 02 0b07 'x'"));
    // Subscribing to the same filter replaces the resumed subscription.
    driver.sends(0x82, "0001 00 <a/b> 10");
    let Command::Consumer(again, ConsumerCommand::Reopen(open)) = driver.asked_one() else {
        panic!("expected the same consumer");
    };
    assert!(again == *consumer && !open.retained);
}

#[test]
fn mqtt_4_4_0_1_pubrel_is_sent_again_for_what_the_client_has() {
    let mut driver = resumed(Attached {
        present: true,
        subscriptions: vec![],
        received: vec![PacketId(3), PacketId(2)],
    });
    let output = driver.output();
    assert_eq!(output[0], 0x20);
    assert!(
        output.ends_with(&octets("62020003 62020002")),
        "{output:x?}"
    );
    driver.sends(0x70, "0003");
    assert!(matches!(
        driver.asked_client_session(),
        ClientSessionCommand::Complete(PacketId(3))
    ));
    driver.sends(0x50, "0002");
    assert_eq!(driver.output(), octets("62020002"));
}

#[test]
fn mqtt_4_3_3_what_the_client_may_have_is_released_even_if_it_is_too_long_for_it_now() {
    let mut driver = Driver::new().connect("<MQTT> 05 02 003c 05 27 00000014 <c>");
    let consumer = driver.subscribed("00 <a/b> 02");
    driver.asked();
    driver.notify(Event::Deliver(Delivery {
        consumer,
        delivery: DeliveryId(0),
        packet: Some(Packet {
            id: PacketId(5),
            qos: Qos::ExactlyOnce,
            again: true,
        }),
        message: published("longer than twenty bytes").into(),
        attempts: 0,
    }));
    assert_eq!(driver.output(), [0_u8; 0]);
    let ClientSessionCommand::Received(PacketId(5), ticket) = driver.asked_client_session() else {
        panic!("the client may have it");
    };
    driver.done(Some(ticket));
    assert_eq!(driver.output(), octets("62020005"));
    driver.sends(0x70, "0005");
    let completed = ClientSessionCommand::Complete(PacketId(5));
    assert_eq!(driver.asked_client_session(), completed);
}

#[test]
fn a_stored_subscription_that_is_refused_is_removed() {
    let mut driver = resumed(Attached {
        present: true,
        subscriptions: vec![kept("a/b")],
        received: vec![],
    });
    driver.output();
    let (_, open) = driver.asked_open();
    driver.refuse(Some(open.ticket), Refusal::AddressMissing("a.b".into()));
    driver.sends(0xa2, "0003 00 <a/b>");
    assert_eq!(driver.output(), octets("b0 04 0003 00 11"));
}

#[test]
fn mqtt_4_3_3_a_message_that_was_sent_in_an_earlier_connection_can_be_released() {
    let mut driver = resumed(Attached {
        present: true,
        ..Attached::default()
    });
    driver.output();
    driver.sends(0x62, "0009");
    let ClientSessionCommand::Release(PacketId(9), ticket) = driver.asked_client_session() else {
        panic!("expected a release");
    };
    driver.done(Some(ticket));
    assert_eq!(driver.output(), octets("70 02 0009"));
}
