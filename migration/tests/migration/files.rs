// SPDX-License-Identifier: Apache-2.0
//! A source in memory, and a sink that applies its records to the engine's state.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use hind_engine::journal::Liveness;
use hind_engine::journal::record::{AddressRecord, MessageRecord, Record};
use hind_engine::state::State;
use hind_migration::{
    Directory, Entry, Error, FileName, Options, Progress, Sink, Source, Summary, Unreadable,
};
use hind_model::id::{LargeId, MessageId, QueueId};
use hind_model::message::{Body, Message};

/// The time of every import.
pub const NOW: u64 = 1_000;

#[derive(Clone, Default)]
pub struct Files {
    pub files: BTreeMap<FileName, Bytes>,
    /// The most bytes that one read has asked for.
    pub longest_read: usize,
}

impl Files {
    pub fn with(mut self, directory: Directory, path: &str, bytes: Vec<u8>) -> Self {
        let path = path.into();
        self.files
            .insert(FileName { directory, path }, bytes.into());
        self
    }

    /// Imports, and checks what holds for every result.
    pub fn try_import(&mut self, skips_unreadable: bool) -> Result<Imported, Unreadable> {
        let options = Options {
            now: NOW,
            skips_unreadable,
            ..Options::default()
        };
        let mut imported = Imported {
            state: State::new(Arc::new(options.settings.base.clone())),
            live: Liveness::default(),
            paged: Vec::new(),
            large: BTreeMap::new(),
            last: BTreeMap::new(),
            progress: Progress::default(),
            summary: Summary::default(),
        };
        imported.summary = match hind_migration::import(self, &options, &mut imported) {
            Ok(summary) => summary,
            Err(Error::Unreadable(unreadable)) => return Err(unreadable),
            Err(Error::Io(error)) => panic!("{error}"),
        };
        imported.state.prepared.check();
        assert!(imported.state.id_counter > imported.state.highest_id());
        assert_eq!(imported.progress.done, imported.progress.total);
        for queue in &imported.summary.queues {
            assert_eq!(
                imported.messages(&queue.name).len() as u64,
                queue.messages,
                "{}",
                queue.name
            );
        }
        Ok(imported)
    }

    pub fn import(mut self) -> Imported {
        self.try_import(false).expect("everything is readable")
    }

    /// The reason for which the import stops, and the result of skipping it.
    pub fn refusal(mut self) -> (String, Imported) {
        let unreadable = self.try_import(false).err().expect("the import stops");
        let imported = self.try_import(true).expect("nothing stops it");
        assert_eq!(imported.summary.skipped[0], unreadable);
        (unreadable.to_string(), imported)
    }
}

impl Source for Files {
    fn list(&mut self, directory: Directory, folder: &str) -> io::Result<Vec<Entry>> {
        let mut entries = BTreeSet::new();
        for (name, bytes) in self.files.iter().filter(|it| it.0.directory == directory) {
            entries.extend(match name.path.split_once('/') {
                None if folder.is_empty() => Some((&*name.path, Some(bytes.len() as u64))),
                Some((parent, _)) if folder.is_empty() => Some((parent, None)),
                Some((parent, name)) if parent == folder => Some((name, Some(bytes.len() as u64))),
                _ => None,
            });
        }
        let entry = |(name, size): (&str, _)| Entry {
            name: name.into(),
            size,
        };
        Ok(entries.into_iter().map(entry).collect())
    }

    fn read(&mut self, file: &FileName, offset: u64, length: usize) -> io::Result<Bytes> {
        self.longest_read = self.longest_read.max(length);
        let bytes = self.files.get(file).ok_or(io::ErrorKind::NotFound)?;
        let start = bytes.len().min(offset as usize);
        Ok(bytes.slice(start..bytes.len().min(start + length)))
    }
}

pub struct Imported {
    pub state: State,
    live: Liveness,
    pub paged: Vec<MessageRecord>,
    pub large: BTreeMap<LargeId, Vec<u8>>,
    /// The id of the last paged message of each queue.
    last: BTreeMap<QueueId, MessageId>,
    progress: Progress,
    pub summary: Summary,
}

impl Imported {
    /// The messages of a queue by id, which is the order in which Hind delivers those of one priority.
    pub fn messages(&self, queue: &str) -> Vec<&Message> {
        let queue = self.state.queues.named(queue).expect("the queue exists");
        let is_on = |it: &&MessageRecord| it.routes.iter().any(|route| route.queue == queue.id());
        let paged = self.paged.iter().filter(is_on).map(|it| &*it.message);
        let mut messages = Vec::from_iter(queue.entries().map(|(_, it)| &*it.message).chain(paged));
        messages.sort_by_key(|message| message.id);
        messages
    }

    /// The ids that the writer has put in the bodies of a queue's messages.
    pub fn bodies(&self, queue: &str) -> Vec<u64> {
        self.messages(queue)
            .into_iter()
            .map(|it| self.body(it))
            .collect()
    }

    pub fn body(&self, message: &Message) -> u64 {
        let bytes: &[u8] = match &message.body {
            Body::Inline(bytes) => bytes,
            Body::Large(body) => &self.large[&body.id],
        };
        String::from_utf8_lossy(bytes)
            .trim_end()
            .parse()
            .expect("the body is a number")
    }

    pub fn count(&self, noun: &str) -> u64 {
        let found = self.summary.counts.iter().find(|it| it.0 == noun);
        found.map_or(0, |it| it.1)
    }
}

impl Sink for Imported {
    fn record(&mut self, record: Record) -> io::Result<()> {
        self.state.apply(&record, &mut self.live);
        Ok(())
    }

    fn paged(&mut self, address: &AddressRecord, record: MessageRecord) -> io::Result<()> {
        for route in &record.routes {
            let queue = self
                .state
                .queues
                .get(route.queue)
                .expect("queues come first");
            assert_eq!(queue.address_id(), address.id);
            let last = self.last.insert(route.queue, record.message.id);
            assert!(last < Some(record.message.id), "ids ascend in pages");
        }
        self.paged.push(record);
        Ok(())
    }

    fn large_part(&mut self, body: LargeId, part: &[u8], _is_last: bool) -> io::Result<()> {
        self.large.entry(body).or_default().extend(part);
        Ok(())
    }

    fn progress(&mut self, progress: Progress) {
        assert!((self.progress.done..=progress.total).contains(&progress.done));
        self.progress = progress;
    }
}
