// SPDX-License-Identifier: Apache-2.0
//! Reads a running broker's files again, slowly, to find damage while memory or the peer still has a good copy.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use hind_engine::storage::file::File;
use hind_engine::storage::part::Part;
use hind_engine::storage::request::Segment;
use hind_engine::storage::{Damage, SegmentCheck};
use hind_model::time::{Instant, Now};

use super::Integrity;
use crate::activation::stage::Stage;
use crate::effect::Effects;
use crate::node::Node;
use crate::pair::{Pair, Role};
use crate::replication::Reader;

/// The pause after each read of at most 256 KiB: about 8 MiB/s.
const STEP: Duration = Duration::from_millis(30);
/// The pause before the first pass. It doubles with every pass, so that a settled broker is rarely disturbed.
const PAUSE_FIRST: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(3600);

/// The progress of the scrub. A pass reads the pages and large bodies (in a pair only), then the journal.
#[derive(Debug, Default)]
pub(crate) struct Scrub {
    /// When the next read is due; `None` while one is under way.
    pub due: Option<Instant>,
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
}

impl Node {
    /// The end of a turn.
    pub(crate) fn scrub_if_due(&mut self, now: Instant, effects: &mut Effects) {
        if self.scrub.is_rewriting && !self.storage.is_rewriting() {
            self.scrub.is_rewriting = false;
            Integrity::JournalRewritten.log(effects);
        }
        if self.scrub.pause.is_zero() && self.may_scrub() {
            self.scrub.pause = PAUSE_FIRST;
            self.scrub.due = Some(if self.scrub.is_awaited {
                now
            } else {
                now.after(PAUSE_FIRST)
            });
        }
        if self.scrub.due.is_none_or(|due| due > now) {
            return;
        }
        if !self.may_scrub() {
            // It begins again, with the shortest pause, when this broker serves or is in sync.
            self.scrub = Scrub {
                is_rewriting: self.scrub.is_rewriting,
                ..Scrub::default()
            };
            return;
        }
        self.scrub.due = None;
        if let Some(part) = self.next_part() {
            return self.read_part(part, Reader::Scrub, effects);
        }
        let scrub = &mut self.scrub;
        scrub.is_awaited = false;
        let check = scrub
            .check
            .take()
            .filter(|it| self.storage.holds(it.segment()));
        scrub.check = check.or_else(|| self.storage.check_after(scrub.segment));
        match &scrub.check {
            Some(check) => {
                scrub.segment = check.segment();
                effects.disk.push(check.request());
            }
            None => scrub.end_pass(now),
        }
    }

    /// A replica that is catching up lacks files, and has nothing to repair with.
    fn may_scrub(&self) -> bool {
        let is_in_sync = matches!(self.role(), Some(Role::Replica { counted: true }));
        self.is_running() && (matches!(self.activation, Stage::Serving) || is_in_sync)
    }

    fn next_part(&mut self) -> Option<Part> {
        let state = self.engine.state();
        let files = self
            .scrub
            .files
            .get_or_insert_with(|| match self.replication {
                Some(_) => state.files(),
                None => BTreeSet::new(),
            });
        let part = self.scrub.part.take().filter(|it| state.needs(it.file));
        part.or_else(|| {
            let file = std::iter::from_fn(|| files.pop_first()).find(|it| state.needs(*it))?;
            Some(Part::first(file, state.file_size(file)))
        })
    }

    /// The disk has read a part of a segment.
    pub(crate) fn segment_scrubbed(
        &mut self,
        now: Now,
        part: &Result<Bytes, String>,
        effects: &mut Effects,
    ) {
        let check = self.scrub.check.take();
        let mut check = check.expect("the scrub has one read in flight at a time");
        self.scrub.due = Some(now.monotonic.after(STEP));
        match check.verify(part.as_deref().map_err(String::as_str)) {
            Ok(true) => {}
            Ok(false) => self.scrub.check = Some(check),
            Err(damage) if self.may_scrub() && self.storage.holds(damage.segment) => {
                self.on_journal_damage(now, &damage, effects);
            }
            // The segment has been released, or the journal is being given up anyway.
            Err(_) => {}
        }
    }

    /// A file of the running journal is damaged. Everything live is in memory, so the broker that serves writes it again;
    /// a replica, which may write only what the active broker has written, copies that broker's journal.
    pub(crate) fn on_journal_damage(&mut self, now: Now, damage: &Damage, effects: &mut Effects) {
        let is_active = self.activation.serves();
        let what = damage.to_string();
        Integrity::JournalRot { what, is_active }.log(effects);
        if is_active {
            self.scrub.is_rewriting = true;
            self.storage.rewrite_through(damage.segment);
        } else {
            self.decide(now, effects, Pair::discard_journal);
        }
    }
}
