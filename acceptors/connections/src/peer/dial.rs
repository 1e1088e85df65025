// SPDX-License-Identifier: Apache-2.0
//! Connects to a peer, and reconnects with a back-off.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_ha::peer::codec::{ANSWER, is_welcome, other_version};
use hind_logging::catalogue::peers;
use hind_model::backoff::Backoff;
use hind_system::entropy;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::links::{Introduction, STABLE_AFTER};
use super::options::Dials;
use super::{Peers, TIMEOUT};
use crate::socket::Socket;

/// The first and the longest pause between attempts. It grows while links end at once, as they do with the wrong broker.
const PAUSE: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The longest pause after a broker closed without answering: it belongs to no pair, or is still starting. Also the pause at
/// a closed port while this broker has its peer.
const UNANSWERED_PAUSE_MAX: Duration = Duration::from_secs(1);
/// How much later a broker dials that does so only while it is passive. The other side's link usually exists by then; a
/// 0.2.0 backup would make its own in any case, and so replace this one's.
const PASSIVE_DELAY: Duration = Duration::from_millis(250);

/// Keeps a link to the broker at this address. Cancelling `lost` ends the attempts, but not an open link.
pub(super) async fn maintain(peers: Arc<Peers>, address: String, lost: CancellationToken) {
    let dialing = peers.dialing.clone();
    let mut attempts = Attempts::new(peers, address);
    while lost.run_until_cancelled(attempts.due()).await.is_some() && !dialing.is_cancelled() {
        attempts.next().await;
        lost.run_until_cancelled(attempts.back_off()).await;
    }
}

/// The connection attempts at one address.
struct Attempts {
    peers: Arc<Peers>,
    address: String,
    pause: Duration,
    /// The attempts in a row that were not answered, or whose link ended at once.
    failures: u32,
    /// Changes when the back-off is to end.
    redials: watch::Receiver<()>,
    is_refusal_logged: bool,
    /// The broker that last answered.
    broker: Option<Introduction>,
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
    fn new(peers: Arc<Peers>, address: String) -> Self {
        Self {
            redials: peers.links.redials(),
            peers,
            address,
            pause: PAUSE,
            failures: 0,
            is_refusal_logged: false,
            broker: None,
        }
    }

    /// Waits until this broker lacks a link to the one at the address, and it is this broker's turn to dial.
    async fn due(&mut self) {
        loop {
            while self.is_linked() {
                // The end of a link that did not last is not signalled.
                let _ = timeout(UNANSWERED_PAUSE_MAX, self.redials.changed()).await;
                sleep(jittered(PAUSE)).await;
            }
            if self.dials_in_any_role() {
                return;
            }
            let mut is_passive = self.peers.is_passive.subscribe();
            // The sender is part of `peers`.
            let _ = is_passive.wait_for(|it| *it).await;
            sleep(PASSIVE_DELAY).await;
            if *is_passive.borrow() && !self.is_linked() {
                return;
            }
        }
    }

    /// Whether a link, in either direction, is open to the broker that the address leads to. A second one would replace it.
    fn is_linked(&self) -> bool {
        let known = self.broker.as_ref().map(|it| it.broker);
        let links = &self.peers.links;
        links.any(|it| Some(it.broker) == known || *it.address == *self.address)
    }

    fn dials_in_any_role(&self) -> bool {
        // Of two competing primaries one dials, as their announced addresses decide.
        let address = self
            .broker
            .as_ref()
            .map_or(&*self.address, |it| &it.address);
        let dials = self.peers.options.as_ref().map(|options| &options.dials);
        dials.is_some_and(|dials| {
            matches!(dials, Dials::Nobody | Dials::Only) || dials.include(address)
        })
    }

    /// Pauses after an attempt. The pause is cut short when a lasting link ends, or this broker frees its own address.
    async fn back_off(&mut self) {
        let redial = timeout(jittered(self.pause), self.redials.changed()).await;
        if redial.is_ok() {
            self.reset();
            sleep(jittered(PAUSE)).await;
        }
    }

    /// Connects, serves the link until it ends, and sets the pause before the next attempt.
    async fn next(&mut self) {
        let (peers, address) = (&self.peers, &self.address);
        // The lookup is not part of the time limit. The resolver logs a failure, and the connection then fails too.
        let _ = peers.dialer.resolver().resolve(address).await;
        match timeout(TIMEOUT, connect(peers, address)).await {
            Ok(Some(Answer::Welcome(socket))) => {
                self.is_refusal_logged = false;
                let began = Instant::now();
                let broker = Arc::clone(peers).serve(socket, BytesMut::new()).await;
                self.broker = broker.or(self.broker.take());
                match began.elapsed() > STABLE_AFTER {
                    true => self.reset(),
                    false => self.fail(PAUSE_MAX),
                }
            }
            Ok(Some(Answer::Missing)) => self.fail(UNANSWERED_PAUSE_MAX),
            Ok(Some(Answer::WrongCredentials)) => {
                self.pause = PAUSE_MAX;
                if !std::mem::replace(&mut self.is_refusal_logged, true) {
                    peers::CREDENTIALS_REFUSED.log(format!(
                        "The broker at {address} refused the replication connection: wrong cluster credentials. Set the \
                         same cluster-user and cluster-password on both brokers."
                    ));
                }
            }
            // Another broker may have the address later, if the two share it.
            Ok(Some(Answer::Own)) => self.pause = PAUSE_MAX,
            // The port of a standby may stay closed for good.
            Ok(None) | Err(_) if peers.links.any(Introduction::is_paired) => {
                self.pause = UNANSWERED_PAUSE_MAX;
            }
            Ok(None) | Err(_) => self.reset(),
        }
    }

    fn reset(&mut self) {
        (self.pause, self.failures) = (PAUSE, 0);
    }

    fn fail(&mut self, longest: Duration) {
        self.pause = Backoff::doubling(2 * PAUSE, longest).fail(&mut self.failures);
    }
}

/// Between half of `pause` and all of it. Two brokers that have dialled each other at once may each close another of the two
/// links, and must not meet in that way again.
fn jittered(pause: Duration) -> Duration {
    let [random] = entropy::bytes().unwrap_or_default();
    pause * (256 + u32::from(random)) / 512
}

/// Connects and sends the greeting.
async fn connect(peers: &Peers, address: &str) -> Option<Answer> {
    let greeting = &peers.options.as_ref()?.greeting;
    let dialled = match peers.dialer.connect_as(address, greeting).await {
        // The dialer has logged it.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            return Some(Answer::Missing);
        }
        dialled => dialled.ok()?,
    };
    let (greeting, mut socket) = (dialled.greeting(greeting), dialled.socket);
    let pending = peers.links.greets(socket.tcp().local_addr().ok()?);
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
