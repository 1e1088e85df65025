// SPDX-License-Identifier: Apache-2.0
//! Back-pressure on producers that keep sending while the broker blocks them.

use crate::codec::Packet;

/// The bytes accepted beyond the credit, because clients count a message as slightly smaller than its frame.
const SLACK: i64 = 1024 * 1024;
/// The most credit that is tracked, because producers that close leave theirs unused.
const CREDIT_MAX: i64 = 64 * 1024 * 1024;

/// Whether the broker blocks producers, and how much they have sent without credit since.
///
/// A client that uses credit stops by itself and is still read, because its acknowledgements free memory. One that does not is
/// no longer read after [`SLACK`] bytes.
#[derive(Debug, Default)]
pub(crate) struct Blocked {
    is_blocked: bool,
    /// Bytes that producers may still send.
    credit: i64,
    /// Bytes that came without credit while the broker blocked.
    overdrawn: i64,
}

impl Blocked {
    pub fn begin(&mut self) {
        self.is_blocked = true;
    }

    pub fn end(&mut self) {
        self.is_blocked = false;
        self.overdrawn = 0;
    }

    /// Producers were given credit.
    pub fn granted(&mut self, credits: i32) {
        self.credit = (self.credit + i64::from(credits.max(0))).min(CREDIT_MAX);
    }

    /// Charges a received packet of `size` bytes, if it carries a message.
    pub fn received(&mut self, packet: &Packet, size: usize) {
        if !matches!(packet, Packet::Send(_) | Packet::SendContinuation(_)) {
            return;
        }
        self.credit -= size as i64;
        if self.credit < 0 {
            if self.is_blocked {
                self.overdrawn -= self.credit;
            }
            self.credit = 0;
        }
    }

    /// Whether reading from the socket must pause.
    pub fn must_wait(&self) -> bool {
        self.is_blocked && self.overdrawn > SLACK
    }
}
