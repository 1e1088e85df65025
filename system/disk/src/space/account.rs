// SPDX-License-Identifier: Apache-2.0
//! A disk thread's handle on a volume, and the retry of operations that failed for lack of space or file descriptors.

use std::io;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use hind_engine::journal::request::Request;
use rustix::io::Errno;

use super::volume::Volume;
use crate::{Disk, Fault};

/// How long an operation waits for a file descriptor. Clients cannot take the last ones, so only other code in the process,
/// or the system's own limit, causes such a wait.
const DESCRIPTOR_TIMEOUT: Duration = Duration::from_secs(10);
const DESCRIPTOR_POLL: Duration = Duration::from_millis(20);

/// How much of the reserve an operation may use.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ReserveUse {
    /// A copy that is set aside: none.
    Copy,
    /// Records, pages and large bodies: all but what the next start needs.
    Data,
    /// `node.state`, directory entries and other small writes without which the broker cannot start: all.
    State,
}

impl ReserveUse {
    /// The claim of a request to the journal's disk.
    pub fn of(request: &Request) -> Self {
        match request {
            Request::Batch(_) => Self::Data,
            Request::SetAside { .. } | Request::SetAsideAll { .. } => Self::Copy,
            _ => Self::State,
        }
    }
}

/// The volume that a directory is on. The default has none: space is never tight, and there is no reserve.
#[derive(Clone, Debug, Default)]
pub(crate) struct Account(Option<Arc<Volume>>);

impl Account {
    pub(super) fn on(volume: &Arc<Volume>) -> Self {
        Self(Some(Arc::clone(volume)))
    }

    /// Whether idle files should be deleted rather than kept.
    pub fn is_tight(&self) -> bool {
        self.0.as_ref().is_some_and(|volume| volume.is_tight())
    }

    /// Measures whether so many bytes can be allocated before they are needed.
    pub fn can_spare(&self, bytes: u64) -> bool {
        let can_spare = |volume: &Arc<Volume>| volume.measure().is_ok() && volume.can_spare(bytes);
        self.0.as_ref().is_none_or(can_spare)
    }

    /// Counts bytes that have been written.
    pub fn wrote(&self, bytes: u64) {
        if let Some(volume) = &self.0 {
            volume.wrote(bytes);
        }
    }

    /// Reports that space has been freed, which may unblock producers.
    pub fn freed(&self) {
        if let Some(volume) = self.0.as_ref().filter(|volume| volume.is_tight()) {
            volume.ask_for_measurement();
        }
    }

    /// Runs `operation`, and repeats it if it fails for lack of space or file descriptors while more can be had. It must be
    /// safe to repeat after such a failure.
    pub fn retry<T>(
        &self,
        claim: ReserveUse,
        mut operation: impl FnMut() -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let (mut waited, mut releases) = (Duration::ZERO, 0);
        loop {
            match operation() {
                Err(fault) if fault.lacks_space() => {
                    releases += 1;
                    let volume = self.0.as_ref().filter(|it| releases <= it.releases_max());
                    if !volume.is_some_and(|volume| volume.release(claim)) {
                        let remedy =
                            "Free space or inodes on this file system, then start the broker again";
                        return Err(fault.advising(remedy));
                    }
                }
                Err(fault) if fault.lacks_descriptors() => {
                    if waited >= DESCRIPTOR_TIMEOUT {
                        let remedy = "Raise the limit of open files, then start the broker again";
                        return Err(fault.advising(remedy));
                    }
                    thread::sleep(DESCRIPTOR_POLL);
                    waited += DESCRIPTOR_POLL;
                }
                outcome => return outcome,
            }
        }
    }
}

/// ENOSPC or EDQUOT.
pub(super) fn is_out_of_space(error: &io::Error) -> bool {
    use io::ErrorKind::{QuotaExceeded, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded)
}

impl Fault {
    /// Whether more space would help. It would not after a sync: the kernel may have dropped the pages that it could not
    /// write, so a second sync proves nothing.
    pub(crate) fn lacks_space(&self) -> bool {
        is_out_of_space(&self.error) && self.operation != "sync"
    }

    pub(crate) fn lacks_descriptors(&self) -> bool {
        matches!(
            Errno::from_io_error(&self.error),
            Some(Errno::MFILE | Errno::NFILE)
        )
    }

    pub(crate) fn advising(self, remedy: &str) -> Self {
        let error = io::Error::other(format!("{}. {remedy}.", self.error));
        Self { error, ..self }
    }
}

impl Disk {
    /// [`Account::retry`] on the journal's volume.
    pub(crate) fn retry<T>(
        &mut self,
        claim: ReserveUse,
        mut operation: impl FnMut(&mut Self) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        self.pool.account().retry(claim, || operation(self))
    }
}
