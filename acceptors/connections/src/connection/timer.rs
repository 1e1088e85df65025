// SPDX-License-Identifier: Apache-2.0
//! A connection's deadlines. A pause of the broker, as by SIGSTOP or the migration of its machine, does not count as the silence of a peer.

use std::task::Context;
use std::time::Duration;

use hind_model::time::{Instant, Now};

use super::{Connection, End};

/// A timer that fires this late shows that the broker has not run.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// How often in a row a timer waits a millisecond for input that the runtime has not noticed.
const POSTPONEMENTS_MAX: u8 = 100;

/// How often a connection that is not being read is checked for a socket error.
const PROBE: Duration = Duration::from_secs(1);

impl Connection {
    /// Handles the deadlines that have passed, and returns whether there were any.
    pub(super) fn expire(
        &mut self,
        cx: &mut Context<'_>,
        has_read: bool,
        now: Now,
    ) -> Result<bool, End> {
        let handshake = self.login_deadline();
        let next = || now.monotonic.after(PROBE);
        self.probe = (self.machine.paused()).then(|| self.probe.unwrap_or_else(next));
        let others = handshake.into_iter().chain(self.probe);
        let others = others.chain(self.drain.deadline());
        let others = others.chain(self.coalescing.deadline());
        let others = others.chain(self.ack_batching.deadline());
        let others = others.chain(self.registration.pacer.deadline());
        self.registration.pacer.needs_alarm = false;
        let deadline = self.machine.deadline().into_iter().chain(others).min();
        if self
            .alarm
            .poll(cx, self.registration.context.clock, deadline)
            .is_pending()
        {
            return Ok(false);
        }
        let now = Now {
            monotonic: self.registration.context.clock.monotonic(),
            ..now
        };
        self.discount_pause(now)?;
        if self.registration.pacer.is_holding() {
            self.expire_held(now)?;
        }
        self.drain.check(now)?;
        self.wire
            .set_low_water(self.coalescing.expire(now.monotonic));
        self.wire
            .set_low_water(self.ack_batching.expire(now.monotonic));
        self.check_login_deadline(now)?;
        if self.probe.is_some_and(|probe| probe <= now.monotonic) {
            self.probe = None;
            self.check_socket(now)?;
        }
        let due = |deadline: Instant| deadline <= now.monotonic;
        if self.machine.deadline().is_some_and(due) && !self.must_read_first(cx, has_read) {
            self.drive(|machine, out| machine.expire(now, out))?;
            // A client that has waited for a connection router may have input left.
            self.feed(now)?;
        }
        Ok(true)
    }

    /// Begins the peer's time limits anew if the timer is late. A paused machine drops packets, so the socket may be empty.
    fn discount_pause(&mut self, now: Now) -> Result<(), End> {
        if self.alarm.lateness(now.monotonic) < PAUSE_MIN {
            return Ok(());
        }
        if let Some(handshake) = &mut self.entrance.handshake {
            handshake.until = handshake.until.max(now.monotonic.after(handshake.timeout));
        }
        self.drive(|machine, out| machine.keep_alive(now, out))
    }

    /// Whether the machine's deadline must wait until its socket has been read. After a pause, timers fire before sockets are polled.
    fn must_read_first(&mut self, cx: &Context<'_>, has_read: bool) -> bool {
        let must = !has_read && self.postponements < POSTPONEMENTS_MAX && self.has_unread_input(cx);
        self.postponements = if must { self.postponements + 1 } else { 0 };
        must
    }
}
