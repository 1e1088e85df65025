// SPDX-License-Identifier: Apache-2.0
//! The names of the transition rules, and the labels of steps in a trace.

use std::fmt;

use super::broker::Message;
use super::log::Content;
use super::register::Operation;
use super::{Kind, Pair};
use crate::side::{Side, SideSet};

/// A transition rule. [`Rule::text`] says what each one does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    Send,
    Consume,
    Fsync,
    Crash,
    Withdraw,
    Start,
    LosePeer,
    NoticeClose,
    Replicate,
    Join,
    Fence,
    Freeze,
    Unfreeze,
    SwitchGate,
    Merge,
    MergeOwn,
    DeleteTail,
    Request,
    HandleRequest,
    ReceiveReply,
    HandleLateRequest,
    AbandonRequest,
    RestartWitness,
    AskLease,
    GrantLease,
    ReceiveLease,
    SendCountedIn,
    MarkLate,
    Shrink,
    ProveDeath,
    TakeOver,
    Activate,
    Ask,
    HandOver,
    Leave,
    Deliver,
    OpenPort,
    CountIn,
    ContinueAlone,
    ResolveSplit,
    Isolate,
    Reconnect,
    PassCheck,
    FailCheck,
    ActivateOnPing,
    StepClockBack,
    Tick,
}

impl Rule {
    /// The number of rules; [`Rule::Tick`] is the last.
    pub const COUNT: usize = Self::Tick as usize + 1;

    /// The rules that the configuration and the faults of `model` enable.
    pub fn expected_in(model: &Pair) -> Vec<Self> {
        use Rule::*;
        let (kind, faults) = (model.kind, model.faults);
        let (available, marks) = (kind == Kind::Available, kind.uses_marks());
        let checks = kind == Kind::NetworkCheck;
        let splits = available || (checks && faults.link_failures > 0);
        let groups: [(bool, &[Self]); _] = [
            (true, &[Send, Fsync, Crash, Start]),
            (faults.link_failures > 0, &[LosePeer]),
            (faults.withdrawals > 0, &[Withdraw]),
            (true, &[NoticeClose, Replicate, Join, SwitchGate]),
            (model.consumer_acks > 0, &[Consume]),
            (!kind.may_split(), &[Fence, Tick]),
            (!available && faults.hand_overs > 0, &[Freeze, Unfreeze]),
            (splits || faults.forces > 0, &[Merge, MergeOwn, DeleteTail]),
            (kind.has_arbiter(), &[Request, HandleRequest, ReceiveReply]),
            (kind.has_arbiter(), &[HandleLateRequest, AbandonRequest]),
            (kind == Kind::Witness, &[RestartWitness]),
            (
                marks && !checks,
                &[AskLease, GrantLease, ReceiveLease, ProveDeath],
            ),
            (
                marks,
                &[SendCountedIn, Shrink, TakeOver, Activate, Ask, Deliver],
            ),
            (marks && faults.hand_overs > 0, &[HandOver]),
            (marks && faults.leaves > 0, &[Leave]),
            (model.closes_port, &[OpenPort]),
            (available, &[CountIn, ContinueAlone]),
            (splits, &[ResolveSplit]),
            (checks, &[Isolate, Reconnect, PassCheck, FailCheck]),
        ];
        let enabled = groups.into_iter().filter(|(enabled, _)| *enabled);
        enabled.flat_map(|(_, rules)| rules).copied().collect()
    }

    /// Whether the step takes a message between the brokers.
    pub fn needs_peer(self) -> bool {
        use Rule::*;
        matches!(self, Replicate | Join | Merge | Deliver | ResolveSplit)
    }

    fn text(self) -> &'static str {
        match self {
            Self::Send => "writes a producer's message",
            Self::Consume => "writes a consumer's acknowledgement",
            Self::Fsync => "completes an fsync",
            Self::Crash => "crashes",
            Self::Withdraw => "withdraws",
            Self::Start => "starts",
            Self::LosePeer => "times out and closes the session",
            Self::NoticeClose => "notices the closed session",
            Self::Replicate => "replicates one record",
            Self::Join => "joins as replica",
            Self::Fence => "sees a higher epoch and steps down",
            Self::Freeze => "freezes for a hand-over",
            Self::Unfreeze => "abandons the hand-over",
            Self::SwitchGate => "switches waiting for the replica",
            Self::Merge => "has its peer merge a set-aside record",
            Self::MergeOwn => "merges a set-aside record of its own",
            Self::DeleteTail => "deletes its merged tail",
            Self::Request => "sends a request to the arbiter",
            Self::HandleRequest => "its request reaches the arbiter",
            Self::ReceiveReply => "receives the arbiter's reply",
            Self::HandleLateRequest => "its abandoned request reaches the arbiter",
            Self::AbandonRequest => "abandons its request to the arbiter",
            Self::RestartWitness => "the witness restarts",
            Self::AskLease => "asks its peer for a lease",
            Self::GrantLease => "its peer grants the lease",
            Self::ReceiveLease => "receives its peer's lease",
            Self::SendCountedIn => "marks IN and sends CountedIn",
            Self::MarkLate => "marks IN after sending CountedIn",
            Self::Shrink => "marks SOLE and continues alone",
            Self::ProveDeath => "obtains a proof of its peer's death",
            Self::TakeOver => "takes over in a new epoch",
            Self::Activate => "activates as the sole holder",
            Self::Ask => "sends Ask",
            Self::HandOver => "marks OUT and sends HandOver",
            Self::Leave => "sends Leave and stops",
            Self::Deliver => "its message reaches the peer",
            Self::OpenPort => "opens its port",
            Self::CountIn => "counts the replica in",
            Self::ContinueAlone => "continues alone in a new epoch",
            Self::ResolveSplit => "loses the split brain and steps down",
            Self::Isolate => "is cut off from the network",
            Self::Reconnect => "is back on the network",
            Self::PassCheck => "its network check passes",
            Self::FailCheck => "its network check fails",
            Self::ActivateOnPing => "activates after a successful network check",
            Self::StepClockBack => "its wall clock steps back",
            Self::Tick => "one tick passes",
        }
    }
}

/// What distinguishes the steps that one rule allows one broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    None,
    Content(Content),
    RecordsKept(u8),
    Gated(bool),
    Operation(Operation),
    Message(Message),
    Consent,
    SlowClocks(SideSet),
}

/// One application of a [`Rule`].
#[derive(Clone, Copy, Debug)]
pub struct Step {
    pub rule: Rule,
    /// Meaningless for [`Rule::Tick`] and [`Rule::RestartWitness`].
    pub side: Side,
    pub detail: Detail,
}

impl Step {
    pub fn is_fault(self, kind: Kind) -> bool {
        match self.rule {
            Rule::Crash | Rule::LosePeer | Rule::AbandonRequest | Rule::RestartWitness => true,
            Rule::Freeze | Rule::Leave | Rule::Isolate | Rule::Withdraw => true,
            Rule::TakeOver => kind == Kind::Available,
            Rule::Tick => self.detail != Detail::SlowClocks(SideSet::EMPTY),
            Rule::Request => self.detail == Detail::Operation(Operation::Force),
            _ => false,
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !matches!(self.rule, Rule::Tick | Rule::RestartWitness) {
            write!(f, "{}: ", self.side)?;
        }
        f.write_str(self.rule.text())?;
        match self.detail {
            Detail::None | Detail::SlowClocks(SideSet::EMPTY) => Ok(()),
            Detail::Content(content) => write!(f, " ({content})"),
            Detail::RecordsKept(records) => write!(f, " (records kept: {records})"),
            Detail::Gated(gated) => f.write_str(if gated { " on" } else { " off" }),
            Detail::Operation(operation) => write!(f, " ({operation:?})"),
            Detail::Message(message) => write!(f, " ({message:?})"),
            Detail::Consent => f.write_str(" (Consent)"),
            Detail::SlowClocks(sides) => write!(f, " (slow clocks: {sides})"),
        }
    }
}
