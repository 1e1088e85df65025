// SPDX-License-Identifier: Apache-2.0
//! Outgoing large messages: a MESSAGE whose body is read from a file, or converted, while it is sent.

use bytes::{BufMut, Bytes};
use hind_model::event::{Delivery, Event};
use hind_model::id::DownloadId;
use hind_model::protocol::{Download, Holdback, HoldsBack, Outbound};
use hind_model::time::Now;

use crate::codec::FRAME_END;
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
        self.download.as_ref().is_some_and(Download::has_begun)
    }

    fn handle_deferred(&mut self, now: Now, event: Event, out: &mut Outbound) {
        match (event, &mut self.state) {
            // The message expired while it was deferred.
            (Event::Deliver(delivery), State::Connected(session))
                if delivery.message.is_expired(now.wall) =>
            {
                session.release_delivery(&delivery, out);
            }
            (event, _) => self.handle_event(now, event, out),
        }
    }
}

impl Connection {
    pub(crate) fn deliver(&mut self, delivery: Delivery, out: &mut Outbound) {
        let State::Connected(session) = &mut self.state else {
            return;
        };
        if delivery.message.body.large().is_some() || delivery.message.is_compressed() {
            self.download = session.begin_download(delivery, out);
        } else {
            session.deliver(&delivery, out);
        }
    }

    /// Whether an event must wait for the end of the download. So must a confirmation after a deferred refusal: the client
    /// would take its receipt as covering the refused frame.
    pub(crate) fn must_defer(&self, event: &Event) -> bool {
        let refused = |event: &Event| matches!(event, Event::Refused(..));
        if matches!(event, Event::Done(_)) && self.holdback.deferred().any(refused) {
            return true;
        }
        self.download.is_some()
            && matches!(
                event,
                Event::Deliver(_) | Event::Detached(..) | Event::Refused(..)
            )
    }

    pub(crate) fn window(&mut self, now: Now, id: DownloadId, window: Bytes, out: &mut Outbound) {
        let Some(download) = self.download.as_mut().filter(|download| download.is(id)) else {
            return;
        };
        if let (State::AwaitingLastReplies(_), Some(heart_beat)) =
            (&self.state, &mut self.heart_beat)
        {
            // Windows arrive only while the socket accepts output, so the client is alive.
            heart_beat.received(now);
        }
        let Some(part) = download.convert(window, &mut out.commands) else {
            return;
        };
        if download.pass(&part, &mut out.commands) {
            let delivery = &download.delivery;
            let wanted = match &mut self.state {
                State::Connected(session) if delivery.message.is_expired(now.wall) => {
                    session.release_delivery(delivery, out);
                    false
                }
                State::Connected(session) => session.write_head(download.converted(), out),
                _ => false,
            };
            if !wanted {
                out.commands.push(download.close());
                self.next_message(now, out);
                return;
            }
        }
        let is_over = download.is_over();
        out.bytes.payload(&part);
        if is_over {
            out.bytes.head().put_slice(FRAME_END);
            if let (Some(download), State::Connected(session)) =
                (self.download.take(), &mut self.state)
            {
                session.delivered(&download.delivery, out);
            }
            self.next_message(now, out);
        }
    }

    pub(crate) fn download_failed(&mut self, now: Now, id: DownloadId, out: &mut Outbound) {
        let Some(download) = self.download.as_ref().filter(|download| download.is(id)) else {
            return;
        };
        if download.has_begun() {
            let fault =
                Fault::refused("cannot read the rest of a large message that is partly sent");
            self.fail(&fault, None, out);
            return;
        }
        if let State::Connected(session) = &mut self.state {
            session.lost(&download.delivery, out);
        }
        self.next_message(now, out);
    }

    /// Ends the download, sends the buffered output and handles the deferred events.
    fn next_message(&mut self, now: Now, out: &mut Outbound) {
        self.download = None;
        self.catch_up(now, out);
        self.close_if_drained(out);
    }
}
