// SPDX-License-Identifier: Apache-2.0
//! Carries the header [`OWN_LINKS`] as a delivery annotation, because the rest of an AMQP message must not change.

use std::sync::Arc;

use hind_model::message::{self, Message};
use hind_model::site::OWN_LINKS;

use crate::codec::{Sections, Value};

pub(super) const ANNOTATION: &str = "x-opt-hind-own-links";

/// Removes the header from a message, and returns as many of its marks as fit into half of the first frame.
pub(crate) fn take(message: &mut Arc<Message>, frame_size_max: usize) -> Option<Vec<u8>> {
    let message::Value::Bytes(marks) = message.properties.get(OWN_LINKS)? else {
        return None;
    };
    let marks = marks[..marks.len().min(frame_size_max / 8 * 4)].to_vec();
    Arc::make_mut(message).properties = message.properties.without(&[OWN_LINKS]).finish();
    Some(marks)
}

/// The marks of the arriving message.
#[derive(Debug, Default)]
pub(super) struct Marks(Vec<u8>);

impl Marks {
    pub fn read(&mut self, sections: &Sections<'_>) {
        self.0.clear();
        if let Some(Value::Binary(marks)) = sections
            .delivery_annotations
            .and_then(|it| it.get(ANNOTATION))
        {
            self.0.extend_from_slice(marks);
        }
    }

    pub fn put(&self, message: &mut Message) {
        if !self.0.is_empty() {
            let mut properties = message.properties.without(&[OWN_LINKS]);
            properties.push(OWN_LINKS, message::Value::Bytes(&self.0));
            message.properties = properties.finish();
        }
    }
}
