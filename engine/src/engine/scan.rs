// SPDX-License-Identifier: Apache-2.0
//! The periodic scans for expired messages and for unused addresses and queues.

use std::time::Duration;

use super::Engine;
use crate::paging::depage::scan_expired_pages;
use crate::turn::Turn;

/// The maximum number of messages that one scan expires per queue.
const EXPIRY_PORTION: usize = 256;

impl Engine {
    /// Runs the scan for expired messages if its period has passed.
    pub(super) fn run_expiry_scan(&mut self, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic;
        if self.expiry_scan.is_some_and(|at| at <= now) {
            let period = self.router.cx.settings.expiry_scan_period;
            self.expiry_scan = period.map(|period| now.after(period));
            self.scan_expired(turn);
        }
    }

    /// Runs the scan for unused addresses and queues if its period has passed.
    pub(super) fn run_address_scan(&mut self, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic;
        if self.address_scan.is_some_and(|at| at <= now) {
            let period = self.router.cx.settings.address_queue_scan_period;
            self.address_scan = period.map(|period| now.after(period));
            self.router.delete_unused(turn);
        }
    }

    fn scan_expired(&mut self, turn: &mut Turn<'_>) {
        for id in self.router.cx.state.queues.ids() {
            let sessions = &self.router.cx.state.client_sessions;
            let Some(queue) = self.router.cx.state.queues.get_mut(id) else {
                continue;
            };
            let expired = queue.expired(turn.now.wall, EXPIRY_PORTION, sessions);
            if expired.len() == EXPIRY_PORTION {
                // More may have expired: continue in the next turn instead of the next period.
                self.expiry_scan = Some(turn.now.monotonic.after(Duration::from_millis(1)));
            }
            for message in expired {
                queue.hold(message);
                self.router.cx.expired.push((id, message));
            }
        }
        if self.router.expire_retained(turn) {
            self.expiry_scan = Some(turn.now.monotonic.after(Duration::from_millis(1)));
        }
        scan_expired_pages(&mut self.router.cx, turn.now.wall);
    }
}
