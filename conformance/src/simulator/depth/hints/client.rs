// SPDX-License-Identifier: Apache-2.0
//! The addresses that a client knows, and the order in which it tries them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hind_model::event::Event;
use hind_model::time::Now;
use hind_model::topology::{Member, Topology};

use super::connection::Connection;
use super::{Hint, Protocol};
use crate::simulator::check::Violation;

/// After so many refusals in a row, a passive broker takes an OpenWire client for one that keeps coming back.
const KEEPS_COMING_BACK: usize = 3;

/// A broker whose port is open, as its acceptor presents it.
#[derive(Debug)]
pub struct Broker {
    /// Identifies its process.
    pub incarnation: u64,
    /// The topology for a new connection. With `is_here`, the broker accepts clients.
    pub topology: Arc<Topology>,
}

/// A client that reconnects for ever.
#[derive(Debug)]
pub struct Client {
    /// Its protocol.
    pub protocol: Protocol,
    url: Vec<Arc<str>>,
    /// The latest update about each node, by its id.
    nodes: BTreeMap<Arc<str>, Member>,
    servers: BTreeSet<Arc<str>>,
    redirect: Option<Arc<str>>,
    /// The address in its list that it tried last.
    tried: Option<Arc<str>>,
    /// Attempts since it was last connected.
    attempts: usize,
    /// The incarnation that has accepted it, and the connection.
    connection: Option<(u64, Connection)>,
}

impl Client {
    /// A client that knows only the addresses of its URL.
    pub fn new(protocol: Protocol, url: Vec<Arc<str>>) -> Self {
        Self {
            protocol,
            url,
            nodes: BTreeMap::new(),
            servers: BTreeSet::new(),
            redirect: None,
            tried: None,
            attempts: 0,
            connection: None,
        }
    }

    /// The incarnation of the broker to which it is connected.
    pub fn connected_to(&self) -> Option<u64> {
        self.connection.as_ref().map(|(to, _)| *to)
    }

    /// The addresses of its URL, and those that it has learnt.
    pub fn addresses(&self) -> BTreeSet<&Arc<str>> {
        let nodes = self.nodes.values();
        let nodes = nodes.flat_map(|node| node.active.iter().chain(&node.backup));
        self.url.iter().chain(&self.servers).chain(nodes).collect()
    }

    /// Whether its URL has this address.
    pub fn was_given(&self, address: &Arc<str>) -> bool {
        self.url.contains(address)
    }

    /// Whether a broker has named the address of its next attempt.
    pub fn is_redirected(&self) -> bool {
        self.redirect.is_some()
    }

    /// Begins an attempt: takes the target of a redirect, or else the next address in turn.
    pub fn next_address(&mut self) -> Arc<str> {
        self.attempts += 1;
        if let Some(target) = self.redirect.take() {
            return target;
        }
        let addresses = self.addresses();
        let next = addresses.iter().find(|it| Some(**it) > self.tried.as_ref());
        let next = next.or(addresses.first()).expect("a URL has an address");
        let next = Arc::clone(next);
        self.tried = Some(Arc::clone(&next));
        next
    }

    /// Connects to a broker, which accepts or refuses it.
    ///
    /// # Errors
    /// A passive broker accepts it, an active one does not, or the broker's bytes are malformed.
    pub fn connect(&mut self, broker: Broker, now: Now) -> Result<(), Violation> {
        let mut topology = broker.topology;
        let is_active = topology.is_here;
        let is_told = self.attempts > KEEPS_COMING_BACK && topology.active.is_some();
        if self.protocol == Protocol::OpenWire && !is_active && !is_told {
            let shown = Arc::make_mut(&mut topology);
            (shown.active, shown.backup) = (None, None);
        }
        let connection = Connection::new(self.protocol, &topology, now);
        self.connection = Some((broker.incarnation, connection));
        let is_accepted = self.notify(Event::Topology(topology), now)?;
        if is_accepted != is_active {
            let what = format!("accepted: {is_accepted}, by an active broker: {is_active}");
            return Err(self.violation(&what));
        }
        if is_accepted {
            self.attempts = 0;
        }
        Ok(())
    }

    /// Passes an event to the broker's end of its connection, and returns whether that has completed the handshake.
    ///
    /// # Errors
    /// The broker's bytes are malformed.
    pub fn notify(&mut self, event: Event, now: Now) -> Result<bool, Violation> {
        let Some((_, connection)) = &mut self.connection else {
            return Ok(false);
        };
        let hints = connection.handle(now, event);
        let mut is_accepted = false;
        for hint in hints.map_err(|what| self.violation(&what))? {
            match hint {
                Hint::Accepted => is_accepted = true,
                Hint::Node(node) => {
                    let known = self.nodes.get(&node.node_id);
                    if known.is_none_or(|known| known.event < node.event) {
                        self.nodes.insert(Arc::clone(&node.node_id), node);
                    }
                }
                Hint::Server(address) => drop(self.servers.insert(address)),
                Hint::Servers(addresses) => self.servers = addresses.into_iter().collect(),
                Hint::Closed(target) => {
                    self.redirect = target.or(self.redirect.take());
                    self.connection = None;
                }
            }
        }
        Ok(is_accepted && self.connection.is_some())
    }

    /// Its connection breaks.
    pub fn disconnect(&mut self) {
        self.connection = None;
    }

    /// A violation that this client has met.
    pub fn violation(&self, what: &str) -> Violation {
        let (protocol, addresses, nodes) = (self.protocol, self.addresses(), &self.nodes);
        let what = format!(
            "a client of {protocol:?} that knows {addresses:?}: {what}; its nodes are {nodes:?}"
        );
        Violation::new("hints", what)
    }
}
