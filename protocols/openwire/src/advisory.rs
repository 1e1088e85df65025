// SPDX-License-Identifier: Apache-2.0
//! Advisory messages about connections, consumers and destinations (manual, chapter OpenWire). [`temporary`] serves the
//! consumer that every client opens by itself.

pub(crate) mod temporary;

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_model::advisory::{self, AdvisoryCommand, PREFIX, Presence};
use hind_model::command::Command;
use hind_model::event::Delivery;
use hind_model::id::ConsumerId;
use hind_model::message::properties::CONNECTION_CLIENT_ID;
use hind_model::message::{Kind, Message, PropertiesBuilder, Value};

use crate::codec::primitive::{self, MapWriter};
use crate::codec::{
    self, ConnectionId, ConnectionInfo, ConsumerInfo, Destination, DestinationInfo,
    DestinationKind, DestinationOperation, Header, Id, Object, Password, RemoveInfo,
};
use crate::convert::{self, header};
use crate::destination;
use crate::options::Options;

/// The `JMSType` of an advisory.
const JMS_TYPE: &str = "Advisory";

/// The command that announces a connection after its login, unless the acceptor publishes no advisories.
pub(crate) fn announce_connection(info: &ConnectionInfo, options: &Options) -> Option<Command> {
    if !options.support_advisory {
        return None;
    }
    let id = &info.connection_id;
    let topic = Arc::from(format!("{PREFIX}Connection"));
    let public = ConnectionInfo {
        header: Header::default(),
        password: Password(Some("".into())),
        broker_path: None,
        ..info.clone()
    };
    let presence = Presence {
        opened: message(&topic, public, &id.value, options),
        closed: message(
            &topic,
            removal(Id::Connection(id.clone())),
            &id.value,
            options,
        ),
        slow: None,
    };
    let announce = AdvisoryCommand::Connection(id.value.clone(), Box::new(presence));
    Some(Command::Advisory(announce))
}

/// What the engine is told about a new consumer, for one part of its destination.
#[derive(Debug)]
pub(crate) enum Announcement {
    /// The advisories about it.
    Consumer(Box<Presence>),
    /// It consumes advisories, and its queue is to be shown as internal.
    Internal,
}

impl Announcement {
    /// `None` if the acceptor's options call for neither.
    pub fn of(info: &ConsumerInfo, part: &Destination, options: &Options) -> Option<Self> {
        if !options.support_advisory {
            None
        } else if part.name.starts_with(PREFIX) {
            options
                .suppress_internal_management_objects
                .then_some(Self::Internal)
        } else {
            Some(Self::Consumer(Box::new(consumer_presence(
                info, part, options,
            ))))
        }
    }

    /// The command that follows the opening of the engine's consumer.
    pub fn command(self, id: ConsumerId) -> Command {
        Command::Advisory(match self {
            Self::Consumer(presence) => AdvisoryCommand::Consumer(id, presence),
            Self::Internal => AdvisoryCommand::MarkInternal(id),
        })
    }
}

fn consumer_presence(info: &ConsumerInfo, part: &Destination, options: &Options) -> Presence {
    let (kind, exact_kind) = match part.kind {
        DestinationKind::Queue => ("Queue", "Queue"),
        DestinationKind::Topic => ("Topic", "Topic"),
        DestinationKind::TempQueue => ("Queue", "TempQueue"),
        DestinationKind::TempTopic => ("Topic", "TempTopic"),
    };
    let topic = Arc::from(format!("{PREFIX}Consumer.{kind}.{}", part.name));
    let slow_topic = Arc::from(format!("{PREFIX}SlowConsumer.{exact_kind}.{}", part.name));
    let public = ConsumerInfo {
        header: Header::default(),
        destination: Some(part.clone()),
        // The engine keeps the advisory, and a client can fill these with structures of any size.
        broker_path: None,
        additional_predicate: None,
        network_consumer_path: None,
        ..info.clone()
    };
    let (consumer, origin) = (&info.consumer_id, &info.consumer_id.connection_id);
    Presence {
        opened: message(&topic, public, origin, options),
        closed: message(
            &topic,
            removal(Id::Consumer(consumer.clone())),
            origin,
            options,
        ),
        slow: Some(message(&slow_topic, naming(consumer), origin, options)),
    }
}

/// Adds OpenWire's structures to an advisory that the engine has made about a destination. `None` for any other message.
pub(crate) fn completed(delivery: &Delivery, options: &Options) -> Option<Delivery> {
    let advisory = Some(&*delivery.message).filter(|it| it.address.starts_with(PREFIX))?;
    let destination = advisory.properties.text(advisory::DESTINATION)?;
    let is_deleted = advisory.properties.get(advisory::DELETED) == Some(Value::Boolean(true));
    let origin = advisory.properties.text(CONNECTION_CLIENT_ID);
    let info = DestinationInfo {
        connection_id: origin.map(|id| ConnectionId { value: id.into() }),
        ..destination_info(
            destination::parse(destination, DestinationKind::Queue)?,
            is_deleted,
        )
    };
    let mut properties = advisory.properties.without(&[]);
    push_subject(info, options, &mut properties);
    let message = Message {
        properties: properties.finish(),
        ..advisory.clone()
    };
    Some(Delivery {
        message: message.into(),
        ..*delivery
    })
}

fn destination_info(destination: Destination, is_deleted: bool) -> DestinationInfo {
    DestinationInfo {
        destination: Some(destination),
        operation: match is_deleted {
            true => DestinationOperation::Remove,
            false => DestinationOperation::Add,
        },
        ..DestinationInfo::default()
    }
}

fn removal(object_id: Id) -> RemoveInfo {
    RemoveInfo {
        object_id,
        ..RemoveInfo::default()
    }
}

/// The subject of Artemis's advisory about a slow consumer: a message whose property names the consumer.
fn naming(consumer: &codec::ConsumerId) -> codec::Message {
    let mut properties = BytesMut::new();
    let id = primitive::Value::Text(consumer.to_string().into());
    MapWriter::new(&mut properties).put("consumerId", &id);
    codec::Message {
        properties: Some(properties.freeze()),
        ..codec::Message::default()
    }
}

/// An advisory that the connection with the id `origin` has caused.
fn message(
    topic: &Arc<str>,
    subject: impl Into<codec::Command>,
    origin: &str,
    options: &Options,
) -> Message {
    let mut properties = PropertiesBuilder::default();
    properties.push(CONNECTION_CLIENT_ID, Value::Text(origin));
    push_subject(subject, options, &mut properties);
    let mut message = Message::new(topic.clone(), Kind::Default, Bytes::new());
    message.priority = 0;
    message.properties = properties.finish();
    message
}

fn push_subject(subject: impl Into<codec::Command>, options: &Options, to: &mut PropertiesBuilder) {
    to.push(convert::TYPE, Value::Text(JMS_TYPE));
    to.push("originBrokerId", Value::Text(&options.broker_id));
    to.push("originBrokerName", Value::Text(options.name()));
    to.push("originBrokerURL", Value::Text(&options.broker_url));
    let subject = convert::data_structure(Object::Command(Box::new(subject.into())));
    to.push(header::DATA_STRUCTURE, Value::Bytes(&subject));
}
