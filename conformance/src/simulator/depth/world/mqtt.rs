// SPDX-License-Identifier: Apache-2.0
//! Connects the MQTT clients to the world's event loop and network.

use super::{CLIENTS, Phase, World};
use crate::simulator::check::Violation;
use crate::simulator::depth::context::Context;
use crate::simulator::depth::mqtt::client::{Client, ClientOutput, ConnectOptions, Stage};
use crate::simulator::depth::mqtt::{self, MqttModel, SECOND, workload};
use crate::simulator::feature::{Feature, Features};
use crate::simulator::network::{Direction, End, LinkId};

/// The world's number for the first MQTT client.
pub(super) const FIRST: usize = CLIENTS + 1;

/// The MQTT clients of a run, and their model.
#[derive(Debug, Default)]
pub(super) struct Mqtt {
    clients: Vec<Client>,
    pub mqtt_model: MqttModel,
    /// The clients must end their sessions when they leave.
    ends_sessions: bool,
}

impl Mqtt {
    /// The clients of a run with these features.
    pub fn of(features: Features) -> Self {
        let clients = match features.has(Feature::MqttInDepth) {
            true => mqtt::CLIENTS + 1,
            false => 0,
        };
        Self {
            clients: (0..clients).map(Client::new).collect(),
            ..Self::default()
        }
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.clients.len()
    }

    /// Their links.
    pub fn links(&self) -> impl Iterator<Item = LinkId> {
        self.clients.iter().filter_map(|client| client.link)
    }

    /// Whether all clients have disconnected and, if required, ended their sessions.
    pub fn have_left(&self) -> bool {
        let left = |client: &Client| {
            client.stage == Stage::Away && (!self.ends_sessions || client.has_ended())
        };
        self.clients.iter().all(left)
    }

    /// Whether every client that may have a session has resumed it and is idle.
    pub fn is_settled(&self) -> bool {
        let settled = |client: &Client| match client.stage {
            Stage::Away => !client.known.possible && !client.checks_retained(),
            Stage::Connected => client.is_settled(),
            _ => false,
        };
        self.clients.iter().all(settled)
    }
}

impl World {
    /// Calls `act` with a client and the MQTT model, both borrowed from the world.
    fn with_mqtt<R>(
        &mut self,
        number: usize,
        act: impl FnOnce(&mut Client, &mut MqttModel, &mut Context<'_>) -> R,
    ) -> R {
        let mut client = std::mem::replace(&mut self.mqtt.clients[number], Client::new(number));
        let mut mqtt_model = std::mem::take(&mut self.mqtt.mqtt_model);
        let result = act(&mut client, &mut mqtt_model, &mut self.cx());
        self.mqtt.mqtt_model = mqtt_model;
        self.mqtt.clients[number] = client;
        result
    }

    /// Runs one step of a client.
    pub(super) fn mqtt_act(&mut self, number: usize) -> Result<(), Violation> {
        let slow = match self.phase {
            Phase::Work => 2 * self.hosts.layout.pace,
            Phase::Listen => 100,
            Phase::Leave | Phase::Drain => 1,
        };
        let pause = self.hosts.random.between(20_000, 400_000) * slow;
        self.later(pause, FIRST + number);
        let phase = self.phase;
        let stage = self.mqtt.clients[number].stage;
        match stage {
            Stage::Away if self.view().open && self.mqtt_wants_to_connect(number) => {
                self.mqtt_connect(number)
            }
            Stage::Connected => {
                let ends_sessions = self.mqtt.ends_sessions;
                let output = self.with_mqtt(number, |client, mqtt_model, cx| {
                    mqtt_model.observe(cx.model);
                    next_output(phase, ends_sessions, client, mqtt_model, cx)
                });
                self.mqtt_send(number, output);
            }
            _ => {}
        }
        Ok(())
    }

    fn mqtt_send(&mut self, number: usize, output: ClientOutput) {
        let Some(link) = self.mqtt.clients[number].link else {
            return;
        };
        if !output.bytes.is_empty() {
            self.mqtt.clients[number].last_sent = self.hosts.now;
            let (kind, length) = (output.bytes[0] >> 4, output.bytes.len());
            let id = output.bytes.get(2..4).unwrap_or_default();
            self.note(
                format_args!("mq{number}"),
                format_args!("> type {kind}, {length} bytes, {id:?}"),
            );
            self.hosts.carry(link, Direction::Up, output.bytes.into());
        }
        if output.breaks {
            self.note(format_args!("mq{number}"), format_args!("breaks its link"));
            self.break_link(link);
        }
    }

    fn mqtt_wants_to_connect(&mut self, number: usize) -> bool {
        let client = &self.mqtt.clients[number];
        let (possible, ended) = (client.known.possible, client.has_ended());
        let judges = client.checks_retained();
        match self.phase {
            Phase::Work => !judges && self.hosts.random.chance(30),
            Phase::Listen => !judges && self.hosts.random.chance(2),
            Phase::Leave => self.mqtt.ends_sessions && !ended,
            Phase::Drain => possible || judges,
        }
    }

    fn mqtt_connect(&mut self, number: usize) {
        let connection = self.model.connected();
        let id = self.new_link(FIRST + number, self.current, connection);
        let phase = self.phase;
        let bytes = self.with_mqtt(number, |client, mqtt_model, cx| {
            let (clean, expiry) = match phase {
                Phase::Leave => (true, 0),
                Phase::Drain => (
                    client.checks_retained(),
                    if client.checks_retained() { 0 } else { 100 },
                ),
                Phase::Work | Phase::Listen => workload::session(client, cx),
            };
            let works = matches!(phase, Phase::Work | Phase::Listen);
            let with_will = works && cx.random.chance(50);
            let options = ConnectOptions {
                clean,
                expiry,
                with_will,
            };
            client.connect(id, connection, options, mqtt_model, cx)
        });
        let known = self.mqtt.clients[number].known;
        let asks = self.mqtt.clients[number].asks();
        self.note(
            format_args!("mq{number}"),
            format_args!("> CONNECT {asks:?} {known:?}"),
        );
        self.hosts.carry(id, Direction::Up, bytes.into());
    }

    /// Bytes of the broker arrive at a client.
    pub(super) fn mqtt_arrive(&mut self, number: usize, bytes: &[u8]) -> Result<(), Violation> {
        let bytes = self.with_mqtt(number, |client, mqtt_model, cx| {
            client.receive(bytes, mqtt_model, cx)
        })?;
        self.mqtt_send(
            number,
            ClientOutput {
                bytes,
                breaks: false,
            },
        );
        Ok(())
    }

    /// A client learns that its link has ended.
    pub(super) fn mqtt_closed(
        &mut self,
        number: usize,
        id: LinkId,
        end: End,
    ) -> Result<(), Violation> {
        let client = &self.mqtt.clients[number];
        if client.link != Some(id) {
            return Ok(());
        }
        let unasked = matches!(client.stage, Stage::Connected | Stage::Connecting);
        if unasked && end != End::Cut && self.view().keeps_clients() {
            let what = format!("mq{number} was cut off without a word");
            return Err(Violation::new("mqtt", what));
        }
        self.note(format_args!("mq{number}"), format_args!("link ended"));
        self.with_mqtt(number, |client, mqtt_model, cx| {
            client.disconnected(end, mqtt_model, cx);
        });
        Ok(())
    }

    /// Checks after the drain that all required messages have arrived, and that each topic retains its last
    /// acknowledged message.
    pub(super) fn check_mqtt(&mut self) -> Result<(), Violation> {
        if self.mqtt.len() == 0 {
            return Ok(());
        }
        let mqtt_model = &mut self.mqtt.mqtt_model;
        mqtt_model.observe(&self.model);
        mqtt_model.at_rest(&self.model, self.hosts.now, &mut self.hosts.counters)?;
        for topic in 0..mqtt::CLIENTS {
            let possible = mqtt_model.retained.possible(topic, &self.model.messages);
            let name = format!("home/{topic}");
            let judge = &self.mqtt.clients[mqtt::CLIENTS];
            let found = judge.found.iter().rfind(|(on, _)| *on == name);
            let found = found.and_then(|(_, uid)| *uid);
            self.hosts.counters.hit(match found {
                None => "check.mqtt_nothing_retained",
                Some(_) => "check.mqtt_retained",
            });
            if !possible.contains(&found) {
                let what = format!("{found:?} is retained of {name}, not one of {possible:?}");
                return Err(Violation::new("mqtt", what));
            }
        }
        self.mqtt.clients[mqtt::CLIENTS].found.clear();
        self.mqtt.ends_sessions = true;
        Ok(())
    }
}

fn next_output(
    phase: Phase,
    ends_sessions: bool,
    client: &mut Client,
    mqtt_model: &mut MqttModel,
    cx: &mut Context<'_>,
) -> ClientOutput {
    let is_quiet = cx.now > client.last_sent + SECOND / 4;
    let bytes = match phase {
        // Beside a pair clients are slow.
        Phase::Work if is_quiet => client.ping(cx),
        Phase::Work => return workload::step(client, mqtt_model, cx),
        Phase::Listen if cx.random.chance(60) => return workload::step(client, mqtt_model, cx),
        Phase::Listen if !is_quiet => Vec::new(),
        Phase::Listen => client.ping(cx),
        Phase::Drain => workload::drain(client, mqtt_model, cx),
        Phase::Leave => client.leave(false, ends_sessions, cx),
    };
    ClientOutput {
        bytes,
        breaks: false,
    }
}
