// SPDX-License-Identifier: Apache-2.0
//! What each HTTP connection waits for and since when: the basis of the timeouts and of the connection limit.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hind_connections::acceptor::descriptors::ClientPermit;
use hind_connections::socket::Socket;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

const CONNECTIONS_MAX: usize = 256;
/// These connections need no [`ClientPermit`], so that probes are answered when clients hold all their descriptors.
const RESERVED_CONNECTIONS: usize = 16;

/// What a connection waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Phase {
    /// The client reads the response, or sends the first byte of the next request.
    Idle,
    /// The rest of the request's line and headers.
    Head,
    /// The body, which has its own timeouts.
    Body,
    /// The site's response.
    Response,
}

impl Phase {
    fn timeout(self) -> Option<Duration> {
        match self {
            Self::Idle => Some(Duration::from_secs(30)),
            Self::Head => Some(HEAD_TIMEOUT),
            Self::Body | Self::Response => None,
        }
    }
}

const HEAD_TIMEOUT: Duration = Duration::from_secs(5);

/// The state of one connection.
#[derive(Debug)]
pub(super) struct Progress {
    state: Mutex<(Phase, Instant)>,
    displaced: CancellationToken,
    _permit: Option<ClientPermit>,
}

impl Progress {
    pub fn enter(&self, phase: Phase) {
        *self.state.lock() = (phase, Instant::now());
    }

    /// Completes when the client has been too slow, or has to make room for another.
    pub async fn expired(&self) -> Phase {
        loop {
            let ((phase, since), now) = (*self.state.lock(), Instant::now());
            let deadline = phase.timeout().map(|timeout| since + timeout);
            if self.displaced.is_cancelled() || deadline.is_some_and(|deadline| deadline <= now) {
                return phase;
            }
            // A phase that begins meanwhile has no earlier deadline than this.
            let latest = now + HEAD_TIMEOUT;
            let next = sleep_until(deadline.map_or(latest, |deadline| deadline.min(latest)));
            self.displaced.run_until_cancelled(next).await;
        }
    }

    /// Completes when the connection has to make room for another.
    pub async fn displaced(&self) {
        self.displaced.cancelled().await;
    }

    /// Bytes have moved; that ends or prolongs only [`Phase::Idle`].
    fn advance(&self, next: Phase) {
        let mut state = self.state.lock();
        if state.0 == Phase::Idle {
            *state = (next, Instant::now());
        }
    }
}

/// The open connections of all bindings.
#[derive(Debug, Default)]
pub(super) struct Connections(Mutex<Vec<Weak<Progress>>>);

impl Connections {
    /// Registers a connection. At the limit it calls `at_limit` and displaces the connection that has waited longest for its
    /// client, so that idle sockets cannot lock out a health check; `None` if all wait for the site.
    pub fn admit(&self, at_limit: impl FnOnce()) -> Option<Arc<Progress>> {
        let mut open = self.0.lock();
        open.retain(|it| it.upgrade().is_some_and(|it| !it.displaced.is_cancelled()));
        let is_reserved = open.len() < RESERVED_CONNECTIONS;
        let permit = if is_reserved {
            None
        } else {
            ClientPermit::take()
        };
        if !is_reserved && (permit.is_none() || open.len() >= CONNECTIONS_MAX) {
            at_limit();
            let all = open.iter().filter_map(Weak::upgrade);
            let waiting = all.filter(|it| it.state.lock().0 != Phase::Response);
            waiting
                .min_by_key(|it| it.state.lock().1)?
                .displaced
                .cancel();
        }
        let progress = Arc::new(Progress {
            state: Mutex::new((Phase::Idle, Instant::now())),
            displaced: CancellationToken::new(),
            _permit: permit,
        });
        open.push(Arc::downgrade(&progress));
        Some(progress)
    }
}

/// A socket that reports its reads and writes to a [`Progress`].
pub(super) struct Observed {
    pub socket: Socket,
    pub progress: Arc<Progress>,
}

impl AsyncRead for Observed {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = ready!(Pin::new(&mut self.socket).poll_read(cx, buffer));
        self.progress.advance(Phase::Head);
        Poll::Ready(read)
    }
}

impl AsyncWrite for Observed {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.socket).poll_write_vectored(cx, slices));
        self.progress.advance(Phase::Idle);
        Poll::Ready(written)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_the_limit_a_waiting_connection_is_displaced_and_a_busy_one_is_not() {
        let connections = Connections::default();
        let open: Vec<_> = (0..CONNECTIONS_MAX)
            .filter_map(|_| connections.admit(|| ()))
            .collect();
        open.iter().for_each(|it| it.enter(Phase::Response));
        assert!(connections.admit(|| ()).is_none());
        open[7].enter(Phase::Head);
        assert!(connections.admit(|| ()).is_some());
        let displaced = (0..open.len()).filter(|index| open[*index].displaced.is_cancelled());
        assert_eq!(displaced.collect::<Vec<_>>(), [7]);
    }
}
