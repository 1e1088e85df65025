// SPDX-License-Identifier: Apache-2.0
//! A node reads back who it is and what its log holds.

use bytes::Bytes;
use hind_engine::notice::Notice;
use hind_engine::random::Random;
use hind_engine::storage::request::{Request, Segment};
use hind_engine::storage::{Content, Replay};

use super::stage::Stage;
use crate::effect::Effects;
use crate::identity::{BrokerId, NodeId, NodeState};
use crate::node::Node;

impl Node {
    pub(crate) fn state_read(&mut self, state: Option<Bytes>, effects: &mut Effects) {
        if !matches!(self.activation, Stage::ReadingState) {
            return;
        }
        match state.map(|bytes| NodeState::decode(&bytes)) {
            None => self.identity = Some(self.first_identity(effects)),
            Some(Ok(state)) => {
                self.identity = Some(state);
                self.identified(effects);
            }
            Some(Err(error)) => {
                effects.notices.push(Notice::Damaged(error.to_string()));
                self.end(false, effects);
                return;
            }
        }
        self.activation = Stage::Listing;
        effects.disk.push(Request::ListSegments);
    }

    pub(crate) fn first_identity(&self, effects: &mut Effects) -> NodeState {
        let high = u64::try_from(self.seed.0 >> 64).expect("shifted to 64 bits");
        let mut random = Random::new(high);
        let mut id =
            || (u128::from(random.number()) << 64 | u128::from(random.number())).to_be_bytes();
        let (broker, node) = (BrokerId(id()), NodeId(id()));
        let pair = self.settings.pair.as_ref();
        if pair.is_some_and(|pair| !pair.primary) {
            return NodeState::first_standby(broker);
        }
        let shared = pair.and_then(|pair| pair.coordination);
        let state = NodeState::first(broker, shared.unwrap_or(node));
        effects.notices.push(Notice::Identified {
            node_id: state.node_id.to_string(),
        });
        state
    }

    pub(crate) fn identified(&self, effects: &mut Effects) {
        if let Some(identity) = &self.identity {
            effects.notices.push(Notice::Identified {
                node_id: identity.node_id.to_string(),
            });
        }
    }

    pub(crate) fn listed(&mut self, segments: Vec<Segment>, effects: &mut Effects) {
        if !matches!(self.activation, Stage::Listing) {
            return;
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
        let Stage::Replaying {
            replay,
            total,
            read,
        } = &mut self.activation
        else {
            return;
        };
        let engine = &mut self.engine;
        let outcome = replay.segment(segment, content, &mut |live, _, record| {
            engine.replay(&record, live)
        });
        if let Err(damage) = outcome {
            effects.notices.push(Notice::Damaged(damage.to_string()));
            self.end(false, effects);
            return;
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
            return;
        };
        match replay.finish(&mut self.storage) {
            Ok(recovered) => {
                effects.notices.push(Notice::Recovered {
                    messages: self.engine.state().logged_messages() as u64,
                    records: recovered.records,
                    torn: recovered.torn_bytes,
                });
                self.copy_late_tails(recovered.late, effects);
                self.activation = Stage::Syncing;
                effects.disk.push(Request::SyncAll);
            }
            Err(damage) => {
                effects.notices.push(Notice::Damaged(damage.to_string()));
                self.end(false, effects);
            }
        }
    }
}
