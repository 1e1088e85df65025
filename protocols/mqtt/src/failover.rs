// SPDX-License-Identifier: Apache-2.0
//! Failover hints: directs MQTT 5.0 clients to the active broker with a Server Reference [MQTT 5.0 §4.11].

use std::sync::Arc;

use crate::codec::Reason;
use crate::connection::Connection;
use crate::fault::Fault;

impl Connection {
    /// The address of the broker that the client should use instead, if known.
    pub(crate) fn redirect_target(&self) -> Option<&Arc<str>> {
        self.topology.as_ref()?.redirect_target()
    }

    /// Refuses a new client if this broker is not the active one. Versions before 5.0 receive "server unavailable".
    pub(crate) fn check_active(&self) -> Result<(), Fault> {
        match &self.topology {
            Some(topology) if !topology.is_here => Err(match topology.redirect_target() {
                Some(_) => Fault::refused(Reason::UseAnotherServer, "another broker is active"),
                None => Fault::refused(Reason::ServerUnavailable, "no broker is active"),
            }),
            _ => Ok(()),
        }
    }
}
