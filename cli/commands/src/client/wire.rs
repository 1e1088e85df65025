// SPDX-License-Identifier: Apache-2.0
//! Reading from and writing to a socket, with or without TLS.

use super::Error;
use crate::terminal;
use bytes::BytesMut;
use hind_acceptors::socket::revocation;
use hind_model::protocol::Segments;
use hind_tls::Client;
use hind_tls::rustls::ClientConnection;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// What is asked of the socket at a time, in bytes.
const CHUNK: usize = 64 << 10;

/// How an alert record of TLS begins.
const TLS_ALERT: [u8; 2] = [0x15, 0x03];
/// How long a broker may say nothing in the handshake of TLS.
const HANDSHAKE: Duration = Duration::from_secs(10);

/// What both directions of TLS share. It is locked for as long as it takes to encrypt or decrypt, never while a socket is waited
/// for.
type Session = Arc<Mutex<ClientConnection>>;

/// The writing end, shared with the heartbeat thread. It writes only whole frames.
#[derive(Debug, Clone)]
pub struct Outgoing {
    socket: Arc<Mutex<TcpStream>>,
    tls: Option<Session>,
}

impl Outgoing {
    /// Sends and removes all frames of `out`, with one write.
    pub fn write(&self, out: &mut Segments) -> Result<(), Error> {
        let length = out.len();
        let Some(first) = out.pop() else {
            return Ok(());
        };
        if out.is_empty() {
            return self.write_frames(&first);
        }
        let mut frames = Vec::with_capacity(length);
        let segments = std::iter::once(first).chain(std::iter::from_fn(|| out.pop()));
        segments.for_each(|segment| frames.extend_from_slice(&segment));
        self.write_frames(&frames)
    }

    fn write_frames(&self, frames: &[u8]) -> Result<(), Error> {
        let mut socket = self.socket.lock().unwrap_or_else(PoisonError::into_inner);
        let written = match &self.tls {
            None => socket.write_all(frames),
            // Records leave in the order in which they were made: the socket is locked already.
            Some(session) => {
                encrypt(session, frames).and_then(|ciphertext| socket.write_all(&ciphertext))
            }
        };
        written.map_err(|error| lost(&error))
    }
}

/// The reading end.
#[derive(Debug)]
pub struct Incoming {
    socket: TcpStream,
    tls: Option<Session>,
    input: BytesMut,
    chunk: Vec<u8>,
    /// The broker has sent something other than a TLS alert.
    has_answered: bool,
    /// The socket's current read timeout.
    timeout: Option<Duration>,
}

/// What goes over the wire for these bytes.
fn encrypt(session: &Session, bytes: &[u8]) -> io::Result<Vec<u8>> {
    let mut session = session.lock().unwrap_or_else(PoisonError::into_inner);
    session.writer().write_all(bytes)?;
    let mut ciphertext = Vec::with_capacity(bytes.len() + bytes.len() / 64 + 64);
    while session.wants_write() {
        session.write_tls(&mut ciphertext)?;
    }
    Ok(ciphertext)
}

/// What has come over the wire, in the clear.
fn decrypt(session: &Session, mut ciphertext: &[u8], out: &mut BytesMut) -> io::Result<()> {
    let mut session = session.lock().unwrap_or_else(PoisonError::into_inner);
    while !ciphertext.is_empty() {
        session.read_tls(&mut ciphertext)?;
        let state = session.process_new_packets().map_err(io::Error::other)?;
        let length = out.len();
        out.resize(length + state.plaintext_bytes_to_read(), 0);
        session.reader().read_exact(&mut out[length..])?;
    }
    Ok(())
}

/// Both ends of a socket, after the handshake if it is to be TLS.
pub fn split(
    mut socket: TcpStream,
    tls: Option<(ClientConnection, Client)>,
) -> Result<(Incoming, Outgoing), Error> {
    let mut shake = |(mut session, client): (ClientConnection, Client)| {
        // Frames are as long as they are.
        session.set_buffer_limit(None);
        socket.set_read_timeout(Some(HANDSHAKE))?;
        while session.is_handshaking() {
            session.complete_io(&mut socket)?;
        }
        socket.set_read_timeout(None)?;
        check_revocation(&client, &session)?;
        Ok(Arc::new(Mutex::new(session)))
    };
    let tls = tls.map(&mut shake).transpose();
    let tls =
        tls.map_err(|error: io::Error| Error::Lost(format!("TLS handshake failed: {error}")))?;
    let writing = socket.try_clone().map_err(|error| lost(&error))?;
    let incoming = Incoming {
        socket,
        tls: tls.clone(),
        input: BytesMut::new(),
        chunk: vec![0; CHUNK],
        has_answered: false,
        timeout: None,
    };
    let socket = Arc::new(Mutex::new(writing));
    Ok((incoming, Outgoing { socket, tls }))
}

/// Asks the OCSP responders about the broker's certificates, if the URL demands that. Blocks.
pub(super) fn check_revocation(client: &Client, session: &ClientConnection) -> io::Result<()> {
    if let Some((checker, chain)) = client.revocation().zip(session.peer_certificates()) {
        for failure in revocation::check_blocking(checker, chain).map_err(io::Error::other)? {
            terminal::warn(format_args!("WARN: {failure}"));
        }
    }
    Ok(())
}

impl Incoming {
    /// The bytes that have arrived and are not consumed.
    pub const fn input(&mut self) -> &mut BytesMut {
        &mut self.input
    }

    fn unanswered(&self) -> Error {
        let tls = if self.tls.is_none() {
            "need TLS (sslEnabled=true), "
        } else {
            ""
        };
        Error::Lost(format!(
            "The broker closed the connection without an answer. Its acceptor may {tls}lack this protocol, or be full or stopping; see its log"
        ))
    }

    /// Waits for more input; `false`: `until` has passed.
    pub fn fill(&mut self, until: Option<Instant>) -> Result<bool, Error> {
        let left = until.map(|until| until.saturating_duration_since(Instant::now()));
        if left.is_some_and(|left| left.is_zero()) {
            return Ok(false);
        }
        // Whole milliseconds, so that the socket's timeout rarely changes while messages keep coming.
        let left = left.map(|left| Duration::from_millis(left.as_millis() as u64 + 1));
        if self.timeout != left {
            let told = self.socket.set_read_timeout(left);
            told.map_err(|error| lost(&error))?;
            self.timeout = left;
        }
        match self.socket.read(&mut self.chunk) {
            Ok(0) if !self.has_answered => Err(self.unanswered()),
            Err(error) if !self.has_answered && error.kind() == ErrorKind::ConnectionReset => {
                Err(self.unanswered())
            }
            Ok(2..)
                if !self.has_answered
                    && self.tls.is_none()
                    && self.chunk.starts_with(&TLS_ALERT) =>
            {
                Err(Error::Lost(
                    "The acceptor uses TLS. Add sslEnabled=true and trustStorePath to the URL"
                        .to_owned(),
                ))
            }
            Ok(0) => Err(Error::Lost(
                "AMQ219015: The connection was disconnected because of server shutdown".to_owned(),
            )),
            Ok(length) => {
                self.has_answered = true;
                let chunk = &self.chunk[..length];
                match &self.tls {
                    None => self.input.extend_from_slice(chunk),
                    Some(session) => {
                        decrypt(session, chunk, &mut self.input).map_err(|error| lost(&error))?;
                    }
                }
                Ok(true)
            }
            Err(error) => match error.kind() {
                // The deadline decides, not the socket's idea of it.
                ErrorKind::WouldBlock | ErrorKind::TimedOut | ErrorKind::Interrupted => Ok(true),
                _ => Err(lost(&error)),
            },
        }
    }
}

impl Drop for Incoming {
    fn drop(&mut self) {
        // The heartbeat thread may still hold the writing end.
        let _ = self.socket.shutdown(Shutdown::Both);
    }
}

fn lost(error: &std::io::Error) -> Error {
    Error::Lost(format!("The connection to the broker was lost: {error}"))
}
