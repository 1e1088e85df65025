// SPDX-License-Identifier: Apache-2.0
//! Transfers to the client: as many as it has room for in its session, none larger than it takes [AMQP 2.5.6, 2.6.14].

use std::collections::VecDeque;

use bytes::{BufMut, Bytes, BytesMut};
use hind_model::command::Outcome;
use hind_model::event::Delivery;
use hind_model::id::{DeliveryId, DownloadId, TransactionId};
use hind_model::protocol::Download;

use crate::codec::{Composite, DeliveryState, Encoder, Frame, FrameKind, Received, Transfer};
use crate::context::Context;
use crate::settle::decide;
use crate::{body, delivery, transactions};

/// What a transfer needs beside its payload at most, in bytes.
const HEAD_MAX: usize = 96;
/// What goes out of a body is copied into frames up to this length.
const FRAME_HEAD: usize = 8;

/// What is on its way to the client in one session.
#[derive(Debug)]
pub(crate) struct Outbox {
    channel: u16,
    /// Number of the next transfer (`next-outgoing-id`).
    next_transfer: u32,
    /// Number of the next delivery (`delivery-id`).
    next_delivery: u32,
    /// Transfers that the client still has room for.
    window: u32,
    /// The message that goes out in parts, or has to wait for room.
    current: Option<Box<Sending>>,
    /// What comes behind it. Bounded by the credit of the links.
    waiting: VecDeque<Next>,
}

/// What has to wait for its turn.
#[derive(Debug)]
pub(crate) enum Next {
    Message(Delivery),
    /// The word that the link of this handle has stopped, as its client wished.
    Stopped(u32),
}

/// On whose behalf a message is sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Way {
    /// The link's.
    pub handle: u32,
    /// It needs no answer.
    pub is_settled: bool,
    /// It is acquired in this transaction.
    pub transaction: Option<TransactionId>,
    /// Its `delivery-tag`, if that has to hold beyond the session; else it is its number.
    pub tag: Option<[u8; 16]>,
    /// It has gone out under that tag before, and goes again from its first byte [AMQP 3.4.6].
    pub is_resumed: bool,
    /// Its body streams through a conversion.
    pub is_converted: bool,
}

/// A message that goes out in parts.
#[derive(Debug)]
struct Sending {
    way: Way,
    number: u32,
    has_begun: bool,
    /// Its body is being measured for a conversion, so its head cannot be written yet.
    is_measuring: bool,
    /// The rest of it does not follow.
    is_lost: bool,
    /// What may go out, in order.
    ready: VecDeque<Bytes>,
    /// The body comes from a file.
    download: Option<Download>,
    /// What of it has come and is not looked at yet.
    windows: VecDeque<Bytes>,
    /// What stands between its parts; the first length is what is left of the first part.
    seams: VecDeque<(u64, Bytes)>,
    /// What stands behind the body.
    tail: Option<Bytes>,
}

/// What has become of a message.
#[derive(Debug)]
pub(crate) enum Sent {
    /// It has gone out under this number.
    Whole(u32),
    /// It goes out in parts, or later; its number is known.
    Begun(u32),
}

impl Outbox {
    /// One for a session on this channel, whose client has room for so many transfers.
    pub fn new(channel: u16, window: u32) -> Self {
        Self {
            channel,
            next_transfer: 0,
            next_delivery: 0,
            window,
            current: None,
            waiting: VecDeque::new(),
        }
    }

    /// Number of the next transfer.
    pub fn next_transfer(&self) -> u32 {
        self.next_transfer
    }

    /// The client says what it has seen, if anything, and how many more it has room for from there.
    pub fn has_room(&mut self, next_incoming: Option<u32>, window: u32) {
        let limit = next_incoming.unwrap_or(0).wrapping_add(window);
        let room = limit.wrapping_sub(self.next_transfer);
        // What is under way may already be more than it has room for.
        self.window = if room > u32::MAX / 2 && window < u32::MAX / 2 {
            0
        } else {
            room
        };
    }

    /// Nothing else can go out now.
    pub fn is_busy(&self) -> bool {
        self.current.is_some() || !self.waiting.is_empty()
    }

    /// Whether a message of that link is the next to go out, and no part of it has.
    pub fn has_to_begin(&self, handle: u32) -> bool {
        let current = self.current.as_ref();
        current.is_some_and(|it| it.way.handle == handle && !it.has_begun)
    }

    /// It has to wait.
    pub fn wait(&mut self, next: Next) {
        self.waiting.push_back(next);
    }

    /// The next of those that wait, if its turn has come.
    pub fn next_waiting(&mut self) -> Option<Next> {
        match self.current {
            Some(_) => None,
            None => self.waiting.pop_front(),
        }
    }

    /// Sends a message, or begins to.
    pub fn send(&mut self, delivery: Delivery, way: Way, cx: &mut Context<'_>) -> Sent {
        let number = self.next_delivery;
        self.next_delivery = number.wrapping_add(1);
        if !way.is_converted && self.window > 0 && self.send_whole(&delivery, way, number, cx) {
            return Sent::Whole(number);
        }
        let mut sending = Sending {
            way,
            number,
            has_begun: false,
            is_measuring: way.is_converted,
            is_lost: false,
            ready: VecDeque::new(),
            download: None,
            windows: VecDeque::new(),
            seams: VecDeque::new(),
            tail: None,
        };
        if way.is_converted {
            let id = DownloadId(cx.names.next_body(self.channel));
            let transcoder = body::transcoder(&delivery.message);
            let commands = &mut cx.out.commands;
            sending.download = Some(Download::converting(id, delivery, transcoder, commands));
        } else {
            sending.prepare(&delivery, cx);
            if let Some(body) = delivery.message.body.large() {
                let id = DownloadId(cx.names.next_body(self.channel));
                let commands = &mut cx.out.commands;
                sending.download = Some(Download::begin(id, delivery, body, commands));
            }
        }
        self.current = Some(Box::new(sending));
        self.go_on(cx);
        Sent::Begun(number)
    }

    /// Appends the message as one transfer, if it fits into one.
    fn send_whole(
        &mut self,
        delivery: &Delivery,
        way: Way,
        number: u32,
        cx: &mut Context<'_>,
    ) -> bool {
        if delivery.message.body.inline().is_none() {
            return false;
        }
        let frame_max = cx.terms.frame_size_max;
        let head = cx.out.bytes.head();
        let start = head.len();
        frame_head(self.channel, head);
        transfer(way, number, true, false, head);
        let rest = delivery::write(delivery, cx.now, head);
        let length = head.len() - start + rest.len();
        if length > frame_max {
            head.truncate(start);
            return false;
        }
        frame_length(start, length, head);
        if let Some(body) = rest.body {
            cx.out.bytes.payload(body);
        }
        if let Some(tail) = rest.tail {
            cx.out.bytes.head().put_slice(tail);
        }
        self.count();
        true
    }

    fn count(&mut self) {
        self.next_transfer = self.next_transfer.wrapping_add(1);
        self.window = self.window.saturating_sub(1);
    }

    /// Takes the next window of a body; [`Outbox::go_on`] sends it. If the window ends the measuring of a converted message,
    /// the result is the link's handle and the message's length in bytes.
    pub fn window(
        &mut self,
        id: DownloadId,
        window: Bytes,
        cx: &mut Context<'_>,
    ) -> Option<(u32, u64)> {
        let sending = self.current.as_mut()?;
        let download = sending.download.as_mut().filter(|it| it.is(id))?;
        let part = download.convert(window, &mut cx.out.commands)?;
        sending.windows.push_back(part);
        if !std::mem::take(&mut sending.is_measuring) {
            return None;
        }
        let converted = download.converted().clone();
        sending.prepare(&converted, cx);
        Some((sending.way.handle, delivery::length(&converted, cx.now)))
    }

    /// A body cannot be read on: the client is told, as soon as it has room for that, that nothing more comes. The number of
    /// its delivery.
    pub fn fail(&mut self, id: DownloadId) -> Option<u32> {
        let sending = self.current.as_mut()?;
        sending.download.take_if(|download| download.is(id))?;
        sending.is_lost = true;
        Some(sending.number)
    }

    /// A transaction is undone: the same for a message that was acquired in it and has not gone out whole [AMQP 4.4.3].
    pub fn abort(&mut self, transaction: TransactionId, cx: &mut Context<'_>) -> Option<u32> {
        let sending = self.current.as_mut();
        let sending = sending.filter(|it| it.way.transaction == Some(transaction))?;
        if let Some(download) = sending.download.take() {
            cx.ask(download.close());
        }
        sending.is_lost = true;
        Some(sending.number)
    }

    /// Sends what can be sent of the message that goes out in parts.
    pub fn go_on(&mut self, cx: &mut Context<'_>) {
        while self.window > 0
            && let Some(sending) = &mut self.current
        {
            let Some(is_last) = sending.write(self.channel, cx) else {
                return;
            };
            if is_last && let Some(sent) = self.current.take() {
                sent.end(cx);
            }
            self.count();
        }
    }

    /// The session is over: nothing more is read for it.
    pub fn close(&mut self, cx: &mut Context<'_>) {
        let current = self.current.take();
        if let Some(download) = current.and_then(|sending| sending.download) {
            cx.ask(download.close());
        }
    }

    /// A link is gone: nothing more goes out on it.
    pub fn forget(&mut self, handle: u32, is_of: impl Fn(&Delivery) -> bool, cx: &mut Context<'_>) {
        self.waiting.retain(|next| match next {
            Next::Message(delivery) => !is_of(delivery),
            Next::Stopped(link) => *link != handle,
        });
        let Some(sending) = self.current.take_if(|it| it.way.handle == handle) else {
            return;
        };
        if !sending.has_begun {
            // The client has not seen its number, and takes no gap.
            self.next_delivery = sending.number;
        }
        if let Some(download) = &sending.download {
            cx.ask(download.close());
        }
    }
}

impl Sending {
    /// Encodes all of the message but a body that streams.
    fn prepare(&mut self, delivery: &Delivery, cx: &Context<'_>) {
        let mut head = BytesMut::new();
        let rest = delivery::write(delivery, cx.now, &mut head);
        self.ready.push_back(head.freeze());
        self.ready.extend(rest.body.cloned());
        self.tail = rest.tail.map(Bytes::copy_from_slice);
        match delivery.message.body.large() {
            Some(_) => self.seams = body::seams(&delivery.message),
            None => self.ready.extend(self.tail.take()),
        }
    }

    /// Appends the next transfer. `None`: there is nothing to be sent yet; `true`: it is the last one.
    fn write(&mut self, channel: u16, cx: &mut Context<'_>) -> Option<bool> {
        if self.is_lost {
            // Also if nothing of it has gone out: clients take no gap between the numbers of deliveries.
            let aborted = Transfer {
                aborted: true,
                ..Transfer::default()
            };
            let number = (!self.has_begun).then_some(self.number);
            Frame::write(FrameKind::Amqp, channel, cx.out.bytes.head(), |out| {
                self.way.write(number, &aborted, out)
            });
            return Some(true);
        }
        self.look_ahead(cx);
        let room = cx.terms.frame_size_max - HEAD_MAX;
        let mut parts = Vec::new();
        let mut length = 0;
        while length < room
            && let Some(mut part) = self.ready.pop_front()
        {
            if part.len() > room - length {
                let rest = part.split_off(room - length);
                self.ready.push_front(rest);
            }
            length += part.len();
            parts.push(part);
            self.look_ahead(cx);
        }
        let is_last = self.ready.is_empty() && self.is_read();
        if length == 0 && !is_last {
            return None;
        }
        let head = cx.out.bytes.head();
        let start = head.len();
        frame_head(channel, head);
        transfer(self.way, self.number, !self.has_begun, !is_last, head);
        frame_length(start, head.len() - start + length, head);
        self.has_begun = true;
        for part in &parts {
            cx.out.bytes.payload(part);
        }
        Some(is_last)
    }

    /// All of it has gone out. A body that is read keeps its message on the queue until somebody settles it, which a client
    /// does not for whom messages are settled.
    fn end(self, cx: &mut Context<'_>) {
        let is_due = self.way.is_settled && self.way.transaction.is_none();
        if let Some(Download { delivery, .. }) = self.download.filter(|_| is_due)
            && delivery.delivery != DeliveryId(0)
        {
            let accept = decide(delivery.delivery, Outcome::Accepted, None);
            cx.ask_of(delivery.consumer, accept);
        }
    }

    /// Nothing more comes from the file.
    fn is_read(&self) -> bool {
        let is_over = |download: &Download| download.is_over();
        self.windows.is_empty() && self.tail.is_none() && self.download.as_ref().is_none_or(is_over)
    }

    /// Takes the next window in hand when nothing else is ready, so that no more are asked for than go out.
    fn look_ahead(&mut self, cx: &mut Context<'_>) {
        let Some(download) = &mut self.download else {
            return;
        };
        while self.ready.is_empty()
            && let Some(mut window) = self.windows.pop_front()
        {
            download.pass(&window, &mut cx.out.commands);
            while let Some((left, _)) = self.seams.front_mut() {
                if *left > window.len() as u64 {
                    *left -= window.len() as u64;
                    break;
                }
                let part = window.split_to(*left as usize);
                self.ready.push_back(part);
                self.ready
                    .extend(self.seams.pop_front().map(|(_, between)| between));
            }
            self.ready.push_back(window);
            if download.is_over() {
                self.ready.extend(self.tail.take());
            }
        }
        self.ready.retain(|part| !part.is_empty());
    }
}

impl Way {
    /// Appends a transfer that says what `part` says, and all of this; `number` on the first of a message.
    #[cold]
    fn write(&self, number: Option<u32>, part: &Transfer<'_>, out: &mut BytesMut) {
        let short = number.unwrap_or(0).to_be_bytes();
        let tag = self.tag.as_ref().map_or(&short[..], |tag| tag);
        let name = self.transaction.map(transactions::name);
        let state = match &name {
            Some(txn_id) => Some(DeliveryState::Transactional {
                txn_id,
                outcome: None,
            }),
            None if self.is_resumed && number.is_some() => {
                Some(DeliveryState::Received(Received {
                    section_number: 0,
                    section_offset: 0,
                }))
            }
            None => None,
        };
        let transfer = Transfer {
            handle: self.handle,
            delivery_id: number,
            delivery_tag: number.map(|_| tag),
            message_format: number.map(|_| 0),
            settled: self.is_settled,
            state,
            resume: self.is_resumed,
            ..part.clone()
        };
        transfer.write(&mut Encoder::new(out));
    }
}

fn frame_head(channel: u16, out: &mut BytesMut) {
    out.put_slice(&[0, 0, 0, 0, 2, 0]);
    out.put_u16(channel);
}

fn frame_length(start: usize, length: usize, out: &mut BytesMut) {
    debug_assert!(length >= FRAME_HEAD);
    let length = u32::try_from(length).expect("no frame is longer than the client can say");
    out[start..start + 4].copy_from_slice(&length.to_be_bytes());
}

/// Appends the performative; the payload follows. Only the first of a message says which one it is. Put together here,
/// because there is one for each message: the numbers take four bytes each.
fn transfer(way: Way, number: u32, is_first: bool, more: bool, out: &mut BytesMut) {
    const NUMBER: u8 = 0x70;
    const NULL: u8 = 0x40;
    if way.transaction.is_some() || way.tag.is_some() {
        let part = Transfer {
            more,
            ..Transfer::default()
        };
        return way.write(is_first.then_some(number), &part, out);
    }
    let truth = |truth| if truth { 0x41 } else { 0x42 };
    let [a, b, c, d] = way.handle.to_be_bytes();
    let [e, f, g, h] = number.to_be_bytes();
    out.put_slice(&[0, 0x53, 0x14, 0xc0]);
    if is_first {
        let tag = [0xa0, 4, e, f, g, h];
        out.put_slice(&[20, 6, NUMBER, a, b, c, d, NUMBER, e, f, g, h]);
        out.put_slice(&tag);
        out.put_u8(0x43);
    } else {
        out.put_slice(&[11, 6, NUMBER, a, b, c, d, NULL, NULL, NULL]);
    }
    out.put_slice(&[truth(way.is_settled), truth(more)]);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::Performative;

    #[test]
    fn amqp_2_7_5_the_transfers_that_are_put_together_here_are_some() {
        for (is_first, is_settled, more) in [
            (true, false, true),
            (true, true, false),
            (false, false, true),
        ] {
            let way = Way {
                handle: 0x0102_0304,
                is_settled,
                ..Way::default()
            };
            let mut out = BytesMut::new();
            frame_head(7, &mut out);
            transfer(way, 0x0506_0708, is_first, more, &mut out);
            let length = out.len();
            frame_length(0, length, &mut out);
            let frame = Frame::next(&out, 512)
                .expect("a frame")
                .expect("a whole one");
            let (read, rest) = Performative::read(frame.body).expect("a performative");
            let expected = Transfer {
                handle: way.handle,
                delivery_id: is_first.then_some(0x0506_0708),
                delivery_tag: is_first.then_some(&[5, 6, 7, 8]),
                message_format: is_first.then_some(0),
                settled: is_settled,
                more,
                ..Transfer::default()
            };
            assert_eq!(read, Performative::Transfer(expected));
            assert_eq!(rest, b"");
        }
    }
}
