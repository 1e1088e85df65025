// SPDX-License-Identifier: Apache-2.0
//! CONNECT, by which a client from 2.57 on logs in before it opens a session. It is a CHECK_FOR_FAILOVER with a map appended.
//!
//! ```text
//! map    i32 size of the map, u16 count, entries
//! entry  i16 key, i8 type, value
//! ```

use bytes::{BufMut, BytesMut};
use hind_model::value::core::put_java;

use super::field::Reader;
use super::packet::topology::CheckForFailover;
use super::{Frame, Malformed, Packet, Version, channel};

const CLIENT_VERSION: i16 = 1;
const MECHANISM: i16 = 2;
const AUTHENTICATION: i16 = 3;

const BOOLEAN: i8 = 0;
const TEXT: i8 = 1;
const INT: i8 = 2;
const LONG: i8 = 3;
const BYTE: i8 = 4;
const BYTES: i8 = 5;

/// The only mechanism that Artemis has.
const PLAIN: &str = "PLAIN";

/// The credentials of that mechanism. An empty text is none.
#[derive(PartialEq, Eq, Debug, Default)]
pub(crate) struct Plain {
    pub user: Option<String>,
    pub password: Option<String>,
}

/// The credentials in a CHECK_FOR_FAILOVER; `None`: it has none, or they are for an unknown mechanism.
pub(crate) fn credentials(frame: &Frame) -> Result<Option<Plain>, Malformed> {
    let mut from = Reader::new(&frame.body, Version::NEWEST, 1);
    from.read::<Option<String>>()?;
    if from.cursor.is_empty() {
        return Ok(None);
    }
    from.read::<i32>()?;
    let (mut is_plain, mut data) = (false, None);
    for _ in 0..from.cursor.i16()? {
        let key = from.cursor.i16()?;
        match from.read::<i8>()? {
            TEXT => is_plain |= from.read::<String>()? == PLAIN && key == MECHANISM,
            BYTES if key == AUTHENTICATION => data = Some(from.read::<bytes::Bytes>()?),
            BYTES => drop(from.read::<bytes::Bytes>()?),
            BOOLEAN | BYTE => drop(from.slice(1)?),
            INT => drop(from.slice(4)?),
            LONG => drop(from.slice(8)?),
            // Its length is unknown, so nothing behind it can be read.
            _ => break,
        }
    }
    Ok(data.filter(|_| is_plain).map(|data| {
        let data = String::from_utf8_lossy(&data);
        let mut fields = data.splitn(3, '\0').skip(1);
        let mut next = || fields.next().filter(|it| !it.is_empty()).map(str::to_owned);
        Plain {
            user: next(),
            password: next(),
        }
    }))
}

/// Appends the frame of a CONNECT. A broker before 2.57 ignores the map.
pub(crate) fn write(credentials: &Plain, out: &mut BytesMut) {
    let frame = out.len();
    let check = Packet::CheckForFailover(CheckForFailover { node_id: None });
    check.encode(channel::SESSION, Version::NEWEST, out);
    let map = out.len();
    out.put_i32(0);
    out.put_i16(3);
    out.put_i16(CLIENT_VERSION);
    out.put_i8(INT);
    out.put_i32(Version::NEWEST.number());
    out.put_i16(MECHANISM);
    out.put_i8(TEXT);
    put_java(PLAIN, out);
    let [user, password] = [&credentials.user, &credentials.password].map(|it| it.as_deref());
    let data = ["", user.unwrap_or_default(), password.unwrap_or_default()].join("\0");
    out.put_i16(AUTHENTICATION);
    out.put_i8(BYTES);
    out.put_u32(data.len() as u32);
    out.put_slice(data.as_bytes());
    // The size of a frame does not count its own field, and that of a map does.
    for (at, size) in [(frame, out.len() - frame - 4), (map, out.len() - map)] {
        out[at..at + 4].copy_from_slice(&(size as u32).to_be_bytes());
    }
}

/// Whether a CHECK_FOR_FAILOVER_REPLY has a map, as that of Artemis from 2.57 on has.
pub(crate) fn is_response(frame: &Frame) -> bool {
    frame.body.len() > 1
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As client 2.57 sends it for the user `a` with the password `a`.
    const RECORDED: &[u8] = b"\0\0\0\x33\xfc\0\0\0\0\0\0\0\x01\0\
        \0\0\0\x29\0\x03\0\x01\x02\0\0\0\x88\0\x02\x01\0\0\0\x05\0P\0L\0A\0I\0N\
        \0\x03\x05\0\0\0\x04\0a\0a";

    fn read(bytes: &[u8]) -> Result<Option<Plain>, Malformed> {
        let frame = Frame::take(&mut BytesMut::from(bytes), usize::MAX)?;
        frame.map_or(Ok(None), |frame| credentials(&frame))
    }

    fn of(user: Option<&str>, password: Option<&str>) -> Plain {
        Plain {
            user: user.map(str::to_owned),
            password: password.map(str::to_owned),
        }
    }

    #[test]
    fn credentials_are_written_and_read_as_by_artemis() {
        let mut written = BytesMut::new();
        write(&of(Some("a"), Some("a")), &mut written);
        assert_eq!(&written[..], RECORDED);
        for sent in [
            of(Some("ä"), Some("p\0q")),
            of(Some("a"), None),
            of(None, None),
        ] {
            let mut written = BytesMut::new();
            write(&sent, &mut written);
            assert_eq!(read(&written), Ok(Some(sent)));
        }
    }

    #[test]
    fn a_mutated_frame_never_gives_longer_credentials_than_it_holds() {
        for (at, value) in (0..RECORDED.len()).flat_map(|at| (0..=255).map(move |it| (at, it))) {
            let mut bytes = RECORDED.to_vec();
            bytes[at] = value;
            if let Ok(Some(found)) = read(&bytes) {
                let texts = found.user.iter().chain(&found.password);
                assert!(texts.map(|it| it.chars().count()).sum::<usize>() < RECORDED.len());
            }
        }
    }
}
