// SPDX-License-Identifier: Apache-2.0
//! Brokers that wait, and brokers that restart by themselves.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::{Duration, Instant};

use hind::{Broker, ErrorKind};

use crate::client::{Client, TIMEOUT};
use crate::{folder, start};

fn until_closed(broker: &Broker) {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match broker.addresses_within(Duration::ZERO) {
            Ok(_) => assert!(Instant::now() < deadline, "it still listens"),
            Err(error) => return assert_eq!(error.kind(), ErrorKind::TimedOut, "{error}"),
        }
        thread::sleep(Duration::from_millis(10));
    }
}

/// The elements of a network check, and a flag that says whether it passes.
fn network_check(is_up: bool) -> (String, Arc<AtomicBool>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let elements = format!(
        "<network-check-period>50</network-check-period>
        <network-check-timeout>10000</network-check-timeout>
        <network-check-URL-list>http://{}/</network-check-URL-list>",
        listener.local_addr().expect("its address")
    );
    let is_up = Arc::new(AtomicBool::new(is_up));
    let flag = Arc::clone(&is_up);
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let request = BufReader::new(&stream).lines().map_while(Result::ok);
            if request.take_while(|line| !line.is_empty()).count() > 0 && is_up.load(Relaxed) {
                // The broker may have stopped meanwhile.
                let _ = stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
            }
        }
    });
    (elements, flag)
}

#[test]
fn a_broker_that_waits_for_the_network_can_be_stopped() {
    let folder = folder();
    let broker = start(&folder, &network_check(false).0);
    let waited = broker.addresses_within(Duration::from_millis(200));
    assert_eq!(waited.map_err(|it| it.kind()), Err(ErrorKind::TimedOut));
    broker.stop().expect("stopped");
}

#[test]
fn a_broker_that_was_cut_off_serves_again_when_the_network_returns() {
    let (folder, (check, is_up)) = (folder(), network_check(true));
    let broker = start(&folder, &check);
    Client::connect(&broker).send("before");

    is_up.store(false, Relaxed);
    until_closed(&broker);
    is_up.store(true, Relaxed);
    assert_eq!(Client::connect(&broker).receive(), "before");
}

#[test]
fn a_backup_that_has_failed_back_takes_over_again() {
    const PRIMARY: &str = "<ha-policy><shared-store><primary>
        <failover-on-shutdown>true</failover-on-shutdown>
    </primary></shared-store></ha-policy>";
    const BACKUP: &str = "<ha-policy><shared-store><backup>
        <allow-failback>true</allow-failback><restart-backup>true</restart-backup>
        <failover-on-shutdown>true</failover-on-shutdown>
    </backup></shared-store></ha-policy>";
    let store = folder();
    let primary = start(&store, PRIMARY);
    Client::connect(&primary).send("first");
    let backup = start(&store, BACKUP);
    until_closed(&backup);
    primary.stop().expect("stopped");
    drop(Client::connect(&backup));

    let primary = start(&store, PRIMARY);
    drop(Client::connect(&primary));
    until_closed(&backup);
    primary.stop().expect("stopped");
    assert_eq!(Client::connect(&backup).receive(), "first");
}
