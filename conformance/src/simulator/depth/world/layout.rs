// SPDX-License-Identifier: Apache-2.0
//! The brokers of a run and their HA settings, as the seed selects them.

use std::sync::Arc;
use std::time::Duration;

use hind_ha::pair::{PairOptions, PairSettings};
use hind_ha::policy::{ArbiterLoss, IsolationPolicy, MergePolicy};

use super::loss::loses_files;
use crate::simulator::random::Random;

/// The offset between the seeds of one workload in different layouts. The digit of `PAIRS` selects: 0 a single broker, 1 a
/// pair with the isolation policy `safe`, 2 one with `available` (if all clients use STOMP), 3 one with `safe-standby`,
/// 4 one with an arbiter, and 5 one on which its cluster votes.
pub const PAIRS: u64 = 10_000_000;
/// Added to the seed of a pair: it has one or two further backups.
pub const SPARES: u64 = 100_000_000;
/// Added to the seed of a pair, with or without spares: most brokers close their port while they are passive, and a
/// quarter of the runs have `min-in-sync` 2.
pub const CLOSED_PORTS: u64 = 2 * SPARES;

/// Seeds below this have only STOMP clients. The model does not define what other clients may rely on in a split brain.
pub(super) const ALL_STOMP: u64 = 2_000_000;
/// The most brokers of a run.
pub(super) const MACHINES_MAX: usize = 4;

/// The brokers of a run. Broker 0 is the primary.
#[derive(Debug)]
pub(super) struct Layout {
    /// How many there are.
    pub machines: usize,
    /// `None`: they ask an arbiter.
    pub isolation: Option<IsolationPolicy>,
    /// A backup hands back to the primary when that has returned.
    pub failback: bool,
    /// The seed is one with spares or closed ports. Those have further faults.
    pub is_extended: bool,
    /// `min-in-sync`.
    pub min_in_sync: u32,
    /// For each machine, whether its port has `whilePassive=closed`.
    pub closes_port: [bool; MACHINES_MAX],
    group: &'static str,
    replacement_delay: Duration,
}

impl Layout {
    /// The layout of a seed, without failback. It draws nothing for a seed without spares or closed ports.
    pub fn of(seed: u64, random: &mut Random) -> Self {
        let isolation = isolation_of(seed);
        let mut layout = Self {
            machines: 1 + usize::from(isolation.is_some()),
            isolation: isolation.unwrap_or(Some(IsolationPolicy::Safe)),
            failback: false,
            is_extended: isolation.is_some() && !(seed / SPARES).is_multiple_of(4),
            min_in_sync: 1,
            group: "",
            replacement_delay: PairOptions::default().replacement_delay,
            closes_port: [false; MACHINES_MAX],
        };
        if layout.is_extended && seed / SPARES % 2 == 1 {
            layout.machines = random.pick(&[3, 3, 3, MACHINES_MAX]);
            // Only by the name do two backups recognise a primary that has lost its `node.state`.
            let is_named = random.chance(50) || loses_files(seed);
            layout.group = if is_named { "set" } else { "" };
            layout.replacement_delay = Duration::from_millis(random.pick(&[0, 30, 300, 2_000]));
        }
        if layout.is_extended && seed / CLOSED_PORTS % 2 == 1 {
            // Under `safe-standby` the active broker needs the proof of its replica's death.
            let may_close = layout.isolation != Some(IsolationPolicy::SafeStandby);
            layout.closes_port = std::array::from_fn(|_| may_close && random.chance(85));
            layout.min_in_sync = random.pick(&[1, 1, 1, 2]);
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

    /// The HA settings of a broker, unless it is the only one.
    pub fn settings(&self, number: usize) -> Option<(PairSettings, PairOptions)> {
        let settings = PairSettings {
            primary: number == 0,
            coordination: None,
            group: Arc::from(self.group),
            address: address(number),
            // A configuration with several other brokers names no single peer.
            peer_address: (!self.has_spares()).then(|| address(1 - number)),
            allow_failback: self.failback,
            saved_max: Some(2),
            isolation: self.isolation,
            arbiter_loss: ArbiterLoss::Stop,
            merge: MergePolicy::Auto,
        };
        let options = PairOptions {
            closes_port: self.closes_port[number],
            replacement_delay: self.replacement_delay,
            min_in_sync: self.min_in_sync,
        };
        self.is_replicated().then_some((settings, options))
    }

    /// Some of the machines, at least one, by their numbers.
    pub fn some_machines(&self, random: &mut Random) -> Vec<usize> {
        let chosen = match self.has_spares() {
            true => random.between(1, (1 << self.machines) - 1),
            false => random.pick(&[0b11, 0b01, 0b10]),
        };
        let numbers = 0..self.machines;
        numbers.filter(|it| chosen >> it & 1 == 1).collect()
    }
}

/// The address of a machine's broker.
pub(super) fn address(number: usize) -> Arc<str> {
    Arc::from(format!("machine{number}:61616"))
}

/// The machine that has this address.
pub(super) fn machine_at(text: &str) -> Option<usize> {
    (0..MACHINES_MAX).find(|number| *address(*number) == *text)
}

/// The isolation policy of the seed's brokers, `Some(None)` if they have an arbiter, and `None` for a single broker.
pub(super) fn isolation_of(seed: u64) -> Option<Option<IsolationPolicy>> {
    match seed % SPARES / PAIRS % 6 {
        1 | 5 => Some(Some(IsolationPolicy::Safe)),
        2 if seed % PAIRS < ALL_STOMP => Some(Some(IsolationPolicy::Available)),
        3 => Some(Some(IsolationPolicy::SafeStandby)),
        4 => Some(None),
        _ => None,
    }
}

/// Whether the other brokers of the cluster vote, which come and go.
pub(super) fn has_cluster(seed: u64) -> bool {
    seed % SPARES / PAIRS % 6 == 5
}
