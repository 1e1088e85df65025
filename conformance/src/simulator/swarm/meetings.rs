// SPDX-License-Identifier: Apache-2.0
//! Which pairs of features have met: both took effect on the addresses that one consumed message has passed.

use std::fmt;

use crate::simulator::feature::{Feature, Features, Scope};

/// For each feature, those that it has met.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Meetings(Vec<Features>);

impl Meetings {
    pub(super) fn add(&mut self, features: Features) {
        self.0
            .resize(Features::ALL.iter().count(), Features::default());
        for feature in features.iter() {
            self.0[feature as usize] |= features;
        }
    }

    /// Adds those of other runs.
    pub fn merge(&mut self, other: &Self) {
        self.0
            .resize(self.0.len().max(other.0.len()), Features::default());
        for (own, other) in self.0.iter_mut().zip(&other.0) {
            *own |= *other;
        }
    }

    /// The features of the swarm that have never taken effect.
    pub fn unused(&self) -> Features {
        Features::ALL
            .iter()
            .filter(|it| it.scope() != Scope::Depth && !self.have_met(*it, *it))
            .collect()
    }

    fn have_met(&self, one: Feature, other: Feature) -> bool {
        self.0.get(one as usize).is_some_and(|it| it.has(other))
    }
}

impl fmt::Display for Meetings {
    /// Lists the pairs that have met or the others, whichever are fewer.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return Ok(());
        }
        let later = |one: Feature| {
            Features::ALL
                .iter()
                .skip(one as usize + 1)
                .filter(|it| it.scope() != Scope::Depth)
        };
        let pairs = || {
            Features::ALL
                .iter()
                .flat_map(|one| later(one).map(move |it| (one, it)))
        };
        let (met, all) = (
            pairs().filter(|it| self.have_met(it.0, it.1)).count(),
            pairs().count(),
        );
        let lists_met = met < all / 2;
        for one in Features::ALL.iter() {
            let listed =
                Features::from_iter(later(one).filter(|it| self.have_met(one, *it) == lists_met));
            if listed != Features::default() {
                writeln!(
                    f,
                    "{one:?} has {}met {listed:?}",
                    if lists_met { "" } else { "not " }
                )?;
            }
        }
        writeln!(f, "{met} of {all} pairs of features have met")
    }
}
