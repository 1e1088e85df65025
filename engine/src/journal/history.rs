// SPDX-License-Identifier: Apache-2.0
//! Finds the position at which two journals of one node diverge.

use super::{Branch, Position};

/// The epoch history and the end of a broker's journal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct History<'a> {
    /// The epochs entered, in order, each with the position of its first record (even if that was never written). An epoch that
    /// begins at or before the first position of earlier ones has replaced them. The epoch at the start of the journal is
    /// included.
    pub branches: &'a [(Branch, Position)],
    /// The last position in the log.
    pub end: Position,
}

impl History<'_> {
    /// The epochs that have records, each with its first and last position.
    fn stretches(&self) -> Vec<(Branch, Position, Position)> {
        let mut stretches = Vec::with_capacity(self.branches.len());
        let mut last = self.end;
        for (branch, first) in self.branches.iter().rev() {
            if *first <= last {
                stretches.push((*branch, *first, last));
            }
            last = last.min(Position(first.0.saturating_sub(1)));
        }
        stretches
    }
}

/// The last position up to which both journals hold the same records; 0 if there is none. Within an epoch only its holder
/// writes a position, and only once, and a broker that has a record also has the history before it. So this is the last
/// position at which both journals are in the same epoch.
pub fn last_common(ours: History<'_>, theirs: History<'_>) -> Position {
    let theirs = theirs.stretches();
    let mut common = Position(0);
    for (branch, first, last) in ours.stretches() {
        for (_, their_first, their_last) in theirs.iter().filter(|other| other.0 == branch) {
            let last = last.min(*their_last);
            if last >= first.max(*their_first) {
                common = common.max(last);
            }
        }
    }
    common
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An epoch, its holder and its first position.
    type Entry = (u64, u64, u64);

    fn common(ours: (&[Entry], u64), theirs: (&[Entry], u64)) -> u64 {
        let branches = |entries: &[Entry]| -> Vec<_> {
            let entry =
                |&(epoch, holder, first): &Entry| (Branch { epoch, holder }, Position(first));
            entries.iter().map(entry).collect()
        };
        let (our_branches, their_branches) = (branches(ours.0), branches(theirs.0));
        let ours = History {
            branches: &our_branches,
            end: Position(ours.1),
        };
        let theirs = History {
            branches: &their_branches,
            end: Position(theirs.1),
        };
        let common = last_common(ours, theirs);
        assert_eq!(
            common,
            last_common(theirs, ours),
            "the order of the logs does not matter"
        );
        common.0
    }

    #[test]
    fn two_logs_are_equal_up_to_their_last_position_in_the_same_epoch() {
        const A: u64 = 0xA;
        const B: u64 = 0xB;
        type Log = (&'static [Entry], u64);
        let table: [(&str, Log, Log, u64); 13] = [
            ("nothing on either side", (&[], 0), (&[], 0), 0),
            ("an empty log joins", (&[(1, A, 1)], 70), (&[], 0), 0),
            ("equal", (&[(1, A, 1)], 70), (&[(1, A, 1)], 70), 70),
            ("one is behind", (&[(1, A, 1)], 70), (&[(1, A, 1)], 50), 50),
            (
                "one is behind by whole branches",
                (&[(1, A, 1), (2, A, 50), (3, B, 60)], 70),
                (&[(1, A, 1)], 30),
                30,
            ),
            (
                "the other was taken over from and had more",
                (&[(1, A, 1), (2, B, 50)], 90),
                (&[(1, A, 1)], 70),
                49,
            ),
            (
                "both went on",
                (&[(1, A, 1), (2, B, 50)], 90),
                (&[(1, A, 1), (2, A, 55)], 70),
                49,
            ),
            (
                "the epochs are equal, the holders are not",
                (&[(1, A, 1), (2, B, 50)], 90),
                (&[(1, A, 1), (2, A, 50)], 90),
                49,
            ),
            (
                "a branch was entered and never written, by one",
                (&[(1, A, 1), (2, A, 50), (3, A, 50)], 90),
                (&[(1, A, 1)], 49),
                49,
            ),
            (
                "a branch was entered and never written, by both: the log ends before it",
                (&[(1, A, 1), (2, A, 50)], 49),
                (&[(1, A, 1), (2, A, 50)], 49),
                49,
            ),
            (
                "a branch was entered by both and written by one only",
                (&[(1, A, 1), (2, A, 50)], 60),
                (&[(1, A, 1), (2, A, 50), (3, B, 50)], 80),
                49,
            ),
            (
                "a tail was cut, and what replaced it begins before",
                (&[(1, A, 1), (2, A, 50), (3, B, 40)], 90),
                (&[(1, A, 1), (3, B, 40)], 80),
                80,
            ),
            (
                "one log was begun late",
                (&[(1, A, 1), (2, B, 50), (3, B, 80)], 90),
                (&[(2, B, 60), (3, B, 80)], 85),
                85,
            ),
        ];
        for (title, ours, theirs, expected) in table {
            assert_eq!(common(ours, theirs), expected, "{title}");
        }
    }

    #[test]
    fn logs_without_a_common_epoch_have_no_common_position() {
        assert_eq!(common((&[(1, 1, 1)], 50), (&[(1, 2, 1)], 50)), 0);
        // One of them has released the common records.
        assert_eq!(common((&[(1, 1, 1)], 50), (&[(1, 1, 60)], 90)), 0);
    }
}
