// SPDX-License-Identifier: Apache-2.0
//! Runs the node's turn on whichever thread submits an input and finds the node's lock free.
//!
//! Inputs go to an inbox. The thread that gets the lock handles the whole inbox. A thread that finds the lock taken returns
//! at once, because the holder checks the inbox again after unlocking. So no thread sleeps on the lock or is woken for a
//! turn, and batches grow with the load. The lock is never held across an await.

use std::cell::Cell;
use std::fmt;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::Waker;
use std::time::Duration;

use hind_disk::group_commit::{DiskQueue, FollowUp};
use hind_disk::volatile::VolatileDisk;
use hind_engine::garbage::Garbage;
use hind_engine::journal::request::Completion;
use hind_engine::management::facts::ConnectionFacts;
use hind_engine::management::query::Answered;
use hind_ha::effect::Effects;
use hind_ha::input::Input;
use hind_ha::query::QueryRequest;
use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::management::{Answer, Caller, Fault, Query};
use hind_model::time::Instant;
use hind_model::topology::{ScaleDownGroups, Topology};
use hind_model::trace::{Sampler, Span};
use hind_system::clock::Clock;
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc, watch};

use super::backlog::Backlog;
use super::deferred::DeferredQueue;
use super::inbox::{Entry, Inbox};
use super::mailbox::Mailbox;
use super::mailboxes::Mailboxes;
pub use super::node_interface::NodeInterface;
use super::other_brokers::OtherBrokers;
use super::peer_queue::PeerQueue;
use super::queries::{CloseOnDrop, Queries};
use super::snapshot::Snapshot;
use super::timer::Timer;

#[doc(hidden)]
pub use crate::compat::turn::*;

/// Commands after which a turn ends and releases its effects.
const TURN_COMMANDS: usize = 1_000;
/// Turns one worker runs in a row before it goes back to its own work.
const TURNS_IN_A_ROW: usize = 8;
/// After this long a task starts no further turn, because the tasks that its turns have woken wait on the same worker.
pub(crate) const TIME_SLICE: Duration = Duration::from_millis(2);

thread_local! {
    // An empty list to leave with the node, so that a turn allocates none.
    static SPARE_WAKERS: Cell<Vec<Waker>> = Cell::default();
    // The same for what a turn leaves to be freed.
    static SPARE_GARBAGE: Cell<Garbage> = Cell::new(Garbage::with_capacity());
}

/// Where the disk requests of a turn go.
#[derive(Debug)]
pub enum DiskPort {
    /// To the queue that the workers share with the disk thread.
    Shared(Arc<DiskQueue>),
    /// To a disk without persistence, which answers at once.
    Volatile(Mutex<VolatileDisk>),
}

/// The node behind its lock, with its inbox and the queues for its effects.
///
/// *Invariants*: inputs are handled in the order in which they were submitted; effects leave in the order in which the node
/// appended them; while the inbox is not empty, a thread holds the lock or is about to try it.
pub struct Turn {
    locked: Mutex<LockedNode>,
    inbox: Mutex<Inbox>,
    clock: Clock,
    disk: DiskPort,
    deferred: Arc<dyn DeferredQueue>,
    backlog: Arc<Backlog>,
    peers: Arc<PeerQueue>,
    queries: Queries,
    timer: Timer,
    /// Wakes the task that runs the turns which a worker has left.
    resume: Notify,
    /// Wakes the task that does the idle flush.
    idle_flush: Notify,
    /// When the running turn began, in nanoseconds of the clock; 0 between turns.
    began: AtomicU64,
    /// The last result of [`NodeInterface::served_elsewhere`], in nanoseconds of the clock; 0 for `None`.
    elsewhere: AtomicU64,
    /// The last result of [`NodeInterface::may_serve_soon`].
    soon: AtomicBool,
    /// The last result of [`NodeInterface::footprint`].
    footprint: AtomicU64,
    /// The last result of [`NodeInterface::status`].
    #[doc(hidden)]
    pub snapshot: Snapshot,
    /// The result of [`NodeInterface::pair_address`].
    #[doc(hidden)]
    pub pair_address: Option<Arc<str>>,
    /// The result of [`NodeInterface::lacks_cluster_credentials`].
    #[doc(hidden)]
    pub lacks_cluster_credentials: bool,
    /// Where the node is served, if it has a peer or is in a cluster.
    topology: watch::Sender<Option<Arc<Topology>>>,
    /// `None` until some node has had a scale-down group.
    scale_down_groups: Mutex<Option<ScaleDownGroups>>,
    /// A turn panicked: the node is not to be trusted any more.
    broken: AtomicBool,
}

/// Takes all spans of a turn. It is called under the node's lock, and must not wait.
#[doc(hidden)]
pub type ExportSpans = Box<dyn Fn(&mut Vec<Span>) + Send>;

struct LockedNode {
    node: Box<dyn NodeInterface>,
    effects: Effects,
    mailboxes: Mailboxes,
    /// What the turn has taken from the inbox.
    inputs: Vec<Input>,
    woken: Vec<Waker>,
    other_brokers: OtherBrokers,
    export_spans: Option<ExportSpans>,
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
            snapshot: Snapshot::default(),
            pair_address: node.pair_address(),
            lacks_cluster_credentials: node.lacks_cluster_credentials(),
            locked: Mutex::new(LockedNode {
                node,
                effects: Effects::default(),
                mailboxes: Mailboxes::default(),
                inputs: Vec::new(),
                woken: Vec::new(),
                other_brokers: OtherBrokers::default(),
                export_spans: None,
            }),
            inbox: Mutex::new(Inbox::default()),
            clock,
            disk,
            deferred,
            backlog,
            peers,
            queries: Queries::default(),
            timer: Timer::default(),
            resume: Notify::new(),
            idle_flush: Notify::new(),
            began: AtomicU64::new(0),
            elsewhere: AtomicU64::new(0),
            soon: AtomicBool::new(true),
            footprint: AtomicU64::new(0),
            topology: watch::Sender::default(),
            scale_down_groups: Mutex::default(),
            broken: AtomicBool::new(false),
        }
    }

    /// Traces the messages that `sampler` chooses. Call it before the first input.
    #[doc(hidden)]
    pub fn start_tracing(&self, sampler: Sampler, seed: u64, export: ExportSpans) {
        let mut locked = self.locked.lock();
        locked.node.start_tracing(sampler, seed);
        locked.export_spans = Some(export);
    }

    /// Queues an input for the node, and runs the turn unless another thread is running it.
    pub fn submit(&self, input: Input) {
        let checksums = match self.disk {
            DiskPort::Shared(_) => Entry::checksums(&input),
            DiskPort::Volatile(_) => None,
        };
        self.enter(checksums.into_iter().chain([Entry::Input(input)]));
    }

    /// Hands several inputs to the node, in order and with nothing in between.
    pub fn submit_all(&self, inputs: impl IntoIterator<Item = Input>) {
        self.enter(inputs.into_iter().map(Entry::Input));
    }

    /// As [`Turn::submit_all`], but leaves the turn to a worker thread.
    pub fn leave_to_worker(&self, inputs: impl IntoIterator<Item = Input>) {
        self.put(inputs.into_iter().map(Entry::Input));
        self.resume.notify_one();
    }

    /// Passes a management query to the node and waits for the answer. The turn is left to a worker thread. Dropping the
    /// future does not cancel an operation that the node has received.
    ///
    /// # Errors
    /// The query has failed, or the node has stopped.
    pub async fn query(&self, caller: Caller, query: Query) -> Result<Answer, Fault> {
        let submit = |ticket| {
            let request = QueryRequest {
                ticket,
                caller,
                query,
            };
            self.leave_to_worker([Input::Query(Box::new(request))]);
        };
        self.queries.ask(submit).await
    }

    /// Registers a connection; its events go to `mailbox`.
    pub fn join(&self, id: ConnectionId, mailbox: Arc<Mailbox>, facts: ConnectionFacts) {
        self.enter([Entry::Join(id, mailbox, Arc::new(facts))]);
    }

    /// A connection is gone. Must be called exactly once for every [`Turn::join`].
    pub fn leave(&self, id: ConnectionId) {
        self.enter([Entry::Leave(id)]);
    }

    /// Waits until every connection has submitted what its socket has received. A client that keeps sending never gets there, so
    /// the caller needs a time limit.
    #[doc(hidden)]
    pub async fn collect_input(&self) {
        let (request, mut ended) = mpsc::channel(1);
        self.enter([Entry::RequestInput(request)]);
        ended.recv().await;
    }

    /// Lets parked workers run, for work that needs no turn.
    pub(crate) fn release_workers(&self) {
        if let DiskPort::Shared(queue) = &self.disk {
            queue.release_workers();
        }
    }

    /// For how long the turn that runs now has been running.
    pub fn running_for(&self) -> Option<Duration> {
        match self.began.load(Ordering::Relaxed) {
            0 => None,
            began => Some(self.clock.monotonic().since(Instant::from_nanos(began))),
        }
    }

    /// The result of [`NodeInterface::served_elsewhere`] at the end of the last turn.
    pub fn served_elsewhere(&self) -> Option<Instant> {
        match self.elsewhere.load(Ordering::Relaxed) {
            0 => None,
            nanos => Some(Instant::from_nanos(nanos)),
        }
    }

    /// The result of [`NodeInterface::may_serve_soon`] at the end of the last turn.
    pub fn may_serve_soon(&self) -> bool {
        self.soon.load(Ordering::Relaxed)
    }

    /// The result of [`NodeInterface::footprint`] at the end of the last turn.
    pub fn footprint(&self) -> u64 {
        self.footprint.load(Ordering::Relaxed)
    }

    /// The current topology; `None` for a broker without a peer or cluster.
    pub fn topology(&self) -> Option<Arc<Topology>> {
        self.topology.borrow().clone()
    }

    /// The events that tell a connection the current topology.
    pub(crate) fn topology_events(&self) -> impl Iterator<Item = Event> + use<> {
        let groups = self.scale_down_groups.lock();
        let topology = self.topology().map(Event::Topology);
        let groups = groups.clone().map(Event::ScaleDownGroups);
        groups.into_iter().chain(topology)
    }

    /// Subscribes to changes of [`Turn::topology`].
    pub fn watch_topology(&self) -> watch::Receiver<Option<Arc<Topology>>> {
        self.topology.subscribe()
    }

    fn enter(&self, entries: impl IntoIterator<Item = Entry>) {
        self.put(entries);
        self.run();
    }

    fn put(&self, entries: impl IntoIterator<Item = Entry>) {
        let mut inbox = self.inbox.lock();
        entries.into_iter().for_each(|entry| inbox.push_back(entry));
        // Reported under the inbox's lock, so that it cannot overtake the smaller size that the next turn reports.
        self.backlog.grown_to(inbox.size);
    }

    fn run(&self) {
        let mut first_began = None;
        for _ in 0..TURNS_IN_A_ROW {
            if self.inbox.lock().entries.is_empty() {
                return;
            }
            if first_began.is_some_and(|began| self.clock.monotonic().since(began) > TIME_SLICE) {
                break;
            }
            let Some(mut locked) = self.locked.try_lock() else {
                // The holder looks into the inbox again after it has let go of the lock.
                return;
            };
            let outcome = panic::catch_unwind(AssertUnwindSafe(|| self.run_once(&mut locked)));
            let began = self.began.swap(0, Ordering::Relaxed);
            first_began = first_began.or((began != 0).then(|| Instant::from_nanos(began)));
            let mut woken = std::mem::replace(&mut locked.woken, SPARE_WAKERS.take());
            let mut garbage = SPARE_GARBAGE.take();
            locked.node.swap_garbage(&mut garbage);
            drop(locked);
            self.serve_disk(outcome.as_ref().is_ok_and(|awaited| *awaited));
            woken.drain(..).for_each(Waker::wake);
            SPARE_WAKERS.set(woken);
            garbage.clear();
            SPARE_GARBAGE.set(garbage);
            if outcome.is_err() {
                self.broken.store(true, Ordering::Release);
                self.queries.close();
                self.deferred.node_panicked();
            }
        }
        self.resume.notify_one();
    }

    /// One turn: a bounded part of the inbox, one reading of the clock, then all effects. Returns whether it wakes tasks,
    /// which Tokio may bind to this worker.
    fn run_once(&self, locked: &mut LockedNode) -> bool {
        self.take(locked);
        if self.broken.load(Ordering::Acquire) {
            locked.inputs.clear();
        }
        if locked.inputs.is_empty() {
            return false;
        }
        let now = self.clock.now();
        self.began
            .store(now.monotonic.as_nanos().max(1), Ordering::Relaxed);
        let mut inputs = locked.inputs.drain(..);
        locked.node.handle(now, &mut inputs, &mut locked.effects);
        drop(inputs);
        let deferred = self.release(locked);
        let moved = self.timer.set(locked.node.deadline(now));
        let elsewhere = locked.node.served_elsewhere();
        self.elsewhere
            .store(elsewhere.map_or(0, Instant::as_nanos), Ordering::Relaxed);
        self.soon
            .store(locked.node.may_serve_soon(), Ordering::Relaxed);
        self.footprint
            .store(locked.node.footprint(), Ordering::Relaxed);
        let (status, unavailable) = (locked.node.status(), locked.node.unavailable_files());
        self.snapshot
            .publish(status, unavailable, now.monotonic, self.clock);
        let waiting = self.inbox.lock().size;
        self.backlog.set(locked.node.backlog() + waiting);
        deferred || moved || !locked.woken.is_empty()
    }

    /// Moves a bounded part of the inbox to the turn's inputs, and updates the mailboxes on the way.
    fn take(&self, locked: &mut LockedNode) {
        let mut inbox = self.inbox.lock();
        let mut weight = 0;
        while weight < TURN_COMMANDS
            && let Some(entry) = inbox.pop_front()
        {
            weight += entry.commands();
            let input = match entry {
                Entry::Input(input) => input,
                Entry::Checksums(checksums) => {
                    if !self.broken.load(Ordering::Acquire) {
                        locked.node.supply_checksums(checksums);
                    }
                    continue;
                }
                Entry::Join(id, mailbox, facts) => {
                    let traffic = Arc::clone(&mailbox.traffic);
                    self.register(id, mailbox, &facts, locked);
                    locked.inputs.push(Input::Introduced(id, facts));
                    Input::Traffic(id, traffic)
                }
                Entry::RequestInput(request) => {
                    for mailbox in locked.mailboxes.iter() {
                        locked.woken.extend(mailbox.request_input(request.clone()));
                    }
                    continue;
                }
                Entry::Leave(id) => {
                    locked.mailboxes.remove(id);
                    Input::Disconnected(id)
                }
            };
            locked.inputs.push(input);
        }
    }

    /// Queues the effects of a turn, each kind in order. Returns whether there are deferred effects.
    fn release(&self, locked: &mut LockedNode) -> bool {
        let effects = &mut locked.effects;
        if !effects.disk.is_empty() {
            self.queue_disk_requests(effects);
        }
        if !effects.peers.is_empty() {
            self.peers.push(&mut effects.peers);
        }
        if let Some(topology) = effects.topology.take() {
            self.publish_topology(topology, locked);
        }
        let effects = &mut locked.effects;
        (locked.mailboxes).deliver(&mut effects.events, &mut locked.woken);
        locked.node.take_throttles(&mut |id, is_throttled| {
            let mailbox = locked.mailboxes.get(id);
            locked
                .woken
                .extend(mailbox.and_then(|it| it.throttle(is_throttled)));
        });
        let mut report = |(ticket, answer): Answered| self.queries.answer(ticket, answer);
        locked.node.take_answers(&mut report);
        if let Some(export) = &locked.export_spans
            && let Some(spans) = locked.node.finished_spans().filter(|it| !it.is_empty())
        {
            export(spans);
        }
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

    #[cold]
    fn register(
        &self,
        id: ConnectionId,
        mailbox: Arc<Mailbox>,
        facts: &ConnectionFacts,
        locked: &mut LockedNode,
    ) {
        // The topology may have changed since the acceptor passed it to the connection.
        if self.topology.borrow().is_some() {
            locked.woken.extend(mailbox.put(self.topology_events()));
        }
        if let (Some(own), "AMQP") = (&self.pair_address, facts.protocol) {
            let event = locked.other_brokers.event(locked.node.known_brokers(), own);
            locked.woken.extend(mailbox.put(event));
        }
        locked.mailboxes.insert(id, mailbox);
        locked.inputs.push(Input::Connected(id));
    }

    #[cold]
    fn publish_topology(&self, topology: Topology, locked: &mut LockedNode) {
        locked.other_brokers.remember(&topology);
        let groups = locked.node.scale_down_groups();
        let mut published = self.scale_down_groups.lock();
        if published.is_some() || !groups.is_empty() {
            *published = Some(groups);
        }
        self.topology.send_replace(Some(Arc::new(topology)));
        drop(published);
        for mailbox in locked.mailboxes.iter() {
            locked.woken.extend(mailbox.put(self.topology_events()));
        }
    }

    fn queue_disk_requests(&self, effects: &mut Effects) {
        match &self.disk {
            DiskPort::Shared(queue) => queue.push(&mut effects.disk),
            DiskPort::Volatile(disk) => {
                let mut disk = disk.lock();
                let answers = effects.disk.drain(..).filter_map(|it| disk.execute(it));
                // Handled before any later input, by the thread that holds the lock now.
                let mut inbox = self.inbox.lock();
                for answer in answers.collect::<Vec<_>>().into_iter().rev() {
                    inbox.push_front(Entry::Input(Input::Disk(answer)));
                }
            }
        }
    }

    /// Has the turn's disk requests executed, after the node is unlocked. The completions of what this worker executes
    /// itself are handled in the next turn, most likely its own.
    fn serve_disk(&self, awaited: bool) {
        if let DiskPort::Shared(queue) = &self.disk
            && queue.serve(awaited, |completions| self.stored(completions)) == FollowUp::Lull
        {
            self.idle_flush.notify_one();
        }
    }

    fn stored(&self, completions: Vec<Completion>) {
        let mut inbox = self.inbox.lock();
        let entries = completions.into_iter().map(Input::Disk).map(Entry::Input);
        entries.for_each(|entry| inbox.push_back(entry));
    }

    /// The idle flush: lets the worker serve all ready sockets, then executes the queued disk requests.
    async fn flush_when_idle(&self) {
        // Tokio polls the sockets before it resumes a task that has yielded.
        tokio::task::yield_now().await;
        if let DiskPort::Shared(queue) = &self.disk {
            queue.flush_idle(|completions| self.stored(completions));
            self.run();
        }
    }

    /// Submits [`Input::Time`] at the node's deadlines, runs the turns that workers have left, and does idle flushes. Never
    /// ends.
    pub async fn keep_time(&self) {
        // Without this task, no worker runs the turns that queries ask for.
        let _close = CloseOnDrop(&self.queries);
        loop {
            let deadline = self.timer.arm();
            tokio::select! {
                () = sleep_until(self.clock, deadline) => {
                    self.timer.fired();
                    self.submit(Input::Time);
                }
                () = self.timer.moved.notified() => {}
                () = self.resume.notified() => {
                    self.run();
                    // The next notification may be there already.
                    tokio::task::yield_now().await;
                }
                () = self.idle_flush.notified() => self.flush_when_idle().await,
            }
        }
    }
}

async fn sleep_until(clock: Clock, deadline: Option<Instant>) {
    match deadline {
        // Unfinished work continues as soon as the worker has served its sockets. A timer would either wait for the next
        // millisecond or not yield at all.
        Some(deadline) if deadline <= clock.monotonic() => tokio::task::yield_now().await,
        Some(deadline) => tokio::time::sleep_until(clock.at(deadline)).await,
        None => std::future::pending().await,
    }
}
