// SPDX-License-Identifier: Apache-2.0
//! The protocol state machine of a connection, shared by the threads that read, write and ping.

use super::BrokerUrl;
use hind_core::client::{Client, Role};
use hind_model::outgoing::Timeouts;
use hind_model::protocol::Segments;
use hind_model::time::Instant;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The only time that the machine is given. A command keeps the time limits in its blocking calls, so that a wait for its
/// terminal does not count against the broker.
pub const NOW: Instant = Instant::from_nanos(0);

/// A [`Client`] behind a lock, which is never held while a socket is waited for.
#[derive(Debug, Clone)]
pub struct Machine(Arc<Mutex<Client>>);

impl Machine {
    /// Appends the first frames of a connection to `out`.
    pub fn connect(url: &BrokerUrl, out: &mut Segments) -> Self {
        let timeouts = Timeouts {
            check_period: url.connection_ttl / 2,
            connection_ttl: Some(url.connection_ttl),
            call_timeout: url.call_timeout,
        };
        let client = Client::connect(Role::Application, timeouts, usize::MAX, NOW, out);
        Self(Arc::new(Mutex::new(client)))
    }

    pub fn lock(&self) -> MutexGuard<'_, Client> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
