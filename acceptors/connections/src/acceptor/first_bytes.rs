// SPDX-License-Identifier: Apache-2.0
//! Reads the first bytes of a connection, and hands it to whatever speaks its protocol.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;

use bytes::BytesMut;
use tokio_util::io::poll_read_buf;

use super::Acceptor;
use super::detect::{self, Detected};
use crate::connection::Protocol;
use crate::connection::wire::Wire;
use crate::connector::proof;
use crate::member_proof;
use crate::socket::Socket;

impl Acceptor {
    /// Takes another broker's proof of the cluster password.
    async fn verify_member(&self, socket: &mut Socket) -> Option<()> {
        let login = self.context.peers.dialer().cluster_login()?;
        let is_own = |address: &str| login.is_own(address);
        member_proof::verify(socket, &login.secret, &self.context.throttle, is_own).await
    }

    /// Reads until the protocol is detected. `None`: the connection is closed, or was handed to the peers or the vote server.
    pub(super) async fn detect_protocol(
        &self,
        mut socket: Socket,
        peer: SocketAddr,
    ) -> Option<(Wire, Protocol, BytesMut)> {
        let mut read = BytesMut::new();
        loop {
            socket.readable().await.ok()?;
            read.reserve(detect::BYTES_MAX * 2);
            let more = poll_fn(|cx| poll_read_buf(Pin::new(&mut socket), cx, &mut read)).await;
            if more.ok()? == 0 {
                return None;
            }
            if self.protocols.contains(&Protocol::Core) && !socket.is_proved() {
                match proof::Opening::take(&mut read) {
                    Some(true) => {
                        Box::pin(self.verify_member(&mut socket)).await?;
                        read.clear();
                        continue;
                    }
                    Some(false) => {}
                    None => continue,
                }
            }
            match detect::detect(&read, &self.protocols) {
                Detected::Protocol(protocol) => {
                    return Some((Wire::Plain(socket), protocol, read));
                }
                Detected::Peer => {
                    // Peers and voters have 4 KiB for their greeting, which carries their credentials.
                    socket.exempt();
                    tokio::spawn(Arc::clone(&self.context.peers).admit(socket, read));
                    return None;
                }
                Detected::Voter => {
                    socket.exempt();
                    if let Some(vote_server) = self.context.vote_server.get() {
                        tokio::spawn(Arc::clone(vote_server).vote(socket, read));
                    }
                    return None;
                }
                Detected::BackupRequest => {
                    socket.exempt();
                    self.context.peers.pass_backup_request(socket, read);
                    return None;
                }
                Detected::Http => return Box::pin(self.accept_http(socket, read, peer)).await,
                Detected::More => {}
                Detected::Proxy if !self.options.proxy_protocol => {
                    self.log_proxy_violation(peer);
                    return None;
                }
                Detected::Proxy | Detected::Unknown => {
                    self.log_not_enabled(&read, peer);
                    return None;
                }
            }
        }
    }
}
