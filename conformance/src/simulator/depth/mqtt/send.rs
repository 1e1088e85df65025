// SPDX-License-Identifier: Apache-2.0
//! The MQTT client's outgoing packets: one method per packet type, each returning the packet's bytes.

use super::client::{Asked, Client, Outgoing, Stage};
use super::packet::{self, Publish, Step, Subscribe, Version};
use super::subscription::{self, Subscription};
use super::{MqttModel, TopicGroup};
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::{Fate, Message};

impl Client {
    /// PUBLISH a new message.
    pub fn publish(
        &mut self,
        topic: &str,
        qos: u8,
        retain: bool,
        size: usize,
        mqtt_model: &mut MqttModel,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        let clears = retain && cx.random.chance(20);
        if retain {
            cx.counters.hit(match clears {
                true => "mqtt.retain_clear",
                false => "mqtt.retain_set",
            });
        }
        cx.counters.hit(
            [
                "mqtt.publish_qos0",
                "mqtt.publish_qos1",
                "mqtt.publish_qos2",
            ][usize::from(qos)],
        );
        let uid = self.message(topic, qos, size, clears, mqtt_model, cx);
        if retain {
            mqtt_model.retained.add(self.number, uid, clears);
        }
        let id = if qos > 0 { self.packet_id() } else { 0 };
        let outgoing = Outgoing {
            id,
            uid,
            qos,
            retain,
            released: false,
        };
        let bytes = self.publish_again(&outgoing, false, mqtt_model, cx);
        if qos > 0 {
            self.outgoing.push_back(outgoing);
        }
        bytes
    }

    fn publish_again(
        &self,
        outgoing: &Outgoing,
        dup: bool,
        mqtt_model: &MqttModel,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        cx.counters.hit("mqtt_out.publish");
        let origin = mqtt_model.origin(outgoing.uid);
        let clears = origin.is_some_and(|origin| origin.clears);
        let size = cx.model.messages[outgoing.uid.0].sending.size;
        let (uid, number) = (outgoing.uid, self.number);
        let (qos, id, retain) = (outgoing.qos, outgoing.id, outgoing.retain);
        cx.trace.line(
            cx.now,
            format_args!("mq{number}"),
            format_args!("> PUBLISH {uid} q{qos} id={id} dup={dup} retain={retain} {clears}"),
        );
        Publish {
            dup,
            qos: outgoing.qos,
            retain: outgoing.retain,
            topic: mqtt_model.topic(outgoing.uid),
            id: outgoing.id,
            payload: match clears {
                true => Vec::new(),
                false => Message::body(outgoing.uid, size),
            },
            ..Publish::default()
        }
        .encode(self.version)
    }

    /// Resends the unacknowledged PUBLISH and PUBREL packets in their original order [MQTT-4.4.0-1].
    pub(super) fn resend(&mut self, mqtt_model: &MqttModel, cx: &mut Context<'_>) -> Vec<u8> {
        let mut bytes = Vec::new();
        let connection = self.connection.expect("it has just connected");
        for outgoing in self.outgoing.clone() {
            if outgoing.released {
                cx.counters.hit("mqtt.release_again");
                cx.counters.hit("mqtt_out.pubrel");
                bytes.extend(packet::step(Step::PubRel, outgoing.id));
                continue;
            }
            cx.counters.hit("mqtt.publish_again");
            cx.model.sending_again(connection, outgoing.uid);
            cx.model.messages[outgoing.uid.0].doubled |= outgoing.qos == 1;
            bytes.extend(self.publish_again(&outgoing, true, mqtt_model, cx));
        }
        bytes
    }

    /// The session is gone: so is what was under way.
    pub(super) fn forget(&mut self, mqtt_model: &mut MqttModel, cx: &mut Context<'_>) {
        self.end_subscriptions(mqtt_model);
        self.subscriptions.clear();
        self.incoming.clear();
        for outgoing in self.outgoing.drain(..) {
            let fate = &mut cx.model.messages[outgoing.uid.0].fate;
            if *fate == Fate::Pending {
                *fate = Fate::Doubtful;
            }
        }
    }

    /// SUBSCRIBE to a topic group, possibly for the second time.
    pub fn subscribe(
        &mut self,
        group: TopicGroup,
        mqtt_model: &mut MqttModel,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        cx.counters.hit("mqtt_out.subscribe");
        let qos = group.qos(self.number);
        let no_local =
            self.version == Version::V5 && group == TopicGroup::News && self.number % 4 == 1;
        let retain_handling = match self.version {
            Version::V5 if !self.checks_retained() => cx.random.pick(&[0, 0, 1, 2]),
            _ => 0,
        };
        let oldest = mqtt_model.retained.oldest(&cx.model.messages);
        let existing = self.subscriptions.get(&group).copied();
        let existing =
            existing.filter(|id| mqtt_model.subscription(*id).stage != subscription::Stage::Over);
        let id = existing.unwrap_or_else(|| {
            let fresh = Subscription {
                client: self.number,
                group,
                qos,
                no_local,
                stage: subscription::Stage::Asked,
                since: cx.now,
                required: Default::default(),
                seen: Default::default(),
                last: Default::default(),
                stored: false,
                oldest,
            };
            // The one before may not have ended, and what was under way by it may still come.
            let before = self.subscriptions.get(&group);
            let before = before.map(|id| mqtt_model.subscription(*id).clone());
            mqtt_model.subscribe(match before {
                Some(before) => Subscription {
                    stage: fresh.stage,
                    since: fresh.since,
                    ..before
                },
                None => fresh,
            })
        });
        mqtt_model.subscription(id).stored |= retain_handling < 2 && !group.is_shared();
        cx.counters.hit(match (existing, group.is_shared()) {
            (Some(_), _) => "mqtt.subscribe_again",
            (None, true) => "mqtt.subscribe_shared",
            (None, false) => "mqtt.subscribe",
        });
        self.subscriptions.insert(group, id);
        let packet_id = self.packet_id();
        self.asked.insert(packet_id, Asked::Subscribe(id));
        Subscribe {
            id: packet_id,
            filter: group.filter(self.number).to_owned(),
            qos,
            no_local,
            retain_handling,
            identifier: group.identifier(),
        }
        .encode(self.version)
    }

    /// UNSUBSCRIBE.
    pub fn unsubscribe(
        &mut self,
        group: TopicGroup,
        mqtt_model: &mut MqttModel,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        cx.counters.hit("mqtt_out.unsubscribe");
        self.end_subscription(group, mqtt_model);
        let id = self.packet_id();
        self.asked.insert(id, Asked::Unsubscribe(group));
        packet::unsubscribe(id, group.filter(self.number), self.version)
    }

    /// Answers the oldest delivery that is not answered.
    pub fn answer(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        match self.unanswered.pop_front() {
            None => self.ping(cx),
            Some((id, 1)) => {
                cx.counters.hit("mqtt_out.puback");
                self.open.remove(&id);
                packet::step(Step::PubAck, id)
            }
            Some((id, _)) => {
                cx.counters.hit("mqtt_out.pubrec");
                packet::step(Step::PubRec, id)
            }
        }
    }

    /// PINGREQ.
    pub fn ping(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        cx.counters.hit("mqtt_out.pingreq");
        packet::ping()
    }

    /// DISCONNECT. `will`: it is to be sent nevertheless. `ends`: the session is to end, too.
    pub fn leave(&mut self, will: bool, ends: bool, cx: &mut Context<'_>) -> Vec<u8> {
        cx.counters.hit("mqtt_out.disconnect");
        self.stage = Stage::Leaving;
        let will = will && self.version == Version::V5;
        let ends = ends && self.version == Version::V5;
        self.disconnected_without_will = !will;
        self.disconnect_sent = Some(cx.now);
        if will {
            cx.counters.hit("mqtt.disconnect_with_will");
        }
        if ends {
            self.known.expiry.0 = 0;
        }
        let reason = if will { 4 } else { 0 };
        packet::disconnect(self.version, reason, ends.then_some(0))
    }
}
