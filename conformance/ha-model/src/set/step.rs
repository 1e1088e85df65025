// SPDX-License-Identifier: Apache-2.0
//! The names of the transition rules, and the labels of steps in a trace.

use std::fmt;

use super::broker::Message;
use super::identity::Host;
use super::{Policy, Set};

/// A transition rule. The liveness check takes the first that is enabled, so a timeout follows what can prevent it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    Deliver,
    Start,
    Fsync,
    Renew,
    GiveWay,
    Serve,
    EndWait,
    Cut,
    Join,
    JoinAsSpare,
    Replicate,
    MarkIn,
    SendCountedIn,
    Shrink,
    SendVacancy,
    TakeOver,
    Activate,
    Ask,
    Claim,
    ClaimBetterCopy,
    LoseRight,
    StopServing,
    Send,
    Crash,
    BreakLink,
    LoseLease,
    HandOver,
    Displace,
    GiveUp,
    Stall,
}

impl Rule {
    /// The rules that the configuration and the faults of `model` enable.
    pub fn expected_in(model: &Set) -> Vec<Self> {
        use Rule::*;
        let (policy, faults) = (model.policy, model.faults);
        let (arbiter, cuts) = (policy == Policy::Arbiter, faults.link_failures > 0);
        let groups: [(bool, &[Self]); _] = [
            (true, &[Deliver, Join, JoinAsSpare, Replicate, MarkIn]),
            (true, &[SendCountedIn, Shrink, SendVacancy, Crash, Start]),
            (model.messages > 0, &[Send, Cut]),
            (cuts, &[BreakLink]),
            (arbiter, &[Claim, Serve]),
            (arbiter && cuts, &[LoseLease, Renew, GiveWay]),
            (!arbiter, &[EndWait, TakeOver, Ask]),
            (!arbiter && faults.crashes > 1, &[Activate]),
            (policy == Policy::Safe, &[LoseRight]),
            (policy == Policy::Standby, &[StopServing]),
            (faults.hand_overs > 0, &[HandOver]),
            (faults.displacements > 0, &[Displace]),
            (faults.give_ups > 0, &[GiveUp]),
            (
                !arbiter && faults.give_ups > 0 && faults.hand_overs > 0,
                &[ClaimBetterCopy],
            ),
            (faults.stalls > 0, &[Stall, Fsync]),
        ];
        let enabled = groups.into_iter().filter(|(enabled, _)| *enabled);
        enabled.flat_map(|(_, rules)| rules).copied().collect()
    }

    pub fn is_fault(self) -> bool {
        self >= Self::Crash
    }

    /// The other broker of the step, if any, follows this text.
    fn text(self) -> &'static str {
        match self {
            Self::Deliver => "its message reaches",
            Self::Start => "starts",
            Self::Fsync => "completes its fsync",
            Self::Renew => "renews its lease",
            Self::GiveWay => "finds another holder and steps down",
            Self::Serve => "writes the claimed epoch and serves",
            Self::EndWait => "drops its right on the Hello of",
            Self::Cut => "cuts its tail to join",
            Self::Join => "marks OUT and becomes the replica of",
            Self::JoinAsSpare => "marks OUT and becomes a spare of",
            Self::Replicate => "replicates its log to",
            Self::MarkIn => "marks IN to count in",
            Self::SendCountedIn => "sends CountedIn to",
            Self::Shrink => "marks SOLE and continues without",
            Self::SendVacancy => "sends Vacancy to",
            Self::TakeOver => "takes over from",
            Self::Activate => "activates as the sole holder",
            Self::Ask => "sends Ask, and is promised an epoch by",
            Self::Claim => "claims at the arbiter",
            Self::ClaimBetterCopy => "claims with a better copy than",
            Self::LoseRight => "its right to take over expires",
            Self::StopServing => "stops serving without a lease",
            Self::Send => "writes a producer's message",
            Self::Crash => "crashes",
            Self::BreakLink => "loses its link to",
            Self::LoseLease => "loses its replica and the arbiter",
            Self::HandOver => "marks OUT and sends HandOver to",
            Self::Displace => "sends Spare to its replica",
            Self::GiveUp => "gives up its files",
            Self::Stall => "its fsync stalls",
        }
    }
}

/// One application of a [`Rule`].
#[derive(Clone, Copy, Debug)]
pub struct Step {
    pub rule: Rule,
    pub host: Host,
    pub other: Option<Host>,
    pub message: Option<Message>,
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.host, self.rule.text())?;
        if let Some(other) = self.other {
            write!(f, " {other:?}")?;
        }
        match self.message {
            Some(message) => write!(f, " ({message:?})"),
            None => Ok(()),
        }
    }
}
