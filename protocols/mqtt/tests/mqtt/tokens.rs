// SPDX-License-Identifier: Apache-2.0
//! A bearer token as the enhanced authentication, its expiry and its renewal.

use std::sync::Arc;
use std::time::Duration;

use hind_model::event::{Attached, Event, Refusal};
use hind_model::protocol::Connection as _;
use hind_model::security::login::Proof;
use hind_model::security::user::Identity;

use crate::driver::{Driver, octets, packet};

const SECOND: Duration = Duration::from_secs(1);
const RENEW: &str = "19 16 15 <OAUTH2-JWT> 16 <second>";

/// Accepts the pending login for `seconds`, and returns its token.
fn accept(driver: &mut Driver, user: &str, roles: &[&str], seconds: u32) -> String {
    assert_eq!(driver.machine.login_proof(), Proof::Bearer);
    let login = driver.login();
    let identity = Identity {
        user: user.into(),
        roles: Arc::new(roles.iter().map(|it| (*it).to_owned()).collect()),
        ..Identity::default()
    };
    driver.limit_login(seconds * SECOND);
    driver.notify(Event::LoggedIn(login.ticket, identity));
    login.credentials.password.expect("a token")
}

/// The user ann with the role a, for ten seconds.
fn connected() -> Driver {
    let mut driver = Driver::new();
    driver.sends(0x10, "<MQTT> 05 02 0000 15 15 <OAUTH2-JWT> 16 <first> <c>");
    assert!(!format!("{:?}", driver.machine).contains("first"));
    assert_eq!(accept(&mut driver, "ann", &["a"], 10), "first");
    driver.attach(Attached::default());
    assert!(
        driver.output().ends_with(&octets("15 <OAUTH2-JWT>")),
        "[MQTT-4.12.0-5]"
    );
    driver
}

#[test]
fn without_authentication_data_the_password_is_the_token() {
    let mut driver = Driver::new();
    driver.sends(0x10, "<MQTT> 05 42 0000 0e 15 <OAUTHBEARER> <c> <first>");
    assert_eq!(accept(&mut driver, "ann", &[], 10), "first");

    let mut driver = Driver::new();
    driver.sends(0x10, "<MQTT> 05 02 0000 0e 15 <OAUTHBEARER> <c>");
    assert!(driver.pending_login().is_none());
    assert_eq!(driver.closed_with_error()[3], 0x87);
}

#[test]
fn a_renewal_moves_the_expiry_and_other_packets_continue_meanwhile() {
    let mut driver = connected();
    driver.passes(9 * SECOND);
    driver.sends(0xf0, RENEW);
    driver.sends(0xc0, "");
    assert_eq!(driver.output(), octets("d0 00"));
    assert_eq!(accept(&mut driver, "ann", &["a", "more"], 10), "second");
    assert_eq!(driver.output(), packet(0xf0, "00 0d 15 <OAUTH2-JWT>"));
    driver.passes(9 * SECOND);
    assert!(driver.is_open());
    driver.passes(SECOND);
    let last = driver.closed_with_error();
    assert_eq!((last[0], last[2]), (0xe0, 0xa0));
}

#[test]
fn a_renewal_by_a_bad_token_another_user_or_fewer_roles_disconnects() {
    for identity in [None, Some(("bob", "a")), Some(("ann", "b"))] {
        let mut driver = connected();
        driver.sends(0xf0, RENEW);
        if let Some((user, role)) = identity {
            accept(&mut driver, user, &[role], 100);
        } else {
            let (ticket, user, subject) = (driver.login().ticket, None, None);
            driver.refuse(Some(ticket), Refusal::NotAuthenticated { user, subject });
        }
        let last = driver.closed_with_error();
        assert_eq!((last[0], last[2]), (0xe0, 0x87), "{identity:?}");
    }
}

#[test]
fn the_old_expiry_applies_until_the_renewal_has_succeeded() {
    let mut driver = connected();
    driver.sends(0xf0, RENEW);
    driver.limit_login(100 * SECOND);
    driver.passes(10 * SECOND);
    assert_eq!(driver.closed_with_error()[2], 0xa0);
}

#[test]
fn a_second_renewal_before_the_answer_is_a_protocol_error() {
    let mut driver = connected();
    driver.sends(0xf0, RENEW);
    driver.login();
    driver.sends(0xf0, RENEW);
    assert!(driver.pending_login().is_none());
    assert_eq!(driver.violated()[2], 0x82);
}
