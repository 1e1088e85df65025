// SPDX-License-Identifier: Apache-2.0
//! Streams a large body to one client, one window at a time as its connection has capacity.

use std::time::Duration;

use bytes::Bytes;
use hind_model::command::{DownloadCommand, DownloadOpen};
use hind_model::event::Event;
use hind_model::id::{ConnectionId, DownloadId, LargeId, MessageId, Ticket};
use hind_model::message::LargeBody;
use hind_model::protocol::InflationFailure;

use super::LargeMessages;
use crate::clients::Clients;
use crate::clients::session::transfer::Download;
use crate::journal::file::File;
use crate::journal::large_message::{CHUNK, Chunks, Span};
use crate::journal::part::Reading;
use crate::journal::request::{FileRequest, Request};
use crate::keys::ConsumerKey;
use crate::notice::Notice;
use crate::store::Store;
use crate::turn::Turn;

/// A read in progress.
#[derive(Clone, Copy, Debug)]
pub(super) struct Read {
    pub body: LargeBody,
    pub chunk: u64,
    pub reader: Reader,
    /// How often it has been repeated.
    pub retries: usize,
    /// Whether an earlier attempt has returned wrong bytes.
    pub has_seemed_damaged: bool,
}

/// What a chunk is read for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Reader {
    Download(ConnectionId, DownloadId),
    /// Verifies the end of the file, or the chunk that is known to fail, before any of the body is sent.
    Probe(ConnectionId, DownloadId),
    /// Management wants the chunk without this many bytes at its start.
    Management(Ticket, usize),
}

/// The bytes that [`LargeMessages::inspect`] has read, or why it could not.
pub(crate) type Inspected = (Ticket, Result<Bytes, String>);

impl Read {
    /// Whether it is for a download that is still open.
    pub fn is_awaited(&self, clients: &Clients) -> bool {
        let (Reader::Download(from, id) | Reader::Probe(from, id)) = self.reader else {
            return false;
        };
        let download = clients.get(from).and_then(|it| it.downloads.get(&id));
        download.is_some_and(|it| it.body.id == self.body.id)
    }

    /// The body bytes of the chunk, if it verifies.
    fn open(self, bytes: Bytes) -> Result<Bytes, String> {
        let Span {
            offset,
            length: wanted,
        } = Chunks(self.body).span(self.chunk);
        let length = bytes.len();
        Chunks(self.body)
            .open(self.chunk, bytes)
            .ok_or_else(|| match length == wanted as usize {
                true => format!("the checksum of the {wanted} bytes at {offset} is wrong"),
                false => format!("{length} of the {wanted} bytes at {offset} are there"),
            })
    }
}

impl LargeMessages {
    /// Handles a download command.
    pub(crate) fn download(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        id: DownloadId,
        command: DownloadCommand,
        turn: &mut Turn<'_>,
    ) {
        match command {
            DownloadCommand::Open(open) => {
                self.open_download(store, clients, from, id, &open, turn)
            }
            DownloadCommand::Next => self.read_next(store, clients, from, id, turn),
            DownloadCommand::Close => self.close_download(store, clients, from, id, turn),
            DownloadCommand::Resume => turn.events.push((from, Event::Window(id, Bytes::new()))),
            DownloadCommand::NotInflated {
                consumer,
                message,
                why,
            } => self.note_not_inflated(store, clients, (from, consumer), message, why, turn),
        }
    }

    fn note_not_inflated(
        &mut self,
        store: &Store,
        clients: &Clients,
        (from, consumer): ConsumerKey,
        message: MessageId,
        why: InflationFailure,
        turn: &mut Turn<'_>,
    ) {
        const LOGGED_EVERY: Duration = Duration::from_secs(10);
        let client = clients.get(from);
        let queue = client.and_then(|client| client.consumers.get(&consumer));
        let Some(queue) = queue.and_then(|queue| store.queue(*queue)) else {
            return;
        };
        let condition = &mut self.not_inflated;
        if condition.begins(turn.now.monotonic, LOGGED_EVERY) {
            turn.notices.push(Notice::NotInflated {
                queue: queue.name().clone(),
                message,
                why,
            });
        }
        condition.ends();
    }

    fn open_download(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        id: DownloadId,
        open: &DownloadOpen,
        turn: &mut Turn<'_>,
    ) {
        // The message and its body may have been removed since the delivery.
        let is_there = store.state().large_count(open.body.id) > 0;
        let Some(client) = clients.get_mut(from) else {
            return;
        };
        if !is_there || open.body.size == 0 || client.downloads.contains_key(&id) {
            turn.events.push((from, Event::DownloadFailed(id)));
            return;
        }
        let download = Download {
            body: open.body,
            consumer: open.consumer,
            delivery: open.delivery,
            next: 0,
            begun: false,
            held: 0,
            waits_for_file: false,
        };
        client.downloads.insert(id, download);
        store.bodies_mut().acquire(open.body.id);
        let last = Chunks(open.body).count() - 1;
        let failing = self.passed_over.get(&open.body.id);
        let chunk = failing.map_or(last, |offset| last.min(offset / CHUNK as u64));
        self.read_body_chunk(open.body, chunk, Reader::Probe(from, id), turn);
    }

    /// Reads the next window. If the client is at its limit of downloads, the read waits until one ends, because
    /// windows that cannot be sent take memory.
    fn read_next(
        &mut self,
        store: &Store,
        clients: &mut Clients,
        from: ConnectionId,
        id: DownloadId,
        turn: &mut Turn<'_>,
    ) {
        let most = store.settings().limits.downloads;
        let Some(client) = clients.get_mut(from) else {
            return;
        };
        let Some(download) = client.downloads.get_mut(&id) else {
            return;
        };
        if !download.begun {
            if client.downloading >= most {
                download.held += 1;
                return;
            }
            download.begun = true;
            client.downloading += 1;
        }
        if download.next < Chunks(download.body).count() {
            let (body, chunk) = (download.body, download.next);
            download.next += 1;
            self.read_body_chunk(body, chunk, Reader::Download(from, id), turn);
        }
    }

    /// Reads a referenced body from `offset`, which is within it, to the end of that chunk. Unlike a delivery, a read that
    /// fails removes no message.
    pub(crate) fn inspect(
        &mut self,
        store: &mut Store,
        body: LargeBody,
        offset: u64,
        ticket: Ticket,
        turn: &mut Turn<'_>,
    ) {
        store.bodies_mut().acquire(body.id);
        let (chunk, skipped) = Chunks::locate(offset);
        self.read_body_chunk(body, chunk, Reader::Management(ticket, skipped), turn);
    }

    fn read_body_chunk(
        &mut self,
        body: LargeBody,
        chunk: u64,
        reader: Reader,
        turn: &mut Turn<'_>,
    ) {
        let read = Read {
            body,
            chunk,
            reader,
            retries: 0,
            has_seemed_damaged: false,
        };
        self.request(read, turn);
    }

    /// Hands a read to the disk.
    pub(super) fn request(&mut self, read: Read, turn: &mut Turn<'_>) {
        let span = Chunks(read.body).span(read.chunk);
        self.reads.push_back(read);
        let file = File::Body(read.body.id);
        turn.storage.ask(file.read(span.offset, span.length));
    }

    /// Whether the disk has a read of the body to answer.
    pub(super) fn is_reading(&self, body: LargeId) -> bool {
        self.reads.iter().any(|it| it.body.id == body)
    }

    /// Handles the completion of a body's oldest read. Reads of other bodies may overtake one that waits for a repair.
    pub(super) fn chunk_read(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        body: LargeId,
        offset: u64,
        answer: Result<Bytes, &str>,
        turn: &mut Turn<'_>,
    ) -> Option<Inspected> {
        let oldest = self.reads.iter().position(|it| it.body.id == body)?;
        let read = self.reads.remove(oldest)?;
        let span = Chunks(read.body).span(read.chunk);
        assert_eq!((read.body.id, span.offset), (body, offset), "in order");
        let mut inspected = None;
        match read.reader {
            Reader::Management(ticket, skipped) => {
                store.bodies_mut().release(body);
                let bytes = answer.map_err(str::to_owned).and_then(|it| read.open(it));
                inspected = Some((ticket, bytes.map(|it| it.slice(skipped..))));
            }
            _ if !read.is_awaited(clients) => {}
            Reader::Download(from, id) | Reader::Probe(from, id) => {
                let reading = Reading::of(answer, |bytes| read.open(bytes));
                self.window_read(store, clients, (from, id), read, reading, turn);
            }
        }
        self.schedule_retry(body, turn.now.monotonic);
        inspected
    }

    /// Handles the result of a read for an open download.
    fn window_read(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        (from, id): (ConnectionId, DownloadId),
        read: Read,
        reading: Reading<Bytes>,
        turn: &mut Turn<'_>,
    ) {
        let (body, mut is_waiting) = (read.body.id, false);
        match reading {
            Reading::Unavailable(_) if self.postpone(store, clients, (from, id), turn) => {}
            Reading::Unavailable(_) => {
                self.stall(read);
                is_waiting = true;
            }
            _ if self.is_stalled(body) => return self.stall(read),
            Reading::Damaged(why) if read.has_seemed_damaged => {
                self.lose_body(store, clients, body, &why, turn)
            }
            Reading::Damaged(_) => {
                let reopen = FileRequest::Reopen(File::Body(body));
                turn.storage.ask(Request::File(reopen));
                self.stall(Read {
                    has_seemed_damaged: true,
                    ..read
                });
            }
            Reading::Intact(_) if matches!(read.reader, Reader::Probe(..)) => {}
            Reading::Intact(window) => {
                turn.events.push((from, Event::Window(id, window)));
                if read.chunk + 1 == Chunks(read.body).count() {
                    self.close_download(store, clients, from, id, turn);
                }
            }
        }
        if let Some(download) = clients
            .get_mut(from)
            .and_then(|it| it.downloads.get_mut(&id))
        {
            download.waits_for_file = is_waiting;
        }
    }

    /// Ends a download, and starts one that was waiting.
    pub(super) fn close_download(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        id: DownloadId,
        turn: &mut Turn<'_>,
    ) {
        let Some(client) = clients.get_mut(from) else {
            return;
        };
        let Some(download) = client.downloads.remove(&id) else {
            return;
        };
        store.bodies_mut().release(download.body.id);
        if !download.begun {
            return;
        }
        client.downloading -= 1;
        let mut waiting = client.downloads.iter_mut().filter(|(_, it)| it.held > 0);
        if let Some((next, held)) = waiting
            .next()
            .map(|(id, it)| (*id, std::mem::take(&mut it.held)))
        {
            (0..held).for_each(|_| self.read_next(store, clients, from, next, turn));
        }
    }
}

/// Ends the downloads of a closed connection.
pub(crate) fn close_downloads(store: &mut Store, clients: &mut Clients, from: ConnectionId) {
    let Some(client) = clients.get_mut(from) else {
        return;
    };
    client.downloading = 0;
    for download in std::mem::take(&mut client.downloads).into_values() {
        store.bodies_mut().release(download.body.id);
    }
}
