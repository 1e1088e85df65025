// SPDX-License-Identifier: Apache-2.0
//! One replication link: received messages go to the node in order, and the node's messages go to the socket.

use std::future::poll_fn;
use std::io;

use bytes::BytesMut;
use hind_ha::peer::codec::{Malformed, decode};
use hind_ha::peer::{LinkId, Message, PeerEvent};
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf};

use super::{Peers, TIMEOUT};
use crate::runtime::peer_queue::SendQueue;
use crate::socket::Socket;
use crate::socket::outbox::Outbox;

/// How much is read at once.
const READ: usize = 256 * 1024;

/// Waits until the node has closed the link and the peer has had time to read the rest. An unreachable peer never reads
/// it, and must not delay a new link.
async fn linger(queue: &SendQueue) {
    queue.closed().await;
    tokio::time::sleep(TIMEOUT).await;
}

/// Writes the queued messages until the link ends.
async fn write(queue: &SendQueue, mut socket: WriteHalf<Socket>) -> io::Result<()> {
    let mut outbox = Outbox::default();
    loop {
        let is_closed = queue.take(&mut outbox);
        if !outbox.is_empty() {
            poll_fn(|cx| outbox.poll_write(cx, &mut socket)).await?;
            socket.flush().await?;
        } else if is_closed {
            return Ok(());
        } else {
            queue.changed().await;
        }
    }
}

/// Runs a link to its end.
pub(super) async fn run(
    peers: &Peers,
    id: LinkId,
    socket: Socket,
    read: BytesMut,
    queue: &SendQueue,
) -> io::Result<()> {
    // A broken socket fails at the first read.
    let _ = socket.tcp().set_nodelay(true);
    let (reader, writer) = tokio::io::split(socket);
    tokio::select! {
        ended = receive(peers, id, reader, read) => ended,
        ended = write(queue, writer) => ended,
        () = linger(queue) => Ok(()),
    }
}

/// Passes received messages to the node until the stream ends.
async fn receive(
    peers: &Peers,
    id: LinkId,
    mut socket: ReadHalf<Socket>,
    mut input: BytesMut,
) -> io::Result<()> {
    loop {
        let mut events = Vec::new();
        loop {
            match decode(&mut input) {
                Ok(Some(message)) => {
                    match &message {
                        Message::Hello(hello) => peers.prepare_for_loss(id, hello),
                        Message::ClosesPort => peers.prober.closes_port(id),
                        _ => {}
                    }
                    events.push(PeerEvent::Said(message));
                }
                Ok(None) => break,
                Err(Malformed) => {
                    let cause = "received a malformed replication message";
                    return Err(io::Error::new(io::ErrorKind::InvalidData, cause));
                }
            }
        }
        if !events.is_empty() {
            peers.notify_all(id, events);
        }
        input.reserve(READ);
        if socket.read_buf(&mut input).await? == 0 {
            return Ok(());
        }
    }
}
