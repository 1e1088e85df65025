// SPDX-License-Identifier: Apache-2.0
//! Assigns missing messages to purges and replacements. Each explains only as many as its queue has counted.

use std::collections::{BTreeMap, BTreeSet};

use super::case::{Case, Excuse};
use super::{Event, Incident, Removal};
use crate::simulator::feature::Feature::Purge;

/// What can have removed a message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Cause {
    excuse: Excuse,
    /// The number of a purge's incident, or of a replacement's [`Removal`].
    number: usize,
    /// How many messages it has removed.
    count: u64,
}

/// The causes that can have removed one message.
type Candidates = Vec<Cause>;

/// The messages that each cause explains so far, by whether that is a purge, and by its number.
#[derive(Debug, Default)]
pub(super) struct Removals(BTreeMap<(bool, usize), Vec<Candidates>>);

const PURGE: Excuse = "excuse.lost.purge";

impl Case<'_> {
    /// The purges and replacements that can have removed it.
    pub(super) fn causes(self) -> Candidates {
        let removals = self.oracle.whereabouts.removals.iter().enumerate();
        let replacements = removals.filter_map(|(number, it)| {
            let excuse = self.excuse_replacement(it)?;
            let count = it.replaced;
            Some(Cause {
                excuse,
                number,
                count,
            })
        });
        let incidents = self.oracle.incidents.all.iter().enumerate();
        let purges = incidents.filter_map(|(number, it)| {
            let (excuse, count) = (PURGE, self.count_of_purge(it)?);
            Some(Cause {
                excuse,
                number,
                count,
            })
        });
        replacements.chain(purges).collect()
    }

    /// How many messages an incident has purged, if this can be one of them. Without an answer, the queue's counter tells.
    fn count_of_purge(self, purge: &Incident) -> Option<u64> {
        if purge.event != Event::Operation(Purge, self.place) || !self.has_vanished_in(purge) {
            return None;
        }
        // The answer can come before the last messages have left, for example those in the pages of a mirror's source.
        let is_of_purge = |it: &&Removal| {
            it.killed > 0
                && (it.location.node, it.location.place) == (purge.node, Some(self.place))
                && purge.from <= it.at
                && self.oracle.incidents.settled_before(it.at) == purge.settled
        };
        let removals = || self.oracle.whereabouts.removals.iter().filter(is_of_purge);
        let counted = || removals().map(|it| it.killed).sum();
        (removals().any(|it| self.may_be_in(it))).then(|| purge.count.unwrap_or_else(counted))
    }
}

impl Removals {
    /// The reason for a loss, if one of its causes explains it in addition to the earlier ones.
    pub fn explain(&mut self, causes: &Candidates) -> Option<Excuse> {
        self.assign(causes, &mut BTreeSet::new())
            .map(|it| it.excuse)
    }

    /// Searches an augmenting path: a cause whose count is used up passes one of its messages to another cause.
    fn assign(
        &mut self,
        message: &Candidates,
        visited: &mut BTreeSet<(bool, usize)>,
    ) -> Option<Cause> {
        for &cause in message {
            let key = (cause.excuse == PURGE, cause.number);
            if !visited.insert(key) {
                continue;
            }
            let mut explained = self.0.remove(&key).unwrap_or_default();
            if explained.len() as u64 == cause.count
                && let Some(passed) = explained
                    .iter()
                    .position(|it| self.assign(it, visited).is_some())
            {
                explained.swap_remove(passed);
            }
            let fits = (explained.len() as u64) < cause.count;
            explained.extend(fits.then(|| message.clone()));
            self.0.insert(key, explained);
            if fits {
                return Some(cause);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_that_fits_two_causes_gives_way_but_no_cause_exceeds_its_count() {
        let cause = |excuse, count| Cause {
            excuse,
            number: 0,
            count,
        };
        let (first, second) = (cause(PURGE, 1), cause("ring", 2));
        let messages = [
            vec![first, second],
            vec![first],
            vec![first],
            vec![second],
            vec![first, second],
        ];
        let mut removals = Removals::default();
        let explained = messages.map(|it| removals.explain(&it));
        assert_eq!(
            explained,
            [Some(PURGE), Some(PURGE), None, Some("ring"), None]
        );
    }
}
