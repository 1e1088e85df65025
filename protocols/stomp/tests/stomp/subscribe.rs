// SPDX-License-Identifier: Apache-2.0
//! SUBSCRIBE and UNSUBSCRIBE.

use hind_model::address::routing_type::RoutingType;
use hind_model::command::{
    Command, ConsumerCommand, ConsumerOpen, Credit, ResourceCommand, Subscription,
};
use hind_model::event::{Event, Refusal};
use hind_model::id::ConsumerId;
use hind_stomp::Options;

use crate::driver::{Driver, header, summary, text};

fn opened(headers: &str) -> ConsumerOpen {
    let mut driver = Driver::connected("1.2");
    driver.types(&format!("SUBSCRIBE\ndestination:q\nid:1\n{headers}\n^@"));
    driver.asked_open().1
}

fn refused(version: &str, frame: &str) -> String {
    let mut driver = Driver::connected(version);
    driver.types(frame);
    let error = driver.violated();
    summary(&error).replace("\\c", ":")
}

fn named(queue: &str) -> Subscription {
    Subscription::Named {
        queue: queue.into(),
        durable: true,
        shared: true,
    }
}

#[test]
fn artemis_defaults_of_a_subscription() {
    let open = opened("");
    assert_eq!(&*open.address, "q");
    assert_eq!(open.routing, None);
    assert_eq!(open.subscription, Subscription::Temporary);
    assert_eq!(open.selector, "");
    assert!(!open.no_local);
}

#[test]
fn artemis_headers_of_a_subscription() {
    let open = opened("selector:colour = 'red'\nsubscription-type:ANYCAST\nno-local:true\n");
    assert_eq!(open.selector, "colour = 'red'");
    assert_eq!(open.routing, Some(RoutingType::Anycast));
    assert!(open.no_local);
    assert!(opened("activemq.noLocal:true\n").no_local);
    assert!(!opened("no-local:false\n").no_local);
    assert_eq!(
        opened("subscription-type:MULTICAST\n").routing,
        Some(RoutingType::Multicast)
    );
}

#[test]
fn artemis_windows_in_bytes() {
    let credit = |headers: &str| opened(headers).credit;
    assert_eq!(credit("ack:client\n"), Credit::bytes(10_240));
    assert_eq!(credit("ack:client-individual\n"), Credit::bytes(10_240));
    assert_eq!(
        credit("ack:client\nconsumer-window-size:500\n"),
        Credit::bytes(500)
    );
    assert_eq!(
        credit("ack:client\nactivemq.prefetchSize:600\n"),
        Credit::bytes(600)
    );
    assert_eq!(
        credit("consumer-window-size:500\nactivemq.prefetchSize:600\n"),
        Credit::bytes(500)
    );
    assert_eq!(
        credit("ack:client\nconsumer-window-size:0\n"),
        Credit::messages(1)
    );
    let unlimited = Credit {
        messages: Credit::UNLIMITED,
        bytes: Credit::UNLIMITED,
    };
    assert_eq!(credit("ack:client\nconsumer-window-size:-1\n"), unlimited);
    assert_eq!(credit(""), Credit::bytes(256 * 1024));
    let options = Options::parse([("stompConsumerWindowSize", "77")]).expect("valid parameters");
    let mut driver = Driver::with(options).connect("accept-version:1.2\n");
    driver.types("SUBSCRIBE\ndestination:q\nid:1\nack:client\n\n^@");
    assert_eq!(driver.asked_open().1.credit, Credit::bytes(77));
}

#[test]
fn artemis_prefixes_of_a_subscription() {
    let options = Options::parse([("anycastPrefix", "/queue/"), ("multicastPrefix", "/topic/")])
        .expect("valid parameters");
    let mut driver = Driver::with(options).connect("accept-version:1.2\n");
    driver.types("SUBSCRIBE\ndestination:/queue/a\nid:1\n\n^@");
    let open = driver.asked_open().1;
    assert_eq!(
        (&*open.address, open.routing),
        ("a", Some(RoutingType::Anycast))
    );
    driver.types("SUBSCRIBE\ndestination:/topic/a\nid:2\nsubscription-type:ANYCAST\n\n^@");
    let open = driver.asked_open().1;
    assert_eq!(
        (&*open.address, open.routing),
        ("a", Some(RoutingType::Anycast))
    );
}

#[test]
fn artemis_durable_subscriptions_are_queues_of_client_id_and_name() {
    for headers in [
        "durable-subscription-name:n\n",
        "durable-subscriber-name:n\n",
        "activemq.subscriptionName:n\n",
        "durable-subscription-name:n\ndurable-subscriber-name:x\nactivemq.subscriptionName:y\n",
        "activemq.subscriptionName:y\ndurable-subscriber-name:n\n",
    ] {
        let mut driver = Driver::new().connect("accept-version:1.1\nhost:h\nclient-id:c\n");
        driver.types(&format!("SUBSCRIBE\ndestination:t\nid:1\n{headers}\n^@"));
        assert_eq!(
            driver.asked_open().1.subscription,
            named("c.n"),
            "{headers}"
        );
    }
    let message = refused(
        "1.1",
        "SUBSCRIBE\ndestination:t\nid:1\ndurable-subscription-name:n\n\n^@",
    );
    assert!(message.starts_with("AMQ339027: "), "{message}");
}

#[test]
fn stomp_1_2_subscribe_needs_a_destination() {
    for version in ["1.0", "1.1", "1.2"] {
        assert!(refused(version, "SUBSCRIBE\nid:1\n\n^@").starts_with("AMQ339015: "));
    }
}

#[test]
fn artemis_subscribe_without_id_gets_one_of_its_destination() {
    for version in ["1.0", "1.1", "1.2"] {
        let mut driver = Driver::connected(version);
        let consumer = driver.subscribed("destination:q\n");
        driver.deliver(consumer, text(1, "x"));
        assert_eq!(
            header(&driver.output(), "subscription"),
            Some("subscription/q")
        );
    }
}

#[test]
fn stomp_1_2_different_subscriptions_need_different_ids() {
    for second in ["destination:r\nid:1\n", "destination:q\nid:1\n"] {
        let mut driver = Driver::connected("1.2");
        driver.subscribed("destination:q\nid:1\n");
        driver.types(&format!("SUBSCRIBE\n{second}receipt:r\n\n^@"));
        let error = driver.violated();
        assert!(summary(&error).starts_with("AMQ339016"), "{error}");
        assert_eq!(header(&error, "receipt-id"), Some("r"));
    }
}

#[test]
fn stomp_1_2_an_id_is_free_again_after_unsubscribe() {
    let mut driver = Driver::connected("1.2");
    let first = driver.subscribed("destination:q\nid:1\n");
    driver.types("UNSUBSCRIBE\nid:1\n\n^@");
    assert_eq!(
        driver.asked_one(),
        Command::Consumer(first, ConsumerCommand::Close(None))
    );
    assert_ne!(driver.subscribed("destination:q\nid:1\n"), first);
}

#[test]
fn stomp_1_2_ack_is_auto_client_or_client_individual() {
    let mode = |ack: &str| opened(ack).credit;
    assert_ne!(mode("ack:auto\n"), mode("ack:client\n"));
    let rows = [
        ("", "auto"),
        ("ack:Auto\n", "auto"),
        ("ack:client_individual\n", "client-individual"),
        // A mode that is not known must not lose a message.
        ("ack:\n", "client"),
        ("ack:none\n", "client"),
    ];
    for (written, meant) in rows {
        assert_eq!(mode(written), mode(&format!("ack:{meant}\n")), "{written}");
    }
}

#[test]
fn stomp_1_2_a_subscription_that_cannot_be_created_is_an_error_and_closes() {
    let mut driver = Driver::connected("1.2");
    driver.types("SUBSCRIBE\ndestination:q\nid:1\nselector:!\nreceipt:s\n\n^@");
    let ticket = driver.asked_open().1.ticket;
    driver.refuse(Some(ticket), Refusal::InvalidSelector("!".to_owned()));
    let error = driver.closed_with_error();
    assert!(summary(&error).starts_with("AMQ339016\\c "), "{error}");
    assert_eq!(header(&error, "receipt-id"), Some("s"));
    for header in ["subscription-type:QUEUE", "consumer-window-size:big"] {
        refused(
            "1.2",
            &format!("SUBSCRIBE\ndestination:q\nid:1\n{header}\n\n^@"),
        );
    }
}

#[test]
fn artemis_the_receipt_of_subscribe_comes_before_the_first_message() {
    let mut driver = Driver::connected("1.2");
    driver.types("SUBSCRIBE\ndestination:q\nid:1\nreceipt:s\n\n^@");
    let (consumer, open) = driver.asked_open();
    assert_eq!(driver.output(), "");
    driver.done(Some(open.ticket));
    driver.deliver(consumer, text(1, "x"));
    let output = driver.output();
    assert!(
        output.starts_with("RECEIPT\nreceipt-id:s\n\n^@\nMESSAGE\n"),
        "{output}"
    );
}

#[test]
fn stomp_1_2_unsubscribe_by_id_ends_the_messages() {
    let mut driver = Driver::connected("1.2");
    let consumer = driver.subscribed("destination:q\nid:1\n");
    driver.types("UNSUBSCRIBE\nid:1\nreceipt:u\n\n^@");
    let Command::Consumer(closed, ConsumerCommand::Close(ticket)) = driver.asked_one() else {
        panic!("expected a close");
    };
    assert_eq!(closed, consumer);
    // What the engine had already on its way.
    driver.deliver(consumer, text(1, "late"));
    assert_eq!(driver.output(), "");
    assert!(driver.asked().is_empty());
    driver.done(ticket);
    assert_eq!(driver.output(), "RECEIPT\nreceipt-id:u\n\n^@\n");
}

#[test]
fn stomp_1_0_unsubscribe_by_destination() {
    for subscribe in ["destination:q\n", "destination:q\nid:7\n"] {
        let mut driver = Driver::connected("1.0");
        let consumer = driver.subscribed(subscribe);
        driver.types("UNSUBSCRIBE\ndestination:q\n\n^@");
        assert_eq!(
            driver.asked_one(),
            Command::Consumer(consumer, ConsumerCommand::Close(None))
        );
    }
}

#[test]
fn artemis_unsubscribe_by_durable_name_deletes_the_subscription() {
    for by in [
        "id:1\ndurable-subscription-name:n\n",
        "durable-subscriber-name:n\n",
    ] {
        let mut driver = Driver::new().connect("accept-version:1.1\nhost:h\nclient-id:c\n");
        let consumer = driver.subscribed("destination:t\nid:1\ndurable-subscription-name:n\n");
        driver.types(&format!("UNSUBSCRIBE\n{by}receipt:u\n\n^@"));
        let mut commands = driver.asked();
        let Some(Command::Resource(_, ResourceCommand::DeleteQueue { queue }, ticket)) =
            commands.pop()
        else {
            panic!("expected a deletion");
        };
        assert_eq!(&*queue, "c.n");
        assert_eq!(
            commands,
            [Command::Consumer(consumer, ConsumerCommand::Close(None))]
        );
        driver.done(Some(ticket));
        assert_eq!(driver.output(), "RECEIPT\nreceipt-id:u\n\n^@\n");
    }
}

#[test]
fn artemis_a_durable_subscription_of_an_earlier_connection_can_be_deleted() {
    for id in ["", "id:left\n"] {
        for (refusal, answer) in [
            (None, "RECEIPT"),
            (Some(Refusal::QueueMissing("c.n".into())), "RECEIPT"),
            (Some(Refusal::QueueInUse("c.n".into())), "ERROR"),
        ] {
            let mut driver = Driver::new().connect("accept-version:1.1\nhost:h\nclient-id:c\n");
            driver.types(&format!(
                "UNSUBSCRIBE\n{id}durable-subscription-name:n\nreceipt:u\n\n^@"
            ));
            let Command::Resource(_, ResourceCommand::DeleteQueue { queue }, ticket) =
                driver.asked_one()
            else {
                panic!("expected a deletion");
            };
            assert_eq!(&*queue, "c.n");
            match refusal {
                Some(refusal) => driver.refuse(Some(ticket), refusal),
                None => driver.done(Some(ticket)),
            }
            assert!(driver.output().starts_with(answer), "{id}{answer}");
        }
    }
}

#[test]
fn stomp_1_2_unsubscribe_must_name_an_open_subscription() {
    assert!(refused("1.0", "UNSUBSCRIBE\n\n^@").starts_with("AMQ339035: "));
    assert!(refused("1.1", "UNSUBSCRIBE\n\n^@").starts_with("AMQ339037: "));
    assert!(refused("1.2", "UNSUBSCRIBE\n\n^@").starts_with("AMQ339037: "));
    assert!(refused("1.2", "UNSUBSCRIBE\nid:9\n\n^@").starts_with("AMQ339017: "));
    assert!(refused("1.0", "UNSUBSCRIBE\ndestination:q\n\n^@").starts_with("AMQ339017: "));
    assert!(
        refused("1.1", "UNSUBSCRIBE\ndurable-subscription-name:n\n\n^@").starts_with("AMQ339027: ")
    );
}

#[test]
fn a_consumer_whose_queue_is_deleted_is_an_error_and_closes() {
    let mut driver = Driver::connected("1.2");
    driver.notify(Event::Detached(
        ConsumerId(9),
        Refusal::QueueMissing("q".into()),
    ));
    assert!(driver.is_open());
    let consumer = driver.subscribed("destination:q\nid:1\n");
    driver.notify(Event::Detached(consumer, Refusal::QueueMissing("q".into())));
    assert!(summary(&driver.closed_with_error()).starts_with("AMQ229017"));
}
