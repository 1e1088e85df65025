// SPDX-License-Identifier: Apache-2.0
//! Limits for each user, and the validated user of a message.

use hind_ha::Settings;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::ResourceCommand;
use hind_model::message::properties::{VALIDATED_USER, Value};

use crate::harness::broker::*;
use crate::harness::resources::queue;

#[test]
fn a_user_creates_no_more_queues_than_the_limit_allows() {
    let mut settings = Settings::default();
    settings.engine.max_queues = [("ann".into(), 2)].into();
    let mut broker = Broker::start(settings);
    broker.connect(1, "ann");
    broker.connect(2, "bob");
    assert_eq!(broker.create(1, queue("a")), "done");
    // One that is made by using it counts as well.
    broker.consume(1, 1, "b", Some(Anycast));
    let refused = "refused AMQ229111: Too many queues created by user 'ann'. Queues allowed: 2.";
    assert_eq!(broker.create(1, queue("c")), refused);
    broker.told(1);
    broker.consume(1, 2, "d", Some(Anycast));
    assert_eq!(broker.told(1), [refused]);
    for name in ["c", "d", "e"] {
        assert_eq!(broker.create(2, queue(name)), "done", "others may");
    }
    let delete = ResourceCommand::DeleteQueue { queue: "a".into() };
    broker.resource(1, delete);
    assert_eq!(broker.create(1, queue("f")), "done", "there is room again");
}

#[test]
fn a_message_without_a_validated_user_is_refused_where_one_is_required() {
    let mut settings = Settings::default();
    settings.engine.reject_empty_validated_user = true;
    let mut broker = Broker::start(settings.clone());
    broker.connect(1, "ann");
    broker.send(1, message("a", "x"), Some(Anycast));
    let refused = "refused AMQ229225: Validated User is not set";
    assert_eq!(broker.told(1), [refused]);
    let named = with_property(message("a", "x"), VALIDATED_USER, Value::Text("eve"));
    broker.send(1, named, Some(Anycast));
    assert!(broker.told(1)[0].starts_with("done"), "it names somebody");

    settings.engine.populate_validated_user = true;
    let mut broker = Broker::start(settings);
    broker.connect(1, "ann");
    broker.connect(2, "");
    broker.send(1, message("a", "x"), Some(Anycast));
    assert!(
        broker.told(1)[0].starts_with("done"),
        "the broker names her"
    );
    broker.send(2, message("a", "x"), Some(Anycast));
    assert_eq!(broker.told(2), [refused]);
}
