// SPDX-License-Identifier: Apache-2.0
//! One replication link: received messages go to the node in order, and the node's messages go to the socket.

use std::future::poll_fn;
use std::io;

use bytes::BytesMut;
use hind_ha::peer::codec::Malformed;
use hind_ha::peer::transport::Receiver;
use hind_ha::peer::{LinkId, Message, PeerEvent};
use hind_model::time::Instant;
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf};

use super::{Peers, TIMEOUT};
use crate::runtime::peer_queue::SendQueue;
use crate::socket::Socket;
use crate::socket::outbox::Outbox;

/// How much is read at once.
const READ: usize = 256 * 1024;

/// The time since a link has opened.
#[derive(Clone, Copy)]
struct Age(std::time::Instant);

impl Age {
    fn now(self) -> Instant {
        Instant::default().after(self.0.elapsed())
    }
}

/// Keeps unsent data in the queue, where heartbeats overtake it. That helps where the window does not: with a peer below
/// level 6, and just after a line has become slow.
#[cfg(target_os = "linux")]
fn limit_unsent(socket: &Socket) {
    const UNSENT_MAX: u32 = 128 * 1024;
    // The link works without it.
    let _ = socket2::SockRef::from(socket.tcp()).set_tcp_notsent_lowat(UNSENT_MAX);
}

/// Waits until the node has closed the link and the peer has had time to read the rest. An unreachable peer never reads
/// it, and must not delay a new link.
async fn linger(queue: &SendQueue) {
    queue.closed().await;
    tokio::time::sleep(TIMEOUT).await;
}

/// Writes the queued messages until the link ends.
async fn write(queue: &SendQueue, age: Age, mut socket: WriteHalf<Socket>) -> io::Result<()> {
    let mut outbox = Outbox::default();
    loop {
        let is_closed = queue.take(age.now(), &mut outbox);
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
    #[cfg(target_os = "linux")]
    limit_unsent(&socket);
    let age = Age(std::time::Instant::now());
    let (reader, writer) = tokio::io::split(socket);
    tokio::select! {
        ended = receive(peers, id, queue, age, reader, read) => ended,
        ended = write(queue, age, writer) => ended,
        () = linger(queue) => Ok(()),
    }
}

/// Passes received messages to the node until the stream ends.
async fn receive(
    peers: &Peers,
    id: LinkId,
    queue: &SendQueue,
    age: Age,
    mut socket: ReadHalf<Socket>,
    mut input: BytesMut,
) -> io::Result<()> {
    let mut receiver = Receiver::default();
    loop {
        let mut events = Vec::new();
        loop {
            match receiver.decode(&mut input) {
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
        queue.on_feedback(age.now(), receiver.feedback());
        if !events.is_empty() {
            peers.notify_all(id, events);
        }
        input.reserve(READ);
        if socket.read_buf(&mut input).await? == 0 {
            return Ok(());
        }
    }
}
