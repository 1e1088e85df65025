// SPDX-License-Identifier: Apache-2.0
//! The other brokers of this node, for AMQP clients.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::event::Event;
use hind_model::topology::Topology;

/// The most addresses that are remembered, and the most that a client is told.
const ADDRESSES_MAX: usize = 8;

/// The addresses that this broker's topologies have named, the latest first.
///
/// An AMQP client learns addresses only when it connects, and Qpid JMS then forgets those of its URL. It must therefore be
/// told every broker that may become active later, also one that is down now.
#[derive(Debug, Default)]
pub(super) struct OtherBrokers {
    named: VecDeque<Arc<str>>,
}

impl OtherBrokers {
    /// Remembers the brokers of a topology that is published.
    pub fn remember(&mut self, topology: &Topology) {
        for address in topology.active.iter().chain(&topology.backup) {
            self.named.retain(|it| it != address);
            self.named.push_front(Arc::clone(address));
        }
        self.named.truncate(ADDRESSES_MAX);
    }

    /// The event that names the `known` brokers and then the remembered ones, except `own`. `None` if there are none.
    pub fn event(&self, known: Vec<Arc<str>>, own: &str) -> Option<Event> {
        let mut all: Vec<Arc<str>> = Vec::new();
        for address in known.into_iter().chain(self.named.iter().cloned()) {
            if *address != *own && !all.contains(&address) && all.len() < ADDRESSES_MAX {
                all.push(address);
            }
        }
        (!all.is_empty()).then(|| Event::OtherBrokers(all.into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(brokers: &OtherBrokers, running: &[&str]) -> Vec<String> {
        match brokers.event(running.iter().map(|it| (*it).into()).collect(), "own") {
            Some(Event::OtherBrokers(all)) => all.iter().map(ToString::to_string).collect(),
            _ => Vec::new(),
        }
    }

    fn with_backup(address: &str) -> Topology {
        Topology {
            active: Some("own".into()),
            backup: Some(address.into()),
            ..Topology::default()
        }
    }

    #[test]
    fn a_client_is_told_the_running_brokers_and_then_the_former_ones_up_to_the_limit() {
        let mut brokers = OtherBrokers::default();
        assert!(brokers.event(Vec::new(), "own").is_none());
        brokers.remember(&with_backup("former"));
        brokers.remember(&with_backup("replica"));
        assert_eq!(
            told(&brokers, &["spare", "replica"]),
            ["spare", "replica", "former"]
        );
        for number in 0..20 {
            brokers.remember(&with_backup(&number.to_string()));
        }
        assert_eq!(
            told(&brokers, &["spare", "replica"]),
            ["spare", "replica", "19", "18", "17", "16", "15", "14"]
        );
    }
}
