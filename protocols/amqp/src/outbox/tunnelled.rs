// SPDX-License-Identifier: Apache-2.0
//! Sends a message in its Core encoding; see [`tunnel`](crate::tunnel).

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use hind_model::event::Delivery;
use hind_model::id::DownloadId;
use hind_model::protocol::{TunnelWriter, Tunnelled, Tunnelling};

use super::{HEAD_MAX, Outbox, Sending, Sent, TransferFields, frame_head, frame_length, transfer};
use crate::context::Context;
use crate::tunnel::{self, SECTION_HEAD, section_head};

/// A tunnelled large message that is being sent.
#[derive(Debug)]
pub(super) struct Leaving {
    pub writer: Box<dyn TunnelWriter>,
    /// The delivery, if its body is in a file.
    pub streamed: Option<Delivery>,
    /// The last section has been taken from the writer.
    pub is_over: bool,
}

impl Leaving {
    /// Fills `ready` with the next section if it is empty, so that the body is read no faster than it is sent.
    pub fn refill(&mut self, ready: &mut VecDeque<Bytes>, cx: &mut Context<'_>) {
        while ready.is_empty()
            && let Some((content, is_last)) = self.writer.next_section(cx.out)
        {
            self.is_over = is_last;
            if !content.is_empty() {
                let mut head = BytesMut::with_capacity(SECTION_HEAD);
                section_head(content.len(), &mut head);
                ready.extend([head.freeze(), content]);
            }
        }
    }
}

impl Outbox {
    /// Like [`Outbox::send`], for a message without an AMQP original. `annotations` is an encoded `delivery-annotations`
    /// section, or empty.
    pub fn send_tunnelled(
        &mut self,
        delivery: Delivery,
        mut fields: TransferFields,
        tunnelling: &dyn Tunnelling,
        annotations: &[u8],
        cx: &mut Context<'_>,
    ) -> Sent {
        let number = self.next_delivery;
        self.next_delivery = number.wrapping_add(1);
        let download = DownloadId(cx.ids.next_body_id(self.channel));
        let tunnelled = tunnelling.write(&delivery, download, cx.out);
        fields.format = match &tunnelled {
            Tunnelled::Whole(_) => tunnel::WHOLE,
            Tunnelled::Large(_) => tunnel::LARGE,
        };
        if let Tunnelled::Whole(pieces) = &tunnelled
            && self.send_pieces(annotations, pieces, fields, number, cx)
        {
            return Sent::Whole(number);
        }
        let mut sending = Sending::new(fields, number);
        let mut start = BytesMut::from(annotations);
        match tunnelled {
            Tunnelled::Whole(pieces) => {
                section_head(pieces.iter().map(Bytes::len).sum(), &mut start);
                sending.ready.extend(pieces);
            }
            Tunnelled::Large(writer) => {
                let is_in_file = delivery.message.body.large().is_some();
                sending.tunnelled = Some(Leaving {
                    writer,
                    streamed: is_in_file.then_some(delivery),
                    is_over: false,
                });
            }
        }
        sending.ready.push_front(start.freeze());
        sending.ready.retain(|part| !part.is_empty());
        self.current = Some(Box::new(sending));
        self.pump(cx);
        Sent::Begun(number)
    }

    /// Appends the message as one transfer, if it fits into one.
    fn send_pieces(
        &mut self,
        annotations: &[u8],
        [lengths, body, head]: &[Bytes; 3],
        fields: TransferFields,
        number: u32,
        cx: &mut Context<'_>,
    ) -> bool {
        let content = lengths.len() + body.len() + head.len();
        let longest = HEAD_MAX + annotations.len() + SECTION_HEAD + content;
        if self.window == 0 || longest > cx.remote_open.frame_size_max {
            return false;
        }
        let out = cx.out.bytes.head();
        let start = out.len();
        frame_head(self.channel, out);
        transfer(fields, number, true, false, out);
        out.extend_from_slice(annotations);
        section_head(content, out);
        frame_length(start, out.len() - start + content, out);
        out.extend_from_slice(lengths);
        cx.out.bytes.payload(body);
        cx.out.bytes.head().extend_from_slice(head);
        self.count();
        true
    }
}
