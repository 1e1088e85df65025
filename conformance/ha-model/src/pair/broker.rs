// SPDX-License-Identifier: Apache-2.0
//! The state of one broker (§2), with its messages in flight.

use super::Kind;
use super::lease::Lease;
use super::log::{Content, Log};
use super::register::{Reply, Request};
use crate::mark::Mark;

const LOG_RECORDS_MAX: usize = 6;
const SET_ASIDE_RECORDS_MAX: usize = 12;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    #[default]
    Down,
    /// Running, but neither active nor a replica.
    Idle,
    Replica,
    Active,
    /// Active, but draining for a hand-over: it takes no new commands.
    Frozen,
}

/// The result of the network check that follows the loss of the peer (N2).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Check {
    #[default]
    None,
    Passed,
    /// Only a mutant keeps this result: the protocol steps down (N4).
    Failed,
}

/// A control message between the brokers of a lone pair (§3). The numbers are those of the encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Message {
    CountedIn = 1,
    Ask = 2,
    HandOver = 4,
    Leave = 5,
}

/// One broker. The fields from `epoch` to `set_aside` are durable; all but the log change atomically.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Broker {
    pub role: Role,

    pub epoch: u8,
    pub mark: Mark,
    pub log: Log<LOG_RECORDS_MAX>,
    /// The number of records of `log` that an fsync has covered.
    pub synced: u8,
    /// Divergent tails that wait for their merge (M1).
    pub set_aside: Log<SET_ASIDE_RECORDS_MAX>,

    /// This end of the replication session is open.
    pub in_session: bool,
    /// `may-be-in`: the peer may be in the in-sync set (A2).
    pub peer_may_be_in: bool,
    /// Acknowledgements wait for the peer (A3).
    pub gated: bool,
    /// The number of records that the replica has reported as durable.
    pub replica_durable: u8,
    pub lease: Lease,
    /// This broker has a proof that the peer's process died (S6).
    pub has_proof: bool,
    /// This incarnation has received `CountedIn` (S4).
    pub counted: bool,
    /// This broker has sent `CountedIn` in the present session.
    pub sent_counted_in: bool,
    pub check: Check,
    /// The host reaches neither the peer nor the addresses of the network check.
    pub isolated: bool,
    /// The port refuses connections although the process runs (§18).
    pub port_closed: bool,

    /// In flight to the arbiter.
    pub request: Option<Request>,
    /// In flight from the arbiter.
    pub reply: Option<Reply>,
    /// A request that this broker has given up and that may still reach the arbiter.
    pub late_request: Option<Request>,
    /// In flight to the peer.
    pub message: Option<Message>,
    /// The epoch that `message` carries; meaningless without one.
    pub message_epoch: u8,
    /// The epoch of a `Consent` in flight to the peer (S1).
    pub consent: Option<u8>,
}

impl Broker {
    pub fn is_active(&self) -> bool {
        matches!(self.role, Role::Active | Role::Frozen)
    }

    /// Idle and without a session: free to join, claim or activate.
    pub fn is_unattached(&self) -> bool {
        self.role == Role::Idle && !self.in_session
    }

    pub fn is_replicating(&self) -> bool {
        self.role == Role::Replica && self.in_session
    }

    pub fn is_synced(&self) -> bool {
        self.synced == self.log.len()
    }

    /// Whether the whole log is durable here and at the replica.
    pub fn is_drained(&self) -> bool {
        self.is_synced() && self.replica_durable == self.log.len()
    }

    pub fn holds_durably(&self, content: Content) -> bool {
        self.log.prefix_contains(self.synced, content) || self.set_aside.contains(content)
    }

    /// Becomes idle and forgets the session, the leases and every right that came with them.
    pub fn step_down(&mut self) {
        self.role = Role::Idle;
        self.in_session = false;
        self.peer_may_be_in = false;
        self.gated = false;
        self.replica_durable = 0;
        self.lease = Lease::default();
        self.has_proof = false;
        self.counted = false;
        self.sent_counted_in = false;
        self.check = Check::None;
    }

    /// Enters a new epoch without the peer in the in-sync set.
    pub fn continue_alone(&mut self) {
        self.epoch += 1;
        self.check = Check::None;
        self.peer_may_be_in = false;
        self.gated = false;
    }

    pub fn send(&mut self, message: Message, epoch: u8) {
        self.message = Some(message);
        self.message_epoch = epoch;
    }

    pub fn drop_message(&mut self) {
        self.message = None;
        self.message_epoch = 0;
    }

    /// The peer has closed the session: only an `Ask`, which needs none, can still reach it.
    pub fn drop_session_message(&mut self) {
        if self.message.is_some_and(|message| message != Message::Ask) {
            self.drop_message();
        }
    }

    pub fn describe(&self, kind: Kind) -> String {
        let mut text = format!("{:?} epoch {}", self.role, self.epoch);
        if kind.uses_marks() {
            text += &format!(" mark {:?}", self.mark);
        }
        let flags = [
            (self.in_session, " session"),
            (self.peer_may_be_in, " may-be-in"),
            (self.has_proof, " proof"),
            (self.check == Check::Passed, " check-passed"),
            (self.check == Check::Failed, " check-failed"),
            (self.isolated, " isolated"),
            (self.port_closed, " port-closed"),
        ];
        text.extend(flags.iter().filter(|(set, _)| *set).map(|(_, name)| *name));
        text += &format!(" log {} synced {}", self.log, self.synced);
        if !self.set_aside.is_empty() {
            text += &format!(" set-aside {}", self.set_aside);
        }
        let (held, granted) = (self.lease.held.ticks, self.lease.granted_ticks);
        format!("{text} lease {held} granted {granted}")
    }
}
