// SPDX-License-Identifier: Apache-2.0
//! The PROXY protocol, versions 1 and 2: a proxy says whose connection it passes on, before TLS and everything else (manual,
//! chapter PROXY Protocol).
//!
//! An acceptor wants the header of everybody or takes it from nobody: one that guessed would let any client choose its address.

use std::io;
use std::net::SocketAddr;

use hind_engine::management::facts::ProxyFacts;
use proxy_header::{Error, ParseConfig, ProxyHeader};
use tokio::io::AsyncReadExt;

use super::{Acceptor, LINES_PER_MINUTE};
use crate::logging::lines::Line;
use crate::socket::login_budget::Metered;

/// What a header begins with, by its version.
const SIGNATURES: [(&str, &[u8]); 2] = [("V1", b"PROXY "), ("V2", b"\r\n\r\n\0\r\nQUIT\n")];

/// Where a client is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Origin {
    /// Its own address.
    pub peer: SocketAddr,
    /// Who has said so, if the socket has not.
    pub proxy: Option<ProxyFacts>,
}

/// What the first bytes of a connection come to.
#[derive(PartialEq, Eq, Debug)]
enum Header {
    /// A whole one of so many bytes; without an origin the connection is the proxy's own, to see whether the broker lives.
    Whole(usize, Option<Origin>),
    Unfinished,
    Missing,
}

/// Whether these are the first bytes of a header.
pub(super) fn begins(bytes: &[u8]) -> bool {
    SIGNATURES.iter().any(|(_, it)| bytes.starts_with(it))
}

fn read(bytes: &[u8]) -> Header {
    // The parser waits for more than some clients say before they wait for an answer themselves.
    let mut signatures = SIGNATURES.into_iter();
    let found = signatures.find(|(_, it)| bytes.starts_with(it) || it.starts_with(bytes));
    let Some((version, _)) = found else {
        return Header::Missing;
    };
    match ProxyHeader::parse(bytes, ParseConfig::default()) {
        Ok((header, length)) => {
            let origin = header.proxied_address().map(|said| Origin {
                peer: said.source,
                proxy: Some(ProxyFacts {
                    address: said.destination,
                    version,
                }),
            });
            Header::Whole(length, origin)
        }
        Err(Error::BufferTooShort) => Header::Unfinished,
        Err(_) => Header::Missing,
    }
}

impl Acceptor {
    /// Takes the header from the socket, and not a byte of what follows it: 65,551 bytes at most.
    ///
    /// # Errors
    /// The other side is gone, or has said something else; then the log says so.
    pub(super) async fn proxied(&self, socket: &mut Metered, direct: Origin) -> io::Result<Origin> {
        const STEP: usize = 256;
        let mut bytes = Vec::new();
        loop {
            let taken = bytes.len();
            bytes.resize(taken + STEP, 0);
            let seen = socket.tcp().peek(&mut bytes[taken..]).await?;
            if seen == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            bytes.truncate(taken + seen);
            match read(&bytes) {
                Header::Whole(length, origin) => {
                    socket.read_exact(&mut bytes[taken..length]).await?;
                    return Ok(origin.unwrap_or(direct));
                }
                Header::Unfinished => socket.read_exact(&mut bytes[taken..]).await?,
                Header::Missing => {
                    self.wrong_about_proxy(direct.peer);
                    return Err(io::ErrorKind::InvalidData.into());
                }
            };
        }
    }

    /// A client has sent no header where one is wanted, or one where none is.
    pub(super) fn wrong_about_proxy(&self, peer: SocketAddr) {
        let (name, enabled) = (&self.options.name, self.options.proxy_protocol);
        let usage = if enabled { "did not use" } else { "used" };
        self.say("proxy", LINES_PER_MINUTE, || {
            Line::server_warn(format!(
                "AMQ224152: Closing connection from {peer} for PROXY Protocol violation. Acceptor {name} uses \
                 proxyProtocolEnabled={enabled}, but connection {usage} PROXY Protocol."
            ))
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const V1: &[u8] = b"PROXY TCP4 192.0.2.7 192.0.2.1 50000 5672\r\n";
    const V2: &[u8] =
        b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x10\xc0\0\x02\x07\xc0\0\x02\x01\xc3\x50\x16\x28\x04\0\x01x";

    #[test]
    fn a_header_of_either_version_names_client_and_proxy_and_ends_where_it_does() {
        for (header, version) in [(V1, "V1"), (V2, "V2")] {
            let origin = Origin {
                peer: SocketAddr::from(([192, 0, 2, 7], 50000)),
                proxy: Some(ProxyFacts {
                    address: SocketAddr::from(([192, 0, 2, 1], 5672)),
                    version,
                }),
            };
            let found = read(&[header, b"AMQP"].concat());
            assert_eq!(found, Header::Whole(header.len(), Some(origin)));
            for cut in 1..header.len() {
                assert_eq!(read(&header[..cut]), Header::Unfinished, "{version} {cut}");
            }
        }
    }

    #[test]
    fn a_proxy_may_speak_for_itself() {
        for own in [&b"PROXY UNKNOWN\r\n"[..], b"\r\n\r\n\0\r\nQUIT\n\x20\0\0\0"] {
            assert_eq!(read(own), Header::Whole(own.len(), None));
        }
    }

    #[test]
    fn anything_else_is_none_as_soon_as_that_shows() {
        let endless = [b"PROXY TCP4 ".as_slice(), &[b'1'; 107]].concat();
        for bytes in [
            &b"A"[..],
            b"\r\nCONNECT",
            b"PROXY TCP4 a b 1 2\r\n",
            &endless,
        ] {
            assert_eq!(read(bytes), Header::Missing, "{bytes:?}");
        }
    }
}
