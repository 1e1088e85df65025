// SPDX-License-Identifier: Apache-2.0
//! A consumer of one place on one node. It comes and goes, and sometimes leaves its deliveries unacknowledged.

use std::collections::BTreeMap;

use super::Hosts;
use super::connection::{Connection, draw_protocol};
use super::message::{COLOURS, Message, Received};
use super::oracle::{Event, Kind, OPEN, Oracle, Place, Sent, Visit};
use super::scenario::{Scenario, Site};
use super::wire::{Login, Purpose, Reply, Unit};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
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
    /// Its MQTT session subscribes at each connection.
    pub renews: bool,
    /// It is the member that keeps a shared subscription in existence.
    pub is_anchor: bool,
    /// The number of its connection among the oracle's visits.
    visit: usize,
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
                        Kind::Stream | Kind::Shared => usize::from(serving.contains(&node)),
                        _ if place.queue(node, scenario).is_none() => 0,
                        kind => {
                            1 + usize::from(
                                kind == Kind::First
                                    && address.features.any(&[Groups, Exclusive, LastValue]),
                            )
                        }
                    };
                    all.extend((0..count).map(|_| Self {
                        connection: None,
                        place,
                        node,
                        duty: Duty::Leave,
                        reader,
                        failure: String::new(),
                        renews: false,
                        is_anchor: place.kind == Kind::Shared && node == serving.start,
                        visit: 0,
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

    /// The uids whose acknowledgement has no reply yet.
    pub fn unconfirmed(&self) -> impl Iterator<Item = usize> {
        self.acknowledged.values().copied()
    }

    /// Connects or leaves. Returns the nanoseconds until its next step.
    pub fn step(&mut self, hosts: &mut Hosts, oracle: &mut Oracle) -> u64 {
        match (&self.connection, self.duty) {
            (Some(_), Duty::Roam) => self.disconnect(hosts, oracle),
            (None, Duty::Roam) if hosts.random.chance(50) => {}
            (None, Duty::Roam | Duty::Drain) => self.connect(hosts, oracle),
            _ => {}
        }
        match self.duty {
            // A shared subscription has a backlog only on the nodes of its members.
            Duty::Roam if self.place.kind == Kind::Shared && self.connection.is_some() => {
                600 * MILLISECOND
            }
            Duty::Roam => hosts.random.pick(&[2, 50, 200, 600]) * MILLISECOND,
            _ => 200 * MILLISECOND,
        }
    }

    fn connect(&mut self, hosts: &mut Hosts, oracle: &mut Oracle) {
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
        self.is_stalled = is_roaming
            && random.chance(
                if address.features.any(&[DeadLetters, LastValue]) || kind == Kind::Shared {
                    45
                } else {
                    15
                },
            );
        self.colour = (is_roaming && kind == Kind::First && address.has(Selectors))
            .then(|| random.pick(&COLOURS));
        let is_worker = is_roaming && kind == Kind::First && address.has(Workers);
        if is_worker {
            (protocol, unit) = (
                if protocol == Protocol::Stomp {
                    protocol
                } else {
                    Protocol::Core
                },
                Unit::Transaction,
            );
        }
        let mut client_id = format!("consumer{}", random.number());
        let queue = self.place.queue(self.node, scenario).unwrap_or_default();
        let (name, is_topic) = match kind {
            Kind::Session => {
                (protocol, unit, client_id) =
                    (Protocol::Mqtt, Unit::Single, address.part("device"));
                self.node = serving.start + random.index(serving.len());
                (address.name(), true)
            }
            Kind::Shared => {
                (protocol, unit) = (Protocol::Mqtt, Unit::Single);
                (
                    format!("$share/{}/{}", address.part("team"), address.name()),
                    true,
                )
            }
            // The application takes the subscription for an anycast queue.
            Kind::First
                if is_roaming && !is_remote && address.has(SameName) && random.chance(30) =>
            {
                (queue, false)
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
            Kind::Wild | Kind::FarWild => (format!("{}::{queue}", address.wildcard()), true),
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
            renews: self.renews,
            window: random.pick(&[1, 5, 50]),
        };
        let login = Login {
            user: if self.is_guest { GUEST } else { "client" },
            client_id,
            unit,
            purpose,
        };
        self.connection = Connection::open(hosts, self.node, protocol, login);
        if let Some(connection) = &self.connection {
            self.visit = oracle.visits.len();
            oracle.visits.push(Visit {
                place: self.place,
                node: self.node,
                machine: connection.machine,
                from: hosts.now,
                until: OPEN,
                colour: self.colour,
                is_worker,
                shows_ids: protocol == Protocol::Core,
            });
        }
    }

    pub fn disconnect(&mut self, hosts: &mut Hosts, oracle: &mut Oracle) {
        if let Some(connection) = self.connection.take() {
            connection.close(hosts);
            oracle.visits[self.visit].until = hosts.now;
            if self.is_anchor {
                oracle
                    .incidents
                    .begin(hosts.now, self.node, Event::Unsubscribed(self.place));
            }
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
            Reply::Delivery(tag, message) => self.receive(tag, message, hosts, oracle)?,
            Reply::Done(tag) if let Some(uid) = self.acknowledged.remove(&tag) => {
                oracle.consume(hosts.now, uid, self.visit, tag)
            }
            Reply::Refused(_, why) | Reply::Failed(why) => {
                if self.is_guest {
                    oracle.note(self.place.address, Permissions);
                }
                let features = hosts.layout.scenario.addresses[self.place.address].features;
                let may_be_refused = self.is_guest
                    || self.place.kind == Kind::Session
                    || self.place.kind == Kind::First
                        && features.any(&[AutoCreate, Recreate, SameName, Workers]);
                if !may_be_refused
                    && self
                        .connection
                        .as_ref()
                        .is_some_and(|it| !it.has_ended(hosts))
                {
                    return Err(Violation::new(
                        "refusal",
                        format!(
                            "node {} refuses the consumer of {:?}: {why}",
                            self.node, self.place
                        ),
                    ));
                }
                self.failure = why;
                self.disconnect(hosts, oracle);
            }
            _ => {}
        }
        Ok(())
    }

    fn receive(
        &mut self,
        tag: u64,
        received: Received,
        hosts: &mut Hosts,
        oracle: &mut Oracle,
    ) -> Result<(), Violation> {
        let uid = oracle.identify(&received.body)?;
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
        }
        let result = oracle.visits[self.visit].is_worker.then(|| Message {
            destination: scenario.addresses[place.address].part("done"),
            is_topic: false,
            has_duplicate_id: false,
            expires: None,
            due: None,
            ..message.clone()
        });
        oracle.deliver(hosts.now, self.visit, tag, received)?;
        oracle.note(place.address, features | connection.features());
        // MQTT's QoS 0 has no packet id and no acknowledgement.
        let is_settled = connection.protocol == Protocol::Mqtt && tag == 0;
        if !self.is_stalled || is_settled {
            oracle.acknowledge(uid, self.visit, tag);
            if !is_settled && place.kind != Kind::Shared {
                self.acknowledged.insert(tag, uid);
            }
            connection.write(hosts, |wire, out| match &result {
                Some(result) => wire.process(tag, result, out),
                None => wire.acknowledge(tag, out),
            });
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
            Kind::First if is_remote => &[
                Filter,
                AutoCreate,
                CoreBridge,
                AmqpBridge,
                QueueFederation,
                RemoteDivert,
            ][..],
            Kind::First => &[Filter, AutoCreate, Exclusive, SameName],
            Kind::Filtered(_) => &[ManyFilters],
            Kind::Shared => &[SharedSubscription],
            Kind::Done => &[Workers],
            Kind::Second => &[Topic],
            Kind::Wild => &[Wildcard],
            Kind::Session => &[Mqtt, Resubscribe],
            Kind::Far(_) | Kind::FarWild => &[AddressFederation],
            Kind::Stream => &[History, StreamOnly],
            Kind::Dead => &[DeadLetters],
            Kind::Expired => &[Expiry],
            Kind::Moved => &[Move],
        };
        let others = [
            (Cluster, has_crossed),
            (NodeChain, has_crossed),
            (GroupingHandler, has_crossed && message.group.is_some()),
            (Priorities, message.priority % 2 == 1),
            (PullBridge, is_remote && address.has(AmqpBridge)),
            (TwoWayFederation, is_remote),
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
