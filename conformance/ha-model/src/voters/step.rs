// SPDX-License-Identifier: Apache-2.0
//! The names of the transition rules, and the labels of steps in a trace.

use std::fmt;

use crate::side::Side;

/// A transition rule. [`Rule::text`] says what each one does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    Start,
    Crash,
    Campaign,
    Withdraw,
    HandleRequest,
    ReceiveReply,
    Write,
    Replicate,
    AcceptJoin,
    Shrink,
    CountIn,
    AbortCountIn,
    NoticeClose,
    LosePeer,
    Fence,
    StartVoter,
    CrashVoter,
}

impl Rule {
    pub const ALL: [Self; 17] = [
        Self::Start,
        Self::Crash,
        Self::Campaign,
        Self::Withdraw,
        Self::HandleRequest,
        Self::ReceiveReply,
        Self::Write,
        Self::Replicate,
        Self::AcceptJoin,
        Self::Shrink,
        Self::CountIn,
        Self::AbortCountIn,
        Self::NoticeClose,
        Self::LosePeer,
        Self::Fence,
        Self::StartVoter,
        Self::CrashVoter,
    ];

    pub fn is_fault(self) -> bool {
        matches!(
            self,
            Self::Crash | Self::Campaign | Self::Withdraw | Self::LosePeer | Self::CrashVoter
        )
    }

    fn text(self) -> &'static str {
        match self {
            Self::Start | Self::StartVoter => "starts",
            Self::Crash | Self::CrashVoter => "crashes",
            Self::Campaign => "sends Prepare for a new epoch",
            Self::Withdraw => "gives up its campaign",
            Self::HandleRequest => "its request reaches",
            Self::ReceiveReply => "receives the reply of",
            Self::Write => "writes a client's record",
            Self::Replicate => "replicates its log",
            Self::AcceptJoin => "accepts its peer as replica",
            Self::Shrink => "proposes an in-sync set without its peer",
            Self::CountIn => "gates and proposes an in-sync set with its peer",
            Self::AbortCountIn => "replaces its count-in by a shrink",
            Self::NoticeClose => "notices the closed session",
            Self::LosePeer => "times out and closes the session",
            Self::Fence => "sees a higher epoch and steps down",
        }
    }
}

/// One application of a [`Rule`].
#[derive(Clone, Copy, Debug)]
pub struct Step {
    pub rule: Rule,
    /// Meaningless for [`Rule::StartVoter`] and [`Rule::CrashVoter`].
    pub side: Side,
    /// The voter that takes part.
    pub voter: Option<usize>,
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (side, text) = (self.side, self.rule.text());
        match (self.rule, self.voter) {
            (_, None) => write!(f, "{side}: {text}"),
            (Rule::StartVoter | Rule::CrashVoter, Some(voter)) => {
                write!(f, "voter {voter}: {text}")
            }
            (_, Some(voter)) => write!(f, "{side}: {text} voter {voter}"),
        }
    }
}
