// SPDX-License-Identifier: Apache-2.0
//! The heartbeat, which keeps a connection alive while a command waits for its terminal, a pause or a slow disk.

use super::wire::Outgoing;
use hind_core::codec::packet::connection::Ping;
use hind_core::codec::{Packet, channel};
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
    pub fn start(outgoing: Outgoing, ttl: Duration) -> Self {
        let (alive, ended) = signal();
        let pause = (ttl / 2).max(PAUSE_MIN);
        std::thread::spawn(move || {
            while ended.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
                // The reading thread notices and reports a broken connection.
                if outgoing.write_packet(&ping(ttl), channel::CONTROL).is_err() {
                    return;
                }
            }
        });
        Self { _alive: alive }
    }
}

/// A PING that announces the connection TTL.
pub fn ping(ttl: Duration) -> Packet {
    Packet::Ping(Ping {
        connection_ttl: i64::try_from(ttl.as_millis()).unwrap_or(i64::MAX),
    })
}
