// SPDX-License-Identifier: Apache-2.0
//! Rewrites the names in a refused MQTT 3 packet that Artemis would serve.
//!
//! Hand-written clients send names in ISO-8859-1, count the NUL of a C string, or write `topic#`. The rewritten packet is decoded
//! like any other.

use super::cursor::Cursor;
use super::{Frame, Kind};

/// What a wildcard inside a level becomes. As in Artemis, it then stands for itself, and so matches no topic with that character.
const PLAIN_WILDCARDS: [(char, &str); 2] = [('#', "\u{ff03}"), ('+', "\u{ff0b}")];

/// The body of a packet with its names rewritten, and a frame without a header for it. `None`: no name changes.
pub(crate) fn repaired(frame: Frame, body: &[u8]) -> Option<(Frame, Vec<u8>)> {
    let mut copy = Repair {
        from: Cursor::new(body),
        to: Vec::with_capacity(body.len()),
    };
    match frame.kind {
        Kind::Connect => copy.connect()?,
        Kind::Publish => copy.name(str::to_owned)?,
        Kind::Subscribe | Kind::Unsubscribe => {
            copy.bytes(2)?;
            while !copy.from.is_empty() {
                copy.name(filter)?;
                copy.bytes(usize::from(frame.kind == Kind::Subscribe))?;
            }
        }
        _ => return None,
    }
    copy.to.extend_from_slice(copy.from.rest());
    let frame = Frame {
        header: 0,
        length: copy.to.len(),
        ..frame
    };
    (copy.to != body).then_some((frame, copy.to))
}

struct Repair<'a> {
    from: Cursor<'a>,
    to: Vec<u8>,
}

impl Repair<'_> {
    fn bytes(&mut self, length: usize) -> Option<()> {
        self.to.extend_from_slice(self.from.bytes(length).ok()?);
        Some(())
    }

    fn name(&mut self, change: fn(&str) -> String) -> Option<()> {
        let bytes = self.from.binary().ok()?;
        let bytes = bytes.strip_suffix(b"\0").unwrap_or(bytes);
        let latin_1 = |_| bytes.iter().copied().map(char::from).collect();
        let text = change(&String::from_utf8(bytes.to_vec()).unwrap_or_else(latin_1));
        self.to
            .extend(u16::try_from(text.len()).ok()?.to_be_bytes());
        self.to.extend(text.into_bytes());
        Some(())
    }

    /// The client id and the will's topic. A user name must be sent as it is stored.
    fn connect(&mut self) -> Option<()> {
        let mut ahead = self.from;
        let protocol = ahead.binary().ok()?;
        let (level, flags) = (ahead.byte().ok()?, ahead.byte().ok()?);
        if level & 0x7f > 4 {
            return None;
        }
        self.bytes(2 + protocol.len() + 4)?;
        self.name(str::to_owned)?;
        match flags & 0x04 {
            0 => Some(()),
            _ => self.name(str::to_owned),
        }
    }
}

fn filter(text: &str) -> String {
    let plain = |level: &str| match level {
        "#" | "+" => level.to_owned(),
        _ => (PLAIN_WILDCARDS.iter()).fold(level.to_owned(), |it, (wildcard, plain)| {
            it.replace(*wildcard, plain)
        }),
    };
    Vec::from_iter(text.split('/').map(plain)).join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn body(kind: Kind, body: &[u8]) -> Option<Vec<u8>> {
        let frame = Frame {
            kind,
            flags: 0,
            header: 2,
            length: 2 + body.len(),
        };
        repaired(frame, body).map(|it| it.1)
    }

    #[test]
    fn names_are_rewritten_and_all_other_bytes_stay() {
        let rows: [(Kind, &[u8], &[u8]); 4] = [
            (
                Kind::Publish,
                b"\0\x02K\xfc\xfc\0",
                b"\0\x03K\xc3\xbc\xfc\0",
            ),
            (
                Kind::Subscribe,
                b"\0\x01\0\x04+/t#\x01",
                "\0\x01\0\x06+/t\u{ff03}\x01".as_bytes(),
            ),
            (Kind::Unsubscribe, b"\0\x01\0\x02t\0", b"\0\x01\0\x01t"),
            (
                Kind::Connect,
                b"\0\x04MQTT\x04\x82\0\0\0\x02c\0\0\x02u\0",
                b"\0\x04MQTT\x04\x82\0\0\0\x01c\0\x02u\0",
            ),
        ];
        for (kind, sent, expected) in rows {
            assert_eq!(body(kind, sent).as_deref(), Some(expected), "{kind:?}");
        }
    }

    #[test]
    fn a_packet_without_such_a_name_and_a_connect_of_mqtt_5_are_not_rewritten() {
        assert_eq!(body(Kind::Publish, b"\0\x01t\xfc"), None);
        assert_eq!(body(Kind::Publish, b"\0\x09t"), None);
        assert_eq!(
            body(Kind::Connect, b"\0\x04MQTT\x05\x02\0\0\0\0\x02c\0"),
            None
        );
    }
}
