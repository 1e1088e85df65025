// SPDX-License-Identifier: Apache-2.0
//! An MQTT 5 client. It uses QoS 2, at which PUBREL confirms a subscriber's acknowledgement.
//!
//! A member of a shared subscription has a clean session. It uses QoS 1, because only then may another member get what it leaves.

use bytes::BytesMut;

use super::{Login, Message, Purpose, Received, Reply, Wire};
use crate::simulator::depth::mqtt::packet::{
    Connect, Decoder, Packet, Publish, Step, Subscribe, Version::V5, step,
};

const QUOTA_EXCEEDED: u8 = 0x97;

#[derive(Debug)]
pub struct Mqtt {
    login: Login,
    decoder: Decoder,
    qos: u8,
}

impl Mqtt {
    pub fn open(login: Login, out: &mut BytesMut) -> Self {
        let window = match login.purpose {
            Purpose::Consume { window, .. } => Some(window),
            _ => None,
        };
        let is_member =
            matches!(&login.purpose, Purpose::Consume { name, .. } if name.starts_with("$share"));
        let clean = window.is_none() || is_member;
        let connect = Connect {
            client: login.client_id.clone(),
            clean,
            keep_alive: 0,
            will: None,
            expiry: if is_member || matches!(login.purpose, Purpose::Produce) {
                0
            } else {
                3_600
            },
            receive_maximum: window.unwrap_or(1),
            aliases: 0,
        };
        out.extend(connect.encode(V5));
        Self {
            login,
            decoder: Decoder::default(),
            qos: if is_member { 1 } else { 2 },
        }
    }
}

impl Wire for Mqtt {
    fn send(&mut self, messages: &[Message], _: bool, out: &mut BytesMut) {
        for message in messages {
            let publish = Publish {
                qos: 2,
                topic: message.destination.replace('.', "/"),
                id: message.uid as u16 + 1,
                payload: message.body(),
                ..Publish::default()
            };
            out.extend_from_slice(&publish.encode(V5));
        }
    }

    fn acknowledge(&mut self, tag: u64, out: &mut BytesMut) {
        // A non-durable message arrives at QoS 0, without a packet id.
        if tag != 0 {
            out.extend(step(
                if self.qos == 1 {
                    Step::PubAck
                } else {
                    Step::PubRec
                },
                tag as u16,
            ));
        }
    }

    fn read(&mut self, input: &mut BytesMut, out: &mut BytesMut) -> Result<Vec<Reply>, String> {
        let mut replies = Vec::new();
        self.decoder.feed(&input.split());
        while let Some(packet) = self.decoder.next(V5)? {
            match packet {
                Packet::ConnAck(is_present, 0)
                    if let Purpose::Consume { name, renews, .. } = &self.login.purpose
                        && (!is_present || *renews) =>
                {
                    let subscribe = Subscribe {
                        id: 1,
                        filter: name.replace('.', "/"),
                        qos: self.qos,
                        no_local: false,
                        retain_handling: 0,
                        identifier: 1,
                    };
                    out.extend(subscribe.encode(V5));
                }
                Packet::ConnAck(_, 0) => replies.push(Reply::Ready),
                Packet::SubAck(_, codes) if codes == [self.qos] => replies.push(Reply::Ready),
                Packet::Publish(it) => replies.push(Reply::Delivery(
                    it.id.into(),
                    Received {
                        body: it.payload,
                        headers: None,
                    },
                )),
                Packet::Step(Step::PubRec, id, ..0x80) => {
                    out.extend(step(Step::PubRel, id));
                    replies.push(Reply::Done(u64::from(id) - 1));
                }
                Packet::Step(Step::PubRec, id, QUOTA_EXCEEDED) => replies.push(Reply::Refused(
                    u64::from(id) - 1,
                    "the address is full".to_owned(),
                )),
                Packet::Step(Step::PubRel, id, _) => {
                    out.extend(step(Step::PubComp, id));
                    replies.push(Reply::Done(id.into()));
                }
                Packet::Step(Step::PubComp, ..) => {}
                other => replies.push(Reply::Failed(other.to_string())),
            }
        }
        Ok(replies)
    }
}
