// SPDX-License-Identifier: Apache-2.0
//! Outgoing large messages: a PUBLISH whose payload is read from a file, or inflated, while it is sent.

use bytes::Bytes;
use hind_model::event::{Delivery, Event};
use hind_model::id::DownloadId;
use hind_model::message::Kind;
use hind_model::protocol::{CoreText, Download, Holdback, HoldsBack, Outbound, Transcoder};
use hind_model::time::Now;

use crate::codec::Reason;
use crate::connection::{Connection, State};
use crate::fault::Fault;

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
        self.download = Some(Box::new(download));
    }

    /// Defers deliveries and consumer closures during a download, and returns any other event.
    pub(crate) fn defer_event(&mut self, event: Event) -> Option<Event> {
        let of_messages = matches!(event, Event::Deliver(_) | Event::Detached(..));
        if self.is_downloading() && of_messages {
            self.holdback.defer(event);
            return None;
        }
        Some(event)
    }

    pub(crate) fn window(&mut self, now: Now, id: DownloadId, window: Bytes, out: &mut Outbound) {
        let download = self.download.as_mut();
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
        let download = self.download.as_ref();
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
        self.download = None;
        self.catch_up(now, out);
    }
}
