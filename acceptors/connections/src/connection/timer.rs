// SPDX-License-Identifier: Apache-2.0
//! Keeps a pause of the broker, as by SIGSTOP or the migration of its machine, from counting as the silence of a peer.

use std::task::Context;
use std::time::Duration;

use hind_model::time::Now;

use super::{Connection, End};

/// A timer that fires this late shows that the broker has not run.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// How often in a row a timer waits a millisecond for input that the runtime has not noticed.
const POSTPONEMENTS_MAX: u8 = 100;

impl Connection {
    /// Begins the peer's time limits anew if the timer is late. A paused machine drops packets, so the socket may be empty.
    pub(super) fn discount_pause(&mut self, now: Now) -> Result<(), End> {
        if self.alarm.lateness(now.monotonic) < PAUSE_MIN {
            return Ok(());
        }
        if let Some(handshake) = &mut self.entrance.handshake {
            handshake.until = handshake.until.max(now.monotonic.after(handshake.timeout));
        }
        self.drive(|machine, out| machine.keep_alive(now, out))
    }

    /// Whether the machine's deadline must wait until its socket has been read. After a pause, timers fire before sockets are polled.
    pub(super) fn must_read_first(&mut self, cx: &Context<'_>, has_read: bool) -> bool {
        let must = !has_read && self.postponements < POSTPONEMENTS_MAX && self.has_unread_input(cx);
        self.postponements = if must { self.postponements + 1 } else { 0 };
        must
    }
}
