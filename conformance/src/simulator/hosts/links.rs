// SPDX-License-Identifier: Apache-2.0
//! The TCP connections between the nodes of a simulated cluster: dialling, delays, fragments, resets and partitions.

use std::collections::BTreeMap;

use bytes::Bytes;
use hind_model::id::ConnectionId;
use hind_model::outgoing::{Dial, Task};

use super::acceptors::Protocol;
use super::planted;
use super::process::protocol_of;
use super::{Call, Deployment, HostEvent, Hosts, Incarnation, Logged};
use crate::simulator::clock::MILLISECOND;

use crate::simulator::disk::Crash;
use crate::simulator::network::{Direction, Link};
use crate::simulator::planted::Planted;

/// One end of a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Side {
    Dialler,
    Acceptor,
}

impl Side {
    fn other(self) -> Self {
        match self {
            Self::Dialler => Self::Acceptor,
            Self::Acceptor => Self::Dialler,
        }
    }

    /// The direction towards this side.
    fn inbound(self) -> Direction {
        match self {
            Self::Dialler => Direction::Down,
            Self::Acceptor => Direction::Up,
        }
    }

    /// The id that this side's process has for a link.
    fn connection(self, link: u64) -> ConnectionId {
        ConnectionId(2 * link + self as u64)
    }

    fn of(id: ConnectionId) -> (u64, Self) {
        (id.0 / 2, [Self::Dialler, Self::Acceptor][id.0 as usize % 2])
    }
}

#[derive(Debug)]
struct Wire {
    stream: Link,
    /// The machine at each [`Side`].
    machines: [usize; 2],
    /// The process at each side, while it has the link open.
    ends: [Option<Incarnation>; 2],
    is_established: bool,
    is_scale_down: bool,
    protocol: Protocol,
}

/// The links that at least one side has open.
#[derive(Debug, Default)]
pub(super) struct Links {
    wires: BTreeMap<u64, Wire>,
    bytes: u64,
}

impl<D: Deployment> Hosts<D> {
    /// The number of links that both sides have open.
    pub fn open_links(&self) -> usize {
        let wires = self.links.wires.values();
        wires
            .filter(|it| it.ends.iter().all(Option::is_some))
            .count()
    }

    /// The bytes that nodes have sent to each other.
    pub fn bytes_sent(&self) -> u64 {
        self.links.bytes
    }

    pub(super) fn dial(&mut self, from: Incarnation, mut dial: Box<Dial>) {
        let mut machines = self.machines.iter();
        let to = machines.position(|it| it.broker.address() == *dial.address);
        let to = to.unwrap_or_else(|| panic!("no broker has the address {}", dial.address));
        planted::change_dial(self.planted, self.machines[from.machine].broker, &mut dial);
        if !self.layout.states_runs() || self.planted == Some(Planted::AdmitsCopies) {
            dial.set_run(None);
        }
        let link = self.next_number();
        let task = match &dial.task {
            Task::Forward(forward) => &*forward.queue,
            Task::ScaleDown(_) => "a scale-down",
            Task::Membership => "the cluster",
            Task::Site(task) => &*task.connection.name,
            Task::Mqtt(task) => &*task.bridge.link.name,
        };
        let (id, address) = (dial.id, &dial.address);
        let what = format_args!("dials {address} for {task}: {id:?}, link {link}");
        self.note(from.machine, what);
        let stream = Link::new(self.now, &mut self.random);
        let wire = Wire {
            stream,
            machines: [from.machine, to],
            ends: [Some(from), None],
            is_established: false,
            is_scale_down: matches!(dial.task, Task::ScaleDown(_)),
            protocol: protocol_of(&dial),
        };
        self.links.wires.insert(link, wire);
        let timeout = dial.timeouts.call_timeout.as_nanos() as u64;
        self.later(timeout, HostEvent::DialTimeout(link));
        self.signal(link, Side::Acceptor, HostEvent::Accept(link));
        if let Some(process) = self.process(from) {
            process.dialling(Side::Dialler.connection(link), dial);
        }
    }

    pub(super) fn accept(&mut self, link: u64) {
        let Some(wire) = self.links.wires.get(&link).filter(|it| !it.stream.is_cut()) else {
            return;
        };
        let (mut at, protocol) = (wire.machines[Side::Acceptor as usize], wire.protocol);
        let machine = &self.machines[at];
        if machine.answers_from > self.now {
            return;
        }
        // A passive broker relays to the active one.
        let relayed = self
            .active(machine.broker.node)
            .filter(|_| machine.is_listening() && machine.is_running());
        if machine.open_since.is_none() {
            let Some(active) = relayed.filter(|it| self.departure(at, *it) == self.now) else {
                return self.signal(link, Side::Dialler, HostEvent::Closed(link, Side::Dialler));
            };
            at = active;
        }
        let acceptor = self.incarnation(at);
        if let Some(wire) = self.links.wires.get_mut(&link) {
            wire.machines[Side::Acceptor as usize] = at;
            wire.ends[Side::Acceptor as usize] = Some(acceptor);
            wire.is_established = true;
        }
        self.signal(link, Side::Dialler, HostEvent::Connected(link));
        let id = Side::Acceptor.connection(link);
        self.call(acceptor, Call::Accept(id, protocol));
    }

    pub(super) fn connected(&mut self, link: u64) {
        if let Some(dialler) = self.end(link, Side::Dialler) {
            let id = Side::Dialler.connection(link);
            self.call(dialler, Call::Connected(id));
        }
    }

    pub(super) fn dial_timed_out(&mut self, link: u64) {
        if let Some(dialler) = self.end(link, Side::Dialler) {
            let id = Side::Dialler.connection(link);
            self.call(dialler, Call::DialTimeout(id));
        }
    }

    pub(super) fn send(&mut self, id: ConnectionId, bytes: Bytes) {
        let (link, side) = Side::of(id);
        let Some(departure) = self.departure_to(link, side.other()) else {
            return;
        };
        let Some(wire) = self.links.wires.get_mut(&link) else {
            return;
        };
        if wire.is_scale_down && side == Side::Dialler {
            self.handing_over = Some(wire.machines[side as usize]);
        }
        self.links.bytes += bytes.len() as u64;
        let way = side.other().inbound();
        for (at, chunk) in wire.stream.carry(way, bytes, departure, &mut self.random) {
            self.at(at, HostEvent::Arrive(link, side.other(), chunk));
        }
    }

    pub(super) fn arrive(&mut self, link: u64, side: Side, bytes: Bytes) {
        let wire = self.links.wires.get(&link).filter(|it| !it.stream.is_cut());
        if let Some(end) = wire.and_then(|it| it.ends[side as usize]) {
            let id = side.connection(link);
            self.call(end, Call::Bytes(id, bytes));
        }
    }

    /// A process closes its side. The other side learns of it after the bytes in flight.
    pub(super) fn close(&mut self, id: ConnectionId) {
        let (link, side) = Side::of(id);
        if let Some(end) = self.end(link, side) {
            self.note(end.machine, format_args!("closes link {link}"));
        }
        self.signal(link, side.other(), HostEvent::Closed(link, side.other()));
        self.leave(link, side);
    }

    pub(super) fn closed(&mut self, link: u64, side: Side) {
        if let Some(end) = self.end(link, side) {
            let id = side.connection(link);
            self.call(end, Call::Lost(id));
        }
    }

    /// Resets the links from one machine to another. The bytes in flight are lost, and a side may not learn of it.
    pub fn reset_links(&mut self, from: usize, to: usize) {
        let wires = self.links.wires.iter_mut();
        let wires = wires.filter(|(_, it)| it.machines == [from, to]);
        let cut = |(link, wire): (&u64, &mut Wire)| {
            wire.stream.cut();
            *link
        };
        for link in wires.map(cut).collect::<Vec<_>>() {
            for side in [Side::Dialler, Side::Acceptor] {
                if self.random.chance(80) {
                    let after = self.random.between(10_000, 5 * MILLISECOND);
                    self.later(after, HostEvent::Closed(link, side));
                }
            }
        }
    }

    /// A process has ended. Its operating system closes or resets its links, unless it lost power.
    pub(super) fn end_links(&mut self, ended: Incarnation, crash: Crash) {
        let links: Vec<u64> = self.links.wires.keys().copied().collect();
        for link in links {
            for side in [Side::Dialler, Side::Acceptor] {
                if self.end(link, side) != Some(ended) {
                    continue;
                }
                if crash == Crash::Kill {
                    self.signal(link, side.other(), HostEvent::Closed(link, side.other()));
                }
                let loses_bytes = self.random.chance(50);
                if let Some(wire) = self.links.wires.get_mut(&link).filter(|_| loses_bytes) {
                    wire.stream.cut();
                }
                self.leave(link, side);
            }
        }
    }

    fn end(&self, link: u64, side: Side) -> Option<Incarnation> {
        self.links.wires.get(&link)?.ends[side as usize]
    }

    fn leave(&mut self, link: u64, side: Side) {
        if let Some(wire) = self.links.wires.get_mut(&link) {
            if wire.is_established {
                let [own, other] = [side, side.other()].map(|it| wire.machines[it as usize]);
                self.log.push_back((own, Logged::LinkEnded(other)));
            }
            wire.ends[side as usize] = None;
            if wire.ends == [None; 2] {
                self.links.wires.remove(&link);
            }
        }
    }

    /// When something for this side can leave the other; `None` if the link is cut.
    fn departure_to(&self, link: u64, side: Side) -> Option<u64> {
        let wire = self
            .links
            .wires
            .get(&link)
            .filter(|it| !it.stream.is_cut())?;
        let (from, to) = (
            wire.machines[side.other() as usize],
            wire.machines[side as usize],
        );
        Some(self.departure(from, to))
    }

    /// Schedules an event for one side of a link, behind the bytes that are on their way to it.
    fn signal(&mut self, link: u64, side: Side, event: HostEvent) {
        if let Some(departure) = self.departure_to(link, side)
            && let Some(wire) = self.links.wires.get_mut(&link)
        {
            let at = wire
                .stream
                .arrival(side.inbound(), departure, &mut self.random);
            self.at(at, event);
        }
    }
}
