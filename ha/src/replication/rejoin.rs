// SPDX-License-Identifier: Apache-2.0
//! Gives up the tail of the journal, or all of it: it is set aside in a directory of its own, listed in `node.state`, and
//! only then cut off. M1.
//!
//! ```text
//! read ─▶ copy ─▶ list ─▶ cut ─▶ the node restarts
//! ```

use hind_engine::storage::request::{Request, Segment};
use hind_engine::storage::{Content, Level, Manifest, Position};

use super::PAIRED;
use crate::activation::stage::Stage;
use crate::effect::{Effects, HostCommand};
use crate::identity::{Mark, SetAside, TailState};
use crate::integrity::Integrity;
use crate::node::{IDENTIFIED, Node, Writer};
use crate::pair::HaEvent;

/// The invariant behind the disk's answers about a tail.
const REJOINING: &str = "M1: only the end of the node interrupts the cut of a tail";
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

    fn is_everything(&self) -> bool {
        self.after == Position(0)
    }
}

impl Node {
    /// Sets aside and cuts off the records after `after`, or the whole journal if it cannot be cut there.
    pub(super) fn discard_tail(
        &mut self,
        after: Position,
        state: TailState,
        effects: &mut Effects,
    ) {
        // Compaction may have released what the tail wrote again; and an unmerged tail is useless without its files.
        let may_cut = after > Position(0)
            && self.storage.is_whole_at(after)
            && (state == TailState::Parked || self.had_copied_all_at(after))
            && (state != TailState::Cut || self.engine.state().files().is_empty());
        match self.storage.segment_of(after.next()).filter(|_| may_cut) {
            Some(segment) => {
                self.activation = Stage::Rejoining(TailCut::new(after, state, segment));
                effects.disk.push(Request::ReadSegment(segment));
            }
            None => self.discard_all(state, effects),
        }
    }

    /// Whether the log is known to have been a complete copy at `position`. A copy that starts after position 1 is complete
    /// only with the records that the peer's compaction had moved behind that start, and the log does not say where they end.
    /// A broker that wrote the next record itself had all of them.
    fn had_copied_all_at(&self, position: Position) -> bool {
        let state = self.identity.as_ref().expect(IDENTIFIED);
        let next = state.history.iter().rfind(|it| it.first <= position.next());
        self.storage.oldest() == Position(1)
            || next.is_some_and(|entry| state.broker_id.has_entered(entry.branch))
    }

    /// Sets the journal, the pages and the large bodies aside, to copy the active broker's.
    pub(super) fn discard_all(&mut self, state: TailState, effects: &mut Effects) {
        self.activation = Stage::Rejoining(TailCut::new(Position(0), state, Segment(0)));
        let directory = DIRECTORY.to_owned();
        effects.disk.push(Request::SetAsideAll { directory });
    }

    /// The segment has been read in which the tail begins.
    pub(crate) fn tail_read(&mut self, content: &Content, effects: &mut Effects) {
        let Stage::Rejoining(tail) = &mut self.activation else {
            unreachable!("{REJOINING}");
        };
        let Some(offset) = content.offset_of(tail.after.next()) else {
            let state = tail.state;
            return self.discard_all(state, effects);
        };
        tail.offset = offset;
        effects.disk.push(Request::SetAside {
            from: tail.segment,
            directory: DIRECTORY.to_owned(),
        });
    }

    /// The copy of the tail is synced: lists it in `node.state`.
    pub(crate) fn tail_copied(&mut self, directory: String, effects: &mut Effects) {
        let salt = self.identity.as_ref().expect(IDENTIFIED).broker_id.holder();
        let (new_id, _) = self.random_ids(salt);
        let tail = match &mut self.activation {
            Stage::Rejoining(tail) => tail,
            Stage::Ended => return,
            _ => unreachable!("{REJOINING}"),
        };
        let state = self.identity.as_mut().expect(IDENTIFIED);
        let known = state.history.last().map(|entry| entry.branch);
        let branch = self.storage.branch().or(known).unwrap_or_default();
        let salvaged = self.startup.salvaged.as_ref();
        let last = salvaged.map_or(self.storage.appended(), |it| it.last);
        assert!(
            tail.is_everything() || last > tail.after,
            "M1: a tail has at least one record"
        );
        let first = tail
            .after
            .next()
            .max(self.storage.oldest())
            .min(last.next());
        effects.turnings.push(match tail.is_everything() {
            true => HaEvent::Integrity(Integrity::StoreSetAside {
                directory: directory.clone(),
                is_needed: tail.state == TailState::Cut,
            }),
            false => HaEvent::SetAside {
                directory: directory.clone(),
                records: last.0 - tail.after.0,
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
            state: tail.state,
        });
        let saved_max = self.replication.as_ref().expect(PAIRED).pair.saved_max();
        tail.dropped = drop_oldest(&mut state.set_aside, saved_max);
        let dropped = tail.dropped.iter().cloned();
        effects
            .turnings
            .extend(dropped.map(|directory| HaEvent::Dropped { directory }));
        let manifest = if tail.is_everything() {
            // Under its old id, an arbiter or the peer could still take it for a broker that holds everything.
            state.broker_id = new_id;
            state.mark = Mark::Out;
            state.history.clear();
            self.checkpoint.level = Level::INITIAL;
            Manifest::default()
        } else {
            self.storage.manifest_for_cut(tail.after)
        };
        self.write_state_with(manifest, Writer::Tail, effects);
    }

    /// `node.state` lists the copy, so the journal may be cut.
    pub(crate) fn tail_listed(&mut self, effects: &mut Effects) {
        let tail = match &mut self.activation {
            Stage::Rejoining(tail) => tail,
            Stage::Ended => return,
            _ => unreachable!("{REJOINING}"),
        };
        let dropped = std::mem::take(&mut tail.dropped).into_iter();
        effects.disk.extend(dropped.map(Request::DropAside));
        effects.disk.push(Request::Cut {
            segment: tail.segment,
            offset: tail.offset,
        });
    }

    /// The journal has been cut: restarts the node.
    pub(crate) fn tail_cut(&mut self, effects: &mut Effects) {
        match self.activation {
            Stage::Rejoining(_) => {
                self.activation = Stage::Ended;
                effects.doors.push(HostCommand::Again);
            }
            // Stopped meanwhile, or the cut was that of `clear_log`.
            Stage::Ended => {}
            _ => unreachable!("{REJOINING}"),
        }
    }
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
    use hind_engine::storage::{Branch, Position};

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
