// SPDX-License-Identifier: Apache-2.0
//! Per-call context of the session and link handlers: time, options and output buffers.

use std::hash::Hasher;

use hind_model::command::{Command, ConsumerCommand, ResourceCommand};
use hind_model::id::{ConsumerId, SessionId};
use hind_model::protocol::Outbound;
use hind_model::time::{Instant, Now};
use hind_model::uuid::Uuid;
use rustc_hash::FxHasher;

use crate::codec::{Composite, Symbols, write_frame};
use crate::open::RemoteOpen;
use crate::options::Options;
use crate::partial_budget::PartialBudget;
use crate::ticket::Request;
use crate::transaction::Transactions;
use crate::tunnel::{self, Tunnel};

/// The time, options and output buffers of one call of the state machine.
pub(crate) struct Context<'a> {
    pub now: Now,
    pub options: &'a Options,
    /// This broker's container id.
    pub node_id: &'a str,
    /// The parameters of the client's open frame.
    pub remote_open: &'a RemoteOpen,
    pub transactions: &'a mut Transactions,
    pub ids: &'a mut IdGenerator,
    /// The earliest time at which a timer of a link may run out.
    pub drain_deadline: &'a mut Option<Instant>,
    /// The memory that incomplete messages hold.
    pub partial_budget: &'a PartialBudget,
    /// What a link gets that agrees on Core tunnelling.
    pub tunnel: Tunnel,
    /// Set to close a connection between two sites after this call.
    pub ending: &'a mut Option<Box<Ending>>,
    pub out: &'a mut Outbound,
}

/// Why a connection between two sites closes.
#[derive(Debug)]
pub(crate) enum Ending {
    /// The engine has asked for that, and no message is in flight.
    Finished,
    Failed(String),
}

/// Generates the names of dynamic nodes and the ids of uploads and downloads.
#[derive(Debug)]
pub(crate) struct IdGenerator {
    seed: u64,
    names: u64,
    bodies: u32,
}

impl IdGenerator {
    /// `seed` must be unpredictable.
    pub fn new(seed: u64) -> Self {
        Self {
            seed,
            names: 0,
            bodies: 0,
        }
    }

    /// An id for an upload or download, with the channel in the upper half. The next session on a channel does not
    /// reuse the ids of the previous one, for which events may still arrive.
    pub fn next_body_id(&mut self, channel: u16) -> u64 {
        self.bodies = self.bodies.wrapping_add(1);
        u64::from(channel) << 32 | u64::from(self.bodies)
    }

    /// A unique name in the form of a random UUID, as Artemis names temporary queues.
    fn next(&mut self) -> String {
        self.names += 1;
        let half = |salt: u64| {
            let mut hasher = FxHasher::default();
            hasher.write_u64(self.seed);
            hasher.write_u64(self.names);
            hasher.write_u64(salt);
            // The finalizer of SplitMix64: each input bit affects every output bit.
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
    /// Closes the connection after this call.
    pub fn fail(&mut self, why: &str) {
        *self.ending = Some(Box::new(Ending::Failed(why.to_owned())));
    }

    /// Schedules a check of the links' timers no later than `at`.
    pub fn wake_at(&mut self, at: Instant) {
        *self.drain_deadline = Some(self.drain_deadline.map_or(at, |before| before.min(at)));
    }

    /// A unique name for a dynamic node.
    pub fn new_node_name(&mut self) -> String {
        self.ids.next()
    }

    /// The tunnel of a link whose other end has these capabilities: a sender's desired ones, or a receiver's offered ones.
    pub fn agreed_tunnel(&self, of_peer: &Symbols<'_>) -> Tunnel {
        self.tunnel
            .filter(|_| of_peer.0.contains(&tunnel::CAPABILITY))
    }

    /// Sends a performative to the client.
    pub fn send<'p>(&mut self, channel: u16, performative: &impl Composite<'p>) {
        write_frame(channel, performative, self.out.bytes.head());
    }

    /// Submits a command to the engine.
    pub fn submit(&mut self, command: Command) {
        self.out.commands.push(command);
    }

    /// Submits a command for a consumer.
    pub fn submit_consumer(&mut self, consumer: ConsumerId, command: ConsumerCommand) {
        self.submit(Command::Consumer(consumer, command));
    }

    /// Submits a command for an address or a queue.
    pub fn submit_resource(
        &mut self,
        session: SessionId,
        command: ResourceCommand,
        request: Request,
    ) {
        self.submit(Command::Resource(session, command, request.ticket()));
    }
}
