// SPDX-License-Identifier: Apache-2.0
//! One memory budget for all connections that have not logged in.
//!
//! Bytes are counted where they leave the TCP socket ([`Metered`]), so the count covers whatever TLS, WebSocket or the protocol
//! buffers above it.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

use super::displacement::Candidate;
use super::held_output::HeldOutput;
use super::http::Tunnel;

/// Bytes that all connections together may hold before login, beyond their [`ALLOWANCE`].
pub(crate) const LIMIT: usize = 32 << 20;
/// Bytes that each connection may hold without drawing on the budget. An ordinary login fits, so clients that exhaust the
/// budget cannot lock others out.
pub(crate) const ALLOWANCE: usize = 8 << 10;
/// The most that one read takes before login. Messages that a client pipelines behind its login stay in the kernel.
const READ_MAX: usize = 4 << 10;

/// The bytes that the [`Account`]s of one broker hold beyond their allowances. Never above [`LIMIT`].
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct LoginBudget {
    used: AtomicUsize,
}

impl LoginBudget {
    /// An empty account for a new connection.
    pub fn open(self: &Arc<Self>) -> Arc<Account> {
        Arc::new(Account {
            budget: Arc::clone(self),
            balance: Mutex::default(),
            candidate: Candidate::default(),
        })
    }

    /// Bytes in use.
    pub fn used(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    /// Replaces an account's share; `false` if the new one does not fit.
    fn exchange(&self, old: usize, new: usize) -> bool {
        let fitting = |used: usize| Some(used - old + new).filter(|used| *used <= LIMIT);
        let order = Ordering::Relaxed;
        old == new || self.used.try_update(order, order, fitting).is_ok()
    }
}

/// What one connection holds before login. Its share returns to the budget on [`Account::clear`] and on drop.
#[derive(Debug)]
#[doc(hidden)]
pub struct Account {
    budget: Arc<LoginBudget>,
    balance: Mutex<Balance>,
    pub(crate) candidate: Candidate,
}

#[derive(Debug, Default)]
struct Balance {
    input: usize,
    output: usize,
    /// Its part of [`LoginBudget::used`].
    share: usize,
    was_refused: bool,
}

impl Account {
    /// Adds bytes that were received or inflated.
    ///
    /// # Errors
    /// The budget is exhausted; the connection must be closed.
    pub fn add_input(&self, bytes: usize) -> io::Result<()> {
        self.update(|balance| balance.input += bytes)
    }

    /// Sets the bytes that wait for the client to read them.
    ///
    /// # Errors
    /// The budget is exhausted; the connection must be closed.
    pub fn set_output(&self, bytes: usize) -> io::Result<()> {
        self.update(|balance| balance.output = bytes)
    }

    /// Forgets everything counted so far.
    pub fn clear(&self) {
        let cleared = self.update(|balance| (balance.input, balance.output) = (0, 0));
        debug_assert!(cleared.is_ok(), "a smaller share always fits");
    }

    /// Whether the connection has asked for more than the budget had left.
    pub fn was_refused(&self) -> bool {
        self.balance.lock().was_refused
    }

    fn update(&self, change: impl FnOnce(&mut Balance)) -> io::Result<()> {
        let mut balance = self.balance.lock();
        change(&mut balance);
        let share = (balance.input + balance.output).saturating_sub(ALLOWANCE);
        if !self.budget.exchange(balance.share, share) {
            balance.was_refused = true;
            return Err(io::Error::new(
                io::ErrorKind::OutOfMemory,
                "the memory budget for connections that have not logged in is exhausted",
            ));
        }
        balance.share = share;
        Ok(())
    }
}

impl Drop for Account {
    fn drop(&mut self) {
        self.clear();
    }
}

/// An accepted TCP connection whose reads are charged to the budget until its client has logged in.
///
/// A read that does not fit fails with [`io::ErrorKind::OutOfMemory`].
#[derive(Debug)]
pub struct Metered(
    Stream,
    /// Whether the peer has proved the cluster password.
    pub(super) bool,
    Option<Box<HeldOutput>>,
);

#[derive(Debug)]
enum Stream {
    Tcp(TcpStream, Option<Arc<Account>>),
    /// Its own socket is the one that is charged. It is here because the released `Socket` takes no further variant.
    Tunnel(Box<Tunnel>),
}

/// Evaluates `$call` with the stream of either kind.
macro_rules! with_stream {
    ($metered:expr, $stream:ident => $call:expr) => {
        match &mut $metered.get_mut().0 {
            Stream::Tcp($stream, _) => $call,
            Stream::Tunnel($stream) => $call,
        }
    };
}

impl Metered {
    pub(crate) fn new(tcp: TcpStream, account: Arc<Account>) -> Self {
        Self(Stream::Tcp(tcp, Some(account)), false, None)
    }

    pub(super) fn tunnelled(tunnel: Box<Tunnel>) -> Self {
        Self(Stream::Tunnel(tunnel), false, None)
    }

    pub(super) fn tunnel(&self) -> Option<&Tunnel> {
        match &self.0 {
            Stream::Tcp(..) => None,
            Stream::Tunnel(tunnel) => Some(tunnel),
        }
    }

    pub(crate) fn tcp(&self) -> &TcpStream {
        match &self.0 {
            Stream::Tcp(tcp, _) => tcp,
            Stream::Tunnel(tunnel) => tunnel.socket().tcp(),
        }
    }

    /// Begins a TLS handshake. See [`HeldOutput`].
    pub(super) fn hold_output(&mut self) {
        self.2 = Some(Box::default());
    }

    /// Ends the handshake. What is held goes out before the next write, or with [`Metered::poll_release`].
    pub(super) fn end_handshake(&mut self) {
        self.2.iter_mut().for_each(|it| it.is_complete = true);
    }

    pub(super) fn poll_release(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if let (Stream::Tcp(tcp, _), Some(held)) = (&mut self.0, &mut self.2) {
            ready!(held.poll_write_to(tcp, cx))?;
        }
        self.2.take_if(|it| it.is_complete);
        Poll::Ready(Ok(()))
    }

    /// `None` once the client has logged in.
    pub(crate) fn account(&self) -> Option<&Arc<Account>> {
        match &self.0 {
            Stream::Tcp(_, account) => account.as_ref(),
            Stream::Tunnel(tunnel) => tunnel.socket().account(),
        }
    }

    /// Returns the connection's share to the budget, and stops counting. The connection can no longer be displaced.
    pub(crate) fn exempt(&mut self) {
        match &mut self.0 {
            Stream::Tcp(_, account) => {
                if let Some(account) = account.take() {
                    account.clear();
                    account.candidate.withdraw();
                }
            }
            Stream::Tunnel(tunnel) => tunnel.socket_mut().exempt(),
        }
    }
}

/// A connection that no budget applies to.
impl From<TcpStream> for Metered {
    fn from(tcp: TcpStream) -> Self {
        Self(Stream::Tcp(tcp, None), false, None)
    }
}

impl AsyncRead for Metered {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.2.as_ref().is_some_and(|it| !it.is_complete) {
            ready!(self.poll_release(cx))?;
        }
        let (tcp, account) = match &mut self.get_mut().0 {
            Stream::Tcp(tcp, None) => return Pin::new(tcp).poll_read(cx, buffer),
            Stream::Tcp(tcp, Some(account)) => (tcp, account),
            Stream::Tunnel(tunnel) => return Pin::new(tunnel).poll_read(cx, buffer),
        };
        let length = buffer.remaining().min(READ_MAX);
        let mut part = ReadBuf::new(buffer.initialize_unfilled_to(length));
        ready!(Pin::new(tcp).poll_read(cx, &mut part))?;
        let read = part.filled().len();
        account.add_input(read)?;
        buffer.advance(read);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Metered {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.2.is_some() {
            return self.poll_write_vectored(cx, &[IoSlice::new(bytes)]);
        }
        with_stream!(self, stream => Pin::new(stream).poll_write(cx, bytes))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match &mut self.2 {
            None => {}
            Some(held) if held.is_complete => ready!(self.poll_release(cx))?,
            Some(held) => {
                pieces
                    .iter()
                    .for_each(|it| held.bytes.extend_from_slice(it));
                return Poll::Ready(Ok(pieces.iter().map(|it| it.len()).sum()));
            }
        }
        with_stream!(self, stream => Pin::new(stream).poll_write_vectored(cx, pieces))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        with_stream!(self, stream => Pin::new(stream).poll_flush(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        with_stream!(self, stream => Pin::new(stream).poll_shutdown(cx))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exhausted_budget_refuses_only_what_exceeds_the_allowance() {
        let budget = Arc::new(LoginBudget::default());
        let (large, small) = (budget.open(), budget.open());
        large.add_input(ALLOWANCE + LIMIT).expect("just fits");
        small.add_input(ALLOWANCE).expect("needs no budget");
        assert!(!small.was_refused());
        small.set_output(1).expect_err("one byte too many");
        assert!(small.was_refused() && !large.was_refused());
        assert_eq!(budget.used(), LIMIT);
    }

    #[test]
    fn a_share_returns_when_it_is_written_cleared_or_dropped() {
        let budget = Arc::new(LoginBudget::default());
        let accounts = [budget.open(), budget.open(), budget.open()];
        for account in &accounts {
            account.add_input(ALLOWANCE + 100).expect("fits");
            account.set_output(10).expect("fits");
        }
        assert_eq!(budget.used(), 330);
        accounts[0].set_output(0).expect("fits");
        assert_eq!(budget.used(), 320);
        accounts[1].clear();
        assert_eq!(budget.used(), 210);
        drop(accounts);
        assert_eq!(budget.used(), 0);
    }
}
