// SPDX-License-Identifier: Apache-2.0
//! Recovery: reads `node.state` and replays the journal.

use bytes::Bytes;
use hind_engine::notice::Notice;
use hind_engine::storage::request::{Request, Segment};
use hind_engine::storage::{Content, Replay};
use hind_model::random::Random;

use super::stage::Stage;
use crate::effect::Effects;
use crate::identity::{BrokerId, NodeId, NodeState};
use crate::integrity::Startup;
use crate::node::Node;

/// The invariant behind the disk's answers during recovery.
const RECOVERING: &str = "only the end of the node interrupts recovery";

impl Node {
    pub(crate) fn state_read(&mut self, state: Option<Bytes>, effects: &mut Effects) {
        match self.activation {
            Stage::ReadingState => {}
            Stage::Ended => return,
            _ => unreachable!("{RECOVERING}"),
        }
        self.startup.state = state;
        self.activation = Stage::Listing;
        effects
            .disk
            .extend([Request::ReadManifest, Request::ListSegments]);
    }

    /// Sixteen random bytes for each of a broker id and a node id. `salt` tells apart the ids of one run.
    pub(crate) fn random_ids(&self, salt: u64) -> (BrokerId, NodeId) {
        let high = u64::try_from(self.seed.0 >> 64).expect("shifted to 64 bits");
        let mut random = Random::new(high ^ salt);
        let mut id =
            || (u128::from(random.number()) << 64 | u128::from(random.number())).to_be_bytes();
        (BrokerId(id()), NodeId(id()))
    }

    /// The identity of a broker without `node.state`. In a pair it has no node id until it has asked its peer.
    pub(crate) fn first_identity(&self) -> NodeState {
        let (broker, node) = self.random_ids(0);
        match &self.settings.pair {
            Some(pair) => match pair.coordination {
                Some(shared) => NodeState::first(broker, shared),
                None if pair.primary && !self.settings.journal.persistence => {
                    NodeState::first(broker, node)
                }
                None => NodeState::first_standby(broker),
            },
            None => NodeState::first(broker, node),
        }
    }

    /// Takes this identity for the run.
    pub(crate) fn set_identity(&mut self, state: NodeState, effects: &mut Effects) {
        let bytes = self.seed.0.to_le_bytes();
        self.identity = Some(NodeState {
            run: crc32c::crc32c(&bytes),
            ..state
        });
        self.log_node_id(effects);
    }

    pub(crate) fn log_node_id(&self, effects: &mut Effects) {
        if let Some(identity) = self.identity.as_ref().filter(|it| !it.is_new()) {
            effects.notices.push(Notice::Identified {
                node_id: identity.node_id.to_string(),
            });
        }
    }

    pub(crate) fn listed(&mut self, segments: Vec<Segment>, effects: &mut Effects) {
        match self.activation {
            Stage::Listing => {}
            Stage::Ended => return,
            _ => unreachable!("{RECOVERING}"),
        }
        self.startup.segments.clone_from(&segments);
        let is_paired = self.replication.is_some();
        let state = match self
            .startup
            .choose_state(&mut self.checkpoint, is_paired, effects)
        {
            Ok(state) => state,
            Err(why) => return self.refuse(why, effects),
        };
        self.startup.lacks_state = state.is_none();
        self.set_identity(state.unwrap_or_else(|| self.first_identity()), effects);
        if let Err(damage) = self.checkpoint.written.check_files(&segments) {
            return self.found_damage(&damage, effects);
        }
        let total = segments.len() as u64;
        let replay = Box::new(Replay::new(segments));
        let first = replay.next_segment();
        self.activation = Stage::Replaying {
            replay,
            total,
            read: 0,
        };
        match first {
            Some(first) => effects.disk.push(Request::ReadSegment(first)),
            None => self.replayed(effects),
        }
    }

    pub(crate) fn replay(&mut self, segment: Segment, content: Content, effects: &mut Effects) {
        if matches!(self.activation, Stage::Salvaging(_))
            && let Stage::Salvaging(salvage) = std::mem::take(&mut self.activation)
        {
            return self.continue_salvage(salvage, Some((segment, &content)), effects);
        }
        let Stage::Replaying {
            replay,
            total,
            read,
        } = &mut self.activation
        else {
            // The node has ended, or has stopped serving since it read the segment for its replica.
            return;
        };
        let engine = &mut self.engine;
        let mut rebuilt = self.identity.as_mut().filter(|_| self.startup.lacks_state);
        let length = self.checkpoint.written.check_length(segment, content.len());
        let outcome = replay.segment(segment, content, &mut |live, position, record| {
            if let Some(state) = &mut rebuilt {
                Startup::note_epoch(
                    &mut state.history,
                    position,
                    &record,
                    engine.state().highest_id(),
                );
                state.epoch = state.history.last().map_or(0, |entry| entry.branch.epoch);
            }
            engine.replay(&record, live)
        });
        if let Err(damage) = outcome.and(length) {
            return self.found_damage(&damage, effects);
        }
        *read += 1;
        effects.notices.push(Notice::Recovering {
            read: *read,
            total: *total,
        });
        match replay.next_segment() {
            Some(next) => effects.disk.push(Request::ReadSegment(next)),
            None => self.replayed(effects),
        }
    }

    fn replayed(&mut self, effects: &mut Effects) {
        let Stage::Replaying { replay, .. } = std::mem::take(&mut self.activation) else {
            unreachable!("a replay ends in the stage `Replaying`");
        };
        let manifest = self.checkpoint.written;
        let recovered = replay.finish(&mut self.storage);
        match recovered.and_then(|it| manifest.check_end(it.last).map(|()| it)) {
            Ok(recovered) => {
                effects.notices.push(Notice::Recovered {
                    messages: self.engine.state().logged_messages() as u64,
                    records: recovered.records,
                    torn: recovered.torn_bytes,
                });
                self.copy_late_tails(recovered.late, effects);
                self.storage.record_peer_synced(manifest.peer_synced);
                self.storage.raise_level(self.checkpoint.level);
                self.check_files(effects);
            }
            Err(damage) => self.found_damage(&damage, effects),
        }
    }
}
