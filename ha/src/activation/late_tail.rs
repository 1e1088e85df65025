// SPDX-License-Identifier: Apache-2.0
//! Sets aside the [`LateTail`]s that recovery found: copies their segments, and lists the copies in `node.state`.
//!
//! The journal is not changed. A tail stays in its segment until that is released, and the list keeps a restart from
//! copying it again.

use std::collections::VecDeque;

use hind_engine::journal::LateTail;
use hind_engine::journal::request::Request;
use hind_engine::notice::Notice;

use crate::effect::Effects;
use crate::identity::{NodeState, SetAside, TailState};

/// The late tails that the disk is copying, in order.
#[derive(Debug, Default)]
pub(crate) struct LateTails(VecDeque<LateTail>);

impl LateTails {
    /// Asks for the copies. Call it before `SyncAll`, so that they are listed before `node.state` is next written.
    pub fn copy(&mut self, tails: Vec<LateTail>, state: &NodeState, effects: &mut Effects) {
        for tail in tails {
            if !state.set_aside.iter().any(|copy| contains(copy, &tail)) {
                effects.disk.push(Request::CopyAside(tail.segments.clone()));
                self.0.push_back(tail);
            }
        }
    }

    /// The disk has made the next copy, or could not. The start goes on in both cases.
    pub fn copied(
        &mut self,
        copy: Result<String, String>,
        state: &mut NodeState,
        effects: &mut Effects,
    ) {
        let tail = self.0.pop_front();
        let tail = tail.expect("each copy answers a request");
        if let Ok(directory) = &copy {
            state.set_aside.push(SetAside {
                branch: tail.branch,
                first: tail.first,
                last: tail.last,
                directory: directory.clone(),
                state: TailState::Parked,
            });
        }
        effects.notices.push(Notice::LateTail { tail, copy });
    }
}

fn contains(copy: &SetAside, tail: &LateTail) -> bool {
    copy.branch == tail.branch && copy.first <= tail.first && tail.last <= copy.last
}
