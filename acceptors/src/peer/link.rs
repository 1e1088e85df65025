// SPDX-License-Identifier: Apache-2.0
//! One link: what arrives goes to the node in order, and what the node says goes out.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;

use bytes::{Bytes, BytesMut};
use hind_ha::peer::codec::{decode, encode};
use hind_ha::peer::{LinkId, Loss, Message, PeerEvent};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::{PATIENCE, Peers, loss};
use crate::connection::outbox::Outbox;
use crate::socket::Socket;

/// How much is read at once.
const READ: usize = 256 * 1024;

/// Where the node leaves what is to be sent.
#[derive(Debug, Default)]
pub(super) struct Outlet {
    said: Mutex<Outgoing>,
    wake: Notify,
    ended: CancellationToken,
}

#[derive(Debug, Default)]
struct Outgoing {
    /// Whole messages, in order.
    messages: VecDeque<Vec<Bytes>>,
    /// Questions whether the other side is there, and answers: they do not wait behind a log on its way.
    beats: VecDeque<Vec<Bytes>>,
    over: bool,
}

impl Outgoing {
    /// The next messages to be written: as many as the connection is to take at once.
    fn take(&mut self, outbox: &mut Outbox) {
        while !outbox.is_full()
            && let Some(message) = self.beats.pop_front().or_else(|| self.messages.pop_front())
        {
            message.into_iter().for_each(|piece| outbox.push(piece));
        }
    }
}

impl Outlet {
    pub fn say(&self, message: &Message) {
        let mut pieces = Vec::new();
        encode(message, &mut pieces);
        let mut said = self.said.lock();
        match message {
            Message::Beat { .. } | Message::Echo { .. } => said.beats.push_back(pieces),
            _ => said.messages.push_back(pieces),
        }
        drop(said);
        self.wake.notify_one();
    }

    /// Nothing follows what was said.
    pub fn hang_up(&self) {
        self.said.lock().over = true;
        self.wake.notify_one();
        self.ended.cancel();
    }

    /// Waits until the other side has had its time to take the last words. One that is out of reach never does, and a new
    /// link is not to wait for it.
    async fn give_up(&self) {
        self.ended.cancelled().await;
        tokio::time::sleep(PATIENCE).await;
    }

    /// Writes what is said until the link ends.
    async fn write(&self, mut socket: WriteHalf<Socket>) -> io::Result<()> {
        let mut outbox = Outbox::default();
        loop {
            let over = {
                let mut said = self.said.lock();
                said.take(&mut outbox);
                said.over
            };
            if !outbox.is_empty() {
                poll_fn(|cx| outbox.poll_write(cx, &mut socket)).await?;
                socket.flush().await?;
            } else if over {
                return Ok(());
            } else {
                self.wake.notified().await;
            }
        }
    }
}

/// Runs a link to its end.
pub(super) async fn run(
    peers: &Peers,
    id: LinkId,
    socket: Socket,
    read: BytesMut,
    outlet: &Outlet,
) -> Loss {
    // One that has no socket any more says so at the first read.
    let _ = socket.tcp().set_nodelay(true);
    let (reader, writer) = tokio::io::split(socket);
    let ended = tokio::select! {
        ended = hear(peers, id, reader, read) => ended,
        ended = outlet.write(writer) => ended,
        () = outlet.give_up() => Ok(()),
    };
    loss(ended.err().as_ref())
}

/// Hands on what arrives; ends with the stream.
async fn hear(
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
                    if let Message::Hello(hello) = &message {
                        peers.prepare_for_loss(id, hello);
                    }
                    events.push(PeerEvent::Said(message));
                }
                Ok(None) => break,
                Err(_) => return Err(io::ErrorKind::InvalidData.into()),
            }
        }
        if !events.is_empty() {
            peers.tell_all(id, events);
        }
        input.reserve(READ);
        if socket.read_buf(&mut input).await? == 0 {
            return Ok(());
        }
    }
}
