// SPDX-License-Identifier: Apache-2.0
//! What the source of a mirror keeps beside the encoding of an AMQP message: the origin of a dead letter, the validated user, a
//! divert's headers, and the absence of a duplicate id or a delivery time that it has removed.
//!
//! A Hind of format level 5 sends all of that. Any other source names only the origin of a copy and the ingress time, in message
//! annotations.

use bytes::{BufMut, Bytes, BytesMut};
use hind_model::message::properties::{ANNOTATION, FOUND_OUT};
use hind_model::message::{Message, Properties, PropertiesBuilder};

/// The longest properties that are sent, in bytes. They repeat parts of the message, which must stay within the target's limits.
const PROPERTIES_MAX: usize = 1 << 20;

/// The parts of a message that replace those which the target derives from its encoding.
pub(super) struct Envelope {
    has_properties_in_place: bool,
    expiration: u64,
    properties: Properties,
}

impl Envelope {
    /// The encoded envelope of a message; `None` if it needs none.
    pub fn write(message: &Message) -> Option<BytesMut> {
        let original = message.original.as_ref()?;
        let properties = message.properties.without_mark();
        let properties = properties.encoded();
        if properties.is_empty() && message.expiration == 0 || properties.len() > PROPERTIES_MAX {
            return None;
        }
        let mut out = BytesMut::with_capacity(9 + properties.len());
        out.put_u8(original.has_properties_in_place().into());
        out.put_u64(message.expiration);
        out.put_slice(properties);
        Some(out)
    }

    /// `None` if the bytes are malformed.
    pub fn read(bytes: &[u8]) -> Option<Self> {
        let (&[in_place @ (0 | 1), ref expiration @ ..], properties) =
            bytes.split_first_chunk::<9>()?
        else {
            return None;
        };
        Some(Self {
            has_properties_in_place: in_place == 1,
            expiration: u64::from_be_bytes(*expiration),
            properties: Properties::decode(Bytes::copy_from_slice(properties))?,
        })
    }

    pub fn apply(self, message: &mut Message) {
        let original = message.original.take();
        message.original =
            original.map(|it| it.with_properties_in_place(self.has_properties_in_place));
        (message.expiration, message.properties) = (self.expiration, self.properties);
    }
}

/// Turns the annotations that the source has added to a message without an envelope into the broker's properties.
pub(super) fn adopt_annotations(message: &mut Message) {
    let property_for = |name: &[u8]| {
        let annotation = name.strip_prefix(ANNOTATION.as_bytes())?;
        FOUND_OUT
            .iter()
            .find(|it| it.1.as_bytes() == annotation)
            .map(|it| it.0)
    };
    let all = &message.properties;
    if message.original.is_none() || !all.has_name(|it| property_for(it).is_some()) {
        return;
    }
    let mut adopted = PropertiesBuilder::default();
    let mut names = Vec::new();
    for (name, value) in all.iter() {
        if let Some(name) =
            property_for(name.as_bytes()).filter(|it| !names.contains(&it.as_bytes()))
        {
            adopted.push(name, value);
            names.push(name.as_bytes());
        }
    }
    adopted.extend(all, |name| {
        property_for(name).is_none() && !names.contains(&name)
    });
    message.properties = adopted.finish();
}
