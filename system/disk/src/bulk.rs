// SPDX-License-Identifier: Apache-2.0
//! Page files and the bodies of large messages. They have a thread of their own, so that syncing a page of 10 MiB or
//! deleting a body of 2 GiB never delays a sync of the journal.
//!
//! Names: `hind-page-<n>.hpg` and `hind-history-<n>.hpg` in the paging directory, `hind-large-<n>.hlm` in the one of large
//! messages; a file that was set aside has `.damaged` behind its name, and one that is being fetched `.part`; one that waits
//! to be used for another page is `hind-idle-<n>.tmp`, and one that is deleted bit by bit `hind-doomed-<n>.tmp`. Each
//! directory has a [marker](crate::volume_marker).

use std::io;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use hind_engine::journal::file::{Directory, File};
use hind_engine::journal::request::{
    Completion, FileRequest, LargeCompletion, LargeRequest, PageCompletion, PageRequest, Probed,
    Request,
};
use hind_model::id::{LargeId, PageId};
use parking_lot::{Condvar, Mutex};

use super::activity::{Place, Tracker};
use super::folder::{FIND_VOLUME, Folder};
use super::space::{Account, ReserveUse};
use super::{Fault, foreign};
use crate::options::Directories;

const MOUNT: &str = "Mount the volume of this directory, then start the broker again";

/// Executes storage requests on the paging and large-messages directories.
///
/// *Invariants*: requests are executed in order; after the first failure, other than that of a read, none is executed any
/// more.
#[derive(Debug)]
pub struct Bulk {
    pages: Folder,
    bodies: Folder,
    page_account: Account,
    body_account: Account,
    /// How long a write waits for a volume that has gone away.
    volume_timeout: Duration,
    tracker: Tracker,
    failed: bool,
}

impl Bulk {
    /// The bytes of deleted pages that are kept for reuse.
    const IDLE: u64 = 128 << 20;
    const VOLUME_TIMEOUT: Duration = Duration::from_secs(10);
    const VOLUME_POLL: Duration = Duration::from_millis(50);

    /// Opens the directories of a broker with persistence. They need not exist yet.
    ///
    /// # Errors
    /// One cannot be read, or holds files of Artemis that are not imported.
    pub fn open(directories: &Directories) -> io::Result<Self> {
        foreign::refuse_bulk(directories)?;
        Ok(Self::new(directories, false, Self::IDLE))
    }

    /// Opens the directories of a shared store, behind its [`Fence`](crate::fence::Fence). Deleted pages are not
    /// recycled, because a former holder of the store may still have one open.
    ///
    /// # Errors
    /// As [`Bulk::open`].
    pub fn open_shared(directories: &Directories) -> io::Result<Self> {
        foreign::refuse_bulk(directories)?;
        Ok(Self {
            // The paths also stop working when another broker takes the store.
            volume_timeout: Duration::ZERO,
            ..Self::new(directories, false, 0)
        })
    }

    /// Opens the directories of a broker without persistence. As in Artemis, it still pages to disk. Files of an earlier
    /// process are deleted.
    ///
    /// # Errors
    /// None at present: Artemis's files are left alone, as Artemis without persistence would not read them either.
    pub fn temporary(directories: &Directories) -> io::Result<Self> {
        Ok(Self::new(directories, true, Self::IDLE))
    }

    fn new(directories: &Directories, temporary: bool, idle_max: u64) -> Self {
        let (pages, bodies) = (&directories.paging, &directories.large_messages);
        let mut pages = Folder::new(pages, ("hind-page-", ".hpg"), temporary, idle_max);
        let mut bodies = Folder::new(bodies, ("hind-large-", ".hlm"), temporary, 0);
        if !temporary && !directories.journal.as_os_str().is_empty() {
            pages.keep_history(&directories.journal);
            bodies.keep_history(&directories.journal);
        }
        Self {
            pages,
            bodies,
            page_account: Account::default(),
            body_account: Account::default(),
            volume_timeout: Self::VOLUME_TIMEOUT,
            tracker: Tracker::default(),
            failed: false,
        }
    }

    /// Counts the operations of the bulk thread on `tracker`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_tracker(self, tracker: Tracker) -> Self {
        Self { tracker, ..self }
    }

    /// Names the volumes that the directories are on. Without them, space is never tight.
    pub(super) fn charge_to(&mut self, pages: Account, bodies: Account) {
        (self.page_account, self.body_account) = (pages, bodies);
    }

    /// Executes one request, which must be about a page or a large message.
    pub fn execute(&mut self, request: Request) -> Option<Completion> {
        if self.failed {
            return None;
        }
        let answer = match request {
            Request::Page(request) => self.retry(&self.page_account.clone(), |bulk| {
                Ok(bulk.page(request.clone())?.map(Completion::Page))
            }),
            Request::Large(request) => self.retry(&self.body_account.clone(), |bulk| {
                Ok(bulk.large(request.clone())?.map(Completion::Large))
            }),
            Request::File(request) => {
                Account::default().retry(ReserveUse::Data, || self.file(request))
            }
            other => unreachable!("the journal's disk was to be asked: {other:?}"),
        };
        answer.unwrap_or_else(|fault| Some(self.fail(&fault)))
    }

    /// Runs an operation and charges it to `account`. If it lacks space, idle and deleted files go before the reserve does.
    fn retry(
        &mut self,
        account: &Account,
        operation: impl Fn(&mut Self) -> Result<Option<Completion>, Fault>,
    ) -> Result<Option<Completion>, Fault> {
        let mut waited = Duration::ZERO;
        let answer = account.retry(ReserveUse::Data, || {
            loop {
                match operation(self) {
                    Err(fault) if fault.operation == FIND_VOLUME => {
                        if waited >= self.volume_timeout {
                            return Err(fault.advising(MOUNT));
                        }
                        thread::sleep(Self::VOLUME_POLL);
                        waited += Self::VOLUME_POLL;
                    }
                    Err(fault) if fault.lacks_space() && self.reclaim()? => {}
                    answer => return answer,
                }
            }
        })?;
        match &answer {
            Some(
                Completion::Page(PageCompletion::Appended(_, bytes))
                | Completion::Large(LargeCompletion::Appended(_, bytes)),
            ) => account.wrote(*bytes),
            // A deletion has no answer.
            None => account.freed(),
            Some(_) => {}
        }
        Ok(answer)
    }

    /// Frees the idle pages, or else a portion of the deleted files; whether there was anything to free.
    fn reclaim(&mut self) -> Result<bool, Fault> {
        let freed = self.pages.drop_idle()? || self.free_deleted()?;
        if freed {
            self.page_account.freed();
            self.body_account.freed();
        }
        Ok(freed)
    }

    fn free_deleted(&mut self) -> Result<bool, Fault> {
        let mut folders = [&mut self.pages, &mut self.bodies].into_iter();
        match folders.find(|folder| folder.pending_deletion().is_some()) {
            Some(folder) => folder.free_some().map(|()| true),
            None => Ok(false),
        }
    }

    fn is_tight(&self) -> bool {
        self.page_account.is_tight() || self.body_account.is_tight()
    }

    /// [`Bulk::reclaim`] between requests, which is answered only if it fails.
    fn shed(&mut self) -> Option<Completion> {
        if self.failed {
            return None;
        }
        self.reclaim().err().map(|fault| self.fail(&fault))
    }

    /// How long the thread may sleep before it frees the next portion of deleted files or looks for a returning volume.
    fn pause(&self) -> Option<Duration> {
        let pause = match self.is_tight() && !self.failed {
            true => Duration::ZERO,
            false => PAUSE,
        };
        let watches = !self.failed && (self.pages.is_substitute() || self.bodies.is_substitute());
        (self.pending_deletion().map(|_| pause)).or(watches.then_some(PAUSE))
    }

    /// Looks for a returning volume between requests, which is answered only if there is one.
    fn check_volumes(&mut self) -> Option<Completion> {
        if self.failed {
            return None;
        }
        let checked = (self.pages.check_substitute()).and_then(|()| self.bodies.check_substitute());
        checked.err().map(|fault| self.fail(&fault))
    }

    fn fail(&mut self, fault: &Fault) -> Completion {
        self.failed = true;
        Completion::Failed(fault.to_string())
    }

    /// Bytes of deleted files that are still to be given back to the file system; `None` if there are no such files.
    pub fn pending_deletion(&self) -> Option<u64> {
        match (
            self.pages.pending_deletion(),
            self.bodies.pending_deletion(),
        ) {
            (None, None) => None,
            (pages, bodies) => Some(pages.unwrap_or(0) + bodies.unwrap_or(0)),
        }
    }

    /// Frees a portion of the deleted files. Returns a completion only on failure.
    pub fn free_some(&mut self) -> Option<Completion> {
        if self.failed {
            return None;
        }
        self.free_deleted().err().map(|fault| self.fail(&fault))
    }

    fn folder(&mut self, directory: Directory) -> &mut Folder {
        match directory {
            Directory::Paging => &mut self.pages,
            Directory::LargeMessages => &mut self.bodies,
        }
    }

    fn file(&mut self, request: FileRequest) -> Result<Option<Completion>, Fault> {
        let number = |file| match file {
            File::Page(page) => page.0,
            File::Body(body) => body.0,
        };
        match request {
            FileRequest::Reopen(file) => self.folder(file.directory()).reopen(number(file)),
            FileRequest::Stage(file) => self.folder(file.directory()).stage(number(file)),
            FileRequest::Expect(directory) => self.folder(directory).expect_files()?,
            FileRequest::Mark(directory) => self.folder(directory).mark()?,
            FileRequest::Probe {
                file,
                offset,
                length,
            } => {
                let folder = self.folder(file.directory());
                let is_readable = folder.read(number(file), offset, length).is_ok();
                return Ok(Some(Completion::Probed(Probed {
                    file,
                    is_readable,
                    is_volume_readable: is_readable || folder.is_volume_readable(),
                })));
            }
        }
        Ok(None)
    }

    fn page(&mut self, request: PageRequest) -> Result<Option<PageCompletion>, Fault> {
        let pages = &mut self.pages;
        Ok(Some(match request {
            PageRequest::List => {
                PageCompletion::Pages(pages.list()?.into_iter().map(PageId).collect())
            }
            PageRequest::Append {
                page,
                offset,
                pieces,
            } => PageCompletion::Appended(page, pages.append(page.0, offset, &pieces)?),
            PageRequest::Seal(page) => {
                pages.seal(page.0)?;
                PageCompletion::Sealed(page)
            }
            PageRequest::Read {
                page,
                offset,
                length,
            } => match pages.read(page.0, offset, length) {
                Ok(bytes) => PageCompletion::Read {
                    page,
                    offset,
                    bytes,
                },
                // `Account::retry` waits for a descriptor.
                Err(fault) if fault.lacks_descriptors() => return Err(fault),
                Err(fault) => PageCompletion::Unreadable {
                    page,
                    offset,
                    why: fault.to_string(),
                },
            },
            PageRequest::Patch {
                page,
                offset,
                bytes,
            } => {
                pages.patch(page.0, offset, &bytes)?;
                return Ok(None);
            }
            PageRequest::Delete(page) => {
                pages.delete(page.0)?;
                return Ok(None);
            }
            PageRequest::SetAside(page) => PageCompletion::SetAside(page, pages.set_aside(page.0)?),
        }))
    }

    fn large(&mut self, request: LargeRequest) -> Result<Option<LargeCompletion>, Fault> {
        let bodies = &mut self.bodies;
        Ok(Some(match request {
            LargeRequest::List => {
                LargeCompletion::Files(bodies.list()?.into_iter().map(LargeId).collect())
            }
            LargeRequest::Append {
                body,
                offset,
                bytes,
            } => LargeCompletion::Appended(body, bodies.append(body.0, offset, &[bytes])?),
            LargeRequest::Seal(body) => {
                bodies.seal(body.0)?;
                LargeCompletion::Sealed(body)
            }
            LargeRequest::Read {
                body,
                offset,
                length,
            } => match bodies.read(body.0, offset, length) {
                Ok(bytes) => LargeCompletion::Read {
                    body,
                    offset,
                    bytes,
                },
                Err(fault) if fault.lacks_descriptors() => return Err(fault),
                Err(fault) => LargeCompletion::Unreadable {
                    body,
                    offset,
                    why: fault.to_string(),
                },
            },
            LargeRequest::Patch {
                body,
                offset,
                bytes,
            } => {
                bodies.patch(body.0, offset, &bytes)?;
                return Ok(None);
            }
            LargeRequest::Delete(body) => {
                bodies.delete(body.0)?;
                return Ok(None);
            }
            LargeRequest::SetAside(body) => {
                LargeCompletion::SetAside(body, bodies.set_aside(body.0)?)
            }
        }))
    }
}

/// The queue of requests from the turn to the bulk thread.
#[derive(Debug, Default)]
pub struct BulkQueue {
    waiting: Mutex<Waiting>,
    arrived: Condvar,
}

#[derive(Debug, Default)]
struct Waiting {
    requests: Vec<Request>,
    /// The thread is to look for idle files, even without a request.
    woken: bool,
    closed: bool,
}

/// Whether the bulk thread carries the request out, and not the journal's.
pub fn is_bulk(request: &Request) -> bool {
    matches!(
        request,
        Request::Page(_) | Request::Large(_) | Request::File(_)
    )
}

impl BulkQueue {
    /// Moves what is for the bulk thread from `requests` to it, in order.
    pub fn take_from(&self, requests: &mut Vec<Request>) {
        if requests.iter().any(is_bulk) {
            let mut waiting = self.waiting.lock();
            waiting
                .requests
                .extend(requests.extract_if(.., |request| is_bulk(request)));
            drop(waiting);
            self.arrived.notify_one();
        }
    }

    /// Queues one request.
    pub fn push(&self, request: Request) {
        self.waiting.lock().requests.push(request);
        self.arrived.notify_one();
    }

    /// Has the bulk thread delete its idle files if space is tight.
    pub(super) fn wake(&self) {
        self.waiting.lock().woken = true;
        self.arrived.notify_one();
    }

    /// Ends the bulk thread once everything queued is done.
    pub fn close(&self) {
        self.waiting.lock().closed = true;
        self.arrived.notify_all();
    }

    /// Waits at most `timeout` for requests, and takes them all. `false` when closed.
    fn take(&self, taken: &mut Vec<Request>, timeout: Option<Duration>) -> bool {
        let mut waiting = self.waiting.lock();
        while waiting.requests.is_empty() && !std::mem::take(&mut waiting.woken) {
            if waiting.closed {
                return false;
            }
            match timeout {
                None => self.arrived.wait(&mut waiting),
                Some(timeout) => {
                    if self.arrived.wait_for(&mut waiting, timeout).timed_out() {
                        break;
                    }
                }
            }
        }
        std::mem::swap(&mut waiting.requests, taken);
        true
    }
}

/// The pause between freeing two portions of deleted files while the thread is idle. Each may delay a sync of the journal
/// by some milliseconds, if the file system discards the freed blocks.
const PAUSE: Duration = Duration::from_millis(250);
/// Above this many bytes of deleted files, a portion is freed even when the thread is busy.
const PENDING_DELETION_MAX: u64 = 1 << 30;

/// Starts the bulk thread. `answer` is given completions as they come: those of appends that follow one another together,
/// any other at once.
///
/// # Errors
/// The thread cannot be started.
pub fn start(
    mut bulk: Bulk,
    queue: Arc<BulkQueue>,
    mut answer: impl FnMut(Vec<Completion>) + Send + 'static,
) -> io::Result<JoinHandle<()>> {
    thread::Builder::new()
        .name("hind-bulk".to_owned())
        .stack_size(512 * 1024)
        .spawn(move || {
            let (mut taken, tracker) = (Vec::new(), bulk.tracker.clone());
            while queue.take(&mut taken, bulk.pause()) {
                let idle = taken.is_empty();
                let mut done = Vec::new();
                for request in taken.drain(..) {
                    let appends = is_append(&request);
                    done.extend(tracker.run(place_of(&request), || bulk.execute(request)));
                    if !appends && !done.is_empty() {
                        answer(std::mem::take(&mut done));
                    }
                }
                tracker.run(Place::Any, || {
                    done.extend(bulk.check_volumes());
                    if bulk.is_tight() {
                        done.extend(bulk.shed());
                    } else if idle || bulk.pending_deletion() > Some(PENDING_DELETION_MAX) {
                        done.extend(bulk.free_some());
                    }
                });
                if !done.is_empty() {
                    answer(done);
                }
            }
        })
}

fn place_of(request: &Request) -> Place {
    match request {
        Request::Page(_) => Place::Paging,
        Request::Large(_) => Place::LargeMessages,
        _ => Place::Any,
    }
}

fn is_append(request: &Request) -> bool {
    matches!(
        request,
        Request::Page(PageRequest::Append { .. }) | Request::Large(LargeRequest::Append { .. })
    )
}
