// SPDX-License-Identifier: Apache-2.0
//! Who runs the node's turn: whoever has something for it and finds it free.
//!
//! Inputs go to an inbox. Whoever finds the node's lock free carries out what the inbox holds, its own and everybody
//! else's; whoever finds it taken leaves, because the holder looks into the inbox again after letting go. So nobody
//! sleeps on the lock, no thread has to be woken for a turn, and the batches grow with the load. Never held across an
//! await.

use std::collections::VecDeque;
use std::fmt;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::Waker;
use std::time::Duration;

use hind_engine::management::facts::ConnectionFacts;
use hind_engine::storage::request::Completion;
use hind_ha::Node;
use hind_ha::effect::Effects;
use hind_ha::input::Input;
use hind_model::command::{Command, UploadCommand};
use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::terminus::TerminusCommand;
use hind_model::time::{Instant, Now};
use hind_model::topology::Topology;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use tokio::sync::{Notify, watch};

use super::backlog::Backlog;
use super::deferred::DeferredQueue;
use super::mailbox::Mailbox;
use super::peer_queue::PeerQueue;
use crate::disk::group_commit::{DiskQueue, Left};
use crate::disk::volatile::VolatileDisk;
use crate::system::clock::Clock;

#[doc(hidden)]
pub use crate::compat::turn::*;

/// The node as the runtime sees it: it takes inputs and appends effects.
pub trait NodeInterface: Send {
    /// What arrived, in order: one turn.
    fn handle(&mut self, now: Now, inputs: &mut dyn Iterator<Item = Input>, effects: &mut Effects);
    /// When [`Input::Time`] must come at the latest, as things stand at `now`.
    fn deadline(&self, now: Now) -> Option<Instant>;
    /// Bytes given to the disk and not yet stored.
    fn backlog(&self) -> u64;
    /// Another broker serves in place of this one, as sure as its answer to what it was asked at this moment.
    fn served_elsewhere(&self) -> Option<Instant> {
        None
    }
    /// It may serve in a moment, so that it is worth a client's while to wait.
    fn may_serve_soon(&self) -> bool {
        true
    }
}

impl NodeInterface for Node {
    fn handle(&mut self, now: Now, inputs: &mut dyn Iterator<Item = Input>, effects: &mut Effects) {
        self.handle_all(now, inputs, effects);
    }

    fn deadline(&self, now: Now) -> Option<Instant> {
        Node::deadline(self, now)
    }

    fn backlog(&self) -> u64 {
        Node::backlog(self)
    }

    fn served_elsewhere(&self) -> Option<Instant> {
        Node::served_elsewhere(self)
    }

    fn may_serve_soon(&self) -> bool {
        Node::may_serve_soon(self)
    }
}

/// Commands after which a turn lets its effects go before it goes on.
const TURN_COMMANDS: usize = 1_000;
/// Turns one worker runs in a row before it goes back to its own work.
const TURNS_IN_A_ROW: usize = 8;

/// Where the disk requests of a turn go.
#[derive(Debug)]
pub enum DiskPort {
    /// To a disk that is shared with a thread of its own.
    Shared(Arc<DiskQueue>),
    /// Nowhere: answered at once.
    Volatile(Mutex<VolatileDisk>),
}

/// The node behind its lock, its inbox, and the ways out of it.
///
/// *Invariants*: inputs are handled in the order in which they were submitted; effects leave in the order in which the
/// node appended them; when the inbox is not empty, somebody holds the lock or is about to try.
pub struct Turn {
    seat: Mutex<LockedNode>,
    inbox: Mutex<Inbox>,
    clock: Clock,
    disk: DiskPort,
    deferred: Arc<dyn DeferredQueue>,
    backlog: Arc<Backlog>,
    peers: Arc<PeerQueue>,
    timer: Timer,
    /// Wakes the task that goes on where a worker left off.
    relief: Notify,
    /// Wakes the task that sees to the disk when the sockets have been seen to.
    lull: Notify,
    /// When the running turn began, in nanoseconds of the clock; 0 between turns.
    began: AtomicU64,
    /// What [`NodeInterface::served_elsewhere`] says, in nanoseconds of the clock; 0: nothing.
    elsewhere: AtomicU64,
    /// What [`NodeInterface::may_serve_soon`] says.
    soon: AtomicBool,
    /// Where the node is served, if it has a peer or is in a cluster.
    topology: watch::Sender<Option<Arc<Topology>>>,
    /// A turn panicked: the node is not to be trusted any more.
    broken: AtomicBool,
}

struct LockedNode {
    node: Box<dyn NodeInterface>,
    effects: Effects,
    mailboxes: FxHashMap<ConnectionId, Arc<Mailbox>>,
    /// What the turn has taken from the inbox.
    inputs: Vec<Input>,
    woken: Vec<Waker>,
}

enum Entry {
    Input(Input),
    /// A connection and where its events go.
    Join(ConnectionId, Arc<Mailbox>, Arc<ConnectionFacts>),
    /// A connection is gone.
    Leave(ConnectionId),
}

impl Entry {
    /// How many commands it is.
    fn commands(&self) -> usize {
        match self {
            Self::Input(Input::Client(_, commands)) => commands.len().max(1),
            _ => 1,
        }
    }

    /// About how many bytes it holds.
    fn size(&self) -> u64 {
        const COMMAND: u64 = size_of::<Command>() as u64;
        let Self::Input(Input::Client(_, commands)) = self else {
            return COMMAND;
        };
        let size = |command: &Command| match command {
            Command::Send(_, send) => COMMAND + send.message.body.in_memory(),
            Command::Terminus(_, TerminusCommand::Send(_, _, send)) => {
                COMMAND + send.message.body.in_memory()
            }
            Command::Upload(_, UploadCommand::Append(bytes)) => COMMAND + bytes.len() as u64,
            _ => COMMAND,
        };
        commands.iter().map(size).sum()
    }
}

/// What has been submitted and no turn has taken yet.
#[derive(Default)]
struct Inbox {
    /// Each with its size.
    entries: VecDeque<(Entry, u64)>,
    /// The sum of the entries' sizes.
    size: u64,
}

impl Inbox {
    fn push_back(&mut self, entry: Entry) {
        let size = entry.size();
        self.size += size;
        self.entries.push_back((entry, size));
    }

    fn push_front(&mut self, entry: Entry) {
        let size = entry.size();
        self.size += size;
        self.entries.push_front((entry, size));
    }

    fn pop_front(&mut self) -> Option<Entry> {
        let (entry, size) = self.entries.pop_front()?;
        self.size -= size;
        Some(entry)
    }
}

impl fmt::Debug for Turn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Turn")
            .field("waiting", &self.inbox.lock().entries.len())
            .finish_non_exhaustive()
    }
}

impl Turn {
    /// Wraps a node that has had no input yet. Its effects go to `disk`, `deferred` and `peers`.
    pub fn with_queues(
        node: Box<dyn NodeInterface>,
        clock: Clock,
        disk: DiskPort,
        deferred: Arc<dyn DeferredQueue>,
        backlog: Arc<Backlog>,
        peers: Arc<PeerQueue>,
    ) -> Self {
        Self {
            seat: Mutex::new(LockedNode {
                node,
                effects: Effects::default(),
                mailboxes: FxHashMap::default(),
                inputs: Vec::new(),
                woken: Vec::new(),
            }),
            inbox: Mutex::new(Inbox::default()),
            clock,
            disk,
            deferred,
            backlog,
            peers,
            timer: Timer::default(),
            relief: Notify::new(),
            lull: Notify::new(),
            began: AtomicU64::new(0),
            elsewhere: AtomicU64::new(0),
            soon: AtomicBool::new(true),
            topology: watch::Sender::default(),
            broken: AtomicBool::new(false),
        }
    }

    /// Hands an input to the node, and runs the turn if nobody else does.
    pub fn submit(&self, input: Input) {
        self.enter([Entry::Input(input)]);
    }

    /// Hands several inputs to the node, in order and with nothing in between.
    pub fn submit_all(&self, inputs: impl IntoIterator<Item = Input>) {
        self.enter(inputs.into_iter().map(Entry::Input));
    }

    /// The same, but it is a worker that runs the turn.
    pub fn leave_to_worker(&self, inputs: impl IntoIterator<Item = Input>) {
        self.put(inputs.into_iter().map(Entry::Input));
        self.relief.notify_one();
    }

    /// A connection exists from now on; its events go to `mailbox`.
    pub fn join(&self, id: ConnectionId, mailbox: Arc<Mailbox>, facts: ConnectionFacts) {
        self.enter([Entry::Join(id, mailbox, Arc::new(facts))]);
    }

    /// A connection is gone. Must be called exactly once for every [`Turn::join`].
    pub fn leave(&self, id: ConnectionId) {
        self.enter([Entry::Leave(id)]);
    }

    /// For how long the turn that runs now has been running.
    pub fn running_for(&self) -> Option<Duration> {
        match self.began.load(Ordering::Relaxed) {
            0 => None,
            began => Some(self.clock.monotonic().since(Instant::from_nanos(began))),
        }
    }

    /// What [`NodeInterface::served_elsewhere`] said at the end of the last turn.
    pub fn served_elsewhere(&self) -> Option<Instant> {
        match self.elsewhere.load(Ordering::Relaxed) {
            0 => None,
            nanos => Some(Instant::from_nanos(nanos)),
        }
    }

    /// What [`NodeInterface::may_serve_soon`] said at the end of the last turn.
    pub fn may_serve_soon(&self) -> bool {
        self.soon.load(Ordering::Relaxed)
    }

    /// Where the node is served, as far as is known; `None`: it is alone.
    pub fn topology(&self) -> Option<Arc<Topology>> {
        self.topology.borrow().clone()
    }

    /// The same, whenever it changes.
    pub fn topology_news(&self) -> watch::Receiver<Option<Arc<Topology>>> {
        self.topology.subscribe()
    }

    fn enter(&self, entries: impl IntoIterator<Item = Entry>) {
        self.put(entries);
        self.run();
    }

    fn put(&self, entries: impl IntoIterator<Item = Entry>) {
        let mut inbox = self.inbox.lock();
        entries.into_iter().for_each(|entry| inbox.push_back(entry));
        // Said before a turn can take it, because the end of that turn says the opposite.
        self.backlog.grown_to(inbox.size);
    }

    fn run(&self) {
        for _ in 0..TURNS_IN_A_ROW {
            if self.inbox.lock().entries.is_empty() {
                return;
            }
            let Some(mut seat) = self.seat.try_lock() else {
                // The holder looks into the inbox again after it has let go of the lock.
                return;
            };
            let round = panic::catch_unwind(AssertUnwindSafe(|| self.round(&mut seat)));
            self.began.store(0, Ordering::Relaxed);
            let mut woken = std::mem::take(&mut seat.woken);
            drop(seat);
            self.serve_disk(round.as_ref().is_ok_and(|awaited| *awaited));
            woken.drain(..).for_each(Waker::wake);
            if round.is_err() {
                self.broken.store(true, Ordering::Release);
                self.deferred.node_panicked();
            }
        }
        self.relief.notify_one();
    }

    /// One turn: a bounded part of the inbox, one reading of the clock, then all effects. Whether tasks are woken for
    /// them: the runtime may have bound them to this worker.
    fn round(&self, seat: &mut LockedNode) -> bool {
        self.take(seat);
        if self.broken.load(Ordering::Acquire) {
            seat.inputs.clear();
        }
        if seat.inputs.is_empty() {
            return false;
        }
        let now = self.clock.now();
        self.began
            .store(now.monotonic.as_nanos().max(1), Ordering::Relaxed);
        let mut inputs = seat.inputs.drain(..);
        seat.node.handle(now, &mut inputs, &mut seat.effects);
        drop(inputs);
        let deferred = self.release(seat);
        let moved = self.timer.ring_at(seat.node.deadline(now));
        let elsewhere = seat.node.served_elsewhere();
        self.elsewhere
            .store(elsewhere.map_or(0, Instant::as_nanos), Ordering::Relaxed);
        self.soon
            .store(seat.node.may_serve_soon(), Ordering::Relaxed);
        let waiting = self.inbox.lock().size;
        self.backlog.set(seat.node.backlog() + waiting);
        deferred || moved || !seat.woken.is_empty()
    }

    /// Moves a bounded part of the inbox to the seat, and keeps the list of mailboxes on the way.
    fn take(&self, seat: &mut LockedNode) {
        let mut inbox = self.inbox.lock();
        let mut weight = 0;
        while weight < TURN_COMMANDS
            && let Some(entry) = inbox.pop_front()
        {
            weight += entry.commands();
            let input = match entry {
                Entry::Input(input) => input,
                Entry::Join(id, mailbox, facts) => {
                    // It may have changed since the connection was told, which is not woken by anything yet.
                    if let Some(topology) = self.topology() {
                        seat.woken.extend(mailbox.put([Event::Topology(topology)]));
                    }
                    seat.mailboxes.insert(id, mailbox);
                    seat.inputs.push(Input::Connected(id));
                    Input::Introduced(id, facts)
                }
                Entry::Leave(id) => {
                    seat.mailboxes.remove(&id);
                    Input::Disconnected(id)
                }
            };
            seat.inputs.push(input);
        }
    }

    /// Lets the effects of a turn go, each kind in order. Whether there are chores.
    fn release(&self, seat: &mut LockedNode) -> bool {
        let effects = &mut seat.effects;
        if !effects.disk.is_empty() {
            self.ask_disk(effects);
        }
        if !effects.peers.is_empty() {
            self.peers.push(&mut effects.peers);
        }
        if let Some(topology) = effects.topology.take() {
            let topology = Arc::new(topology);
            for mailbox in seat.mailboxes.values() {
                let event = Event::Topology(Arc::clone(&topology));
                seat.woken.extend(mailbox.put([event]));
            }
            self.topology.send_replace(Some(topology));
        }
        post(&mut effects.events, &seat.mailboxes, &mut seat.woken);
        let deferred = !effects.doors.is_empty()
            || !effects.notices.is_empty()
            || !effects.turnings.is_empty()
            || !effects.arbiter.is_empty()
            || !effects.store.is_empty();
        if deferred {
            self.deferred.add(effects);
        }
        deferred
    }

    fn ask_disk(&self, effects: &mut Effects) {
        match &self.disk {
            DiskPort::Shared(queue) => queue.push(&mut effects.disk),
            DiskPort::Volatile(disk) => {
                let mut disk = disk.lock();
                let answers = effects.disk.drain(..).filter_map(|it| disk.execute(it));
                // Handled before anything that came later, by whoever holds the lock now.
                let mut inbox = self.inbox.lock();
                for answer in answers.collect::<Vec<_>>().into_iter().rev() {
                    inbox.push_front(Entry::Input(Input::Disk(answer)));
                }
            }
        }
    }

    /// Sees to what the turn has asked of the disk, after letting go of the node. What this worker carries out itself
    /// is answered in the next turn, most likely its own.
    fn serve_disk(&self, awaited: bool) {
        if let DiskPort::Shared(queue) = &self.disk
            && queue.serve(awaited, |completions| self.stored(completions)) == Left::Lull
        {
            self.lull.notify_one();
        }
    }

    fn stored(&self, completions: Vec<Completion>) {
        let mut inbox = self.inbox.lock();
        let entries = completions.into_iter().map(Input::Disk).map(Entry::Input);
        entries.for_each(|entry| inbox.push_back(entry));
    }

    /// Lets the worker see to all sockets that are ready, then carries out what waits for the disk.
    async fn serve_disk_in_lull(&self) {
        // The runtime looks at the sockets before it goes on with whoever has yielded.
        tokio::task::yield_now().await;
        if let DiskPort::Shared(queue) = &self.disk {
            queue.serve_in_lull(|completions| self.stored(completions));
            self.run();
        }
    }

    /// Tells the node the time whenever its deadline has come, and goes on where workers leave off. Never ends.
    pub async fn keep_time(&self) {
        loop {
            let deadline = self.timer.await_for();
            tokio::select! {
                () = sleep_until(self.clock, deadline) => {
                    self.timer.rang();
                    self.submit(Input::Time);
                }
                () = self.timer.moved.notified() => {}
                () = self.relief.notified() => self.run(),
                () = self.lull.notified() => self.serve_disk_in_lull().await,
            }
        }
    }
}

async fn sleep_until(clock: Clock, deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => tokio::time::sleep_until(clock.at(deadline)).await,
        None => std::future::pending().await,
    }
}

/// Groups the events by connection, in order, and collects whom to wake.
fn post(
    events: &mut Vec<(ConnectionId, Event)>,
    mailboxes: &FxHashMap<ConnectionId, Arc<Mailbox>>,
    woken: &mut Vec<Waker>,
) {
    let mut events = events.drain(..).peekable();
    while let Some((id, first)) = events.next() {
        let mut same = std::iter::from_fn(|| Some(events.next_if(|(next, _)| *next == id)?.1));
        match mailboxes.get(&id) {
            Some(mailbox) => woken.extend(mailbox.put(std::iter::once(first).chain(same))),
            // The connection has gone before its events came.
            None => while same.next().is_some() {},
        }
    }
}

/// When the node wants to be told the time.
///
/// The timer sleeps towards a moment; it is disturbed only if an earlier one is asked for, because a later one costs
/// nothing more than waking once in vain.
#[derive(Debug)]
struct Timer {
    wanted: AtomicU64,
    awaited: AtomicU64,
    moved: Notify,
}

impl Default for Timer {
    fn default() -> Self {
        Self {
            wanted: AtomicU64::new(u64::MAX),
            awaited: AtomicU64::new(u64::MAX),
            moved: Notify::new(),
        }
    }
}

impl Timer {
    /// Whether the timer is disturbed.
    fn ring_at(&self, deadline: Option<Instant>) -> bool {
        let wanted = deadline.map_or(u64::MAX, Instant::as_nanos);
        self.wanted.store(wanted, Ordering::SeqCst);
        let earlier = wanted < self.awaited.load(Ordering::SeqCst);
        if earlier {
            self.moved.notify_one();
        }
        earlier
    }

    /// What the timer is to sleep towards.
    fn await_for(&self) -> Option<Instant> {
        let mut wanted = self.wanted.load(Ordering::SeqCst);
        loop {
            self.awaited.store(wanted, Ordering::SeqCst);
            let again = self.wanted.load(Ordering::SeqCst);
            if again >= wanted {
                return (wanted < u64::MAX).then(|| Instant::from_nanos(wanted));
            }
            wanted = again;
        }
    }

    /// The moment awaited has come; the turn that follows says what is wanted next.
    fn rang(&self) {
        self.wanted.store(u64::MAX, Ordering::SeqCst);
        self.awaited.store(u64::MAX, Ordering::SeqCst);
    }
}
