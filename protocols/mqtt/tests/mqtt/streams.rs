// SPDX-License-Identifier: Apache-2.0
//! Subscriptions that read a history as a stream.

use hind_model::command::{ClientSessionCommand, Command, ConsumerCommand};
use hind_model::event::{Attached, Refusal};
use hind_model::id::ConsumerId;

use crate::driver::{Driver, octets};

/// The properties of a SUBSCRIBE that starts at the first message.
const FIRST: &str = "19 26 <x-stream-offset> <first>";
const PERSISTENT: &str = "<MQTT> 05 00 003c 05 11 0000003c <c>";

/// The engine completes all commands. Returns what they did to which consumer.
fn steps(driver: &mut Driver) -> Vec<String> {
    let mut all = Vec::new();
    while let Some(commands) = Some(driver.asked()).filter(|it| !it.is_empty()) {
        for command in commands {
            let (step, ConsumerId(id), ticket) = match command {
                Command::Consumer(id, ConsumerCommand::Open(open)) => ("open", id, open.ticket),
                Command::Consumer(id, ConsumerCommand::Reopen(open)) => ("reopen", id, open.ticket),
                Command::ClientSession(_, ClientSessionCommand::Unsubscribe(id, ticket)) => {
                    ("end", id, ticket)
                }
                other => panic!("{other:?}"),
            };
            all.push(format!("{step} {id}"));
            driver.done(Some(ticket));
        }
    }
    all
}

#[test]
fn options_are_user_properties_or_follow_the_topic() {
    for (mut driver, body, name) in [
        (
            Driver::v5(),
            &*format!("{FIRST} <a/b>"),
            "a.b;x-stream-offset=first",
        ),
        (
            Driver::v3_1_1(),
            "<a/b;x-stream-offset=timestamp=1.5>",
            "a.b;x-stream-offset=timestamp=1.500",
        ),
    ] {
        driver.sends(0x82, &format!("0001 {body} 01"));
        let (_, open) = driver.asked_open();
        assert_eq!((&*open.address, open.retained), (name, false));
    }
}

#[test]
fn a_persistent_session_resumes_its_stream_under_the_client_id() {
    let mut driver = Driver::new().connect(PERSISTENT);
    driver.sends(0x82, &format!("0001 {FIRST} <a/b> 01"));
    let (_, open) = driver.asked_open();
    assert_eq!(
        &*open.address,
        "a.b;x-stream-offset=first;x-stream-consumer=c"
    );
    let mut driver = Driver::new();
    driver.sends(0x10, PERSISTENT);
    driver.accept_login();
    driver.attach(Attached {
        present: true,
        subscriptions: vec![*open.kept.expect("it is stored")],
        received: Vec::new(),
    });
    let (_, resumed) = driver.asked_open();
    assert_eq!(resumed.address, open.address);
    driver.done(Some(resumed.ticket));
    driver.sends(0x82, &format!("0001 {FIRST} <a/b> 02"));
    assert_eq!(steps(&mut driver), ["reopen 1"]);
    driver.sends(0xa2, "0002 00 <a/b>");
    assert_eq!(steps(&mut driver), ["end 1"]);
}

#[test]
fn mqtt_3_8_4_3_a_subscription_with_other_options_replaces_that_of_its_topic() {
    let mut driver = Driver::v5();
    driver.subscribed("00 <a> 01");
    for (body, expected) in [
        (&*format!("{FIRST} <a>"), ["open 2", "end 1"]),
        ("00 <a;x-stream-offset=5>", ["end 2", "open 3"]),
        ("00 <a>", ["open 4", "end 3"]),
    ] {
        driver.sends(0x82, &format!("0001 {body} 01"));
        assert_eq!(steps(&mut driver), expected);
        assert_eq!(driver.output(), octets("90 04 0001 00 01"));
    }
}

#[test]
fn a_refused_stream_is_explained_and_leaves_the_earlier_subscription() {
    let mut driver = Driver::v5();
    driver.subscribed("00 <a> 01");
    driver.sends(0x82, &format!("0002 {FIRST} <a> 01"));
    let ((_, open), refusal) = (driver.asked_open(), Refusal::NoHistory("a".into()));
    driver.refuse(Some(open.ticket), refusal.clone());
    assert!(
        driver
            .output()
            .ends_with(&octets(&format!("1f <{refusal}> 8f")))
    );
    assert_eq!(steps(&mut driver), [""; 0]);
    driver.sends(0xa2, "0003 00 <a>");
    assert_eq!(steps(&mut driver), ["end 1"]);
}

#[test]
fn mqtt_3_1_2_29_invalid_options_get_only_a_code_if_the_client_wants_no_text() {
    for (body, code) in [
        (&*format!("{FIRST} <a/#>"), "a2"),
        (&*format!("{FIRST} <$share/g/a>"), "9e"),
        (&*format!("{FIRST} <a;x-stream-offset=1>"), "8f"),
        ("19 26 <x-stream-offset> <frist> <a>", "8f"),
        ("00 <a;x-stream-ofset=1>", "8f"),
    ] {
        let mut driver = Driver::new().connect("<MQTT> 05 02 003c 02 17 00 <c>");
        driver.sends(0x82, &format!("0001 {body} 01"));
        assert_eq!(steps(&mut driver), [""; 0]);
        assert_eq!(driver.output(), octets(&format!("90 04 0001 00 {code}")));
    }
}
