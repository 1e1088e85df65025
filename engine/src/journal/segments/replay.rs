// SPDX-License-Identifier: Apache-2.0
//! Recovery of the journal: reads its complete units, finds its end, and tells a torn tail from damage. FORMAT.md, "Recovery".

use std::collections::VecDeque;

use super::Storage;
use super::content::{Content, Verified};
use super::damage::Damage;
use super::head::{ALIGNMENT, Head, generation, record_size};
use super::header::{Found, HEADER, Header};
use super::held::{Held, HeldUnits, LateTail};
use super::liveness::Liveness;
use crate::journal::record::{Record, kind};
use crate::journal::request::Segment;
use crate::journal::{Branch, Level, Position};

/// Where recovered records go, in log order and by whole units.
pub type Visitor<'a> = dyn FnMut(&mut Liveness, Position, Record) + 'a;

/// Reads the segments of a journal, oldest first, and hands out the records of complete units.
///
/// *Invariants*: positions handed out ascend by one; a unit is handed out only when its last record has been read and no later
/// segment can replace it; no input makes it panic.
#[derive(Debug)]
pub struct Replay {
    to_read: VecDeque<Segment>,
    last_segment: Segment,
    live: Liveness,
    /// The position that the next record must have; 0 = no header has been read.
    next: Position,
    branch: Option<Branch>,
    /// A record has stated `branch`, and not only a header.
    is_branch_proven: bool,
    /// Records of a unit whose end has not been read.
    unit: Vec<Held>,
    held: HeldUnits,
    late: Vec<LateTail>,
    /// A segment number after the last segment that belongs to the log has no file.
    number_skipped: bool,
    /// The epochs that have records, ascending, as far as they are known.
    epochs: Vec<u64>,
    gap: Option<Gap>,
    /// Segments that no record was read from.
    stale: Vec<(Segment, u64)>,
    whole_from: Position,
    records: u64,
    /// The position of the last record that was handed out.
    handed_out: Option<Position>,
    torn_bytes: u64,
    highest_epoch: u64,
    /// The highest level of a record, in case the files that state the level are lost.
    level: Level,
}

/// Where reading stopped.
#[derive(Debug)]
struct Gap {
    segment: Segment,
    offset: usize,
    position: Position,
    /// The evidence that this position was synced, and so is damaged rather than torn.
    proof: Option<String>,
    /// Bytes of records after it.
    torn_bytes: u64,
}

/// The result of a recovery.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Recovered {
    /// How many records were handed out.
    pub records: u64,
    /// Bytes after the end that had been written but never acknowledged, and were cut.
    pub torn_bytes: u64,
    /// The position of the last record.
    pub last: Position,
    /// The epoch of the last record, or of the first segment if it has no records; `None` without a journal.
    pub branch: Option<Branch>,
    /// The highest epoch in any readable data, including what was cut. The next epoch must be above it.
    pub highest_epoch: u64,
    /// Records of an older epoch that were written too late, and were not handed out.
    pub late: Vec<LateTail>,
}

/// The recovered state that [`Storage`] resumes from.
#[derive(Debug)]
pub(super) struct Tail {
    pub last: Position,
    pub branch: Option<Branch>,
    pub last_segment: Segment,
    pub live: Liveness,
    pub whole_from: Position,
    pub stale: Vec<(Segment, u64)>,
    pub level: Level,
}

impl Replay {
    /// A replay of these segments ([`Completion::Segments`](crate::journal::request::Completion::Segments)).
    pub fn new(mut segments: Vec<Segment>) -> Self {
        segments.sort_unstable();
        segments.dedup();
        Self {
            last_segment: segments.last().copied().unwrap_or_default(),
            to_read: segments.into(),
            live: Liveness::default(),
            next: Position(0),
            branch: None,
            is_branch_proven: false,
            unit: Vec::new(),
            held: HeldUnits::default(),
            late: Vec::new(),
            number_skipped: false,
            epochs: Vec::new(),
            gap: None,
            stale: Vec::new(),
            whole_from: Position(0),
            records: 0,
            handed_out: None,
            torn_bytes: 0,
            highest_epoch: 0,
            level: Level::FIRST,
        }
    }

    /// Names the epochs that have records, ascending. They tell a run that has written nothing from one whose file is missing.
    #[doc(hidden)]
    #[must_use]
    pub fn with_epochs(self, epochs: impl IntoIterator<Item = u64>) -> Self {
        let epochs = epochs.into_iter().collect();
        Self { epochs, ..self }
    }

    /// The segment to be read next; `None` when it is time to [`finish`](Self::finish).
    pub fn next_segment(&self) -> Option<Segment> {
        self.to_read.front().copied()
    }

    /// Reads the whole content of the next segment. Its units are handed out once a later header shows that they are no
    /// late tail, and at the latest with the last segment or an error.
    pub fn segment(
        &mut self,
        segment: Segment,
        content: Content,
        out: &mut Visitor<'_>,
    ) -> Result<(), Damage> {
        assert_eq!(self.to_read.pop_front(), Some(segment), "segments in order");
        let read = self.read_segment(segment, content, out);
        let following = self.to_read.front();
        self.number_skipped |= following.is_some_and(|next| next.0 - segment.0 > 1);
        if read.is_err() || self.to_read.is_empty() {
            self.hand_out_all(out);
        }
        read
    }

    fn read_segment(
        &mut self,
        segment: Segment,
        mut content: Content,
        out: &mut Visitor<'_>,
    ) -> Result<(), Damage> {
        let records = std::mem::take(&mut content.records);
        let bytes = &*content;
        let file_size = bytes.len() as u64;
        let found = Header::find(bytes, segment);
        // A cut can leave a segment with only the header of a discarded epoch. As the oldest segment, it must not supersede the next.
        if let Found::Header(header) = &found
            && !self.is_branch_proven
            && header.first == self.next
            && self
                .branch
                .is_some_and(|own| header.branch.epoch <= own.epoch)
        {
            self.branch = Some(header.branch);
        }
        let enters = match found {
            Found::Header(header) if self.is_superseded(header.branch) => {
                self.add_late_segment(segment, &records);
                false
            }
            Found::Header(header) => self.enter(&header, &records, out)?,
            Found::Nothing => self.without_header(segment, bytes)?,
            Found::Foreign => return Err(self.damaged(segment, 0, "not written by Hind")),
            Found::Newer => return Err(self.newer(segment, 0)),
        };
        if !enters {
            self.look_for_notes(segment, bytes, 0);
            self.stale.push((segment, file_size));
            return Ok(());
        }
        self.number_skipped = false;
        self.live.open(segment, self.next, file_size);
        let end = self.read_records(segment, records, out)?;
        self.gap = Some(Gap {
            segment,
            offset: end,
            position: self.next,
            proof: None,
            torn_bytes: 0,
        });
        self.look_for_notes(segment, bytes, end);
        Ok(())
    }

    /// Whether the log has reached a higher epoch. A header or note of such an epoch is late, or was left in a recycled
    /// file by a run whose use of the same number was lost with its directory entry.
    fn is_superseded(&self, branch: Branch) -> bool {
        self.branch.is_some_and(|own| branch.epoch < own.epoch)
    }

    /// Whether the log continues in the segment of this header.
    fn enter(
        &mut self,
        header: &Header,
        records: &[Verified],
        out: &mut Visitor<'_>,
    ) -> Result<bool, Damage> {
        self.highest_epoch = self.highest_epoch.max(header.branch.epoch);
        if self.next.0 == 0 {
            self.next = header.first;
            self.branch = Some(header.branch);
            return Ok(true);
        }
        let last_read = Position(self.next.0 - 1);
        self.cut_unit(header);
        let begins_epoch = records
            .first()
            .is_none_or(|it| it.head.kind == kind::BRANCH);
        if header.first < self.next && begins_epoch {
            self.cut_late_tail(header, last_read);
        }
        if header.first == self.next {
            while let Some(held) = self.held.pop_settled(header.segment, header.synced) {
                self.hand_out(held, out);
            }
            self.torn_bytes += self.gap.take().map_or(0, |gap| gap.torn_bytes);
            return Ok(true);
        }
        if header.first < self.next {
            return Err(self.damaged(
                header.segment,
                0,
                "it begins before the end of the preceding journal file",
            ));
        }
        let what = "the next journal file was begun after it had been synced";
        self.prove(header.synced, what);
        Ok(false)
    }

    /// Drops the records from the header's first position on, if it is the first header of a run in a higher epoch: that
    /// run's recovery did not find them.
    fn cut_late_tail(&mut self, header: &Header, last: Position) {
        let Some(branch) = self.branch else { return };
        let begins_run = header.synced.0 == header.first.0 - 1;
        // The run that ended the old epoch may be missing. Late records would then take the place of its records.
        let run_missing = self.number_skipped
            && header.branch.epoch > branch.epoch.saturating_add(1)
            && !(self.epochs.windows(2)).any(|it| it == [branch.epoch, header.branch.epoch]);
        if !begins_run || run_missing || header.branch.epoch <= branch.epoch {
            return;
        }
        let Some(first) = self.held.cut(header.first) else {
            return;
        };
        self.unit.clear();
        self.gap = None;
        self.next = first.position;
        self.branch = first.before;
        self.whole_from = self.whole_from.min(header.synced);
        self.stale.extend(self.live.detach_after(first.segment));
        let stale = self.stale.iter().map(|(segment, _)| *segment);
        let later = stale.filter(|segment| *segment > first.segment);
        self.add_late(LateTail {
            branch,
            first: first.position,
            last,
            segments: later.chain([first.segment]).collect(),
        });
    }

    fn add_late_segment(&mut self, segment: Segment, records: &[Verified]) {
        let heads = records.iter().map(|record| &record.head);
        let mut heads = heads.filter(|head| head.kind != kind::SYNCED);
        if let Some(first) = heads.next() {
            let last = heads.next_back().unwrap_or(first);
            self.add_late(LateTail {
                branch: last.branch,
                first: first.position,
                last: last.position,
                segments: vec![segment],
            });
        }
    }

    /// Keeps one tail for each epoch.
    fn add_late(&mut self, mut tail: LateTail) {
        if let Some(index) = self.late.iter().position(|it| it.branch == tail.branch) {
            let known = self.late.remove(index);
            tail.first = tail.first.min(known.first);
            tail.last = tail.last.max(known.last);
            tail.segments.extend(known.segments);
        }
        tail.segments.sort_unstable();
        tail.segments.dedup();
        self.late.push(tail);
    }

    /// Drops the open unit if the header shows that an earlier recovery found it incomplete.
    fn cut_unit(&mut self, header: &Header) {
        let Some(first) = self.unit.first().map(|held| held.position) else {
            return;
        };
        // A later run's header states how far it recovered, and the unit lies beyond that.
        let began_later = self.branch != Some(header.branch);
        let cut_earlier = began_later && header.synced < first;
        if first == header.first || cut_earlier {
            self.drop_unit();
            if let Some(gap) = &mut self.gap {
                gap.position = first;
            }
        }
    }

    /// A segment without a readable header belongs to the log only by proof, and then it is damaged.
    fn without_header(&mut self, segment: Segment, bytes: &[u8]) -> Result<bool, Damage> {
        if Head::verify(bytes, HEADER, generation(segment)).is_some() {
            return Err(self.damaged(segment, 0, "its header cannot be read, its records can"));
        }
        if self.next.0 == 0 {
            self.next = Position(1);
        }
        if self.gap.is_none() {
            self.gap = Some(Gap {
                segment,
                offset: 0,
                position: self.next,
                proof: None,
                torn_bytes: 0,
            });
        }
        Ok(false)
    }

    /// Accepts records while they are in sequence. Returns the offset after the last one.
    fn read_records(
        &mut self,
        segment: Segment,
        records: Vec<Verified>,
        out: &mut Visitor<'_>,
    ) -> Result<usize, Damage> {
        let mut end = HEADER;
        for Verified {
            head,
            offset,
            record,
        } in records
        {
            let Some(counts) = self.follows(&head) else {
                break;
            };
            let size = record_size(head.payload);
            if counts {
                let record = record.filter(|record| head.suits(record));
                let record = record.ok_or_else(|| self.newer(segment, offset))?;
                let held = Held {
                    record,
                    position: head.position,
                    segment,
                    size: size as u64,
                    before: self.branch,
                    begins_unit: self.unit.is_empty(),
                };
                self.accept(&head, held, out);
            } else if let Some(Record::Synced(note)) = record {
                self.whole_from = self.whole_from.max(note.whole_from);
            }
            end = offset + size;
        }
        Ok(end)
    }

    /// `Some(true)` for the next record, `Some(false)` for a note in sequence, `None` otherwise.
    fn follows(&self, head: &Head) -> Option<bool> {
        if head.kind == kind::SYNCED {
            let same_branch = self.branch == Some(head.branch);
            return (same_branch && head.position.next() == self.next).then_some(false);
        }
        head.follows(self.next, self.branch).then_some(true)
    }

    fn accept(&mut self, head: &Head, held: Held, out: &mut Visitor<'_>) {
        self.branch = Some(head.branch);
        self.is_branch_proven = true;
        self.highest_epoch = self.highest_epoch.max(head.branch.epoch);
        self.level = self.level.max(kind::level(head.kind));
        self.next = self.next.next();
        if head.more {
            self.unit.push(held);
            return;
        }
        for held in self.unit.drain(..).chain([held]) {
            self.held.push(held);
        }
        if self.to_read.is_empty() {
            self.hand_out_all(out);
        }
    }

    fn hand_out_all(&mut self, out: &mut Visitor<'_>) {
        while let Some(held) = self.held.pop() {
            self.hand_out(held, out);
        }
    }

    fn hand_out(&mut self, held: Held, out: &mut Visitor<'_>) {
        match held.record.key() {
            Some(key) => self.live.set_location(key, held.segment, held.size),
            None => self.live.note_unkeyed(&held.record, held.position),
        }
        self.records += 1;
        let before = self.handed_out.replace(held.position);
        debug_assert!(
            before.is_none_or(|it| it.next() == held.position),
            "the positions that are handed out ascend by one"
        );
        out(&mut self.live, held.position, held.record);
    }

    /// Drops the records of an incomplete unit.
    fn drop_unit(&mut self) {
        if let Some(first) = self.unit.first() {
            self.next = first.position;
            self.branch = first.before;
            self.torn_bytes += self.unit.iter().map(|held| held.size).sum::<u64>();
            // Segments begun after its first record hold nothing else, and would mislead a later recovery once the segment of
            // that record is released.
            self.stale.extend(self.live.detach_after(first.segment));
            self.unit.clear();
        }
    }

    /// Searches after the end for notes that prove damage, and measures the torn bytes.
    fn look_for_notes(&mut self, segment: Segment, bytes: &[u8], from: usize) {
        let generation = generation(segment);
        let mut torn_to = from;
        for offset in (from..bytes.len()).step_by(ALIGNMENT) {
            let Some(head) = Head::peek(bytes, offset, generation) else {
                continue;
            };
            if self.is_superseded(head.branch) {
                continue;
            }
            if (kind::BRANCH..=kind::LAST).contains(&head.kind) {
                torn_to = torn_to.max(offset + record_size(head.payload));
            }
            if let Some(position) = Head::mark(bytes, offset, generation) {
                let what = format!(
                    "a sync marker in {} at byte {offset} shows that it had been synced",
                    segment.file_name()
                );
                self.prove(position, &what);
            }
        }
        if let Some(gap) = &mut self.gap {
            gap.torn_bytes += (torn_to - from) as u64;
        }
    }

    /// Records evidence that everything up to `synced` was synced.
    fn prove(&mut self, synced: Position, what: &str) {
        if let Some(gap) = &mut self.gap
            && synced >= gap.position
            && gap.proof.is_none()
        {
            gap.proof = Some(format!("cannot be read; {what}"));
        }
    }

    fn damaged(&self, segment: Segment, offset: usize, what: &str) -> Damage {
        Damage {
            segment,
            offset: offset as u64,
            position: self.next,
            what: what.into(),
            is_newer: false,
        }
    }

    fn newer(&self, segment: Segment, offset: usize) -> Damage {
        Damage {
            is_newer: true,
            ..self.damaged(segment, offset, "written by a newer version of Hind")
        }
    }

    /// After the last segment: resumes the new `storage` from here. Everything recovered counts as stored, so the host must
    /// sync it before any client gets a reply.
    pub fn finish(mut self, storage: &mut Storage) -> Result<Recovered, Damage> {
        assert!(self.to_read.is_empty(), "every segment has been read");
        if let Some(gap) = self.gap.take() {
            if let Some(what) = gap.proof {
                return Err(Damage {
                    segment: gap.segment,
                    offset: gap.offset as u64,
                    position: gap.position,
                    what,
                    is_newer: false,
                });
            }
            self.torn_bytes += gap.torn_bytes;
        }
        self.drop_unit();
        let recovered = Recovered {
            records: self.records,
            torn_bytes: self.torn_bytes,
            last: Position(self.next.0.saturating_sub(1)),
            branch: self.branch,
            highest_epoch: self.highest_epoch,
            late: self.late,
        };
        debug_assert!(
            self.handed_out <= Some(recovered.last),
            "a record that was handed out stays in the journal"
        );
        storage.resume(Tail {
            last: recovered.last,
            branch: recovered.branch,
            last_segment: self.last_segment,
            live: self.live,
            whole_from: self.whole_from,
            stale: self.stale,
            level: self.level,
        });
        Ok(recovered)
    }
}
