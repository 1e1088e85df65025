// SPDX-License-Identifier: Apache-2.0
//! Checks that brokers publish a true topology: it has a node id, its backup has been in sync, and only that backup takes
//! over.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hind_ha::identity::{BrokerId, NodeId, NodeState};
use hind_model::topology::Topology;

use super::Violation;

/// Checks a topology as the node publishes it.
///
/// # Errors
/// It has the nil node id.
pub fn has_node_id(topology: &Topology) -> Result<(), Violation> {
    match *topology.node_id == NodeId::NONE.to_string() {
        true => broken(format!("the nil node id is published: {topology:?}")),
        false => Ok(()),
    }
}

/// What the brokers of a run have published.
#[derive(Debug, Default)]
pub struct Published {
    /// The address of each broker id.
    addresses: BTreeMap<BrokerId, Arc<str>>,
    /// The addresses whose brokers have been in an in-sync set of an active broker.
    accepted: BTreeSet<Arc<str>>,
    /// The latest topology of the broker that became active last.
    latest: Option<Arc<Topology>>,
}

/// A broker that publishes a topology.
#[derive(Debug)]
pub struct Publisher<'a> {
    /// Its own address.
    pub address: Arc<str>,
    /// Its `node.state`.
    pub state: &'a NodeState,
    /// This process was active at its previous update.
    pub was_active: bool,
    /// Brokers may become active without having been in sync.
    pub may_fork: bool,
}

impl Published {
    /// Checks an update.
    ///
    /// # Errors
    /// An active broker names a backup that was never counted in, or was itself not named by its predecessor.
    pub fn update(&mut self, by: &Publisher<'_>, new: &Arc<Topology>) -> Result<(), Violation> {
        let own = Some(&by.address);
        self.addresses
            .insert(by.state.broker_id, Arc::clone(&by.address));
        if !new.is_here {
            return Ok(());
        }
        let in_sync = by.state.history.iter().flat_map(|entry| &entry.in_sync);
        let in_sync = in_sync.filter_map(|broker| self.addresses.get(broker));
        self.accepted.extend(in_sync.cloned());
        let is_false = |it: &Arc<str>| *it == by.address || !self.accepted.contains(it);
        if new.active.as_ref() != own || new.backup.as_ref().is_some_and(is_false) {
            let accepted = &self.accepted;
            return broken(format!(
                "{own:?} publishes {new:?}; counted in were {accepted:?}"
            ));
        }
        match self.latest.as_ref().filter(|it| it.active.as_ref() != own) {
            // It has been superseded, and does not know yet.
            Some(_) if by.was_active => {}
            Some(before) if before.backup.as_ref() != own && !by.may_fork => {
                return broken(format!(
                    "{own:?} becomes active, but clients have {before:?}"
                ));
            }
            _ => self.latest = Some(Arc::clone(new)),
        }
        Ok(())
    }
}

fn broken(what: String) -> Result<(), Violation> {
    Err(Violation::new("topology", what))
}
