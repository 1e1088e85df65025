// SPDX-License-Identifier: Apache-2.0
//! Writes the intact records of a damaged journal into a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use hind_engine::journal::file::is_history;
use hind_engine::journal::index_set::IndexSet;
use hind_engine::journal::page::Entries;
use hind_engine::journal::record::{LastAddress, MessageRecord, Record};
use hind_engine::journal::request::Segment;
use hind_engine::journal::{Liveness, Manifest, Position, Salvage, Storage};
use hind_engine::state::State;
use hind_ha::Settings;
use hind_ha::identity::{Mark, NodeState};
use hind_model::id::{PageId, QueueId};
use hind_startup::options::Directories;

use super::journal::{Journal, newer};
use super::{Gap, Report, files, histories};

/// The lost records may have reserved ids. The new journal continues this far above the highest that is known.
const ID_MARGIN: u64 = 1 << 32;

/// The new journal, and the state that it holds so far.
pub(super) struct Rebuild<'a> {
    journal: Journal,
    identity: NodeState,
    storage: Storage,
    state: State,
    directories: &'a Directories,
    removed: BTreeSet<QueueId>,
    /// Per page that has no intact page record: the entries that the journal holds itself.
    in_journal: BTreeMap<PageId, IndexSet>,
    /// Per such page and queue: the acknowledged entries; `None` for all.
    acknowledged: BTreeMap<(PageId, QueueId), Option<IndexSet>>,
    described: BTreeSet<PageId>,
    last: Position,
    last_message: Option<u64>,
    /// Where records are missing, by the position after them: the messages before and after.
    neighbours: BTreeMap<u64, (Option<u64>, Option<u64>)>,
}

impl<'a> Rebuild<'a> {
    pub fn new(
        journal: Journal,
        identity: NodeState,
        settings: &Settings,
        directories: &'a Directories,
    ) -> Self {
        Self {
            journal,
            identity,
            storage: Storage::new(settings.journal.clone()),
            state: State::new(settings.engine.clone().into()),
            directories,
            removed: BTreeSet::new(),
            in_journal: BTreeMap::new(),
            acknowledged: BTreeMap::new(),
            described: BTreeSet::new(),
            last: Position(0),
            last_message: None,
            neighbours: BTreeMap::new(),
        }
    }

    /// Writes the new journal with its `node.state`, and returns its content.
    pub fn run(
        mut self,
        old: &mut Journal,
        segments: Vec<Segment>,
        manifest: Manifest,
        report: &mut Report,
    ) -> io::Result<State> {
        let was_sole = self.identity.mark == Mark::Sole;
        self.identity.history.clear();
        let branch = self.identity.enter_alone(Position(1), 0, 0);
        if !was_sole {
            self.identity.mark = Mark::Out;
        }
        self.storage.raise_level(old.level()?);
        self.storage.begin(branch, vec![self.identity.broker_id.0]);
        let mut salvage = Salvage::new(segments, manifest);
        while let Some(segment) = salvage.next_segment() {
            let content = old.read(segment)?;
            let read = salvage.segment(segment, &content, &mut |at, record| self.keep(at, &record));
            read.map_err(newer)?;
            self.flush()?;
        }
        let salvaged = salvage.finish(&mut |at, record| self.keep(at, &record));
        report.gaps = salvaged
            .gaps
            .iter()
            .map(|gap| self.gap(*gap.start(), Some(*gap.end())))
            .collect();
        report.gaps.extend(
            salvaged
                .lacks_end
                .then(|| self.gap(salvaged.last.0 + 1, None)),
        );
        if !report.gaps.is_empty() {
            self.adopt_pages()?;
            self.restore_histories()?;
        }
        let directories = self.directories;
        for record in self
            .state
            .restore_bindings(&self.removed, |page| files::address_of(page, directories))
        {
            if let Record::Queue(queue) = &record {
                report.stand_ins.push(queue.name.to_string());
            }
            self.storage.append(&record, false, true);
        }
        let next_id = self.state.next_free_id() + ID_MARGIN;
        self.append(&Record::IdCounter(next_id));
        if let Some(record) = self.state.forget_runs(next_id) {
            self.append(&record);
        }
        self.flush()?;
        self.journal.write_identity(&self.identity, &self.storage)?;
        Ok(self.state)
    }

    fn gap(&self, first: u64, last: Option<u64>) -> Gap {
        let known = last.and_then(|last| self.neighbours.get(&(last + 1)));
        let (after_message, before_message) = known.copied().unwrap_or((self.last_message, None));
        Gap {
            first,
            last,
            after_message,
            before_message,
        }
    }

    fn keep(&mut self, position: Position, record: &Record) {
        if std::mem::replace(&mut self.last, position).next() != position {
            self.neighbours
                .insert(position.0, (self.last_message, None));
        }
        match record {
            Record::Branch(_) => return,
            Record::Message(record) => self.saw(record),
            Record::Paged(record) => {
                self.saw(&record.message);
                self.in_journal
                    .entry(record.place.page)
                    .or_default()
                    .insert(record.place.index);
            }
            Record::Page(record) => {
                self.described.insert(record.id);
            }
            Record::PageAcknowledge { queue, place, .. }
                if !self.described.contains(&place.page) =>
            {
                let known = self.acknowledged.entry((place.page, *queue));
                if let Some(indices) = known.or_insert_with(|| Some(IndexSet::default())) {
                    indices.insert(place.index);
                }
            }
            Record::PagePurged { queue, page } => {
                self.acknowledged.insert((*page, *queue), None);
            }
            Record::QueueRemoved(id) => {
                self.removed.insert(*id);
            }
            _ => {}
        }
        self.append(record);
    }

    fn saw(&mut self, record: &MessageRecord) {
        self.last_message = Some(record.message.id.0);
        let open = self
            .neighbours
            .values_mut()
            .rev()
            .take_while(|(_, next)| next.is_none());
        open.for_each(|(_, next)| *next = self.last_message);
    }

    /// A page file whose record is lost would be deleted at the next start: its messages go into the journal.
    fn adopt_pages(&mut self) -> io::Result<()> {
        for page in files::pages(self.directories)? {
            if self.described.contains(&page) || is_history(page) {
                continue;
            }
            let bytes = files::read_page(page, self.directories)?;
            let mut addresses = LastAddress::default();
            for entry in Entries::new(page, 0, &bytes, true) {
                let is_known = self
                    .in_journal
                    .get(&page)
                    .is_some_and(|it| it.contains(entry.index));
                let Some(mut record) = entry
                    .decode(&mut addresses)
                    .filter(|it| it.message.durable && !is_known)
                else {
                    continue;
                };
                record.routes.retain(|route| {
                    let acknowledged = self.acknowledged.get(&(page, route.queue));
                    let is_gone = acknowledged
                        .is_some_and(|it| it.as_ref().is_none_or(|it| it.contains(entry.index)));
                    !is_gone && !self.removed.contains(&route.queue)
                });
                if !record.routes.is_empty() {
                    self.append(&Record::Message(record));
                }
            }
            self.flush()?;
        }
        Ok(())
    }

    /// Gives histories their names back, and puts the messages of their files that have no record into the journal.
    fn restore_histories(&mut self) -> io::Result<()> {
        let mut on_disk = files::pages(self.directories)?;
        on_disk.retain(|it| is_history(*it));
        for id in histories::unnamed(&self.state) {
            if let Some(bounds) = histories::bounds(id, &on_disk, &self.state, self.directories) {
                self.append(&Record::History(bounds));
            }
        }
        for page in on_disk {
            for entry in histories::entries(page, &self.state, self.directories)? {
                self.append(&Record::History(entry));
            }
            self.flush()?;
        }
        Ok(())
    }

    fn append(&mut self, record: &Record) {
        self.storage.append(record, false, true);
        self.state.apply(record, &mut Liveness::default());
    }

    fn flush(&mut self) -> io::Result<()> {
        self.journal.flush(&mut self.storage)
    }
}
