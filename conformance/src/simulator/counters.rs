// SPDX-License-Identifier: Apache-2.0
//! Coverage counters: how often each kind of event happened in a run or a range of seeds.

use std::collections::BTreeMap;
use std::fmt;

use super::swarm::Meetings;
use crate::simulator::check::Violation;

/// Event counts by name, in name order. Names are `group.thing`, for example `fault.torn`.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Counters {
    events: BTreeMap<&'static str, u64>,
    /// The features that have met.
    pub meetings: Meetings,
    /// For each known fault: the number of runs that have shown it, and the seed and the violation of one.
    pub known: BTreeMap<&'static str, (u64, u64, Violation)>,
}

impl Counters {
    /// Counts one.
    pub fn hit(&mut self, name: &'static str) {
        self.add(name, 1);
    }

    /// Counts several.
    pub fn add(&mut self, name: &'static str, times: u64) {
        *self.events.entry(name).or_default() += times;
    }

    /// How often it was hit.
    pub fn get(&self, name: &str) -> u64 {
        self.events.get(name).copied().unwrap_or(0)
    }

    /// The sum of a group.
    pub fn group(&self, group: &str) -> u64 {
        self.events
            .iter()
            .filter(|(name, _)| name.split('.').next() == Some(group))
            .map(|(_, times)| times)
            .sum()
    }

    /// Adds those of another run.
    pub fn merge(&mut self, other: &Self) {
        self.meetings.merge(&other.meetings);
        for (name, found) in &other.known {
            self.known
                .entry(name)
                .and_modify(|it| it.0 += found.0)
                .or_insert_with(|| found.clone());
        }
        for (name, times) in &other.events {
            self.add(name, *times);
        }
    }
}

impl fmt::Display for Counters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, times) in &self.events {
            writeln!(f, "{name:<40} {times:>12}")?;
        }
        self.meetings.fmt(f)?;
        self.known
            .iter()
            .try_for_each(|(name, (runs, seed, violation))| {
                writeln!(
                    f,
                    "known fault {name} in {runs} runs, such as seed {seed}: {violation}"
                )
            })
    }
}
