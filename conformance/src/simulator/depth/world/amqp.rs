// SPDX-License-Identifier: Apache-2.0
//! Connects the AMQP clients to the world's event loop and network.

use super::{Phase, World};
use crate::simulator::check::Violation;
use crate::simulator::depth::amqp::client::{Client, ClientOutput, Stage};
use crate::simulator::depth::amqp::{self, workload};
use crate::simulator::depth::context::Context;
use crate::simulator::depth::limits::Limits;
use crate::simulator::feature::{Feature, Features};
use crate::simulator::network::{Direction, End, LinkId};
use crate::simulator::random::Random;

/// The world's number for the first AMQP client.
pub(super) const FIRST: usize = 200;

/// The AMQP clients of a run.
#[derive(Debug, Default)]
pub(super) struct Amqp {
    clients: Vec<Client>,
    /// No other clients have a workload.
    pub is_alone: bool,
}

impl Amqp {
    /// The clients of a run with these features.
    pub fn of(features: Features, random: &mut Random) -> Self {
        let clients = match features.has(Feature::AmqpInDepth) {
            true => amqp::CLIENTS,
            false => 0,
        };
        Self {
            clients: (0..clients).map(Client::new).collect(),
            is_alone: clients > 0
                && !features.any(&[Feature::MqttInDepth, Feature::CoreInDepth])
                && random.chance(50),
        }
    }

    /// Their numbers in the world.
    pub fn names(&self) -> impl Iterator<Item = usize> + use<> {
        FIRST..FIRST + self.clients.len()
    }

    /// Their links.
    pub fn links(&self) -> impl Iterator<Item = LinkId> {
        self.clients.iter().filter_map(|client| client.link)
    }

    /// Makes some of them stop sending.
    pub fn stop_sending(&mut self, random: &mut Random) {
        for client in &mut self.clients {
            if client.stage == Stage::Connected && random.chance(30) {
                client.idle.stop_sending();
            }
        }
    }

    /// The clients that are still connected.
    pub fn left(&self) -> Vec<(usize, Stage)> {
        let left = self.clients.iter().filter(|it| it.stage != Stage::Away);
        left.map(|client| (client.number, client.stage)).collect()
    }
}

impl World {
    fn with_amqp<R>(
        &mut self,
        number: usize,
        act: impl FnOnce(&mut Client, &mut Context<'_>) -> R,
    ) -> R {
        let mut client = std::mem::replace(&mut self.amqp.clients[number], Client::new(number));
        let serves = self.view().open;
        let mut cx = self.cx();
        // A broker that is not active refuses clients.
        cx.ending |= !serves;
        let result = act(&mut client, &mut cx);
        self.amqp.clients[number] = client;
        result
    }

    /// Runs one step of a client.
    pub(super) fn amqp_act(&mut self, number: usize) -> Result<(), Violation> {
        let slow = match self.phase {
            Phase::Listen => 100,
            Phase::Work => self.hosts.layout.pace,
            Phase::Leave | Phase::Drain => 2,
        };
        let pause = self.hosts.random.between(20_000, 400_000) * slow;
        self.later(pause, FIRST + number);
        let stage = self.amqp.clients[number].stage;
        if stage == Stage::Away {
            if self.view().open && self.phase == Phase::Work && self.hosts.random.chance(30) {
                self.amqp_connect(number);
            }
            return Ok(());
        }
        if self.phase == Phase::Work && stage == Stage::Connected {
            self.operate()?;
        }
        if self.amqp.clients[number].stage != Stage::Connected {
            return Ok(());
        }
        let (phase, now) = (self.phase, self.hosts.now);
        if phase == Phase::Listen {
            // A broker that has just lost its replica neither answers nor reads its clients.
            let may_wait = self.model.limits.as_ref().is_some_and(Limits::blocks)
                || self.hosts.layout.is_replicated();
            self.amqp.clients[number].idle.check(now, may_wait)?;
        }
        let output = self.with_amqp(number, |client, cx| {
            let is_silent = client.idle.is_due(now);
            let bytes = match phase {
                Phase::Work if !is_silent => return workload::step(client, cx),
                Phase::Listen if !is_silent => Vec::new(),
                Phase::Work | Phase::Listen => client.ping(),
                Phase::Leave | Phase::Drain => workload::end(client, cx),
            };
            ClientOutput {
                bytes,
                breaks: false,
            }
        });
        self.amqp_send(number, output);
        Ok(())
    }

    fn amqp_send(&mut self, number: usize, output: ClientOutput) {
        let Some(link) = self.amqp.clients[number].link else {
            return;
        };
        if !output.bytes.is_empty() {
            self.amqp.clients[number].idle.on_send(self.hosts.now);
            self.note(
                format_args!("amqp{number}"),
                format_args!("> {}", amqp::frames(&output.bytes)),
            );
            self.hosts.carry(link, Direction::Up, output.bytes.into());
        }
        if output.breaks {
            self.note(
                format_args!("amqp{number}"),
                format_args!("breaks its link"),
            );
            self.break_link(link);
        }
    }

    fn amqp_connect(&mut self, number: usize) {
        let connection = self.model.connected();
        // Occasionally the client tries an inactive broker first.
        let other = self.other(|it| !it.open);
        let to = match other {
            Some(other) if self.hosts.random.chance(10) => other,
            _ => self.current,
        };
        let id = self.new_link(FIRST + number, to, connection);
        let bytes = self.with_amqp(number, |client, cx| client.connect(id, connection, cx));
        self.amqp_send(
            number,
            ClientOutput {
                bytes,
                breaks: false,
            },
        );
    }

    /// Bytes of the broker arrive at a client.
    pub(super) fn amqp_arrive(&mut self, number: usize, bytes: &[u8]) -> Result<(), Violation> {
        let output = self.with_amqp(number, |client, cx| client.receive(bytes, cx))?;
        self.amqp_send(number, output);
        Ok(())
    }

    /// A client learns that its link has ended.
    pub(super) fn amqp_closed(
        &mut self,
        number: usize,
        id: LinkId,
        end: End,
    ) -> Result<(), Violation> {
        let client = &self.amqp.clients[number];
        if client.link != Some(id) {
            return Ok(());
        }
        let silent = client.stage != Stage::Closed;
        // The broker that refused the connection may have become active since.
        let is_turned_away = client.stage == Stage::Connecting && end == End::Dismissed;
        let is_owed_a_word = end != End::Cut && !is_turned_away;
        if silent && is_owed_a_word && self.view().keeps_clients() {
            let what = format!("amqp{number} was cut off without a word");
            return Err(Violation::new("amqp", what));
        }
        self.with_amqp(number, Client::disconnected);
        self.note(format_args!("amqp{number}"), format_args!("link ended"));
        Ok(())
    }
}
