// SPDX-License-Identifier: Apache-2.0
//! The handshake of TLS, and files that change while the broker runs.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use hind_tls::{Certificate, Server};
use tokio::net::lookup_host;
use tokio::task::spawn_blocking;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::rustls::server::Acceptor as Hello;
use tokio_rustls::rustls::{self, InvalidMessage};

use super::{Acceptor, LINES_PER_MINUTE};
use crate::connection::login_budget::Metered;
use crate::logging::lines::Line;
use crate::options::AcceptorOptions;
use crate::socket::Socket;

impl Acceptor {
    /// Lets a client begin with TLS. `None`: it has not, and the log says why.
    pub(super) async fn secure(
        &self,
        tls: &Server,
        socket: Metered,
        peer: SocketAddr,
    ) -> Option<Socket> {
        let why = match shake_hands(tls, socket, peer).await {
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

/// Speaks TLS with somebody who has connected.
///
/// # Errors
/// Why that came to nothing; `None`: he has looked whether somebody listens, and has gone.
pub(crate) async fn shake_hands(
    tls: &Server,
    socket: impl Into<Metered>,
    peer: SocketAddr,
) -> Result<Socket, Option<String>> {
    let shaking = greet(tls, socket.into(), peer);
    let shaken = match tls.handshake_timeout() {
        Some(patience) => tokio::time::timeout(patience, shaking).await,
        None => Ok(shaking.await),
    };
    match shaken {
        Ok(Ok(socket)) => Ok(socket),
        Ok(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => Err(None),
        Ok(Err(error)) => Err(Some(reason(&error))),
        Err(_) => Err(Some("it took too long".to_owned())),
    }
}

async fn greet(tls: &Server, socket: Metered, peer: SocketAddr) -> io::Result<Socket> {
    let hello = LazyConfigAcceptor::new(Hello::default(), socket).await?;
    let name = hello.client_hello().server_name().map(str::to_owned);
    if !tls.answers_to(name.as_deref()) {
        let name = name.unwrap_or_default();
        return Err(io::Error::other(format!(
            "it asks for {name}, which sniHost does not let in"
        )));
    }
    let stream = hello.into_stream(tls.config()).await?;
    let socket = Socket::AcceptedTls(Box::new(stream));
    if tls.verifies_host()
        && let Some(certificate) = socket.certificate()
        && !is_for(&certificate, peer).await
    {
        let names = certificate.host_names().join(", ");
        return Err(io::Error::other(format!(
            "its certificate is for {names}, and verifyHost wants its own host there"
        )));
    }
    Ok(socket)
}

/// Whether one of the hosts that a certificate names is where the client is.
async fn is_for(certificate: &Certificate, peer: SocketAddr) -> bool {
    for name in certificate.host_names() {
        if let Ok(mut addresses) = lookup_host((name.as_str(), 0)).await
            && addresses.any(|address| address.ip().to_canonical() == peer.ip().to_canonical())
        {
            return true;
        }
    }
    false
}

fn reason(error: &io::Error) -> String {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
    match inner {
        Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
            "it does not speak TLS".to_owned()
        }
        _ => error.to_string(),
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
