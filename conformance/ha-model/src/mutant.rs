// SPDX-License-Identifier: Apache-2.0
//! Mutants: the protocol with one rule removed or weakened.

/// One planted defect. Each variant cites the rule of `ha/PROTOCOL.md` that it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutant {
    /// A1: the active broker acknowledges without waiting for the replica.
    AckBeforeReplica,
    /// §3: the replica answers `Durable` before its fsync.
    AckOnReceipt,
    /// A2: a closed session alone removes the peer from the in-sync set.
    ShrinkLocalOnly,
    /// A3: the replica is counted in before it has caught up.
    GrowEarly,
    /// A3: acknowledgements wait for the replica only after it is counted in.
    GrowUngated,
    /// A4: a successful claim leaves the in-sync set as it was.
    OldPeersStayEligible,
    /// A5: the peer's durable index counts although the peer has left the session or the epoch.
    NoEpochCheck,
    /// L1: the active broker serves without a lease.
    LeaseIgnored,
    /// L1: the holder counts its lease from the reply instead of the request.
    LeaseFromReply,
    /// L1: the holder trusts its lease for as long as the grantor waits.
    LeaseNoDrift,
    /// L1: the holder's clock can step back.
    WallClock,
    /// L4: a broker claims while a lease that it granted still runs.
    ClaimIgnoresGrant,
    /// L4: a restarted broker claims without waiting for one lease.
    RestartForgetsGrant,
    /// P1: a successful network check activates a broker.
    PingerPermits,
    /// §2: a witness or voter loses its last write when it restarts.
    PromiseVolatile,
    /// §2: a restarted witness treats the lease as free.
    WitnessNoGrace,
    /// §3: the arbiter changes the register without comparing the expected value.
    BlindCas,
    /// §3: a broker joins while its claim is unanswered.
    JoinWhileClaiming,
    /// C2, §7: a broker outside the in-sync set can become active.
    StaleCandidate,
    /// C7: an unchanged register value clears `may-be-in`.
    AdoptClears,
    /// C9, S7: the active broker hands over before the replica has caught up.
    HandoverNoCatchUp,
    /// C10: a sole active broker serves without a lease.
    SoleNoLease,
    /// §6: a broker with the mark `IN` activates without asking its peer.
    StaleStart,
    /// S1: a broker consents without making `OUT` and the epoch durable.
    AskNoPromise,
    /// S1: a broker consents whatever the ranks are.
    AskNoRank,
    /// S3: a joining broker keeps its mark.
    JoinKeepsMark,
    /// S4: `CountedIn` is sent before the sender's mark `IN` is durable.
    GrantBeforeMark,
    /// S5: a replica sends `Leave` and keeps its right to take over.
    LeaveKeepsRight,
    /// S5: a replica writes `OUT` when it leaves.
    LeaveOutEarly,
    /// S6: a refused connection is a proof of death without a session or a lease.
    ProofAnyTime,
    /// S6: a proof of death remains valid after the peer has joined again.
    ProofOutlivesJoin,
    /// S6, its assumption: the connection to a running peer is reset and refused.
    FalseReset,
    /// S7: the active broker goes on serving after it has sent `HandOver`.
    HandoverResume,
    /// §6: the grantor goes on alone while its grant still runs.
    ShrinkNoWait,
    /// §6, `safe`: the replica takes over without a proof of death.
    TimeoutIsDeath,
    /// §6, `safe-standby`: a broker takes over although an earlier incarnation was counted in.
    StandbyRestartCounts,
    /// §6, `safe-standby`: `CountedIn` does not start the replica's grant.
    CountInNoGrace,
    /// N1, N3: the active broker continues alone without a check, as under `safe`, while its replica relies on one.
    ShrinkUnchecked,
    /// N3: the replica takes over without a check.
    TakeOverUnchecked,
    /// N2: a check that passed before the peer was lost counts.
    CheckBeforeLoss,
    /// N2: a passed check remains valid after the replica has joined again.
    CheckOutlivesJoin,
    /// N2: a restarted broker with the mark `IN` activates when its check passes.
    RestartChecks,
    /// N4: a broker repeats a failed check and acts when it passes.
    FailedCheckRetried,
    /// §7: a voter accepts a value below its promise.
    AcceptIgnoresPromise,
    /// §7: one vote is a majority.
    OneVoteEnough,
    /// §7: the prepare phase alone changes the register.
    PromiseBinds,
    /// §7: the two brokers use different voter sets.
    DynamicElectorate,
    /// §7: in a voter set of two, either vote is enough.
    SizeTwoOwnSeat,
    /// §7: a voter moves to a broker that lacks its last write.
    SeatMovesBehind,
    /// §7: the in-sync set shrinks without a vote.
    ShrinkUnvoted,
    /// §7: a broker joins an active broker whose epoch is below one it has entered.
    JoinLowerEpoch,
    /// M1: a joining broker discards its divergent tail.
    TailDiscarded,
    /// M4: the merge identifies records by epoch, without the epoch's holder.
    DedupWithoutHolder,
    /// M4: the merge skips consumer acknowledgements.
    TailAcksDropped,
    /// M4: the merge does not look for duplicates in earlier epochs.
    MergeNoDedup,
    /// M7: a tail is deleted before its merged records have passed the gate.
    AsideEarlyDelete,
    /// R1: the consent of any idle broker counts, so a replaced replica may vote itself active.
    ReplacedReplicaElected,
    /// R2: a broker consents although its history shows a later epoch with a third broker.
    ConsentIgnoresSuccessor,
    /// R2: a broker that has given up its files consents although its epoch is above the asker's.
    ConsentWithoutHistory,
    /// R3: another broker becomes the replica while the lost one may be in the in-sync set.
    ReplaceBeforeShrink,
    /// R4: the `Hello` of a spare ends the replica's right to take over.
    SpareEndsWait,
    /// R5: a spare is never told that the replica's place is free.
    NoVacancy,
    /// R5: the `Leave` of a spare counts as that of the lost replica.
    SpareLeaveCounts,
    /// R5: the active broker continues without a displaced replica before that has sent `Leave`.
    DisplaceWithoutLeave,
    /// R6: D4 applies although a third broker may hold more.
    SpareClaimsLostData,
    /// §18: the active broker takes the closed port of its replica as a proof of death.
    ClosedPortIsDeath,
    /// §18, A8: a broker serves before its port is open.
    ActiveKeepsPortClosed,
    /// §18: an idle broker never opens its port.
    PortStaysClosed,
    /// H4: a stalled active broker closes its port and frees its lock, but confirms what its disk completes later.
    ServesAfterWithdrawal,
    /// A site acts on its older messages as soon as it has started.
    StartsActive,
    /// A site acts on its messages without the other site's confirmation.
    ActsUnconfirmed,
    /// A forced takeover lasts into a later term in which each site acts on its own messages.
    TakeoverOutlivesTerm,
}

/// The mutants applied to a model. The default, the empty set, is the protocol itself.
#[derive(Clone, Copy, Debug, Default)]
pub struct MutantSet(u128);

impl MutantSet {
    pub fn with(self, mutant: Mutant) -> Self {
        Self(self.0 | 1 << mutant as u8)
    }

    pub fn contains(self, mutant: Mutant) -> bool {
        self.0 & 1 << mutant as u8 != 0
    }
}
