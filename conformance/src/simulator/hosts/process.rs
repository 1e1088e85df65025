// SPDX-License-Identifier: Apache-2.0
//! A broker process: a `Node`, and the protocol machines of its connections.
//!
//! The process queues what it requests as [`Action`]s. The host executes them one by one, so a crash can fall between any two.

mod reattach;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_engine::journal::request::{Completion, Request};
use hind_engine::management::facts::ConnectionFacts;
use hind_engine::management::query::Answered;
use hind_engine::notice::Notice;
use hind_engine::work::BUDGET;
use hind_ha::arbiter::Asked;
use hind_ha::effect::{Effects, HostCommand};
use hind_ha::input::{DiskUsage, Input};
use hind_ha::pair::{HaEvent, PairOptions};
use hind_ha::peer::PeerRequest;
use hind_ha::shared_store::StoreRequest;
use hind_ha::{Node, Seed};
use hind_model::event::{Delivery, Event};
use hind_model::id::ConnectionId;
use hind_model::management::Query;
use hind_model::outgoing::{Dial, OutgoingId, Task};
use hind_model::protocol::{Close, Connection, Outbound};
use hind_model::site::Wire;
use hind_model::time::{Instant, Now};
use hind_model::topology::Topology;

use self::reattach::Names;
use super::acceptors::{self, Acceptors, Protocol};
use super::{Configuration, planted};
use crate::simulator::check::{Violation, topology, turn_work};
use crate::simulator::planted::Planted;

/// So many turns for one input mean that a deadline stays due.
const TURNS_MAX: u32 = 50_000;

/// What a host passes to a process.
#[derive(Debug)]
pub enum Call {
    Input(Box<Input>),
    Disk(Vec<Completion>),
    /// Whether the disk is beyond the broker's usage limit.
    DiskFull(bool),
    /// A client or another broker has connected.
    Accept(ConnectionId, Protocol),
    /// Another broker has accepted a connection.
    Connected(ConnectionId),
    /// The time for making a connection is over.
    DialTimeout(ConnectionId),
    Bytes(ConnectionId, Bytes),
    /// The other end has closed or refused a connection.
    Lost(ConnectionId),
    /// A deadline may be due.
    Expire,
    /// The time is over in which connections may finish after the node has stopped serving.
    EndConnections,
}

/// Why a process ends a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Closure {
    Orderly,
    /// A refusal, a timeout or a protocol violation.
    Failed,
    /// The other end has gone.
    Lost,
}

/// What a process requests from its host.
#[derive(Debug)]
pub enum Action {
    Disk(Request),

    Bytes(ConnectionId, Bytes),
    /// Ends a connection, after what was sent.
    Close(ConnectionId, Closure),
    /// The other end has violated its protocol.
    Offence(ConnectionId, String),
    /// The node has passed a message with this expiration to a machine, where it may wait. Only an observed process reports it.
    Deliver(Protocol, u64),
    /// The process has noticed the end of a link. If its machine had named sessions: whether they wait for a reattach.
    Noticed(ConnectionId, Option<bool>),
    /// The node has violated a guarantee.
    Breach(Violation),
    Arbiter(Asked),
    Store(StoreRequest),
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
    /// Its own id or, after a reattach, that of the new connection.
    link: ConnectionId,
    protocol: Protocol,
    machine: Box<dyn Connection>,
    input: BytesMut,
    /// Set if this broker has dialled.
    attempt: Option<OutgoingId>,
    /// The machine has a session that its client could reattach to.
    is_reattachable: bool,
    /// The link has ended, and the machine waits for a reattach.
    is_away: bool,
    /// When the `handshake-timeout` ends; `None` once the client has logged in or the machine has a deadline.
    handshake_deadline: Option<Instant>,
    /// The last delivery, for [`Planted::DeliversAfterHandOver`].
    delivered: Option<Box<Delivery>>,
}

impl Socket {
    /// The machine's own deadline, which it has from CONNECT on, or else that of the handshake.
    fn deadline(&self) -> Option<Instant> {
        self.machine.deadline().or(self.handshake_deadline)
    }
}

/// What a process gets beside its configuration.
#[derive(Debug)]
pub struct Setup {
    pub work_budget: u64,
    pub pair: PairOptions,
    pub acceptors: Acceptors,
    /// A model follows every step. The turns of one command then follow each other at once, and a machine's output is one write.
    pub is_observed: bool,
    pub planted: Option<Planted>,
}

/// One incarnation of a broker.
#[derive(Debug)]
pub struct Process {
    node: Node,
    setup: Setup,
    names: Names,
    /// The topology that the node has published last.
    pub topology: Option<Arc<Topology>>,
    sockets: BTreeMap<ConnectionId, Socket>,
    /// The attempts that are not connected yet.
    dials: BTreeMap<ConnectionId, Box<Dial>>,
    inputs: VecDeque<Input>,
    /// The node has opened its port, which matters with `whilePassive=closed`.
    is_port_open: bool,
    /// Its disk has stalled, so it neither listens nor dials.
    pub has_withdrawn: bool,
    /// While it is not active, it accepts connections to redirect them.
    pub redirects: bool,
    /// The node was told that its disk is beyond the usage limit.
    pub is_disk_full: bool,
    /// What it has requested, oldest first.
    pub actions: VecDeque<Action>,
    /// The most work of one turn so far.
    pub largest_turn: u64,
}

impl Process {
    pub fn new(configuration: Configuration, seed: Seed, setup: Setup) -> Self {
        Self {
            node: Node::clustered(configuration.node, seed)
                .with_sites(Arc::new(configuration.sites))
                .with_pair_options(setup.pair)
                .with_work_budget(setup.work_budget),
            setup,
            names: Names::default(),
            topology: None,
            sockets: BTreeMap::new(),
            dials: BTreeMap::new(),
            inputs: VecDeque::new(),
            is_port_open: false,
            has_withdrawn: false,
            redirects: false,
            is_disk_full: false,
            actions: VecDeque::new(),
            largest_turn: 0,
        }
    }

    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Whether its port accepts connections, of clients and of peers.
    pub fn is_listening(&self) -> bool {
        !self.has_withdrawn && (self.is_port_open || !self.setup.pair.closes_port)
    }

    /// The number of open connections.
    pub fn connections(&self) -> usize {
        self.sockets.len()
    }

    /// Handles a call, and all that follows from it.
    pub fn handle(&mut self, now: Now, call: Call) {
        match call {
            Call::Input(input) => self.input(now, *input),
            Call::Disk(completions) => {
                for completion in completions {
                    self.input(now, Input::Disk(completion));
                }
            }
            Call::DiskFull(is_full) => {
                self.is_disk_full = is_full;
                let (total, free) = (1_000_000, if is_full { 10_000 } else { 600_000 });
                self.input(now, Input::DiskUsage(DiskUsage { total, free }));
            }
            Call::Accept(id, protocol) => self.accept(now, id, protocol),
            Call::Connected(id) => self.connected(now, id),
            Call::DialTimeout(id) => self.fail_dial(now, id, "timed out"),
            Call::Bytes(link, bytes) => self.bytes(now, link, &bytes),
            Call::Lost(link) => self.lost(now, link),
            Call::Expire => self.expire(now),
            Call::EndConnections => self.end_connections(now),
        }
    }

    /// Passes an input to the node, and runs the turns for all that follows from it.
    pub fn input(&mut self, now: Now, mut input: Input) {
        let forged = planted::change_input(self.setup.planted, &self.node, &mut input);
        self.inputs.push_back(input);
        self.inputs.extend(forged);
        self.run_turns(now);
    }

    fn accept(&mut self, now: Now, id: ConnectionId, protocol: Protocol) {
        let node_id = self.node.identity().map(|it| it.node_id.to_string());
        let machine =
            self.setup
                .acceptors
                .machine(protocol, id, node_id.unwrap_or_default().into(), now);
        self.join(now, id, protocol, machine, None);
        self.pass_topology(now, id);
        self.run_turns(now);
    }

    /// The host has begun to connect.
    pub fn dialling(&mut self, id: ConnectionId, dial: Box<Dial>) {
        self.dials.insert(id, dial);
    }

    fn connected(&mut self, now: Now, id: ConnectionId) {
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
            self.join(now, id, Protocol::Amqp, machine, Some(attempt));
        } else {
            let options = hind_core::outgoing::Options {
                embedding: Some(hind_amqp::embedding()),
                ..Default::default()
            };
            let machine = hind_core::outgoing::connection(&dial, &options, now, &mut out);
            self.join(now, id, Protocol::Core, machine, Some(attempt));
        }
        self.apply(now, id, out);
        self.pass_topology(now, id);
        self.run_turns(now);
    }

    /// Ends an attempt that is not connected yet.
    fn fail_dial(&mut self, now: Now, id: ConnectionId, reason: &str) {
        if let Some(dial) = self.dials.remove(&id) {
            self.actions.push_back(Action::Close(id, Closure::Failed));
            self.input(now, Input::OutgoingEnded(dial.id, reason.to_owned()));
        }
    }

    /// Ends an attempt at the node's request.
    pub fn hang_up(&mut self, now: Now, attempt: OutgoingId) {
        const REASON: &str = "closed by this broker";
        let mut sockets = self.sockets.iter();
        if let Some((&id, _)) = sockets.find(|(_, it)| it.attempt == Some(attempt)) {
            self.end(id, Closure::Failed, REASON.to_owned());
            self.run_turns(now);
        } else if let Some((&id, _)) = self.dials.iter().find(|(_, it)| it.id == attempt) {
            self.fail_dial(now, id, REASON);
        }
    }

    fn end_connections(&mut self, now: Now) {
        const REASON: &str = "this broker has stopped serving";
        for id in self.sockets.keys().copied().collect::<Vec<_>>() {
            self.end(id, Closure::Failed, REASON.to_owned());
        }
        for id in self.dials.keys().copied().collect::<Vec<_>>() {
            self.fail_dial(now, id, REASON);
        }
        self.run_turns(now);
    }

    fn bytes(&mut self, now: Now, link: ConnectionId, bytes: &[u8]) {
        if let Some((id, socket)) = self.socket_of(link) {
            socket.input.extend_from_slice(bytes);
            self.read(now, id);
            self.run_turns(now);
        }
    }

    /// Discards the unread input of a broken link, as if it had not arrived. Otherwise old frames could overtake those
    /// that the client sends after reconnecting.
    pub fn forget_unread(&mut self, link: ConnectionId) {
        if let Some((_, socket)) = self.socket_of(link) {
            socket.input.clear();
        }
    }

    fn lost(&mut self, now: Now, link: ConnectionId) {
        let Some((id, socket)) = self.socket_of(link) else {
            self.actions.push_back(Action::Noticed(link, None));
            return self.fail_dial(now, link, "connection refused");
        };
        socket.input.clear();
        socket.is_away = true;
        let mut out = Outbound::default();
        let waits = socket.is_reattachable && socket.machine.disconnected(now, &mut out);
        let had_sessions = waits || self.names.has_any(id);
        self.actions
            .push_back(Action::Noticed(link, had_sessions.then_some(waits)));
        self.apply(now, id, out);
        if !waits {
            self.end(id, Closure::Lost, "connection reset".to_owned());
        }
        self.run_turns(now);
    }

    /// When [`Call::Expire`] is due, in nanoseconds of virtual time.
    pub fn deadline(&self, now: Now) -> Option<u64> {
        let sockets = self.sockets.values().filter_map(Socket::deadline);
        let earliest = sockets.chain(self.node.deadline(now)).min();
        earliest.map(|at| at.as_nanos())
    }

    fn expire(&mut self, now: Now) {
        let is_due = |socket: &Socket| socket.deadline().is_some_and(|at| at <= now.monotonic);
        let due = self.sockets.iter().filter(|(_, it)| is_due(it));
        for id in due.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.drive(now, id, |socket, out| match socket.machine.deadline() {
                Some(_) => socket.machine.expire(now, out),
                None => out.close = Some(Close::Refused("no handshake".to_owned())),
            });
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
        now: Now,
        id: ConnectionId,
        protocol: Protocol,
        machine: Box<dyn Connection>,
        attempt: Option<OutgoingId>,
    ) {
        let timeout = self.setup.acceptors.handshake_timeout;
        let socket = Socket {
            link: id,
            protocol,
            machine,
            input: BytesMut::new(),
            attempt,
            is_reattachable: false,
            is_away: false,
            handshake_deadline: timeout.map(|it| now.monotonic.after(it)),
            delivered: None,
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

    fn end(&mut self, id: ConnectionId, closure: Closure, reason: String) {
        let Some(socket) = self.sockets.remove(&id) else {
            return;
        };
        self.actions.push_back(Action::Close(socket.link, closure));
        self.inputs.push_back(Input::Disconnected(id));
        let ended = socket.attempt.map(|it| Input::OutgoingEnded(it, reason));
        self.inputs.extend(ended);
    }

    fn read(&mut self, now: Now, id: ConnectionId) {
        let mut offence = None;
        self.drive(now, id, |socket, out| {
            if !socket.input.is_empty()
                && !socket.machine.paused()
                && let Err(why) = socket.machine.receive(now, &mut socket.input, out)
            {
                offence = Some(Action::Offence(socket.link, format!("{why:?}")));
                out.close = Some(Close::Refused("protocol violation".to_owned()));
            }
        });
        self.actions.extend(offence);
    }

    fn event(&mut self, now: Now, id: ConnectionId, mut event: Event) {
        let Some(socket) = self.sockets.get_mut(&id) else {
            return self.actions.push_back(Action::Client(id, event));
        };
        let planted = self.setup.planted.filter(|_| socket.attempt.is_some());
        if let (Event::Deliver(delivery), true) = (&event, self.setup.is_observed) {
            self.actions.push_back(Action::Deliver(
                socket.protocol,
                delivery.message.expiration,
            ));
        }
        if let Some(again) =
            planted::repeat_delivery(self.setup.planted, &event, &mut socket.delivered)
        {
            self.event(now, id, again);
        }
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
            socket
                .handshake_deadline
                .take_if(|_| out.login.is_some() || socket.machine.deadline().is_some());
            self.apply(now, id, out);
        }
    }

    fn apply(&mut self, now: Now, id: ConnectionId, mut out: Outbound) {
        let link = self.sockets.get(&id).map_or(id, |it| it.link);
        let mut writes = Vec::from_iter(std::iter::from_fn(|| out.bytes.pop()));
        if self.setup.is_observed && writes.len() > 1 {
            writes = vec![writes.concat().into()];
        }
        self.actions
            .extend(writes.into_iter().map(|it| Action::Bytes(link, it)));
        let wanted = self.names.update(id, out.succession);
        for command in &mut out.commands {
            planted::change_command(self.setup.planted, &self.node, command);
        }
        let confirmed = planted::confirm_early(self.setup.planted, &mut out.commands);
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
        match (out.close, wanted) {
            (Some(Close::Orderly), _) => self.end(id, Closure::Orderly, "closed".to_owned()),
            (Some(Close::Refused(reason)), _) => self.end(id, Closure::Failed, reason),
            (None, Some(name)) => self.reattach(now, id, &name),
            (None, None) => {}
        }
    }

    fn run_turns(&mut self, now: Now) {
        while let Some(input) = self.inputs.pop_front() {
            let (mut effects, mut turns) = (Effects::default(), 1);
            self.turn(now, input, &mut effects);
            while self.setup.is_observed && self.has_work_left(now) {
                turns += 1;
                assert!(turns < TURNS_MAX, "a background job makes no progress");
                self.turn(now, Input::Time, &mut effects);
            }
            self.dispatch(now, effects);
            self.actions
                .extend(self.node.take_answers().map(Action::Answer));
        }
    }

    /// Whether a small budget has left work for another turn.
    fn has_work_left(&self, now: Now) -> bool {
        self.setup.work_budget < BUDGET
            && self.node.is_running_jobs()
            && (self.node.engine().deadline(now)).is_some_and(|at| at <= now.monotonic)
    }

    fn turn(&mut self, now: Now, input: Input, effects: &mut Effects) {
        let work = |node: &Node| (node.activation().serves()).then(|| node.engine().work_done());
        // A dry run is one step, with its own limit on the queues that it examines.
        let is_dry_run = matches!(&input, Input::Query(it) if matches!(&it.query, Query::Invoke(_, name, _) if name == "explainRoute"));
        let before = work(&self.node).filter(|_| !is_dry_run);
        self.node.handle(now, input, effects);
        if let (Some(before), Some(after)) = (before, work(&self.node)) {
            turn_work::check(after - before, self.setup.work_budget);
            self.node.engine().state().check_fates();
            self.largest_turn = self.largest_turn.max(after - before);
        }
        // Simulated clients never have enough commands under way to be throttled.
        self.node.take_throttles().for_each(drop);
    }

    fn dispatch(&mut self, now: Now, effects: Effects) {
        let notices = effects.notices.into_iter().map(Action::Notice);
        let ha_events = effects.turnings.into_iter().map(Action::HaEvent);
        let peers = effects.peers.into_iter().map(Action::Peer);
        self.actions.extend(notices.chain(ha_events).chain(peers));
        self.actions
            .extend(effects.arbiter.into_iter().map(Action::Arbiter));
        self.actions
            .extend(effects.store.into_iter().map(Action::Store));
        if let Some(topology) = effects.topology.map(Arc::new) {
            let breach = topology::has_node_id(&topology).err();
            self.actions.extend(breach.map(Action::Breach));
            self.topology = Some(topology);
            for id in self.sockets.keys().copied().collect::<Vec<_>>() {
                self.pass_topology(now, id);
            }
        }
        for (id, event) in effects.events {
            self.event(now, id, event);
        }
        for command in &effects.doors {
            match command {
                HostCommand::Open | HostCommand::Listen(true) => self.is_port_open = true,
                HostCommand::Close | HostCommand::Listen(false) => self.is_port_open = false,
                HostCommand::Ajar => self.redirects = true,
                HostCommand::Withdraw => (self.has_withdrawn, self.redirects) = (true, false),
                _ => {}
            }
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
