// SPDX-License-Identifier: Apache-2.0
//! Operations that the host carries out, and attributes of security and of the host.

use hind_engine::management::host::{HostAnswer, HostRequest, HostState, UserRequest};
use hind_ha::Settings;
use hind_ha::effect::HostCommand;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::id::{ConnectionId, Ticket};
use hind_model::json::Json;
use hind_model::security::permissions::{Permission, Permissions};

use super::{Ask, request};
use crate::harness::broker::*;

impl Broker {
    /// Calls an operation of the broker, and returns what that asks of the host.
    fn asked_of_host(&mut self, client: u64, operation: &str, with: &str) -> (Ticket, HostRequest) {
        self.send(
            client,
            request("broker", &Ask::Operation(operation, with)),
            None,
        );
        match self.host_commands.pop() {
            Some(HostCommand::Manage(ticket, request)) => (ticket, request),
            other => panic!("{other:?}"),
        }
    }

    fn answer_as_host(&mut self, ticket: Ticket, answer: HostAnswer) {
        self.input(Input::Managed(ticket, Box::new(answer)));
    }

    fn reply_text(&mut self) -> Option<String> {
        let reply = self.reply()?;
        Some(String::from_utf8_lossy(reply.body.inline()?).into_owned())
    }
}

#[test]
fn the_reply_and_later_commands_wait_for_the_hosts_answer() {
    let mut broker = Broker::managed(Settings::default());
    let (ticket, asked) = broker.asked_of_host(1, "listUser", r#"[""]"#);
    assert_eq!(asked, HostRequest::Users(UserRequest::List(None)));
    broker.send(1, message("later", "x"), Some(Anycast));
    assert_eq!(
        (broker.reply_text(), broker.queue_len("later")),
        (None, None)
    );
    broker.answer_as_host(ticket, Ok("users".into()));
    assert_eq!(broker.reply_text().as_deref(), Some(r#"["users"]"#));
    assert_eq!(broker.queue_len("later"), Some(1));

    let (ticket, _) = broker.asked_of_host(1, "removeUser", r#"["bob"]"#);
    broker.answer_as_host(ticket, Err("no such user".to_owned()));
    assert_eq!(broker.reply_text().as_deref(), Some(r#"["no such user"]"#));
}

#[test]
fn a_caller_that_has_left_is_closed_after_the_answer() {
    let mut broker = Broker::managed(Settings::default());
    broker.connect(2, "bob");
    let (ticket, _) = broker.asked_of_host(2, "reloadConfigurationFile", "");
    broker.lose(2);
    broker.answer_as_host(ticket, Ok(Json::Null));
    assert_eq!(broker.node.engine().client_count(), 1);
}

#[test]
fn the_host_has_a_limited_number_of_requests() {
    let mut broker = Broker::managed(Settings::default());
    for client in 2..66 {
        broker.connect(client, "bob");
        broker.asked_of_host(client, "exportConfigAsProperties", "");
    }
    let refused = broker.result("broker", "exportConfigAsProperties", "");
    assert!(
        refused.contains("operations that wait for files"),
        "{refused}"
    );
}

#[test]
fn passwords_are_in_no_audit_line_and_no_debug_text() {
    let mut settings = Settings::default();
    settings.engine.audit.base = true;
    settings.engine.audit.resource = true;
    let mut broker = Broker::managed(settings);
    let mut texts = Vec::new();
    for (operation, with) in [
        ("addUser", r#"["bob","secret","amq",false]"#),
        ("resetUser", r#"["bob","secret",null]"#),
    ] {
        let (ticket, asked) = broker.asked_of_host(1, operation, with);
        texts.push(format!("{asked:?}"));
        broker.answer_as_host(ticket, Ok(Json::Null));
    }
    broker.result(
        "broker",
        "addConnector",
        r#"["c","tcp://a:1?keyStorePassword=secret"]"#,
    );
    let text = format!("{texts:?} {:?}", broker.noticed());
    for id in ["AMQ601152", "AMQ601155", "AMQ601762"] {
        assert!(text.contains(id), "{id} in {text}");
    }
    assert!(!text.contains("secret"), "{text}");
}

#[test]
fn the_status_has_what_the_host_has_reported() {
    let mut broker = Broker::managed(Settings::default());
    broker.input(Input::HostState(Box::new(HostState {
        cached_logins: 3,
        is_web_server_started: false,
        properties_files: vec![("a.properties".to_owned(), 1.into())],
        user_files: vec![("users.properties".to_owned(), 2.into())],
    })));
    assert_eq!(broker.attribute("broker", "AuthenticationCacheSize"), "[3]");
    let status = broker.attribute("broker", "Status");
    let [status]: [String; 1] = serde_json::from_str(&status).expect("a text");
    let status: serde_json::Value = serde_json::from_str(&status).expect("JSON");
    assert_eq!(status["configuration"]["properties"]["a.properties"], 1);
    assert_eq!(
        status["server"]["jaas"]["properties"]["users.properties"],
        2
    );
    assert_eq!(status["server"]["state"], "STARTED");
}

#[test]
fn logins_and_permission_checks_are_counted() {
    let mut all = Permissions::default();
    for permission in Permission::ALL {
        all.grant(*permission, "admin");
    }
    let mut settings = Settings::default();
    settings.engine.security_enabled = true;
    settings.engine.security.put("#", Some(all));
    let mut broker = Broker::managed(settings);
    broker.connect(2, "bob");
    broker.send(2, message("replies", "x"), Some(Anycast));
    broker.input(Input::Rejected(ConnectionId(2), Some("eve".to_owned())));
    let mut read = |name| broker.attribute("broker", name);
    assert_eq!(read("AuthenticationSuccessCount"), "[2]");
    assert_eq!(read("AuthenticationFailureCount"), "[1]");
    assert_eq!(read("AuthorizationFailureCount"), "[1]");
    assert_eq!(read("AuthorizationCacheSize"), "[1]");
    assert_ne!(
        read("AuthorizationSuccessCount"),
        read("AuthorizationSuccessCount")
    );
}
