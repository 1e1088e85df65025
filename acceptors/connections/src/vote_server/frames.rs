// SPDX-License-Identifier: Apache-2.0
//! A connection that carries frames of the vote protocol.

use bytes::{Bytes, BytesMut};
use hind_ha::quorum::codec::take_frame;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::socket::Socket;

/// A socket and the bytes received on it. Each method returns `None` when the connection has ended or failed, and has no
/// time limit.
#[derive(Debug)]
pub struct Frames {
    pub(super) socket: Socket,
    pub(super) read: BytesMut,
}

impl Frames {
    /// For a socket on which nothing has been received yet.
    pub fn new(socket: Socket) -> Self {
        let read = BytesMut::new();
        Self { socket, read }
    }

    /// Writes and flushes a greeting or an encoded frame.
    pub async fn send(&mut self, bytes: &[u8]) -> Option<()> {
        self.socket.write_all(bytes).await.ok()?;
        self.socket.flush().await.ok()
    }

    /// The fields of the next frame. An oversized one is a failure, and is not buffered. May be cancelled.
    pub async fn receive(&mut self) -> Option<Bytes> {
        loop {
            if let Some(fields) = take_frame(&mut self.read).ok()? {
                return Some(fields);
            }
            self.read_more().await?;
        }
    }

    /// Sends, and receives the reply.
    pub async fn exchange(&mut self, bytes: &[u8]) -> Option<Bytes> {
        self.send(bytes).await?;
        self.receive().await
    }

    pub(super) async fn read_more(&mut self) -> Option<()> {
        (self.socket.read_buf(&mut self.read).await.ok()? > 0).then_some(())
    }
}
