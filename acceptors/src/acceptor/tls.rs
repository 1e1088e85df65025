// SPDX-License-Identifier: Apache-2.0
//! TLS on an acceptor: failed handshakes, and key stores that change while the broker runs.

use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use hind_tls::Server;
use tokio::task::spawn_blocking;

use super::{Acceptor, LINES_PER_MINUTE};
use crate::acceptor::options::AcceptorOptions;
use crate::logging::lines::Line;
use crate::socket::login_budget::Metered;
use crate::socket::{self, Socket};

impl Acceptor {
    /// Lets a client begin with TLS. `None`: it has not, and the log says why.
    pub(super) async fn secure(
        &self,
        tls: &Server,
        socket: Metered,
        peer: SocketAddr,
    ) -> Option<Socket> {
        let why = match socket::tls::accept(tls, socket, peer).await {
            Ok(socket) => return Some(socket),
            Err(why) => why?,
        };
        self.say("tls", LINES_PER_MINUTE, || {
            Line::server_warn(format!(
                "AMQ222208: SSL handshake failed for client from {peer}: {why}."
            ))
        });
        None
    }
}

/// Reads the files of all acceptors that ask for it again when they have changed, from now on.
pub fn watch(acceptors: &[AcceptorOptions], period: Duration) {
    for acceptor in acceptors {
        if let Some(tls) = acceptor.tls.as_ref().filter(|tls| tls.reloads()) {
            tokio::spawn(keep_fresh(
                acceptor.name.clone(),
                Arc::downgrade(tls),
                period,
            ));
        }
    }
}

/// Ends with the acceptor.
async fn keep_fresh(acceptor: String, tls: Weak<Server>, period: Duration) {
    loop {
        tokio::time::sleep(period).await;
        let (acceptor, Some(tls)) = (acceptor.clone(), tls.upgrade()) else {
            return;
        };
        // One that panics has said so, and changes nothing.
        let _ = spawn_blocking(move || refresh(&acceptor, &tls)).await;
    }
}

/// Reads the files of an acceptor again if one has changed, and says what became of it.
pub fn refresh(acceptor: &str, tls: &Server) {
    match tls.refresh() {
        Ok((false, _)) => {}
        Ok((true, warnings)) => {
            let text = format!("acceptor {acceptor} has read its key store and trust store again");
            Line::server_info(text).say();
            let warnings = warnings.into_iter().map(Line::server_warn);
            warnings.for_each(|line| line.say());
        }
        Err(error) => Line::server_error(format!(
            "acceptor {acceptor} goes on with the keys it had: {error}"
        ))
        .say(),
    }
}
