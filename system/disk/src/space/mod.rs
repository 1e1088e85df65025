// SPDX-License-Identifier: Apache-2.0
//! Disk space: how much of it producers may use, and the reserve for everything else. docs/reference/limits.md, "Reserves".
//!
//! [`Space`] measures every file system that the broker writes to, and the engine charges its writes against the result.
//! The disk threads use an [`Account`] to trigger the next measurement, and to draw on the reserve when a write fails.
//!
//! Only the engine knows what is on its way to the disk, so a late measurement cannot let producers overrun the reserve.

mod account;
mod merged_copy;
mod reserve_file;
mod spare_inodes;
mod volume;

use std::fmt;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use hind_ha::input::DiskSpace;
use tokio::sync::Notify;

use super::aside::Aside;
use super::bulk::{Bulk, BulkQueue};
use super::file_pool::FilePool;
use super::usage::FreeSpaceLimit;
use crate::options::Directories;
pub(super) use account::{Account, ReserveUse};
use reserve_file::ReserveFile;
use spare_inodes::SpareInodes;
use volume::{Shared, Volume};

/// Asks whether another broker is active in place of this one.
#[derive(Clone)]
pub struct Standby(Arc<dyn Fn() -> bool + Send + Sync>);

impl Standby {
    pub fn new(is_standby: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        Self(Arc::new(is_standby))
    }

    fn get(&self) -> bool {
        (self.0)()
    }
}

impl fmt::Debug for Standby {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Standby").finish_non_exhaustive()
    }
}

/// The file systems under the journal, paging and large-message directories of one broker.
#[derive(Debug, Default)]
pub struct Space {
    /// Empty until the disks are open, and without persistence.
    volumes: OnceLock<Vec<Arc<Volume>>>,
    due: Arc<Notify>,
}

impl Space {
    /// Sets the reserve aside on each file system, and gives `pool` and `bulk` their accounts. The caller holds the lock on
    /// the directories.
    ///
    /// # Errors
    /// A file system cannot be measured.
    pub fn open(
        &self,
        directories: &Directories,
        limit: Option<FreeSpaceLimit>,
        standby: Standby,
        pool: &Arc<FilePool>,
        (bulk, queue): (&mut Bulk, &Arc<BulkQueue>),
    ) -> io::Result<()> {
        let shared = Shared {
            limit,
            segment_size: pool.file_size(),
            due: Arc::clone(&self.due),
            standby,
            bulk: Arc::clone(queue),
            aside: Aside::new(directories),
        };
        let mut volumes: Vec<(u64, Arc<Volume>)> = Vec::new();
        let mut account = |directory: &Path, pool| -> io::Result<Account> {
            if !directory.is_dir() {
                return Ok(Account::default());
            }
            let device = fs::metadata(directory)?.dev();
            if let Some((_, volume)) = volumes.iter().find(|(known, _)| *known == device) {
                return Ok(Account::on(volume));
            }
            let volume = Arc::new(Volume::open(directory, pool, shared.clone())?);
            volumes.push((device, Arc::clone(&volume)));
            Ok(Account::on(&volume))
        };
        pool.charge_to(account(&directories.journal, Some(pool))?);
        bulk.charge_to(
            account(&directories.paging, None)?,
            account(&directories.large_messages, None)?,
        );
        let volumes = volumes.into_iter().map(|(_, volume)| volume);
        self.volumes.get_or_init(|| volumes.collect());
        Ok(())
    }

    /// Runs a step of the start that comes before [`Space::open`] and needs a few blocks. If it finds no space, it is repeated
    /// once with some from the reserves.
    pub fn retry_at_start<T>(
        directories: &Directories,
        step: impl Fn() -> io::Result<T>,
    ) -> io::Result<T> {
        const FEW_BLOCKS: u64 = 128 * 1024;
        match step() {
            Err(error) if account::is_out_of_space(&error) => {}
            outcome => return outcome,
        }
        let Directories {
            journal,
            paging,
            large_messages,
            ..
        } = directories;
        for directory in [journal, paging, large_messages] {
            let mut inodes = SpareInodes::new(directory);
            if inodes.is_short() {
                // One for each fence, if all directories share this file system.
                for _ in 0..3 {
                    inodes.release();
                }
            }
            let mut reserve = ReserveFile::find(directory)?;
            if let held @ 1.. = reserve.held() {
                reserve.shrink_to(held.saturating_sub(FEW_BLOCKS))?;
            }
        }
        step()
    }

    /// Waits until enough has been written or freed that [`Space::measure`] should be called again.
    pub async fn changed(&self) {
        self.due.notified().await;
    }

    /// Refills the reserves, deletes idle files where space is tight, and returns what is left on the fullest file system.
    /// `None` if no disk is open.
    ///
    /// # Errors
    /// A file system cannot be measured.
    pub fn measure(&self) -> io::Result<Option<DiskSpace>> {
        let mut least: Option<DiskSpace> = None;
        for volume in self.volumes.get().into_iter().flatten() {
            let space = volume.maintain()?;
            least = Some(least.map_or(space, |least| DiskSpace {
                until_blocked: least.until_blocked.min(space.until_blocked),
                until_refused: least.until_refused.min(space.until_refused),
            }));
        }
        Ok(least)
    }
}
