// SPDX-License-Identifier: Apache-2.0
//! Messages of the client, and its answers for messages it was sent [MQTT 5.0 §4.3].

use hind_model::command::{ClientSessionCommand, Command, Send};
use hind_model::id::PacketId;
use hind_model::protocol::Outbound as Out;
use hind_model::time::Now;

use crate::codec::{Acknowledge, Publish, Qos, Reason, Version};
use crate::convert::{self, Header};
use crate::fault::Fault;
use crate::in_flight::Awaiting;
use crate::replies::Reply;
use crate::session::{SESSION, Session};
use crate::topic;

impl Session {
    /// PUBLISH.
    pub fn publish(&mut self, now: Now, publish: &Publish<'_>, out: &mut Out) -> Result<(), Fault> {
        let Some(mut send) = self.prepare(now, publish)? else {
            return Ok(());
        };
        if let Some(reply) = reply_to(publish) {
            send.ticket = Some(self.replies.ticket());
            self.replies.enqueue(reply, Reason::Success, 1);
        }
        out.commands.push(Command::Send(SESSION, send));
        Ok(())
    }

    /// What a PUBLISH asks to be sent. Nothing, if that is refused: then it has been answered.
    pub(crate) fn prepare(
        &mut self,
        now: Now,
        publish: &Publish<'_>,
    ) -> Result<Option<Send>, Fault> {
        let topic = match publish.alias {
            None => publish.topic,
            Some(alias) => self.client_aliases.get_or_insert_default().resolve(
                alias,
                publish.topic,
                self.options.topic_alias_maximum,
            )?,
        };
        if publish.qos > Qos::AtMostOnce {
            let window = match self.version {
                Version::V5 => self.options.receive_window(),
                _ => usize::MAX,
            };
            self.inbound.begin(publish, topic, window)?;
        }
        if topic::is_reserved(topic) {
            self.refuse(publish);
            return Ok(None);
        }
        let destination = self.last_topic.get(topic, &self.options);
        let header = Header {
            address: &destination.address,
            client_id: &self.client_id,
            qos: publish.qos,
            retain: publish.retain,
            options: &self.options,
        };
        let payload = publish.payload.to_bytes();
        let message = convert::message(header, publish.properties, payload, now);
        let is_exactly_once = publish.qos == Qos::ExactlyOnce;
        Ok(Some(Send {
            message: message.into(),
            retain: publish.retain,
            packet: is_exactly_once.then_some(PacketId(publish.packet_id)),
            routing: destination.routing,
            transaction: None,
            upload: None,
            ticket: None,
        }))
    }

    /// A message for a topic that belongs to the server: nothing is done, and those who can be told are told so.
    fn refuse(&mut self, publish: &Publish<'_>) {
        let reason = match self.version {
            Version::V5 => Reason::NotAuthorized,
            _ => Reason::Success,
        };
        if let Some(reply) = reply_to(publish) {
            self.replies.enqueue(reply, reason, 0);
        }
    }

    /// PUBACK: the client has a message of QoS 1. Of one that is not under way it may speak.
    pub fn acknowledged(&mut self, ack: &Acknowledge<'_>, out: &mut Out) -> Result<(), Fault> {
        match self.outbound.awaiting(ack.packet_id) {
            None => Ok(()),
            Some(Awaiting::Acknowledge) => {
                self.finish(ack.packet_id, out);
                Ok(())
            }
            Some(Awaiting::Received | Awaiting::Complete) => {
                Err(unexpected_ack("a PUBACK for a message of QoS 2"))
            }
        }
    }

    /// PUBREC: the client has a message of QoS 2, or refuses it.
    pub fn received(&mut self, ack: &Acknowledge<'_>, out: &mut Out) -> Result<(), Fault> {
        let id = ack.packet_id;
        match self.outbound.awaiting(id) {
            Some(Awaiting::Acknowledge) => {
                return Err(unexpected_ack("a PUBREC for a message of QoS 1"));
            }
            _ if ack.reason.is_error() => self.finish(id, out),
            None | Some(Awaiting::Complete) => {
                self.replies.enqueue(Reply::PubRel(id), Reason::Success, 0);
            }
            Some(Awaiting::Received) => self.release(id, out),
        }
        Ok(())
    }

    /// The client has a message of QoS 2: it is told to forget the identifier as soon as the engine knows.
    pub fn release(&mut self, id: u16, out: &mut Out) {
        self.outbound.sent(id, Awaiting::Complete);
        let ticket = self.replies.ticket();
        self.replies.enqueue(Reply::PubRel(id), Reason::Success, 1);
        let received = ClientSessionCommand::Received(PacketId(id), ticket);
        out.commands.push(Command::ClientSession(SESSION, received));
    }

    /// The message is done with: by its PUBACK, or because the client refuses it.
    fn finish(&mut self, packet_id: u16, out: &mut Out) {
        if self.outbound.awaiting(packet_id).is_some() {
            self.outbound.finished(packet_id);
            let acknowledge = ClientSessionCommand::Acknowledge(PacketId(packet_id), None);
            out.commands
                .push(Command::ClientSession(SESSION, acknowledge));
        }
    }

    /// PUBCOMP: the identifier of a message of QoS 2 is free.
    pub fn completed(&mut self, ack: &Acknowledge<'_>, out: &mut Out) -> Result<(), Fault> {
        let id = ack.packet_id;
        match self.outbound.awaiting(id) {
            None => Ok(()),
            Some(Awaiting::Complete) => {
                self.outbound.finished(id);
                let complete = ClientSessionCommand::Complete(PacketId(id));
                out.commands.push(Command::ClientSession(SESSION, complete));
                Ok(())
            }
            Some(Awaiting::Acknowledge | Awaiting::Received) => {
                Err(unexpected_ack("a PUBCOMP where another answer is awaited"))
            }
        }
    }

    /// PUBREL: the client will not send a message of QoS 2 again.
    pub fn released(&mut self, ack: &Acknowledge<'_>, out: &mut Out) {
        let ticket = self.replies.ticket();
        let reply = Reply::PubComp(ack.packet_id);
        self.replies.enqueue(reply, Reason::Success, 1);
        let release = ClientSessionCommand::Release(PacketId(ack.packet_id), ticket);
        out.commands.push(Command::ClientSession(SESSION, release));
    }
}

/// What a client is owed for a message.
pub(crate) fn reply_to(publish: &Publish<'_>) -> Option<Reply> {
    match publish.qos {
        Qos::AtMostOnce => None,
        Qos::AtLeastOnce => Some(Reply::PubAck(publish.packet_id)),
        Qos::ExactlyOnce => Some(Reply::PubRec(publish.packet_id)),
    }
}

fn unexpected_ack(what: &str) -> Fault {
    Fault::violation(Reason::ProtocolError, "MQTT 5.0 §4.3", what)
}
