// SPDX-License-Identifier: Apache-2.0
//! The kinds of findings, in the order in which an explanation names them. `docs/guides/why.md` describes each.

/// What a cause means for the list of all that needs attention, which has this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Class {
    /// It is listed once, and not for each queue.
    Broker,
    /// Producers cannot send.
    Blocked,
    /// Messages wait although they should move.
    Stuck,
    /// Messages have gone missing.
    Loss,
    /// Messages wait for a consumer.
    Waiting,
    /// It was configured that way, and is not listed.
    Routine,
}

macro_rules! causes {
    ($($variant:ident = $name:literal, $class:ident;)+) => {
        /// The kind of a finding. A cause precedes those that it can bring about.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
        pub enum Cause {
            /// One that only a newer node knows.
            #[default]
            Unknown,
            $($variant,)+
        }

        impl Cause {
            /// All known causes.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            /// The name in reports and metrics. A released name keeps its meaning.
            pub const fn name(self) -> &'static str {
                match self {
                    Self::Unknown => "unknown",
                    $(Self::$variant => $name,)+
                }
            }

            pub const fn class(self) -> Class {
                match self {
                    Self::Unknown => Class::Stuck,
                    $(Self::$variant => Class::$class,)+
                }
            }
        }
    };
}

causes! {
    Standby = "standby", Broker;
    Suspended = "suspended", Broker;
    NoLease = "no-lease", Broker;
    TurnStuck = "turn-stuck", Broker;
    DiskStalled = "disk-stalled", Broker;
    JournalStuck = "journal-stuck", Broker;
    ReplicaStuck = "replica-stuck", Broker;
    MinInSync = "min-in-sync", Broker;
    DiskFull = "disk-full", Broker;
    FilesUnavailable = "files-unavailable", Broker;
    AcceptorDown = "acceptor-down", Broker;
    PeerMissing = "peer-missing", Broker;
    ReplicaMissing = "replica-missing", Broker;
    ReplicaSynchronizing = "replica-synchronizing", Broker;
    ArbiterUnreachable = "arbiter-unreachable", Broker;
    ArbiterCannotStore = "arbiter-cannot-store", Broker;
    MirrorSourceLost = "mirror-source-lost", Broker;
    MirrorCatchingUp = "mirror-catching-up", Broker;
    CertificateExpired = "certificate-expired", Broker;
    CertificateNotYetValid = "certificate-not-yet-valid", Broker;
    Paused = "paused", Stuck;
    MirrorPaused = "mirror-paused", Waiting;
    MirrorSync = "mirror-sync", Blocked;
    AddressBlocked = "address-blocked", Blocked;
    AddressFull = "address-full", Blocked;
    Disabled = "disabled", Blocked;
    RateLimited = "rate-limited", Blocked;
    ConnectionLimit = "connection-limit", Blocked;
    SessionLimit = "session-limit", Blocked;
    LoginUnavailable = "login-unavailable", Blocked;
    LoginEnded = "login-ended", Blocked;
    LoginRefused = "login-refused", Blocked;
    ClientIdConflict = "client-id-conflict", Blocked;
    NotOwner = "not-owner", Blocked;
    LoginsThrottled = "logins-throttled", Blocked;
    ConnectionsRefused = "connections-refused", Blocked;
    MaxConsumers = "max-consumers", Routine;
    PermissionDenied = "permission-denied", Broker;
    ClusterCredentials = "cluster-credentials", Broker;
    ClusterPassword = "cluster-password", Broker;
    SiteDisconnected = "site-disconnected", Broker;
    ReloadFailed = "reload-failed", Broker;
    EditHidden = "edit-hidden", Broker;
    UsersDiffer = "users-differ", Broker;
    LogWarning = "log-warning", Broker;
    SiteStopped = "site-stopped", Routine;
    BridgeStopped = "bridge-stopped", Stuck;
    BridgePaused = "bridge-paused", Stuck;
    BridgeDisconnected = "bridge-disconnected", Stuck;
    BridgeRefused = "bridge-refused", Stuck;
    BridgeBlocked = "bridge-blocked", Stuck;
    NodeUnknown = "node-unknown", Stuck;
    LinkDown = "link-down", Stuck;
    LinkFailed = "link-failed", Stuck;
    LinkRefused = "link-refused", Stuck;
    MirrorStalled = "mirror-stalled", Stuck;
    MirrorDiffers = "mirror-differs", Loss;
    MirrorLeftToOtherSite = "mirror-left-to-other-site", Stuck;
    MirrorStandby = "mirror-standby", Routine;
    FederationOrphan = "federation-orphan", Stuck;
    LoadBalancing = "load-balancing", Stuck;
    RedistributionOff = "redistribution-off", Stuck;
    RedistributionDelay = "redistribution-delay", Stuck;
    SimilarName = "similar-name", Stuck;
    WrongRoutingType = "wrong-routing-type", Loss;
    SlowConsumer = "slow-consumer", Waiting;
    RequestRefused = "request-refused", Waiting;
    TlsFailed = "tls-failed", Waiting;
    WrongProtocol = "wrong-protocol", Waiting;
    HandshakeTimeout = "handshake-timeout", Waiting;
    ProtocolError = "protocol-error", Waiting;
    ClientTimeout = "client-timeout", Waiting;
    ClientError = "client-error", Waiting;
    ConnectionLeak = "connection-leak", Waiting;
    SessionLeak = "session-leak", Waiting;
    ConsumerLeak = "consumer-leak", Waiting;
    CertificateExpiring = "certificate-expiring", Waiting;
    DestinationRefused = "destination-refused", Routine;
    ClosedByBroker = "closed-by-broker", Routine;
    ConnectionLost = "connection-lost", Routine;
    SessionOffline = "session-offline", Waiting;
    DeadLettered = "dead-lettered", Loss;
    RedeliveryLoop = "redelivery-loop", Loss;
    ConsumersBeforeDispatch = "consumers-before-dispatch", Stuck;
    GroupRebalance = "group-rebalance", Stuck;
    ConsumerStopped = "consumer-stopped", Stuck;
    ExclusivePinned = "exclusive-pinned", Stuck;
    GroupPinned = "group-pinned", Stuck;
    MissingRole = "missing-role", Stuck;
    SelectorMismatch = "selector-mismatch", Stuck;
    NoCredit = "no-credit", Stuck;
    Unacknowledged = "unacknowledged", Stuck;
    PreparedTransaction = "prepared-transaction", Stuck;
    OpenTransaction = "open-transaction", Stuck;
    PurgeOnNoConsumers = "purge-on-no-consumers", Routine;
    Diverted = "diverted", Routine;
    FilterMismatch = "filter-mismatch", Routine;
    StreamLag = "stream-lag", Loss;
    AutoDeleted = "auto-deleted", Loss;
    ProducerClock = "producer-clock", Loss;
    Expired = "expired", Loss;
    Dropped = "dropped", Loss;
    Refused = "refused", Loss;
    Duplicate = "duplicate", Loss;
    DeadLetters = "dead-letters", Waiting;
    NoConsumer = "no-consumer", Waiting;
    RepliesLost = "replies-lost", Loss;
    Unrouted = "unrouted", Loss;
    Replaced = "replaced", Routine;
    RedeliveryDelay = "redelivery-delay", Routine;
    Scheduled = "scheduled", Routine;
    Missing = "missing", Routine;
    Disconnected = "disconnected", Routine;
}

impl Cause {
    pub fn named(name: &str) -> Self {
        let found = Self::ALL.iter().find(|it| it.name() == name);
        found.copied().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_guide_describes_every_cause() {
        let guide = include_str!("../../../docs/guides/why.md");
        for name in Cause::ALL.iter().map(|it| it.name()) {
            assert!(guide.contains(&format!("\n| `{name}` |")), "{name}");
        }
    }
}
