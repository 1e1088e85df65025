// SPDX-License-Identifier: Apache-2.0
//! Failover hints for clients of a broker that is not active.

use std::sync::Arc;

use hind_model::event::Event;
use hind_model::topology::Topology;

use crate::driver::{Driver, header};

fn served_by(active: Option<&str>, is_here: bool) -> Event {
    Event::Topology(Arc::new(Topology {
        active: active.map(Into::into),
        is_here,
        ..Topology::default()
    }))
}

#[test]
fn a_standby_names_the_active_broker_in_a_header_and_in_the_body() {
    let mut driver = Driver::new();
    driver.notify(served_by(Some("b:61616"), false));
    driver.types("CONNECT\naccept-version:1.2\nhost:x\n\n^@");
    let error = driver.closed_with_error();
    assert_eq!(header(&error, "message"), Some("another broker is active"));
    assert_eq!(header(&error, "server"), Some("b:61616"));
    assert!(error.contains("\n\nAnother broker is active: b:61616^@"));
}

#[test]
fn a_standby_that_knows_no_active_broker_reports_that() {
    let mut driver = Driver::new();
    driver.notify(served_by(None, false));
    driver.types("CONNECT\naccept-version:1.2\nhost:x\n\n^@");
    let error = driver.closed_with_error();
    assert_eq!(header(&error, "message"), Some("no broker is active"));
    assert_eq!(header(&error, "server"), None);
}

#[test]
fn a_broker_that_hands_over_refers_its_clients_to_its_peer() {
    let mut driver = Driver::connected("1.2");
    driver.notify(served_by(Some("a:61616"), true));
    driver.notify(served_by(Some("b:61616"), false));
    driver.notify(Event::Stopping);
    assert!(
        driver
            .closed_with_error()
            .contains("Another broker is active: b:61616^@")
    );
}
