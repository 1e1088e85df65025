// SPDX-License-Identifier: Apache-2.0
//! Keeps a broker that has lost the lock of a shared store from acknowledging, and from changing the store.
//!
//! A check of the lock before each operation is not enough, because the process can be suspended between the two. The
//! holder therefore creates an empty *fence directory* in each data directory and names every file through it:
//! `journal/hind-fence-<token>/../node.state`. The next holder deletes that directory before it reads anything. From
//! then on the kernel refuses each open, rename and delete of the former holder, in the system call itself.
//!
//! Descriptors that were already open still work. [`Disk::open_shared`](crate::Disk::open_shared) and
//! [`Bulk::open_shared`](crate::bulk::Bulk::open_shared) make writes through them harmless.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use hind_engine::journal::request::{Completion, LargeCompletion, PageCompletion};
use hind_system::entropy;

use super::lock_file::revalidate;
use super::store_lock::{CheckFailure, StoreLock};
use crate::group_commit::Executor;
use crate::options::Directories;

const PREFIX: &str = "hind-fence-";

/// One holder's access to a shared store, from taking the lock until another broker takes it.
///
/// *Invariants*: a later holder reads every journal write that is reported as done; after the loss of the lock has been
/// reported, nothing else is.
#[derive(Debug)]
pub struct Fence {
    lock: Arc<StoreLock>,
    /// This holder's fence directories: in the journal, paging and large-messages directory.
    own: [PathBuf; 3],
    directories: Directories,
    /// What [`Fence::directories`] adds to a path.
    detour: String,
    reported: AtomicBool,
}

impl Fence {
    /// Shuts out all former holders of `lock`, which this process holds. The directories must exist.
    ///
    /// # Errors
    /// The lock is lost, or a fence directory cannot be deleted or created.
    pub fn raise(lock: Arc<StoreLock>, directories: &Directories) -> io::Result<Self> {
        let name = format!("{PREFIX}{:016x}", entropy::seed()?);
        let parents = [
            &directories.journal,
            &directories.paging,
            &directories.large_messages,
        ];
        let mut former = Vec::new();
        for parent in parents {
            former.extend(fences_in(parent).map_err(failed("list", parent))?);
        }
        // After the listing: a broker that was suspended here must not delete its successor's fence.
        lock.verify().map_err(io::Error::other)?;
        for path in &former {
            let deleted = tolerate(io::ErrorKind::NotFound, fs::remove_dir_all(path));
            deleted.map_err(failed("delete", path))?;
        }
        let own = parents.map(|parent| parent.join(&name));
        for path in &own {
            // Two of the data directories may be the same.
            let created = tolerate(io::ErrorKind::AlreadyExists, fs::create_dir(path));
            created.map_err(failed("create", path))?;
        }
        let [journal, paging, large_messages] = own.each_ref().map(|path| path.join(".."));
        let fence = Self {
            lock,
            own,
            directories: Directories {
                journal,
                paging,
                large_messages,
                ..directories.clone()
            },
            detour: format!("/{name}/.."),
            reported: AtomicBool::new(false),
        };
        // A successor that listed the fences before these existed has not deleted them.
        fence.verify().map_err(io::Error::other)?;
        Ok(fence)
    }

    /// The data directories, by paths that stop working when another broker takes the store.
    pub fn directories(&self) -> &Directories {
        &self.directories
    }

    /// Wraps the journal: its requests are carried out, and answered, only while this broker holds the store.
    pub fn guard(self: Arc<Self>, mut journal: Executor) -> Executor {
        Box::new(move |requests| {
            if let Err(loss) = self.lock.check_with_retries(|| self.check()) {
                requests.clear();
                return self.report(loss);
            }
            let completions = journal(requests);
            // A successor deletes the fence before it reads. If the file server still has it after the sync, the
            // successor will read these writes.
            match revalidate(&self.own[0]) {
                Ok(()) => self.screen(completions),
                Err(error) => self.report(self.lock.lose(&missing(&self.own[0], &error))),
            }
        })
    }

    /// The completions, or one failure in their place if the lock is lost. A path that has stopped working would
    /// otherwise be reported as a missing page or body.
    pub fn screen(&self, mut completions: Vec<Completion>) -> Vec<Completion> {
        // Not repeated: even if the store came back, these operations may have missed its files.
        if let Err(loss) = self.verify() {
            return self.report(loss);
        }
        for text in completions.iter_mut().filter_map(text_with_path) {
            *text = text.replace(&self.detour, "");
        }
        completions
    }

    fn verify(&self) -> Result<(), String> {
        self.check().map_err(|failure| self.lock.lose(&failure))
    }

    fn check(&self) -> Result<(), CheckFailure> {
        self.lock.check()?;
        for fence in &self.own {
            fs::metadata(fence).map_err(|error| missing(fence, &error))?;
        }
        Ok(())
    }

    fn report(&self, loss: String) -> Vec<Completion> {
        if self.reported.swap(true, Ordering::Relaxed) {
            return Vec::new();
        }
        // Stops this broker's other threads too. A successor that knows of fences has done it already.
        for path in &self.own {
            let _ = fs::remove_dir(path);
        }
        vec![Completion::Failed(loss)]
    }
}

/// Inconclusive, because a directory that is not mounted also lacks the fence. No broker creates another's fence again.
fn missing(fence: &Path, error: &io::Error) -> CheckFailure {
    let fence = fence.display();
    CheckFailure::Inconclusive(match error.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::StaleNetworkFileHandle => {
            format!("{fence} was deleted, as another broker does when it takes the store")
        }
        _ => format!("cannot check {fence}: {error}"),
    })
}

/// Whether one broker holds all these directories as its shared store: they have a fence in common.
#[doc(hidden)]
pub fn is_one_store([journal, others @ ..]: [&Path; 3]) -> bool {
    let fences = fences_in(journal).unwrap_or_default();
    let mut names = fences.iter().filter_map(|it| it.file_name());
    names.any(|name| others.iter().all(|it| it.join(name).is_dir()))
}

fn fences_in(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut fences = Vec::new();
    // An empty path stands for the working directory.
    for entry in fs::read_dir(directory.join("."))? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(PREFIX) {
            fences.push(entry.path());
        }
    }
    Ok(fences)
}

/// The text of a completion that names a file to the operator.
fn text_with_path(completion: &mut Completion) -> Option<&mut String> {
    match completion {
        Completion::Failed(text)
        | Completion::CopiedAside(Err(text))
        | Completion::Page(
            PageCompletion::Unreadable { why: text, .. } | PageCompletion::SetAside(_, text),
        )
        | Completion::Large(
            LargeCompletion::Unreadable { why: text, .. } | LargeCompletion::SetAside(_, text),
        ) => Some(text),
        _ => None,
    }
}

fn tolerate(kind: io::ErrorKind, result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == kind => Ok(()),
        result => result,
    }
}

fn failed(operation: &'static str, path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| {
        let text = format!("cannot {operation} {}: {error}", path.display());
        io::Error::new(error.kind(), text)
    }
}
