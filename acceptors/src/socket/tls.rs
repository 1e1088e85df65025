// SPDX-License-Identifier: Apache-2.0
//! The server side of the TLS handshake, for acceptors and the witness.

use std::io;
use std::net::SocketAddr;

use hind_tls::{Certificate, Server};
use tokio::net::lookup_host;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::rustls::server::Acceptor as Hello;
use tokio_rustls::rustls::{self, InvalidMessage};

use super::Socket;
use super::login_budget::Metered;

/// Speaks TLS with somebody who has connected.
///
/// # Errors
/// Why that came to nothing; `None`: he has looked whether somebody listens, and has gone.
pub(crate) async fn accept(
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
