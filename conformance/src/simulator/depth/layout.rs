// SPDX-License-Identifier: Apache-2.0
//! The brokers of a depth run and their settings, as its features and its seed select them.

use std::sync::Arc;
use std::time::Duration;

use hind_ha::pair::{PairOptions, PairSettings};
use hind_ha::policy::IsolationPolicy;
use hind_model::site::SiteSettings;

use super::limits::Limits;
use super::{history, settings};
use crate::simulator::feature::Feature::*;
use crate::simulator::feature::Features;
use crate::simulator::hosts::acceptors::Acceptors;
use crate::simulator::hosts::{Broker, Configuration, Deployment, STALL_TIMEOUT};
use crate::simulator::planted::Planted;
use crate::simulator::random::Random;

/// The most brokers of a run.
pub(super) const MACHINES_MAX: usize = 4;

/// The brokers of the run's only node. Broker 0 is the primary.
#[derive(Debug)]
pub(super) struct Layout {
    pub features: Features,
    /// How many there are.
    pub machines: usize,
    /// How much slower clients are than those of a single broker.
    pub pace: u64,
    pub limits: Option<Limits>,
    pub history: Option<history::Settings>,
    /// For each machine, whether its port has `whilePassive=closed`.
    pub closes_port: [bool; MACHINES_MAX],
    /// A backup hands back to the primary when that has returned.
    failback: bool,
    group: &'static str,
    replacement_delay: Duration,
    planted: Option<Planted>,
    /// The processes so far.
    starts: u64,
}

impl Layout {
    pub fn new(features: Features, planted: Option<Planted>, random: &mut Random) -> Self {
        let pace = match features.has(Pair) {
            true => random.pick(&[5, 30, 120]),
            false => 1,
        };
        let mut layout = Self {
            features,
            machines: 1 + usize::from(features.has(Pair)),
            pace,
            limits: Limits::drawn(features, &mut random.fork()),
            // Drawn also without a history, so that the feature does not change the later draws.
            history: features
                .has(History)
                .then_some(history::Settings::drawn(pace, random)),
            closes_port: std::array::from_fn(|_| random.chance(85) && features.has(ClosedPorts)),
            failback: random.chance(50),
            group: "",
            replacement_delay: PairOptions::default().replacement_delay,
            planted,
            starts: 0,
        };
        if features.has(Spare) {
            layout.machines = random.pick(&[3, 3, 3, MACHINES_MAX]);
            // Only by the name do two backups recognise a primary that has lost its `node.state`.
            let is_named = random.chance(50) || layout.loses_files();
            layout.group = if is_named { "set" } else { "" };
            layout.replacement_delay = Duration::from_millis(random.pick(&[0, 30, 300, 2_000]));
        }
        layout
    }

    /// Whether there is more than one broker.
    pub fn is_replicated(&self) -> bool {
        self.machines > 1
    }

    /// Whether there is more than one backup.
    pub fn has_spares(&self) -> bool {
        self.machines > 2
    }

    /// Whether files are lost while a broker is down.
    pub fn loses_files(&self) -> bool {
        self.features.any(&[LostFiles, WipeBackup])
    }

    fn pair(&self, broker: Broker) -> PairSettings {
        let mut pair = broker.pair(self.failback);
        pair.group = self.group.into();
        // A configuration with several other brokers names no single peer.
        pair.peer_address.take_if(|_| self.has_spares());
        for (feature, isolation) in [
            (SplitBrain, Some(IsolationPolicy::Available)),
            (SafeStandby, Some(IsolationPolicy::SafeStandby)),
            (Witness, None),
        ] {
            if self.features.has(feature) {
                pair.isolation = isolation;
            }
        }
        pair
    }
}

impl Deployment for Layout {
    const IS_OBSERVED: bool = true;

    fn sizes(&self) -> Vec<usize> {
        vec![self.machines]
    }

    fn configuration(&mut self, broker: Broker) -> Configuration {
        self.starts += 1;
        let (mut node, mut history) = (settings::node(self.limits.as_ref()), self.history);
        match self.planted {
            Some(Planted::CountsLittle) => {
                node.engine.global_max_bytes = node.engine.global_max_bytes.map(|it| 5 * it)
            }
            Some(Planted::SuspendsHistory) if self.starts == 3 => history = None,
            Some(Planted::KeepsHistoryTooLong) => history = history.map(|it| it.times(2)),
            _ => {}
        }
        if let Some(history) = history {
            history.apply(&mut node);
        }
        node.pair = self.is_replicated().then(|| self.pair(broker));
        Configuration {
            node: node.into(),
            sites: SiteSettings::default(),
        }
    }

    fn has_small_budgets(&self) -> bool {
        self.features.has(SmallBudget)
    }

    fn acceptors(&self) -> Acceptors {
        settings::acceptors(self.is_replicated())
    }

    fn pair_options(&self, broker: Broker) -> PairOptions {
        PairOptions {
            closes_port: self.closes_port[broker.rank],
            replacement_delay: self.replacement_delay,
            min_in_sync: 1 + u32::from(self.features.has(MinInSync)),
            stall_timeout: Some(STALL_TIMEOUT),
            ..PairOptions::default()
        }
    }

    fn has_voters(&self) -> bool {
        self.features.has(Voters)
    }
}

/// The address of a machine's broker.
pub(super) fn address(rank: usize) -> Arc<str> {
    Broker { node: 0, rank }.address().into()
}

/// The machine that has this address.
pub(super) fn machine_at(text: &str) -> Option<usize> {
    (0..MACHINES_MAX).find(|number| *address(*number) == *text)
}
