// SPDX-License-Identifier: Apache-2.0
//! Requests to management, and their replies.

use hind_model::message::properties::{PropertiesBuilder, TEXT_IS_NULL, Value};
use hind_model::message::{Kind, Message};

use crate::harness::broker::*;

/// What is asked for, by the properties that say so.
pub(crate) enum Ask<'a> {
    Operation(&'a str, &'a str),
    Attribute(&'a str),
}

/// A request as Core clients write it: what is wanted in properties, the parameters as text in UTF-16.
pub(crate) fn request(resource: &str, ask: &Ask<'_>) -> Message {
    let mut properties = PropertiesBuilder::default();
    properties.push("JMSReplyTo", Value::Text("replies"));
    properties.push("_AMQ_ResourceName", Value::Text(resource));
    let mut body = Vec::new();
    match ask {
        Ask::Attribute(name) => properties.push("_AMQ_Attribute", Value::Text(name)),
        Ask::Operation(name, parameters) => {
            let utf16 = parameters.encode_utf16().flat_map(u16::to_le_bytes);
            let utf16: Vec<u8> = utf16.collect();
            match parameters.is_empty() {
                true => body.push(0),
                false => {
                    body.push(1);
                    body.extend(u32::try_from(utf16.len()).expect("short").to_be_bytes());
                    body.extend(utf16);
                }
            }
            properties.push("_AMQ_OperationName", Value::Text(name))
        }
    };
    let mut message = Message::new(
        "activemq.management".into(),
        Kind::Default,
        bytes::Bytes::from(body),
    );
    message.durable = false;
    message.properties = properties.finish();
    message
}

impl Broker {
    /// The answer to a request: its body, with a `!` before it if it says that nothing was done.
    pub(crate) fn manage(&mut self, resource: &str, ask: &Ask<'_>) -> String {
        self.send(1, request(resource, ask), None);
        let reply = self.reply().expect("an answer");
        assert_eq!(
            (reply.kind, reply.durable, reply.priority),
            (Kind::Text, false, 0)
        );
        let succeeded = reply.properties.get("_AMQ_OperationSucceeded");
        let mark = match succeeded {
            Some(Value::Boolean(true)) => "",
            Some(Value::Boolean(false)) => "!",
            other => panic!("succeeded: {other:?}"),
        };
        let body = reply.body.inline().expect("short");
        if reply.properties.get(TEXT_IS_NULL).is_some() {
            assert!(body.is_empty());
            return format!("{mark}null");
        }
        format!("{mark}{}", String::from_utf8_lossy(body))
    }

    /// The next answer, which is taken off its queue.
    pub(crate) fn reply(&mut self) -> Option<std::sync::Arc<Message>> {
        let events = std::mem::take(&mut self.events);
        let deliveries = events.into_iter().filter_map(|(to, event)| match event {
            hind_model::event::Event::Deliver(delivery) if to.0 == 1 => Some(delivery),
            _ => None,
        });
        let delivery = deliveries.last()?;
        let accepted = hind_model::command::Outcome::Accepted;
        self.settle(1, delivery.consumer.0, delivery.delivery.0, accepted);
        Some(delivery.message)
    }

    /// The result of an operation that succeeds, out of the array it comes in.
    pub(crate) fn result(&mut self, resource: &str, operation: &str, with: &str) -> String {
        let answer = self.manage(resource, &Ask::Operation(operation, with));
        let inner = answer.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
        inner.unwrap_or(&answer).to_owned()
    }
}
