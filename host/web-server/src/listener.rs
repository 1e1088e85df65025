// SPDX-License-Identifier: Apache-2.0
//! One binding of the web server: its listening sockets and its keys.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use hind_config::security::bootstrap::web::Binding;
use hind_connections::acceptor::options::AcceptorOptions;
use hind_connections::acceptor::{binding, is_clients_fault, tls};
use hind_connections::socket::canonical;
use hind_logging::catalogue::{acceptors, security};
use hind_system::blocking::{CallQueue, DEADLINE};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::WebOptions;
use super::connection::{self, Endpoint, Shared};

/// The pause after the system has refused a connection, usually for lack of descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// An open binding.
pub(super) struct Listener {
    /// Scheme, host and the actual port.
    pub url: String,
    pub keys: Option<Weak<hind_tls::Server>>,
    closed: CancellationToken,
    accepting: JoinSet<()>,
}

impl Listener {
    pub async fn open(
        binding: &Binding,
        options: &WebOptions,
        shared: &Arc<Shared>,
    ) -> io::Result<Self> {
        let (keys, warnings) = match &binding.tls {
            Some(tls) => Some(read_keys(tls.clone(), options.folder.clone()).await?),
            None => None,
        }
        .unzip();
        binding::look_up(&binding.host).await;
        let address = AcceptorOptions::new("web", &binding.host, binding.port, Vec::new());
        let sockets = binding::bind(&address, &binding.host)?;
        let scheme = if keys.is_some() { "https" } else { "http" };
        let url = format!("{scheme}://{}:{}", binding.host, sockets[0].1.port());
        for warning in warnings.into_iter().flatten() {
            security::CERTIFICATE_NOT_VALID.log(warning);
        }
        let keys = keys.map(Arc::new);
        if let Some(keys) = keys.as_ref().filter(|keys| keys.reloads()) {
            let period = options.web.scan_period;
            tokio::spawn(tls::refresh_periodically(
                url.clone(),
                Arc::downgrade(keys),
                period,
            ));
        }
        let endpoint = Arc::new(Endpoint {
            shared: Arc::clone(shared),
            apps: binding.apps.clone(),
            tls: keys,
            closed: CancellationToken::new(),
        });
        let mut accepting = JoinSet::new();
        for (socket, _) in sockets {
            accepting.spawn(accept(socket, Arc::clone(&endpoint)));
        }
        let closed = endpoint.closed.clone();
        Ok(Self {
            url,
            keys: endpoint.tls.as_ref().map(Arc::downgrade),
            closed,
            accepting,
        })
    }

    /// Closes the port. Each connection closes after its current response.
    pub async fn close(mut self) {
        self.closed.cancel();
        self.accepting.shutdown().await;
    }
}

async fn read_keys(
    tls: hind_tls::Options,
    folder: PathBuf,
) -> io::Result<(hind_tls::Server, Vec<String>)> {
    let calls = CallQueue::shared(
        format!("{} (web server)", tls.files()),
        "The binding stays closed meanwhile.",
    );
    let read = calls.call(DEADLINE, move || hind_tls::Server::open(tls, &folder));
    read.await?.map_err(io::Error::other)
}

async fn accept(listener: TcpListener, endpoint: Arc<Endpoint>) {
    loop {
        match listener.accept().await {
            Ok((socket, remote)) => connection::admit(socket, canonical(remote), &endpoint),
            Err(error) if is_clients_fault(&error) => {}
            Err(error) => {
                if endpoint.shared.quota.admits("", "accept", 1).is_some() {
                    acceptors::ACCEPT_FAILED.log(format!(
                        "The web server cannot accept connections: {error}. New requests wait while it retries; check \
                         the limit of open files and the free memory."
                    ));
                }
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
        // A displaced connection gives up its descriptor before the next one is accepted.
        tokio::task::yield_now().await;
    }
}
