// SPDX-License-Identifier: Apache-2.0
//! An MQTT client with a persistent session, which connects to another node every time, as behind a load balancer.

use std::collections::{BTreeMap, BTreeSet};

use hind_model::id::ConnectionId;

use super::Hosts;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::depth::mqtt::packet::{
    self, Connect, Decoder, Packet, Publish, Step, Subscribe, Version,
};
use crate::simulator::feature::Feature::ScaleDown;
use crate::simulator::hosts::acceptors::Protocol;
use crate::simulator::swarm::consumer::Duty;
use crate::simulator::swarm::scenario::Site;

/// The beginning of every client id, and so of the names of their queues.
pub const PREFIX: &str = "device";
const TOPIC: &str = "readings/all";
/// The most messages of a publisher that are in flight.
const WINDOW: usize = 5;

/// What a subscriber passes to its application: the publisher, and the number of the message.
pub(super) type Reading = (usize, u16);

#[derive(Debug)]
pub struct Device {
    pub connection: Option<ConnectionId>,
    /// [`Duty::Leave`] is a clean start.
    pub duty: Duty,
    pub qos: u8,
    /// `None` for a publisher.
    pub filter: Option<&'static str>,
    /// The number and packet id of its last message.
    pub published: u16,
    /// The messages that it has discarded, because it took their packet id for that of a repetition.
    pub discarded: BTreeSet<Reading>,
    number: usize,
    version: Version,
    node: usize,
    is_accepted: bool,
    has_session: bool,
    /// Its messages in flight, and whether the broker has sent PUBREC.
    unconfirmed: BTreeMap<u16, bool>,
    /// The packet ids of received QoS 2 messages that the broker has not released.
    unreleased: BTreeSet<u16>,
    decoder: Decoder,
    /// What it sends at its next step, unless it moves then.
    output: Vec<u8>,
}

impl Device {
    /// The even numbers publish. The first two use QoS 2.
    pub fn new(number: usize, hosts: &mut Hosts) -> Self {
        let random = &mut hosts.random;
        Self {
            connection: None,
            duty: Duty::Drain,
            qos: if number < 2 { 2 } else { random.pick(&[1, 2]) },
            filter: (number % 2 == 1).then(|| random.pick(&[TOPIC, "readings/#"])),
            published: 0,
            discarded: BTreeSet::new(),
            number,
            version: random.pick(&[Version::V311, Version::V5]),
            node: 0,
            is_accepted: false,
            has_session: false,
            unconfirmed: BTreeMap::new(),
            unreleased: BTreeSet::new(),
            decoder: Decoder::default(),
            output: Vec::new(),
        }
    }

    /// Whether it is connected, and waits for nothing from its broker.
    pub fn is_idle(&self) -> bool {
        self.is_accepted && self.output.is_empty() && self.unconfirmed.is_empty()
    }

    /// Connects, sends or leaves. Returns the nanoseconds until its next step.
    pub fn step(&mut self, hosts: &mut Hosts) -> u64 {
        let Some(id) = self.connection else {
            self.connect(hosts);
            return 20 * MILLISECOND;
        };
        if self.duty == Duty::Roam && hosts.random.chance(if self.is_accepted { 8 } else { 1 }) {
            // Otherwise the broker still has the connection when the client turns up elsewhere.
            if !self.is_accepted || hosts.random.chance(70) {
                hosts.close_client(id);
            }
            self.disconnect();
            return hosts.random.pick(&[1, 1, 50, 400]) * MILLISECOND;
        }
        if self.duty == Duty::Roam
            && self.is_accepted
            && self.filter.is_none()
            && self.unconfirmed.len() < WINDOW
        {
            self.published += 1;
            self.unconfirmed.insert(self.published, false);
            self.publish(self.published, false);
        }
        if !self.output.is_empty() {
            hosts.write(id, &std::mem::take(&mut self.output));
        }
        hosts.random.pick(&[1, 5, 60, 120]) * MILLISECOND
    }

    fn connect(&mut self, hosts: &mut Hosts) {
        self.node = hosts
            .random
            .index(hosts.layout.scenario.nodes_of(Site::Main).len());
        self.connection = hosts
            .active(self.node)
            .map(|it| hosts.connect_client(it, Protocol::Mqtt));
        let connect = Connect {
            client: format!("{PREFIX}{}", self.number),
            clean: self.duty == Duty::Leave,
            keep_alive: 0,
            will: None,
            expiry: 3_600,
            receive_maximum: 10,
            aliases: 0,
        };
        if let Some(id) = self.connection {
            self.note(hosts, format_args!("connects"));
            hosts.write(id, &connect.encode(self.version));
        }
    }

    /// Forgets its connection.
    pub fn disconnect(&mut self) {
        (self.connection, self.is_accepted, self.decoder) = (None, false, Decoder::default());
        self.output.clear();
    }

    fn publish(&mut self, id: u16, dup: bool) {
        let publish = Publish {
            dup,
            qos: self.qos,
            topic: TOPIC.to_owned(),
            id,
            payload: format!("{}-{id}", self.number).into_bytes(),
            ..Publish::default()
        };
        self.output.extend(publish.encode(self.version));
    }

    /// Handles bytes of its broker.
    pub fn receive(&mut self, bytes: &[u8], hosts: &mut Hosts) -> Result<Vec<Reading>, String> {
        let mut readings = Vec::new();
        self.decoder.feed(bytes);
        while let Some(packet) = self.decoder.next(self.version)? {
            self.note(hosts, format_args!("gets {packet}"));
            match packet {
                Packet::ConnAck(is_present, 0) => self.resume(is_present, hosts)?,
                Packet::Publish(publish) => readings.extend(self.take(&publish)?),
                Packet::Step(Step::PubAck, id, ..0x80) | Packet::Step(Step::PubComp, id, _) => {
                    self.unconfirmed.remove(&id);
                }
                Packet::Step(Step::PubRec, id, ..0x80) => {
                    self.unconfirmed.insert(id, true);
                    self.output.extend(packet::step(Step::PubRel, id));
                }
                Packet::Step(Step::PubRel, id, _) => {
                    self.unreleased.remove(&id);
                    self.output.extend(packet::step(Step::PubComp, id));
                }
                Packet::ConnAck(..) | Packet::SubAck(..) | Packet::Disconnect(_) => {}
                other => return Err(format!("it gets {other}")),
            }
        }
        Ok(readings)
    }

    fn resume(&mut self, is_present: bool, hosts: &mut Hosts) -> Result<(), String> {
        self.is_accepted = true;
        let had_session = std::mem::replace(&mut self.has_session, true);
        let is_expected = had_session && self.duty != Duty::Leave;
        if is_expected && !is_present && hosts.layout.scenario.has(ScaleDown) {
            // A node that scales down can be closed for longer than a CONNECT waits. Its session is merged later.
            self.unreleased.clear();
            self.unconfirmed.retain(|_, is_received| !*is_received);
        } else if is_present != is_expected {
            return Err(format!(
                "Session Present is {is_present} on node {}",
                self.node
            ));
        }
        hosts
            .counters
            .add("cluster.session_resumed", is_present.into());
        if let Some(filter) = self.filter.filter(|_| !had_session) {
            let subscribe = Subscribe {
                id: 1,
                filter: filter.to_owned(),
                qos: self.qos,
                no_local: false,
                retain_handling: 0,
                identifier: 1,
            };
            self.output.extend(subscribe.encode(self.version));
        }
        for (id, is_received) in self.unconfirmed.clone() {
            match is_received {
                true => self.output.extend(packet::step(Step::PubRel, id)),
                false => self.publish(id, true),
            }
        }
        Ok(())
    }

    /// Acknowledges a message, and returns it unless its packet id shows that it is a repetition.
    fn take(&mut self, publish: &Publish) -> Result<Option<Reading>, String> {
        let text = String::from_utf8_lossy(&publish.payload);
        let reading = text
            .split_once('-')
            .and_then(|(by, id)| by.parse().ok().zip(id.parse().ok()));
        let reading = reading.filter(|_| publish.topic == TOPIC && publish.qos > 0);
        let reading = reading.ok_or_else(|| format!("it gets {publish:?}"))?;
        let step = if publish.qos == 1 {
            Step::PubAck
        } else {
            Step::PubRec
        };
        self.output.extend(packet::step(step, publish.id));
        let is_new = publish.qos == 1 || self.unreleased.insert(publish.id);
        self.discarded.extend((!is_new).then_some(reading));
        Ok(is_new.then_some(reading))
    }

    fn note(&self, hosts: &mut Hosts, what: std::fmt::Arguments<'_>) {
        hosts.trace.line(
            hosts.now,
            format_args!("d{}@{}", self.number, self.node),
            what,
        );
    }
}
