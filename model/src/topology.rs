// SPDX-License-Identifier: Apache-2.0
//! The topology: the active server and the backup of a node, and the other nodes of its cluster. Each protocol
//! announces it to clients in its own form.

use std::collections::BTreeMap;
use std::sync::Arc;

/// The addresses at which clients reach the brokers of one node id. A broker that has a peer or is in a cluster sends
/// it to each connection, and again after each change. A standalone broker has none.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Topology {
    /// The node id.
    pub node_id: Arc<str>,
    /// The sequence number of this update: clients ignore one that is not higher. See [`Topology::event`].
    pub event: i64,
    /// The active server (`host:port`, an IPv6 address in brackets); `None`: unknown.
    pub active: Option<Arc<str>>,
    /// The backup, whether it is running or not. While the active server is unknown, this broker's peer.
    pub backup: Option<Arc<str>>,
    /// This broker is the active server. If not, its clients must reconnect elsewhere.
    pub is_here: bool,
    /// The other nodes of the cluster, ordered by node id.
    pub members: Arc<[Member]>,
}

/// Another node of the cluster, as its brokers announce it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Member {
    /// The node id.
    pub node_id: Arc<str>,
    /// The sequence number of the announcement, see [`Topology::event`]. Artemis uses a time in milliseconds.
    pub event: i64,
    /// The active server (`host:port`).
    pub active: Option<Arc<str>>,
    /// The backup. If this and `active` are both `None`, the node has left the cluster.
    pub backup: Option<Arc<str>>,
    /// The active server's connector as Artemis prints it. An Artemis broker recognises itself by this in a vote.
    pub connector: Option<Arc<str>>,
    /// This broker has a link to the node's active server.
    pub is_reached: bool,
}

/// By node id, the group within which a node scales down and takes the messages of others (`<scale-down>`'s `group-name`).
pub type ScaleDownGroups = Arc<BTreeMap<Arc<str>, Arc<str>>>;

impl Topology {
    /// The sequence number of a broker's `change`th update in an epoch. A later epoch is higher, and within an epoch
    /// the active server's updates are higher than its peer's. All are higher than a time in milliseconds, which
    /// clients use for the changes that they detect themselves.
    pub fn event(epoch: u64, is_here: bool, change: u32) -> i64 {
        /// More epochs than a node will see.
        const EPOCH_MAX: u64 = (1 << 19) - 1;
        let event = epoch.min(EPOCH_MAX) << 44 | u64::from(is_here) << 43 | u64::from(change);
        i64::try_from(event).expect("63 bits")
    }

    /// The active server, if it is known and is not this broker.
    pub fn redirect_target(&self) -> Option<&Arc<str>> {
        self.active.as_ref().filter(|_| !self.is_here)
    }

    /// The server that a client should try next if this broker is not active: the active one or, if that is unknown,
    /// the peer, which may have activated.
    pub fn failover_candidate(&self) -> Option<&Arc<str>> {
        let next = self.active.as_ref().or(self.backup.as_ref());
        next.filter(|_| !self.is_here)
    }

    /// This topology after contact with the active server was lost, or after this broker stopped being active.
    #[must_use]
    pub fn without_active(&self) -> Self {
        Self {
            // A broker that is about to serve sends its real topology later, and a client ignores a number that it has seen.
            event: self.event - i64::from(self.is_here),
            is_here: false,
            active: None,
            backup: self.failover_candidate().cloned(),
            ..self.clone()
        }
    }
}

/// Formats `host:port`, with an IPv6 address in brackets.
pub fn address(host: &str, port: u16) -> String {
    match host.contains(':') {
        true => format!("[{host}]:{port}"),
        false => format!("{host}:{port}"),
    }
}

/// The host and the port of an address; the host without brackets.
pub fn host_and_port(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let bare = host.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
    Some((bare.unwrap_or(host), port.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn updates_are_ordered_by_epoch_and_then_by_whether_the_broker_is_active() {
        let year_2200_in_millis = 7_258_118_400_000;
        let ages = [
            year_2200_in_millis,
            Topology::event(1, false, 0),
            Topology::event(1, false, u32::MAX),
            Topology::event(1, true, 0),
            Topology::event(1, true, 1),
            Topology::event(2, false, 0),
            Topology::event(u64::MAX, true, 0),
        ];
        assert!(ages.is_sorted_by(|older, newer| older < newer), "{ages:?}");
    }

    #[test]
    fn an_address_is_a_host_and_a_port() {
        assert_eq!(host_and_port("a.b:1"), Some(("a.b", 1)));
        assert_eq!(host_and_port("[::1]:61616"), Some(("::1", 61616)));
        assert_eq!(host_and_port("a"), None);
        for it in ["a.b:1", "[::1]:61616"] {
            let (host, port) = host_and_port(it).expect("whole");
            assert_eq!(address(host, port), it);
        }
    }

    #[test]
    fn clients_are_not_to_stay_with_a_broker_that_has_ceased_to_serve() {
        let served = Topology {
            active: Some("a:1".into()),
            is_here: true,
            ..Topology::default()
        };
        assert!(!served.without_active().is_here);
    }
}
