// SPDX-License-Identifier: Apache-2.0
//! Sends a session's transfers, within the client's incoming window and `max-frame-size` [AMQP 2.5.6, 2.6.14].

mod tunnelled;

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use hind_model::command::Outcome;
use hind_model::event::Delivery;
use hind_model::id::{DeliveryId, DownloadId, TransactionId};
use hind_model::protocol::Download;
use hind_model::value::put::Put;

use crate::codec::{Composite, DeliveryState, Encoder, Frame, FrameKind, Received, Transfer};
use crate::context::Context;
use crate::disposition::decide;
use crate::section_boundaries::SectionBoundaries;
use crate::{body, delivery, transaction};
use tunnelled::Leaving;

/// The most bytes that a transfer frame needs besides its payload.
const HEAD_MAX: usize = 96;
/// The length of a frame header in bytes.
const FRAME_HEAD: usize = 8;

/// The outgoing transfers of one session. It sends one message at a time, and queues the others.
#[derive(Debug)]
pub(crate) struct Outbox {
    channel: u16,
    /// The id of the next transfer (`next-outgoing-id`).
    next_transfer: u32,
    /// The id of the next delivery (`delivery-id`).
    next_delivery: u32,
    /// The number of transfers that the client can still receive (`remote-incoming-window`).
    window: u32,
    /// The message that is being sent in several transfers, or waits for the window.
    current: Option<Box<Sending>>,
    /// What is queued after it. Bounded by the credit of the links.
    waiting: VecDeque<Queued>,
}

/// An entry of the outbox's queue.
#[derive(Debug)]
pub(crate) enum Queued {
    Message(Delivery),
    /// The flow frame which confirms that the link with this handle has drained or stopped.
    Stopped(u32),
}

/// What the transfer frames of one delivery state, and how its body is produced.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct TransferFields {
    /// The broker's handle of the link.
    pub handle: u32,
    /// The delivery is sent settled.
    pub is_settled: bool,
    /// The transaction in which the message is acquired.
    pub transaction: Option<TransactionId>,
    /// The `delivery-tag` on a link that can be resumed. Otherwise the tag is the `delivery-id`.
    pub tag: Option<[u8; 16]>,
    /// The message was sent under this tag before, and is sent again from its first byte [AMQP 3.4.6].
    pub is_resumed: bool,
    /// The body streams through a conversion.
    pub is_converted: bool,
    /// Its `message-format`.
    pub format: u32,
}

/// A message that is sent in several transfers, or waits for the window.
#[derive(Debug)]
struct Sending {
    fields: TransferFields,
    number: u32,
    has_begun: bool,
    /// Its body is being measured for a conversion, so its head cannot be written yet.
    is_measuring: bool,
    /// The delivery is to be aborted.
    is_aborted: bool,
    /// Its `delivery-annotations` section, or nothing.
    annotations: Box<[u8]>,
    /// The bytes that can be sent, in order.
    ready: VecDeque<Bytes>,
    /// Set if the body streams from a file or through a conversion.
    download: Option<Download>,
    /// The parts of the body that have been read and are not in `ready` yet.
    windows: VecDeque<Bytes>,
    /// The boundaries between the body's sections. The first length is what remains of the current section.
    boundaries: VecDeque<(u64, Bytes)>,
    /// The bytes after the body.
    tail: Option<Bytes>,
    /// Set instead of `download` for a tunnelled large message.
    tunnelled: Option<Leaving>,
}

/// The result of [`Outbox::send`], with the `delivery-id`.
#[derive(Debug)]
pub(crate) enum Sent {
    /// The message was sent in one transfer.
    Whole(u32),
    /// The message is sent in several transfers, or later.
    Begun(u32),
}

impl Outbox {
    /// An empty outbox. `window` is the `incoming-window` of the client's begin frame.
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

    /// The id of the next transfer.
    pub fn next_transfer(&self) -> u32 {
        self.next_transfer
    }

    /// Updates the window from the `next-incoming-id` and `incoming-window` of the client's flow frame.
    pub fn update_window(&mut self, next_incoming: Option<u32>, window: u32) {
        let limit = next_incoming.unwrap_or(0).wrapping_add(window);
        let capacity = limit.wrapping_sub(self.next_transfer);
        // The transfers in flight may already exceed a window that the client has reduced.
        self.window = if capacity > u32::MAX / 2 && window < u32::MAX / 2 {
            0
        } else {
            capacity
        };
    }

    /// Whether a new message would have to be queued.
    pub fn is_busy(&self) -> bool {
        self.current.is_some() || !self.waiting.is_empty()
    }

    /// Whether the current message belongs to this link, and none of it has been sent.
    pub fn is_waiting_to_begin(&self, handle: u32) -> bool {
        let current = self.current.as_ref();
        current.is_some_and(|it| it.fields.handle == handle && !it.has_begun)
    }

    /// Adds an entry to the queue.
    pub fn wait(&mut self, next: Queued) {
        self.waiting.push_back(next);
    }

    /// Takes the first entry of the queue, unless a message is still being sent.
    pub fn next_waiting(&mut self) -> Option<Queued> {
        match self.current {
            Some(_) => None,
            None => self.waiting.pop_front(),
        }
    }

    /// Sends a message, or begins to. `annotations` is an encoded `delivery-annotations` section, or empty.
    pub fn send(
        &mut self,
        delivery: Delivery,
        fields: TransferFields,
        annotations: &[u8],
        cx: &mut Context<'_>,
    ) -> Sent {
        let number = self.next_delivery;
        self.next_delivery = number.wrapping_add(1);
        if !fields.is_converted
            && self.window > 0
            && self.send_whole(&delivery, fields, number, annotations, cx)
        {
            return Sent::Whole(number);
        }
        let mut sending = Sending::new(fields, number);
        sending.annotations = annotations.into();
        if fields.is_converted {
            let id = DownloadId(cx.ids.next_body_id(self.channel));
            let transcoder = body::transcoder(&delivery.message);
            let commands = &mut cx.out.commands;
            sending.download = Some(Download::converting(id, delivery, transcoder, commands));
        } else {
            sending.prepare(&delivery, cx);
            if let Some(body) = delivery.message.body.large() {
                let id = DownloadId(cx.ids.next_body_id(self.channel));
                let commands = &mut cx.out.commands;
                sending.download = Some(Download::begin(id, delivery, body, commands));
            }
        }
        self.current = Some(Box::new(sending));
        self.pump(cx);
        Sent::Begun(number)
    }

    /// Appends the message as one transfer, if it fits into one.
    fn send_whole(
        &mut self,
        delivery: &Delivery,
        fields: TransferFields,
        number: u32,
        annotations: &[u8],
        cx: &mut Context<'_>,
    ) -> bool {
        if delivery.message.body.inline().is_none() {
            return false;
        }
        let frame_max = cx.remote_open.frame_size_max;
        let head = cx.out.bytes.head();
        let start = head.len();
        frame_head(self.channel, head);
        transfer(fields, number, true, false, head);
        let rest = delivery::write(
            delivery,
            annotations,
            cx.now,
            Some(&mut cx.out.scratch.encodings),
            head,
        );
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

    /// Takes the next window of a body; [`Outbox::pump`] sends it. If the window ends the measuring of a converted
    /// message, the result is the link's handle and the message's length in bytes.
    pub fn window(
        &mut self,
        id: DownloadId,
        window: Bytes,
        cx: &mut Context<'_>,
    ) -> Option<(u32, u64)> {
        let sending = self.current.as_mut()?;
        if let Some(leaving) = sending.tunnelled.as_mut().filter(|it| it.writer.is(id)) {
            leaving.writer.window(window);
            return None;
        }
        let download = sending.download.as_mut().filter(|it| it.is(id))?;
        let part = download.convert(window, &mut cx.out.commands)?;
        sending.windows.push_back(part);
        if !std::mem::take(&mut sending.is_measuring) {
            return None;
        }
        let converted = download.converted().clone();
        sending.prepare(&converted, cx);
        Some((sending.fields.handle, delivery::length(&converted, cx.now)))
    }

    /// Aborts the delivery whose body cannot be read, as soon as the window allows. Returns its `delivery-id`.
    pub fn fail(&mut self, id: DownloadId) -> Option<u32> {
        let sending = self.current.as_mut()?;
        if sending.tunnelled.take_if(|it| it.writer.is(id)).is_none() {
            sending.download.take_if(|download| download.is(id))?;
        }
        sending.is_aborted = true;
        Some(sending.number)
    }

    /// Aborts the current delivery if it was acquired in a transaction that has rolled back [AMQP 4.4.3]. Returns its
    /// `delivery-id`.
    pub fn abort(&mut self, transaction: TransactionId, cx: &mut Context<'_>) -> Option<u32> {
        let sending = self.current.as_mut();
        let sending = sending.filter(|it| it.fields.transaction == Some(transaction))?;
        sending.close(cx);
        sending.is_aborted = true;
        Some(sending.number)
    }

    /// Sends as much of the current message as is ready and fits into the window.
    pub fn pump(&mut self, cx: &mut Context<'_>) {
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

    /// Stops the current download, because the session has ended.
    pub fn close(&mut self, cx: &mut Context<'_>) {
        if let Some(mut sending) = self.current.take() {
            sending.close(cx);
        }
    }

    /// Drops everything that is queued or in progress for a link that has detached.
    pub fn forget(&mut self, handle: u32, is_of: impl Fn(&Delivery) -> bool, cx: &mut Context<'_>) {
        self.waiting.retain(|next| match next {
            Queued::Message(delivery) => !is_of(delivery),
            Queued::Stopped(link) => *link != handle,
        });
        let Some(mut sending) = self.current.take_if(|it| it.fields.handle == handle) else {
            return;
        };
        if !sending.has_begun {
            // The client has not seen this `delivery-id`, and accepts no gap.
            self.next_delivery = sending.number;
        }
        sending.close(cx);
    }
}

impl Sending {
    fn new(fields: TransferFields, number: u32) -> Self {
        Self {
            fields,
            number,
            has_begun: false,
            is_measuring: fields.is_converted,
            is_aborted: false,
            annotations: Box::default(),
            ready: VecDeque::new(),
            download: None,
            windows: VecDeque::new(),
            boundaries: VecDeque::new(),
            tail: None,
            tunnelled: None,
        }
    }

    /// Stops reading the body.
    fn close(&mut self, cx: &mut Context<'_>) {
        let tunnelled = self.tunnelled.take().and_then(|it| it.writer.close());
        let download = self.download.take().map(|it| it.close());
        cx.out.commands.extend(download.or(tunnelled));
    }

    /// Encodes all of the message but a body that streams.
    fn prepare(&mut self, delivery: &Delivery, cx: &Context<'_>) {
        let mut head = BytesMut::new();
        let rest = delivery::write(delivery, &self.annotations, cx.now, None, &mut head);
        self.ready.push_back(head.freeze());
        self.ready.extend(rest.body.cloned());
        self.tail = rest.tail.map(Bytes::copy_from_slice);
        match delivery.message.body.large() {
            Some(_) => self.boundaries = body::boundaries(&delivery.message),
            None => self.ready.extend(self.tail.take()),
        }
    }

    /// Appends the next transfer, and returns whether it is the last. `None`: nothing is ready.
    fn write(&mut self, channel: u16, cx: &mut Context<'_>) -> Option<bool> {
        if self.is_aborted {
            // Also if nothing has been sent yet: clients accept no gap between delivery ids.
            let aborted = Transfer {
                aborted: true,
                ..Transfer::default()
            };
            let number = (!self.has_begun).then_some(self.number);
            Frame::write(FrameKind::Amqp, channel, cx.out.bytes.head(), |out| {
                self.fields.write(number, &aborted, out)
            });
            return Some(true);
        }
        self.refill(cx);
        let capacity = cx.remote_open.frame_size_max - HEAD_MAX;
        let mut parts = Vec::new();
        let mut length = 0;
        while length < capacity
            && let Some(mut part) = self.ready.pop_front()
        {
            if part.len() > capacity - length {
                let rest = part.split_off(capacity - length);
                self.ready.push_front(rest);
            }
            length += part.len();
            parts.push(part);
            self.refill(cx);
        }
        let is_last = self.ready.is_empty() && self.is_read();
        if length == 0 && !is_last {
            return None;
        }
        let head = cx.out.bytes.head();
        let start = head.len();
        frame_head(channel, head);
        transfer(self.fields, self.number, !self.has_begun, !is_last, head);
        frame_length(start, head.len() - start + length, head);
        self.has_begun = true;
        for part in &parts {
            cx.out.bytes.payload(part);
        }
        Some(is_last)
    }

    /// Completes the delivery. A streamed message stays on its queue until it is settled, so the broker itself accepts
    /// one that it has sent settled.
    fn end(self, cx: &mut Context<'_>) {
        let is_due = self.fields.is_settled && self.fields.transaction.is_none();
        let streamed = self.download.map(|it| it.delivery);
        let streamed = streamed.or_else(|| self.tunnelled?.streamed);
        if let Some(delivery) = streamed.filter(|_| is_due)
            && delivery.delivery != DeliveryId(0)
        {
            let accept = decide(delivery.delivery, Outcome::Accepted, None);
            cx.submit_consumer(delivery.consumer, accept);
        }
    }

    /// Whether the whole body has been read and moved to `ready`.
    fn is_read(&self) -> bool {
        if let Some(leaving) = &self.tunnelled {
            return leaving.is_over;
        }
        let is_over = |download: &Download| download.is_over();
        self.windows.is_empty() && self.tail.is_none() && self.download.as_ref().is_none_or(is_over)
    }

    /// Moves the next window to `ready` when that is empty, so that the body is read no faster than it is sent.
    fn refill(&mut self, cx: &mut Context<'_>) {
        if let Some(leaving) = &mut self.tunnelled {
            return leaving.refill(&mut self.ready, cx);
        }
        let Some(download) = &mut self.download else {
            return;
        };
        while self.ready.is_empty()
            && let Some(mut window) = self.windows.pop_front()
        {
            download.pass(&window, &mut cx.out.commands);
            // Short sections are joined, because a part for each would take many times their size.
            let mut joined = BytesMut::new();
            while let Some((left, between)) = self.boundaries.front_mut() {
                if *left > window.len() as u64 {
                    *left -= window.len() as u64;
                    break;
                }
                let part = window.split_to(*left as usize);
                match part.len() < SectionBoundaries::JOINED_BELOW {
                    true => joined.extend_from_slice(&part),
                    false => self.ready.extend([joined.split().freeze(), part]),
                }
                joined.extend_from_slice(between);
                self.boundaries.pop_front();
            }
            self.ready.extend([joined.freeze(), window]);
            if download.is_over() {
                self.ready.extend(self.tail.take());
            }
            self.ready.retain(|part| !part.is_empty());
        }
    }
}

impl TransferFields {
    /// Appends a transfer with these fields and the flags of `part`. `number` is set for the first transfer of a
    /// delivery.
    #[cold]
    fn write(&self, number: Option<u32>, part: &Transfer<'_>, out: &mut BytesMut) {
        let short = number.unwrap_or(0).to_be_bytes();
        let tag = self.tag.as_ref().map_or(&short[..], |tag| tag);
        let name = self.transaction.map(transaction::name);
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
            message_format: number.map(|_| self.format),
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
    let length =
        u32::try_from(length).expect("a frame is no longer than max-frame-size, which is a u32");
    out[start..start + 4].copy_from_slice(&length.to_be_bytes());
}

/// Appends a transfer performative; the payload follows. Only the first transfer of a delivery has its id and tag.
///
/// This runs for every message, so the common case is encoded by hand, with four bytes for each number.
fn transfer(fields: TransferFields, number: u32, is_first: bool, more: bool, out: &mut BytesMut) {
    const NUMBER: u8 = 0x70;
    const NULL: u8 = 0x40;
    if fields.transaction.is_some() || fields.tag.is_some() {
        let part = Transfer {
            more,
            ..Transfer::default()
        };
        return fields.write(is_first.then_some(number), &part, out);
    }
    let truth = |truth| if truth { 0x41 } else { 0x42 };
    let [a, b, c, d] = fields.handle.to_be_bytes();
    let [e, f, g, h] = number.to_be_bytes();
    out.put_slice(&[0, 0x53, 0x14, 0xc0]);
    if is_first {
        let tag = [0xa0, 4, e, f, g, h];
        let size = if fields.format == 0 { 20 } else { 24 };
        out.put_slice(&[size, 6, NUMBER, a, b, c, d, NUMBER, e, f, g, h]);
        out.put_slice(&tag);
        match fields.format.to_be_bytes() {
            [0, 0, 0, 0] => out.put_u8(0x43),
            [i, j, k, l] => out.put_slice(&[NUMBER, i, j, k, l]),
        }
    } else {
        out.put_slice(&[11, 6, NUMBER, a, b, c, d, NULL, NULL, NULL]);
    }
    out.put_slice(&[truth(fields.is_settled), truth(more)]);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::Performative;

    #[test]
    fn amqp_2_7_5_hand_encoded_transfers_decode_to_their_fields() {
        for (is_first, is_settled, more) in [
            (true, false, true),
            (true, true, false),
            (false, false, true),
        ] {
            let fields = TransferFields {
                handle: 0x0102_0304,
                is_settled,
                ..TransferFields::default()
            };
            let mut out = BytesMut::new();
            frame_head(7, &mut out);
            transfer(fields, 0x0506_0708, is_first, more, &mut out);
            let length = out.len();
            frame_length(0, length, &mut out);
            let frame = Frame::next(&out, 512)
                .expect("a frame")
                .expect("a whole one");
            let (read, rest) = Performative::read(frame.body).expect("a performative");
            let expected = Transfer {
                handle: fields.handle,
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
