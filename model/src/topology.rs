// SPDX-License-Identifier: Apache-2.0
//! Where a node is served, and who takes over: one value, which every protocol tells its clients in its own way.

use std::sync::Arc;

/// The brokers of one node id as clients are to reach them. Said to the connections of a broker that has a peer or is in a
/// cluster, and again whenever it changes; a broker that is alone has none.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Topology {
    /// The node.
    pub node_id: Arc<str>,
    /// The age of the news: clients ignore what is not newer. See [`Topology::event`].
    pub event: i64,
    /// Who serves (`host:port`, an IPv6 address in brackets); `None`: nobody knows.
    pub active: Option<Arc<str>>,
    /// Who takes over, whether it runs at present or not; while nobody knows who serves, the other one.
    pub backup: Option<Arc<str>>,
    /// This broker serves. If not, its clients are to go.
    pub is_here: bool,
    /// The other nodes of its cluster. Clients are not sent there: messages do not move between nodes.
    pub members: Arc<[Member]>,
}

/// Another node of a cluster, as its brokers tell of it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Member {
    /// Which.
    pub node_id: Arc<str>,
    /// The age of the news, see [`Topology::event`]; brokers of Artemis count milliseconds.
    pub event: i64,
    /// Who serves (`host:port`).
    pub active: Option<Arc<str>>,
    /// Who takes over. If there is nobody at all, the node has left.
    pub backup: Option<Arc<str>>,
    /// How a broker of Artemis writes the connector to who serves: by that it knows itself in a vote.
    pub connector: Option<Arc<str>>,
    /// This broker has a link to who serves.
    pub is_reached: bool,
}

impl Topology {
    /// The age of the `change`th news that a broker tells in an epoch. A later epoch is newer than an earlier one,
    /// and within one the broker that serves knows better than the other. Any of them is newer than a time in milliseconds,
    /// which clients take for the age of what they find out by themselves.
    pub fn event(epoch: u64, is_here: bool, change: u32) -> i64 {
        /// More epochs than a node will see.
        const EPOCH_MAX: u64 = (1 << 19) - 1;
        let event = epoch.min(EPOCH_MAX) << 44 | u64::from(is_here) << 43 | u64::from(change);
        i64::try_from(event).expect("63 bits")
    }

    /// Where clients of this broker are to go; `None`: they are to stay, or nobody knows.
    pub fn elsewhere(&self) -> Option<&Arc<str>> {
        self.active.as_ref().filter(|_| !self.is_here)
    }

    /// Where a client of this broker may look next, if it is not served here: at the active one, or at the one that may
    /// have become active while this one hears nothing of it.
    pub fn worth_a_try(&self) -> Option<&Arc<str>> {
        let next = self.active.as_ref().or(self.backup.as_ref());
        next.filter(|_| !self.is_here)
    }

    /// The same when it is not sure any more that the active one lives, or this one has ceased to serve.
    #[must_use]
    pub fn without_active(&self) -> Self {
        Self {
            is_here: false,
            active: None,
            backup: self.worth_a_try().cloned(),
            ..self.clone()
        }
    }
}

/// A host and a port as an address: `host:port`, an IPv6 address in brackets.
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
    fn news_of_a_later_epoch_are_newer_and_those_of_the_active_one_within_it() {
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
