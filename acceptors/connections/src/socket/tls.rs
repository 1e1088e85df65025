// SPDX-License-Identifier: Apache-2.0
//! The server side of the TLS handshake, for acceptors and the witness.

use std::future::poll_fn;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::pin::{Pin, pin};

use hind_system::blocking::DEADLINE;
use hind_system::resolver::lookup_calls;
use hind_tls::{Certificate, Server};
use tokio::sync::Semaphore;
use tokio::time::Instant;
use tokio::time::error::Elapsed;
use tokio_rustls::rustls::server::Acceptor as Hello;
use tokio_rustls::rustls::{self, InvalidMessage, ProtocolVersion};
use tokio_rustls::{LazyConfigAcceptor, StartHandshake};

use super::login_budget::Metered;
use super::start_queue::{StartQueue, has_left};
use super::{Socket, revocation};

/// Runs the TLS handshake on an accepted connection.
///
/// # Errors
/// The reason for the log; `None` if the client only closed the connection, as a health check does.
pub async fn accept(
    tls: &Server,
    socket: impl Into<Metered>,
    peer: SocketAddr,
) -> Result<Socket, Option<String>> {
    accept_in_order(tls, socket.into(), peer, None).await
}

/// [`accept`], with a wait in `queue` between the client's hello and the costly answer.
pub(crate) async fn accept_in_order(
    tls: &Server,
    socket: Metered,
    peer: SocketAddr,
    queue: Option<&StartQueue>,
) -> Result<Socket, Option<String>> {
    let mut began = Instant::now();
    let hello = step(
        tls,
        began,
        pin!(LazyConfigAcceptor::new(Hello::default(), socket)),
    )
    .await?;
    if let Some(queue) = queue {
        began += queue.wait().await;
        // Otherwise a long queue would be served only with answers that come too late.
        if has_left(hello.io.tcp()).await {
            return Err(None);
        }
    }
    let socket = step(tls, began, pin!(handshake(tls, hello, peer))).await?;
    // Outside the handshake's time limit, which would turn a soft failure into a refusal.
    revocation::check(tls.revocation().as_ref(), socket.chain()).await?;
    Ok(socket)
}

/// Runs a part of a handshake, within the time limit of the whole.
async fn step<T>(
    tls: &Server,
    began: Instant,
    running: Pin<&mut impl Future<Output = io::Result<T>>>,
) -> Result<T, Option<String>> {
    let outcome = match tls.handshake_timeout() {
        Some(limit) => {
            match tokio::time::timeout(limit.saturating_sub(began.elapsed()), running).await {
                Ok(outcome) => outcome,
                Err(Elapsed { .. }) => return Err(Some(format!("timed out after {limit:?}"))),
            }
        }
        None => running.await,
    };
    outcome.map_err(|error| (error.kind() != io::ErrorKind::UnexpectedEof).then(|| reason(&error)))
}

async fn handshake(
    tls: &Server,
    mut hello: StartHandshake<Metered>,
    peer: SocketAddr,
) -> io::Result<Socket> {
    let name = hello.client_hello().server_name().map(str::to_owned);
    if !tls.answers_to(name.as_deref()) {
        let name = name.unwrap_or_default();
        return Err(io::Error::other(format!(
            "the requested server name {name:?} does not match sniHost"
        )));
    }
    hello.io.hold_output();
    let config = tls.config_resuming(revocation::is_known_to_pass);
    let mut stream = match hello.into_stream(config).into_fallible().await {
        Ok(stream) => stream,
        Err((error, mut socket)) => {
            // The alert tells the client why; the handshake's error matters more than its loss.
            let _ = poll_fn(|cx| socket.poll_release(cx)).await;
            return Err(error);
        }
    };
    let (socket, session) = stream.get_mut();
    socket.end_handshake();
    // Before TLS 1.3, the client waits for the server's last message.
    if session.protocol_version() != Some(ProtocolVersion::TLSv1_3) {
        poll_fn(|cx| socket.poll_release(cx)).await?;
    }
    let socket = Socket::AcceptedTls(Box::new(stream));
    if tls.verifies_host()
        && let Some(certificate) = socket.certificate()
        && !is_for(&certificate, peer).await
    {
        let names = certificate.host_names().join(", ");
        return Err(io::Error::other(format!(
            "verifyHost is set, and no host in the client's certificate ({names}) has the client's address"
        )));
    }
    Ok(socket)
}

/// Whether a host that the certificate names resolves to the client's address.
async fn is_for(certificate: &Certificate, peer: SocketAddr) -> bool {
    for name in certificate.host_names() {
        if let Ok(Some(mut addresses)) = tokio::time::timeout(DEADLINE, look_up(name)).await
            && addresses.any(|address| address.ip().to_canonical() == peer.ip().to_canonical())
        {
            return true;
        }
    }
    false
}

/// A fleet of clients has too many names for a cache, so the number of lookups is limited instead.
async fn look_up(name: &str) -> Option<impl Iterator<Item = SocketAddr> + use<>> {
    static LOOKUPS: Semaphore = Semaphore::const_new(16);
    let (permit, host) = (LOOKUPS.acquire().await.ok()?, name.to_owned());
    let look_up = move || {
        let _permit = permit;
        (host, 0).to_socket_addrs()
    };
    lookup_calls(name).run(look_up).await.ok()?.ok()
}

fn reason(error: &io::Error) -> String {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
    match inner {
        Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
            "not an SSL/TLS record; set sslEnabled=true on the client".to_owned()
        }
        _ => error.to_string(),
    }
}
