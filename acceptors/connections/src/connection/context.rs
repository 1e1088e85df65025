// SPDX-License-Identifier: Apache-2.0
//! The state that all connections of a broker share.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use hind_engine::management::client_events::{ClientEvent, ENTRIES_MAX};
use hind_ha::input::Input;
use hind_logging::quota::Quota;
use hind_model::id::ConnectionId;
use hind_model::security::rates::{RateSettings, Throttled, Throttling};
use hind_system::blocking::CallQueue;
use hind_system::clock::Clock;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::connection::reattach::Names;
use crate::connection::routing::Routing;
use crate::login::LoginChecker;
use crate::login_recheck::Rechecks;
use crate::login_throttle::SharedThrottle;
use crate::peer::Peers;
use crate::rate_limits::RateLimits;
use crate::runtime::backlog::Backlog;
use crate::runtime::turn::Turn;
use crate::socket::login_budget::LoginBudget;
use crate::vote_server::VoteServer;

/// The services and state that all connections of a broker share.
#[derive(Debug)]
pub struct SharedContext {
    /// The clock.
    pub clock: Clock,
    /// Submits inputs to the node.
    pub turn: Arc<Turn>,
    /// The replication links.
    pub peers: Arc<Peers>,
    /// The vote server, if this broker votes on other pairs.
    #[doc(hidden)]
    pub vote_server: OnceLock<Arc<VoteServer>>,
    /// Connects the clients of an acceptor to its connection router.
    #[doc(hidden)]
    pub routing: OnceLock<Routing>,
    /// Whether clients are served here.
    pub serves: watch::Sender<bool>,
    /// Whether sockets may be read.
    pub backlog: Arc<Backlog>,
    /// Checks logins, unless an acceptor has its own security domain.
    pub login: Arc<LoginChecker>,
    /// Reloads and changes the files of the instance one at a time, so that the node gets the results in order.
    #[doc(hidden)]
    pub files: CallQueue,
    /// The memory of connections that have not logged in.
    #[doc(hidden)]
    pub login_budget: Arc<LoginBudget>,
    /// How fast users may send.
    #[doc(hidden)]
    pub rates: RateLimits,
    /// Throttles logins after wrong passwords.
    #[doc(hidden)]
    pub throttle: Arc<SharedThrottle>,
    /// `security-enabled`.
    #[doc(hidden)]
    pub is_secured: bool,
    /// Checks the logins of open connections again; `None` if that is turned off.
    #[doc(hidden)]
    pub rechecks: Option<Arc<Rechecks>>,
    /// The connections that were refused for `connectionAttemptsPerMinute`.
    #[doc(hidden)]
    pub refused_connections: Mutex<Throttled>,
    /// The refusals and disconnections that the node has not got yet.
    #[doc(hidden)]
    pub client_events: Arc<Mutex<Vec<ClientEvent>>>,
    /// The rate limit for log lines that clients can cause.
    pub quota: Quota,
    /// The node id. It is set before any acceptor opens.
    pub node_id: OnceLock<Arc<str>>,
    /// The protocol machines that clients can reattach to.
    pub names: Names,
    /// The next connection's number.
    pub next_connection: AtomicU64,
}

impl SharedContext {
    /// Applies the rate limits of the configuration.
    #[doc(hidden)]
    pub fn configure_rates(&self, settings: &RateSettings) {
        self.rates.configure(settings);
        self.throttle.set_off(settings.is_login_throttle_off);
    }

    /// Whom the rate limits have affected.
    #[doc(hidden)]
    pub fn throttling(&self) -> Throttling {
        let (users, delayed_messages) = self.rates.report(self.clock.now());
        Throttling {
            users,
            delayed_messages,
            logins: self.throttle.report(),
            connections: self.refused_connections.lock().clone(),
        }
    }

    /// Passes an event to the node with the next batch, so that a flood of refused clients causes few turns. A full batch drops it.
    pub(crate) fn report(&self, event: ClientEvent) {
        const DELAY: Duration = Duration::from_millis(10);
        let Ok(runtime) = tokio::runtime::Handle::try_current() else {
            return;
        };
        let mut batch = self.client_events.lock();
        if batch.is_empty() {
            let (batch, turn) = (Arc::clone(&self.client_events), Arc::downgrade(&self.turn));
            runtime.spawn(async move {
                tokio::time::sleep(DELAY).await;
                let events = std::mem::take(&mut *batch.lock());
                if let Some(turn) = turn.upgrade() {
                    turn.submit(Input::ClientEvents(events));
                }
            });
        }
        if batch.len() < ENTRIES_MAX {
            batch.push(event);
        }
    }

    /// A new, unique connection id.
    pub fn connection_id(&self) -> ConnectionId {
        ConnectionId(self.next_connection.fetch_add(1, Ordering::Relaxed))
    }
}
