// SPDX-License-Identifier: Apache-2.0
//! Reads the live messages of a loaded journal from its files.

use std::collections::VecDeque;

use bytes::Bytes;

use super::{Item, Journal, kind};
use crate::Error;
use crate::context::{Context, has_shrunk};
use crate::message::{Layout, Stored};

/// Messages are wanted almost in the order of the files, so a few blocks save nearly every read.
const BLOCK: usize = 256 * 1024;
const BLOCKS_MAX: usize = 32;

#[derive(Debug)]
pub(crate) struct Payloads<'a> {
    journal: &'a Journal,
    /// By file and offset, the latest first.
    blocks: VecDeque<((u32, usize), Bytes)>,
}

impl<'a> Payloads<'a> {
    pub fn new(journal: &'a Journal) -> Self {
        let blocks = VecDeque::new();
        Self { journal, blocks }
    }

    /// Decodes the message of a record. `None` if it is unreadable and skipped.
    pub fn message(&mut self, cx: &mut Context<'_>, item: &Item) -> Result<Option<Stored>, Error> {
        let layout = match item.kind {
            kind::LARGE_MESSAGE => Layout::CoreLarge,
            kind::LEGACY_MESSAGE => Layout::Legacy,
            _ => Layout::Persister,
        };
        let mut payload = self.payload(cx, item)?;
        match cx.reader.read(layout, &mut payload) {
            Ok(stored) => Ok(Some(stored)),
            Err(malformed) => {
                let what = format!("message {}: {malformed}", item.id);
                cx.skip_message(self.journal.unreadable(item.place, what), &malformed)?;
                Ok(None)
            }
        }
    }

    fn payload(&mut self, cx: &mut Context<'_>, item: &Item) -> Result<Bytes, Error> {
        let name = &self.journal.files[item.place.file as usize].name;
        let start = item.place.offset as usize + usize::from(item.head);
        let (within, length) = (start % BLOCK, item.length as usize);
        let key = (item.place.file, start - within);
        let (bytes, within) = if within + length > BLOCK {
            (&cx.source.read(name, start as u64, length)?, 0)
        } else if let Some((_, block)) = self.blocks.iter().find(|(it, _)| *it == key) {
            (block, within)
        } else {
            let block = cx.source.read(name, key.1 as u64, BLOCK)?;
            self.blocks.truncate(BLOCKS_MAX - 1);
            self.blocks.push_front((key, block));
            (&self.blocks[0].1, within)
        };
        match within + length <= bytes.len() {
            true => Ok(bytes.slice(within..within + length)),
            false => Err(has_shrunk(name)),
        }
    }
}
