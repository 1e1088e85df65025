// SPDX-License-Identifier: Apache-2.0
//! The storage of a broker: the locks on its directories, the disk threads and their queues. It is opened before the node
//! starts, or for a shared store when the broker has its lock.

use std::fmt;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use hind_connections::runtime::turn::{DiskPort, Turn};
use hind_disk::Disk;
use hind_disk::activity::{Activity, Place, Tracker, Wait};
use hind_disk::bulk::{self, Bulk, BulkQueue};
use hind_disk::data_directory;
use hind_disk::fence::Fence;
use hind_disk::file_pool::FilePool;
use hind_disk::foreign;
use hind_disk::group_commit::{self, DiskQueue, Executor};
use hind_disk::lock_file::LockFile;
use hind_disk::pace::Pace;
use hind_disk::parking::Parking;
use hind_disk::space::{Space, Standby};
use hind_disk::store_lock::StoreLock;
use hind_disk::volatile::VolatileDisk;
use hind_ha::input::Input;
use hind_logging::catalogue::{disks, journal, pair};
use hind_system::latencies::Latencies;
use parking_lot::Mutex;
use tokio::runtime::Handle;

use crate::disk_scan::DiskScan;
use crate::options::{BrokerOptions, Directories};

/// The step of the start that failed, and its cause.
#[derive(Debug)]
pub struct StartError {
    what: &'static str,
    error: io::Error,
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.what, self.error)
    }
}

impl std::error::Error for StartError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(&self.error)
    }
}

pub fn failing(what: &'static str) -> impl Fn(io::Error) -> StartError {
    move |error| StartError { what, error }
}

/// The disks of one broker.
pub struct Disks {
    queue: Arc<DiskQueue>,
    bulk: Arc<BulkQueue>,
    parking: Arc<Parking>,
    opened: Mutex<Opened>,
    /// The free space and the reserves of their file systems.
    pub space: Arc<Space>,
    pub scan: Arc<DiskScan>,
    /// The unfinished operations.
    pub activity: Activity,
    directories: Directories,
    /// `disk-stall-timeout`, or the time limit of a stop if there is none.
    pub stall_timeout: Duration,
    is_abandoned: AtomicBool,
}

/// The resources that exist while the disks are open.
#[derive(Default)]
struct Opened {
    locks: Vec<LockFile>,
    threads: Vec<JoinHandle<()>>,
    pool: Option<Arc<FilePool>>,
}

impl fmt::Debug for Disks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let threads = self.opened.lock().threads.len();
        f.debug_struct("Disks")
            .field("threads", &threads)
            .finish_non_exhaustive()
    }
}

impl Disks {
    /// Creates the queues; requests wait in them until [`Disks::open`]. The journal's queue reports sustained writing to
    /// `parking`.
    pub fn new(options: &BrokerOptions, parking: Arc<Parking>) -> Self {
        let journal = options.journal.as_ref();
        let longest = journal.map_or(Duration::ZERO, |journal| journal.buffer_timeout);
        // A worker that hangs in a sync may be the one that sends the heartbeats of a pair.
        let fast = if options.workers > 1 && options.peers.is_none() {
            Pace::FAST
        } else {
            Duration::ZERO
        };
        let bulk = Arc::new(BulkQueue::default());
        let queue = DiskQueue::new(longest, fast)
            .beside(Arc::clone(&bulk))
            .served_by(Arc::clone(&parking));
        Self {
            queue: Arc::new(queue),
            bulk,
            parking,
            opened: Mutex::default(),
            space: Arc::default(),
            scan: Arc::default(),
            activity: Activity::default(),
            directories: options.directories.clone(),
            stall_timeout: options.stop_timeout,
            is_abandoned: AtomicBool::new(false),
        }
    }

    /// Sets `disk-stall-timeout`.
    #[must_use]
    pub fn with_stall_timeout(self, timeout: Option<Duration>) -> Self {
        Self {
            stall_timeout: timeout.unwrap_or(self.stall_timeout),
            ..self
        }
    }

    /// Where the requests of the node go.
    pub fn port(&self, options: &BrokerOptions) -> DiskPort {
        match options.journal {
            Some(_) => DiskPort::Shared(Arc::clone(&self.queue)),
            None => DiskPort::Volatile(Mutex::new(VolatileDisk::new(Arc::clone(&self.bulk)))),
        }
    }

    /// Locks the directories and starts the threads, which submit their completions to `turn`.
    ///
    /// # Errors
    /// The folders cannot be used, or the system refuses threads.
    pub fn open(&self, options: &BrokerOptions, turn: &Arc<Turn>) -> Result<(), StartError> {
        self.open_with(options, turn, None)
    }

    /// As [`Disks::open`], for a shared store whose lock this broker has taken.
    pub fn open_shared(
        &self,
        options: &BrokerOptions,
        turn: &Arc<Turn>,
        store: &Arc<StoreLock>,
    ) -> Result<(), StartError> {
        let open = || self.open_with(options, turn, Some(store));
        self.activity.tracker().run(Place::Any, open)
    }

    fn open_with(
        &self,
        options: &BrokerOptions,
        turn: &Arc<Turn>,
        store: Option<&Arc<StoreLock>>,
    ) -> Result<(), StartError> {
        let directories = &options.directories;
        let mut opened = self.opened.lock();
        let unusable = failing("the directories for paging and large messages cannot be used");
        let Some(journal) = &options.journal else {
            let bulk = Bulk::temporary(directories).map_err(unusable)?;
            let bulk = bulk.with_tracker(self.activity.tracker());
            let thread = start_bulk(bulk, None, &self.bulk, turn)?;
            opened.threads.push(thread);
            return Ok(());
        };
        prepare(&directories.journal, directories.create_journal)?;
        prepare(&directories.bindings, directories.create_bindings)?;
        let unopened = failing("the journal cannot be opened");
        match store {
            Some(_) => foreign::refuse_journals(directories).map_err(&unopened)?,
            None => opened.locks = lock(options)?,
        }
        prepare(&directories.paging, true)?;
        prepare(&directories.large_messages, directories.create_journal)?;
        sync_at_first_start(directories).map_err(failing("a data directory cannot be synced"))?;
        let fence = store.map(|store| {
            let raise = || Fence::raise(Arc::clone(store), directories);
            Space::retry_at_start(directories, raise).map(Arc::new)
        });
        let fence = fence.transpose();
        let fence = fence.map_err(failing("the shared store cannot be fenced"))?;
        let disk = match &fence {
            Some(fence) => Disk::open_shared(fence.directories(), journal.clone()),
            None => Disk::open(directories, journal.clone()),
        };
        let disk = disk.map_err(unopened)?;
        let bulk = match &fence {
            Some(fence) => Bulk::open_shared(fence.directories()),
            None => Bulk::open(directories),
        };
        let mut bulk = bulk
            .map_err(unusable)?
            .with_tracker(self.activity.tracker());
        let limit = options.disk_scan_period.and(options.free_space_limit);
        self.space
            .open(
                directories,
                limit,
                standby(turn),
                disk.pool(),
                (&mut bulk, &self.bulk),
            )
            .map_err(failing("the free disk space cannot be measured"))?;
        opened.pool = Some(Arc::clone(disk.pool()));
        let journal = executor(disk, fence.clone(), self.activity.tracker());
        let thread = start_disk(journal, &self.queue, &self.parking, turn)?;
        opened.threads.push(thread);
        let thread = start_bulk(bulk, fence, &self.bulk, turn)?;
        opened.threads.push(thread);
        let thread = (self.scan).start(options, &self.space, self.activity.tracker(), turn);
        let thread = thread.map_err(failing("the disk thread cannot be started"))?;
        opened.threads.push(thread);
        Ok(())
    }

    /// The age of the oldest operation that has not finished.
    #[doc(hidden)]
    pub fn oldest_operation(&self) -> Option<Duration> {
        self.activity.oldest().map(|it| it.age)
    }

    /// The oldest operation, if it has stalled.
    pub fn stalled(&self) -> Option<Wait> {
        let wait = self.activity.oldest();
        wait.filter(|it| it.age >= self.stall_timeout)
    }

    /// Names the directory of an operation, for the log.
    pub fn describe(&self, place: Place) -> String {
        let all = &self.directories;
        let (name, directory) = match place {
            Place::Journal => ("journal", &all.journal),
            Place::Paging => ("paging", &all.paging),
            Place::LargeMessages => ("large-messages", &all.large_messages),
            Place::Lock => ("lock", all.lock.as_ref().unwrap_or(&all.journal)),
            Place::Any => return "one of the data directories".to_owned(),
        };
        format!("the {name} directory {}", directory.display())
    }

    /// How long the journal has been busy with its current operation.
    pub fn busy_for(&self) -> Option<Duration> {
        self.queue.busy_for()
    }

    /// How long the journal has taken to write and sync each group of records.
    pub fn syncs(&self) -> Latencies {
        self.queue.syncs()
    }

    /// Starts to preallocate journal files, unless there is no journal or that has started already.
    pub fn fill_pool(&self) {
        let pool = self.opened.lock().pool.take();
        if let Some(Err(error)) = pool.map(|pool| pool.start_filling()) {
            journal::PREALLOCATION_FAILED.log(format!(
                "Cannot start to preallocate journal files: {error}. Writes may be slower."
            ));
        }
    }

    /// Ends the threads after their queued work, then releases the locks. Returns `false` if a thread panicked. A killed broker
    /// does not `wait` for them.
    pub fn close(&self, wait: bool) -> bool {
        let opened = self.close_queues();
        !wait || opened.join()
    }

    /// As [`Disks::close`], and then leaves the shared store. Returns `false` as soon as an operation has stalled; the locks
    /// then stay until the threads end, because these may still write.
    pub fn close_unless_stalled(&self, store: Option<Arc<StoreLock>>) -> bool {
        const PERIOD: Duration = Duration::from_millis(100);
        if self.is_abandoned.load(Ordering::Relaxed) {
            return false;
        }
        let (opened, tracker) = (self.close_queues(), self.activity.tracker());
        let (sender, outcome) = mpsc::channel();
        let close = move || {
            let is_intact = opened.join();
            tracker.run(Place::Lock, || store.inspect(|store| store.leave()));
            // The receiver may have given up.
            let _ = sender.send(is_intact);
        };
        // A thread that cannot be started drops the sender.
        drop(thread::Builder::new().spawn(close));
        loop {
            match outcome.recv_timeout(PERIOD) {
                Err(RecvTimeoutError::Timeout) => {}
                outcome => return outcome == Ok(true),
            }
            self.activity.sample(PERIOD);
            if let Some(wait) = self.stalled() {
                self.abandon(wait);
                return false;
            }
        }
    }

    fn close_queues(&self) -> Opened {
        self.queue.close();
        self.bulk.close();
        self.scan.close();
        std::mem::take(&mut *self.opened.lock())
    }

    fn abandon(&self, wait: Wait) {
        self.is_abandoned.store(true, Ordering::Relaxed);
        disks::ABANDONED.log(format!(
            "An operation on {} has not finished in {:.1} s, so the broker stops without it. Acknowledged messages are \
             stored. Check the disk.",
            self.describe(wait.place),
            wait.age.as_secs_f64()
        ));
    }
}

impl Opened {
    /// Waits for the threads, and then releases the locks. Returns `false` if a thread panicked.
    fn join(self) -> bool {
        let outcomes: Vec<_> = self.threads.into_iter().map(JoinHandle::join).collect();
        drop(self.locks);
        outcomes.iter().all(Result::is_ok)
    }
}

fn standby(turn: &Arc<Turn>) -> Standby {
    let turn = Arc::downgrade(turn);
    Standby::new(move || {
        turn.upgrade()
            .is_some_and(|turn| turn.served_elsewhere().is_some())
    })
}

/// Locks the journal directory, and `node-manager-lock-directory`, where an Artemis with this configuration would lock.
fn lock(options: &BrokerOptions) -> Result<Vec<LockFile>, StartError> {
    let refused = failing("the data directory cannot be locked");
    let journal = &options.directories.journal;
    let lock = LockFile::lock_within(journal, options.lock_patience, |error| {
        pair::AWAITING_PRIMARY_LOCK.log(format!("Waiting to obtain the lock: {error}"));
    });
    let mut locks = vec![lock.map_err(&refused)?];
    let Some(directory) = &options.directories.lock else {
        return Ok(locks);
    };
    match data_directory::create(directory).and_then(|()| LockFile::exclude_artemis(directory)) {
        Ok(lock) => locks.push(lock),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Err(refused(error)),
        Err(error) => journal::LOCK_DIRECTORY_FAILED.log(format!(
            "Cannot lock node-manager-lock-directory {}: {error}. Nothing keeps Artemis from starting on this \
             broker's data; make the directory writable.",
            directory.display()
        )),
    }
    Ok(locks)
}

/// `create` or an operator may have made the directories a moment ago, without syncing them.
fn sync_at_first_start(directories: &Directories) -> io::Result<()> {
    if directories.journal.join("node.state").exists() {
        return Ok(());
    }
    data_directory::sync_ancestors(&[
        &directories.journal,
        &directories.paging,
        &directories.large_messages,
    ])
}

/// Checks that a directory exists, or creates it if `create` is set.
pub fn prepare(directory: &Path, create: bool) -> Result<(), StartError> {
    if directory.as_os_str().is_empty() || directory.is_dir() {
        return Ok(());
    }
    let prepared = if create {
        data_directory::create(directory)
    } else {
        Err(io::ErrorKind::NotFound.into())
    };
    prepared.map_err(|error| StartError {
        what: "a data directory is missing",
        error: io::Error::other(format!("{}: {error}", directory.display())),
    })
}

fn executor(disk: Disk, fence: Option<Arc<Fence>>, tracker: Tracker) -> Executor {
    let mut journal = disk.into_executor();
    if let Some(fence) = fence {
        journal = fence.guard(journal);
    }
    Box::new(move |requests| tracker.run(Place::Journal, || journal(requests)))
}

fn start_disk(
    journal: Executor,
    queue: &Arc<DiskQueue>,
    parking: &Arc<Parking>,
    turn: &Arc<Turn>,
) -> Result<JoinHandle<()>, StartError> {
    let (turn, parking) = (Arc::clone(turn), Arc::clone(parking));
    let parked = Arc::clone(&parking);
    let workers = Handle::current();
    let runtime = workers.clone();
    group_commit::start(
        journal,
        Arc::clone(queue),
        move |completions| {
            parking.round(&runtime);
            let inputs = completions.into_iter().map(Input::Disk);
            match parking.is_complete() {
                true => turn.leave_to_worker(inputs),
                false => turn.submit_all(inputs),
            }
        },
        // A task from outside wakes a sleeping worker, which then looks at the sockets.
        move || {
            parked.dismiss();
            drop(workers.spawn(std::future::ready(())));
        },
    )
    .map_err(failing("the disk thread cannot be started"))
}

fn start_bulk(
    bulk: Bulk,
    fence: Option<Arc<Fence>>,
    queue: &Arc<BulkQueue>,
    turn: &Arc<Turn>,
) -> Result<JoinHandle<()>, StartError> {
    let turn = Arc::clone(turn);
    bulk::start(bulk, Arc::clone(queue), move |mut completions| {
        if let Some(fence) = &fence {
            completions = fence.screen(completions);
        }
        turn.submit_all(completions.into_iter().map(Input::Disk));
    })
    .map_err(failing("the disk thread cannot be started"))
}
