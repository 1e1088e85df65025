// SPDX-License-Identifier: Apache-2.0
//! Start and stop.

use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use hind::{Broker, Config, ErrorKind};

use crate::client::Client;
use crate::{folder, start, xml};

#[test]
fn a_durable_message_survives_a_stop_and_a_drop() {
    let folder = folder();
    let data = folder.path().join("not/there/yet");
    let broker = start(&data, "");
    Client::connect(&broker).send("one coffee");
    broker.stop().expect("stopped");
    assert!(data.join("data/journal").is_dir());

    drop(start(&data, ""));
    assert_eq!(Client::connect(&start(&data, "")).receive(), "one coffee");
}

#[test]
fn the_port_is_open_from_the_start_until_the_stop() {
    let folder = folder();
    let broker = start(&folder, "");
    let addresses = broker.addresses_within(Duration::ZERO).expect("open");
    let address = addresses.get("all").expect("the acceptor");
    assert_eq!(addresses.iter().collect::<Vec<_>>(), [("all", address)]);
    assert_eq!(addresses.get("other"), None);
    TcpStream::connect(address).expect("open");

    broker.stop().expect("stopped");
    broker.stop().expect("the same result");
    let error = broker.addresses().expect_err("closed");
    assert_eq!(error.kind(), ErrorKind::Stopped);
}

#[test]
fn two_brokers_in_one_process_keep_their_messages_apart() {
    let folders = [folder(), folder()];
    let [first, second] = folders.each_ref().map(|folder| start(folder, ""));
    Client::connect(&first).send("first");
    Client::connect(&second).send("second");
    drop(first);
    assert_eq!(Client::connect(&second).receive(), "second");
}

#[test]
fn a_port_in_use_fails_the_start_with_the_port_and_the_cause() {
    let (folder, taken) = (folder(), TcpListener::bind("127.0.0.1:0").expect("a port"));
    let port = taken.local_addr().expect("its address").port();
    let config = Config::from_xml(&xml(port, ""), &folder).expect("valid");
    let error = Broker::start(config).expect_err("in use");
    assert_eq!(error.kind(), ErrorKind::Failed);
    let text = error.to_string();
    assert!(text.contains(&port.to_string()), "{text}");
    assert!(text.contains("in use"), "{text}");
    // The failed broker has unlocked its data.
    Client::connect(&start(&folder, "")).send("works");
}

#[tokio::test]
async fn start_stop_drop_and_a_failed_start_work_inside_a_tokio_runtime() {
    let folder = folder();
    let broker = start(&folder, "");
    Client::connect(&broker).send("async");
    broker.stop().expect("stopped");
    assert_eq!(Client::connect(&start(&folder, "")).receive(), "async");

    let file = folder.path().join("file");
    std::fs::write(&file, "").expect("written");
    let config = Config::from_xml(&xml(0, ""), file).expect("valid");
    let error = Broker::start(config).expect_err("no folder");
    assert_eq!(error.kind(), ErrorKind::Failed);
    assert!(error.to_string().contains("file/data/journal"), "{error}");
}

#[cfg(target_os = "linux")]
#[test]
fn a_broker_installs_no_signal_handler() {
    const HUP_INT_QUIT_TERM: u64 = 0b0100_0000_0000_0111;
    let folder = folder();
    let _broker = start(&folder, "");
    let status = std::fs::read_to_string("/proc/self/status").expect("the status");
    let caught = status.lines().find_map(|it| it.strip_prefix("SigCgt:"));
    let caught = u64::from_str_radix(caught.expect("the mask").trim(), 16).expect("hexadecimal");
    assert_eq!(caught & HUP_INT_QUIT_TERM, 0);
}
