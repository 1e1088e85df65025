// SPDX-License-Identifier: Apache-2.0
//! The periodic scans for expired messages and for unused addresses and queues.

use std::time::Duration;

use hind_model::id::QueueId;
use hind_model::time::Instant;

use super::auto_delete::UnusedScan;
use super::expiry::scan_expired;
use crate::routing::Router;
use crate::store::Store;
use crate::turn::Turn;

/// The interval between the scans after a start, if `address-queue-scan-period` is off.
const START_SCAN_PERIOD: Duration = Duration::from_secs(30);

/// When each scan runs next, and where it continues if a turn has left it unfinished.
#[derive(Debug, Default)]
pub(crate) struct Scans {
    pub expiry_due: Option<Instant>,
    expiry_after: QueueId,
    pub address_due: Option<Instant>,
    unused: UnusedScan,
}

impl Scans {
    /// Schedules the first scans.
    pub fn start(&mut self, store: &Store, now: Instant) {
        let settings = store.settings();
        self.expiry_due = settings.expiry_scan_period.map(|it| now.after(it));
        self.address_due = Some(
            now.after(
                settings
                    .address_queue_scan_period
                    .unwrap_or(START_SCAN_PERIOD),
            ),
        );
        self.unused = UnusedScan::new(store.last_id().0);
    }

    /// Runs the scan for expired messages if it is due.
    pub fn run_expiry_scan(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic;
        if self.expiry_due.is_some_and(|at| at <= now)
            && scan_expired(router, &mut self.expiry_after, turn)
        {
            let period = router.store.settings().expiry_scan_period;
            self.expiry_due = period.map(|period| now.after(period));
            self.expiry_after = QueueId(0);
        }
    }

    /// Runs the scan for unused addresses and queues if it is due.
    pub fn run_address_scan(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic;
        if self.address_due.is_some_and(|at| at <= now) && self.unused.run(router, turn) {
            let after_start = self.unused.reset().then_some(START_SCAN_PERIOD);
            let period = router
                .store
                .settings()
                .address_queue_scan_period
                .or(after_start);
            self.address_due = period.map(|period| now.after(period));
        }
    }
}
