// SPDX-License-Identifier: Apache-2.0
//! The transport of a connection: a socket, or a WebSocket over one.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use hind_engine::management::facts::Traffic;
use tokio::io::AsyncWrite;
use tokio::net::TcpStream;
use tokio_util::io::poll_read_buf;

use super::websocket::WebSocket;
use crate::socket::login_budget::Account;
use crate::socket::outbox::Outbox;
use crate::socket::{Socket, canonical, low_water};

/// The transport under a protocol machine.
#[derive(Debug)]
pub enum Wire {
    /// The bytes of the protocol, one after the other.
    Plain(Socket),
    /// Bytes in the frames of a WebSocket.
    WebSocket(Box<WebSocket>),
    /// The socket has broken, and the client may reattach by another. Reads never complete, and writes are discarded.
    Lost,
}

impl Wire {
    /// Appends what has arrived to `input`. `Ready(0)` at the end of the stream.
    ///
    /// # Errors
    /// The peer is gone, or breaks the transport's protocol.
    pub fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        input: &mut BytesMut,
    ) -> Poll<io::Result<usize>> {
        match self {
            Self::Plain(socket) => poll_read_buf(Pin::new(socket), cx, input),
            Self::WebSocket(socket) => socket.poll_read(cx, input),
            Self::Lost => Poll::Pending,
        }
    }

    /// The underlying socket.
    pub fn socket(&self) -> Option<&Socket> {
        match self {
            Self::Plain(socket) => Some(socket),
            Self::WebSocket(socket) => Some(socket.socket()),
            Self::Lost => None,
        }
    }

    /// The counters for a connection that begins on it, and has read this much.
    pub(super) fn traffic(&self, read: &[u8]) -> Traffic {
        let traffic = Traffic::new(self.socket().and_then(Socket::tls));
        traffic.count_received(read.len());
        traffic
    }

    /// The TCP connection, if no layer above it can hold input that was read.
    pub(super) fn bare(&self) -> Option<&TcpStream> {
        match self {
            Self::Plain(socket) => socket.bare(),
            Self::WebSocket(_) | Self::Lost => None,
        }
    }

    /// See [`Socket::account`].
    pub(crate) fn account(&self) -> Option<&Arc<Account>> {
        self.socket()?.account()
    }

    /// See [`Socket::exempt`].
    pub(crate) fn exempt(&mut self) {
        match self {
            Self::Plain(socket) => socket.exempt(),
            Self::WebSocket(socket) => socket.socket_mut().exempt(),
            Self::Lost => {}
        }
    }

    /// Where the connection was accepted, if the system still knows.
    pub fn local(&self) -> Option<SocketAddr> {
        self.socket()?.tcp().local_addr().ok().map(canonical)
    }

    /// A pending socket error that no read or write has reported yet.
    pub fn error(&self) -> Option<io::Error> {
        self.socket()?.tcp().take_error().unwrap_or_else(Some)
    }

    /// Whether the system holds received bytes.
    pub(super) fn has_unread(&self) -> bool {
        let unread = |socket: &Socket| rustix::io::ioctl_fionread(socket.tcp());
        self.socket()
            .is_some_and(|it| unread(it).is_ok_and(|bytes| bytes > 0))
    }

    /// Sends a TCP acknowledgement at once. A peer whose frames exceed its send buffer (HornetQ's clients have 32 KiB)
    /// would otherwise wait 40 ms for the delayed acknowledgement before it can send the rest.
    pub fn acknowledge(&self) {
        #[cfg(target_os = "linux")]
        if let Some(socket) = self.socket() {
            // A failure only delays the acknowledgement.
            let _ = socket.tcp().set_quickack(true);
        }
    }

    /// Sets how many bytes must arrive before the socket wakes its task, if a new mark is given.
    pub(super) fn set_low_water(&self, mark: Option<u32>) {
        if let (Some(mark), Some(socket)) = (mark, self.socket()) {
            low_water::set(socket.tcp(), mark);
        }
    }

    /// Writes as much of the outbox as the transport takes. `Ready` when nothing is left anywhere.
    ///
    /// # Errors
    /// The peer is gone.
    pub fn poll_write(
        &mut self,
        cx: &mut Context<'_>,
        outbox: &mut Outbox,
    ) -> Poll<io::Result<()>> {
        match self {
            Self::Plain(socket) => {
                ready!(outbox.poll_write(cx, socket))?;
                // TLS may still have some of it.
                Pin::new(socket).poll_flush(cx)
            }
            Self::WebSocket(socket) => socket.poll_write(cx, outbox),
            Self::Lost => {
                *outbox = Outbox::default();
                Poll::Ready(Ok(()))
            }
        }
    }

    /// Shuts down the sending side.
    ///
    /// # Errors
    /// The peer is gone.
    pub fn poll_shutdown(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self {
            Self::Plain(socket) => Pin::new(socket).poll_shutdown(cx),
            Self::WebSocket(socket) => {
                ready!(socket.poll_close(cx))?;
                socket.poll_shutdown(cx)
            }
            Self::Lost => Poll::Ready(Ok(())),
        }
    }
}
