// SPDX-License-Identifier: Apache-2.0
//! Connects the STOMP clients to the world's event loop and network. The last one only drains the queues at the end.

use std::fmt;

use super::{CLIENTS, Phase, World};
use crate::simulator::check::Violation;
use crate::simulator::depth::limits::Limits;
use crate::simulator::depth::stomp::workload;
use crate::simulator::depth::stomp::{Client, Stage};
use crate::simulator::feature::Feature::MinInSync;
use crate::simulator::network::{Direction, LinkId};

impl World {
    /// Runs one step of a client.
    pub(super) fn stomp_act(&mut self, number: usize) -> Result<(), Violation> {
        let idle = self.phase != Phase::Work && self.clients[number].stage == Stage::Away;
        let idle = idle || self.phase == Phase::Listen;
        let pause = self.hosts.random.between(20_000, 400_000)
            * if idle { 100 } else { self.hosts.layout.pace };
        self.later(pause, number);
        self.select_machine_of(self.clients[number].link);
        if self.phase == Phase::Listen && self.clients[number].stage == Stage::Connected {
            // A broker that has just lost its replica neither answers nor reads its clients.
            let may_wait = self.model.limits.as_ref().is_some_and(Limits::blocks)
                || self.hosts.layout.is_replicated();
            self.clients[number]
                .heart_beat
                .check(self.hosts.now, may_wait)?;
        }
        match self.clients[number].stage {
            Stage::Away if self.view().open && self.wants_to_connect(number) => {
                self.connect(number)
            }
            Stage::Connected => self.stomp_send(number)?,
            _ => {}
        }
        Ok(())
    }

    fn wants_to_connect(&self, number: usize) -> bool {
        match self.phase {
            Phase::Work | Phase::Listen => number < CLIENTS && !self.amqp.is_alone,
            Phase::Leave => false,
            Phase::Drain => number == CLIENTS,
        }
    }

    /// Sends a connected client's next frame.
    fn stomp_send(&mut self, number: usize) -> Result<(), Violation> {
        if self.phase == Phase::Work && number < CLIENTS {
            self.operate()?;
            if self.clients[number].stage != Stage::Connected {
                return Ok(());
            }
        }
        let phase = self.phase;
        // With `min-in-sync` 2, receipts may wait for a replica for longer than the connection TTL.
        let must_beat =
            self.has(MinInSync) && self.clients[number].heart_beat.is_idle(self.hosts.now);
        let mut client = std::mem::replace(&mut self.clients[number], Client::new(number));
        let mut cx = self.cx();
        let bytes = match phase {
            Phase::Work => workload::step(&mut client, &mut cx),
            Phase::Listen => client.beat_if_due(&mut cx),
            Phase::Leave => workload::end(&mut client, &mut cx),
            Phase::Drain if must_beat => b"\n".to_vec(),
            Phase::Drain => workload::drain(&mut client, &mut cx),
        };
        if !bytes.is_empty() {
            client.heart_beat.on_send(self.hosts.now);
        }
        let link = client.link;
        self.clients[number] = client;
        if let Some(link) = link.filter(|_| !bytes.is_empty()) {
            self.note(
                format_args!("c{number}"),
                format_args!("> {}", head(&bytes)),
            );
            self.hosts.carry(link, Direction::Up, bytes.into());
        }
        Ok(())
    }

    fn connect(&mut self, number: usize) {
        let connection = self.model.connected();
        let id = self.new_link(number, self.current, connection);
        let mut client = std::mem::replace(&mut self.clients[number], Client::new(number));
        let bytes = client.connect(id, connection, &mut self.cx());
        self.clients[number] = client;
        self.note(
            format_args!("c{number}"),
            format_args!("> {}", head(&bytes)),
        );
        self.hosts.carry(id, Direction::Up, bytes.into());
    }

    /// Bytes of the broker arrive at a client.
    pub(super) fn stomp_arrive(&mut self, number: usize, bytes: &[u8]) -> Result<(), Violation> {
        let mut client = std::mem::replace(&mut self.clients[number], Client::new(number));
        let received = client.receive(bytes, &mut self.cx());
        self.clients[number] = client;
        received
    }

    /// A client learns that its link has ended.
    pub(super) fn stomp_closed(
        &mut self,
        number: usize,
        id: LinkId,
        cut: bool,
    ) -> Result<(), Violation> {
        let client = &self.clients[number];
        if client.link != Some(id) {
            return Ok(());
        }
        let silent = client.stage == Stage::Connected && !cut && self.view().keeps_clients();
        if silent && client.is_broken_off(&self.model, self.hosts.now) {
            self.hosts.counters.hit("event.broken_off");
        } else if silent {
            return Err(Violation::new(
                "protocol",
                format!("c{number} was cut off without a word"),
            ));
        }
        self.note(format_args!("c{number}"), format_args!("link ended"));
        self.clients[number].disconnected();
        Ok(())
    }
}

/// A frame in one line, without its body.
fn head(bytes: &[u8]) -> impl fmt::Display + '_ {
    fmt::from_fn(move |f| {
        let head = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
        let end = head.windows(2).position(|pair| pair == b"\n\n");
        let head = &head[..end.unwrap_or(head.len())];
        f.write_str(&String::from_utf8_lossy(head).replace('\n', " "))
    })
}
