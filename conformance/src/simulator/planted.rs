// SPDX-License-Identifier: Apache-2.0
//! Bugs put in on purpose, to prove that the checks would find them. Each is planted where the host meets the node, so
//! that the broker under test is the very one that ships.

use hind_engine::journal::request::Segment;

use super::disk::journal;
use super::feature::Features;

/// A deliberate bug that the checks must find.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Planted {
    /// Acknowledges before the sync: the disk says `Stored` when a batch is written; the sync comes with the next
    /// operation. The same as a node that opens its gate at the append.
    AcknowledgesBeforeSync,
    /// A record that is applied live but not by replay: in what recovery reads, every acknowledgement names a queue that
    /// does not exist, with a right checksum; applying it changes nothing. The same as a replay that forgets to apply
    /// acknowledgements.
    ForgetsAcknowledgements,
    /// A torn tail taken for whole: in what recovery reads, the record behind the last whole one gets a right checksum if
    /// its head can be read, whatever is left of it. The same as a replay that does not check its last record.
    TakesTornForWhole,
    /// The same as [`Self::ForgetsAcknowledgements`] for messages in pages: a cursor's acknowledgement is lost.
    ForgetsPageAcknowledgements,
    /// A page's file goes as soon as nothing is left of it in memory, although the acknowledgements that say so are not
    /// durable yet.
    DeletesPagesEarly,
    /// What the disk has written of a page is counted too low, so that the ledger of what is under way drifts.
    LedgerDrifts,
    /// What messages take in memory is counted as a fifth of what it is: the broker is told five times the
    /// `global-max-size` that it is held to. The same as a ledger of memory that drifts down.
    CountsLittle,
    /// The same as [`Self::ForgetsAcknowledgements`] for the packet identifiers under which messages went out: after a
    /// crash they go out again as if for the first time. The same as a broker that does not wait for the record.
    ForgetsPacketsSent,
    /// The same for those that clients have given to messages of QoS 2: what is sent again counts as new.
    ForgetsPacketsTaken,
    /// The same for messages of prepared branches: after a crash a branch commits without them.
    ForgetsPreparedSends,
    /// The same for what prepared branches have acknowledged: after a crash others are given it.
    ForgetsPreparedAcknowledgements,
    /// Of a client that comes back over another link the host says that it has received one packet less than it has. The
    /// same as a session that counts wrongly what is confirmed.
    RepeatsPackets,
    /// The broker's wall clock is 20 ms behind. The same as a queue that dispatches what has just expired.
    ExpiresLate,
    /// Before clients are told to go, each is given its last message again. The same as a node that
    /// goes on dispatching when it has handed over.
    DeliversAfterHandOver,
    /// A message is acknowledged as soon as it is delivered to a bridge. The same as a bridge that does not wait for its
    /// target's confirmation.
    AcknowledgesBeforeConfirmation,
    /// The bridges of a backup send no duplicate ids. The same as a duplicate id that is made from the broker instead of
    /// the node.
    ChangesDuplicateIdAtFailover,
    /// A message from another node expires at once if its queue is full. The same as `DROP` for a message that is moved.
    DropsMovedMessages,
    /// The queued messages of an MQTT session lose their mark on the way to another node, which ignores them.
    MovesSessionWithoutMessages,
    /// A message from another site is confirmed as it arrives. The same as a link that does not wait for the disk.
    ConfirmsBeforeStoring,
    /// A mirror confirms some acknowledgements and ignores them. The same as one that gives up looking for the message.
    MirrorSkipsAcknowledgements,
    /// To a replica that has been replaced, a passive third broker seems to be its last peer, and to consent. The same as
    /// an election in which the vote of any broker counts.
    ElectsReplacedReplica,
    /// The host drops `ClosesPort`. The same as an active broker that takes its replica's closed port for a proof of death.
    TakesClosedPortForDeath,
    /// In what recovery reads, every stored offset is 0. The same as a broker that keeps them only in memory.
    ForgetsStoredOffsets,
    /// The third process of a run has no history settings. The same as a broker that confirms a message without its entry.
    SuspendsHistory,
    /// The broker is told twice the limit that its histories are held to. The same as retention that runs late.
    KeepsHistoryTooLong,
    /// broker.xml has no `ring-size`. The same as a ring that replaces nothing.
    IgnoresRingSize,
    /// broker.xml has no `last-value-key`. The same as a queue that keeps outdated values.
    IgnoresLastValueKey,
    /// broker.xml turns message groups off. The same as a group that changes its consumer.
    SplitsGroups,
    /// broker.xml allows one delivery attempt where two are promised.
    DeadLettersEarly,
    /// broker.xml allows two delivery attempts where one is promised.
    DeadLettersLate,
    /// broker.xml limits an address to two messages. The same as `DROP` at an address that has space.
    DropsBeforeFull,
    /// The writes of a broker that has lost the lock of its shared store count as stored, and its lease goes on. The same as a store without a fence.
    ConfirmsWithoutLock,
    /// A confirmed message disappears just before its queue is disabled.
    LosesBeforeDisabling,
    /// A message disappears from a ring queue, and the ring has not replaced it.
    LosesFromShortRing,
    /// A message disappears from a last-value queue, and no newer value has replaced it.
    LosesUnreplacedValue,
    /// A non-durable message disappears from one node while another is killed.
    LosesBesideRestart,
    /// A message disappears just before a purge, whose broker dies without an answer.
    LosesBeforeUnansweredPurge,
    /// A message goes to the end of a queue that may redistribute, and stays on its node.
    ReordersWithoutRedistribution,
    /// A large body that cannot be read seems to be empty. The same as a broker that takes an absent volume for damage.
    TakesUnavailableForDamaged,
    /// A witness knows no pair. The same as an empty primary that takes a node id without asking.
    ForgetsPairs,
    /// No broker states its run. The same as a cluster that takes the latest broker with a node id for that node.
    AdmitsCopies,
}

impl Planted {
    /// Each bug, with the features of the runs that find it.
    const TABLE: [(Self, &str); 41] = [
        (Self::AdmitsCopies, "Cluster,Copies"),
        (Self::ForgetsPairs, "StompInDepth,Witness,EmptyPrimary"),
        (Self::TakesUnavailableForDamaged, "Large,Outages"),
        (
            Self::AcknowledgesBeforeSync,
            "StompInDepth,PowerLoss,DiskErrors",
        ),
        (Self::ForgetsAcknowledgements, "StompInDepth,Kill"),
        (Self::TakesTornForWhole, "StompInDepth,DiskErrors"),
        (
            Self::ForgetsPageAcknowledgements,
            "StompInDepth,Paging,Kill",
        ),
        (Self::DeletesPagesEarly, "StompInDepth,Paging,DiskErrors"),
        (Self::LedgerDrifts, "StompInDepth,Paging"),
        (Self::CountsLittle, "StompInDepth,Paging"),
        (Self::ForgetsPacketsSent, "MqttInDepth,Kill"),
        (Self::ForgetsPacketsTaken, "MqttInDepth,Kill"),
        (Self::ForgetsPreparedSends, "CoreInDepth,Kill"),
        (Self::ForgetsPreparedAcknowledgements, "CoreInDepth,Kill"),
        (Self::RepeatsPackets, "CoreInDepth,Reset"),
        (Self::ExpiresLate, "AmqpInDepth,Pair"),
        (Self::DeliversAfterHandOver, "AmqpInDepth,Pair,Kill,Stop"),
        (
            Self::ElectsReplacedReplica,
            "StompInDepth,Spare,Kill,PowerLoss,DiskErrors",
        ),
        (
            Self::TakesClosedPortForDeath,
            "StompInDepth,ClosedPorts,Reset,Kill",
        ),
        (Self::ForgetsStoredOffsets, "StompInDepth,History,Kill"),
        (Self::SuspendsHistory, "StompInDepth,History,DiskErrors"),
        (Self::KeepsHistoryTooLong, "StompInDepth,History"),
        (
            Self::AcknowledgesBeforeConfirmation,
            "Cluster,CoreBridge,Kill,Reset",
        ),
        (
            Self::ChangesDuplicateIdAtFailover,
            "Pair,CoreBridge,Kill,SlowDisk",
        ),
        (Self::DropsMovedMessages, "Redistribution,Drop"),
        (Self::MovesSessionWithoutMessages, "Cluster,Mqtt"),
        (Self::ConfirmsBeforeStoring, "Mirror,Kill,SlowDisk"),
        (Self::MirrorSkipsAcknowledgements, "Mirror"),
        (Self::IgnoresRingSize, "Ring,Pause"),
        (Self::IgnoresLastValueKey, "LastValue"),
        (Self::SplitsGroups, "Groups"),
        (Self::DeadLettersEarly, "DeadLetters"),
        (Self::DeadLettersLate, "DeadLetters"),
        (Self::DropsBeforeFull, "Drop"),
        (Self::ConfirmsWithoutLock, "SharedStore,Partition"),
        (Self::LosesBeforeDisabling, "Cluster,Disable"),
        (Self::LosesFromShortRing, "Ring"),
        (Self::LosesUnreplacedValue, "LastValue"),
        (Self::LosesBesideRestart, "Cluster,NonDurable,Kill"),
        (Self::LosesBeforeUnansweredPurge, "Purge"),
        (Self::ReordersWithoutRedistribution, "Redistribution"),
    ];

    /// All of them.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::TABLE.into_iter().map(|it| it.0)
    }

    /// The features of the runs that find it.
    pub fn features(self) -> Features {
        let row = Self::TABLE.iter().find(|it| it.0 == self);
        row.and_then(|it| it.1.parse().ok())
            .expect("each bug has a row with known features")
    }

    /// Changes the broker.xml that a broker reads.
    pub(super) fn misconfigure(self, text: &str) -> String {
        let (right, wrong) = match self {
            Self::IgnoresRingSize => ("ring-size='8'", ""),
            Self::IgnoresLastValueKey => ("last-value-key='item'", ""),
            Self::SplitsGroups => (
                "<disk-full-policy>",
                "<default-group-buckets>0</default-group-buckets><disk-full-policy>",
            ),
            Self::DeadLettersEarly => ("attempts>2<", "attempts>1<"),
            Self::DeadLettersLate => ("attempts>1<", "attempts>2<"),
            Self::DropsBeforeFull => ("messages>6<", "messages>2<"),
            _ => return text.to_owned(),
        };
        text.replace(right, wrong)
    }

    /// Changes what recovery reads of a segment.
    pub fn corrupt(self, segment: Segment, content: &mut [u8]) {
        match self {
            Self::ForgetsStoredOffsets => {
                for record in journal::records(segment, content) {
                    if record.kind == journal::STORED_OFFSET {
                        content[record.payload()][16..24].fill(0);
                        journal::make_whole(content, &record);
                    }
                }
            }
            Self::ForgetsAcknowledgements
            | Self::ForgetsPageAcknowledgements
            | Self::ForgetsPacketsSent
            | Self::ForgetsPacketsTaken
            | Self::ForgetsPreparedSends
            | Self::ForgetsPreparedAcknowledgements => {
                let forgotten = match self {
                    Self::ForgetsAcknowledgements => journal::ACKNOWLEDGE,
                    Self::ForgetsPacketsSent => journal::PACKET_SENT,
                    Self::ForgetsPacketsTaken => journal::PACKET_TAKEN,
                    Self::ForgetsPreparedSends => journal::PREPARED_SEND,
                    Self::ForgetsPreparedAcknowledgements => journal::PREPARED,
                    _ => journal::PAGE_ACKNOWLEDGE,
                };
                for record in journal::records(segment, content) {
                    if record.kind == forgotten {
                        let payload = &mut content[record.payload()];
                        let names = match forgotten {
                            journal::PREPARED => journal::prepared_acknowledgements(payload),
                            _ => 0..8,
                        };
                        payload[names].fill(0xff);
                        journal::make_whole(content, &record);
                    }
                }
            }
            Self::TakesTornForWhole => {
                if let Some(record) = journal::torn(segment, content) {
                    journal::make_whole(content, &record);
                }
            }
            _ => {}
        }
    }
}
