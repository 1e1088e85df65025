// SPDX-License-Identifier: Apache-2.0
//! The upstreams and downstreams of a Core federation.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::{AutoDelete, Direction, Match, Policy, PolicyKind, Scope};
use crate::ha::connector::Connector;

/// What a connection of a Core federation has beside the settings of any [`BrokerConnection`](super::BrokerConnection).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CoreStream {
    /// The name of its `<federation>`.
    pub federation: Arc<str>,
    /// Its name within that.
    pub name: Arc<str>,
    /// It follows the other broker to the backup that this has announced.
    pub ha: bool,
    /// `None` for an upstream.
    pub downstream: Option<Downstream>,
}

/// What a `<downstream>` asks of the other broker: to connect back, and to carry out these policies.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Downstream {
    /// `upstream-connector-ref`: where the other broker reaches this one.
    pub connector: Connector,
    pub policies: Vec<Arc<Policy>>,
}

impl CoreStream {
    /// The name of its connection, which is unique among all federations.
    pub fn connection_name(&self) -> Arc<str> {
        format!("{}.{}", self.federation, self.name).into()
    }
}

impl Policy {
    /// A policy of a Core federation with Artemis's defaults. Without includes, it includes everything.
    pub fn of_core(
        names: (Arc<str>, Arc<str>),
        scope: Scope,
        (mut includes, excludes): (Vec<Match>, Vec<Match>),
    ) -> Self {
        let mut policy = Self::new(names, PolicyKind::CoreFederation, Direction::From, scope);
        if includes.is_empty() {
            includes.push(Match::default());
        }
        (policy.includes, policy.excludes) = (includes, excludes);
        policy.max_hops = Some(0);
        policy.auto_delete = Some(AutoDelete {
            delay: Duration::from_secs(3_600),
            message_count: None,
        });
        policy.tuning.idle_timeout = Duration::ZERO;
        // The other broker does not tell when a missing queue appears.
        policy.tuning.recovery_delay_max = Duration::from_secs(10);
        policy
    }
}

/// The names of the policies that a stream refers to, each once. `members` gives those of a policy set, and `None` for another
/// name. Sets may refer to each other.
pub fn referenced_policies<'a>(
    references: impl Iterator<Item = &'a str>,
    members: impl Fn(&str) -> Option<Vec<&'a str>>,
) -> Vec<&'a str> {
    let (mut open, mut seen) = (Vec::from_iter(references), BTreeSet::new());
    let mut policies = Vec::new();
    while let Some(name) = open.pop() {
        match seen.insert(name).then(|| members(name)) {
            Some(Some(members)) => open.extend(members),
            Some(None) => policies.push(name),
            None => {}
        }
    }
    policies.reverse();
    policies
}
