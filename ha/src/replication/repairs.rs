// SPDX-License-Identifier: Apache-2.0
//! Repairs of pages and large bodies from the other brokers, on the active broker and on the replica.

use hind_engine::journal::Position;
use hind_engine::state::State;
use hind_model::time::Instant;

use super::Replication;
use crate::effect::Effects;
use crate::identity::NodeState;
use crate::integrity::{Holders, PeerCopy, Round, Scrub};
use crate::reads::Reads;

impl Replication {
    /// The reads of files that are in flight, to which the scrub adds its own.
    pub fn reads(&mut self) -> &mut Reads {
        &mut self.reads
    }

    pub fn holders(&self) -> &Holders {
        &self.holders
    }

    /// Stops waiting for absent brokers.
    pub fn abandon_repairs(&mut self) {
        self.repairs.abandon();
    }

    /// Another broker has sent its copy of a part of a file.
    pub fn on_peer_copy(
        &mut self,
        now: Instant,
        copy: &PeerCopy,
        state: &State,
        scrub: &mut Scrub,
        effects: &mut Effects,
    ) {
        if self.followed() == Some(copy.link) {
            self.stream.on_copy(copy, effects);
        }
        self.repairs.on_peer_copy(now, copy, state, scrub, effects);
    }

    /// The end of a turn: repeats the failed reads for other brokers, and begins the round of repairs if any read is held.
    pub fn begin_repairs(
        &mut self,
        now: Instant,
        identity: &NodeState,
        end: Position,
        effects: &mut Effects,
    ) -> Option<Round> {
        self.reads
            .retry(now, |link| self.pair.is_accepted(link), effects);
        self.repairs
            .begin_round(now, || self.pair.sources(identity, end))
    }

    pub fn end_repairs(&mut self, round: Round) {
        self.repairs.end_round(round);
    }
}
