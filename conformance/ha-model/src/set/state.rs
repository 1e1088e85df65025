// SPDX-License-Identifier: Apache-2.0
//! The global state: three brokers, the arbiter's register, what clients have observed, and the faults that remain.

use std::ops::{Index, IndexMut};

use super::broker::{Broker, Progress, Replica, Role};
use super::history::Log;
use super::identity::{BrokerId, Host, IdSet};
use super::{Policy, Set};
use crate::mark::Mark;

/// How many faults and operator actions of each kind may still happen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Faults {
    pub crashes: u8,
    /// Broken links, and active brokers that lose their arbiter too.
    pub link_failures: u8,
    pub hand_overs: u8,
    /// Replicas that have to make room for a spare (R5).
    pub displacements: u8,
    /// Brokers that give up their files (M1, D7).
    pub give_ups: u8,
    /// Journals whose fsync does not return for a time.
    pub stalls: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Register {
    pub epoch: u8,
    pub holder: BrokerId,
    pub in_sync: IdSet,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct State {
    pub brokers: [Broker; 3],
    /// Constant without an arbiter.
    pub register: Register,
    /// The records that have passed the gate of a serving broker.
    pub acknowledged: Log,
    /// The first record of every epoch that a broker has entered.
    pub entered: Log,
    pub has_reused_epoch: bool,
    /// The number of messages that clients may still send.
    pub messages: u8,
    pub faults: Faults,
}

impl State {
    /// `A` is active in epoch 1 and `B` is counted in. `C` is idle and has never met them.
    pub fn initial(model: &Set) -> Self {
        let ids @ [a, b, _] = Host::ALL.map(BrokerId::first);
        let mut state = Self {
            brokers: ids.map(|id| Broker {
                role: Role::Idle,
                id,
                ..Broker::default()
            }),
            register: Register {
                epoch: 1,
                holder: a,
                in_sync: IdSet::only(a).with(b),
            },
            messages: model.messages,
            faults: model.faults,
            ..Self::default()
        };
        state.enter(Host::A, 1);
        let active = &mut state[Host::A];
        active.synced = active.log;
        active.mark = Mark::In;
        active.history.count_in(1, b);
        state[Host::B] = Broker {
            role: Role::Counted(Host::A),
            id: b,
            ..*active
        };
        let active = &mut state[Host::A];
        active.may_be_in = Some(b);
        active.has_granted_right = true;
        active.replica = Some(Replica {
            id: b,
            progress: Progress::In,
            durable: active.log,
        });
        state.acknowledged = state.entered;
        state
    }

    /// The broker at `host` is active and sole in `epoch`, which it begins with a record (A4).
    pub fn enter(&mut self, host: Host, epoch: u8) {
        let start = Log::start_of(epoch);
        self.has_reused_epoch |= self.entered.covers(start);
        self.entered.add(start);
        let broker = &mut self[host];
        broker.step_down();
        broker.role = Role::Active;
        broker.set_epoch(epoch);
        broker.mark = Mark::Sole;
        broker.history.enter(epoch, broker.id, broker.log);
        broker.log.add(start);
    }

    /// Both ends lose the link, and its messages are dropped.
    pub fn close_link(&mut self, policy: Policy, one: Host, other: Host) {
        for (host, peer) in [(one, other), (other, one)] {
            let broker = &mut self[host];
            broker.outbox[peer as usize] = None;
            broker.replica.take_if(|replica| replica.id.host() == peer);
            if broker.role == Role::Counted(peer) && policy != Policy::Arbiter {
                broker.role = Role::Probing(peer);
            } else if broker.is_replica_of(peer) || broker.role == Role::Spare(peer) {
                broker.role = Role::Idle;
            }
        }
    }

    /// The broker at `host` closes its links and is idle.
    pub fn restart(&mut self, policy: Policy, host: Host) {
        for other in host.others() {
            self.close_link(policy, host, other);
        }
        self[host].step_down();
    }

    /// The process at `host` ends. Its unsynced records are lost.
    pub fn crash(&mut self, policy: Policy, host: Host) {
        self.restart(policy, host);
        let broker = &mut self[host];
        broker.role = Role::Down;
        broker.log = broker.synced;
        broker.is_stalled = false;
    }

    pub fn describe(&self, policy: Policy) -> String {
        let [a, b, c] = &self.brokers;
        let mut text = format!("{a} {b} {c}");
        if policy == Policy::Arbiter {
            let Register {
                epoch,
                holder,
                in_sync,
            } = self.register;
            text += &format!(" arbiter(epoch {epoch} holder {holder} in-sync {in_sync})");
        }
        format!("{text} acknowledged {}", self.acknowledged)
    }
}

impl Index<Host> for State {
    type Output = Broker;

    fn index(&self, host: Host) -> &Broker {
        &self.brokers[host as usize]
    }
}

impl IndexMut<Host> for State {
    fn index_mut(&mut self, host: Host) -> &mut Broker {
        &mut self.brokers[host as usize]
    }
}
