// SPDX-License-Identifier: Apache-2.0
//! Outgoing large messages: a PUBLISH whose payload is read from a file, or inflated, while it is sent.

use std::collections::VecDeque;
use std::mem;

use bytes::Bytes;
use hind_model::event::{Delivery, Event};
use hind_model::id::DownloadId;
use hind_model::message::Kind;
use hind_model::protocol::{CoreText, Download, Outbound, Segments, Transcoder};
use hind_model::time::Now;

use crate::codec::Reason;
use crate::connection::{Connection, State};
use crate::fault::Fault;

/// A PUBLISH that is being sent in windows. Its head is written with the first one.
///
/// No other bytes may appear inside the packet, so later deliveries are deferred and other output is buffered.
#[derive(Debug)]
pub(crate) struct Outgoing {
    download: Download,
    /// Deferred events, in order. The subscriptions' windows bound their number.
    waiting: VecDeque<Event>,
    /// Output to send when the packet has ended.
    buffered_output: Segments,
}

impl Connection {
    /// Whether a large PUBLISH is partly written.
    pub(crate) fn is_mid_packet(&self) -> bool {
        self.outgoing
            .as_ref()
            .is_some_and(|outgoing| outgoing.download.has_begun())
    }

    pub(crate) fn deliver(&mut self, now: Now, delivery: Delivery, out: &mut Outbound) {
        let State::Connected(session) = &mut self.state else {
            return;
        };
        let download = if delivery.message.is_compressed() {
            let is_text = delivery.message.kind == Kind::Text;
            let text = is_text.then(|| Box::new(CoreText::default()) as Box<dyn Transcoder>);
            Download::converting(session.download_id(), delivery, text, &mut out.commands)
        } else if let Some(body) = delivery.message.body.large() {
            Download::begin(session.download_id(), delivery, body, &mut out.commands)
        } else {
            return session.deliver(now, &delivery, out);
        };
        self.outgoing = Some(Box::new(Outgoing {
            download,
            waiting: VecDeque::new(),
            buffered_output: Segments::default(),
        }));
    }

    /// Defers deliveries and consumer closures during a download, and returns any other event.
    pub(crate) fn defer_event(&mut self, event: Event) -> Option<Event> {
        let of_messages = matches!(event, Event::Deliver(_) | Event::Detached(..));
        match &mut self.outgoing {
            Some(outgoing) if of_messages => {
                outgoing.waiting.push_back(event);
                None
            }
            _ => Some(event),
        }
    }

    pub(crate) fn window(&mut self, now: Now, id: DownloadId, window: Bytes, out: &mut Outbound) {
        let download = self
            .outgoing
            .as_mut()
            .map(|outgoing| &mut outgoing.download);
        let Some(download) = download.filter(|download| download.is(id)) else {
            return;
        };
        let State::Connected(session) = &mut self.state else {
            return;
        };
        let Some(part) = download.convert(window, &mut out.commands) else {
            return;
        };
        if download.pass(&part, &mut out.commands)
            && !session.write_head(now, download.converted(), out)
        {
            out.commands.push(download.close());
            session.delivered(&download.delivery, false, out);
            self.next_message(now, out);
            return;
        }
        out.bytes.payload(&part);
        if download.is_over() {
            session.delivered(&download.delivery, true, out);
            self.next_message(now, out);
        }
    }

    pub(crate) fn download_failed(&mut self, now: Now, id: DownloadId, out: &mut Outbound) {
        let download = self.outgoing.as_ref().map(|outgoing| &outgoing.download);
        let Some(download) = download.filter(|download| download.is(id)) else {
            return;
        };
        if download.has_begun() {
            let what = "cannot read the rest of a large message that is partly sent";
            let fault = Fault::refused(Reason::ImplementationSpecificError, what);
            self.fail(&fault, out);
            return;
        }
        if let State::Connected(session) = &mut self.state {
            session.delivered(&download.delivery, false, out);
        }
        self.next_message(now, out);
    }

    /// Ends the download, sends the buffered output and handles the deferred events.
    fn next_message(&mut self, now: Now, out: &mut Outbound) {
        let Some(mut before) = self.outgoing.take() else {
            return;
        };
        while let Some(segment) = before.buffered_output.pop() {
            out.bytes.payload(&segment);
        }
        while let Some(event) = before.waiting.pop_front() {
            self.handle_event(now, event, out);
            if let Some(outgoing) = &mut self.outgoing {
                outgoing.waiting = before.waiting;
                return;
            }
        }
    }

    /// Runs `act`, and buffers its output if a large PUBLISH is partly written.
    pub(crate) fn buffering_output<R>(
        &mut self,
        out: &mut Outbound,
        act: impl FnOnce(&mut Self, &mut Outbound) -> R,
    ) -> R {
        let begun = |outgoing: &&mut Box<Outgoing>| outgoing.download.has_begun();
        let Some(outgoing) = self.outgoing.as_mut().filter(begun) else {
            return act(self, out);
        };
        let before = mem::replace(&mut out.bytes, mem::take(&mut outgoing.buffered_output));
        let result = act(self, out);
        let output = mem::replace(&mut out.bytes, before);
        if let Some(outgoing) = &mut self.outgoing {
            outgoing.buffered_output = output;
        }
        result
    }
}
