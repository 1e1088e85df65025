// SPDX-License-Identifier: Apache-2.0
//! The nodes of a site, and running a request on all of them.

use std::fmt;

use serde_json::Value;

use crate::client::connect::Broker;
use crate::client::{BrokerUrl, Error, Management, Mode, Session, managed};
use crate::commands::cluster::{self, parse};
use crate::failure::Failure;

/// A node, with the credentials and the URL's options of the command.
pub(super) struct Node {
    pub id: String,
    /// Its URL has no endpoint if the node's address is unknown.
    broker: Broker,
}

impl Node {
    /// The node that the options name, and then the others of its cluster, also those that are down.
    pub fn all(arguments: &managed::Arguments) -> Result<Vec<Self>, Failure> {
        let mut broker = arguments.connect.broker(true)?;
        let mut session = broker.open(Mode::AutoCommit)?;
        let mut management = Management::open(&mut session)?;
        let status = status_of(&mut management).map_err(|error| {
            Failure::new(format!(
                "Failed to read the site's status, which needs Hind 0.5.0 or later. Reason: {error}"
            ))
        })?;
        let listed: Vec<cluster::Node> =
            parse(&management.call::<String>("broker", "listClusterNodes", &[])?)?;
        session.close()?;
        let id = status["nodeID"].as_str().unwrap_or_default().to_owned();
        let others = listed
            .into_iter()
            .filter(|it| it.id != id && it.state != "forgetting");
        let mut all = Vec::from_iter(others.map(|node| {
            let addresses = node.primary.iter().chain(&node.backup);
            let urls = addresses.filter_map(|it| BrokerUrl::parse(&format!("tcp://{it}")).ok());
            let mut broker = broker.clone();
            broker.url.endpoints = urls.flat_map(|it| it.endpoints).collect();
            broker.url.initial_attempts = 1;
            Self {
                id: node.id,
                broker,
            }
        }));
        all.insert(0, Self { id, broker });
        Ok(all)
    }

    /// Its `HOST:PORT`.
    pub fn address(&self) -> Option<String> {
        self.broker.url.endpoints.first().map(ToString::to_string)
    }

    fn ask(&self, request: &Request<'_>) -> Result<Value, Error> {
        if self.address().is_none() {
            return Err(Error::Lost("it is not connected to its cluster".to_owned()));
        }
        let mut session = Session::open(&self.broker.url, &self.broker.login, Mode::AutoCommit)?;
        let mut management = Management::open(&mut session)?;
        let status = status_of(&mut management)?;
        // Both sites may use the same addresses within their clusters.
        let result = match status["nodeID"] == self.id {
            true => request(self, &mut management, status),
            false => Err(Error::Url(format!(
                "its address leads to node {} from here",
                status["nodeID"]
            ))),
        };
        // The result holds even if the connection ends badly.
        let _ = session.close();
        result
    }
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Node {}", self.id)?;
        self.address()
            .map_or(Ok(()), |address| write!(f, " at {address}"))
    }
}

/// Takes a node with its status, and returns its status afterwards.
type Request<'a> = dyn Fn(&Node, &mut Management<'_>, Value) -> Result<Value, Error> + Sync + 'a;

/// Runs a request on all nodes at once, so that one which does not answer delays no other.
pub(super) fn ask_all(nodes: &[Node], request: &Request<'_>) -> Vec<Result<Value, Error>> {
    std::thread::scope(|scope| {
        let threads = Vec::from_iter(
            nodes
                .iter()
                .map(|node| scope.spawn(move || node.ask(request))),
        );
        threads
            .into_iter()
            .map(|it| {
                it.join()
                    .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            })
            .collect()
    })
}

/// The result of `getSiteStatus`.
pub(super) fn status_of(management: &mut Management<'_>) -> Result<Value, Error> {
    parse(&management.call::<String>("broker", "getSiteStatus", &[])?)
}
