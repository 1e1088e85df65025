// SPDX-License-Identifier: Apache-2.0
//! A client that begins with an HTTP request: it opens a WebSocket, or a tunnel for Core.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::BytesMut;
use hind_engine::management::client_events::Reason;
use hind_logging::catalogue::acceptors;
use tokio::io::AsyncReadExt;

use super::{Acceptor, LINES_PER_MINUTE, detect, websocket};
use crate::connection::wire::Wire;
use crate::connection::{End, Protocol, close_gracefully};
use crate::socket::Socket;
use crate::socket::http::{BadRequest, Head, Tunnel};
use crate::socket::outbox::Outbox;

/// The transport, the protocol, and the protocol's bytes that have been read.
type Opened = (Wire, Protocol, BytesMut);

impl Acceptor {
    /// Reads on after the first bytes of a request, which are in `read`. `None`: the connection is closed.
    pub(super) async fn accept_http(
        &self,
        mut socket: Socket,
        mut read: BytesMut,
        peer: SocketAddr,
    ) -> Option<Opened> {
        if !detect::takes_tunnels(&self.protocols) {
            return self.web_socket(socket, read, peer).await;
        }
        let head = loop {
            if let Some(head) = Head::parse(&read).transpose() {
                break head;
            }
            socket.read_buf(&mut read).await.ok().filter(|it| *it > 0)?;
        };
        match head {
            Ok(head) if head.opens_tunnel => {
                let tunnel = Tunnel::new(socket, &read, self.response_time());
                drop(read);
                self.tunnel(tunnel, peer).await
            }
            Err(bad) if !read.starts_with(b"GET ") => self.refuse(socket, bad, peer).await,
            _ => self.web_socket(socket, read, peer).await,
        }
    }

    /// `httpResponseTime`.
    fn response_time(&self) -> Duration {
        const DEFAULT: i64 = 10_000;
        let written = self.options.params.get("httpResponseTime");
        let millis = written.and_then(|it| it.parse().ok()).unwrap_or(DEFAULT);
        Duration::from_millis(millis.clamp(0, i32::MAX.into()).unsigned_abs())
    }

    async fn tunnel(&self, mut tunnel: Box<Tunnel>, peer: SocketAddr) -> Option<Opened> {
        let mut read = BytesMut::new();
        while read.len() < b"ARTEMIS".len() {
            match tunnel.read_buf(&mut read).await {
                Ok(1..) => {}
                ended => {
                    self.log_end(peer, &End::Gone(ended.err()));
                    return None;
                }
            }
        }
        let is_served =
            |it: &Protocol| detect::takes_tunnels(&[*it]) && self.protocols.contains(it);
        match detect::guess(&read).filter(is_served) {
            Some(protocol) => Some((Wire::Plain(Socket::tunnelled(tunnel)), protocol, read)),
            None => {
                self.refuse(tunnel.into_socket(), BadRequest::NotCore, peer)
                    .await
            }
        }
    }

    async fn refuse(&self, socket: Socket, bad: BadRequest, peer: SocketAddr) -> Option<Opened> {
        /// How long the client may take to read the response and to close.
        const LINGER: Duration = Duration::from_secs(1);
        self.report(peer, Reason::WrongProtocol, &bad.to_string());
        self.log_end(peer, &End::Refused(bad.to_string()));
        let mut outbox = Outbox::default();
        outbox.push(bad.response());
        // The connection ends whether or not the client reads it.
        let _ = tokio::time::timeout(LINGER, close_gracefully(Wire::Plain(socket), outbox)).await;
        None
    }

    async fn web_socket(&self, socket: Socket, read: BytesMut, peer: SocketAddr) -> Option<Opened> {
        match websocket::accept(socket, read.freeze(), &self.options).await {
            Ok((socket, protocol)) => {
                Some((Wire::WebSocket(Box::new(socket)), protocol, BytesMut::new()))
            }
            Err(error) => {
                self.report(
                    peer,
                    Reason::WrongProtocol,
                    &format!("the WebSocket handshake failed: {error}"),
                );
                self.log_limited("websocket", LINES_PER_MINUTE, || {
                    acceptors::WEB_SOCKET_FAILED.line(format!(
                        "WebSocket handshake with {peer} on acceptor {} failed: {error}. The connection is closed.",
                        self.options.name
                    ))
                });
                None
            }
        }
    }
}
