// SPDX-License-Identifier: Apache-2.0
//! A connection's input: read into the worker's shared buffer, and kept only while a frame is unfinished.

use std::cell::Cell;
use std::future::poll_fn;
use std::io;
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use hind_model::time::Now;

use super::wire::Wire;
use super::{Connection, End, gone};
use crate::socket::outbox::Outbox;

/// What one read takes at most, and what a worker's shared buffer holds.
const READ_MAX: usize = 64 * 1024;
/// Up to here, in bytes, an unfinished frame is copied to where the rest of it is read.
const SHORT: usize = 4 * 1024;

thread_local! {
    // What the connections of one worker share, because only one of them is polled at a time.
    static SHARED_INPUT: Cell<BytesMut> = Cell::default();
}

impl Connection {
    /// Reads once, if the client may be read at all.
    pub(super) fn read(&mut self, cx: &mut Context<'_>, now: Now) -> Result<bool, End> {
        if self.read_order.is_armed() || !self.may_read(cx) {
            return Ok(false);
        }
        let any = self.read_on(cx, now)?;
        let is_armed = (self.wire.bare()).is_some_and(|it| self.read_order.arm(it));
        if (is_armed || !any) && !self.input.is_empty() {
            self.wire.acknowledge();
        }
        Ok(any)
    }

    fn read_on(&mut self, cx: &Context<'_>, now: Now) -> Result<bool, End> {
        let cx = &mut Context::from_waker(self.read_order.waker(cx));
        if self.input.len() >= READ_MAX {
            // A large frame: straight behind what has come of it.
            self.input.reserve(READ_MAX);
            let read = self.wire.poll_read(cx, &mut self.input);
            if let Poll::Ready(Ok(bytes)) = read {
                self.registration.mailbox.traffic.count_received(bytes);
            }
            return arrived(read).and_then(|any| self.feed(now).map(|()| any));
        }
        let mut shared = SHARED_INPUT.take();
        shared.clear();
        shared.reserve(READ_MAX);
        let is_short = self.input.len() <= SHORT;
        if is_short {
            // The prefix is copied, because the data that follows is usually much longer.
            shared.extend_from_slice(&self.input);
        }
        let read = self.wire.poll_read(cx, &mut shared);
        if let Poll::Ready(Ok(bytes)) = read {
            self.registration.mailbox.traffic.count_received(bytes);
            self.ack_batching.count_bytes(bytes);
            self.wire
                .set_low_water(self.coalescing.read(now.monotonic, bytes));
        }
        let done = arrived(read).and_then(|any| {
            if any && is_short {
                self.input = BytesMut::new();
            }
            if any {
                self.consume(now, &mut shared)?;
            }
            Ok(any)
        });
        SHARED_INPUT.set(shared);
        done
    }

    /// Whether the socket has input that a later step will read. The runtime may not have noticed it yet, and then wakes the task.
    pub(super) fn has_unread_input(&mut self, cx: &Context<'_>) -> bool {
        self.may_read(cx) && self.wire.has_unread()
    }

    fn may_read(&mut self, cx: &Context<'_>) -> bool {
        if self.machine.paused() || self.registration.mailbox.is_throttled() {
            return false;
        }
        let context = &self.registration.context;
        self.is_dialled
            || !self.outbox.is_full()
                && !self.permits.exhausted()
                && !self.registration.pacer.is_full()
                && context
                    .backlog
                    .poll_open(cx, &mut self.backlog_asked)
                    .is_ready()
    }

    /// Lets the machine read what is in the worker's buffer; what it leaves becomes the connection's own.
    fn consume(&mut self, now: Now, shared: &mut BytesMut) -> Result<(), End> {
        if !self.input.is_empty() {
            self.input.extend_from_slice(shared);
            return self.feed(now);
        }
        self.receive(now, shared)?;
        if !shared.is_empty() {
            self.input = BytesMut::from(&shared[..]);
        }
        Ok(())
    }

    /// Lets the machine read on in what it left unread before.
    pub(super) fn feed(&mut self, now: Now) -> Result<(), End> {
        let is_exhausted = self.permits.exhausted() && !self.is_dialled;
        if self.input.is_empty() || self.machine.paused() || is_exhausted {
            return Ok(());
        }
        let mut input = std::mem::take(&mut self.input);
        self.receive(now, &mut input)?;
        if !input.is_empty() {
            self.input = input;
        }
        Ok(())
    }

    fn receive(&mut self, now: Now, input: &mut BytesMut) -> Result<(), End> {
        let mut has_violated = false;
        let received = self.drive(|machine, out| {
            machine
                .receive(now, input, out)
                .inspect_err(|_| has_violated = true)
        });
        self.registration.observer.has_violated |= has_violated;
        received?.map_err(End::Violation)?;
        self.follow_reauthentication();
        Ok(())
    }
}

/// Whether bytes have arrived.
fn arrived(read: Poll<io::Result<usize>>) -> Result<bool, End> {
    match read {
        Poll::Pending => Ok(false),
        Poll::Ready(Ok(0)) => Err(End::Gone(None)),
        Poll::Ready(Ok(_)) => Ok(true),
        Poll::Ready(Err(error)) => Err(gone(error)),
    }
}

/// Writes the remaining output, shuts down the sending side, and waits for the peer to do the same. Closing while the peer
/// still sends would reset the connection and discard output that it has not read.
pub(crate) async fn close_gracefully(mut wire: Wire, mut outbox: Outbox) -> io::Result<()> {
    poll_fn(|cx| wire.poll_write(cx, &mut outbox)).await?;
    poll_fn(|cx| wire.poll_shutdown(cx)).await?;
    poll_fn(|cx| {
        loop {
            let mut shared = SHARED_INPUT.take();
            shared.clear();
            shared.reserve(READ_MAX);
            let read = wire.poll_read(cx, &mut shared);
            SHARED_INPUT.set(shared);
            if ready!(read)? == 0 {
                return Poll::Ready(Ok(()));
            }
        }
    })
    .await
}
