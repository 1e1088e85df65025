// SPDX-License-Identifier: Apache-2.0
//! The connection of an MQTT bridge: a client of the other broker, and of the engine.
//!
//! Each side gets its acknowledgement only after the other side has given one. So the machine keeps nothing that must outlast it:
//! what is unacknowledged when the connection ends is on a local queue, or in the session at the other broker.

mod mapping;
mod publisher;
mod subscriber;

use std::time::Duration;

use bytes::{Buf, BytesMut};
use hind_model::command::{Command, SessionCommand};
use hind_model::event::Event;
use hind_model::id::SessionId;
use hind_model::outgoing::{Dial, Order, OutgoingId, Report};
use hind_model::protocol::{self, Close, Outbound, PeerViolation};
use hind_model::security::user::Identity;
use hind_model::site::MqttTask;
use hind_model::text::shortened;
use hind_model::time::{Instant, Now};

use crate::codec::client::{self, ServerPacket};
use crate::codec::{Property, PropertyBlock, Qos, Reason, Version};
use crate::options::Options;
pub use mapping::{address_of_filter, is_filter};
use publisher::Publisher;
use subscriber::Subscriber;

const SESSION: SessionId = SessionId(1);

/// The machine of one attempt.
#[derive(Debug)]
pub struct Bridge {
    id: OutgoingId,
    shared: Shared,
    state: State,
    publisher: Publisher,
    subscriber: Subscriber,
    keep_alive: Duration,
    /// The limit for CONNACK and SUBACK.
    setup_until: Instant,
    next_ping: Instant,
    /// When the other broker last sent anything, or reading was last paused.
    heard_at: Instant,
}

/// What both directions need.
#[derive(Debug)]
struct Shared {
    task: MqttTask,
    version: Version,
    /// Only its syntax of addresses is used.
    options: Options,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    AwaitingConnAck,
    /// So many are outstanding.
    AwaitingSubAcks(usize),
    Running,
    /// It takes no further messages, and closes when those in flight are acknowledged.
    Finishing,
    Closed,
}

/// Why the connection must end. The next attempt continues where it has left off.
type Failure = String;

impl Bridge {
    /// Appends its CONNECT, and its first commands.
    pub fn new(dial: &Dial, task: &MqttTask, now: Now, out: &mut Outbound) -> Self {
        let bridge = &task.bridge;
        let version = if bridge.is_v5 {
            Version::V5
        } else {
            Version::V3_1_1
        };
        let keep_alive = u16::try_from(dial.timeouts.check_period.as_secs())
            .unwrap_or(u16::MAX)
            .max(1);
        let connect = client::Connect {
            version,
            is_bridge: bridge.has_bridge_flag,
            client_id: &task.client_id,
            user: dial.credentials.user.as_deref(),
            password: dial.credentials.password.as_deref(),
            keep_alive,
            session_expiry: if bridge.incoming.is_empty() {
                0
            } else {
                bridge.session_expiry
            },
            receive_maximum: Subscriber::RECEIVE_MAXIMUM,
        };
        connect.write(out.bytes.head());
        let identity = Identity {
            user: bridge.link.name.clone(),
            is_member: true,
            ..Identity::default()
        };
        out.commands.extend([
            Command::Outgoing(dial.id, Box::new(Report::Opened)),
            Command::Session(
                SESSION,
                SessionCommand::Open {
                    identity,
                    client_id: None,
                },
            ),
        ]);
        let options = Options {
            addresses: task.wildcard,
            ..Options::default()
        };
        let setup_until = now.monotonic.after(dial.timeouts.call_timeout);
        Self {
            id: dial.id,
            publisher: Publisher::new(bridge),
            subscriber: Subscriber::new(bridge),
            shared: Shared {
                task: task.clone(),
                version,
                options,
            },
            state: State::AwaitingConnAck,
            keep_alive: Duration::from_secs(keep_alive.into()),
            setup_until,
            next_ping: setup_until,
            heard_at: now.monotonic,
        }
    }

    fn handle(
        &mut self,
        now: Now,
        packet: ServerPacket<'_>,
        out: &mut Outbound,
    ) -> Result<(), Failure> {
        match (self.state, packet) {
            (
                State::AwaitingConnAck,
                ServerPacket::ConnAck {
                    code: 0,
                    properties,
                },
            ) => self.accepted(now, properties, out),
            (State::AwaitingConnAck, ServerPacket::ConnAck { code, properties }) => {
                let why = refusal(code, properties, &self.shared);
                out.commands.push(Command::Outgoing(
                    self.id,
                    Box::new(Report::LoginRefused(why.clone())),
                ));
                return Err(why);
            }
            (_, ServerPacket::Disconnect { code, properties }) => {
                let why = format!(
                    "the other broker has disconnected: {}",
                    explained(code, properties)
                );
                if Reason::from_code(code).is_some_and(publisher::may_concern_message) {
                    self.publisher.blame_first(out);
                }
                return Err(why);
            }
            (State::AwaitingConnAck, _) | (_, ServerPacket::ConnAck { .. }) => {
                return Err("the other broker has sent no CONNACK, or a second one".to_owned());
            }
            (State::AwaitingSubAcks(left), ServerPacket::SubAck { packet_id, code }) => {
                let topic = self
                    .shared
                    .task
                    .bridge
                    .incoming
                    .get(usize::from(packet_id) - 1);
                if let Some(filter) = topic.filter(|_| code >= 0x80).map(|it| it.remote_filter()) {
                    let why = explained(code, PropertyBlock::default());
                    return Err(format!(
                        "the other broker refuses the subscription to {filter}: {why}"
                    ));
                }
                self.await_sub_acks(left - 1, out);
            }
            (_, ServerPacket::Publish(publish)) => {
                self.subscriber.receive(now, &publish, &self.shared, out)?
            }
            (_, ServerPacket::PubAck(ack)) => self.publisher.acknowledged(&ack, out)?,
            (_, ServerPacket::SubAck { .. } | ServerPacket::PingResp) => {}
        }
        Ok(())
    }

    fn accepted(&mut self, now: Now, properties: PropertyBlock<'_>, out: &mut Outbound) {
        for property in properties.iter() {
            match property {
                Property::ServerKeepAlive(seconds @ 1..) => {
                    self.keep_alive = Duration::from_secs(seconds.into())
                }
                other => self.publisher.limit(other),
            }
        }
        self.next_ping = now.monotonic.after(self.keep_alive / 2);
        let incoming = &self.shared.task.bridge.incoming;
        for (packet_id, topic) in (1..).zip(incoming) {
            let qos = if topic.is_acknowledged {
                Qos::AtLeastOnce
            } else {
                Qos::AtMostOnce
            };
            client::subscribe(
                packet_id,
                &topic.remote_filter(),
                qos,
                self.shared.version,
                out.bytes.head(),
            );
        }
        self.await_sub_acks(incoming.len(), out);
    }

    fn await_sub_acks(&mut self, count: usize, out: &mut Outbound) {
        self.state = State::AwaitingSubAcks(count);
        if count == 0 {
            self.state = State::Running;
            let established = Report::Established {
                node_id: None,
                is_hind: false,
            };
            out.commands
                .push(Command::Outgoing(self.id, Box::new(established)));
            self.publisher.open(&self.shared, out);
        }
    }

    /// Does what an input has made possible, or ends the connection for its failure.
    fn advance(&mut self, now: Now, handled: Result<(), Failure>, out: &mut Outbound) {
        let sent = handled.and_then(|()| match self.state {
            State::Running => self.publisher.send(now, &self.shared, out),
            _ => Ok(()),
        });
        self.publisher.settle(out);
        if !self.publisher.is_mid_packet() {
            self.subscriber.acknowledge(self.shared.version, out);
        }
        match sent {
            Err(why) => self.close(Close::Refused(why), out),
            Ok(())
                if self.state == State::Finishing
                    && self.publisher.is_idle()
                    && self.subscriber.is_idle() =>
            {
                self.close(Close::Orderly, out);
            }
            Ok(()) => {}
        }
    }

    fn close(&mut self, close: Close, out: &mut Outbound) {
        if self.state != State::AwaitingConnAck && !self.publisher.is_mid_packet() {
            out.bytes.head().extend_from_slice(&client::DISCONNECT);
        }
        (self.state, out.close) = (State::Closed, Some(close));
    }
}

impl protocol::Connection for Bridge {
    fn receive(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        if self.state == State::Closed {
            input.clear();
            return Ok(());
        }
        // The host also calls this after each event, with the same incomplete packet. The other broker's silence then counts less.
        if !input.is_empty() {
            self.heard_at = now.monotonic;
        }
        let mut handled = Ok(());
        while handled.is_ok() && !self.paused() {
            let read = ServerPacket::read(input, self.shared.version);
            let violation = |it: crate::codec::Malformed| PeerViolation {
                clause: it.clause,
                detail: it.detail.to_owned(),
            };
            let Some((packet, length)) = read
                .map_err(violation)
                .inspect_err(|_| self.state = State::Closed)?
            else {
                break;
            };
            handled = self.handle(now, packet, out);
            input.advance(length);
        }
        self.advance(now, handled, out);
        Ok(())
    }

    fn event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        let handled = match event {
            _ if self.state == State::Closed => return,
            Event::Stopping => return self.close(Close::Orderly, out),
            Event::Outgoing(order) => {
                match *order {
                    Order::Pause(is_paused) => {
                        self.publisher.is_paused = is_paused;
                        self.subscriber.pause(is_paused, out);
                    }
                    Order::Finish => self.state = State::Finishing,
                    _ => {}
                }
                Ok(())
            }
            Event::Blocked(_) | Event::Unblocked => {
                self.subscriber
                    .block(matches!(event, Event::Blocked(_)), out);
                Ok(())
            }
            Event::Done(ticket) | Event::Refused(Some(ticket), _) | Event::Answer(ticket, _)
                if Subscriber::owns(ticket) =>
            {
                self.subscriber.reply(now, ticket, event, out)
            }
            event => self.publisher.event(now, event, &self.shared, out),
        };
        self.advance(now, handled, out);
    }

    fn deadline(&self) -> Option<Instant> {
        match self.state {
            State::AwaitingConnAck | State::AwaitingSubAcks(_) => {
                Some(self.setup_until.min(self.next_ping))
            }
            State::Running | State::Finishing => Some(self.next_ping),
            State::Closed => None,
        }
    }

    fn expire(&mut self, now: Now, out: &mut Outbound) {
        let now = now.monotonic;
        if self.deadline().is_none_or(|it| it > now) {
            return;
        }
        // On a slow line, the answer to a ping waits behind all that is in flight. The acknowledgements show that it works.
        if self.paused() || self.publisher.take_progress() {
            self.heard_at = now;
        }
        let is_set_up = matches!(self.state, State::Running | State::Finishing);
        if !is_set_up
            && now >= self.setup_until
            && (self.state == State::AwaitingConnAck || now.since(self.heard_at) > self.keep_alive)
        {
            return self.close(
                Close::Refused(
                    "the other broker has not answered CONNECT or SUBSCRIBE in time".to_owned(),
                ),
                out,
            );
        }
        if now.since(self.heard_at) > 2 * self.keep_alive {
            return self.close(
                Close::Refused(format!(
                    "the other broker has been silent for {:?}",
                    2 * self.keep_alive
                )),
                out,
            );
        }
        if !self.publisher.is_mid_packet() {
            out.bytes.head().extend_from_slice(&client::PING);
        }
        self.next_ping = now.after(self.keep_alive / 2);
        self.setup_until = self.setup_until.max(self.next_ping);
    }

    fn paused(&self) -> bool {
        self.subscriber.is_full()
    }

    /// Before MQTT 5.0, a broker refuses a message by closing the connection.
    fn disconnected(&mut self, _: Now, out: &mut Outbound) -> bool {
        if self.state == State::Running {
            self.publisher.blame_first(out);
        }
        self.state = State::Closed;
        false
    }
}

/// The text of a reason code, with the Reason String if there is one.
fn explained(code: u8, properties: PropertyBlock<'_>) -> String {
    let reason = Reason::from_code(code).map_or("unknown reason", Reason::text);
    let said = properties.iter().find_map(|it| match it {
        Property::ReasonString(text) => Some(format!(": {}", shortened(text, 200))),
        _ => None,
    });
    format!("{reason} (0x{code:02x}){}", said.unwrap_or_default())
}

/// Why a CONNECT was refused.
fn refusal(code: u8, properties: PropertyBlock<'_>, shared: &Shared) -> String {
    match code {
        1 | 0x84 if shared.version == Version::V5 => {
            "the other broker lacks MQTT 5; set version=\"3.1.1\""
        }
        1 if shared.task.bridge.has_bridge_flag => {
            "the other broker does not know the bridge flag; set try-private=\"false\""
        }
        1 => "the other broker lacks MQTT 3.1.1",
        2 => "the client id is not accepted",
        3 => "the server is unavailable",
        4 => "bad user name or password",
        5 => "not authorized",
        _ => return explained(code, properties),
    }
    .to_owned()
}
