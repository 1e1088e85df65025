// SPDX-License-Identifier: Apache-2.0
//! One router: the state of its pool, and the decision for a key.

use std::collections::BTreeSet;
use std::sync::Arc;

use hind_config::broker::connection_routers::{ConnectionRouter, Members};
use hind_core::outgoing::readiness::Readiness;
use hind_model::ha::connector::Connector;
use hind_model::protocol::routing::{Target, Verdict};
use hind_model::time::Instant;

use crate::cache::{Cache, Change};
use crate::policy::{self, Candidate};

/// The state of a connection router. It is given the pool's brokers and the results of their checks, and decides.
#[derive(Debug)]
pub(crate) struct ConnectionRouterState {
    /// Management may change the filters.
    pub settings: ConnectionRouter,
    node_id: Arc<str>,
    /// The connections of this broker.
    pub local_connections: u64,
    members: Vec<Member>,
    cache: Option<Cache>,
    /// The persisted cache has not arrived yet.
    awaits_cache: bool,
    position: usize,
}

#[derive(Debug)]
struct Member {
    connector: Connector,
    health: Health,
}

#[derive(Debug)]
enum Health {
    /// Ended by the first check.
    Unchecked,
    /// With the number of its connections.
    Ready(Arc<Target>, u64),
    NotReady,
}

/// A ready target; `None` stands for this broker.
type Ready<'a> = (Candidate<'a>, Option<&'a Arc<Target>>);

impl ConnectionRouterState {
    /// A router of the node `node_id`, whose round robin begins at `position`.
    pub fn new(settings: ConnectionRouter, node_id: Arc<str>, position: usize) -> Self {
        let cache = settings.cache.filter(|_| settings.pool.is_some());
        let listed = match settings.pool.as_ref().map(|pool| &pool.members) {
            Some(Members::Static(connectors)) => connectors.clone(),
            _ => Vec::new(),
        };
        let mut router = Self {
            settings,
            node_id,
            local_connections: 0,
            members: Vec::new(),
            cache: cache.map(Cache::new),
            awaits_cache: cache.is_some_and(|it| it.is_persisted),
            position,
        };
        router.set_members(&listed);
        router
    }

    /// Makes these the pool's brokers. Those that it has already keep their order and their health.
    pub fn set_members(&mut self, connectors: &[Connector]) {
        self.members.retain(|it| connectors.contains(&it.connector));
        for connector in connectors {
            if self.members.iter().all(|it| it.connector != *connector) {
                self.members.push(Member {
                    connector: connector.clone(),
                    health: Health::Unchecked,
                });
            }
        }
    }

    /// Takes the result of a check; `None` if it has failed.
    pub fn checked(&mut self, connector: &Connector, readiness: Option<Readiness>) {
        if let Some(member) = self
            .members
            .iter_mut()
            .find(|it| it.connector == *connector)
        {
            member.health = readiness.map_or(Health::NotReady, |it| {
                let (node_id, connector) = (it.node_id, connector.clone());
                Health::Ready(Arc::new(Target { node_id, connector }), it.connections)
            });
        }
    }

    pub const fn awaits_cache(&self) -> bool {
        self.awaits_cache
    }

    /// Takes the stored keys and node ids of a persisted cache.
    pub fn restore(&mut self, entries: Vec<(Arc<str>, Arc<str>)>, now: Instant) {
        if let (true, Some(cache)) = (std::mem::take(&mut self.awaits_cache), &mut self.cache) {
            for (key, node_id) in entries {
                cache.restore(key, node_id, now);
            }
        }
    }

    pub fn expire(&mut self, now: Instant) {
        if let Some(cache) = &mut self.cache {
            cache.expire(now);
        }
    }

    /// What has to be stored of a persisted cache.
    pub fn take_changes(&mut self) -> Vec<Change> {
        self.cache
            .as_mut()
            .map(Cache::take_changes)
            .unwrap_or_default()
    }

    /// The verdict for a client that has waited since `arrived`. `None`: it has to wait on, for at most `quorum-timeout`.
    ///
    /// A client also waits for the first check of each broker. Otherwise a router that has just started would move keys to
    /// whichever broker answers first.
    pub fn route(&mut self, key: &str, arrived: Instant, now: Instant) -> Option<Verdict> {
        let key = policy::transform(self.settings.policy, key);
        let filter = self.settings.local_target_filter.as_ref();
        if filter.is_some_and(|it| it.matches(&key)) {
            return Some(Verdict::Local);
        }
        let (Some(policy), Some(pool)) = (self.settings.policy, &self.settings.pool) else {
            return Some(Verdict::Rejected);
        };
        let may_wait = now.since(arrived) < pool.quorum_timeout;
        if self.awaits_cache {
            return (!may_wait).then_some(Verdict::NotReady);
        }
        let cached = self.cache.as_mut().and_then(|it| it.get(&key, now));
        let ready = self.ready();
        let is_cached = |(it, _): &&Ready<'_>| Some(it.node_id) == cached.as_deref();
        if let Some((_, target)) = ready.iter().find(is_cached) {
            return Some(verdict(*target));
        }
        if ready.len() < pool.quorum_size {
            return (!may_wait).then_some(Verdict::NotReady);
        }
        if may_wait
            && self
                .members
                .iter()
                .any(|it| matches!(it.health, Health::Unchecked))
        {
            return None;
        }
        let (candidates, mut position) =
            (Vec::from_iter(ready.iter().map(|it| it.0)), self.position);
        let Some(selected) = policy::select(policy, &key, &candidates, &mut position) else {
            return Some(Verdict::NotReady);
        };
        let (selected, target) = ready[selected];
        let (node_id, verdict) = (selected.node_id.into(), verdict(target));
        self.position = position;
        if let Some(cache) = &mut self.cache {
            cache.put(&key, node_id, now);
        }
        Some(verdict)
    }

    /// The ready targets in the pool's order, each node once. A listed connector that leads to this broker makes it a target,
    /// and never a redirect.
    fn ready(&self) -> Vec<Ready<'_>> {
        let pool = self.settings.pool.as_ref();
        let is_listed = pool.is_some_and(|it| matches!(it.members, Members::Static(_)));
        let own = Candidate {
            node_id: &self.node_id,
            connections: self.local_connections,
        };
        let local = pool.filter(|it| it.has_local_target).map(|_| (own, None));
        let others = self.members.iter().filter_map(|member| {
            let Health::Ready(target, connections) = &member.health else {
                return None;
            };
            if target.node_id == self.node_id {
                return is_listed.then_some((own, None));
            }
            let (node_id, connections) = (&*target.node_id, *connections);
            Some((
                Candidate {
                    node_id,
                    connections,
                },
                Some(target),
            ))
        });
        let mut nodes = BTreeSet::new();
        let all = local.into_iter().chain(others);
        all.filter(|(it, _)| nodes.insert(it.node_id)).collect()
    }
}

fn verdict(target: Option<&Arc<Target>>) -> Verdict {
    target.map_or(Verdict::Local, |it| Verdict::Redirect(Arc::clone(it)))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// A router of the node `own` whose pool lists the connectors `a` and `b`.
    fn router(router: &str, pool: &str) -> ConnectionRouterState {
        let xml = format!(
            r#"<configuration xmlns="urn:activemq"><core xmlns="urn:activemq:core">
            <connectors><connector name="a">tcp://a:1</connector><connector name="b">tcp://b:1</connector></connectors>
            <connection-routers><connection-router name="r">{router}<pool>{pool}<static-connectors>
            <connector-ref>a</connector-ref><connector-ref>b</connector-ref></static-connectors></pool>
            </connection-router></connection-routers></core></configuration>"#
        );
        let loaded = hind_config::load("broker.xml", &mut |_| Ok(xml.clone()), &|_| None);
        let mut routers = loaded.expect("valid").settings.connection_routers;
        ConnectionRouterState::new(routers.remove(0), "own".into(), 0)
    }

    /// Sets the node id behind each connector; an empty one fails its check.
    fn check(router: &mut ConnectionRouterState, nodes: [&str; 2]) {
        for (index, node) in nodes.into_iter().enumerate() {
            let readiness = (!node.is_empty()).then(|| Readiness {
                node_id: node.into(),
                connections: 0,
            });
            router.checked(&router.members[index].connector.clone(), readiness);
        }
    }

    fn route(router: &mut ConnectionRouterState, key: &str, waited_seconds: u64) -> String {
        let arrived = Instant::from_nanos(0);
        match router.route(
            key,
            arrived,
            arrived.after(Duration::from_secs(waited_seconds)),
        ) {
            Some(Verdict::Redirect(target)) => target.node_id.to_string(),
            Some(other) => format!("{other:?}"),
            None => "waits".to_owned(),
        }
    }

    #[test]
    fn without_a_quorum_a_client_waits_for_the_timeout_unless_its_key_is_local_or_cached() {
        let policy = r#"<local-target-filter>admin</local-target-filter><cache/><policy name="ROUND_ROBIN"/>"#;
        let mut router = router(policy, "<quorum-size>2</quorum-size>");
        check(&mut router, ["A", "B"]);
        assert_eq!(
            ["x", "y", "x"].map(|key| route(&mut router, key, 0)),
            ["A", "B", "A"]
        );
        check(&mut router, ["A", ""]);
        let keys = ["x", "y", "admin"];
        assert_eq!(
            keys.map(|key| route(&mut router, key, 2)),
            ["A", "waits", "Local"]
        );
        assert_eq!(route(&mut router, "y", 3), "NotReady");
    }

    #[test]
    fn a_key_whose_cached_node_is_down_moves_and_does_not_return() {
        let mut router = router(r#"<cache/><policy name="FIRST_ELEMENT"/>"#, "");
        for (nodes, target) in [(["A", "B"], "A"), (["", "B"], "B"), (["A", "B"], "B")] {
            check(&mut router, nodes);
            assert_eq!(route(&mut router, "x", 0), target);
        }
    }

    #[test]
    fn after_a_start_a_stored_key_waits_for_the_first_check_of_its_node() {
        let policy = r#"<cache><persisted>true</persisted></cache><policy name="FIRST_ELEMENT"/>"#;
        let mut router = router(policy, "<local-target-enabled>true</local-target-enabled>");
        assert_eq!(route(&mut router, "x", 0), "waits");
        router.restore(vec![("x".into(), "B".into())], Instant::from_nanos(0));
        assert_eq!(route(&mut router, "x", 0), "waits");
        assert_eq!(route(&mut router, "y", 3), "Local");
        check(&mut router, ["A", "B"]);
        assert_eq!(route(&mut router, "x", 0), "B");
        assert_eq!(router.take_changes(), [("y".into(), Some("own".into()))]);
    }

    #[test]
    fn a_node_counts_once_and_a_connector_to_this_broker_is_no_redirect() {
        let mut router = router(
            r#"<policy name="ROUND_ROBIN"/>"#,
            "<quorum-size>2</quorum-size>",
        );
        check(&mut router, ["A", "A"]);
        assert_eq!(route(&mut router, "x", 3), "NotReady");
        check(&mut router, ["own", "B"]);
        assert_eq!(
            ["x", "x"].map(|key| route(&mut router, key, 0)),
            ["Local", "B"]
        );
    }
}
