// SPDX-License-Identifier: Apache-2.0
//! A connection's timer, which is reset only for an earlier deadline.

use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use std::time::Duration;

use hind_model::time::Instant;
use hind_system::clock::Clock;
use tokio::task::unconstrained;
use tokio::time::Sleep;

/// Wakes a connection at its machine's deadline. Costs nothing until a deadline exists.
#[derive(Debug, Default)]
pub struct Alarm {
    sleep: Option<Pin<Box<Sleep>>>,
    /// The deadline of `sleep`.
    set: Option<Instant>,
    /// The timer does not fire again before this time.
    quiet_until: Instant,
    /// When the timer was last expected to fire.
    expected: Instant,
}

impl Alarm {
    /// A machine whose deadline stays in the past must not keep its worker busy.
    const QUIET: Duration = Duration::from_millis(1);

    /// Ready when `deadline` has passed. A deadline later than the last one does not touch the timer: it wakes once
    /// in vain instead. Every call must come from the same task.
    pub fn poll(
        &mut self,
        cx: &mut Context<'_>,
        clock: Clock,
        deadline: Option<Instant>,
    ) -> Poll<()> {
        let Some(deadline) = deadline else {
            return Poll::Pending;
        };
        let deadline = deadline.max(self.quiet_until);
        if self.set.is_none_or(|set| set > deadline) {
            self.set(clock, deadline);
        } else if self.sleep.as_ref().is_some_and(|it| !it.is_elapsed()) {
            // The timer still has the task's waker.
            return Poll::Pending;
        }
        while let Some(sleep) = &mut self.sleep {
            // A task that has used its budget would not get its waker registered.
            if pin!(unconstrained(sleep)).poll(cx).is_pending() {
                return Poll::Pending;
            }
            let now = clock.monotonic();
            if deadline <= now {
                self.set = None;
                self.quiet_until = now.after(Self::QUIET);
                return Poll::Ready(());
            }
            self.set(clock, deadline);
        }
        Poll::Pending
    }

    /// How late the timer is that has just fired.
    pub fn lateness(&self, now: Instant) -> Duration {
        now.since(self.expected)
    }

    fn set(&mut self, clock: Clock, to: Instant) {
        let at = clock.at(to);
        match &mut self.sleep {
            Some(sleep) => sleep.as_mut().reset(at),
            none => *none = Some(Box::pin(tokio::time::sleep_until(at))),
        }
        self.set = Some(to);
        self.expected = to.max(clock.monotonic());
    }
}
