// SPDX-License-Identifier: Apache-2.0
//! The periodic scans for expired messages and for unused addresses and queues.

use hind_model::id::QueueId;
use hind_model::time::Instant;

use super::expiry::scan_expired;
use crate::bindings::scan::ScanPosition;
use crate::routing::Router;
use crate::settings::ClusteredSettings;
use crate::turn::Turn;

/// When each scan runs next, and where it continues if a turn has left it unfinished.
#[derive(Debug, Default)]
pub(crate) struct Scans {
    pub expiry_due: Option<Instant>,
    expiry_after: QueueId,
    pub address_due: Option<Instant>,
    address_position: ScanPosition,
}

impl Scans {
    /// Schedules the first scans.
    pub fn start(&mut self, settings: &ClusteredSettings, now: Instant) {
        self.expiry_due = settings.expiry_scan_period.map(|it| now.after(it));
        self.address_due = settings.address_queue_scan_period.map(|it| now.after(it));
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
        if self.address_due.is_none_or(|at| at > now) {
            return;
        }
        let next = router.delete_unused(self.address_position, turn);
        self.address_position = next.unwrap_or_default();
        if next.is_none() {
            let period = router.store.settings().address_queue_scan_period;
            self.address_due = period.map(|period| now.after(period));
        }
    }
}
