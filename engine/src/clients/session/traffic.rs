// SPDX-License-Identifier: Apache-2.0
//! What the host measures on the transport of a connection.

use std::sync::OnceLock;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// The connection's task is the only writer. The engine only reports it, and decides nothing by it.
#[derive(Debug, Default)]
pub struct Traffic {
    /// The version and the cipher suite.
    pub tls: Option<(&'static str, &'static str)>,
    received: AtomicU64,
    sent: AtomicU64,
    /// In ms since 1970; 0 before the first.
    last_command: AtomicU64,
    end: OnceLock<&'static str>,
}

impl Traffic {
    pub fn new(tls: Option<(&'static str, &'static str)>) -> Self {
        Self {
            tls,
            ..Self::default()
        }
    }

    #[inline]
    pub fn count_received(&self, bytes: usize) {
        self.received.store(self.received() + bytes as u64, Relaxed);
    }

    #[inline]
    pub fn count_sent(&self, bytes: usize) {
        self.sent.store(self.sent() + bytes as u64, Relaxed);
    }

    /// A heartbeat is no command.
    #[inline]
    pub fn note_command(&self, wall: u64) {
        self.last_command.store(wall, Relaxed);
    }

    /// The bytes of the protocol, without those of TLS and WebSocket.
    pub fn received(&self) -> u64 {
        self.received.load(Relaxed)
    }

    /// As [`Self::received`].
    pub fn sent(&self) -> u64 {
        self.sent.load(Relaxed)
    }

    /// Records why the connection ends, in a word of the events under `$SYS`. The first reason stays.
    pub fn note_end(&self, reason: &'static str) {
        self.end.get_or_init(|| reason);
    }

    pub(crate) fn end(&self) -> Option<&'static str> {
        self.end.get().copied()
    }

    pub(crate) fn last_command(&self) -> u64 {
        self.last_command.load(Relaxed)
    }
}

/// Each is the counter of one connection.
impl PartialEq for Traffic {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}
