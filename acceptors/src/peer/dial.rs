// SPDX-License-Identifier: Apache-2.0
//! Connects to a peer, again and again.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_ha::peer::codec::{ANSWER, is_welcome, other_version};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::Instant;

use super::{PATIENCE, Peers};
use crate::logging::catalogue::peers;
use crate::socket::Socket;

/// The pause before the next attempt, and how long it grows while links end as soon as they have begun: that broker is not
/// the one that is looked for.
const PAUSE: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// How long it grows with one that hangs up without a word: it is no half of a pair, or is just coming up.
const UNHEARD: Duration = Duration::from_secs(1);
/// A link that lasted longer was of use.
const OF_USE: Duration = Duration::from_secs(1);

/// Keeps a link to the broker at this address for as long as this one runs.
pub(super) async fn keep(peers: Arc<Peers>, address: String) {
    let mut told = false;
    let mut pause = PAUSE;
    loop {
        // The lookup is not part of the time limit. The resolver logs a failure, and the connection then fails too.
        let _ = peers.dialer.resolver().resolve(&address).await;
        match tokio::time::timeout(PATIENCE, connect(&peers, &address)).await {
            Ok(Some((socket, Some(true)))) => {
                told = false;
                let began = Instant::now();
                Arc::clone(&peers).serve(socket, BytesMut::new()).await;
                pause = if began.elapsed() > OF_USE {
                    PAUSE
                } else {
                    PAUSE_MAX.min(pause * 2)
                };
            }
            Ok(Some((_, None))) => pause = UNHEARD.min(pause * 2),
            Ok(Some((_, Some(false)))) => {
                pause = PAUSE_MAX;
                if !std::mem::replace(&mut told, true) {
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

/// A connection, and whether this broker is welcome there; `None`: the other one has hung up without a word.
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
