// SPDX-License-Identifier: Apache-2.0
//! Disks that hang during a walk, and the brokers that withdraw for that.

use std::cell::Cell;
use std::time::Duration;

use super::broker::Broker;
use super::walk::Walk;

/// `disk-stall-timeout`, short enough for several withdrawals in one walk.
const TIMEOUT: Duration = Duration::from_secs(1);
/// How often a host reports a wait, in milliseconds.
const PERIOD: u64 = 100;

thread_local! {
    /// How many brokers have withdrawn in the walks of this thread.
    pub static WITHDRAWALS: Cell<u64> = const { Cell::new(0) };
}

/// The times are in milliseconds.
#[derive(Default)]
pub struct Stalls {
    is_enabled: bool,
    /// The link has no faults, so that most stalls hit a pair that is in sync.
    pub spares_link: bool,
    until: [u64; 2],
    /// When the oldest unfinished operation began.
    since: [Option<u64>; 2],
    /// A broker has withdrawn while it wrote `node.state`.
    has_late_write: [bool; 2],
}

impl Stalls {
    pub fn new(seed: u64, brokers: &mut [Broker; 2]) -> Self {
        for broker in brokers {
            broker.options.stall_timeout = Some(TIMEOUT);
        }
        Self {
            is_enabled: super::stalls(seed),
            spares_link: super::stalls(seed) && !seed.is_multiple_of(3),
            ..Self::default()
        }
    }
}

impl Walk {
    /// Stalls a disk, often while it writes `node.state`, and sometimes the other disk with it.
    pub(super) fn trouble_disk(&mut self, side: usize) {
        let is_writing = self.brokers[side].writing.is_some();
        let may_stall = self.stalls.is_enabled && self.stalls.until[side] <= self.now;
        if !may_stall || !self.one_in(if is_writing { 30 } else { 2_000 }) {
            return;
        }
        let until = self.now + self.below(5_000);
        self.tell(&format!("the disk of {side} hangs until {until}"));
        self.stalls.until[side] = until;
        if self.one_in(5) {
            self.stalls.until[1 - side] = until + self.below(300);
        }
    }

    /// Reports a wait to the broker, as its host does. Returns whether the disk does its work now.
    pub(super) fn disk_answers(&mut self, side: usize) -> bool {
        if self.stalls.until[side] <= self.now {
            if self.stalls.since[side].take().is_some() {
                self.order(side, |pair, view| pair.disk_waits(Duration::ZERO, view));
            }
            return self.brokers[side].up;
        }
        let broker = &self.brokers[side];
        if broker.writing.is_some() || broker.synced < broker.log.len() {
            self.test_disk(side);
        }
        let waited = self.stalls.since[side].map_or(0, |since| self.now - since);
        if waited > 0 && waited.is_multiple_of(PERIOD) {
            let waited = Duration::from_millis(waited);
            self.order(side, |pair, view| pair.disk_waits(waited, view));
        }
        false
    }

    pub(super) fn test_disk(&mut self, side: usize) {
        if self.now < self.stalls.until[side] {
            self.stalls.since[side].get_or_insert(self.now);
        }
    }

    /// The ports close, and the broker starts again when its disk has worked for the time of `probation`.
    pub(super) fn withdraw(&mut self, side: usize, probation: Option<Duration>) {
        WITHDRAWALS.set(WITHDRAWALS.get() + 1);
        self.stalls.since[side] = None;
        self.stalls.has_late_write[side] = self.brokers[side].writing.is_some();
        self.die(side);
        let probation = probation.map_or(100, |it| it.as_millis() as u64);
        self.up_at[side] = Some(self.stalls.until[side].max(self.now) + probation);
    }

    /// Unlike after a crash, the write that was in flight at a withdrawal reaches the disk.
    pub(super) fn finish_late_write(&mut self, side: usize) {
        self.stalls.since[side] = None;
        if std::mem::take(&mut self.stalls.has_late_write[side]) {
            self.brokers[side].disk = self.brokers[side].state.clone();
        }
    }
}
