// SPDX-License-Identifier: Apache-2.0
//! The roaming MQTT clients of a cluster, and what they are promised: every message, in its publisher's order, and once
//! at QoS 2.

mod device;

use std::collections::BTreeSet;

use hind_model::id::ConnectionId;

pub use self::device::PREFIX;
use self::device::{Device, Reading};
use super::Hosts;
use super::consumer::Duty;
use super::scenario::Site;
use crate::simulator::check::Violation;
use crate::simulator::feature::Feature::ScaleDown;

#[derive(Debug, Default)]
pub struct Devices {
    pub all: Vec<Device>,
    /// What each subscriber has received.
    received: BTreeSet<(usize, Reading)>,
    /// A scale-down that is interrupted promises only that nothing is lost.
    is_exact: bool,
}

impl Devices {
    /// Adds two publishers and two subscribers.
    pub fn add(&mut self, hosts: &mut Hosts) {
        self.all.extend((0..4).map(|it| Device::new(it, hosts)));
        self.is_exact = !hosts.layout.scenario.has(ScaleDown);
    }

    pub fn assign(&mut self, duty: Duty) {
        for device in &mut self.all {
            device.duty = duty;
            if duty == Duty::Leave {
                device.disconnect();
            }
        }
    }

    /// Passes bytes, or the end of a connection, to its device.
    pub fn pass(
        &mut self,
        id: ConnectionId,
        bytes: Option<&[u8]>,
        hosts: &mut Hosts,
    ) -> Result<(), Violation> {
        let Some(number) = self.all.iter().position(|it| it.connection == Some(id)) else {
            return Ok(());
        };
        let Some(bytes) = bytes else {
            self.all[number].disconnect();
            return Ok(());
        };
        let readings = self.all[number]
            .receive(bytes, hosts)
            .map_err(|what| violation("sessions", number, &what))?;
        readings
            .into_iter()
            .try_for_each(|it| self.check(number, it))
    }

    fn check(&mut self, subscriber: usize, reading: Reading) -> Result<(), Violation> {
        let publisher = reading.0;
        let is_new = self.received.insert((subscriber, reading));
        let mut later = self
            .received
            .range((subscriber, reading)..(subscriber, (publisher + 1, 0)));
        match later.nth(1) {
            _ if !self.is_exact => Ok(()),
            Some((_, later)) if is_new => Err(violation(
                "order",
                subscriber,
                &format!("{reading:?} follows {later:?}"),
            )),
            _ if is_new || self.all[subscriber].qos.min(self.all[publisher].qos) == 1 => Ok(()),
            _ => Err(violation(
                "duplicates",
                subscriber,
                &format!("{reading:?} arrives twice at QoS 2"),
            )),
        }
    }

    /// A client that waits, or a node that does not know exactly one queue of each subscriber.
    pub fn unrest(&self, hosts: &Hosts) -> Option<Violation> {
        if let Some(device) = self.all.iter().find(|it| !it.is_idle()) {
            return Some(Violation::new("liveness", format!("{device:?} waits")));
        }
        let subscribers = self
            .all
            .iter()
            .filter(|it| it.filter.is_some() && it.duty != Duty::Leave);
        let expected = subscribers.count();
        hosts
            .layout
            .scenario
            .nodes_of(Site::Main)
            .filter(|_| !self.all.is_empty())
            .find_map(|node| {
                let broker = hosts.node(node)?;
                let local = broker
                    .engine()
                    .state()
                    .queues
                    .iter()
                    .map(|it| it.name().clone());
                let names = local.chain(broker.engine().remote_queues().map(|it| it.0));
                let names = Vec::from_iter(names.filter(|it| it.starts_with(PREFIX)));
                (names.len() != expected)
                    .then(|| Violation::new("sessions", format!("node {node} knows {names:?}")))
            })
    }

    /// Checks, once all messages are confirmed and all queues are drained, that each has arrived. Returns how many have.
    pub fn check_arrivals(&self) -> Result<u64, Violation> {
        let devices = || self.all.iter().enumerate();
        for (subscriber, device) in devices().filter(|(_, it)| it.filter.is_some()) {
            let mut sent =
                devices().flat_map(|(by, it)| (1..=it.published).map(move |id| (by, id)));
            if let Some(lost) = sent.find(|it| !self.received.contains(&(subscriber, *it))) {
                let cause = if device.discarded.contains(&lost) {
                    " by a reused packet id"
                } else {
                    ""
                };
                return Err(violation(
                    "no_loss",
                    subscriber,
                    &format!("{lost:?} is lost{cause}"),
                ));
            }
        }
        Ok(self.received.len() as u64)
    }
}

fn violation(check: &'static str, device: usize, what: &str) -> Violation {
    Violation::new(check, format!("{PREFIX}{device}: {what}"))
}
