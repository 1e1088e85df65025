// SPDX-License-Identifier: Apache-2.0
//! The file server of a node whose brokers share one store.
//!
//! The node has one disk, which moves to the machine that opens it. If the holder is cut off from the server, its requests hang. When
//! its lease then ends, the server releases its locks, and its last writes can arrive after a successor has read the journal.

use std::collections::BTreeMap;
use std::time::Duration;

use hind_ha::input::Input;
use hind_ha::shared_store::{FailoverIntent, StoreEvent, StoreRequest};

use super::store_lock::StoreLock;
use super::{Deployment, HostEvent, Hosts, Incarnation};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;
use crate::simulator::disk::late::LateWrites;
use crate::simulator::planted::Planted;

/// How long the file server keeps the locks of a silent host.
const LEASE: u64 = 600 * MILLISECOND;
/// How long a check vouches for the lock.
const HOLDER_LEASE: Duration = Duration::from_millis(550);
/// The periods of the real lock's monitor: while it waits, during a hand-over, while it holds the lock, and after it has declined it.
const RETRY_PERIOD: u64 = 50 * MILLISECOND;
const HAND_OVER_PERIOD: u64 = 5 * MILLISECOND;
const CHECK_PERIOD: u64 = 250 * MILLISECOND;
const RELEASE_PAUSE: u64 = 500 * MILLISECOND;

/// The store of one node.
#[derive(Debug)]
pub(super) struct SharedStore {
    lock: StoreLock,
    /// The machine that has the disk.
    disk_at: usize,
    /// By machine.
    clients: BTreeMap<usize, Client>,
}

/// A machine's connection to the file server.
#[derive(Debug, Default)]
struct Client {
    /// Nothing passes before this time.
    cut_until: u64,
    /// The lock is not requested before this time.
    paused_until: u64,
    /// The process has lost the lock, and runs on.
    is_fenced: bool,
    /// The last list of waiting brokers that the holder has got.
    waiting: Option<StoreEvent>,
}

/// A scheduled event of a file server.
#[derive(Debug)]
pub(super) enum ServerEvent {
    /// A process looks at the locks.
    Poll(Incarnation),
    /// The lease of a process ends.
    LeaseEnds(Incarnation),
    /// A process that has lost the lock reaches the server again.
    Returns(Incarnation, LateWrites),
}

impl<D: Deployment> Hosts<D> {
    fn store(&mut self, at: usize) -> Option<&mut SharedStore> {
        self.stores.get_mut(&self.machines[at].broker.node)
    }

    fn store_client(&self, at: usize) -> Option<&Client> {
        let store = self.stores.get(&self.machines[at].broker.node)?;
        store.clients.get(&at)
    }

    /// The machine that has the disk of a node with a shared store.
    pub(super) fn machine_with_store(&self, node: usize) -> Option<usize> {
        self.stores.get(&node).map(|it| it.disk_at)
    }

    /// Whether a process has lost its store. Its disk requests get no answer.
    pub(super) fn is_fenced(&self, at: usize) -> bool {
        self.store_client(at).is_some_and(|it| it.is_fenced)
    }

    /// When a machine that is cut off from its store reaches it again.
    pub(super) fn store_returns_at(&self, at: usize) -> Option<u64> {
        Some(self.store_client(at)?.cut_until).filter(|it| *it > self.now)
    }

    /// Lets a starting process look at the locks, if it has a shared store.
    pub(super) fn join_store(&mut self, at: usize) {
        let machine = &self.machines[at];
        if machine
            .settings
            .as_ref()
            .is_some_and(|it| it.store.is_some())
        {
            let (node, first) = (machine.broker.node, at - machine.broker.rank);
            let store = self.stores.entry(node).or_insert_with(|| SharedStore {
                lock: StoreLock::default(),
                disk_at: first,
                clients: BTreeMap::new(),
            });
            store.clients.entry(at).or_default();
            let poll = ServerEvent::Poll(self.incarnation(at));
            self.later(0, HostEvent::Server(poll));
        }
    }

    /// A process has ended. A host that has lost power keeps its locks until its lease ends or it starts again.
    pub(super) fn leave_store(&mut self, at: usize, crash: Crash, downtime: u64) {
        let ended = self.incarnation(at);
        let Some(client) = self.store(at).and_then(|it| it.clients.get_mut(&at)) else {
            return;
        };
        (client.is_fenced, client.waiting, client.paused_until) = (false, None, 0);
        match crash {
            Crash::Kill => self.end_lease(ended),
            Crash::PowerLoss => {
                let event = HostEvent::Server(ServerEvent::LeaseEnds(ended));
                self.later(LEASE.min(downtime / 2), event);
            }
        }
    }

    /// Replaces a store's lock file by an empty one. All of its brokers have ended.
    pub(super) fn reset_store(&mut self, node: usize) {
        if let Some(store) = self.stores.get_mut(&node) {
            store.lock = StoreLock::default();
        }
    }

    /// Cuts a machine off from its file server, if it has one.
    pub(super) fn cut_from_store(&mut self, at: usize, until: u64) {
        let Some(client) = self.store(at).and_then(|it| it.clients.get_mut(&at)) else {
            return;
        };
        client.cut_until = client.cut_until.max(until);
        self.count_fault(at, "store.cut");
        if until > self.now + LEASE {
            let event = ServerEvent::LeaseEnds(self.incarnation(at));
            self.later(LEASE, HostEvent::Server(event));
        }
    }

    /// Whether a machine is cut off from its file server.
    pub(super) fn has_cut_store(&self) -> bool {
        (0..self.machines.len()).any(|it| self.store_returns_at(it).is_some())
    }

    pub(super) fn server_event(&mut self, event: ServerEvent) {
        match event {
            ServerEvent::Poll(of) if self.process(of).is_some() => {
                let pause = self.poll_store(of);
                self.later(pause, HostEvent::Server(ServerEvent::Poll(of)));
            }
            ServerEvent::LeaseEnds(of) if of == self.incarnation(of.machine) => self.end_lease(of),
            ServerEvent::Poll(_) | ServerEvent::LeaseEnds(_) => {}
            ServerEvent::Returns(of, late) => self.return_to_store(of, late),
        }
    }

    /// Passes the state of the locks to a process. Returns the pause before the next look.
    fn poll_store(&mut self, of: Incarnation) -> u64 {
        let (at, now) = (of.machine, self.now);
        let (broker, clocks) = (self.machines[at].broker, self.clocks(at));
        let is_running = self.machines[at].is_running();
        let lacks_fence = self.planted == Some(Planted::ConfirmsWithoutLock);
        let SharedStore { lock, clients, .. } = self.store(at).expect("it has joined");
        let client = clients.entry(at).or_default();
        let is_silent = client.is_fenced || now < client.cut_until.max(client.paused_until);
        let (mut events, pause) = match () {
            () if is_silent || !is_running => (Vec::new(), RETRY_PERIOD),
            () if lock.is_kept_by(broker) => {
                let list = lock.waiting(broker);
                let is_new = client.waiting.replace(list.clone()).as_ref() != Some(&list);
                (Vec::from_iter(is_new.then_some(list)), CHECK_PERIOD)
            }
            () if lock.is_held_by(broker) => (Vec::new(), RETRY_PERIOD),
            () => match (
                lock.signature.legacy,
                lock.request(broker, clocks.monotonic),
            ) {
                (FailoverIntent::Leaving, events) => (events, HAND_OVER_PERIOD),
                (_, events) => (events, RETRY_PERIOD),
            },
        };
        if !is_silent && is_running && lock.is_held_by(broker) || lacks_fence && client.is_fenced {
            events.insert(0, StoreEvent::Leased(clocks.monotonic.after(HOLDER_LEASE)));
        }
        for event in events {
            self.input(of, Input::Store(event));
        }
        pause
    }

    /// Releases the locks of a process. One that has ended loses all; one that runs keeps its role unless it has the store open.
    fn end_lease(&mut self, of: Incarnation) {
        let (at, runs) = (of.machine, self.process(of).is_some());
        let (broker, returns_at) = (self.machines[at].broker, self.store_returns_at(at));
        let store = self.store(at).expect("it has joined");
        if runs && !store.lock.is_kept_by(broker) {
            return;
        }
        store.lock.leave(broker);
        if runs {
            store.clients.entry(at).or_default().is_fenced = true;
            self.count_fault(at, "store.lock_lost");
            let late = self.machines[at].disk.fence();
            let event = HostEvent::Server(ServerEvent::Returns(of, late));
            self.at(returns_at.unwrap_or(self.now), event);
        }
    }

    fn return_to_store(&mut self, of: Incarnation, late: LateWrites) {
        let at = of.machine;
        let disk_at = self.store(at).expect("it has joined").disk_at;
        let written = self.machines[disk_at].disk.write_late(late);
        self.counters.add("store.late_write", written);
        self.note(at, format_args!("completes {written} late writes"));
        if self.process(of).is_some() {
            self.machines[at].damage.may_fail = true;
            self.ending(at);
            let loss = StoreEvent::Lost("simulated: the lock is lost".to_owned());
            self.input(of, Input::Store(loss));
        }
    }

    pub(super) fn ask_store(&mut self, of: Incarnation, request: StoreRequest) {
        let (at, now) = (of.machine, self.now);
        self.note(at, format_args!("{request:?}"));
        if self.is_fenced(at) {
            return;
        }
        let (broker, returns_at) = (self.machines[at].broker, self.store_returns_at(at));
        let store = self.store(at).expect("only a shared store has a lock");
        if !store.lock.is_held_by(broker) {
            let what = format!("it requests {request:?} without the lock");
            return self.fail(at, Violation::new("store_lock", what));
        }
        match request {
            StoreRequest::Open => {
                store.lock.keep();
                let from = std::mem::replace(&mut store.disk_at, at);
                self.move_disk(from, at);
            }
            StoreRequest::LetGo => {
                store.lock.release();
                store.clients.entry(at).or_default().paused_until = now + RELEASE_PAUSE;
            }
            StoreRequest::Sign(signature) => {
                let signed = Input::Store(StoreEvent::Signed(signature.legacy));
                store.lock.signature = signature;
                let after = self.random.between(50_000, 10 * MILLISECOND);
                self.input_at(returns_at.unwrap_or(now) + after, of, signed);
            }
        }
    }

    /// Moves a store's disk, with its damage and the faults that await it.
    fn move_disk(&mut self, from: usize, to: usize) {
        if let Ok([from, to]) = self.machines.get_disjoint_mut([from, to]) {
            self.counters.hit("store.failover");
            std::mem::swap(&mut from.disk, &mut to.disk);
            std::mem::swap(&mut from.damage, &mut to.damage);
            // It belongs to the process.
            std::mem::swap(&mut from.damage.may_fail, &mut to.damage.may_fail);
        }
    }
}
