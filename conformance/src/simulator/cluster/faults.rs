// SPDX-License-Identifier: Apache-2.0
//! The faults of a simulated cluster. Each waits briefly for messages to be in flight between two nodes, and hits one of them.

use super::Hosts;
use super::layout::Layout;
use super::model::Model;
use super::view;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::disk::Crash;
use crate::simulator::disk::fault::Fault as DiskFault;
use crate::simulator::random::Random;

/// How long a fault waits for messages in flight.
const AIMING_TIME: u64 = 500 * MILLISECOND;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Fault {
    /// The process ends between two of its actions. If it has a backup and stays down, that is a failover.
    Crash(Crash),
    /// An orderly stop and a start.
    Stop,
    /// The same for the node that scales down.
    ScaleDown,
    /// The node to forget is killed, and stays down for a while.
    Loss,
    /// The links from one node to the other are reset.
    Reset,
    /// Traffic between the two nodes is held, in one direction or both.
    Partition,
    /// All traffic of one machine is held, that with its peer included.
    Isolation,
    /// One disk operation is slow.
    SlowDisk,
}

/// The faults that are still to come.
#[derive(Debug)]
pub(super) struct Faults {
    /// Each with the number of messages after which it is due; the next one is last.
    planned: Vec<(usize, Fault)>,
    /// When the next one fell due.
    due_since: Option<u64>,
    /// The faults that wait for a scale-down to move messages, or for a member to redirect them.
    for_hand_overs: Vec<Fault>,
    /// When the operator tells some node to forget the lost one; the next time is last.
    forget_at: Vec<u64>,
}

impl Faults {
    /// The faults of a run with this many messages.
    pub fn drawn(messages: usize, layout: &Layout, random: &mut Random) -> Self {
        let mut planned = Vec::new();
        for (low, high, fault) in [
            (2, 4, Fault::Crash(Crash::Kill)),
            (1, 2, Fault::Crash(Crash::PowerLoss)),
            (0, 2, Fault::Stop),
            (1, 3, Fault::Reset),
            (0, 2, Fault::Partition),
            (0, 1, Fault::Isolation),
            (0, 2, Fault::SlowDisk),
        ] {
            for _ in 0..random.between(low, high) {
                planned.push((random.index(messages * 9 / 10), fault));
            }
        }
        let mut for_hand_overs = Vec::new();
        if layout.leaver.is_some() {
            for _ in 0..random.between(2, 3) {
                planned.push((random.index(messages * 9 / 10), Fault::ScaleDown));
            }
            let (kill, power_loss) = (Fault::Crash(Crash::Kill), Fault::Crash(Crash::PowerLoss));
            let kinds = [kill, kill, power_loss, Fault::Reset, Fault::Partition];
            for_hand_overs.extend((0..random.between(0, 4)).map(|_| random.pick(&kinds)));
        }
        if layout.forgotten.is_some() {
            planned.push((messages / 10 + random.index(messages / 3), Fault::Loss));
        }
        planned.sort_by_key(|(at, _)| std::cmp::Reverse(*at));
        Self {
            planned,
            due_since: None,
            for_hand_overs,
            forget_at: Vec::new(),
        }
    }

    /// Injects the next fault if it is due, and has found a target or waited long enough.
    pub fn inject(&mut self, model: &mut Model, hosts: &mut Hosts) {
        let sent = model.messages.len();
        if self.forget_at.pop_if(|at| *at <= hosts.now).is_some() {
            let node = hosts.random.index(hosts.layout.nodes());
            if let Some(lost) = hosts.layout.forgotten {
                hosts.forget(node, lost);
            }
        }
        self.hit_hand_over(hosts);
        let Some(&(_, fault)) = self.planned.last().filter(|(at, _)| *at <= sent) else {
            return;
        };
        if let Some(lost) = hosts.layout.forgotten.filter(|_| fault == Fault::Loss) {
            if hosts.active(lost).is_none() {
                return;
            }
            model.repeatable = sent;
        }
        let since = *self.due_since.get_or_insert(hosts.now);
        let routes = view::routes_in_flight(hosts);
        let (from, to) = if !routes.is_empty() {
            hosts.random.pick(&routes)
        } else if hosts.now >= since + AIMING_TIME {
            let nodes = hosts.layout.nodes();
            let from = hosts.random.index(nodes);
            (from, (from + 1 + hosts.random.index(nodes - 1)) % nodes)
        } else {
            return;
        };
        self.planned.pop();
        self.due_since = None;
        if fault == Fault::Loss {
            self.forget_at = [2_500, 1_500, 700]
                .map(|it| hosts.now + it * MILLISECOND)
                .into();
        }
        let (from, to) = (machine_of(hosts, from), machine_of(hosts, to));
        hit(fault, from, to, hosts);
    }

    /// Now and then injects a fault between the first node and a machine that is sending to it on a scale-down connection.
    fn hit_hand_over(&mut self, hosts: &mut Hosts) {
        if let Some(from) = hosts.handing_over.take()
            && hosts.random.chance(3)
            && let Some(fault) = self.for_hand_overs.pop()
        {
            hosts.counters.hit("cluster.fault_in_scale_down");
            let to = machine_of(hosts, 0);
            hit(fault, from, to, hosts);
        }
    }
}

/// A machine of a node: mostly the active one.
fn machine_of(hosts: &mut Hosts, node: usize) -> usize {
    let machines = 0..hosts.machines.len();
    let all: Vec<_> = machines
        .filter(|it| hosts.machines[*it].broker.node == node)
        .collect();
    let active = hosts.active(node).filter(|_| hosts.random.chance(85));
    active.unwrap_or_else(|| hosts.random.pick(&all))
}

fn hit(fault: Fault, from: usize, to: usize, hosts: &mut Hosts) {
    let victim = match hosts.layout.leaver.or(hosts.layout.forgotten) {
        Some(node) if matches!(fault, Fault::ScaleDown | Fault::Loss) => machine_of(hosts, node),
        _ => hosts.random.pick(&[from, to]),
    };
    let duration = hosts.random.pick(&[2, 100, 800, 3_000]) * MILLISECOND;
    let until = hosts.now + duration;
    let machine = &mut hosts.machines[victim];
    match fault {
        Fault::Crash(crash) => {
            machine.downtime = duration;
            machine.actions_left = Some((hosts.random.below(20), crash));
        }
        Fault::ScaleDown => {
            // Mostly long enough for the members to redirect their messages, and to forget the node.
            machine.downtime = duration.max(hosts.random.pick(&[0, 800, 3_000]) * MILLISECOND);
            hosts.stop(victim);
        }
        Fault::Loss => {
            machine.downtime = 4_000 * MILLISECOND;
            hosts.crash(victim, Crash::Kill);
        }
        Fault::Stop => {
            machine.downtime = duration;
            hosts.stop(victim);
        }
        Fault::SlowDisk => machine.disk.armed.arm(DiskFault::Slow),
        Fault::Reset => {
            hosts.count_fault(from, "cluster.reset");
            hosts.reset_links(from, to);
        }
        Fault::Partition => {
            hosts.count_fault(from, "cluster.partition");
            let ways = hosts
                .random
                .pick(&[[true, true], [true, false], [false, true]]);
            for ((one, other), _) in [(from, to), (to, from)]
                .into_iter()
                .zip(ways)
                .filter(|it| it.1)
            {
                hosts.note(
                    one,
                    format_args!("is cut from machine {other} until {until}"),
                );
                hosts.hold(one, other, until);
            }
        }
        Fault::Isolation => {
            hosts.count_fault(victim, "cluster.isolation");
            for other in 0..hosts.machines.len() {
                hosts.hold(victim, other, until);
                hosts.hold(other, victim, until);
            }
        }
    }
}
