// SPDX-License-Identifier: Apache-2.0
//! The simulation in which all features meet. A seed draws a few features, and from them a whole deployment.
//!
//! ```text
//! seed ─▶ features ─▶ scenario ─▶ broker.xml ─▶ hosts ◀── faults, operator
//!                        │                        ▲ five protocols
//!                        ▼                        ▼
//!                      oracle ◀──────── producers, consumers
//! ```
//!
//! Start reading at `run.rs`. Drawing a subset of the features for each run is known as swarm testing.

mod broker_xml;
mod connection;
mod consumer;
mod devices;
mod diagnosis;
mod disaster;
mod drain;
mod faults;
mod jobs;
mod monitor;
mod purposes;
mod traffic;

mod inspection;
mod meetings;
mod message;
mod operator;
mod oracle;
mod producer;
mod run;
mod scenario;
mod wire;
mod world;

use std::panic::{AssertUnwindSafe, catch_unwind};

use self::broker_xml::Instances;
pub use self::meetings::Meetings;
pub use self::oracle::{KNOWN_FAULTS, KnownFault, table as guarantees};
use self::scenario::Scenario;
use self::world::World;
use super::check::Violation;
pub use super::feature::Features;
use super::random::Random;
use super::world::{Failure, Options, Report, replay_command};

type Hosts = super::hosts::Hosts<Instances>;

/// The first seed of this simulation. All later ones belong to it too.
pub const FIRST_SEED: u64 = 1_000_000_000;
/// With how many seeds shrinking tries a smaller set of features.
const SHRINKING_SEEDS: u64 = 4;

fn features_of(options: &Options) -> Features {
    options
        .features
        .unwrap_or_else(|| Features::drawn(&mut Random::new(options.seed).fork()))
}

pub(super) fn run(options: &Options) -> Result<Report, Failure> {
    let scenario = Scenario::new(options.seed, features_of(options));
    let options = &Options {
        features: Some(scenario.features),
        ..*options
    };
    let mut trace = options.trace();
    trace.line(0, format_args!("world"), format_args!("{scenario:?}"));
    let mut world = World::new(Hosts::new(
        Instances::new(scenario),
        Random::new(options.seed),
        trace,
        options.planted,
    ));
    let result = catch_unwind(AssertUnwindSafe(|| run::play(&mut world))).unwrap_or_else(|panic| {
        let text = panic
            .downcast_ref::<String>()
            .map(String::as_str)
            .or(panic.downcast_ref::<&str>().copied());
        Err(Violation::new("panic", text.unwrap_or_default().to_owned()))
    });
    world
        .hosts
        .report(options, result.map(|()| world.oracle.sent.len() as u64))
}

/// Removes features from a failed run while the same check fails. Returns the rest in words, and the command that replays it.
pub fn shrink(options: &Options, failure: &Failure) -> String {
    let (mut features, mut smallest) = (features_of(options), failure.clone());
    for feature in features.iter().rev() {
        let fewer = features.without(feature);
        let seeds = (smallest.seed..smallest.seed + SHRINKING_SEEDS).filter(|_| fewer != features);
        let mut failures = seeds.filter_map(|seed| {
            run(&Options {
                seed,
                features: Some(fewer),
                quiet: true,
                ..*options
            })
            .err()
        });
        if let Some(found) = failures.find(|it| it.violation.check == failure.violation.check) {
            (features, smallest) = (fewer, found);
        }
    }
    format!(
        "it needs only: {}\n{}\nreplay that: {}",
        features.in_words(),
        smallest.violation,
        replay_command(smallest.seed, Some(features))
    )
}
