// SPDX-License-Identifier: Apache-2.0
//! The events of a replicated broker about disks that hang.

use std::sync::Arc;
use std::time::Duration;

/// An event about a stalled disk.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StallEvent {
    /// The broker at this address has waited for its disk for its whole timeout.
    PeerStalled { peer: Arc<str>, timeout: Duration },
    /// Its disk has answered.
    PeerRecovered { peer: Arc<str> },
    /// This broker leaves the pair, until its disk has worked for the time of `probation`.
    Withdraws {
        was_active: bool,
        probation: Duration,
    },
}
