// SPDX-License-Identifier: Apache-2.0
//! A witness: a small process that does nothing but vote on which of two brokers may serve.

use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use hind_connections::acceptor::binding;
use hind_connections::acceptor::options::AcceptorOptions;
use hind_connections::socket::{Socket, canonical, tls};
use hind_connections::vote_server::{VoteServer, VoteServerOptions, about};
use hind_disk::data_directory;
use hind_disk::lock_file::LockFile;
pub use hind_ha::peer::codec::Greeting;
use hind_logging::catalogue::arbiters;
use hind_logging::line::Line;
use hind_logging::quota::Quota;
use hind_system::clock::Clock;
use hind_system::signals::Signals;
use hind_system::systemd::{self, NotifyState};
use hind_tls::Server;
use tokio::net::TcpListener;
use tokio::runtime;

/// How long a stop waits for a running write.
const WRITE_WAIT: Duration = Duration::from_secs(1);

/// The options of a witness.
#[derive(Clone, Debug)]
pub struct WitnessOptions {
    /// Where it listens (`host:port`).
    pub listen: String,
    /// The directory of its vote state; created if it is missing.
    pub data: PathBuf,
    /// The `cluster-user` and `cluster-password` that clients must send; `None` admits all.
    pub member: Option<Greeting>,
    /// The TLS configuration; `None` for plain TCP.
    pub tls: Option<Arc<Server>>,
}

/// Runs until a signal stops it.
///
/// # Errors
/// The folder or the address cannot be used, or what was written there cannot be read.
pub fn run(options: WitnessOptions) -> io::Result<()> {
    data_directory::create(&options.data).map_err(about(&options.data))?;
    let lock = LockFile::lock_at(&options.data.join("witness.lock"))?;
    let path = options.data.join("witness.state");
    if !path.exists() {
        // An earlier run may have created the folder, and failed to sync it.
        data_directory::sync_ancestors(&[&options.data]).map_err(about(&options.data))?;
    }
    let member = options.member;
    let server = VoteServer::open(VoteServerOptions { path, member }, Clock::start())?;
    let server = Arc::new(server);
    let runtime = runtime::Builder::new_current_thread()
        .max_blocking_threads(1)
        .enable_all()
        .build()?;
    let outcome = runtime.block_on(async {
        let mut signals = Some(Signals::new()?);
        let (listener, address) = listen(&options.listen).map_err(|error| {
            io::Error::new(
                error.kind(),
                format!("cannot listen on {}: {error}", options.listen),
            )
        })?;
        Line::server_info(format!(
            "Started witness at {address}, with its vote state in {}",
            options.data.display()
        ))
        .log();
        systemd::notify(&[NotifyState::Ready]);
        tokio::spawn(feed_watchdog());
        tokio::select! {
            () = accept(&listener, &server, options.tls) => {}
            () = watch_disk(&server) => {}
            () = Signals::next_reporting(&mut signals, || status(&server)) => {}
        }
        systemd::notify(&[NotifyState::Stopping]);
        Ok(())
    });
    let stopping = Instant::now();
    runtime.shutdown_timeout(WRITE_WAIT);
    if stopping.elapsed() >= WRITE_WAIT {
        // No other witness may use the folder while a write can still arrive.
        std::mem::forget(lock);
    }
    outcome
}

/// Tests the disk whether or not a broker asks, and keeps the status that `systemctl status` shows. Never ends.
async fn watch_disk(server: &VoteServer) {
    let mut shown = String::new();
    loop {
        server.test_disk();
        tokio::time::sleep(Duration::from_secs(1)).await;
        let status = status(server);
        if status != shown {
            systemd::notify(&[NotifyState::Status(&status)]);
            shown = status;
        }
    }
}

fn status(server: &VoteServer) -> String {
    match server.disk_fault() {
        Some(cause) => format!("the witness cannot store votes: {cause}"),
        None => "the witness can store votes".to_owned(),
    }
}

/// Listens at the first address of `host:port` that can be bound.
fn listen(text: &str) -> io::Result<(TcpListener, SocketAddr)> {
    let options = AcceptorOptions::new("the witness", "::", 0, Vec::new());
    let mut outcome = Err(io::Error::other("the host name resolves to no address"));
    for address in text.to_socket_addrs()? {
        outcome = outcome.or_else(|_| binding::listen(&options, address));
    }
    outcome
}

/// Runs on the thread that answers the brokers, so it stops when that hangs.
async fn feed_watchdog() {
    let Some(period) = systemd::watchdog_period() else {
        return;
    };
    loop {
        systemd::notify(&[NotifyState::Watchdog]);
        tokio::time::sleep(period).await;
    }
}

/// Never ends.
async fn accept(listener: &TcpListener, server: &Arc<VoteServer>, tls: Option<Arc<Server>>) {
    let quota = Quota::default();
    loop {
        match listener.accept().await {
            Ok((socket, peer)) => {
                let (server, tls) = (Arc::clone(server), tls.clone());
                tokio::spawn(async move {
                    let socket = match &tls {
                        Some(tls) => match tls::accept(tls, socket, peer).await {
                            Ok(socket) => socket,
                            Err(why) => return refused(canonical(peer), why),
                        },
                        None => Socket::Plain(socket),
                    };
                    server.vote(socket, BytesMut::new()).await;
                });
            }
            // Usually a lack of descriptors, which ends when a connection closes.
            Err(error) => {
                if quota.admits("", "accept", 1).is_some() {
                    arbiters::WITNESS_ACCEPT_FAILED.log(format!(
                        "The witness cannot accept connections: {error}. It retries; check the limit on open files."
                    ));
                }
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

/// Logs a failed handshake, unless the client only closed the connection.
fn refused(peer: SocketAddr, why: Option<String>) {
    if let Some(why) = why {
        arbiters::WITNESS_HANDSHAKE_FAILED.log(format!(
            "TLS handshake with {peer} failed: {why}. The connection is closed; compare the TLS parameters of the witness \
             and of the broker's connector."
        ));
    }
}
