// SPDX-License-Identifier: Apache-2.0
//! The features, operations and faults from which a run is drawn.

use std::fmt;
use std::ops::{BitAnd, BitOr, BitOrAssign};
use std::str::FromStr;

use crate::simulator::random::Random;

/// What a feature applies to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Scope {
    /// The brokers or the clients, for the whole run.
    Deployment,
    /// Some of the addresses.
    Address,
    /// It happens to brokers now and then.
    Event,
    /// The runs that examine protocols in depth.
    Depth,
}

macro_rules! features {
    ($($name:ident: $scope:ident, [$($needed:ident),*], $words:literal;)*) => {
        /// A feature of the broker, an operator's action or a fault.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum Feature {
            $(#[doc = $words] $name),*
        }

        /// Each feature with its scope, the features that it needs, and its description.
        const TABLE: &[(Feature, Scope, &[Feature], &str)] =
            &[$((Feature::$name, Scope::$scope, &[$(Feature::$needed),*], $words)),*];
    };
}

// The number of a feature seeds its choices, so add a new one at the end. Otherwise the listed scenarios become other runs.
features! {
    Pair: Deployment, [], "pairs";
    Spare: Deployment, [Pair], "a second backup";
    Cluster: Deployment, [], "a cluster";
    RemoteCluster: Deployment, [], "a cluster at the other end of the links";
    Mirror: Deployment, [], "a mirror";
    DualMirror: Deployment, [Mirror], "a mirror back to the source";
    SyncMirror: Deployment, [Mirror], "a synchronous mirror";
    ChainedMirror: Deployment, [Mirror], "a mirror of the mirror";
    CoreFederation: Deployment, [], "federation over Core";
    SmallBudget: Deployment, [], "small work budgets";
    Amqp: Deployment, [], "AMQP clients";
    Stomp: Deployment, [], "STOMP clients";
    OpenWire: Deployment, [], "OpenWire clients";
    Transactions: Deployment, [], "transactions";
    Xa: Deployment, [], "XA";
    Witness: Deployment, [Pair], "one or three witnesses";
    NodeChain: Deployment, [Cluster], "cluster nodes in a chain";
    GroupingHandler: Deployment, [Cluster, Groups], "a grouping handler";
    Devices: Deployment, [Cluster], "MQTT devices that resume their exchanges on any node";
    TwoWayFederation: Deployment, [], "federation in both directions";
    PullBridge: Deployment, [AmqpBridge], "an AMQP bridge that its target runs";
    SkewedClocks: Deployment, [], "hosts with wrong clocks";
    ClientClocks: Deployment, [], "producers with wrong clocks";
    Notifications: Deployment, [], "a queue for notifications, which expire";
    Topic: Address, [], "a topic";
    StreamOnly: Address, [History], "an address without queues";
    Wildcard: Address, [Topic], "a wildcard subscription";
    Mqtt: Address, [Topic], "MQTT publishers and sessions";
    Filter: Address, [], "a queue with a filter";
    Selectors: Address, [], "consumers with selectors";
    History: Address, [], "a history";
    Divert: Address, [], "a divert";
    ExclusiveDivert: Address, [Divert], "an exclusive divert";
    Paging: Address, [], "paging";
    Block: Address, [], "the policy BLOCK";
    Fail: Address, [], "the policy FAIL";
    Drop: Address, [], "the policy DROP";
    Ring: Address, [], "a ring queue";
    LastValue: Address, [], "a last-value queue";
    Groups: Address, [], "message groups";
    Expiry: Address, [], "expiry";
    Delay: Address, [], "scheduled messages";
    DeadLetters: Address, [], "dead letters";
    AutoCreate: Address, [], "auto-creation and auto-deletion";
    Large: Address, [], "large messages";
    NonDurable: Address, [], "non-durable messages";
    DuplicateIds: Address, [], "duplicate ids";
    Permissions: Address, [], "a user who is denied a queue";
    Redistribution: Address, [Cluster], "redistribution";
    CoreBridge: Address, [], "a Core bridge";
    AmqpBridge: Address, [], "an AMQP bridge";
    QueueFederation: Address, [], "queue federation";
    AddressFederation: Address, [Topic], "address federation";
    ChangeFilter: Address, [Filter], "a changed filter";
    Disable: Address, [], "a disabled queue";
    Pause: Address, [], "a paused queue";
    Purge: Address, [], "a purge";
    Recreate: Address, [], "a deleted and recreated queue";
    Move: Address, [], "moved messages";
    Retry: Address, [DeadLetters], "retried dead letters";
    Priorities: Address, [], "priorities";
    Exclusive: Address, [], "an exclusive queue";
    Workers: Address, [], "consumers that send a result in their transaction";
    ManyFilters: Address, [Topic], "so many filtered queues that they get an index";
    SameName: Address, [Topic], "a subscription that is named like its topic";
    SharedSubscription: Address, [Topic], "a shared MQTT subscription";
    Resubscribe: Address, [Mqtt], "an MQTT subscription that ends and begins";
    Retention: Address, [History], "an age limit of a history";
    RemoteDivert: Address, [], "an exclusive divert at a bridge's target";
    RemoteFilter: Address, [], "a filter that comes and goes at a link's target";
    Kill: Event, [], "killed brokers";
    PowerLoss: Event, [], "power losses";
    Stop: Event, [], "orderly stops";
    Reset: Event, [], "reset links";
    Partition: Event, [], "partitions";
    SlowDisk: Event, [], "a slow disk";
    SplitBrain: Event, [Pair], "a split brain and its merge";
    Reload: Event, [], "reloads";
    ScaleDown: Event, [Cluster], "a scale-down";
    WipeBackup: Event, [Pair], "a wiped backup";
    WipeTarget: Event, [Mirror], "a mirror's target that is wiped or restored";
    PurgeMirror: Event, [Mirror], "a purge of a mirror's events or of its target";
    MirrorFilter: Event, [Mirror], "a mirror's filter that is narrowed and widened";
    LoseSource: Event, [Mirror], "a mirror's source that is wiped or restored";
    TakeOver: Event, [Mirror], "a failover to the mirror's target";
    EarlyClients: Event, [DualMirror], "clients that are back at a lost site before its links";
    Force: Event, [Pair], "activation force";
    ForgetNode: Event, [Cluster], "a node that the others forget while it is down";
    CrashLoop: Event, [], "a broker that is killed again and again";
    ClockStep: Event, [], "steps of a wall clock";
    Suspend: Event, [], "suspended processes";
    FullDisk: Event, [], "a disk beyond its usage limit";
    DiskErrors: Event, [], "failed reads, writes and syncs, and torn writes";
    Exhaustion: Event, [], "requests that find no disk space or file descriptor";
    LostFiles: Event, [], "files that are damaged or deleted while a broker is down";
    StompInDepth: Depth, [], "all of STOMP";
    MqttInDepth: Depth, [StompInDepth], "all of MQTT";
    CoreInDepth: Depth, [StompInDepth], "all of Core and XA";
    AmqpInDepth: Depth, [StompInDepth], "all of AMQP";
    SafeStandby: Depth, [Pair], "the isolation policy safe-standby";
    Voters: Depth, [Pair], "cluster nodes that vote, join and leave";
    ClosedPorts: Depth, [Pair], "ports that a passive broker closes";
    MinInSync: Depth, [Pair], "min-in-sync 2";
    BitRot: Depth, [], "damage to the only copy of a journal file, page or large body";
    SharedStore: Deployment, [Pair], "a shared store in place of replication";
    AllPaired: Deployment, [Pair], "a backup for every node";
    Outages: Event, [], "passing read errors of pages and large bodies, and absent volumes";
    Stalls: Event, [Pair], "disks that hang, and brokers that withdraw for that";
    EmptyPrimary: Depth, [Witness], "a primary that returns empty, and reaches its witness but not its backup";
    Copies: Event, [], "a cloned disk that is started beside its original";
}

/// Features that have an effect mostly beside others. A run with any of the first, or each run if there are none, gets one of the
/// last with this probability in percent.
const COMPANIONS: &[(&[Feature], u64, &[Feature])] = {
    use Feature::*;
    &[
        (&[], 60, &[Kill, PowerLoss, Stop, Reset]),
        (&[], 50, &[Disable, Disable, Pause, Move, Retry]),
        (&[], 50, &[Amqp, Amqp, Stomp, OpenWire, Mqtt]),
        (&[Outages], 100, &[Paging, Large]),
        (&[Mirror], 35, &[DualMirror, EarlyClients, SyncMirror]),
        (&[Mirror], 30, &[TakeOver, LoseSource]),
        (&[EarlyClients], 100, &[TakeOver, LoseSource]),
        (
            &[CoreFederation, RemoteCluster, TwoWayFederation],
            100,
            &[QueueFederation, AddressFederation],
        ),
        (
            &[RemoteDivert, RemoteFilter],
            100,
            &[CoreBridge, AmqpBridge],
        ),
    ]
};

/// Each feature with those that rule it out.
const CONFLICTS: &[(Feature, &[Feature])] = {
    use Feature::*;
    &[
        // Sessions and the queues of a leaving node move only between neighbours.
        (
            NodeChain,
            &[Mqtt, SharedSubscription, Devices, ScaleDown, ForgetNode],
        ),
        // Devices rely on packet ids, which are neither merged nor mirrored.
        (
            Devices,
            &[
                SplitBrain, Force, ForgetNode, TakeOver, LoseSource, WipeTarget,
            ],
        ),
        (Witness, &[SplitBrain, Force]),
        (
            SharedStore,
            &[Witness, SplitBrain, Force, WipeBackup, Copies],
        ),
    ]
};

/// A set of features. Its text is their names with commas between them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Features(u128);

impl Feature {
    pub(super) fn scope(self) -> Scope {
        TABLE[self as usize].1
    }
}

impl Features {
    /// Every feature.
    pub const ALL: Self = Self((1 << TABLE.len()) - 1);
    /// Those that connect the main site to a remote one.
    pub(super) const LINKS: Self = Self::of(&[
        Feature::CoreBridge,
        Feature::AmqpBridge,
        Feature::QueueFederation,
        Feature::AddressFederation,
    ]);

    pub(super) const fn of(features: &[Feature]) -> Self {
        match features {
            [] => Self(0),
            [first, rest @ ..] => Self(1 << *first as u32 | Self::of(rest).0),
        }
    }

    /// With some of the `allowed` features, which must not rule these out. Mostly a few, because a feature can hide the faults of others.
    pub(super) fn with_drawn(self, allowed: Self, random: &mut Random) -> Self {
        let all = Vec::from_iter(allowed.iter().filter(|it| it.scope() != Scope::Depth));
        let count = random.pick(&[3, 5, 7, 10, 14, 18]);
        let mut drawn = (self | Self::from_iter((0..count).map(|_| random.pick(&all)))).completed();
        for (condition, percent, choices) in COMPANIONS {
            if (condition.is_empty() || drawn.any(condition)) && random.chance(*percent) {
                drawn = (drawn | Self::from(random.pick(choices)) & allowed).completed();
            }
        }
        while let Some(both) = drawn.conflict() {
            drawn = drawn.without(random.pick(&both));
        }
        // Features that no address can have together meet on the way from one address to the next.
        if !drawn.fits_one_address() && random.chance(60) {
            drawn |= Feature::Divert;
        }
        drawn
    }

    /// Two of these that no run can have together.
    pub(super) fn conflict(self) -> Option<[Feature; 2]> {
        CONFLICTS
            .iter()
            .filter(|it| self.has(it.0))
            .find_map(|(one, others)| Some([*one, *others.iter().find(|it| self.has(**it))?]))
    }

    /// With those that they need.
    pub(super) fn completed(self) -> Self {
        self.iter().fold(self, |all, it| {
            all | Self::of(TABLE[it as usize].2).completed()
        })
    }

    /// Without this one, and those that need it.
    pub(super) fn without(self, feature: Feature) -> Self {
        self.iter()
            .filter(|it| !Self::from(*it).completed().has(feature))
            .collect()
    }

    pub(super) fn fits_one_address(self) -> bool {
        use Feature::*;
        let at_most_one = |of: &[Feature]| (self & Self::of(of)).0.count_ones() <= 1;
        let of_queues = [
            Topic,
            Filter,
            Selectors,
            Paging,
            Block,
            Fail,
            Drop,
            Ring,
            LastValue,
            DeadLetters,
            AutoCreate,
            Permissions,
            Redistribution,
            CoreBridge,
            AmqpBridge,
            QueueFederation,
            Disable,
            Pause,
            Purge,
            Recreate,
            Move,
            Workers,
            Exclusive,
        ];
        at_most_one(&[Paging, Block, Fail, Drop])
            && at_most_one(&[CoreBridge, AmqpBridge, QueueFederation])
            && !(self.has(Topic) && self.any(&[QueueFederation, AmqpBridge]))
            && !(self.has(AutoCreate) && self.any(&[Topic, Filter]))
            && !(self.has(StreamOnly) && self.any(&of_queues))
    }

    pub(super) fn has(self, feature: Feature) -> bool {
        self.0 >> feature as u32 & 1 == 1
    }

    pub(super) fn any(self, features: &[Feature]) -> bool {
        self.0 & Self::of(features).0 != 0
    }

    pub(super) fn has_link(self) -> bool {
        self.0 & Self::LINKS.0 != 0
    }

    pub(super) fn iter(self) -> impl DoubleEndedIterator<Item = Feature> {
        TABLE.iter().map(|it| it.0).filter(move |it| self.has(*it))
    }

    pub(super) fn in_words(self) -> String {
        Vec::from_iter(self.iter().map(|it| TABLE[it as usize].3)).join("; ")
    }
}

impl From<Feature> for Features {
    fn from(feature: Feature) -> Self {
        Self::of(&[feature])
    }
}

impl FromIterator<Feature> for Features {
    fn from_iter<I: IntoIterator<Item = Feature>>(features: I) -> Self {
        features.into_iter().fold(Self(0), BitOr::bitor)
    }
}

impl<T: Into<Features>> BitOr<T> for Features {
    type Output = Self;

    fn bitor(self, other: T) -> Self {
        Self(self.0 | other.into().0)
    }
}

impl<T: Into<Features>> BitOrAssign<T> for Features {
    fn bitor_assign(&mut self, other: T) {
        self.0 |= other.into().0;
    }
}

impl BitAnd for Features {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl fmt::Debug for Features {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.iter().map(|it| format!("{it:?}"))).join(","))
    }
}

impl FromStr for Features {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let named = |name: &str| {
            let found = Self::ALL
                .iter()
                .find(|it| format!("{it:?}").eq_ignore_ascii_case(name));
            found.ok_or_else(|| format!("{name} is none of the features {:?}", Self::ALL))
        };
        let names = text.split(',').filter(|it| !it.is_empty());
        names
            .map(named)
            .collect::<Result<Self, _>>()
            .map(Self::completed)
    }
}
