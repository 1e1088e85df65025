// SPDX-License-Identifier: Apache-2.0
//! Recognises the transactions that a `failover:` client replays on a new connection.
//!
//! The client replays the beginning and the sends of each open transaction, but not its acknowledgements. It rolls such a
//! transaction back by itself only if the failover interrupts it before its commit, or before the end of its XA branch. If the
//! broker committed the rest, a message would be answered and then delivered again.
//!
//! Nothing on the wire marks a replayed command. The replay is therefore taken to last from the login to the first command that
//! cannot be part of it, and at most [`WINDOW`]. A mistake rolls back a sound transaction, which a client must expect during a
//! failover anyway.

use std::time::Duration;

use hind_model::time::{Instant, Now};

use crate::codec::{Command, TransactionOperation};

/// How long after the login a command may have been on its way since before the failover.
const WINDOW: Duration = Duration::from_secs(5);

/// Whether a connection is still being restored.
#[derive(Debug)]
pub(crate) struct Replay {
    /// The client has had a former connection.
    pub is_reconnect: bool,
    is_running: bool,
    until: Instant,
}

impl Replay {
    pub fn new(is_reconnect: bool, now: Now) -> Self {
        Self {
            is_reconnect,
            is_running: is_reconnect,
            until: now.monotonic.after(WINDOW),
        }
    }

    /// Ends the replay at a command that the client sends only after it has replayed all transactions.
    pub fn observe(&mut self, command: &Command) {
        if self.is_running {
            self.is_running = match command {
                Command::MessageAck(_) | Command::MessagePull(_) | Command::ConsumerControl(_) => {
                    false
                }
                Command::Message(message) => message.transaction_id.is_some(),
                Command::TransactionInfo(info) => {
                    info.operation != TransactionOperation::CommitOnePhase
                }
                _ => true,
            };
        }
    }

    pub fn end(&mut self) {
        self.is_running = false;
    }

    /// Whether a transaction that begins now may be a replayed one.
    pub fn is_running(&self, now: Now) -> bool {
        self.is_running && self.is_recent(now)
    }

    /// Whether a command may have been issued before the client noticed the failover.
    pub fn is_recent(&self, now: Now) -> bool {
        self.is_reconnect && now.monotonic < self.until
    }
}
