// SPDX-License-Identifier: Apache-2.0
//! The ports of an embedded shared-store pair.

use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use hind_acceptors::auth::login_modules::Open;
use hind_acceptors::broker::{Broker, BrokerHandle, Ending};
use hind_acceptors::startup::assembly;
use hind_web::status::{AcceptorState, Condition, Role};

use crate::embedding::{BROKER_XML, send_and_receive};

/// Starts a broker on the store below `instance`.
fn start(instance: &Path, role: &str, port: u16, parameters: &str) -> BrokerHandle {
    let policy = format!(
        "<ha-policy><shared-store><{role}><failover-on-shutdown>true</failover-on-shutdown></{role}></shared-store>\
         </ha-policy><acceptors>"
    );
    let xml = BROKER_XML.replace("<acceptors>", &policy);
    let xml = xml.replace(":0?", &format!(":{port}?{parameters}"));
    let loaded = hind_config::load("broker.xml", &mut |_| Ok(xml.clone()), &|_| None);
    let settings = loaded.expect("valid").settings;
    let mut options = assembly::options(&settings, instance, Arc::new(Open)).expect("valid");
    options.signals = false;
    Broker::start(options, assembly::node(&settings).expect("random bytes")).expect("starts")
}

/// Waits until the broker serves, and returns its address.
fn active(broker: &BrokerHandle) -> SocketAddr {
    let began = Instant::now();
    while broker.monitor().status().role != Role::Active || broker.addresses().is_empty() {
        assert!(began.elapsed() < Duration::from_secs(60), "not active");
        thread::sleep(Duration::from_millis(10));
    }
    broker.addresses()[0].1
}

#[test]
fn a_standby_with_closed_ports_has_no_address_and_no_fault_until_it_takes_over() {
    let instance = tempfile::tempdir().expect("a directory");
    let primary = start(instance.path(), "primary", 0, "whilePassive=closed;");
    active(&primary);
    let backup = start(instance.path(), "backup", 0, "whilePassive=closed;");
    assert_eq!(backup.addresses(), []);
    let status = backup.monitor().status();
    assert_eq!(status.acceptors[0].state, AcceptorState::Inactive);
    let faults = status.faults();
    assert!(
        faults
            .iter()
            .all(|it| it.condition != Condition::AcceptorDown)
    );

    drop(primary);
    let answer = send_and_receive(active(&backup), "served");
    assert_eq!(answer.expect("delivered"), "served");
}

#[test]
fn a_backup_on_the_port_of_its_primary_waits_and_then_serves_there() {
    let instance = tempfile::tempdir().expect("a directory");
    let primary = start(instance.path(), "primary", 0, "");
    let address = active(&primary);
    let backup = start(instance.path(), "backup", address.port(), "");
    assert_eq!(backup.addresses(), []);

    drop(primary);
    assert_eq!(active(&backup), address);
    TcpStream::connect(address).expect("listens");
}

#[test]
fn a_broker_that_waits_for_its_port_stops_in_order() {
    let instance = tempfile::tempdir().expect("a directory");
    let primary = start(instance.path(), "primary", 0, "");
    active(&primary);
    let taken = TcpListener::bind("127.0.0.1:0").expect("bound");
    let port = taken.local_addr().expect("an address").port();
    let backup = start(instance.path(), "backup", port, "");
    assert_eq!(backup.addresses(), []);

    drop(primary);
    backup.stop();
    assert_eq!(backup.wait(), Ending::Stopped);
}
