// SPDX-License-Identifier: Apache-2.0
//! A consumer of one place on one node. It comes and goes, and sometimes leaves its deliveries unacknowledged.

use std::collections::BTreeMap;

use super::Hosts;
use super::connection::{Connection, draw_protocol};
use super::message::COLOURS;
use super::oracle::{Kind, Oracle, Place, Sent};
use super::scenario::{Scenario, Site};
use super::wire::{Login, Purpose, Reply, Unit};
use crate::simulator::check::Violation;
use crate::simulator::clock::{self, MILLISECOND};
use crate::simulator::feature::Feature::*;
use crate::simulator::feature::Features;
use crate::simulator::hosts::acceptors::{GUEST, Protocol};
use crate::simulator::settings::LARGE_FROM;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Duty {
    /// Come and go at random.
    Roam,
    /// Stay, and acknowledge everything.
    Drain,
    Leave,
}

#[derive(Debug)]
pub struct Consumer {
    pub connection: Option<Connection>,
    pub place: Place,
    /// That of an MQTT session changes with each connection.
    pub node: usize,
    pub duty: Duty,
    /// The name under which it reads a stream.
    pub reader: &'static str,
    /// Why its last connection was of no use.
    pub failure: String,
    /// It is denied the first queue.
    is_guest: bool,
    /// It acknowledges nothing on this connection.
    is_stalled: bool,
    colour: Option<&'static str>,
    /// The uids of the acknowledgements without a reply, by tag.
    acknowledged: BTreeMap<u64, usize>,
}

impl Consumer {
    /// Those of the serving and the remote site.
    pub fn all(scenario: &Scenario, reader: &'static str) -> Vec<Self> {
        let (mut all, serving) = (Vec::new(), scenario.nodes_of(scenario.serving));
        for address in &scenario.addresses {
            for place in Place::all_of(address, scenario) {
                for node in serving.clone().chain(scenario.nodes_of(Site::Remote)) {
                    let count = match place.kind {
                        Kind::Session => usize::from(node == serving.start),
                        Kind::Stream => usize::from(serving.contains(&node)),
                        _ if place.queue(node, scenario).is_none() => 0,
                        kind => 1 + usize::from(kind == Kind::First && address.has(Groups)),
                    };
                    all.extend((0..count).map(|_| Self {
                        connection: None,
                        place,
                        node,
                        duty: Duty::Leave,
                        reader,
                        failure: String::new(),
                        is_guest: false,
                        is_stalled: false,
                        colour: None,
                        acknowledged: BTreeMap::new(),
                    }));
                }
            }
        }
        all
    }

    /// Whether it waits for nothing from its broker. Core creates no queue for a consumer.
    pub fn is_idle(&self, hosts: &Hosts) -> bool {
        let may_be_missing = hosts.layout.scenario.addresses[self.place.address].has(AutoCreate)
            && self.place.kind == Kind::First;
        let is_ready = self.connection.as_ref().is_some_and(|it| it.is_ready);
        self.acknowledged.is_empty() && (is_ready || may_be_missing || self.duty != Duty::Drain)
    }

    /// Connects or leaves. Returns the nanoseconds until its next step.
    pub fn step(&mut self, hosts: &mut Hosts) -> u64 {
        match (&self.connection, self.duty) {
            (Some(_), Duty::Roam) => self.disconnect(hosts),
            (None, Duty::Roam) if hosts.random.chance(50) => {}
            (None, Duty::Roam | Duty::Drain) => self.connect(hosts),
            _ => {}
        }
        match self.duty {
            Duty::Roam => hosts.random.pick(&[2, 50, 200, 600]) * MILLISECOND,
            _ => 200 * MILLISECOND,
        }
    }

    fn connect(&mut self, hosts: &mut Hosts) {
        let (mut protocol, mut unit) = draw_protocol(hosts);
        let (scenario, random) = (&hosts.layout.scenario, &mut hosts.random);
        let (address, kind) = (&scenario.addresses[self.place.address], self.place.kind);
        let (is_roaming, serving) = (self.duty == Duty::Roam, scenario.nodes_of(scenario.serving));
        let is_remote = !serving.contains(&self.node);
        self.is_guest = is_roaming
            && !is_remote
            && address.has(Permissions)
            && matches!(kind, Kind::First | Kind::Stream)
            && random.chance(40);
        self.is_stalled =
            is_roaming && random.chance(if address.has(DeadLetters) { 45 } else { 15 });
        self.colour = (is_roaming && kind == Kind::First && address.has(Selectors))
            .then(|| random.pick(&COLOURS));
        let mut client_id = format!("consumer{}", random.number());
        let queue = self.place.queue(self.node, scenario).unwrap_or_default();
        let (name, is_topic) = match kind {
            Kind::Session => {
                (protocol, unit, client_id) =
                    (Protocol::Mqtt, Unit::Single, address.part("device"));
                self.node = serving.start + random.index(serving.len());
                (address.name(), true)
            }
            Kind::Stream if self.is_guest => {
                (format!("{};x-stream-offset=first", address.name()), false)
            }
            Kind::Stream => (
                format!(
                    "{};x-stream-offset=first;x-stream-consumer={}",
                    address.name(),
                    self.reader
                ),
                false,
            ),
            Kind::Wild => (format!("{}::{queue}", address.wildcard()), true),
            _ if kind.is_side() || !address.is_topic() || kind == Kind::First && is_remote => {
                (queue, false)
            }
            _ => (format!("{}::{queue}", address.name()), true),
        };
        let selector = self.colour.map(|it| format!("colour = '{it}'"));
        let purpose = Purpose::Consume {
            name,
            selector,
            is_topic,
            window: random.pick(&[1, 5, 50]),
        };
        let login = Login {
            user: if self.is_guest { GUEST } else { "client" },
            client_id,
            unit,
            purpose,
        };
        self.connection = Connection::open(hosts, self.node, protocol, login);
    }

    pub fn disconnect(&mut self, hosts: &mut Hosts) {
        if let Some(connection) = self.connection.take() {
            connection.close(hosts);
        }
        self.acknowledged.clear();
    }

    pub fn handle(
        &mut self,
        reply: Reply,
        hosts: &mut Hosts,
        oracle: &mut Oracle,
    ) -> Result<(), Violation> {
        match reply {
            Reply::Delivery(tag, body) => {
                self.receive(tag, oracle.identify(&body)?, hosts, oracle)?
            }
            Reply::Done(tag) if let Some(uid) = self.acknowledged.remove(&tag) => {
                oracle.consume(uid, self.place)
            }
            Reply::Refused(_, why) | Reply::Failed(why) => {
                if self.is_guest {
                    oracle.note(self.place.address, Permissions);
                }
                self.failure = why;
                self.disconnect(hosts);
            }
            _ => {}
        }
        Ok(())
    }

    fn receive(
        &mut self,
        tag: u64,
        uid: usize,
        hosts: &mut Hosts,
        oracle: &mut Oracle,
    ) -> Result<(), Violation> {
        let features = self.effective(&hosts.layout.scenario, &oracle.sent[uid]);
        let Some(connection) = &mut self.connection else {
            return Ok(());
        };
        let place = self.place;
        connection.note(
            hosts,
            format_args!(
                "gets {uid} from {:?} of a{} on node {} as {tag}",
                place.kind, place.address, self.node
            ),
        );
        let (scenario, message) = (&hosts.layout.scenario, &oracle.sent[uid].message);
        if self.is_guest {
            let is_public = place.kind == Kind::Stream
                && scenario.addresses[place.address].is_topic()
                && !message.destination.contains("::");
            if !is_public {
                return Err(oracle.violation(
                    "permissions",
                    uid,
                    place,
                    "reached a user who is denied its queue",
                ));
            }
            connection.write(hosts, |wire, out| wire.acknowledge(tag, out));
            return Ok(());
        } else if self.colour.is_some() && self.colour != message.colour {
            return Err(oracle.violation(
                "routing",
                uid,
                place,
                "passed a selector that rejects it",
            ));
        }
        oracle.deliver(scenario, uid, place, self.node, clock::wall(hosts.now))?;
        oracle.note(place.address, features | connection.features());
        if !self.is_stalled {
            oracle.acknowledge(uid, place);
            if place.kind != Kind::Session || tag != 0 {
                self.acknowledged.insert(tag, uid);
            }
            connection.write(hosts, |wire, out| wire.acknowledge(tag, out));
        }
        Ok(())
    }

    /// The features that a delivery shows to be in effect.
    fn effective(&self, scenario: &Scenario, sent: &Sent) -> Features {
        let (address, kind, message) = (
            &scenario.addresses[self.place.address],
            self.place.kind,
            &sent.message,
        );
        let node = scenario.nodes[self.node];
        let (is_remote, is_first) = (node.site == Site::Remote, kind == Kind::First);
        let has_crossed =
            !is_remote && node.index != sent.producer % scenario.nodes_of(Site::Main).len();
        let is_diverted = sent.address != address.number;
        let of_address = match kind {
            Kind::First if is_remote => {
                &[Filter, AutoCreate, CoreBridge, AmqpBridge, QueueFederation][..]
            }
            Kind::First => &[Filter, AutoCreate],
            Kind::Second => &[Topic],
            Kind::Wild => &[Wildcard],
            Kind::Session => &[Mqtt],
            Kind::Far(_) => &[AddressFederation],
            Kind::Stream => &[History, StreamOnly],
            Kind::Dead => &[DeadLetters],
            Kind::Expired => &[Expiry],
            Kind::Moved => &[Move],
        };
        let others = [
            (Cluster, has_crossed),
            (Redistribution, has_crossed && address.has(Redistribution)),
            (RemoteCluster, is_remote && node.index > 0),
            (
                CoreFederation,
                is_remote
                    && (matches!(kind, Kind::Far(_)) || is_first && address.has(QueueFederation)),
            ),
            (Divert, is_diverted),
            (
                ExclusiveDivert,
                is_diverted && scenario.addresses[sent.address].has(ExclusiveDivert),
            ),
            (Selectors, self.colour.is_some()),
            (Groups, message.group.is_some()),
            (Delay, message.due.is_some()),
            (Large, message.size as u64 >= LARGE_FROM),
            (NonDurable, !message.is_durable),
        ];
        Features::from_iter(others.into_iter().filter(|it| it.1).map(|it| it.0))
            | (Features::of(of_address) & address.features)
    }
}
