// SPDX-License-Identifier: Apache-2.0
//! Maintains an [`Alignment`], and translates a source's offsets with it.

use std::ops::Range;

use crate::journal::record::{Alignment, CopyKey, CopyRow, HistoryId, Stretch};
use crate::store::Store;

/// The most stretches. Beyond it neighbours are joined, which can only make a translated offset earlier.
pub(super) const STRETCHES_MAX: usize = 64;

/// The stored alignment of a history with that of the node which has this hash.
pub(super) fn stored(store: &Store, history: HistoryId, source: u64) -> Alignment {
    match store.copy_row(CopyKey::Alignment(history, source)) {
        Some(CopyRow::Alignment(.., alignment)) => alignment.clone(),
        _ => Alignment::default(),
    }
}

impl Stretch {
    /// Widens its bounds at the source, so that they hold for a stretch within it or behind it.
    fn include(&mut self, other: Self) {
        self.source = self
            .source
            .max(other.source.saturating_sub(other.first - self.first));
        self.source_end = self.source_end.max(other.source_end);
    }

    const fn is_continued_by(self, next: Self) -> bool {
        self.end == next.first && self.unmatched + next.unmatched == 0
    }
}

impl Alignment {
    /// The offset after the last matched message.
    pub(super) fn end(&self) -> u64 {
        self.stretches.last().map_or(0, |it| it.end)
    }

    /// The stretches that end after an offset, and are matched completely.
    fn matched_from(&self, offset: u64) -> impl Iterator<Item = &Stretch> {
        let later = &self.stretches[self.stretches.partition_point(|it| it.end <= offset)..];
        later.iter().filter(|it| it.unmatched == 0)
    }

    /// The first range from an offset on whose messages may be unmatched.
    pub(super) fn next_unmatched(&self, mut offset: u64) -> Range<u64> {
        for stretch in self.matched_from(offset) {
            if stretch.first > offset {
                return offset..stretch.first;
            }
            offset = stretch.end;
        }
        offset..u64::MAX
    }

    /// At most so many messages are unmatched in a history with these offsets, including deleted ones behind the last match.
    pub(super) fn unmatched(&self, offsets: Range<u64>) -> u64 {
        let first = offsets.start.min(self.end());
        let matched = self
            .stretches
            .iter()
            .map(|it| it.end.saturating_sub(it.first.max(first) + it.unmatched));
        offsets.end.saturating_sub(first + matched.sum::<u64>())
    }

    /// Notes that the source has an unmatched message at `source`.
    pub(super) fn match_one(&mut self, offset: u64, source: u64) {
        self.insert(Stretch {
            first: offset,
            end: offset + 1,
            source,
            source_end: source + 1,
            unmatched: 0,
        });
    }

    /// Notes that the source has had these messages before `source_end`, unless one of them is in a stretch.
    pub(super) fn match_deleted(
        &mut self,
        Range { start: first, end }: Range<u64>,
        source_end: u64,
    ) {
        if first < end
            && self
                .stretches
                .iter()
                .all(|it| it.end <= first || end <= it.first)
        {
            self.insert(Stretch {
                first,
                end,
                source: source_end,
                source_end,
                unmatched: 0,
            });
        }
    }

    fn insert(&mut self, new: Stretch) {
        let all = &mut self.stretches;
        let at = all.partition_point(|it| it.end <= new.first);
        if let Some(around) = all.get_mut(at).filter(|it| it.first <= new.first) {
            around.unmatched = around.unmatched.saturating_sub(1);
            return around.include(new);
        }
        all.insert(at, new);
        let is_exact =
            |it: Stretch| it.is_continued_by(new) && it.source + (it.end - it.first) == new.source;
        let joined = match at > 0 && is_exact(all[at - 1]) {
            true => Some(at),
            false if all.len() <= STRETCHES_MAX => None,
            false => (1..all.len()).min_by_key(|at| all[*at].end - all[at - 1].first),
        };
        if let Some(at) = joined {
            let (next, joined) = (all.remove(at), &mut all[at - 1]);
            joined.unmatched += next.first - joined.end + next.unmatched;
            joined.end = next.end;
            joined.include(next);
        }
    }

    /// Drops the stretches that retention has deleted, except the one that [`Alignment::end`] needs.
    pub(super) fn forget_before(&mut self, first: u64) {
        let end = self.end();
        self.deleted_end = self.source_end_before(first);
        self.stretches.retain(|it| it.end > first || it.end == end);
    }

    /// The source has all that this history has deleted before the returned offset. `first` is the oldest offset here.
    pub(super) fn source_end_before(&self, first: u64) -> u64 {
        let deleted = self.stretches.iter().take_while(|it| it.first < first);
        deleted
            .map(|it| it.source_end.min(it.source + (first - it.first)))
            .fold(self.deleted_end, u64::max)
    }

    /// Advances an offset over the messages that the source has before its offset `source`.
    pub(super) fn translate(&self, mut offset: u64, source: u64) -> u64 {
        for stretch in self.matched_from(offset) {
            if stretch.first > offset {
                break;
            }
            offset = match source < stretch.source_end {
                true => (stretch.first + source.saturating_sub(stretch.source))
                    .clamp(offset, stretch.end),
                false => stretch.end,
            };
        }
        offset
    }
}

#[cfg(test)]
mod tests {
    use hind_model::random::Random;

    use super::*;

    #[test]
    fn a_translated_offset_skips_nothing_in_any_order_and_is_exact_with_few_stretches() {
        for seed in 0..20 {
            let (mut random, count) = (Random::new(seed), if seed < 10 { 60 } else { 500 });
            // The offset here of each message of the source.
            let mut order = Vec::from_iter(0..count);
            for _ in 0..seed * seed {
                let [one, other] = [(); 2].map(|()| (random.number() % count) as usize);
                order.swap(one, other);
            }
            let mut alignment = Alignment::default();
            for (source, offset) in (0..).zip(&order) {
                assert_eq!(alignment.next_unmatched(*offset).start, *offset);
                assert_eq!(alignment.unmatched(0..count), count - source);
                alignment.match_one(*offset, source);
                assert!(alignment.stretches.len() <= STRETCHES_MAX);
                let read = random.number() % (source + 2);
                let unread = *order[read as usize..].iter().min().unwrap_or(&count);
                let translated = alignment.translate(0, read);
                assert!(
                    translated == unread || count > 60 && translated < unread,
                    "{seed}"
                );
            }
            assert_eq!(alignment.translate(0, count), count, "{seed}");
        }
    }
}
