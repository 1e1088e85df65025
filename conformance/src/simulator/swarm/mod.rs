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
mod copies;
mod devices;
mod diagnosis;
mod disaster;
mod drain;
mod faults;
mod jobs;
mod monitor;
mod planted;
mod purposes;
mod tracker;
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

use self::broker_xml::Instances;
pub use self::meetings::Meetings;
pub use self::oracle::{KNOWN_FAULTS, KnownFault, table as guarantees};
use self::scenario::Scenario;
use self::world::World;

use super::random::Random;
use super::run::{Failure, Options, Report, catch_panic};

type Hosts = super::hosts::Hosts<Instances>;

pub(super) fn run(options: &Options) -> Result<Report, Failure> {
    let scenario = Scenario::new(options.seed, options.features());
    let options = &Options {
        features: Some(scenario.features),
        ..*options
    };
    let mut trace = options.trace();
    trace.line(0, format_args!("world"), format_args!("{scenario:?}"));
    let mut world = World::new(Hosts::new(
        Instances::new(scenario, options.planted),
        Random::new(options.seed),
        trace,
        options.planted,
    ));
    let result = catch_panic(|| run::play(&mut world));
    world
        .hosts
        .report(options, result.map(|()| world.oracle.sent.len() as u64))
}
