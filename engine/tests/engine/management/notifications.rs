// SPDX-License-Identifier: Apache-2.0
//! Notifications, with the properties that were recorded from Artemis 2.44.0.

use hind_engine::management::facts::AcceptorFacts;
use hind_ha::Settings;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::event::Event;
use hind_model::message::Message;
use hind_model::security::permissions::{Permission, Permissions};

use crate::harness::broker::*;
use crate::harness::management::{Ask, request};

impl Broker {
    /// The notifications that client 1 has been given since the last look.
    pub(super) fn notifications(&mut self) -> Vec<std::sync::Arc<Message>> {
        let events = std::mem::take(&mut self.events).into_iter();
        let mine = events.filter(|(to, _)| to.0 == 1);
        let messages = mine.filter_map(|(_, event)| match event {
            Event::Deliver(delivery) => Some(delivery.message),
            _ => None,
        });
        messages.collect()
    }
}

pub(super) fn property_text(message: &Message, name: &str) -> String {
    let value = message.properties.get(name);
    value.map_or_else(
        || "missing".to_owned(),
        |value| value.to_text().into_owned(),
    )
}

#[test]
fn bindings_consumers_and_sessions_cause_notifications() {
    let mut broker = Broker::managed(Settings::default());
    broker.consume(1, 2, "activemq.notifications", Some(Multicast));
    broker.notifications();
    broker.connect(2, "bob");
    broker.consume(2, 5, "notif.q", Some(Anycast));
    broker.lose(2);
    let notifications = broker.notifications();
    let kinds: Vec<String> = notifications
        .iter()
        .map(|it| property_text(it, "_AMQ_NotifType"))
        .collect();
    assert_eq!(
        kinds,
        [
            "SESSION_CREATED",
            "BINDING_ADDED",
            "CONSUMER_CREATED",
            "CONSUMER_CLOSED",
            "SESSION_CLOSED"
        ]
    );
    let consumer = &notifications[2];
    for (name, value) in [
        ("_AMQ_Address", "notif.q"),
        ("_AMQ_RoutingName", "notif.q"),
        ("_AMQ_Distance", "0"),
        ("_AMQ_ConsumerCount", "1"),
        ("_AMQ_ConsumerName", "5"),
        ("_AMQ_User", "bob"),
        ("_AMQ_ValidatedUser", "bob"),
        ("_AMQ_CertSubjectDN", "unavailable"),
        ("_AMQ_NotifTimestamp", "1000000"),
    ] {
        assert_eq!(property_text(consumer, name), value, "{name}");
    }
    assert_eq!((consumer.durable, consumer.priority), (true, 0));
    assert!(property_text(&notifications[1], "_AMQ_ClusterName").starts_with("notif.q"));
}

#[test]
fn the_consumers_of_a_deleted_queue_are_reported_as_closed() {
    let mut broker = Broker::managed(Settings::default());
    broker.connect(2, "bob");
    broker.consume(2, 5, "notif.q", Some(Anycast));
    broker.consume(2, 6, "notif.q", Some(Anycast));
    let found = notified_by(
        &mut broker,
        &Ask::Operation("destroyQueue", r#"["notif.q",true]"#),
        &["_AMQ_NotifType", "_AMQ_ConsumerCount"],
    );
    assert_eq!(
        found,
        [
            "CONSUMER_CLOSED 1",
            "CONSUMER_CLOSED 0",
            "BINDING_REMOVED missing"
        ]
    );
}

#[test]
fn a_new_divert_is_reported_as_a_binding() {
    let divert = r#"["d","route","from","to",false,"n = 1",null]"#;
    let names = [
        "_AMQ_NotifType",
        "_AMQ_Binding_Type",
        "_AMQ_Address",
        "_AMQ_ClusterName",
        "_AMQ_RoutingName",
        "_AMQ_FilterString",
    ];
    let found = notified_by(
        &mut Broker::managed(Settings::default()),
        &Ask::Operation("createDivert", divert),
        &names,
    );
    assert_eq!(found, ["BINDING_ADDED 2 from d route n = 1"]);
}

/// These properties of each notification that a request to the broker causes.
fn notified_by(broker: &mut Broker, ask: &Ask<'_>, names: &[&str]) -> Vec<String> {
    broker.consume(1, 2, "activemq.notifications", Some(Multicast));
    broker.notifications();
    broker.send(1, request("broker", ask), None);
    let all = broker.notifications().into_iter();
    all.filter(|it| &*it.address == "activemq.notifications")
        .map(|it| Vec::from_iter(names.iter().map(|name| property_text(&it, name))).join(" "))
        .collect()
}

#[test]
fn no_notification_is_sent_without_a_listener() {
    let mut broker = Broker::managed(Settings::default());
    broker.consume(1, 2, "#", Some(Multicast));
    broker.notifications();
    broker.connect(2, "bob");
    broker.consume(2, 5, "notif.q", Some(Anycast));
    assert!(broker.notifications().is_empty());
}

#[test]
fn failed_logins_and_denied_permissions_cause_notifications() {
    let mut settings = Settings::default();
    settings.engine.security_enabled = true;
    let mut all = Permissions::default();
    for permission in Permission::ALL {
        all.grant(*permission, "admin");
    }
    let _ = settings.engine.security.insert("#", all);
    let mut broker = Broker::managed(settings);
    broker.consume(1, 2, "activemq.notifications", Some(Multicast));
    broker.connect(2, "bob");
    broker.notifications();
    broker.send(2, message("orders", "x"), Some(Anycast));
    let client = hind_model::id::ConnectionId(2);
    broker.input(Input::Rejected(client, Some("eve".to_owned())));
    let notifications = broker.notifications();
    assert_eq!(notifications.len(), 2);
    for (which, name, value) in [
        (0, "_AMQ_NotifType", "SECURITY_PERMISSION_VIOLATION"),
        (0, "_AMQ_Address", "orders"),
        (0, "_AMQ_CheckType", "SEND"),
        (0, "_AMQ_User", "bob"),
        (1, "_AMQ_NotifType", "SECURITY_AUTHENTICATION_VIOLATION"),
        (1, "_AMQ_User", "eve"),
    ] {
        assert_eq!(property_text(&notifications[which], name), value, "{name}");
    }
}

#[test]
fn an_acceptor_that_is_stopped_or_started_is_notified_of() {
    let mut settings = Settings::default();
    settings.engine.management.acceptors = vec![AcceptorFacts {
        name: "mqtt".into(),
        parameters: [("port".to_owned(), "1883".to_owned())].into(),
        lock: None,
    }];
    let mut broker = Broker::managed(settings);
    broker.consume(1, 2, "activemq.notifications", Some(Multicast));
    broker.notifications();
    for operation in ["stop", "start"] {
        let ask = request("acceptor.mqtt", &Ask::Operation(operation, ""));
        broker.send(1, ask, None);
    }
    let notifications = broker.notifications().into_iter();
    let notifications = notifications.filter(|it| it.properties.get("_AMQ_NotifType").is_some());
    let notified: Vec<_> = notifications
        .map(|it| {
            (
                property_text(&it, "_AMQ_NotifType"),
                property_text(&it, "port"),
            )
        })
        .collect();
    let expected = ["ACCEPTOR_STOPPED", "ACCEPTOR_STARTED"];
    assert_eq!(
        notified,
        expected.map(|it| (it.to_owned(), "1883".to_owned()))
    );
}
