// SPDX-License-Identifier: Apache-2.0
//! One file system under the data directories: its free space and its reserve.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use hind_ha::input::{DiskSpace, DiskUsage};
use hind_logging::catalogue::disks;
use hind_logging::line::Line;
use hind_logging::quota::Quota;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::Standby;
use super::account::{ReserveUse, is_out_of_space};
use super::merged_copy;
use super::reserve_file::ReserveFile;
use super::spare_inodes::SpareInodes;
use crate::aside::Aside;
use crate::bulk::BulkQueue;
use crate::file_pool::FilePool;
use crate::usage::{self, FreeSpaceLimit};

const MIB: u64 = 1 << 20;
/// With less than this left for producers, no space is spent on idle or preallocated files. It exceeds what can be under
/// way to the disk, so idle files are gone before they could block a producer.
const TIGHT: u64 = 128 * MIB;
/// The reserve is given up in steps of this size.
const STEP: u64 = MIB;
/// The end of the reserve, which only `node.state` may use.
const STATE: u64 = 256 * 1024;

/// What the volumes of one broker have in common.
#[derive(Clone, Debug)]
pub(super) struct Shared {
    pub limit: Option<FreeSpaceLimit>,
    pub segment_size: u64,
    /// Asks the supervisor for a measurement.
    pub due: Arc<Notify>,
    pub standby: Standby,
    pub bulk: Arc<BulkQueue>,
    pub aside: Aside,
}

/// One file system.
#[derive(Debug)]
pub(super) struct Volume {
    directory: PathBuf,
    /// The journal's files, if they are on this volume.
    pool: Weak<FilePool>,
    shared: Shared,
    reserve: Mutex<ReserveFile>,
    inodes: Mutex<SpareInodes>,
    /// The size of the full reserve file.
    target: u64,
    /// The part of the reserve that this run leaves to the next one, so that a broker that ran out of space can start again.
    restart: u64,
    /// The reserve file could not be refilled although the file system reports free space, as happens under a quota.
    is_over_quota: AtomicBool,
    /// Bytes until producers are blocked by any limit, at the last measurement.
    spare: AtomicU64,
    /// Bytes that may be written before the next measurement is due.
    unmeasured: AtomicI64,
    quota: Quota,
}

/// The size of the reserve file: a restart, compaction and acknowledgements need about one segment each.
fn target(total: u64, segment_size: u64) -> u64 {
    (4 * segment_size).max(32 * MIB).min(total / 10 * 3)
}

/// What producers may use of a file system whose reserve file holds `held` of `target` bytes, beside `journal` bytes of
/// segments.
fn budget(usage: DiskUsage, held: u64, target: u64, journal: u64) -> DiskSpace {
    // Sends in flight may use a part of the reserve file, in case another process fills the disk at once.
    let lent = target / 8;
    // Acknowledgements arrive while compaction works through the journal.
    let reserve = target - lent + journal / 16;
    let in_flight = lent + (usage.total / 16).min(256 * MIB);
    let until_refused = usage.free.saturating_add(held).saturating_sub(reserve);
    DiskSpace {
        until_blocked: until_refused.saturating_sub(in_flight),
        until_refused,
    }
}

impl Volume {
    /// Measures the file system under `directory`, and keeps the reserve file there.
    pub fn open(
        directory: &Path,
        pool: Option<&Arc<FilePool>>,
        shared: Shared,
    ) -> io::Result<Self> {
        let mut volume = Self {
            directory: directory.to_owned(),
            pool: pool.map(Arc::downgrade).unwrap_or_default(),
            reserve: Mutex::new(ReserveFile::find(directory)?),
            inodes: Mutex::new(SpareInodes::new(directory)),
            target: target(usage::usage(directory)?.total, shared.segment_size),
            restart: 0,
            is_over_quota: AtomicBool::new(false),
            spare: AtomicU64::new(0),
            unmeasured: AtomicI64::new(0),
            quota: Quota::default(),
            shared,
        };
        volume.maintain()?;
        volume.restart = volume.reserve.lock().held().min(volume.target) / 4;
        Ok(volume)
    }

    /// Refills the reserve file, measures, and deletes idle files while space is tight.
    pub fn maintain(&self) -> io::Result<DiskSpace> {
        self.inodes.lock().refill();
        let refilled = self.refill();
        let is_over_quota = refilled.as_ref().is_err_and(is_out_of_space);
        self.is_over_quota.store(is_over_quota, Ordering::Relaxed);
        let mut space = self.measure()?;
        while self.is_tight() && self.discard_idle_segment() {
            space = self.measure()?;
        }
        if self.is_tight() {
            self.shared.bulk.wake();
        }
        if let Err(error) = refilled {
            self.warn("refill", |file| {
disks::RESERVE_NOT_ALLOCATED.line(format!(
                    "Cannot allocate the disk space reserve {file}: {error}. The broker may stop if another process fills \
                     this file system; free space there."
                ))
            });
        }
        Ok(space)
    }

    /// Measures the file system.
    pub fn measure(&self) -> io::Result<DiskSpace> {
        let journal = self.pool.upgrade().map_or(0, |pool| pool.bytes_in_use());
        let reserve = self.reserve.lock();
        let (mut usage, held) = (usage::usage(&self.directory)?, reserve.held());
        drop(reserve);
        if usage.total == 0 {
            // Some FUSE and network file systems report no size.
            self.set_spare(u64::MAX);
            return Ok(DiskSpace {
                until_blocked: u64::MAX,
                until_refused: u64::MAX,
            });
        }
        let lacks_inodes = self.inodes.lock().is_short();
        if lacks_inodes {
            let directory = self.directory.display();
            self.warn("inodes", |_| {
                disks::INODES_SHORT.line(format!(
                    "The file system of {directory} has almost no free inodes, so it counts as full. Consume messages, or \
                     delete files there."
                ))
            });
        }
        if self.is_over_quota.load(Ordering::Relaxed) || lacks_inodes {
            usage.free = 0;
        }
        let space = budget(usage, held, self.target, journal);
        let configured = self.shared.limit.map_or(0, |it| it.bytes(usage.total));
        let allowed = usage.free.saturating_sub(configured);
        self.set_spare(space.until_blocked.min(allowed));
        Ok(space)
    }

    fn set_spare(&self, spare: u64) {
        self.spare.store(spare, Ordering::Relaxed);
        let interval = (spare / 8).clamp(MIB / 4, 64 * MIB);
        self.unmeasured
            .store(interval.cast_signed(), Ordering::Relaxed);
    }

    /// Whether idle files should be deleted rather than kept.
    pub fn is_tight(&self) -> bool {
        !self.can_spare(0)
    }

    /// Whether space would not be tight with so many bytes less, by the last measurement.
    pub fn can_spare(&self, bytes: u64) -> bool {
        self.spare.load(Ordering::Relaxed) >= TIGHT + bytes
    }

    /// Counts written bytes towards the next measurement.
    pub fn wrote(&self, bytes: u64) {
        let bytes = bytes.cast_signed();
        if self.unmeasured.fetch_sub(bytes, Ordering::Relaxed) <= bytes {
            self.ask_for_measurement();
        }
    }

    pub fn ask_for_measurement(&self) {
        self.shared.due.notify_one();
    }

    /// Frees some space after a write has failed for the lack of it. `false` if none is left for this claim.
    pub fn release(&self, claim: ReserveUse) -> bool {
        self.ask_for_measurement();
        if self.discard_idle_segment() || self.empty_merged_copy() {
            return true;
        }
        if self.inodes.lock().is_exhausted() {
            return !matches!(claim, ReserveUse::Copy) && self.inodes.lock().release();
        }
        let floor = match claim {
            ReserveUse::State => 0,
            // A backup must still be able to take over and be drained.
            ReserveUse::Data if self.shared.standby.get() => (self.target / 2).max(STATE),
            ReserveUse::Data => self.restart.max(STATE),
            ReserveUse::Copy => return false,
        };
        let mut reserve = self.reserve.lock();
        let held = reserve.held();
        if held <= floor {
            return false;
        }
        let shrunk = reserve.shrink_to(held.saturating_sub(STEP).max(floor));
        drop(reserve);
        self.warn("release", |file| match &shrunk {
Ok(()) => disks::RESERVE_IN_USE.line(format!(
                "No space is left on the file system of {file}: the broker now writes into this reserve. Consume messages \
                 or free space there; the broker stops when the reserve is used up."
            )),
            Err(error) => disks::RESERVE_NOT_RELEASED.line(format!(
                "Cannot release the disk space reserve {file}: {error}. The write that needs the space fails; free space \
                 on this file system."
            )),
        });
        shrunk.is_ok()
    }

    /// How often one write may draw on the volume. The reserve is refilled meanwhile if the write fails for another reason
    /// than free space, such as a quota of files.
    pub fn releases_max(&self) -> u64 {
        self.target / STEP + 256
    }

    fn refill(&self) -> io::Result<()> {
        let mut reserve = self.reserve.lock();
        let held = reserve.held();
        if held > self.target {
            return reserve.shrink_to(self.target);
        }
        if held == self.target {
            return Ok(());
        }
        // Space that has just been released is left to the write that needs it.
        let free = usage::usage(&self.directory)?.free;
        match (self.target - held).min(free.saturating_sub(2 * STEP)) {
            0 => Ok(()),
            missing => reserve.grow(missing).or_else(|error| {
                reserve.shrink_to(held)?;
                Err(error)
            }),
        }
    }

    fn discard_idle_segment(&self) -> bool {
        self.pool.upgrade().is_some_and(|pool| pool.discard_one())
    }

    fn empty_merged_copy(&self) -> bool {
        // The lock keeps two threads from deleting the same files.
        let _reserve = self.reserve.lock();
        let emptied = merged_copy::empty_oldest(&self.shared.aside, &self.directory);
        let full = self.directory.display();
        let line = match &emptied {
            Ok(None) => return false,
            Ok(Some(copy)) => disks::MERGED_COPY_DELETED.line(format!(
                "No space is left on the file system of {full}: deleted the files in {}. The other broker of the pair had \
                 all their acknowledged messages. Give the broker more space if you want to keep such copies.",
                copy.display()
            )),
            Err(error) => disks::MERGED_COPY_NOT_DELETED.line(format!(
                "No space is left on the file system of {full}, and the broker cannot delete its merged copies: {error}. \
                 Delete those that `activation list` shows as merged."
            )),
        };
        if emptied.is_ok() || self.quota.admits("", "copy", 1).is_some() {
            line.log();
        }
        emptied.is_ok()
    }

    /// Logs a line about the reserve file, at most once a minute.
    fn warn(&self, kind: &'static str, line: impl FnOnce(&str) -> Line) {
        if self.quota.admits("", kind, 1).is_some() {
            let file = self.reserve.lock().path().display().to_string();
            line(&file).log();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::super::Account;
    use super::*;
    use crate::During;

    #[test]
    fn the_reserve_file_is_four_segments_within_its_bounds() {
        assert_eq!(target(1 << 40, 10 * MIB), 40 * MIB);
        assert_eq!(target(1 << 40, MIB), 32 * MIB);
        assert_eq!(target(100 * MIB, 10 * MIB), 30 * MIB);
    }

    #[test]
    fn producers_get_what_the_reserve_and_sends_in_flight_leave() {
        let left = |free: u64, held: u64, journal: u64| {
            let (total, free) = (1600 * MIB, free * MIB);
            let space = budget(
                DiskUsage { total, free },
                held * MIB,
                40 * MIB,
                journal * MIB,
            );
            (space.until_blocked / MIB, space.until_refused / MIB)
        };
        assert_eq!(left(1000, 40, 0), (900, 1005));
        assert_eq!(left(1000, 40, 160), (890, 995), "a large journal");
        assert_eq!(left(1000, 0, 0), (860, 965), "the reserve is not held yet");
        assert_eq!(left(0, 40, 0), (0, 5), "another process filled the disk");
        assert_eq!(left(0, 30, 0), (0, 0), "the reserve is in use");
    }

    fn open(directory: &Path) -> Arc<Volume> {
        let shared = Shared {
            limit: None,
            segment_size: MIB,
            due: Arc::default(),
            standby: Standby::new(|| false),
            bulk: Arc::default(),
            aside: Aside::new(&crate::options::Directories {
                journal: directory.to_owned(),
                ..Default::default()
            }),
        };
        Arc::new(Volume::open(directory, None, shared).expect("opens"))
    }

    #[test]
    fn a_write_without_space_is_repeated_as_far_as_its_claim_on_the_reserve_goes() {
        let directory = tempfile::tempdir().expect("a directory");
        let account = Account::on(&open(directory.path()));
        let file = directory.path().join(ReserveFile::NAME);
        let held = || fs::metadata(&file).expect("exists").len() / MIB;
        // Fails until the reserve file has shrunk to `fits_at` MiB.
        let write = |claim, operation, fits_at| {
            account.retry(claim, || match held() <= fits_at {
                true => Ok(()),
                false => Err(io::ErrorKind::StorageFull).during(operation, &file),
            })
        };
        assert_eq!(held(), 32);
        assert!(write(ReserveUse::Copy, "write", 31).is_err());
        assert!(write(ReserveUse::Data, "sync", 31).is_err());
        assert_eq!(held(), 32, "neither a copy nor a failed sync is repeated");
        assert!(write(ReserveUse::Data, "write", 29).is_ok());
        assert_eq!(held(), 29);
        let fault = write(ReserveUse::Data, "write", 0).expect_err("runs out");
        assert!(fault.to_string().contains("Free space"), "{fault}");
        assert_eq!(held(), 8, "a quarter is left for the next run");
        assert!(write(ReserveUse::State, "write", 0).is_ok());
        open(directory.path());
        assert_eq!(held(), 32, "refilled");
    }
}
