// SPDX-License-Identifier: Apache-2.0
//! STOMP 1.2 §Size Limits: what exceeds one is refused when it is seen, not when it has been stored.

use hind_stomp::Options;

use crate::driver::{Driver, header, summary};

/// Sends until the machine closes the connection, and returns the number of octets sent.
fn octets_until_closed(driver: &mut Driver, endless: &[u8]) -> usize {
    let mut sent = 0;
    while driver.is_open() {
        driver.writes(endless);
        sent += endless.len();
        assert!(
            driver.unread().len() <= 64 * 1024 + 2 * endless.len(),
            "the input is not hoarded"
        );
        assert!(sent < 64 * 1024 * 1024, "never given up");
    }
    sent
}

#[test]
fn stomp_1_2_more_content_length_than_allowed_is_refused_at_its_header() {
    let in_memory = Options {
        large_message_bytes_min: None,
        ..Options::default()
    };
    let bounded = Options {
        body_bytes_max: 1_073_741_823,
        ..Options::default()
    };
    for (length, options) in [
        ("1073741824", &in_memory),
        ("1073741824", &bounded),
        ("18446744073709551615", &Options::default()),
        ("99999999999999999999999999", &Options::default()),
    ] {
        let mut driver = Driver::with(options.clone()).connect("accept-version:1.2\n");
        driver.types(&format!(
            "SEND\ndestination:q\nreceipt:r\ncontent-length:{length}\n"
        ));
        let error = driver.violated();
        assert!(
            summary(&error).contains("body exceeds the limit"),
            "{error}"
        );
        assert_eq!(header(&error, "receipt-id"), Some("r"));
    }
}

#[test]
fn stomp_1_2_a_million_headers_are_refused() {
    let mut driver = Driver::connected("1.2");
    driver.types("SEND\ndestination:q\n");
    let sent = octets_until_closed(&mut driver, &b"h:v\n".repeat(100));
    assert!(sent < 8 * 1024, "{sent}");
    assert!(driver.violated().contains("number of headers"));
}

#[test]
fn stomp_1_2_an_endless_header_line_is_refused() {
    let mut driver = Driver::connected("1.2");
    driver.types("SEND\nh:");
    let sent = octets_until_closed(&mut driver, &[b'x'; 1000]);
    assert!(sent <= 67_000, "{sent}");
    assert!(driver.violated().contains("header line"));
}

#[test]
fn stomp_1_2_long_headers_together_are_refused() {
    let mut driver = Driver::connected("1.2");
    driver.types("SEND\n");
    let line = format!("h:{}\n", "x".repeat(50_000));
    let sent = octets_until_closed(&mut driver, line.as_bytes());
    assert!(sent <= 310_000, "{sent}");
    assert!(driver.violated().contains("all headers"));
}

#[test]
fn stomp_1_2_an_endless_body_is_refused_while_it_grows() {
    let mut driver = Driver::with(Options {
        body_bytes_max: 20_000,
        ..Options::default()
    })
    .connect("accept-version:1.2\n");
    driver.types("SEND\ndestination:q\n\n");
    let sent = octets_until_closed(&mut driver, &[b'x'; 1000]);
    assert_eq!(sent, 21_000);
    assert!(
        driver
            .violated()
            .contains("body exceeds the limit of 20000")
    );
}

#[test]
fn stomp_1_2_a_body_as_large_as_allowed_is_taken() {
    for (size, taken) in [(20_000, true), (20_001, false)] {
        let options = Options {
            body_bytes_max: 20_000,
            ..Options::default()
        };
        for length in [String::new(), format!("content-length:{size}\n")] {
            let mut driver = Driver::with(options.clone()).connect("accept-version:1.2\n");
            let body = "x".repeat(size);
            driver.types(&format!("SEND\ndestination:q\n{length}\n{body}^@"));
            assert_eq!(driver.is_open(), taken, "{size} {length}");
            assert_eq!(driver.asked().len(), usize::from(taken));
        }
    }
}

#[test]
fn frames_before_the_login_have_small_limits() {
    for (frame, endless) in [
        ("CONNECT\n", &b"h:v\n"[..]),
        ("CONNECT\nh:", &[b'x'; 100]),
        ("CONNECT\n\n", &[b'x'; 100]),
        ("", &[b'x'; 100]),
        ("SEND\ndestination:q\n\n", &[b'x'; 100]),
    ] {
        let mut driver = Driver::new();
        driver.types(frame);
        assert!(
            octets_until_closed(&mut driver, endless) <= 37_000,
            "{frame:?}"
        );
    }
    let mut driver = Driver::new();
    driver.types("CONNECT\ncontent-length:100000\n");
    driver.violated();
}

#[test]
fn a_stray_body_is_bounded_too() {
    let mut driver = Driver::connected("1.2");
    driver.types("BEGIN\ntransaction:t\n\n");
    let sent = octets_until_closed(&mut driver, &[b'x'; 1000]);
    assert!(sent <= 67_000, "{sent}");
}

#[test]
fn heart_beats_alone_take_no_memory() {
    let mut driver = Driver::connected("1.2");
    for _ in 0..1000 {
        driver.writes(&[b'\n'; 1000]);
        assert!(driver.unread().is_empty());
    }
    assert!(driver.is_open());
}

#[test]
fn transactions_and_subscriptions_are_bounded() {
    let mut driver = Driver::connected("1.2");
    for n in 0..=1000 {
        driver.types(&format!("BEGIN\ntransaction:{n}\n\n^@"));
    }
    assert!(
        driver
            .closed_with_error()
            .contains("limit reached\\c 1000 open transactions")
    );
    let mut driver = Driver::connected("1.2");
    for n in 0..=10_000 {
        driver.types(&format!("SUBSCRIBE\ndestination:q\nid:{n}\n\n^@"));
    }
    assert!(
        driver
            .closed_with_error()
            .contains("limit reached\\c 10000 subscriptions")
    );
}
