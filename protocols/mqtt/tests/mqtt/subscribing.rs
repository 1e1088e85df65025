// SPDX-License-Identifier: Apache-2.0
//! SUBSCRIBE and UNSUBSCRIBE.

use hind_model::command::{ClientSessionCommand, Command, ConsumerCommand, Settling, Subscription};
use hind_model::event::Refusal;
use hind_model::message::Qos;
use hind_model::security::permissions::Permission;

use crate::driver::{Driver, octets};

fn forbidden() -> Refusal {
    Refusal::NotAuthorized {
        user: "u".into(),
        permission: Permission::Consume,
        address: "a".into(),
        queue: None,
    }
}

#[test]
fn mqtt_3_8_4_1_a_subscription_is_granted_when_it_is_made() {
    for (mut driver, properties, suback) in [
        (Driver::v5(), "00", "90 04 04d2 00 01"),
        (Driver::v3_1_1(), "", "90 03 04d2 01"),
        (Driver::v3_1(), "", "90 03 04d2 01"),
    ] {
        driver.sends(0x82, &format!("04d2 {properties} <a/+/b> 01"));
        let (_, open) = driver.asked_open();
        assert_eq!(&*open.address, "a.*.b");
        assert_eq!(open.settling, Settling::ByPacket(Qos::AtLeastOnce));
        assert!(open.retained && !open.no_local && open.kept.is_none());
        let queue = Subscription::Named {
            queue: "c.a.*.b".into(),
            durable: false,
            shared: false,
        };
        assert_eq!(open.subscription, queue);
        assert_eq!(driver.output(), [0_u8; 0]);
        driver.done(Some(open.ticket));
        assert_eq!(driver.output(), octets(suback));
    }
}

#[test]
fn mqtt_3_8_4_5_several_filters_are_answered_together_and_in_order() {
    let mut driver = Driver::v5();
    driver.sends(0x82, "0001 00 <a> 00 <b> 01 <c> 02 <$sys/mqtt/sessions> 00");
    let tickets: Vec<_> = driver
        .asked()
        .into_iter()
        .map(|command| match command {
            Command::Consumer(_, ConsumerCommand::Open(open)) => open.ticket,
            other => panic!("{other:?}"),
        })
        .collect();
    driver.done(Some(tickets[0]));
    driver.refuse(Some(tickets[1]), forbidden());
    assert_eq!(driver.output(), [0_u8; 0]);
    driver.done(Some(tickets[2]));
    assert_eq!(driver.output(), octets("90 07 0001 00 00 87 02 87"));
}

#[test]
fn mqtt_3_9_3_2_a_refused_subscription_gets_the_code_of_its_version() {
    for (mut driver, properties, suback) in [
        (Driver::v5(), "00", "90 04 0001 00 87"),
        (Driver::v3_1_1(), "", "90 03 0001 80"),
        (Driver::v3_1(), "", "90 03 0001 00"),
    ] {
        driver.sends(0x82, &format!("0001 {properties} <a> 01"));
        let (_, open) = driver.asked_open();
        driver.refuse(Some(open.ticket), forbidden());
        assert_eq!(driver.output(), octets(suback));
        // There is nothing to unsubscribe from.
        driver.sends(0xa2, &format!("0002 {properties} <a>"));
        assert!(driver.asked().is_empty());
    }
}

#[test]
fn mqtt_3_8_3_1_options_are_obeyed() {
    let table = [
        ("04", true, true),
        ("08", false, true),
        ("10", false, true),
        ("20", false, false),
        ("2e", true, false),
    ];
    for (options, no_local, retained) in table {
        let mut driver = Driver::v5();
        driver.sends(0x82, &format!("0001 00 <a> {options}"));
        let (_, open) = driver.asked_open();
        assert_eq!(
            (open.no_local, open.retained),
            (no_local, retained),
            "{options}"
        );
    }
    let mut driver = Driver::v5();
    driver.sends(0x82, "0001 00 <a> 00");
    assert_eq!(driver.asked_open().1.settling, Settling::BySending);
}

#[test]
fn mqtt_3_8_4_3_a_second_subscription_replaces_the_first() {
    for (options, retained) in [("01", true), ("11", false), ("21", false)] {
        let mut driver = Driver::v5();
        let consumer = driver.subscribed("00 <a> 00");
        driver.sends(0x82, &format!("0002 00 <a> {options}"));
        let Command::Consumer(again, ConsumerCommand::Reopen(open)) = driver.asked_one() else {
            panic!("expected the same consumer");
        };
        assert_eq!((again, open.retained), (consumer, retained));
        assert_eq!(open.settling, Settling::ByPacket(Qos::AtLeastOnce));
        driver.done(Some(open.ticket));
        assert_eq!(driver.output(), octets("90 04 0002 00 01"));
    }
}

#[test]
fn mqtt_4_8_2_a_shared_subscription_has_the_queue_of_its_group_and_no_retained_messages() {
    for mut driver in [Driver::v5(), Driver::v3_1_1()] {
        let body = if format!("{driver:?}").contains("version: V5") {
            "0001 00"
        } else {
            "0001"
        };
        driver.sends(0x82, &format!("{body} <$share/grp/nm/s> 01"));
        let (_, open) = driver.asked_open();
        assert_eq!(&*open.address, "nm.s");
        assert!(!open.retained);
        let queue = Subscription::Named {
            queue: "grp.nm.s".into(),
            durable: false,
            shared: true,
        };
        assert_eq!(open.subscription, queue);
    }
}

#[test]
fn mqtt_4_7_2_1_a_leading_wildcard_does_not_match_dollar_topics() {
    for (filter, selector) in [
        ("#", "AMQAddress NOT LIKE '$%'"),
        ("+/a", "AMQAddress NOT LIKE '$%'"),
        ("$share/g/#", "AMQAddress NOT LIKE '$%'"),
        ("$SYS/#", ""),
        ("a/#", ""),
    ] {
        let mut driver = Driver::v5();
        driver.sends(0x82, &format!("0001 00 <{filter}> 00"));
        assert_eq!(driver.asked_open().1.selector, selector);
    }
}

#[test]
fn mqtt_3_8_3_an_invalid_subscribe_is_malformed() {
    let table = [
        ("0001 00 <a> 03", 0x81),
        ("0001 00 <a> 30", 0x82),
        ("0001 00 <a> 40", 0x81),
        ("0001 00 <$share/g/a> 04", 0x82),
        ("0001 00 <$share/g> 00", 0x81),
        ("0001 00 <> 00", 0x81),
        ("0001 00 <ab/+e> 00", 0x81),
        ("0001 00 <a> 00 <> 00", 0x81),
        ("0001 00", 0x82),
        ("0001 00 <a>", 0x81),
        ("0000 00 <a> 00", 0x82),
        ("0001 02 0b00 <a> 00", 0x82),
        ("0001 03 0b8000 <a> 00", 0x81),
    ];
    for (body, reason) in table {
        let mut driver = Driver::v5();
        driver.sends(0x82, body);
        assert_eq!(driver.violated(), [0xe0, 1, reason], "{body}");
    }
    for options in ["03", "83"] {
        let mut driver = Driver::v3_1_1();
        driver.sends(0x82, &format!("0001 <a> {options}"));
        assert_eq!(driver.violated(), [0_u8; 0]);
    }
}

#[test]
fn mqtt_3_10_4_4_an_unsubscription_is_answered_for_each_filter() {
    let mut driver = Driver::v5();
    let consumer = driver.subscribed("00 <a> 01");
    driver.sends(0xa2, "0002 00 <a> <b>");
    let ClientSessionCommand::Unsubscribe(closed, ticket) = driver.asked_client_session() else {
        panic!("expected an unsubscription");
    };
    assert_eq!(closed, consumer);
    assert_eq!(driver.output(), [0_u8; 0]);
    driver.done(Some(ticket));
    assert_eq!(driver.output(), octets("b0 05 0002 00 00 11"));
    driver.sends(0xa2, "0003 00 <a>");
    assert_eq!(driver.output(), octets("b0 04 0003 00 11"));
    let mut driver = Driver::v3_1_1();
    driver.sends(0xa2, "0003 <a>");
    assert_eq!(driver.output(), octets("b0 02 0003"));
}

#[test]
fn mqtt_3_10_4_3_deliveries_in_flight_arrive_after_an_unsubscribe() {
    let mut driver = Driver::v5();
    let consumer = driver.subscribed("00 <a/b> 01");
    driver.sends(0xa2, "0002 00 <a/b>");
    let ClientSessionCommand::Unsubscribe(_, ticket) = driver.asked_client_session() else {
        panic!("expected an unsubscription");
    };
    driver.deliver_with(consumer, 9, Qos::AtLeastOnce, crate::driver::published("x"));
    driver.done(Some(ticket));
    assert_eq!(
        driver.output(),
        octets("32 09 <a/b> 0009 00 'x' b0 04 0002 00 00")
    );
    // Subscribed again, it is a new one.
    driver.sends(0x82, "0003 00 <a/b> 11");
    let (again, open) = driver.asked_open();
    assert!(again != consumer && open.retained);
}

#[test]
fn mqtt_3_10_3_an_invalid_unsubscribe_is_malformed() {
    for (body, reason) in [
        ("0001 00", 0x82),
        ("0001 00 <>", 0x81),
        ("0001 00 <a#>", 0x81),
        ("0000 00 <a>", 0x82),
        ("0001 02 0b01 <a>", 0x82),
    ] {
        let mut driver = Driver::v5();
        driver.sends(0xa2, body);
        assert_eq!(driver.violated(), [0xe0, 1, reason], "{body}");
    }
}

#[test]
fn a_subscription_whose_queue_is_deleted_ends_the_connection() {
    let mut driver = Driver::v5();
    let consumer = driver.subscribed("00 <a> 00");
    driver.notify(hind_model::event::Event::Detached(
        consumer,
        Refusal::QueueMissing("c.a".into()),
    ));
    assert_eq!(driver.closed_with_error()[2], 0x98);
}
