// SPDX-License-Identifier: Apache-2.0
//! The address by which voter sets name this broker.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use hind_logging::line::Line;
use hind_model::topology::Topology;
use tokio::sync::watch;

/// A broker's own address, and the topology that shows whether another broker has it too.
#[derive(Debug)]
pub(super) struct OwnAddress {
    pub address: Arc<str>,
    pub topology: watch::Receiver<Option<Arc<Topology>>>,
    was_shared: AtomicBool,
}

impl OwnAddress {
    pub fn new(address: Arc<str>, topology: watch::Receiver<Option<Arc<Topology>>>) -> Self {
        Self {
            address,
            topology,
            was_shared: AtomicBool::new(false),
        }
    }

    /// Whether another broker of this node has been seen with the same address. Neither may vote then: the vote would
    /// move to another disk at a failover, and lose its promises.
    pub fn is_shared(&self) -> bool {
        let topology = self.topology.borrow().clone();
        let is_shared = topology.is_some_and(|it| {
            let peer = it.failover_candidate();
            peer.or(it.backup.as_ref()) == Some(&self.address)
        });
        if is_shared && !self.was_shared.swap(true, Ordering::Relaxed) {
            Line::server_info(format!(
                "This broker shares the address {} with its peer, so it does not vote.",
                self.address
            ))
            .log();
        }
        self.was_shared.load(Ordering::Relaxed)
    }
}

/// The addresses of the cluster's brokers, including this node's.
pub fn brokers(topology: &Option<Arc<Topology>>) -> BTreeSet<String> {
    let Some(topology) = topology else {
        return BTreeSet::new();
    };
    let members = topology.members.iter();
    let others = members.flat_map(|member| [&member.active, &member.backup]);
    let all = others.chain([&topology.active, &topology.backup]);
    all.flatten().map(|address| address.to_string()).collect()
}
