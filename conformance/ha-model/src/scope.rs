// SPDX-License-Identifier: Apache-2.0
//! Scopes: the finite instances of the models that the commands run.

use crate::explore::{Liveness, SearchLimits, SearchOutcome, explore};
use crate::mutant::{Mutant, MutantSet};
use crate::pair::{Faults, Kind, Pair};
use crate::set::{self, Policy, Set};
use crate::sites::{self, Sites};
use crate::voters::{self, Voters};
use crate::walk::{WalkLimits, WalkOutcome, walk};

/// An instance of one of the models.
#[derive(Clone, Copy, Debug)]
pub enum Scope {
    Pair(Pair),
    Set(Set),
    Voters(Voters),
    Sites(Sites),
}

impl Scope {
    /// The name of the kind of arbiter, as the command line spells it.
    pub fn kind_name(&self) -> String {
        match self {
            Self::Pair(pair) => format!("{:?}", pair.kind),
            Self::Set(set) => format!("Set{:?}", set.policy),
            Self::Voters(_) => "Voters".to_owned(),
            Self::Sites(_) => "Sites".to_owned(),
        }
    }

    pub fn with_mutant(mut self, mutant: Mutant) -> Self {
        let (Self::Pair(Pair { mutants, .. })
        | Self::Set(Set { mutants, .. })
        | Self::Voters(Voters { mutants, .. })
        | Self::Sites(Sites { mutants, .. })) = &mut self;
        *mutants = mutants.with(mutant);
        self
    }

    pub fn explore(&self, limits: SearchLimits, liveness: Liveness) -> SearchOutcome {
        match self {
            Self::Pair(pair) => explore(pair, limits, liveness),
            Self::Set(set) => explore(set, limits, liveness),
            Self::Voters(voters) => explore(voters, limits, liveness),
            Self::Sites(sites) => explore(sites, limits, liveness),
        }
    }

    pub fn walk(&self, seed: u64, limits: WalkLimits) -> WalkOutcome {
        match self {
            Self::Pair(pair) => walk(pair, seed, limits),
            Self::Set(set) => walk(set, seed, limits),
            Self::Voters(voters) => walk(voters, seed, limits),
            Self::Sites(sites) => walk(sites, seed, limits),
        }
    }
}

/// The scopes of the `explore` command, each with its name.
pub fn search_scopes() -> Vec<(String, Scope)> {
    let mut scopes = Vec::new();
    for kind in Kind::ALL {
        let mut add = |name, pair| scopes.push((format!("{kind:?}/{name}"), Scope::Pair(pair)));
        add("wide", wide(kind));
        add("deep", deep(kind));
        add("crashy", crashy(kind));
        add("many", many(kind));
        add("rejoin", rejoin(kind));
        add("stalled", stalled(kind));
        if kind.has_arbiter() {
            add("peerlease", peer_lease(kind));
            add("forced", forced(kind));
        }
        if kind == Kind::NetworkCheck {
            add("isolated", isolated());
        }
        if kind == Kind::SafeActive {
            add("closed", closed(kind));
        }
    }
    for policy in Policy::ALL {
        let mut add = |name, set| scopes.push((format!("Set{policy:?}/{name}"), Scope::Set(set)));
        add("narrow", narrow_set(policy));
        add("deep", deep_set(policy));
        add("crashy", crashy_set(policy));
        add("wide", wide_set(policy));
    }
    scopes.push(("Voters".to_owned(), Scope::Voters(voters())));
    scopes.push(("Sites/small".to_owned(), sites([1, 1, 1, 1])));
    scopes.push(("Sites/deep".to_owned(), sites([1, 1, 2, 1])));
    scopes.push(("Sites/wide".to_owned(), sites([2, 1, 3, 1])));
    scopes
}

/// The scopes of the `walk` command, each with its name. They allow far more faults than a search could cover.
pub fn walk_scopes() -> Vec<(String, Scope)> {
    let mut scopes = Vec::new();
    for kind in Kind::ALL {
        let mut add = |name, pair| scopes.push((format!("{kind:?}{name}"), Scope::Pair(pair)));
        add("", long_walk(kind));
        add("/stalled", stalled_walk(kind));
        if kind.has_arbiter() {
            add("/forced", forced_walk(kind));
            add("/peerlease", peer_lease_walk(kind));
        }
        if kind == Kind::NetworkCheck {
            add("/isolated", isolated_walk());
        }
        if kind == Kind::SafeActive {
            add("/closed", closed_walk());
        }
    }
    for policy in Policy::ALL {
        scopes.push((format!("Set{policy:?}"), Scope::Set(set_walk(policy))));
    }
    scopes.push(("Voters".to_owned(), Scope::Voters(voters_walk())));
    scopes.push(("Sites".to_owned(), sites([8, 8, 8, 3])));
    scopes
}

/// Every kind of fault, two messages, one consumer acknowledgement. The other scopes are variations of it.
pub fn wide(kind: Kind) -> Pair {
    Pair {
        kind,
        mutants: MutantSet::default(),
        messages: 2,
        consumer_acks: 1,
        faults: Faults {
            crashes: 2,
            link_failures: 2,
            slow_ticks: 1,
            witness_restarts: u8::from(kind == Kind::Witness),
            hand_overs: 1,
            forces: 0,
            leaves: u8::from(kind.uses_marks()),
            isolations: u8::from(kind == Kind::NetworkCheck),
            withdrawals: 0,
        },
        epoch_max: 8,
        loss_only: false,
        starts_sole: false,
        peer_lease: false,
        closes_port: false,
    }
}

/// One message, one crash and one link failure: for counterexamples that need many steps.
pub fn narrow(kind: Kind) -> Pair {
    Pair {
        messages: 1,
        consumer_acks: 0,
        faults: Faults {
            crashes: 1,
            link_failures: 1,
            ..Faults::default()
        },
        ..wide(kind)
    }
}

/// Few faults of each kind, so that the search reaches great depth or completes.
pub fn deep(kind: Kind) -> Pair {
    let mut pair = wide(kind);
    pair.messages = 1;
    pair.faults.crashes = 1;
    pair.faults.link_failures = 1;
    pair.faults.hand_overs = 0;
    pair.faults.leaves = 0;
    pair.epoch_max = 6;
    pair
}

fn crashy(kind: Kind) -> Pair {
    let mut pair = wide(kind);
    pair.messages = 1;
    pair.consumer_acks = 0;
    pair.faults.crashes = 3;
    pair.faults.link_failures = 1;
    pair.faults.slow_ticks = 0;
    pair
}

fn many(kind: Kind) -> Pair {
    let mut pair = deep(kind);
    pair.messages = 3;
    pair.faults.crashes = 2;
    pair.faults.slow_ticks = 0;
    pair
}

fn rejoin(kind: Kind) -> Pair {
    let mut pair = deep(kind);
    pair.starts_sole = true;
    pair.faults.link_failures = 3;
    pair.faults.hand_overs = 1;
    pair
}

/// Two withdrawals beside a crash and a link failure, so that one can hit a rejoin.
pub fn stalled(kind: Kind) -> Pair {
    let mut pair = narrow(kind);
    pair.faults.withdrawals = 2;
    pair.faults.isolations = u8::from(kind == Kind::NetworkCheck);
    pair.faults.witness_restarts = u8::from(kind == Kind::Witness);
    pair.epoch_max = 6;
    pair
}

pub fn peer_lease(kind: Kind) -> Pair {
    let mut pair = wide(kind);
    pair.peer_lease = true;
    pair.messages = 1;
    pair.faults.hand_overs = 0;
    pair
}

fn forced(kind: Kind) -> Pair {
    let mut pair = wide(kind);
    pair.faults.forces = 1;
    pair.faults.crashes = 1;
    pair.faults.hand_overs = 0;
    pair
}

/// Isolations and a crash, but no link failure: a pair with a network check must not split.
pub fn isolated() -> Pair {
    let mut pair = deep(Kind::NetworkCheck);
    pair.faults.link_failures = 0;
    pair.faults.isolations = 2;
    pair
}

/// Closed ports, with two crashes so that both brokers can be idle.
pub fn closed(kind: Kind) -> Pair {
    let mut pair = narrow(kind);
    pair.closes_port = true;
    pair.faults.crashes = 2;
    pair.faults.hand_overs = 1;
    pair
}

/// One crash and one link failure: enough to replace the replica and then the active broker.
pub fn narrow_set(policy: Policy) -> Set {
    Set {
        policy,
        mutants: MutantSet::default(),
        messages: 0,
        faults: set::Faults {
            crashes: 1,
            link_failures: 1,
            ..set::Faults::default()
        },
        epoch_max: 10,
    }
}

/// One fault of each kind that changes the roles.
fn deep_set(policy: Policy) -> Set {
    let mut set = narrow_set(policy);
    set.faults.hand_overs = 1;
    set.faults.displacements = 1;
    set.faults.give_ups = 1;
    set
}

/// Every broker can crash, with records that are not synced.
fn crashy_set(policy: Policy) -> Set {
    Set {
        messages: 1,
        faults: set::Faults {
            crashes: 3,
            link_failures: 1,
            stalls: 1,
            ..set::Faults::default()
        },
        ..narrow_set(policy)
    }
}

fn wide_set(policy: Policy) -> Set {
    let mut set = deep_set(policy);
    set.messages = 1;
    set.faults.crashes = 2;
    set.faults.link_failures = 2;
    set
}

pub fn voters() -> Voters {
    Voters {
        mutants: MutantSet::default(),
        records_max: 2,
        faults: voters::Faults {
            crashes: 2,
            link_failures: 1,
            campaigns: 3,
            voter_crashes: 1,
        },
    }
}

/// What the walks of a pair have in common.
fn base_walk(kind: Kind) -> Pair {
    let mut pair = wide(kind);
    pair.messages = 3;
    pair.consumer_acks = 3;
    pair.faults.crashes = 5;
    pair.faults.link_failures = 5;
    pair.faults.slow_ticks = 3;
    pair.epoch_max = 9;
    pair
}

fn long_walk(kind: Kind) -> Pair {
    let mut pair = base_walk(kind);
    pair.faults.crashes = 6;
    pair.faults.link_failures = 6;
    pair.faults.slow_ticks = 4;
    pair.faults.hand_overs = 2;
    pair.faults.witness_restarts *= 2;
    pair.faults.leaves *= 2;
    pair.faults.isolations *= 4;
    pair
}

fn stalled_walk(kind: Kind) -> Pair {
    let mut pair = long_walk(kind);
    pair.faults.crashes = 2;
    pair.faults.withdrawals = 5;
    pair.peer_lease = kind.has_arbiter();
    pair
}

fn isolated_walk() -> Pair {
    let mut pair = long_walk(Kind::NetworkCheck);
    pair.faults.link_failures = 0;
    pair
}

fn forced_walk(kind: Kind) -> Pair {
    let mut pair = base_walk(kind);
    pair.faults.forces = 2;
    pair
}

fn peer_lease_walk(kind: Kind) -> Pair {
    Pair {
        peer_lease: true,
        consumer_acks: 2,
        ..base_walk(kind)
    }
}

fn closed_walk() -> Pair {
    Pair {
        closes_port: true,
        ..long_walk(Kind::SafeActive)
    }
}

fn set_walk(policy: Policy) -> Set {
    Set {
        messages: 4,
        faults: set::Faults {
            crashes: 8,
            link_failures: 6,
            hand_overs: 3,
            displacements: 3,
            give_ups: 3,
            stalls: 4,
        },
        ..narrow_set(policy)
    }
}

fn voters_walk() -> Voters {
    Voters {
        records_max: 6,
        faults: voters::Faults {
            crashes: 5,
            link_failures: 4,
            campaigns: 8,
            voter_crashes: 4,
        },
        ..voters()
    }
}

/// Two mirrored sites with so many faults and switches.
pub fn sites([crashes, link_failures, switches, restores]: [u8; 4]) -> Scope {
    Scope::Sites(Sites {
        mutants: MutantSet::default(),
        faults: sites::Faults {
            crashes,
            link_failures,
            switches,
            restores,
        },
    })
}
