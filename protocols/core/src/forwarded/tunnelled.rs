// SPDX-License-Identifier: Apache-2.0
//! The Core side of tunnelling over AMQP (manual, chapter Broker Connections): what the `data` sections contain.
//!
//! ```text
//! whole:  length, end of body, body, head
//! large:  head | body | body …
//! ```

use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes};
use hind_model::command::Command;
use hind_model::event::Delivery;
use hind_model::id::DownloadId;
use hind_model::message::content::LARGE_SIZE;
use hind_model::message::properties::{TEXT_IS_NULL, is_forwarding_header};
use hind_model::message::{Kind, Message, PropertiesBuilder, Value};
use hind_model::protocol::{
    Outbound, Scratch, TunnelReader, TunnelWriter, Tunnelled, Tunnelling, Untunnelled,
};

use super::{Part, Parts, decode};
use crate::body::{self, Description};
use crate::codec::{self, Dialect, Head, Version};
use crate::convert;
use crate::large_text::TextDecoder;

/// From this size in bytes, a body in memory is sent as that of a large message, which the other broker need not buffer.
const WHOLE_MAX: usize = 1024 * 1024;
/// The end of the body counts from the start of a Core frame, whose own fields have this many bytes.
const FRAME_HEAD: usize = 13;

/// The implementation for the AMQP crate.
#[doc(hidden)]
pub fn tunnelling() -> &'static dyn Tunnelling {
    &CoreEncoding
}

#[derive(Debug)]
struct CoreEncoding;

impl Tunnelling for CoreEncoding {
    fn write(&self, delivery: &Delivery, download: DownloadId, out: &mut Outbound) -> Tunnelled {
        let (message, commands) = (&*delivery.message, &mut out.commands);
        if let Some(file) = message.body.large() {
            let parts = Parts::converted(message.clone(), file, delivery, download, commands);
            return Tunnelled::Large(Box::new(parts));
        }
        let (description, body) = body::inline(message);
        let buffer = out.scratch.bytes();
        if body.len() >= WHOLE_MAX {
            let description = Description::large(message, description.kind, body.len() as i64);
            let head = convert::head(message, description, None, Dialect::Artemis, buffer);
            let parts = Parts::stored(head, vec![body], delivery, download, commands);
            return Tunnelled::Large(Box::new(parts));
        }
        let head = convert::head(message, description, None, Dialect::Artemis, buffer);
        buffer.put_u32((4 + body.len() + head.encoded_len()) as u32);
        buffer.put_u32((FRAME_HEAD + body.len()) as u32);
        let lengths = buffer.split().freeze();
        head.put(buffer);
        Tunnelled::Whole([lengths, body, buffer.split().freeze()])
    }

    fn read(&self, section: &Bytes, scratch: &mut Scratch) -> Option<Untunnelled> {
        let mut encoded = section.clone();
        let length = usize::try_from(encoded.try_get_i32().ok()?).ok()?;
        let mut encoded = (length <= encoded.len()).then(|| encoded.split_to(length))?;
        let whole = codec::Message::take(&mut encoded, Version::NEWEST).ok()?;
        Some(from_broker(&whole, address_of(&whole.head), scratch))
    }

    fn reader(&self, section: &Bytes, scratch: &mut Scratch) -> Option<Box<dyn TunnelReader>> {
        let head = Head::take(&mut section.clone()).ok()?;
        let address = address_of(&head);
        Some(Box::new(LargeFromBroker::new(&head, address, scratch)))
    }
}

fn address_of(head: &Head) -> Arc<str> {
    let address = head.address().map(|it| it.to_text_lossy());
    address.unwrap_or_default().into()
}

impl TunnelWriter for Parts {
    fn is(&self, id: DownloadId) -> bool {
        Self::is(self, id)
    }

    fn window(&mut self, window: Bytes) {
        Self::window(self, window);
    }

    fn next_section(&mut self, out: &mut Outbound) -> Option<(Bytes, bool)> {
        Some(match self.next_part(out)? {
            Part::Head(head) => {
                let buffer = out.scratch.bytes();
                head.put(buffer);
                (buffer.split().freeze(), false)
            }
            Part::Body { bytes, total } => (bytes, total.is_some()),
        })
    }

    fn close(&self) -> Option<Command> {
        Self::close(self)
    }
}

/// Decodes a message that a broker of another site has taken from one of its queues.
pub(crate) fn from_broker(
    whole: &codec::Message,
    address: Arc<str>,
    scratch: &mut Scratch,
) -> Untunnelled {
    let (mut message, routing) = convert::to_engine(whole, address, Dialect::Artemis, scratch);
    leave_site(&mut message);
    (message, routing)
}

/// Removes the headers that name queues of the other site's cluster, and restores what Core has no fields for.
fn leave_site(message: &mut Message) {
    if message.properties.has_name(is_forwarding_header) {
        let mut kept = PropertiesBuilder::with_capacity(message.properties.encoded().len());
        kept.extend(&message.properties, |name| !is_forwarding_header(name));
        message.properties = kept.finish();
    }
    decode::make_published(message);
}

/// The same for a large message, whose body is arriving.
#[derive(Debug)]
pub(crate) struct LargeFromBroker {
    head: Untunnelled,
    text: Option<TextDecoder>,
    received: u64,
}

impl LargeFromBroker {
    pub fn new(head: &Head, address: Arc<str>, scratch: &mut Scratch) -> Self {
        let (mut message, routing, is_compressed) =
            convert::envelope(head, address, Dialect::Artemis, scratch);
        leave_site(&mut message);
        Self {
            text: (message.kind == Kind::Text && !is_compressed).then(TextDecoder::default),
            head: (message, routing),
            received: 0,
        }
    }
}

impl TunnelReader for LargeFromBroker {
    fn head(&mut self) -> &mut Untunnelled {
        &mut self.head
    }

    fn push(&mut self, part: &Bytes) -> Bytes {
        self.received += part.len() as u64;
        match &mut self.text {
            Some(text) => text.push(part),
            None => part.clone(),
        }
    }

    fn finish(self: Box<Self>) -> Untunnelled {
        let Self {
            head,
            text,
            received,
        } = *self;
        let (mut message, routing) = head;
        let mut properties = message.properties.without(&[]);
        if message.properties.get(LARGE_SIZE).is_none() {
            properties.push(LARGE_SIZE, Value::Long(received.cast_signed()));
        }
        match text {
            Some(text) if text.is_bytes() => message.kind = Kind::Bytes,
            Some(text) if text.is_null() => drop(properties.push(TEXT_IS_NULL, Value::Null)),
            _ => {}
        }
        message.properties = properties.finish();
        (message, routing)
    }
}
