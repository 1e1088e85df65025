// SPDX-License-Identifier: Apache-2.0
//! Assigns missing messages to purges. A purge explains only as many as it has reported.

use std::collections::{BTreeMap, BTreeSet};

use super::Event;
use super::case::Case;
use crate::simulator::feature::Feature::Purge;

/// The purges that can have removed one message: the number of each one's incident, and the count that it has reported.
type Candidates = Vec<(usize, u64)>;

/// The messages that each purge explains so far, by the number of its incident.
#[derive(Debug, Default)]
pub(super) struct Purges(BTreeMap<usize, Vec<Candidates>>);

impl Purges {
    /// Whether the purges explain this loss in addition to the earlier ones.
    pub fn explain(&mut self, case: Case<'_>) -> bool {
        let incidents = case.oracle.incidents.all.iter().enumerate();
        let purges = incidents.filter(|(_, it)| {
            it.event == Event::Operation(Purge, case.place)
                && case.has_vanished_in(it)
                && case.may_have_reached(it)
        });
        let candidates = purges.map(|(number, it)| (number, it.count.unwrap_or(u64::MAX)));
        self.assign(&candidates.collect(), &mut BTreeSet::new())
    }

    /// Searches an augmenting path: a purge whose count is used up passes one of its messages to another purge.
    fn assign(&mut self, message: &Candidates, visited: &mut BTreeSet<usize>) -> bool {
        for &(purge, count) in message {
            if !visited.insert(purge) {
                continue;
            }
            let mut explained = self.0.remove(&purge).unwrap_or_default();
            if explained.len() as u64 == count
                && let Some(passed) = explained.iter().position(|it| self.assign(it, visited))
            {
                explained.swap_remove(passed);
            }
            let fits = (explained.len() as u64) < count;
            explained.extend(fits.then(|| message.clone()));
            self.0.insert(purge, explained);
            if fits {
                return true;
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_that_fits_two_purges_gives_way_but_no_purge_exceeds_its_count() {
        let (first, second, mut purges) = ((0, 1), (1, 2), Purges::default());
        let messages = [
            vec![first, second],
            vec![first],
            vec![first],
            vec![second],
            vec![first, second],
        ];
        let explained = messages.map(|it| purges.assign(&it, &mut BTreeSet::new()));
        assert_eq!(explained, [true, true, false, true, false]);
    }
}
