// SPDX-License-Identifier: Apache-2.0
//! Clients of a node that another broker serves: where MQTT 5.0 has words for it they are told which one [MQTT 5.0 §4.11].

use std::sync::Arc;

use crate::codec::Reason;
use crate::connection::Connection;
use crate::fault::Fault;

impl Connection {
    /// Where the client is to go, if anybody knows.
    pub(crate) fn redirect_target(&self) -> Option<&Arc<str>> {
        self.topology.as_ref()?.redirect_target()
    }

    /// Refuses a client whose node is not served here. Before MQTT 5.0 it is told that the server is unavailable.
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
