// SPDX-License-Identifier: Apache-2.0
//! Prepares one XA branch at the target of a scale-down.
//!
//! A message that the branch acknowledges is sent with a header that makes the target store it as acknowledged in that branch.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use hind_model::event::{Delivery, Event};
use hind_model::id::{self, ConsumerId, DeliveryId, DownloadId};
use hind_model::message::properties::{ACKNOWLEDGE_ON, DUPLICATE_ID, ROUTE_TO};
use hind_model::scale_down::BranchMessage;

use crate::client::SessionChannel;
use crate::codec::packet::transaction::XaEnd;
use crate::codec::{Packet, Xid};
use crate::forwarded::{Encoded, Encoder, Part, Parts};
use crate::outgoing::link::{Context, JobResult, failed};

/// The most sends without an answer.
const UNANSWERED_MAX: usize = 64;
/// The downloads of branches have higher ids than those of queues.
const FIRST_DOWNLOAD: u64 = 1 << 62;

/// What the branch waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    /// The target's prepared branches. It has this one if an earlier attempt was cut short.
    InDoubt,
    Started,
    /// The answers to all sends.
    Sent,
    Ended,
    Prepared,
    /// Nothing.
    Done,
}

/// The hand-over of one branch.
#[derive(Debug)]
pub(super) struct Branch {
    session: SessionChannel,
    xid: Xid,
    state: State,
    messages: VecDeque<BranchMessage>,
    encoder: Encoder,
    large: Option<Box<Parts>>,
    unanswered: usize,
}

impl Branch {
    /// Begins in an XA session.
    pub fn begin(
        session: SessionChannel,
        xid: id::Xid,
        messages: Vec<BranchMessage>,
        encoder: Encoder,
        cx: &mut Context<'_>,
    ) -> Self {
        let branch = Self {
            session,
            xid: Xid {
                format_id: xid.format,
                branch_qualifier: xid.branch,
                global_transaction_id: xid.global,
            },
            state: State::InDoubt,
            messages: messages.into(),
            encoder,
            large: None,
            unanswered: 0,
        };
        branch.request(&Packet::XaInDoubt(()), cx);
        branch
    }

    pub fn is_done(&self) -> bool {
        self.state == State::Done
    }

    pub fn reply(&mut self, reply: &Packet, cx: &mut Context<'_>) -> JobResult {
        let xid = self.xid.clone();
        self.state = match (self.state, reply) {
            (_, Packet::XaResponse(it)) if it.error => {
                let text = it.message.as_deref().unwrap_or_default();
                return Err(failed(format!(
                    "the target refused an XA branch with code {}: {text}",
                    it.code
                )));
            }
            (State::InDoubt, Packet::XaInDoubtResponse(all)) if all.contains(&xid) => State::Done,
            (State::InDoubt, Packet::XaInDoubtResponse(_)) => {
                self.request(&Packet::XaStart(xid), cx);
                State::Started
            }
            (State::Started, Packet::XaResponse(_)) => State::Sent,
            (State::Ended, Packet::XaResponse(_)) => {
                self.request(&Packet::XaPrepare(xid), cx);
                State::Prepared
            }
            (State::Prepared, Packet::XaResponse(_)) => State::Done,
            _ => return Err(failed(format!("unexpected reply {:?}", reply.kind()))),
        };
        Ok(())
    }

    /// The target has confirmed a send.
    pub const fn confirmed(&mut self) {
        self.unanswered = self.unanswered.saturating_sub(1);
    }

    pub fn event(&mut self, event: Event) -> JobResult {
        match (event, &mut self.large) {
            (Event::Window(id, window), Some(parts)) if parts.is(id) => parts.window(window),
            (Event::DownloadFailed(_), _) => {
                return Err(failed("cannot read the body of a large message"));
            }
            _ => {}
        }
        Ok(())
    }

    /// Sends what may be sent, and ends the branch when all is confirmed. `ids` has the target's queues.
    pub fn proceed(&mut self, ids: &BTreeMap<Arc<str>, u64>, cx: &mut Context<'_>) {
        if self.state != State::Sent {
            return;
        }
        while self.unanswered < UNANSWERED_MAX && self.send_next(ids, cx) {}
        if self.unanswered == 0 && self.large.is_none() && self.messages.is_empty() {
            let (xid, failed) = (self.xid.clone(), false);
            self.request(&Packet::XaEnd(XaEnd { xid, failed }), cx);
            self.state = State::Ended;
        }
    }

    /// Sends one packet; returns false if there is none for now.
    fn send_next(&mut self, ids: &BTreeMap<Arc<str>, u64>, cx: &mut Context<'_>) -> bool {
        if let Some(parts) = &mut self.large {
            match parts.next_part(cx.out) {
                None => return false,
                Some(Part::Head(head)) => {
                    cx.client.send_head(self.session, head, &mut cx.out.bytes)
                }
                Some(Part::Body { bytes, total }) => {
                    cx.client
                        .send_part(self.session, (bytes, total), 0, true, &mut cx.out.bytes);
                    self.unanswered += 1;
                    self.large = self.large.take().filter(|_| total.is_none());
                }
            }
            return true;
        }
        let Some(next) = self.messages.pop_front() else {
            return false;
        };
        match self.encode(next, ids, cx) {
            Encoded::Whole(message) => {
                cx.client
                    .send_message(self.session, message, 0, true, &mut cx.out.bytes);
                self.unanswered += 1;
            }
            Encoded::Large(parts) => self.large = Some(parts),
        }
        true
    }

    fn encode(
        &self,
        next: BranchMessage,
        ids: &BTreeMap<Arc<str>, u64>,
        cx: &mut Context<'_>,
    ) -> Encoded {
        let mut message = next.message;
        let queue = next.acknowledged_on.map(|it| ids[&it.queue].to_be_bytes());
        if queue.is_some() && message.properties.get(DUPLICATE_ID).is_some() {
            // The target would take it for a duplicate if it has seen the id, or gets the message for a second queue.
            let properties = message.properties.without(&[DUPLICATE_ID]).finish();
            Arc::make_mut(&mut message).properties = properties;
        }
        let headers = queue
            .as_ref()
            .map(|id| [(ROUTE_TO, &id[..]), (ACKNOWLEDGE_ON, &id[..])]);
        let delivery = Delivery {
            consumer: ConsumerId(0),
            delivery: DeliveryId(0),
            packet: None,
            message,
            attempts: 0,
        };
        let download = DownloadId(FIRST_DOWNLOAD + self.messages.len() as u64);
        let headers = headers.as_ref().map_or(&[][..], |it| &it[..]);
        self.encoder
            .encode_routed(&delivery, headers, download, cx.now, cx.out)
    }

    fn request(&self, packet: &Packet, cx: &mut Context<'_>) {
        cx.client
            .request(self.session, packet, cx.now.monotonic, &mut cx.out.bytes);
    }
}
