// SPDX-License-Identifier: Apache-2.0
//! Per-call context of the session and link handlers: time, options and output buffers.

use std::hash::Hasher;

use bytes::BytesMut;
use hind_model::command::{Command, ConsumerCommand, ResourceCommand};
use hind_model::id::{ConsumerId, SessionId};
use hind_model::protocol::Outbound;
use hind_model::time::{Instant, Now};
use hind_model::uuid::Uuid;
use rustc_hash::FxHasher;

use crate::codec::{Composite, Encoder, Frame, FrameKind};
use crate::open::Terms;
use crate::options::Options;
use crate::partial_budget::PartialBudget;
use crate::ticket::Asked;
use crate::transactions::Transactions;

/// The time, options and output buffers of one call of the state machine.
pub(crate) struct Context<'a> {
    pub now: Now,
    pub options: &'a Options,
    /// What the client has said of itself.
    pub terms: &'a Terms,
    pub transactions: &'a mut Transactions,
    pub names: &'a mut Names,
    /// When to look whether clients have given back the credit that they were to.
    pub alarm: &'a mut Option<Instant>,
    /// What messages hold that are still arriving.
    pub partial_budget: &'a PartialBudget,
    pub out: &'a mut Outbound,
}

/// Names that nobody else has, nor can guess.
#[derive(Debug)]
pub(crate) struct Names {
    seed: u64,
    made: u64,
    bodies: u32,
}

impl Names {
    /// `seed` is unpredictable.
    pub fn new(seed: u64) -> Self {
        Self {
            seed,
            made: 0,
            bodies: 0,
        }
    }

    /// A number for a body on its way, in or out, with its channel in the upper half. The next session there does not have those
    /// of the last one again: what was asked about them may still be answered.
    pub fn next_body(&mut self, channel: u16) -> u64 {
        self.bodies = self.bodies.wrapping_add(1);
        u64::from(channel) << 32 | u64::from(self.bodies)
    }

    /// The next one, in the form of a random UUID, as Artemis names such queues.
    fn next(&mut self) -> String {
        self.made += 1;
        let half = |salt: u64| {
            let mut hasher = FxHasher::default();
            hasher.write_u64(self.seed);
            hasher.write_u64(self.made);
            hasher.write_u64(salt);
            // Its last step: every bit of what went in decides about every bit.
            let mut bits = hasher.finish().wrapping_mul(0x9e37_79b9_7f4a_7c15);
            bits = (bits ^ bits >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            bits = (bits ^ bits >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
            bits ^ bits >> 31
        };
        let bits = u128::from(half(1)) << 64 | u128::from(half(2));
        Uuid::from_random(bits).to_string()
    }
}

impl Context<'_> {
    /// The links are looked at then, or before.
    pub fn wake_at(&mut self, at: Instant) {
        *self.alarm = Some(self.alarm.map_or(at, |before| before.min(at)));
    }

    /// A name that nobody else has.
    pub fn new_name(&mut self) -> String {
        self.names.next()
    }

    /// Says something on a channel.
    pub fn say<'p>(&mut self, channel: u16, performative: &impl Composite<'p>) {
        say(channel, performative, self.out.bytes.head());
    }

    /// Asks the engine.
    pub fn ask(&mut self, command: Command) {
        self.out.commands.push(command);
    }

    /// Asks it something about a consumer.
    pub fn ask_of(&mut self, consumer: ConsumerId, command: ConsumerCommand) {
        self.ask(Command::Consumer(consumer, command));
    }

    /// Asks it something about an address or a queue.
    pub fn resource(&mut self, session: SessionId, command: ResourceCommand, asked: Asked) {
        self.ask(Command::Resource(session, command, asked.ticket()));
    }
}

/// Appends a frame with a performative and no payload.
pub(crate) fn say<'p>(channel: u16, performative: &impl Composite<'p>, out: &mut BytesMut) {
    Frame::write(FrameKind::Amqp, channel, out, |out| {
        performative.write(&mut Encoder::new(out));
    });
}
