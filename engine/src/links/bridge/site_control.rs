// SPDX-License-Identifier: Apache-2.0
//! Starts and stops the connections to other sites, for operators and lock coordinators.

use std::sync::Arc;

use hind_model::site::BrokerConnection;

use super::{Bridge, BridgeId, Bridges, Control, Target};
use crate::routing::Router;
use crate::turn::Turn;

/// Whether this broker holds the lock of the coordinator with that name.
pub(crate) type HoldsLock<'a> = &'a dyn Fn(&Arc<str>) -> bool;

impl Bridge {
    /// Its settings, if it is a connection to another site.
    pub fn site(&self) -> Option<&Arc<BrokerConnection>> {
        match &self.target {
            Target::Site(connection) => Some(connection),
            _ => None,
        }
    }

    /// Whether a connection to another site is stopped only because another broker may hold its lock.
    pub fn awaits_lock(&self) -> bool {
        self.is_enabled && self.control == Control::Stopped
    }
}

impl Bridges {
    /// An operator starts or stops a connection. One with a lock coordinator connects only while it holds the lock.
    pub(crate) fn enable_site(
        &mut self,
        router: &mut Router<'_>,
        id: BridgeId,
        is_enabled: bool,
        holds: HoldsLock<'_>,
        turn: &mut Turn<'_>,
    ) {
        let Some(bridge) = self.all.get_mut(&id) else {
            return;
        };
        bridge.is_enabled = is_enabled;
        let lock = bridge.site().and_then(|it| it.lock_coordinator.as_ref());
        let control = match is_enabled && lock.is_none_or(holds) {
            true => Control::Started,
            false => Control::Stopped,
        };
        self.control(router, id, control, turn);
    }

    /// Starts and stops the connections that have a lock coordinator, as their locks stand.
    pub(crate) fn follow_locks(
        &mut self,
        router: &mut Router<'_>,
        holds: HoldsLock<'_>,
        turn: &mut Turn<'_>,
    ) {
        let coordinated = self
            .sites()
            .filter(|(.., it)| it.lock_coordinator.is_some());
        for (id, is_enabled) in Vec::from_iter(coordinated.map(|(id, it, _)| (id, it.is_enabled))) {
            self.enable_site(router, id, is_enabled, holds, turn);
        }
    }
}
