// SPDX-License-Identifier: Apache-2.0
//! The handshake, the login, the inactivity monitor, and the end of a connection.

use std::time::Duration;

use hind_model::command::{self as engine, SessionCommand};
use hind_model::event::{Event, Refusal};
use hind_model::protocol::Close;
use hind_openwire::Options;
use hind_openwire::codec::*;

use crate::driver::*;

fn negotiated() -> Client {
    let options = Options {
        support_advisory: false,
        ..Options::default()
    };
    Client::negotiated(options, &preferences()).0
}

#[test]
fn every_option_is_parsed_and_an_invalid_value_names_its_key() {
    for key in Options::KEYS {
        let values = ["true", "false", "77", "Consumer.*.>;2"];
        let mut parsed = values
            .into_iter()
            .filter_map(|value| Options::parse([(key, value)]).ok());
        assert!(parsed.any(|options| options != Options::default()), "{key}");
    }
    let error = Options::parse([("useKeepAlive", "yes")]).expect_err("not a boolean");
    assert_eq!(
        error.to_string(),
        "useKeepAlive=yes: expected true or false"
    );
}

#[test]
fn a_first_command_other_than_wire_format_info_closes_the_connection() {
    let mut client = Client::accepted(Options::default());
    client.sends(connection_info());
    client.assert_closed_with_error();
    assert!(client.violation.is_some() && client.pending_login().is_none());
}

#[test]
fn a_cache_that_is_too_small_for_the_java_client_is_declined() {
    for (cache_size, is_offered) in [(8, false), (128, true), (0, true)] {
        let own = Preferences {
            cache_size,
            ..preferences()
        };
        assert_eq!(
            Client::negotiated(Options::default(), &own).1.cache,
            is_offered
        );
    }
}

#[test]
fn a_command_before_the_login_is_refused_and_reaches_no_engine() {
    let mut client = negotiated();
    client.sends(Message {
        header: ASKS,
        ..message("q")
    });
    assert_eq!(client.exception().0, "javax.jms.IllegalStateException");
    assert_eq!(client.asked(), []);
}

#[test]
fn a_wrong_password_is_refused_and_the_socket_closes_later_without_a_second_attempt() {
    let mut client = negotiated();
    client.sends(connection_info());
    let ticket = client.login().ticket;
    client.refuse(
        Some(ticket),
        Refusal::NotAuthenticated {
            user: Some("user".into()),
            subject: None,
        },
    );
    assert_eq!(client.exception().0, "java.lang.SecurityException");
    client.sends_all([remove_connection().into(), connection_info().into()]);
    assert!(client.is_open() && client.pending_login().is_none());
    client.passes(Duration::from_secs(2));
    client.assert_closed_with_error();
}

#[test]
fn a_client_id_in_use_is_refused_and_its_session_closed() {
    let mut client = negotiated();
    client.sends(connection_info());
    client.accept_login();
    let claim = client.asked().iter().find_map(ticket);
    client.refuse(claim, Refusal::MetadataInUse("client".into()));
    assert_eq!(client.exception().0, "javax.jms.InvalidClientIDException");
    assert_eq!(client.steps(), ["SessionClose"]);
}

#[test]
fn a_reconnecting_client_supersedes_its_former_connection_before_its_replay_is_read() {
    let mut client = negotiated();
    let info = ConnectionInfo {
        fault_tolerant: true,
        failover_reconnect: true,
        ..connection_info()
    };
    client.sends_all([info.into(), message("q").into()]);
    client.accept_login();
    let commands = client.confirm_all();
    let supersedes = |it: &engine::Command| matches!(it, engine::Command::Session(_, SessionCommand::Supersede(name)) if **name == *CONNECTION);
    assert!(commands.iter().any(supersedes), "{commands:?}");
    assert_eq!(client.steps(), ["Send q"]);
}

#[test]
fn an_idle_connection_gets_keep_alives_and_a_silent_client_is_closed() {
    let mut client = Client::connected();
    client.passes(Duration::from_secs(10));
    assert_eq!(client.received_one(), KeepAliveInfo::default().into());
    client.passes(Duration::from_secs(29));
    client.sends(KeepAliveInfo { header: ASKS });
    assert_eq!(client.received().len(), 2, "a keep-alive and the echo");
    client.passes(Duration::from_secs(29));
    assert!(client.is_open());
    client.passes(Duration::from_secs(1));
    client.assert_closed_with_error();
}

#[test]
fn either_side_can_turn_the_inactivity_monitor_off() {
    let off = Options {
        use_keep_alive: false,
        ..Options::default()
    };
    let (mut first, announced) = Client::negotiated(off, &preferences());
    assert_eq!(announced.max_inactivity_ms, 0);
    let off = Preferences {
        max_inactivity_ms: 0,
        ..preferences()
    };
    let (mut second, _) = Client::negotiated(Options::default(), &off);
    for client in [&mut first, &mut second] {
        client.passes(Duration::from_secs(3_600));
        assert!(client.is_open() && client.received().is_empty());
    }
}

#[test]
fn a_removed_connection_deletes_its_temporary_queues_and_may_log_in_again() {
    let mut client = Client::connected();
    let destination = Some(Destination {
        kind: DestinationKind::TempQueue,
        name: "ID:test-1:1:1".into(),
    });
    client.sends(DestinationInfo {
        destination,
        ..DestinationInfo::default()
    });
    client.confirm_all();
    client.sends(remove_connection());
    assert_eq!(
        client.received(),
        [],
        "not before the acknowledgements are durable"
    );
    let steps = Vec::from_iter(client.confirm_all().iter().map(describe));
    assert_eq!(steps, ["DeleteQueue", "SessionClose", "SessionClose"]);
    client.expect_response();
    client.sends(connection_info());
    assert!(client.pending_login().is_some());
}

#[test]
fn a_shutdown_closes_after_the_pending_responses() {
    let mut client = Client::connected();
    client.sends_all([
        Message {
            header: ASKS,
            ..message("q")
        }
        .into(),
        ShutdownInfo::default().into(),
    ]);
    assert!(client.is_open());
    client.confirm_all();
    client.expect_response();
    assert_eq!(client.close, Some(Close::Orderly));
}

#[test]
fn a_stopping_broker_leaves_a_send_unanswered_so_that_the_client_repeats_it() {
    let mut client = Client::connected();
    client.sends(Message {
        header: ASKS,
        ..message("q")
    });
    client.notify(Event::Stopping);
    client.assert_closed_with_error();
    assert_eq!(client.received(), []);
}

#[test]
fn sessions_beyond_the_limit_are_refused() {
    let mut client = Client::connected();
    let session = |number, header| {
        SessionInfo {
            header,
            session_id: session_id(number),
        }
        .into()
    };
    client.sends_all((2..=10_000).map(|number| session(number, Header::default())));
    client.sends_all([session(10_001, ASKS)]);
    assert_eq!(
        client.exception().0,
        "javax.jms.ResourceAllocationException"
    );
}
