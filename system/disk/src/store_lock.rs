// SPDX-License-Identifier: Apache-2.0
//! The lock of a store that a primary and its backups share.
//!
//! The active broker locks `server.lock` and writes its [`Signature`] into it. Only the primary and one backup request that
//! lock: each of them holds the lock of its role, by which the active broker also sees who waits.
//!
//! In an imported store `server.lock` keeps Artemis's node id. It is still locked, but the signature is in `hind-store.lock`.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use hind_ha::shared_store::{FailoverIntent, Signature, StoreEvent, WaitingBroker};
use hind_logging::catalogue::disks;
use hind_logging::quota::Quota;
use hind_model::time::Instant;
use hind_system::blocking::CallQueue;
use hind_system::clock::Clock;
use parking_lot::{Condvar, Mutex};

use super::activity::{self, Place, Tracker};
use super::lock_file::{LockFile, revalidate};
use super::role_lock::{NOWHERE, Role, RoleLock, address};
use super::serving_lock::ServingLock;

/// How often a passive broker tries the lock.
const RETRY_PERIOD: Duration = Duration::from_millis(50);
/// The same during a hand-over, so that the successor has the lock before a backup that failed back has restarted.
const HAND_OVER_RETRY_PERIOD: Duration = Duration::from_millis(5);
/// How often the holder verifies the lock, and checks which brokers wait.
const CHECK_PERIOD: Duration = Duration::from_millis(250);
/// How long a check vouches for the lock. NFS and SMB servers keep the locks of a silent host for 10 s or longer.
const LEASE: Duration = Duration::from_secs(5);
/// How often the node gets a new lease.
const RENEWAL_PERIOD: Duration = Duration::from_secs(1);
/// The default of `journal-lock-monitor-timeout`.
const CHECK_RETRY_PERIOD: Duration = Duration::from_secs(2);
/// How long a broker does not try a lock that it has released.
const RELEASE_PAUSE: Duration = Duration::from_millis(500);
/// How long a hand-over waits for the successor to listen.
const LISTEN_TIMEOUT: Duration = Duration::from_millis(500);

/// The file with the signature in a store that was imported from Artemis.
#[doc(hidden)]
pub const IMPORTED_STORE: &str = "hind-store.lock";

/// One broker's handle on the lock of a shared store.
#[derive(Debug)]
pub struct StoreLock {
    directory: PathBuf,
    store_path: PathBuf,
    primary: bool,
    address: Option<Arc<str>>,
    /// How often a check that the store does not answer is repeated, and after what pause.
    retries: (u32, Duration),
    state: Mutex<State>,
    ended: Condvar,
    serving: ServingLock,
    quota: Quota,
    tracker: Tracker,
    calls: CallQueue,
}

// The released type has this trait, which `CallQueue` lacks.
impl std::panic::UnwindSafe for StoreLock {}

/// Why a check of the lock has failed, for the log.
#[derive(Debug)]
pub(super) enum CheckFailure {
    /// The lock is no longer this broker's.
    Lost(String),
    /// A file cannot be read. The lock may still be held when the store is back.
    Inconclusive(String),
}

#[derive(Debug, Default)]
struct State {
    /// The lock of this broker's role. An active backup has none.
    role: Option<RoleLock>,
    /// The lock of the store.
    store: Option<LockFile>,
    /// Beside it in an imported store: the lock of `server.lock`.
    _server: Option<LockFile>,
    /// The node has decided to keep the store's lock.
    kept: bool,
    /// The signature that this broker wrote into the lock file.
    written: Option<String>,
    /// Why it is lost, once it is.
    loss: Option<String>,
    /// The lock has just been released, so the next attempt is delayed.
    is_released: bool,
    /// The active broker hands over or has ended, so the next attempt is due now.
    is_woken: bool,
    is_closed: bool,
}

impl State {
    fn is_held_at(&self, path: &Path) -> Result<(), CheckFailure> {
        let lost = |cause: &str| CheckFailure::Lost(cause.to_owned());
        if let Some(loss) = &self.loss {
            return Err(lost(loss));
        }
        let Some(lock) = &self.store else {
            return Err(lost("this broker has released it"));
        };
        let unreadable =
            |error| CheckFailure::Inconclusive(format!("the file cannot be checked: {error}"));
        if !lock.is_at(path).map_err(unreadable)? {
            return Err(lost("the file was replaced"));
        }
        let mut buffer = [0; 4096];
        let content = lock.read(&mut buffer).map_err(unreadable)?;
        match &self.written {
            Some(written) if written.as_bytes() != content => {
                Err(lost("another broker has written to the file"))
            }
            _ => Ok(()),
        }
    }
}

impl StoreLock {
    /// The lock on this journal directory, which must exist. It is not tried before [`StoreLock::monitor`].
    pub fn new(directory: &Path, primary: bool, address: Option<Arc<str>>) -> Self {
        let imported = Some(directory.join(IMPORTED_STORE)).filter(|it| it.exists());
        Self {
            directory: directory.to_owned(),
            store_path: imported.unwrap_or_else(|| directory.join(LockFile::NAME)),
            primary,
            address,
            retries: (0, CHECK_RETRY_PERIOD),
            state: Mutex::default(),
            ended: Condvar::new(),
            serving: ServingLock::new(directory),
            quota: Quota::default(),
            calls: CallQueue::new(
                format!("the shared store in {}", directory.display()),
                "This broker can neither take over nor hand over meanwhile.",
            ),
            tracker: Tracker::default(),
        }
    }

    /// Counts the monitor's operations on `tracker`.
    #[must_use]
    #[doc(hidden)]
    pub fn with_tracker(self, tracker: Tracker) -> Self {
        Self { tracker, ..self }
    }

    /// The queue for the methods that change the lock, each of which may block on the file server.
    #[doc(hidden)]
    pub fn calls(&self) -> &CallQueue {
        &self.calls
    }

    /// Repeats a check that the store does not answer up to `retries` times, at intervals of `period`. The monitor also
    /// checks at least once a `period`.
    #[must_use]
    #[doc(hidden)]
    pub fn with_retries(self, retries: u32, period: Duration) -> Self {
        let retries = (retries, period);
        Self { retries, ..self }
    }

    /// Passes the events of the lock to `notify`, from a thread of its own: a store on a network may take its time to answer.
    ///
    /// # Errors
    /// The system refuses the thread.
    pub fn monitor(
        self: &Arc<Self>,
        clock: Clock,
        notify: impl Fn(StoreEvent) + Send + 'static,
    ) -> io::Result<()> {
        let lock = Arc::clone(self);
        thread::Builder::new()
            .name("hind-store".to_owned())
            .spawn(move || {
                let (mut last, mut renewed) = (None, Instant::default());
                let poll = || {
                    let asked = clock.monotonic();
                    Some((asked, lock.poll(asked)?))
                };
                while let Some((asked, (event, pause))) = lock.tracker.run(Place::Lock, poll) {
                    let renews = match event {
                        Some(StoreEvent::Locked(..)) => true,
                        Some(StoreEvent::Waiting(_)) => asked.since(renewed) >= RENEWAL_PERIOD,
                        _ => false,
                    };
                    if renews {
                        renewed = asked;
                        notify(StoreEvent::Leased(asked.after(LEASE)));
                    }
                    match &event {
                        Some(StoreEvent::Held(_, it)) if it.legacy != FailoverIntent::Leaving => {
                            lock.watch_holder()
                        }
                        // The list shows whether this broker is the successor, and its first topology names the next backup.
                        Some(StoreEvent::Held(..) | StoreEvent::Locked(..)) => {
                            notify(StoreEvent::Waiting(lock.waiting()))
                        }
                        _ => {}
                    }
                    // Every event is passed on, except an unchanged list of waiting brokers.
                    let is_new = !matches!(event, Some(StoreEvent::Waiting(_))) || event != last;
                    if let Some(event) = event.filter(|_| is_new) {
                        last = Some(event.clone());
                        notify(event);
                    }
                    let mut state = lock.state.lock();
                    if !state.is_closed && !state.is_woken {
                        lock.ended.wait_for(&mut state, pause);
                    }
                    if std::mem::take(&mut state.is_woken) && state.store.is_none() {
                        drop(state);
                        lock.await_end_of_holder();
                    }
                }
            })
            .map(drop)
    }

    /// Wakes the monitor when the active broker hands over or ends.
    fn watch_holder(self: &Arc<Self>) {
        let lock = Arc::downgrade(self);
        self.serving.watch(move || {
            let Some(lock) = lock.upgrade() else { return };
            let mut state = lock.state.lock();
            if state.store.is_none() {
                state.is_woken = true;
                lock.ended.notify_all();
            }
        });
    }

    /// Waits briefly for the other locks of a broker that has released `serving.lock` without a hand-over.
    fn await_end_of_holder(&self) {
        let holder = self.signature();
        if holder.legacy != FailoverIntent::Leaving {
            // A process loses its locks one by one, and a backup would leave the store to a primary that seems to wait.
            wait_while(RETRY_PERIOD, || {
                let primary = Role::Primary.status(&self.directory);
                !self.primary && primary.waits && primary.address == holder.address
                    || LockFile::is_journal_locked(&self.directory)
            });
        }
    }

    /// The signature in the lock file, for a broker that does not hold it.
    fn signature(&self) -> Signature {
        let text = fs::read_to_string(&self.store_path);
        text.map(|text| parse(&text)).unwrap_or_default()
    }

    /// One step of [`StoreLock::monitor`]: the event for the node, and the pause before the next step. `None` after
    /// [`StoreLock::leave`].
    pub fn poll(&self, now: Instant) -> Option<(Option<StoreEvent>, Duration)> {
        let mut state = self.state.lock();
        if state.is_closed {
            return None;
        }
        if state.kept {
            // The journal verifies the lock after each sync, and must not wait for this thread's calls.
            drop(state);
            let event = self.check_held();
            // A check that `leave` has interrupted is no loss.
            let is_open = !self.state.lock().is_closed;
            return is_open.then_some((Some(event), CHECK_PERIOD.min(self.retries.1)));
        }
        if state.store.is_some() {
            return Some((None, RETRY_PERIOD));
        }
        if std::mem::take(&mut state.is_released) {
            return Some((None, RELEASE_PAUSE));
        }
        let event = self.try_lock(&mut state, now);
        let pause = match &event {
            Some(StoreEvent::Held(_, it)) if it.legacy == FailoverIntent::Leaving => {
                HAND_OVER_RETRY_PERIOD
            }
            _ => RETRY_PERIOD,
        };
        Some((event, pause))
    }

    fn try_lock(&self, state: &mut State, now: Instant) -> Option<StoreEvent> {
        let signature = || self.signature();
        let other = match self.advance_role(state) {
            Some(Role::Primary) => Role::Backup,
            Some(Role::Backup) => Role::Primary,
            // Of two primaries, the second waits as if the store were locked.
            None if self.primary => return Some(StoreEvent::Held(now, signature())),
            None | Some(Role::NextBackup) => {
                let held = LockFile::is_journal_locked(&self.directory).then_some(now);
                return Some(StoreEvent::BackupLockHeld(held, signature()));
            }
        };
        match self.lock_store() {
            Ok((lock, server)) => {
                // If it cannot be read, the lock is released and tried again.
                let mut buffer = [0; 4096];
                let content = lock
                    .read(&mut buffer)
                    .inspect_err(|error| self.warn_if_unavailable(error))
                    .ok()?;
                // Artemis leaves a binary node id in the file.
                let mut signature = str::from_utf8(content).map(parse).unwrap_or_default();
                if let Some(server) = server.as_ref().filter(|_| content.is_empty()) {
                    signature.legacy = artemis_intent(server)
                        .inspect_err(|error| self.warn_if_unavailable(error))
                        .ok()?;
                }
                (state.store, state._server) = (Some(lock), server);
                Some(StoreEvent::Locked(signature, other.status(&self.directory)))
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                Some(StoreEvent::Held(now, signature()))
            }
            // A store out of reach may come back.
            Err(error) => {
                self.warn_if_unavailable(&error);
                None
            }
        }
    }

    /// Takes the roles that are free on this broker's way to the store's lock, and returns the one that it has then.
    fn advance_role(&self, state: &mut State) -> Option<Role> {
        if let Some(lock) = &mut state.role {
            lock.state_level(&self.directory);
        }
        loop {
            let held = state.role.as_ref().map(|lock| lock.role);
            let wanted = match held {
                None if self.primary => Role::Primary,
                None => Role::NextBackup,
                Some(Role::NextBackup) => Role::Backup,
                Some(Role::Primary | Role::Backup) => return held,
            };
            match RoleLock::take(wanted, &self.directory, self.address.as_deref()) {
                Ok(lock) => state.role = Some(lock),
                Err(error) => {
                    self.warn_if_unavailable(&error);
                    return held;
                }
            }
        }
    }

    /// The lock of the file with the signature, and that of `server.lock` if it is another.
    fn lock_store(&self) -> io::Result<(LockFile, Option<LockFile>)> {
        let server = LockFile::lock_journal(&self.directory)?;
        match self.store_path.ends_with(LockFile::NAME) {
            true => Ok((server, None)),
            false => Ok((LockFile::lock_at(&self.store_path)?, Some(server))),
        }
    }

    /// Logs a failure once a minute, unless it only means that another process holds the lock.
    fn warn_if_unavailable(&self, error: &io::Error) {
        if error.kind() != io::ErrorKind::WouldBlock && self.quota.admits("", "store", 1).is_some()
        {
            disks::STORE_UNAVAILABLE.log(format!(
                "Cannot use the lock files of the shared store in {}: {error}. This broker retries, and cannot become \
                 active meanwhile; check the file server and the directory's permissions.",
                self.directory.display()
            ));
        }
    }

    /// Checks that the lock is still held, and which brokers wait.
    fn check_held(&self) -> StoreEvent {
        let checked = self.check_with_retries(|| {
            // A failure shows in `check`, with its cause.
            let _ = revalidate(&self.store_path);
            self.check()
        });
        match checked {
            Ok(()) => {
                self.serving.take();
                StoreEvent::Waiting(self.waiting())
            }
            Err(loss) => {
                self.state.lock().kept = false;
                StoreEvent::Lost(loss)
            }
        }
    }

    /// Checks that the locked file is still `server.lock`, and still holds this broker's signature.
    ///
    /// # Errors
    /// It is not, or that cannot be determined; the text is for the log. Every later call fails too.
    pub fn verify(&self) -> Result<(), String> {
        self.check().map_err(|failure| self.lose(&failure))
    }

    /// As [`StoreLock::verify`], but a failure is not recorded.
    pub(super) fn check(&self) -> Result<(), CheckFailure> {
        self.state.lock().is_held_at(&self.store_path)
    }

    /// Runs `check`, and repeats it while it is inconclusive and retries are left. The caller is blocked meanwhile.
    ///
    /// # Errors
    /// As [`StoreLock::verify`].
    pub(super) fn check_with_retries(
        &self,
        check: impl Fn() -> Result<(), CheckFailure>,
    ) -> Result<(), String> {
        let (mut left, pause) = self.retries;
        loop {
            match check() {
                Err(CheckFailure::Inconclusive(cause)) if left > 0 => {
                    self.warn_of_retry(&cause, left);
                    left -= 1;
                    activity::step();
                }
                checked => return checked.map_err(|failure| self.lose(&failure)),
            }
            let mut state = self.state.lock();
            if !state.is_closed {
                self.ended.wait_for(&mut state, pause);
            }
        }
    }

    fn warn_of_retry(&self, cause: &str, left: u32) {
        if self.quota.admits("", "check", 10).is_some() {
            disks::LOCK_CHECK_FAILED.log(format!(
                "The check of the lock {} failed: {cause}. The journal waits until a check succeeds, and the broker stops \
                 if {left} more fail (journal-lock-monitor-max-retries). Check the file server.",
                self.store_path.display()
            ));
        }
    }

    /// Records that the lock is lost, and returns the text for the log. The first cause is kept.
    pub(super) fn lose(&self, failure: &CheckFailure) -> String {
        let (CheckFailure::Lost(cause) | CheckFailure::Inconclusive(cause)) = failure;
        let text = || {
            format!(
                "The lock {} is lost: {cause}. Another broker may be using the store, so this one acknowledges \
                 nothing more. Check the file server, then start this broker again.",
                self.store_path.display()
            )
        };
        self.state.lock().loss.get_or_insert_with(text).clone()
    }

    /// The node keeps the lock that it was offered. A backup thereby frees the backup lock for the next one.
    pub fn keep(&self) {
        let mut state = self.state.lock();
        state.kept = state.store.is_some();
        if state.kept && !self.primary {
            state.role = None;
        }
    }

    /// Releases a lock that the node has declined.
    pub fn release(&self) {
        let mut state = self.state.lock();
        (state.store, state._server) = (None, None);
        state.is_released = true;
    }

    /// Writes the holder's signature into the lock file.
    ///
    /// # Errors
    /// The store cannot be written, or the lock is not held.
    pub fn sign(&self, signature: &Signature) -> io::Result<()> {
        self.verify().map_err(io::Error::other)?;
        let mut state = self.state.lock();
        let lock = state.store.as_ref().ok_or(io::ErrorKind::NotFound)?;
        let text = line(signature);
        lock.write(text.as_bytes())?;
        state.written = Some(text);
        Ok(())
    }

    /// Shows the active broker whether this one listens for a takeover.
    #[doc(hidden)]
    pub fn set_listening(&self, listens: bool) {
        if let Some(role) = &mut self.state.lock().role {
            role.set_listening(listens, &self.directory);
        }
    }

    /// Wakes the waiting brokers after [`FailoverIntent::Leaving`] is signed, and blocks until the successor listens. Returns
    /// false if that timed out.
    #[doc(hidden)]
    pub fn await_successor(&self) -> bool {
        self.serving.release();
        let successor = match !self.primary && Role::Primary.status(&self.directory).waits {
            true => Role::Primary,
            false => Role::Backup,
        };
        wait_while(LISTEN_TIMEOUT, || successor.stands_by(&self.directory))
    }

    /// Releases all locks and ends the monitor.
    pub fn leave(&self) {
        let mut state = self.state.lock();
        *state = State {
            is_closed: true,
            ..State::default()
        };
        self.ended.notify_all();
        drop(state);
        self.serving.release();
    }

    /// The other brokers that have a role, in the order in which they take over.
    fn waiting(&self) -> Vec<WaitingBroker> {
        let own = self.state.lock().role.as_ref().map(|lock| lock.role);
        // Read in the direction in which a backup moves up, so that it is seen at least once meanwhile.
        let roles = [Role::NextBackup, Role::Backup, Role::Primary].into_iter();
        let others = roles.filter(|role| Some(*role) != own);
        let mut waiting: Vec<_> = others
            .filter_map(|role| role.holder(&self.directory))
            .collect();
        waiting.reverse();
        waiting.dedup();
        waiting
    }
}

/// Polls until the condition is false. Returns false if that timed out.
fn wait_while(timeout: Duration, condition: impl Fn() -> bool) -> bool {
    let began = std::time::Instant::now();
    while condition() {
        if began.elapsed() > timeout {
            return false;
        }
        thread::sleep(Duration::from_millis(1));
    }
    true
}

fn line(signature: &Signature) -> String {
    let legacy = match signature.legacy {
        FailoverIntent::None => "none",
        FailoverIntent::Open => "open",
        FailoverIntent::Kept => "kept",
        FailoverIntent::Leaving => "leaving",
    };
    let address = signature.address.as_deref().unwrap_or(NOWHERE);
    format!(
        "{legacy} {} {} {address}\n",
        signature.node_id, signature.epoch
    )
}

/// Parses a signature. An incomplete one, left by a broker that died while writing it, counts as an open store.
fn parse(text: &str) -> Signature {
    let words = text.split_once('\n').map(|(line, _)| line.split(' '));
    let words: Vec<&str> = words.into_iter().flatten().collect();
    let [legacy, node_id, epoch, place] = words[..] else {
        let legacy = if text.is_empty() {
            FailoverIntent::None
        } else {
            FailoverIntent::Open
        };
        return Signature {
            legacy,
            ..Signature::default()
        };
    };
    Signature {
        legacy: match legacy {
            "none" => FailoverIntent::None,
            "kept" => FailoverIntent::Kept,
            "leaving" => FailoverIntent::Leaving,
            _ => FailoverIntent::Open,
        },
        node_id: node_id.into(),
        epoch: epoch.parse().unwrap_or(0),
        address: address(place),
    }
}

/// The intent in the `server.lock` of an imported store, which counts until a broker has signed. A backup of Artemis takes
/// over only in the state `L`, which a crash or a stop with `failover-on-shutdown` leaves.
fn artemis_intent(server: &LockFile) -> io::Result<FailoverIntent> {
    Ok(match server.read(&mut [0; 4096])?.first() {
        Some(b'L') => FailoverIntent::Open,
        _ => FailoverIntent::None,
    })
}

/// Whether the last holder of the lock in `directory` was a broker of this node.
#[doc(hidden)]
pub fn is_signed_by(directory: &Path, node_id: &str) -> bool {
    let path = StoreLock::new(directory, false, None).store_path;
    fs::read_to_string(path).is_ok_and(|text| *parse(&text).node_id == *node_id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_is_parsed_as_it_was_written() {
        let signature = Signature {
            legacy: FailoverIntent::Kept,
            node_id: "5a8f".into(),
            epoch: 7,
            address: Some("[::1]:61616".into()),
        };
        assert_eq!(parse(&line(&signature)), signature);
        let nowhere = Signature {
            address: None,
            ..signature
        };
        assert_eq!(parse(&line(&nowhere)), nowhere);
    }

    #[test]
    fn artemis_decides_whether_a_backup_may_take_an_imported_store_until_a_broker_has_signed() {
        for (state, signed, intent) in [
            (b'L', "", FailoverIntent::Open),
            (b'P', "", FailoverIntent::None),
            (b'F', "", FailoverIntent::None),
            (b'L', "kept 5a8f 7 a:1\n", FailoverIntent::Kept),
        ] {
            let folder = tempfile::tempdir().expect("a folder");
            let artemis = [[state; 3].as_slice(), &[0xff; 16]].concat();
            fs::write(folder.path().join(LockFile::NAME), artemis).expect("written");
            fs::write(folder.path().join(IMPORTED_STORE), signed).expect("written");
            let lock = StoreLock::new(folder.path(), false, None);
            let Some((Some(StoreEvent::Locked(found, _)), _)) =
                lock.poll(Clock::start().monotonic())
            else {
                panic!("the lock is free");
            };
            assert_eq!(found.legacy, intent);
        }
    }

    #[test]
    fn a_line_that_was_cut_short_leaves_the_store_open_and_none_at_all_leaves_it_to_the_primary() {
        assert_eq!(parse("").legacy, FailoverIntent::None);
        assert_eq!(parse("kept 5a8f 7").legacy, FailoverIntent::Open);
    }
}
