// SPDX-License-Identifier: Apache-2.0
//! The incoming direction of a bridge: sends the other broker's publications to the engine, and acknowledges those that are stored.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::command::{Command, ResourceCommand, Send};
use hind_model::event::{Answer, Event, Refusal};
use hind_model::id::Ticket;
use hind_model::message::properties::{DEAD_REASON, DEAD_TIME, ORIGINAL_ADDRESS};
use hind_model::message::{Message, PropertiesBuilder, Value};
use hind_model::protocol::Outbound;
use hind_model::site::{MqttBridge, RECEIVED_BY};
use hind_model::time::Now;

use super::{Failure, SESSION, Shared, mapping};
use crate::codec::{self, Kind, PropertyBlock, Publish, Qos, Reason, Version};
use crate::convert::{self, Header};
use crate::topic::{self, LastTopic};

/// The tickets below are the publisher's.
const FIRST_TICKET: u64 = 1 << 32;
/// Reading pauses while the publications that are not stored yet have this many bytes.
const BYTES_MAX: u64 = 16 << 20;

#[derive(Debug)]
pub(super) struct Subscriber {
    /// The filter of each incoming topic at the other broker.
    filters: Vec<String>,
    /// In the order of their arrival, which is that of their acknowledgements [MQTT-4.6.0-2].
    arrivals: VecDeque<Arrival>,
    /// That of the first arrival. The others count up.
    first_ticket: u64,
    /// How many of the last arrivals wait, because producers are blocked or the bridge is paused.
    held: usize,
    bytes: u64,
    is_blocked: bool,
    is_paused: bool,
    last_topic: LastTopic,
}

#[derive(Debug)]
struct Arrival {
    /// `None` at QoS 0.
    packet_id: Option<u16>,
    message: Arc<Message>,
    size: u64,
    stage: Stage,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    Sending,
    /// It is refused for good, and the engine is asked for the dead-letter address.
    Refused,
    SendingDeadLetter,
    Done,
}

impl Subscriber {
    pub const RECEIVE_MAXIMUM: u16 = 1_024;

    pub fn new(bridge: &MqttBridge) -> Self {
        Self {
            filters: bridge
                .incoming
                .iter()
                .map(|it| it.remote_filter())
                .collect(),
            arrivals: VecDeque::new(),
            first_ticket: FIRST_TICKET,
            held: 0,
            bytes: 0,
            is_blocked: false,
            is_paused: false,
            last_topic: LastTopic::default(),
        }
    }

    pub const fn owns(ticket: Ticket) -> bool {
        ticket.0 >= FIRST_TICKET
    }

    pub fn is_full(&self) -> bool {
        self.bytes >= BYTES_MAX
    }

    pub fn is_idle(&self) -> bool {
        self.arrivals.len() == self.held
    }

    pub fn block(&mut self, is_blocked: bool, out: &mut Outbound) {
        self.is_blocked = is_blocked;
        self.submit_held(out);
    }

    pub fn pause(&mut self, is_paused: bool, out: &mut Outbound) {
        self.is_paused = is_paused;
        self.submit_held(out);
    }

    pub fn receive(
        &mut self,
        now: Now,
        publish: &Publish<'_>,
        shared: &Shared,
        out: &mut Outbound,
    ) -> Result<(), Failure> {
        if publish.qos == Qos::ExactlyOnce || publish.alias.is_some() {
            return Err("the other broker has sent QoS 2 or a topic alias, which the bridge has not asked for; give it a new client-id".to_owned());
        }
        let task = &shared.task;
        let rule = self
            .filters
            .iter()
            .position(|it| mapping::matches(it, publish.topic))
            .map(|it| &task.bridge.incoming[it]);
        let renamed = rule
            .filter(|it| it.remote_prefix != it.local_prefix)
            .map(|it| {
                let parts = mapping::renamed(
                    publish.topic.as_bytes(),
                    &it.remote_prefix,
                    &it.local_prefix,
                );
                String::from_utf8_lossy(&parts.concat()).into_owned()
            });
        let topic = renamed.as_deref().unwrap_or(publish.topic);
        let address = &self.last_topic.get(topic, &shared.options).address;
        // The bridge needs no permission, so its filters and this test are all that keeps the other broker from management.
        let is_own = topic::is_reserved(topic)
            || address.contains("::")
            || task
                .own_addresses
                .iter()
                .any(|it| address.starts_with(&**it));
        let stage = if rule.is_none() || topic.is_empty() || is_own {
            Stage::Refused
        } else {
            Stage::Sending
        };
        let header = Header {
            address,
            client_id: &task.client_id,
            qos: publish.qos,
            retain: publish.retain,
            options: &shared.options,
        };
        let mut message = convert::message(
            header,
            PropertyBlock::default(),
            publish.payload.to_bytes(),
            now,
        );
        let mut properties = convert::to_properties(publish.properties, &shared.options);
        properties.push(RECEIVED_BY, Value::Text(&task.bridge.link.name));
        message.properties = properties.finish();
        message.expiration =
            convert::expiry(publish.properties).map_or(0, |it| now.wall + u64::from(it) * 1_000);
        let (packet_id, size) = (
            (publish.qos == Qos::AtLeastOnce).then_some(publish.packet_id),
            message.size() + 256,
        );
        self.arrivals.push_back(Arrival {
            packet_id,
            message: message.into(),
            size,
            stage,
        });
        (self.held, self.bytes) = (self.held + 1, self.bytes + size);
        self.submit_held(out);
        Ok(())
    }

    fn submit_held(&mut self, out: &mut Outbound) {
        if self.is_blocked || self.is_paused {
            return;
        }
        for place in self.arrivals.len() - std::mem::take(&mut self.held)..self.arrivals.len() {
            self.arrivals[place].submit(Ticket(self.first_ticket + place as u64), out);
        }
    }

    /// Handles the engine's reply about an arrival.
    pub fn reply(
        &mut self,
        now: Now,
        ticket: Ticket,
        event: Event,
        out: &mut Outbound,
    ) -> Result<(), Failure> {
        let place = ticket
            .0
            .checked_sub(self.first_ticket)
            .and_then(|it| usize::try_from(it).ok());
        let Some(arrival) = place.and_then(|it| self.arrivals.get_mut(it)) else {
            return Ok(());
        };
        let address = Arc::clone(&arrival.message.address);
        let address = hind_model::text::shortened(&address, 200);
        match (event, arrival.stage) {
            (Event::Done(_), _) => arrival.stage = Stage::Done,
            (Event::Refused(..), _) if arrival.packet_id.is_none() => arrival.stage = Stage::Done,
            (Event::Refused(_, refusal), Stage::Sending) if is_final(&refusal) => {
                arrival.stage = Stage::Refused;
                arrival.submit(ticket, out);
            }
            (Event::Refused(_, refusal), _) => {
                return Err(format!(
                    "cannot store a message for {address}, which the other broker keeps: {refusal}"
                ));
            }
            (Event::Answer(_, answer), _) => {
                let Answer::Address(facts) = *answer else {
                    return Ok(());
                };
                let Some(target) = &facts.settings.dead_letter_address else {
                    return Err(format!(
                        "cannot take a message for {address}, which has no dead-letter-address, so the other broker keeps it"
                    ));
                };
                (arrival.message, arrival.stage) = (
                    dead_letter(&arrival.message, target, now).into(),
                    Stage::SendingDeadLetter,
                );
                arrival.submit(ticket, out);
            }
            _ => {}
        }
        Ok(())
    }

    /// Appends the acknowledgements that are due.
    pub fn acknowledge(&mut self, version: Version, out: &mut Outbound) {
        while let Some(arrival) = self.arrivals.pop_front_if(|it| it.stage == Stage::Done) {
            (self.first_ticket, self.bytes) = (self.first_ticket + 1, self.bytes - arrival.size);
            if let Some(packet_id) = arrival.packet_id {
                codec::acknowledge(
                    Kind::PubAck,
                    packet_id,
                    Reason::Success,
                    version,
                    out.bytes.head(),
                );
            }
        }
    }
}

impl Arrival {
    fn submit(&mut self, ticket: Ticket, out: &mut Outbound) {
        let message = Arc::clone(&self.message);
        out.commands.push(match self.stage {
            Stage::Refused if self.packet_id.is_none() => return self.stage = Stage::Done,
            Stage::Refused => Command::Resource(
                SESSION,
                ResourceCommand::QueryAddress {
                    address: message.address.clone(),
                },
                ticket,
            ),
            _ => {
                let retain = message.published.as_ref().is_some_and(|it| it.retain);
                Command::Send(
                    SESSION,
                    Send {
                        message,
                        retain,
                        packet: None,
                        routing: None,
                        transaction: None,
                        upload: None,
                        ticket: Some(ticket),
                    },
                )
            }
        });
    }
}

/// Whether the same message would be refused again.
const fn is_final(refusal: &Refusal) -> bool {
    matches!(
        refusal,
        Refusal::NotAuthorized { .. }
            | Refusal::AddressMissing(_)
            | Refusal::QueueMissing(_)
            | Refusal::RoutingTypeMismatch(_)
            | Refusal::InvalidName(_)
    )
}

fn dead_letter(message: &Message, target: &str, now: Now) -> Message {
    let mut properties = PropertiesBuilder::default();
    for (name, value) in message.properties.iter() {
        properties.push(name, value);
    }
    properties.push(ORIGINAL_ADDRESS, Value::Text(&message.address));
    properties.push(DEAD_REASON, Value::Text("unroutable"));
    properties.push(DEAD_TIME, Value::Long(now.wall.cast_signed()));
    Message {
        address: target.into(),
        expiration: 0,
        published: None,
        properties: properties.finish(),
        ..message.clone()
    }
}
