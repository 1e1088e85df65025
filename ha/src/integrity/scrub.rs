// SPDX-License-Identifier: Apache-2.0
//! Reads a running broker's files again, slowly, to find damage while memory or the peer still has a good copy.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use hind_engine::journal::file::File;
use hind_engine::journal::part::Part;
use hind_engine::journal::request::Segment;
use hind_engine::journal::{Damage, SegmentCheck, Storage};
use hind_engine::state::State;
use hind_model::time::Instant;

use super::Integrity;
use crate::effect::Effects;
use crate::reads::{Reader, Reads};

/// The pause after each read of at most 256 KiB: about 8 MiB/s.
const STEP: Duration = Duration::from_millis(30);
/// The pause before the first pass. It doubles with every pass, so that a settled broker is rarely disturbed.
const PAUSE_FIRST: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(3600);

/// The progress of the scrub. A pass reads the pages and large bodies (in a pair only), then the journal.
#[derive(Debug, Default)]
pub(crate) struct Scrub {
    /// When the next read is due; `None` while one is under way.
    due: Option<Instant>,
    /// The pause before the current pass; zero before the first.
    pause: Duration,
    /// The files that the pass has yet to begin; `None` between passes.
    files: Option<BTreeSet<File>>,
    /// What comes next of the current file.
    part: Option<Part>,
    /// The last segment that the pass has begun, and its check while that runs.
    segment: Segment,
    check: Option<SegmentCheck>,
    /// The journal is being rewritten because of damage.
    is_rewriting: bool,
    /// A replica waits until the pages and large bodies are verified, so they are read without pauses.
    is_awaited: bool,
}

impl Scrub {
    fn end_pass(&mut self, now: Instant) {
        self.pause = (self.pause * 2).clamp(PAUSE_FIRST, PAUSE_MAX);
        self.due = Some(now.after(self.pause));
        (self.files, self.part, self.check) = (None, None, None);
        self.segment = Segment(0);
    }

    /// A part of a page or body is intact, repaired or given up; `next` follows it.
    pub fn schedule_next(&mut self, now: Instant, next: Option<Part>) {
        self.part = next;
        self.due = Some(if self.is_awaited {
            now
        } else {
            now.after(STEP)
        });
    }

    /// Verifies these files at once, and repairs them from the peer.
    pub fn verify_now(&mut self, files: BTreeSet<File>) {
        self.is_awaited = true;
        self.files = Some(files);
        // A read that is under way schedules the next one.
        self.due = self.due.map(|_| Instant::default());
    }

    /// Whether the files that [`verify_now`](Self::verify_now) named are still being read.
    pub fn is_awaited(&self) -> bool {
        self.is_awaited
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.due
    }

    /// The end of a turn. Only a broker of a pair has `reads`.
    pub fn advance(
        &mut self,
        now: Instant,
        may_scrub: bool,
        storage: &Storage,
        state: &State,
        reads: Option<&mut Reads>,
        effects: &mut Effects,
    ) {
        if self.is_rewriting && !storage.is_rewriting() {
            self.is_rewriting = false;
            Integrity::JournalRewritten.log(effects);
        }
        if self.pause.is_zero() && may_scrub {
            self.pause = PAUSE_FIRST;
            self.due = Some(if self.is_awaited {
                now
            } else {
                now.after(PAUSE_FIRST)
            });
        }
        if self.due.is_none_or(|due| due > now) {
            return;
        }
        if !may_scrub {
            // It begins again, with the shortest pause, when this broker serves or is in sync.
            *self = Self {
                is_rewriting: self.is_rewriting,
                ..Self::default()
            };
            return;
        }
        self.due = None;
        if let Some(reads) = reads
            && let Some(part) = self.next_part(state)
        {
            return reads.read_part(part, Reader::Scrub(part), effects);
        }
        self.is_awaited = false;
        let check = self.check.take().filter(|it| storage.holds(it.segment()));
        self.check = check.or_else(|| storage.check_after(self.segment));
        match &self.check {
            Some(check) => {
                self.segment = check.segment();
                effects.disk.push(check.request());
            }
            None => self.end_pass(now),
        }
    }

    fn next_part(&mut self, state: &State) -> Option<Part> {
        let files = self.files.get_or_insert_with(|| state.files());
        let part = self.part.take().filter(|it| state.needs(it.file));
        part.or_else(|| {
            let file = std::iter::from_fn(|| files.pop_first()).find(|it| state.needs(*it))?;
            Some(Part::first(file, state.file_size(file)))
        })
    }

    /// The disk has read a part of a segment. Returns the damage in it, if any.
    #[must_use]
    pub fn on_segment_part(
        &mut self,
        now: Instant,
        part: &Result<Bytes, String>,
    ) -> Option<Damage> {
        let check = self.check.take();
        let mut check = check.expect("the scrub has one read in flight at a time");
        self.due = Some(now.after(STEP));
        match check.verify(part.as_deref().map_err(String::as_str)) {
            Ok(true) => {}
            Ok(false) => self.check = Some(check),
            Err(damage) => return Some(damage),
        }
        None
    }

    /// Has the broker that serves write a damaged segment again. Everything live is in memory.
    pub fn rewrite(&mut self, segment: Segment, storage: &mut Storage) {
        self.is_rewriting = true;
        storage.rewrite_through(segment);
    }
}
