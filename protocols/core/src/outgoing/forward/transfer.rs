// SPDX-License-Identifier: Apache-2.0
//! Moves the messages of a local queue to a target that is ready: in order, within the producer credit, large ones in parts.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Event;
use hind_model::id::DownloadId;
use hind_model::message::Message;
use hind_model::outgoing::Forward;
use hind_model::protocol::Embedding;
use hind_model::time::Instant;

use super::in_flight::{InFlight, Sent};
use super::routes::Routes;
use super::source::Source;
use crate::client::{Sequence, SessionChannel};
use crate::codec::Packet;
use crate::codec::packet::connection::{Exception, code};
use crate::codec::packet::producer::CreateProducer;
use crate::forwarded::{Encoded, Encoder, Part, Parts};
use crate::outgoing::Options;
use crate::outgoing::link::{Context, JobResult, failed, refusal_text};

/// The id of the producer, which the target lists in its management.
const PRODUCER: i32 = 1;
/// The producer window for a Hind target if none is configured, in bytes. Hind stops reading from a blocked producer that
/// has no credit, and would then miss pings and the credit for notifications.
const HIND_WINDOW: u64 = 4 * 1024 * 1024;
/// What a packet adds to its message or part, in bytes; at least as much as any target counts.
const FRAMING: usize = 48;

/// Why a message would reach no queue at the target, and what to do.
const OTHER_ROUTING_TYPE: &str = "the address at the target has no queue of the next message's routing type; set the bridge's \
    <routing-type> to that of the address, or to STRIP";

/// The forwarding of one queue over one connection.
#[derive(Debug)]
pub(in crate::outgoing) struct Transfer {
    forward: Forward,
    /// Set in a scale-down.
    routes: Option<Routes>,
    embedding: Option<Arc<dyn Embedding>>,
    call_timeout: Duration,
    /// `None` until the target is ready.
    producer: Option<Producer>,
    source: Source,
    /// The target would confirm and discard a message of this routing type.
    pub discarded_routing: Option<RoutingType>,
    is_paused: bool,
    is_finishing: bool,
    /// Why the attempt ends, and until when it waits for the answers to the other sends.
    refusal: Option<(String, Instant)>,
}

/// The remote side of a [`Transfer`].
#[derive(Debug)]
struct Producer {
    session: SessionChannel,
    encoder: Encoder,
    is_hind: bool,
    /// In bytes; `None`: no flow control.
    window: Option<u64>,
    in_flight: InFlight,
    large: Option<Large>,
    downloads: u64,
}

/// The message that is being sent in parts.
#[derive(Debug)]
struct Large {
    parts: Box<Parts>,
    address: Arc<str>,
    sent: Sent,
    /// The last part, until the target has confirmed the others.
    last: Option<(Bytes, Option<i64>)>,
}

/// Why the next message cannot be sent in this attempt.
struct Obstacle(String);

impl Transfer {
    pub fn new(forward: Forward, options: &Options, call_timeout: Duration) -> Self {
        Self {
            forward,
            routes: None,
            embedding: options.embedding.clone(),
            call_timeout,
            producer: None,
            source: Source::default(),
            discarded_routing: None,
            is_paused: false,
            is_finishing: false,
            refusal: None,
        }
    }

    pub const fn forward(&self) -> &Forward {
        &self.forward
    }

    /// The target is ready for messages in this session.
    pub fn begin(&mut self, session: SessionChannel, cx: &mut Context<'_>) {
        let is_hind = cx.client.hind_node_id().is_some();
        if cx.client.is_first_release() {
            // It would store an embedded message undecoded. A producer's duplicate id is no substitute for the bridge's: it
            // stays on the message, and would drop the copies that a consumer sends on.
            (self.forward.duplicate_detection, self.embedding) = (false, None);
        }
        if self.forward.duplicate_detection {
            cx.name_transfers();
        }
        let create = Packet::CreateProducer(CreateProducer {
            id: PRODUCER,
            address: None,
        });
        cx.client.send_packet(session, &create, &mut cx.out.bytes);
        self.producer = Some(Producer {
            session,
            encoder: Encoder::for_target(&self.forward, cx.client, self.embedding.clone()),
            is_hind,
            window: self
                .forward
                .producer_window
                .or(is_hind.then_some(HIND_WINDOW)),
            in_flight: InFlight::default(),
            large: None,
            downloads: 0,
        });
    }

    /// Begins with the first queue of a scale-down, or with the next one after [`Transfer::is_finished`].
    pub fn begin_queue(
        &mut self,
        session: SessionChannel,
        forward: Forward,
        routes: Routes,
        cx: &mut Context<'_>,
    ) {
        (self.forward, self.routes, self.is_finishing) = (forward, Some(routes), false);
        match &mut self.producer {
            Some(it) => {
                it.encoder = Encoder::for_target(&self.forward, cx.client, self.embedding.clone())
            }
            None => self.begin(session, cx),
        }
    }

    pub const fn has_begun(&self) -> bool {
        self.producer.is_some()
    }

    /// While paused, the consumer closes as soon as nothing is in flight.
    pub const fn pause(&mut self, is_paused: bool) {
        self.is_paused = is_paused;
    }

    pub const fn finish(&mut self) {
        self.is_finishing = true;
    }

    /// Whether [`Transfer::finish`] was called, and everything that was sent is confirmed and durably acknowledged.
    pub fn is_finished(&self) -> bool {
        self.is_finishing && self.source.is_closed()
    }

    /// Sends a message that is not from the queue, without a confirmation.
    pub fn send_unchanged(&self, session: SessionChannel, message: &Message, cx: &mut Context<'_>) {
        let producer = self.producer.as_ref().expect("the transfer has begun");
        let message = producer
            .encoder
            .encode_unchanged(message, cx.now, &mut cx.out.scratch);
        cx.client
            .send_message(session, message, 0, false, &mut cx.out.bytes);
    }

    /// Handles the target's answer to a send.
    pub fn outcome(&mut self, sequence: Sequence, refusal: Option<Exception>, cx: &Context<'_>) {
        if let Some(producer) = &mut self.producer {
            producer.in_flight.answer(sequence, refusal.is_none());
        }
        if let Some(exception) = refusal {
            let text = refusal_text(&exception);
            let reason = match exception.code {
                code::UNEXPECTED_ROUTING_TYPE_FOR_ADDRESS => OTHER_ROUTING_TYPE.to_owned(),
                code::QUEUE_DOES_NOT_EXIST => format!(
                    "no queue at the target takes the next message ({text}); create or enable one, check the queues' \
                     filters, or set send-to-dla-on-no-route there"
                ),
                _ => format!("the target refused a message: {text}"),
            };
            self.refused(reason, cx);
        }
    }

    /// Sends nothing more, but waits for the other answers. Messages that the target has taken behind the refused one would
    /// else be sent in every attempt, until its duplicate cache forgets them.
    fn refused(&mut self, reason: String, cx: &Context<'_>) {
        let until = cx.now.monotonic.after(self.call_timeout);
        self.refusal.get_or_insert((reason, until));
    }

    pub fn event(&mut self, event: Event, cx: &mut Context<'_>) -> JobResult {
        let large = self.producer.as_mut().and_then(|it| it.large.as_mut());
        match (event, large) {
            (Event::Deliver(delivery), _) => self.source.deliver(delivery),
            (Event::Done(ticket), _) => self.source.done(ticket, &mut cx.out.commands),
            (Event::Window(id, window), Some(large)) if large.parts.is(id) => {
                large.parts.window(window)
            }
            (Event::DownloadFailed(id), Some(large)) if large.parts.is(id) => {
                // Only the end of the session makes the target discard the parts that it has.
                return Err(failed("cannot read the body of a large message"));
            }
            (Event::Refused(_, refusal) | Event::Detached(_, refusal), _) => {
                let queue = &self.forward.queue;
                return Err(failed(format!(
                    "cannot consume from queue {queue}: {refusal}"
                )));
            }
            _ => {}
        }
        Ok(())
    }

    /// Settles what is confirmed, sends what may be sent, and opens or closes the consumer.
    pub fn proceed(&mut self, cx: &mut Context<'_>) -> JobResult {
        let is_taking = !self.is_paused && !self.is_finishing;
        self.settle(!is_taking, cx);
        if self.refusal.is_none()
            && let Err(Obstacle(reason)) = self.send(is_taking, cx)
        {
            self.refused(reason, cx);
        }
        let Some(producer) = &self.producer else {
            return Ok(());
        };
        let is_answered = producer.in_flight.is_answered();
        if let Some((reason, until)) = &self.refusal {
            let is_over = is_answered || *until <= cx.now.monotonic;
            return if is_over { Err(failed(reason)) } else { Ok(()) };
        }
        if is_taking && self.source.is_closed() {
            self.source.open(&self.forward, &mut cx.out.commands);
        } else if !is_taking && self.source.is_open() && is_answered && producer.large.is_none() {
            self.source.close(&mut cx.out.commands);
        }
        Ok(())
    }

    /// Why the target takes no more messages in this attempt.
    pub fn refusal(&self) -> Option<&str> {
        self.refusal.as_ref().map(|(reason, _)| reason.as_str())
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.refusal.as_ref().map(|(_, until)| *until)
    }

    /// Acknowledges every confirmed message, and returns the others to their queue.
    pub fn end(&mut self, cx: &mut Context<'_>) {
        self.settle(true, cx);
        let Some(producer) = self.producer.as_ref().filter(|_| self.source.is_open()) else {
            return;
        };
        let commands = &mut cx.out.commands;
        for delivery in producer.in_flight.confirmed_out_of_order() {
            self.source.settle_one(delivery, commands);
        }
        commands.extend(
            producer
                .large
                .as_ref()
                .and_then(|large| large.parts.close()),
        );
        self.source.close(commands);
    }

    fn settle(&mut self, is_last: bool, cx: &mut Context<'_>) {
        if let Some(producer) = &mut self.producer {
            while let Some(sent) = producer.in_flight.pop_confirmed() {
                self.source.confirm(sent);
            }
            self.source.settle(is_last, &mut cx.out.commands);
        }
    }

    /// Sends until a delivery, a window of a body, credit or an answer is missing. A large message that has begun is
    /// completed even if no more messages are taken.
    fn send(&mut self, is_taking: bool, cx: &mut Context<'_>) -> Result<(), Obstacle> {
        let Some(producer) = &mut self.producer else {
            return Ok(());
        };
        while producer.send_parts(cx)?
            && is_taking
            // As in Artemis: without duplicate ids, a lost connection repeats at most one message.
            && (self.forward.duplicate_detection || producer.in_flight.is_answered())
            && let Some(next) = self.source.waiting.front()
            && producer.has_credit(producer.encoder.address(&next.message), cx)?
            && let Some(delivery) = self.source.waiting.pop_front()
        {
            if (self.discarded_routing)
                .is_some_and(|it| producer.encoder.routing(&delivery.message) == Some(it))
            {
                return Err(Obstacle(OTHER_ROUTING_TYPE.to_owned()));
            }
            let sent = Sent {
                delivery: delivery.delivery,
                size: delivery.message.whole_size(),
            };
            producer.downloads += 1;
            let download = DownloadId(producer.downloads);
            let address = producer.encoder.address(&delivery.message);
            let encoded = match &self.routes {
                None => producer.encoder.encode(&delivery, download, cx.now, cx.out),
                Some(routes) => {
                    if let Some(reason) = routes.obstacle(&delivery.message) {
                        return Err(Obstacle(reason.clone()));
                    }
                    let route = routes.of(&delivery.message);
                    let route = route.as_ref().map(|(header, ids)| (*header, &ids[..]));
                    (producer.encoder).encode_routed(
                        &delivery,
                        route.as_slice(),
                        download,
                        cx.now,
                        cx.out,
                    )
                }
            };
            match encoded {
                Encoded::Whole(message) => {
                    let size = message.body.len() + message.head.encoded_len();
                    let out = &mut cx.out.bytes;
                    let sequence =
                        cx.client
                            .send_message(producer.session, message, PRODUCER, true, out);
                    producer.spend_credit(address, size, cx);
                    producer.in_flight.push(sequence, Some(sent));
                }
                Encoded::Large(parts) => {
                    producer.large = Some(Large {
                        parts,
                        address: Arc::clone(address),
                        sent,
                        last: None,
                    });
                }
            }
        }
        Ok(())
    }
}

impl Producer {
    /// One packet may overdraw the credit, so that the first message to an address does not wait for a round trip.
    fn has_credit(&self, address: &Arc<str>, cx: &mut Context<'_>) -> Result<bool, Obstacle> {
        let Some(window) = self.window else {
            return Ok(true);
        };
        let credit = cx.client.credit(self.session, address);
        if credit.is_refused {
            return Err(Obstacle(format!(
                "the address {address} is full at the target"
            )));
        }
        if credit.balance < 0 {
            // The last grant may not have covered the overdraft.
            cx.client
                .request_credit(self.session, address, 0, window, &mut cx.out.bytes);
        }
        Ok(credit.balance >= 0)
    }

    fn spend_credit(&self, address: &str, size: usize, cx: &mut Context<'_>) {
        if let Some(window) = self.window {
            cx.client
                .spend_credit(self.session, address, size + FRAMING);
            cx.client
                .request_credit(self.session, address, 0, window, &mut cx.out.bytes);
        }
    }

    /// Continues the large message. Returns whether it is complete, or there is none.
    fn send_parts(&mut self, cx: &mut Context<'_>) -> Result<bool, Obstacle> {
        while let Some(large) = &self.large {
            if !self.has_credit(&large.address, cx)? || !self.send_part(cx) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Sends the next packet of the large message. Returns `false` if that has to wait.
    ///
    /// Artemis goes on after a part that it could not store, and would route a body with a gap. So it has to confirm all
    /// other parts before it gets the last. Hind reports any failure with the last part.
    fn send_part(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(large) = &mut self.large else {
            return false;
        };
        let part = match large.last.take() {
            Some(last) => last,
            None => match large.parts.next_part(cx.out) {
                Some(Part::Body { bytes, total }) => (bytes, total),
                Some(Part::Head(head)) => {
                    cx.client.send_head(self.session, head, &mut cx.out.bytes);
                    return true;
                }
                None => return false,
            },
        };
        let (size, is_last) = (part.0.len(), part.1.is_some());
        if is_last && !self.is_hind && !self.in_flight.is_answered() {
            large.last = Some(part);
            return false;
        }
        let (confirmed, address) = (is_last || !self.is_hind, Arc::clone(&large.address));
        let sequence =
            cx.client
                .send_part(self.session, part, PRODUCER, confirmed, &mut cx.out.bytes);
        self.in_flight.push(sequence, is_last.then_some(large.sent));
        if is_last {
            self.large = None;
        }
        self.spend_credit(&address, size, cx);
        true
    }
}
