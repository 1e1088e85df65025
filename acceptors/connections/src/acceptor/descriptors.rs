// SPDX-License-Identifier: Apache-2.0
//! Keeps clients from taking the file descriptors that the journal, pages, large bodies, peers and arbiters need.
//!
//! The counts are static because the limit belongs to the process, which may run several brokers.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hind_logging::catalogue::acceptors;
use rustix::process::{Resource, getrlimit};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use super::{Acceptor, Admission, Metered};

/// Descriptors that clients do not get: 64 for pages and large bodies, 32 for the journal, [`SCREENED`], and the rest for
/// listeners, logs, peers, arbiters, LDAP and the web server's first connections.
const RESERVED: u64 = 224;
/// Connections beyond the limit that are examined at the same time.
const SCREENED: usize = 32;
/// How long such a connection has to identify itself as a peer. A peer gives up after the same time.
const SCREENING_TIMEOUT: Duration = Duration::from_millis(500);

static CLIENTS: AtomicU64 = AtomicU64::new(0);
static SCREENING: Semaphore = Semaphore::const_new(SCREENED);

/// The descriptor of one client connection; dropping it frees the descriptor for another.
#[derive(Debug)]
pub struct ClientPermit(());

impl ClientPermit {
    /// `None` when clients have all the descriptors that they may have.
    pub fn take() -> Option<Self> {
        let earlier = CLIENTS.fetch_add(1, Ordering::Relaxed);
        let permit = Self(());
        (earlier < clients_allowed(descriptor_limit())).then_some(permit)
    }
}

impl Drop for ClientPermit {
    fn drop(&mut self) {
        CLIENTS.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Read each time, because an operator can raise it with `prlimit` while the broker runs.
fn descriptor_limit() -> u64 {
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// Under a very low limit, clients still get a quarter of it.
fn clients_allowed(limit: u64) -> u64 {
    limit.saturating_sub(RESERVED).max(limit / 4)
}

impl Acceptor {
    /// Handles a connection for which no [`ClientPermit`] is left. Peers and voters use the clients' ports, so it is closed
    /// only when it turns out to be neither. Waits while too many others are being examined.
    pub(super) async fn screen(self: &Arc<Self>, socket: TcpStream, peer: SocketAddr) {
        if let Some(suppressed) = self.context.quota.admits("", "descriptors", 1) {
            let limit = descriptor_limit();
            let refused = match suppressed {
                0 => String::new(),
                count => format!(" {count} others were refused since the last such line."),
            };
            acceptors::DESCRIPTORS_EXHAUSTED.log(format!(
                "Connection limit reached: clients may use {} of the process's {limit} file descriptors. Refusing new \
                 clients, such as {peer} on acceptor {}, until others disconnect. Raise the hard limit of open files \
                 (ulimit -n, LimitNOFILE) to allow more.{refused}",
                clients_allowed(limit),
                self.options.name
            ));
        }
        let slot = SCREENING.acquire().await;
        // A socket that is gone already fails at the first read.
        let _ = socket.set_nodelay(self.options.tcp_no_delay);
        let socket = Metered::new(socket, self.context.login_budget.open());
        let acceptor = Arc::clone(self);
        tokio::spawn(async move {
            let never = CancellationToken::new();
            let entering = acceptor.enter(socket, peer, never, Admission::PeersOnly);
            // Either way the socket has been handed to its link, or is closed here.
            let _ = tokio::time::timeout(SCREENING_TIMEOUT, entering).await;
            drop(slot);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_get_the_limit_less_the_reserve_but_at_least_a_quarter() {
        assert_eq!(clients_allowed(1024), 800);
        assert_eq!(clients_allowed(256), 64);
    }
}
