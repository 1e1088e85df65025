// SPDX-License-Identifier: Apache-2.0
//! Bugs put in on purpose, to prove that the checks would find them. Each is planted where the host meets the node, so
//! that the broker under test is the very one that ships.

use bytes::BytesMut;
use hind_core::codec::{Frame, Packet, Version, channel};
use hind_engine::storage::request::Segment;
use hind_ha::identity::{Mark, NodeState};
use hind_ha::peer::{Hello, Message, PeerRole};

use super::disk::journal;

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
    /// The node's wall clock is 20 ms behind. The same as a queue that dispatches what has just expired.
    ExpiresLate,
    /// Before clients are told to go, each is given its last message again. The same as a node that
    /// goes on dispatching when it has handed over.
    DeliversAfterHandOver,
    /// A message is acknowledged as soon as it is delivered to a bridge. The same as a bridge that does not wait for its
    /// target's confirmation.
    AcknowledgesBeforeConfirmation,
    /// The bridges of a backup are given another node id than those of its primary. The same as a duplicate id that is made
    /// from the broker instead of the node.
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
}

impl Planted {
    /// All of them.
    pub const ALL: [Self; 25] = [
        Self::AcknowledgesBeforeSync,
        Self::ForgetsAcknowledgements,
        Self::TakesTornForWhole,
        Self::ForgetsPageAcknowledgements,
        Self::DeletesPagesEarly,
        Self::LedgerDrifts,
        Self::CountsLittle,
        Self::ForgetsPacketsSent,
        Self::ForgetsPacketsTaken,
        Self::ForgetsPreparedSends,
        Self::ForgetsPreparedAcknowledgements,
        Self::RepeatsPackets,
        Self::ExpiresLate,
        Self::DeliversAfterHandOver,
        Self::AcknowledgesBeforeConfirmation,
        Self::ChangesDuplicateIdAtFailover,
        Self::DropsMovedMessages,
        Self::MovesSessionWithoutMessages,
        Self::ConfirmsBeforeStoring,
        Self::MirrorSkipsAcknowledgements,
        Self::ElectsReplacedReplica,
        Self::TakesClosedPortForDeath,
        Self::ForgetsStoredOffsets,
        Self::SuspendsHistory,
        Self::KeepsHistoryTooLong,
    ];

    /// Whether it shows only where messages go to pages.
    pub fn is_in_pages(self) -> bool {
        matches!(
            self,
            Self::ForgetsPageAcknowledgements
                | Self::DeletesPagesEarly
                | Self::LedgerDrifts
                | Self::CountsLittle
        )
    }

    /// Whether it shows only where there are clients of MQTT.
    pub fn is_of_mqtt(self) -> bool {
        matches!(self, Self::ForgetsPacketsSent | Self::ForgetsPacketsTaken)
    }

    /// Whether it shows only where there are clients of Core.
    pub fn is_of_core(self) -> bool {
        matches!(
            self,
            Self::ForgetsPreparedSends
                | Self::ForgetsPreparedAcknowledgements
                | Self::RepeatsPackets
        )
    }

    /// Whether it is for pairs with clients of AMQP.
    pub fn is_of_amqp_pairs(self) -> bool {
        matches!(self, Self::ExpiresLate | Self::DeliversAfterHandOver)
    }

    /// Whether it shows only in a cluster.
    pub fn is_of_clusters(self) -> bool {
        matches!(
            self,
            Self::AcknowledgesBeforeConfirmation
                | Self::ChangesDuplicateIdAtFailover
                | Self::DropsMovedMessages
                | Self::MovesSessionWithoutMessages
                | Self::ConfirmsBeforeStoring
                | Self::MirrorSkipsAcknowledgements
        )
    }

    /// Whether it shows only with spares or closed ports.
    pub fn is_of_sets(self) -> bool {
        matches!(
            self,
            Self::ElectsReplacedReplica | Self::TakesClosedPortForDeath
        )
    }

    /// Whether it shows only where addresses keep histories.
    pub fn is_of_histories(self) -> bool {
        matches!(
            self,
            Self::ForgetsStoredOffsets | Self::SuspendsHistory | Self::KeepsHistoryTooLong
        )
    }

    /// Changes what recovery reads of a segment.
    pub fn corrupt(self, segment: Segment, content: &mut [u8]) {
        match self {
            Self::AcknowledgesBeforeSync
            | Self::DeletesPagesEarly
            | Self::LedgerDrifts
            | Self::CountsLittle
            | Self::RepeatsPackets
            | Self::ExpiresLate
            | Self::DeliversAfterHandOver
            | Self::AcknowledgesBeforeConfirmation
            | Self::ChangesDuplicateIdAtFailover
            | Self::DropsMovedMessages
            | Self::MovesSessionWithoutMessages
            | Self::ConfirmsBeforeStoring
            | Self::MirrorSkipsAcknowledgements
            | Self::ElectsReplacedReplica
            | Self::TakesClosedPortForDeath
            | Self::SuspendsHistory
            | Self::KeepsHistoryTooLong => {}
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
        }
    }
}

/// Changes what a client says first over a new link: it seems to have received one packet less.
pub fn ask_for_one_more(input: &mut BytesMut) {
    let Ok(Some(frame)) = Frame::take(input, usize::MAX) else {
        return;
    };
    let rest = input.split();
    if let Ok(Packet::ReattachSession(mut wanted)) = Packet::decode(&frame, Version::NEWEST) {
        wanted.last_confirmed_command_id = (wanted.last_confirmed_command_id - 1).max(-1);
        let wanted = Packet::ReattachSession(wanted);
        wanted.encode(channel::SESSION, Version::NEWEST, input);
    }
    input.unsplit(rest);
}

/// If the `Hello` of a passive broker shows that the receiver has been replaced as replica, changes it into that of the
/// receiver's last peer. Returns the consent that is to follow it.
pub fn pass_for_last_peer(hello: &mut Hello, receiver: &NodeState) -> Option<Message> {
    let (me, epoch) = (receiver.broker_id, receiver.epoch);
    let in_sync = &receiver.history.last()?.in_sync;
    let last_peer = *in_sync.iter().find(|broker| **broker != me)?;
    let latest = hello.history.iter().rfind(|it| it.in_sync.len() > 1)?;
    let is_replaced = latest.branch.epoch > epoch && !latest.in_sync.contains(&me);
    if receiver.mark != Mark::In || !is_replaced || hello.role == PeerRole::Active {
        return None;
    }
    (hello.broker, hello.role, hello.mark) = (last_peer, PeerRole::Idle, Mark::Out);
    (hello.epoch, hello.history) = (epoch, receiver.history.clone());
    Some(Message::Consent { epoch: epoch + 1 })
}
