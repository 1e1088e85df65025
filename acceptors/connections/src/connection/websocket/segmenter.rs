// SPDX-License-Identifier: Apache-2.0
//! Where the WebSocket messages end in the bytes that a protocol writes.
//!
//! STOMP clients parse each message as one frame, so a frame is one message, in fragments if it is long. MQTT and AMQP
//! clients must accept any cut [MQTT-6.0.0-2], but not all of them read fragments, so they get whole messages only.

use crate::connection::Protocol;

/// The next part of the output.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Segment {
    pub length: usize,
    /// It ends its message.
    pub is_last: bool,
}

/// What is being written. Its input is the broker's own output, in which only bodies and payloads are written in parts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Segmenter {
    /// Between two STOMP frames.
    StompHead,
    /// A STOMP body with a `content-length`, of which so many bytes are left.
    StompCountedBody(usize),
    /// A STOMP body that ends at the next NUL.
    StompBody,
    /// An MQTT packet of which so many bytes are left.
    Mqtt(usize),
    /// A protocol whose frames need no messages of their own.
    Stream,
}

impl Segmenter {
    pub fn new(protocol: Protocol) -> Self {
        match protocol {
            Protocol::Stomp => Self::StompHead,
            Protocol::Mqtt => Self::Mqtt(0),
            _ => Self::Stream,
        }
    }

    /// The segment at the front of `output`, which is not empty. Only a STOMP segment can be longer than `length_max`.
    pub fn next(&mut self, output: &[u8], length_max: usize) -> Segment {
        let whole = |length| Segment {
            length,
            is_last: true,
        };
        match *self {
            Self::Stream => whole(output.len().min(length_max)),
            Self::Mqtt(left) => {
                let left = if left == 0 { mqtt_length(output) } else { left };
                let length = left.min(output.len()).min(length_max);
                *self = Self::Mqtt(left - length);
                whole(length)
            }
            // A heart-beat.
            Self::StompHead if output[0] == b'\n' => whole(1),
            Self::StompHead => match stomp_head(output) {
                Some((head, content_length)) => {
                    *self = content_length.map_or(Self::StompBody, Self::StompCountedBody);
                    self.stomp_body(output, head)
                }
                None => whole(output.len()),
            },
            Self::StompCountedBody(_) | Self::StompBody => self.stomp_body(output, 0),
        }
    }

    /// The segment up to the end of the body that continues at `start`.
    fn stomp_body(&mut self, output: &[u8], mut start: usize) -> Segment {
        let unfinished = Segment {
            length: output.len(),
            is_last: false,
        };
        if let Self::StompCountedBody(left) = self {
            let present = (output.len() - start).min(*left);
            *left -= present;
            start += present;
        }
        let Some(nul) = output[start..].iter().position(|byte| *byte == 0) else {
            return unfinished;
        };
        *self = Self::StompHead;
        let end = start + nul + 1;
        Segment {
            length: end + usize::from(output.get(end) == Some(&b'\n')),
            is_last: true,
        }
    }
}

/// The length of the head at the front, and its `content-length`; `None`: there is no STOMP head.
fn stomp_head(output: &[u8]) -> Option<(usize, Option<usize>)> {
    let (mut length, mut content_length) = (0, None);
    for line in output.split_inclusive(|byte| *byte == b'\n') {
        length += line.len();
        if line == b"\n" {
            return Some((length, content_length));
        }
        if let (None, Some(value)) = (content_length, line.strip_prefix(b"content-length:")) {
            content_length = std::str::from_utf8(value).ok()?.trim().parse().ok();
        }
    }
    None
}

/// The length of the MQTT packet at the front, with its fixed header.
fn mqtt_length(output: &[u8]) -> usize {
    let mut remaining = 0;
    for (index, byte) in output.iter().skip(1).take(4).enumerate() {
        remaining |= usize::from(byte & 0x7f) << (7 * index);
        if byte & 0x80 == 0 {
            return 2 + index + remaining;
        }
    }
    output.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The messages that these writes become.
    fn messages(protocol: Protocol, writes: &[&[u8]], length_max: usize) -> Vec<Vec<u8>> {
        let (mut segmenter, mut messages) = (Segmenter::new(protocol), vec![Vec::new()]);
        for mut output in writes.iter().copied() {
            while !output.is_empty() {
                let segment = segmenter.next(output, length_max);
                let (taken, rest) = output.split_at(segment.length);
                messages.last_mut().expect("one is open").extend(taken);
                messages.extend(segment.is_last.then(Vec::new));
                output = rest;
            }
        }
        assert_eq!(messages.pop(), Some(Vec::new()), "all messages have ended");
        messages
    }

    #[test]
    fn each_stomp_frame_and_heart_beat_is_one_message() {
        let frames: [&[u8]; 5] = [
            b"RECEIPT\nreceipt-id:1\n\n\0\n",
            b"\n",
            b"MESSAGE\ncontent-length:5\ncontent-length:1\n\n\0\n\n\0\n\0\n",
            b"MESSAGE\nx-content-length:90\n\ncontent-length:90\n\n\0\n",
            b"ERROR\ncontent-length:0\n\n\0\n",
        ];
        assert_eq!(messages(Protocol::Stomp, &[&frames.concat()], 8), frames);
    }

    #[test]
    fn a_stomp_body_that_is_written_in_parts_stays_one_message() {
        for (head, body) in [
            (&b"MESSAGE\ncontent-length:6\n\n"[..], &b"a\0\n\n\0b"[..]),
            (b"MESSAGE\n\n", b"ab\n\ncd"),
        ] {
            for cut in 0..=body.len() {
                let writes = [head, &body[..cut], &body[cut..], b"\0\n\n"];
                let frame = [head, body, b"\0\n"].concat();
                assert_eq!(messages(Protocol::Stomp, &writes, 8), [&frame[..], b"\n"]);
            }
        }
    }

    #[test]
    fn each_mqtt_packet_begins_a_message_and_a_long_one_takes_several() {
        let publish = [&[0x30, 0xc8, 0x01][..], &[7; 200]].concat();
        let second = [&publish[150..], &[0xd0, 0, 0x40, 2, 0, 1]].concat();
        let messages = messages(Protocol::Mqtt, &[&publish[..150], &second], 100);
        let lengths: Vec<_> = messages.iter().map(Vec::len).collect();
        assert_eq!(lengths, [100, 50, 53, 2, 4]);
    }

    #[test]
    fn amqp_output_is_cut_at_the_limit() {
        let messages = messages(Protocol::Amqp, &[b"abcdefg"], 3);
        assert_eq!(messages, [&b"abc"[..], b"def", b"g"]);
    }
}
