// SPDX-License-Identifier: Apache-2.0
//! Subscriptions that read a history as a stream.

use hind_model::command::Credit;

use crate::driver::{Driver, summary, text};

fn subscribed(headers: &str) -> Driver {
    let mut driver = Driver::new().connect("accept-version:1.2\nhost:h\nclient-id:c\n");
    driver.types(&format!("SUBSCRIBE\nid:1\n{headers}\n\n^@"));
    driver
}

#[test]
fn the_first_header_of_each_name_becomes_an_option() {
    let headers = "destination:q\nx-stream-offset:offset=5\nx-stream-offset:soon\nx-stream-filter:a,b c\nx-stream-consumer:n";
    let name = "q;x-stream-offset=5;x-stream-consumer=n;x-stream-filter=a,b%20c";
    assert_eq!(&*subscribed(headers).asked_open().1.address, name);
}

#[test]
fn invalid_options_open_no_consumer() {
    for (headers, expected) in [
        (
            "destination:q\nx-stream-offset:soon",
            "expected first, last, next",
        ),
        (
            "destination:q;x-stream-offset=1\nx-stream-offset:2",
            "both the destination and",
        ),
        (
            "destination:q\nx-stream-offset:1\ndurable-subscription-name:d",
            "no durable subscriptions",
        ),
        (
            "destination:q\nx-stream-offset:1\nack:client\nprefetch-count:-1",
            "prefetch-count",
        ),
    ] {
        let error = subscribed(headers).closed_with_error();
        assert!(summary(&error).contains(expected), "{error}");
    }
}

#[test]
fn prefetch_count_limits_the_unacknowledged_messages_of_a_stream_only() {
    for stream in [
        "destination:q\nx-stream-offset:first",
        "destination:/amq/queue/q",
    ] {
        let mut driver = subscribed(&format!("{stream}\nack:client\nprefetch-count:3"));
        let (consumer, open) = driver.asked_open();
        assert_eq!(open.credit, Credit::messages(3));
        driver.done(Some(open.ticket));
        (1..=2).for_each(|id| driver.deliver(consumer, text(id, "m")));
        driver.types("ACK\nid:1,2\n\n^@");
        assert_eq!(
            driver.asked_credit(),
            [Credit {
                messages: 2,
                bytes: 0
            }]
        );
    }
    let credit = |headers| subscribed(headers).asked_open().1.credit;
    assert_eq!(
        credit("destination:q\nack:client\nprefetch-count:3"),
        credit("destination:q\nack:client")
    );
}
