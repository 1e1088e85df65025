// SPDX-License-Identifier: Apache-2.0
//! The faults that are known and not yet mended.
//!
//! They excuse nothing: a run that shows one names it, and the tests expect the scenario of each to fail. The names only keep a
//! search from reporting them as new. When a fault is mended, delete it here and add its scenario to `scenarios.txt`.

use super::Failure::Restart;
use super::case::Case;

use super::{Finding, Kind, Oracle};
use crate::simulator::feature::Feature::*;
use crate::simulator::swarm::scenario::Scenario;

/// A fault of the broker that an open issue describes.
#[derive(Debug)]
pub struct KnownFault {
    /// Its name in reports.
    pub name: &'static str,
    /// The issue that is to mend it.
    pub issue: u32,
    /// The features of runs that show it, and a seed that does. A seed that no longer does only makes the test longer.
    pub features: &'static str,
    pub seed: u64,
    /// The checks that find it.
    checks: &'static [&'static str],
    signature: Signature,
}

/// What tells a fault from others that the same check finds.
#[derive(Debug)]
enum Signature {
    /// The copy that was wrong, and the time of the finding.
    Copy(fn(Case<'_>, u64) -> bool),
    Run(fn(&Oracle, &Scenario, &Finding) -> bool),
}

pub(super) fn recognise(
    finding: &Finding,
    oracle: &Oracle,
    scenario: &Scenario,
) -> Option<&'static KnownFault> {
    let case = finding
        .copy
        .and_then(|it| Case::of(oracle, scenario, it.0, it.1));
    KNOWN_FAULTS
        .iter()
        .filter(|it| it.checks.contains(&finding.violation.check))
        .find(|it| match it.signature {
            Signature::Copy(matches) => case.is_some_and(|it| matches(it, finding.at)),
            Signature::Run(matches) => matches(oracle, scenario, finding),
        })
}

/// All of them.
pub const KNOWN_FAULTS: &[KnownFault] = &[
    KnownFault {
        name: "clock_error_stops_retention",
        issue: 90,
        features: "Retention,ClockStep",
        seed: 3,
        checks: &["retention"],
        signature: Signature::Copy(|it, at| *it.oracle.incidents.clock_offsets(0, at).end() > 0),
    },
    KnownFault {
        name: "clock_error_deletes_history",
        issue: 90,
        features: "Retention,ClockStep",
        seed: 3,
        checks: &["no_loss"],
        signature: Signature::Copy(|it, at| {
            it.place.kind == Kind::Stream
                && it.address.has(Retention)
                && *it.oracle.incidents.clock_offsets(it.sent.at, at).end() > 0
        }),
    },
    KnownFault {
        name: "clock_error_ends_session",
        issue: 90,
        features: "Mqtt,ClockStep",
        seed: 2,
        checks: &["no_loss", "sessions", "mirror"],
        signature: Signature::Run(|oracle, _, it| {
            let offsets = oracle.incidents.clock_offsets(0, it.at);
            it.copy.map_or(
                it.violation.check == "sessions" || it.violation.what.contains("device"),
                |it| it.1.kind == Kind::Session,
            ) && offsets.end() - offsets.start() >= 3_600_000
        }),
    },
    KnownFault {
        name: "mirror_orders_sessions_by_clock",
        issue: 90,
        features: "Mirror,Resubscribe,SkewedClocks,Pair,Kill",
        seed: 16,
        checks: &["mirror", "stuck", "leftover"],
        signature: Signature::Run(|oracle, scenario, it| {
            scenario.has(Mirror)
                && scenario.features.any(&[Mqtt, Devices])
                && ["device", "without a cause"]
                    .iter()
                    .any(|text| it.violation.what.contains(text))
                && oracle.incidents.clock_offsets(0, it.at) != (0..=0)
        }),
    },
    KnownFault {
        name: "restart_keeps_unused_queues",
        issue: 90,
        features: "AutoCreate,Kill",
        seed: 17,
        checks: &["auto_delete"],
        signature: Signature::Run(|oracle, _, it| {
            oracle
                .incidents
                .during(0, it.at)
                .any(|it| it.is(&[Restart]))
        }),
    },
    KnownFault {
        name: "emptied_queues_never_deleted",
        issue: 90,
        features: "AutoCreate,Expiry,Purge",
        seed: 8,
        checks: &["auto_delete"],
        signature: Signature::Run(|_, scenario, _| scenario.features.any(&[Expiry, Purge, Move])),
    },
];
