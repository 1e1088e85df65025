// SPDX-License-Identifier: Apache-2.0
//! TLS on an acceptor: failed handshakes, and key stores that change while the broker runs.

use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use hind_engine::management::client_events::Reason;
use hind_logging::catalogue::security;
use hind_logging::line::Line;
use hind_system::blocking::{CallQueue, DEADLINE};
use hind_tls::Server;

use super::{Acceptor, LINES_PER_MINUTE};
use crate::acceptor::options::AcceptorOptions;
use crate::socket::login_budget::Metered;
use crate::socket::{self, Socket};

impl Acceptor {
    /// Performs the TLS handshake with a client. `None`: it failed, which is logged unless the client just disconnected.
    pub(super) async fn accept_tls(
        &self,
        tls: &Server,
        socket: Metered,
        peer: SocketAddr,
    ) -> Option<Socket> {
        let accepted = socket::tls::accept_in_order(tls, socket, peer, Some(&self.starts)).await;
        if self.starts.is_long() {
            self.context.turn.release_workers();
        }
        let why = match accepted {
            Ok(socket) => return Some(socket),
            Err(why) => why?,
        };
        self.report(peer, Reason::Tls, &why);
        self.log_limited("tls", LINES_PER_MINUTE, || {
            security::CLIENT_HANDSHAKE_FAILED.line(format!(
                "SSL handshake failed for client from {peer}: {why}."
            ))
        });
        None
    }
}

/// Starts a task for each acceptor with `sslAutoReload`, which calls [`refresh`] every `period`.
pub fn watch(acceptors: &[AcceptorOptions], period: Duration) {
    for acceptor in acceptors {
        if let Some(tls) = acceptor.tls.as_ref().filter(|tls| tls.reloads()) {
            tokio::spawn(refresh_periodically(
                acceptor.name.clone(),
                Arc::downgrade(tls),
                period,
            ));
        }
    }
}

/// Refreshes the stores periodically, until the acceptor is dropped.
#[doc(hidden)]
pub async fn refresh_periodically(acceptor: String, tls: Weak<Server>, period: Duration) {
    loop {
        tokio::time::sleep(period).await;
        let (acceptor, Some(tls)) = (acceptor.clone(), tls.upgrade()) else {
            return;
        };
        // A panic is reported by the panic hook, and leaves the old keys in use.
        let calls = calls(&acceptor, &tls);
        let _ = calls.run(move || refresh(&acceptor, &tls)).await;
    }
}

/// The queue for the reloads of an acceptor's stores.
#[doc(hidden)]
pub fn calls(acceptor: &str, tls: &Server) -> CallQueue {
    CallQueue::shared(
        format!("{} (acceptor {acceptor})", tls.files()),
        "The acceptor keeps its previous keys meanwhile.",
    )
}

/// As [`refresh`], but does not wait for stores that hang. Their queue reports them.
#[doc(hidden)]
pub fn refresh_in_time(acceptor: &str, tls: &Arc<Server>) {
    let (name, keys) = (acceptor.to_owned(), Arc::clone(tls));
    // Half, so that the reload of the configuration that calls this stays within its own deadline.
    let _ = calls(acceptor, tls).call_blocking(DEADLINE / 2, move || refresh(&name, &keys));
}

/// Reloads the key store and trust store of an acceptor if one has changed, and logs the result.
pub fn refresh(acceptor: &str, tls: &Server) {
    match tls.refresh() {
        Ok((false, _)) => {}
        Ok((true, warnings)) => {
            let text = format!("Reloaded the key store and trust store of acceptor {acceptor}");
            Line::server_info(text).log();
            security::KEY_RELOAD_FAILED.end_for(&format!("of acceptor {acceptor}:"));
            for warning in warnings {
                security::CERTIFICATE_NOT_VALID.log(warning);
            }
        }
        Err(error) => security::KEY_RELOAD_FAILED.log(format!(
            "Cannot reload the key store and trust store of acceptor {acceptor}: {error}. It keeps its previous keys; \
             correct the file."
        )),
    }
}

/// Reloads the key store and trust store of an acceptor on an operator's request.
///
/// # Errors
/// The text for the operator, if a store cannot be used.
#[doc(hidden)]
pub fn reload(acceptor: &str, tls: &Server) -> Result<(), String> {
    let warnings = tls.reload().map_err(|error| {
        format!("Cannot reload the key store and trust store of acceptor {acceptor}: {error}. It keeps its previous keys.")
    })?;
    let text = format!("Reloaded the key store and trust store of acceptor {acceptor}");
    Line::server_info(text).log();
    for warning in warnings {
        security::CERTIFICATE_NOT_VALID.log(warning);
    }
    Ok(())
}
