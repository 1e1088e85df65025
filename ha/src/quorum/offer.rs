// SPDX-License-Identifier: Apache-2.0
//! Version 3 of the [vote protocol](super::codec), by which a voter with closed ports is reached.
//! `ha/PROTOCOL.md`, §7.
//!
//! ```text
//! greeting   "HINDVOTE", u32 3, text user, text password, a frame with the purpose
//! purpose    u8: 0 offer, text address, u64 run; 1 forward, text address
//! offer      the broker that accepted sends requests, and gets one frame for each
//! request    u8: 0, question ─▶ its answer, or an empty frame for none; 1, list of texts (brokers) ─▶ an empty frame
//! forward    an empty frame if the voter has made an offer here; then questions and answers, as in version 2
//! ```
//! A voter of an earlier release closes the connection at this greeting, and logs nothing.

use bytes::{Bytes, BytesMut};
use hind_engine::journal::layout::{Reader, Sink};

use super::codec::{self, LENGTH_MAX, MAGIC, frame, take_frame};
use crate::identity::list;
use crate::peer::codec::{Greeting, Malformed};

const VERSION: u32 = 3;
/// The bytes of the length before a frame, a list or a text.
const LENGTH: usize = 4;

/// Why a broker has connected to a vote server.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Purpose {
    /// To ask for that server's own vote. This is the greeting of version 2.
    Ask,
    /// To answer requests for its vote.
    Offer {
        /// Its address in voter sets (`host:port`).
        address: String,
        /// A random number of its process, which tells two brokers with one address apart.
        run: u64,
    },
    /// To ask the voter with this address, which has made an offer to that server.
    Forward(String),
}

/// What a voter receives on the connection of its offer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// The fields of a question.
    Question(Bytes),
    /// The addresses in the sender's topology. Also the heartbeat.
    Brokers(Vec<String>),
}

/// The greeting for a purpose.
pub fn greeting(member: &Greeting, purpose: &Purpose) -> Bytes {
    let purpose = match purpose {
        Purpose::Ask => return codec::greeting(member),
        Purpose::Offer { address, run } => frame(|out| {
            out.u8(0);
            out.text(address);
            out.u64(*run);
        }),
        Purpose::Forward(address) => frame(|out| {
            out.u8(1);
            out.text(address);
        }),
    };
    [member.encode_for(MAGIC, VERSION), purpose].concat().into()
}

/// Takes a greeting of either version off the front of `input`; `None` if it is incomplete.
///
/// # Errors
/// The bytes are no greeting, or one of another version.
pub fn take_greeting(input: &mut BytesMut) -> Result<Option<(Greeting, Purpose)>, Malformed> {
    if let Ok(member) = codec::take_greeting(input) {
        return Ok(member.map(|member| (member, Purpose::Ask)));
    }
    let mut rest = input.clone();
    let Some(member) = Greeting::take_for(MAGIC, VERSION, &mut rest)? else {
        return Ok(None);
    };
    let Some(fields) = take_frame(&mut rest)? else {
        return Ok(None);
    };
    *input = rest;
    Ok(Some((member, decode_purpose(&fields).ok_or(Malformed)?)))
}

fn decode_purpose(fields: &[u8]) -> Option<Purpose> {
    let mut from = Reader(fields);
    let (kind, address) = (from.u8()?, from.text()?.to_owned());
    let purpose = match kind {
        0 => Purpose::Offer {
            address,
            run: from.u64()?,
        },
        1 => Purpose::Forward(address),
        _ => return None,
    };
    from.end()?;
    Some(purpose)
}

impl Request {
    /// Its frame. Brokers that do not fit into one are left out.
    pub fn encode(&self) -> Bytes {
        frame(|out| match self {
            Self::Question(fields) => {
                out.u8(0);
                out.put(fields);
            }
            Self::Brokers(brokers) => {
                let mut length = 1 + LENGTH;
                let fitting = brokers.iter().take_while(|address| {
                    length += LENGTH + address.len();
                    length <= LENGTH_MAX
                });
                let fitting: Vec<_> = fitting.collect();
                out.u8(1);
                out.count(fitting.len());
                fitting.iter().for_each(|address| out.text(address));
            }
        })
    }

    /// Decodes the fields of a frame; `None` if they are malformed.
    pub fn decode(fields: &Bytes) -> Option<Self> {
        let mut from = Reader(fields);
        match from.u8()? {
            0 => Some(Self::Question(fields.slice(1..))),
            1 => {
                let brokers = list(&mut from, LENGTH, |from| from.text().map(str::to_owned))?;
                from.end()?;
                Some(Self::Brokers(brokers))
            }
            _ => None,
        }
    }
}

/// The frame with these fields.
pub fn frame_of(fields: &[u8]) -> Bytes {
    frame(|out| out.put(fields))
}

/// The fields of an encoded frame.
pub fn fields_of(frame: &Bytes) -> Bytes {
    frame.slice(LENGTH..)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member() -> Greeting {
        Greeting {
            user: "u".to_owned(),
            password: "p".to_owned(),
        }
    }

    fn greetings() -> [(Purpose, &'static [u8]); 3] {
        let (address, run) = ("b:1".to_owned(), 7);
        [
            (Purpose::Ask, b"HINDVOTE\x02\0\0\0\x01\0\0\0u\x01\0\0\0p"),
            (
                Purpose::Offer { address, run },
                b"HINDVOTE\x03\0\0\0\x01\0\0\0u\x01\0\0\0p\x10\0\0\0\0\x03\0\0\0b:1\x07\0\0\0\0\0\0\0",
            ),
            (
                Purpose::Forward("b:1".to_owned()),
                b"HINDVOTE\x03\0\0\0\x01\0\0\0u\x01\0\0\0p\x08\0\0\0\x01\x03\0\0\0b:1",
            ),
        ]
    }

    #[test]
    fn each_greeting_has_its_bytes_and_is_taken_when_it_is_whole() {
        for (purpose, bytes) in greetings() {
            assert_eq!(greeting(&member(), &purpose), bytes);
            for length in 0..bytes.len() {
                let mut part = BytesMut::from(&bytes[..length]);
                assert_eq!((take_greeting(&mut part), part.len()), (Ok(None), length));
            }
            let mut input = BytesMut::from(bytes);
            input.put(b"next");
            assert_eq!(take_greeting(&mut input), Ok(Some((member(), purpose))));
            assert_eq!(input, &b"next"[..]);
        }
    }

    #[test]
    fn an_unknown_version_or_purpose_is_malformed() {
        for (at, value) in [(8, 4), (26, 2)] {
            let mut input = BytesMut::from(greetings()[2].1);
            input[at] = value;
            assert_eq!(take_greeting(&mut input), Err(Malformed), "byte {at}");
        }
    }

    #[test]
    fn each_request_has_its_bytes() {
        let requests: [(_, &[u8]); 2] = [
            (Request::Question("q".into()), b"\x02\0\0\0\0q"),
            (
                Request::Brokers(vec!["a:1".to_owned()]),
                b"\x0c\0\0\0\x01\x01\0\0\0\x03\0\0\0a:1",
            ),
        ];
        for (request, bytes) in requests {
            let frame = request.encode();
            assert_eq!(frame, bytes);
            assert_eq!(Request::decode(&fields_of(&frame)), Some(request));
        }
    }

    #[test]
    fn brokers_beyond_one_frame_are_left_out() {
        let brokers: Vec<_> = (0..1_000).map(|n| format!("host-{n:04}:61616")).collect();
        let mut input = BytesMut::from(Request::Brokers(brokers.clone()).encode());
        let fields = take_frame(&mut input).expect("short").expect("whole");
        let fitting = Request::Brokers(brokers[..215].to_vec());
        assert_eq!(Request::decode(&fields), Some(fitting));
    }
}
