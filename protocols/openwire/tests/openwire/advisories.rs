// SPDX-License-Identifier: Apache-2.0
//! Advisories, virtual topics and consumer options.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::address::routing_type::RoutingType;
use hind_model::advisory::{self, AdvisoryCommand};
use hind_model::command::{self as engine, ConsumerCommand, ConsumerOpen, Subscription};
use hind_model::message::{self, Kind, PropertiesBuilder, Value};
use hind_openwire::Options;
use hind_openwire::codec::*;

use crate::driver::*;

fn topic(name: &str) -> Option<Destination> {
    Some(Destination {
        kind: DestinationKind::Topic,
        name: name.into(),
    })
}

fn consumer_of(destination: Option<Destination>) -> ConsumerInfo {
    ConsumerInfo {
        destination,
        ..consumer_info(10)
    }
}

fn advisory_commands(commands: Vec<engine::Command>) -> Vec<AdvisoryCommand> {
    let about_advisories = commands.into_iter().filter_map(|command| match command {
        engine::Command::Advisory(command) => Some(command),
        _ => None,
    });
    about_advisories.collect()
}

/// A client on an acceptor with advisories, and the commands that followed the grant of its client id.
fn announced() -> (Client, Vec<AdvisoryCommand>) {
    let (mut client, _) = Client::negotiated(Options::default(), &preferences());
    client.sends(ConnectionInfo {
        password: Password(Some("secret".into())),
        ..connection_info()
    });
    client.accept_login();
    assert_eq!(advisory_commands(client.confirm_all()), []);
    client.expect_response();
    client.sends(SessionInfo {
        header: Header::default(),
        session_id: session_id(1),
    });
    let commands = advisory_commands(client.asked());
    (client, commands)
}

/// The subject that a subscriber finds in an advisory.
fn subject(advisory: &message::Message) -> Command {
    let (mut client, _) = announced();
    let consumer = client.opens(consumer_of(topic("ActiveMQ.Advisory.>")))[0];
    client.deliver_again(consumer, advisory.clone(), 0);
    let Command::MessageDispatch(MessageDispatch {
        message: Some(message),
        ..
    }) = client.received_one()
    else {
        panic!("expected a dispatch");
    };
    assert_eq!(message.jms_type.as_deref(), Some("Advisory"));
    assert_eq!(message.destination, topic(&advisory.address));
    match message.data_structure {
        Some(Object::Command(command)) => *command,
        other => panic!("expected a command: {other:?}"),
    }
}

fn opened(options: Options, info: ConsumerInfo) -> ConsumerOpen {
    let mut client = Client::connected_with(options, connection_info());
    client.sends(info);
    match client.asked().remove(0) {
        engine::Command::Consumer(_, ConsumerCommand::Open(open)) => *open,
        other => panic!("expected a new consumer: {other:?}"),
    }
}

#[test]
fn a_connection_is_announced_without_its_password_once_it_has_its_client_id() {
    let (_, commands) = announced();
    let [AdvisoryCommand::Connection(id, presence)] = &commands[..] else {
        panic!("{commands:?}");
    };
    assert_eq!(
        (&**id, &*presence.opened.address),
        (CONNECTION, "ActiveMQ.Advisory.Connection")
    );
    let public = ConnectionInfo {
        header: Header::default(),
        password: Password(Some("".into())),
        ..connection_info()
    };
    assert_eq!(subject(&presence.opened), public.into());
    let removal = remove(Id::Connection(connection_info().connection_id), 0);
    assert_eq!(subject(&presence.closed), removal.into());
}

#[test]
fn each_part_of_a_consumer_is_announced_on_the_topic_of_its_destination() {
    let (mut client, _) = announced();
    client.sends(consumer_of(queue("a,topic://b")));
    let commands = advisory_commands(client.asked());
    let [
        AdvisoryCommand::Consumer(_, a),
        AdvisoryCommand::Consumer(_, b),
    ] = &commands[..]
    else {
        panic!("{commands:?}");
    };
    assert_eq!(&*a.opened.address, "ActiveMQ.Advisory.Consumer.Queue.a");
    assert_eq!(&*b.closed.address, "ActiveMQ.Advisory.Consumer.Topic.b");
    let info = ConsumerInfo {
        header: Header::default(),
        ..consumer_of(queue("a"))
    };
    assert_eq!(subject(&a.opened), info.into());
    assert_eq!(
        subject(&a.closed),
        remove(Id::Consumer(consumer_id()), 0).into()
    );
    let slow = a.slow.as_ref().expect("an advisory");
    assert_eq!(&*slow.address, "ActiveMQ.Advisory.SlowConsumer.Queue.a");
    assert!(matches!(
        subject(slow),
        Command::Message(Message {
            properties: Some(_),
            ..
        })
    ));
}

#[test]
fn a_consumer_of_advisories_is_marked_as_internal_and_not_announced() {
    let (mut client, _) = announced();
    client.sends(consumer_of(topic("ActiveMQ.Advisory.Queue")));
    let commands = advisory_commands(client.asked());
    assert!(
        matches!(commands[..], [AdvisoryCommand::MarkInternal(_)]),
        "{commands:?}"
    );
}

#[test]
fn without_advisories_a_subscription_to_them_succeeds_and_creates_nothing() {
    let mut client = Client::connected();
    client.sends(consumer_of(topic("ActiveMQ.Advisory.Queue")));
    client.expect_response();
    assert_eq!(client.asked(), []);
}

#[test]
fn the_engines_advisory_about_a_destination_gets_a_destination_info() {
    let mut properties = PropertiesBuilder::default();
    properties.push(advisory::DESTINATION, Value::Text("topic://t"));
    properties.push(advisory::DELETED, Value::Boolean(true));
    let mut advisory = message::Message::new(
        Arc::from("ActiveMQ.Advisory.Topic"),
        Kind::Default,
        Bytes::new(),
    );
    advisory.properties = properties.finish();
    let info = DestinationInfo {
        destination: topic("t"),
        operation: DestinationOperation::Remove,
        ..DestinationInfo::default()
    };
    assert_eq!(subject(&advisory), info.into());
}

#[test]
fn a_consumer_of_a_virtual_topic_reads_a_multicast_queue_of_the_topic() {
    let rules = "Consumer.*.>;2,Aware.*.>;2;selectorAware=true";
    let options = Options::parse([("virtualTopicConsumerWildcards", rules)]).expect("valid");
    for (name, fqqn, filtered) in [
        ("Consumer.A.Orders", "Orders::Consumer.A.Orders", false),
        ("Aware.A.Orders.>", "Orders.#::Aware.A.Orders.#", true),
    ] {
        let open = opened(options.clone(), consumer_of(queue(name)));
        assert_eq!(
            (&*open.address, open.routing),
            (fqqn, Some(RoutingType::Multicast))
        );
        assert_eq!(open.subscription, Subscription::Qualified { filtered });
    }
    let open = opened(options, consumer_of(topic("Consumer.A.Orders")));
    assert_eq!(&*open.address, "Consumer.A.Orders", "a topic is not mapped");
}

#[test]
fn only_a_retroactive_topic_subscriber_gets_retained_messages() {
    for (destination, retroactive, retained) in [
        (topic("t"), true, true),
        (topic("t"), false, false),
        (queue("q"), true, false),
    ] {
        let info = ConsumerInfo {
            retroactive,
            ..consumer_of(destination)
        };
        assert_eq!(opened(Options::default(), info).retained, retained);
    }
}

#[test]
fn an_exclusive_consumer_requests_all_messages_together_with_its_opening() {
    let mut client = Client::connected();
    client.sends(ConsumerInfo {
        exclusive: true,
        ..consumer_info(10)
    });
    assert_eq!(client.steps().last().map(String::as_str), Some("Exclusive"));
}
