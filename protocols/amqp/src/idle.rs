// SPDX-License-Identifier: Apache-2.0
//! How long each end may be silent [AMQP 2.4.5].

use std::time::Duration;

use hind_model::time::{Instant, Now};

/// When the client must have been heard, and when it must hear.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Idle {
    heard: Instant,
    spoken: Instant,
    /// How long the client may be silent; it was told half of it.
    silence_max: Option<Duration>,
    /// How long the broker is: half of what it may be.
    interval: Option<Duration>,
}

impl Idle {
    /// With what each end has said.
    pub fn new(silence_max: Option<Duration>, client: Option<Duration>, now: Now) -> Self {
        Self {
            heard: now.monotonic,
            spoken: now.monotonic,
            silence_max,
            interval: client.map(|client| client / 2),
        }
    }

    /// The client has said something.
    pub fn heard(&mut self, now: Now) {
        self.heard = now.monotonic;
    }

    /// The broker has.
    pub fn spoken(&mut self, now: Now) {
        self.spoken = now.monotonic;
    }

    /// When one of the two must have said something. `is_read`: the client's silence counts.
    pub fn deadline(&self, is_read: bool) -> Option<Instant> {
        let heard = self.silence_max.filter(|_| is_read);
        let heard = heard.map(|silence| self.heard.after(silence));
        let spoken = self.interval.map(|interval| self.spoken.after(interval));
        heard.into_iter().chain(spoken).min()
    }

    /// Whether the broker has to say something now.
    pub fn must_speak(&self, now: Now) -> bool {
        let due = self.interval.map(|interval| self.spoken.after(interval));
        due.is_some_and(|due| due <= now.monotonic)
    }

    /// How long the client could have been silent, if that is over.
    pub fn overdue(&self, now: Now) -> Option<Duration> {
        let silence = self.silence_max?;
        (self.heard.after(silence) <= now.monotonic).then_some(silence)
    }
}
