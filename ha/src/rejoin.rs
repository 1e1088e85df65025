// SPDX-License-Identifier: Apache-2.0
//! Gives up the tail of the journal, or all of it: it is set aside in a directory of its own, listed in `node.state`, and
//! only then cut off. M1.
//!
//! ```text
//! read ─▶ copy ─▶ list ─▶ cut ─▶ the node restarts
//! ```

use hind_engine::journal::request::{Request, Segment};
use hind_engine::journal::{Content, Manifest, Position, Storage};
use hind_engine::state::State;

use crate::effect::Effects;
use crate::event::{HaEvent, Integrity};
use crate::identity::{BrokerId, Mark, NodeState, SetAside, TailState};

/// The name of the directories, as in Artemis.
const DIRECTORY: &str = "oldreplica";

/// The progress of setting aside and cutting off the journal's tail.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TailCut {
    /// The last record that stays; 0 if everything goes.
    after: Position,
    /// Whether the tail was merged.
    state: TailState,
    /// The segment of the tail's first record.
    segment: Segment,
    /// That record's offset, once the segment has been read.
    offset: u64,
    /// Older set-aside directories, which are deleted once `node.state` no longer lists them.
    dropped: Vec<String>,
}

/// A synced copy of the tail, and what is needed to list it.
#[derive(Debug)]
pub(crate) struct Copied {
    pub directory: String,
    /// The last position of the journal.
    pub last: Position,
    /// The limit on merged or unacknowledged tails that are kept.
    pub saved_max: Option<u32>,
    /// The broker's id from now on, if it has given up everything.
    pub new_id: BrokerId,
}

impl TailCut {
    fn new(after: Position, state: TailState, segment: Segment) -> Self {
        Self {
            after,
            state,
            segment,
            offset: 0,
            dropped: Vec::new(),
        }
    }

    /// Whether the whole store is set aside.
    pub(crate) fn is_everything(&self) -> bool {
        self.after == Position(0)
    }

    /// Sets aside and cuts off the records after `after`, or the whole journal if it cannot be cut there.
    pub(crate) fn begin(
        after: Position,
        state: TailState,
        storage: &Storage,
        folded: &State,
        identity: &NodeState,
        effects: &mut Effects,
    ) -> Self {
        // Compaction may have released what the tail wrote again; and an unmerged tail is useless without its files.
        let may_cut = after > Position(0)
            && storage.is_whole_at(after)
            && (state == TailState::Parked || had_copied_all_at(after, storage, identity))
            && (state != TailState::Cut || folded.files().is_empty());
        match storage.segment_of(after.next()).filter(|_| may_cut) {
            Some(segment) => {
                effects.disk.push(Request::ReadSegment(segment));
                Self::new(after, state, segment)
            }
            None => Self::begin_all(state, effects),
        }
    }

    /// Sets the journal, the pages and the large bodies aside, to copy the active broker's.
    pub(crate) fn begin_all(state: TailState, effects: &mut Effects) -> Self {
        let directory = DIRECTORY.to_owned();
        effects.disk.push(Request::SetAsideAll { directory });
        Self::new(Position(0), state, Segment(0))
    }

    /// The segment has been read in which the tail begins.
    pub(crate) fn segment_read(&mut self, content: &Content, effects: &mut Effects) {
        let Some(offset) = content.offset_of(self.after.next()) else {
            *self = Self::begin_all(self.state, effects);
            return;
        };
        self.offset = offset;
        effects.disk.push(Request::SetAside {
            from: self.segment,
            directory: DIRECTORY.to_owned(),
        });
    }

    /// The copy of the tail is synced: lists it in `node.state`. Returns the manifest that is to be written with that.
    #[must_use]
    pub(crate) fn copied(
        &mut self,
        copy: Copied,
        state: &mut NodeState,
        storage: &Storage,
        effects: &mut Effects,
    ) -> Manifest {
        let Copied {
            directory,
            last,
            saved_max,
            new_id,
        } = copy;
        let known = state.history.last().map(|entry| entry.branch);
        let branch = storage.branch().or(known).unwrap_or_default();
        assert!(
            self.is_everything() || last > self.after,
            "M1: a tail has at least one record"
        );
        let first = self.after.next().max(storage.oldest()).min(last.next());
        effects.turnings.push(match self.is_everything() {
            true => HaEvent::Integrity(Integrity::StoreSetAside {
                directory: directory.clone(),
                is_needed: self.state == TailState::Cut,
            }),
            false => HaEvent::SetAside {
                directory: directory.clone(),
                records: last.0 - self.after.0,
                branch,
            },
        });
        // The name is new, so an entry with it is for a directory that an operator deleted. Dropping that entry later would
        // delete this copy.
        state.set_aside.retain(|old| old.directory != directory);
        state.set_aside.push(SetAside {
            branch,
            first,
            last,
            directory,
            state: self.state,
        });
        self.dropped = drop_oldest(&mut state.set_aside, saved_max);
        let dropped = self.dropped.iter().cloned();
        effects
            .turnings
            .extend(dropped.map(|directory| HaEvent::Dropped { directory }));
        if self.is_everything() {
            // Under its old id, an arbiter or the peer could still take it for a broker that holds everything.
            state.broker_id = new_id;
            state.mark = Mark::Out;
            state.history.clear();
            Manifest::default()
        } else {
            // The rest of the log lacks acknowledged records, and names files that the tail has deleted.
            if self.state != TailState::Parked {
                state.mark = Mark::Out;
            }
            storage.manifest_for_cut(self.after)
        }
    }

    /// `node.state` lists the copy, so the journal may be cut.
    pub(crate) fn listed(&mut self, effects: &mut Effects) {
        let dropped = std::mem::take(&mut self.dropped).into_iter();
        effects.disk.extend(dropped.map(Request::DropAside));
        effects.disk.push(Request::Cut {
            segment: self.segment,
            offset: self.offset,
        });
    }
}

/// Whether the log is known to have been a complete copy at `position`. A copy that starts after position 1 is complete
/// only with the records that the peer's compaction had moved behind that start, and the log does not say where they end.
/// A broker that wrote the next record itself had all of them.
fn had_copied_all_at(position: Position, storage: &Storage, state: &NodeState) -> bool {
    let next = state.history.iter().rfind(|it| it.first <= position.next());
    storage.oldest() == Position(1)
        || next.is_some_and(|entry| state.broker_id.has_entered(entry.branch))
}

/// Removes the oldest merged or unacknowledged tails beyond `saved_max`, and returns their directories. M7: an
/// acknowledged tail that is not merged is never removed.
fn drop_oldest(tails: &mut Vec<SetAside>, saved_max: Option<u32>) -> Vec<String> {
    let is_spare = |tail: &SetAside| matches!(tail.state, TailState::Parked | TailState::Merged);
    let spare = tails.iter().filter(|tail| is_spare(tail)).count();
    let most = saved_max.map_or(usize::MAX, |most| most as usize);
    let mut surplus = spare.saturating_sub(most);
    let mut dropped = Vec::new();
    tails.retain(|tail| {
        let goes = surplus > 0 && is_spare(tail);
        if goes {
            surplus -= 1;
            dropped.push(tail.directory.clone());
        }
        !goes
    });
    dropped
}

#[cfg(test)]
mod tests {
    use hind_engine::journal::{Branch, Position};

    use super::*;

    #[test]
    fn m7_the_oldest_spare_tails_are_dropped_and_unmerged_ones_stay() {
        let tail = |number: u64, state| SetAside {
            branch: Branch {
                epoch: number,
                holder: 1,
            },
            first: Position(1),
            last: Position(2),
            directory: format!("oldreplica.{number}"),
            state,
        };
        let mut tails = vec![
            tail(1, TailState::Cut),
            tail(2, TailState::Parked),
            tail(3, TailState::Merged),
            tail(4, TailState::Parked),
        ];
        assert_eq!(drop_oldest(&mut tails.clone(), None), [""; 0]);
        assert_eq!(
            drop_oldest(&mut tails, Some(1)),
            ["oldreplica.2", "oldreplica.3"]
        );
        assert_eq!(tails, [tail(1, TailState::Cut), tail(4, TailState::Parked)]);
    }
}
