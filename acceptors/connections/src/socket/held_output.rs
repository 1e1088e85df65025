// SPDX-License-Identifier: Apache-2.0
//! Keeps a TLS session ticket from a client until the broker's first answer.
//!
//! A ticket that follows the handshake at once arrives during the client's first write. stomp.py reads and writes in two threads,
//! and then sometimes hangs for good.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::AsyncWrite;
use tokio::net::TcpStream;

/// The output of a handshake. It is written when the handshake waits for the client, so its last part stays.
#[derive(Debug, Default)]
pub(super) struct HeldOutput {
    pub bytes: Vec<u8>,
    /// Whether the handshake has ended.
    pub is_complete: bool,
}

impl HeldOutput {
    pub fn poll_write_to(
        &mut self,
        tcp: &mut TcpStream,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        while !self.bytes.is_empty() {
            match ready!(Pin::new(&mut *tcp).poll_write(cx, &self.bytes))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => drop(self.bytes.drain(..written)),
            }
        }
        Poll::Ready(Ok(()))
    }
}
