// SPDX-License-Identifier: Apache-2.0
//! What a client's own advisory consumer learns about the temporary destinations of other connections.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::advisory::{AdvisoryCommand, TemporaryChanges};
use hind_model::command as engine;
use hind_model::event::Event;
use hind_model::id;
use hind_model::message::properties::REPLY_TO;
use hind_model::message::reply_to::ReplyKind::TemporaryQueue;
use hind_model::message::{self, Kind, PropertiesBuilder, Value};
use hind_openwire::codec::*;

use crate::driver::*;

const NOTHING: [&str; 0] = [];

fn own_consumer() -> ConsumerInfo {
    let name = "ActiveMQ.Advisory.TempQueue,ActiveMQ.Advisory.TempTopic".into();
    ConsumerInfo {
        consumer_id: ConsumerId {
            session_id: -1,
            ..consumer_id()
        },
        destination: Some(Destination {
            kind: DestinationKind::Topic,
            name,
        }),
        no_local: true,
        ..consumer_info(1_000)
    }
}

fn producer(name: Option<&str>) -> ProducerInfo {
    let destination = name.map(|name| Destination {
        kind: DestinationKind::TempQueue,
        name: name.into(),
    });
    ProducerInfo {
        header: ASKS,
        producer_id: producer_id(1),
        destination,
        ..ProducerInfo::default()
    }
}

/// A client with its own advisory consumer, and its consumer of requests.
fn responder() -> (Client, id::ConsumerId) {
    let mut client = Client::connected();
    assert_eq!(client.opens(own_consumer()), []);
    let requests = client.consumes(10);
    (client, requests)
}

impl Client {
    fn request(&mut self, consumer: id::ConsumerId, reply_to: &str) {
        let mut properties = PropertiesBuilder::default();
        properties.push(REPLY_TO, Value::Text(reply_to));
        let mut request = message::Message::new("q".into(), Kind::Default, Bytes::new());
        request.properties = properties.finish();
        self.deliver_again(consumer, request, 0);
    }

    fn changed(&mut self, changes: TemporaryChanges) {
        self.notify(Event::Temporary(Arc::new(changes)));
    }

    /// Takes the frames: an advisory as its operation and destination, any other by its name.
    fn frames(&mut self) -> Vec<String> {
        let describe = |command: Command| {
            if let Command::MessageDispatch(MessageDispatch {
                message: Some(message),
                consumer_id,
                ..
            }) = &command
                && let Some(Object::Command(subject)) = &message.data_structure
                && let Command::DestinationInfo(DestinationInfo {
                    operation,
                    destination: Some(it),
                    ..
                }) = &**subject
            {
                assert_eq!(*consumer_id, own_consumer().consumer_id);
                return format!("{operation:?} {:?} {}", it.kind, it.name);
            }
            command.name().to_owned()
        };
        self.received().into_iter().map(describe).collect()
    }

    /// Takes the commands for the engine, and returns those about advisories.
    fn watches(&mut self) -> Vec<AdvisoryCommand> {
        let watches = self
            .asked()
            .into_iter()
            .filter_map(|command| match command {
                engine::Command::Advisory(command) => Some(command),
                _ => None,
            });
        watches.collect()
    }
}

#[test]
fn a_reply_address_is_advised_of_once_before_its_first_request_and_again_when_it_is_deleted() {
    let (mut client, requests) = responder();
    for reply_to in ["temp-queue://r", "temp-queue://r", "queue://lasting"] {
        client.request(requests, reply_to);
    }
    assert_eq!(
        client.frames(),
        [
            "Add TempQueue r",
            "MessageDispatch",
            "MessageDispatch",
            "MessageDispatch"
        ]
    );
    assert_eq!(client.watches(), [AdvisoryCommand::Watch("r".into())]);
    client.changed(TemporaryChanges::Deleted(TemporaryQueue, "r".into()));
    assert_eq!(client.frames(), ["Remove TempQueue r"]);
    assert_eq!(client.watches(), [AdvisoryCommand::Unwatch("r".into())]);
}

#[test]
fn a_reply_address_that_does_not_exist_is_withdrawn() {
    let (mut client, requests) = responder();
    client.request(requests, "temp-topic://r");
    client.changed(TemporaryChanges::Missing("r".into()));
    assert_eq!(
        client.frames(),
        ["Add TempTopic r", "MessageDispatch", "Remove TempTopic r"]
    );
}

#[test]
fn a_client_is_not_advised_of_its_own_destinations_or_without_its_consumer() {
    let (mut client, requests) = responder();
    client.request(requests, &format!("temp-queue://{CONNECTION}:1"));
    client.sends(remove(Id::Consumer(own_consumer().consumer_id), -1));
    client.request(requests, "temp-queue://r");
    assert_eq!(client.frames(), ["MessageDispatch", "MessageDispatch"]);
    assert_eq!(client.watches(), []);
}

#[test]
fn a_producer_creates_no_queue_and_follows_its_destination_until_it_closes() {
    let (mut client, _) = responder();
    client.sends(producer(Some("r")));
    assert_eq!(client.frames(), ["Add TempQueue r", "Response"]);
    assert_eq!(client.steps(), ["SessionAddProducer", "Advisory"]);
    client.changed(TemporaryChanges::Deleted(TemporaryQueue, "r".into()));
    client.changed(TemporaryChanges::Created(TemporaryQueue, "r".into()));
    client.changed(TemporaryChanges::Deleted(TemporaryQueue, "r".into()));
    assert_eq!(
        client.frames(),
        [
            "Remove TempQueue r",
            "Add TempQueue r",
            "Remove TempQueue r"
        ]
    );
    assert_eq!(client.watches(), []);
    client.sends(remove(Id::Session(session_id(1)), -1));
    assert_eq!(client.watches(), [AdvisoryCommand::Unwatch("r".into())]);
}

#[test]
fn an_anonymous_producer_is_confirmed_after_the_advisories_about_all_destinations() {
    let (mut client, requests) = responder();
    client.sends(producer(None));
    assert_eq!(client.frames(), NOTHING);
    let [AdvisoryCommand::WatchAll(ticket)] = client.watches()[..] else {
        panic!("expected a watch of all");
    };
    let destinations = vec![(TemporaryQueue, "a".into())];
    client.changed(TemporaryChanges::Existing {
        destinations,
        is_last: true,
    });
    client.done(ticket);
    client.changed(TemporaryChanges::Created(TemporaryQueue, "b".into()));
    client.request(requests, "temp-queue://b");
    assert_eq!(
        client.frames(),
        [
            "Add TempQueue a",
            "Response",
            "Add TempQueue b",
            "MessageDispatch"
        ]
    );
    assert_eq!(client.watches(), []);
}

#[test]
fn producers_that_are_restored_before_the_advisory_consumer_are_advised_for() {
    for (name, watch) in [
        (Some("r"), AdvisoryCommand::Watch("r".into())),
        (None, AdvisoryCommand::WatchAll(None)),
    ] {
        let mut client = Client::reconnected();
        client.sends(producer(name));
        client.expect_response();
        assert_eq!(client.watches(), []);
        client.sends(own_consumer());
        assert_eq!(client.watches(), [watch]);
    }
}

#[test]
fn a_client_with_too_many_reply_addresses_watches_all() {
    let (mut client, requests) = responder();
    for number in 0..AdvisoryCommand::WATCHED_MAX {
        client.request(requests, &format!("temp-queue://r{number}"));
    }
    assert_eq!(client.watches().len(), AdvisoryCommand::WATCHED_MAX);
    client.frames();
    client.request(requests, "temp-queue://last");
    assert_eq!(client.frames(), ["Add TempQueue last", "MessageDispatch"]);
    assert_eq!(client.watches()[0], AdvisoryCommand::WatchAll(None));
}

#[test]
fn notifications_are_confirmed_in_batches_and_their_acknowledgements_are_ignored() {
    let (mut client, _) = responder();
    for _ in 0..256 {
        client.changed(TemporaryChanges::Missing("unwatched".into()));
    }
    assert_eq!(client.watches(), [AdvisoryCommand::Confirm(256)]);
    let id = MessageId::default();
    client.sends(MessageAck {
        consumer_id: own_consumer().consumer_id,
        ..ack(AckType::Standard, &id, &id, 751)
    });
    assert_eq!(client.frames(), NOTHING);
    assert_eq!(client.asked(), []);
}
