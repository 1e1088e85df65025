// SPDX-License-Identifier: Apache-2.0
//! Tests of the codec alone.

mod malformed;
mod primitives;
mod recordings;
mod round_trip;

use bytes::BytesMut;
use hind_openwire::codec::{Command, Decoded, Decoder, Encoder, Limits, Malformed, WireFormat};

/// Limits under which no content is streamed.
const WHOLE: Limits = Limits {
    buffered: 1 << 20,
    stream_from: usize::MAX,
    cache: 1 << 20,
};

/// Limits under which nearly all content is streamed.
const STREAMING: Limits = Limits {
    stream_from: 8,
    ..WHOLE
};

fn encode_all(format: WireFormat, commands: &[Command]) -> BytesMut {
    let (mut encoder, mut out) = (Encoder::new(format), BytesMut::new());
    commands
        .iter()
        .for_each(|command| encoder.encode(command, &mut out));
    out
}

/// Decodes input that arrives in these pieces, and joins the parts of streamed messages.
fn decode_all<'a>(
    format: WireFormat,
    limits: Limits,
    pieces: impl IntoIterator<Item = &'a [u8]>,
) -> Result<Vec<Command>, Malformed> {
    let (mut decoder, mut input) = (Decoder::new(format), BytesMut::new());
    let (mut commands, mut content, mut announced) = (Vec::new(), BytesMut::new(), 0);
    for piece in pieces {
        input.extend_from_slice(piece);
        while let Some(decoded) = decoder.decode(&mut input, limits)? {
            match decoded {
                Decoded::Command(command) => commands.push(command),
                Decoded::MessageStart { content_length, .. } => announced = content_length,
                Decoded::Content(part) => content.extend_from_slice(&part),
                Decoded::MessageEnd(mut message) => {
                    assert_eq!(content.len(), announced);
                    message.content = Some(content.split().freeze());
                    commands.push(message.into());
                }
            }
        }
        assert!(input.len() <= limits.buffered + 4, "the input is bounded");
    }
    Ok(commands)
}
