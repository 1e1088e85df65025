// SPDX-License-Identifier: Apache-2.0
//! The roaming MQTT clients of a cluster, and what they are promised: every message, in its publisher's order, and once
//! at QoS 2.

use std::collections::BTreeSet;

use super::Hosts;
use super::consumer::Duty;
use super::device::{Device, PREFIX, Reading};
use super::view;
use crate::simulator::check::Violation;

#[derive(Debug, Default)]
pub(super) struct Devices {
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
        self.is_exact = hosts.layout.leaver.is_none();
    }

    pub fn assign(&mut self, duty: Duty) {
        for device in &mut self.all {
            device.duty = duty;
            if duty == Duty::Leave {
                device.disconnect();
            }
        }
    }

    /// Passes the brokers' bytes to their clients.
    pub fn pass_packets(&mut self, hosts: &mut Hosts) -> Result<(), Violation> {
        while let Some((id, bytes)) = hosts.packets.pop_front() {
            let Some(number) = self.all.iter().position(|it| it.connection == Some(id)) else {
                continue;
            };
            let readings = self.all[number].receive(&bytes, hosts);
            for reading in readings.map_err(|what| violation("sessions", number, &what))? {
                self.check(number, reading)?;
            }
        }
        Ok(())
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
        view::brokers(hosts).find_map(|(node, broker)| {
            let local = broker
                .engine()
                .state()
                .queues
                .iter()
                .map(|it| it.name().clone());
            let names = local.chain(view::bindings(broker).into_keys());
            let names = Vec::from_iter(names.filter(|it| it.starts_with(PREFIX)));
            (names.len() != expected)
                .then(|| Violation::new("sessions", format!("node {node} knows {names:?}")))
        })
    }

    /// Checks, once all messages are confirmed and all queues are drained, that each has arrived. Returns how many have.
    pub fn check_arrivals(&self) -> Result<u64, Violation> {
        let devices = || self.all.iter().enumerate();
        for (subscriber, _) in devices().filter(|(_, it)| it.filter.is_some()) {
            let mut sent =
                devices().flat_map(|(by, it)| (1..=it.published).map(move |id| (by, id)));
            if let Some(lost) = sent.find(|it| !self.received.contains(&(subscriber, *it))) {
                return Err(violation(
                    "no_loss",
                    subscriber,
                    &format!("{lost:?} is lost"),
                ));
            }
        }
        Ok(self.received.len() as u64)
    }
}

fn violation(check: &'static str, device: usize, what: &str) -> Violation {
    Violation::new(check, format!("{PREFIX}{device}: {what}"))
}
