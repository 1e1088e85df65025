// SPDX-License-Identifier: Apache-2.0
//! A client's connection to a broker.

use bytes::BytesMut;
use hind_model::id::ConnectionId;

use super::Hosts;
use super::wire::{self, Login, Reply, Unit, Wire};
use crate::simulator::check::Violation;
use crate::simulator::feature::{Feature, Features};
use crate::simulator::hosts::acceptors::Protocol;

const PROTOCOLS: [(Feature, Protocol); 3] = [
    (Feature::Amqp, Protocol::Amqp),
    (Feature::Stomp, Protocol::Stomp),
    (Feature::OpenWire, Protocol::OpenWire),
];

#[derive(Debug)]
pub struct Connection {
    pub id: ConnectionId,
    pub machine: usize,
    pub protocol: Protocol,
    pub unit: Unit,
    pub is_ready: bool,
    pub is_lost: bool,
    wire: Box<dyn Wire>,
    input: BytesMut,
}

/// Core, or another protocol of the run except MQTT, with or without transactions.
pub fn draw_protocol(hosts: &mut Hosts) -> (Protocol, Unit) {
    let scenario = &hosts.layout.scenario;
    let others = PROTOCOLS
        .iter()
        .filter(|it| scenario.has(it.0))
        .map(|it| (2, it.1));
    let protocol = hosts
        .random
        .weighted(&Vec::from_iter(others.chain([(1, Protocol::Core)])));
    let transacts = scenario.has(Feature::Transactions) && hosts.random.chance(60);
    (
        protocol,
        if transacts {
            Unit::Transaction
        } else {
            Unit::Single
        },
    )
}

impl Connection {
    /// Connects to a broker of the node that serves; in a split brain, to either.
    pub fn open(hosts: &mut Hosts, node: usize, protocol: Protocol, login: Login) -> Option<Self> {
        let mut machines = hosts.machines_of(node);
        machines.retain(|it| hosts.machines[*it].serves());
        let machine = *machines.get(hosts.random.index(machines.len()))?;
        let (id, unit, mut out) = (
            hosts.connect_client(machine, protocol),
            login.unit,
            BytesMut::new(),
        );
        hosts.note(
            machine,
            format_args!("accepts c{}: {protocol:?}, {login:?}", id.0),
        );
        let wire = wire::open(protocol, login, &mut out);
        hosts.write(id, &out);
        Some(Self {
            id,
            machine,
            protocol,
            unit,
            is_ready: false,
            is_lost: false,
            wire,
            input: BytesMut::new(),
        })
    }

    /// The features that it uses.
    pub fn features(&self) -> Features {
        let unit = match self.unit {
            Unit::Single => None,
            Unit::Transaction => Some(Feature::Transactions),
            Unit::Xa => Some(Feature::Xa),
        };
        PROTOCOLS
            .iter()
            .filter(|it| it.1 == self.protocol)
            .map(|it| it.0)
            .chain(unit)
            .collect()
    }

    pub fn write(&mut self, hosts: &mut Hosts, write: impl FnOnce(&mut dyn Wire, &mut BytesMut)) {
        let mut out = BytesMut::new();
        write(&mut *self.wire, &mut out);
        hosts.write(self.id, &out);
    }

    pub fn read(&mut self, bytes: &[u8], hosts: &mut Hosts) -> Result<Vec<Reply>, Violation> {
        let mut out = BytesMut::new();
        self.input.extend_from_slice(bytes);
        let replies = self.wire.read(&mut self.input, &mut out);
        let replies = replies
            .map_err(|why| Violation::new("protocol", format!("{:?}: {why}", self.protocol)))?;
        for reply in replies
            .iter()
            .filter(|it| !matches!(it, Reply::Delivery(..)))
        {
            self.is_ready |= matches!(reply, Reply::Ready);
            self.note(hosts, format_args!("{reply:?}"));
        }
        if !out.is_empty() {
            hosts.write(self.id, &out);
        }
        Ok(replies)
    }

    /// Whether the connection has ended without a reason in its protocol, or its broker has stopped serving. An AMQP client
    /// only answers heartbeats, so it times out at a broker that was suspended.
    pub fn has_ended(&self, hosts: &Hosts) -> bool {
        self.is_lost
            || self.protocol == Protocol::Amqp && hosts.counters.get("mishap.pause") > 0
            || !hosts.machines[self.machine].serves()
    }

    pub fn close(self, hosts: &mut Hosts) {
        self.note(hosts, format_args!("ends"));
        hosts.close_client(self.id);
    }

    pub fn note(&self, hosts: &mut Hosts, what: std::fmt::Arguments<'_>) {
        hosts
            .trace
            .line(hosts.now, format_args!("c{}", self.id.0), what);
    }
}
