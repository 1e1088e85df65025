// SPDX-License-Identifier: Apache-2.0
//! The thread that measures and tests the data directories. A directory that hangs blocks only this thread.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use hind_connections::runtime::turn::Turn;
use hind_disk::activity::{Place, Tracker};
use hind_disk::space::Space;
use hind_disk::usage::Fullest;
use hind_ha::input::{DiskUsage, Input};
use hind_logging::catalogue::limits;
use hind_logging::quota::Quota;
use parking_lot::{Condvar, Mutex};
use rustix::fs::{Timespec, Timestamps, UTIME_NOW, futimens};
use tokio::sync::watch;

use crate::options::{BrokerOptions, Directories};

/// The requests to the scanning thread, and its results. Equal requests that wait are carried out once.
#[derive(Debug, Default)]
pub struct DiskScan {
    requests: Mutex<Requests>,
    requested: Condvar,
    /// The number of the last scan that has ended.
    scanned: watch::Sender<u64>,
    usage: Mutex<Option<DiskUsage>>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Requests {
    /// The number of the last scan that was requested.
    scan: u64,
    usage: bool,
    test: bool,
    is_running: bool,
}

impl DiskScan {
    /// Has the reserves refilled, and the free space reported to the node. The future ends when that is done.
    pub fn scan(&self) -> impl Future<Output = ()> + use<> {
        let mut number = 0;
        self.request(|it| {
            it.scan += 1;
            number = if it.is_running { it.scan } else { 0 };
        });
        let mut scanned = self.scanned.subscribe();
        async move { drop(scanned.wait_for(|it| *it >= number).await) }
    }

    /// Has [`DiskScan::usage`] brought up to date.
    pub fn measure_usage(&self) {
        self.request(|it| it.usage = true);
    }

    /// Has each directory written and synced, so that one that hangs shows as a wait.
    pub fn test(&self) {
        self.request(|it| it.test = true);
    }

    /// The usage of the fullest file system, as it was last measured.
    pub fn usage(&self) -> Option<DiskUsage> {
        *self.usage.lock()
    }

    /// Ends the thread after its current work.
    pub(crate) fn close(&self) {
        self.request(|it| it.is_running = false);
    }

    fn request(&self, change: impl FnOnce(&mut Requests)) {
        change(&mut self.requests.lock());
        self.requested.notify_one();
    }

    /// Waits for requests and takes them. `None` when closed.
    fn take(&self) -> Option<Requests> {
        let (mut requests, scanned) = (self.requests.lock(), *self.scanned.borrow());
        let is_idle = |it: &mut Requests| it.scan == scanned && !it.usage && !it.test;
        (self.requested).wait_while(&mut requests, |it| it.is_running && is_idle(it));
        let taken = *requests;
        (requests.usage, requests.test) = (false, false);
        taken.is_running.then_some(taken)
    }

    /// Starts the thread, once `space` is open.
    pub(crate) fn start(
        self: &Arc<Self>,
        options: &BrokerOptions,
        space: &Arc<Space>,
        tracker: Tracker,
        turn: &Arc<Turn>,
    ) -> io::Result<JoinHandle<()>> {
        let scanner = Scanner {
            shared: Arc::clone(self),
            directories: options.directories.clone(),
            fullest: options.fullest_disk,
            has_limits: options.disk_scan_period.is_some(),
            space: Arc::clone(space),
            tracker,
            turn: Arc::clone(turn),
            quota: Quota::default(),
        };
        self.request(|it| it.is_running = true);
        let thread = thread::Builder::new().name("hind-scan".to_owned());
        thread.stack_size(256 * 1024).spawn(move || scanner.run())
    }
}

struct Scanner {
    shared: Arc<DiskScan>,
    directories: Directories,
    fullest: Fullest,
    /// `disk-scan-period` -1 turns the configured limits off, but not the reserve.
    has_limits: bool,
    space: Arc<Space>,
    tracker: Tracker,
    turn: Arc<Turn>,
    quota: Quota,
}

impl Scanner {
    fn run(self) {
        while let Some(requests) = self.shared.take() {
            if requests.scan > *self.shared.scanned.borrow() {
                self.scan();
                self.shared.scanned.send_replace(requests.scan);
            } else if requests.usage {
                // The next scan logs a failure.
                drop(self.measure_usage());
            }
            if requests.test {
                self.test();
            }
        }
    }

    fn scan(&self) {
        if let Err(error) = self.report_space()
            && self.quota.admits("", "disk-scan", 1).is_some()
        {
            limits::DISK_SCAN_FAILED.log(format!(
                "Cannot measure the free disk space: {error}. The disk limits act on the last measurement; check the data \
                 directories."
            ));
        }
    }

    fn report_space(&self) -> io::Result<()> {
        let Some(space) = self.tracker.run(Place::Any, || self.space.measure())? else {
            return Ok(());
        };
        let usage = self.measure_usage()?;
        let usage = self.has_limits.then_some(Input::DiskUsage(usage));
        let inputs = usage.into_iter().chain([Input::DiskSpace(space)]);
        self.turn.leave_to_worker(inputs);
        Ok(())
    }

    fn measure_usage(&self) -> io::Result<DiskUsage> {
        let measure = || self.fullest.measure(&self.directories);
        let usage = self.tracker.run(Place::Any, measure)?;
        *self.shared.usage.lock() = Some(usage);
        Ok(usage)
    }

    fn test(&self) {
        for (place, directory) in [
            (Place::Journal, &self.directories.journal),
            (Place::Paging, &self.directories.paging),
            (Place::LargeMessages, &self.directories.large_messages),
        ] {
            // An error is an answer too. The next real operation reports it.
            drop(self.tracker.run(place, || touch(directory)));
        }
    }
}

/// Makes the device write, without needing free space.
fn touch(directory: &Path) -> io::Result<()> {
    let now = Timespec {
        tv_sec: 0,
        tv_nsec: UTIME_NOW,
    };
    let times = Timestamps {
        last_access: now,
        last_modification: now,
    };
    let directory = File::open(directory)?;
    futimens(&directory, &times)?;
    directory.sync_all()
}
