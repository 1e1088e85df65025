// SPDX-License-Identifier: Apache-2.0
//! A passive broker's relay of Core connections to the active broker; [`hind_core::relay`] says why there is one.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::{BufMut, BytesMut};
use hind_core::relay::{ActiveBroker, FirstRequest, FrameBoundary, RelayHandshake};
use hind_logging::line::Line;
use hind_model::time::Instant;
use hind_model::topology::Topology;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

use super::Acceptor;
use super::descriptors::ClientPermit;
use super::peer_probe::{CONNECT_TIMEOUT, send};
use crate::acceptor::options::WhilePassive;
use crate::connection::Protocol;
use crate::socket::Socket;

/// Connections that one acceptor relays at a time. Each holds two buffers of 8 KiB.
const RELAYS_MAX: usize = 4096;
/// How long a client may take to send its first request.
const FIRST_REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the active broker may be silent before it is probed, and how long it then has to answer. Together they are the
/// time after which the replication link counts as lost.
const SILENCE: Duration = Duration::from_secs(1);
/// How long a client of a lost active broker waits for this broker to take over, if it may.
const TAKEOVER_WAIT: Duration = Duration::from_millis(1_500);
/// How long a relay that ends may take to complete the current frame and to redirect its client.
const REDIRECT_TIMEOUT: Duration = Duration::from_millis(500);
/// The size of each of a relay's two buffers, in bytes.
const BUFFER: usize = 8 << 10;

/// The relay state of one acceptor.
#[derive(Debug)]
pub(super) struct Relays {
    permits: Semaphore,
    redirected: Mutex<RedirectedHosts>,
}

impl Relays {
    pub fn new() -> Self {
        Self {
            permits: Semaphore::new(RELAYS_MAX),
            redirected: Mutex::default(),
        }
    }

    /// Records that a client of `host` is sent away. `true`: this host keeps coming back.
    pub fn keeps_coming_back(&self, host: IpAddr, now: Instant) -> bool {
        self.redirected.lock().visit(host, now)
    }
}

/// The hosts whose clients were redirected or declined lately, with the first and the last time.
///
/// A client before 2.18 cannot follow a redirect, and reconnects to the same broker for ever. It shows its version only
/// after it has been let in, so it is recognised by coming back.
#[derive(Debug, Default)]
struct RedirectedHosts(BTreeMap<IpAddr, (Instant, Instant)>);

impl RedirectedHosts {
    const HOSTS_MAX: usize = 4096;
    /// The clients of one host reconnect within their retry interval of each other, 2 s by default.
    const STUCK_AFTER: Duration = Duration::from_secs(3);
    const FORGOTTEN_AFTER: Duration = Duration::from_secs(30);

    /// Records a visit. `true`: this host keeps coming back.
    fn visit(&mut self, host: IpAddr, now: Instant) -> bool {
        let is_recent = |last: Instant| now.since(last) <= Self::FORGOTTEN_AFTER;
        if self.0.len() >= Self::HOSTS_MAX {
            self.0.retain(|_, (_, last)| is_recent(*last));
        }
        let known = self.0.get(&host).filter(|(_, last)| is_recent(*last));
        let first = known.map_or(now, |(first, _)| *first);
        if known.is_some() || self.0.len() < Self::HOSTS_MAX {
            self.0.insert(host, (first, now));
        }
        now.since(first) >= Self::STUCK_AFTER
    }
}

/// A connection to the active broker for one client.
struct Upstream<'a> {
    socket: Socket,
    active: ActiveBroker,
    _permits: (SemaphorePermit<'a>, ClientPermit),
}

impl Acceptor {
    /// Relays a Core client until its connection ends. `false`: it is not relayed, and `read` holds all that it has sent.
    pub(super) async fn relay(
        &self,
        client: &mut Socket,
        peer: SocketAddr,
        read: &mut BytesMut,
        topology: &Topology,
        closing: &CancellationToken,
    ) -> bool {
        if self.options.while_passive() == WhilePassive::Closed {
            // It listens only for other brokers, and no client must come to depend on this one.
            return false;
        }
        let connecting = async {
            let request = timeout(FIRST_REQUEST_TIMEOUT, first_request(client, read)).await;
            let request = request.ok()??;
            let mut needs_relay = self.needs_relay(request, peer.ip(), topology);
            if request == FirstRequest::FailoverCheck && self.hides_topology() {
                // A redirect now needs a login, in the middle of which a client before 2.18 must not be sent away.
                let follows = timeout(FIRST_REQUEST_TIMEOUT, follows_redirects(client, read)).await;
                needs_relay |= follows.ok()? == Some(false);
            }
            if needs_relay && let Some(upstream) = self.upstream(topology).await {
                return Some(upstream);
            }
            if request == FirstRequest::FailoverCheck && topology.active.is_some() {
                self.hold_while_peer_refuses(topology).await;
            }
            None
        };
        let Some(Some(mut upstream)) = closing.run_until_cancelled(connecting).await else {
            return false;
        };
        self.log_limited("relay", 1, || {
            Line::server_info(format!(
                "Acceptor {} relays the Core client {peer} to the active broker {}. The connection ends if this broker stops.",
                self.options.name, upstream.active.address
            ))
        });
        let sequence = (self.context.connection_id().0 << 2) % 1024;
        let event = i64::try_from(self.context.clock.now().wall << 10 | sequence).unwrap_or(0);
        let mut handshake = RelayHandshake::new(upstream.active, event);
        if self.hides_topology() {
            handshake = handshake.until_login();
        }
        let (active, mut downward) = (&mut upstream.socket, None);
        let mut serves = self.context.serves.subscribe();
        let redirects = tokio::select! {
            // An error means that one side is gone; the other learns it from the closed connection.
            _ = forward(&mut handshake, std::mem::take(read), client, active, &mut downward) => false,
            // The client reconnects to this broker first.
            _ = serves.wait_for(|serves| *serves) => false,
            () = self.until_active_is_lost(topology) => true,
            () = closing.cancelled() => true,
        };
        if let Some(downward) = downward.filter(|_| redirects) {
            let ending = downward.end_with(handshake.redirect(), active, client);
            // A client that misses the redirect fails over by itself.
            let _ = timeout(REDIRECT_TIMEOUT, ending).await;
        }
        true
    }

    /// Whether its Core clients are told no address before their login.
    fn hides_topology(&self) -> bool {
        let written = self.options.params.get("coreConnectionSecurityEnabled");
        self.context.is_secured && written.is_none_or(|it| !it.eq_ignore_ascii_case("false"))
    }

    fn needs_relay(&self, request: FirstRequest, host: IpAddr, topology: &Topology) -> bool {
        match request {
            FirstRequest::Topology => true,
            FirstRequest::FailoverCheck if topology.active.is_some() => {
                let now = self.context.clock.monotonic();
                self.relays.keeps_coming_back(host, now)
            }
            FirstRequest::FailoverCheck | FirstRequest::Other => false,
        }
    }

    /// Whether TLS clients of a passive broker are best served by a failed handshake, which sends them to their next
    /// address. Peers do not use this acceptor, and no connector says how to reach its counterpart.
    pub(super) fn refuses_tls_while_passive(&self) -> bool {
        let is_core = |it: &Protocol| matches!(it, Protocol::Core | Protocol::HornetQ);
        self.options.tls.is_some()
            && self.protocols.iter().any(is_core)
            && !self.context.peers.dialer().has_tls()
    }

    async fn upstream(&self, topology: &Topology) -> Option<Upstream<'_>> {
        // The active broker would take this broker's certificate for the client's, and would miss the PROXY header.
        let changes_identity = self.options.tls.is_some() && self.login.reads_certificates();
        if changes_identity || self.options.proxy_protocol {
            return None;
        }
        let permits = (
            self.relays.permits.try_acquire().ok()?,
            ClientPermit::take()?,
        );
        let active = self.active_broker(topology).await?;
        let socket = timeout(CONNECT_TIMEOUT, self.connect(&active.address)).await;
        Some(Upstream {
            socket: socket.ok()?.ok()?,
            active,
            _permits: permits,
        })
    }

    /// Ends when the peer answers neither heartbeats nor a probe, and this broker does not take over. A client would notice a
    /// silent relay only after its connection TTL.
    async fn until_active_is_lost(&self, topology: &Topology) {
        /// The interval at which the state of this broker is polled after the loss.
        const POLL_INTERVAL: Duration = Duration::from_millis(50);
        let (clock, turn) = (&self.context.clock, &self.context.turn);
        let mut answered = clock.monotonic();
        loop {
            sleep_until(clock.at(answered.after(SILENCE))).await;
            if let Some(confirmed) = turn.served_elsewhere().filter(|it| *it > answered) {
                answered = confirmed;
                continue;
            }
            match timeout(SILENCE, Box::pin(self.active_broker(topology))).await {
                Ok(Some(_)) => answered = clock.monotonic(),
                _ => match turn.served_elsewhere().filter(|it| *it > answered) {
                    Some(confirmed) => answered = confirmed,
                    None => break,
                },
            }
        }
        // Sent to a dead host, the client would wait for its connection time-out.
        let until = clock.monotonic().after(TAKEOVER_WAIT);
        while turn.may_serve_soon() && clock.monotonic() < until {
            sleep(POLL_INTERVAL).await;
        }
    }
}

/// The bytes from the active broker to the client, once they are copied. A cancelled copy loses none.
#[derive(Debug)]
struct Downward {
    unsent: BytesMut,
    /// Has passed all that was read, `unsent` included.
    boundary: FrameBoundary,
}

impl Downward {
    /// `unsent` begins with a frame.
    fn new(unsent: BytesMut) -> Self {
        let mut boundary = FrameBoundary::default();
        boundary.pass(&unsent);
        Self { unsent, boundary }
    }

    /// Copies until the active broker closes, or until `limit`, which gives the most bytes to read next, is 0.
    async fn copy(
        &mut self,
        active: &mut (impl AsyncRead + Unpin),
        client: &mut (impl AsyncWrite + Unpin),
        limit: impl Fn(&FrameBoundary) -> usize,
    ) -> io::Result<()> {
        loop {
            client.write_all_buf(&mut self.unsent).await?;
            self.unsent.reserve(BUFFER);
            let mut limited = (&mut self.unsent).limit(limit(&self.boundary));
            // The flush of an HTTP tunnel waits for the client's next request, which should carry more than one buffer.
            let read = tokio::select! {
                biased;
                read = active.read_buf(&mut limited) => read?,
                Err(error) = client.flush() => return Err(error),
            };
            // With a limit of 0, nothing is read.
            if read == 0 {
                return client.flush().await;
            }
            self.boundary.pass(&self.unsent);
        }
    }

    /// Completes the current frame, sends `last` after it, and waits until the client has closed. Closing with unread input
    /// would reset the connection.
    async fn end_with(
        mut self,
        mut last: BytesMut,
        active: &mut Socket,
        client: &mut Socket,
    ) -> io::Result<()> {
        self.copy(active, client, FrameBoundary::missing).await?;
        // The active broker ends the old sessions before the client creates them again.
        let _ = active.shutdown().await;
        if self.boundary.missing() > 0 || last.is_empty() {
            return Ok(());
        }
        send(client, &mut last).await?;
        let unread = tokio::io::copy(client, &mut tokio::io::sink()).await;
        unread.map(drop)
    }
}

async fn first_request(client: &mut Socket, read: &mut BytesMut) -> Option<FirstRequest> {
    loop {
        if let Some(request) = FirstRequest::of(read) {
            return Some(request);
        }
        client.read_buf(read).await.ok().filter(|it| *it > 0)?;
    }
}

/// Lets a client go on whose failover check has no credentials, and tells whether it follows a redirect.
async fn follows_redirects(client: &mut Socket, read: &mut BytesMut) -> Option<bool> {
    let mut reply = loop {
        match FirstRequest::accept_failover_check(read) {
            Some(reply) => break reply?,
            None => client.read_buf(read).await.ok().filter(|it| *it > 0)?,
        };
    };
    send(client, &mut reply).await.ok()?;
    loop {
        if let Some(follows) = FirstRequest::follows_redirects(read) {
            return Some(follows);
        }
        client.read_buf(read).await.ok().filter(|it| *it > 0)?;
    }
}

/// Copies both directions until one side closes. `downward` is set once the handshake is over.
async fn forward(
    handshake: &mut RelayHandshake,
    mut from_client: BytesMut,
    client: &mut Socket,
    active: &mut Socket,
    downward: &mut Option<Downward>,
) -> io::Result<()> {
    let mut from_active = BytesMut::new();
    loop {
        let forwarded = handshake.receive_from_active(&mut from_active);
        let is_over = forwarded.and_then(|()| handshake.receive_from_client(&mut from_client));
        let is_over = is_over.map_err(|error| io::Error::other(error.to_string()))?;
        send(client, &mut handshake.to_client).await?;
        send(active, &mut handshake.to_active).await?;
        if is_over {
            break;
        }
        // Pings are forwarded, so they do not add up in the login budget.
        if let Some(account) = client.account().filter(|_| from_client.is_empty()) {
            account.clear();
        }
        let read = tokio::select! {
            read = client.read_buf(&mut from_client) => read?,
            read = active.read_buf(&mut from_active) => read?,
        };
        if read == 0 {
            return Ok(());
        }
    }
    // The buffers are fixed from here on, and the active broker applies its own login budget.
    client.exempt();
    let downward = downward.insert(Downward::new(from_active));
    send(active, &mut from_client).await?;
    let (mut client_in, mut client_out) = tokio::io::split(client);
    let (mut active_in, mut active_out) = tokio::io::split(active);
    let upward = async {
        // The active broker closes in turn, after it has read everything.
        let _ = tokio::io::copy(&mut client_in, &mut active_out).await;
        let _ = active_out.shutdown().await;
        std::future::pending().await
    };
    tokio::select! {
        never = upward => never,
        copied = downward.copy(&mut active_in, &mut client_out, |_| BUFFER) => copied,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_counts_as_stuck_only_while_it_keeps_coming_back() {
        let mut redirected = RedirectedHosts::default();
        for (host, second, is_stuck) in [
            (1, 0, false),
            (1, 2, false),
            (2, 3, false),
            (1, 4, true),
            (1, 34, true),
            (1, 65, false),
        ] {
            let now = Instant::from_nanos(second * 1_000_000_000);
            let host = IpAddr::from([10, 0, 0, host]);
            assert_eq!(redirected.visit(host, now), is_stuck, "{host}, {second}");
        }
    }

    #[tokio::test]
    async fn a_copy_that_is_cut_anywhere_ends_after_the_frame_that_it_was_in() {
        let frame = |length: u8| [vec![0, 0, 0, length], vec![7; length.into()]].concat();
        let stream = [frame(9), frame(20), frame(9)].concat();
        for cut in 0..=stream.len() {
            let mut downward = Downward::new(stream[..cut].into());
            let (mut active, mut client) = (&stream[cut..], Vec::new());
            let copied = downward.copy(&mut active, &mut client, FrameBoundary::missing);
            copied.await.expect("copied");
            let end = [0, 13, 37, 50].into_iter().find(|end| *end >= cut);
            assert_eq!(client, stream[..end.expect("an end")], "{cut}");
            assert_eq!(downward.boundary.missing(), 0, "{cut}");
        }
    }

    #[test]
    fn the_list_of_hosts_is_bounded() {
        let mut redirected = RedirectedHosts::default();
        for host in 0..5_000_u32 {
            redirected.visit(IpAddr::from(host.to_be_bytes()), Instant::from_nanos(0));
        }
        assert_eq!(redirected.0.len(), RedirectedHosts::HOSTS_MAX);
    }
}
