// SPDX-License-Identifier: Apache-2.0
//! What the host measures on the transport of a connection.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// The connection's task is the only writer. Only management reads it, so the engine's behaviour does not depend on it.
#[derive(Debug, Default)]
pub struct Traffic {
    /// The version and the cipher suite.
    pub tls: Option<(&'static str, &'static str)>,
    received: AtomicU64,
    sent: AtomicU64,
    /// In ms since 1970; 0 before the first.
    last_command: AtomicU64,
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
