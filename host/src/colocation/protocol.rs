// SPDX-License-Identifier: Apache-2.0
//! The protocol in which a primary asks another broker to host its backup. A connection carries one request and its reply.
//!
//! ```text
//! frame    "HINDCOLO", u32 version, u32 length of the rest, fields
//! request  text user, text password, u8: 0 look; 1 host; 2 suspend; 3 release, text group, primary
//! primary  text node id, text address, u8: 0 replicated; 1 shared store, 5 texts: journal, bindings, paging, large messages, lock
//! reply    u32 hosted backups, bool lacks a backup, u8: 0 none; 1 running; 2 failing; 3 suspended, text address, text refusal
//! ```
//! Numbers and texts are those of the durable formats (little-endian; a u32 length before a text). An empty text stands for none.

use hind_config::broker::journal::Paths;
use hind_connections::acceptor::detect::COLOCATION_MAGIC as MAGIC;
use hind_connections::socket::Socket;
use hind_engine::journal::layout::{Reader, Sink};
use hind_ha::peer::codec::Greeting;
use hind_model::topology::host_and_port;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};

const VERSION: u32 = 1;
const HEADER: usize = 16;
/// The limit on the fields of a frame, in bytes.
const LENGTH_MAX: usize = 16 << 10;
/// The limit on a text other than the credentials, in bytes.
const TEXT_MAX: usize = 2048;

/// What the requester wants for its backup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Ask {
    /// Only the reply.
    Look,
    /// That it is hosted, or runs again.
    Host,
    /// That it stops for a while, so that another backup can take its place.
    Suspend,
    /// That a suspended one is not started again.
    Release,
}

/// The primary for which a backup is hosted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Primary {
    pub node_id: String,
    /// `host:port`.
    pub address: String,
    /// The directories of its shared store; `None` with replication.
    pub store: Option<Paths>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Request {
    pub member: Greeting,
    pub ask: Ask,
    /// The primary's `group-name`.
    pub group: String,
    pub primary: Primary,
}

/// The state of the requester's backup at one host.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum Condition {
    /// The host has none.
    #[default]
    None,
    Running,
    /// It has failed lately, or is stopping.
    Failing,
    /// It has stopped at the requester's request.
    Suspended,
}

/// A host's state after a request.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Reply {
    /// How many backups it hosts.
    pub count: u32,
    /// Its own last request for a backup has failed.
    pub lacks_backup: bool,
    pub condition: Condition,
    /// The address that the requester's backup announces.
    pub address: String,
    /// Why it would not host another backup for this requester; empty if it would.
    pub refusal: String,
}

impl Primary {
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.text(&self.node_id);
        out.text(&self.address);
        out.u8(u8::from(self.store.is_some()));
        if let Some(it) = &self.store {
            for path in [&it.journal, &it.bindings, &it.paging, &it.large_messages] {
                out.text(path);
            }
            out.text(it.lock.as_deref().unwrap_or_default());
        }
    }

    pub fn decode(reader: &mut Reader<'_>) -> Option<Self> {
        let node_id = text(reader).filter(|it| !it.is_empty())?;
        let address = text(reader).filter(|it| host_and_port(it).is_some())?;
        let store = match reader.bits(1)? {
            0 => None,
            _ => Some(Paths {
                journal: text(reader)?,
                bindings: text(reader)?,
                paging: text(reader)?,
                large_messages: text(reader)?,
                lock: Some(text(reader)?).filter(|it| !it.is_empty()),
                // A store that is not mounted must not be replaced by an empty one.
                create_bindings: false,
                create_journal: false,
            }),
        };
        Some(Self {
            node_id,
            address,
            store,
        })
    }
}

impl Request {
    pub fn encode(&self) -> Vec<u8> {
        frame(|out| {
            out.text(&self.member.user);
            out.text(&self.member.password);
            out.u8(self.ask as u8);
            out.text(&self.group);
            self.primary.encode(out);
        })
    }

    pub fn decode(fields: &[u8]) -> Option<Self> {
        const ASKS: [Ask; 4] = [Ask::Look, Ask::Host, Ask::Suspend, Ask::Release];
        let mut reader = Reader(fields);
        let request = Self {
            member: Greeting {
                user: reader.text()?.to_owned(),
                password: reader.text()?.to_owned(),
            },
            ask: *ASKS.get(usize::from(reader.u8()?))?,
            group: text(&mut reader)?,
            primary: Primary::decode(&mut reader)?,
        };
        reader.end().map(|()| request)
    }
}

impl Reply {
    pub fn encode(&self) -> Vec<u8> {
        frame(|out| {
            out.u32(self.count);
            out.u8(u8::from(self.lacks_backup));
            out.u8(self.condition as u8);
            out.text(&self.address);
            out.text(&self.refusal[..self.refusal.floor_char_boundary(TEXT_MAX)]);
        })
    }

    pub fn decode(fields: &[u8]) -> Option<Self> {
        use Condition::{Failing, Running, Suspended};
        const CONDITIONS: [Condition; 4] = [Condition::None, Running, Failing, Suspended];
        let mut reader = Reader(fields);
        let reply = Self {
            count: reader.u32()?,
            lacks_backup: reader.bits(1)? == 1,
            condition: *CONDITIONS.get(usize::from(reader.u8()?))?,
            address: text(&mut reader)?,
            refusal: text(&mut reader)?,
        };
        reader.end().map(|()| reply)
    }
}

/// A text that may go into a log line.
fn text(reader: &mut Reader<'_>) -> Option<String> {
    let text = reader.text()?;
    (text.len() <= TEXT_MAX && !text.contains(char::is_control)).then(|| text.to_owned())
}

/// A frame around what `fields` writes.
pub(super) fn frame(fields: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut inside = Vec::new();
    fields(&mut inside);
    let mut out = MAGIC.to_vec();
    out.u32(VERSION);
    out.block(&inside);
    out
}

/// The length of the fields behind this header; `None` if it is invalid.
fn length(header: &[u8]) -> Option<usize> {
    let mut reader = Reader(header.strip_prefix(MAGIC)?);
    reader.u32().filter(|version| *version == VERSION)?;
    Some(reader.u32()? as usize).filter(|length| *length <= LENGTH_MAX)
}

/// The fields of these bytes, if they are exactly one frame.
pub(super) fn fields(frame: &[u8]) -> Option<&[u8]> {
    let (header, fields) = frame.split_at_checked(HEADER)?;
    (length(header)? == fields.len()).then_some(fields)
}

/// Reads a frame, and returns its fields.
pub(super) async fn read(mut input: impl AsyncRead + Unpin) -> Option<Vec<u8>> {
    let mut header = [0; HEADER];
    input.read_exact(&mut header).await.ok()?;
    let mut fields = vec![0; length(&header)?];
    input.read_exact(&mut fields).await.ok()?;
    Some(fields)
}

pub(super) async fn write(socket: &mut Socket, frame: &[u8]) -> Option<()> {
    socket.write_all(frame).await.ok()?;
    socket.flush().await.ok()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub fn primary(node_id: &str, address: &str) -> Primary {
        Primary {
            node_id: node_id.to_owned(),
            address: address.to_owned(),
            store: None,
        }
    }

    fn request() -> Request {
        let store = Paths {
            journal: "/j".to_owned(),
            bindings: "/b".to_owned(),
            paging: "/p".to_owned(),
            large_messages: "/l".to_owned(),
            lock: None,
            create_bindings: false,
            create_journal: false,
        };
        Request {
            member: Greeting {
                user: "u".to_owned(),
                password: "p".to_owned(),
            },
            ask: Ask::Host,
            group: "g".to_owned(),
            primary: Primary {
                store: Some(store),
                ..primary("n", "a:1")
            },
        }
    }

    fn reply() -> Reply {
        Reply {
            count: 2,
            lacks_backup: true,
            condition: Condition::Suspended,
            address: "b:2".to_owned(),
            refusal: "no".to_owned(),
        }
    }

    #[test]
    fn requests_and_replies_have_these_bytes() {
        let asked = b"HINDCOLO\x01\0\0\0\x39\0\0\0\x01\0\0\0u\x01\0\0\0p\x01\x01\0\0\0g\x01\0\0\0n\x03\0\0\0a:1\x01\
            \x02\0\0\0/j\x02\0\0\0/b\x02\0\0\0/p\x02\0\0\0/l\0\0\0\0";
        let replied = b"HINDCOLO\x01\0\0\0\x13\0\0\0\x02\0\0\0\x01\x03\x03\0\0\0b:2\x02\0\0\0no";
        assert_eq!(request().encode(), asked);
        assert_eq!(reply().encode(), replied);
        assert_eq!(fields(asked).and_then(Request::decode), Some(request()));
        assert_eq!(fields(replied).and_then(Reply::decode), Some(reply()));
    }

    #[test]
    fn a_mutated_frame_is_refused_or_is_the_encoding_of_what_it_decodes_to() {
        let again = |frame: &[u8]| {
            let request = Request::decode(fields(frame)?).map(|it| it.encode());
            request.or_else(|| Some(Reply::decode(fields(frame)?)?.encode()))
        };
        for frame in [request().encode(), reply().encode()] {
            for at in 0..frame.len() {
                assert_eq!(again(&frame[..at]), None, "cut at {at}");
                for byte in 0..=u8::MAX {
                    let mut mutated = frame.clone();
                    mutated[at] = byte;
                    assert!(
                        again(&mutated).is_none_or(|it| it == mutated),
                        "{mutated:?}"
                    );
                }
            }
        }
    }

    #[test]
    fn oversized_frames_and_texts_and_line_breaks_are_refused() {
        assert!(fields(&frame(|out| out.resize(LENGTH_MAX, 0))).is_some());
        assert!(fields(&frame(|out| out.resize(LENGTH_MAX + 1, 0))).is_none());
        for group in ["g".repeat(TEXT_MAX + 1), "a\nb".to_owned()] {
            let frame = Request { group, ..request() }.encode();
            assert_eq!(fields(&frame).and_then(Request::decode), None);
        }
    }
}
