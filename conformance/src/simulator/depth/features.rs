// SPDX-License-Identifier: Apache-2.0
//! Which features a depth run can have together, and how a seed draws them.

use crate::simulator::feature::Feature::{self, *};
use crate::simulator::feature::Features;
use crate::simulator::random::Random;

/// Each feature of a depth run, with its chance in percent if the features before it allow it.
const CHANCES: &[(Feature, u64)] = &[
    (StompInDepth, 100),
    (Pair, 55),
    (SplitBrain, 17),
    (Witness, 25),
    (Voters, 25),
    (SafeStandby, 25),
    (Spare, 25),
    (ClosedPorts, 20),
    (MinInSync, 8),
    (WipeBackup, 8),
    (Partition, 85),
    (MqttInDepth, 25),
    (CoreInDepth, 25),
    (AmqpInDepth, 30),
    (Paging, 45),
    (Block, 12),
    (Fail, 14),
    (Drop, 16),
    (Groups, 20),
    (Ring, 20),
    (LastValue, 20),
    (History, 15),
    (SmallBudget, 80),
    (Kill, 85),
    (PowerLoss, 60),
    (Stop, 50),
    (Suspend, 80),
    (Reset, 80),
    (SlowDisk, 60),
    (FullDisk, 60),
    (DiskErrors, 75),
    (BitRot, 60),
    (Exhaustion, 12),
    (LostFiles, 20),
    (Outages, 40),
    (Stalls, 40),
    (EmptyPrimary, 40),
];

const POLICIES: &[Feature] = &[Block, Fail, Drop];
const ISOLATIONS: &[Feature] = &[SplitBrain, SafeStandby, Witness, Voters];
const BESIDE_STOMP: &[Feature] = &[MqttInDepth, CoreInDepth, AmqpInDepth];

/// No feature of the first list goes with another feature of the second, for this reason.
const CONFLICTS: &[(&[Feature], &[Feature], &str)] = &[
    (
        POLICIES,
        POLICIES,
        "only one address has a policy other than PAGE",
    ),
    (
        ISOLATIONS,
        ISOLATIONS,
        "a pair has one isolation policy or arbiter",
    ),
    (
        POLICIES,
        &[MqttInDepth, CoreInDepth],
        "these clients do not handle a full address",
    ),
    (
        &[Groups, Ring, LastValue],
        BESIDE_STOMP,
        "only the STOMP clients know such queues",
    ),
    (
        &[SplitBrain, WipeBackup],
        BESIDE_STOMP,
        "only the model of STOMP allows two active brokers",
    ),
    (
        &[SafeStandby],
        &[ClosedPorts],
        "the active broker needs the proof of its replica's death",
    ),
];

/// The features of a depth run. It has most faults, so that they overlap.
pub fn draw(random: &mut Random) -> Features {
    CHANCES
        .iter()
        .fold(Features::default(), |drawn, &(feature, percent)| {
            let more = drawn | feature;
            let fits = more.completed() == more && check_features(more).is_ok();
            if random.chance(percent) && fits {
                more
            } else {
                drawn
            }
        })
}

/// Checks that a depth run can have these features.
///
/// # Errors
/// Names a feature that it cannot have, and the reason.
pub fn check_features(features: Features) -> Result<(), String> {
    let known = Features::from_iter(CHANCES.iter().map(|it| it.0));
    if let Some(unknown) = features.iter().find(|it| !known.has(*it)) {
        return Err(format!(
            "a depth run cannot have {unknown:?}; choose from {known:?}"
        ));
    }
    if features.has(Partition) && !features.has(Pair) {
        return Err("a single broker cannot have a Partition; add Pair".to_owned());
    }
    for (these, those, why) in CONFLICTS {
        if let Some(one) = these.iter().find(|it| features.has(**it))
            && let Some(other) = those.iter().find(|it| *it != one && features.has(**it))
        {
            return Err(format!(
                "a depth run cannot have both {one:?} and {other:?}, because {why}; remove one"
            ));
        }
    }
    Ok(())
}
