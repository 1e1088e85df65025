// SPDX-License-Identifier: Apache-2.0
//! Notifications of temporary destinations, which OpenWire clients need before they can send to one.

use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::advisory::AdvisoryCommand::{self, Unwatch, Watch, WatchAll};
use hind_model::advisory::TemporaryChanges;
use hind_model::command::*;
use hind_model::event::Event;
use hind_model::id::*;

use crate::clients::access::secured;
use crate::harness::broker::*;
use crate::harness::resources::{queue, temporary};

const OWNER: u64 = 1;
/// A user without any permission.
const WATCHER: u64 = 2;

impl Broker {
    fn watch(&mut self, command: AdvisoryCommand) {
        self.ask(WATCHER, Command::Advisory(command));
    }
}

#[test]
fn a_watch_by_name_reports_only_that_destination() {
    let mut broker = secured(&[]);
    broker.create(OWNER, temporary("a"));
    broker.watch(Watch("a".into()));
    broker.watch(Watch("b".into()));
    assert_eq!(broker.told(WATCHER), [r#"Temporary(Missing("b"))"#]);
    broker.create(OWNER, temporary("b"));
    broker.create(OWNER, temporary("c"));
    broker.watch(Unwatch("b".into()));
    broker.input(Input::Disconnected(ConnectionId(OWNER)));
    let expected = [
        r#"Temporary(Created(TemporaryQueue, "b"))"#,
        r#"Temporary(Deleted(TemporaryQueue, "a"))"#,
    ];
    assert_eq!(broker.told(WATCHER), expected);
}

#[test]
fn a_watch_of_all_begins_with_the_existing_destinations_in_portions() {
    let mut broker = secured(&[]);
    broker.is_checked = false;
    for number in 0..300 {
        broker.create(OWNER, temporary(&format!("t{number}")));
    }
    broker.watch(WatchAll(Some(Ticket(900))));
    let portions = broker.events.iter().map(|(_, event)| match event {
        Event::Temporary(changes) => match &**changes {
            TemporaryChanges::Existing {
                destinations,
                is_last,
            } => format!("{} {is_last}", destinations.len()),
            other => panic!("{other:?}"),
        },
        other => describe(other.clone()),
    });
    assert_eq!(
        Vec::from_iter(portions),
        ["256 false", "44 true", "done 900"]
    );
}

#[test]
fn a_subscription_queue_is_no_temporary_destination_but_a_temporary_topic_is() {
    let mut broker = secured(&[]);
    broker.watch(WatchAll(None));
    broker.told(WATCHER);
    for name in ["topic", "subscription"] {
        let create = CreateQueue {
            address: "topic".into(),
            routing: Some(Multicast),
            ..temporary(name)
        };
        broker.create(OWNER, create);
    }
    let created = r#"Temporary(Created(TemporaryTopic, "topic"))"#;
    assert_eq!(broker.told(WATCHER), [created]);
}

#[test]
fn a_creation_precedes_a_request_although_the_watcher_waits_for_the_disk() {
    let mut broker = Broker::with(&[]);
    broker.connect(OWNER, "a");
    broker.connect(WATCHER, "a");
    broker.consume(WATCHER, 1, "requests", Some(Anycast));
    broker.watch(WatchAll(None));
    broker.told(WATCHER);
    broker.hold_disk = true;
    broker.send(WATCHER, message("other", "durable"), Some(Anycast));
    broker.create(OWNER, temporary("reply"));
    broker.send(OWNER, message("requests", "request"), Some(Anycast));
    let created = r#"Temporary(Created(TemporaryQueue, "reply"))"#;
    assert_eq!(broker.told(WATCHER), [created]);
    broker.complete_disk();
    assert!(broker.told(WATCHER).contains(&"1 request #1".to_owned()));
}

#[test]
fn only_an_auto_created_queue_can_be_marked_as_temporary_and_only_once() {
    let mut broker = secured(&[]);
    broker.send(OWNER, message("auto", "early reply"), Some(Anycast));
    broker.create(OWNER, queue("explicit"));
    broker.watch(WatchAll(None));
    broker.told(WATCHER);
    for name in ["explicit", "missing", "auto", "auto"] {
        let mark = AdvisoryCommand::MarkTemporary(name.into());
        broker.ask(OWNER, Command::Advisory(mark));
    }
    let created = r#"Temporary(Created(TemporaryQueue, "auto"))"#;
    assert_eq!(broker.told(WATCHER), [created]);
}
