// SPDX-License-Identifier: Apache-2.0
//! The logging and notification plugins.

use hind_engine::notice::Notice;
use hind_ha::Settings;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::command::Outcome;
use hind_model::id::ConnectionId;
use hind_model::settings::PluginOption;

use super::notifications::property_text;
use crate::harness::broker::*;

fn with_options(options: &[(&str, PluginOption)]) -> Broker {
    let mut settings = Settings::default();
    let options = options.iter().map(|(_, option)| *option);
    settings.engine.management.set_plugins(options.collect());
    Broker::managed(settings)
}

/// A client connects, has a message expire, consumes another, and is lost.
fn visit(broker: &mut Broker) {
    broker.connect(2, "bob");
    broker.input(Input::Introduced(ConnectionId(2), Default::default()));
    let mut old = message("q", "old");
    old.expiration = 1;
    broker.send(2, old, Some(Anycast));
    broker.consume(2, 5, "q", Some(Anycast));
    broker.send(2, message("q", "new"), Some(Anycast));
    broker.settle(2, 5, 1, Outcome::Accepted);
    broker.lose(2);
}

fn logged(options: &[(&str, PluginOption)]) -> Vec<String> {
    let mut broker = with_options(options);
    broker.noticed();
    visit(&mut broker);
    let lines = broker
        .noticed()
        .into_iter()
        .filter_map(|notice| match notice {
            Notice::Plugin(line) => Some(line),
            _ => None,
        });
    lines.collect()
}

#[test]
fn each_option_of_the_logging_plugin_has_its_lines() {
    assert_eq!(logged(&[]), Vec::<String>::new());
    let expected: [&[&str]; 6] = [
        &["AMQ841000", "AMQ841001"],
        &["AMQ841002", "AMQ841003"],
        &["AMQ841005", "AMQ841006"],
        &["AMQ841009", "AMQ841009", "AMQ841012", "AMQ841014"],
        &["AMQ841010", "AMQ841010"],
        &["AMQ841007", "AMQ841013"],
    ];
    for (option, expected) in PluginOption::LOGGING.into_iter().zip(expected) {
        let lines = logged(&[option]);
        let ids: Vec<&str> = lines.iter().map(|line| &line[..9]).collect();
        assert_eq!(ids, expected, "{lines:#?}");
    }
}

#[test]
fn the_notification_plugin_adds_its_events_and_none_about_notifications() {
    let mut broker = with_options(&PluginOption::NOTIFICATION);
    broker.consume(1, 2, "activemq.notifications", Some(Multicast));
    broker.notifications();
    visit(&mut broker);
    broker.pass(0);
    let mut notifications = broker.notifications();
    let kind = |it: &_| property_text(it, "_AMQ_NotifType");
    let usual = ["SESSION", "BINDING", "CONSUMER"];
    notifications.retain(|it| !usual.iter().any(|start| kind(it).starts_with(start)));
    let kinds: Vec<String> = notifications.iter().map(|it| kind(it)).collect();
    assert_eq!(
        kinds,
        [
            "CONNECTION_CREATED",
            "ADDRESS_ADDED",
            "MESSAGE_EXPIRED",
            "MESSAGE_DELIVERED",
            "CONNECTION_DESTROYED"
        ]
    );
    let names = [
        "_AMQ_Address",
        "_AMQ_RoutingName",
        "_AMQ_Routing_Type",
        "_AMQ_ConsumerName",
    ];
    let values = names.map(|name| property_text(&notifications[3], name));
    assert_eq!(values, ["q", "q", "1", "5"]);
}
