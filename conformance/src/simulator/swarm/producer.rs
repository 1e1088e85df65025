// SPDX-License-Identifier: Apache-2.0
//! A producer. It sends a few messages at a time, changes its protocol with each connection, and repeats what has a duplicate id.

use super::Hosts;
use super::connection::{Connection, draw_protocol};
use super::faults::draw_clock_error;
use super::message::{COLOURS, Message};
use super::oracle::{OPEN, Oracle, Outcome, Sent};
use super::wire::{Login, Purpose, Reply, Unit};
use crate::simulator::check::Violation;
use crate::simulator::clock::{self, MILLISECOND};
use crate::simulator::feature::Feature::{self, *};
use crate::simulator::hosts::acceptors::{GUEST, Protocol};
use crate::simulator::hosts::is_held_below_level;
use crate::simulator::settings::LARGE_FROM;

#[derive(Debug, Default)]
pub struct Producer {
    pub connection: Option<Connection>,
    pub number: usize,
    pub node: usize,
    /// How many more messages it sends in this round.
    pub quota: usize,
    /// No fault or operator explains a refusal now.
    pub is_undisturbed: bool,
    is_guest: bool,
    /// The uids without a reply.
    pending: Vec<usize>,
    /// The uids to send again.
    repeats: Vec<usize>,
    /// How far its wall clock is ahead, in milliseconds.
    clock_offset: i64,
}

impl Producer {
    pub fn new(number: usize) -> Self {
        Self {
            number,
            ..Self::default()
        }
    }

    pub fn is_done(&self) -> bool {
        self.quota == 0 && self.pending.is_empty()
    }

    /// Connects, sends or leaves. Returns the nanoseconds until its next step.
    pub fn step(&mut self, hosts: &mut Hosts, oracle: &mut Oracle) -> u64 {
        match &self.connection {
            _ if self.quota == 0 || !self.pending.is_empty() => {}
            None => self.connect(hosts, oracle),
            Some(it) if !it.is_ready => {}
            Some(_) if hosts.random.chance(20) => self.disconnect(hosts, oracle),
            Some(_) => self.send(hosts, oracle),
        }
        hosts.random.pick(&[1, 1, 10, 50, 200]) * MILLISECOND
    }

    fn connect(&mut self, hosts: &mut Hosts, oracle: &Oracle) {
        self.repeats
            .retain(|it| oracle.sent[*it].at >= oracle.incidents.settled_before(hosts.now));
        let usual = draw_protocol(hosts);
        let (scenario, random) = (&hosts.layout.scenario, &mut hosts.random);
        let (protocol, unit) = match () {
            () if !self.repeats.is_empty() => (usual.0, Unit::Single),
            () if scenario.addresses.iter().any(|it| it.has(Mqtt)) && random.chance(30) => {
                (Protocol::Mqtt, Unit::Single)
            }
            () if scenario.has(Xa) && random.chance(50) => (Protocol::Core, Unit::Xa),
            () => usual,
        };
        self.is_guest = scenario.has(Permissions)
            && protocol != Protocol::Mqtt
            && self.repeats.is_empty()
            && random.chance(10);
        // A client of a cluster may repeat its messages on another node.
        let fails_over = !self.repeats.is_empty() && random.chance(20);
        self.node = scenario.serving_node(self.number + usize::from(fails_over));
        if scenario.has(ClientClocks) {
            self.clock_offset = if random.chance(50) {
                0
            } else {
                draw_clock_error(random)
            };
        }
        let login = Login {
            user: if self.is_guest { GUEST } else { "client" },
            client_id: format!("producer{}-{}", self.number, hosts.now),
            unit,
            purpose: Purpose::Produce,
        };
        self.connection = Connection::open(hosts, self.node, protocol, login);
    }

    fn send(&mut self, hosts: &mut Hosts, oracle: &mut Oracle) {
        let Some(connection) = &mut self.connection else {
            return;
        };
        let commits = connection.unit == Unit::Single || hosts.random.chance(85);
        self.pending = std::mem::take(&mut self.repeats);
        let precedes_level = hosts.node(self.node).is_some_and(is_held_below_level);
        for uid in &self.pending {
            let sent = &mut oracle.sent[*uid];
            sent.precedes_level |= precedes_level;
            if sent.repeated_on.is_none() || self.node != sent.node {
                sent.repeated_on = Some(self.node);
            }
        }
        let count = self.quota.min(1 + hosts.random.index(4));
        self.quota -= count;
        for uid in (oracle.sent.len()..).take(count) {
            let (address, message) = draw(uid, connection, self.clock_offset, hosts);
            let outcome = if commits && !self.is_guest {
                Outcome::InDoubt
            } else {
                Outcome::Refused
            };
            let sent = Sent {
                message,
                address,
                producer: self.number,
                node: self.node,
                at: hosts.now,
                confirmed_at: OPEN,
                outcome,
                is_late: false,
                repeated_on: None,
                precedes_level,
            };
            oracle.send(&hosts.layout.scenario, sent);
            self.pending.push(uid);
        }
        let messages = Vec::from_iter(
            self.pending
                .iter()
                .map(|it| oracle.sent[*it].message.clone()),
        );
        for it in &messages {
            connection.note(
                hosts,
                format_args!("sends {} to {}: {it:?}", it.uid, it.destination),
            );
        }

        connection.write(hosts, |wire, out| wire.send(&messages, commits, out));
    }

    pub fn handle(
        &mut self,
        reply: Reply,
        hosts: &mut Hosts,
        oracle: &mut Oracle,
    ) -> Result<(), Violation> {
        let Some(connection) = &self.connection else {
            return Ok(());
        };
        let is_single = connection.unit == Unit::Single;

        let scenario = &hosts.layout.scenario;
        let mut answered = |id: u64| {
            Vec::from_iter(
                self.pending
                    .extract_if(.., |it| !is_single || *it as u64 == id),
            )
        };
        match reply {
            Reply::Done(id) => {
                for uid in answered(id) {
                    let sent = &mut oracle.sent[uid];
                    let (address, is_repeated) = (
                        sent.address,
                        sent.is_late || sent.outcome == Outcome::Confirmed,
                    );
                    if sent.outcome == Outcome::Refused {
                        continue;
                    }
                    sent.outcome = Outcome::Confirmed;
                    sent.confirmed_at = sent.confirmed_at.min(hosts.now);
                    // The repetition of a message that was dropped would arrive late.
                    let may_be_dropped = scenario.features.any(&[Drop, FullDisk]);
                    if sent.message.has_duplicate_id
                        && !is_repeated
                        && !may_be_dropped
                        && hosts.random.chance(30)
                    {
                        self.repeats.push(uid);
                    }
                    oracle.note(address, connection.features());
                    if is_repeated {
                        oracle.note_on_path(scenario, uid, DuplicateIds);
                    }
                }
            }
            Reply::Prepared if !self.is_guest => self
                .pending
                .iter()
                .for_each(|it| oracle.sent[*it].outcome = Outcome::Prepared),
            Reply::Refused(id, why) if is_single && why.contains("is full") => {
                for uid in answered(id) {
                    let sent = &mut oracle.sent[uid];
                    if sent.outcome == Outcome::InDoubt && !sent.is_late {
                        sent.outcome = Outcome::Refused;
                    }
                    oracle.note_on_path(scenario, uid, Fail);
                }
            }
            Reply::Refused(_, why) | Reply::Failed(why) => {
                let has_cause = connection.has_ended(hosts)
                    || scenario
                        .features
                        .any(&[FullDisk, Recreate, GroupingHandler, Exhaustion]);
                if (self.is_undisturbed || !has_cause)
                    && !self.is_guest
                    && !scenario.features.any(&[Fail, Drop])
                {
                    return Err(Violation::new(
                        "refusal",
                        format!("node {} refuses a producer: {why}", self.node),
                    ));
                }
                self.disconnect(hosts, oracle);
            }
            _ => {}
        }
        Ok(())
    }

    pub fn disconnect(&mut self, hosts: &mut Hosts, oracle: &mut Oracle) {
        if let Some(connection) = self.connection.take() {
            connection.close(hosts);
        }
        for uid in std::mem::take(&mut self.pending) {
            let sent = &mut oracle.sent[uid];
            sent.is_late = true;
            if sent.message.has_duplicate_id && sent.outcome == Outcome::InDoubt {
                self.repeats.push(uid);
            }
        }
    }
}

/// A new message and the number of its address.
fn draw(
    uid: usize,
    connection: &Connection,
    clock_offset: i64,
    hosts: &mut Hosts,
) -> (usize, Message) {
    let (scenario, random) = (&hosts.layout.scenario, &mut hosts.random);
    let is_mqtt = connection.protocol == Protocol::Mqtt;
    let addresses = scenario
        .addresses
        .iter()
        .filter(|it| !is_mqtt || it.is_topic());
    let address = random.weighted(&Vec::from_iter(
        addresses.map(|it| ([6, 2, 1][it.number], it)),
    ));
    let mut chances = random.fork();
    let mut uses = |feature: Feature, percent| {
        chances.chance(percent) && address.has(feature) && (!is_mqtt || feature == Large)
    };
    let timestamp = clock::wall(hosts.now).saturating_add_signed(clock_offset);
    let is_durable = !uses(NonDurable, 30);
    let message = Message {
        uid,
        destination: match uses(Permissions, 30) && address.is_topic() && !address.has(Divert) {
            true => format!("{}::{}", address.name(), address.first_queue()),
            false => address.name(),
        },
        is_topic: address.is_topic(),
        is_durable,
        size: if uses(Large, 20) {
            random.between(LARGE_FROM - 300, 3 * LARGE_FROM)
        } else {
            random.between(8, 300)
        } as usize,
        priority: if uses(Priorities, 50) {
            random.pick(&[1, 7, 9])
        } else if is_mqtt {
            0
        } else {
            4
        },
        colour: (!is_mqtt).then(|| random.pick(&COLOURS)),
        group: uses(Groups, 70).then(|| uid / 40 + random.index(3)),
        key: uses(LastValue, 40).then(|| uid / 30 + random.index(3)),
        has_duplicate_id: uses(DuplicateIds, 60) && is_durable && connection.unit == Unit::Single,
        timestamp,
        expires: uses(Expiry, 35).then(|| timestamp + random.pick(&[1, 50, 500, 3_000])),

        // A run could not wait for a time from a clock that is far ahead.
        due: uses(Delay, 35)
            .then(|| timestamp.min(clock::wall(hosts.now)) + random.pick(&[1, 50, 500, 2_000])),
    };
    (address.number, message)
}
