// SPDX-License-Identifier: Apache-2.0
//! The faults that are known and not yet mended.
//!
//! They excuse nothing: a run that shows one names it, and the tests expect the scenario of each to fail. The names only keep a
//! search from reporting them as new. When a fault is mended, delete it here and add its scenario to `scenarios.txt`.

use super::{Event, Finding, Oracle};
use crate::simulator::feature::Feature::Mirror;
use crate::simulator::swarm::scenario::Scenario;

/// A fault of the broker that docs/reference/guarantees.md lists.
#[derive(Debug)]
pub struct KnownFault {
    /// Its name in reports.
    pub name: &'static str,
    /// The features of runs that show it, and a seed that does. A seed that no longer does only makes the test longer.
    pub features: &'static str,
    pub seed: u64,
    /// The checks that find it.
    checks: &'static [&'static str],
    /// What tells it from other faults that the same checks find.
    signature: fn(&Oracle, &Scenario, &Finding) -> bool,
}

pub(super) fn recognise(
    finding: &Finding,
    oracle: &Oracle,
    scenario: &Scenario,
) -> Option<&'static KnownFault> {
    KNOWN_FAULTS
        .iter()
        .filter(|it| it.checks.contains(&finding.violation.check))
        .find(|it| (it.signature)(oracle, scenario, finding))
}

/// All of them.
pub const KNOWN_FAULTS: &[KnownFault] = &[KnownFault {
    name: "mirror_drops_gap_of_stream",
    features: "Pair,Cluster,Mirror,DualMirror,OpenWire,Topic,History,Divert,Delay,DeadLetters,NonDurable,AmqpBridge,Pause,Retry,Retention,PowerLoss,WipeTarget,PurgeMirror",
    seed: 1799039288030242449,
    checks: &["gap"],
    signature: |oracle, scenario, _| {
        scenario.has(Mirror) && oracle.incidents.has(0, Event::Divergence)
    },
}];
