// SPDX-License-Identifier: Apache-2.0
//! Idle journal files, zero-filled once and then used again and again.
//!
//! Overwriting existing blocks makes a sync two to seven times cheaper than growing a file, because the file system has no
//! metadata to commit. Files are filled by a thread of their own, started after the acceptors are open.
//!
//! Where space is tight no file is kept or prepared, and a new segment is sparse. It then costs only what is written to it,
//! so a broker on a full disk can restart any number of times.

use std::collections::VecDeque;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread::{self, JoinHandle};

use parking_lot::{Condvar, Mutex};
use rustix::fs::FallocateFlags;
use rustix::io::Errno;

use super::space::Account;

/// Idle journal files of one directory, all of the same size.
///
/// *Invariants*: every idle file is named `hind-pool-<n>.tmp` and has the full size; a file being filled is named `.new`,
/// and is deleted at the next start if the process ends before it is full.
#[derive(Debug)]
pub struct FilePool {
    directory: PathBuf,
    file_size: u64,
    /// How many are kept; `None` for all.
    limit: Option<usize>,
    /// How many the filler keeps ready.
    ahead: usize,
    stock: Mutex<Stock>,
    taken: Condvar,
    account: OnceLock<Account>,
    /// Segments of the log.
    in_use: AtomicUsize,
}

#[derive(Debug, Default)]
struct Stock {
    files: VecDeque<PathBuf>,
    next: u64,
    closed: bool,
}

impl FilePool {
    /// Scans `directory`: complete pool files are kept, and partly filled ones and those of another size are deleted.
    ///
    /// # Errors
    /// The directory cannot be read, or a left-over not deleted.
    pub fn open(
        directory: &Path,
        file_size: u64,
        limit: Option<usize>,
        ahead: usize,
    ) -> io::Result<Self> {
        let mut stock = Stock::default();
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let name = entry.file_name();
            let Some(number) = name.to_str().and_then(pool_number) else {
                continue;
            };
            stock.next = stock.next.max(number + 1);
            let whole = name.to_string_lossy().ends_with(".tmp")
                && entry.metadata()?.len() == file_size
                && limit.is_none_or(|limit| stock.files.len() < limit);
            if whole {
                stock.files.push_back(entry.path());
            } else {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(Self {
            directory: directory.to_owned(),
            file_size,
            limit,
            ahead: limit.map_or(ahead, |limit| ahead.min(limit)),
            stock: Mutex::new(stock),
            taken: Condvar::new(),
            account: OnceLock::new(),
            in_use: AtomicUsize::new(0),
        })
    }

    /// Names the volume that the directory is on. Without one, space is never tight.
    pub(super) fn charge_to(&self, account: Account) {
        self.account.get_or_init(|| account);
    }

    pub(super) fn account(&self) -> Account {
        self.account.get().cloned().unwrap_or_default()
    }

    pub(super) fn file_size(&self) -> u64 {
        self.file_size
    }

    /// Sets how many segments the log has. [`FilePool::take`] and [`FilePool::give`] keep the count.
    pub(super) fn set_in_use(&self, segments: usize) {
        self.in_use.store(segments, Ordering::Relaxed);
    }

    /// The size of the log.
    pub(super) fn bytes_in_use(&self) -> u64 {
        self.in_use.load(Ordering::Relaxed) as u64 * self.file_size
    }

    /// How many files are ready.
    pub fn ready(&self) -> usize {
        self.stock.lock().files.len()
    }

    /// Makes `target` out of an idle file, or of nothing if there is none. The caller syncs the directory before it
    /// writes: until then the file's old name, and with it its old content, may come back.
    ///
    /// # Errors
    /// The file cannot be renamed, created or opened.
    pub fn take(&self, target: &Path) -> io::Result<File> {
        let file = match self.reuse(target)? {
            Some(file) => file,
            None => self.create(target)?,
        };
        self.in_use.fetch_add(1, Ordering::Relaxed);
        self.taken.notify_one();
        Ok(file)
    }

    /// Renames an idle file to `target`. It is opened first: after a failure `target` does not exist, so that the next
    /// attempt syncs the directory too.
    fn reuse(&self, target: &Path) -> io::Result<Option<File>> {
        let mut stock = self.stock.lock();
        while let Some(idle) = stock.files.front() {
            match OpenOptions::new().read(true).write(true).open(idle) {
                // An operator may delete idle files to free space.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    stock.files.pop_front();
                }
                opened => {
                    let file = opened?;
                    fs::rename(idle, target)?;
                    stock.files.pop_front();
                    return Ok(Some(file));
                }
            }
        }
        Ok(None)
    }

    /// Deletes one idle file to free its space; whether there was one.
    pub(super) fn discard_one(&self) -> bool {
        let idle = self.stock.lock().files.pop_back();
        // One that cannot be deleted is found again at the next start.
        idle.map(fs::remove_file).is_some()
    }

    /// Keeps a released segment for reuse, or deletes it if the pool is full.
    ///
    /// # Errors
    /// The file cannot be renamed or deleted.
    pub fn give(&self, file: &Path) -> io::Result<()> {
        self.recycle_or_delete(file).map(|()| self.released())
    }

    /// Deletes a released segment that must not be used again.
    pub(super) fn delete(&self, file: &Path) -> io::Result<()> {
        fs::remove_file(file).map(|()| self.released())
    }

    fn released(&self) {
        // Requests are carried out one at a time, so nothing else changes the count meanwhile.
        let in_use = self.in_use.load(Ordering::Relaxed);
        self.set_in_use(in_use.saturating_sub(1));
        self.account().freed();
    }

    fn recycle_or_delete(&self, file: &Path) -> io::Result<()> {
        let mut stock = self.stock.lock();
        let room = self.limit.is_none_or(|limit| stock.files.len() < limit)
            && !self.account().is_tight()
            && fs::metadata(file)?.len() == self.file_size;
        if !room {
            return fs::remove_file(file);
        }
        let idle = self.directory.join(format!("hind-pool-{}.tmp", stock.next));
        stock.next += 1;
        fs::rename(file, &idle)?;
        stock.files.push_back(idle);
        Ok(())
    }

    /// Deletes every idle file, with whatever is in it.
    ///
    /// # Errors
    /// One cannot be deleted.
    pub fn clear(&self) -> io::Result<()> {
        let idle = std::mem::take(&mut self.stock.lock().files);
        self.taken.notify_one();
        idle.iter().try_for_each(fs::remove_file)
    }

    /// Starts the thread that keeps files ready. It ends with [`FilePool::close`]. A file that cannot be prepared is made on
    /// demand, which reports the error if it persists.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start_filling(self: &Arc<Self>) -> io::Result<JoinHandle<()>> {
        let pool = Arc::clone(self);
        thread::Builder::new()
            .name("hind-pool".to_owned())
            .stack_size(64 * 1024)
            .spawn(move || while pool.fill_one() {})
    }

    /// Ends the filler. It creates and renames no file afterwards, so the next run may open the directory at once.
    pub fn close(&self) {
        self.stock.lock().closed = true;
        self.taken.notify_all();
    }

    /// Waits until a file is missing and prepares it. `false` when the pool is closed.
    fn fill_one(&self) -> bool {
        let number = {
            let mut stock = self.stock.lock();
            while !stock.closed && stock.files.len() >= self.ahead {
                self.taken.wait(&mut stock);
            }
            if stock.closed {
                return false;
            }
            stock.next += 1;
            stock.next - 1
        };
        let filling = self.directory.join(format!("hind-pool-{number}.new"));
        let full = filling.with_extension("tmp");
        // Twice the size, so that the file is not deleted again as soon as it is ready.
        let is_filled = self.account().can_spare(2 * self.file_size)
            && self.zero_fill(&filling).unwrap_or(false);
        let mut stock = self.stock.lock();
        if stock.closed {
            return false;
        }
        if is_filled && fs::rename(&filling, &full).is_ok() {
            stock.files.push_back(full);
            self.account().wrote(self.file_size);
        } else {
            // It may not exist; one that stays is deleted at the next start.
            let _ = fs::remove_file(&filling);
            self.taken.wait(&mut stock);
        }
        !stock.closed
    }

    /// Writes zeros in small steps, so that a sync of the journal is never behind a long write. `false` when the pool
    /// was closed meanwhile.
    fn zero_fill(&self, path: &Path) -> io::Result<bool> {
        static ZEROS: [u8; 64 * 1024] = [0; 64 * 1024];
        const SYNC_EVERY: u64 = 2 << 20;
        let mut file = {
            let stock = self.stock.lock();
            if stock.closed {
                return Ok(false);
            }
            File::create(path)?
        };
        let mut left = self.file_size;
        let mut unsynced = 0;
        while left > 0 {
            let step = left.min(ZEROS.len() as u64);
            file.write_all(&ZEROS[..usize::try_from(step).unwrap_or(ZEROS.len())])?;
            left -= step;
            unsynced += step;
            if unsynced >= SYNC_EVERY {
                file.sync_data()?;
                unsynced = 0;
                if self.stock.lock().closed {
                    return Ok(false);
                }
            }
        }
        file.sync_all()?;
        Ok(true)
    }

    /// A new file of the full size whose blocks are reserved but not yet written: slower to sync than a recycled one,
    /// but ready at once. Without space for all its blocks it is sparse.
    fn create(&self, target: &Path) -> io::Result<File> {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create_new(true)
            .open(target)?;
        if let Err(error) = self.allocate(&file) {
            drop(file);
            fs::remove_file(target)?;
            return Err(error);
        }
        Ok(file)
    }

    fn allocate(&self, file: &File) -> io::Result<()> {
        if self.account().can_spare(self.file_size) {
            match rustix::fs::fallocate(file, FallocateFlags::empty(), 0, self.file_size) {
                Err(Errno::OPNOTSUPP | Errno::NOSYS | Errno::NOSPC | Errno::DQUOT) => {}
                allocated => return Ok(allocated?),
            }
        }
        file.set_len(self.file_size)
    }
}

/// The number in `hind-pool-<n>.tmp` or `.new`.
fn pool_number(name: &str) -> Option<u64> {
    let rest = name.strip_prefix("hind-pool-")?;
    rest.strip_suffix(".tmp")
        .or_else(|| rest.strip_suffix(".new"))?
        .parse()
        .ok()
}
