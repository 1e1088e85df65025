// SPDX-License-Identifier: Apache-2.0
//! Several brokers, with the test in the role of their cluster bridges' connections.

use std::collections::BTreeSet;
use std::ops::{Index, IndexMut};
use std::sync::Arc;

use hind_engine::management::facts::ConnectionFacts;
use hind_ha::ClusteredSettings as Settings;
use hind_ha::effect::HostCommand;
use hind_ha::input::Input;
use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::event::{Delivery, Event};
use hind_model::ha::cluster::{ClusterConnection, ClusterUser, Peers};
use hind_model::ha::connector::Connector;
use hind_model::id::{ConnectionId, ConsumerId};
use hind_model::message::properties::{ROUTE_TO, Value};
use hind_model::message::{Message, Properties};
use hind_model::outgoing::{ClusterLink, Dial, Forward, Order, Report, Request, Task};
use hind_model::security::rights::PeerRole;
use hind_model::security::user::Identity;
use hind_model::topology::Member;

use crate::harness::broker::*;
use crate::harness::management::{Ask, request};

/// The connection of the client that every node has.
pub(crate) const CLIENT: u64 = 1;
const FIRST_PORT: u16 = 100;
/// The connection on which a node is told of the others.
const GREETER: u64 = 999;

pub(crate) fn connector(node: usize) -> Connector {
    Connector {
        name: format!("n{node}"),
        host: "node".to_owned(),
        port: FIRST_PORT + u16::try_from(node).expect("few"),
        parameters: Vec::new(),
    }
}

fn address(node: usize) -> Arc<str> {
    format!("node:{}", connector(node).port).into()
}

/// Adds the cluster connection of a node to its settings.
pub(crate) fn clustered(node: usize, mut settings: Settings) -> Settings {
    let mut connection = ClusterConnection::new("c".to_owned(), connector(node));
    connection.peers = Peers::Static {
        connectors: vec![connector(node + 1)],
        allow_direct_connections_only: false,
    };
    settings.address = Some(address(node));
    settings.cluster.connections = vec![connection];
    settings.cluster.user = Some(ClusterUser {
        name: "member".to_owned(),
        password: "secret".to_owned(),
    });
    settings
}

/// The first cluster connection.
pub(crate) fn connection_of(settings: &mut Settings) -> &mut ClusterConnection {
    &mut settings.cluster.connections[0]
}

pub(crate) fn set_for_all(settings: &mut Settings, overrides: AddressSettingsOverrides) {
    let matches = &mut settings.engine.address_settings;
    matches.insert("#", overrides).expect("a match");
}

pub(crate) fn durable_queue(address: &str, name: &str, routing: RoutingType) -> CreateQueue {
    CreateQueue {
        queue: name.into(),
        address: address.into(),
        routing: Some(routing),
        filter: String::new(),
        durable: true,
        temporary: false,
        auto_created: false,
        shared: false,
        options: QueueOptionsOverrides::default(),
    }
}

/// The sending end of a cluster bridge.
#[derive(Clone)]
pub(crate) struct Outgoing {
    pub(crate) dial: Dial,
    pub(crate) connection: u64,
}

impl Outgoing {
    fn task(&self) -> (&Forward, &ClusterLink) {
        match &self.dial.task {
            Task::Forward(forward) => (forward, forward.cluster.as_ref().expect("no Core bridge")),
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn queue(&self) -> Arc<str> {
        self.task().0.queue.clone()
    }

    /// The filter of its queue for notifications, as Artemis writes it but for the excluded addresses.
    fn filter(&self) -> String {
        let ClusterLink {
            address, max_hops, ..
        } = self.task().1;
        format!("_AMQ_Distance < {max_hops} AND _AMQ_Address LIKE '{address}%'")
    }

    pub(crate) fn report(&self, broker: &mut Broker, report: Report) {
        let command = Command::Outgoing(self.dial.id, Box::new(report));
        broker.ask(self.connection, command);
    }

    pub(crate) fn notify(&self, broker: &mut Broker, properties: Properties) {
        self.report(broker, Report::Notification(properties));
    }

    pub(crate) fn cut(&self, broker: &mut Broker) {
        broker.input(Input::Disconnected(ConnectionId(self.connection)));
        broker.input(Input::OutgoingEnded(self.dial.id, "cut".to_owned()));
    }
}

impl Broker {
    pub(crate) fn cluster_node_id(&self) -> Arc<str> {
        let topology = self.node.engine().topology();
        topology.expect("it serves").node_id.clone()
    }

    /// Announces another node.
    pub(crate) fn meet_node(&mut self, node: usize, node_id: Arc<str>) {
        let member = Member {
            node_id,
            event: 1,
            active: Some(address(node)),
            ..Member::default()
        };
        self.input(Input::Connected(ConnectionId(GREETER)));
        self.ask(GREETER, Command::Meet(member));
        self.input(Input::Disconnected(ConnectionId(GREETER)));
        self.input(Input::Time);
    }

    /// Accepts the next attempt of a cluster bridge to reach a node, as this connection.
    pub(crate) fn accept_dial(&mut self, node: usize, connection: u64) -> Option<Outgoing> {
        self.accept_dial_as(node, connection, true)
    }

    /// The same, for a node that runs Hind or Artemis.
    pub(crate) fn accept_dial_as(
        &mut self,
        node: usize,
        connection: u64,
        is_hind: bool,
    ) -> Option<Outgoing> {
        let place = self.host_commands.iter().position(|command| {
            matches!(command, HostCommand::Outgoing(Request::Dial(dial))
                if dial.address == address(node) && matches!(dial.task, Task::Forward(_)))
        })?;
        let HostCommand::Outgoing(Request::Dial(dial)) = self.host_commands.remove(place) else {
            return None;
        };
        let link = Outgoing {
            dial: *dial,
            connection,
        };
        let facts = ConnectionFacts {
            protocol: ConnectionFacts::OUTGOING,
            ..ConnectionFacts::default()
        };
        self.input(Input::Connected(ConnectionId(connection)));
        self.input(Input::Introduced(ConnectionId(connection), facts.into()));
        link.report(self, Report::Opened);
        let node_id = Some(link.task().1.target.clone());
        link.report(self, Report::Established { node_id, is_hind });
        self.open_member_session(connection);
        Some(link)
    }

    fn open_member_session(&mut self, connection: u64) {
        let identity = Identity {
            is_member: true,
            ..Identity::default()
        };
        let open = SessionCommand::Open {
            identity,
            client_id: None,
        };
        self.ask(connection, Command::Session(SESSION, open));
    }

    /// Connects as a member, and consumes from a queue.
    pub(crate) fn follow_queue(&mut self, connection: u64, queue: &str) {
        self.input(Input::Connected(ConnectionId(connection)));
        self.open_member_session(connection);
        self.consume_with(connection, 1, queue, None, |open| {
            open.subscription = Subscription::Existing;
        });
    }

    /// Connects as a member, and subscribes to the bindings and consumers.
    pub(crate) fn follow_bindings(&mut self, connection: u64, filter: &str) {
        self.input(Input::Connected(ConnectionId(connection)));
        self.open_member_session(connection);
        self.ask(connection, Command::Peer(SESSION, PeerRole::Cluster));
        let name = format!("notif.{connection}");
        let queue = CreateQueue {
            filter: filter.to_owned(),
            durable: false,
            temporary: true,
            ..durable_queue("activemq.notifications", &name, RoutingType::Multicast)
        };
        self.add_queue(connection, queue);
        self.consume_with(connection, 1, &name, None, |open| {
            open.subscription = Subscription::Existing;
            open.settling = Settling::BySending;
        });
        let parameters = format!(r#"["{name}",""]"#);
        let mut list = request(
            "broker",
            &Ask::Operation("sendQueueInfoToQueue", &parameters),
        );
        list.properties = list.properties.without(&["JMSReplyTo"]).finish();
        self.send(connection, list, None);
    }

    pub(crate) fn add_queue(&mut self, client: u64, queue: CreateQueue) {
        let (create, ticket) = (ResourceCommand::CreateQueue(queue.into()), self.ticket());
        self.ask(client, Command::Resource(SESSION, create, ticket));
    }

    pub(crate) fn drop_queue(&mut self, name: &str) {
        let queue = name.into();
        let (delete, ticket) = (ResourceCommand::DeleteQueue { queue }, self.ticket());
        self.ask(CLIENT, Command::Resource(SESSION, delete, ticket));
    }

    pub(crate) fn close_own_consumer(&mut self, consumer: u64) {
        let close = ConsumerCommand::Close(None);
        self.ask(CLIENT, Command::Consumer(ConsumerId(consumer), close));
    }

    /// Takes the events of a connection, and returns the deliveries among them.
    pub(crate) fn deliveries_to(&mut self, connection: u64) -> Vec<Delivery> {
        let events = self.events.extract_if(.., |(to, _)| to.0 == connection);
        let deliveries = events.filter_map(|(_, event)| match event {
            Event::Deliver(delivery) => Some(delivery),
            Event::Refused(_, refusal) if connection != CLIENT => panic!("{refusal}"),
            _ => None,
        });
        deliveries.collect()
    }

    /// The bodies of the messages that a queue has in memory, joined by spaces.
    pub(crate) fn held_on(&self, queue: &str) -> String {
        let queue = self.node.engine().state().queues.named(queue);
        let entries = queue.into_iter().flat_map(|queue| queue.entries());
        let bodies = entries.map(|(_, it)| it.message.body.inline().expect("short"));
        Vec::from_iter(bodies.map(|it| String::from_utf8_lossy(it))).join(" ")
    }
}

/// An open cluster bridge. Its connection has the same number on both nodes.
struct Link {
    from: usize,
    to: usize,
    outgoing: Outgoing,
}

/// A cluster. Nothing passes between its nodes except in [`Nodes::exchange`].
pub(crate) struct Nodes {
    brokers: Vec<Broker>,
    links: Vec<Link>,
    /// The nodes that no link reaches or leaves.
    isolated: BTreeSet<usize>,
    /// The node whose incoming links stay open, and carry nothing.
    stalled: Option<usize>,
    connections: u64,
}

impl Index<usize> for Nodes {
    type Output = Broker;

    fn index(&self, node: usize) -> &Broker {
        &self.brokers[node]
    }
}

impl IndexMut<usize> for Nodes {
    fn index_mut(&mut self, node: usize) -> &mut Broker {
        &mut self.brokers[node]
    }
}

impl Nodes {
    pub(crate) fn start(count: usize) -> Self {
        Self::with(count, |_, _| {})
    }

    /// Connected nodes, each with its settings changed.
    pub(crate) fn with(count: usize, change: impl Fn(usize, &mut Settings)) -> Self {
        let start = |node| {
            let mut settings = clustered(node, Settings::default());
            settings.journal.file_size = 256 << 10;
            change(node, &mut settings);
            Broker::come_up(settings)
        };
        let mut nodes = Self {
            brokers: (0..count).map(start).collect(),
            links: Vec::new(),
            isolated: BTreeSet::new(),
            stalled: None,
            connections: GREETER,
        };
        for node in 0..count {
            nodes[node].connect(CLIENT, "a");
            nodes.introduce_others(node);
        }
        nodes.exchange();
        nodes
    }

    fn introduce_others(&mut self, node: usize) {
        for other in (0..self.brokers.len()).filter(|it| *it != node) {
            let node_id = self[other].cluster_node_id();
            self[node].meet_node(other, node_id);
        }
    }

    /// The name of the store-and-forward queue for a node.
    pub(crate) fn queue_for(&self, node: usize) -> String {
        format!("$.artemis.internal.sf.c.{}", self[node].cluster_node_id())
    }

    /// Sends a message for each word from a node's client, and lets them travel.
    pub(crate) fn send(&mut self, node: usize, address: &str, routing: RoutingType, bodies: &str) {
        self.exchange();
        for body in bodies.split(' ') {
            let ticket = self[node].send(CLIENT, message(address, body), Some(routing));
            let is_done = |(_, it): &(_, Event)| matches!(it, Event::Done(of) if *of == ticket);
            assert!(
                self[node].events.iter().any(is_done),
                "{:?}",
                self[node].told(CLIENT)
            );
        }
        self.exchange();
    }

    /// What each node holds on the queue of this name.
    pub(crate) fn held_on(&self, queue: &str) -> Vec<String> {
        self.brokers.iter().map(|it| it.held_on(queue)).collect()
    }

    /// Cuts all links of a node until [`Nodes::rejoin`].
    pub(crate) fn isolate(&mut self, node: usize) {
        self.isolated.insert(node);
        let cut = self
            .links
            .extract_if(.., |it| it.from == node || it.to == node);
        for link in cut {
            link.outgoing.cut(&mut self.brokers[link.from]);
            let connection = ConnectionId(link.outgoing.connection);
            self.brokers[link.to].input(Input::Disconnected(connection));
        }
    }

    /// Makes a node take nothing from its links, as a full one does.
    pub(crate) fn stall(&mut self, node: Option<usize>) {
        self.stalled = node;
    }

    /// Kills a node and starts it again. It stays isolated, and has heard of no other node.
    pub(crate) fn restart(&mut self, node: usize) {
        self.isolate(node);
        self[node].crash_and_come_up();
        self[node].connect(CLIENT, "a");
    }

    pub(crate) fn rejoin(&mut self, node: usize) {
        self.isolated.remove(&node);
        self.introduce_others(node);
        self.pass(3_000);
    }

    /// Tells the other nodes that this one stops in order, and isolates it.
    pub(crate) fn stop(&mut self, node: usize) {
        for link in self.links.iter().filter(|it| it.to == node) {
            let leaving = Report::Leaving {
                scale_down_to: None,
            };
            link.outgoing.report(&mut self.brokers[link.from], leaving);
        }
        self.isolate(node);
    }

    pub(crate) fn pass(&mut self, millis: u64) {
        self.brokers.iter_mut().for_each(|it| it.pass(millis));
        self.exchange();
    }

    /// Opens the links that are asked for, and carries notifications and messages until there are none.
    pub(crate) fn exchange(&mut self) {
        for _ in 0..10_000 {
            self.open_links();
            let mut carried = 0;
            for link in self.links.iter().filter(|it| Some(it.to) != self.stalled) {
                let ends = self.brokers.get_disjoint_mut([link.from, link.to]);
                let [from, to] = ends.expect("two nodes");
                carried += carry(&link.outgoing, from, to);
            }
            for broker in self.brokers.iter_mut().filter(|it| it.is_busy()) {
                broker.input(Input::Time);
                carried += 1;
            }
            if carried == 0 {
                return;
            }
        }
        panic!("the traffic does not end");
    }

    fn open_links(&mut self) {
        let reachable = (0..self.brokers.len()).filter(|it| !self.isolated.contains(it));
        let reachable = Vec::from_iter(reachable);
        for &from in &reachable {
            for &to in &reachable {
                while let Some(outgoing) = self.brokers[from].accept_dial(to, self.connections + 1)
                {
                    self.connections += 1;
                    let (connection, queue) = (outgoing.connection, outgoing.queue());
                    self[to].follow_bindings(connection, &outgoing.filter());
                    self[from].consume_with(connection, 1, &queue, None, |open| {
                        open.subscription = Subscription::Existing;
                    });
                    self.links.push(Link { from, to, outgoing });
                }
            }
        }
    }
}

/// Carries what waits on one link, and returns how many notifications and messages that were.
fn carry(link: &Outgoing, from: &mut Broker, to: &mut Broker) -> usize {
    let is_order = |(of, it): &mut (ConnectionId, Event)| {
        of.0 == link.connection && matches!(it, Event::Outgoing(_))
    };
    let orders = Vec::from_iter(from.events.extract_if(.., is_order));
    let notifications = to.deliveries_to(link.connection);
    let deliveries = from.deliveries_to(link.connection);
    let count = orders.len() + notifications.len() + deliveries.len();
    for (_, event) in orders {
        if let Event::Outgoing(order) = event
            && let Order::Send(message) = *order
        {
            to.send(link.connection, Message::clone(&message), None);
        }
    }
    for notification in notifications {
        link.notify(from, notification.message.properties.clone());
    }
    let name = format!("{ROUTE_TO}{}", link.queue());
    for delivery in deliveries {
        let stored = &delivery.message;
        let ids = stored.properties.get(&name);
        let is_of_mqtt = ["_HIND_RetainedAt", "_HIND_Session"]
            .iter()
            .any(|it| stored.properties.get(it).is_some());
        assert!(is_of_mqtt || matches!(ids, Some(Value::Bytes(ids)) if !ids.is_empty()));
        let mut properties = stored.properties.without(&[&name]);
        if let Some(ids) = ids {
            properties.push(ROUTE_TO, ids);
        }
        let sent = Message {
            properties: properties.finish(),
            ..Message::clone(stored)
        };
        to.send(link.connection, sent, None);
        from.settle(link.connection, 1, delivery.delivery.0, Outcome::Accepted);
    }
    count
}
