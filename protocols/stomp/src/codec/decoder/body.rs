// SPDX-License-Identifier: Apache-2.0
//! Decodes the body of a frame, whole or streamed in parts.

use bytes::{Buf, Bytes, BytesMut};

use super::{Decoder, Found, Stage, check};
use crate::codec::{ClientCommand, Malformed};

/// From this length a body is a slice of the read buffer; below, it is copied to its exact size.
///
/// A slice keeps the whole read buffer (64 KiB in our host) alive for as long as the message waits on a queue, and
/// makes the host allocate another one; a copy lets the buffer be used again.
const SHARED_BODY: usize = 64 * 1024;

/// The size range of a streamed part. The minimum, which does not apply to the last part, keeps a client that writes small
/// pieces from causing as many commands.
const PART_MIN: usize = 16 * 1024;
const PART_MAX: usize = 64 * 1024;

/// The limit for the body of a frame other than SEND. As in Artemis, such a body is ignored.
const STRAY_BODY: usize = 64 * 1024;

impl Decoder {
    /// Checks that the current frame may have a body of `length` octets.
    pub(super) fn check_body(&self, length: usize) -> Result<(), Malformed> {
        self.check_frame(length)?;
        check("body", length, self.body_limit(length))
    }

    pub(super) fn check_frame(&self, body: usize) -> Result<(), Malformed> {
        check("frame", self.head.saturating_add(body), self.frame_max.0)
    }

    /// The limit for the current frame's body, given that it has at least `length` octets.
    fn body_limit(&self, length: usize) -> usize {
        match self.command {
            ClientCommand::Send if self.is_streamed(length) => self.limits.streamed,
            ClientCommand::Send => self.limits.body,
            _ => self.limits.body.min(STRAY_BODY),
        }
    }

    fn is_streamed(&self, length: usize) -> bool {
        self.command == ClientCommand::Send && length > 0 && length >= self.limits.streamed_from
    }

    pub(super) fn read_body(&mut self, input: &mut BytesMut) -> Result<bool, Malformed> {
        let mut uncounted = 0;
        let length = match self.content_length {
            Some(length) if self.is_streamed(length) => return Ok(self.announce()),
            Some(length) => match input.get(length) {
                Some(0) => length,
                Some(_) => {
                    let Some((body, end)) = self.miscounted(input, length)? else {
                        return Ok(false);
                    };
                    uncounted = end - body;
                    body
                }
                None => return Ok(false),
            },
            None => match memchr::memchr(0, &input[self.scanned..]) {
                Some(found) => self.scanned + found,
                None => {
                    self.scanned = input.len();
                    if self.is_streamed(self.scanned) {
                        return Ok(self.announce());
                    }
                    self.check_body(self.scanned)?;
                    return Ok(false);
                }
            },
        };
        if self.content_length.is_none() && self.is_streamed(length) {
            return Ok(self.announce());
        }
        self.check_body(length)?;
        self.body = if self.command != ClientCommand::Send || length == 0 {
            input.advance(length);
            Bytes::new()
        } else if length < SHARED_BODY {
            let copy = Bytes::copy_from_slice(&input[..length]);
            input.advance(length);
            copy
        } else {
            input.split_to(length).freeze()
        };
        input.advance(uncounted + 1);
        self.stage = Stage::FrameReady;
        Ok(true)
    }

    /// The length of a body after whose `content-length` no NUL follows, and the place of its NUL; `None` until that has come.
    /// The client may have left a line end uncounted, or have counted the characters of a text.
    fn miscounted(
        &mut self,
        input: &[u8],
        length: usize,
    ) -> Result<Option<(usize, usize)>, Malformed> {
        let error = Malformed::Unterminated(length);
        let is_line_end = |rest: &[u8]| b"\r\n\0".starts_with(rest) || b"\n\0".starts_with(rest);
        let is_first_look = self.scanned == 0;
        let window = &input[..input.len().min(4 * length + 3)];
        let from = self.scanned.max(length);
        let Some(end) = memchr::memchr(0, &window[from..]).map(|it| from + it) else {
            // A text whose characters outnumber the length has one beyond ASCII among them.
            let is_hopeless =
                is_first_look && input[..length].is_ascii() && !is_line_end(&window[length..]);
            self.scanned = window.len();
            return match is_hopeless || window.len() == 4 * length + 3 {
                true => Err(error),
                false => Ok(None),
            };
        };
        if is_line_end(&input[length..=end]) && !has_characters(&input[..end], length) {
            return Ok(Some((length, end)));
        }
        has_characters(&input[..end], length)
            .then_some(Some((end, end)))
            .ok_or(error)
    }

    /// Switches to streaming: the head is returned now, and the body follows in parts.
    fn announce(&mut self) -> bool {
        self.stage = Stage::HeadReady;
        self.scanned = 0;
        self.streamed = 0;
        true
    }

    /// The next part of a body, or its end.
    pub(super) fn stream(&mut self, input: &mut BytesMut) -> Result<Found, Malformed> {
        let (available, is_rest) = match self.content_length {
            Some(length) => {
                let left = length - self.streamed;
                (left.min(input.len()), left <= input.len())
            }
            None => {
                let near = &input[..input.len().min(PART_MAX)];
                let found = memchr::memchr(0, &near[self.scanned.min(near.len())..]);
                found.map_or((near.len(), false), |found| (self.scanned + found, true))
            }
        };
        if available == 0 && is_rest {
            return self.end_stream(input);
        }
        if available < PART_MIN && !is_rest {
            self.scanned = available;
            return Ok(Found::Nothing);
        }
        let part = available.min(PART_MAX);
        self.scanned = 0;
        self.streamed += part;
        check("body", self.streamed, self.limits.streamed)?;
        self.check_frame(self.streamed)?;
        Ok(Found::Part(if part < PART_MIN {
            let copy = Bytes::copy_from_slice(&input[..part]);
            input.advance(part);
            copy
        } else {
            input.split_to(part).freeze()
        }))
    }

    fn end_stream(&mut self, input: &mut BytesMut) -> Result<Found, Malformed> {
        match input.first() {
            None => Ok(Found::Nothing),
            // A line end that `content-length` does not count.
            Some(b'\r' | b'\n') if self.scanned < 2 => {
                input.advance(1);
                self.scanned += 1;
                self.end_stream(input)
            }
            Some(0) => {
                input.advance(1);
                self.stage = Stage::Frame;
                Ok(Found::End)
            }
            Some(_) => Err(Malformed::Unterminated(self.streamed)),
        }
    }
}

/// Whether a body is a text of so many characters, as Python or JavaScript counts them.
fn has_characters(body: &[u8], count: usize) -> bool {
    std::str::from_utf8(body)
        .is_ok_and(|it| it.chars().count() == count || it.encode_utf16().count() == count)
}
