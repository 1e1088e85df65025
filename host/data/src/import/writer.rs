// SPDX-License-Identifier: Apache-2.0
//! Encodes what the importer produces as Hind's journal, sealed pages and large bodies.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use hind_config::Settings;
use hind_engine::journal::file::File;
use hind_engine::journal::index_set::IndexSet;
use hind_engine::journal::page::{Appender, PageHeader};
use hind_engine::journal::record::{AddressRecord, Mark, MessageRecord, PageRecord, Record, Share};
use hind_engine::journal::request::{Batch, PageRequest, Request};
use hind_engine::journal::{Position, Storage, large_message};
use hind_engine::state::State;
use hind_ha::identity::{BrokerId, NodeId, NodeState};
use hind_migration::{Error, Options, Progress, Sink, Summary};
use hind_model::id::{LargeId, MessageId, PageId, QueueId};
use hind_model::settings::Clustered;
use hind_startup::options::Directories;
use hind_system::clock::Clock;
use hind_system::entropy;

use super::ImportOptions;
use super::output::Output;
use super::source::Files;
use super::space::Sizes;

/// The bytes that are collected for one write.
const BATCH: u64 = 1 << 20;
/// The bytes of the journal after which it is synced, so that a stop never waits for much more.
const SYNC_EVERY: u64 = 128 << 20;

/// One pass over Artemis's files.
pub(super) struct Pass<'a> {
    pub settings: &'a Settings,
    pub directories: &'a Directories,
    pub choices: ImportOptions,
    pub stopping: &'a AtomicBool,
}

impl Pass<'_> {
    /// Imports into `output`; without one it only measures.
    ///
    /// # Errors
    /// A record is unreadable, a file cannot be read or written, or the broker is stopping.
    pub fn run(
        &self,
        node: NodeId,
        output: Option<Output<'_>>,
        progress: &mut dyn FnMut(Progress),
    ) -> io::Result<(Summary, Sizes)> {
        let settings = self.settings.node();
        let options = Options {
            settings: Clustered {
                base: settings.engine,
                cluster: self.settings.cluster_settings(),
            },
            now: Clock::start().now().wall,
            skips_unreadable: self.choices.skips_unreadable,
        };
        let broker = BrokerId(entropy::bytes()?);
        let mut identity = NodeState::first(broker, node);
        let mut storage = Storage::new(settings.journal);
        storage.begin(identity.enter_alone(Position(1), 0, 0), vec![broker.0]);
        let mut writer = Writer {
            options: &options,
            stopping: self.stopping,
            progress,
            output,
            storage,
            page: None,
            pages: 0,
            body: None,
            sizes: Sizes::default(),
            synced: 0,
            met_unknown_layout: false,
        };
        let mut files = Files {
            directories: self.directories,
            stopping: self.stopping,
        };
        let summary = hind_migration::import(&mut files, &options, &mut writer);
        let summary = summary.map_err(|error| match error {
            Error::Io(error) => error,
            Error::Unreadable(what) if writer.met_unknown_layout => io::Error::other(format!(
                "cannot read {what}. Nothing is imported. A release of Artemis after 2.58 has probably written it. Use a newer \
                 Hind, or start Artemis again and move the messages to a new instance with `hind transfer`"
            )),
            Error::Unreadable(what) => io::Error::other(format!(
                "cannot read {what}. Nothing is imported. To import everything else, run with --import-skip-unreadable"
            )),
        })?;
        Ok((summary, writer.finish(&identity)?))
    }
}

/// The page that is being filled.
struct OpenPage {
    appender: Appender,
    record: PageRecord,
    shares: BTreeMap<QueueId, Share>,
    size_max: u64,
}

/// Holds one batch, one page's index and one chunk of a body in memory.
struct Writer<'a, 'b> {
    options: &'a Options,
    stopping: &'a AtomicBool,
    progress: &'a mut dyn FnMut(Progress),
    output: Option<Output<'b>>,
    storage: Storage,
    page: Option<OpenPage>,
    /// Pages are numbered from 1: their ids only have to differ from those of other pages.
    pages: u64,
    body: Option<large_message::Writer>,
    sizes: Sizes,
    /// The size of the journal at its last sync.
    synced: u64,
    met_unknown_layout: bool,
}

fn proceed(stopping: &AtomicBool) -> io::Result<()> {
    match stopping.load(Ordering::Relaxed) {
        true => Err(io::Error::other("the broker is stopping")),
        false => Ok(()),
    }
}

impl Writer<'_, '_> {
    fn finish(mut self, identity: &NodeState) -> io::Result<Sizes> {
        self.seal_page()?;
        self.storage.sync_collected();
        let batch = self.storage.take_batch();
        self.store(batch)?;
        let seal = self.storage.seal();
        self.store(seal)?;
        proceed(self.stopping)?;
        if let Some(output) = self.output {
            let proceed = || proceed(self.stopping);
            output.finish(self.storage.manifest(), identity.encode(), &proceed)?;
        }
        Ok(self.sizes)
    }

    fn append(&mut self, record: &Record) -> io::Result<()> {
        // The last record stays collected, so that the final batch can be synced.
        if self.storage.backlog() >= BATCH {
            if self.sizes.journal - self.synced >= SYNC_EVERY {
                self.synced = self.sizes.journal;
                self.storage.sync_collected();
            }
            let batch = self.storage.take_batch();
            self.store(batch)?;
        }
        self.storage.append(record, false, false);
        Ok(())
    }

    fn store(&mut self, batch: Option<Batch>) -> io::Result<()> {
        proceed(self.stopping)?;
        let Some(batch) = batch else { return Ok(()) };
        let end = batch.end;
        self.sizes.journal += batch.writes.iter().map(|it| it.len()).sum::<u64>();
        if let Some(output) = &mut self.output {
            output.execute(Request::Batch(batch))?;
        }
        let releases = self.storage.on_stored(end);
        assert!(
            releases.is_empty(),
            "the epoch start keeps the first segment"
        );
        Ok(())
    }

    fn create(&mut self, file: File) -> io::Result<()> {
        self.sizes.add(file, Sizes::BLOCK);
        self.output.as_mut().map_or(Ok(()), |it| it.create(file))
    }

    fn write(&mut self, file: File, bytes: &[u8]) -> io::Result<()> {
        self.sizes.add(file, bytes.len() as u64);
        let output = self.output.as_mut();
        output.map_or(Ok(()), |it| it.append(file, bytes))
    }

    fn open_page(&mut self, address: &AddressRecord) -> io::Result<OpenPage> {
        self.pages += 1;
        let id = PageId(self.pages);
        self.create(File::Page(id))?;
        let settings = State::merged_settings_of(&self.options.settings, &address.name);
        Ok(OpenPage {
            appender: Appender::new(&PageHeader {
                page: id,
                address: address.id,
                name: address.name.to_string(),
            }),
            record: PageRecord {
                id,
                address: address.id,
                messages: 0,
                size: 0,
                first: MessageId(u64::MAX),
                expires: 0,
                durable: IndexSet::default(),
                shares: Vec::new(),
                large: BTreeMap::new(),
            },
            shares: BTreeMap::new(),
            size_max: settings.page_size_bytes,
        })
    }

    fn flush_page(&mut self, page: &mut OpenPage) -> io::Result<()> {
        proceed(self.stopping)?;
        if let Some(PageRequest::Append { page, pieces, .. }) = page.appender.take() {
            for piece in pieces {
                self.write(File::Page(page), &piece)?;
            }
        }
        Ok(())
    }

    fn seal_page(&mut self) -> io::Result<()> {
        let Some(mut page) = self.page.take() else {
            return Ok(());
        };
        self.flush_page(&mut page)?;
        self.append(&Record::Page(PageRecord {
            size: page.appender.end(),
            shares: page.shares.into_iter().collect(),
            ..page.record
        }))
    }
}

impl OpenPage {
    fn push(&mut self, entry: &MessageRecord) {
        let (record, message) = (&mut self.record, &entry.message);
        let index = record.messages;
        self.appender.push(index, entry);
        record.messages += 1;
        record.first = record.first.min(message.id);
        if message.expiration != 0 && (record.expires == 0 || message.expiration < record.expires) {
            record.expires = message.expiration;
        }
        // Also a message that is not durable: Artemis has kept it over its restart.
        record.durable.insert(index);
        if let Some(body) = message.body.large() {
            record.large.insert(index, body.id);
        }
        for route in &entry.routes {
            let share = self.shares.entry(route.queue).or_default();
            share.pending.insert(index);
            let (count, scheduled) = (route.count, route.scheduled);
            if count != 0 || scheduled != 0 {
                share.marks.insert(index, Mark { count, scheduled });
            }
        }
    }
}

impl Sink for Writer<'_, '_> {
    fn stop_at_unknown_layout(&mut self) {
        self.met_unknown_layout = true;
    }

    fn record(&mut self, record: Record) -> io::Result<()> {
        match record {
            Record::IdCounter(next) => self.append(&Record::IdCounter(next.max(self.pages + 1))),
            record => self.append(&record),
        }
    }

    fn paged(&mut self, address: &AddressRecord, message: MessageRecord) -> io::Result<()> {
        let is_done =
            |it: &OpenPage| it.record.address != address.id || it.appender.end() >= it.size_max;
        if self.page.as_ref().is_some_and(is_done) {
            self.seal_page()?;
        }
        let mut page = match self.page.take() {
            Some(page) => page,
            None => self.open_page(address)?,
        };
        page.push(&message);
        if page.appender.collected() >= BATCH {
            self.flush_page(&mut page)?;
        }
        self.page = Some(page);
        Ok(())
    }

    fn large_part(&mut self, id: LargeId, part: &[u8], is_last: bool) -> io::Result<()> {
        proceed(self.stopping)?;
        let file = File::Body(id);
        // An unreadable body may have been given up half-way. The broker deletes its file at the start.
        let mut body = match self.body.take().filter(|it| it.body().id == id) {
            Some(body) => body,
            None => self.create(file).map(|()| large_message::Writer::new(id))?,
        };
        let mut pieces = body.push(part, false);
        match is_last {
            true => pieces.extend(body.finish()),
            false => self.body = Some(body),
        }
        pieces.iter().try_for_each(|it| self.write(file, &it.bytes))
    }

    fn progress(&mut self, progress: Progress) {
        (self.progress)(progress);
    }
}
