// SPDX-License-Identifier: Apache-2.0
//! What a broker writes to its log between start and stop.

use std::fs;
use std::io::{Read, Write};
use std::process::Stdio;
use std::sync::Arc;
use std::thread;

use crate::toy::{self, Client, Seen, durable_options, start};
use hind_acceptors::broker::Ending;
use hind_acceptors::logging::log::pattern::Pattern;
use hind_acceptors::logging::log::{self, Appender, LogOptions, console};
use hind_acceptors::options::{Protocol, Served};
use tempfile::TempDir;

#[test]
fn a_run_leaves_the_lines_that_scripts_wait_for() {
    crate::isolated(|| {
        let directory = TempDir::new().expect("a directory");
        let file = directory.path().join("log/artemis.log");
        let installed = log::install(LogOptions {
            appenders: vec![Appender {
                file: Some(file.clone()),
                pattern: Pattern::DEFAULT.to_owned(),
            }],
            ..LogOptions::default()
        });
        installed.expect("installs");

        let seen = Arc::new(Seen::default());
        let mut options = durable_options(&seen, directory.path());
        options.modules.push(("hind-stomp".into(), "STOMP".into()));
        let mut amqp = toy::acceptor(&seen);
        amqp.name = "amqp".into();
        amqp.protocols = vec![Served {
            protocol: Protocol::Amqp,
            machine: None,
        }];
        options.acceptors.push(amqp);
        let mut closed = toy::acceptor(&seen);
        closed.name = "secure".into();
        closed.closed_reason = Some("its key store is missing".into());
        options.acceptors.push(closed);
        let broker = start(&seen, options);
        let addresses = broker.addresses();
        let [(_, address), (_, amqp)] = addresses[..] else {
            panic!("two acceptors are open, not {addresses:?}");
        };
        for _ in 0..5 {
            let mut client = Client::connect(amqp);
            client.socket.write_all(b"AMQP\0\x01\0\0").expect("writes");
            assert!(client.is_closed());
        }
        let mut violator = Client::login(address);
        violator.send("bad\n");
        while !violator.is_closed() {}
        drop(violator);
        broker.stop();
        assert_eq!(broker.wait(), Ending::Stopped);

        let text = fs::read_to_string(&file).expect("a log");
        let port = address.port();
        let expected = [
            "AMQ221000: Primary message broker is starting with configuration Broker Configuration (clustered=false,",
            "AMQ221013: Using Hind Journal",
            "AMQ221043: Protocol module found: [hind-stomp]. Adding protocol support for: STOMP",
            &format!("AMQ221020: Started EPOLL Acceptor at 127.0.0.1:{port} for protocols [STOMP]"),
            "HIND2008: Acceptor secure is not started: its key store is missing",
            "AMQ221007: Server is now active",
            "AMQ221001: Hind Message Broker version",
            "the client uses AMQP, for which the acceptor has no state machine",
            "AMQ222067: Connection failure has been detected: bad [toy 1.1]",
            "AMQ221002: Hind Message Broker version",
        ];
        let mut lines = text.lines();
        for expected in expected {
            let found = lines.find(|line| line.contains(expected));
            let line = found.unwrap_or_else(|| panic!("no {expected:?} at its place in\n{text}"));
            let (head, _) = line.split_at(24);
            assert!(
                head.ends_with(char::is_whitespace) && head.contains(','),
                "{line}"
            );
            assert!(
                line.contains("[org.apache.activemq.artemis.core.server] "),
                "{line}"
            );
        }
        assert_eq!(
            text.matches("the client uses AMQP").count(),
            1,
            "once a minute"
        );
        assert!(text.trim_end().ends_with(" seconds"));
    });
}

#[test]
fn a_broker_whose_port_is_taken_does_not_log_that_it_is_active() {
    crate::isolated(|| {
        let directory = TempDir::new().expect("a directory");
        let file = directory.path().join("artemis.log");
        let mut log_options = LogOptions::default();
        log_options.appenders[0].file = Some(file.clone());
        log::install(log_options).expect("installs");
        let taken = std::net::TcpListener::bind("127.0.0.1:0").expect("binds");
        let seen = Arc::new(Seen::default());
        let mut options = toy::options(&seen);
        options.acceptors[0].port = taken.local_addr().expect("an address").port();
        assert_eq!(start(&seen, options).wait(), Ending::Failed);
        let log = fs::read_to_string(file).expect("reads");
        assert!(log.contains("Address already in use"), "{log}");
        assert!(!log.contains("AMQ221007"), "{log}");
    });
}

#[test]
fn a_panic_does_not_wait_for_a_standard_error_that_nobody_reads() {
    if std::env::var_os(crate::ISOLATED).is_some() {
        console::detach(|| {});
        let exceeds_a_pipe = "x".repeat(2 << 20);
        let panicking = thread::spawn(move || panic!("{exceeds_a_pipe}"));
        assert!(panicking.join().is_err());
        return log::flush(log::EXIT_WAIT);
    }
    let mut command = crate::this_test();
    command.env(crate::ISOLATED, "1");
    let piped = command.stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = piped.spawn().expect("starts");
    assert!(child.wait().expect("ends").success());
    let (mut stderr, mut text) = (child.stderr.expect("piped"), String::new());
    stderr.read_to_string(&mut text).expect("text");
    assert!(text.starts_with("thread '<unnamed>' panicked at ") && text.ends_with("xxx"));
}
