// SPDX-License-Identifier: Apache-2.0
//! A broker process of a simulated cluster: a `Node`, and the machines of its connections to other brokers.
//!
//! The process queues what it requests as [`Action`]s. The host executes them one by one, so a crash can fall between any two.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_engine::management::facts::ConnectionFacts;
use hind_engine::management::query::Answered;
use hind_engine::notice::Notice;
use hind_engine::storage::request::Request;
use hind_ha::effect::{Effects, HostCommand};
use hind_ha::input::Input;
use hind_ha::pair::HaEvent;
use hind_ha::peer::PeerRequest;
use hind_ha::{Node, Seed};
use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::outgoing::{Dial, OutgoingId, Task};
use hind_model::protocol::{Close, Connection, Outbound};
use hind_model::site::Wire;
use hind_model::time::Now;
use hind_model::topology::Topology;

use super::acceptors::{self, Protocol};
use super::{Configuration, planted};
use crate::simulator::check::turn_work;
use crate::simulator::planted::Planted;

/// What a process requests from its host.
#[derive(Debug)]
pub enum Action {
    Disk(Request),
    /// Sends bytes to another broker.
    Bytes(ConnectionId, Bytes),
    /// Ends a connection to another broker, after what was sent.
    Close(ConnectionId),
    /// Passes an event to a client.
    Client(ConnectionId, Event),
    Answer(Answered),
    Host(HostCommand),
    Peer(PeerRequest),
    Notice(Notice),
    HaEvent(HaEvent),
}

/// A connection to or from another broker, or from a client.
#[derive(Debug)]
struct Socket {
    machine: Box<dyn Connection>,
    input: BytesMut,
    /// Set if this broker has dialled.
    attempt: Option<OutgoingId>,
    /// The machine has a session that its client could reattach to.
    is_reattachable: bool,
}

/// One incarnation of a broker.
#[derive(Debug)]
pub struct Process {
    node: Node,
    work_budget: u64,
    topology: Option<Arc<Topology>>,
    sockets: BTreeMap<ConnectionId, Socket>,
    /// The attempts that are not connected yet.
    dials: BTreeMap<ConnectionId, Box<Dial>>,
    inputs: VecDeque<Input>,
    planted: Option<Planted>,
    /// What it has requested, oldest first.
    pub actions: VecDeque<Action>,
    /// The most work of one turn so far.
    pub largest_turn: u64,
}

impl Process {
    pub fn new(
        configuration: Configuration,
        seed: Seed,
        work_budget: u64,
        planted: Option<Planted>,
    ) -> Self {
        Self {
            node: Node::clustered(configuration.node, seed)
                .with_sites(Arc::new(configuration.sites))
                .with_work_budget(work_budget),
            work_budget,
            topology: None,
            sockets: BTreeMap::new(),
            dials: BTreeMap::new(),
            inputs: VecDeque::new(),
            planted,
            actions: VecDeque::new(),
            largest_turn: 0,
        }
    }

    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Passes an input to the node, and runs the turns for all that follows from it.
    pub fn input(&mut self, now: Now, input: Input) {
        self.inputs.push_back(input);
        self.run_turns(now);
    }

    /// Accepts a connection of a client or another broker.
    pub fn accept(&mut self, now: Now, id: ConnectionId, protocol: Protocol) {
        let node_id = self.node.identity().map(|it| it.node_id.to_string());
        let machine = protocol.machine(id, node_id.unwrap_or_default().into(), now);
        self.join(id, protocol, machine, None);
        self.pass_topology(now, id);
        self.run_turns(now);
    }

    /// The host has begun to connect.
    pub fn dialling(&mut self, id: ConnectionId, dial: Box<Dial>) {
        self.dials.insert(id, dial);
    }

    /// The other broker has accepted the connection.
    pub fn connected(&mut self, now: Now, id: ConnectionId) {
        let Some(dial) = self.dials.remove(&id) else {
            return;
        };
        let (attempt, mut out) = (dial.id, Outbound::default());
        if protocol_of(&dial) == Protocol::Amqp {
            let (options, sasl) = (Arc::new(acceptors::amqp()), Default::default());
            let machine =
                hind_amqp::outgoing::connection(&dial, options, sasl, id.0, now, &mut out);
            // Half of the connections convert their messages to AMQP.
            let machine = match id.0 % 4 < 2 {
                true => machine.with_tunnelling(hind_core::tunnelling()),
                false => machine,
            };
            self.join(id, Protocol::Amqp, machine, Some(attempt));
        } else {
            let options = hind_core::outgoing::Options {
                embedding: Some(hind_amqp::embedding()),
                ..Default::default()
            };
            let machine = hind_core::outgoing::connection(&dial, &options, now, &mut out);
            self.join(id, Protocol::Core, machine, Some(attempt));
        }
        self.apply(now, id, out);
        self.pass_topology(now, id);
        self.run_turns(now);
    }

    /// Ends an attempt that is not connected yet.
    pub fn fail_dial(&mut self, now: Now, id: ConnectionId, reason: &str) {
        if let Some(dial) = self.dials.remove(&id) {
            self.actions.push_back(Action::Close(id));
            self.input(now, Input::OutgoingEnded(dial.id, reason.to_owned()));
        }
    }

    /// Ends an attempt at the node's request.
    pub fn hang_up(&mut self, now: Now, attempt: OutgoingId) {
        const REASON: &str = "closed by this broker";
        let mut sockets = self.sockets.iter();
        if let Some((&id, _)) = sockets.find(|(_, it)| it.attempt == Some(attempt)) {
            self.end(id, REASON.to_owned());
            self.run_turns(now);
        } else if let Some((&id, _)) = self.dials.iter().find(|(_, it)| it.id == attempt) {
            self.fail_dial(now, id, REASON);
        }
    }

    /// Ends the connections that have not finished since the node stopped serving.
    pub fn end_connections(&mut self, now: Now) {
        const REASON: &str = "this broker has stopped serving";
        for id in self.sockets.keys().copied().collect::<Vec<_>>() {
            self.end(id, REASON.to_owned());
        }
        for id in self.dials.keys().copied().collect::<Vec<_>>() {
            self.fail_dial(now, id, REASON);
        }
        self.run_turns(now);
    }

    /// Bytes of another broker have arrived.
    pub fn bytes(&mut self, now: Now, id: ConnectionId, bytes: &[u8]) {
        if let Some(socket) = self.sockets.get_mut(&id) {
            socket.input.extend_from_slice(bytes);
            self.read(now, id);
            self.run_turns(now);
        }
    }

    /// The other end has closed or refused a connection.
    pub fn lost(&mut self, now: Now, id: ConnectionId) {
        let Some(socket) = self.sockets.get_mut(&id) else {
            return self.fail_dial(now, id, "connection refused");
        };
        socket.input.clear();
        let mut out = Outbound::default();
        let waits = socket.is_reattachable && socket.machine.disconnected(now, &mut out);
        self.apply(now, id, out);
        if !waits {
            self.end(id, "connection reset".to_owned());
        }
        self.run_turns(now);
    }

    /// When [`Process::expire`] is due, in nanoseconds of virtual time.
    pub fn deadline(&self, now: Now) -> Option<u64> {
        let sockets = self.sockets.values().filter_map(|it| it.machine.deadline());
        let earliest = sockets.chain(self.node.deadline(now)).min();
        earliest.map(|at| at.as_nanos())
    }

    pub fn expire(&mut self, now: Now) {
        let is_due = |socket: &Socket| {
            socket
                .machine
                .deadline()
                .is_some_and(|at| at <= now.monotonic)
        };
        let due = self.sockets.iter().filter(|(_, it)| is_due(it));
        for id in due.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.drive(now, id, |socket, out| socket.machine.expire(now, out));
        }
        // An earlier deadline that has gone must not stand in for one that the node forgot to state.
        if self
            .node
            .deadline(now)
            .is_some_and(|at| at <= now.monotonic)
        {
            self.inputs.push_back(Input::Time);
        }
        self.run_turns(now);
    }

    fn join(
        &mut self,
        id: ConnectionId,
        protocol: Protocol,
        machine: Box<dyn Connection>,
        attempt: Option<OutgoingId>,
    ) {
        let socket = Socket {
            machine,
            input: BytesMut::new(),
            attempt,
            is_reattachable: false,
        };
        self.sockets.insert(id, socket);
        self.inputs
            .extend([Input::Connected(id), introduction(id, protocol.name())]);
    }

    fn pass_topology(&mut self, now: Now, id: ConnectionId) {
        if let Some(topology) = self.topology.clone() {
            self.event(now, id, Event::Topology(topology));
        }
    }

    fn end(&mut self, id: ConnectionId, reason: String) {
        let Some(socket) = self.sockets.remove(&id) else {
            return;
        };
        self.actions.push_back(Action::Close(id));
        self.inputs.push_back(Input::Disconnected(id));
        let ended = socket.attempt.map(|it| Input::OutgoingEnded(it, reason));
        self.inputs.extend(ended);
    }

    fn read(&mut self, now: Now, id: ConnectionId) {
        self.drive(now, id, |socket, out| {
            if !socket.input.is_empty() && !socket.machine.paused() {
                let read = socket.machine.receive(now, &mut socket.input, out);
                assert_eq!(read, Ok(()), "a peer has violated the protocol");
            }
        });
    }

    fn event(&mut self, now: Now, id: ConnectionId, mut event: Event) {
        let Some(socket) = self.sockets.get(&id) else {
            return self.actions.push_back(Action::Client(id, event));
        };
        let planted = self.planted.filter(|_| socket.attempt.is_some());
        if let Some(command) = planted::change_event(planted, &mut event) {
            self.inputs.push_back(Input::Client(id, vec![command]));
        }
        self.drive(now, id, |socket, out| socket.machine.event(now, event, out));
        self.read(now, id);
    }

    fn drive(&mut self, now: Now, id: ConnectionId, call: impl FnOnce(&mut Socket, &mut Outbound)) {
        if let Some(socket) = self.sockets.get_mut(&id) {
            let mut out = Outbound::default();
            call(socket, &mut out);
            socket.is_reattachable |= !out.succession.is_empty();
            self.apply(now, id, out);
        }
    }

    fn apply(&mut self, now: Now, id: ConnectionId, mut out: Outbound) {
        while let Some(segment) = out.bytes.pop() {
            self.actions.push_back(Action::Bytes(id, segment));
        }
        for command in &mut out.commands {
            planted::change_command(self.planted, &self.node, command);
        }
        let confirmed = planted::confirm_early(self.planted, &mut out.commands);
        if !out.commands.is_empty() {
            self.inputs.push_back(Input::Client(id, out.commands));
        }
        for ticket in confirmed {
            self.event(now, id, Event::Done(ticket));
        }
        if let Some(login) = out.login {
            let identity = acceptors::identity(&login.credentials);
            self.event(now, id, Event::LoggedIn(login.ticket, identity));
        }
        match out.close {
            Some(Close::Orderly) => self.end(id, "closed".to_owned()),
            Some(Close::Refused(reason)) => self.end(id, reason),
            None => {}
        }
    }

    fn run_turns(&mut self, now: Now) {
        while let Some(input) = self.inputs.pop_front() {
            let work = |node: &Node| {
                node.activation()
                    .serves()
                    .then(|| node.engine().work_done())
            };
            let (before, mut effects) = (work(&self.node), Effects::default());
            self.node.handle(now, input, &mut effects);
            if let (Some(before), Some(after)) = (before, work(&self.node)) {
                turn_work::check(after - before, self.work_budget);
                self.node.engine().state().check_fates();
                self.largest_turn = self.largest_turn.max(after - before);
            }
            self.node.take_throttles().for_each(drop);
            self.dispatch(now, effects);
            self.actions
                .extend(self.node.take_answers().map(Action::Answer));
        }
    }

    fn dispatch(&mut self, now: Now, effects: Effects) {
        assert!(effects.arbiter.is_empty(), "no pair has an arbiter");
        let notices = effects.notices.into_iter().map(Action::Notice);
        let ha_events = effects.turnings.into_iter().map(Action::HaEvent);
        let peers = effects.peers.into_iter().map(Action::Peer);
        self.actions.extend(notices.chain(ha_events).chain(peers));
        if let Some(topology) = effects.topology.map(Arc::new) {
            self.topology = Some(topology);
            for id in self.sockets.keys().copied().collect::<Vec<_>>() {
                self.pass_topology(now, id);
            }
        }
        for (id, event) in effects.events {
            self.event(now, id, event);
        }
        let disk = effects.disk.into_iter().map(Action::Disk);
        let commands = effects.doors.into_iter().map(Action::Host);
        self.actions.extend(disk.chain(commands));
    }
}

pub(super) fn protocol_of(dial: &Dial) -> Protocol {
    match &dial.task {
        Task::Site(it) if it.connection.wire == Wire::Amqp => Protocol::Amqp,
        _ => Protocol::Core,
    }
}

fn introduction(id: ConnectionId, protocol: &'static str) -> Input {
    let facts = ConnectionFacts {
        protocol,
        remote: None,
        local: None,
        proxy: None,
    };
    Input::Introduced(id, Arc::new(facts))
}
