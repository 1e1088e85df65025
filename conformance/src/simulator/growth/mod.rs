// SPDX-License-Identifier: Apache-2.0
//! Measures how the traffic and the memory of a cluster grow with its nodes, on single brokers with default settings.

mod deployment;
mod session;

use std::time::{Duration, Instant};

use bytes::Bytes;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::Command;
use hind_model::event::Event;
use hind_model::id::Ticket;
use hind_model::message::{Kind, Message};

use self::deployment::Plain;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::hosts::Hosts;
use crate::simulator::random::Random;
use crate::simulator::trace::Trace;

/// The queues of each node in [`traffic`] and [`memory`].
pub const QUEUES: usize = 100;
/// The size of a message's body in [`traffic`], in bytes.
pub const BODY: usize = 1_024;

const SECOND: u64 = 1_000 * MILLISECOND;

/// What the nodes of a cluster send to each other, in bytes of Core.
#[derive(Clone, Copy, Debug)]
pub struct Traffic {
    /// The TCP connections between all nodes.
    pub connections: usize,
    /// For the join of the last node, while each other one has [`QUEUES`] queues.
    pub join: u64,
    /// For each new queue.
    pub queue: u64,
    /// For a new consumer.
    pub consumer: u64,
    /// For each durable message of [`BODY`] bytes that is forwarded.
    pub message: u64,
    /// For each minute without clients' activity.
    pub idle_minute: u64,
}

/// The join of a node to a cluster with many queues.
#[derive(Clone, Copy, Debug)]
pub struct Join {
    /// The bytes between all nodes.
    pub bytes: u64,
    /// The most work of one turn of any node, in the units of [`hind_engine::work`].
    pub largest_turn: u64,
    /// The real time that one thread takes for all nodes.
    pub elapsed: Duration,
    /// The longest real time for one event, which is one turn or several.
    pub longest_event: Duration,
}

/// Measures the traffic in a cluster of this many nodes.
pub fn traffic(nodes: usize) -> Traffic {
    const MESSAGES: u64 = 200;
    const IDLE_MINUTES: u64 = 5;
    let (mut cluster, last) = (Cluster::without_last(nodes, QUEUES), nodes - 1);
    let join = cluster.bytes_for(|it| it.start(last));
    let queue = cluster.bytes_for(|it| it.create_queues(last, QUEUES)) / QUEUES as u64;
    cluster.assert_bindings(|_| (nodes - 1) * QUEUES);
    let name = queue_name(last, 0);
    let open = session::consumer(&name, MESSAGES as i64, Ticket(0));
    let consumer = cluster.bytes_for(|it| it.submit(last, vec![session::consume(open)]));
    let message = Message::new(name.into(), Kind::Bytes, Bytes::from(vec![0; BODY]));
    let send = |_| Command::Send(session::SESSION, session::send(message.clone(), Anycast));
    let messages = cluster.bytes_for(|it| it.submit(0, (0..MESSAGES).map(send).collect()));
    assert_eq!(cluster.deliveries, MESSAGES, "all messages are forwarded");
    let before = cluster.hosts.bytes_sent();
    cluster.run_for(IDLE_MINUTES * 60 * SECOND);
    Traffic {
        connections: cluster.hosts.open_links(),
        join,
        queue,
        consumer,
        message: messages / MESSAGES,
        idle_minute: (cluster.hosts.bytes_sent() - before) / IDLE_MINUTES,
    }
}

/// The heap memory of one node and its connections, in bytes, while each *other* node has `queues` queues. `freed` runs a
/// closure and returns how many bytes it has freed.
pub fn memory(nodes: usize, queues: usize, freed: impl FnOnce(Box<dyn FnOnce()>) -> u64) -> u64 {
    let (mut cluster, last) = (Cluster::without_last(nodes, queues), nodes - 1);
    cluster.bytes_for(|it| it.start(last));
    cluster.assert_bindings(|node| (nodes - 1 - usize::from(node != last)) * queues);
    let process = cluster.hosts.machines[last].process.take();
    // The simulated disk and the other nodes may share buffers with it.
    drop(cluster);
    freed(Box::new(|| drop(process)))
}

/// Measures the join of the last node, after the others have shared this many queues among them.
pub fn join(nodes: usize, queues: usize) -> Join {
    let (each, last) = (queues / (nodes - 1), nodes - 1);
    let mut cluster = Cluster::without_last(nodes, each);
    for process in cluster
        .hosts
        .machines
        .iter_mut()
        .flat_map(|it| &mut it.process)
    {
        process.largest_turn = 0;
    }
    cluster.longest_event = Duration::ZERO;
    let began = Instant::now();
    let bytes = cluster.bytes_for(|it| it.start(last));
    let elapsed = began.elapsed();
    cluster.assert_bindings(|node| (nodes - 1 - usize::from(node != last)) * each);
    let processes = cluster.hosts.machines.iter().flat_map(|it| &it.process);
    Join {
        bytes,
        largest_turn: processes.map(|it| it.largest_turn).max().unwrap_or(0),
        elapsed,
        longest_event: cluster.longest_event,
    }
}

fn queue_name(node: usize, number: usize) -> String {
    format!("orders.{node:02}.{number:05}")
}

/// A cluster without faults.
#[derive(Debug)]
struct Cluster {
    hosts: Hosts<Plain>,
    deliveries: u64,
    longest_event: Duration,
}

impl Cluster {
    /// All nodes but the last are running, each with this many queues.
    fn without_last(nodes: usize, queues: usize) -> Self {
        let mut cluster = Self {
            hosts: Hosts::new(Plain { nodes }, Random::new(0), Trace::quiet(), None),
            deliveries: 0,
            longest_event: Duration::ZERO,
        };
        cluster.bytes_for(|it| (0..nodes - 1).for_each(|node| it.start(node)));
        cluster.bytes_for(|it| (0..nodes - 1).for_each(|node| it.create_queues(node, queues)));
        cluster
    }

    fn start(&mut self, node: usize) {
        self.hosts.start_after(node, 0);
    }

    fn create_queues(&mut self, node: usize, count: usize) {
        let create = |number| {
            let name = queue_name(node, number);
            session::create_queue((&name, &name), Anycast, String::new(), Ticket(0))
        };
        self.submit(node, (0..count).map(create).collect());
    }

    fn submit(&mut self, node: usize, commands: Vec<Command>) {
        let id = session::open(&mut self.hosts, node).expect("the node is active");
        self.hosts.submit(id, commands);
    }

    /// The bytes that the nodes send from `cause` until they have been silent for longer than `retry-interval`. All of a
    /// measurement ends before the first ping.
    fn bytes_for(&mut self, cause: impl FnOnce(&mut Self)) -> u64 {
        let before = self.hosts.bytes_sent();
        cause(self);
        let mut seen = None;
        while seen != Some(self.hosts.bytes_sent()) {
            seen = Some(self.hosts.bytes_sent());
            self.run_for(SECOND);
        }
        self.hosts.bytes_sent() - before
    }

    fn run_for(&mut self, nanoseconds: u64) {
        let (limit, mut began) = (self.hosts.now + nanoseconds, Instant::now());
        while self.hosts.step(limit).expect("no fault is injected") {
            self.longest_event = self.longest_event.max(began.elapsed());
            for (_, event) in self.hosts.inbox.drain(..) {
                assert!(
                    !matches!(event, None | Some(Event::Refused(..))),
                    "{event:?}"
                );
                self.deliveries += u64::from(matches!(event, Some(Event::Deliver(_))));
            }
            self.hosts.log.clear();
            began = Instant::now();
        }
    }

    fn assert_bindings(&self, expected: impl Fn(usize) -> usize) {
        for node in 0..self.hosts.layout.nodes {
            let broker = self.hosts.node(node).expect("the node is active");
            let bindings = broker.engine().remote_queues().count();
            assert_eq!(bindings, expected(node), "remote bindings of node {node}");
        }
    }
}
