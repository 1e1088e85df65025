// SPDX-License-Identifier: Apache-2.0
//! The PROXY protocol, versions 1 and 2: a header before TLS and all other data gives the client's address (manual, chapter
//! PROXY Protocol).
//!
//! An acceptor requires the header on every connection or accepts it on none. An optional header would let any client forge its
//! address.

use std::io;
use std::net::SocketAddr;

use hind_engine::management::client_events::Reason;
use hind_engine::management::facts::ProxyFacts;
use hind_logging::catalogue::acceptors;
use proxy_header::{Error, ParseConfig, ProxyHeader};
use tokio::io::AsyncReadExt;

use super::{Acceptor, LINES_PER_MINUTE};
use crate::socket::login_budget::Metered;

/// What a header begins with, by its version.
const SIGNATURES: [(&str, &[u8]); 2] = [("V1", b"PROXY "), ("V2", b"\r\n\r\n\0\r\nQUIT\n")];

/// The origin of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Origin {
    /// The client's address.
    pub peer: SocketAddr,
    /// The proxy that reported the address, if there is one.
    pub proxy: Option<ProxyFacts>,
}

/// The result of parsing the first bytes of a connection.
#[derive(PartialEq, Eq, Debug)]
enum Header {
    /// A complete header of this length. Without an origin, the connection is the proxy's own health check.
    Complete(usize, Option<Origin>),
    Unfinished,
    Missing,
}

/// Whether these are the first bytes of a header.
pub(super) fn begins(bytes: &[u8]) -> bool {
    SIGNATURES.iter().any(|(_, it)| bytes.starts_with(it))
}

fn read(bytes: &[u8]) -> Header {
    // The parser needs more bytes than some clients send before they wait for a response.
    let mut signatures = SIGNATURES.into_iter();
    let found = signatures.find(|(_, it)| bytes.starts_with(it) || it.starts_with(bytes));
    let Some((version, _)) = found else {
        return Header::Missing;
    };
    match ProxyHeader::parse(bytes, ParseConfig::default()) {
        Ok((header, length)) => {
            let origin = header.proxied_address().map(|addresses| Origin {
                peer: addresses.source,
                proxy: Some(ProxyFacts {
                    address: addresses.destination,
                    version,
                }),
            });
            Header::Complete(length, origin)
        }
        Err(Error::BufferTooShort) => Header::Unfinished,
        Err(_) => Header::Missing,
    }
}

impl Acceptor {
    /// Reads the header, at most 65,551 bytes, and none of the bytes after it.
    ///
    /// # Errors
    /// The connection has ended, or does not start with a header. The latter is logged.
    pub(super) async fn read_proxy_header(
        &self,
        socket: &mut Metered,
        direct: Origin,
    ) -> io::Result<Origin> {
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
                Header::Complete(length, origin) => {
                    socket.read_exact(&mut bytes[taken..length]).await?;
                    return Ok(origin.unwrap_or(direct));
                }
                Header::Unfinished => socket.read_exact(&mut bytes[taken..]).await?,
                Header::Missing => {
                    self.log_proxy_violation(direct.peer);
                    return Err(io::ErrorKind::InvalidData.into());
                }
            };
        }
    }

    /// Logs that a required header is missing, or that an unexpected one was sent.
    pub(super) fn log_proxy_violation(&self, peer: SocketAddr) {
        let (name, enabled) = (&self.options.name, self.options.proxy_protocol);
        let usage = if enabled { "did not use" } else { "used" };
        self.report(
            peer,
            Reason::WrongProtocol,
            &format!("it {usage} the PROXY protocol, and proxyProtocolEnabled is {enabled}"),
        );
        self.log_limited("proxy", LINES_PER_MINUTE, || {
            acceptors::PROXY_VIOLATION.line(format!(
                "Closing connection from {peer} for PROXY Protocol violation. Acceptor {name} uses \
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
            assert_eq!(found, Header::Complete(header.len(), Some(origin)));
            for cut in 1..header.len() {
                assert_eq!(read(&header[..cut]), Header::Unfinished, "{version} {cut}");
            }
        }
    }

    #[test]
    fn the_header_of_a_health_check_has_no_origin() {
        for own in [&b"PROXY UNKNOWN\r\n"[..], b"\r\n\r\n\0\r\nQUIT\n\x20\0\0\0"] {
            assert_eq!(read(own), Header::Complete(own.len(), None));
        }
    }

    #[test]
    fn other_bytes_are_a_missing_header_without_waiting_for_more() {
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
