// SPDX-License-Identifier: Apache-2.0
//! How a seed draws its features: for one of the ordinary set-ups, which most users run, or from everything.

use std::fmt;
use std::str::FromStr;

use super::depth;
use super::feature::Feature::{self, *};
use super::feature::Features;
use super::random::Random;

/// How many of a hundred seeds draw a depth run, if their set-up allows one.
const DEPTH_PERCENT: u64 = 25;

/// The set-ups from which a seed draws.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Draw {
    /// [`Draw::Ordinary`] for an even seed, and [`Draw::Full`] for an odd one.
    #[default]
    Both,
    /// The ordinary set-ups, in turn.
    Ordinary,
    /// Any features.
    Full,
    /// This set-up.
    Only(Setup),
}

/// The brokers of a run, and what connects them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Setup(usize);

/// The name of each set-up, and the features that it needs: one of each list. A run has the last set-up that fits.
const SETUPS: [(&str, &[&[Feature]]); 14] = [
    ("single-broker", &[]),
    ("pair", &[&[Pair]]),
    ("pair-with-arbiter", &[&[Witness, Voters]]),
    ("set-of-three", &[&[Spare]]),
    ("shared-store", &[&[SharedStore]]),
    ("cluster", &[&[Cluster]]),
    ("cluster-of-pairs", &[&[Cluster], &[Pair]]),
    ("cluster-with-arbiters", &[&[Cluster], &[Witness]]),
    ("cluster-with-sets", &[&[Cluster], &[Spare]]),
    ("cluster-of-shared-stores", &[&[Cluster], &[SharedStore]]),
    (
        "bridges",
        &[&[
            CoreBridge,
            AmqpBridge,
            RemoteCluster,
            RemoteDivert,
            RemoteFilter,
        ]],
    ),
    ("chain-of-nodes", &[&[NodeChain]]),
    (
        "federation",
        &[&[
            QueueFederation,
            AddressFederation,
            CoreFederation,
            TwoWayFederation,
        ]],
    ),
    ("mirror", &[&[Mirror]]),
];

/// Features that vary a set-up, each with its chance in percent where it fits.
const VARIANTS: [(Feature, u64); 4] = [
    (Witness, 50),
    (Spare, 25),
    (AllPaired, 50),
    (RemoteCluster, 25),
];

impl Setup {
    /// The last ordinary one. It connects two of those before it.
    const BRIDGES: Self = Self(10);
    /// The last one that a depth run can have.
    const SET_OF_THREE: Self = Self(3);

    /// The set-up of a run.
    pub fn of(features: Features) -> Self {
        let fits = |it: &(&str, &[&[Feature]])| it.1.iter().all(|it| features.any(it));
        Self(
            SETUPS
                .iter()
                .rposition(fits)
                .expect("the first needs nothing"),
        )
    }

    /// Whether the ordinary search draws it.
    pub fn is_ordinary(self) -> bool {
        self <= Self::BRIDGES
    }

    /// The least features that it has.
    fn base(self, random: &mut Random) -> Features {
        match self {
            Self::BRIDGES => {
                Self(random.index(Self::BRIDGES.0)).base(random)
                    | random.pick(&[CoreBridge, AmqpBridge])
            }
            _ => Features::from_iter(SETUPS[self.0].1.iter().map(|it| it[0])).completed(),
        }
    }

    fn draw(self, random: &mut Random) -> Features {
        if self <= Self::SET_OF_THREE && random.chance(DEPTH_PERCENT) {
            let mut drawn = std::iter::repeat_with(|| depth::draw(random));
            return drawn
                .find(|it| Self::of(*it) == self)
                .expect("it has no end");
        }
        let fits = |base: Features, feature: Feature| {
            let more = (base | feature).completed();
            Self::of(more) == self && more.conflict().is_none()
        };
        let mut base = self.base(random);
        for (variant, percent) in VARIANTS {
            let more = base | variant;
            if more.completed() == more && fits(base, variant) && random.chance(percent) {
                base = more;
            }
        }
        let allowed = Features::ALL.iter().filter(|it| fits(base, *it));
        base.with_drawn(allowed.collect(), random)
    }
}

impl Draw {
    /// The features of a seed.
    pub fn features(self, seed: u64) -> Features {
        let mut random = Random::new(seed);
        let mut of_features = random.fork();
        match self {
            Self::Both if seed.is_multiple_of(2) => Self::Ordinary.features(seed),
            Self::Ordinary => {
                // Their number is odd, so the even seeds reach each of them too.
                const COUNT: u64 = Setup::BRIDGES.0 as u64 + 1;
                Setup((seed % COUNT) as usize).draw(&mut of_features)
            }
            Self::Only(setup) => setup.draw(&mut of_features),
            Self::Both | Self::Full if random.fork().chance(DEPTH_PERCENT) => {
                depth::draw(&mut of_features)
            }
            Self::Both | Self::Full => {
                Features::default().with_drawn(Features::ALL, &mut of_features)
            }
        }
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(SETUPS[self.0].0)
    }
}

impl FromStr for Draw {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let halves = [
            ("both", Self::Both),
            ("ordinary", Self::Ordinary),
            ("full", Self::Full),
        ];
        let setups = SETUPS
            .iter()
            .enumerate()
            .map(|(index, it)| (it.0, Self::Only(Setup(index))));
        let all = halves.into_iter().chain(setups);
        let found = all.clone().find(|it| it.0.eq_ignore_ascii_case(text));
        found.map(|it| it.1).ok_or_else(|| {
            let names = Vec::from_iter(all.map(|it| it.0)).join(", ");
            format!("{text} is none of the draws {names}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulator::run::check_features;

    /// The runs of each set-up.
    fn count(draw: Draw, seeds: impl Iterator<Item = u64>) -> [u64; SETUPS.len()] {
        let mut counts = [0; SETUPS.len()];
        for features in seeds.map(|it| draw.features(it)) {
            assert_eq!(check_features(features), Ok(()), "{features:?}");
            counts[Setup::of(features).0] += 1;
        }
        counts
    }

    #[test]
    fn half_of_the_seeds_are_spread_evenly_over_the_ordinary_set_ups() {
        let mut even = [0; SETUPS.len()];
        even[..=Setup::BRIDGES.0].fill(50);
        assert_eq!(count(Draw::Both, (0..1_100).step_by(2)), even);
        assert_eq!(count(Draw::Ordinary, 0..550), even);
    }

    #[test]
    fn the_other_half_reaches_every_feature_and_a_quarter_of_it_are_depth_runs() {
        let drawn = Vec::from_iter((1..2_000).step_by(2).map(|it| Draw::Both.features(it)));
        assert_eq!(drawn.iter().copied().try_for_each(check_features), Ok(()));
        assert_eq!(
            drawn.iter().fold(Features::default(), |all, it| all | *it),
            Features::ALL
        );
        assert!((200..300).contains(&drawn.iter().filter(|it| it.has(StompInDepth)).count()));
    }

    #[test]
    fn the_ordinary_half_lacks_only_the_features_of_other_set_ups() {
        let drawn = (0..1_000).fold(Features::default(), |all, it| {
            all | Draw::Ordinary.features(it)
        });
        for feature in Features::ALL.iter() {
            let is_ordinary = Setup::of(Features::from(feature).completed()).is_ordinary();
            assert_eq!(drawn.has(feature), is_ordinary, "{feature:?}");
        }
    }

    #[test]
    fn a_set_up_that_is_named_is_the_only_one_drawn() {
        for (index, (name, _)) in SETUPS.iter().enumerate() {
            assert_eq!(
                count(name.parse().expect("a draw"), 0..30)[index],
                30,
                "{name}"
            );
        }
        assert!(
            "pairs"
                .parse::<Draw>()
                .is_err_and(|it| it.contains("ordinary, full, single-broker"))
        );
    }
}
