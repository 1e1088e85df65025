// SPDX-License-Identifier: Apache-2.0
//! Streams the file of a large message to the sink.

use std::io;

use bytes::Bytes;
use hind_core::forwarded::persisted::FileDecoder;
use hind_model::id::LargeId;
use hind_model::message::properties::ORIGINAL_MESSAGE_ID;
use hind_model::message::{LargeBody, Message};

use super::{HELD_MAX, too_large};
use crate::{Directory, Error, FileName, Sink, Source, Unreadable};

/// The bytes that are read or written at a time.
const PART: usize = 1 << 20;

/// Completes a large message from its file.
pub(super) fn convert(
    message: Message,
    decoder: FileDecoder,
    new_body: &mut dyn FnMut() -> LargeId,
    source: &mut dyn Source,
    sink: &mut dyn Sink,
) -> Result<Message, Error> {
    let file = find(&message, decoder.size_min, source)?;
    let mut written = None;
    let mut write = |part: &[u8]| {
        let body = written.get_or_insert_with(|| LargeBody {
            id: new_body(),
            size: 0,
        });
        body.size += part.len() as u64;
        sink.large_part(body.id, part, false)
    };
    let converted = stream(message, decoder, &file, source, &mut write);
    if matches!(converted, Err(Error::Io(_))) {
        return converted;
    }
    // The body of an unreadable message is ended too, as the import may go on. No message names it.
    let Some(body) = written else {
        return converted;
    };
    sink.large_part(body.id, &[], true)?;
    Ok(Message {
        body: body.into(),
        ..converted?
    })
}

/// Writes a body that is in memory.
pub(super) fn store(body: &Bytes, id: LargeId, sink: &mut dyn Sink) -> io::Result<LargeBody> {
    for part in body.chunks(PART) {
        sink.large_part(id, part, false)?;
    }
    sink.large_part(id, &[], true)?;
    Ok(LargeBody {
        id,
        size: body.len() as u64,
    })
}

/// The message's file, if it has at least `size_min` bytes.
///
/// A non-durable message has another extension. In old versions, a copy of a Core message shares the file of its original.
fn find(message: &Message, size_min: u64, source: &mut dyn Source) -> Result<FileName, Error> {
    let id = message.id.0;
    let name = |path| FileName {
        directory: Directory::LargeMessages,
        path,
    };
    let own = name(format!("{id}.msg"));
    let original = message.properties.get(ORIGINAL_MESSAGE_ID);
    let original = original.filter(|_| message.original.is_none());
    let candidates = [
        Some(own.clone()),
        (!message.durable).then(|| name(format!("{id}.tmp"))),
        original.and_then(|id| Some(name(format!("{}.msg", id.as_integer()?)))),
    ];
    for file in candidates.into_iter().flatten() {
        match source.read(&file, size_min.saturating_sub(1), 1) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Ok(last) if last.is_empty() && size_min > 0 => {
                let what = format!(
                    "the body of {} is shorter than {size_min} bytes",
                    named(message)
                );
                return Err(unreadable(&file, 0, what));
            }
            found => return Ok(found.map(|_| file)?),
        }
    }
    Err(unreadable(
        &own,
        0,
        format!("the body of {} is missing", named(message)),
    ))
}

fn stream(
    message: Message,
    mut decoder: FileDecoder,
    file: &FileName,
    source: &mut dyn Source,
    write: &mut dyn FnMut(&[u8]) -> io::Result<()>,
) -> Result<Message, Error> {
    let malformed = format!(
        "the AMQP encoding of {} is malformed or incomplete",
        named(&message)
    );
    let oversized = too_large(&message);
    let (mut offset, mut parts) = (decoder.start, Vec::new());
    loop {
        let part = source.read(file, offset, PART)?;
        let length = part.len();
        if !decoder.push(part, &mut |part| parts.push(part)) {
            return Err(unreadable(file, offset, malformed));
        }
        if decoder.held() as u64 > HELD_MAX {
            return Err(unreadable(file, offset, oversized));
        }
        for part in parts.drain(..).filter(|part| !part.is_empty()) {
            write(&part)?;
        }
        offset += length as u64;
        if length < PART {
            break;
        }
    }
    match decoder.finish(message) {
        Some(message) if message.size() <= HELD_MAX => Ok(message),
        Some(_) => Err(unreadable(file, offset, oversized)),
        None => Err(unreadable(file, offset, malformed)),
    }
}

fn named(message: &Message) -> String {
    format!("message {} for {:?}", message.id.0, message.address)
}

fn unreadable(file: &FileName, offset: u64, what: String) -> Error {
    Error::Unreadable(Unreadable {
        file: file.clone(),
        offset,
        what,
    })
}
