// SPDX-License-Identifier: Apache-2.0
//! Connects to a peer, and reconnects with a back-off.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_ha::identity::BrokerId;
use hind_ha::peer::codec::{ANSWER, is_welcome, other_version};
use hind_logging::catalogue::peers;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::Instant;

use super::{Peers, TIMEOUT};
use crate::socket::Socket;

/// The first and the longest pause between attempts. It grows while links end at once, as they do with the wrong broker.
pub(super) const PAUSE: Duration = Duration::from_millis(100);
pub(super) const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The longest pause after a broker closed without answering: it belongs to no pair, or is still starting.
const UNANSWERED_PAUSE_MAX: Duration = Duration::from_secs(1);
/// A link that lasts longer resets the pause.
const STABLE_AFTER: Duration = Duration::from_secs(1);

/// Keeps a link to the broker at this address for as long as this one runs.
pub(super) async fn maintain(peers: Arc<Peers>, address: String) {
    let mut attempts = Attempts::new(peers, address);
    loop {
        let pause = attempts.next().await;
        tokio::time::sleep(pause).await;
    }
}

/// The connection attempts at one address.
pub(super) struct Attempts {
    peers: Arc<Peers>,
    address: String,
    pause: Duration,
    is_refusal_logged: bool,
    /// The id and the announced address of the broker that last answered.
    pub broker: Option<(BrokerId, Arc<str>)>,
    /// The last attempt has arrived at this broker.
    pub is_own_address: bool,
}

/// The answer to a greeting.
enum Answer {
    Welcome(Socket),
    WrongCredentials,
    /// No usable answer came.
    Missing,
    /// This broker has connected to itself.
    Own,
}

impl Attempts {
    pub fn new(peers: Arc<Peers>, address: String) -> Self {
        Self {
            peers,
            address,
            pause: PAUSE,
            is_refusal_logged: false,
            broker: None,
            is_own_address: false,
        }
    }

    /// Connects, and serves the link until it ends. Returns the pause before the next attempt.
    pub async fn next(&mut self) -> Duration {
        let (peers, address) = (&self.peers, &self.address);
        // The lookup is not part of the time limit. The resolver logs a failure, and the connection then fails too.
        let _ = peers.dialer.resolver().resolve(address).await;
        match tokio::time::timeout(TIMEOUT, connect(peers, address)).await {
            Ok(Some(Answer::Welcome(socket))) => {
                self.is_refusal_logged = false;
                let began = Instant::now();
                let broker = Arc::clone(peers).serve(socket, BytesMut::new()).await;
                self.broker = broker.or(self.broker.take());
                self.pause = if began.elapsed() > STABLE_AFTER {
                    PAUSE
                } else {
                    PAUSE_MAX.min(self.pause * 2)
                };
            }
            Ok(Some(Answer::Missing)) => self.pause = UNANSWERED_PAUSE_MAX.min(self.pause * 2),
            Ok(Some(Answer::WrongCredentials)) => {
                self.pause = PAUSE_MAX;
                if !std::mem::replace(&mut self.is_refusal_logged, true) {
                    peers::CREDENTIALS_REFUSED.log(format!(
                        "The broker at {address} refused the replication connection: wrong cluster credentials. Set the \
                         same cluster-user and cluster-password on both brokers."
                    ));
                }
            }
            Ok(Some(Answer::Own)) => (self.pause, self.is_own_address) = (PAUSE_MAX, true),
            Ok(None) | Err(_) => {}
        }
        self.pause
    }
}

/// Connects and sends the greeting.
async fn connect(peers: &Peers, address: &str) -> Option<Answer> {
    let greeting = &peers.options.as_ref()?.greeting;
    let mut socket = peers.dialer.connect(address).await.ok()?;
    let pending = peers.resolved.greets(socket.tcp().local_addr().ok()?);
    socket.write_all(&greeting.encode()).await.ok()?;
    socket.flush().await.ok()?;
    let mut answer = [0; ANSWER];
    if socket.read_exact(&mut answer).await.is_err() {
        return Some(match pending.is_to_self() {
            true => Answer::Own,
            false => Answer::Missing,
        });
    }
    if let Some(version) = other_version(&answer) {
        peers.warn_of_version(address, version);
        return Some(Answer::Missing);
    }
    Some(match is_welcome(&answer).ok()? {
        true => Answer::Welcome(socket),
        false => Answer::WrongCredentials,
    })
}
