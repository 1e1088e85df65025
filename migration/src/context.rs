// SPDX-License-Identifier: Apache-2.0
//! What all steps of an import share: the source, the sink, the summary and the supply of ids.

use std::io;

use hind_model::id::LargeId;
use hind_model::message::Message;

use crate::message::{Malformed, Reader, Stored};
use crate::{Error, FileName, Options, Progress, Sink, Source, Summary, Unreadable};

/// Artemis counts its ids from 0, so one from here on is damage. It also leaves Hind room to count on.
pub(crate) const ID_END: u64 = 1 << 62;

/// The most skipped records that the summary names.
const SKIPPED_MAX: usize = 1_000;

pub(crate) struct Context<'a> {
    pub source: &'a mut dyn Source,
    pub sink: &'a mut dyn Sink,
    pub options: &'a Options,
    pub summary: Summary,
    pub reader: Reader,
    pub progress: Progress,
    /// The lowest id that neither Artemis nor the import has used.
    pub next_id: u64,
}

impl Context<'_> {
    /// Stops the import, or with [`Options::skips_unreadable`] notes what is passed over.
    pub fn skip(&mut self, unreadable: Unreadable) -> Result<(), Error> {
        if !self.options.skips_unreadable {
            return Err(Error::Unreadable(unreadable));
        }
        self.summary.skipped_count += 1;
        if self.summary.skipped.len() < SKIPPED_MAX {
            self.summary.skipped.push(unreadable);
        }
        Ok(())
    }

    /// [`Self::skip`] for a layout that a later release of Artemis may have added.
    pub fn skip_unknown(&mut self, unreadable: Unreadable) -> Result<(), Error> {
        self.skip(unreadable)
            .inspect_err(|_| self.sink.stop_at_unknown_layout())
    }

    /// [`Self::skip`] for a message that could not be decoded.
    pub fn skip_message(&mut self, unreadable: Unreadable, cause: &Malformed) -> Result<(), Error> {
        match cause.is_unknown_layout {
            true => self.skip_unknown(unreadable),
            false => self.skip(unreadable),
        }
    }

    pub fn warn(&mut self, warning: String) {
        self.summary.warnings.push(warning);
    }

    pub fn warn_of_torn_tail(&mut self, file: &FileName, offset: u64) {
        self.warn(format!(
            "{file} ends with an incomplete record at offset {offset}, as after a crash. Artemis ignores it too."
        ));
    }

    /// Adds to one of the summary's counts.
    pub fn count(&mut self, noun: &'static str, number: usize) {
        let counts = &mut self.summary.counts;
        match counts.iter_mut().find(|(known, _)| *known == noun) {
            Some((_, count)) => *count += number as u64,
            None if number > 0 => counts.push((noun, number as u64)),
            None => {}
        }
    }

    pub fn advance(&mut self, bytes: u64) {
        self.progress.done = self.progress.total.min(self.progress.done + bytes);
        self.sink.progress(self.progress);
    }

    pub fn new_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id - 1
    }

    /// Completes a message, and stores its body if that is large. `None` if the body is unreadable and skipped.
    pub fn finish(&mut self, stored: Stored) -> Result<Option<Message>, Error> {
        let next_id = &mut self.next_id;
        let mut new_body = || {
            *next_id += 1;
            LargeId(*next_id - 1)
        };
        match self
            .reader
            .finish(stored, &mut new_body, self.source, self.sink)
        {
            Ok(message) => Ok(Some(message)),
            Err(Error::Unreadable(unreadable)) => self.skip(unreadable).map(|()| None),
            Err(error) => Err(error),
        }
    }
}

/// The error for a file that is shorter than it was when it was listed.
pub(crate) fn has_shrunk(file: &FileName) -> Error {
    let what = format!("{file} has changed during the import");
    io::Error::new(io::ErrorKind::UnexpectedEof, what).into()
}
