// SPDX-License-Identifier: Apache-2.0
//! The steps of an import.

use hind_engine::journal::record::Record;
use hind_model::id::MessageId;
use hind_model::settings::{Clustered, EngineSettings};
use rustc_hash::FxHashSet;

use crate::bindings::Bindings;
use crate::branches::Branches;
use crate::context::Context;
use crate::journal::files::{self, File};
use crate::journal::{Item, Journal, Payloads, kind, load};
use crate::message::Reader;
use crate::mqtt::{Mqtt, PACKET_ID};
use crate::paging::{Cursors, Pages, folders};
use crate::queues::{Origin, Queues};
use crate::references::{Live, is_of_message, live_messages};
use crate::settings::Settings;
use crate::{Directory, Error, Progress, Sink, Source, Summary, duplicate_ids};

/// How to import.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The settings of the broker that will serve the data.
    pub settings: Clustered<EngineSettings>,
    /// The time, ms since 1970.
    pub now: u64,
    /// Pass over what cannot be read, and list it in the summary.
    pub skips_unreadable: bool,
}

/// Reads Artemis's files, and gives the sink everything that Artemis would have at its next start.
///
/// # Errors
/// A record cannot be read, or the source or the sink fails.
pub fn import(
    source: &mut dyn Source,
    options: &Options,
    sink: &mut dyn Sink,
) -> Result<Summary, Error> {
    let cx = &mut Context {
        source,
        sink,
        options,
        summary: Summary::default(),
        reader: Reader::new(options.now),
        progress: Progress::default(),
        next_id: 1,
    };
    let binding_files = files::list(cx, Directory::Bindings, ".bindings")?;
    let message_files = files::list(cx, Directory::Journal, ".amq")?;
    let folders = folders::list(cx)?;
    let paged: u64 = folders.values().flatten().map(|page| page.size).sum();
    // The message journal is read twice: for its records, and for the live messages.
    cx.progress.total = total_size(&binding_files) + 2 * total_size(&message_files) + paged;

    let binding_journal = load(cx, binding_files)?;
    let journal = load(cx, message_files)?;
    cx.next_id = binding_journal.highest_id.max(journal.highest_id) + 1;
    let mut settings = Settings::default();
    let bindings = Bindings::read(cx, &binding_journal, &mut settings)?;

    let mut queues = Queues::store(cx, &bindings)?;
    read_other_records(cx, &journal, &mut queues.mqtt)?;
    let mut branches = Branches::read(cx, &journal)?;
    let journal_ids = store_messages(cx, &journal, &mut queues, &mut branches)?;
    let mut pages = Pages {
        cursors: Cursors::read(cx, &journal)?,
        queues: &mut queues,
        branches: &mut branches,
        unpaged: Vec::new(),
        journal_ids,
    };
    pages.import(cx, &folders, &bindings)?;
    for record in pages.unpaged {
        cx.sink.record(Record::Message(record))?;
    }
    branches.store(cx, &journal, &bindings)?;
    duplicate_ids::store(cx, &journal, &bindings, &mut queues.mqtt)?;
    queues.finish(cx)?;
    settings.finish(options, &mut cx.next_id, cx.sink, &mut cx.summary)?;
    cx.sink.record(Record::IdCounter(cx.next_id))?;
    cx.advance(cx.progress.total);
    Ok(std::mem::take(&mut cx.summary))
}

fn total_size(files: &[File]) -> u64 {
    files.iter().map(|file| file.size as u64).sum()
}

/// Passes MQTT's packet ids on, and reports the records of the message journal that no step reads.
fn read_other_records(
    cx: &mut Context<'_>,
    journal: &Journal,
    mqtt: &mut Mqtt,
) -> Result<(), Error> {
    let mut retries = 0;
    for item in &journal.items {
        match item.kind {
            PACKET_ID => {
                if let Err(what) = mqtt.packet_id(item.fields().0) {
                    cx.skip(journal.unreadable(item.place, what))?;
                }
            }
            kind::ACK_RETRY => retries += 1,
            kind::DUPLICATE_ID | kind::HEURISTIC => {}
            kind::PAGE_ACKNOWLEDGE | kind::PAGE_COMPLETE | kind::PAGE_TRANSACTION => {}
            kind if is_of_message(kind) || kind::is_bookkeeping(kind) => {}
            _ => cx.skip_unknown(journal.unknown(item))?,
        }
    }
    if retries > 0 {
        cx.warn(format!(
            "{retries} acknowledgements from a mirror had not found their messages and are not imported: those messages may be delivered again."
        ));
    }
    Ok(())
}

/// Such a reference need not be damage. If Artemis restarts after it has reclaimed the file of a consumed message, it may reclaim
/// the acknowledgement before the reference.
fn warn_of_orphans(cx: &mut Context<'_>, journal: &Journal, orphans: &[&Item]) {
    if let Some(first) = orphans.first() {
        let first = journal.unreadable(first.place, format!("message {}", first.id));
        cx.warn(format!(
            "{} references have no message and are ignored, as in Artemis (the first: {first}). Their messages were consumed, unless a journal file is missing.",
            orphans.len()
        ));
    }
}

/// Stores the live messages of the journal. Returns their ids if paged messages will join them.
fn store_messages(
    cx: &mut Context<'_>,
    journal: &Journal,
    queues: &mut Queues,
    branches: &mut Branches,
) -> Result<FxHashSet<MessageId>, Error> {
    const PROGRESS_EVERY: usize = 4_096;
    let (live, orphans) = live_messages(cx, journal, &journal.items)?;
    warn_of_orphans(cx, journal, &orphans);
    let step = total_size(&journal.files) / (live.len() / PROGRESS_EVERY + 1) as u64;
    let (mut payloads, mut ids) = (Payloads::new(journal), FxHashSet::default());
    for (
        number,
        Live {
            item, mut routes, ..
        },
    ) in live.into_iter().enumerate()
    {
        if (number + 1) % PROGRESS_EVERY == 0 {
            cx.advance(step);
        }
        routes.retain(|route| queues.by_id.contains_key(&route.queue));
        if routes.is_empty() {
            cx.count("messages of deleted queues left out", 1);
            continue;
        }
        let Some(stored) = payloads.message(cx, item)? else {
            continue;
        };
        let origin = Origin {
            id: item.id,
            last_paged: None,
            unreadable: &|what| journal.unreadable(item.place, what),
        };
        if let Some(record) = queues.put(cx, stored, routes, origin)? {
            branches.note_imported(item.id, &record);
            queues.mqtt.routed(MessageId(item.id), &record);
            if !branches.acknowledged_in_pages.is_empty() {
                ids.insert(record.message.id);
            }
            cx.sink.record(Record::Message(record))?;
        }
    }
    cx.advance(step);
    Ok(ids)
}
