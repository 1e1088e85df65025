// SPDX-License-Identifier: Apache-2.0
//! Events for the broker's log. The engine does no I/O, so the host turns notices into log lines.

pub mod bridge;
#[doc(hidden)]
pub mod configuration;
#[doc(hidden)]
pub mod history;
pub mod scale_down;
#[doc(hidden)]
pub mod site;

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::{ConnectionId, ConsumerId, LargeId, MessageId, PageId, TransactionId, Xid};
use hind_model::time::Instant;

use crate::audit::AuditLogger;

/// An event that the host logs.
#[derive(Clone, PartialEq, Debug)]
pub enum Notice {
    /// A line for the audit log.
    Audit(AuditLogger, String),
    /// A line of the logging plugin, with its id.
    Plugin(String),
    /// The configuration has changed and is being reloaded (AMQ221056).
    Reconfiguring,
    /// The reload is complete (AMQ221087).
    Reconfigured,
    /// An address of the configuration exists (AMQ221080).
    AddressDeployed {
        /// Its name.
        address: Arc<str>,
        /// Its routing types.
        routing: Vec<RoutingType>,
    },
    /// A queue of the configuration exists (AMQ221003).
    QueueDeployed {
        /// Its routing type.
        routing: RoutingType,
        /// Its name.
        queue: Arc<str>,
        /// Its address.
        address: Arc<str>,
    },
    /// An address has left the configuration and is deleted (AMQ224076).
    AddressUndeployed {
        /// Its name.
        address: Arc<str>,
    },
    /// A queue has left the configuration and is deleted (AMQ224077).
    QueueUndeployed {
        /// Its name.
        queue: Arc<str>,
    },
    /// A message was acknowledged to its sender and reached no queue; logged once per address.
    Unrouted {
        /// The address.
        address: Arc<str>,
    },
    /// A queue of another node gets no messages from this one; logged once for each connection to that node.
    RemoteQueueIgnored {
        /// The node that has announced the queue.
        node_id: Arc<str>,
        /// The queue's name.
        queue: Arc<str>,
        /// The reason.
        why: String,
    },
    /// A merge has ended, but the kept publications wait for a further broker of the set.
    #[doc(hidden)]
    KeptPublicationsWait {
        /// Their number.
        messages: u64,
    },
    /// The publications that are kept while the pair may be split have reached their limit.
    #[doc(hidden)]
    KeptPublicationsFull {
        /// Their number.
        messages: u64,
    },
    /// A message used up its delivery attempts and is dropped; logged once per address.
    DroppedAfterAttempts {
        /// The queue it was on.
        queue: Arc<str>,
        /// The message.
        message: MessageId,
        /// Its delivery attempts.
        attempts: u32,
        /// The dead-letter address, which has no queue for it (AMQ222148); `None`: none is configured (AMQ222150).
        dead_letter_address: Option<Arc<str>>,
    },
    /// A message expired and is dropped; logged once per address.
    DroppedExpired {
        /// The queue it was on.
        queue: Arc<str>,
        /// The expiry address, which has no queue for it (AMQ222146); `None`: none is configured (AMQ222147).
        expiry_address: Option<Arc<str>>,
    },
    /// A management operation left selected messages on their queue, because no other queue took them.
    MessagesNotMoved {
        /// The queue that they stay on.
        queue: Arc<str>,
        /// Their number.
        count: u64,
        /// Why no queue took them.
        reason: &'static str,
    },
    /// A consumer acknowledges more slowly than its threshold (AMQ221048). Rates are messages per 1,000 seconds.
    SlowConsumer {
        /// Its queue.
        queue: Arc<str>,
        /// Its connection.
        client: ConnectionId,
        /// Its id on that connection.
        consumer: ConsumerId,
        /// `slow-consumer-threshold`.
        expected: u64,
        /// Its rate since the last check.
        actual: u64,
    },
    /// A consumer has held a message beyond `acknowledgement-timeout`, and its connection is closed.
    #[doc(hidden)]
    AcknowledgementOverdue {
        queue: Arc<str>,
        client: String,
        timeout: std::time::Duration,
    },
    /// A transaction was open for too long and is rolled back (AMQ222103).
    TransactionTimedOut {
        /// The connection.
        client: ConnectionId,
        /// The transaction's id on that connection.
        transaction: TransactionId,
    },
    /// An XA branch was open for too long and is rolled back.
    BranchTimedOut {
        /// The branch.
        xid: Xid,
    },
    /// A message used up its attempts and went to the dead-letter address (AMQ222149).
    DeadLettered {
        /// The queue it was on.
        queue: Arc<str>,
        /// The dead-letter address.
        address: Arc<str>,
        /// The message.
        message: MessageId,
        /// Its delivery attempts.
        attempts: u32,
    },
    /// The body of a large message cannot be read: the message was taken off the queue.
    BodyLost {
        /// The queue it was on.
        queue: Arc<str>,
        /// The message.
        message: MessageId,
        /// The number of the file.
        body: LargeId,
        /// What is wrong with it.
        why: String,
    },
    /// The file of an unreadable body has been kept for the operator.
    BodySetAside {
        /// The name it is kept under.
        file: String,
    },
    /// A compressed message is delivered as it is stored to a consumer that does not use Core.
    NotInflated {
        /// The queue it is on.
        queue: Arc<str>,
        /// The message.
        message: MessageId,
        /// The reason.
        why: hind_model::protocol::InflationFailure,
    },
    /// The disk has reached a limit: addresses follow their `disk-full-policy` (AMQ222210, AMQ224128).
    DiskFull(DiskLimit),
    /// The disk is below that limit again (AMQ222211, AMQ224129).
    DiskFree(DiskLimit),
    /// The global memory limit is reached: each address follows its `address-full-policy`.
    GlobalFull(Fill),
    /// Memory is below the global limit again.
    GlobalNotFull(Fill),
    /// The address has started paging (AMQ222038).
    PagingStarted {
        /// The address.
        address: Arc<str>,
        /// How full it is.
        fill: Fill,
    },
    /// The address has stopped paging: all its paged messages are acknowledged (AMQ224108).
    PagingStopped {
        /// The address.
        address: Arc<str>,
        /// How full it is.
        fill: Fill,
    },
    /// The address is full and blocks its producers (AMQ222183).
    AddressBlocked {
        /// The address.
        address: Arc<str>,
        /// How full it is.
        fill: Fill,
    },
    /// The disk is full and the address blocks its producers (AMQ222212).
    AddressBlockedByDisk {
        /// The address.
        address: Arc<str>,
    },
    /// The address no longer blocks its producers (AMQ221046).
    AddressUnblocked {
        /// The address.
        address: Arc<str>,
        /// How full it is.
        fill: Fill,
    },
    /// The address is full and drops messages (AMQ222039); logged once per address.
    AddressDropping {
        /// The address.
        address: Arc<str>,
        /// How full it is; `None`: it is the disk that is full.
        fill: Option<Fill>,
    },
    /// The address has reached its page limit: `page-full-policy` applies (AMQ224120, AMQ224123).
    PageLimitReached {
        /// The address.
        address: Arc<str>,
        /// Which limit.
        limit: PageLimit,
    },
    /// The address is below its page limit again (AMQ224122).
    PageLimitReleased {
        /// The address.
        address: Arc<str>,
    },
    /// A read of a page has failed and will be tried again.
    PageReadFailed {
        /// The address.
        address: Arc<str>,
        /// Which page.
        page: PageId,
        /// The I/O error.
        why: String,
    },
    /// Part of a page cannot be read (AMQ222033).
    PageDamaged {
        /// The address.
        address: Arc<str>,
        /// Which page.
        page: PageId,
        /// What is wrong with it.
        what: String,
        /// The number of lost messages.
        lost: u64,
    },
    /// A damaged page is kept for the operator (AMQ222030).
    PageSetAside {
        /// The name it is kept under.
        file: String,
    },
    /// A queue stops depaging until its consumers acknowledge messages (AMQ224127).
    PageReadsHeld {
        /// The address.
        address: Arc<str>,
        /// The queue.
        queue: Arc<str>,
        /// Messages delivered and not settled.
        messages: u64,
        /// Their bytes.
        bytes: u64,
        /// `max-read-page-messages`.
        messages_max: Option<u64>,
        /// `max-read-page-bytes`.
        bytes_max: Option<u64>,
    },
    /// A filter of the configuration or the journal cannot be parsed; the queue takes nothing.
    BadFilter {
        /// The queue.
        queue: Arc<str>,
        /// What is wrong.
        why: String,
    },
    /// An event of the bridge with this name.
    Bridge(Arc<str>, bridge::BridgeEvent),
    /// An event of a connection to another site.
    #[doc(hidden)]
    Site(Box<site::SiteEvent>),
    /// An event of a scale-down.
    ScaleDown(scale_down::ScaleDownEvent),
    /// Progress of the journal's recovery.
    Recovering {
        /// Segments read so far.
        read: u64,
        /// The number of segments.
        total: u64,
    },
    /// The journal has been recovered.
    Recovered {
        /// Messages on durable queues.
        messages: u64,
        /// Records read.
        records: u64,
        /// Bytes of a torn tail that were cut.
        torn: u64,
    },
    /// Recovery has ignored records that a former holder of the store wrote too late.
    LateTail {
        /// Which records.
        tail: crate::journal::LateTail,
        /// The directory with a copy of them, or why there is none.
        copy: Result<String, String>,
    },
    /// The journal is damaged, or was written by something else: the broker does not start.
    Damaged(String),
    /// The disk failed: the broker stops.
    StorageFailed(String),
    /// The broker is active (AMQ221007).
    Active,
    /// The node's identity, once known (part of AMQ221001).
    Identified {
        /// As Artemis writes a UUID.
        node_id: String,
    },
    /// An event of a history.
    #[doc(hidden)]
    History(Box<history::HistoryEvent>),
    /// An unused queue is deleted (AMQ224112).
    #[doc(hidden)]
    QueueAutoDeleted {
        queue: Arc<str>,
        id: u64,
        address: Arc<str>,
        messages: u64,
    },
    /// An unused address is deleted (AMQ224113).
    #[doc(hidden)]
    AddressAutoDeleted(Arc<str>),
    /// A message asks for a schedule of ActiveMQ Classic that has no effect.
    #[doc(hidden)]
    ScheduleIgnored {
        address: Arc<str>,
        property: &'static str,
    },
    /// A stored queue had the name of an older one, and has got another.
    #[doc(hidden)]
    DuplicateQueueRenamed {
        queue: Arc<str>,
        address: Arc<str>,
        renamed: Arc<str>,
        messages: u64,
    },
    /// A browser or a management operation has skipped paged messages that it could not read.
    #[doc(hidden)]
    UnreadableSkipped { queue: Arc<str>, count: u64 },
    /// What is in force has moved away from the configuration files, or back.
    #[doc(hidden)]
    Configuration(Box<configuration::ConfigurationEvent>),
}

impl Notice {
    /// Whether clients can cause it with each message or connection. It reports no change of state, so a host that lags may drop it.
    #[doc(hidden)]
    pub fn is_frequent(&self) -> bool {
        matches!(
            self,
            Self::Audit(..)
                | Self::Plugin(_)
                | Self::Unrouted { .. }
                | Self::DroppedAfterAttempts { .. }
                | Self::DroppedExpired { .. }
                | Self::SlowConsumer { .. }
                | Self::AcknowledgementOverdue { .. }
                | Self::TransactionTimedOut { .. }
                | Self::BranchTimedOut { .. }
                | Self::DeadLettered { .. }
                | Self::NotInflated { .. }
                | Self::QueueAutoDeleted { .. }
                | Self::AddressAutoDeleted(_)
                | Self::ScheduleIgnored { .. }
        )
    }
}

/// A condition that may start and end many times a second. Both are logged, at a limited rate.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RateLimitedCondition {
    is_active: bool,
    is_logged: bool,
    next: Option<Instant>,
}

impl RateLimitedCondition {
    /// Whether it has begun and not ended.
    pub fn is_active(&self) -> bool {
        self.is_active
    }

    /// The condition holds. Returns whether to log it: only if it has just started and was last logged at least `pause` ago.
    pub fn begins(&mut self, now: Instant, pause: Duration) -> bool {
        if std::mem::replace(&mut self.is_active, true) {
            return false;
        }
        self.is_logged = self.next.is_none_or(|next| next <= now);
        if self.is_logged {
            self.next = Some(now.after(pause));
        }
        self.is_logged
    }

    /// The condition has ended. Returns whether to log that: only if its start was logged.
    pub fn ends(&mut self) -> bool {
        self.is_active = false;
        std::mem::take(&mut self.is_logged)
    }
}

/// Which limit of the disk is reached.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DiskLimit {
    /// `max-disk-usage`.
    MaxDiskUsage,
    /// `min-disk-free`.
    MinDiskFree,
    /// The space that the broker keeps for acknowledgements, compaction and restarts.
    Reserve,
}

/// Which limit of an address's pages is reached.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PageLimit {
    /// `page-limit-bytes`.
    Bytes {
        /// The address's pages.
        pages: u64,
        /// Pages that fit into the limit.
        pages_max: u64,
        /// The limit.
        limit: u64,
        /// `page-size-bytes`.
        page_size: u64,
    },
    /// `page-limit-messages`.
    Messages {
        /// The queue that has reached the limit.
        queue: Arc<str>,
        /// How many it has in pages.
        messages: u64,
        /// The limit.
        limit: u64,
    },
}

/// The memory use and limits of an address, and of all addresses together.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Fill {
    /// Bytes of the messages in memory.
    pub bytes: u64,
    /// How many messages.
    pub messages: u64,
    /// `max-size-bytes`.
    pub bytes_max: Option<u64>,
    /// `max-size-messages`.
    pub messages_max: Option<u64>,
    /// Bytes of the messages of all addresses.
    pub global_bytes: u64,
    /// How many messages on all addresses.
    pub global_messages: u64,
    /// `global-max-size`.
    pub global_bytes_max: Option<u64>,
    /// `global-max-messages`.
    pub global_messages_max: Option<u64>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flapping_condition_is_logged_at_a_limited_rate_and_its_end_only_after_its_start() {
        let (mut condition, pause) = (RateLimitedCondition::default(), Duration::from_nanos(10));
        let at = Instant::from_nanos;
        assert!(!condition.ends(), "it never came");
        assert!(condition.begins(at(1), pause));
        assert!(!condition.begins(at(2), pause), "it lasts");
        assert!(!condition.begins(at(20), pause), "it still lasts");
        assert!(condition.ends());
        assert!(!condition.ends());
        assert!(condition.begins(at(21), pause));
        assert!(condition.ends());
        assert!(
            !condition.begins(at(30), pause),
            "it was logged a moment ago"
        );
        assert!(!condition.ends());
        assert!(condition.begins(at(31), pause));
    }
}
