// SPDX-License-Identifier: Apache-2.0
//! Connects to a peer, and reconnects with a back-off.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_ha::peer::codec::{ANSWER, is_welcome, other_version};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::Instant;

use super::{Peers, TIMEOUT};
use crate::logging::catalogue::peers;
use crate::socket::Socket;

/// The first and the longest pause between attempts. It grows while links end at once, as they do with the wrong broker.
const PAUSE: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The longest pause after a broker closed without answering: it belongs to no pair, or is still starting.
const UNANSWERED_PAUSE_MAX: Duration = Duration::from_secs(1);
/// A link that lasts longer resets the pause.
const STABLE_AFTER: Duration = Duration::from_secs(1);

/// Keeps a link to the broker at this address for as long as this one runs.
pub(super) async fn maintain(peers: Arc<Peers>, address: String) {
    let mut is_logged = false;
    let mut pause = PAUSE;
    loop {
        // The lookup is not part of the time limit. The resolver logs a failure, and the connection then fails too.
        let _ = peers.dialer.resolver().resolve(&address).await;
        match tokio::time::timeout(TIMEOUT, connect(&peers, &address)).await {
            Ok(Some((socket, Some(true)))) => {
                is_logged = false;
                let began = Instant::now();
                Arc::clone(&peers).serve(socket, BytesMut::new()).await;
                pause = if began.elapsed() > STABLE_AFTER {
                    PAUSE
                } else {
                    PAUSE_MAX.min(pause * 2)
                };
            }
            Ok(Some((_, None))) => pause = UNANSWERED_PAUSE_MAX.min(pause * 2),
            Ok(Some((_, Some(false)))) => {
                pause = PAUSE_MAX;
                if !std::mem::replace(&mut is_logged, true) {
                    peers::CREDENTIALS_REFUSED.log(format!(
                        "The broker at {address} refused the replication connection: wrong cluster credentials. Set the \
                         same cluster-user and cluster-password on both brokers."
                    ));
                }
            }
            _ => {}
        }
        tokio::time::sleep(pause).await;
    }
}

/// Connects and sends the greeting. Returns the socket and whether the credentials were accepted, which is `None` if no
/// usable answer came.
async fn connect(peers: &Peers, address: &str) -> Option<(Socket, Option<bool>)> {
    let greeting = &peers.options.as_ref()?.greeting;
    let mut socket = peers.dialer.connect(address).await.ok()?;
    socket.write_all(&greeting.encode()).await.ok()?;
    socket.flush().await.ok()?;
    let mut answer = [0; ANSWER];
    let welcome = match socket.read_exact(&mut answer).await {
        Ok(_) => match other_version(&answer) {
            Some(version) => {
                peers.warn_of_version(address, version);
                None
            }
            None => Some(is_welcome(&answer).ok()?),
        },
        Err(_) => None,
    };
    Some((socket, welcome))
}
