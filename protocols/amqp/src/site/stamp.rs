// SPDX-License-Identifier: Apache-2.0
//! What a link adds to each message: the headers of its transformer, the hop count, and the site that it comes from.

use std::sync::Arc;

use bytes::BytesMut;
use hind_model::message::properties::{ANNOTATION, CONNECTION_CLIENT_ID, SCHEDULED_DELIVERY};
use hind_model::message::{self, Message, Original, PropertiesBuilder};
use hind_model::value::amqp::descriptor::{APPLICATION_PROPERTIES, MESSAGE_ANNOTATIONS};

use crate::codec::Value;
use crate::convert::annotation::{DELIVERY_DELAY, DELIVERY_TIME};
use crate::embedding::{Leading, write_map};

/// How often a message of a federated address has been federated, for a message that arrived over AMQP.
pub(super) const HOPS_ANNOTATION: &str = "x-opt-amq-fed-hops";
/// The name under which selectors and other protocols find that annotation.
const HOPS_COPY: &str = "JMS_AMQP_MA_x-opt-amq-fed-hops";
/// The same for any other message.
pub(super) const HOPS_PROPERTY: &str = "_AMQ_Fed_Hops";

fn set(message: &mut Message, name: &str, value: message::Value<'_>) {
    let mut properties = message.properties.without(&[name]);
    properties.push(name, value);
    message.properties = properties.finish();
}

fn rebuilt(original: &Original, annotations: &[u8], head: &[u8]) -> Original {
    match original.is_whole() {
        true => Original::whole(annotations, head),
        false => Original::in_parts(
            annotations,
            head,
            original.tail(),
            original.section_boundaries(),
        ),
    }
}

/// How often a message has been federated.
pub(super) fn hops(message: &Message) -> i64 {
    let counts = [HOPS_COPY, HOPS_PROPERTY].map(|name| message.carries(name)?.as_integer());
    counts.into_iter().flatten().max().unwrap_or(0)
}

/// Increments the hop count.
pub(super) fn count_hop(message: &mut Message) {
    let before = hops(message);
    let hops = i32::try_from(before.max(0).saturating_add(1)).unwrap_or(i32::MAX);
    let Some(original) = &mut message.original else {
        return set(message, HOPS_PROPERTY, message::Value::Int(hops));
    };
    let (mut annotations, changed) = (BytesMut::new(), [(HOPS_ANNOTATION, Some(Value::Int(hops)))]);
    write_map(
        MESSAGE_ANNOTATIONS,
        original.annotations(),
        &changed,
        &mut annotations,
    );
    let is_in_place = original.properties().size() > 0;
    *original =
        rebuilt(original, &annotations, original.head()).with_properties_in_place(is_in_place);
    set(message, HOPS_COPY, message::Value::Int(hops));
}

/// Replaces a delivery delay by the time at which it ends here. The next broker would begin the delay again.
pub(crate) fn fix_delivery_time(message: &mut Arc<Message>) {
    let has_delay = |it: &Original| {
        it.annotations()
            .windows(DELIVERY_DELAY.len())
            .any(|it| it == DELIVERY_DELAY.as_bytes())
    };
    let Some(at) = message
        .original
        .as_ref()
        .filter(|it| has_delay(it))
        .and_then(|_| message.properties.get(SCHEDULED_DELIVERY)?.as_integer())
    else {
        return;
    };
    if let Some(original) = &mut Arc::make_mut(message).original {
        let (mut annotations, changed) = (
            BytesMut::new(),
            [
                (DELIVERY_DELAY, None),
                (DELIVERY_TIME, Some(Value::Long(at))),
            ],
        );
        write_map(
            MESSAGE_ANNOTATIONS,
            original.annotations(),
            &changed,
            &mut annotations,
        );
        let is_in_place = original.has_properties_in_place();
        *original =
            rebuilt(original, &annotations, original.head()).with_properties_in_place(is_in_place);
    }
}

/// Removes annotations that a client has set, whether by AMQP or as properties of another protocol.
pub(super) fn remove_annotations(message: &mut Message, names: &[&str]) {
    let is_copy = |name: &[u8]| {
        let own = name.strip_prefix(ANNOTATION.as_bytes());
        own.is_some_and(|own| names.iter().any(|it| it.as_bytes() == own))
    };
    if message.properties.has_name(is_copy) {
        let mut properties = PropertiesBuilder::default();
        properties.extend(&message.properties, |name| !is_copy(name));
        message.properties = properties.finish();
    }
    let is_in = |annotations: &[u8], name: &str| {
        annotations
            .windows(name.len())
            .any(|it| it == name.as_bytes())
    };
    if let Some(original) = &mut message.original
        && names.iter().any(|name| is_in(original.annotations(), name))
    {
        let (mut annotations, removed) = (
            BytesMut::new(),
            Vec::from_iter(names.iter().map(|it| (*it, None))),
        );
        write_map(
            MESSAGE_ANNOTATIONS,
            original.annotations(),
            &removed,
            &mut annotations,
        );
        let is_in_place = original.has_properties_in_place();
        *original =
            rebuilt(original, &annotations, original.head()).with_properties_in_place(is_in_place);
    }
}

/// Makes `site` the publisher that no-local filters see, so that the message is not sent back there. A message without a
/// publisher has the client id of its session, which is that site's.
pub(super) fn set_publisher(message: &mut Message, site: &str) {
    if message.carries(CONNECTION_CLIENT_ID).is_some() {
        set(message, CONNECTION_CLIENT_ID, message::Value::Text(site));
    }
}

/// Sets properties, also in the encoding that AMQP consumers get.
pub(super) fn set_headers(message: &mut Message, headers: &[(Arc<str>, Arc<str>)]) {
    let names = Vec::from_iter(headers.iter().map(|(name, _)| &**name));
    let mut properties = message.properties.without(&names);
    if let Some(original) = &mut message.original {
        let changed = headers
            .iter()
            .map(|(name, value)| (&**name, Some(Value::String(value))));
        let leading = Leading::of(original.head());
        let mut head = BytesMut::from(leading.properties);
        write_map(
            APPLICATION_PROPERTIES,
            leading.application,
            &Vec::from_iter(changed),
            &mut head,
        );
        head.extend_from_slice(leading.rest);
        *original = rebuilt(original, original.annotations(), &head).with_properties_in_place(true);
    }
    let in_place = message.original.as_ref().map(Original::properties);
    for (name, value) in headers {
        if in_place.is_none_or(|it| it.get(name).is_none()) {
            properties.push(name, message::Value::Text(value));
        }
    }
    message.properties = properties.finish();
}
