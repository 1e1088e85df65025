// SPDX-License-Identifier: Apache-2.0
//! The global state: both brokers, the arbiter, what clients have observed, and the faults that remain.

use std::ops::{Index, IndexMut};

use super::broker::{Broker, Role};
use super::lease::{GRANTOR_TICKS, HOLDER_TICKS, Timer};
use super::log::ContentSet;
use super::register::{Arbiter, Register};
use super::{Kind, Pair};
use crate::mark::Mark;
use crate::side::{Side, SideSet};

/// How many faults and operator actions of each kind may still happen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Faults {
    pub crashes: u8,
    /// Broken connections, to the peer or to the arbiter.
    pub link_failures: u8,
    /// Ticks that a lease holder's clock misses.
    pub slow_ticks: u8,
    pub witness_restarts: u8,
    pub hand_overs: u8,
    /// Forced activations (C10).
    pub forces: u8,
    /// Orderly stops of a replica (S5).
    pub leaves: u8,
    /// Hosts that lose the whole network (N2).
    pub isolations: u8,
    /// Brokers that withdraw because their disk hangs (H4).
    pub withdrawals: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct State {
    pub brokers: [Broker; 2],
    /// Constant in the kinds without an arbiter.
    pub arbiter: Arbiter,
    /// The messages that clients have sent at least once.
    pub sent: ContentSet,
    /// The sends and consumer acknowledgements that a broker has confirmed to a client.
    pub acknowledged: ContentSet,
    pub faults: Faults,
}

impl State {
    /// The primary is active in epoch 1; logs are empty and leases have just been granted.
    pub fn initial(model: &Pair) -> Self {
        let [mut primary, mut backup] = initial_brokers(model.starts_sole);
        backup.port_closed = model.closes_port;
        let register = Register {
            epoch: 1,
            holder: Side::Primary,
            in_sync: if model.starts_sole {
                SideSet::only(Side::Primary)
            } else {
                SideSet::BOTH
            },
        };
        let mut arbiter = Arbiter {
            register,
            lease_ticks: 0,
            previous: register,
        };
        match model.kind {
            Kind::Lock | Kind::Witness => {
                arbiter.lease_ticks = GRANTOR_TICKS;
                primary.lease.held = Timer::new(HOLDER_TICKS);
            }
            Kind::SafeActive => {
                primary.lease.granted_ticks = GRANTOR_TICKS;
                if backup.counted {
                    backup.lease.held = Timer::new(HOLDER_TICKS);
                }
            }
            Kind::SafeStandby => {
                backup.lease.granted_ticks = GRANTOR_TICKS;
                primary.lease.held = Timer::new(HOLDER_TICKS);
            }
            Kind::Available | Kind::NetworkCheck => {}
        }
        Self {
            brokers: [primary, backup],
            arbiter,
            sent: ContentSet::default(),
            acknowledged: ContentSet::default(),
            faults: model.faults,
        }
    }

    /// Whether packets pass between the brokers.
    pub fn is_connected(&self) -> bool {
        self.brokers.iter().all(|broker| !broker.isolated)
    }

    pub fn describe(&self, kind: Kind) -> String {
        let broker = |side| format!("{side}({}) ", self[side].describe(kind));
        let mut text = Side::BOTH.map(broker).concat();
        if kind.has_arbiter() {
            let register = self.arbiter.register;
            text += &format!(
                "arbiter(epoch {} holder {} in-sync {} lease {}) ",
                register.epoch, register.holder, register.in_sync, self.arbiter.lease_ticks
            );
        }
        let acknowledged = self.acknowledged.iter().map(|content| content.to_string());
        let acknowledged: Vec<String> = acknowledged.collect();
        format!("{text}acknowledged [{}]", acknowledged.join(" "))
    }
}

fn initial_brokers(sole: bool) -> [Broker; 2] {
    let in_sync = !sole;
    let broker = Broker {
        epoch: 1,
        in_session: in_sync,
        ..Broker::default()
    };
    let primary = Broker {
        role: Role::Active,
        mark: if sole { Mark::Sole } else { Mark::In },
        peer_may_be_in: in_sync,
        gated: in_sync,
        sent_counted_in: in_sync,
        ..broker
    };
    let backup = Broker {
        role: if sole { Role::Idle } else { Role::Replica },
        mark: if sole { Mark::Out } else { Mark::In },
        counted: in_sync,
        ..broker
    };
    [primary, backup]
}

impl Index<Side> for State {
    type Output = Broker;

    fn index(&self, side: Side) -> &Broker {
        &self.brokers[side as usize]
    }
}

impl IndexMut<Side> for State {
    fn index_mut(&mut self, side: Side) -> &mut Broker {
        &mut self.brokers[side as usize]
    }
}
