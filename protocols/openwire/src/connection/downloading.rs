// SPDX-License-Identifier: Apache-2.0
//! Runs a connection's [`Download`], and holds back what must follow its frame.

use std::collections::VecDeque;
use std::mem;

use bytes::Bytes;
use hind_model::command::Outcome;
use hind_model::event::{Delivery, Event};
use hind_model::id::DownloadId;
use hind_model::protocol::{Close, Outbound, Segments};
use hind_model::time::Now;

use super::{Connection, State};
use crate::convert;
use crate::download::{Download, Progress};

/// Reading pauses while this many bytes of output wait for the end of a frame.
const BUFFERED_MAX: usize = 256 * 1024;

/// A dispatch that is being sent in windows.
#[derive(Debug)]
pub(super) struct Outgoing {
    download: Download,
    /// Later deliveries and replies, in order: the end of a pull or browse must not overtake a message. The consumers'
    /// windows and the limit on pending requests bound their number.
    waiting: VecDeque<Event>,
    /// Frames that were encoded after the head of this one.
    buffered_output: Segments,
}

impl Outgoing {
    /// Whether reading must pause.
    pub fn is_full(&self) -> bool {
        self.buffered_output.len() >= BUFFERED_MAX
    }
}

impl Connection {
    /// Handles a delivery that [needs a download](Download::is_needed).
    pub(super) fn start_download(&mut self, now: Now, delivery: Delivery, out: &mut Outbound) {
        let (State::Connected(client), mut cx) = self.split(now, out) else {
            return;
        };
        let Some(dispatch) = client
            .consumers
            .dispatch(&delivery, convert::envelope, &mut cx)
        else {
            return;
        };
        let (id, version) = (DownloadId(cx.number()), cx.encoder.format().version);
        self.outgoing = Some(Box::new(Outgoing {
            download: Download::start(id, delivery, dispatch, version, &mut out.commands),
            waiting: VecDeque::new(),
            buffered_output: Segments::default(),
        }));
    }

    /// Handles or defers an event during a download. Returns any other event.
    pub(super) fn download_event(
        &mut self,
        now: Now,
        event: Event,
        out: &mut Outbound,
    ) -> Option<Event> {
        let Some(outgoing) = &mut self.outgoing else {
            return Some(event);
        };
        match event {
            Event::Window(id, window) if outgoing.download.is(id) => self.window(now, window, out),
            Event::DownloadFailed(id) if outgoing.download.is(id) => self.download_failed(now, out),
            Event::Stopping | Event::Blocked(_) | Event::Unblocked => return Some(event),
            // It must precede the acknowledgements that follow a rollback, and sends nothing.
            Event::Concluded(_) => return Some(event),
            // Of an earlier download or upload.
            Event::Window(..) | Event::DownloadFailed(_) | Event::Uploaded(..) => {}
            _ => outgoing.waiting.push_back(event),
        }
        None
    }

    fn window(&mut self, now: Now, window: Bytes, out: &mut Outbound) {
        let Some(Outgoing { download, .. }) = self.outgoing.as_deref_mut() else {
            return;
        };
        let consumer = download.delivery().consumer;
        let is_open =
            matches!(&self.state, State::Connected(it) if it.consumers.contains(consumer));
        if !is_open && !download.has_begun() {
            out.commands.push(download.close());
            return self.end_download(now, out);
        }
        match download.window(window, &mut self.encoder, out) {
            Progress::Continues => {}
            Progress::Sent => self.end_download(now, out),
            Progress::TooLong => self.abandon_download(now, Some(Outcome::Rejected), out),
        }
    }

    fn download_failed(&mut self, now: Now, out: &mut Outbound) {
        if self
            .outgoing
            .as_ref()
            .is_some_and(|it| it.download.has_begun())
        {
            let reason = "cannot read the rest of a large message that is partly sent";
            return self.close(Close::Refused(reason.to_owned()), out);
        }
        // The engine has settled the delivery.
        self.abandon_download(now, None, out);
    }

    /// Ends a download of which nothing has been sent.
    fn abandon_download(&mut self, now: Now, outcome: Option<Outcome>, out: &mut Outbound) {
        let delivery = self
            .outgoing
            .as_ref()
            .map(|it| it.download.delivery().clone());
        if let (Some(delivery), (State::Connected(client), mut cx)) =
            (delivery, self.split(now, out))
        {
            client.consumers.withdraw(&delivery, outcome, &mut cx);
        }
        self.end_download(now, out);
    }

    /// Sends the buffered output, and handles the deferred events up to the next download.
    fn end_download(&mut self, now: Now, out: &mut Outbound) {
        let Some(mut ended) = self.outgoing.take() else {
            return;
        };
        while let Some(segment) = ended.buffered_output.pop() {
            out.bytes.payload(&segment);
        }
        while let Some(event) = ended.waiting.pop_front() {
            self.handle_event(now, event, out);
            if let Some(next) = &mut self.outgoing {
                next.waiting = ended.waiting;
                return;
            }
        }
    }

    /// Whether the output of the call within [`buffering_output`](Self::buffering_output) has reached the limit.
    pub(super) fn has_filled_buffer(&self, out: &Outbound) -> bool {
        let outgoing = self.outgoing.as_ref();
        outgoing.is_some_and(|it| it.download.has_begun() && out.bytes.len() >= BUFFERED_MAX)
    }

    /// Runs `act`, and buffers its output if a frame is partly written.
    pub(super) fn buffering_output<R>(
        &mut self,
        out: &mut Outbound,
        act: impl FnOnce(&mut Self, &mut Outbound) -> R,
    ) -> R {
        let Some(outgoing) = self.outgoing.as_mut().filter(|it| it.download.has_begun()) else {
            return act(self, out);
        };
        let before = mem::replace(&mut out.bytes, mem::take(&mut outgoing.buffered_output));
        let result = act(self, out);
        let output = mem::replace(&mut out.bytes, before);
        // A connection that has closed meanwhile sends neither the rest of the frame nor this output.
        if let Some(outgoing) = &mut self.outgoing {
            outgoing.buffered_output = output;
        }
        result
    }
}
