// SPDX-License-Identifier: Apache-2.0
//! The connections that have not logged in, in the order in which they are closed to make room for new ones.
//!
//! The table is static because file descriptors belong to the process, which may run several brokers.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::task::JoinHandle;

/// Without this time, the clients of a reconnect storm would displace each other before any had logged in.
const LOGIN_TIME: Duration = Duration::from_secs(10);
/// Without this time, two idle clients that reconnect at once would displace each other in a busy loop.
const IDLE_TIME: Duration = Duration::from_secs(1);

/// By the address of their acceptor in memory. No queue is empty.
static QUEUES: Mutex<BTreeMap<usize, Queue>> = Mutex::new(BTreeMap::new());

/// By the end of their protection, and the address of their [`Candidate`] in memory.
type Queue = BTreeMap<(Instant, usize), (SocketAddr, JoinHandle<()>)>;

/// For how long a connection cannot be displaced.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Protection {
    /// [`LOGIN_TIME`] from now: a handshake or a login has begun.
    Login,
    /// [`IDLE_TIME`] from when it was accepted: its client is not trying to log in.
    Idle,
}

/// A connection's part in the table. It must not move between [`Candidate::enlist`] and [`Candidate::withdraw`].
#[derive(Debug, Default)]
pub(crate) struct Candidate(Mutex<State>);

#[derive(Debug, Default)]
enum State {
    /// Its task may already run, but is not in the table yet.
    #[default]
    Starting,
    /// As [`State::Starting`], and the task has asked for this protection.
    Started(Protection),
    Listed(Box<Listing>),
    Withdrawn,
}

#[derive(Debug)]
struct Listing {
    acceptor: usize,
    accepted: Instant,
    protection: Protection,
    until: Instant,
}

impl Protection {
    fn end(self, accepted: Instant) -> Instant {
        match self {
            Self::Login => Instant::now() + LOGIN_TIME,
            Self::Idle => accepted + IDLE_TIME,
        }
    }
}

impl Candidate {
    /// Lists a connection whose task has just been spawned.
    pub fn enlist(&self, acceptor: usize, peer: SocketAddr, task: JoinHandle<()>) {
        let mut state = self.0.lock();
        let protection = match *state {
            State::Starting => Protection::Login,
            State::Started(protection) => protection,
            State::Listed(_) | State::Withdrawn => return,
        };
        let accepted = Instant::now();
        let until = protection.end(accepted);
        *state = State::Listed(Box::new(Listing {
            acceptor,
            accepted,
            protection,
            until,
        }));
        let mut queues = QUEUES.lock();
        queues
            .entry(acceptor)
            .or_default()
            .insert(self.key(until), (peer, task));
    }

    /// Changes the protection. Repeating the present one does not prolong it.
    pub fn protect(&self, protection: Protection) {
        match &mut *self.0.lock() {
            state @ (State::Starting | State::Started(_)) => *state = State::Started(protection),
            State::Listed(listing) if listing.protection != protection => {
                let before = self.key(listing.until);
                (listing.protection, listing.until) =
                    (protection, protection.end(listing.accepted));
                if let Some(queue) = QUEUES.lock().get_mut(&listing.acceptor)
                    && let Some(entry) = queue.remove(&before)
                {
                    queue.insert(self.key(listing.until), entry);
                }
            }
            State::Listed(_) | State::Withdrawn => {}
        }
    }

    /// The connection has logged in or ended.
    pub fn withdraw(&self) {
        let before = std::mem::replace(&mut *self.0.lock(), State::Withdrawn);
        if let State::Listed(listing) = before {
            remove(
                &mut QUEUES.lock(),
                listing.acceptor,
                self.key(listing.until),
            );
        }
    }

    fn key(&self, until: Instant) -> (Instant, usize) {
        (until, std::ptr::from_ref(self).addr())
    }
}

fn remove(
    queues: &mut BTreeMap<usize, Queue>,
    acceptor: usize,
    key: (Instant, usize),
) -> Option<(SocketAddr, JoinHandle<()>)> {
    let queue = queues.get_mut(&acceptor)?;
    let removed = queue.remove(&key);
    if queue.is_empty() {
        queues.remove(&acceptor);
    }
    removed
}

/// Closes the connection whose protection has ended first, on this acceptor or else on any. Returns its client's address once
/// its socket is closed; `None` if no connection can be displaced.
pub(crate) async fn displace(acceptor: Option<usize>) -> Option<SocketAddr> {
    let (peer, task) = {
        let mut queues = QUEUES.lock();
        let chosen = queues
            .iter()
            .filter(|(id, _)| acceptor.is_none_or(|it| it == **id));
        let first = chosen
            .filter_map(|(id, queue)| Some((*queue.keys().next()?, *id)))
            .min();
        let (key, id) = first.filter(|((until, _), _)| *until <= Instant::now())?;
        remove(&mut queues, id, key)?
    };
    task.abort();
    // The error only says that the task was aborted.
    let _ = task.await;
    Some(peer)
}
