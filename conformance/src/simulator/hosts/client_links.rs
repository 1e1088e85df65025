// SPDX-License-Identifier: Apache-2.0
//! The TCP connections of clients whose bytes take time, arrive in pieces and can be lost. The clients read them as [`Observed`] events.

use bytes::Bytes;
use hind_model::id::ConnectionId;

use super::acceptors::Protocol;
use super::{Call, Closure, Deployment, HostEvent, Hosts, Observed};
use crate::simulator::clock::MILLISECOND;
use crate::simulator::network::{Direction, Link, LinkId};

/// A client's connection to a machine.
#[derive(Debug)]
pub(super) struct ClientLink {
    stream: Link,
    machine: usize,
    /// The client has learnt of its end.
    is_over: bool,
}

/// What reaches an end of a client's link.
#[derive(Debug)]
pub(super) enum LinkEvent {
    Accept(Protocol),
    Arrive(Direction, Bytes),
    Closed(Direction),
}

impl<D: Deployment> Hosts<D> {
    /// A client begins to connect to a machine.
    pub fn open_link(&mut self, machine: usize, protocol: Protocol) -> LinkId {
        let id = ConnectionId(2 * self.next_number());
        let mut stream = Link::new(self.now, &mut self.random);
        let arrival = stream.arrival(Direction::Up, self.now, &mut self.random);
        self.client_links.insert(
            id,
            ClientLink {
                stream,
                machine,
                is_over: false,
            },
        );
        self.at(arrival, HostEvent::Client(id, LinkEvent::Accept(protocol)));
        id
    }

    /// Sends bytes into a link; into a cut one they go nowhere.
    pub fn carry(&mut self, id: LinkId, way: Direction, bytes: Bytes) {
        if let Some(link) = self.client_links.get_mut(&id)
            && !link.stream.is_cut()
        {
            for (at, chunk) in link.stream.carry(way, bytes, self.now, &mut self.random) {
                self.at(at, HostEvent::Client(id, LinkEvent::Arrive(way, chunk)));
            }
        }
    }

    /// Breaks a link: what the broker has not read is lost. The client learns of it soon, and the broker only if it gets a reset.
    pub fn cut_link(&mut self, id: LinkId, is_reset: bool) {
        let link = self.client_links.get_mut(&id).expect("links stay");
        link.stream.cut();
        let machine = &mut self.machines[link.machine];
        if let Some(process) = &mut machine.process {
            process.forget_unread(id);
        }
        if let Some(calls) = &mut machine.suspended {
            calls.retain(|it| !matches!(it, Call::Accept(of, _) | Call::Bytes(of, _) if *of == id));
        }
        for (way, learns) in [(Direction::Down, !link.is_over), (Direction::Up, is_reset)] {
            if learns {
                let after = self.random.between(10_000, MILLISECOND);
                self.later(after, HostEvent::Client(id, LinkEvent::Closed(way)));
            }
        }
    }

    /// The process of a machine has ended.
    pub(super) fn cut_links_of(&mut self, at: usize) {
        let links = self.client_links.iter().filter(|(_, it)| it.machine == at);
        for id in Vec::from_iter(links.map(|(id, _)| *id)) {
            self.cut_link(id, false);
        }
    }

    /// The broker ends a link, behind what it has sent.
    pub(super) fn close_link(&mut self, at: usize, id: LinkId, closure: Closure) {
        if closure != Closure::Lost
            && let Some(ClientLink { stream, .. }) = self.client_links.get_mut(&id)
        {
            let is_orderly = closure == Closure::Orderly && !stream.is_cut();
            let arrival = stream.arrival(Direction::Down, self.now, &mut self.random);
            self.at(
                arrival,
                HostEvent::Client(id, LinkEvent::Closed(Direction::Down)),
            );
            self.observe(at, Observed::Closes(id, is_orderly));
        }
    }

    pub(super) fn link_event(&mut self, id: LinkId, event: LinkEvent) {
        let link = self.client_links.get_mut(&id).expect("links stay");
        link.is_over |= matches!(event, LinkEvent::Closed(Direction::Down));
        let (at, is_cut) = (link.machine, link.stream.is_cut());
        let (of, machine) = (self.incarnation(at), &self.machines[at]);
        match event {
            LinkEvent::Closed(Direction::Down) => {
                self.observe(at, Observed::Disconnected(id, is_cut))
            }
            LinkEvent::Closed(Direction::Up) if machine.process.is_none() => {
                self.observe(at, Observed::Noticed(id, None))
            }
            LinkEvent::Closed(Direction::Up) => self.call(of, Call::Lost(id)),
            _ if is_cut => {}
            LinkEvent::Arrive(Direction::Down, bytes) => {
                self.observe(at, Observed::Arrived(id, bytes))
            }
            LinkEvent::Arrive(Direction::Up, bytes) => self.call(of, Call::Bytes(id, bytes)),
            LinkEvent::Accept(protocol) => {
                // Only the AMQP clients can follow a redirect.
                let redirects = protocol == Protocol::Amqp
                    && machine.process.as_ref().is_some_and(|it| it.redirects);
                if machine.is_listening() && (machine.open_since.is_some() || redirects) {
                    return self.call(of, Call::Accept(id, protocol));
                }
                self.cut_link(id, false);
                self.observe(at, Observed::Refused(id));
            }
        }
    }
}
