// SPDX-License-Identifier: Apache-2.0
//! The mutants: each breaks one rule or assumption of the protocol, and the walks have to catch it.
//!
//! The machine under test is the very one that ships: a mutant changes its input, what its disk keeps, or how
//! its host carries out its orders. Some rules of `ha/PROTOCOL.md` hold by the shape of the machine, so that
//! leaving them out does no harm: *AskNoPromise*, because a consent ends with its link and a claimant gives no
//! consent; *ProofOutlivesJoin*, because a proof is asked for and used in one state; *HandoverNoCatchUp*, because whatever
//! is acknowledged is on both disks. Those about leases are looked for where leases decide who serves.

use hind_ha::peer::{Message, Rank};
use hind_ha::policy::IsolationPolicy::{self, Available, Safe, SafeStandby};

use super::network_check::Checks;

/// A broken rule or assumption; names of `ha/PROTOCOL.md`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Flaw {
    /// Acknowledges what is on its own disk only.
    AckBeforeReplica,
    /// The replica says that it has what has not been synced there.
    AckOnReceipt,
    /// A link that falls silent is taken for a dead process.
    TimeoutIsDeath,
    /// Somebody else refuses connections in the name of a process that lives.
    FalseReset,
    /// The active one goes on alone while its replica may still take over.
    ShrinkNoWait,
    /// Whoever held everything once starts alone.
    StaleStart,
    /// The replica is counted in before it has what was acknowledged without it.
    GrowEarly,
    /// `node.state` is not on the disk when that is said.
    StateNotDurable,
    /// Clocks whose rates differ by more than a lease allows for.
    ClocksApart,
    /// What one log has and the other has not stays where it is.
    TailKept,
    /// Who serves by a lease goes on when it is over.
    LeaseIgnored,
    /// A replica that no lease was granted believes that it may take over.
    ProofAnyTime,
    /// The replica is told that it counts before that is on the disk of the active one.
    GrantBeforeMark,
    /// Whoever has resigned goes on serving until the other one answers.
    HandoverResume,
    /// Consents to whoever asks, whatever either has.
    AskNoRank,
    /// Whoever follows keeps its mark, and consents to whoever asks.
    JoinKeepsMark,
    /// A replica that has left may take over all the same.
    LeaveKeepsRight,
    /// A replica that leaves gives up its claim for good.
    LeaveOutEarly,
    /// A lease runs from its answer.
    LeaseFromReply,
    /// Whoever grants a lease waits no longer than whoever holds it trusts it, and clocks differ as far as they may.
    LeaseNoDrift,
    /// Leases are measured with clocks that are set back.
    WallClock,
    /// The replica does not wait out the first lease, which goes with the word that it counts.
    CountInNoGrace,
    /// What only one of them has acknowledged is cut off.
    TailDiscarded,
    /// It is cut off as soon as it has been sent.
    AsideEarlyDelete,
    /// Tails of the same epoch are taken for one, whoever wrote them.
    DedupWithoutHolder,
    /// A merge that was broken off begins again from the start.
    MergeNoDedup,
    /// Whoever is not in the arbiter's set claims all the same.
    StaleCandidate,
    /// An arbiter sets whatever it is told.
    BlindCas,
    /// That the replica is gone is not written where an election would look for it.
    ShrinkLocalOnly,
    /// Whoever has granted a lease claims before that is over.
    ClaimIgnoresGrant,
    /// An arbiter that comes up again has granted nothing.
    WitnessNoGrace,
    /// What an arbiter has written is not on its disk.
    PromiseVolatile,
    /// A seat votes for whoever asks, whatever it has granted.
    SeatIgnoresGrant,
    /// What one of three seats says counts for all.
    OneVoteEnough,
    /// What a seat was told by an older list of those who vote still counts.
    OldListsCount,
    /// A new list of those who vote is not on the disk.
    ListNotDurable,
    /// The network check of an isolated broker passes, as if the check did not decide.
    CheckAlwaysPasses,
    /// The backup relies on its network check although the primary follows `safe`.
    CheckOneSided,
}

impl Flaw {
    /// All, with the isolation policies of the pairs in which they do harm; `None`: with an arbiter.
    pub const ALL: &[(Self, &[Option<IsolationPolicy>])] = &[
        (
            Self::AckBeforeReplica,
            &[Some(Safe), Some(SafeStandby), None],
        ),
        (Self::AckOnReceipt, &[Some(Safe), Some(SafeStandby), None]),
        (Self::TimeoutIsDeath, &[Some(Safe)]),
        (Self::FalseReset, &[Some(Safe), Some(SafeStandby)]),
        (Self::ShrinkNoWait, &[Some(Safe), Some(SafeStandby)]),
        (Self::StaleStart, &[Some(Safe), Some(SafeStandby)]),
        (Self::GrowEarly, &[Some(Safe)]),
        (Self::StateNotDurable, &[Some(Safe)]),
        (Self::ClocksApart, &[Some(Safe), Some(SafeStandby), None]),
        (Self::TailKept, &[Some(Safe)]),
        (Self::LeaseIgnored, &[Some(SafeStandby), None]),
        (Self::ProofAnyTime, &[Some(Safe)]),
        (Self::GrantBeforeMark, &[Some(SafeStandby)]),
        (Self::HandoverResume, &[Some(Safe)]),
        (Self::AskNoRank, &[Some(Safe)]),
        (Self::JoinKeepsMark, &[Some(Safe)]),
        (Self::LeaveKeepsRight, &[Some(Safe)]),
        (Self::LeaveOutEarly, &[Some(Safe)]),
        (Self::LeaseFromReply, &[Some(SafeStandby)]),
        (Self::LeaseNoDrift, &[Some(SafeStandby)]),
        (Self::WallClock, &[Some(SafeStandby)]),
        (Self::CountInNoGrace, &[Some(SafeStandby)]),
        (Self::TailDiscarded, &[Some(Available)]),
        (Self::AsideEarlyDelete, &[Some(Available)]),
        (Self::DedupWithoutHolder, &[Some(Available)]),
        (Self::MergeNoDedup, &[Some(Available)]),
        (Self::StaleCandidate, &[None]),
        (Self::BlindCas, &[None]),
        (Self::ShrinkLocalOnly, &[None]),
        (Self::ClaimIgnoresGrant, &[None]),
        (Self::WitnessNoGrace, &[None]),
        (Self::PromiseVolatile, &[None]),
        (Self::SeatIgnoresGrant, &[None]),
        (Self::OneVoteEnough, &[None]),
        (Self::OldListsCount, &[Some(Safe)]),
        (Self::ListNotDurable, &[Some(Safe)]),
        (Self::CheckAlwaysPasses, &[Some(Safe)]),
        (Self::CheckOneSided, &[Some(Safe)]),
    ];

    /// What a message says to a broker without the rule. `asked` is the number of its latest beat.
    pub fn mutate(self, message: Message, asked: u64) -> Message {
        match (self, message) {
            (Self::AskNoRank | Self::JoinKeepsMark, Message::Ask(rank)) => Message::Ask(Rank {
                mark: u8::MAX,
                ..rank
            }),
            (Self::ProofAnyTime, Message::Echo { nonce, .. }) => {
                Message::Echo { nonce, lease: true }
            }
            (Self::LeaseFromReply, Message::Echo { lease, .. }) => Message::Echo {
                nonce: asked,
                lease,
            },
            // The walks send nothing else that depends on the level.
            (Self::CheckOneSided, Message::Level(_)) => Message::ChecksNetwork,
            (_, message) => message,
        }
    }

    /// Whether it does harm where the brokers of a cluster vote, which come and go.
    pub fn learns(self) -> bool {
        matches!(self, Self::OldListsCount | Self::ListNotDurable)
    }

    /// The network checks with which it does harm.
    pub fn checks(self) -> Checks {
        match self {
            Self::CheckAlwaysPasses => Checks::BothWithoutLinkFaults,
            Self::CheckOneSided => Checks::Only(1),
            _ => Checks::Neither,
        }
    }

    /// How far the rate of a clock may be off, in parts of a thousand.
    pub fn drift_max(self) -> i64 {
        match self {
            Self::ClocksApart => 500,
            Self::LeaseNoDrift => 10,
            _ => 5,
        }
    }
}
