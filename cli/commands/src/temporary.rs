// SPDX-License-Identifier: Apache-2.0
//! [`Temporary`]: a file or directory that is deleted also if a signal ends the program.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use hind_acceptors::system::signals::may_be_ignored;
use tokio::signal::unix::{SignalKind, signal};

/// The paths to delete. `None` until the signals are caught.
static PATHS: Mutex<Option<Vec<PathBuf>>> = Mutex::new(None);

/// A path that is deleted when this is dropped, at SIGTERM or SIGHUP, and by [`exit`].
#[derive(Debug)]
pub struct Temporary(PathBuf);

impl Temporary {
    /// Has `create` make the file or directory.
    pub fn create<T>(
        path: PathBuf,
        create: impl FnOnce(&Path) -> io::Result<T>,
    ) -> io::Result<(Self, T)> {
        let mut paths = paths();
        if paths.is_none() {
            catch_signals()?;
        }
        let paths = paths.get_or_insert_default();
        let created = create(&path)?;
        paths.push(path.clone());
        Ok((Self(path), created))
    }

    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        let mut paths = paths();
        delete(&self.0);
        paths
            .iter_mut()
            .for_each(|all| all.retain(|it| *it != self.0));
    }
}

/// Deletes every [`Temporary`], and ends the program with the status that a shell reports for `signal`.
pub fn exit(signal: SignalKind) -> ! {
    let paths = paths();
    paths.iter().flatten().for_each(|it| delete(it));
    std::process::exit(128 + signal.as_raw_value())
}

fn paths() -> MutexGuard<'static, Option<Vec<PathBuf>>> {
    PATHS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The path may have been renamed. If it stays, its name shows what it is.
fn delete(path: &Path) {
    let is_busy = |it: io::Error| it.kind() == io::ErrorKind::DirectoryNotEmpty;
    // At a signal, the command may still be adding files.
    while fs::remove_file(path)
        .or_else(|_| fs::remove_dir_all(path))
        .is_err_and(is_busy)
    {}
}

/// The signals act at once, because the command may be waiting for a broker or a pipe.
fn catch_signals() -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_io()
        .build()?;
    let (terminate, hangup) = (SignalKind::terminate(), SignalKind::hangup());
    for kind in [
        Some(terminate),
        Some(hangup).filter(|it| !may_be_ignored(*it)),
    ]
    .into_iter()
    .flatten()
    {
        let _inside = runtime.enter();
        let mut stream = signal(kind)?;
        runtime.spawn(async move {
            stream.recv().await;
            exit(kind);
        });
    }
    let wait = move || runtime.block_on(std::future::pending::<()>());
    std::thread::Builder::new().spawn(wait).map(drop)
}
