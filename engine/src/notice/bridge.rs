// SPDX-License-Identifier: Apache-2.0
//! The events of a bridge that the host logs.

use std::sync::Arc;

use hind_model::outgoing::Caveat;

/// What has happened to a Core bridge or a cluster bridge.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum BridgeEvent {
    /// It forwards (AMQ221027).
    Connected {
        /// The other broker.
        address: Arc<str>,
    },
    /// It cannot connect, and retries (AMQ224091); logged once for each address and reason.
    Unreachable {
        /// The other broker.
        address: Arc<str>,
        /// Why.
        reason: String,
        /// It is a cluster bridge, and no message waits for it.
        is_harmless: bool,
    },
    /// Its connection has ended (AMQ222095, AMQ224134).
    Lost {
        /// The other broker.
        address: Arc<str>,
        /// Why.
        reason: String,
        /// The other broker had announced its stop.
        is_orderly: bool,
    },
    /// It has used up its attempts (AMQ222101).
    GivenUp {
        /// The attempts that have failed.
        attempts: u32,
    },
    /// It has connected to another node than the one that may have received its last messages.
    OtherNode {
        /// The messages that the former node had not confirmed.
        unconfirmed: u64,
    },
    /// Its target weakens a guarantee.
    Caveat(Caveat),
    /// Its queue does not exist (AMQ222125).
    QueueMissing {
        /// The queue.
        queue: Arc<str>,
    },
    /// It was created through management, and cannot be deployed any more (AMQ222118).
    Invalid(String),
    /// It closes its connection without the last confirmations (AMQ221042).
    FinishTimedOut {
        /// The messages that were not confirmed.
        unconfirmed: u64,
    },
    /// It was stopped or removed (AMQ221029).
    Stopped,
    /// It was paused (AMQ221030).
    Paused,
}
