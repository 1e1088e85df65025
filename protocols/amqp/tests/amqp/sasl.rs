// SPDX-License-Identifier: Apache-2.0
//! Logging in before the connection is opened.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hind_amqp::Options;
use hind_amqp::codec::{
    Composite, Encoder, Frame, FrameKind, Open, ProtocolId, SaslChallenge, SaslInit,
    SaslMechanisms, SaslOutcome, SaslResponse, Symbol, Symbols,
};
use hind_model::event::Refusal;
use hind_model::protocol::{Close, Connection as _};
use hind_model::security::exchange::{End, Exchange, Method, Step};
use hind_model::security::login::Proof;
use hind_model::security::user::Identity;

use crate::driver::{Driver, begin, frame, open};

/// A client that has received the mechanisms.
fn after_sasl_header(options: Options) -> Driver {
    let mut driver = Driver::with(options);
    driver.header(ProtocolId::Sasl);
    driver.expects(["AMQP 3 1.0.0", "sasl-mechanisms"]);
    driver
}

fn init<'a>(mechanism: &'a str, response: Option<&'a [u8]>) -> SaslInit<'a> {
    SaslInit {
        mechanism: Symbol(mechanism),
        initial_response: response,
        hostname: None,
    }
}

fn sasl<'p>(performative: &impl Composite<'p>) -> Vec<u8> {
    let mut out = BytesMut::new();
    Frame::write(FrameKind::Sasl, 0, &mut out, |out| {
        performative.write(&mut Encoder::new(out));
    });
    out.to_vec()
}

fn refused() -> Refusal {
    let (user, subject) = (Some("user".to_owned()), None);
    Refusal::NotAuthenticated { user, subject }
}

/// Asserts that the broker sends this outcome and closes the connection.
#[track_caller]
fn assert_refused(mut driver: Driver, outcome: &str) {
    driver.expects([outcome]);
    assert!(matches!(driver.close, Some(Close::Refused(_))));
}

#[test]
fn amqp_5_3_a_header_of_sasl_is_answered_with_the_mechanisms() {
    for (configured, announced) in [
        ("PLAIN,ANONYMOUS", "[PLAIN,ANONYMOUS]"),
        ("EXTERNAL", "[EXTERNAL]"),
        // The host provides no SCRAM, but the list must not be empty.
        ("SCRAM-SHA-256", "[ANONYMOUS]"),
    ] {
        let options = Options::parse([("saslMechanisms", configured)]);
        let mut driver = Driver::with(options.expect("a valid parameter"));
        driver.header(ProtocolId::Sasl);
        let mechanisms = format!("sasl-mechanisms channel=0 sasl-server-mechanisms={announced}");
        driver.expects(["AMQP 3 1.0.0", &mechanisms]);
    }
}

#[test]
fn after_the_login_the_connection_ttl_limits_the_wait_for_open() {
    for has_sent_header in [false, true] {
        let mut driver = after_sasl_header(Options::default());
        driver.writes(&sasl(&init("PLAIN", Some(b"\0user\0password"))));
        driver.accept_login();
        if has_sent_header {
            driver.header(ProtocolId::Amqp);
        }
        driver.frames();
        driver.passes(Duration::from_secs(59));
        driver.expects([]);
        assert_eq!(driver.close, None);
        driver.passes(Duration::from_secs(1));
        match has_sent_header {
            true => driver.expects_close("amqp:resource-limit-exceeded"),
            false => driver.expects([]),
        }
        assert!(matches!(driver.close, Some(Close::Refused(_))));
    }
}

#[test]
fn amqp_5_3_3_5_a_new_header_follows_a_successful_outcome() {
    let mut driver = after_sasl_header(Options::default());
    driver.writes(&sasl(&init("PLAIN", Some(b"\0user\0password"))));
    driver.expects([]);
    driver.accept_login();
    driver.expects(["sasl-outcome code=0 !additional-data"]);
    driver.header(ProtocolId::Amqp);
    driver.expects(["AMQP 0 1.0.0"]);
    driver.sends_frame(&open());
    driver.completes_all();
    driver.expects(["open"]);

    let mut driver = after_sasl_header(Options::default());
    driver.writes(&sasl(&init("ANONYMOUS", None)));
    driver.accept_login();
    driver.frames();
    driver.sends_frame(&open());
    driver.expects(["AMQP 0 1.0.0"]);
    assert!(driver.violation.is_some());
}

#[test]
fn amqp_5_3_3_6_a_wrong_password_is_auth() {
    let mut driver = after_sasl_header(Options::default());
    driver.writes(&sasl(&init("PLAIN", Some(b"\0user\0wrong"))));
    let login = driver.login();
    let credentials = login.credentials;
    let output = (credentials.user.as_deref(), credentials.password.as_deref());
    assert_eq!(output, (Some("user"), Some("wrong")));
    driver.refuse(Some(login.ticket), refused());
    assert_refused(driver, "sasl-outcome code=1 !additional-data");
    for response in [
        &b"user"[..],
        b"\0user",
        b"\0user\0pass\0word",
        b"\0us\xff\0word",
    ] {
        let mut driver = after_sasl_header(Options::default());
        driver.writes(&sasl(&init("PLAIN", Some(response))));
        assert_refused(driver, "sasl-outcome code=1");
    }
}

#[test]
fn amqp_5_3_3_6_a_transient_failure_is_sys_temp() {
    let mut driver = after_sasl_header(Options::default());
    driver.writes(&sasl(&init("ANONYMOUS", None)));
    let ticket = Some(driver.login().ticket);
    driver.refuse(ticket, Refusal::Stopping);
    assert_refused(driver, "sasl-outcome code=4");
}

#[test]
fn amqp_5_3_3_2_a_mechanism_that_was_not_offered_is_auth() {
    for mechanism in ["X", "plain", "EXTERNAL", "SCRAM-SHA-256", ""] {
        let mut driver = after_sasl_header(Options::default());
        driver.writes(&sasl(&init(mechanism, Some(b"\0user\0password"))));
        assert_refused(driver, "sasl-outcome code=1");
    }
}

#[test]
fn external_authenticates_by_the_certificate_alone() {
    let options = Options::parse([("saslMechanisms", "EXTERNAL")]).expect("a valid parameter");
    for response in [None, Some(&b""[..])] {
        let mut driver = after_sasl_header(options.clone());
        driver.writes(&sasl(&init("EXTERNAL", response)));
        assert_eq!(driver.login().exchanged, Some(End::ByCertificate));
    }
    let mut driver = after_sasl_header(options);
    driver.writes(&sasl(&init("EXTERNAL", Some(b"admin"))));
    assert_refused(driver, "sasl-outcome code=1");
}

/// An exchange that expects the responses `first` and `second`.
#[derive(Debug)]
struct Twice(bool);

impl Method for Twice {
    fn name(&self) -> &str {
        "SCRAM-SHA-256"
    }

    fn begin(&self) -> Box<dyn Exchange> {
        Box::new(Self(false))
    }
}

impl Exchange for Twice {
    fn step(&mut self, data: Option<&[u8]>) -> Step {
        match (std::mem::replace(&mut self.0, true), data) {
            (false, Some(b"first")) => Step::Continue(Bytes::from_static(b"go-on")),
            (true, Some(b"second")) => Step::Accept {
                identity: Identity::default(),
                data: Some(Bytes::from_static(b"signature")),
            },
            _ => Step::Refuse,
        }
    }
}

#[test]
fn amqp_5_3_2_challenges_follow_the_mechanism() {
    let options = Options {
        mechanisms: vec!["SCRAM-SHA-256".to_owned()],
        methods: vec![Arc::new(Twice(false))],
        ..Options::default()
    };
    for (response, end) in [(&b"second"[..], true), (b"third", false)] {
        let mut driver = after_sasl_header(options.clone());
        driver.writes(&sasl(&init("SCRAM-SHA-256", Some(b"first"))));
        driver.expects(["sasl-challenge challenge=go-on"]);
        driver.writes(&sasl(&SaslResponse { response }));
        let login = driver.login();
        if end {
            assert_eq!(login.exchanged, Some(End::Proven(Identity::default())));
            let identity = Identity::default();
            let logged_in = hind_model::event::Event::LoggedIn(login.ticket, identity);
            driver.notify(logged_in);
            driver.expects(["sasl-outcome code=0 additional-data=signature"]);
        } else {
            assert_eq!(login.exchanged, Some(End::Refuted));
            driver.refuse(Some(login.ticket), refused());
            assert_refused(driver, "sasl-outcome code=1 !additional-data");
        }
    }
    // PLAIN without an initial response gets an empty challenge.
    let mut driver = after_sasl_header(Options::default());
    driver.writes(&sasl(&init("PLAIN", None)));
    driver.expects(["sasl-challenge"]);
    let response = b"\0user\0password";
    driver.writes(&sasl(&SaslResponse { response }));
    assert_eq!(driver.login().credentials.user.as_deref(), Some("user"));
}

#[test]
fn amqp_5_3_2_an_unexpected_sasl_frame_closes() {
    let mechanisms = SaslMechanisms {
        sasl_server_mechanisms: Symbols(vec!["PLAIN"]),
    };
    let outcome = SaslOutcome {
        code: 0,
        additional_data: None,
    };
    let again = [sasl(&init("PLAIN", None)), sasl(&init("ANONYMOUS", None))];
    for output in [
        sasl(&mechanisms),
        sasl(&SaslChallenge { challenge: b"" }),
        sasl(&outcome),
        sasl(&SaslResponse { response: b"" }),
        frame(0, &begin()),
        again.concat(),
    ] {
        let mut driver = after_sasl_header(Options::default());
        driver.writes(&output);
        assert!(driver.violation.is_some());
        let output = driver.frames();
        assert!(
            !output.iter().any(|output| output.is("sasl-outcome")),
            "{output:?}"
        );
    }
}

#[test]
fn amqp_5_3_1_an_empty_or_long_frame_closes() {
    let mut two = sasl(&init("ANONYMOUS", None));
    two.push(0x40);
    two[3] += 1;
    for output in [
        &[0, 0, 0, 8, 2, 1, 0, 0][..],
        &two,
        &65_537_u32.to_be_bytes(),
    ] {
        let mut driver = after_sasl_header(Options::default());
        driver.writes(output);
        assert!(driver.violation.is_some());
        driver.expects([]);
    }
}

#[test]
fn amqp_5_3_1_channel_and_extended_header_are_ignored() {
    let plain = sasl(&init("ANONYMOUS", None));
    let mut odd = plain.clone();
    odd.splice(6..8, [0xff, 0xff, 1, 2, 3, 4]);
    (odd[3], odd[4]) = (odd[3] + 4, 3);
    let mut driver = after_sasl_header(Options::default());
    driver.writes(&odd);
    driver.accept_login();
    driver.expects(["sasl-outcome code=0"]);
}

#[test]
fn amqp_5_3_3_2_no_host_is_the_default_one() {
    for hostname in [None, Some("broker.example"), Some("another.example")] {
        let mut driver = after_sasl_header(Options::default());
        driver.writes(&sasl(&SaslInit {
            hostname,
            ..init("ANONYMOUS", None)
        }));
        driver.accept_login();
        driver.header(ProtocolId::Amqp);
        driver.sends_frame(&Open { hostname, ..open() });
        driver.completes_all();
        driver.expects(["sasl-outcome code=0", "AMQP 0 1.0.0", "open"]);
    }
}

fn with_token_mechanisms() -> Driver {
    let options = Options::parse([("saslMechanisms", "OAUTHBEARER,XOAUTH2")]);
    after_sasl_header(options.expect("a valid parameter"))
}

#[test]
fn a_bearer_token_is_the_password_in_the_first_response_or_after_an_empty_challenge() {
    let token = "t".repeat(32 << 10);
    for (mechanism, first, is_initial) in [
        ("OAUTHBEARER", "n,a=ann,", true),
        ("OAUTHBEARER", "n,a=ann,", false),
        ("XOAUTH2", "user=ann", true),
    ] {
        let response = format!("{first}\x01auth=Bearer {token}\x01\x01");
        let response = response.as_bytes();
        let mut driver = with_token_mechanisms();
        driver.writes(&sasl(&init(mechanism, is_initial.then_some(response))));
        if !is_initial {
            driver.expects(["sasl-challenge"]);
            driver.writes(&sasl(&SaslResponse { response }));
        }
        assert_eq!(driver.machine.login_proof(), Proof::Bearer);
        assert!(!format!("{:?}", driver.machine).contains("tttt"));
        let sent = driver.login().credentials;
        assert_eq!(
            (sent.user.as_deref(), sent.password.as_ref()),
            (Some("ann"), Some(&token))
        );
    }
}

#[test]
fn a_mutated_bearer_message_is_refused_without_being_quoted_or_yields_part_of_itself() {
    let mut state = 1u64;
    let mut next = || {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (state >> 33) as usize
    };
    let mut outcomes = [0; 2];
    for round in 0..2000 {
        let (mechanism, first) = [("OAUTHBEARER", "n,a=ann,"), ("XOAUTH2", "user=ann")][round % 2];
        let mut response = format!("{first}\x01auth=Bearer secret\x01\x01").into_bytes();
        let at = next() % response.len();
        let end = response.len().min(at + next() % 3);
        response.splice(at..end, b"\x01 ,=\xffa".get(next() % 8).copied());
        let mut driver = with_token_mechanisms();
        driver.writes(&sasl(&init(mechanism, Some(&response))));
        outcomes[usize::from(driver.is_open())] += 1;
        if driver.is_open() {
            let token = driver.login().credentials.password.expect("a token");
            assert!(
                !token.contains('\x01') && String::from_utf8_lossy(&response).contains(&token),
                "round {round}"
            );
        } else {
            assert!(
                !format!("{:?}", driver.close).contains("sec"),
                "round {round}"
            );
            assert_refused(driver, "sasl-outcome code=1");
        }
    }
    assert!(outcomes.iter().all(|count| *count > 200), "{outcomes:?}");
}

#[test]
fn an_expired_token_closes_the_connection_at_every_stage() {
    for stage in 0..3 {
        let mut driver = with_token_mechanisms();
        driver.writes(&sasl(&init(
            "XOAUTH2",
            Some(b"user=\x01auth=Bearer t\x01\x01"),
        )));
        driver.limit_login(Duration::from_secs(10));
        driver.accept_login();
        if stage > 0 {
            driver.header(ProtocolId::Amqp);
        }
        if stage > 1 {
            driver.sends_frame(&open());
            driver.completes_all();
        }
        driver.frames();
        driver.passes(Duration::from_secs(9));
        assert_eq!(driver.close, None);
        driver.passes(Duration::from_secs(1));
        let close = "close channel=0 error=amqp:connection:forced";
        match stage {
            0 => driver.expects([]),
            1 => driver.expects(["open", close]),
            _ => driver.expects([close]),
        }
        assert!(
            matches!(&driver.close, Some(Close::Refused(why)) if why.contains("user ann has expired"))
        );
    }
}
