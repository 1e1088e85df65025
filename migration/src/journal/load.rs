// SPDX-License-Identifier: Apache-2.0
//! Replays the records of a journal's files.

use rustc_hash::{FxHashMap, FxHashSet};
use smallvec::SmallVec;

use super::files::File;
use super::frame::{Found, Frame, Frames, Write};
use super::{Item, Journal, Place, Prepared, kind};
use crate::Error;
use crate::context::{Context, ID_END, has_shrunk};

/// The fewest deletions for which the records are pruned.
const PRUNE_MIN: usize = 1 << 16;

/// A transaction that has not ended.
#[derive(Debug, Default)]
struct Transaction {
    items: Vec<Item>,
    deleted: Vec<u64>,
    /// The last file with records of it, and their number there.
    file: u32,
    records: u32,
    /// The place of its prepare record, its XID, and whether all records before it were found.
    prepared: Option<(Place, Vec<u8>, bool)>,
}

impl Transaction {
    /// The number of its records in a file, which is all that a prepare or commit record states.
    fn records_in(&mut self, file: u32) -> &mut u32 {
        if self.file != file {
            (self.file, self.records) = (file, 0);
        }
        &mut self.records
    }
}

#[derive(Debug, Default)]
struct Loader {
    journal: Journal,
    open: FxHashMap<u64, Transaction>,
    /// Ids whose records are still among the journal's items.
    deleted: FxHashSet<u64>,
}

/// Reads the files one at a time.
pub(crate) fn load(cx: &mut Context<'_>, files: Vec<File>) -> Result<Journal, Error> {
    let mut loader = Loader::default();
    loader.journal.files = files;
    for file in 0..loader.journal.files.len() {
        loader.read_file(cx, file as u32)?;
    }
    loader.finish(cx)
}

impl Loader {
    fn read_file(&mut self, cx: &mut Context<'_>, file: u32) -> Result<(), Error> {
        let File { name, size, header } = &self.journal.files[file as usize];
        let bytes = cx.source.read(name, 0, *size)?;
        if bytes.len() < *size {
            return Err(has_shrunk(name));
        }
        for (offset, found) in Frames::new(&bytes, *header) {
            let offset = offset as u32;
            let place = Place { file, offset };
            match found {
                Found::Record(frame) => self.apply(cx, place, frame)?,
                Found::Damage(length) => {
                    let what = format!("{length} bytes between two records are damaged");
                    cx.skip(self.journal.unreadable(place, what))?;
                }
                Found::TornTail => {
                    cx.warn_of_torn_tail(&self.journal.files[file as usize].name, offset.into())
                }
            }
        }
        cx.advance(bytes.len() as u64);
        // Pruning takes time in proportion to the records, so it waits for as many deletions.
        if self.deleted.len() > PRUNE_MIN.max(self.journal.items.len() / 8) {
            self.prune();
        }
        Ok(())
    }

    fn apply(&mut self, cx: &mut Context<'_>, place: Place, frame: Frame<'_>) -> Result<(), Error> {
        match frame {
            Frame::Event => {}
            Frame::Write(transaction, write) => {
                let item = self.item(place, write);
                match transaction {
                    Some(id) => self.add_to(id, place).items.push(item),
                    None => self.journal.items.push(item),
                }
            }
            Frame::Delete(Some(transaction), id) => {
                self.add_to(transaction, place).deleted.push(id)
            }
            Frame::Delete(None, id) => drop(self.deleted.insert(id)),
            Frame::Prepare {
                transaction,
                records,
                xid,
            } => {
                let open = self.open.entry(transaction).or_default();
                let is_whole = *open.records_in(place.file) == records;
                open.prepared = Some((place, xid.to_vec(), is_whole));
            }
            Frame::Commit {
                transaction,
                records,
            } => {
                // A transaction is unknown if the files with its records have been reclaimed.
                let Some(mut open) = self.open.remove(&transaction) else {
                    return Ok(());
                };
                if *open.records_in(place.file) != records {
                    return cx.skip(self.journal.unreadable(place, lacks_records(transaction)));
                }
                self.journal.items.append(&mut open.items);
                self.deleted.extend(open.deleted);
            }
            Frame::Rollback(transaction) => drop(self.open.remove(&transaction)),
        }
        Ok(())
    }

    fn item(&mut self, place: Place, write: Write<'_>) -> Item {
        if write.id < ID_END {
            self.journal.highest_id = self.journal.highest_id.max(write.id);
        }
        Item {
            id: write.id,
            kind: write.kind,
            is_update: write.is_update,
            place,
            head: write.head,
            length: write.payload.len() as u32,
            payload: match kind::is_message(write.kind) {
                true => SmallVec::new(),
                false => SmallVec::from_slice(write.payload),
            },
        }
    }

    /// Counts a record of a transaction.
    fn add_to(&mut self, transaction: u64, place: Place) -> &mut Transaction {
        let open = self.open.entry(transaction).or_default();
        *open.records_in(place.file) += 1;
        open
    }

    fn prune(&mut self) {
        let deleted = std::mem::take(&mut self.deleted);
        self.journal.items.retain(|it| !deleted.contains(&it.id));
    }

    fn finish(mut self, cx: &mut Context<'_>) -> Result<Journal, Error> {
        self.prune();
        let mut open = Vec::from_iter(self.open);
        open.sort_unstable_by_key(|(id, it)| {
            let place = it.prepared.as_ref().map(|(at, ..)| (at.file, at.offset));
            (place, *id)
        });
        for (
            id,
            Transaction {
                items, prepared, ..
            },
        ) in open
        {
            match prepared {
                Some((place, xid, true)) => {
                    self.journal.prepared.push(Prepared { place, xid, items })
                }
                Some((place, _, false)) => {
                    cx.skip(self.journal.unreadable(place, lacks_records(id)))?
                }
                None => cx.count("unfinished transactions rolled back", 1),
            }
        }
        Ok(self.journal)
    }
}

fn lacks_records(transaction: u64) -> String {
    format!("transaction {transaction} does not have the number of records that it states")
}
