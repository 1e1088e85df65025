// SPDX-License-Identifier: Apache-2.0
//! The limits on a client, and what happens when it exceeds them.

use hind_model::command::Command;
use hind_model::protocol::Connection as _;
use hind_mqtt::Options;

use crate::driver::{Driver, octets, packet};

fn with(key: &str, value: &str) -> Driver {
    Driver::with(Options::parse([(key, value)]).expect("a valid parameter"))
}

#[test]
fn mqtt_3_3_4_9_no_more_messages_are_unanswered_than_agreed() {
    for first in [0x32, 0x34] {
        let mut driver = with("receiveMaximum", "2").connect("<MQTT> 05 02 003c 00 <c>");
        for id in 1..=2 {
            driver.sends(first, &format!("<a> 000{id} 00"));
        }
        assert!(driver.is_open());
        driver.sends(first, "<a> 0003 00");
        assert_eq!(driver.violated(), octets("e0 01 93"));
    }
}

#[test]
fn mqtt_4_9_0_3_an_acknowledgement_frees_quota_for_another_message() {
    let mut driver = with("receiveMaximum", "1").connect("<MQTT> 05 02 003c 00 <c>");
    for id in 1..=9 {
        driver.sends(0x32, &format!("<a> 000{id} 00"));
        let ticket = driver.asked_send().ticket;
        driver.done(ticket);
    }
    // One of QoS 2 counts until PUBCOMP, unless PUBREC refuses it.
    driver.sends(0x34, "<$SYS/x> 0001 00");
    driver.sends(0x34, "<a> 0002 00");
    let ticket = driver.asked_send().ticket;
    driver.done(ticket);
    // A repeated message does not count twice.
    driver.sends(0x3c, "<a> 0002 00");
    let ticket = driver.asked_send().ticket;
    driver.done(ticket);
    assert!(driver.is_open());
    driver.sends(0x32, "<a> 0003 00");
    assert_eq!(driver.violated().last(), Some(&0x93));
}

#[test]
fn mqtt_3_1_1_has_no_receive_maximum() {
    let mut driver = with("receiveMaximum", "1").connect("<MQTT> 04 02 003c <c>");
    for id in 1..=9 {
        driver.sends(0x32, &format!("<a> 000{id}"));
    }
    assert!(driver.is_open());
}

#[test]
fn mqtt_3_2_2_6_limits_are_announced_unless_they_are_the_protocols_default() {
    let table = [
        ("receiveMaximum", "20", "21 0014", true),
        ("receiveMaximum", "-1", "21", false),
        ("topicAliasMaximum", "10", "22 000a", true),
        ("topicAliasMaximum", "0", "22", false),
        ("topicAliasMaximum", "-1", "22", false),
        ("maximumPacketSize", "2000000", "27 001e8480", true),
        ("maximumPacketSize", "-1", "27", false),
    ];
    for (key, value, property, announced) in table {
        let mut driver = with(key, value);
        driver.sends(0x10, "<MQTT> 05 02 003c 00 <c>");
        driver.accept_login();
        driver.attach(Default::default());
        let output = driver.output();
        let property = octets(property);
        let found = output[5..]
            .windows(property.len())
            .any(|window| window == property);
        assert_eq!(found, announced, "{key}={value}: {output:x?}");
    }
}

#[test]
fn mqtt_3_2_2_15_a_packet_larger_than_announced_is_refused_before_it_has_come() {
    let mut driver = with("maximumPacketSize", "100").connect("<MQTT> 05 02 003c 00 <c>");
    driver.sends(0x30, &format!("<a> 00 '{}'", "x".repeat(94)));
    assert!(driver.is_open());
    driver.writes(&[0x30, 99]);
    assert_eq!(driver.violated(), octets("e0 01 95"));
}

#[test]
fn mqtt_4_13_only_a_payload_may_be_larger_than_what_is_held_for_a_connection() {
    // Remaining Length 8,388,608; a topic; properties of 4,194,304 bytes, none of which has come.
    for (start, version) in [
        ("30 80808004 <a> 80808002", "<MQTT> 05 02 003c 00 <c>"),
        ("82 80808004", "<MQTT> 05 02 003c 00 <c>"),
        ("82 80808004", "<MQTT> 04 02 003c <c>"),
    ] {
        let mut driver = Driver::new().connect(version);
        driver.writes(&octets(start));
        assert!(!driver.is_open(), "{start}");
        let output = driver.output();
        let reason = version.contains(" 05 ").then_some(&0x97);
        assert_eq!(output.get(2), reason, "{start}: {output:x?}");
    }
    let mut driver = Driver::v5();
    driver.writes(&octets("30 80808004 <a> 00"));
    assert!(driver.is_open(), "as a payload it is taken");
}

#[test]
fn mqtt_3_3_2_8_to_10_aliases_are_kept_within_what_is_agreed() {
    let mut driver = with("topicAliasMaximum", "10").connect("<MQTT> 05 02 003c 00 <c>");
    driver.sends(0x30, "<a/b> 03 23000a 'x'");
    assert_eq!(&*driver.asked_send().message.address, "a.b");
    driver.sends(0x30, "<> 03 23000a 'x'");
    assert_eq!(&*driver.asked_send().message.address, "a.b");
    for (body, reason) in [
        ("<a> 03 23000b", 0x94),
        ("<a> 03 230000", 0x94),
        ("<> 03 230009", 0x82),
    ] {
        let mut driver = with("topicAliasMaximum", "10").connect("<MQTT> 05 02 003c 00 <c>");
        driver.sends(0x30, body);
        assert_eq!(driver.violated(), [0xe0, 1, reason], "{body}");
    }
}

#[test]
fn before_connack_packets_are_limited_and_pipelined_ones_wait() {
    let mut driver = Driver::new();
    driver.writes(&octets("10 ffff10"));
    assert_eq!(driver.violated(), [0_u8; 0]);
    let mut driver = Driver::new();
    driver.writes(
        &[
            packet(0x10, "<MQTT> 05 02 003c 00 <c>"),
            packet(0x30, "<a> 00"),
        ]
        .concat(),
    );
    assert!(driver.machine.paused());
    assert!(driver.asked().is_empty());
    driver.accept_login();
    driver.attach(Default::default());
    // The pipelined packets are processed now.
    assert!(matches!(driver.asked_one(), Command::Send(..)));
}

#[test]
fn reading_pauses_while_too_many_replies_are_pending() {
    let mut driver = Driver::v3_1_1();
    let mut tickets = Vec::new();
    let publish = packet(0x32, "<a> 0001");
    while !driver.machine.paused() {
        driver.writes(&publish);
        assert!(tickets.len() < 100_000);
        tickets.extend(
            driver
                .asked()
                .into_iter()
                .filter_map(|command| match command {
                    Command::Send(_, send) => send.ticket,
                    _ => None,
                }),
        );
    }
    driver.writes(&publish);
    assert!(driver.asked().is_empty());
    driver.done(Some(tickets[0]));
    assert_eq!(driver.asked().len(), 1);
}

#[test]
fn topics_of_full_length_and_of_a_thousand_levels_are_taken() {
    let mut driver = Driver::v3_1_1();
    let long = "x".repeat(65_535);
    let deep = "a/".repeat(1000);
    for topic in [&long, &deep] {
        driver.sends(0x30, &format!("<{topic}> 'x'"));
        assert_eq!(driver.asked_send().message.address.len(), topic.len());
        driver.sends(0x82, &format!("0001 <{topic}> 00"));
        assert_eq!(driver.asked_open().1.address.len(), topic.len());
    }
    assert!(driver.is_open());
}
