// SPDX-License-Identifier: Apache-2.0
//! Histories under a wall clock that is set forward or back.

use std::time::Duration;

use super::operations::call;
use super::*;

const YEAR: u64 = 365 * 86_400_000;

fn keeping_80_seconds() -> Broker {
    let mut broker = keeping(HistoryOverrides {
        max_age: Some(Some(Duration::from_secs(80))),
        ..ON
    });
    broker.now.wall = 50 * YEAR;
    broker
}

fn send_at(broker: &mut Broker, wall: u64, number: usize) {
    let true_time = std::mem::replace(&mut broker.now.wall, wall);
    broker.send(1, message("q", &format!("m{number}")), Some(Anycast));
    broker.now.wall = true_time;
}

#[test]
fn messages_go_at_their_age_whatever_the_clock_has_shown() {
    for wrong in [49 * YEAR, 51 * YEAR] {
        let mut broker = keeping_80_seconds();
        broker.send_many(1, "q", 0..1);
        send_at(&mut broker, wrong, 1);
        broker.send_many(1, "q", 2..3);
        broker.now.wall = wrong;
        broker.pass(79_999);
        assert_eq!(read(&mut broker, "q", "first"), numbered(0..3));
        broker.pass(1);
        assert_eq!(read(&mut broker, "q", "first"), []);
    }
}

#[test]
fn a_message_from_the_future_goes_with_its_successor_however_often_the_broker_restarts() {
    let mut broker = keeping_80_seconds();
    send_at(&mut broker, 51 * YEAR, 0);
    restart(&mut broker);
    broker.send_many(1, "q", 1..2);
    for _ in 0..4 {
        restart(&mut broker);
        assert_eq!(read(&mut broker, "q", "first"), numbered(0..2));
        broker.pass(20_000);
    }
    assert_eq!(read(&mut broker, "q", "first"), []);
}

#[test]
fn a_start_under_a_clock_that_is_far_ahead_deletes_nothing_early() {
    let mut broker = keeping_80_seconds();
    broker.send_many(1, "q", 0..2);
    broker.now.wall += YEAR;
    restart(&mut broker);
    broker.pass(79_999);
    assert_eq!(read(&mut broker, "q", "first"), numbered(0..2));
    broker.pass(1);
    assert_eq!(read(&mut broker, "q", "first"), []);
}

#[test]
fn a_range_of_times_selects_its_messages_on_both_sides_of_a_wrong_time() {
    let mut broker = keeping(ON);
    for (number, second) in [10, 20, 9_000, 30, 40, 1, 50].into_iter().enumerate() {
        send_at(&mut broker, second * 1_000, number);
    }
    for _ in 0..2 {
        let late = read(&mut broker, "q", "timestamp=40");
        assert_eq!(Vec::from_iter(late.iter().map(|it| it.0)), [2, 4, 6]);
        call(
            &mut broker,
            "replay",
            r#"["19700101000020", "19700101000030", "q", "copy", null]"#,
        );
        broker.consume(2, 98, "copy", None);
        assert_eq!(broker.drain(2, 98), ["m1", "m3"]);
        close(&mut broker, 98);
        restart(&mut broker);
    }
}

#[test]
fn a_consumer_with_a_start_time_misses_nothing_after_the_clock_is_set_back() {
    let mut broker = keeping_80_seconds();
    broker.send_many(1, "q", 0..1);
    let named = "q;x-stream-offset=1s;x-stream-consumer=billing";
    broker.consume(2, 1, named, None);
    send_at(&mut broker, 49 * YEAR, 1);
    assert_eq!(received(&mut broker), numbered(0..2));
    restart(&mut broker);
    broker.consume(2, 1, named, None);
    assert_eq!(received(&mut broker), numbered(0..2));
}
