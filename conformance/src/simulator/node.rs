// SPDX-License-Identifier: Apache-2.0
//! A simulated broker process: a `Node`, the protocol machines of its connections, and the actions that they request.
//!
//! The process has no effect by itself. It queues the requests of the node and the machines as [`HostAction`]s, and the world
//! executes them one by one, so a crash can fall between any two.

mod reattach;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hind_engine::notice::Notice;
use hind_engine::storage::request::{Completion, Request};
use hind_ha::arbiter::Asked;
use hind_ha::effect::{Effects, HostCommand};
use hind_ha::input::{DiskUsage, Input, Operation};
use hind_ha::pair::{HaEvent, PairOptions, PairSettings};
use hind_ha::peer::PeerRequest;
use hind_ha::{Node, Seed, Settings};
use hind_model::command::Command;
use hind_model::event::{Delivery, Event};
use hind_model::id::ConnectionId;
use hind_model::protocol::{Close, Connection, Login, Outbound};
use hind_model::security::user::Identity;
use hind_model::time::{Instant, Now};
use hind_model::topology::Topology;

use super::check::turn_work;
use super::check::{self, Violation};
use super::depth::limits::Limits;
use super::network::LinkId;
use super::planted::Planted;
use super::settings;
use crate::simulator::node::reattach::Names;

/// An action that a process requests from its host.
#[derive(Debug)]
pub enum HostAction {
    /// Submits a disk request.
    Disk(Request),
    /// Sends bytes.
    Bytes(LinkId, Bytes),
    /// Passes a message to an AMQP connection, where it may wait for the session window as other protocols' wait in a
    /// socket.
    Deliver,
    /// Reports a violation that no client could prove.
    Breach(Violation),
    /// Ends a link after what was sent; in order (`true`) or because of a fault.
    Close(LinkId, bool),
    /// Opens the acceptors.
    Open,
    /// Ends; with success (`true`) or failure.
    Exit(bool),
    /// Restarts the process once the disk has finished its requests.
    Again,
    /// Logs an engine notice.
    Notice(Notice),
    /// Makes a request concerning the peer.
    Peer(PeerRequest),
    /// Sends a request to the arbiter.
    Arbiter(Asked),
    /// Logs an HA event.
    HaEvent(HaEvent),
}

/// The protocol of a client connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Protocol {
    /// STOMP, of any version.
    Stomp,
    /// MQTT, of any version.
    Mqtt,
    /// The Core protocol.
    Core,
    /// AMQP 1.0.
    Amqp,
}

/// One connection of the process.
#[derive(Debug)]
struct Socket {
    link: LinkId,
    protocol: Protocol,
    machine: Box<dyn Connection>,
    input: BytesMut,
    /// When the `handshake-timeout` ends; `None` once the handshake is complete.
    handshake_deadline: Option<Instant>,
    /// The link has ended, and the machine waits for a reattach.
    is_away: bool,
    /// The last delivery, for [`Planted::DeliversAfterHandOver`].
    delivered: Option<Delivery>,
}

impl Socket {
    /// The machine's own deadline, which it has from CONNECT on, or else that of the handshake.
    fn deadline(&self) -> Option<Instant> {
        self.machine.deadline().or(self.handshake_deadline)
    }
}

/// So many turns for one input mean that a deadline stays due.
const TURNS_MAX: u32 = 50_000;
/// The time that a client has for its handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(1);
/// The handshake timeout of a pair: a broker that has just lost its replica cannot answer until it is sure of the loss.
const HANDSHAKE_TIMEOUT_OF_PAIR: Duration = Duration::from_secs(10);

/// One incarnation of a broker process.
#[derive(Debug)]
pub struct Process {
    node: Node,
    work_budget: u64,
    sockets: BTreeMap<ConnectionId, Socket>,
    stomp: Arc<hind_stomp::Options>,
    mqtt: Arc<hind_mqtt::Options>,
    core: Arc<hind_core::Options>,
    amqp: Arc<hind_amqp::Options>,
    effects: Effects,
    commands: VecDeque<(ConnectionId, Vec<Command>)>,
    /// The actions that it has requested, oldest first.
    pub actions: VecDeque<HostAction>,
    /// The bug planted in its host, if any.
    pub planted: Option<Planted>,
    names: Names,
    events_first: bool,
    handshake_timeout: Duration,
    /// The topology that the node has published last.
    topology: Option<Arc<Topology>>,
    /// It is not active, but accepts connections to redirect them.
    pub redirects: bool,
    /// Whether its port is open, if that has `whilePassive=closed`.
    closable_port: Option<bool>,
}

impl Process {
    /// A process that has not started. `events_first`: it answers clients before it asks the disk, within a turn.
    pub fn new(
        seed: u128,
        events_first: bool,
        limits: Option<&Limits>,
        pair: Option<(PairSettings, PairOptions)>,
    ) -> Self {
        Self::with_settings(seed, events_first, settings::node(limits), pair)
    }

    /// The same with any settings.
    pub fn with_settings(
        seed: u128,
        events_first: bool,
        settings: Settings,
        pair: Option<(PairSettings, PairOptions)>,
    ) -> Self {
        let handshake_timeout = match pair {
            Some(_) => HANDSHAKE_TIMEOUT_OF_PAIR,
            None => HANDSHAKE_TIMEOUT,
        };
        let (pair, options) = pair.unzip();
        let options = options.unwrap_or_default();
        let settings = Settings { pair, ..settings };
        let work_budget = turn_work::budget(seed);
        Self {
            node: Node::new(settings, Seed(seed))
                .with_work_budget(work_budget)
                .with_pair_options(options),
            work_budget,
            sockets: BTreeMap::new(),
            stomp: Arc::new(settings::stomp()),
            mqtt: Arc::new(hind_mqtt::Options::default()),
            core: Arc::new(hind_core::Options::default()),
            amqp: Arc::new(settings::amqp()),
            effects: Effects::default(),
            commands: VecDeque::new(),
            actions: VecDeque::new(),
            planted: None,
            names: Names::default(),
            events_first,
            handshake_timeout,
            topology: None,
            redirects: false,
            closable_port: options.closes_port.then_some(false),
        }
    }

    /// The node, to look at.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Whether its port accepts connections, of clients and of peers.
    pub fn is_listening(&self) -> bool {
        self.closable_port.unwrap_or(true)
    }

    fn listen(&mut self, is_open: bool) {
        self.closable_port = self.closable_port.map(|_| is_open);
    }

    /// The topology that the node has published last.
    pub fn topology(&self) -> Option<&Arc<Topology>> {
        self.topology.as_ref()
    }

    /// The number of open connections.
    pub fn connections(&self) -> usize {
        self.sockets.len()
    }

    /// Passes an input to the node and processes all that follows from it.
    pub fn input(&mut self, now: Now, input: Input) {
        self.run_turns(now, input);
        self.settle(now);
    }

    /// Runs a turn. With a small budget, those for the work that it has left follow at once: the reference model expects a
    /// command to take effect when it arrives.
    fn run_turns(&mut self, now: Now, input: Input) {
        let (now, mut next) = (self.node_time(now), Some(input));
        let mut turns = 0;
        while let Some(input) = next {
            turns += 1;
            assert!(turns < TURNS_MAX, "a background job makes no progress");
            let before = (self.node.activation().serves()).then(|| self.node.engine().work_done());
            self.node.handle(now, input, &mut self.effects);
            if let Some(before) = before.filter(|_| self.node.activation().serves()) {
                turn_work::check(self.node.engine().work_done() - before, self.work_budget);
                self.node.engine().state().check_fates();
            }
            // Simulated clients never have enough commands under way to be throttled.
            self.node.take_throttles().for_each(drop);
            let is_small = self.work_budget < hind_engine::work::BUDGET;
            let goes_on = is_small && self.node.is_running_jobs();
            let deadline = goes_on.then(|| self.node.engine().deadline(now)).flatten();
            next = deadline
                .filter(|at| *at <= now.monotonic)
                .map(|_| Input::Time);
        }
    }

    /// The time that the node sees, which a planted bug may shift.
    fn node_time(&self, mut now: Now) -> Now {
        if self.planted == Some(Planted::ExpiresLate) {
            now.wall -= 20;
        }
        now
    }

    /// The process has come up.
    pub fn start(&mut self, now: Now) {
        self.input(now, Input::Start);
    }

    /// The disk has answered.
    pub fn disk(&mut self, now: Now, completion: Completion) {
        self.input(now, Input::Disk(completion));
    }

    /// An operator wants it to stop in order.
    pub fn stop(&mut self, now: Now) {
        self.input(now, Input::Operator(Operation::Stop));
    }

    /// How full the disk is.
    pub fn usage(&mut self, now: Now, usage: DiskUsage) {
        self.input(now, Input::DiskUsage(usage));
    }

    /// A client's link has come up.
    pub fn accept(&mut self, now: Now, id: ConnectionId, link: LinkId, protocol: Protocol) {
        let machine: Box<dyn Connection> = match protocol {
            Protocol::Stomp => Box::new(hind_stomp::Connection::new(self.stomp.clone(), id)),
            Protocol::Mqtt => Box::new(hind_mqtt::Connection::new(self.mqtt.clone(), id, id.0)),
            Protocol::Core => {
                let node = Arc::from("simulated");
                Box::new(hind_core::Connection::new(self.core.clone(), node, now))
            }
            Protocol::Amqp => {
                let node = Arc::from("simulated");
                Box::new(hind_amqp::Connection::new(self.amqp.clone(), node, id.0))
            }
        };
        let input = BytesMut::new();
        let handshake_deadline = Some(now.monotonic.after(self.handshake_timeout));
        let socket = Socket {
            link,
            protocol,
            machine,
            input,
            handshake_deadline,
            is_away: false,
            delivered: None,
        };
        self.sockets.insert(id, socket);
        if let Some(topology) = self.topology.clone().filter(|_| protocol == Protocol::Amqp) {
            self.event(now, id, Event::Topology(topology));
        }
        self.input(now, Input::Connected(id));
    }

    /// Bytes of a client have arrived.
    pub fn bytes(&mut self, now: Now, link: ConnectionId, bytes: &[u8]) {
        if let Some(id) = self.machine_of(link)
            && let Some(socket) = self.sockets.get_mut(&id)
        {
            socket.input.extend_from_slice(bytes);
            self.read(now, id);
            self.settle(now);
        }
    }

    /// Discards the unread input of a broken link, as if it had not arrived. Otherwise old frames could overtake those
    /// that the client sends after reconnecting.
    pub fn forget_unread(&mut self, link: LinkId) {
        let mut sockets = self.sockets.values_mut();
        if let Some(socket) = sockets.find(|socket| socket.link == link) {
            socket.input.clear();
        }
    }

    fn leave(&mut self, now: Now, id: ConnectionId) {
        if self.sockets.remove(&id).is_some() {
            self.input(now, Input::Disconnected(id));
        }
    }

    /// When [`Process::expire`] must be called at the latest, in nanoseconds of virtual time.
    pub fn deadline(&self, now: Now) -> Option<u64> {
        let sockets = self.sockets.values().filter_map(Socket::deadline);
        let earliest = sockets.chain(self.node.deadline(self.node_time(now))).min();
        earliest.map(|at| at.as_nanos())
    }

    /// Deadlines may have passed.
    pub fn expire(&mut self, now: Now) {
        let due: Vec<ConnectionId> = self
            .sockets
            .iter()
            .filter(|(_, socket)| socket.deadline().is_some_and(|at| at <= now.monotonic))
            .map(|(id, _)| *id)
            .collect();
        for id in due {
            let mut out = Outbound::default();
            let Some(socket) = self.sockets.get_mut(&id) else {
                continue;
            };
            let silent = socket.machine.deadline().is_none();
            if !silent {
                socket.machine.expire(now, &mut out);
            }
            self.handle_output(now, id, out, silent);
        }
        self.input(now, Input::Time);
    }

    fn read(&mut self, now: Now, id: ConnectionId) {
        let Some(socket) = self.sockets.get_mut(&id) else {
            return;
        };
        if socket.machine.paused() {
            return;
        }
        let mut out = Outbound::default();
        let violation = socket
            .machine
            .receive(now, &mut socket.input, &mut out)
            .is_err();
        if socket.machine.deadline().is_some() {
            socket.handshake_deadline = None;
        }
        self.handle_output(now, id, out, violation);
    }

    fn event(&mut self, now: Now, id: ConnectionId, event: Event) {
        let mut out = Outbound::default();
        let Some(socket) = self.sockets.get_mut(&id) else {
            return;
        };
        if let Event::Deliver(delivery) = &event {
            let breach =
                super::depth::check::time::on_dispatch(socket.protocol, delivery, now).err();
            self.actions.extend(breach.map(HostAction::Breach));
            if socket.protocol == Protocol::Amqp {
                self.actions.push_back(HostAction::Deliver);
            }
            if self.planted == Some(Planted::DeliversAfterHandOver) {
                socket.delivered = Some(delivery.clone());
            }
        }
        socket.machine.event(now, event, &mut out);
        if socket.machine.deadline().is_some() {
            socket.handshake_deadline = None;
        }
        let unread = !socket.input.is_empty();
        self.handle_output(now, id, out, false);
        if unread {
            self.read(now, id);
        }
    }

    /// Executes a machine's output: bytes, commands, a login and a close.
    fn handle_output(&mut self, now: Now, id: ConnectionId, mut out: Outbound, violation: bool) {
        let Some(link) = self.sockets.get(&id).map(|socket| socket.link) else {
            return;
        };
        let mut bytes = BytesMut::new();
        while let Some(segment) = out.bytes.pop() {
            bytes.extend_from_slice(&segment);
        }
        if !bytes.is_empty() {
            self.actions
                .push_back(HostAction::Bytes(link, bytes.freeze()));
        }
        if !out.commands.is_empty() {
            self.commands.push_back((id, out.commands));
        }
        let wanted = self.names.update(id, std::mem::take(&mut out.succession));
        if let Some(Login { ticket, .. }) = out.login {
            self.event(now, id, Event::LoggedIn(ticket, identity()));
        }
        if out.close.is_some() || violation {
            let orderly = !violation && out.close == Some(Close::Orderly);
            self.sockets.remove(&id);
            self.actions.push_back(HostAction::Close(link, orderly));
            self.commands.push_back((id, Vec::new()));
        } else if let Some(name) = wanted {
            self.reattach(now, id, &name);
        }
    }

    /// Dispatches effects and the commands that they cause, until there are no more.
    fn settle(&mut self, now: Now) {
        loop {
            self.dispatch_effects(now);
            let Some((id, commands)) = self.commands.pop_front() else {
                break;
            };
            let input = if commands.is_empty() {
                Input::Disconnected(id)
            } else {
                Input::Client(id, commands)
            };
            self.run_turns(now, input);
        }
    }

    fn dispatch_effects(&mut self, now: Now) {
        let effects = std::mem::take(&mut self.effects);
        let mut disk = Some(effects.disk);
        self.actions
            .extend(effects.notices.into_iter().map(HostAction::Notice));
        if !self.events_first {
            self.actions
                .extend(disk.take().into_iter().flatten().map(HostAction::Disk));
        }
        self.actions
            .extend(effects.turnings.into_iter().map(HostAction::HaEvent));
        self.actions
            .extend(effects.peers.into_iter().map(HostAction::Peer));
        let asked = effects.arbiter.into_iter();
        self.actions.extend(asked.map(HostAction::Arbiter));
        if let Some(topology) = effects.topology {
            self.announce(now, topology);
        }
        for (id, event) in effects.events {
            if matches!(event, Event::Stopping)
                && let Some(again) = self.sockets.get_mut(&id).and_then(|it| it.delivered.take())
            {
                self.event(now, id, Event::Deliver(again));
            }
            self.event(now, id, event);
        }
        self.actions
            .extend(disk.into_iter().flatten().map(HostAction::Disk));
        for command in effects.doors {
            match command {
                HostCommand::Open => {
                    self.listen(true);
                    self.actions.push_back(HostAction::Open);
                }
                HostCommand::Listen(is_open) => self.listen(is_open),
                HostCommand::Close => self.listen(false),
                HostCommand::Exit(success) => self.actions.push_back(HostAction::Exit(success)),
                HostCommand::Again => self.actions.push_back(HostAction::Again),
                HostCommand::Ajar => self.redirects = true,
                HostCommand::Start(_)
                | HostCommand::Stop(_)
                | HostCommand::Discover(_)
                | HostCommand::Lock(..)
                | HostCommand::Outgoing(_)
                | HostCommand::Manage(..) => {}
            }
        }
    }

    /// Sends the topology to the AMQP connections, whose clients may be redirected. The other workloads do not read it.
    fn announce(&mut self, now: Now, topology: Topology) {
        let breach = check::topology::has_node_id(&topology).err();
        self.actions.extend(breach.map(HostAction::Breach));
        let topology = Arc::new(topology);
        let sockets = self.sockets.iter();
        let of_amqp = sockets.filter(|(_, socket)| socket.protocol == Protocol::Amqp);
        let of_amqp: Vec<ConnectionId> = of_amqp.map(|(id, _)| *id).collect();
        for id in of_amqp {
            self.event(now, id, Event::Topology(Arc::clone(&topology)));
        }
        self.topology = Some(topology);
    }
}

/// The identity of every simulated client.
pub(super) fn identity() -> Identity {
    Identity {
        user: Arc::from("client"),
        roles: Arc::new([settings::ROLE.to_owned()].into()),
        is_member: false,
        seat: None,
    }
}
