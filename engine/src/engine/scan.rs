// SPDX-License-Identifier: Apache-2.0
//! The periodic scans for expired messages and for unused addresses and queues.

use hind_model::id::QueueId;
use hind_model::time::Instant;

use crate::paging::depage::scan_expired_pages;
use crate::routing::Router;
use crate::routing::auto_delete::ScanPosition;
use crate::routing::retain::expire_retained;
use crate::routing::undelivered::is_own_expiry_queue;
use crate::settings::ClusteredSettings;
use crate::turn::Turn;

/// The maximum number of messages that one turn finds on one queue.
const EXPIRY_PORTION: usize = 1_024;

/// When each scan runs next, and where it continues if a turn has left it unfinished.
#[derive(Debug, Default)]
pub(super) struct Scans {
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
        if self.expiry_due.is_some_and(|at| at <= now) && self.scan_expired(router, turn) {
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

    /// Returns whether the scan has reached its end.
    fn scan_expired(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) -> bool {
        let store = &mut *router.store;
        if store.has_expired() {
            // The scan would find these again.
            return false;
        }
        let portion = EXPIRY_PORTION.min(store.portion());
        while let Some(queue) = store.queues().next_after(self.expiry_after) {
            if store.is_exhausted() {
                return false;
            }
            let id = queue.id();
            // As in Artemis, messages stay on their expiry address.
            let stays = store
                .address(queue.address_id())
                .is_some_and(|it| is_own_expiry_queue(&it.settings, queue));
            let expired = queue.expired(
                turn.now.wall,
                if stays { 0 } else { portion },
                store.client_sessions(),
                store.mirrors().standby.as_deref(),
            );
            store.spend_each(1 + 4 * expired.len());
            if let Some(queue) = store.queue_mut(id) {
                expired.iter().for_each(|message| queue.hold(*message));
                queue.drop_idle_indexes(turn.now.wall);
            }
            for message in &expired {
                store.mark_expired(id, *message);
            }
            if expired.len() == portion {
                return false;
            }
            self.expiry_after = id;
        }
        if expire_retained(router, turn) {
            return false;
        }
        scan_expired_pages(router.store, turn.now.wall);
        true
    }
}
