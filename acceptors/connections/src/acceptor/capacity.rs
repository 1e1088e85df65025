// SPDX-License-Identifier: Apache-2.0
//! `connectionsAllowed`, and making room for a new connection at that limit or at that of file descriptors.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use hind_engine::management::client_events::Reason;
use hind_logging::catalogue::acceptors;

use super::descriptors::ClientPermit;
use super::{Acceptor, LINES_PER_MINUTE};
use crate::socket::displacement;
use crate::socket::login_budget::Account;

/// Counts one connection towards `connectionsAllowed` until it is dropped.
#[derive(Debug)]
pub(super) struct ConnectionSlot {
    pub acceptor: Arc<Acceptor>,
    pub account: Arc<Account>,
}

impl ConnectionSlot {
    pub fn take(acceptor: &Arc<Acceptor>) -> Self {
        acceptor.connected.fetch_add(1, Ordering::Relaxed);
        Self {
            acceptor: Arc::clone(acceptor),
            account: acceptor.context.login_budget.open(),
        }
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.account.candidate.withdraw();
        self.acceptor.connected.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Acceptor {
    /// Identifies the acceptor for as long as it has connections.
    pub(super) fn key(&self) -> usize {
        std::ptr::from_ref(self).addr()
    }

    /// The descriptor for a new connection. At a limit, a connection that has not logged in is closed for it if possible.
    pub(super) async fn make_room(&self) -> Option<ClientPermit> {
        let connected = self.connected.load(Ordering::Relaxed);
        if self
            .options
            .connections_allowed
            .is_some_and(|limit| connected >= limit)
        {
            match displacement::displace(Some(self.key())).await {
                Some(peer) => self.log_displaced(peer, Reason::AcceptorLimit, "connectionsAllowed"),
                // The new connection will be refused, so no other acceptor loses one for it.
                None => return ClientPermit::take(),
            }
        }
        loop {
            if let Some(permit) = ClientPermit::take() {
                return Some(permit);
            }
            self.log_displaced(
                displacement::displace(None).await?,
                Reason::ProcessLimit,
                "the limit of open files",
            );
        }
    }

    fn log_displaced(&self, peer: SocketAddr, reason: Reason, limit: &str) {
        self.report(
            peer,
            reason,
            "it had not logged in, and was closed for a new connection",
        );
        self.log_limited("displaced", LINES_PER_MINUTE, || {
            acceptors::DISPLACED.line(format!(
                "Closed the connection from {peer}, which has not logged in, to make room for a new one: acceptor {} has \
                 reached {limit}. Look for clients that leave connections unused, or raise the limit.",
                self.options.name
            ))
        });
    }
}
