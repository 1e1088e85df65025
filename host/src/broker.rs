// SPDX-License-Identifier: Apache-2.0
//! The embedding API: starts a whole broker, with its node, disks, acceptors and supervisor, in this process.

use std::net::SocketAddr;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use hind_config::Settings;
use hind_config::broker::journal::LockMonitor;
use hind_connections::acceptor::options::WhilePassive;
use hind_connections::acceptor::tls;
use hind_connections::connection::SharedContext;
use hind_connections::connection::reattach::Names;
use hind_connections::deferred::DeferredEffects;
use hind_connections::login::LoginChecker;
use hind_connections::login_recheck::Rechecks;
use hind_connections::peer::Peers;
use hind_connections::peer::{cluster, cluster_search};
use hind_connections::rate_limits::RateLimits;
use hind_connections::runtime::backlog::Backlog;
use hind_connections::runtime::turn::{DiskPort, NodeInterface, Turn};
use hind_connections::vote_server::{VoteServer, VoteServerOptions};
use hind_disk::parking::Parking;
use hind_disk::store_lock::StoreLock;
use hind_ha::input::Input;
use hind_logging::catalogue::{connection_routers, server};
use hind_logging::line::{self, Line};
use hind_logging::quota::Quota;
use hind_logging::{lines, log};
use hind_startup::assembly;
use hind_startup::disks::{Disks, failing, prepare};
use hind_startup::options::{BrokerOptions, Protocol};
use hind_system::allocator;
use hind_system::clock::Clock;
use hind_system::signals::Signals;
use hind_tracing::Exporter;
use hind_web::status::Monitor;
use rustix::io::fcntl_dupfd_cloexec;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::runtime::{self, Runtime};
use tokio::sync::{mpsc, watch};
use tokio_util::task::TaskTracker;

use crate::clock_steps::log_clock_steps;
use crate::supervisor::analyzer::{self, Monitored};
use crate::supervisor::management::{configuration_calls, poll_for_changes};
use crate::supervisor::monitor::BrokerMonitor;
use crate::supervisor::trim::trim_when_worthwhile;
use crate::supervisor::{Supervisor, close_disks, stalls};

pub use crate::supervisor::Ending;
pub use hind_startup::disks::StartError;

/// Starts brokers.
#[derive(Debug)]
pub struct Broker;

/// A running broker. Dropping it stops it.
#[derive(Debug)]
pub struct BrokerHandle {
    runtime: Option<Runtime>,
    context: Arc<SharedContext>,
    monitor: Arc<BrokerMonitor>,
    addresses: watch::Receiver<Vec<(String, SocketAddr)>>,
    /// Whether the acceptors take clients, and not only the peer.
    serves: watch::Receiver<bool>,
    ended: watch::Receiver<Option<Ending>>,
    disks: Arc<Disks>,
    /// The lock of the shared store, if there is one.
    store: Option<Arc<StoreLock>>,
    stop: mpsc::UnboundedSender<()>,
    /// Dropping it exports the last spans.
    exporter: Option<Exporter>,
}

impl Broker {
    /// Locks the data directory, opens the disks, and starts the threads and the node. The acceptors open when the node asks
    /// for it. A shared store is opened when the node has its lock.
    ///
    /// # Errors
    /// The data directory cannot be used, or the system refuses threads or signals.
    pub fn start(
        options: BrokerOptions,
        node: Box<dyn NodeInterface>,
    ) -> Result<BrokerHandle, StartError> {
        Self::start_with(options, node, None)
    }

    /// As [`Broker::start`], with the settings for which the released [`BrokerOptions`] has no field.
    ///
    /// # Errors
    /// As [`Broker::start`].
    #[doc(hidden)]
    pub fn start_with(
        options: BrokerOptions,
        node: Box<dyn NodeInterface>,
        settings: Option<&Settings>,
    ) -> Result<BrokerHandle, StartError> {
        let began = Instant::now();
        configure_allocator(&options);
        log_start(&options);
        hind_startup::trial::check(&options, settings)?;
        if options.signals {
            raise_descriptor_limit();
        }
        let parking = Arc::new(Parking::new(options.workers));
        let runtime = runtime(&options, &parking)?;
        let inside = runtime.enter();
        let signals = options.signals.then(Signals::new).transpose();
        let signals = signals.map_err(failing("the signal handlers cannot be installed"))?;
        let stall_timeout = settings.and_then(|it| it.disk_stall_timeout);
        let disks = Arc::new(Disks::new(&options, parking).with_stall_timeout(stall_timeout));
        let deferred = Arc::new(DeferredEffects::default());
        let context = context(&options, settings, node, disks.port(&options), &deferred);
        let turn = Arc::clone(&context.turn);
        let lock_monitor = settings.map(|it| it.lock_monitor).unwrap_or_default();
        let store = store_lock(&options, lock_monitor, &disks)?;
        if store.is_none() && options.peers.is_none() {
            context.peers.broadcasts.await_node_id();
        }
        if store.is_none() {
            disks.open(&options, &turn)?;
            open_vote_server(&options, &context);
            offer_vote_while_passive(&options, &context);
        }

        let (address_sender, addresses) = watch::channel(Vec::new());
        let (end_sender, ended) = watch::channel(None);
        let (stop, stopping) = mpsc::unbounded_channel();
        let peers = Arc::clone(&context.peers);
        let cluster = options.cluster.clone();
        let (clock, serves) = (context.clock, context.serves.subscribe());
        let kept = (Arc::clone(&disks), store.clone());
        if let Some(period) = options.refresh_period {
            tls::watch(&options.acceptors, period);
        }
        for watch in &options.watches {
            let (watch, context) = (Arc::clone(watch), Arc::clone(&context));
            let (instance, deferred) = (options.instance.clone(), Arc::clone(&deferred));
            tokio::spawn(poll_for_changes(watch, instance, context, deferred));
        }
        search_cluster_for_peer(&options, &context);
        let (stall, stalls) = mpsc::unbounded_channel();
        if let Some(analyzer) = &options.critical_analyzer {
            let monitored = Monitored {
                turn: Arc::downgrade(&turn),
                disks: Arc::downgrade(&disks),
                serves: context.serves.subscribe(),
                stop: stall,
            };
            let started = analyzer::start(analyzer, monitored);
            started.map_err(failing("the critical analyzer cannot be started"))?;
        }
        match settings {
            Some(settings) => announce_outside_cluster(settings, &context.peers),
            None => warn_of_routers(&options),
        }
        let supervisor =
            Supervisor::new(options, Arc::clone(&context), kept, address_sender, began);
        if let Some(settings) = settings {
            supervisor.routers.attach();
            supervisor.routers.configure(&settings.connection_routers);
        }
        let monitor = Arc::clone(&supervisor.monitor);
        let exporter = settings.and_then(|it| Exporter::start(it, &context));
        spawn_timers(&context, &disks, &supervisor.connections);
        let running = async move { supervisor.run(&deferred, signals, stopping).await };
        let ending = analyzer::fail_after_stall(running, stalls, stop.clone(), Arc::clone(&turn));
        tokio::spawn(async move { end_sender.send_replace(Some(ending.await)) });
        peers.start(&turn);
        turn.submit(Input::Start);
        if let Some(cluster) = &cluster {
            cluster::join(cluster, &peers.broadcasts, peers.broadcast_name(), &turn);
        }
        if let Some(store) = &store {
            let turn = Arc::clone(&turn);
            let watched = store.monitor(clock, move |event| turn.submit(Input::Store(event)));
            watched.map_err(failing("the lock of the shared store cannot be monitored"))?;
        }
        drop(inside);
        Ok(BrokerHandle {
            runtime: Some(runtime),
            context,
            monitor,
            addresses,
            serves,
            ended,
            disks,
            store,
            stop,
            exporter,
        })
    }
}

fn search_cluster_for_peer(options: &BrokerOptions, context: &Arc<SharedContext>) {
    if options.cluster.as_ref().is_some_and(|it| !it.direct_only) {
        let (peers, turn, context) = (
            Arc::clone(&context.peers),
            Arc::clone(&context.turn),
            Arc::clone(context),
        );
        let node_id = move || context.node_id.get().cloned();
        tokio::spawn(cluster_search::search(
            peers,
            turn,
            assembly::outgoing(options),
            node_id,
        ));
    }
}

/// Starts the tasks that run by the clock.
fn spawn_timers(context: &Arc<SharedContext>, disks: &Arc<Disks>, connections: &TaskTracker) {
    let turn = Arc::clone(&context.turn);
    tokio::spawn(stalls::watch(Arc::clone(disks), Arc::clone(context)));
    tokio::spawn(log_clock_steps());
    tokio::spawn(trim_when_worthwhile(Arc::clone(&turn), connections.clone()));
    tokio::spawn(async move { turn.keep_time().await });
}

/// Raises the soft limit of file descriptors to the hard limit, as the JVM does. The usual soft limit of 1,024 is meant for
/// programs that use `select`.
fn raise_descriptor_limit() {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit {
        current: limit.maximum,
        maximum: limit.maximum,
    };
    if let Err(error) = setrlimit(Resource::Nofile, raised) {
        server::DESCRIPTOR_LIMIT_UNCHANGED.log(format!(
            "Cannot raise the limit of open files: {error}. Fewer clients may be able to connect; raise it with ulimit -n \
             or LimitNOFILE."
        ));
    }
    grow_descriptor_table();
}

/// Makes the kernel allocate its table for many descriptors now. It doubles the table on demand, and the worker whose `accept`
/// causes that waits 10 to 30 ms for an RCU grace period.
fn grow_descriptor_table() {
    const DESCRIPTORS: u64 = 65_536;
    let limit = getrlimit(Resource::Nofile).current;
    let highest = limit
        .map_or(DESCRIPTORS, |it| it.min(DESCRIPTORS))
        .saturating_sub(1);
    // On a thread, or the start would wait instead. After a failure the table grows on demand.
    let grow = move || drop(fcntl_dupfd_cloexec(std::io::stderr(), highest as i32));
    drop(std::thread::Builder::new().spawn(grow));
}

fn context(
    options: &BrokerOptions,
    settings: Option<&Settings>,
    node: Box<dyn NodeInterface>,
    disk: DiskPort,
    deferred: &Arc<DeferredEffects>,
) -> Arc<SharedContext> {
    let clock = Clock::start();
    let backlog = Arc::new(Backlog::new(options.backlog_limit));
    let mut peers = Peers::new(options.peers.clone(), options.dialer.clone());
    let web = options.web_server.as_ref();
    let throttle = web.and_then(|it| it.login_throttle()).unwrap_or_default();
    peers.throttle = Arc::clone(&throttle);
    let management = settings.map_or("", |it| &it.management.requests);
    let peers = Arc::new(peers.with_network_check(options.network_check.clone()));
    let turn = Turn::with_queues(
        node,
        clock,
        disk,
        deferred.clone(),
        Arc::clone(&backlog),
        Arc::clone(peers.queue()),
    );
    let turn = Arc::new(turn);
    let secured = settings.filter(|it| it.security.enabled);
    let rechecked = secured.filter(|it| it.access.rechecks);
    let context = SharedContext {
        is_secured: secured.is_some(),
        rechecks: rechecked.map(|it| Rechecks::new(it.security.invalidation_interval, &turn)),
        rates: RateLimits::new(management.into()),
        throttle,
        client_events: Arc::default(),
        refused_connections: parking_lot::Mutex::default(),
        peers,
        vote_server: OnceLock::new(),
        routing: OnceLock::new(),
        serves: watch::Sender::new(false),
        clock,
        turn,
        backlog,
        login: Arc::new(LoginChecker::new(options.login.clone())),
        files: configuration_calls(options),
        login_budget: Arc::default(),
        quota: Quota::default(),
        node_id: OnceLock::new(),
        names: Names::default(),
        next_connection: AtomicU64::new(1),
    };
    if let Some(settings) = settings {
        context.configure_rates(&settings.rates);
        context
            .throttle
            .set_strict(settings.is_login_throttle_strict);
    }
    Arc::new(context)
}

/// The first line of a broker (AMQ221000).
pub fn starting_line(options: &BrokerOptions) -> Line {
    let directories = &options.directories;
    let role = if options.backup { "Backup" } else { "Primary" };
    let store = options.store.as_ref();
    let has_members = options.peers.is_some() || options.cluster.is_some();
    let clustered = has_members || store.is_some_and(|store| store.address.is_some());
    server::STARTING.line(format!(
        "{role} message broker is starting with configuration Broker Configuration (clustered={clustered},\
         journalDirectory={},bindingsDirectory={},largeMessagesDirectory={},pagingDirectory={})",
        directories.journal.display(),
        directories.bindings.display(),
        directories.large_messages.display(),
        directories.paging.display(),
    ))
}

fn log_start(options: &BrokerOptions) {
    starting_line(options).log();
    lines::journal(options.journal.is_some()).log();
    options.start_lines.iter().for_each(Line::log);
    for (module, key) in &options.modules {
        lines::protocol(module, key).log();
    }
}

/// A broker without a cluster connection broadcasts too, for the connection routers and clients that use discovery.
fn announce_outside_cluster(settings: &Settings, peers: &Peers) {
    if settings.cluster.connections.is_empty() {
        peers.broadcasts.await_node_id();
        for group in &settings.cluster.broadcast_groups {
            let name = peers.broadcast_name().to_owned();
            peers.broadcasts.spawn(group.clone(), name, Arc::default());
        }
    }
}

fn warn_of_routers(options: &BrokerOptions) {
    for acceptor in &options.acceptors {
        if let Some(router) = acceptor.router() {
            connection_routers::NOT_STARTED.log(format!(
                "Connection router {router} does not run, so acceptor {} serves all its clients itself. Embed the broker with \
                 the crate hind.",
                acceptor.name
            ));
        }
    }
}

/// A broker that cannot read its earlier votes does not vote, but serves normally.
fn open_vote_server(options: &BrokerOptions, context: &SharedContext) {
    let (Some(member), Some(_)) = (&options.voted_for, &options.journal) else {
        return;
    };
    let file = VoteServerOptions {
        path: options.directories.journal.join("votes.state"),
        member: Some(member.clone()),
    };
    match VoteServer::open(file, context.clock) {
        Ok(mut vote_server) => {
            vote_server.throttle = Arc::clone(&context.throttle);
            if let Some(address) = &context.turn.pair_address {
                let topology = context.turn.watch_topology();
                vote_server = vote_server.of_broker(Arc::clone(address), topology);
            }
            // Called once for each broker, so the cell is empty.
            drop(context.vote_server.set(Arc::new(vote_server)));
        }
        Err(error) => {
            server::VOTE_SERVER_FAILED.log(format!(
                "Cannot open the vote state: {error}. This broker serves clients, but does not vote on other pairs; check \
                 the file and restart the broker."
            ));
        }
    }
}

/// If a Core port of a replicated broker is closed while it is passive, it connects to those that may need its vote.
fn offer_vote_while_passive(options: &BrokerOptions, context: &SharedContext) {
    let Some(vote_server) = context.vote_server.get() else {
        return;
    };
    let closes = options.acceptors.iter().any(|acceptor| {
        let has_core = acceptor
            .protocols
            .iter()
            .any(|it| it.protocol == Protocol::Core);
        has_core && acceptor.while_passive() == WhilePassive::Closed
    });
    if closes && options.peers.is_some() {
        let peers = Arc::clone(&context.peers);
        let offer =
            Arc::clone(vote_server).offer(options.dialer.clone(), move || peers.addresses());
        let mut serves = context.serves.subscribe();
        // A broker that has served becomes passive only by a new start.
        tokio::spawn(async move {
            tokio::select! {
                () = offer => {}
                _ = serves.wait_for(|serves| *serves) => {}
            }
        });
    }
}

/// The lock of a shared store, not yet requested.
fn store_lock(
    options: &BrokerOptions,
    monitor: LockMonitor,
    disks: &Disks,
) -> Result<Option<Arc<StoreLock>>, StartError> {
    let Some(store) = &options.store else {
        return Ok(None);
    };
    let directories = &options.directories;
    prepare(&directories.journal, directories.create_journal)?;
    let directory = directories.lock.as_ref().unwrap_or(&directories.journal);
    prepare(directory, true)?;
    let lock = StoreLock::new(directory, store.primary, store.address.clone());
    let lock = lock.with_retries(monitor.retries, monitor.period);
    Ok(Some(Arc::new(lock.with_tracker(disks.activity.tracker()))))
}

fn runtime(options: &BrokerOptions, parking: &Arc<Parking>) -> Result<Runtime, StartError> {
    let parking = Arc::clone(parking);
    let label = line::thread_label();
    runtime::Builder::new_multi_thread()
        .worker_threads(options.workers.max(1))
        .max_blocking_threads(options.login.concurrency.max(1) + 6)
        .thread_keep_alive(Duration::from_secs(2))
        .thread_name("hind-worker")
        .thread_stack_size(1 << 20)
        .on_thread_start(move || line::label_thread(label.clone()))
        .on_thread_park(move || parking.parked())
        .enable_all()
        .build()
        .map_err(failing("the worker threads cannot be started"))
}

fn configure_allocator(options: &BrokerOptions) {
    if options.frugal {
        allocator::minimize_retention();
    } else if options.signals {
        // The process is this broker's. Turns run one at a time, so few threads allocate at once.
        allocator::limit_arenas(u8::try_from(options.workers.min(7) + 1).unwrap_or(1));
    }
}

impl BrokerHandle {
    /// The name and address of each open acceptor. Waits until they are open; empty if the broker ends first, or stands by
    /// with closed ports.
    pub fn addresses(&self) -> Vec<(String, SocketAddr)> {
        let mut addresses = self.addresses.clone();
        self.block_on(async move {
            let open = addresses.wait_for(|open| !open.is_empty() || self.monitor.stands_by());
            let open = open.await;
            open.map(|open| open.clone()).unwrap_or_default()
        })
        .unwrap_or_default()
    }

    /// Completes with `true` when the acceptors are open, or with `false` if the broker ends first.
    pub(crate) fn acceptors_opened(&self) -> impl Future<Output = bool> + use<> {
        let mut addresses = self.addresses.clone();
        async move { addresses.wait_for(|open| !open.is_empty()).await.is_ok() }
    }

    /// Asks the broker to stop in order; [`BrokerHandle::wait`] for it.
    pub fn stop(&self) {
        // The send fails only if the broker has ended already.
        let _ = self.stop.send(());
    }

    /// Waits until the broker has ended, and cleans up after it.
    pub fn wait(mut self) -> Ending {
        self.finish()
    }

    /// Like [`BrokerHandle::wait`], but stops the broker when `stop` completes, and calls `listening` with the acceptors that
    /// take clients whenever they change. Also returns the cause of a failure to open them.
    #[doc(hidden)]
    pub fn serve_until(
        mut self,
        stop: impl Future<Output = ()>,
        listening: impl Fn(&[(String, SocketAddr)]),
    ) -> (Ending, Option<String>) {
        let (mut addresses, mut serves) = (self.addresses.clone(), self.serves.clone());
        let stopping = async {
            stop.await;
            self.stop();
            std::future::pending().await
        };
        let serving = async {
            loop {
                let open = addresses.borrow_and_update().clone();
                let takes_clients = *serves.borrow_and_update();
                listening(if takes_clients { &open } else { &[] });
                tokio::select! {
                    // The supervisor drops the sender when it ends.
                    changed = addresses.changed() => if changed.is_err() { break },
                    Ok(()) = serves.changed() => {}
                }
            }
        };
        self.block_on(async {
            tokio::select! {
                () = stopping => {}
                () = serving => {}
            }
        });
        listening(&[]);
        (self.finish(), self.monitor.failure.get().cloned())
    }

    fn finish(&mut self) -> Ending {
        let mut ended = self.ended.clone();
        let ending = self
            .block_on(async move {
                let ending = ended.wait_for(Option::is_some).await;
                ending.ok().and_then(|ending| *ending)
            })
            .flatten()
            .unwrap_or(Ending::Failed);
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_timeout(Duration::from_secs(1));
        }
        let done = close_disks(&self.disks, self.store.as_ref(), ending);
        drop(self.exporter.take());
        if !matches!(ending, Ending::Again | Ending::CutOff) {
            log::flush(log::EXIT_WAIT);
        }
        if done { ending } else { Ending::Failed }
    }

    fn block_on<T>(&self, future: impl Future<Output = T>) -> Option<T> {
        self.runtime
            .as_ref()
            .map(|runtime| runtime.block_on(future))
    }

    /// The broker's status and health, which can be read at any time.
    pub fn monitor(&self) -> Arc<dyn Monitor> {
        self.monitor.clone()
    }

    /// Access to the node, for a program that embeds the broker.
    pub fn turn(&self) -> &Arc<Turn> {
        &self.context.turn
    }

    pub(crate) fn context(&self) -> &Arc<SharedContext> {
        &self.context
    }

    /// Runs a task until the broker ends.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        if let Some(runtime) = &self.runtime {
            runtime.spawn(task);
        }
    }
}

impl Drop for BrokerHandle {
    fn drop(&mut self) {
        if self.runtime.is_some() {
            self.stop();
            self.finish();
        }
    }
}
