// SPDX-License-Identifier: Apache-2.0
//! Connects the Core clients to the world's event loop and network.

use std::fmt;

use super::{Link, Phase, World};
use crate::simulator::check::Violation;
use crate::simulator::depth::context::Context;
use crate::simulator::depth::core::branch::Progress;
use crate::simulator::depth::core::client::{Client, ClientOutput, Stage};
use crate::simulator::depth::core::{self, workload};
use crate::simulator::feature::{Feature, Features};
use crate::simulator::network::{Direction, LinkId};

/// The world's number for the first Core client.
pub(super) const FIRST: usize = 100;
/// The idle time after which a client pings, in nanoseconds.
const SILENCE: u64 = 250_000_000;

/// The Core clients of a run.
#[derive(Debug, Default)]
pub(super) struct Core {
    clients: Vec<Client>,
}

impl Core {
    /// The clients of a run with these features.
    pub fn of(features: Features) -> Self {
        let clients = match features.has(Feature::CoreInDepth) {
            true => core::CLIENTS,
            false => 0,
        };
        Self {
            clients: (0..clients).map(Client::new).collect(),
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

    /// The clients that are connected or have to reconnect.
    pub fn left(&self) -> Vec<(usize, Stage)> {
        let left = |client: &&Client| client.stage != Stage::Away || client.must_reconnect();
        let left = self.clients.iter().filter(left);
        left.map(|client| (client.number, client.stage)).collect()
    }

    /// Whether the client of this link reattaches its sessions after losing it.
    pub fn reattaches(&self, link: &Link) -> bool {
        let client = link.client.checked_sub(FIRST);
        let client = client.and_then(|number| self.clients.get(number));
        client.is_some_and(|client| client.reattaches(link.connection))
    }
}

impl World {
    fn with_core<R>(
        &mut self,
        number: usize,
        act: impl FnOnce(&mut Client, &mut Context<'_>) -> R,
    ) -> R {
        let mut client = std::mem::replace(&mut self.core.clients[number], Client::new(number));
        let result = act(&mut client, &mut self.cx());
        self.core.clients[number] = client;
        result
    }

    /// Runs one step of a client.
    pub(super) fn core_act(&mut self, number: usize) {
        let slow = match self.phase {
            Phase::Listen => 100,
            Phase::Work => 2 * self.hosts.layout.pace,
            Phase::Leave | Phase::Drain => 2,
        };
        let pause = self.hosts.random.between(20_000, 400_000) * slow;
        self.later(pause, FIRST + number);
        let (phase, now) = (self.phase, self.hosts.now);
        let stage = self.core.clients[number].stage;
        match stage {
            Stage::Away if self.view().open && self.core_wants_to_connect(number) => {
                self.core_connect(number)
            }
            Stage::Connected => {
                let output = self.with_core(number, |client, cx| match phase {
                    Phase::Work if now < client.last_sent + SILENCE => workload::step(client, cx),
                    Phase::Listen if now < client.last_sent + SILENCE => ClientOutput::default(),
                    Phase::Work | Phase::Listen => ClientOutput {
                        bytes: client.ping(),
                        closes: false,
                    },
                    Phase::Leave | Phase::Drain => ClientOutput {
                        bytes: workload::end(client, cx),
                        closes: false,
                    },
                });
                self.core_send(number, output);
            }
            // A broker that has just lost its replica answers late.
            Stage::Leaving if now >= self.core.clients[number].last_sent + SILENCE => {
                let output = ClientOutput {
                    bytes: self.core.clients[number].ping(),
                    closes: false,
                };
                self.core_send(number, output);
            }
            _ => {}
        }
    }

    fn core_wants_to_connect(&mut self, number: usize) -> bool {
        // A transaction manager repeats its recovery scan. This one scans once, so it waits until its last PREPARE has run.
        let mut branches = self.core.clients[number].branches.iter();
        let process = self.machine().process.as_ref();
        if branches.any(|it| it.progress == Progress::Unknown)
            && process.is_some_and(|it| it.node().engine().deferred_bytes() > 0)
        {
            return false;
        }
        match self.phase {
            Phase::Work => self.hosts.random.chance(30),
            Phase::Listen | Phase::Leave | Phase::Drain => {
                self.core.clients[number].must_reconnect()
            }
        }
    }

    fn core_send(&mut self, number: usize, output: ClientOutput) {
        let Some(link) = self.core.clients[number].link else {
            return;
        };
        if !output.bytes.is_empty() {
            self.core.clients[number].last_sent = self.hosts.now;
            self.note(
                format_args!("core{number}"),
                format_args!("> {}", kinds(&output.bytes)),
            );
            self.hosts.carry(link, Direction::Up, output.bytes.into());
        }
        if output.closes {
            self.note(
                format_args!("core{number}"),
                format_args!("closes its link"),
            );
            self.break_link(link);
        }
    }

    fn core_connect(&mut self, number: usize) {
        let lost = self.core.clients[number].lost();
        let connection = lost.unwrap_or_else(|| self.model.connected());
        let id = self.new_link(FIRST + number, self.current, connection);
        let bytes = self.with_core(number, |client, cx| match lost {
            Some(_) => client.start_reattach(id, cx),
            None => client.connect(id, connection, cx),
        });
        self.note(
            format_args!("core{number}"),
            format_args!("connects{}", if lost.is_some() { " again" } else { "" }),
        );
        self.hosts.carry(id, Direction::Up, bytes.into());
    }

    /// Bytes of the broker arrive at a client.
    pub(super) fn core_arrive(&mut self, number: usize, bytes: &[u8]) -> Result<(), Violation> {
        let output = self.with_core(number, |client, cx| client.receive(bytes, cx))?;
        self.core_send(number, output);
        Ok(())
    }

    /// A client learns that its link has ended.
    pub(super) fn core_closed(
        &mut self,
        number: usize,
        id: LinkId,
        cut: bool,
    ) -> Result<(), Violation> {
        if self.core.clients[number].link != Some(id) {
            return Ok(());
        }
        let client = &self.core.clients[number];
        if !cut && client.is_broken_off(&self.model) {
            self.hosts.counters.hit("event.broken_off");
        } else if !cut && self.view().keeps_clients() {
            let what = format!("core{number} was cut off without a word");
            return Err(Violation::new("core", what));
        }
        self.with_core(number, Client::disconnected);
        self.note(format_args!("core{number}"), format_args!("link ended"));
        Ok(())
    }
}

/// The types of some frames, and how long they are.
fn kinds(bytes: &[u8]) -> impl fmt::Display + '_ {
    fmt::from_fn(move |f| {
        let mut frames = core::frames(bytes);
        frames.try_for_each(|(kind, length)| write!(f, "{kind}({length}) "))
    })
}
