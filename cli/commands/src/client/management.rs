// SPDX-License-Identifier: Apache-2.0
//! Management operations, sent as messages.

use super::destination::create_reply_queue;
use super::{Consumer, ConsumerOptions, Delivery, Error, Ids, OutgoingMessage, Producer, Session};
use crate::terminal;
use bytes::Bytes;
use hind_core::codec::packet::connection::code;
use hind_core::codec::{Body, HeadBuilder, PropertiesBuilder, Value as Property, text_body};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::borrow::Cow;

const ADDRESS: &str = "activemq.management";
/// The longest answer that is read, in bytes.
const ANSWER_MAX: i64 = 1 << 30;

/// A management client on a borrowed session, with its own reply queue.
#[derive(Debug)]
pub struct Management<'a> {
    session: &'a mut Session,
    producer: Producer,
    consumer: Consumer,
    reply_to: String,
}

impl<'a> Management<'a> {
    /// Creates the reply queue.
    ///
    /// # Errors
    /// The user may not create a temporary queue.
    pub fn open(session: &'a mut Session) -> Result<Self, Error> {
        let reply_to = format!("{ADDRESS}.{}", Ids::new().next());
        create_reply_queue(session, &reply_to)?;
        let options = ConsumerOptions {
            queue: reply_to.clone(),
            filter: None,
            browse: false,
        };
        let consumer = Consumer::open(session, options)?;
        let producer = Producer::open(session, ADDRESS)?;
        session.start()?;
        Ok(Self {
            session,
            producer,
            consumer,
            reply_to,
        })
    }

    /// Calls an operation of a resource: `broker`, `queue.NAME`, `address.NAME` …
    ///
    /// # Errors
    /// The operation failed, with the broker's reason; or it answers something else than was expected.
    pub fn call<T: DeserializeOwned>(
        &mut self,
        resource: &str,
        operation: &str,
        parameters: &[Value],
    ) -> Result<T, Error> {
        let parameters = Value::from(parameters).to_string();
        self.ask(resource, "_AMQ_OperationName", operation, Some(&parameters))
    }

    /// Reads an attribute of a resource.
    ///
    /// # Errors
    /// As [`Management::call`].
    pub fn attribute<T: DeserializeOwned>(
        &mut self,
        resource: &str,
        attribute: &str,
    ) -> Result<T, Error> {
        self.ask(resource, "_AMQ_Attribute", attribute, None)
    }

    fn ask<T: DeserializeOwned>(
        &mut self,
        resource: &str,
        kind: &str,
        name: &str,
        body: Option<&str>,
    ) -> Result<T, Error> {
        self.send(resource, kind, name, body)?;
        let answer = self.receive()?;
        if answer.head.properties().get("_AMQ_ResultTruncated") == Some(Property::Boolean(true)) {
            terminal::warn(format_args!(
                "The result of {name} is incomplete: the broker has stopped at a limit, or could not read a page."
            ));
        }
        decode(&answer)
    }

    /// Calls an operation without parameters, whose answer [`Management::bytes`] takes.
    ///
    /// # Errors
    /// The connection is lost, or the user may not manage the broker.
    pub fn request(&mut self, resource: &str, operation: &str) -> Result<(), Error> {
        // The broker bounds the answers that are not acknowledged.
        self.session.flush()?;
        self.send(resource, "_AMQ_OperationName", operation, None)
    }

    /// The next answer, which consists of bytes.
    ///
    /// # Errors
    /// As [`Management::call`].
    pub fn bytes(&mut self) -> Result<Bytes, Error> {
        let answer = self.receive()?;
        if let Body::Bytes(_) = Body::of(answer.head.kind(), &answer.body) {
            return Ok(answer.body);
        }
        let other = decode::<Value>(&answer)?;
        Err(Error::UnexpectedResponse(other.to_string()))
    }

    fn send(
        &mut self,
        resource: &str,
        kind: &str,
        name: &str,
        body: Option<&str>,
    ) -> Result<(), Error> {
        let mut properties = PropertiesBuilder::default();
        properties.push("_AMQ_ResourceName", &Property::Text(resource));
        properties.push(kind, &Property::Text(name));
        properties.push("JMSReplyTo", &Property::Text(&self.reply_to));
        let head = HeadBuilder {
            address: Some(Cow::Borrowed(ADDRESS)),
            timestamp: super::message::now_millis(),
            priority: 4,
            properties,
            ..HeadBuilder::default()
        };
        let message = OutgoingMessage {
            head: head.finish(),
            body: body.map(|body| text_body(Some(body))).unwrap_or_default(),
        };
        self.producer.send(self.session, message, Some(0))?;
        Ok(())
    }

    fn receive(&mut self) -> Result<Delivery, Error> {
        let timeout = self.session.url().call_timeout;
        let answer = self.consumer.receive(self.session, Some(timeout))?;
        let mut answer = answer.ok_or(Error::TimedOut(timeout))?;
        self.consumer
            .complete(self.session, &mut answer, ANSWER_MAX)?;
        self.consumer.acknowledge(self.session, &answer);
        Ok(answer)
    }
}

fn decode<T: DeserializeOwned>(answer: &Delivery) -> Result<T, Error> {
    let text = match Body::of(answer.head.kind(), &answer.body) {
        Body::Text(text) => text.map(|text| text.to_text_lossy()),
        _ => {
            return Err(Error::UnexpectedResponse(
                "the management reply has no text body".to_owned(),
            ));
        }
    };
    let succeeded = answer.head.properties().get("_AMQ_OperationSucceeded");
    let result = only_element(text.as_deref())?;
    if succeeded == Some(Property::Boolean(true)) {
        return serde_json::from_value(result)
            .map_err(|error| Error::UnexpectedResponse(error.to_string()));
    }
    Err(Error::Refused {
        code: code::GENERIC_EXCEPTION,
        message: result.as_str().unwrap_or("no reason given").to_owned(),
    })
}

/// An answer is a list of one; nothing at all is null.
fn only_element(text: Option<&str>) -> Result<Value, Error> {
    let Some(text) = text.filter(|text| !text.is_empty()) else {
        return Ok(Value::Null);
    };
    let list: Vec<Value> =
        serde_json::from_str(text).map_err(|error| Error::UnexpectedResponse(error.to_string()))?;
    Ok(list.into_iter().next().unwrap_or_default())
}
