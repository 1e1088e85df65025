// SPDX-License-Identifier: Apache-2.0
//! The outgoing direction of a bridge: consumes from its queues, and publishes within the other broker's limits.

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use hind_model::command::{
    Command, ConsumerCommand, ConsumerOpen, Credit, Deliveries, Outcome, Reject, ResourceCommand,
    Settle, Settling, Subscription,
};
use hind_model::event::{Answer, Delivery, Event};
use hind_model::id::{ConsumerId, DeliveryId, DownloadId, Ticket};
use hind_model::message::{self, Kind};
use hind_model::protocol::{CoreText, Download, Outbound, Transcoder};
use hind_model::site::MqttBridge;
use hind_model::time::Now;

use super::{Failure, SESSION, Shared, explained, mapping};
use crate::codec::{Acknowledge, Property, PublishHead, PublishProperties, Qos, Reason, Version};
use crate::convert;
use crate::topic::{self, TopicText};

/// The bytes that one queue may have in delivery.
const BYTES_MAX: i64 = 4 << 20;

/// *Invariant*: `waiting`, `download` and `in_flight` hold the deliveries of each queue in their order, so one command settles a run.
#[derive(Debug)]
pub(super) struct Publisher {
    /// By the number of the consumer, which is also that of its topic and its tickets.
    sources: Vec<Source>,
    waiting: VecDeque<Delivery>,
    download: Option<Box<Download>>,
    downloads: u64,
    in_flight: VecDeque<Flight>,
    /// It begins at 1 and grows with each acknowledgement. So a message for which the other broker closes the connection is soon
    /// the only one in flight, and can be blamed.
    window: usize,
    last_packet_id: u16,
    has_progress: bool,
    pub is_paused: bool,
    // The other broker's limits.
    window_max: usize,
    packet_max: u64,
    takes_qos_1: bool,
    takes_retained: bool,
}

#[derive(Debug, Default)]
struct Source {
    /// Without a dead-letter address, a message that is refused stays on its queue.
    has_dead_letter_address: bool,
    /// What is to be settled, and the credit that is to be returned.
    last_done: Option<DeliveryId>,
    done_messages: i64,
    done_bytes: u64,
}

#[derive(Debug)]
struct Flight {
    /// `None`: it needs no acknowledgement any more.
    packet_id: Option<u16>,
    consumer: ConsumerId,
    delivery: DeliveryId,
    size: u64,
}

/// Whether the reason of a DISCONNECT may be the fault of a message.
pub(super) fn may_concern_message(reason: Reason) -> bool {
    is_final(reason)
        || matches!(
            reason,
            Reason::MalformedPacket
                | Reason::ProtocolError
                | Reason::UnspecifiedError
                | Reason::ImplementationSpecificError
        )
}

/// Whether the same message would be refused again.
fn is_final(reason: Reason) -> bool {
    matches!(
        reason,
        Reason::NotAuthorized
            | Reason::TopicNameInvalid
            | Reason::PayloadFormatInvalid
            | Reason::PacketTooLarge
            | Reason::RetainNotSupported
    )
}

fn settle(deliveries: Deliveries, outcome: Outcome) -> ConsumerCommand {
    ConsumerCommand::Settle(Settle {
        deliveries,
        outcome,
        transaction: None,
        ticket: None,
    })
}

impl Flight {
    fn of(delivery: &Delivery, packet_id: Option<u16>) -> Self {
        Self {
            packet_id,
            consumer: delivery.consumer,
            delivery: delivery.delivery,
            size: delivery.message.whole_size(),
        }
    }
}

impl Publisher {
    pub fn new(bridge: &MqttBridge) -> Self {
        Self {
            sources: bridge.outgoing.iter().map(|_| Source::default()).collect(),
            waiting: VecDeque::new(),
            download: None,
            downloads: 0,
            in_flight: VecDeque::new(),
            window: 1,
            last_packet_id: 0,
            has_progress: false,
            is_paused: false,
            window_max: bridge.in_flight_max.max(1).into(),
            packet_max: bridge.packet_max.unwrap_or(u64::MAX),
            takes_qos_1: true,
            takes_retained: true,
        }
    }

    /// Takes a property of the CONNACK.
    pub fn limit(&mut self, property: Property<'_>) {
        match property {
            Property::ReceiveMaximum(count) => self.window_max = self.window_max.min(count.into()),
            Property::MaximumPacketSize(bytes) => {
                self.packet_max = self.packet_max.min(bytes.into())
            }
            Property::MaximumQos(is_1) => self.takes_qos_1 = is_1,
            Property::RetainAvailable(is_available) => self.takes_retained = is_available,
            _ => {}
        }
    }

    /// Asks for the settings of each queue. Its consumer opens with the answer.
    pub fn open(&self, shared: &Shared, out: &mut Outbound) {
        for (number, (_, queue)) in (0..).zip(&shared.task.bridge.outgoing) {
            let query = ResourceCommand::QueryQueue {
                queue: queue.clone(),
            };
            out.commands
                .push(Command::Resource(SESSION, query, Ticket(number)));
        }
    }

    pub fn is_idle(&self) -> bool {
        self.in_flight.is_empty() && !self.is_mid_packet()
    }

    /// Whether a PUBLISH is partly written, so that only its payload may follow.
    pub fn is_mid_packet(&self) -> bool {
        self.download.as_deref().is_some_and(Download::has_begun)
    }

    /// Whether the socket has taken more of a large message since the last call.
    pub fn take_progress(&mut self) -> bool {
        std::mem::take(&mut self.has_progress)
    }

    pub fn event(
        &mut self,
        now: Now,
        event: Event,
        shared: &Shared,
        out: &mut Outbound,
    ) -> Result<(), Failure> {
        match event {
            Event::Deliver(delivery) => self.waiting.push_back(delivery),
            Event::Answer(ticket, answer) => {
                if let (Answer::Queue(queue), Some(source)) =
                    (*answer, self.sources.get_mut(ticket.0 as usize))
                {
                    source.has_dead_letter_address = queue.settings.dead_letter_address.is_some();
                    if !queue.exists {
                        return Err(format!(
                            "its queue {} does not exist; a reload of broker.xml creates it",
                            queue.name
                        ));
                    }
                    let open = ConsumerOpen {
                        session: SESSION,
                        address: queue.name,
                        routing: None,
                        subscription: Subscription::Existing,
                        selector: String::new(),
                        browse: false,
                        no_local: false,
                        priority: 0,
                        credit: Credit {
                            messages: self.window_max as i64,
                            bytes: BYTES_MAX,
                        },
                        settling: Settling::ByDelivery,
                        retained: false,
                        kept: None,
                        ticket,
                    };
                    out.commands.push(Command::Consumer(
                        ConsumerId(ticket.0),
                        ConsumerCommand::Open(Box::new(open)),
                    ));
                }
            }
            Event::Window(id, window) => self.window(now, id, window, shared, out)?,
            Event::DownloadFailed(id) => {
                match self.download.take_if(|it| it.is(id) && !it.has_begun()) {
                    // The engine has taken the delivery back.
                    Some(download) => self
                        .in_flight
                        .push_back(Flight::of(&download.delivery, None)),
                    None if self.download.as_ref().is_some_and(|it| it.is(id)) => {
                        return Err(
                            "cannot read the rest of a large message that is partly sent"
                                .to_owned(),
                        );
                    }
                    None => {}
                }
            }
            Event::Refused(Some(_), refusal) | Event::Detached(_, refusal) => {
                return Err(format!("cannot consume from its queue: {refusal}"));
            }
            _ => {}
        }
        Ok(())
    }

    /// Publishes the waiting messages, as far as the window allows.
    pub fn send(&mut self, now: Now, shared: &Shared, out: &mut Outbound) -> Result<(), Failure> {
        while !self.is_paused && self.download.is_none() {
            self.forget_done();
            if self.in_flight.len() >= self.window {
                break;
            }
            let Some(delivery) = self.waiting.pop_front() else {
                break;
            };
            let (id, message) = (DownloadId(self.downloads), &delivery.message);
            let download = if message.is_compressed() {
                let text = (message.kind == Kind::Text)
                    .then(|| Box::new(CoreText::default()) as Box<dyn Transcoder>);
                Download::converting(id, delivery, text, &mut out.commands)
            } else if let Some(body) = message.body.large() {
                Download::begin(id, delivery, body, &mut out.commands)
            } else {
                let (is_written, packet_id) = self.write_head(now, &delivery, shared, out)?;
                if let Some(body) = delivery.message.jms_body().inline().filter(|_| is_written) {
                    out.bytes.payload(body);
                }
                self.in_flight.push_back(Flight::of(&delivery, packet_id));
                continue;
            };
            (self.download, self.downloads) = (Some(Box::new(download)), self.downloads + 1);
        }
        Ok(())
    }

    fn window(
        &mut self,
        now: Now,
        id: DownloadId,
        window: Bytes,
        shared: &Shared,
        out: &mut Outbound,
    ) -> Result<(), Failure> {
        let Some(mut download) = self.download.take_if(|it| it.is(id)) else {
            return Ok(());
        };
        self.has_progress = true;
        if let Some(part) = download.convert(window, &mut out.commands) {
            if download.pass(&part, &mut out.commands) {
                let (is_written, packet_id) =
                    self.write_head(now, download.converted(), shared, out)?;
                // Without an acknowledgement, it is done only when its last part is written.
                self.in_flight.push_back(Flight::of(
                    &download.delivery,
                    packet_id.or(is_written.then_some(0)),
                ));
                if !is_written {
                    out.commands.push(download.close());
                    return Ok(());
                }
            }
            out.bytes.payload(&part);
            if download.is_over() {
                self.in_flight
                    .back_mut()
                    .into_iter()
                    .for_each(|it| it.packet_id = it.packet_id.filter(|id| *id != 0));
                return Ok(());
            }
        }
        self.download = Some(download);
        Ok(())
    }

    /// Appends a PUBLISH up to its payload. Returns whether it has, and the packet id to wait for.
    fn write_head(
        &mut self,
        now: Now,
        delivery: &Delivery,
        shared: &Shared,
        out: &mut Outbound,
    ) -> Result<(bool, Option<u16>), Failure> {
        let (message, syntax) = (&delivery.message, &shared.task.wildcard);
        let rule = &shared.task.bridge.outgoing[delivery.consumer.0 as usize].0;
        let local = topic::of_address(&message.address, syntax);
        if rule.local_prefix.is_empty() && mapping::is_hidden(&rule.filter, &local) {
            return Ok((false, None));
        }
        let mut topic = TopicText::new();
        mapping::renamed(&local, &rule.local_prefix, &rule.remote_prefix)
            .into_iter()
            .for_each(|it| topic.extend_from_slice(it));
        let mut carried = BytesMut::new();
        if shared.version == Version::V5 {
            convert::encode_properties(message, syntax, &mut carried);
        }
        let published = message.published.as_ref();
        let is_acknowledged = rule.is_acknowledged
            && self.takes_qos_1
            && published.is_none_or(|it| it.qos != message::Qos::AtMostOnce);
        let packet_id = is_acknowledged.then(|| self.last_packet_id.checked_add(1).unwrap_or(1));
        let head = PublishHead {
            version: shared.version,
            dup: false,
            qos: if is_acknowledged {
                Qos::AtLeastOnce
            } else {
                Qos::AtMostOnce
            },
            retain: self.takes_retained && published.is_some_and(|it| it.retain),
            topic: &topic,
            packet_id: packet_id.unwrap_or(0),
            properties: PublishProperties {
                expiry: convert::seconds_left(message, now),
                carried: &carried,
                ..PublishProperties::default()
            },
        };
        let payload = message.jms_body().len();
        let why = if topic.is_empty() || topic.iter().any(|it| matches!(it, b'+' | b'#' | 0)) {
            "its topic would be empty, or have a wildcard"
        } else if head
            .packet_size(payload)
            .is_some_and(|it| it as u64 <= self.packet_max)
            && head.write(payload, out.bytes.head())
        {
            self.last_packet_id = packet_id.unwrap_or(self.last_packet_id);
            return Ok((true, packet_id));
        } else {
            "it exceeds the other broker's maximum packet size"
        };
        self.reject(delivery.consumer, delivery.delivery, why.to_owned(), out)?;
        Ok((false, None))
    }

    /// Makes a dead letter of a message that can never be published.
    fn reject(
        &self,
        consumer: ConsumerId,
        delivery: DeliveryId,
        cause: String,
        out: &mut Outbound,
    ) -> Result<(), Failure> {
        if !self.sources[consumer.0 as usize].has_dead_letter_address {
            return Err(format!(
                "the next message cannot be published, and its address has no dead-letter-address: {cause}"
            ));
        }
        let reject = Reject {
            deliveries: Deliveries::One(delivery),
            cause,
            ticket: None,
        };
        out.commands.push(Command::Consumer(
            consumer,
            ConsumerCommand::Reject(Box::new(reject)),
        ));
        Ok(())
    }

    pub fn acknowledged(
        &mut self,
        ack: &Acknowledge<'_>,
        out: &mut Outbound,
    ) -> Result<(), Failure> {
        let Some(place) = self
            .in_flight
            .iter()
            .position(|it| it.packet_id == Some(ack.packet_id))
        else {
            return Ok(());
        };
        if ack.reason.is_error() {
            let (flight, why) = (
                &self.in_flight[place],
                explained(ack.reason.code(), ack.properties),
            );
            let why = format!("the other broker has refused a message: {why}");
            if !is_final(ack.reason) {
                if may_concern_message(ack.reason) {
                    self.count_attempt(flight, out);
                }
                return Err(why);
            }
            self.reject(flight.consumer, flight.delivery, why, out)?;
        }
        self.in_flight[place].packet_id = None;
        self.window = (self.window + 1).min(self.window_max);
        self.forget_done();
        Ok(())
    }

    /// The other broker has ended the connection. If that was its answer to the first message, the message has failed once, and
    /// becomes a dead letter after `max-delivery-attempts`.
    pub fn blame_first(&mut self, out: &mut Outbound) {
        self.settle(out);
        if let Some(only) = self.in_flight.front().filter(|_| self.window == 1) {
            self.count_attempt(only, out);
        }
    }

    fn count_attempt(&self, flight: &Flight, out: &mut Outbound) {
        if self.sources[flight.consumer.0 as usize].has_dead_letter_address {
            out.commands.push(Command::Consumer(
                flight.consumer,
                settle(Deliveries::One(flight.delivery), Outcome::Failed),
            ));
        }
    }

    fn forget_done(&mut self) {
        while let Some(flight) = self.in_flight.pop_front_if(|it| it.packet_id.is_none()) {
            let source = &mut self.sources[flight.consumer.0 as usize];
            source.last_done = Some(flight.delivery);
            source.done_messages += 1;
            source.done_bytes += flight.size;
        }
    }

    /// Removes the messages that the other broker has from their queues.
    pub fn settle(&mut self, out: &mut Outbound) {
        self.forget_done();
        for (number, source) in (0..).zip(&mut self.sources) {
            if let Some(last) = source.last_done.take() {
                let (messages, bytes) = (
                    std::mem::take(&mut source.done_messages),
                    std::mem::take(&mut source.done_bytes).cast_signed(),
                );
                let commands = [
                    settle(Deliveries::UpTo(last), Outcome::Accepted),
                    ConsumerCommand::Credit(Credit { messages, bytes }),
                ];
                out.commands
                    .extend(commands.map(|it| Command::Consumer(ConsumerId(number), it)));
            }
        }
    }
}
