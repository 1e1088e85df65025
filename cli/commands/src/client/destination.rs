// SPDX-License-Identifier: Apache-2.0
//! Queues and topics as JMS has them, on top of addresses and queues as the broker has them.

use super::session::Session;
use super::{Error, Ids};
use hind_core::codec::packet::address::{BindingQuery, BindingQueryResponse, CreateAddress};
use hind_core::codec::packet::queue::{
    CreateQueue, CreateSharedQueue, DeleteQueue, QueueDetails, QueueOptions, QueueQuery,
    SharedQueueDetails,
};
use hind_core::codec::{Form, Packet, Since};
use hind_model::address::subscription_name;
use std::fmt;

const MULTICAST: i8 = 0;
const ANYCAST: i8 = 1;

/// A JMS queue or topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Destination {
    /// The address, or `address::queue`.
    pub name: String,
    /// Every subscriber gets a copy.
    pub topic: bool,
}

/// The kind of a topic subscription.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subscription {
    /// Non-durable; it ends with the connection.
    Plain,
    /// It stays, and has one subscriber at a time.
    Durable(String),
    /// Several share it; it goes with the last one.
    Shared(String),
    /// Several share it, and it stays.
    SharedDurable(String),
}

impl Destination {
    /// `queue://NAME`, `topic://NAME` or `NAME`, which is a queue.
    pub fn parse(text: &str) -> Self {
        let name = text.split_once("://").map_or(text, |(_, name)| name);
        Self {
            name: name.to_owned(),
            topic: text.starts_with("topic://"),
        }
    }

    /// A queue.
    pub fn queue(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            topic: false,
        }
    }

    /// 0: every queue gets a copy, 1: one queue gets it.
    pub const fn routing_type(&self) -> i8 {
        if self.topic { MULTICAST } else { ANYCAST }
    }

    /// The address and, if it is named, the queue.
    fn parts(&self) -> (&str, Option<&str>) {
        match self.name.split_once("::") {
            Some((address, queue)) => (address, Some(queue)),
            None => (&self.name, None),
        }
    }

    /// Creates the address and queue if needed, as a JMS client does, and returns the address to send to. Artemis's
    /// client sends to the address with the queue's name even if the queue is bound to another, where the messages
    /// vanish; this returns the FQQN instead.
    ///
    /// # Errors
    /// The destination does not exist and is not auto-created.
    pub fn prepare(&self, session: &mut Session) -> Result<String, Error> {
        let (address, queue) = self.parts();
        if self.topic {
            self.prepare_address(session, address)?;
            return Ok(self.name.clone());
        }
        if let Some(bound_to) = address_of_queue(session, &self.name)? {
            let elsewhere = queue.is_none() && bound_to != address;
            return Ok(if elsewhere {
                format!("{bound_to}::{address}")
            } else {
                self.name.clone()
            });
        }
        let bindings = self.prepare_address(session, address)?;
        if !bindings.auto_create_queues.0.unwrap_or(false) {
            return Err(self.missing());
        }
        let name = queue.unwrap_or(address);
        create_queue(session, address, name, None, &QueueKind::automatically())?;
        Ok(self.name.clone())
    }

    fn prepare_address(
        &self,
        session: &mut Session,
        address: &str,
    ) -> Result<BindingQueryResponse, Error> {
        let query = Packet::BindingQuery(BindingQuery {
            address: address.into(),
        });
        let Packet::BindingQueryResponse(bindings) = session.ask(&query)? else {
            return Err(Error::UnexpectedResponse(
                "expected the response to a binding query".to_owned(),
            ));
        };
        if !bindings.exists {
            if !bindings.auto_create_addresses.0.unwrap_or(false) {
                return Err(self.missing());
            }
            session.ask(&Packet::CreateAddress(CreateAddress {
                address: address.into(),
                routing_types: vec![self.routing_type()],
                requires_response: true,
                auto_created: true,
            }))?;
        }
        Ok(*bindings)
    }

    fn missing(&self) -> Error {
        Error::Url(format!(
            "Destination {} does not exist, and the address settings do not allow auto-creation",
            self.name
        ))
    }

    /// Creates a queue of that name on this address unless it exists.
    ///
    /// # Errors
    /// The user may not create it.
    pub fn bind(
        &self,
        session: &mut Session,
        name: &str,
        filter: Option<&str>,
    ) -> Result<(), Error> {
        create_address(session, &self.name, [self.topic, !self.topic])?;
        if address_of_queue(session, name)?.is_some() {
            return Ok(());
        }
        let kind = QueueKind {
            routing_type: self.routing_type(),
            ..QueueKind::for_subscriber()
        };
        create_queue(session, &self.name, name, filter, &kind)
    }

    /// Ends a subscription that would stay. That there is none is fine.
    ///
    /// # Errors
    /// The connection is gone.
    pub fn unsubscribe(session: &mut Session, queue: &str) -> Result<(), Error> {
        match session.ask(&Packet::DeleteQueue(DeleteQueue { name: queue.into() })) {
            Err(Error::Refused { .. }) | Ok(_) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// The queue to consume from. For a topic it is the subscription's, which is created if need be.
    ///
    /// # Errors
    /// As [`Destination::prepare`]; a shared subscription is there with another filter.
    pub fn subscribe(
        &self,
        session: &mut Session,
        subscription: &Subscription,
        client_id: Option<&str>,
        filter: Option<&str>,
    ) -> Result<String, Error> {
        let (address, queue) = self.parts();
        if !self.topic || queue.is_some() {
            self.prepare(session)?;
            return Ok(self.name.clone());
        }
        self.prepare_address(session, address)?;
        let name = subscription.queue_name(client_id);
        match subscription {
            Subscription::Plain => {
                create_queue(
                    session,
                    address,
                    &name,
                    filter,
                    &QueueKind::for_connection(),
                )?;
            }
            Subscription::Durable(_) => {
                if address_of_queue(session, &name)?.is_none() {
                    create_queue(
                        session,
                        address,
                        &name,
                        filter,
                        &QueueKind::for_subscriber(),
                    )?;
                }
            }
            Subscription::Shared(_) | Subscription::SharedDurable(_) => {
                let durable = matches!(subscription, Subscription::SharedDurable(_));
                create_shared_queue(session, address, &name, filter, durable)?;
            }
        }
        Ok(name)
    }
}

impl fmt::Display for Destination {
    /// As Artemis's client prints it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.topic { "Topic" } else { "Queue" };
        write!(f, "ActiveMQ{kind}[{}]", self.name)
    }
}

impl Subscription {
    /// What Artemis's client calls the queue behind it.
    fn queue_name(&self, client_id: Option<&str>) -> String {
        match self {
            Self::Plain => Ids::new().next().to_string(),
            Self::Durable(name) | Self::SharedDurable(name) => {
                subscription_name::core(client_id, name, true)
            }
            Self::Shared(name) => subscription_name::core(client_id, name, false),
        }
    }
}

/// The attributes of a queue to create.
struct QueueKind {
    durable: bool,
    temporary: bool,
    automatically: bool,
    routing_type: i8,
}

impl QueueKind {
    const fn automatically() -> Self {
        Self {
            durable: true,
            temporary: false,
            automatically: true,
            routing_type: ANYCAST,
        }
    }

    const fn for_connection() -> Self {
        Self {
            durable: false,
            temporary: true,
            automatically: false,
            routing_type: MULTICAST,
        }
    }

    const fn for_subscriber() -> Self {
        Self {
            durable: true,
            temporary: false,
            automatically: false,
            routing_type: MULTICAST,
        }
    }
}

/// Creates an address with the given routing types unless it exists.
///
/// # Errors
/// The user may not create it.
pub fn create_address(
    session: &mut Session,
    name: &str,
    [multicast, anycast]: [bool; 2],
) -> Result<(), Error> {
    let types = [(multicast, MULTICAST), (anycast, ANYCAST)];
    let types = types.into_iter().filter(|(wanted, _)| *wanted);
    let request = CreateAddress {
        address: name.into(),
        routing_types: types.map(|(_, kind)| kind).collect(),
        requires_response: true,
        auto_created: false,
    };
    session.ask(&Packet::CreateAddress(request)).map(drop)
}

/// `None`: there is no such queue.
fn address_of_queue(session: &mut Session, name: &str) -> Result<Option<String>, Error> {
    match session.ask(&Packet::QueueQuery(QueueQuery { name: name.into() }))? {
        Packet::QueueQueryResponse(queue) => {
            let address = queue.address.map(|address| address.0);
            Ok(queue.exists.then(|| address.unwrap_or_default()))
        }
        _ => Err(Error::UnexpectedResponse(
            "expected the response to a queue query".to_owned(),
        )),
    }
}

fn create_queue(
    session: &mut Session,
    address: &str,
    name: &str,
    filter: Option<&str>,
    kind: &QueueKind,
) -> Result<(), Error> {
    let details = QueueDetails {
        auto_created: kind.automatically,
        routing_type: kind.routing_type,
        consumers_max: -1,
        purge_on_no_consumers: false,
        options: QueueOptions::default(),
    };
    let create = CreateQueue {
        address: address.into(),
        name: name.into(),
        filter: filter.map(Into::into),
        durable: kind.durable,
        temporary: kind.temporary,
        requires_response: true,
        details: Form(Some(Box::new(details))),
    };
    match session.ask(&Packet::CreateQueue(Box::new(create))) {
        // Another client created it at the same moment.
        Err(error) if kind.automatically && error.is_about_existing_queue() => Ok(()),
        answer => answer.map(drop),
    }
}

/// A queue for this connection alone, on an address of its own name: for answers.
pub(super) fn create_reply_queue(session: &mut Session, name: &str) -> Result<(), Error> {
    let kind = QueueKind {
        routing_type: ANYCAST,
        ..QueueKind::for_connection()
    };
    create_queue(session, name, name, None, &kind)
}

fn create_shared_queue(
    session: &mut Session,
    address: &str,
    name: &str,
    filter: Option<&str>,
    durable: bool,
) -> Result<(), Error> {
    let details = SharedQueueDetails {
        consumers_max: Since(Some(Some(-1))),
        purge_on_no_consumers: Since(Some(Some(false))),
        options: QueueOptions::default(),
    };
    let create = CreateSharedQueue {
        address: address.into(),
        name: name.into(),
        filter: filter.map(Into::into),
        durable,
        routing_type: Form(Some(MULTICAST)),
        requires_response: true,
        details: Form(Some(Box::new(details))),
    };
    session
        .ask(&Packet::CreateSharedQueue(Box::new(create)))
        .map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_destination_is_named_as_in_jms() {
        for (text, name, topic, shown) in [
            ("queue://TEST", "TEST", false, "ActiveMQQueue[TEST]"),
            ("TEST", "TEST", false, "ActiveMQQueue[TEST]"),
            ("topic://a.b", "a.b", true, "ActiveMQTopic[a.b]"),
            ("queue://a::q", "a::q", false, "ActiveMQQueue[a::q]"),
        ] {
            let destination = Destination::parse(text);
            assert_eq!(
                (destination.name.as_str(), destination.topic),
                (name, topic)
            );
            assert_eq!(destination.to_string(), shown);
        }
    }

    /// [C] core_v136_topics_durable_shared
    #[test]
    fn a_subscription_has_the_queue_that_artemis_gives_it() {
        for (subscription, expected) in [
            (
                Subscription::Durable("dur.sub".to_owned()),
                "cid-5.dur\\.sub",
            ),
            (
                Subscription::Shared("shared".to_owned()),
                "nonDurable.cid-5.shared",
            ),
            (Subscription::SharedDurable("s".to_owned()), "cid-5.s"),
        ] {
            assert_eq!(subscription.queue_name(Some("cid-5")), expected);
        }
    }
}
