// SPDX-License-Identifier: Apache-2.0
//! Runs a connection's [`Download`], and holds back what must follow its frame.

use bytes::Bytes;
use hind_model::command::Outcome;
use hind_model::event::{Delivery, Event};
use hind_model::id::DownloadId;
use hind_model::protocol::{Close, Holdback, HoldsBack, Outbound};
use hind_model::time::Now;

use super::{Connection, State};
use crate::convert;
use crate::download::{Download, Progress};

impl HoldsBack for Connection {
    fn holdback(&mut self) -> &mut Holdback {
        &mut self.holdback
    }

    fn is_downloading(&self) -> bool {
        self.download.is_some()
    }

    fn is_mid_frame(&self) -> bool {
        self.download.as_deref().is_some_and(Download::has_begun)
    }

    fn handle_deferred(&mut self, now: Now, event: Event, out: &mut Outbound) {
        self.handle_event(now, event, out);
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
        let download = Download::start(id, delivery, dispatch, version, &mut out.commands);
        self.download = Some(Box::new(download));
    }

    /// Handles or defers an event during a download. Returns any other event.
    pub(super) fn download_event(
        &mut self,
        now: Now,
        event: Event,
        out: &mut Outbound,
    ) -> Option<Event> {
        let Some(download) = &self.download else {
            return Some(event);
        };
        match event {
            Event::Window(id, window) if download.is(id) => self.window(now, window, out),
            Event::DownloadFailed(id) if download.is(id) => self.download_failed(now, out),
            Event::Stopping | Event::Blocked(_) | Event::Unblocked => return Some(event),
            // It must precede the acknowledgements that follow a rollback, and sends nothing.
            Event::Concluded(_) => return Some(event),
            // Of an earlier download or upload.
            Event::Window(..) | Event::DownloadFailed(_) | Event::Uploaded(..) => {}
            // Replies wait too: the end of a pull or browse must not overtake a message.
            _ => self.holdback.defer(event),
        }
        None
    }

    fn window(&mut self, now: Now, window: Bytes, out: &mut Outbound) {
        let Some(download) = self.download.as_deref_mut() else {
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
        if self.is_mid_frame() {
            let reason = "cannot read the rest of a large message that is partly sent";
            return self.close(Close::Refused(reason.to_owned()), out);
        }
        // The engine has settled the delivery.
        self.abandon_download(now, None, out);
    }

    /// Ends a download of which nothing has been sent.
    fn abandon_download(&mut self, now: Now, outcome: Option<Outcome>, out: &mut Outbound) {
        let delivery = self.download.as_ref().map(|it| it.delivery().clone());
        if let (Some(delivery), (State::Connected(client), mut cx)) =
            (delivery, self.split(now, out))
        {
            client.consumers.withdraw(&delivery, outcome, &mut cx);
        }
        self.end_download(now, out);
    }

    /// Sends the buffered output, and handles the deferred events up to the next download.
    fn end_download(&mut self, now: Now, out: &mut Outbound) {
        self.download = None;
        self.catch_up(now, out);
    }

    /// Whether the output of the call within [`buffering_output`](HoldsBack::buffering_output) has reached the limit.
    pub(super) fn has_filled_buffer(&self, out: &Outbound) -> bool {
        self.is_mid_frame() && out.bytes.len() >= Holdback::OUTPUT_MAX
    }
}
