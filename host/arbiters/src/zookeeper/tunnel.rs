// SPDX-License-Identifier: Apache-2.0
//! TLS for the ZooKeeper library, which accepts neither a certificate verifier nor a socket.
//!
//! The library connects to a loopback port for each server, and a tunnel forwards the connection through a [`Dialer`], so that
//! certificates are checked as for every connector. A tunnel presents this broker's client certificate and must therefore be
//! closed to other local processes. The library proves itself with a random secret, in the authentication packet that it sends
//! with its connect request. The tunnel answers that packet itself.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use hind_connections::connector::dialer::Dialer;
use hind_connections::socket::Socket;
use hind_system::entropy;
use hind_system::resolver::Resolver;
use hind_tls::{Client, Pem};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, copy, split};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use zookeeper_client::Connector;

use super::connect_string::{Server, Transport};

/// How long a local connection may take to present the secret, and the server to open the session.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
const HANDSHAKE_FRAME_BYTES_MAX: u32 = 1024;
const CONNECTIONS_MAX: usize = 64;
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// One tunnel for each server. They close when this is dropped.
pub(super) struct Tunnels {
    /// Where the tunnels listen.
    pub addresses: Vec<SocketAddr>,
    shared: Arc<Shared>,
    _listeners: JoinSet<()>,
}

/// The start of a connection that has presented the secret.
struct Handshake {
    connect_request: Vec<u8>,
    /// The id under which the library expects the reply to its authentication packet.
    authentication_xid: [u8; 4],
}

struct Shared {
    dialer: Dialer,
    secret: u128,
    /// The last error of each server, which the library cannot see.
    failures: Mutex<BTreeMap<String, io::Error>>,
}

impl Tunnels {
    pub async fn open(servers: &[Server], pem: &Pem, resolver: &Resolver) -> io::Result<Self> {
        let client = Client::from_pem(pem).map_err(io::Error::other)?;
        let plain = servers.iter().filter(|it| it.transport == Transport::Plain);
        let plain = plain.map(|server| (server.address.clone(), None)).collect();
        Self::through(
            Dialer::with_resolver(plain, Some(client), resolver.clone()),
            servers,
        )
        .await
    }

    async fn through(dialer: Dialer, servers: &[Server]) -> io::Result<Self> {
        let shared = Arc::new(Shared {
            dialer,
            secret: entropy::node_seed()?,
            failures: Mutex::default(),
        });
        let (mut addresses, mut listeners) = (Vec::new(), JoinSet::new());
        for server in servers {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
            addresses.push(listener.local_addr()?);
            listeners.spawn(Arc::clone(&shared).accept(listener, server.address.clone()));
        }
        Ok(Self {
            addresses,
            shared,
            _listeners: listeners,
        })
    }

    /// Makes the library present the secret.
    pub fn authorize(&self, connector: Connector) -> Connector {
        connector.with_auth("tunnel", &self.shared.secret.to_be_bytes())
    }

    /// Why servers could not be reached since the last call.
    pub fn take_failures(&self) -> Vec<String> {
        let failures = std::mem::take(&mut *self.shared.failures.lock());
        let failures = failures.into_iter();
        failures
            .map(|(server, error)| format!("{server}: {error}"))
            .collect()
    }
}

impl Shared {
    async fn accept(self: Arc<Self>, listener: TcpListener, server: String) {
        let mut connections = JoinSet::new();
        loop {
            let accepted = listener.accept().await;
            while connections.try_join_next().is_some() {}
            match accepted {
                Ok((local, _)) if connections.len() < CONNECTIONS_MAX => {
                    connections.spawn(Arc::clone(&self).forward(local, server.clone()));
                }
                Ok(_) => {}
                Err(_) => sleep(ACCEPT_RETRY).await,
            }
        }
    }

    async fn forward(self: Arc<Self>, mut local: TcpStream, server: String) {
        let Ok(Some(handshake)) = timeout(HANDSHAKE_TIMEOUT, self.admit(&mut local)).await else {
            return;
        };
        let opening = timeout(
            HANDSHAKE_TIMEOUT,
            self.open_session(&mut local, &server, &handshake),
        );
        match opening.await.unwrap_or_else(|elapsed| Err(elapsed.into())) {
            Ok(remote) => {
                self.failures.lock().remove(&server);
                let (mut from_server, mut to_server) = split(remote);
                let (mut from_library, mut to_library) = local.split();
                // The library notices the end of the connection, whatever caused it.
                tokio::select! {
                    _ = copy(&mut from_library, &mut to_server) => {}
                    _ = copy(&mut from_server, &mut to_library) => {}
                }
            }
            Err(error) => drop(self.failures.lock().insert(server, error)),
        }
    }

    /// `None` unless the secret follows the connect request.
    async fn admit(&self, local: &mut TcpStream) -> Option<Handshake> {
        let connect_request = read_frame(local).await.ok()?;
        let authentication = read_frame(local).await.ok()?;
        let presented = u128::from_be_bytes(*authentication.last_chunk()?);
        (presented == self.secret).then_some(Handshake {
            connect_request,
            authentication_xid: *authentication[4..].first_chunk()?,
        })
    }

    async fn open_session(
        &self,
        local: &mut TcpStream,
        server: &str,
        handshake: &Handshake,
    ) -> io::Result<Socket> {
        let mut remote = self.dialer.connect(server).await?;
        remote.write_all(&handshake.connect_request).await?;
        remote.flush().await?;
        let mut replies = read_frame(&mut remote).await?;
        // A reply header: its length, the xid, then zeros for the zxid and the error code.
        replies.extend(16u32.to_be_bytes());
        replies.extend(handshake.authentication_xid);
        replies.extend([0; 12]);
        local.set_nodelay(true)?;
        local.write_all(&replies).await?;
        Ok(remote)
    }
}

/// One frame of the handshake, with its length prefix.
async fn read_frame(from: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let length = from.read_u32().await?;
    if length > HANDSHAKE_FRAME_BYTES_MAX {
        let problem = format!("a frame of {length} bytes is not a ZooKeeper handshake");
        return Err(io::Error::new(io::ErrorKind::InvalidData, problem));
    }
    let mut frame = length.to_be_bytes().to_vec();
    frame.resize(4 + length as usize, 0);
    from.read_exact(&mut frame[4..]).await?;
    Ok(frame)
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn connect(tunnels: &Tunnels, request: u8, secret: u128) -> TcpStream {
        let mut local = TcpStream::connect(tunnels.addresses[0])
            .await
            .expect("connected");
        let frames = [
            &[0, 0, 0, 1, request, 0, 0, 0, 20, 0, 0, 0, 7],
            &secret.to_be_bytes()[..],
        ]
        .concat();
        local.write_all(&frames).await.expect("sent");
        local
    }

    #[tokio::test]
    async fn only_a_connection_with_the_secret_is_forwarded_and_the_secret_is_not() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("bound");
        let server = Server {
            address: listener.local_addr().expect("an address").to_string(),
            transport: Transport::Plain,
        };
        let tunnels = Tunnels::through(Dialer::default(), &[server])
            .await
            .expect("open");
        let secret = tunnels.shared.secret;

        let mut stranger = connect(&tunnels, 1, !secret).await;
        assert!(stranger.read_u8().await.is_err());

        let mut library = connect(&tunnels, 2, secret).await;
        let (mut remote, _) = listener.accept().await.expect("accepted");
        assert_eq!(
            read_frame(&mut remote).await.expect("read"),
            [0, 0, 0, 1, 2]
        );
        remote.write_all(&[0, 0, 0, 1, 3]).await.expect("sent");
        assert_eq!(
            read_frame(&mut library).await.expect("read"),
            [0, 0, 0, 1, 3]
        );
        assert_eq!(
            read_frame(&mut library).await.expect("read"),
            [&[0, 0, 0, 16, 0, 0, 0, 7][..], &[0; 12]].concat()
        );
        library.write_u8(4).await.expect("sent");
        assert_eq!(remote.read_u8().await.expect("read"), 4);
    }
}
