// SPDX-License-Identifier: Apache-2.0
//! From the first octet to CONNECTED or ERROR.

use hind_model::command::{Command, SessionCommand};
use hind_model::event::{Event, Refusal};
use hind_model::id::Ticket;
use hind_stomp::Options;

use crate::driver::{Driver, header, summary};

fn connected_frame(connect: &str) -> String {
    let mut driver = Driver::new();
    driver.types(connect);
    driver.accept_login();
    let output = driver.output();
    assert!(
        output.starts_with("CONNECTED\n") && output.ends_with("\n\n^@\n"),
        "{output}"
    );
    output
}

#[test]
fn stomp_1_2_highest_common_version_is_used() {
    for (accepted, agreed) in [
        ("1.2", "1.2"),
        ("1.1", "1.1"),
        ("1.0", "1.0"),
        ("1.0,1.1,2.0", "1.1"),
        ("1.0,1.1,1.2", "1.2"),
        ("1.2,1.0", "1.2"),
        ("1.0, 1.2", "1.2"),
    ] {
        let output = connected_frame(&format!("CONNECT\naccept-version:{accepted}\nhost:h\n\n^@"));
        assert_eq!(header(&output, "version"), Some(agreed), "{accepted}");
    }
}

#[test]
fn stomp_1_1_no_accept_version_means_1_0() {
    let output = connected_frame("CONNECT\n\n^@");
    assert_eq!(header(&output, "version"), None);
    assert_eq!(header(&output, "server"), None);
    assert_eq!(header(&output, "session"), Some("0000002a"));
}

#[test]
fn stomp_1_2_no_common_version_is_an_error_with_versions_and_closes() {
    let mut driver = Driver::new();
    driver.types("CONNECT\naccept-version:3.0\nhost:h\n\n^@");
    let error = driver.violated();
    assert_eq!(header(&error, "version"), Some("1.0,1.1,1.2"));
    assert!(summary(&error).starts_with("AMQ339002: "));
    assert!(error.ends_with("\n\nSupported protocol versions are v1.0 v1.1 v1.2^@\n"));
}

#[test]
fn stomp_1_2_stomp_frame_is_handled_as_connect() {
    let output = connected_frame("STOMP\naccept-version:1.2\nhost:h\n\n^@");
    assert_eq!(header(&output, "version"), Some("1.2"));
    assert_eq!(
        header(&connected_frame("STOMP\n\n^@"), "session"),
        Some("0000002a")
    );
}

#[test]
fn stomp_1_2_connected_names_version_session_and_server() {
    let output = connected_frame("CONNECT\naccept-version:1.2\nhost:h\nrequest-id:7\n\n^@");
    let server = concat!("Hind/", env!("CARGO_PKG_VERSION"));
    assert_eq!(
        output,
        format!("CONNECTED\nversion:1.2\nsession:0000002a\nserver:{server}\nresponse-id:7\n\n^@\n")
    );
}

#[test]
fn artemis_server_header_is_the_hosts_and_can_be_disabled() {
    for (disabled, expected) in [
        (false, Some("Hind/9 (ActiveMQ-Artemis/2.44.0)")),
        (true, None),
    ] {
        let mut driver = Driver::with(Options {
            server: "Hind/9 (ActiveMQ-Artemis/2.44.0)".to_owned(),
            server_header_disabled: disabled,
            ..Options::default()
        });
        driver.types("CONNECT\naccept-version:1.1\nhost:h\n\n^@");
        driver.accept_login();
        assert_eq!(header(&driver.output(), "server"), expected);
    }
}

#[test]
fn stomp_1_2_connect_without_host_is_accepted() {
    assert_eq!(
        header(
            &connected_frame("CONNECT\naccept-version:1.2\n\n^@"),
            "version"
        ),
        Some("1.2")
    );
}

#[test]
fn stomp_1_2_login_and_passcode_reach_the_login_modules() {
    let mut driver = Driver::new();
    driver.types("CONNECT\naccept-version:1.2\nhost:h\nlogin:u\npasscode: p\\x:y \n\n^@");
    let credentials = driver.login().credentials;
    assert_eq!(credentials.user.as_deref(), Some("u"));
    // Neither trimmed nor unescaped.
    assert_eq!(credentials.password.as_deref(), Some(" p\\x:y "));
}

#[test]
fn stomp_1_0_padded_login_is_trimmed() {
    let mut driver = Driver::new();
    driver.types("CONNECT\nlogin: u\npasscode: p\n\n^@");
    let credentials = driver.login().credentials;
    assert_eq!(credentials.user.as_deref(), Some("u"));
    assert_eq!(credentials.password.as_deref(), Some("p"));
}

#[test]
fn stomp_1_2_rejected_connection_is_an_error_and_closes() {
    let mut driver = Driver::new();
    driver.types("CONNECT\naccept-version:1.1\nhost:h\nlogin:u\n\n^@");
    driver.refuse(
        Some(Ticket(0)),
        Refusal::NotAuthenticated {
            user: Some("u".to_owned()),
            subject: None,
        },
    );
    let error = driver.closed_with_error();
    assert_eq!(
        header(&error, "message"),
        Some("Security Error occurred\\c User name [u] or password is invalid")
    );
    assert!(driver.violation.is_none());
}

#[test]
fn nothing_is_read_while_the_login_is_checked() {
    use hind_model::protocol::Connection as _;
    let mut driver = Driver::new();
    assert!(!driver.machine.paused());
    driver
        .types("CONNECT\naccept-version:1.2\nhost:h\nclient-id:c\n\n^@\nSEND\ndestination:q\n\n^@");
    assert!(driver.machine.paused());
    assert_eq!(driver.unread(), b"\nSEND\ndestination:q\n\n\0");
    assert!(driver.asked().is_empty());
    driver.accept_login();
    assert!(!driver.machine.paused());
    let commands = driver.asked();
    assert!(matches!(
        &commands[0],
        Command::Session(_, SessionCommand::Open { client_id: Some(id), .. }) if **id == *"c"
    ));
    assert!(matches!(&commands[1], Command::Send(..)));
}

#[test]
fn stomp_1_2_a_frame_before_connect_is_an_error_and_closes() {
    for frame in [
        "SEND\ndestination:q\n\nhello^@",
        "SUBSCRIBE\ndestination:q\nid:1\n\n^@",
        "DISCONNECT\nreceipt:1\n\n^@",
        "ACK\nid:1,2\n\n^@",
    ] {
        let mut driver = Driver::new();
        driver.types(frame);
        let error = driver.violated();
        assert!(summary(&error).starts_with("AMQ339008: "), "{frame}");
        assert!(driver.asked().is_empty());
    }
}

#[test]
fn stomp_1_2_a_second_connect_is_an_error_and_closes() {
    for again in ["CONNECT\naccept-version:1.2\nhost:h\n\n^@", "STOMP\n\n^@"] {
        let mut driver = Driver::connected("1.2");
        driver.types(again);
        assert!(summary(&driver.violated()).starts_with("AMQ339029\\c "));
    }
}

#[test]
fn telnet_blank_lines_before_and_between_frames_are_passed_over() {
    for blank in ["\n", "\r\n", "\n\n\r\n\n"] {
        let mut driver = Driver::new();
        driver.types(&format!(
            "{blank}CONNECT\r\naccept-version:1.2\r\nhost:h\r\n\r\n^@{blank}"
        ));
        driver.accept_login();
        assert_eq!(header(&driver.output(), "version"), Some("1.2"));
        driver.asked();
        driver.types(&format!(
            "{blank}SEND\r\ndestination:q\r\n\r\nhello^@{blank}"
        ));
        assert_eq!(driver.asked_send().message.body, "hello");
    }
}

#[test]
fn telnet_a_person_types_a_session_one_key_at_a_time() {
    let mut driver = Driver::new();
    for key in "\r\nCONNECT\r\n\r\n^@\r\n".replace("^@", "\0").bytes() {
        driver.writes(&[key]);
    }
    driver.accept_login();
    assert_eq!(driver.output(), "CONNECTED\nsession:0000002a\n\n^@\n");
    driver.asked();
    for key in "SEND\r\ndestination:q\r\n\r\nhello\r\n^@\r\n"
        .replace("^@", "\0")
        .bytes()
    {
        driver.writes(&[key]);
    }
    assert_eq!(driver.asked_send().message.body, "hello\r\n");
}

#[test]
fn something_that_is_not_stomp_is_an_error_and_closes() {
    for junk in [
        "GET / HTTP/1.1\r\n",
        "connect\n\n^@",
        "CONNECTED\n\n^@",
        "\u{1}\u{2}^@^@^@^@^@^@^@^@^@^@^@^@",
        "MESSAGE\n",
    ] {
        let mut driver = Driver::new();
        driver.types(junk);
        assert!(
            summary(&driver.violated()).starts_with("AMQ339029: "),
            "{junk:?}"
        );
    }
}

#[test]
fn events_that_come_too_early_or_too_late_do_nothing() {
    let mut driver = Driver::new();
    driver.notify(Event::Done(Ticket(3)));
    driver.refuse(None, Refusal::Stopping);
    assert!(driver.is_open() && driver.output().is_empty());
    let mut driver = Driver::connected("1.2");
    driver.notify(Event::Done(Ticket(77)));
    assert!(driver.is_open() && driver.output().is_empty());
}
