// SPDX-License-Identifier: Apache-2.0
//! Changes the [`MirrorsRecord`]: the runs of a source's ids, and what a target is to each of its sources.

use hind_model::id::SettingId;

use crate::journal::record::{MirrorsRecord, Record, Runs, Standing};
use crate::store::Store;
use crate::turn::Turn;

/// The most runs, and the most sources. A further one replaces the oldest.
const RUNS_MAX: usize = 256;
const SOURCES_MAX: usize = 1_024;

impl Store {
    pub(crate) fn mirrors_record(&self) -> Option<&MirrorsRecord> {
        self.state.mirrors.as_ref()
    }

    /// Changes the record, or creates it. That raises the store to format level 4.
    pub(crate) fn change_mirrors_record(
        &mut self,
        turn: &mut Turn<'_>,
        change: impl FnOnce(&mut MirrorsRecord),
    ) {
        let stored = self.state.mirrors.clone();
        let mut record = stored.unwrap_or_else(|| MirrorsRecord::new(SettingId(self.new_id(turn))));
        change(&mut record);
        record
            .runs
            .drain(..record.runs.len().saturating_sub(RUNS_MAX));
        record
            .sources
            .drain(..record.sources.len().saturating_sub(SOURCES_MAX));
        if self.mirrors_record() != Some(&record) {
            self.write(None, &[Record::Mirrors(Box::new(record))], true, turn);
            self.refresh_standby();
        }
    }

    /// What this broker is to the messages of a source.
    pub(crate) fn standing(&self, source: &str) -> Option<Standing> {
        self.mirrors_record()?.standing(source)
    }

    /// Ends a takeover of a source's messages.
    pub(crate) fn end_takeover(&mut self, source: &str, turn: &mut Turn<'_>) {
        if self.standing(source) == Some(Standing::TakenOver) {
            self.change_mirrors_record(turn, |record| {
                record
                    .sources
                    .iter_mut()
                    .filter(|it| *it.0 == *source)
                    .for_each(|it| it.1 = Standing::Standby)
            });
        }
    }

    /// Whether this broker and a node mirror to each other.
    pub(crate) fn is_dual_with(&self, node: &str) -> bool {
        let mut mirrors = self.mirrors().sources.iter();
        mirrors.any(|it| it.target.as_deref() == Some(node)) && self.standing(node).is_some()
    }

    /// Whether the store keeps its runs.
    pub(crate) fn has_runs(&self) -> bool {
        self.mirrors_record().is_some_and(|it| !it.runs.is_empty())
    }

    /// The runs up to now.
    pub(crate) fn runs(&self) -> Runs {
        let mut runs = self
            .mirrors_record()
            .map(|it| it.runs.clone())
            .unwrap_or_default();
        runs.last_mut()
            .into_iter()
            .for_each(|it| it.1 = self.last_id().0);
        runs
    }

    /// Begins the runs of a store that has had no mirror. It may be a backup from before the mirror, so a gap follows its stored ids.
    pub(crate) fn begin_runs(&mut self, turn: &mut Turn<'_>) {
        let (stored, first) = self.id_gap.unwrap_or_default();
        self.change_mirrors_record(turn, |it| it.runs = vec![(0, stored), (first, first)]);
    }

    /// Replaces all runs by one that begins with this id.
    pub(crate) fn restart_runs(&mut self, first: u64, turn: &mut Turn<'_>) {
        self.change_mirrors_record(turn, |it| it.runs = vec![(first, first)]);
    }

    /// After a merge: this broker has all that is left of its peer's ids above `common`, so those are no gap in its runs.
    pub(crate) fn join_runs(&mut self, common: u64, turn: &mut Turn<'_>) {
        self.skip_ids_of_peer(common, turn);
        self.mirrors.has_merged = true;
        if self.has_runs() {
            self.change_mirrors_record(turn, |record| {
                let before = record.runs.partition_point(|it| it.0 <= common);
                record.runs.truncate(before.max(1));
            });
        }
        for source in &mut self.mirrors.sources {
            source.comparisons.is_wanted = true;
        }
    }

    /// Ends the last run with this id, and begins another with the next free one.
    pub(in crate::store) fn break_run(&mut self, last: u64, turn: &mut Turn<'_>) {
        let next = self.next_id;
        if self.has_runs() {
            self.change_mirrors_record(turn, |record| {
                record
                    .runs
                    .last_mut()
                    .into_iter()
                    .for_each(|it| it.1 = it.1.max(last));
                record.runs.push((next, next));
            });
        }
    }
}
