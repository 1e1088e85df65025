// SPDX-License-Identifier: Apache-2.0
//! Heart-beats and the time to live.

use std::time::Duration;

use hind_model::event::{Block, Event};
use hind_model::protocol::Connection as _;
use hind_stomp::Options;

use crate::driver::{Driver, header, summary};

const MS: fn(u64) -> Duration = Duration::from_millis;

fn agreed(options: Options, version: &str, requested: &str) -> (Driver, Option<String>) {
    let mut driver = Driver::with(options);
    driver.types(&format!(
        "CONNECT\naccept-version:{version}\nhost:h\n{requested}\n^@"
    ));
    driver.accept_login();
    let announced = header(&driver.output(), "heart-beat").map(str::to_owned);
    (driver, announced)
}

fn announced(requested: &str) -> Option<String> {
    agreed(Options::default(), "1.2", requested).1
}

#[test]
fn stomp_1_2_a_missing_heart_beat_header_means_none_in_either_direction() {
    let (mut driver, announced) = agreed(Options::default(), "1.2", "");
    assert_eq!(announced, None);
    driver.passes(MS(59_999));
    assert!(driver.is_open());
    assert_eq!(driver.output(), "");
}

#[test]
fn artemis_connected_announces_the_heart_beats_that_apply() {
    for (requested, answer) in [
        ("0,0", "0,30000"),
        ("0,1000", "1000,30000"),
        ("0,100", "500,30000"),
        ("10000,20000", "20000,10000"),
        ("100,0", "0,500"),
        ("5000, 6000", "6000,5000"),
    ] {
        assert_eq!(
            announced(&format!("heart-beat:{requested}\n")).as_deref(),
            Some(answer),
            "{requested}"
        );
    }
    assert_eq!(
        agreed(Options::default(), "1.0", "heart-beat:1000,1000\n").1,
        None
    );
}

#[test]
fn artemis_acceptor_parameters_bound_the_time_to_live() {
    let options = Options::parse([
        ("connectionTtl", "20000"),
        ("connectionTtlMin", "5000"),
        ("connectionTtlMax", "10000"),
        ("heartBeatToConnectionTtlModifier", "4.0"),
    ])
    .expect("valid parameters");
    for (requested, answer) in [
        ("0,0", "0,5000"),
        ("100,0", "0,1250"),
        ("2000,0", "0,2000"),
        ("60000,0", "0,2500"),
    ] {
        let (_, announced) = agreed(options.clone(), "1.1", &format!("heart-beat:{requested}\n"));
        assert_eq!(announced.as_deref(), Some(answer), "{requested}");
    }
}

#[test]
fn stomp_1_2_a_heart_beat_header_must_contain_two_numbers() {
    for requested in ["", "1", "1,", ",1", "a,b", "-,0", "1,2,3", "1.5,0", "+1,0"] {
        let mut driver = Driver::new();
        driver.types(&format!(
            "CONNECT\naccept-version:1.2\nhost:h\nheart-beat:{requested}\n\n^@"
        ));
        assert!(
            summary(&driver.violated()).contains("heart-beat"),
            "{requested}"
        );
    }
    // A number that overflows is still valid.
    assert_eq!(
        announced("heart-beat:0,99999999999999999999\n").as_deref(),
        Some("4294967295,30000")
    );
}

#[test]
fn stomp_1_2_the_broker_sends_a_line_feed_when_it_has_nothing_else_to_send() {
    let (mut driver, _) = agreed(Options::default(), "1.2", "heart-beat:0,1000\n");
    let mut beats = 0;
    for _ in 0..550 {
        driver.passes(MS(100));
        let output = driver.output();
        assert!(output.is_empty() || output == "\n");
        beats += output.len();
    }
    assert!((55..=62).contains(&beats), "{beats} in 55 s");
    let deadline = driver.machine.deadline().expect("a beat is due");
    assert!(deadline.since(driver.now.monotonic) <= MS(1000));
}

#[test]
fn stomp_1_2_any_data_sent_is_as_good_as_a_heart_beat() {
    let (mut driver, _) = agreed(Options::default(), "1.2", "heart-beat:0,1000\n");
    for n in 0..20 {
        driver.passes(MS(600));
        driver.types(&format!("BEGIN\ntransaction:{n}\nreceipt:{n}\n\n^@"));
        assert_eq!(driver.output(), format!("RECEIPT\nreceipt-id:{n}\n\n^@\n"));
    }
}

#[test]
fn stomp_1_2_a_client_that_misses_heart_beats_is_closed_after_a_tolerance() {
    let (mut driver, _) = agreed(Options::default(), "1.2", "heart-beat:1000,0\n");
    driver.passes(MS(1999));
    assert!(driver.is_open());
    driver.passes(MS(1));
    let error = driver.closed_with_error();
    assert!(summary(&error).contains("2000ms connection TTL"), "{error}");
    assert!(driver.violation.is_none());
}

#[test]
fn stomp_1_2_any_data_received_keeps_the_connection() {
    for data in ["\n", "\r\n", "SEND\n", "BEGIN\ntransaction:1\n\n^@"] {
        let (mut driver, _) = agreed(Options::default(), "1.2", "heart-beat:1000,0\n");
        driver.passes(MS(1500));
        driver.types(data);
        driver.passes(MS(1500));
        assert!(driver.is_open(), "{data:?}");
        driver.passes(MS(500));
        assert!(!driver.is_open(), "{data:?}");
    }
}

#[test]
fn unread_input_that_is_offered_again_does_not_reset_the_ttl() {
    let (mut driver, _) = agreed(Options::default(), "1.2", "heart-beat:1000,0\n");
    driver.types("SEND\ndestin");
    driver.passes(MS(1500));
    driver.notify(Event::Unblocked);
    driver.passes(MS(500));
    assert!(!driver.is_open());
}

#[test]
fn artemis_a_silent_client_without_heart_beats_lives_for_the_connection_ttl() {
    for version in ["1.0", "1.1", "1.2"] {
        let (mut driver, _) = agreed(Options::default(), version, "");
        driver.passes(MS(59_999));
        assert!(driver.is_open());
        driver.passes(MS(1));
        driver.closed_with_error();
    }
    let (mut driver, _) = agreed(
        Options {
            connection_ttl: None,
            ..Options::default()
        },
        "1.0",
        "",
    );
    driver.passes(MS(1 << 40));
    assert!(driver.is_open());
}

#[test]
fn the_ttl_does_not_apply_while_reading_is_paused() {
    let (mut driver, _) = agreed(Options::default(), "1.2", "heart-beat:1000,0\n");
    driver.asked();
    driver.notify(Event::Blocked(Block::DiskFull));
    driver.types("SEND\ndestination:q\n\nx^@");
    assert!(driver.machine.paused());
    driver.passes(MS(100_000));
    assert!(driver.is_open());
    driver.notify(Event::Unblocked);
    assert_eq!(driver.asked_send().message.body, "x");
    driver.passes(MS(1999));
    assert!(driver.is_open());
    driver.passes(MS(1));
    assert!(!driver.is_open());
}

#[test]
fn there_is_no_deadline_before_the_login() {
    let mut driver = Driver::new();
    assert_eq!(driver.machine.deadline(), None);
    driver.types("CONNECT\n\n^@");
    assert_eq!(driver.machine.deadline(), None);
}
