// SPDX-License-Identifier: Apache-2.0
//! The byte streams of connections: TCP, in the clear or under TLS, and HTTP tunnels over either.

pub(crate) mod displacement;
mod held_output;
pub(crate) mod http;
pub mod login_budget;
pub(crate) mod low_water;
pub mod outbox;
#[doc(hidden)]
pub mod revocation;
pub(crate) mod start_queue;
#[doc(hidden)]
pub mod tls;

use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use hind_tls::Certificate;
use hind_tls::rustls::pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::{TlsStream, server};

use crate::socket::http::Tunnel;
use crate::socket::login_budget::{Account, Metered};

/// A TCP connection, with or without TLS.
#[derive(Debug)]
pub enum Socket {
    /// Plain TCP.
    Plain(TcpStream),
    /// TLS, after its handshake.
    Tls(Box<TlsStream<TcpStream>>),
    /// As [`Socket::Plain`], accepted by an acceptor; or an HTTP tunnel over any accepted connection.
    Accepted(Metered),
    /// As [`Socket::Tls`], accepted by an acceptor.
    AcceptedTls(Box<server::TlsStream<Metered>>),
}

/// The address as its owner knows it: a socket that takes both families shows an IPv4 address as `::ffff:a.b.c.d`.
#[doc(hidden)]
pub fn canonical(mut address: SocketAddr) -> SocketAddr {
    address.set_ip(address.ip().to_canonical());
    address
}

/// Evaluates `$call` with the stream of whichever variant.
macro_rules! with_stream {
    ($socket:expr, $stream:ident => $call:expr) => {
        match $socket {
            Socket::Plain($stream) => $call,
            Socket::Tls($stream) => $call,
            Socket::Accepted($stream) => $call,
            Socket::AcceptedTls($stream) => $call,
        }
    };
}

impl Socket {
    /// The stream inside an HTTP tunnel.
    pub(crate) fn tunnelled(tunnel: Box<Tunnel>) -> Self {
        Self::Accepted(Metered::tunnelled(tunnel))
    }

    /// The underlying TCP connection.
    pub fn tcp(&self) -> &TcpStream {
        match self {
            Self::Plain(socket) => socket,
            Self::Tls(socket) => socket.get_ref().0,
            Self::Accepted(socket) => socket.tcp(),
            Self::AcceptedTls(socket) => socket.get_ref().0.tcp(),
        }
    }

    /// The TCP connection, unless TLS or a tunnel is above it.
    pub(crate) fn bare(&self) -> Option<&TcpStream> {
        match self {
            Self::Plain(socket) => Some(socket),
            Self::Accepted(socket) if socket.tunnel().is_none() => Some(socket.tcp()),
            Self::Accepted(_) | Self::Tls(_) | Self::AcceptedTls(_) => None,
        }
    }

    /// The remote address, for the log.
    #[doc(hidden)]
    pub fn remote(&self) -> String {
        let address = self.tcp().peer_addr().map(canonical);
        address.map_or_else(|_| "an unknown address".to_owned(), |it| it.to_string())
    }

    /// The address of the other end, if the system still knows it.
    #[doc(hidden)]
    pub fn peer_ip(&self) -> Option<std::net::IpAddr> {
        self.tcp().peer_addr().ok().map(|peer| peer.ip())
    }

    /// The certificate that the peer has presented, if any.
    pub fn certificate(&self) -> Option<Certificate> {
        Certificate::read(self.chain()?.first()?)
    }

    /// The version and the cipher suite of its TLS.
    pub(crate) fn tls(&self) -> Option<(&'static str, &'static str)> {
        let state: &hind_tls::rustls::CommonState = match self {
            Self::Plain(_) => return None,
            Self::Accepted(socket) => return socket.tunnel()?.socket().tls(),
            Self::Tls(socket) => socket.get_ref().1,
            Self::AcceptedTls(socket) => socket.get_ref().1,
        };
        let version = match state.protocol_version()? {
            hind_tls::rustls::ProtocolVersion::TLSv1_2 => "TLS 1.2",
            hind_tls::rustls::ProtocolVersion::TLSv1_3 => "TLS 1.3",
            other => other.as_str()?,
        };
        Some((version, state.negotiated_cipher_suite()?.suite().as_str()?))
    }

    /// The host name that a client has asked for in its TLS handshake.
    pub(crate) fn sni_host(&self) -> Option<&str> {
        match self {
            Self::Plain(_) | Self::Tls(_) => None,
            Self::Accepted(socket) => socket.tunnel()?.socket().sni_host(),
            Self::AcceptedTls(socket) => socket.get_ref().1.server_name(),
        }
    }

    /// The certificates that the peer has presented, its own first.
    pub(crate) fn chain(&self) -> Option<&[CertificateDer<'static>]> {
        match self {
            Self::Plain(_) => None,
            Self::Accepted(socket) => socket.tunnel()?.socket().chain(),
            Self::Tls(socket) => socket.get_ref().1.peer_certificates(),
            Self::AcceptedTls(socket) => socket.get_ref().1.peer_certificates(),
        }
    }

    /// Waits until there is something to read without holding a buffer for it. Under TLS there is one anyway.
    ///
    /// # Errors
    /// The other side is gone.
    pub async fn readable(&self) -> io::Result<()> {
        match self {
            Self::Accepted(socket) if socket.tunnel().is_some() => Ok(()),
            Self::Plain(_) | Self::Accepted(_) => self.tcp().readable().await,
            Self::Tls(_) | Self::AcceptedTls(_) => Ok(()),
        }
    }

    /// The account in the login budget, while the budget applies to this connection.
    pub(crate) fn account(&self) -> Option<&Arc<Account>> {
        match self {
            Self::Plain(_) | Self::Tls(_) => None,
            Self::Accepted(socket) => socket.account(),
            Self::AcceptedTls(socket) => socket.get_ref().0.account(),
        }
    }

    /// Whether an acceptor has accepted it, and the peer has proved the cluster password on it.
    #[doc(hidden)]
    pub fn is_proved(&self) -> bool {
        match self {
            Self::Plain(_) | Self::Tls(_) => false,
            Self::Accepted(socket) => socket.1,
            Self::AcceptedTls(socket) => socket.get_ref().0.1,
        }
    }

    pub(crate) fn set_proved(&mut self) {
        match self {
            Self::Plain(_) | Self::Tls(_) => {}
            Self::Accepted(socket) => socket.1 = true,
            Self::AcceptedTls(socket) => socket.get_mut().0.1 = true,
        }
    }

    /// Takes the connection out of the login budget.
    pub(crate) fn exempt(&mut self) {
        match self {
            Self::Plain(_) | Self::Tls(_) => {}
            Self::Accepted(socket) => socket.exempt(),
            Self::AcceptedTls(socket) => socket.get_mut().0.exempt(),
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match with_stream!(self.get_mut(), stream => Pin::new(stream).poll_read(cx, buffer)) {
            // Many clients close without a TLS `close_notify`. No protocol here takes the end of the stream for the end of
            // a frame.
            Poll::Ready(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => {
                Poll::Ready(Ok(()))
            }
            read => read,
        }
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        with_stream!(self.get_mut(), stream => Pin::new(stream).poll_write(cx, bytes))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        with_stream!(self.get_mut(), stream => Pin::new(stream).poll_write_vectored(cx, pieces))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        with_stream!(self.get_mut(), stream => Pin::new(stream).poll_flush(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        with_stream!(self.get_mut(), stream => Pin::new(stream).poll_shutdown(cx))
    }
}
