// SPDX-License-Identifier: Apache-2.0
//! Connects the clients that follow [hints](crate::simulator::depth::hints) to the brokers, and checks that they find the active one.
//!
//! They have their own random numbers and schedule no events, so a seed's run is the same with and without them.

use std::sync::Arc;

use hind_model::event::Event;
use hind_model::topology::Topology;

use crate::simulator::check::Violation;
use crate::simulator::clock::{self, MILLISECOND};
use crate::simulator::counters::Counters;
use crate::simulator::depth::hints::{Broker, Client, Protocol};
use crate::simulator::depth::layout::{MACHINES_MAX, address, machine_at};
use crate::simulator::hosts::Machine;
use crate::simulator::random::Random;

/// The time between a client's attempts to connect.
const RETRY_INTERVAL: u64 = 50 * MILLISECOND;
/// Within so many attempts a client must reach the active broker of a settled set.
const ATTEMPTS_MAX: usize = 3 * MACHINES_MAX;

/// The clients that follow hints: for each protocol, two whose URL has one address and one whose URL has all.
#[derive(Debug)]
pub(super) struct Hints {
    random: Random,
    clients: Vec<Client>,
    /// When the clients act next.
    pub due: u64,
    pub counters: Counters,
}

/// What the clients meet at one moment.
#[derive(Debug)]
pub(super) struct Brokers<'a> {
    pub machines: &'a [Machine],
    pub is_settled: bool,
    /// Several brokers may serve, and number their updates independently.
    pub may_fork: bool,
    pub now: u64,
}

impl Hints {
    /// The clients of a seed with so many machines.
    pub fn new(seed: u64, machines: usize) -> Self {
        let mut hints = Self {
            random: Random::new(!seed),
            clients: Vec::new(),
            due: if machines > 1 { 0 } else { u64::MAX },

            counters: Counters::default(),
        };
        for index in 0..3 * Protocol::ALL.len() {
            let client = hints.new_client(index, machines);
            hints.clients.push(client);
        }
        hints
    }

    fn new_client(&mut self, index: usize, machines: usize) -> Client {
        let url = match index % 3 {
            0 => (0..machines).map(address).collect(),
            _ => vec![address(self.random.index(machines))],
        };
        Client::new(Protocol::ALL[index / 3], url)
    }

    /// Sends the new topology of a process to the clients that are connected there.
    pub fn publish(
        &mut self,
        incarnation: u64,
        topology: &Arc<Topology>,
        may_fork: bool,
        now: u64,
    ) -> Result<(), Violation> {
        let clients = self.clients.iter_mut();
        for client in clients.filter(|it| it.connected_to() == Some(incarnation)) {
            client.notify(Event::Topology(Arc::clone(topology)), clock::at(now))?;
            if !topology.is_here {
                client.notify(Event::Stopping, clock::at(now))?;
            } else if client.protocol != Protocol::Amqp && !may_fork {
                knows_backup(client, topology)?;
            }
        }
        Ok(())
    }

    /// Each client notices the end of its broker, and makes an attempt if it has no connection. Some are replaced by new ones.
    pub fn act(&mut self, brokers: &Brokers<'_>) -> Result<(), Violation> {
        self.due = brokers.now + RETRY_INTERVAL;
        for index in 0..self.clients.len() {
            if self.random.below(200) == 0 {
                self.clients[index] = self.new_client(index, brokers.machines.len());
            }
            let client = &mut self.clients[index];
            if let Some(incarnation) = client.connected_to() {
                let mut serving = brokers.machines.iter().filter(|it| serves(it));
                if serving.any(|it| it.incarnation == incarnation) {
                    continue;
                }
                client.disconnect();
            }
            reconnect(client, brokers, &mut self.counters)?;
        }
        Ok(())
    }
}

/// Makes one attempt, or in a settled set as many as it takes.
fn reconnect(
    client: &mut Client,
    brokers: &Brokers<'_>,
    counters: &mut Counters,
) -> Result<(), Violation> {
    let must_succeed = brokers.is_settled && brokers.machines.iter().any(serves);
    for _ in 0..if must_succeed { ATTEMPTS_MAX } else { 1 } {
        let is_redirected = client.is_redirected();
        let target = client.next_address();
        let Some(broker) = brokers.at(&target) else {
            continue;
        };
        let topology = Arc::clone(&broker.topology);
        client.connect(broker, clock::at(brokers.now))?;
        if client.connected_to().is_some() {
            counters.hit(match (client.protocol, is_redirected) {
                _ if client.was_given(&target) => "hints.found_in_url",
                (Protocol::Core, false) => "hints.core_topology",
                (Protocol::Core, true) => "hints.core_redirect",
                (Protocol::Amqp, false) => "hints.amqp_server_list",
                (Protocol::Amqp, true) => "hints.amqp_redirect",
                (Protocol::OpenWire, _) => "hints.openwire_control",
            });
            return match brokers.may_fork {
                true => Ok(()),
                false => knows_backup(client, &topology),
            };
        }
    }
    // Nothing can help a client that knows only closed ports.
    match must_succeed && client.addresses().iter().any(|it| brokers.at(it).is_some()) {
        true => Err(client.violation("it does not reach the active broker")),
        false => Ok(()),
    }
}

fn knows_backup(client: &Client, topology: &Topology) -> Result<(), Violation> {
    match &topology.backup {
        Some(backup) if !client.addresses().contains(backup) => {
            Err(client.violation(&format!("it has not learnt the backup of {topology:?}")))
        }
        _ => Ok(()),
    }
}

fn serves(machine: &Machine) -> bool {
    machine.process.as_ref().is_some_and(|process| {
        process.node().activation().serves()
            && process.topology.as_ref().is_some_and(|it| it.is_here)
    })
}

impl Brokers<'_> {
    /// The broker that answers at an address. As in the real host, a passive one names the active broker only if that
    /// answers a heartbeat on their link.
    fn at(&self, address: &str) -> Option<Broker> {
        let machine = self.machines.get(machine_at(address)?)?;
        let process = machine.process.as_ref();
        let process =
            process.filter(|it| it.redirects && it.is_listening() && machine.is_running())?;
        let topology = process.topology.clone().unwrap_or_default();
        let named = topology.active.as_deref().and_then(machine_at);
        let answers = named.is_some_and(|it| serves(&self.machines[it]));
        let is_confirmed =
            !topology.is_here && answers && process.node().served_elsewhere().is_some();
        Some(Broker {
            incarnation: machine.incarnation,
            topology: match serves(machine) || is_confirmed {
                true => topology,
                false => Arc::new(topology.without_active()),
            },
        })
    }
}
