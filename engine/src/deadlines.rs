// SPDX-License-Identifier: Apache-2.0
//! The timers of queues and addresses: scheduled delivery, and the periodic scans. [`jobs`](crate::jobs) runs them.

use std::time::Duration;

use hind_model::id::QueueId;
use hind_model::time::Now;

use crate::engine::{Engine, Turn};

/// How many expired messages of one queue are dealt with in one go.
const EXPIRY_PORTION: usize = 256;
/// How many scheduled messages of one queue are made ready in one go.
const SCHEDULE_PORTION: usize = 4_096;

impl Engine {
    /// Runs the scan for expired messages if its period has passed.
    pub(crate) fn run_expiry_scan(&mut self, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic;
        if self.expiry_scan.is_some_and(|at| at <= now) {
            self.expiry_scan = self
                .settings
                .expiry_scan_period
                .map(|period| now.after(period));
            self.scan_expired(turn);
        }
    }

    /// Runs the scan for unused addresses and queues if its period has passed.
    pub(crate) fn run_address_scan(&mut self, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic;
        if self.address_scan.is_some_and(|at| at <= now) {
            self.address_scan = self
                .settings
                .address_queue_scan_period
                .map(|period| now.after(period));
            self.delete_unused(turn);
        }
    }

    /// Looks at the queue again when its next scheduled message is due.
    pub(crate) fn set_alarm(&mut self, id: QueueId) {
        let Some(queue) = self.state.queues.get_mut(id) else {
            return;
        };
        let next = queue.next_scheduled();
        if next == queue.alarm {
            return;
        }
        if let Some(at) = std::mem::replace(&mut queue.alarm, next) {
            self.alarms.remove(&(at, id));
        }
        self.alarms.extend(next.map(|at| (at, id)));
    }

    /// The queue is about to go: nothing is due on it any more.
    pub(crate) fn clear_alarm(&mut self, id: QueueId) {
        let queue = self.state.queues.get_mut(id);
        if let Some(at) = queue.and_then(|queue| queue.alarm.take()) {
            self.alarms.remove(&(at, id));
        }
    }

    /// How many queues wait for a time.
    pub fn alarms(&self) -> usize {
        self.alarms.len()
    }

    /// Lets scheduled messages whose time has come be delivered, a portion of each queue; the next is due at once.
    pub(crate) fn ring_alarms(&mut self, now: Now) {
        let due = self.alarms.range(..=(now.wall, QueueId(u64::MAX)));
        let queues: Vec<QueueId> = due.map(|(_, queue)| *queue).collect();
        for id in queues {
            if let Some(queue) = self.state.queues.get_mut(id) {
                queue.release_due(now.wall, SCHEDULE_PORTION);
            }
            self.mark_dirty(id);
            self.set_alarm(id);
        }
    }

    fn scan_expired(&mut self, turn: &mut Turn<'_>) {
        for id in self.state.queues.ids() {
            let sessions = &self.state.client_sessions;
            let Some(queue) = self.state.queues.get_mut(id) else {
                continue;
            };
            let expired = queue.expired(turn.now.wall, EXPIRY_PORTION, sessions);
            if expired.len() == EXPIRY_PORTION {
                // More may be due: go on in the next turn instead of in the next period.
                self.expiry_scan = Some(turn.now.monotonic.after(Duration::from_millis(1)));
            }
            for message in expired {
                queue.hold(message);
                self.expired.push((id, message));
            }
        }
        if self.expire_retained(turn) {
            self.expiry_scan = Some(turn.now.monotonic.after(Duration::from_millis(1)));
        }
        self.scan_expired_pages(turn.now.wall);
    }
}
