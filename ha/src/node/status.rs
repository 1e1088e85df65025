// SPDX-License-Identifier: Apache-2.0
//! What a node reports about itself: to its host, and in the answers to management queries.

use std::sync::Arc;

use hind_engine::management::facts::Backup;
use hind_engine::management::query::{Answered, Availability, Standby};
use hind_model::time::{Instant, Now};
use hind_model::topology::ScaleDownGroups;

use super::Node;
use crate::activation::stage::Stage;
use crate::effect::Effects;
use crate::pair::Role;
use crate::status::{NodeStatus, PairStatus, Phase};

impl Node {
    /// The last time at which another broker was known to serve this node id, while this one is passive.
    #[inline]
    pub fn served_elsewhere(&self) -> Option<Instant> {
        match &self.store {
            Some(store) => store.held_elsewhere(),
            None => self.replication.as_ref()?.pair().served_elsewhere(),
        }
    }

    /// Whether the node may serve in a moment, so that a client should wait here.
    #[inline]
    pub fn may_serve_soon(&self) -> bool {
        match (&self.activation, &self.store, &self.replication) {
            (Stage::AwaitingLock, Some(store), _) => store.may_take_over(),
            (Stage::Standing, _, Some(replication)) => replication.pair().may_take_over(),
            _ => true,
        }
    }

    /// The current status.
    pub fn status(&self) -> NodeStatus {
        let (phase, engine) = (self.phase(), self.engine.summary());
        let replicated = self.replication.as_ref().map(|it| it.status(&self.storage));
        let shared = self.store.as_ref().map(|store| PairStatus {
            shares_store: true,
            replica: match store.held_elsewhere() {
                Some(_) => Backup::Waiting,
                None => engine.backup,
            },
            ..PairStatus::default()
        });
        NodeStatus {
            phase,
            epoch: self.identity.as_ref().map_or(0, |identity| identity.epoch),
            engine,
            pair: replicated.or(shared),
        }
    }

    /// How many pages and large bodies are known to be unavailable.
    #[doc(hidden)]
    #[inline]
    pub fn unavailable_files(&self) -> usize {
        self.unavailable.len()
    }

    /// Whether it has a cluster connection, but no credentials for it.
    #[doc(hidden)]
    pub fn lacks_cluster_credentials(&self) -> bool {
        self.settings.cluster.lacks_credentials()
    }

    /// Where clients and the peer reach this broker (`host:port`), if it belongs to a pair.
    pub fn pair_address(&self) -> Option<&Arc<str>> {
        let replicated = self.settings.pair.as_ref().map(|pair| &pair.address);
        replicated.or_else(|| self.settings.store.as_ref()?.address.as_ref())
    }

    /// The addresses of the other brokers of this node that are linked to this one, were named by the last active one, or wait
    /// for its store. This broker's own can be among them.
    #[doc(hidden)]
    pub fn known_brokers(&self) -> Vec<Arc<str>> {
        let linked = self
            .replication
            .iter()
            .flat_map(|it| it.pair().known_brokers());
        let waiting = self.store.iter().flat_map(|it| it.successor_addresses());
        linked.chain(waiting).cloned().collect()
    }

    /// The scale-down groups of this node and the other members. They change only with the topology.
    pub fn scale_down_groups(&self) -> ScaleDownGroups {
        let mut groups = self.membership.groups().clone();
        let scale_down = self.settings.cluster.scale_down.as_ref();
        let own = scale_down.and_then(|it| it.group_name.clone());
        if let (Some(group), Some(identity)) = (own, &self.identity) {
            groups.insert(identity.node_id.to_string().into(), group);
        }
        Arc::new(groups)
    }

    /// Takes the answers to [`Input::Query`](crate::input::Input::Query). Every query gets exactly one.
    #[inline]
    pub fn take_answers(&mut self) -> impl Iterator<Item = Answered> {
        self.queries.take_answers()
    }

    /// Begins the queries that wait.
    #[inline]
    pub(super) fn answer_queries(&mut self, now: Now, effects: &mut Effects) {
        if self.queries.has_waiting() {
            let availability = self.availability();
            let turn = &mut effects.turn(now, &mut self.storage);
            self.queries
                .begin(&availability, self.work_budget, &mut self.engine, turn);
        }
    }

    /// Collects the answers of the queries that have ended, or can no longer end.
    #[inline]
    pub(super) fn collect_answers(&mut self) {
        let abandon = !self.is_running_jobs();
        self.queries.collect(abandon, &mut self.engine);
    }

    /// Whether the node has withdrawn, or is about to fail back a shared store.
    #[doc(hidden)]
    pub fn awaits_restart(&self) -> bool {
        self.probation.is_some() || self.store.as_ref().is_some_and(|it| it.awaits_failback())
    }

    fn availability(&self) -> Availability {
        match self.activation {
            Stage::Serving if self.is_running_jobs() => Availability::Active,
            Stage::Serving => Availability::Suspended,
            _ => Availability::Passive(self.standby()),
        }
    }

    fn standby(&self) -> Standby {
        let node_id = self.identity().map(|it| it.node_id.to_string());
        let is_backup = match (&self.settings.store, &self.settings.pair) {
            _ if self.activation.serves() => false,
            (Some(store), _) => !store.primary,
            // A primary is a backup while it follows its peer, or waits as a spare.
            (None, Some(pair)) => {
                let role = self.role();
                let is_spare = self
                    .replication
                    .as_ref()
                    .is_some_and(|it| it.pair().is_spare());
                !pair.primary
                    || is_spare
                    || matches!(role, Some(Role::Joining { .. } | Role::Replica { .. }))
            }
            (None, None) => false,
        };
        Standby {
            is_backup,
            is_in_sync: matches!(self.role(), Some(Role::Replica { counted: true })),
            node_id: node_id.unwrap_or_default().into(),
            since: self.started_at,
        }
    }

    fn phase(&self) -> Phase {
        match (&self.activation, self.role()) {
            (Stage::Parting { again: true }, _) if self.probation.is_some() => Phase::Starting,
            (Stage::Serving, Some(Role::Frozen { .. })) => Phase::Stopping,
            (Stage::Serving, _) => Phase::Active,
            (Stage::Standing, Some(Role::Starting | Role::Claiming)) => Phase::Starting,
            (Stage::Standing | Stage::Rejoining(_), _) => Phase::Passive,
            (Stage::AwaitingLock, _) => {
                let waits = self.served_elsewhere().is_some() || !self.may_serve_soon();
                if waits {
                    Phase::Passive
                } else {
                    Phase::Starting
                }
            }
            (
                Stage::Stopping
                | Stage::Ceased
                | Stage::Parting { .. }
                | Stage::Marking
                | Stage::Ended,
                _,
            ) => Phase::Stopping,
            _ => Phase::Starting,
        }
    }
}
