// SPDX-License-Identifier: Apache-2.0
//! The heartbeat, which keeps a connection alive while a command waits for its terminal, a pause or a slow disk.

use super::machine::{Machine, NOW};
use super::wire::Outgoing;
use hind_model::protocol::Segments;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel as signal};
use std::time::Duration;

/// The shortest interval, whatever the URL's `connectionTTL` is.
const PAUSE_MIN: Duration = Duration::from_millis(100);

/// Sends a PING every half TTL until it is dropped.
#[derive(Debug)]
pub struct Heartbeat {
    _alive: Sender<()>,
}

impl Heartbeat {
    /// `ttl` is the connection TTL announced to the broker.
    pub fn start(machine: Machine, outgoing: Outgoing, ttl: Duration) -> Self {
        let (alive, ended) = signal();
        let pause = (ttl / 2).max(PAUSE_MIN);
        std::thread::spawn(move || {
            while ended.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
                let mut ping = Segments::default();
                machine.lock().ping(NOW, &mut ping);
                // The reading thread notices and reports a broken connection.
                if outgoing.write(&mut ping).is_err() {
                    return;
                }
            }
        });
        Self { _alive: alive }
    }
}
