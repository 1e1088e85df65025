// SPDX-License-Identifier: Apache-2.0
//! Bodies of large messages that one client reads at the same time.

use hind_engine::notice::Notice;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::*;
use hind_model::id::*;
use hind_model::protocol::{InflationFailure, ZlibError};

use crate::harness::broker::*;
use crate::harness::large_messages::{next, open, windows};
use crate::large_message::bodies::{SIZE, delivered, send_large};

#[test]
fn one_connection_reads_a_bounded_number_of_bodies_at_a_time_and_the_next_one_then() {
    let mut settings = hind_ha::Settings::default();
    settings.engine.limits.downloads = 1;
    let mut broker = Broker::start(settings);
    broker.connect(1, "a");
    broker.connect(2, "b");
    for _ in 0..2 {
        send_large(&mut broker, message("q", ""), Some(Anycast));
    }
    for consumer in 1..=2 {
        broker.consume_with(2, consumer, "q", Some(Anycast), |open| {
            open.credit = Credit::messages(1);
        });
        let delivery = delivered(&mut broker, 2);
        open(&mut broker, 2, consumer, &delivery);
        next(&mut broker, 2, consumer);
    }
    let first = windows(&mut broker, 2).len();
    assert!(first > 0 && first < SIZE, "one window: {first}");
    next(&mut broker, 2, 2);
    assert_eq!(windows(&mut broker, 2).len(), 0, "the second waits");
    let close = Command::Download(DownloadId(1), DownloadCommand::Close);
    broker.ask(2, close);
    assert!(
        windows(&mut broker, 2).len() > first,
        "both that it asked for"
    );
}

#[test]
fn a_conversion_is_resumed_by_an_empty_window_and_its_failure_is_logged_once() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.consume(1, 1, "q", Some(Anycast));
    broker.told(1);
    let failed = DownloadCommand::NotInflated {
        consumer: ConsumerId(1),
        message: MessageId(7),
        why: InflationFailure::Corrupt(ZlibError::Truncated),
    };
    for command in [failed, DownloadCommand::Resume, failed] {
        broker.ask(1, Command::Download(DownloadId(3), command));
    }
    assert_eq!(broker.told(1), ["window 3 0"]);
    let is_logged =
        |notice: &&Notice| matches!(notice, Notice::NotInflated { queue, .. } if &**queue == "q");
    assert_eq!(broker.notices.iter().filter(is_logged).count(), 1);
}
