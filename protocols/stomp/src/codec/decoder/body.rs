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
        let length = match self.content_length {
            Some(length) if self.is_streamed(length) => return Ok(self.announce()),
            Some(length) => match input.get(length) {
                Some(0) => length,
                Some(_) => return Err(Malformed::Unterminated(length)),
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
        if self.is_streamed(length) {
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
        input.advance(1);
        self.stage = Stage::FrameReady;
        Ok(true)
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
            Some(0) => {
                input.advance(1);
                self.stage = Stage::Frame;
                Ok(Found::End)
            }
            Some(_) => Err(Malformed::Unterminated(self.streamed)),
        }
    }
}
