// SPDX-License-Identifier: Apache-2.0
//! Findings: what is wrong with a broker. The engine keeps the list, and the host contributes what only it knows. `hind why`, the
//! console, the health report and the metrics select from that list.

mod cause;

pub use cause::{Cause, Class};

/// The findings that only the host knows.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct HostFindings {
    pub faults: Vec<HostFault>,
    /// The latest first.
    pub warnings: Vec<Warning>,
}

/// A fault that the health report names.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HostFault {
    pub cause: Cause,
    pub text: String,
    pub remedy: String,
}

/// The WARN or ERROR lines of one id whose condition is not known to have ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Warning {
    pub id: &'static str,
    /// From the catalogue, in Markdown.
    pub meaning: &'static str,
    pub action: &'static str,
    pub standing: Standing,
    pub count: u64,
    /// When the last was logged, in ms since 1970.
    pub last: u64,
    /// The latest lines that differ, the latest first. Only a user who may read the log sees them.
    pub lines: Vec<String>,
}

/// What a [`Warning`] is to the list of findings.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Standing {
    /// A note.
    Event,
    /// A finding of the cause [`Cause::LogWarning`].
    Lasting,
    /// A note while there is a finding of one of these causes, which reports the condition.
    With(&'static [Cause]),
}

impl HostFindings {
    /// The cause of each finding.
    pub fn causes(&self) -> impl Iterator<Item = Cause> {
        let lasting = self
            .warnings
            .iter()
            .filter(|it| it.standing == Standing::Lasting);
        let faults = self.faults.iter().map(|it| it.cause);
        faults.chain(lasting.map(|_| Cause::LogWarning))
    }
}
