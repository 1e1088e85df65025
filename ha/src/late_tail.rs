// SPDX-License-Identifier: Apache-2.0
//! Sets aside the [`LateTail`]s that recovery found: copies their segments, and lists the copies in `node.state`.
//!
//! The journal is not changed. A tail stays in its segment until that is released, and the list keeps a restart from
//! copying it again.

use hind_engine::notice::Notice;
use hind_engine::storage::LateTail;
use hind_engine::storage::request::Request;

use crate::effect::Effects;
use crate::identity::{SetAside, TailState};
use crate::node::{IDENTIFIED, Node};

impl Node {
    /// Asks for the copies. Call it before `SyncAll`, so that they are listed before `node.state` is next written.
    pub(crate) fn copy_late_tails(&mut self, tails: Vec<LateTail>, effects: &mut Effects) {
        for tail in tails {
            let mut listed = self.identity.iter().flat_map(|state| &state.set_aside);
            if !listed.any(|copy| contains(copy, &tail)) {
                effects.disk.push(Request::CopyAside(tail.segments.clone()));
                self.late_tails.push_back(tail);
            }
        }
    }

    /// The disk has made the next copy, or could not. The start goes on in both cases.
    pub(crate) fn late_tail_copied(&mut self, copy: Result<String, String>, effects: &mut Effects) {
        let tail = self.late_tails.pop_front();
        let tail = tail.expect("each copy answers a request");
        if let Ok(directory) = &copy {
            let state = self.identity.as_mut().expect(IDENTIFIED);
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
